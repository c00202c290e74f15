/* test_locks.c: locks against a plain list of them, and what their rules are for. */
#include "memory/locks.h"
#include "model.h"
#include "test.h"

#include <stdio.h>

enum { KEYS = 60, LOCKERS = 9, STEPS = 6000, HELD_MAX = 4000 };

static const uint8_t *id_of(size_t locker)
{
    static uint8_t ids[256][TXN__LOCKER_ID];
    ids[locker][0] = (uint8_t)locker;
    return ids[locker];
}

static struct txn__lock_span span_of(const char *start, const char *end)
{
    return (struct txn__lock_span){ base_bytes_str(start), base_bytes_str(end) };
}

static enum txn__grant take(struct txn__locks *locks, size_t locker, uint64_t since, bool write,
                            const char *start, const char *end, int64_t now_ms)
{
    struct txn__lock_span span = span_of(start, end);
    struct txn__wish wish = { id_of(locker), since, write, &span, 1 };
    return txn__locks_take(locks, &wish, now_ms);
}

/* ---- the list ---- */

struct held {
    size_t locker;
    struct txn__lock_span span;
    bool write, wish;
};
struct list {
    struct held all[HELD_MAX];
    size_t count;
    bool there[LOCKERS], lost[LOCKERS], committing[LOCKERS];
    uint64_t since[LOCKERS];
};

static void list_remove(struct list *list, size_t locker, bool wishes_only)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++)
        if (list->all[i].locker != locker || (wishes_only && !list->all[i].wish))
            list->all[kept++] = list->all[i];
    list->count = kept;
}

static void list_drop(struct list *list, size_t locker)
{
    list_remove(list, locker, false);
    list->there[locker] = list->lost[locker] = list->committing[locker] = false;
}

static bool overlap(const struct txn__lock_span *a, const struct txn__lock_span *b)
{
    return base_bytes_cmp(a->start, b->end) < 0 && base_bytes_cmp(b->start, a->end) < 0;
}

static enum txn__grant list_take(struct list *list, size_t me, bool write,
                                 const struct txn__lock_span *spans, size_t count)
{
    bool waits = false, victim[LOCKERS] = { 0 };
    list->there[me] = true;
    if (list->lost[me])
        return TXN__LOCK_LOST;
    list_remove(list, me, true);
    for (size_t i = 0; i < list->count * count; i++) {
        const struct held *held = &list->all[i / count];
        size_t other = held->locker;
        bool older = list->since[other] < list->since[me];
        if (other == me || !(held->write || write) || !overlap(&held->span, &spans[i % count]))
            continue;
        waits |= older || (!held->wish && list->committing[other]);
        victim[other] |= !held->wish;
    }
    for (size_t i = 0; i < LOCKERS && !waits; i++)
        if (victim[i]) {
            list_remove(list, i, false);
            list->lost[i] = true;
        }
    for (size_t i = 0; i < count; i++) {
        cr_assert_lt(list->count, HELD_MAX);
        list->all[list->count++] = (struct held){ me, spans[i], write, waits };
    }
    list->committing[me] |= write && !waits;
    return waits ? TXN__LOCK_WAIT : TXN__LOCKED;
}

