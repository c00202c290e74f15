/* parts.c: the rules about what is missing: machines, tasks, leaders, copies of blocks. They also
 * say how much more may fail. The clustermasters decide what is down. Silence towards the observer
 * is only a warning, because the observer may be the slow one. */
#include <inttypes.h>

#include "chassis/scaling.h"
#include "verdict.h"

#define TASK(STATE) STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_##STATE
typedef Strata__Clustermgr__V1__Machine machine_proto;
typedef Strata__Clustermgr__V1__Task task_proto;

enum { REPORTS_DUE_MS = 10000 }; /* a new blockmaster has heard all servers by then */

static const char *const storage_jobs[] = {
    "blockmaster", "blockserver", "tabletmaster", "tabletserver", "txserver", "queryserver", NULL
};

/* Whether clients' requests depend on this job, or this task. */
static bool is_storage(struct base_bytes name)
{
    for (const char *const *job = storage_jobs; *job; job++)
        if (base_bytes_starts_with(name, base_bytes_str(*job)))
            return true;
    return false;
}

console__finding *console__outage(const struct verdict *v)
{
    for (size_t i = 0; i < v->status->n_messages; i++) {
        console__finding *finding = v->status->messages[i];

        if ((is(finding->name, "machine_down") && finding->n_consequences) ||
            is(finding->name, "machine_silent") || is(finding->name, "machine_degraded") ||
            is(finding->name, "link_cut") ||
            (is(finding->name, "task_down") && is_storage(ch_bytes_of(finding->subject))))
            return finding;
    }
    return NULL;
}

static bool is_silent(const struct console__evidence *seen, const char *machine)
{
    for (size_t i = 0; i < seen->census.count; i++)
        if (seen->troubles[i] && same(seen->census.processes[i].machine, machine))
            return false;
    return true;
}

static enum console__silence silence_at(const struct console__evidence *seen, size_t process)
{
    return seen->silences ? seen->silences[process] : SILENCE_UNEXPLAINED;
}

/* The explanation that holds for all processes of this machine, or for the one of this name. */
static enum console__silence silence_of(const struct console__evidence *seen, const char *machine,
                                        const char *name)
{
    enum console__silence silence = SILENCE_UNEXPLAINED;

    for (size_t i = 0, count = 0; i < seen->census.count; i++) {
        const struct console_process *process = &seen->census.processes[i];

        if (machine ? !same(process->machine, machine) : !same(process->name, name))
            continue;
        if (count++ > 0 && silence != silence_at(seen, i))
            return SILENCE_UNEXPLAINED;
        silence = silence_at(seen, i);
    }
    return silence;
}

static const char *silence_cause(struct verdict *v, enum console__silence silence)
{
    return TEXT(v, "it %s", console__silence_cause(silence));
}

static void silent_machine_say(struct verdict *v, const char *name, const char *page)
{
    enum console__silence silence = silence_of(v->seen, name, NULL);

    SAY(v, "machine_silent", WARNING, name,
        TEXT(v, "machine %s %s", name, console__silence_text(silence)), silence_cause(v, silence),
        "strata machine list", page);
}

static bool has_clustermaster(struct verdict *v, const machine_proto *machine)
{
    const Strata__Clustermgr__V1__ListMachinesReply *all = v->seen->census.machines;
    struct base_bytes host = base_bytes_str(TEXT(v, "%s:", STR(v, machine->address)));

    for (size_t i = 0; i < all->n_masters; i++)
        if (base_bytes_starts_with(ch_bytes_of(all->masters[i]), host))
            return true;
    return false;
}

static bool has_task(const struct verdict *v, const machine_proto *machine, const char *job)
{
    for (size_t i = 0; i < v->seen->census.tasks->n_tasks; i++) {
        const task_proto *task = v->seen->census.tasks->tasks[i];

        if (is(task->job, job) &&
            base_bytes_eq(ch_bytes_of(task->machine), ch_bytes_of(machine->name)))
            return true;
    }
    return false;
}

