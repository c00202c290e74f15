/* test_conflict.c: the conflict index against an array of everything that was ever written. */
#include "base/codec.h"
#include "memory/conflict.h"
#include "model.h"
#include "test.h"

enum { KEYS = 200, STEPS = 4000 };

struct model {
    uint64_t last[KEYS];
};

/* Keys of model_key may be equal for different i: the model goes by the bytes. */
static uint64_t model_range(const struct model *model, struct base_bytes start,
                            struct base_bytes end, bool one)
{
    uint64_t max = 0;
    for (size_t i = 0; i < KEYS; i++) {
        struct base_bytes key = model_key(i);
        bool in =
            one ? base_bytes_eq(key, start)
                : base_bytes_cmp(key, start) >= 0 && (!end.len || base_bytes_cmp(key, end) < 0);
        if (in && model->last[i] > max)
            max = model->last[i];
    }
    return max;
}

static void check(uint64_t seed, int step, uint64_t got, uint64_t want, uint64_t floor, bool exact)
{
    cr_assert(got == want || (got <= floor && want <= floor) || (!exact && got > want),
              "seed %llu step %d: %llu, model %llu, floor %llu", (unsigned long long)seed, step,
              (unsigned long long)got, (unsigned long long)want, (unsigned long long)floor);
}

static void run(uint64_t seed, size_t bytes_max)
{
    struct dice dice = { seed };
    struct model model = { { 0 } };
    struct txn__conflict *conflict = txn__conflict_new(bytes_max, 0);
    uint64_t now = 0, trimmed = 0;
    bool exact = bytes_max == SIZE_MAX, writes_ranges = seed % 2;
    for (int step = 0; step < STEPS; step++) {
        size_t i = roll(&dice, KEYS), j = roll(&dice, KEYS);
        if (roll(&dice, 3) == 0) {
            now += roll(&dice, 2);
            txn__conflict_add(conflict, model_key(i), now);
            model.last[i] = now;
        }
        if (writes_ranges && roll(&dice, 40) == 0 &&
            base_bytes_cmp(model_key(i), model_key(j)) < 0) {
            txn__conflict_add_range(conflict, model_key(i), model_key(j), ++now);
            for (size_t k = 0; k < KEYS; k++)
                if (base_bytes_cmp(model_key(i), model_key(k)) <= 0 &&
                    base_bytes_cmp(model_key(k), model_key(j)) <= 0)
                    model.last[k] = now;
        }
        if (roll(&dice, 200) == 0) {
            trimmed = now - now / 4;
            txn__conflict_trim(conflict, trimmed);
        }
        uint64_t floor = txn__conflict_floor(conflict);
        cr_assert_leq(floor, trimmed);
        check(seed, step, txn__conflict_key(conflict, model_key(i)),
              model_range(&model, model_key(i), model_key(i), true), floor, exact);
        struct base_bytes end = roll(&dice, 8) ? model_key(j) : BASE_BYTES_EMPTY;
        check(seed, step, txn__conflict_range(conflict, model_key(i), end),
              model_range(&model, model_key(i), end, false), floor,
              exact || (end.len && base_bytes_cmp(model_key(i), end) >= 0));
        cr_assert_leq(txn__conflict_bytes(conflict), bytes_max);
    }
    txn__conflict_free(conflict);
}

Test(conflict, answers_as_a_list_of_all_writes_would)
{
    /* Above the floor, the newest write of a key and of any range is what a naive model says: no
     * conflict is missed and none is made up. Below the floor both must be below. */
    for (uint64_t seed = 1; seed <= 20; seed++)
        run(seed, SIZE_MAX);
}

Test(conflict, misses_nothing_when_memory_is_short)
{
    /* Old writes become ranges: an answer may be too great then, never too small, and the floor
     * rises by time alone. */
    for (uint64_t seed = 1; seed <= 20; seed++)
        run(seed, 2000 + seed % 4 * 1000);
}

/* A key of one kind, anywhere in it. */
static struct base_bytes key_of_kind(struct dice *dice, uint64_t kind)
{
    static uint8_t key[9];
    key[0] = (uint8_t)kind;
    base_put_le64(key + 1, roll(dice, UINT32_MAX) * 0x9e3779b97f4a7c15ULL);
    return base_bytes(key, sizeof(key));
}

Test(conflict, keeps_what_is_promised_under_heavy_writing)
{
    /* Several times as many keys as fit: nothing is forgotten, short transactions are judged
     * exactly, and old ones are not disturbed by what is written elsewhere. */
    enum { WRITES = 200000, KINDS = 50 };
    struct txn__conflict *conflict = txn__conflict_new(4 << 20, 0);
    struct dice dice = { 9 };
    size_t needless = 0;
    for (uint64_t now = 1; now <= WRITES; now++) {
        txn__conflict_add(conflict, key_of_kind(&dice, roll(&dice, KINDS) * 2), now);
        cr_assert_leq(txn__conflict_bytes(conflict), 4 << 20);
    }
    cr_assert_eq(txn__conflict_floor(conflict), 0);
    for (int i = 0; i < 1000; i++) {
        uint64_t written = txn__conflict_key(conflict, key_of_kind(&dice, roll(&dice, KINDS) * 2));
        cr_assert_lt(written, WRITES - WRITES / 10, "too new: %llu", (unsigned long long)written);
        needless += txn__conflict_key(conflict, key_of_kind(&dice, roll(&dice, KINDS) * 2 + 1)) > 0;
    }
    cr_assert_lt(needless, 20, "%zu", needless);
    txn__conflict_free(conflict);
}
