/* rotation.h: the leader replaces the cluster's CA, and the keys of machines and administrators
 * (ADR 0012). All progress is in the names, so the next leader goes on where this one stops:
 *
 *     /CELL/trust/CELL/ca         the phase as a number, a newline, and the CAs' certificates,
 *                                 the signing one first. Until the first rotation there is no such
 *                                 name, and the CA is the first one of cell.pem
 *     /CELL/trust/CELL/KIND/NAME  a holder's line has the step of its key (chassis/roster.h)
 *     /CELL/rotation/KIND/NAME    what a holder or another zone (KIND "zone") has stored, while a
 *                                 rotation is under way (progress.c)
 *
 * Invariants
 * 1. No private key enters the names. A new CA's key is in the leader's memory until the machines
 *    with a seat have stored it. A leader that lacks it in the phase ADDING makes another CA.
 * 2. Nothing new is used before all machines accept it, and nothing old is dropped while a machine
 *    uses it.
 * 3. Only an administrator puts a key on the roster. A holder's old key cannot do so. */
#ifndef CLU_ROTATION_H
#define CLU_ROTATION_H

#include "chassis/naming.h"
#include "roster.h"
#include "strata/clustermgr/v1/roster.strata.h"

#define CLU_CA(PHASE) STRATA__CLUSTERMGR__V1__CA_PHASE__CA_##PHASE
#define CLU_CA_PATH "/%s/trust/%s/ca"

/* ---- rotation.c ---- */

struct clu_ca {
    CLU_PB(CaPhase) phase;
    struct base_bytes certificates; /* empty: there has never been a rotation */
    uint64_t version;               /* of the name; 0: there is none */
};
struct clu_ca clu__ca(const struct clu_master *master, struct base_arena *arena);
bool clu__rotating(struct clu_master *master, struct base_arena *arena);
/* Replaces the contents of this machine's cell.pem and authority.key by the CAs of this cluster as
 * the state has them, and their keys. UNAVAILABLE: this machine lacks a key. */
struct base_status clu__ca_choose(const struct clu_master *master, struct base_arena *arena,
                                  struct base_bytes *certificates,
                                  struct base_bytes *keys) BASE_MUST_CHECK;
/* Registers the handlers, and starts the fiber that takes the steps. */
struct base_status clu__rotation_start(struct clu_master *master) BASE_MUST_CHECK;

/* ---- progress.c ---- */

/* Records what the caller of Refresh has stored. */
struct base_status clu__progress_note(struct clu_master *master, struct ch_call *call,
                                      const CLU_PB(RefreshRequest) *
                                          request) CH_WAITS BASE_MUST_CHECK;
/* Records how much another zone has of this cluster's CAs and keys. */
struct base_status clu__progress_ask_zone(struct clu_master *master, struct ch_naming *naming,
                                          const char *zone,
                                          struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* What the next step waits for, one line for each machine or zone. "": nothing. */
const char *clu__ca_waits(struct clu_master *master, bool with_admins, struct base_arena *arena);
const char *clu__key_waits(struct clu_master *master, const struct ch_holder *holder,
                           struct base_arena *arena);
/* The version of a holder's line. 0: it has none. */
uint64_t clu__holder_version(const struct clu_master *master, const struct ch_identity *identity,
                             struct base_arena *arena);

#endif
