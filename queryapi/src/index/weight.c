/* weight.c: see queryapi/weight.h. It makes the same rows as a commit (server/writes.c). */
#include "queryapi/weight.h"

#include "entity/rows.h"
#include "entries.h"
#include "queryapi/check.h"

enum { ROW_FRAME = 12 }; /* as TXN_COMMIT_MAX counts it */

/* All ids have the same length in a row, so any one stands for the id that the service gives. */
static const qry_entity *completed(const qry_entity *entity, struct base_arena *arena)
{
    if (!qry_key_is_incomplete(entity->key))
        return entity;
    qry_entity *copy = base_arena_memdup(arena, entity, sizeof(*entity));
    qry_key *key = copy->key = base_arena_memdup(arena, entity->key, sizeof(*key));
    qry_path_element **path = key->path =
        base_arena_memdup(arena, key->path, key->n_path * sizeof(qry_path_element *));
    qry_path_element *last = path[key->n_path - 1] =
        base_arena_memdup(arena, path[key->n_path - 1], sizeof(*last));

    last->id_type_case = ELEMENT(ID);
    last->id = 0; /* which no key may have, so a message names no other entity */
    return copy;
}

struct base_status qry_entity_weigh(const qry_entity *entity, const struct qry_index *indexes,
                                    size_t index_count, struct base_arena *arena, size_t *bytes)
{
    struct qry_entries entries;
    struct base_buf scratch = { 0 };

    entity = completed(entity, arena);
    BASE_TRY(qry_entries_of(entity, QRY_USERS | QRY_INNER_KEYS | QRY_FOREIGN_KEYS, indexes,
                            index_count, arena, &entries));
    qry_put_entity_row(&scratch, entity->key);
    size_t limited = *bytes = scratch.len + ch_proto_size(&entity->base);

    base_buf_clear(&scratch);
    qry_put_group(&scratch, entity->key);
    *bytes += (entries.count + 1) * (scratch.len + ROW_FRAME);
    base_buf_free(&scratch);
    for (size_t i = 0; i < entries.count; i++) {
        size_t row = entries.items[i].key.len + entries.items[i].value.len;

        *bytes += row;
        limited += entries.items[i].unsure & QRY_INNER_KEYS ? 0 : row;
    }
    return limited > QRY_ROWS_BYTES_MAX ? qry_too_heavy(entity->key, arena) : BASE_STATUS_OK;
}

struct base_status qry_too_heavy(const qry_key *key, struct base_arena *arena)
{
    return BAD("entity %s and its index entries have more than %d MiB", qry_key_show(arena, key),
               QRY_ROWS_BYTES_MAX >> 20);
}
