/* test_written.c: the tree of written keys against an array with a slot for each key. */
#include <stdlib.h>
#include <sys/param.h>

#include "memory/written.h"
#include "model.h"
#include "test.h"

enum { KEYS = 3000, KEY_BYTES = 40, STEPS = 20000 };

struct model {
    struct dice dice;
    struct base_arena arena;
    struct base_bytes keys[KEYS]; /* sorted */
    uint64_t last[KEYS];
    size_t count;
    uint64_t old; /* the greatest timestamp that may have been left to a range */
    struct txn__written written;
};

/* Keys share prefixes of all lengths, and some differ only by trailing zeros. One is empty. */
static void make_keys(struct model *m)
{
    for (size_t i = 0; i < KEYS; i++) {
        uint8_t *key = base_arena_calloc(&m->arena, KEY_BYTES, 1);
        if (i)
            memcpy(key, m->keys[roll(&m->dice, i)].data, KEY_BYTES);
        for (size_t at = roll(&m->dice, KEY_BYTES); at < KEY_BYTES; at++)
            key[at] = (uint8_t)(roll(&m->dice, 3) - 1);
        m->keys[i] = base_bytes(key, i ? roll(&m->dice, KEY_BYTES) : 0);
    }
    qsort(m->keys, KEYS, sizeof(*m->keys), base_bytes_order);
    for (size_t i = 0; i < KEYS; i++)
        if (!i || !base_bytes_eq(m->keys[i], m->keys[m->count - 1]))
            m->keys[m->count++] = m->keys[i];
}

static void check_answer(const struct model *m, uint64_t got, uint64_t want)
{
    uint64_t floor = m->written.forgotten;
    BASE_ASSERT(MAX(got, floor) >= want);
    BASE_ASSERT(got <= MAX(want, MAX(floor, m->old)));
}

static void check_range(struct model *m)
{
    size_t start = roll(&m->dice, m->count - 1), most = 1 + roll(&m->dice, 2) * m->count + 40;
    size_t end = start + 1 + roll(&m->dice, MIN(most, m->count - 1 - start));
    uint64_t floor = m->written.forgotten, newest = 0;
    uint64_t after = floor + roll(&m->dice, m->written.newest + 1 - floor);
    bool down = roll(&m->dice, 2);
    struct base_bytes place = txn__written_unchanged(&m->written, m->keys[start], m->keys[end],
                                                     down, after, NULL, &m->arena);
    for (size_t n = 0; n < end - start; n++) {
        size_t i = down ? end - 1 - n : start + n;
        bool passed = (base_bytes_cmp(m->keys[i], place) >= 0) == down;
        newest = MAX(newest, m->last[i]);
        BASE_ASSERT(passed ? newest <= after : MAX(newest, m->old) > after);
    }
    check_answer(m, txn__written_range(&m->written, m->keys[start], m->keys[end]), newest);
    check_answer(m, txn__written_key(&m->written, m->keys[start]), m->last[start]);
}

/* Writes keys from key i on: neighbours with repeats, ascending ones far apart, or any. */
static void put(struct model *m, size_t i, size_t count, uint64_t timestamp)
{
    struct base_bytes keys[TXN__KEYS_TOGETHER];
    size_t stride = (size_t[]){ 3, 100, m->count }[roll(&m->dice, 3)];
    for (size_t n = 0; n < count; n++, i = (i + roll(&m->dice, stride)) % m->count) {
        keys[n] = m->keys[i];
        m->last[i] = MAX(m->last[i], timestamp);
    }
    txn__written_put(&m->written, keys, count, timestamp);
    for (size_t n = 0; n < count; n++)
        BASE_ASSERT(txn__written_key(&m->written, keys[n]) >= timestamp);
}

static void run(uint64_t seed)
{
    struct model m = { .dice = { seed } };
    make_keys(&m);
    for (uint64_t step = 0; step < STEPS; step++) {
        size_t i = seed % 3 ? roll(&m.dice, m.count) : step % m.count;
        uint64_t now = step / 5, timestamp = now + 1 + roll(&m.dice, 4);
        put(&m, i, seed > 6 && !roll(&m.dice, 8) ? 1 + roll(&m.dice, TXN__KEYS_TOGETHER) : 1,
            timestamp);
        if (step / 2500 % 2) { /* the tree grows and shrinks in turns */
            m.old = seed % 2 ? now - 30 : 0;
            txn__written_thin(&m.written, now - 200, m.old);
            BASE_ASSERT(m.written.forgotten <= now - 200);
        }
        check_range(&m);
    }
    for (int round = 0; round < 100; round++)
        while (!txn__written_thin(&m.written, 0, m.old = UINT64_MAX))
            check_range(&m);
    cr_assert(txn__written_is_minimal(&m.written) && m.written.nodes == 1 &&
              m.written.bytes < 1024);
    txn__written_clear(&m.written);
    base_arena_free(&m.arena);
}

Test(written, answers_as_an_array_after_every_change)
{
    /* Timestamps repeat and come out of order. No answer is too small, because that would hide a
     * conflict. An answer is exact if it is above all that was thinned. */
    for (uint64_t seed = 1; seed <= 12; seed++)
        run(seed);
}
