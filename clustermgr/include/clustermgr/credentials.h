/* clustermgr/credentials.h: keeps the folder of a machine's or an administrator's credentials up to
 * date. A machine's clusteragent does so all the time. An administrator's commands do so when they
 * run.
 *
 *     own.key          made here; it never leaves this computer
 *     own.pem          its certificate; renewed when a third of its time has passed
 *     next.key         the key that is to replace own.key (chassis/credentials.h)
 *     cell.pem         the authorities of all zones, first the one that signs in this cell
 *     vouched          clustermasters that the roster lacks (clu_credentials_learn_masters)
 *     roster, zones    chassis/roster.h, chassis/zones.h
 *     authority.key    only while the machine has a seat; two keys while the CA is replaced
 *     etcd             only with the cluster's state in etcd (etcd_access.h)
 *
 * The process must have a umask that keeps new files private. */
#ifndef CLUSTERMGR_CREDENTIALS_H
#define CLUSTERMGR_CREDENTIALS_H

#include "chassis/leader.h"
#include "chassis/roster.h"
#include "strata/clustermgr/v1/roster.strata.h"

/* Reads one of the files into `arena`. */
struct base_status clu_credentials_read(struct ch_env *env, const char *folder, const char *name,
                                        struct base_arena *arena,
                                        struct base_bytes *data) CH_WAITS BASE_MUST_CHECK;
/* Writes one, whole or not at all, unless it has this content already. */
struct base_status clu_credentials_write(struct ch_env *env, const char *folder, const char *name,
                                         struct base_bytes data) CH_WAITS BASE_MUST_CHECK;
/* Signs a request for a certificate with the folder's authority.key. The certificate is followed by
 * the authority's, which is how a newcomer gets that. */
struct base_status clu_credentials_sign(struct ch_env *env, const char *folder,
                                        struct base_bytes request, const struct ch_holder *holder,
                                        int64_t lifetime_s, struct base_arena *arena,
                                        struct base_bytes *certificate) CH_WAITS BASE_MUST_CHECK;
/* Writes all that a clustermaster has sent. */
struct base_status clu_credentials_store(
    struct ch_env *env, const char *folder,
    const Strata__Clustermgr__V1__Credentials *credentials) CH_WAITS BASE_MUST_CHECK;
/* Asks the leading clustermaster, and stores its answer. *version (0 at first) is that of the last
 * call. The clustermaster waits up to `wait_ms` for another one. UNAUTHENTICATED: the holder is
 * not on the roster, or its certificate has expired. */
struct base_status clu_credentials_refresh(struct ch_env *env, const char *folder,
                                           struct ch_leader *master, uint32_t wait_ms,
                                           uint64_t *version) CH_WAITS BASE_MUST_CHECK;

/* After a server was refused (chassis/credentials.h): asks the clustermasters of a zone that the
 * roster has for those that it lacks. True: there are some, and they count as servers now. */
bool clu_credentials_learn_masters(struct ch_env *env, const char *folder,
                                   const char *zone) CH_WAITS;
/* Has these lines of a roster count as servers, until the next roster is stored. */
bool clu_credentials_vouch(struct ch_env *env, const char *folder,
                           struct base_bytes lines) CH_WAITS;

/* The text of a roster as a recovery leaves it: it has no machines but the survivors, and only the
 * first of those keeps its seat. */
const char *clu_roster_of_survivors(struct base_bytes roster, const char *const *survivors,
                                    size_t count, struct base_arena *arena);

/* Makes next.key, unless a replacement is under way. Gives the fingerprints for
 * Roster.AnnounceKey. */
struct clu_new_key {
    char current[CH_FINGERPRINT_MAX], next[CH_FINGERPRINT_MAX];
};
struct base_status clu_credentials_new_key(struct ch_env *env, const char *folder,
                                           struct clu_new_key *key) CH_WAITS BASE_MUST_CHECK;

#endif
