/* locks.h: which transactions have read or are about to write what, so that others wait for them.
 *
 * Locks decide only who waits. Whether a commit is valid is decided by the conflict index alone. So
 * a lock may be forgotten at any time: with the leader's term, when its locker has been silent for
 * too long, or for lack of memory.
 *
 * A locker locks for reading as it reads, and for writing when it commits. A request, here called a
 * wish, gets all its ranges or none. A write lock conflicts with every other locker's lock that
 * overlaps it. A read lock is shared, unless its key is hot (hot_keys.h). Then it is an update
 * lock, which also conflicts with other update locks. A key becomes hot when two lockers have read
 * it together, one wants to write it, and the other wants that too or waits for a lock.
 * 1. A writer wounds younger readers (a greater `since`): it takes all their locks away. But if it
 *    has no locks yet, it first waits for update locks. All other conflicts are waited out.
 * 2. Wishes queue by age. One whose locker has no locks counts as a quarter of a second younger, so
 *    lockers that block others finish first, and yet nobody starves.
 * 3. Each waiting wish is woken by one locker: its predecessor in the queue, or else a holder. If
 *    these form a cycle, a wish leaves its place in the queue, or else the youngest is wounded.
 * 4. No wish waits longer than TXN__LOCK_PATIENCE_MS for one reader that is not waiting itself.
 *    Then a reader takes shared locks instead, and a writer times out.
 * 5. A holder that blocks others and is silent for TXN__LOCK_SILENCE_MS loses its locks to them.
 * Pure: no waits. */
#ifndef TXLAYER_LOCKS_H
#define TXLAYER_LOCKS_H

#include <bsd/sys/queue.h>

#include "base/bytes.h"

enum { TXN__LOCKER_ID = 16, TXN__LOCK_PATIENCE_MS = 1500, TXN__LOCK_SILENCE_MS = 4000 };

struct txn__lock_span {
    struct base_bytes start, end; /* full keys, start < end */
};
/* The caller's memory, zeroed but for the first seven fields. */
struct txn__wish {
    const uint8_t *id; /* of the locker: TXN__LOCKER_ID bytes */
    uint64_t since;
    bool write;
    const struct txn__lock_span *spans;
    size_t count;
    void (*wake)(struct txn__wish *wish); /* may be NULL; must not use the table */
    /* The locker's snapshot cannot advance after its first read. Its later reads then take shared
     * locks, because they would queue only to find the key changed. */
    bool fixed;

    int64_t until_ms;            /* while it waits */
    struct base_bytes contended; /* the start of the first span with a conflict, or empty */
    size_t wounds;               /* readers that have lost their locks because of it */
    bool shared;                 /* by rule 4, or by `fixed` */

    /* Private: */
    struct txn__locker *locker, *blocker;
    struct txn__lock *locks;
    int64_t began_ms;
    bool queued;    /* `blocker` is its predecessor, not a holder */
    bool overtakes; /* by rule 3 */
    bool dropped;   /* its locker ended while it waited */
    LIST_ENTRY(txn__wish) of_locker, of_blocker;
};
enum txn__grant {
    TXN__LOCKED = 1,
    TXN__LOCK_WAIT, /* take it again when it is woken or at `until_ms`, or give it up */
    TXN__LOCK_LOST, /* the locker was wounded */
    TXN__LOCK_TIMEOUT,
};

struct txn__locks;
struct txn__locks *txn__locks_new(size_t bytes_max);
void txn__locks_free(struct txn__locks *locks);

/* `now_ms`: any clock that runs evenly. */
enum txn__grant txn__locks_take(struct txn__locks *locks, struct txn__wish *wish, int64_t now_ms);
/* The wish waits no more. Its locker keeps the locks it has. */
void txn__locks_give_up(struct txn__locks *locks, struct txn__wish *wish);
/* The locker is done. False: there was none. */
bool txn__locks_drop(struct txn__locks *locks, const uint8_t *id);
void txn__locks_drop_all(struct txn__locks *locks);

/* Whether a locker holds a write lock in the span, or waits for one. */
bool txn__locks_has_writer(const struct txn__locks *locks, struct txn__lock_span span);
size_t txn__locks_bytes(const struct txn__locks *locks);

#endif