static void compare(uint64_t seed)
{
    struct dice dice = { seed };
    struct list *list = calloc(1, sizeof(*list));
    struct txn__locks *locks = txn__locks_new(SIZE_MAX);
    size_t seen[4] = { 0 };
    uint64_t clock = 0;
    for (int step = 0; step < STEPS; step++) {
        struct txn__lock_span spans[3];
        size_t me = roll(&dice, LOCKERS), count = 0, wanted = 1 + roll(&dice, 3);
        if (roll(&dice, 6) == 0) {
            cr_assert_eq(txn__locks_drop(locks, id_of(me)), list->there[me]);
            list_drop(list, me);
            continue;
        }
        if (roll(&dice, 9) == 0) {
            txn__locks_give_up(locks, id_of(me));
            list_remove(list, me, true);
            continue;
        }
        for (size_t i = 0; i < wanted; i++) {
            struct base_bytes a = model_key(roll(&dice, KEYS)), b = model_key(roll(&dice, KEYS));
            int order = base_bytes_cmp(a, b);
            if (order < 0)
                spans[count++] = (struct txn__lock_span){ a, b };
            else if (order > 0)
                spans[count++] = (struct txn__lock_span){ b, a };
        }
        if (!list->there[me])
            list->since[me] = ++clock * 7 % 1009; /* not in the order of their coming */
        struct txn__wish wish = { id_of(me), list->since[me], roll(&dice, 3) == 0, spans, count };
        enum txn__grant grant = txn__locks_take(locks, &wish, 1);
        cr_assert_eq(grant, list_take(list, me, wish.write, spans, count), "seed %llu step %d",
                     (unsigned long long)seed, step);
        seen[grant]++;
    }
    cr_assert(seen[TXN__LOCKED] > 100 && seen[TXN__LOCK_WAIT] > 100 && seen[TXN__LOCK_LOST] > 100);
    for (size_t i = 0; i < LOCKERS; i++)
        txn__locks_drop(locks, id_of(i));
    cr_assert_eq(txn__locks_bytes(locks), 0);
    txn__locks_free(locks);
    free(list);
}

Test(locks, equal_a_list)
{
    /* The tree finds the same overlaps as a look at every lock. */
    for (uint64_t seed = 1; seed <= 20; seed++)
        compare(seed);
}

Test(locks, the_older_of_two_rivals_wins)
{
    /* Both have read what both want to write. The younger waits, the older does not. */
    struct txn__locks *locks = txn__locks_new(SIZE_MAX);
    cr_assert_eq(take(locks, 1, 100, false, "a", "b", 0), TXN__LOCKED);
    cr_assert_eq(take(locks, 2, 200, false, "a", "b", 0), TXN__LOCKED);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 0), TXN__LOCK_WAIT);
    cr_assert_eq(take(locks, 1, 100, true, "a", "b", 0), TXN__LOCKED);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 0), TXN__LOCK_LOST);
    cr_assert(txn__locks_drop(locks, id_of(1)));
    cr_assert(txn__locks_drop(locks, id_of(2)));
    cr_assert_eq(take(locks, 2, 300, true, "a", "b", 0), TXN__LOCKED);
    txn__locks_free(locks);
}

Test(locks, a_waiting_writer_is_not_overtaken)
{
    /* Else a key that is always being read could never be written. */
    struct txn__locks *locks = txn__locks_new(SIZE_MAX);
    cr_assert_eq(take(locks, 1, 100, false, "a", "b", 0), TXN__LOCKED);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 0), TXN__LOCK_WAIT);
    cr_assert_eq(take(locks, 3, 300, false, "a", "b", 0), TXN__LOCK_WAIT);
    txn__locks_drop(locks, id_of(1));
    cr_assert_eq(take(locks, 3, 300, false, "a", "b", 0), TXN__LOCK_WAIT);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 0), TXN__LOCKED);
    txn__locks_free(locks);
}

Test(locks, the_silent_are_forgotten)
{
    /* A client that died holds nobody up for long, and one that died in its commit even less. */
    struct txn__locks *locks = txn__locks_new(SIZE_MAX);
    cr_assert_eq(take(locks, 1, 100, false, "a", "b", 0), TXN__LOCKED);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 59000), TXN__LOCK_WAIT);
    cr_assert_eq(take(locks, 2, 200, true, "a", "b", 61000), TXN__LOCKED);
    cr_assert_eq(take(locks, 3, 50, true, "a", "b", 62000), TXN__LOCK_WAIT, "it commits");
    cr_assert_eq(take(locks, 3, 50, true, "a", "b", 67000), TXN__LOCKED);
    txn__locks_free(locks);
}

Test(locks, memory_is_bounded)
{
    /* Without room for more, what is read is not locked: its readers are optimistic. */
    struct txn__locks *locks = txn__locks_new(10000);
    char start[8], end[8];
    for (int i = 0; i < 1000; i++) {
        snprintf(start, sizeof(start), "%03da", i);
        snprintf(end, sizeof(end), "%03db", i);
        cr_assert_eq(take(locks, 1, 100, false, start, end, 0), TXN__LOCKED);
    }
    cr_assert_lt(txn__locks_bytes(locks), 10500);
    txn__locks_free(locks);
}
