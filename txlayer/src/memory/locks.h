/* locks.h: which transactions have read or are about to write what, so that others wait for them.
 *
 * Locks decide only who waits. Whether a commit is valid is decided by the conflict index alone. So
 * a lock may be forgotten at any time: with the leader's term, when its locker has been silent for
 * too long, or for lack of memory.
 *
 * A locker locks for reading as it reads. It locks all that it writes at once, right before it
 * commits. Two locks are in each other's way when their ranges overlap, one of them is for writing,
 * and they have two lockers. Then:
 * 1. A locker waits for the locks and the waiting wishes of older ones (a smaller `since`), and for
 *    those that are committing. These wait for nobody, so no two wait for each other.
 * 2. It takes all locks of younger ones that are not committing. These are lost, and learn it with
 *    their next wish. Pure: no waits. */
#ifndef TXLAYER_LOCKS_H
#define TXLAYER_LOCKS_H

#include "base/bytes.h"

enum { TXN__LOCKER_ID = 16 };

struct txn__lock_span {
    struct base_bytes start, end; /* full keys, start < end */
};
struct txn__wish {
    const uint8_t *id; /* of the locker: TXN__LOCKER_ID bytes */
    uint64_t since;
    bool write;
    const struct txn__lock_span *spans;
    size_t count;
};
enum txn__grant {
    TXN__LOCKED = 1, /* all spans */
    TXN__LOCK_WAIT,  /* none; the wish keeps its place among those that wait */
    TXN__LOCK_LOST,  /* an older locker took the locks of this one */
};

struct txn__locks;
struct txn__locks *txn__locks_new(size_t bytes_max);
void txn__locks_free(struct txn__locks *locks);

/* `now_ms`: any clock that runs evenly. */
enum txn__grant txn__locks_take(struct txn__locks *locks, const struct txn__wish *wish,
                                int64_t now_ms);
/* The locker waits no more. It keeps the locks it has. */
void txn__locks_give_up(struct txn__locks *locks, const uint8_t *id);
/* The locker is done. False: there was none. */
bool txn__locks_drop(struct txn__locks *locks, const uint8_t *id);

size_t txn__locks_bytes(const struct txn__locks *locks);

#endif
