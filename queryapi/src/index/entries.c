/* entries.c: see entries.h. First the indexed values are collected as (property, encoded value),
 * sorted, each once. From these come the rows: one for the kind, one for each value and, for each
 * composite index, one for each combination of its properties' values. In an ancestor index a
 * combination has a row for each ancestor.
 *
 * Limits are for what is to be stored. An entity that is stored may be over the limits of an index
 * that came later. Then this index has none of its entries, because neither a commit nor the
 * index's build could write them. So removing the entity skips what is over a limit. */
#include "entries.h"

#include <stdlib.h>
#include <sys/param.h>

#include "queryapi/check.h"
#include "entity/rows.h"
#include "entity/user.h"

#include "base/search.h"

struct maker {
    struct base_arena *arena;
    const qry_entity *entity;
    struct base_bytes name_space, kind, path;
    struct qry_item *items;
    size_t item_count;
    struct qry_entry *entries;
    size_t entry_count;
    struct base_buf scratch;
    size_t counted; /* items and entries, before they are made */
    size_t composite_bytes;
    bool stored;    /* the entity is stored already: nothing is refused */
    bool users;     /* are indexed */
    bool measuring; /* rows count towards the limits, but are not kept */
};

static struct base_status too_many(const struct maker *maker)
{
    return BAD("entity %s has more than %d index entries",
               qry_key_show(maker->arena, maker->entity->key), QRY_ENTRIES_MAX);
}

/* The row cannot be stored. So an entity that is stored does not have it. */
static struct base_status too_long(const struct maker *maker)
{
    return maker->stored ? BASE_STATUS_OK
                         : BAD("entity %s: an index entry's key is longer than %d bytes",
                               qry_key_show(maker->arena, maker->entity->key), TXN_KEY_MAX);
}

/* ---- collecting values ---- */

/* A property's name. That of an inner one, "a.b.c", is put together only when a value needs it:
 * thousands of properties that are not indexed may lie below long names. */
struct name {
    const struct name *outer;
    struct base_bytes own, whole;
};

static void put_name(struct base_buf *out, const struct name *name)
{
    if (name->outer) {
        put_name(out, name->outer);
        base_buf_put_u8(out, '.');
    }
    base_buf_put_bytes(out, name->own);
}

static struct base_status add_item(struct maker *maker, struct name *name, const qry_value *value)
{
    if (name->outer && name->whole.len == 0) {
        base_buf_clear(&maker->scratch);
        put_name(&maker->scratch, name);
        if (maker->scratch.len > TXN_KEY_MAX)
            return too_long(maker);
        name->whole = base_bytes_dup(maker->arena, base_buf_bytes(&maker->scratch));
    }
    BASE_GROW(maker->arena, maker->items, maker->item_count);
    if (maker->item_count >= QRY_ENTRIES_MAX && !maker->stored)
        return too_many(maker);
    base_buf_clear(&maker->scratch);
    qry_put_value(&maker->scratch, value);
    maker->items[maker->item_count++] =
        (struct qry_item){ name->outer ? name->whole : name->own,
                           base_bytes_dup(maker->arena, base_buf_bytes(&maker->scratch)) };
    return BASE_STATUS_OK;
}

static struct base_status collect(struct maker *maker, const struct name *outer,
                                  const qry_entity *entity);

static struct base_status collect_value(struct maker *maker, struct name *name,
                                        const qry_value *value)
{
    if (value->exclude_from_indexes)
        return BASE_STATUS_OK;
    if (maker->users && qry_is_user(value))
        BASE_TRY(add_item(maker, name, value));
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        return collect(maker, name, value->entity_value);
    if (value->value_type_case != VALUE(ARRAY_VALUE))
        return add_item(maker, name, value);
    if (value->array_value->n_values == 0) { /* an empty array is found as null */
        qry_value null = GOOGLE__DATASTORE__V1__VALUE__INIT;
        null.value_type_case = VALUE(NULL_VALUE);
        return add_item(maker, name, &null);
    }
    for (size_t i = 0; i < value->array_value->n_values; i++) {
        BASE_TRY(collect_value(maker, name, value->array_value->values[i]));
    }
    return BASE_STATUS_OK;
}

