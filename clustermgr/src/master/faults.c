/* faults.c: the agents' probes, and which of them show a partial failure: see degraded.h.
 *
 * A probe also fails when its target is dead or restarts. So it counts only if both machines have
 * been reporting steadily, and the address belongs to a process that runs. Packet loss counts
 * without that: it delays reports too, and a dead machine would accept no connection at all. */
#include <inttypes.h>

#include "degraded.h"

enum {
    FRESH_MS = 1200,  /* a longer gap between two reports is unsteady */
    STEADY_MS = 1500, /* by then a new round of probes has been reported */
    LATELY_MS = 30000,
    NEIGHBOURS_SKIPPED_MAX = 16,
    DISK_STALLS_MS = 10000, /* a fault even if no other disk is faster */
    DISK_SLOW_MS = 15000,   /* outlasts a burst of writes */
    DISK_SLOWER = 10,       /* times the median machine */
    NAMED_MAX = 3,
};

static bool is_within(struct clu_master *master, ch_time at, int64_t ms)
{
    return at && ch_now(master->env) - at < ms * CH_MS * clu__slack(master);
}

/* ---- reports ---- */

/* Each machine probes those that follow it by name. With three machines, that is every link. */
static void neighbours_assign(struct clu_master *master, struct clu_machine *machine,
                              CLU_PB(ReportReply) * reply, struct base_arena *arena)
{
    struct clu_machine *next = machine;

    for (int i = 0; i < NEIGHBOURS_SKIPPED_MAX && reply->n_probe < CLU_PROBED_NEIGHBOURS; i++) {
        next = RB_NEXT(clu_machines, NULL, next);
        next = next ? next : RB_MIN(clu_machines, &master->state->machines);
        if (next == machine)
            return;
        if (*next->agent && (next->degraded || is_within(master, next->heard_at, LATELY_MS)))
            reply->probe[reply->n_probe++] = clu_data(arena, next->agent);
    }
}

void clu__faults_hear(struct clu_master *master, struct clu_machine *machine,
                      const CLU_PB(Probes) * probes, CLU_PB(ReportReply) * reply,
                      struct base_arena *arena)
{
    struct clu_probed *probed = &machine->probed;

    reply->degraded = machine->degraded != CLU_FAULT_NONE;
    reply->degraded_hosts =
        ch_data_of(base_bytes_dup(arena, base_buf_bytes(&master->degraded.hosts)));
    base_arena_free(&probed->arena);
    probed->failing = NULL;
    probed->exempt = !probes;
    if (probed->exempt)
        return;
    if (!is_within(master, probed->at, FRESH_MS))
        probed->steady_since = ch_now(master->env);
    probed->at = ch_now(master->env);
    probed->sync_us = probes->sync_us;
    reply->probe = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, CLU_PROBED_NEIGHBOURS + 1);
    neighbours_assign(master, machine, reply, arena);
    if (probed->evidence)
        reply->probe[reply->n_probe++] = clu_data(arena, probed->evidence);
    if (probes->n_links == 0 && probes->slow_disk.len == 0)
        return;
    probed->failing = (void *)ch_proto_copy(&probes->base, &probed->arena);
    master->degraded.failing_at = probed->at;
}

/* ---- links ---- */

struct gathering {
    struct clu_master *master;
    struct base_arena *arena;
    struct clu_faults faults;
    struct host {
        const char *address;
        size_t machine;
    } * hosts; /* by address */
};

static int by_address(const void *a, const void *b)
{
    return strcmp(((const struct host *)a)->address, ((const struct host *)b)->address);
}

static bool is_steady(struct clu_master *master, const struct clu_machine *machine)
{
    return machine->up && is_within(master, machine->probed.at, FRESH_MS) &&
           !is_within(master, machine->probed.steady_since, STEADY_MS);
}

static bool listens(struct clu_master *master, struct clu_machine *machine,
                    ProtobufCBinaryData address)
{
    int64_t settled_us = ch_wall_us(master->env) - (int64_t)STEADY_MS * 1000 * clu__slack(master);
    struct clu_task *task;

    RB_FOREACH(task, clu_tasks, &machine->tasks)
    if (clu_str_same(task->endpoint, address))
        return task->state == CLU_TASK(RUNNING) && task->healthy && task->since_us < settled_us;
    return clu_str_same(machine->agent, address);
}

