/* probe_links.c: probes addresses on other machines: those that the clustermaster assigns, and
 * those that a task has failed to reach. A link that works gets one connection a round. After a
 * failure the rounds come faster and have more connections, which measures packet loss. */
#include <stdio.h>
#include <sys/param.h>

#include "agent.h"
#include "chassis/degraded.h"
#include "chassis/tick.h"

enum {
    ROUND_MS = 1000,
    FAILING_ROUND_MS = 500,
    TIMEOUT_MS = 400, /* TCP repeats a lost SYN only after a second */
    SUSPECTED_MS = 10000,
    LOSSY_MS = 15000, /* outlasts lucky rounds */
    FEW_ATTEMPTS = 3,
    MANY_ATTEMPTS = 10,
};

/* NULL: it is new, and there are `most` links already. */
static struct clu_probed_link *link_get(struct clu_probes *probes, struct base_bytes address,
                                        size_t most)
{
    for (size_t i = 0; i < probes->link_count; i++)
        if (base_bytes_eq_str(address, probes->links[i].address))
            return &probes->links[i];
    if (probes->link_count >= most || address.len > CLU_ADDRESS_MAX)
        return NULL;
    struct clu_probed_link *link = &probes->links[probes->link_count++];

    *link = (struct clu_probed_link){ 0 };
    snprintf(link->address, sizeof(link->address), "%.*s", BASE_FMT(address));
    return link;
}

void clu__probe_links_assign(struct clu_probes *probes, const CLU_PB(ReportReply) * reply)
{
    for (size_t i = 0; i < probes->link_count; i++)
        probes->links[i].assigned = false;
    for (size_t i = 0; i < reply->n_probe; i++) {
        struct clu_probed_link *link =
            link_get(probes, ch_bytes_of(reply->probe[i]), CLU_PROBED_LINKS_MAX);

        if (link)
            link->assigned = true;
    }
}

void clu__probe_links_suspect(struct clu_agent *agent, struct base_bytes address)
{
    if (base_bytes_eq_str(clu_host_of(address), agent->address) ||
        ch_degraded_at(agent->env, address))
        return;
    struct clu_probed_link *link =
        link_get(&agent->probes, address, CLU_PROBED_LINKS_MAX - CLU_PROBED_NEIGHBOURS);

    if (link)
        link->suspected_until = ch_in(agent->env, SUSPECTED_MS * CH_MS * agent->slack);
}

/* Whether the clustermaster decides about this address. It does not for those of other zones. */
static bool is_judged(const struct clu_probes *probes, struct base_bytes address)
{
    for (const struct clu_probed_link *link = probes->links;
         link < probes->links + probes->link_count; link++)
        if (link->assigned &&
            base_bytes_eq(clu_host_of(base_bytes_str(link->address)), clu_host_of(address)))
            return true;
    return false;
}

/* A machine that loses packets to all its neighbours need not wait for the clustermaster. */
bool clu__probe_links_lossy(const struct clu_agent *agent, bool to_blame)
{
    const struct clu_probes *probes = &agent->probes;
    size_t assigned = 0, lossy = 0;

    for (size_t i = 0; i < probes->link_count; i++) {
        const struct clu_probed_link *link = &probes->links[i];
        struct base_bytes address = base_bytes_str(link->address);

        assigned += link->assigned;
        if (link->lossy_until <= ch_now(agent->env) || ch_degraded_at(agent->env, address))
            continue;
        if (to_blame || !is_judged(probes, address))
            return true;
        lossy += link->assigned;
    }
    return lossy >= CLU_PROBED_NEIGHBOURS && lossy == assigned;
}

static uint32_t percent_failed(const struct clu_probed_link *link)
{
    return (uint32_t)(100 * link->failed / link->attempts);
}

static bool is_faulty(const struct clu_probed_link *link)
{
    return link->failing_since &&
           link->probed_at - link->failing_since >= CLU_LINK_FAULT_MS * CH_MS &&
           percent_failed(link) >= CLU_LINK_FAULT_PERCENT;
}

void clu__probe_links_unreached(const struct clu_probes *probes, struct base_buf *hosts)
{
    for (size_t i = 0; i < probes->link_count; i++)
        if (probes->links[i].assigned && is_faulty(&probes->links[i]))
            base_buf_printf(hosts, "%.*s ",
                            BASE_FMT(clu_host_of(base_bytes_str(probes->links[i].address))));
}