/* Masters stay where they are, because callers know their addresses. */
static const char *down_advice(struct verdict *v, const machine_proto *machine)
{
    bool cluster = has_clustermaster(v, machine), block = has_task(v, machine, "blockmaster");
    const char *name = STR(v, machine->name);
    bool local = ch_share_cores(TEXT(v, "%s:0", STR(v, machine->address)), "127.0.0.1:0");
    const char *start =
        local ? TEXT(v, "start %s again with `strata machine start %s`", name, name)
              : TEXT(v, "start %s again, with `systemctl start strata` on its host", name);

    if (!cluster && !block)
        return start;
    return TEXT(v,
                "%s, or if it is lost for good, run `strata machine replace %s`; only "
                "a command replaces its %s",
                start, name,
                cluster && block ? "clustermaster and blockmaster"
                : cluster        ? "clustermaster"
                                 : "blockmaster");
}

static void machine_judge(struct verdict *v, const machine_proto *machine)
{
    const char *name = STR(v, machine->name), *page = TEXT(v, "machines/%s", name);
    bool planned = machine->mode == STRATA__CLUSTERMGR__V1__MACHINE_MODE__MACHINE_MAINTENANCE;
    const char *cause =
        planned ? "it is in maintenance"
        : machine->heard_ms_ago < 0
            ? "its agent has not reported to the leading clustermaster"
            : TEXT(v, "its agent has not reported for %" PRId64 " s", machine->heard_ms_ago / 1000);

    if (console__said(v, "machine_degraded", name))
        return;
    if (!machine->up)
        SAY(v, "machine_down", planned ? NOTE : WARNING, name, TEXT(v, "machine %s is down", name),
            cause, "strata machine list", page, .advice = planned ? NULL : down_advice(v, machine));
    else if (is_silent(v->seen, name))
        silent_machine_say(v, name, page);
}

/* The message of this name about the machine, or the one that stands in its place. */
static console__finding *about_machine(const struct verdict *v, const char *name,
                                       const char *machine)
{
    console__finding *degraded = console__said(v, "machine_degraded", machine);

    return degraded ? degraded : console__said(v, name, machine);
}

static void task_judge(struct verdict *v, const task_proto *task)
{
    if (task->for_later || (task->state == TASK(RUNNING) && task->healthy))
        return;
    const char *name = TEXT(v, "%s/%" PRIu32, STR(v, task->job), task->index);
    bool placed =
        task->state != TASK(PENDING) && task->state != TASK(LOST) && task->state != TASK(AWAY);
    enum console__silence silence = silence_of(v->seen, NULL, name);
    const char *cause = !placed ? (task->reason.len ? STR(v, task->reason) : "it has no machine")
                        : silence != SILENCE_UNEXPLAINED ? silence_cause(v, silence)
                        : task->state == TASK(RUNNING)   ? "it does not pass its health check"
                        : task->last_exit.len ? TEXT(v, "last exit: %s (%" PRIu32 " restart%s)",
                                                     STR(v, task->last_exit), task->restarts,
                                                     task->restarts == 1 ? "" : "s")
                                              : "it is starting";

    SAY(v, "task_down", task->state == TASK(AWAY) ? NOTE : CRITICAL, name,
        TEXT(v, "%s %s", name, task->state == TASK(RUNNING) ? "is not ready" : "does not run"),
        cause, TEXT(v, "strata %s %s", placed ? "logs" : "why", name), console__page_of(v, name),
        .under = about_machine(v, "machine_down", STR(v, task->machine)));
}

static bool has_job(const struct console__evidence *seen, const char *job)
{
    for (size_t i = 0; i < seen->census.tasks->n_tasks; i++)
        if (is(seen->census.tasks->tasks[i]->job, job))
            return true;
    return false;
}

/* A job that was killed has no task that could be down. A cell without tablets and queries needs no
 * such jobs: it is a witness, or runs only its owner's own. */
static void jobs_judge(struct verdict *v)
{
    if (!has_job(v->seen, "tabletserver") && !has_job(v->seen, "queryserver"))
        return;
    for (const char *const *job = storage_jobs; *job; job++)
        if (!has_job(v->seen, *job))
            SAY(v, "job_missing", CRITICAL, *job, TEXT(v, "the job %s has no tasks", *job),
                "it was killed, or has not been submitted yet", "strata job list", "machines");
}

