/* heat.c: see heat.h. People see a key as its path, after "NAMESPACE:" if it has one. */
#include "heat.h"

#include "chassis/heat.h"
#include "queryapi/key_text.h"

void qry_heat_count(struct qry_request *request, const qry_key *key, struct txn_key row, bool write)
{
    if (!ch_heat_count(request->server->env))
        return;
    struct base_arena *arena = request->arena;
    const char *space = request->scope.database.len
                            ? request->database
                            : base_arena_printf(arena, "%s(default)", request->database);
    const char *shown =
        base_bytes_show(arena, base_bytes_str(qry_key_to_text(arena, key)), CH_HEAT_TEXT_MAX);
    if (key->partition_id && key->partition_id->namespace_id.len)
        shown =
            base_arena_printf(arena, "%.*s:%s", BASE_FMT(key->partition_id->namespace_id), shown);
    ch_heat_keep(request->server->env, space, row.key, shown, write);
}
