/* databases.c: Datastore's databases (see console/data.h). */
#include "console/data.h"
#include "txlayer/generations.h"

/* False when the clustermasters do not answer: the data may be readable without them. */
static CH_WAITS bool lacks_queryservers(struct console_cell *cell, struct base_arena *arena)
{
    const struct ch_method *methods = strata__clustermgr__v1__cell__service.methods;
    Strata__Clustermgr__V1__ListTasksRequest request =
        STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    Strata__Clustermgr__V1__ListTasksReply *reply;

    request.job = ch_data_str("queryserver");
    struct base_status status = console_call_master(
        cell, &methods[STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS], &request, arena, &reply);
    return base_status_drop(status) == BASE_OK && reply->n_tasks == 0;
}

struct base_status console_list_databases(struct console_cell *cell,
                                          const CONSOLE_PB(ListDatabasesRequest) * request,
                                          struct base_arena *arena,
                                          CONSOLE_PB(ListDatabasesReply) * *reply)
{
    *reply = CONSOLE_NEW(arena, ListDatabasesReply, list_databases_reply);
    (*reply)->no_datastore = lacks_queryservers(cell, arena);
    if ((*reply)->no_datastore)
        return BASE_STATUS_OK;
    struct txn_client_options options = { cell->naming,
                                          base_arena_printf(arena, "/%s/txserver", cell->name) };
    struct txn_client *client = txn_client_new(cell->env, &options);
    const char **names;
    size_t count;
    struct base_status status =
        txn_databases(client, ch_in(cell->env, CONSOLE_MASTER_PATIENCE), arena, &names, &count);

    ch_time deadline = ch_in(cell->env, CONSOLE_MASTER_PATIENCE);

    (*reply)->databases = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        struct txn_generation generation = { 0 };

        if (!strchr(names[i], '/')) /* there, servers keep notes for each other */
            continue;
        if (!request->with_deleted)
            base_status_drop(txn_generation_get(client, names[i], 0, deadline, &generation));
        if (!generation.deleted)
            (*reply)->databases[(*reply)->n_databases++] = ch_data_str(names[i]);
    }
    txn_client_free(client);
    return status;
}
