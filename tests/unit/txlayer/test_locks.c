/* test_locks.c: the rules of locks.h, and random transactions against a plain list of locks. */
#include "memory/locks.h"
#include "memory/spans.h"
#include "model.h"
#include "test.h"

#include <stdio.h>

enum { KEYS = 12, LOCKERS = 9, STEPS = 6000, SPANS_MAX = 2, WISHES_MAX = 4 };

/* A locker with one wish at a time. A greater number is younger. */
static struct party {
    struct txn__wish wish;
    uint8_t id[TXN__LOCKER_ID];
    uint64_t since;
    struct txn__lock_span spans[SPANS_MAX];
    char end[16];
    bool woken;
    /* For the random test: */
    bool waits, commits, must_have_lost;
    struct held {
        struct txn__lock_span span;
        bool write;
    } held[SPANS_MAX * WISHES_MAX];
    size_t held_count, wishes;
} parties[LOCKERS];
static struct txn__locks *locks;
static int64_t now_ms;

static void begin(void)
{
    locks = txn__locks_new(SIZE_MAX);
    for (size_t i = 0; i < LOCKERS; i++)
        parties[i] = (struct party){ .id = { (uint8_t)i }, .since = i };
}

static void end(void)
{
    txn__locks_drop_all(locks);
    cr_assert_eq(txn__locks_bytes(locks), 0);
    txn__locks_free(locks);
}

TestSuite(locks, .init = begin, .fini = end);

static void wake(struct txn__wish *wish)
{
    ((struct party *)wish)->woken = true;
}

static enum txn__grant again(size_t who)
{
    enum txn__grant grant = txn__locks_take(locks, &parties[who].wish, now_ms);
    parties[who].woken = false;
    return grant;
}

static enum txn__grant take(size_t who, bool write, size_t count)
{
    struct party *p = &parties[who];
    p->wish = (struct txn__wish){ p->id, p->since, write, p->spans, count, wake };
    return again(who);
}

static enum txn__grant take_key(size_t who, bool write, const char *key)
{
    struct party *p = &parties[who];
    snprintf(p->end, sizeof(p->end), "%s!", key);
    p->spans[0] = (struct txn__lock_span){ base_bytes_str(key), base_bytes_str(p->end) };
    return take(who, write, 1);
}

static void drop(size_t who)
{
    txn__locks_drop(locks, parties[who].id);
}

#define READS(who, key, grant) cr_assert_eq(take_key(who, false, key), TXN__##grant)
#define WRITES(who, key, grant) cr_assert_eq(take_key(who, true, key), TXN__##grant)
#define AGAIN(who, grant) cr_assert_eq(again(who), TXN__##grant)
#define WOKEN(who, grant) cr_assert(parties[who].woken &&again(who) == TXN__##grant)

/* Both have read what both want to write. The younger waits, the older does not. */
static void make_hot(const char *key)
{
    READS(1, key, LOCKED);
    READS(2, key, LOCKED);
    WRITES(2, key, LOCK_WAIT);
    WRITES(1, key, LOCKED);
    WOKEN(2, LOCK_LOST);
    drop(1);
    drop(2);
}

Test(locks, readers_of_a_hot_key_are_woken_in_turn)
{
    make_hot("a");
    READS(8, "a", LOCKED);
    for (size_t i = 1; i < 6; i++)
        READS(i, "a", LOCK_WAIT);
    WRITES(8, "a", LOCKED); /* the holder waits for none of them, although they are older */
    drop(8);
    for (size_t i = 1; i < 5; i++) {
        for (size_t later = i + 1; later < 6; later++)
            cr_assert(!parties[later].woken);
        WOKEN(i, LOCKED);
        WOKEN(i + 1, LOCK_WAIT);
        now_ms += TXN__LOCK_PATIENCE_MS - 1; /* each turn restarts the time limit */
        AGAIN(5, LOCK_WAIT);
        WRITES(i, "a", LOCKED);
        drop(i);
    }
}

Test(locks, a_key_that_is_mostly_read_stops_being_hot)
{
    make_hot("a");
    for (int i = 0; i < 4; i++) {
        READS(1, "a", LOCKED);
        drop(1);
    }
    make_hot("a"); /* its readers share it again */
    now_ms += 10000;
    make_hot("a");
}

Test(locks, a_key_is_hot_only_if_the_wounded_reader_writes_it_too)
{
    for (int too = 0; too < 2; too++) {
        READS(1, "a", LOCKED);
        READS(2, "a", LOCKED);
        WRITES(1, "a", LOCKED);
        drop(1);
        WRITES(2, too ? "a" : "b", LOCK_LOST);
        READS(3, "a", LOCKED);
        cr_assert_eq(take_key(4, false, "a"), too ? TXN__LOCK_WAIT : TXN__LOCKED);
        txn__locks_drop_all(locks);
    }
}

