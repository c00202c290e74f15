/* locks.c: see locks.h. */
#include "locks.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>
#include <uthash.h>

#include "spans.h"

enum {
    IDLE_MS = 60000,      /* a locker that is silent for so long is gone */
    COMMITTING_MS = 5000, /* a commit that takes longer is waited for no more */
};

struct lock {
    struct txn__span_node node;
    struct lock *next; /* of the same locker */
    struct locker *locker;
    bool write, wish; /* wish: it waits */
    uint8_t bytes[];  /* start, end */
};

struct locker {
    uint8_t id[TXN__LOCKER_ID];
    uint64_t since;
    int64_t used_ms;
    bool committing, lost;
    struct lock *locks;
    struct locker *next_victim;
    bool victim;
    TAILQ_ENTRY(locker) link;
    UT_hash_handle hh;
};
TAILQ_HEAD(locker_list, locker);

struct txn__locks {
    struct txn__spans spans;
    struct locker *lockers;
    struct locker_list by_use; /* the one that is silent for longest first */
    size_t bytes, bytes_max;
};

struct txn__locks *txn__locks_new(size_t bytes_max)
{
    struct txn__locks *locks = base_calloc(1, sizeof(*locks));
    locks->bytes_max = bytes_max;
    TAILQ_INIT(&locks->by_use);
    return locks;
}

static size_t bytes_of(const struct lock *lock)
{
    return sizeof(*lock) + lock->node.start.len + lock->node.end.len;
}

/* ---- lockers and their locks ---- */

static void add(struct txn__locks *locks, struct locker *locker, const struct txn__lock_span *span,
                bool write, bool wish)
{
    size_t start_len = span->start.len, end_len = span->end.len;
    struct lock *lock = base_malloc(sizeof(*lock) + start_len + end_len);
    *lock = (struct lock){ .locker = locker, .next = locker->locks, .write = write, .wish = wish };
    lock->node.start = base_bytes(lock->bytes, start_len);
    lock->node.end = base_bytes(lock->bytes + start_len, end_len);
    memcpy(lock->bytes, span->start.data, start_len);
    memcpy(lock->bytes + start_len, span->end.data, end_len);
    locker->locks = lock;
    locks->bytes += bytes_of(lock);
    txn__spans_add(&locks->spans, &lock->node);
}

/* Removes the locker's wishes, or all its locks. */
static void remove_locks(struct txn__locks *locks, struct locker *locker, bool wishes_only)
{
    struct lock **link = &locker->locks;
    while (*link) {
        struct lock *lock = *link;
        if (wishes_only && !lock->wish) {
            link = &lock->next;
            continue;
        }
        *link = lock->next;
        txn__spans_remove(&locks->spans, &lock->node);
        locks->bytes -= bytes_of(lock);
        free(lock);
    }
}

static void forget(struct txn__locks *locks, struct locker *locker)
{
    remove_locks(locks, locker, false);
    TAILQ_REMOVE(&locks->by_use, locker, link);
    HASH_DEL(locks->lockers, locker);
    locks->bytes -= sizeof(*locker);
    free(locker);
}

void txn__locks_free(struct txn__locks *locks)
{
    struct locker *locker;
    if (!locks)
        return;
    while ((locker = TAILQ_FIRST(&locks->by_use)))
        forget(locks, locker);
    free(locks);
}

static struct locker *find(const struct txn__locks *locks, const uint8_t *id)
{
    struct locker *locker;
    HASH_FIND(hh, locks->lockers, id, TXN__LOCKER_ID, locker);
    return locker;
}

static struct locker *find_or_make(struct txn__locks *locks, const struct txn__wish *wish,
                                   int64_t now_ms)
{
    struct locker *locker = find(locks, wish->id);
    if (locker) {
        TAILQ_REMOVE(&locks->by_use, locker, link);
    } else {
        locker = base_calloc(1, sizeof(*locker));
        memcpy(locker->id, wish->id, TXN__LOCKER_ID);
        locker->since = wish->since;
        HASH_ADD(hh, locks->lockers, id, TXN__LOCKER_ID, locker);
        locks->bytes += sizeof(*locker);
    }
    locker->used_ms = now_ms;
    TAILQ_INSERT_TAIL(&locks->by_use, locker, link);
    return locker;
}

/* ---- who waits for whom ---- */

struct search {
    const struct txn__lock_span *span;
    struct locker *me;
    bool write;
    int64_t now_ms;
    bool waits;
    bool has;               /* a lock of `me` covers the span already */
    struct locker *victims; /* younger ones in the way */
};

static bool is_older(const struct locker *a, const struct locker *b)
{
    return a->since != b->since ? a->since < b->since : memcmp(a->id, b->id, sizeof(a->id)) < 0;
}

static void meet(struct txn__span_node *node, void *arg)
{
    const struct lock *lock = (const struct lock *)node;
    struct search *search = arg;
    struct locker *other = lock->locker;
    if (other == search->me) {
        search->has |= !lock->wish && (lock->write || !search->write) &&
                       base_bytes_cmp(node->start, search->span->start) <= 0 &&
                       base_bytes_cmp(node->end, search->span->end) >= 0;
        return;
    }
    if (!lock->write && !search->write)
        return;
    bool stale = other->committing && other->used_ms + COMMITTING_MS < search->now_ms;
    if (!stale && (is_older(other, search->me) || (other->committing && !lock->wish))) {
        search->waits = true;
    } else if (!lock->wish && !other->victim) {
        other->victim = true;
        other->next_victim = search->victims;
        search->victims = other;
    }
}

enum txn__grant txn__locks_take(struct txn__locks *locks, const struct txn__wish *wish,
                                int64_t now_ms)
{
    struct locker *idle;
    while ((idle = TAILQ_FIRST(&locks->by_use)) && idle->used_ms + IDLE_MS < now_ms)
        forget(locks, idle);
    struct locker *me = find_or_make(locks, wish, now_ms);
    if (me->lost)
        return TXN__LOCK_LOST;
    remove_locks(locks, me, true);
    struct search search = { .me = me, .write = wish->write, .now_ms = now_ms };
    for (size_t i = 0; i < wish->count && !search.waits; i++) {
        search.span = &wish->spans[i];
        txn__spans_visit(&locks->spans, search.span->start, search.span->end, meet, &search);
    }
    for (struct locker *victim = search.victims; victim; victim = victim->next_victim) {
        victim->victim = false;
        if (search.waits)
            continue;
        remove_locks(locks, victim, false);
        victim->lost = true;
    }
    for (size_t i = 0; i < wish->count && locks->bytes < locks->bytes_max; i++) {
        search.span = &wish->spans[i];
        search.has = false;
        if (!search.waits) /* nobody is in the way any more: looks for locks of its own */
            txn__spans_visit(&locks->spans, search.span->start, search.span->end, meet, &search);
        if (!search.has)
            add(locks, me, &wish->spans[i], wish->write, search.waits);
    }
    me->committing = me->committing || (wish->write && !search.waits);
    return search.waits ? TXN__LOCK_WAIT : TXN__LOCKED;
}

void txn__locks_give_up(struct txn__locks *locks, const uint8_t *id)
{
    struct locker *locker = find(locks, id);
    if (locker)
        remove_locks(locks, locker, true);
}

bool txn__locks_drop(struct txn__locks *locks, const uint8_t *id)
{
    struct locker *locker = find(locks, id);
    if (locker)
        forget(locks, locker);
    return locker != NULL;
}

size_t txn__locks_bytes(const struct txn__locks *locks)
{
    return locks->bytes;
}
