/* entries.c: see entries.h. First the indexed values are collected as (property, encoded value),
 * sorted, each once. From these come the rows: one for the kind, one for each value and, for each
 * composite index, one for each combination of its properties' values. In an ancestor index a
 * combination has a row for each ancestor.
 *
 * Limits are for what is to be stored. An entity that is stored may be over the limits of an index
 * that came later. Then this index has none of its entries, because neither a commit nor the
 * index's build could write them. So removing the entity skips what is over a limit.
 *
 * The rows of inner keys come from a second pass, so that the first has the limits of 1.3.0. */
#include "entries.h"

#include <stdlib.h>
#include <sys/param.h>

#include "queryapi/check.h"
#include "entity/mask.h"
#include "entity/rows.h"
#include "entity/user.h"
#include "vector_code.h"

#include "base/search.h"

enum { ROW_OVERHEAD = 14 }; /* in a commit, beside its key, its value and its group's names */

struct maker {
    struct base_arena *arena;
    const qry_entity *entity;
    struct base_bytes name_space, kind, path;
    const qry_partition *home; /* keys that are foreign to it get the long form; NULL: none does */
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
    bool inner;     /* the second pass: only rows of inner keys are made, within `budget` */
    size_t budget;
    struct base_bytes code; /* for the vector index whose rows are being made */
};

static struct base_status too_many(const struct maker *maker)
{
    return BAD("entity %s has more than %d index entries",
               qry_key_show(maker->arena, maker->entity->key), QRY_ENTRIES_MAX);
}

/* The row cannot be stored. So an entity that is stored does not have it. */
static struct base_status too_long(const struct maker *maker)
{
    return maker->stored && !maker->inner
               ? BASE_STATUS_OK
               : BAD("entity %s: an index entry's key is longer than %d bytes",
                     qry_key_show(maker->arena, maker->entity->key), TXN_KEY_MAX);
}

static struct base_status spend(struct maker *maker, size_t bytes)
{
    bool fits = bytes <= maker->budget;
    maker->budget -= MIN(bytes, maker->budget);
    return fits ? BASE_STATUS_OK
                : BAD("entity %s has more than %d bytes of composite index entries for the keys of "
                      "its entity values",
                      qry_key_show(maker->arena, maker->entity->key), QRY_INNER_COMPOSITE_BYTES);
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

static struct base_status put_item(struct maker *maker, struct name *name, const qry_value *value)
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
    qry_put_value_in(&maker->scratch, value, maker->home);
    maker->items[maker->item_count++] =
        (struct qry_item){ name->outer ? name->whole : name->own,
                           base_bytes_dup(maker->arena, base_buf_bytes(&maker->scratch)) };
    return BASE_STATUS_OK;
}

/* The second pass has the other values already. */
static struct base_status add_item(struct maker *maker, struct name *name, const qry_value *value)
{
    return maker->inner ? BASE_STATUS_OK : put_item(maker, name, value);
}

static struct base_status add_inner_key(struct maker *maker, const struct name *outer, qry_key *key)
{
    struct name name = { outer, BASE_BYTES_LIT("__key__") };
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;
    value.value_type_case = VALUE(KEY_VALUE);
    value.key_value = key;
    BASE_TRY(put_item(maker, &name, &value));
    return spend(maker, name.whole.len); /* which bounds the memory of long names */
}

static struct base_status collect(struct maker *maker, const struct name *outer,
                                  const qry_entity *entity);

