/* old_rows.c: reads the rows that a commit replaces.
 *
 * A request of 20 KB can delete 500 MB. Of an entity that it deletes or overwrites, a commit needs
 * only the version and the indexed values. So when the rows turn out large, it drops the other
 * values as they arrive. */
#include <sys/param.h>

#include "attempts.h"
#include "chassis/sim.h"
#include "entity/indexed.h"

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
    qry_entity_keep_indexed(entity);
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