Test(locks, a_key_that_is_read_before_a_hot_one_becomes_hot_too)
{
    make_hot("a");
    READS(1, "a", LOCKED);
    READS(2, "b", LOCKED);
    READS(2, "a", LOCK_WAIT);
    READS(1, "b", LOCKED);
    WRITES(1, "b", LOCKED);
    WOKEN(2, LOCK_LOST);
    drop(1);
    READS(3, "b", LOCKED);
    READS(4, "b", LOCK_WAIT);
}

Test(locks, a_waiting_writer_is_not_overtaken)
{
    /* Else a key that is always being read could never be written. */
    READS(1, "a", LOCKED);
    WRITES(2, "a", LOCK_WAIT);
    READS(3, "a", LOCK_WAIT);
    drop(1);
    AGAIN(3, LOCK_WAIT);
    WOKEN(2, LOCKED);
    drop(2);
    WOKEN(3, LOCKED);
    READS(4, "a", LOCKED); /* a writer that has not read makes no key hot */
}

Test(locks, holders_go_first_but_not_for_ever)
{
    make_hot("a");
    parties[4].since = 300000;
    READS(1, "a", LOCKED);
    READS(2, "a", LOCK_WAIT);
    for (size_t i = 3; i <= 4; i++) {
        READS(i, "b", LOCKED);
        READS(i, "a", LOCK_WAIT);
    }
    drop(1);
    WOKEN(2, LOCK_WAIT);
    WOKEN(3, LOCKED);
    drop(3);
    AGAIN(4, LOCK_WAIT);
    WOKEN(2, LOCKED);
}

Test(locks, only_a_deadlock_wounds_a_reader_for_a_reader)
{
    make_hot("a");
    make_hot("b");
    READS(1, "a", LOCKED);
    READS(2, "b", LOCKED);
    READS(1, "b", LOCK_WAIT);
    READS(2, "c", LOCKED);
    READS(2, "a", LOCK_LOST);
    WOKEN(1, LOCKED);
}

Test(locks, a_client_that_vanishes_blocks_others_briefly)
{
    make_hot("a");
    READS(1, "a", LOCKED);
    READS(2, "a", LOCK_WAIT);
    cr_assert_eq(now_ms = parties[2].wish.until_ms, 1500);
    AGAIN(2, LOCKED);
    WRITES(2, "a", LOCK_WAIT);
    cr_assert_eq(now_ms = parties[2].wish.until_ms, 3000);
    AGAIN(2, LOCK_TIMEOUT);
    WRITES(2, "a", LOCK_WAIT);
    cr_assert_eq(now_ms = parties[2].wish.until_ms, 4000);
    AGAIN(2, LOCKED);
    /* Nobody times out behind a commit, not even behind one that never ends. */
    WRITES(0, "a", LOCK_WAIT);
    now_ms = 7999;
    AGAIN(0, LOCK_WAIT);
    now_ms = 8000;
    AGAIN(0, LOCKED);
}

Test(locks, a_holder_that_keeps_calling_keeps_its_locks)
{
    READS(1, "a", LOCKED);
    now_ms = 50000; /* silence counts only while it blocks others */
    for (int i = 0; i < 10; i++) {
        WRITES(2, "a", LOCK_WAIT);
        READS(1, "b", LOCKED);
        now_ms += 1500;
        AGAIN(2, LOCK_TIMEOUT);
    }
    now_ms += 60000;
    READS(2, "c", LOCKED);
    cr_assert(!txn__locks_drop(locks, parties[1].id));
}

Test(locks, a_rollback_ends_a_wait)
{
    WRITES(1, "a", LOCKED);
    READS(2, "a", LOCK_WAIT);
    drop(2);
    WOKEN(2, LOCK_LOST);
}

Test(locks, memory_is_bounded)
{
    /* Without room for more, what is read is not locked: its readers are optimistic. */
    txn__locks_free(locks);
    locks = txn__locks_new(10000);
    for (int i = 0; i < 1000; i++) {
        char key[12];
        snprintf(key, sizeof(key), "%03d", i);
        READS(1, key, LOCKED);
    }
    cr_assert_lt(txn__locks_bytes(locks), 10500);
}

/* ---- random transactions ---- */

static bool overlaps(const struct txn__wish *wish, struct txn__lock_span span)
{
    bool any = false;
    for (size_t i = 0; i < wish->count; i++)
        any |= base_bytes_cmp(wish->spans[i].start, span.end) < 0 &&
               base_bytes_cmp(span.start, wish->spans[i].end) < 0;
    return any;
}