static struct base_status collect_value(struct maker *maker, struct name *name,
                                        const qry_value *value)
{
    if (value->exclude_from_indexes)
        return BASE_STATUS_OK;
    if (maker->inner && qry_has_inner_key(value))
        BASE_TRY(add_inner_key(maker, name, value->entity_value->key));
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

/* Begins the second pass. False: the entity overflows. */
static bool collect_inner(struct maker *maker)
{
    maker->inner = maker->stored = true;
    maker->budget = QRY_INNER_BUILT_IN_BYTES;
    bool fits = base_status_drop(collect(maker, NULL, maker->entity)) == BASE_OK;
    sort_items(maker);
    maker->budget = QRY_INNER_BUILT_IN_BYTES;
    return fits;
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
    if (maker->inner)
        BASE_TRY(spend(maker, maker->scratch.len + value.len + maker->name_space.len +
                                  qry_path_root_len(maker->path) + ROW_OVERHEAD));
    if (maker->measuring)
        return BASE_STATUS_OK;
    BASE_GROW(maker->arena, maker->entries, maker->entry_count);
    maker->entries[maker->entry_count++] =
        (struct qry_entry){ base_bytes_dup(maker->arena, base_buf_bytes(&maker->scratch)), value,
                            maker->inner ? QRY_INNER_KEYS : 0 };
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

static struct base_status make_property_rows(struct maker *maker, struct qry_values group)
{
    for (size_t at = 0; at < group.count; at++) {
        base_buf_clear(&maker->scratch);
        qry_put_property_prefix(&maker->scratch, maker->name_space, maker->kind,
                                group.items[at].property);
        base_buf_put_bytes(&maker->scratch, group.items[at].value);
        base_buf_put_bytes(&maker->scratch, maker->path);
        BASE_TRY(add_entry(maker, neighbours_of(maker, &group, &at, 1)));
    }
    return BASE_STATUS_OK;
}

static struct base_status make_all_property_rows(struct maker *maker)
{
    for (size_t i = 0; i < maker->item_count;) {
        struct qry_values group = { &maker->items[i], 1 };
        while (i + group.count < maker->item_count &&
               base_bytes_eq(group.items[group.count].property, group.items->property))
            group.count++;
        if (!maker->inner || qry_names_inner_key(group.items->property))
            BASE_TRY(make_property_rows(maker, group));
        i += group.count;
    }
    return BASE_STATUS_OK;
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
    return make_all_property_rows(maker);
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
    struct base_bytes value = index->vector.dimension > 0
                                  ? maker->code
                                  : neighbours_of(maker, groups, at, index->property_count);
    maker->composite_bytes += out->len + value.len;
    if (maker->composite_bytes > QRY_COMPOSITE_BYTES_MAX && !maker->inner)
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

/* Sets maker->code. False: the entity has no such vector. Like a search without an index, this
 * takes any array of numbers, whether it is excluded from indexes or not. */
static bool take_vector(struct maker *maker, struct qry_vector_property property)
{
    struct qry_path path;
    BASE_ASSERT(base_status_drop(qry_path_parse(property.name, maker->arena, &path)) == BASE_OK);
    double *numbers = base_malloc(property.dimension * sizeof(*numbers));
    bool has = qry_vector_of(qry_path_get(&path, maker->entity), numbers, property.dimension);
    if (has)
        maker->code = qry_vector_code(numbers, property.dimension, maker->arena);
    free(numbers);
    return has;
}

static struct base_status make_composite_rows(struct maker *maker, const struct qry_index *index)
{
    struct qry_values *groups =
        BASE_NEW_ARRAY(maker->arena, struct qry_values, index->property_count);
    size_t *at = BASE_NEW_ARRAY(maker->arena, size_t, index->property_count);
    for (size_t i = 0; i < index->property_count; i++)
        groups[i] = values_of(maker, index->properties[i].name);
    size_t rows = count_combinations(maker, index, groups);
    if (rows == 0 || (index->vector.dimension > 0 && !take_vector(maker, index->vector)))
        return BASE_STATUS_OK;
    if (rows + maker->counted > QRY_ENTRIES_MAX && !maker->inner)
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

/* Takes the rows that were made so far, sorted. */
static struct qry_entries take_rows(struct maker *maker)
{
    struct qry_entries rows = { maker->entries, maker->entry_count };
    if (rows.count > 1)
        qsort(rows.items, rows.count, sizeof(*rows.items), compare_entries);
    maker->entries = NULL;
    maker->entry_count = 0;
    return rows;
}

static bool applies(const struct maker *maker, const struct qry_index *index)
{
    return qry_index_is_kept(index) && base_bytes_eq(index->kind, maker->kind) &&
           (!maker->inner || qry_index_has_inner_key(index));
}

static struct base_status make_rows(struct maker *maker, const struct qry_index *indexes,
                                    size_t count)
{
    BASE_TRY(collect_all(maker));
    struct base_status status = make_built_in_rows(maker);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        if (!applies(maker, &indexes[i]))
            continue;
        status = make_composite_rows(maker, &indexes[i]);
        if (maker->stored) { /* each index has the limits to itself, and ends at them */
            base_status_free(&status);
            maker->counted = maker->item_count;
            maker->composite_bytes = 0;
        }
    }
    return status;
}

static const qry_partition *home_of(const qry_entity *entity, unsigned extras)
{
    return extras & QRY_FOREIGN_KEYS ? entity->key->partition_id : NULL;
}

static struct maker maker_of(const qry_entity *entity, bool stored, unsigned extras,
                             struct base_arena *arena)
{
    struct maker maker = { .arena = arena,
                           .entity = entity,
                           .name_space = qry_name_space_of(entity->key),
                           .home = home_of(entity, extras),
                           .stored = stored,
                           .users = extras & QRY_USERS };
    maker.kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
    qry_put_path(&maker.scratch, entity->key);
    maker.path = base_bytes_dup(arena, base_buf_bytes(&maker.scratch));
    return maker;
}

/* Adds the `later` rows, which replace those with the same key. The rows in which the two lists
 * differ depend on the extras `unsure`. */
static void unite(struct qry_entries *rows, struct qry_entries later, unsigned unsure,
                  struct base_arena *arena)
{
    struct qry_entry *all = BASE_NEW_ARRAY(arena, struct qry_entry, rows->count + later.count);
    size_t count = 0;
    for (size_t i = 0, j = 0; i < rows->count || j < later.count; count++) {
        int order = i == rows->count   ? 1
                    : j == later.count ? -1
                                       : compare_entries(&rows->items[i], &later.items[j]);
        all[count] = order < 0 ? rows->items[i] : later.items[j];
        if (order || !base_bytes_eq(rows->items[i].value, later.items[j].value))
            all[count].unsure |= unsure;
        i += order <= 0;
        j += order >= 0;
    }
    *rows = (struct qry_entries){ all, count };
}

/* ---- inner keys ---- */

/* Makes their built-in rows. False: it has made the overflow row instead. */
static bool make_inner_built_in(struct maker *maker)
{
    size_t before = maker->entry_count;
    bool fits = collect_inner(maker) && base_status_drop(make_all_property_rows(maker)) == BASE_OK;
    maker->budget = QRY_INNER_COMPOSITE_BYTES;
    if (fits)
        return true;
    struct base_buf null = { 0 };
    qry_put_value(&null, qry_value_new(maker->arena, VALUE(NULL_VALUE)));
    struct qry_item item = { QRY_OVERFLOW_PROPERTY, base_buf_keep(maker->arena, &null) };
    maker->entry_count = before;
    /* Where this row is too long, so is that of any integer. */
    base_status_drop(make_property_rows(maker, (struct qry_values){ &item, 1 }));
    return false;
}

/* Makes their rows in the composite indexes of one state. */
static struct base_status make_inner_composite(struct maker *maker, const struct qry_index *indexes,
                                               size_t count, enum qry_index_state state)
{
    for (size_t i = 0; i < count; i++)
        if (indexes[i].state == state && applies(maker, &indexes[i]))
            BASE_TRY(make_composite_rows(maker, &indexes[i]));
    return BASE_STATUS_OK;
}

static struct base_status make_inner(struct maker *maker, const struct qry_index *indexes,
                                     size_t count)
{
    if (!make_inner_built_in(maker))
        return BASE_STATUS_OK;
    BASE_TRY(make_inner_composite(maker, indexes, count, QRY_INDEX_READY));
    return make_inner_composite(maker, indexes, count, QRY_INDEX_BUILDING);
}

/* The ready indexes share the budget even here, because 1.3.0 has built them without one. */
static void make_inner_stored(struct maker *maker, const struct qry_index *indexes, size_t count)
{
    if (!make_inner_built_in(maker))
        return;
    base_status_drop(make_inner_composite(maker, indexes, count, QRY_INDEX_READY));
    for (size_t i = 0; i < count; i++) {
        size_t before = maker->entry_count;
        maker->budget = QRY_INNER_COMPOSITE_BYTES;
        if (base_status_drop(make_inner_composite(maker, &indexes[i], 1, QRY_INDEX_BUILDING)))
            maker->entry_count = before;
    }
}

bool qry_inner_keys_fit(const qry_entity *entity, unsigned extras, const struct qry_index *indexes,
                        size_t index_count, struct base_arena *arena)
{
    struct maker maker = maker_of(entity, true, extras | QRY_USERS, arena);
    maker.measuring = true;
    struct base_status status = collect_all(&maker);
    if (!base_failed(status) && (qry_extras_of(entity) & QRY_INNER_KEYS) &&
        make_inner_built_in(&maker))
        status = make_inner_composite(&maker, indexes, index_count, QRY_INDEX_READY);
    base_buf_free(&maker.scratch);
    return base_status_drop(status) == BASE_OK;
}

/* ---- an entity's rows ---- */

struct base_status qry_entries_if(const qry_entity *entity, unsigned extras,
                                  const struct qry_index *index, const struct qry_values *required,
                                  struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, false, extras, arena);
    struct base_status status = collect_all(&maker);
    bool has = !base_failed(status);
    if (has && (qry_extras_of(entity) & QRY_INNER_KEYS)) {
        size_t counted = maker.counted;
        (void)collect_inner(&maker); /* a query on inner keys has looked for overflow rows */
        maker.counted = counted;
        maker.budget = QRY_INNER_COMPOSITE_BYTES;
        maker.inner = maker.stored = qry_index_has_inner_key(index);
    }
    for (size_t i = 0; has && i < required->count; i++)
        has = maker.item_count > 0 && bsearch(&required->items[i], maker.items, maker.item_count,
                                              sizeof(*maker.items), compare_items);
    if (has)
        status = make_composite_rows(&maker, index);
    base_buf_free(&maker.scratch);
    *out = (struct qry_entries){ maker.entries, maker.entry_count };
    return status;
}

struct base_status qry_entries_of(const qry_entity *entity, unsigned extras,
                                  const struct qry_index *indexes, size_t index_count,
                                  struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, false, extras, arena);
    struct base_status status = make_rows(&maker, indexes, index_count);
    *out = take_rows(&maker);
    if (!base_failed(status) && (extras & qry_extras_of(entity) & QRY_INNER_KEYS)) {
        status = make_inner(&maker, indexes, index_count);
        unite(out, take_rows(&maker), 0, arena);
    }
    base_buf_free(&maker.scratch);
    return status;
}

/* `form` is QRY_FOREIGN_KEYS or 0. */
static void make_stored(const qry_entity *entity, unsigned form, const struct qry_index *indexes,
                        size_t index_count, struct base_arena *arena, struct qry_entries *out)
{
    unsigned extras = qry_extras_of(entity);
    struct maker maker = maker_of(entity, true, form, arena);
    struct base_status status = make_rows(&maker, indexes, index_count);
    BASE_ASSERT(!base_failed(status));
    *out = take_rows(&maker);
    if (extras & QRY_USERS) {
        base_buf_free(&maker.scratch);
        maker = maker_of(entity, true, form | QRY_USERS, arena);
        status = make_rows(&maker, indexes, index_count);
        BASE_ASSERT(!base_failed(status));
        unite(out, take_rows(&maker), QRY_USERS, arena);
    }
    if (extras & QRY_INNER_KEYS) {
        make_inner_stored(&maker, indexes, index_count);
        unite(out, take_rows(&maker), 0, arena);
    }
    base_buf_free(&maker.scratch);
}

void qry_entries_of_stored(const qry_entity *entity, enum qry_foreign_form form,
                           const struct qry_index *indexes, size_t index_count,
                           struct base_arena *arena, struct qry_entries *out)
{
    struct qry_entries in_long_form;
    make_stored(entity, form == QRY_FOREIGN_LONG ? QRY_FOREIGN_KEYS : 0, indexes, index_count,
                arena, out);
    if (form != QRY_FOREIGN_MIXED || !(qry_extras_of(entity) & QRY_FOREIGN_KEYS))
        return;
    for (size_t i = 0; i < out->count; i++)
        out->items[i].outdated = true; /* unless the long form has a row with the same key */
    make_stored(entity, QRY_FOREIGN_KEYS, indexes, index_count, arena, &in_long_form);
    unite(out, in_long_form, QRY_FOREIGN_KEYS, arena);
}

void qry_entries_settle(struct qry_entries *entries, unsigned complete)
{
    for (size_t i = 0; i < entries->count; i++)
        entries->items[i].unsure &= ~complete;
}

struct base_status qry_entries_of_extra(const qry_entity *entity, enum qry_extra extra,
                                        unsigned extras, const struct qry_index *indexes,
                                        size_t index_count, struct base_arena *arena,
                                        struct qry_entries *out)
{
    struct qry_entries all;
    *out = (struct qry_entries){ 0 };
    if (!(qry_extras_of(entity) & extra))
        return BASE_STATUS_OK;
    if (extra == QRY_INNER_KEYS) {
        struct maker maker = maker_of(entity, true, extras | QRY_USERS, arena);
        struct base_status status = collect_all(&maker);
        if (!base_failed(status))
            status = make_inner(&maker, indexes, index_count);
        base_buf_free(&maker.scratch);
        *out = take_rows(&maker);
        return status;
    }
    unsigned limited = extra == QRY_USERS ? extras & ~QRY_INNER_KEYS : extras;
    BASE_TRY(qry_entries_of(entity, limited, indexes, index_count, arena, &all));
    if (extra == QRY_FOREIGN_KEYS)
        return BASE_STATUS_OK;
    make_stored(entity, extras & QRY_FOREIGN_KEYS, indexes, index_count, arena, &all);
    out->items = all.items;
    for (size_t i = 0; i < all.count; i++)
        if (all.items[i].unsure & extra)
            out->items[out->count++] = all.items[i];
    return BASE_STATUS_OK;
}

/* Makes the rows of the indexes `ids`, and measures those of the ready ones. *inner: one of the
 * former has an inner key. */
static struct base_status make_chosen(struct maker *maker, const struct qry_index *indexes,
                                      size_t count, const uint64_t *ids, size_t id_count,
                                      bool *inner)
{
    for (const struct qry_index *index = indexes; index < indexes + count; index++) {
        if (!applies(maker, index))
            continue;
        for (size_t i = 0; i < id_count; i++)
            maker->measuring = maker->measuring && ids[i] != index->id;
        *inner = *inner || (!maker->measuring && qry_index_has_inner_key(index));
        if (!maker->measuring || index->state == QRY_INDEX_READY)
            BASE_TRY(make_composite_rows(maker, index));
        maker->measuring = true;
    }
    return BASE_STATUS_OK;
}

struct base_status qry_entries_of_index(const qry_entity *entity, unsigned extras,
                                        const struct qry_index *indexes, size_t index_count,
                                        const uint64_t *ids, size_t id_count,
                                        struct base_arena *arena, struct qry_entries *out)
{
    struct maker maker = maker_of(entity, false, extras, arena);
    bool inner = false;
    maker.measuring = true;
    struct base_status status = collect_all(&maker);
    if (!base_failed(status))
        status = make_built_in_rows(&maker);
    if (!base_failed(status))
        status = make_chosen(&maker, indexes, index_count, ids, id_count, &inner);
    *out = (struct qry_entries){ maker.entries, maker.entry_count };
    if (!base_failed(status) && inner && (extras & qry_extras_of(entity) & QRY_INNER_KEYS) &&
        make_inner_built_in(&maker)) {
        *out = take_rows(&maker);
        status = make_chosen(&maker, indexes, index_count, ids, id_count, &inner);
        unite(out, take_rows(&maker), 0, arena);
    }
    base_buf_free(&maker.scratch);
    return status;
}

void qry_values_of(const qry_entity *entity, unsigned extras, struct base_arena *arena,
                   struct qry_values *all)
{
    struct maker maker = { .arena = arena,
                           .entity = entity,
                           .home = home_of(entity, extras),
                           .stored = true,
                           .users = extras & QRY_USERS };
    struct base_status status = collect(&maker, NULL, entity);
    BASE_ASSERT(!base_failed(status)); /* without limits nothing is refused */
    (void)collect_inner(&maker);       /* as in qry_entries_if */
    base_buf_free(&maker.scratch);
    *all = (struct qry_values){ maker.items, maker.item_count };
}
