/* long_form.c: see long_form.h. */
#include "long_form.h"

#include "base/search.h"
#include "entity/rows.h"
#include "queryapi/check.h"

bool qry_entries_fit_a_commit(const struct qry_entries *entries, const qry_key *key)
{
    enum { ROW_FRAME = 12, SPARE = 1 << 20 }; /* the second is for the entity's row and the reads */
    struct base_buf group = { 0 };
    qry_put_group(&group, key);
    size_t bytes = entries->count * (group.len + ROW_FRAME);
    base_buf_free(&group);
    for (size_t i = 0; i < entries->count; i++)
        bytes += entries->items[i].key.len;
    return bytes <= TXN_COMMIT_MAX - SPARE;
}

/* The row of an inner key is the last choice, because it may wait for a backfill of its own. */
struct txn_key qry_long_form_row(const qry_entity *entity, struct base_arena *arena)
{
    struct base_buf group = { 0 };
    struct txn_key row = { 0 };
    struct qry_entries all;
    qry_entries_of_stored(entity, QRY_FOREIGN_LONG, NULL, 0, arena, &all);
    for (const struct qry_entry *entry = all.items; entry < all.items + all.count; entry++)
        if (qry_foreign_key_of_row(entry->key).len && (!row.key.len || !entry->unsure))
            row.key = entry->key;
    qry_put_group(&group, entity->key);
    row.group = base_buf_keep(arena, &group);
    return row;
}

struct base_status qry_entries_add_long_form(const qry_entity *entity,
                                             const struct qry_index *indexes, size_t index_count,
                                             struct base_arena *arena, struct qry_entries *entries)
{
    struct qry_entries both;
    if (!(qry_extras_of(entity) & QRY_FOREIGN_KEYS))
        return BASE_STATUS_OK;
    qry_entries_of_stored(entity, QRY_FOREIGN_MIXED, indexes, index_count, arena, &both);
    if (!qry_entries_fit_a_commit(&both, entity->key))
        return BAD("entity %s has more index entries than one commit can replace",
                   qry_key_show(arena, entity->key));
    struct qry_entries all = { .items = BASE_NEW_ARRAY(arena, struct qry_entry,
                                                       both.count + entries->count) };
    for (size_t i = 0; i < both.count; i++)
        if (both.items[i].unsure & QRY_FOREIGN_KEYS)
            all.items[all.count++] = both.items[i];
    size_t differing = all.count;
    for (const struct qry_entry *entry = entries->items; entry < entries->items + entries->count;
         entry++) {
        size_t at = BASE_SEARCH(i, differing, base_bytes_cmp(all.items[i].key, entry->key) < 0);
        if (at == differing || !base_bytes_eq(all.items[at].key, entry->key))
            all.items[all.count++] = *entry;
    }
    *entries = all;
    return BASE_STATUS_OK;
}
