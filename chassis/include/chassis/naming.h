/* chassis/naming.h: the client of clustermgr's names and locks (strata.chassis.v1.Names; Chubby,
 * OSDI'06).
 *
 * The cell's name space is a tree of small nodes: "/local/tabletserver/2" -> "127.0.0.3:4711". A
 * node is a small file with a version. It may be ephemeral (it dies with its session), and a
 * session may hold it as a lock. The clustermaster publishes the tasks' endpoints there, with their
 * health.
 *
 * This client keeps its session alive. When it cannot do so for a lease, no lock of the session is
 * held any longer. This side notices first, because it counts the lease from before the last
 * answered keep-alive was sent. A lock's epoch grows with every acquisition: put it into your
 * writes, and let the store refuse older ones.
 *
 * The masters may only have stalled, and then they end no session. So locks have a grace period
 * (Chubby 2.8). When the lease lapses, a lock is IN DOUBT until a master says whether the session
 * lives. A session without a lock is LOST at once. */
#ifndef CHASSIS_NAMING_H
#define CHASSIS_NAMING_H

#include "base/bytes.h"
#include "chassis/env.h"

struct ch_naming;
struct ch_name_watch;
struct ch_resolver;

/* `masters`: "host:port[,host:port…]" of the clustermaster's members. */
struct ch_naming *ch_naming_new(struct ch_env *env, const char *masters);
/* Names the owner of this client's sessions, such as "tabletserver/2#RUN" (service.h --run), for
 * people and for the clusteragent. When the agent sees that process end, its sessions end too, not
 * a lease later. Call it before the first session; copied. */
void ch_naming_set_owner(struct ch_naming *naming, const char *owner);
/* From now on the resolver also finds names of other zones: those whose first part is not
 * `own_cell`. It asks the clustermasters that `file` gives that zone (zones.h), and looks at the
 * file again every few seconds while somebody follows such a name. A zone that the file does not
 * name has no addresses. Once, before the resolver is used; both are copied. */
void ch_naming_set_zones(struct ch_naming *naming, const char *own_cell, const char *file);
/* For clients whose target is a name (rpc_client.h). NULL for NULL. */
struct ch_resolver *ch_naming_resolver(struct ch_naming *naming);
void ch_naming_free(
    struct ch_naming *naming) CH_WAITS; /* ends the session too: its locks are released */

struct ch_name_entry {
    char *path;
    struct base_bytes value;
    uint64_t version;     /* the name space's version when this node last changed */
    uint64_t epoch;       /* of its lock: grows with each acquisition; 0: never locked */
    bool locked, healthy; /* healthy: always true for nodes that are not task endpoints */
};

/* ---- reading ---- */
/* Lists `prefix` and all nodes below it, sorted by path, in `arena`. Linearizable: it asks the
 * master. */
struct base_status ch_name_list(struct ch_naming *naming, const char *prefix, ch_time deadline,
                                struct base_arena *arena, struct ch_name_entry **entries,
                                size_t *count) CH_WAITS BASE_MUST_CHECK;
/* NOT_FOUND: there is no such node. */
struct base_status ch_name_get(struct ch_naming *naming, const char *path, ch_time deadline,
                               struct base_arena *arena,
                               struct ch_name_entry *entry) CH_WAITS BASE_MUST_CHECK;
/* A watch keeps a copy of every node at or below a prefix. It reads from any master it can reach
 * and reconnects by itself. While masters are away it goes on showing the last state. */
struct ch_name_watch *ch_name_watch(struct ch_naming *naming, const char *prefix);
void ch_name_watch_free(struct ch_name_watch *watch) CH_WAITS;
/* Waits until the watch's generation is greater than *generation (0: the first state), and updates
 * *generation. */
enum ch_outcome ch_name_watch_wait(struct ch_name_watch *watch, uint64_t *generation,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Borrowed until the next wait of the calling fiber. Sorted by path. */
const struct ch_name_entry *ch_name_watch_entries(struct ch_name_watch *watch, size_t *count);

/* ---- writing ---- */
enum { CH_NAME_ANY = -1 }; /* expected version: any, or 0: must not exist */
struct base_status ch_name_set(struct ch_naming *naming, const char *path, struct base_bytes value,
                               int64_t expected_version, bool ephemeral, ch_time deadline,
                               uint64_t *version) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_name_delete(struct ch_naming *naming, const char *path,
                                  int64_t expected_version,
                                  ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- locks ---- */
struct ch_lock;
/* Waits until `deadline` for the lock at `path`. Creates the node if needed, and sets its value in
 * the same step ("127.0.0.2:7001": the holder). The session lease is `CH_SESSION_LEASE_MS`.
 * A task on a degraded machine loses its locks, and gets UNAVAILABLE with BASE_REASON_DEGRADED. */
enum { CH_SESSION_LEASE_MS = 2500 };
struct base_status ch_lock_acquire(struct ch_naming *naming, const char *path,
                                   struct base_bytes value, ch_time deadline,
                                   struct ch_lock **lock) CH_WAITS BASE_MUST_CHECK;
uint64_t ch_lock_epoch(const struct ch_lock *lock);
/* True while this process surely holds the lock. Does not wait; check it right before acting on
 * it. */
bool ch_lock_held(const struct ch_lock *lock);
/* Until when the lock is surely held, on this env's clock. It moves on as the session is kept
 * alive. */
ch_time ch_lock_valid_until(const struct ch_lock *lock);
/* Waits until the lock is lost (CH_CLOSED), or the deadline. */
enum ch_outcome ch_lock_wait_lost(struct ch_lock *lock, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Releases the lock unless it is lost. Frees it. */
void ch_lock_free(struct ch_lock *lock) CH_WAITS;
/* For a master: takes a member's lock away when the session that holds it is dead. The epoch grows,
 * so what the member still writes is refused. FAILED_PRECONDITION: the session lives. `erase`
 * deletes the node. */
struct base_status ch_lock_break(struct ch_naming *naming, const char *path, bool erase,
                                 ch_time deadline, uint64_t *epoch) CH_WAITS BASE_MUST_CHECK;

/* ---- the grace period ---- */
/* While a lock is in doubt, ch_lock_held is false, ch_lock_valid_until is the time of the lapse,
 * and ch_lock_wait_lost goes on waiting. */
enum { CH_SESSION_GRACE_MS = 45000 };
enum ch_lock_state {
    /* This process surely holds the lock. */
    CH_LOCK_HELD,
    /* The lease has lapsed, so another process may have the lock. Do nothing that needs it. If it
     * is held again later, nobody else has had it meanwhile, and its epoch is the same. */
    CH_LOCK_IN_DOUBT,
    /* The session has ended, or no master has answered within the grace period. This is final. */
    CH_LOCK_LOST,
};
enum ch_lock_state ch_lock_state(const struct ch_lock *lock);
/* Waits only while the lock is in doubt. CH_OK: it is held now. CH_CLOSED: it is lost. */
enum ch_outcome ch_lock_wait_held(struct ch_lock *lock, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Waits until the lock is in doubt or lost (CH_CLOSED), or the deadline. */
enum ch_outcome ch_lock_wait_lapsed(struct ch_lock *lock,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