static void silence_judge(struct verdict *v, const struct console_process *process,
                          enum console__silence silence)
{
    if (!console__said(v, "task_down", process->name))
        SAY(v, "process_silent", WARNING, process->name,
            TEXT(v, "%s %s", process->name, console__silence_text(silence)),
            silence_cause(v, silence), TEXT(v, "strata logs %s", process->name),
            console__page_of(v, process->name),
            .under = about_machine(v, "machine_silent", process->machine));
}

static void group_judge(struct verdict *v, const struct console__group *group)
{
    if (!group->led)
        SAY(v, "no_leader", spare_of(group) < 0 ? CRITICAL : WARNING, group->name,
            TEXT(v, "Raft group %s has no leader", group->name),
            !group->voters ? "none of its members answers"
            : spare_of(group) < 0
                ? TEXT(v, "only %d of its %d voters answer", group->alive, group->voters)
                : "its members are electing one, or cannot reach each other",
            strstr(group->name, "shard") ? "strata shards" : "strata masters", "machines",
            .under = console__outage(v));
}

/* `strata recover cluster` refuses one of several zones. It also refuses a cluster whose state is
 * in etcd, and the clustermasters of such a cluster are no Raft group. */
static bool can_be_recovered(const struct console__evidence *seen)
{
    for (size_t i = 0; i < seen->group_count; i++)
        if (same(seen->groups[i].name, "clustermaster"))
            return seen->zones.count <= 1 && has_job(seen, "blockmaster");
    return false;
}

/* A recovery needs the logs of both masters. This is only a note, because the cluster survives the
 * loss of a machine as well as before, and every drain parts the masters for a while. */
static void masters_judge(struct verdict *v)
{
    const struct console_census *census = &v->seen->census;
    const task_proto **blockmasters = NULL;
    size_t count = 0;

    for (size_t i = 0; i < census->tasks->n_tasks; i++)
        if (is(census->tasks->tasks[i]->job, "blockmaster")) {
            BASE_GROW(v->arena, blockmasters, count);
            blockmasters[count++] = census->tasks->tasks[i];
        }
    for (size_t i = 0; i < census->machines->n_machines; i++) {
        const char *name = STR(v, census->machines->machines[i]->name);
        bool cluster = has_clustermaster(v, census->machines->machines[i]), block = false;

        for (size_t k = 0; k < count; k++)
            block |= is(blockmasters[k]->machine, name);
        if (cluster != block)
            SAY(v, "masters_apart", NOTE, name,
                TEXT(v, "the cluster could not be recovered from machine %s alone", name),
                cluster ? "it has a clustermaster but no blockmaster, and a recovery needs both"
                        : "it has a blockmaster but no clustermaster, and a recovery needs both",
                "strata masters", TEXT(v, "machines/%s", name));
    }
}

static void zone_judge(struct verdict *v, const struct console_zone *zone)
{
    if (zone->copying)
        SAY(v, "zone_copying", WARNING, zone->name,
            TEXT(v, "zone %s is still copying (%s)", zone->name,
                 console_zone_progress(&v->seen->zones, zone, v->arena)),
            "it is new or was away for too long, so no other zone can fail over to it yet",
            "strata zones", "machines");
}

static void blocks_judge(struct verdict *v, const console_blocks *blocks)
{
    uint64_t lost = blocks->n_blocks_by_replicas ? blocks->blocks_by_replicas[0] : 0;

    if (lost && blocks->at_risk_ms >= REPORTS_DUE_MS)
        SAY(v, "blocks_unreadable", CRITICAL, v->seen->cell,
            TEXT(v, "%" PRIu64 " block%s cannot be read", lost, lost == 1 ? "" : "s"),
            "the running blockservers have no intact replica, and too few erasure-coded parts",
            "strata ps blockserver", "machines");
    else if (blocks->bytes_at_risk)
        SAY(v, "copies_missing", blocks->at_risk_ms >= REPORTS_DUE_MS ? WARNING : NOTE,
            v->seen->cell,
            TEXT(v, "%" PRIu64 " KiB have been under-replicated for %" PRId64 " s",
                 howmany(blocks->bytes_at_risk, 1024), blocks->at_risk_ms / 1000),
            blocks->copies_running ? "repair is restoring the replicas"
                                   : "repair is waiting, or finds no machine with free space",
            "strata ps blockserver", "operations", .under = console__outage(v));
}