/* Several addresses of one machine make one link. The links of a reporter lie together. */
static void link_add(struct gathering *g, struct clu_link link, const CLU_PB(FailingLink) * report)
{
    struct clu_faults *faults = &g->faults;
    size_t at = faults->link_count;

    for (size_t i = faults->link_count; i-- > 0 && faults->links[i].from == link.from;)
        if (faults->links[i].to == link.to)
            at = i;
    if (at == faults->link_count) {
        BASE_GROW(g->arena, faults->links, faults->link_count);
        BASE_GROW(g->arena, faults->reports, faults->link_count);
        faults->link_count++;
    } else if (faults->links[at].faulty) {
        return;
    }
    faults->links[at] = link;
    faults->reports[at] = report;
}

static void link_consider(struct gathering *g, size_t from, const CLU_PB(FailingLink) * report)
{
    const struct host key = { base_bytes_cstr(g->arena,
                                              clu_host_of(ch_bytes_of(report->address))) };
    const struct host *host = bsearch(&key, g->hosts, g->faults.count, sizeof(key), by_address);

    if (!host || host->machine == from)
        return;
    struct clu_machine *reporter = g->faults.machines[from],
                       *target = g->faults.machines[host->machine];
    bool lossy = report->failure == CLU_LINK(LOSSY);

    if (target->probed.exempt ||
        (!lossy && (!target->up || !listens(g->master, target, report->address))))
        return;
    bool faulty = report->for_ms >= CLU_LINK_FAULT_MS &&
                  report->percent >= CLU_LINK_FAULT_PERCENT &&
                  (lossy || (is_steady(g->master, reporter) && is_steady(g->master, target)));

    link_add(g, (struct clu_link){ from, host->machine, faulty }, report);
    if (faulty)
        clu__str_set(&reporter->probed.evidence, ch_bytes_of(report->address));
}

/* ---- disks ---- */

