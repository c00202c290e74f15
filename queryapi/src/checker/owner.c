/* owner.c: see owner.h, and qry_row_describe of checker.h. */
#include "owner.h"

#include <inttypes.h>

#include "queryapi/checker.h"
#include "queryapi/key_text.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "request/server.h"

enum { COMPOSITE_HEAD = 9, SHOWN_MAX = 200 };

/* ---- row keys ---- */

struct parts {
    struct base_bytes name_space, kind, property, path;
};

static bool is_composite(struct base_bytes row)
{
    return row.len > COMPOSITE_HEAD && row.data[0] == QRY_ROWS_COMPOSITE;
}

static const struct qry_index *index_of(const struct qry_definitions *definitions,
                                        struct base_bytes row)
{
    for (size_t i = 0; definitions && is_composite(row) && i < definitions->count; i++)
        if (definitions->indexes[i].id == base_get_be64(row.data + 1))
            return &definitions->indexes[i];
    return NULL;
}

static bool take_name(struct base_bytes *in, struct base_arena *arena, struct base_bytes *name)
{
    struct base_buf plain = { 0 };
    bool good = base_take_ordered(in, &plain);
    *name = base_buf_keep(arena, &plain);
    return good;
}

static bool skip_value(struct base_bytes *in)
{
    struct base_buf plain = { 0 };
    bool good = qry_take_value(in, false, &plain);
    base_buf_free(&plain);
    return good;
}

static bool take_apart(const struct qry_definitions *definitions, struct base_bytes row,
                       struct base_arena *arena, struct parts *parts)
{
    const struct qry_index *index = index_of(definitions, row);
    uint8_t space = row.len ? row.data[0] : 0;
    *parts = (struct parts){ 0 };
    if (index)
        return qry_entry_of_index(index, row, arena, &parts->name_space, &parts->path);
    if (space != QRY_ROWS_ENTITY && space != QRY_ROWS_KIND && space != QRY_ROWS_PROPERTY)
        return false;
    struct base_bytes *rest = &parts->path;
    *rest = base_bytes(row.data + 1, row.len - 1);
    return take_name(rest, arena, &parts->name_space) &&
           (space == QRY_ROWS_ENTITY || take_name(rest, arena, &parts->kind)) &&
           (space != QRY_ROWS_PROPERTY ||
            (take_name(rest, arena, &parts->property) && skip_value(rest))) &&
           qry_is_path(*rest);
}

struct txn_key qry_owner_of(const struct qry_definitions *definitions, struct base_bytes row,
                            struct base_arena *arena)
{
    struct parts parts;
    return take_apart(definitions, row, arena, &parts)
               ? qry_row_of_path(arena, parts.name_space, parts.path)
               : (struct txn_key){ 0 };
}

bool qry_row_is_abandoned(const struct qry_definitions *definitions, struct base_bytes row)
{
    const struct qry_index *index = index_of(definitions, row);
    return index && !qry_index_is_kept(index);
}

struct base_bytes qry_row_without_inner_keys(const struct qry_definitions *definitions,
                                             struct base_bytes row, struct base_arena *arena)
{
    const struct qry_index *index = index_of(definitions, row);
    struct base_buf prefix = { 0 };
    struct parts parts;
    if (is_composite(row))
        return base_bytes(row.data,
                          index && qry_index_is_kept(index) && qry_index_has_inner_key(index)
                              ? 0
                              : COMPOSITE_HEAD);
    if (row.data[0] != QRY_ROWS_PROPERTY || !take_apart(definitions, row, arena, &parts) ||
        qry_names_inner_key(parts.property) || base_bytes_eq(parts.property, QRY_OVERFLOW_PROPERTY))
        return BASE_BYTES_EMPTY;
    qry_put_property_prefix(&prefix, parts.name_space, parts.kind, parts.property);
    return base_buf_keep(arena, &prefix);
}

const char *qry_row_describe(struct base_arena *arena, const struct qry_definitions *definitions,
                             struct base_bytes row)
{
    struct base_buf text = { 0 };
    struct parts parts;
    qry_key *key;
    bool decodes =
        take_apart(definitions, row, arena, &parts) && qry_take_path(parts.path, NULL, arena, &key);
    if (decodes && row.data[0] == QRY_ROWS_KIND)
        base_buf_put_str(&text, "the kind's index row of ");
    else if (decodes && row.data[0] == QRY_ROWS_PROPERTY)
        base_buf_printf(&text, "the index row of property %.*s of ", BASE_FMT(parts.property));
    else if (is_composite(row))
        base_buf_printf(&text, "%s row of composite index %" PRIu64 "%s", decodes ? "the" : "a",
                        base_get_be64(row.data + 1), decodes ? " of " : "");
    else if (!decodes)
        base_buf_printf(&text, "the row \"%s\"", base_bytes_show(arena, row, SHOWN_MAX));
    if (decodes)
        base_buf_printf(&text, "entity %s%s%.*s", qry_key_to_text(arena, key),
                        parts.name_space.len ? " in namespace " : "", BASE_FMT(parts.name_space));
    return base_buf_keep_str(arena, &text);
}

/* ---- entities ----
 * These test only what entries.c relies on. The checks of a commit would refuse entities that
 * earlier releases stored. */

static bool is_complete(const qry_key *key)
{
    for (size_t i = 0; i < key->n_path; i++)
        if (key->path[i]->id_type_case == ELEMENT(_NOT_SET))
            return false;
    return key->n_path > 0;
}

static bool has_sound_values(const qry_entity *entity);

static bool is_sound(const qry_value *value)
{
    if (!value || value->value_type_case == VALUE(_NOT_SET))
        return false;
    if (value->value_type_case == VALUE(KEY_VALUE))
        return is_complete(value->key_value);
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        return has_sound_values(value->entity_value);
    if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            if (!is_sound(value->array_value->values[i]))
                return false;
    return true;
}

static bool has_sound_values(const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (!is_sound(entity->properties[i]->value))
            return false;
    return true;
}

bool qry_entries_demanded(const struct qry_definitions *definitions, struct base_bytes row,
                          struct base_bytes value, struct base_arena *arena,
                          struct qry_entries *entries)
{
    struct qry_stored stored;
    qry_entity *entity;
    if (base_status_drop(qry_stored_decode(&(struct txn_value){ true, value }, &stored)) ||
        base_status_drop(qry_stored_entity(&stored, arena, &entity)) || !entity->key ||
        !is_complete(entity->key) || !has_sound_values(entity) ||
        !base_bytes_eq(qry_row_of(arena, entity->key).key, row))
        return false;
    qry_entries_of_stored(entity, qry_foreign_form_of(definitions), definitions->indexes,
                          definitions->count, arena, entries);
    qry_entries_settle(entries, definitions->complete);
    return true;
}

bool qry_entry_is_pending(const struct qry_definitions *definitions, const struct qry_entry *entry)
{
    const struct qry_index *index = index_of(definitions, entry->key);
    return entry->unsure || (index && index->state == QRY_INDEX_BUILDING);
}

bool qry_row_is_built_after(const struct qry_definitions *definitions, struct base_bytes row,
                            uint64_t timestamp)
{
    const struct qry_index *index = index_of(definitions, row);
    return index && (index->state == QRY_INDEX_BUILDING || index->since > timestamp);
}
