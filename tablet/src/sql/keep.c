/* keep.c: see keep.h. An entry is one allocation: the struct, its totals, its row, its key. */
#include "keep.h"

#include <stdlib.h>

static int by_key(const struct sql_entry *a, const struct sql_entry *b)
{
    return base_bytes_cmp(a->key, b->key);
}

RB_GENERATE_INTERNAL(sql_entries, sql_entry, link, by_key, __attribute__((unused)) static)

static size_t size_of(const struct sql_entry *entry)
{
    return sizeof(*entry) + entry->total_count * sizeof(entry->totals[0]) + entry->row.weight +
           entry->key.len;
}

struct sql_entry *sql_keep_find(struct sql_keep *keep, struct base_bytes key)
{
    return RB_FIND(sql_entries, &keep->entries, &(struct sql_entry){ .key = key });
}

struct sql_entry *sql_keep_add(struct sql_work *work, struct sql_keep *keep, struct base_bytes key,
                               struct sql_value row, size_t total_count)
{
    size_t size =
        size_of(&(struct sql_entry){ .key = key, .row = row, .total_count = total_count });
    if (!sql_afford(work, 1, size) || !sql_spend(work, SQL_EFFORT_SORT + size))
        return NULL;
    struct sql_entry *entry = base_calloc(1, size);
    BASE_ASSERT(key.len > 0);
    entry->total_count = total_count;
    entry->row = sql_copy(row, entry->totals + total_count);
    entry->key = base_bytes(memcpy((uint8_t *)entry + size - key.len, key.data, key.len), key.len);
    BASE_ASSERT(RB_INSERT(sql_entries, &keep->entries, entry) == NULL);
    keep->count++;
    work->held += size;
    return entry;
}

struct sql_entry *sql_keep_first(struct sql_keep *keep)
{
    return RB_MIN(sql_entries, &keep->entries);
}

struct sql_entry *sql_keep_last(struct sql_keep *keep)
{
    return RB_MAX(sql_entries, &keep->entries);
}

void sql_keep_remove(struct sql_work *work, struct sql_keep *keep, struct sql_entry *entry)
{
    RB_REMOVE(sql_entries, &keep->entries, entry);
    keep->count--;
    work->held -= size_of(entry);
    for (size_t i = 0; i < entry->total_count; i++)
        sql_total_destroy(work, &entry->totals[i]);
    free(entry);
}

void sql_keep_destroy(struct sql_work *work, struct sql_keep *keep)
{
    while (keep->count)
        sql_keep_remove(work, keep, sql_keep_first(keep));
}
