/* txn_double_int.h: the rows of the txlayer's double, which its reads and its commits share. */
#ifndef TXN_DOUBLE_INT_H
#define TXN_DOUBLE_INT_H

#include <bsd/sys/tree.h>

#include "../draws.h"
#include "client/stored.h"
#include "txn_double.h"

struct version {
    uint64_t timestamp;
    bool found;
    uint8_t *data;
    size_t len;
};
struct double_row {
    RB_ENTRY(double_row) link;
    struct base_bytes key; /* full, owned */
    uint64_t group;        /* a hash; 0: no commit has named it */
    struct version *versions;
    size_t count;
};
RB_HEAD(row_tree, double_row);

struct txn_client {
    struct ch_env *env;
    struct double_store *store, own;
    struct txn__generations generations;
};

static inline int compare_rows(const struct double_row *a, const struct double_row *b)
{
    return base_bytes_cmp(a->key, b->key);
}
RB_PROTOTYPE(row_tree, double_row, link, compare_rows)

static inline struct row_tree *tree_of(struct double_store *store)
{
    return (struct row_tree *)&store->rows;
}

static inline struct base_bytes full_key(struct base_buf *out, const char *database,
                                         struct base_bytes key)
{
    base_buf_clear(out);
    base_buf_put_str(out, database);
    base_buf_put_u8(out, 0);
    base_buf_put_bytes(out, key);
    return base_buf_bytes(out);
}

static inline struct double_row *find(struct double_store *store, const char *database,
                                      struct base_bytes key)
{
    struct base_buf full = { 0 };
    struct double_row wanted = { .key = full_key(&full, database, key) };
    struct double_row *row = RB_FIND(row_tree, tree_of(store), &wanted);
    base_buf_free(&full);
    return row;
}

static inline uint64_t hash_of(struct base_bytes group)
{
    return group.len ? base_hash(group.data, group.len, 0) : 1;
}

/* With another group, a spread database would ask the wrong shard. */
static inline void check_group(const struct double_row *row, struct base_bytes group)
{
    BASE_ASSERT(!row || !row->group || row->group == hash_of(group));
}

static inline const struct version *version_at(const struct double_row *row, uint64_t timestamp)
{
    for (size_t i = row ? row->count : 0; i > 0; i--)
        if (row->versions[i - 1].timestamp <= timestamp)
            return &row->versions[i - 1];
    return NULL;
}

static inline uint64_t now(struct double_store *store)
{
    uint64_t clock = store->clock_us ? (uint64_t)store->clock_us(store->clock_arg) : 0;
    return clock > store->last ? clock : store->last;
}

/* A read at 0 sees every commit that is not in flight. One at a time to come holds later commits
 * above it. */
static inline uint64_t read_at(struct double_store *store, uint64_t timestamp)
{
    if (!timestamp && store->in_flight)
        return store->synced;
    uint64_t at = timestamp ? timestamp : now(store);
    store->last = at > store->last ? at : store->last;
    return at;
}

static inline CH_WAITS struct base_status dawdle(struct txn_client *client)
{
    if (client->store->down)
        return base_status_inner(base_status_make(BASE_UNAVAILABLE, "%s", client->store->down));
    if (client->store->delay_us_max == 0)
        return BASE_STATUS_OK;
    ch_time wait = (ch_time)ch_random_below(client->env, client->store->delay_us_max) * CH_US;
    enum ch_outcome outcome = ch_sleep_until(client->env, ch_in(client->env, wait));
    return outcome == CH_TIMEOUT ? BASE_STATUS_OK : ch_outcome_status(outcome, "txlayer double");
}

static inline struct draws draws_of(const struct double_store *store, const char *database,
                                    uint64_t count)
{
    struct draws draws = { .state = store->seed, .off = store->plain_answers };
    draws_mix(&draws, base_bytes_str(database));
    draws_mix(&draws, base_bytes(&count, sizeof(count)));
    return draws;
}

static inline struct txn_value value_of(struct base_arena *arena, const struct version *version)
{
    return (struct txn_value){ version->found,
                               base_bytes_dup(arena, base_bytes(version->data, version->len)),
                               version->timestamp };
}

#endif