/* Whether a blockserver may have failed, and repair does not know it yet. The blockmaster's reply
 * is older than the timeout of a call to such a server, so both count. */
static bool a_blockserver_is_silent(const struct console__evidence *seen)
{
    for (size_t i = 0; i < seen->blocks->n_servers; i++)
        if (seen->blocks->servers[i]->silent && seen->blocks->servers[i]->replicas > 0)
            return true;
    for (size_t i = 0; i < seen->census.count; i++)
        if (!seen->troubles[i] && same(seen->census.processes[i].job, "blockserver"))
            return true;
    return false;
}

/* The newest writes are on two disks only, whatever full blocks have. So at most one may fail. */
static CONSOLE_PB(Durability) * durability_of(struct verdict *v, const console_blocks *blocks)
{
    CONSOLE_PB(Durability) *out = CONSOLE_NEW(v->arena, Durability, durability);
    const console__finding *degraded = console__said(v, "machine_degraded", NULL);
    int spare = degraded && degraded->severity == CRITICAL
                    ? 0
                    : MIN(1, console__blockservers_spare(blocks));

    for (size_t i = 0; i < v->seen->group_count; i++)
        spare = MIN(spare, spare_of(&v->seen->groups[i]));
    if ((blocks->replicas_wanted && blocks->failures_survived == 0) ||
        a_blockserver_is_silent(v->seen))
        spare = 0;
    out->_machines_may_fail_case =
        STRATA__CONSOLE__V1__DURABILITY___MACHINES_MAY_FAIL_MACHINES_MAY_FAIL;
    out->machines_may_fail = spare > 0;
    out->_disks_may_fail_case = STRATA__CONSOLE__V1__DURABILITY___DISKS_MAY_FAIL_DISKS_MAY_FAIL;
    out->disks_may_fail = spare > 0 && blocks->blocks_growing_alone == 0;
    out->text = ch_data_str(TEXT(
        v, "%" PRIu64 " of %" PRIu64 " replicas of sealed blocks are available%s",
        blocks->replicas_held, blocks->replicas_wanted,
        blocks->blocks_growing_short ? TEXT(v, "; %" PRIu64 " open blocks are under-replicated",
                                            blocks->blocks_growing_short)
                                     : ""));
    if (blocks->blocks_coded)
        out->text = ch_data_str(TEXT(
            v,
            "%.*s; %" PRIu64 " cold blocks are erasure-coded, and data takes %.1f times its size",
            BASE_FMT(out->text), blocks->blocks_coded,
            (double)blocks->bytes_stored / (double)blocks->bytes));
    return out;
}

void console__judge_parts(struct verdict *v)
{
    const struct console__evidence *seen = v->seen;

    for (size_t i = 0; i < seen->census.machines->n_machines; i++)
        machine_judge(v, seen->census.machines->machines[i]);
    for (size_t i = 0; i < seen->census.tasks->n_tasks; i++)
        task_judge(v, seen->census.tasks->tasks[i]);
    jobs_judge(v);
    if (seen->census.machines->n_machines == 2)
        SAY(v, "two_machines", WARNING, seen->cell, "the cluster has two machines and needs both",
            "a third machine has not joined yet", "strata machine list", "machines");
    for (size_t i = 0; i < seen->census.count; i++)
        if (!seen->troubles[i])
            silence_judge(v, &seen->census.processes[i], silence_at(seen, i));
    for (size_t i = 0; i < seen->group_count; i++)
        group_judge(v, &seen->groups[i]);
    if (can_be_recovered(seen))
        masters_judge(v);
    for (size_t i = 0; i < seen->zones.count; i++)
        zone_judge(v, &seen->zones.at[i]);
    if (seen->blocks) {
        blocks_judge(v, seen->blocks);
        v->status->durability = durability_of(v, seen->blocks);
    }
}
