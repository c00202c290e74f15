/* old_rows.c: reads the rows that a commit replaces.
 *
 * A request of 20 KB can delete 500 MB. Of an entity that it deletes or overwrites, a commit needs
 * only the version and the indexed values. So when the rows turn out large, it drops the other
 * values as they arrive. */
#include <sys/param.h>

#include "attempts.h"
#include "chassis/sim.h"
#include "entity/indexed.h"
#include "entity/mask.h"

enum {
    WHOLE_BYTES = 1 << 10, /* a smaller row is not worth decoding twice */
    /* Transforms make an entity at most about so many times as large as its mutation. */
    GROWTH_MAX = 4,
};

struct trimming {
    struct qry_committing *c;
    /* For each change, the size up to which its row stays whole. NULL until a row is large. */
    size_t *whole_bytes;
    struct base_arena decoded;
};

/* A mask keeps values of the old entity. And an entity that is stored unchanged keeps its version,
 * so one that may equal the new entity must be compared with it. */
static CH_WAITS size_t *whole_bytes_of(const struct qry_committing *c)
{
    size_t *whole_bytes = BASE_NEW_ARRAY(c->request->arena, size_t, c->changes.count);
    for (size_t i = 0; i < c->in->n_mutations; i++) {
        const qry_mutation *mutation = c->in->mutations[i];
        size_t *most = &whole_bytes[c->changes.of_mutation[i]];
        if (mutation->property_mask)
            *most = SIZE_MAX;
        else if (mutation->operation_case != MUTATION(DELETE))
            *most = MAX(*most, GROWTH_MAX * ch_proto_size(&mutation->base));
        ch_yield_if_long();
    }
    return whole_bytes;
}

static bool holds_indexed_vector(const struct qry_definitions *definitions, struct base_bytes kind,
                                 struct base_bytes property, struct base_arena *arena)
{
    for (size_t i = 0; definitions && i < definitions->count; i++) {
        const struct qry_index *index = &definitions->indexes[i];
        struct qry_path path;
        if (index->vector.dimension == 0 || !base_bytes_eq(index->kind, kind))
            continue;
        BASE_ASSERT(base_status_drop(qry_path_parse(index->vector.name, arena, &path)) == BASE_OK);
        if (base_bytes_eq(path.names[0], property))
            return true;
    }
    return false;
}

/* A vector index has rows for values that are excluded from the other indexes. So a property that
 * holds its vector stays whole. If the definitions turn out outdated, the commit reads again. */
static void keep_indexed(const struct qry_committing *c, const qry_key *key, qry_entity *entity,
                         struct base_arena *arena)
{
    struct base_bytes kind = ch_bytes_of(key->path[key->n_path - 1]->kind);
    qry_property **whole = BASE_NEW_ARRAY(arena, qry_property *, entity->n_properties);
    size_t whole_count = 0, others = 0;
    for (size_t i = 0; i < entity->n_properties; i++) {
        qry_property *property = entity->properties[i];
        if (holds_indexed_vector(c->definitions, kind, ch_bytes_of(property->key), arena))
            whole[whole_count++] = property;
        else
            entity->properties[others++] = property;
    }
    entity->n_properties = others;
    qry_entity_keep_indexed(entity);
    for (size_t i = 0; i < whole_count; i++)
        entity->properties[entity->n_properties++] = whole[i];
}

static CH_WAITS struct base_bytes trim(void *self, size_t index, const struct txn_value *row)
{
    struct trimming *trimming = self;
    struct qry_committing *c = trimming->c;
    struct ch_env *env = c->request->server->env;
    if (index >= c->changes.count ||
        row->value.len <=
            ch_sim_threshold(env, "queryapi bytes of a whole old row", 2, WHOLE_BYTES))
        return row->value;
    if (!trimming->whole_bytes)
        trimming->whole_bytes = whole_bytes_of(c);
    struct qry_stored stored;
    qry_entity *entity = nullptr;
    base_arena_reset(&trimming->decoded);
    /* A damaged row stays as it is, and the commit reports it with its key. */
    if (row->value.len <= trimming->whole_bytes[index] ||
        base_status_drop(qry_stored_decode(row, &stored)) != BASE_OK ||
        base_status_drop(qry_stored_entity(&stored, &trimming->decoded, &entity)) != BASE_OK)
        return row->value;
    keep_indexed(c, c->changes.items[index].key, entity, &trimming->decoded);
    struct base_bytes trimmed = qry_stored_encode(stored.created, entity, &trimming->decoded);
    if (trimmed.len >= row->value.len)
        return row->value;
    c->changes.items[index].trimmed = row->value.len - trimmed.len;
    ch_sim_probe(env, "queryapi old entity trimmed");
    return trimmed;
}

struct base_status qry_old_rows_read(struct qry_committing *c, uint64_t timestamp)
{
    struct trimming trimming = { .c = c };
    for (size_t i = 0; i < c->changes.count; i++)
        c->changes.items[i].trimmed = 0;
    struct base_status status =
        qry_get_trimmed(c->request, timestamp, c->keys, c->key_count, trim, &trimming,
                        c->request->arena, c->values, &c->read_at);
    base_arena_free(&trimming.decoded);
    return status;
}
