/* locks.c: see locks.h. Thousands may wait for one key, so a wish looks at all holders in its way,
 * but only at its predecessor among the waiters. */
#include "locks.h"

#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "hot_keys.h"
#include "spans.h"

enum {
    IDLE_MS = 60000,        /* a locker that is silent for so long is gone */
    HEAD_START_US = 250000, /* rule 2 */
    CYCLE_STEPS_MAX = 32,   /* of a search from a locker without locks */
};

enum mode { SHARED, UPDATE, WRITE, MODES };

struct txn__lock {
    struct txn__span_node node;
    struct txn__lock *next; /* of the same locker or wish */
    struct txn__locker *locker;
    int64_t granted_ms;
    enum mode mode;
    struct txn__spans *set; /* NULL: it is in none yet */
    bool written;           /* its locker writes what it has read here */
    uint8_t bytes[];        /* start, end */
};

struct txn__locker {
    uint8_t id[TXN__LOCKER_ID];
    uint64_t since;
    int64_t used_ms;
    int64_t waited_ms;  /* when it last waited */
    int64_t expires_ms; /* rule 5; 0: it has blocked nobody since it was last used */
    bool has_read, committing, lost;
    struct txn__lock *locks;
    struct txn__lock *taken; /* a copy of the lock for which a writer wounded it, or NULL */
    LIST_HEAD(, txn__wish) wishes, blocked; /* its own, and those that it wakes */
    /* The last search that has listed it, the next in that list, and the wish that led to it: */
    uint64_t search;
    struct txn__locker *next_found;
    struct txn__wish *found_by;
    const struct txn__lock *met; /* of a victim */
    TAILQ_ENTRY(txn__locker) link;
    UT_hash_handle hh;
};

struct txn__locks {
    struct txn__spans held, awaited[MODES];
    struct txn__hot_keys hot;
    struct txn__locker *lockers;
    TAILQ_HEAD(, txn__locker) by_use; /* the one that is silent for longest first */
    uint64_t searches;
    size_t bytes, bytes_max;
};

struct txn__locks *txn__locks_new(size_t bytes_max)
{
    struct txn__locks *locks = base_calloc(1, sizeof(*locks));
    locks->bytes_max = bytes_max;
    TAILQ_INIT(&locks->by_use);
    return locks;
}

void txn__locks_free(struct txn__locks *locks)
{
    if (!locks)
        return;
    txn__locks_drop_all(locks);
    txn__hot_keys_free(&locks->hot);
    free(locks);
}

/* ---- lockers, their locks and their wishes ---- */

static size_t bytes_of(const struct txn__lock *lock)
{
    return sizeof(*lock) + lock->node.start.len + lock->node.end.len;
}

/* Its place in queues. */
static uint64_t rank_of(const struct txn__locker *locker)
{
    return locker->since + (locker->locks ? 0 : HEAD_START_US);
}

static void add(struct txn__locks *locks, struct txn__locker *locker, struct txn__lock **list,
                const struct txn__lock_span *span, enum mode mode)
{
    size_t start_len = span->start.len, end_len = span->end.len;
    struct txn__lock *lock = base_malloc(sizeof(*lock) + start_len + end_len);
    *lock = (struct txn__lock){ .locker = locker, .next = *list, .mode = mode };
    lock->node.start = base_bytes(lock->bytes, start_len);
    lock->node.end = base_bytes(lock->bytes + start_len, end_len);
    memcpy(lock->bytes, span->start.data, start_len);
    memcpy(lock->bytes + start_len, span->end.data, end_len);
    *list = lock;
    locks->bytes += bytes_of(lock);
}

static void enter(struct txn__lock *lock, struct txn__spans *set)
{
    lock->set = set;
    lock->node.rank = rank_of(lock->locker);
    txn__spans_add(set, &lock->node);
}

static void remove_locks(struct txn__locks *locks, struct txn__lock **list)
{
    while (*list) {
        struct txn__lock *lock = *list;
        *list = lock->next;
        if (lock->set)
            txn__spans_remove(lock->set, &lock->node);
        locks->bytes -= bytes_of(lock);
        free(lock);
    }
}

static void unblock(struct txn__wish *wish)
{
    if (wish->blocker)
        LIST_REMOVE(wish, of_blocker);
    wish->blocker = NULL;
}

static void wake(struct txn__wish *wish)
{
    unblock(wish);
    if (wish->wake)
        wish->wake(wish);
}

static void end_wish(struct txn__locks *locks, struct txn__wish *wish)
{
    for (struct txn__wish *at = LIST_FIRST(&wish->locker->blocked), *next; at; at = next) {
        next = LIST_NEXT(at, of_blocker);
        if (at->queued)
            wake(at);
    }
    unblock(wish);
    remove_locks(locks, &wish->locks);
    LIST_REMOVE(wish, of_locker);
    wish->locker = NULL;
}

