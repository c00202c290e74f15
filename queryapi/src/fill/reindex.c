/* reindex.c: the second pass of a fill, which replaces copied index rows of foreign keys,
 * and deletes those of vector indexes that the cluster cannot have yet (queryapi/fill.h,
 * invariant 7).
 *
 * The first pass cannot do that. A row cannot be converted by itself, because its value names its
 * neighbours in the entity's array. And an entity's rows follow from the index definitions, which
 * come behind the entities in the source. */
#include <stdlib.h>

#include "chassis/fiber.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "fill_int.h"
#include "index/entries.h"
#include "request/catalog.h"
#include "state/state.h"

enum { COMMIT_BYTES = 4 << 20 };

void qry__fill_note_keys(struct qry_fill *fill, const struct qry_page *page)
{
    const struct txn_row *rows = page->items;
    const struct qry_scope scope = qry__fill_scope(fill);
    struct base_buf own_name = { 0 };
    qry_put_foreign_prefix(&own_name, scope.project, scope.database);
    for (size_t i = 0; i < page->count; i++) {
        struct base_bytes key = qry_foreign_key_of_row(rows[i].key);
        if (key.len == 0)
            continue;
        fill->met_foreign_key = true;
        fill->met_own_name |= base_bytes_starts_with(key, base_buf_bytes(&own_name));
    }
    base_buf_free(&own_name);
}

struct base_status qry_fill_end_pages(struct qry_fill *fill, bool *needed)
{
    bool keeps_long_form = false;
    for (size_t i = 0; i < fill->last_count; i++)
        keeps_long_form |= base_bytes_eq(fill->last[i].key.key, QRY_FOREIGN_KEYS_ROW);
    /* A resumed fill overwrites no row, and ends with a repair that has the same effect. */
    *needed = fill->action != QRY_DO_RESUME && (fill->met_own_name || fill->left_out_count > 0 ||
                                                (fill->met_foreign_key && !keeps_long_form));
    /* The second pass may delete rows that are to be looked up. */
    return *needed ? qry__fill_probe(fill) : BASE_STATUS_OK;
}

struct reindexing {
    struct qry_fill *fill;
    struct qry_definitions *definitions; /* These will be the destination's. */
    struct base_arena entity_arena;
    /* The next commit: */
    struct base_arena arena;
    struct txn_write *writes;
    size_t count, bytes;
};

static int write_order(const void *a, const void *b)
{
    const struct txn_write *left = a, *right = b;
    return base_bytes_cmp(left->key.key, right->key.key);
}

static CH_WAITS struct base_status flush(struct reindexing *r)
{
    if (r->count == 0)
        return BASE_STATUS_OK;
    qsort(r->writes, r->count, sizeof(*r->writes), write_order);
    BASE_TRY(qry__fill_write(r->fill, r->writes, r->count));
    base_arena_reset(&r->arena);
    r->writes = NULL;
    r->count = r->bytes = 0;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status add_write(struct reindexing *r, struct txn_write write)
{
    write.key.key = base_bytes_dup(&r->arena, write.key.key);
    write.value = base_bytes_dup(&r->arena, write.value);
    BASE_GROW(&r->arena, r->writes, r->count);
    r->writes[r->count++] = write;
    r->bytes += write.key.key.len + write.value.len;
    return r->bytes >= COMMIT_BYTES ? flush(r) : BASE_STATUS_OK;
}

/* The source's backfill may have been under way, so the entity's rows may have either form. */
static CH_WAITS struct base_status reindex_entity(struct reindexing *r, struct base_bytes value)
{
    const struct qry_definitions *all = r->definitions;
    const struct qry_scope scope = qry__fill_scope(r->fill);
    struct base_arena *arena = &r->entity_arena;
    struct qry_entries old, new;
    struct qry_stored stored;
    qry_entity *entity;
    size_t count = 0;
    base_arena_reset(arena);
    BASE_TRY(qry_stored_decode(&(struct txn_value){ .found = true, .value = value }, &stored));
    BASE_TRY(qry_stored_entity(&stored, arena, &entity));
    if (!entity->key || !(qry_extras_of(entity) & QRY_FOREIGN_KEYS))
        return BASE_STATUS_OK;
    qry_entries_of_stored(entity, QRY_FOREIGN_MIXED, all->indexes, all->count, arena, &old);
    qry_entries_settle(&old, QRY_USERS | QRY_INNER_KEYS);
    qry_entity_move(entity, &scope);
    enum qry_foreign_form form = all->foreign_keys ? QRY_FOREIGN_LONG : QRY_FOREIGN_SHORT;
    qry_entries_of_stored(entity, form, all->indexes, all->count, arena, &new);
    struct txn_write *writes = BASE_NEW_ARRAY(arena, struct txn_write, old.count + new.count);
    qry_entries_diff(&old, &new, BASE_BYTES_EMPTY, writes, &count);
    for (size_t i = 0; i < count; i++)
        BASE_TRY(add_write(r, writes[i]));
    return BASE_STATUS_OK;
}

static bool is_left_out(const struct qry_fill *fill, struct base_bytes key)
{
    bool is_composite = key.len > sizeof(uint64_t) && key.data[0] == QRY_ROWS_COMPOSITE;
    for (size_t i = 0; is_composite && i < fill->left_out_count; i++)
        if (fill->left_out[i] == base_get_be64(key.data + 1))
            return true;
    return false;
}

static CH_WAITS struct base_status reindex_rows(struct reindexing *r, const struct qry_page *page)
{
    const struct txn_row *rows = page->items;
    BASE_TRY(qry_definitions_of_rows(r->fill->last, r->fill->last_count, &r->definitions));
    for (size_t i = 0; i < page->count; i++) {
        if (rows[i].key.data[0] == QRY_ROWS_ENTITY)
            BASE_TRY(reindex_entity(r, rows[i].value));
        else if (is_left_out(r->fill, rows[i].key))
            BASE_TRY(add_write(r, (struct txn_write){ .key.key = rows[i].key, .is_delete = true }));
        ch_yield_if_long();
    }
    return flush(r);
}

struct base_status qry_fill_reindex_page(void *fill, struct qry_page *page)
{
    struct reindexing r = { .fill = fill };
    struct base_status status = reindex_rows(&r, page);
    qry_definitions_drop(r.definitions);
    base_arena_free(&r.entity_arena);
    base_arena_free(&r.arena);
    page->count = page->bytes = 0;
    return status;
}
