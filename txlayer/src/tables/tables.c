/* tables.c: see tables.h: full keys, and creating the table. */
#include "tables.h"

#include "request.h"
#include "tablet/split.h"

void txn__full_key(struct base_bytes database, struct base_bytes key, struct base_buf *out)
{
    base_buf_put_bytes(out, database);
    base_buf_put_u8(out, 0);
    base_buf_put_bytes(out, key);
}

static struct base_bytes joined(struct base_arena *arena, struct base_bytes database,
                                uint8_t between, struct base_bytes key)
{
    uint8_t *full = base_arena_alloc(arena, database.len + 1 + key.len);
    memcpy(full, database.data, database.len);
    full[database.len] = between;
    if (key.len)
        memcpy(full + database.len + 1, key.data, key.len);
    return base_bytes(full, database.len + 1 + key.len);
}

struct base_bytes txn__full_key_in(struct base_arena *arena, struct base_bytes database,
                                   struct base_bytes key)
{
    return joined(arena, database, 0, key);
}

struct base_bytes txn__full_end_in(struct base_arena *arena, struct base_bytes database,
                                   struct base_bytes end)
{
    return end.len ? joined(arena, database, 0, end) : joined(arena, database, 1, end);
}

void txn__key_split(struct base_bytes full, struct base_bytes *row, struct base_bytes *qualifier)
{
    size_t cut = full.len < TXN__ROW_KEY_MAX ? full.len : TXN__ROW_KEY_MAX;
    *row = base_bytes(full.data, cut);
    *qualifier = base_bytes(full.data + cut, full.len - cut);
}

struct base_status txn__data_split(struct txn__tables *tables, struct base_bytes full,
                                   ch_time deadline)
{
    struct base_bytes row, qualifier;
    txn__key_split(full, &row, &qualifier);
    return tab_split_at(tables->client, tables->data_name, row, deadline);
}

struct base_status txn__tables_ensure(struct txn__tables *tables, const char *instance,
                                      ch_time deadline)
{
    static const struct tab_family_def families[] = { { TXN__FAMILY, 0 } };
    return tab_ensure_table(tables->client, instance, TXN__DATA_TABLE, families, 1, deadline);
}