/* Removes the locks that the locker holds, and wakes all whom that concerns. */
static void release(struct txn__locks *locks, struct txn__locker *locker)
{
    remove_locks(locks, &locker->locks);
    locker->committing = false;
    while (!LIST_EMPTY(&locker->blocked))
        wake(LIST_FIRST(&locker->blocked));
    for (struct txn__wish *at = LIST_FIRST(&locker->wishes); at; at = LIST_NEXT(at, of_locker))
        wake(at);
}

/* A locker that has not read loses only its turn. */
static void wound(struct txn__locks *locks, struct txn__locker *victim, struct txn__wish *by)
{
    victim->lost = victim->has_read;
    by->wounds += victim->lost;
    release(locks, victim);
}

static void forget(struct txn__locks *locks, struct txn__locker *locker)
{
    for (const struct txn__lock *lock = locker->locks; lock; lock = lock->next)
        if (lock->mode == UPDATE)
            txn__hot_keys_learn(&locks->hot, lock->node.start, lock->written);
    release(locks, locker);
    remove_locks(locks, &locker->taken);
    while (!LIST_EMPTY(&locker->wishes)) {
        LIST_FIRST(&locker->wishes)->dropped = true;
        end_wish(locks, LIST_FIRST(&locker->wishes));
    }
    TAILQ_REMOVE(&locks->by_use, locker, link);
    HASH_DEL(locks->lockers, locker);
    locks->bytes -= sizeof(*locker);
    free(locker);
}

static struct txn__locker *find(const struct txn__locks *locks, const uint8_t *id)
{
    struct txn__locker *locker;
    HASH_FIND(hh, locks->lockers, id, TXN__LOCKER_ID, locker);
    return locker;
}

static void attach(struct txn__locks *locks, struct txn__wish *wish, int64_t now_ms)
{
    struct txn__locker *locker = find(locks, wish->id);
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
    locker->expires_ms = 0;
    TAILQ_INSERT_TAIL(&locks->by_use, locker, link);
    if (wish->locker) {
        locker->waited_ms = now_ms;
        return;
    }
    wish->locker = locker;
    wish->began_ms = now_ms;
    wish->shared = wish->fixed && !wish->write && locker->has_read;
    LIST_INSERT_HEAD(&locker->wishes, wish, of_locker);
}

/* ---- who waits for whom ---- */

struct search {
    struct txn__locks *locks;
    struct txn__wish *wish;
    int64_t now_ms;
    struct txn__locker *holder, *victims;
    const struct txn__lock *predecessor;
    bool overdue; /* rule 4 */
    /* Of the span that is being looked at: */
    const struct txn__lock_span *span;
    enum mode mode;
    struct txn__lock *own; /* the strongest lock of the wish's locker that covers it */
};

static bool is_older(const struct txn__locker *a, const struct txn__locker *b)
{
    return a->since != b->since ? a->since < b->since : memcmp(a->id, b->id, sizeof(a->id)) < 0;
}

static bool conflict(enum mode a, enum mode b)
{
    return a == WRITE || b == WRITE || (a == UPDATE && b == UPDATE);
}

static void note_conflict(struct search *search)
{
    if (!search->wish->contended.len)
        search->wish->contended = search->span->start;
}

static bool is_expired(const struct txn__locker *locker, int64_t now_ms)
{
    return locker->expires_ms && locker->expires_ms <= now_ms;
}

static void meet_own(struct txn__span_node *node, void *arg)
{
    struct txn__lock *lock = (struct txn__lock *)node;
    struct search *search = arg;
    if (lock->locker != search->wish->locker)
        return;
    lock->written |= search->wish->write;
    if (base_bytes_cmp(node->start, search->span->start) <= 0 &&
        base_bytes_cmp(node->end, search->span->end) >= 0 &&
        (!search->own || search->own->mode < lock->mode))
        search->own = lock;
}

static void meet_holder(struct search *search, const struct txn__lock *lock)
{
    struct txn__wish *wish = search->wish;
    struct txn__locker *me = wish->locker, *other = lock->locker;
    bool waits = !LIST_EMPTY(&other->wishes);
    int64_t from_ms = MAX(wish->began_ms, MAX(lock->granted_ms, other->waited_ms));
    int64_t due_ms = waits || other->committing ? INT64_MAX : from_ms + TXN__LOCK_PATIENCE_MS;
    bool overdue = due_ms <= search->now_ms;
    bool wounds = wish->write && !other->committing && is_older(me, other) &&
                  (lock->mode == SHARED || me->locks || overdue);
    if (wounds || is_expired(other, search->now_ms)) {
        if (other->search != search->locks->searches) {
            other->search = search->locks->searches;
            other->next_found = search->victims;
            other->met = lock;
            search->victims = other;
        }
        return;
    }
    if (!waits && !other->expires_ms)
        other->expires_ms = search->now_ms + TXN__LOCK_SILENCE_MS;
    wish->until_ms = MIN(wish->until_ms, waits ? due_ms : MIN(due_ms, other->expires_ms));
    search->overdue |= overdue;
    search->holder = other;
}

