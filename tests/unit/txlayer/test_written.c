/* test_written.c: the treap of written keys against an array with a slot for each key. */
#include "memory/written.h"
#include "model.h"
#include "test.h"

enum { KEYS = 256, STEPS = 3000 };

/* A key is one byte. A span lies in the slot of its first key. */
struct slot {
    uint64_t timestamp; /* 0: no span begins here */
    size_t last;
};

static void model_put(struct slot *model, size_t key, uint64_t timestamp)
{
    for (size_t i = 0; i <= key; i++) {
        if (!model[i].timestamp || model[i].last < key)
            continue;
        model[i].timestamp = timestamp > model[i].timestamp ? timestamp : model[i].timestamp;
        return;
    }
    model[key] = (struct slot){ timestamp, key };
}

/* The set chooses which neighbours to join. The first of them is the span that has grown. */
static void model_join(struct slot *model, const struct txn__written *written)
{
    const struct txn__span *span;
    TAILQ_FOREACH(span, &written->ages, age)
    {
        struct slot *a = &model[span->bytes[0]], *b = a + 1;
        if (a->last == txn__span_last(span).data[0])
            continue;
        while (!b->timestamp)
            b++;
        *a = (struct slot){ a->timestamp > b->timestamp ? a->timestamp : b->timestamp, b->last };
        *b = (struct slot){ 0 };
        return;
    }
}

/* Whether a subtree has the model's spans of [from, to) and no others, and keeps the invariants. */
static bool matches(const struct txn__span *node, const struct txn__span *parent,
                    const struct slot *model, size_t from, size_t to)
{
    uint64_t max = 0;
    for (size_t i = from; i < to; i++)
        max = model[i].timestamp > max ? model[i].timestamp : max;
    if (!node)
        return max == 0;
    size_t first = node->bytes[0], last = txn__span_last(node).data[0];
    return from <= first && last < to && node->timestamp == model[first].timestamp &&
           last == model[first].last && node->max == max && node->parent == parent &&
           (!parent || node->priority <= parent->priority) &&
           matches(node->left, node, model, from, first) &&
           matches(node->right, node, model, last + 1, to);
}

static void run(uint64_t seed)
{
    struct dice dice = { seed };
    struct slot model[KEYS] = { { 0 } };
    struct txn__written written;
    struct base_buf hand = { 0 };
    txn__written_init(&written, seed);
    for (int step = 0; step < STEPS; step++) {
        uint64_t what = roll(&dice, 10), timestamp = 1 + (uint64_t)step / 20 + roll(&dice, 4);
        uint8_t key = (uint8_t)roll(&dice, KEYS);
        if (what < 7 || written.count < 2) {
            txn__written_put(&written, base_bytes(&key, 1), timestamp);
            model_put(model, key, timestamp);
        } else if (what < 9) {
            struct txn__span *span = TAILQ_FIRST(&written.ages);
            for (uint64_t skip = roll(&dice, written.count); skip; skip--)
                span = TAILQ_NEXT(span, age);
            model[span->bytes[0]] = (struct slot){ 0 };
            txn__written_drop(&written, span);
        } else {
            size_t before = written.count;
            txn__written_coarsen(&written, &hand);
            cr_assert_eq(written.count, before - 1);
            model_join(model, &written);
        }
        cr_assert(matches(written.root, NULL, model, 0, KEYS), "seed %llu step %d",
                  (unsigned long long)seed, step);
    }
    while (written.root)
        txn__written_drop(&written, written.root);
    cr_assert(written.count == 0 && written.bytes == 0 && TAILQ_EMPTY(&written.ages));
    base_buf_free(&hand);
}

Test(written, has_the_spans_of_an_array_after_every_change)
{
    /* Timestamps repeat and come out of order, so a maximum must sometimes stay and sometimes
     * fall. A maximum that is too small would hide a conflict. */
    for (uint64_t seed = 1; seed <= 20; seed++)
        run(seed);
}
