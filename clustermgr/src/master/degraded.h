/* degraded.h: the clustermaster's part in handling partial failures (ADR 0044).
 *
 * The leader gathers the agents' probes (faults.c), decides which machines are degraded (blame.h),
 * and stores that in the names (degrade.c). All consequences follow from those names (degraded.c):
 *
 *     /CELL/degraded_machines/MACHINE  ->  "network CAUSE" or "disk CAUSE"
 *
 * A degraded machine leads no Raft group and gets no new tasks. Its tasks move unless they have
 * data or a client endpoint. If its network is the cause, it also loses its locks. */
#ifndef CLU_DEGRADED_H
#define CLU_DEGRADED_H

#include "master.h"

#define CLU_DEGRADED_FOLDER "degraded_machines"

/* ---- degraded.c ---- */
/* The machine's name in the folder; with "", what all of them begin with. */
const char *clu__degraded_path(const struct clu_master *master, const char *machine,
                               char path[CLU_PATH_MAX]);
/* On every member after each command: brings clu_machine.degraded and the env up to date. */
void clu__degraded_follow(struct clu_master *master);
/* Fails with `code` and BASE_REASON_DEGRADED if the session may hold no locks. */
struct base_status clu__degraded_check(struct clu_master *master, const struct clu_session *session,
                                       enum base_code code) BASE_MUST_CHECK;
/* Adds the machine's fault, for people. */
void clu__degraded_describe(struct clu_master *master, const struct clu_machine *machine,
                            CLU_PB(Machine) * out, struct base_arena *arena);

/* ---- faults.c ---- */
/* Keeps the probes of a report, which may be NULL, and says in the reply what to probe. */
void clu__faults_hear(struct clu_master *master, struct clu_machine *machine,
                      const CLU_PB(Probes) * probes, CLU_PB(ReportReply) * reply,
                      struct base_arena *arena);

/* Whether the last report has a disk that hangs or gives errors. */
bool clu__faults_disk_failed(const struct clu_probed *probed);

/* The input of clu_blame, with what it was made from. Valid until the next wait. */
struct clu_faults {
    struct clu_machine **machines; /* by name */
    struct clu_suspect *suspects;
    size_t count;
    struct clu_link *links;
    const CLU_PB(FailingLink) * *reports; /* of each link */
    size_t link_count;
};
struct clu_faults clu__faults_gather(struct clu_master *master, struct base_arena *arena);
/* Why a blamed machine is: "connections from m2, m3 to m1 time out (10.0.0.1:7341)". */
const char *clu__faults_cause(const struct clu_faults *faults, size_t machine,
                              struct base_arena *arena);

/* ---- degrade.c ---- */
ch_fiber_fn clu__degrade_fiber;

#endif
