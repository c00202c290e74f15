/* probes.c: what the probes exchange with the clustermaster and the tasks: see probes.h. */
#include "agent.h"
#include "chassis/degraded.h"
#include "chassis/handoff.h"

/* A machine that cannot report cannot learn that it is degraded, so it assumes that it is. This is
 * longer than the clustermasters' election. It takes the blame for lost packets later, because the
 * leader's machine may be the faulty one. */
enum { UNHEARD_MS = 4000, TO_BLAME_MS = 7000 };

bool clu__probes_possible(const struct clu_agent *agent)
{
    return strncmp(agent->address, "127.", 4) != 0 && strcmp(agent->address, "[::1]") != 0 &&
           strcmp(agent->address, "localhost") != 0;
}

/* An emulator's clock stands still while its disk is slow, so it could time nothing. */
bool clu__probes_enabled(const struct clu_agent *agent)
{
    return agent->common->probe_machines && !getenv(CH_EMULATOR);
}

CLU_PB(Probes) * clu__probes_report(struct clu_agent *agent, struct base_arena *arena)
{
    if (!clu__probes_enabled(agent) || agent->draining || ch_server_stopping(agent->server))
        return NULL;
    CLU_PB(Probes) *out = CLU_NEW(arena, Probes, probes);

    clu__probe_links_report(agent, out, arena);
    clu__probe_disk_report(agent, out, arena);
    return out;
}

void clu__probes_reported(struct clu_agent *agent, const CLU_PB(ReportReply) * reply)
{
    struct clu_probes *probes = &agent->probes;
    struct base_bytes hosts = ch_bytes_of(reply->degraded_hosts);
    struct clu_agent_task *task;

    probes->reported_at = ch_now(agent->env);
    if (clu__probes_possible(agent))
        clu__probe_links_assign(probes, reply);
    if (probes->degraded == (bool)reply->degraded &&
        base_bytes_eq(base_buf_bytes(&probes->degraded_hosts), hosts))
        return;
    probes->degraded = reply->degraded;
    base_buf_set(&probes->degraded_hosts, hosts);
    ch_degraded_set(agent->env, (struct ch_condition){ probes->degraded }, hosts);
    TAILQ_FOREACH(task, &agent->tasks, entry)
    {
        task->check_now = true;
        ch_cond_broadcast(&task->changed);
    }
}

void clu__probes_tell_task(struct clu_agent *agent, CLU_NAMES_PB(CheckHealthRequest) * request,
                           struct base_arena *arena)
{
    const struct clu_probes *probes = &agent->probes;
    struct base_buf hosts = { 0 };
    int64_t unheard_ms = (ch_now(agent->env) - probes->reported_at) / CH_MS / agent->slack;

    request->degraded =
        probes->degraded ||
        (unheard_ms > UNHEARD_MS && clu__probes_enabled(agent) && clu__probes_possible(agent));
    request->lossy = clu__probe_links_lossy(agent, probes->degraded || unheard_ms > TO_BLAME_MS);
    base_buf_put_bytes(&hosts, base_buf_bytes(&probes->degraded_hosts));
    if (request->degraded) /* the other end of its cut link is of no use to it either */
        clu__probe_links_unreached(probes, &hosts);
    request->degraded_hosts = ch_data_of(base_buf_keep(arena, &hosts));
}

void clu__probes_hear_task(struct clu_agent_task *task,
                           const CLU_NAMES_PB(CheckHealthReply) * reply)
{
    if (!clu__probes_enabled(task->agent))
        return;
    for (size_t i = 0; i < reply->n_unreached && clu__probes_possible(task->agent); i++)
        clu__probe_links_suspect(task->agent, ch_bytes_of(reply->unreached[i]));
    if (reply->disk_us > 0 && reply->disk_us < INT64_MAX / CH_US)
        clu__probe_disk_hear(task, (ch_time)reply->disk_us * CH_US);
}

void clu__probes_free(struct clu_probes *probes)
{
    free(probes->disk.path);
    base_buf_free(&probes->degraded_hosts);
}