static struct base_status collect(struct maker *maker, const struct name *outer,
                                  const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        struct name name = { outer, ch_bytes_of(entity->properties[i]->key) };
        BASE_TRY(collect_value(maker, &name, entity->properties[i]->value));
    }
    return BASE_STATUS_OK;
}

/* Whoever splits a kind among workers asks for some entities in the order of __scatter__. One of
 * 128 has it, by chance, and the order has nothing to do with the keys. */
static struct base_status collect_scatter(struct maker *maker)
{
    enum { ONE_OF = 128 };
    struct name name = { .own = BASE_BYTES_LIT("__scatter__") };
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;
    value.value_type_case = VALUE(INTEGER_VALUE);
    value.integer_value = base_crc32c(0, maker->path.data, maker->path.len);
    return value.integer_value % ONE_OF ? BASE_STATUS_OK : add_item(maker, &name, &value);
}

static int compare_items(const void *a, const void *b)
{
    const struct qry_item *left = a, *right = b;
    int order = base_bytes_cmp(left->property, right->property);
    return order ? order : base_bytes_cmp(left->value, right->value);
}

static void sort_items(struct maker *maker)
{
    size_t kept = 0;
    if (maker->item_count > 1)
        qsort(maker->items, maker->item_count, sizeof(*maker->items), compare_items);
    for (size_t i = 0; i < maker->item_count; i++)
        if (kept == 0 || compare_items(&maker->items[kept - 1], &maker->items[i]) != 0)
            maker->items[kept++] = maker->items[i];
    maker->item_count = kept;
    maker->counted = kept;
}

static struct base_status collect_all(struct maker *maker)
{
    BASE_TRY(collect(maker, NULL, maker->entity));
    BASE_TRY(collect_scatter(maker));
    sort_items(maker);
    return BASE_STATUS_OK;
}

struct qry_values qry_values_find(const struct qry_values *all, struct base_bytes property)
{
    size_t low = BASE_SEARCH(i, all->count, base_bytes_cmp(all->items[i].property, property) < 0);
    struct qry_values found = { all->items + low, 0 };
    while (low + found.count < all->count &&
           base_bytes_eq(found.items[found.count].property, property))
        found.count++;
    return found;
}

static struct qry_values values_of(const struct maker *maker, struct base_bytes property)
{
    struct qry_values all = { maker->items, maker->item_count };
    return qry_values_find(&all, property);
}

/* ---- rows ---- */

static struct base_status add_entry(struct maker *maker, struct base_bytes value)
{
    if (maker->scratch.len > TXN_KEY_MAX)
        return too_long(maker);
    if (maker->measuring)
        return BASE_STATUS_OK;
    BASE_GROW(maker->arena, maker->entries, maker->entry_count);
    maker->entries[maker->entry_count++] =
        (struct qry_entry){ base_bytes_dup(maker->arena, base_buf_bytes(&maker->scratch)), value };
    return BASE_STATUS_OK;
}

static void put_neighbours(struct base_buf *out, struct qry_values group, size_t at)
{
    bool previous = at > 0, next = at + 1 < group.count;
    base_buf_put_u8(out, (uint8_t)((previous ? 1 : 0) | (next ? 2 : 0)));
    if (previous)
        base_buf_put_lenbytes(out, group.items[at - 1].value);
    if (next)
        base_buf_put_lenbytes(out, group.items[at + 1].value);
}

static struct base_bytes neighbours_of(struct maker *maker, const struct qry_values *groups,
                                       const size_t *at, size_t count)
{
    struct base_buf out = { 0 };
    bool several = false;
    for (size_t i = 0; i < count; i++)
        several = several || groups[i].count > 1;
    for (size_t i = 0; several && i < count; i++)
        put_neighbours(&out, groups[i], at[i]);
    return several ? base_buf_keep(maker->arena, &out) : BASE_BYTES_EMPTY;
}

