/* presplit.c: see presplit.h. */
#include "presplit.h"

#include "base/codec.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "message.h"

enum {
    /* Smaller databases would leave many small tablets, and their merges cost little. */
    ASCENT_BYTES = 128 << 20,
    LARGE_COMMIT_BYTES = 256 << 10
};

void txn__presplit_init(struct txn__presplit *presplit, struct ch_env *env, size_t rows_min)
{
    *presplit =
        (struct txn__presplit){ .rows_min = rows_min,
                                .bytes_min = ch_sim_threshold(env, "txlayer bytes of an ascent",
                                                              4096, ASCENT_BYTES) };
}

void txn__presplit_free(struct txn__presplit *presplit)
{
    for (size_t i = 0; i < TXN__ASCENTS; i++) {
        base_buf_free(&presplit->ascents[i].database);
        base_buf_free(&presplit->ascents[i].last_key);
        base_buf_free(&presplit->ascents[i].split_key);
    }
}

static struct txn__ascent *ascent_of(struct txn__presplit *presplit, struct base_bytes database)
{
    for (size_t i = 0; i < TXN__ASCENTS; i++)
        if (base_bytes_eq(base_buf_bytes(&presplit->ascents[i].database), database))
            return &presplit->ascents[i];
    struct txn__ascent *ascent = &presplit->ascents[presplit->next++ % TXN__ASCENTS];
    base_buf_set(&ascent->database, database);
    base_buf_clear(&ascent->last_key);
    base_buf_clear(&ascent->split_key);
    ascent->bytes = 0;
    return ascent;
}

void txn__presplit_note(struct txn__presplit *presplit, const struct txn__logged *txn)
{
    BASE_ASSERT(txn->write_count > 0);
    if (txn->write_count < presplit->rows_min && txn->bytes < LARGE_COMMIT_BYTES)
        return;
    const struct txn__logged_write *first = txn->writes, *last = first + txn->write_count - 1;
    /* A commit to a staged generation ends with a note, whose key begins with a zero byte. */
    if (last > first && last->key.data[0] == 0)
        last--;
    struct txn__ascent *ascent = ascent_of(presplit, txn->database);
    bool ascends = !first->is_delete && base_bytes_cmp(first->key, last->key) <= 0 &&
                   base_bytes_cmp(base_buf_bytes(&ascent->last_key), first->key) < 0;
    bool was_long = ascent->bytes >= presplit->bytes_min;
    ascent->bytes = ascends ? ascent->bytes + txn->bytes : 0;
    base_buf_set(&ascent->last_key, last->key);
    if (!was_long && ascent->bytes >= presplit->bytes_min)
        base_buf_set(&ascent->split_key, first->key);
}

/* Returns the full key at which the generation of `key` ends. */
static struct base_bytes generation_end(struct base_arena *arena, struct base_bytes database,
                                        struct base_bytes key)
{
    struct base_buf end = { 0 };
    if (TXN__KEY_LEN(key) < key.len) /* The prefix begins with 01, so it has an end. */
        BASE_ASSERT(base_prefix_end(base_bytes(key.data, TXN__PREFIX_BYTES), &end));
    return txn__full_end_in(arena, database, base_buf_keep(arena, &end));
}

/* Another shard, or an earlier restore, may have made the same split. */
static CH_WAITS struct base_status split_around(struct txn__tables *tables,
                                                struct base_bytes database, struct base_bytes key,
                                                struct base_arena *arena)
{
    ch_time deadline = ch_in(tables->env, TXN__TABLE_CALL_MS * CH_MS);
    const struct base_bytes ends[] = { generation_end(arena, database, key),
                                       txn__full_key_in(arena, database, key) };
    for (size_t i = 0; i < 2; i++)
        BASE_TRY(base_status_unless(txn__data_split(tables, ends[i], deadline),
                                    BASE_FAILED_PRECONDITION));
    ch_sim_probe(tables->env, "txlayer table split ahead of ascending rows");
    return BASE_STATUS_OK;
}

void txn__presplit_run(struct txn__presplit *presplit, struct txn__tables *tables)
{
    for (size_t i = 0; i < TXN__ASCENTS; i++) {
        struct txn__ascent *ascent = &presplit->ascents[i];
        struct base_bytes database = base_buf_bytes(&ascent->database);
        struct base_arena arena = { 0 };
        if (!ascent->split_key.len)
            continue;
        struct base_status status =
            split_around(tables, database, base_buf_bytes(&ascent->split_key), &arena);
        if (base_failed(status))
            ch_info(tables->env, "the data table was not split ahead of the rows of %.*s: %s",
                    BASE_FMT(database), base_status_text(&status));
        base_status_free(&status);
        base_buf_clear(&ascent->split_key);
        base_arena_free(&arena);
    }
}
