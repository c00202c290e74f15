/* test_gaps.c: gaps and the conflict index, against a store that remembers every version. */
#include <sys/param.h>

#include "memory/conflict.h"
#include "memory/gaps.h"
#include "model.h"
#include "test.h"

enum { KEYS = 200, STEPS = 2000 };

static bool lives[STEPS + 1][KEYS]; /* by timestamp */
static struct base_arena arena;

/* Keys ascend with i, and no key lies between an even one and the next. */
static struct base_bytes key_at(size_t i)
{
    static uint8_t keys[KEYS + 1][2];
    keys[i][0] = (uint8_t)(i / 2);
    return base_bytes(keys[i], 1 + i % 2);
}

static struct txn__stretch any_range(struct dice *dice)
{
    size_t low = roll(dice, KEYS), high = low + 1 + roll(dice, KEYS - low);
    bool down = roll(dice, 2);
    return (struct txn__stretch){ down, key_at(down ? high : low), key_at(down ? low : high) };
}

static struct txn__keys live_keys(const struct txn__stretch *range, uint64_t at)
{
    struct txn__keys keys = { .max = KEYS };
    bool down = range->descending;
    for (size_t n = 0; n < KEYS; n++) {
        size_t i = down ? KEYS - 1 - n : n;
        if (lives[at][i] && !txn__key_before(key_at(i), range->from, down) &&
            txn__key_before(key_at(i), range->to, down))
            txn__keys_add(&keys, key_at(i), &arena);
    }
    return keys;
}

/* Returns the live rows of the stretch that it has found. */
static size_t check_find(struct txn__gaps *gaps, struct txn__conflict *conflict, struct dice *dice,
                         uint64_t at)
{
    struct txn__stretch found = any_range(dice);
    struct txn__keys changed = { .max = roll(dice, 30) };
    bool down = found.descending;
    found.keys.max = 1 + roll(dice, 30);
    if (!txn__gaps_find(gaps, 0, &arena, &found))
        return 0;
    struct base_bytes to = txn__conflict_unchanged(conflict, down ? found.to : found.from,
                                                   down ? found.from : found.to, down,
                                                   MIN(at, found.oldest), &changed, &arena);
    found.to = txn__keys_join(&found.keys, &changed, down, to, &arena);
    struct txn__keys live = live_keys(&found, at);
    for (size_t i = 0; i < live.count; i++)
        cr_assert(txn__keys_have(&found.keys, live.at[i], down));
    cr_assert(!found.keys.count || !txn__key_before(found.keys.at[0], found.from, down));
    return live.count;
}

Test(gaps, no_row_is_jumped_over)
{
    /* Whatever is written, recorded and evicted, a stretch and the later writes name all live rows.
     * That holds with a thinned conflict index too. */
    size_t rows = 0;
    for (uint64_t seed = 1; seed <= 18; seed++) {
        struct dice dice = { seed };
        size_t bytes_max = seed % 3 ? 1 << 20 : 500;
        struct txn__gaps *gaps = txn__gaps_new(bytes_max);
        struct txn__conflict *conflict = txn__conflict_new(seed % 2 ? 1 << 20 : 2000, 0);
        for (uint64_t now = 1; now <= STEPS; now++) {
            size_t written = roll(&dice, KEYS);
            memcpy(lives[now], lives[now - 1], sizeof(lives[now]));
            lives[now][written] = !roll(&dice, 4);
            txn__conflict_add(conflict, key_at(written), now);
            struct txn__stretch seen = any_range(&dice);
            seen.newest = now - roll(&dice, MIN(now, 20));
            seen.keys = live_keys(&seen, seen.newest);
            seen.credit = roll(&dice, 4 * seed);
            txn__gaps_add(gaps, &seen, 0);
            cr_assert_leq(txn__gaps_bytes(gaps), bytes_max);
            rows += check_find(gaps, conflict, &dice, now - roll(&dice, MIN(now, 60)));
            base_arena_free(&arena);
        }
        txn__conflict_free(conflict);
        txn__gaps_free(gaps);
    }
    cr_assert_gt(rows, 10000, "%zu", rows);
}

Test(gaps, reads_by_keys_use_up_the_credit)
{
    /* The tombstones may have left the table, so only the gap before the first row stays for
     * good. */
    struct txn__gaps *gaps = txn__gaps_new(1 << 20);
    struct base_bytes keys[] = { key_at(10), key_at(20), key_at(30), key_at(40) };
    struct txn__stretch seen = { false, key_at(0), key_at(50), { keys, 4 }, .credit = 100 };
    for (seen.newest = 1; seen.newest <= 200; seen.newest++, seen.credit = 0) {
        struct txn__stretch found = { false, key_at(0), key_at(KEYS), .keys.max = KEYS };
        txn__gaps_add(gaps, &seen, 0);
        cr_assert(txn__gaps_find(gaps, 0, &arena, &found));
        cr_assert(seen.newest > 50 || base_bytes_eq(found.to, seen.to));
        cr_assert(seen.newest < 100 || base_bytes_eq(found.to, keys[0]));
    }
    base_arena_free(&arena);
    txn__gaps_free(gaps);
}