static int by_size(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static uint64_t median_sync_us(const struct gathering *g)
{
    uint64_t *all = BASE_NEW_ARRAY(g->arena, uint64_t, g->faults.count + 1);
    size_t count = 0;

    for (size_t i = 0; i < g->faults.count; i++)
        if (g->faults.machines[i]->up && g->faults.machines[i]->probed.sync_us)
            all[count++] = g->faults.machines[i]->probed.sync_us;
    qsort(all, count, sizeof(*all), by_size);
    return all[count ? (count - 1) / 2 : 0];
}

bool clu__faults_disk_failed(const struct clu_probed *probed)
{
    return probed->failing && probed->failing->slow_for_ms &&
           (probed->failing->disk_error.len || probed->sync_us / 1000 >= CLU_DISK_HANGS_MS);
}

static bool disk_stands_out(const struct clu_probed *probed, uint64_t usual_us)
{
    return probed->failing && probed->failing->slow_for_ms &&
           (probed->failing->disk_error.len || probed->sync_us / DISK_SLOWER > usual_us ||
            probed->sync_us / 1000 >= DISK_STALLS_MS);
}

/* When all disks were slow and recover, one of them is the last to report that. */
static bool disk_judge(struct clu_master *master, struct clu_probed *probed, uint64_t usual_us)
{
    if (!disk_stands_out(probed, usual_us) || !is_within(master, probed->at, FRESH_MS)) {
        probed->outlier_since = 0;
        return false;
    }
    if (!probed->outlier_since)
        probed->outlier_since = ch_now(master->env);
    return (clu__faults_disk_failed(probed) || probed->failing->slow_for_ms >= DISK_SLOW_MS) &&
           !is_within(master, probed->outlier_since, STEADY_MS);
}

/* ---- all of them ---- */

static void machines_list(struct gathering *g)
{
    struct clu_faults *faults = &g->faults;
    size_t count = g->master->state->machine_count + 1;
    ch_time now = ch_now(g->master->env);
    struct clu_machine *machine;

    faults->machines = BASE_NEW_ARRAY(g->arena, struct clu_machine *, count);
    faults->suspects = BASE_NEW_ARRAY(g->arena, struct clu_suspect, count);
    g->hosts = BASE_NEW_ARRAY(g->arena, struct host, count);
    RB_FOREACH(machine, clu_machines, &g->master->state->machines)
    {
        g->hosts[faults->count] = (struct host){ machine->address, faults->count };
        faults->suspects[faults->count] = (struct clu_suspect){
            .up = machine->up,
            .was_down =
                !machine->up || is_within(g->master, machine->probed.returned_at, LATELY_MS),
            .held = now < machine->probed.held_until ? machine->degraded : CLU_FAULT_NONE,
        };
        faults->machines[faults->count++] = machine;
    }
    qsort(g->hosts, faults->count, sizeof(*g->hosts), by_address);
}

struct clu_faults clu__faults_gather(struct clu_master *master, struct base_arena *arena)
{
    struct gathering g = { master, arena };

    machines_list(&g);
    uint64_t usual_us = median_sync_us(&g);

    for (size_t i = 0; i < g.faults.count; i++) {
        struct clu_probed *probed = &g.faults.machines[i]->probed;

        if (!master->degraded.count) {
            free(probed->evidence);
            probed->evidence = NULL;
        }
        g.faults.suspects[i].slow_disk = disk_judge(master, probed, usual_us);
        if (!probed->failing || !is_within(master, probed->at, FRESH_MS))
            continue;
        for (size_t k = 0; k < probed->failing->n_links; k++)
            link_consider(&g, i, probed->failing->links[k]);
    }
    return g.faults;
}

/* ---- causes ---- */

/* The other ends of a machine's links in one direction. */
struct peers {
    const char *names;
    size_t count;
    const CLU_PB(FailingLink) * oldest;
};

static struct peers peers_of(const struct clu_faults *faults, size_t machine, bool incoming,
                             struct base_arena *arena)
{
    struct peers peers = { "" };

    for (size_t i = 0; i < faults->link_count; i++) {
        const struct clu_link *link = &faults->links[i];
        const char *name = faults->machines[incoming ? link->from : link->to]->name;

        if ((incoming ? link->to : link->from) != machine)
            continue;
        if (!peers.oldest || faults->reports[i]->for_ms > peers.oldest->for_ms)
            peers.oldest = faults->reports[i];
        if (peers.count++ < NAMED_MAX)
            peers.names =
                base_arena_printf(arena, "%s%s%s", peers.names, *peers.names ? ", " : "", name);
    }
    if (peers.count > NAMED_MAX)
        peers.names =
            base_arena_printf(arena, "%s and %zu more", peers.names, peers.count - NAMED_MAX);
    return peers;
}

static const char *network_cause(const struct clu_faults *faults, size_t machine,
                                 struct base_arena *arena)
{
    struct peers in = peers_of(faults, machine, true, arena),
                 out = peers_of(faults, machine, false, arena);
    bool incoming = in.count >= out.count;
    const struct peers *most = incoming ? &in : &out;
    const char *name = faults->machines[machine]->name;

    BASE_ASSERT(most->oldest);
    if (most->oldest->failure == CLU_LINK(LOSSY))
        return base_arena_printf(
            arena, "packets between %s and %s are lost (%" PRIu32 " %% of probes fail)", name,
            most->names, most->oldest->percent);
    if (strcmp(in.names, out.names) == 0)
        return base_arena_printf(arena, "the link between %s and %s is cut", name, in.names);
    return base_arena_printf(arena, "connections from %s to %s %s (%.*s)",
                             incoming ? in.names : name, incoming ? name : out.names,
                             most->oldest->failure == CLU_LINK(REFUSED) ? "are refused"
                                                                        : "time out",
                             BASE_FMT(ch_bytes_of(most->oldest->address)));
}

const char *clu__faults_cause(const struct clu_faults *faults, size_t machine,
                              struct base_arena *arena)
{
    if (faults->suspects[machine].blamed == CLU_FAULT_NETWORK)
        return network_cause(faults, machine, arena);
    const CLU_PB(Probes) *probes = faults->machines[machine]->probed.failing;
    uint64_t ms = probes->sync_us / 1000;

    if (probes->disk_error.len)
        return base_arena_printf(arena, "the disk of %.*s fails: %.*s",
                                 BASE_FMT(ch_bytes_of(probes->slow_disk)),
                                 BASE_FMT(ch_bytes_of(probes->disk_error)));
    return base_arena_printf(arena, "the disk of %.*s %s", BASE_FMT(ch_bytes_of(probes->slow_disk)),
                             ms >= CLU_DISK_HANGS_MS
                                 ? "hangs"
                                 : base_arena_printf(arena, "takes %" PRIu64 " ms for a sync", ms));
}