/* Whether no built-in row can be too long. The ordered form at most doubles a string. */
static bool built_in_rows_are_short(const struct maker *maker)
{
    enum { MARKS = 7 }; /* the letter, and the ends of three strings */
    size_t shared = MARKS + 2 * (maker->name_space.len + maker->kind.len) + maker->path.len,
           own = 0;
    for (size_t i = 0; i < maker->item_count; i++)
        own = MAX(own, 2 * maker->items[i].property.len + maker->items[i].value.len);
    return shared + own <= TXN_KEY_MAX;
}

static struct base_status make_built_in_rows(struct maker *maker)
{
    if (maker->measuring && built_in_rows_are_short(maker))
        return BASE_STATUS_OK;
    base_buf_clear(&maker->scratch);
    qry_put_kind_prefix(&maker->scratch, maker->name_space, maker->kind);
    base_buf_put_bytes(&maker->scratch, maker->path);
    BASE_TRY(add_entry(maker, BASE_BYTES_EMPTY));
    for (size_t i = 0; i < maker->item_count;) {
        struct qry_values group = values_of(maker, maker->items[i].property);
        for (size_t at = 0; at < group.count; at++, i++) {
            base_buf_clear(&maker->scratch);
            qry_put_property_prefix(&maker->scratch, maker->name_space, maker->kind,
                                    group.items[at].property);
            base_buf_put_bytes(&maker->scratch, group.items[at].value);
            base_buf_put_bytes(&maker->scratch, maker->path);
            BASE_TRY(add_entry(maker, neighbours_of(maker, &group, &at, 1)));
        }
    }
    return BASE_STATUS_OK;
}

/* Makes one row. In an ancestor index the first `ancestor` bytes of the path lead it. */
static struct base_status make_composite_row(struct maker *maker, const struct qry_index *index,
                                             const struct qry_values *groups, const size_t *at,
                                             size_t ancestor)
{
    struct base_buf *out = &maker->scratch;
    base_buf_clear(out);
    qry_put_composite_prefix(out, index->id, maker->name_space);
    if (index->ancestor) {
        base_buf_put(out, maker->path.data, ancestor);
        qry_put_path_end(out);
    }
    for (size_t i = 0; i < index->property_count; i++)
        if (index->properties[i].descending)
            qry_put_flipped(out, groups[i].items[at[i]].value);
        else
            base_buf_put_bytes(out, groups[i].items[at[i]].value);
    if (index->key_descending) {
        static const uint8_t flipped_end[2] = { 0xff, 0xff };
        qry_put_flipped(out, maker->path);
        base_buf_put(out, flipped_end, 2);
    } else {
        base_buf_put_bytes(out, maker->path);
    }
    struct base_bytes value = neighbours_of(maker, groups, at, index->property_count);
    maker->composite_bytes += out->len + value.len;
    if (maker->composite_bytes > QRY_COMPOSITE_BYTES_MAX)
        return BAD("entity %s has more than %d bytes of composite index entries",
                   qry_key_show(maker->arena, maker->entity->key), QRY_COMPOSITE_BYTES_MAX);
    return add_entry(maker, value);
}

/* Makes the rows of one combination of values: one for each ancestor, the entity itself last. */
static struct base_status make_combination(struct maker *maker, const struct qry_index *index,
                                           const struct qry_values *groups, const size_t *at)
{
    if (!index->ancestor)
        return make_composite_row(maker, index, groups, at, 0);
    for (size_t end = 0; end < maker->path.len;) {
        end += qry_path_root_len(base_bytes(maker->path.data + end, maker->path.len - end));
        BASE_TRY(make_composite_row(maker, index, groups, at, end));
    }
    return BASE_STATUS_OK;
}