static void meet_other(struct txn__span_node *node, void *arg)
{
    const struct txn__lock *lock = (const struct txn__lock *)node;
    struct search *search = arg;
    if (lock->locker == search->wish->locker || !conflict(lock->mode, search->mode))
        return;
    /* A reader that is wounded in a queue never gets to show what it would write. */
    bool competes = lock->written || !LIST_EMPTY(&lock->locker->wishes);
    if (lock->mode != WRITE && ((search->own && competes) || search->mode == UPDATE))
        txn__hot_keys_mark(&search->locks->hot,
                           search->own ? search->own->node.start : search->span->start,
                           search->now_ms);
    note_conflict(search);
    meet_holder(search, lock);
}

static void meet_queue(struct search *search)
{
    const struct txn__locker *me = search->wish->locker;
    for (enum mode mode = SHARED; mode < MODES; mode++) {
        if (!conflict(mode, search->mode))
            continue;
        const struct txn__lock *lock = (const struct txn__lock *)txn__spans_preceding(
            &search->locks->awaited[mode], search->span->start, search->span->end, rank_of(me));
        if (!lock || lock->locker == me)
            continue;
        note_conflict(search);
        if (!search->predecessor || search->predecessor->node.rank < lock->node.rank)
            search->predecessor = lock;
    }
}

/* Makes the wish's locks anew, and finds what is in their way. */
static struct search look(struct txn__locks *locks, struct txn__wish *wish, int64_t now_ms)
{
    struct search search = { .locks = locks, .wish = wish, .now_ms = now_ms };
    locks->searches++;
    unblock(wish);
    remove_locks(locks, &wish->locks);
    wish->until_ms = now_ms + TXN__LOCK_PATIENCE_MS;
    for (size_t i = 0; i < wish->count; i++) {
        const struct txn__lock_span *span = search.span = &wish->spans[i];
        search.own = NULL;
        if (wish->locker->locks)
            txn__spans_visit(&locks->held, span->start, span->end, meet_own, &search);
        if (search.own && (!wish->write || search.own->mode == WRITE))
            continue;
        search.mode = wish->write ? WRITE : SHARED;
        if (!wish->write && !wish->shared && txn__hot_keys_has(&locks->hot, span->start, now_ms))
            search.mode = UPDATE;
        txn__spans_visit(&locks->held, span->start, span->end, meet_other, &search);
        if (!search.own && !wish->overtakes) /* with `own`, the queue waits for this locker */
            meet_queue(&search);
        if (locks->bytes < locks->bytes_max)
            add(locks, wish->locker, &wish->locks, span, search.mode);
    }
    return search;
}

/* ---- deadlocks ---- */

/* Searches breadth first from a locker to those that it waits for. Returns a wish of these that
 * waits for `me`, or NULL. From its locker, `found_by` leads back to `me`.
 *
 * Every cycle has a holder in it, which searches again by `until_ms`. So others give up early. */
static struct txn__wish *find_cycle(struct txn__locks *locks, struct txn__locker *me)
{
    struct txn__locker *last = me;
    locks->searches++;
    size_t steps = me->locks ? SIZE_MAX : CYCLE_STEPS_MAX;
    me->next_found = NULL;
    me->found_by = NULL;
    for (struct txn__locker *at = me; at && steps > 0; at = at->next_found, steps--)
        for (struct txn__wish *wish = LIST_FIRST(&at->wishes); wish;
             wish = LIST_NEXT(wish, of_locker)) {
            if (wish->blocker == me)
                return wish;
            if (!wish->blocker || wish->blocker->search == locks->searches)
                continue;
            last->next_found = wish->blocker;
            last = wish->blocker;
            last->search = locks->searches;
            last->next_found = NULL;
            last->found_by = wish;
        }
    return NULL;
}

/* Rule 3, for a wish that has just begun to wait. False: it has closed no cycle. */
static bool break_cycle(struct txn__locks *locks, struct txn__wish *wish)
{
    struct txn__locker *youngest = wish->locker;
    struct txn__wish *at = LIST_EMPTY(&youngest->blocked) ? NULL : find_cycle(locks, youngest);
    struct txn__wish *queued = NULL;
    if (!at)
        return false;
    for (; at; at = at->locker->found_by) {
        youngest = is_older(youngest, at->locker) ? at->locker : youngest;
        if (at->queued && (!queued || at->locker->locks))
            queued = at;
    }
    if (queued) {
        queued->overtakes = true;
        wake(queued);
    } else {
        wound(locks, youngest, wish);
    }
    return true;
}