void clu__probe_links_report(struct clu_agent *agent, CLU_PB(Probes) * out,
                             struct base_arena *arena)
{
    out->links = BASE_NEW_ARRAY(arena, CLU_PB(FailingLink) *, CLU_PROBED_LINKS_MAX);
    for (size_t i = 0; i < agent->probes.link_count; i++) {
        const struct clu_probed_link *link = &agent->probes.links[i];

        if (!link->failing_since)
            continue;
        CLU_PB(FailingLink) *failing = out->links[out->n_links++] =
            CLU_NEW(arena, FailingLink, failing_link);

        failing->address = clu_data(arena, link->address);
        failing->failure = link->failure;
        failing->percent = percent_failed(link);
        failing->for_ms = (uint64_t)((link->probed_at - link->failing_since) / CH_MS);
    }
}

/* Only between rounds, so that a link keeps its place while it is dialled. */
static void links_prune(struct clu_agent *agent)
{
    struct clu_probes *probes = &agent->probes;

    if (!clu__probes_enabled(agent))
        probes->link_count = 0;
    for (size_t i = probes->link_count; i-- > 0;)
        if (!probes->links[i].assigned && MAX(probes->links[i].suspected_until,
                                              probes->links[i].lossy_until) <= ch_now(agent->env))
            probes->links[i] = probes->links[--probes->link_count];
}

/* Whether a link has begun to fail lately. The others then show which of its ends is to blame. */
static bool is_alarmed(const struct clu_agent *agent)
{
    for (size_t i = 0; i < agent->probes.link_count; i++) {
        const struct clu_probed_link *link = &agent->probes.links[i];

        if (link->failing_since &&
            link->probed_at - link->failing_since < 2 * CH_MS * CLU_LINK_FAULT_MS)
            return true;
    }
    return false;
}

static uint32_t attempts_for(const struct clu_agent *agent, const struct clu_probed_link *link)
{
    if (is_alarmed(agent) || link->lossy_until > link->probed_at)
        return MANY_ATTEMPTS;
    bool doubted = link->failing_since || link->suspected_until ||
                   ch_degraded_at(agent->env, base_bytes_str(link->address));

    return doubted ? FEW_ATTEMPTS : 1;
}

static void link_note(struct clu_probed_link *link, const struct ch_dial *dial, ch_time began)
{
    link->probed_at = began;
    if (dial->failed == 0) {
        link->failing_since = link->suspected_until = 0;
        link->attempts = link->failed = 0;
        return;
    }
    if (!link->failing_since)
        link->failing_since = began;
    link->attempts += dial->attempts;
    link->failed += dial->failed;
    link->failure = dial->refused                   ? CLU_LINK(REFUSED)
                    : dial->failed < dial->attempts ? CLU_LINK(LOSSY)
                                                    : CLU_LINK(DROPPED);
    if (link->failure == CLU_LINK(LOSSY) && is_faulty(link))
        link->lossy_until = began + LOSSY_MS * CH_MS;
}

static CH_WAITS void round_run(struct clu_agent *agent)
{
    struct clu_probed_link *links = agent->probes.links;
    struct ch_dial dials[CLU_PROBED_LINKS_MAX];
    size_t count = agent->probes.link_count;
    ch_time began = ch_now(agent->env);

    for (size_t i = 0; i < count; i++)
        dials[i] = (struct ch_dial){ links[i].address, attempts_for(agent, &links[i]) };
    ch_dial(agent->env, dials, count, TIMEOUT_MS * CH_MS);
    for (size_t i = 0; i < count; i++)
        link_note(&links[i], &dials[i], began);
}

void clu__probe_links_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;

    while (clu__probes_possible(agent)) {
        ch_time period = (is_alarmed(agent) ? FAILING_ROUND_MS : ROUND_MS) * CH_MS;

        if (ch_sleep_until(agent->env, ch_next_tick(agent->env, period)) != CH_TIMEOUT)
            return;
        links_prune(agent);
        if (agent->probes.link_count > 0)
            round_run(agent);
    }
}
