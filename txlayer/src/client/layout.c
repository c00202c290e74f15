/* layout.c: see txlayer/layout.h. tables/tables.h defines the rows. */
#include "txlayer/layout.h"

#include "stored.h"

#define NOTES_END BASE_BYTES_LIT("\1")
#define ROWS_START BASE_BYTES_LIT("\2")

const char *txn_database_of_row(struct base_bytes row)
{
    return row.len && row.data[0] > ' ' && memchr(row.data, 0, row.len) ? (const char *)row.data
                                                                        : NULL;
}

struct txn_range txn_rows_of_database(struct base_arena *arena, const char *database)
{
    return (struct txn_range){ base_bytes_dup(arena, base_bytes(database, strlen(database) + 1)),
                               base_bytes_str(base_arena_printf(arena, "%s\1", database)) };
}

/* Removes a prefix. A key before all keys with that prefix becomes empty. False: it is behind. */
static bool strip(struct base_bytes *key, struct base_bytes prefix)
{
    bool inside = base_bytes_starts_with(*key, prefix), before = base_bytes_cmp(*key, prefix) < 0;
    *key = inside ? base_bytes(key->data + prefix.len, key->len - prefix.len) : BASE_BYTES_EMPTY;
    return inside || before;
}

/* Turns a row into the least key that is stored at or behind it. False: there is none. */
static bool to_key(const char *database, uint64_t generation, struct base_bytes *key)
{
    if (!strip(key, base_bytes(database, strlen(database) + 1)))
        return false;
    if (base_bytes_cmp(*key, NOTES_END) < 0)
        return true;
    struct base_arena arena = { 0 };
    struct base_bytes first = txn__stored_key(&arena, generation, ROWS_START);
    bool found = strip(key, base_bytes(first.data, first.len - 1));
    base_arena_free(&arena);
    if (found && base_bytes_cmp(*key, ROWS_START) < 0)
        *key = ROWS_START;
    return found;
}

bool txn_keys_of_rows(const char *database, uint64_t generation, struct txn_range *range)
{
    bool open = !range->end.len || !to_key(database, generation, &range->end);
    return to_key(database, generation, &range->start) &&
           (open || base_bytes_cmp(range->start, range->end) < 0);
}