/* A wish waits only where others are, and is granted only where they have no claim or lose it. */
static void check(struct party *me, enum txn__grant grant)
{
    bool has_reason = false;
    cr_assert(grant == TXN__LOCK_LOST || !me->must_have_lost);
    for (struct party *other = parties; other != parties + LOCKERS; other++) {
        for (size_t i = 0; other != me && other->waits && i < other->wish.count; i++)
            has_reason |= overlaps(&me->wish, other->spans[i]);
        for (size_t i = 0; other != me && i < other->held_count; i++) {
            if (other->must_have_lost || !overlaps(&me->wish, other->held[i].span))
                continue;
            has_reason = true;
            if (grant != TXN__LOCKED || !(me->wish.write || other->held[i].write))
                continue;
            cr_assert(!other->commits);
            other->must_have_lost = true;
        }
    }
    cr_assert(grant != TXN__LOCK_WAIT || has_reason);
    me->waits = grant == TXN__LOCK_WAIT;
    me->commits = grant == TXN__LOCKED && me->wish.write;
    for (size_t i = 0; grant == TXN__LOCKED && i < me->wish.count; i++)
        me->held[me->held_count++] = (struct held){ me->spans[i], me->wish.write };
}

static enum txn__grant take_random(struct dice *dice, size_t who)
{
    struct party *me = &parties[who];
    bool write = ++me->wishes == WISHES_MAX || roll(dice, 3) == 0;
    size_t count = 0;
    if (write && me->held_count)
        me->spans[count++] = me->held[roll(dice, me->held_count)].span;
    while (count == 0 || (count < SPANS_MAX && roll(dice, 3) == 0)) {
        static const char keys[] = "abcdefghijklmnop";
        const char *start = keys + roll(dice, KEYS), *end = start + (roll(dice, 5) ? 1 : 3);
        me->spans[count++] = (struct txn__lock_span){ base_bytes(start, 1), base_bytes(end, 1) };
    }
    return take(who, write, count);
}

/* No time passes, so a deadlock or a lost wakeup would leave somebody waiting at the end. */
static void run_random(uint64_t seed, size_t *seen)
{
    struct dice dice = { seed };
    for (int step = 0; step < STEPS + 1000; step++) {
        size_t who = roll(&dice, LOCKERS), oldest = 0;
        struct party *me = &parties[who];
        if ((me->waits && !me->woken) || (step >= STEPS && !me->wishes))
            continue;
        if (!me->commits) {
            enum txn__grant grant = me->waits ? again(who) : take_random(&dice, who);
            seen[grant]++;
            check(me, grant);
            if (grant != TXN__LOCK_LOST)
                continue;
            cr_assert_neq(who, oldest, "the oldest never loses");
        }
        drop(who);
        *me = (struct party){ .id = { (uint8_t)who }, .since = who ? 1 + roll(&dice, 600000) : 0 };
    }
    for (size_t i = 0; i < LOCKERS; i++)
        cr_assert(!parties[i].wishes, "seed %llu: %zu is stuck", (unsigned long long)seed, i);
    cr_assert_eq(seen[TXN__LOCK_TIMEOUT] + txn__locks_bytes(locks), 0);
}

Test(locks, random_transactions_exclude_each_other_and_finish)
{
    size_t seen[TXN__LOCK_TIMEOUT + 1] = { 0 };
    for (uint64_t seed = 1; seed <= 100; seed++)
        run_random(seed, seen);
    cr_assert(seen[TXN__LOCKED] > 10000 && seen[TXN__LOCK_WAIT] > 10000 &&
              seen[TXN__LOCK_LOST] > 1000);
}

Test(locks, the_preceding_span_equals_that_of_a_list)
{
    static const char keys[] = "abcdefghijklmnop";
    static struct txn__span_node nodes[50];
    struct txn__spans spans = { 0 };
    struct dice dice = { 1 };
    for (uint64_t step = 0; step < STEPS; step++) {
        struct txn__span_node *node = &nodes[roll(&dice, 50)], *best = NULL;
        const char *start = keys + roll(&dice, KEYS);
        if (node->end.len)
            txn__spans_remove(&spans, node);
        *node = (struct txn__span_node){ base_bytes(start, 1),
                                         base_bytes(start + 1 + roll(&dice, 3), 1),
                                         roll(&dice, 100) * STEPS + step };
        txn__spans_add(&spans, node);
        for (struct txn__span_node *at = nodes; at != nodes + 50; at++)
            if (at->rank < node->rank && (!best || at->rank > best->rank) &&
                base_bytes_cmp(at->start, node->end) < 0 &&
                base_bytes_cmp(node->start, at->end) < 0)
                best = at;
        cr_assert_eq(txn__spans_preceding(&spans, node->start, node->end, node->rank), best);
    }
}