/* Counts the rows. More than QRY_ENTRIES_MAX: too many. */
static size_t count_combinations(const struct maker *maker, const struct qry_index *index,
                                 const struct qry_values *groups)
{
    size_t rows = index->ancestor ? maker->entity->key->n_path : 1;
    for (size_t i = 0; i < index->property_count; i++)
        if (groups[i].count == 0)
            return 0;
    for (size_t i = 0; i < index->property_count && rows <= QRY_ENTRIES_MAX; i++)
        rows *= groups[i].count;
    return rows;
}

static struct base_status make_composite_rows(struct maker *maker, const struct qry_index *index)
{
    struct qry_values *groups =
        BASE_NEW_ARRAY(maker->arena, struct qry_values, index->property_count);
    size_t *at = BASE_NEW_ARRAY(maker->arena, size_t, index->property_count);
    for (size_t i = 0; i < index->property_count; i++)
        groups[i] = values_of(maker, index->properties[i].name);
    size_t rows = count_combinations(maker, index, groups);
    if (rows == 0)
        return BASE_STATUS_OK;
    if (rows + maker->counted > QRY_ENTRIES_MAX)
        return too_many(maker);
    maker->counted += rows;
    for (;;) {
        size_t digit = 0;
        BASE_TRY(make_combination(maker, index, groups, at));
        while (digit < index->property_count && ++at[digit] == groups[digit].count)
            at[digit++] = 0;
        if (digit == index->property_count)
            return BASE_STATUS_OK;
    }
}

static int compare_entries(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct qry_entry *)a)->key, ((const struct qry_entry *)b)->key);
}

static struct base_status make_rows(struct maker *maker, const struct qry_index *indexes,
                                    size_t count)
{
    BASE_TRY(collect_all(maker));
    struct base_status status = make_built_in_rows(maker);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        if (!qry_index_is_kept(&indexes[i]) || !base_bytes_eq(indexes[i].kind, maker->kind))
            continue;
        status = make_composite_rows(maker, &indexes[i]);
        if (maker->stored) { /* each index has the limits to itself, and ends at them */
            base_status_free(&status);
            maker->counted = maker->item_count;
            maker->composite_bytes = 0;
        }
    }
    if (maker->entry_count > 1)
        qsort(maker->entries, maker->entry_count, sizeof(*maker->entries), compare_entries);
    return status;
}

static struct maker maker_of(const qry_entity *entity, bool stored, bool users,
                             struct base_arena *arena)
{
    struct maker maker = { .arena = arena,
                           .entity = entity,
                           .name_space = qry_name_space_of(entity->key),
                           .stored = stored,
                           .users = users };
    maker.kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
    qry_put_path(&maker.scratch, entity->key);
    maker.path = base_bytes_dup(arena, base_buf_bytes(&maker.scratch));
    return maker;
}

static struct base_status make(const qry_entity *entity, bool stored, bool users,
                               const struct qry_index *indexes, size_t count,
                               struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, stored, users, arena);
    struct base_status status = make_rows(&maker, indexes, count);
    base_buf_free(&maker.scratch);
    *out = (struct qry_entries){ maker.entries, maker.entry_count };
    return status;
}

struct base_status qry_entries_if(const qry_entity *entity, bool users,
                                  const struct qry_index *index, const struct qry_values *required,
                                  struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, false, users, arena);
    struct base_status status = collect_all(&maker);
    bool has = !base_failed(status);
    for (size_t i = 0; has && i < required->count; i++)
        has = maker.item_count > 0 && bsearch(&required->items[i], maker.items, maker.item_count,
                                              sizeof(*maker.items), compare_items);
    if (has)
        status = make_composite_rows(&maker, index);
    base_buf_free(&maker.scratch);
    *out = (struct qry_entries){ maker.entries, maker.entry_count };
    return status;
}

struct base_status qry_entries_of(const qry_entity *entity, bool users,
                                  const struct qry_index *indexes, size_t index_count,
                                  struct base_arena *arena, struct qry_entries *out)
{
    return make(entity, false, users, indexes, index_count, arena, out);
}

