/* probes.h: the agent's part in handling partial failures (ADR 0044). It probes the links and disks
 * that are in doubt, reports what fails, and tells its tasks the clustermaster's decision. */
#ifndef CLU_PROBES_H
#define CLU_PROBES_H

#include "chassis/env.h"
#include "pb.h"
#include "strata/chassis/v1/process.strata.h"

struct clu_agent;
struct clu_agent_task;

struct clu_probed_link {
    char address[CLU_ADDRESS_MAX + 1];
    bool assigned;           /* the clustermaster wants it probed */
    ch_time suspected_until; /* a task has failed to reach it */
    ch_time lossy_until;     /* it has lost many packets lately */
    /* Since then every round has had a failure, and so many in all. 0: the last one had none. */
    ch_time failing_since;
    uint64_t attempts, failed;
    ch_time probed_at;           /* when the last round began */
    CLU_PB(LinkFailure) failure; /* of the last round */
};

struct clu_probed_disk {
    char *path;               /* the directory that is being probed; NULL: none is */
    ch_time slow_since;       /* every sync since then was slow, or failed */
    ch_time sync_began;       /* 0: no probe is in progress */
    ch_time sync_took;        /* the last probe, or else a task's last sync */
    struct base_status error; /* of the last probe */
    struct ch_cond suspected;
};

struct clu_probes {
    struct clu_probed_link links[CLU_PROBED_LINKS_MAX];
    size_t link_count;
    struct clu_probed_disk disk;
    ch_time reported_at; /* when the clustermaster last answered a report */
    bool degraded;
    struct base_buf degraded_hosts;
};

/* ---- probes.c ---- */
/* Machines with loopback addresses share one host, and so have no links to probe. */
bool clu__probes_possible(const struct clu_agent *agent);
bool clu__probes_enabled(const struct clu_agent *agent);
/* For a report; NULL: this machine is not to be judged. Next: takes the reply. */
CLU_PB(Probes) * clu__probes_report(struct clu_agent *agent, struct base_arena *arena);
void clu__probes_reported(struct clu_agent *agent, const CLU_PB(ReportReply) * reply);
/* Fills the request of a task's health check. Next: takes the reply. */
void clu__probes_tell_task(struct clu_agent *agent, CLU_NAMES_PB(CheckHealthRequest) * request,
                           struct base_arena *arena);
void clu__probes_hear_task(struct clu_agent_task *task,
                           const CLU_NAMES_PB(CheckHealthReply) * reply);
void clu__probes_free(struct clu_probes *probes);

/* ---- probe_links.c ---- */
ch_fiber_fn clu__probe_links_fiber;
void clu__probe_links_assign(struct clu_probes *probes, const CLU_PB(ReportReply) * reply);
/* As in struct ch_condition. With `to_blame`, one lossy link is enough. */
bool clu__probe_links_lossy(const struct clu_agent *agent, bool to_blame);
/* Appends the hosts that this machine has failed to reach for a while, as ch_degraded_set wants. */
void clu__probe_links_unreached(const struct clu_probes *probes, struct base_buf *hosts);
void clu__probe_links_suspect(struct clu_agent *agent, struct base_bytes address);
void clu__probe_links_report(struct clu_agent *agent, CLU_PB(Probes) * out,
                             struct base_arena *arena);

/* ---- probe_disk.c ---- */
ch_fiber_fn clu__probe_disk_fiber;
void clu__probe_disk_hear(struct clu_agent_task *task, ch_time took);
void clu__probe_disk_report(struct clu_agent *agent, CLU_PB(Probes) * out,
                            struct base_arena *arena);

#endif