/* ---- callers ---- */

static void grant(const struct search *search)
{
    struct txn__wish *wish = search->wish;
    struct txn__locker *me = wish->locker;
    for (struct txn__locker *victim = search->victims; victim; victim = victim->next_found) {
        struct txn__lock_span met = { victim->met->node.start, victim->met->node.end };
        if (is_expired(victim, search->now_ms)) {
            release(search->locks, victim);
            continue;
        }
        add(search->locks, victim, &victim->taken, &met, SHARED);
        wound(search->locks, victim, wish);
    }
    while (wish->locks) {
        struct txn__lock *lock = wish->locks;
        wish->locks = lock->next;
        enter(lock, &search->locks->held);
        lock->granted_ms = search->now_ms;
        lock->next = me->locks;
        me->locks = lock;
    }
    me->has_read |= !wish->write;
    me->committing |= wish->write;
}

/* A wounded reader shows only now whether it would have written what it lost. */
static void learn_from_loser(struct txn__locks *locks, const struct txn__wish *wish, int64_t now_ms)
{
    const struct txn__lock *taken = wish->locker->taken;
    for (size_t i = 0; taken && wish->write && i < wish->count; i++)
        if (base_bytes_cmp(wish->spans[i].start, taken->node.end) < 0 &&
            base_bytes_cmp(taken->node.start, wish->spans[i].end) < 0)
            txn__hot_keys_mark(&locks->hot, taken->node.start, now_ms);
}

static enum txn__grant decide(struct txn__locks *locks, struct txn__wish *wish, int64_t now_ms)
{
    while (!wish->locker->lost) {
        struct search search = look(locks, wish, now_ms);
        if (search.overdue && wish->write)
            return TXN__LOCK_TIMEOUT;
        if (search.overdue) {
            wish->shared = true;
            continue;
        }
        wish->queued = search.predecessor != NULL;
        wish->blocker = wish->queued ? search.predecessor->locker : search.holder;
        if (!wish->blocker) {
            grant(&search);
            return TXN__LOCKED;
        }
        for (struct txn__lock *lock = wish->locks; lock; lock = lock->next)
            enter(lock, &locks->awaited[lock->mode]);
        LIST_INSERT_HEAD(&wish->blocker->blocked, wish, of_blocker);
        if (!break_cycle(locks, wish))
            return TXN__LOCK_WAIT;
    }
    learn_from_loser(locks, wish, now_ms);
    return TXN__LOCK_LOST;
}

enum txn__grant txn__locks_take(struct txn__locks *locks, struct txn__wish *wish, int64_t now_ms)
{
    if (wish->dropped)
        return TXN__LOCK_LOST;
    attach(locks, wish, now_ms);
    while (TAILQ_FIRST(&locks->by_use)->used_ms + IDLE_MS < now_ms)
        forget(locks, TAILQ_FIRST(&locks->by_use));
    enum txn__grant outcome = decide(locks, wish, now_ms);
    if (outcome != TXN__LOCK_WAIT)
        txn__locks_give_up(locks, wish);
    return outcome;
}

void txn__locks_give_up(struct txn__locks *locks, struct txn__wish *wish)
{
    struct txn__locker *locker = wish->locker;
    if (!locker)
        return;
    end_wish(locks, wish);
    if (!locker->locks && !locker->lost && LIST_EMPTY(&locker->wishes))
        forget(locks, locker);
}

bool txn__locks_drop(struct txn__locks *locks, const uint8_t *id)
{
    struct txn__locker *locker = find(locks, id);
    if (!locker)
        return false;
    forget(locks, locker);
    return true;
}

void txn__locks_drop_all(struct txn__locks *locks)
{
    while (!TAILQ_EMPTY(&locks->by_use))
        forget(locks, TAILQ_FIRST(&locks->by_use));
}

static void meet_writer(struct txn__span_node *node, void *found)
{
    *(bool *)found |= ((const struct txn__lock *)node)->mode == WRITE;
}

bool txn__locks_has_writer(const struct txn__locks *locks, struct txn__lock_span span)
{
    bool found = false;
    txn__spans_visit(&locks->held, span.start, span.end, meet_writer, &found);
    return found || txn__spans_preceding(&locks->awaited[WRITE], span.start, span.end, UINT64_MAX);
}

size_t txn__locks_bytes(const struct txn__locks *locks)
{
    return locks->bytes;
}