static bool has_user(const qry_value *value)
{
    bool has = qry_is_user(value);
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        for (size_t i = 0; !has && i < value->entity_value->n_properties; i++)
            has = has_user(value->entity_value->properties[i]->value);
    if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; !has && i < value->array_value->n_values; i++)
            has = has_user(value->array_value->values[i]);
    return has && !value->exclude_from_indexes;
}

static bool has_users(const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (has_user(entity->properties[i]->value))
            return true;
    return false;
}

/* Adds the rows `with` users to those without. The rows in which the two differ are unsure. */
static void unite(struct qry_entries *rows, const struct qry_entries *with,
                  struct base_arena *arena)
{
    struct qry_entry *all = BASE_NEW_ARRAY(arena, struct qry_entry, rows->count + with->count);
    size_t count = 0;
    for (size_t i = 0, j = 0; i < rows->count || j < with->count; count++) {
        int order = i == rows->count   ? 1
                    : j == with->count ? -1
                                       : compare_entries(&rows->items[i], &with->items[j]);
        all[count] = order < 0 ? rows->items[i] : with->items[j];
        all[count].unsure = order || !base_bytes_eq(rows->items[i].value, with->items[j].value);
        i += order <= 0;
        j += order >= 0;
    }
    *rows = (struct qry_entries){ all, count };
}

void qry_entries_of_stored(const qry_entity *entity, const struct qry_index *indexes,
                           size_t index_count, struct base_arena *arena, struct qry_entries *out)
{
    struct qry_entries with;
    struct base_status status = make(entity, true, false, indexes, index_count, arena, out);
    BASE_ASSERT(!base_failed(status));
    if (!has_users(entity))
        return;
    status = make(entity, true, true, indexes, index_count, arena, &with);
    BASE_ASSERT(!base_failed(status));
    unite(out, &with, arena);
}

struct base_status qry_entries_of_users(const qry_entity *entity, const struct qry_index *indexes,
                                        size_t index_count, struct base_arena *arena,
                                        struct qry_entries *out)
{
    struct qry_entries all;
    *out = (struct qry_entries){ 0 };
    if (!has_users(entity))
        return BASE_STATUS_OK;
    BASE_TRY(make(entity, false, true, indexes, index_count, arena, &all)); /* for its limits */
    qry_entries_of_stored(entity, indexes, index_count, arena, &all);
    out->items = all.items;
    for (size_t i = 0; i < all.count; i++)
        if (all.items[i].unsure)
            out->items[out->count++] = all.items[i];
    return BASE_STATUS_OK;
}

static bool is_among(uint64_t id, const uint64_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

struct base_status qry_entries_of_index(const qry_entity *entity, bool users,
                                        const struct qry_index *indexes, size_t index_count,
                                        const uint64_t *ids, size_t id_count,
                                        struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, false, users, arena);
    maker.measuring = true;
    struct base_status status = collect_all(&maker);
    if (!base_failed(status))
        status = make_built_in_rows(&maker);
    for (size_t i = 0; i < index_count && !base_failed(status); i++) {
        const struct qry_index *index = &indexes[i];
        if (!qry_index_is_kept(index) || !base_bytes_eq(index->kind, maker.kind))
            continue;
        maker.measuring = !is_among(index->id, ids, id_count);
        if (!maker.measuring || index->state == QRY_INDEX_READY)
            status = make_composite_rows(&maker, index);
    }
    base_buf_free(&maker.scratch);
    *out = (struct qry_entries){ maker.entries, maker.entry_count };
    return status;
}

void qry_values_of(const qry_entity *entity, bool users, struct base_arena *arena,
                   struct qry_values *all)
{
    struct maker maker = { .arena = arena, .entity = entity, .stored = true, .users = users };
    struct base_status status = collect(&maker, NULL, entity);
    BASE_ASSERT(!base_failed(status)); /* without limits nothing is refused */
    sort_items(&maker);
    base_buf_free(&maker.scratch);
    *all = (struct qry_values){ maker.items, maker.item_count };
}
