/* roster.h: the clustermaster's part in a cell with certificates (ADR 0012). All of it is kept
 * in the names, where only administrators and the leader may write it:
 *
 *     /CELL/trust/ZONE/machine/NAME   a line of the roster (chassis/roster.h). ZONE is CELL itself,
 *     /CELL/trust/ZONE/admin/NAME     or another zone, whose lines mirror.c copies
 *     /CELL/trust/ZONE/viewer/NAME    a read-only administrator
 *     /CELL/trust/ZONE/authority      another zone's authority: this cell trusts that zone
 *     /CELL/trust/CELL/ca             this cell's authorities, once it has rotated (rotation.h)
 *     /CELL/joins/HASH                an invitation: "UNTIL", "UNTIL ADMINISTRATOR" or
 *                                     "UNTIL viewer/NAME"
 *     /CELL/settings/clustermasters   how many seats the cell should have; absent: 3
 *     /CELL/settings/first-zone       the zone that founded the system; absent: this one */
#ifndef CLU_ROSTER_H
#define CLU_ROSTER_H

#include "chassis/roster.h"
#include "master.h"

/* ---- roster.c: the service ---- */
/* Registers its handlers, and starts the two fibers below. */
struct base_status clu__roster_start(struct clu_master *master) BASE_MUST_CHECK;
/* The roster of the present state. Borrowed until the caller's next wait. */
const struct clu_roster *clu__roster(struct clu_master *master);
/* Writes a holder's line. `expected`: the node's version, as in Names.Set. */
struct base_status clu__holder_put(struct clu_master *master, const struct ch_holder *holder,
                                   int64_t expected) CH_WAITS BASE_MUST_CHECK;
/* The certificate of this clustermaster's machine. */
struct base_status clu__own_certificate(struct clu_master *master, struct base_arena *arena,
                                        struct ch_certificate_facts *facts) CH_WAITS
    BASE_MUST_CHECK;

/* ---- seating.c: the leader gives and takes seats ---- */
ch_fiber_fn clu__seating_fiber;
/* Sets `has_master` of each machine, for the scheduler. It also serves a cluster without seats. */
void clu__masters_mark(struct clu_master *master, struct base_arena *arena);
/* Before a machine is forgotten. FAILED_PRECONDITION: the group would stop without it. When it is
 * the leader's own, leadership is handed over, and the status sends the caller there. */
struct base_status clu__seat_check_leave(struct clu_master *master, const char *machine,
                                         struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;

/* ---- etcd.c: with the state in etcd ---- */
/* Fills in the log's options for --state. */
struct base_status clu__etcd_prepare(struct clu_master *master,
                                     struct con_log_options *options) CH_WAITS BASE_MUST_CHECK;
/* What the holder may know of the access to etcd. NULL: nothing. */
clu_etcd_access *clu__etcd_for(const struct clu_master *master, const struct ch_holder *holder,
                               struct base_arena *arena);
/* Stores an access that is newer than this member's, if the caller has a seat. It may be NULL. */
void clu__etcd_offered(struct clu_master *master, struct ch_call *call,
                       const clu_etcd_access *access) CH_WAITS;

/* ---- mirror.c: the leader copies the rosters and the clients' keys of other zones ---- */
ch_fiber_fn clu__mirror_fiber;

#endif
