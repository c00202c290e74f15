/* test_search.c: on small histories, the checker must say what a search through all orders says.
 * The search is the definition of strict serializability, so it finds what the checker
 * overlooks. */
#include "checker.h"
#include "seeds.h"
#include "test.h"

enum { TXNS = 5, OPS = 3, KEYS = 2, HISTORIES = 30000 };

struct list {
    int64_t elements[TXNS * OPS];
    size_t count;
};
struct store {
    struct list lists[KEYS];
};
static struct small_txn {
    enum check_type type;
    int64_t invoked, completed;
    size_t op_count;
    struct small_op {
        size_t key;
        int64_t element; /* 0: it is a read */
        struct list read;
    } ops[OPS];
} txns[TXNS];

static uint64_t state;
static size_t roll(size_t bound)
{
    state = state * 6364136223846793005ULL + 1442695040888963407ULL;
    return (state >> 33) % bound;
}

/* Drops an element, swaps two, or adds one that may not have been appended yet. */
static void spoil(struct list *list, int64_t elements)
{
    size_t how = roll(4), at = list->count ? roll(list->count) : 0;
    if (how == 0 && list->count < TXNS * OPS) {
        list->elements[list->count++] = elements + (int64_t)roll(3);
    } else if (how == 1 && at > 0) {
        int64_t before = list->elements[at - 1];
        list->elements[at - 1] = list->elements[at];
        list->elements[at] = before;
    } else if (list->count) {
        memmove(list->elements + at, list->elements + at + 1,
                (--list->count - at) * sizeof(int64_t));
    }
}

/* A store that runs one transaction after the other, and is wrong now and then. */
static void draw(void)
{
    struct store now = { 0 }, past[TXNS];
    int64_t elements = 0;
    for (size_t t = 0; t < TXNS; t++) {
        struct small_txn *txn = &txns[t];
        past[t] = now;
        struct store seen = roll(6) ? now : past[roll(t + 1)];
        *txn = (struct small_txn){ roll(4) ? CHECK_OK : (enum check_type)roll(3),
                                   (int64_t)(3 * t) - (int64_t)roll(6), (int64_t)(3 * t + roll(6)),
                                   1 + roll(OPS) };
        bool happens = txn->type == CHECK_OK || (txn->type == CHECK_INFO && roll(3));
        for (struct small_op *op = txn->ops; op < txn->ops + txn->op_count; op++) {
            op->key = roll(KEYS);
            struct list *mine = &seen.lists[op->key], *stored = &now.lists[op->key];
            if (roll(2)) {
                op->read = *mine;
                if (roll(20) == 0)
                    spoil(&op->read, elements);
                continue;
            }
            mine->elements[mine->count++] = op->element = ++elements;
            if (happens == (roll(20) > 0))
                stored->elements[stored->count++] = op->element;
        }
    }
}

static bool runs_on(const struct small_txn *txn, struct store *store)
{
    for (const struct small_op *op = txn->ops; op < txn->ops + txn->op_count; op++) {
        struct list *list = &store->lists[op->key];
        if (op->element)
            list->elements[list->count++] = op->element;
        else if (op->read.count != list->count ||
                 memcmp(op->read.elements, list->elements, list->count * sizeof(int64_t)) != 0)
            return false;
    }
    return true;
}

/* Whether the transactions outside `done` can follow. Those of unknown outcome need not. */
static bool has_order(unsigned done, const struct store *store)
{
    int64_t first_end = INT64_MAX;
    for (size_t t = 0; t < TXNS; t++)
        if (!(done >> t & 1) && txns[t].type == CHECK_OK && txns[t].completed < first_end)
            first_end = txns[t].completed;
    bool found = first_end == INT64_MAX;
    for (size_t t = 0; t < TXNS && !found; t++) {
        struct store after = *store;
        found = !(done >> t & 1) && txns[t].type != CHECK_FAIL && txns[t].invoked <= first_end &&
                runs_on(&txns[t], &after) && has_order(done | 1u << t, &after);
    }
    return found;
}

static struct check_history *history_of_txns(void)
{
    struct check_history *history = check_new();
    for (const struct small_txn *txn = txns; txn < txns + TXNS; txn++) {
        size_t t = check_begin(history, 0, txn->invoked);
        for (const struct small_op *op = txn->ops; op < txn->ops + txn->op_count; op++)
            if (op->element)
                check_append(history, t, op->key ? "y" : "x", op->element);
            else
                check_read(history, t, op->key ? "y" : "x", op->read.elements, op->read.count);
        check_end(history, t, txn->type, txn->completed, 0);
    }
    return history;
}

Test(checker, agrees_with_a_search_through_all_orders)
{
    FOR_SEEDS (seed, 1, 1) {
        size_t valid = 0;
        state = seed;
        for (size_t i = 0; i < HISTORIES; i++) {
            draw();
            struct check_history *history = history_of_txns();
            struct check_result result;
            check_run(history, &(struct check_options){ 0 }, &result);
            if (result.valid != has_order(0, &(struct store){ 0 })) {
                struct base_buf text = { 0 };
                check_report(&result, &text);
                check_dump(history, &text);
                cr_assert_fail("the search disagrees: %.*s", BASE_FMT(base_buf_bytes(&text)));
            }
            valid += result.valid;
            check_free(history);
        }
        cr_assert(valid > HISTORIES / 5 && valid < HISTORIES * 4 / 5, "%zu are valid", valid);
    }
}
