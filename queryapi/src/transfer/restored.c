/* restored.c: see restored.h. */
#include "queryapi/restored.h"

#include "entity/rows.h"
#include "entity/stored.h"
#include "entity_proto.h"

struct base_status qry_restored_row(const struct qry_scope *scope, struct base_bytes key,
                                    struct base_bytes *value, struct base_arena *arena)
{
    struct txn_value row = { .found = true, .value = *value }; /* created 0 stays 0 */
    struct qry_stored stored;
    qry_entity *entity;
    if (!key.len || key.data[0] != QRY_ROWS_ENTITY)
        return BASE_STATUS_OK;
    BASE_TRY(qry_stored_decode(&row, &stored));
    BASE_TRY(qry_stored_entity(&stored, arena, &entity));
    qry_entity_move(entity, scope);
    *value = qry_stored_encode(stored.created, entity, arena);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status note(struct ch_env *env, struct txn_client *txn,
                                        const char *home, const char *group, const char *key,
                                        ch_time deadline)
{
    uint64_t random[4] = { ch_random(env), ch_random(env), ch_random(env), ch_random(env) }, at;
    struct txn_write write = { .key = { base_bytes_str(group), base_bytes_str(key) },
                               .value = base_bytes(random, 16) };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(random + 2, 16) };
    return txn_commit(txn, home, &commit, deadline, &at);
}

struct base_status qry_replacement_note(struct ch_env *env, struct txn_client *txn,
                                        const char *database, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_status status =
        note(env, txn, "upkeep", "U", base_arena_printf(&arena, "G%s", database), deadline);
    base_arena_free(&arena);
    return base_status_wrap(status, "note that %s is replaced", database);
}

struct base_status qry_restored_note(struct ch_env *env, struct txn_client *txn,
                                     const char *database, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_status status = note(env, txn, "builds", "B", database, deadline);
    for (const char *kind = "TD"; *kind && !base_failed(status); kind++)
        status = note(env, txn, "upkeep", "U", base_arena_printf(&arena, "%c%s", *kind, database),
                      deadline);
    base_arena_free(&arena);
    return base_status_wrap(status, "note the restored database %s", database);
}

/* Index definitions, settings and their version must appear together, because queryservers cache
 * them by that version. They must also follow the entities, or an index that was being built could
 * be completed without some of these. */
bool qry_is_definition(struct base_bytes key)
{
    return key.len && key.data[0] == QRY_ROWS_META;
}
