/* records.c: long work on databases, from the records of queryapi/operations.h (see
 * console/operations.h). */
#include <sys/param.h>

#include "console/operations.h"

enum { LIMIT_DEFAULT = 200, CANCEL_S = 15 };

static struct qry_cluster cluster_open(struct console_cell *cell, struct base_arena *arena)
{
    struct txn_client_options options = { cell->naming,
                                          base_arena_printf(arena, "/%s/txserver", cell->name),
                                          .generations = true };

    return (struct qry_cluster){ cell->env, txn_client_new(cell->env, &options), cell->naming,
                                 cell->name };
}

struct base_status console_records_read(struct console_cell *cell, const char *id, size_t most,
                                        ch_time timeout, struct base_arena *arena,
                                        qry_record ***records, size_t *count)
{
    struct qry_cluster cluster = cluster_open(cell, arena);
    struct base_status status =
        qry_operations_list(cluster, id, most, ch_in(cell->env, timeout), arena, records, count);

    txn_client_free(cluster.txn);
    return base_status_wrap(status, "read the operations");
}

static CH_WAITS bool lacks_txservers(struct console_cell *cell, struct base_arena *arena)
{
    struct console_census census;

    if (base_status_drop(console_census_take(cell, arena, &census)) != BASE_OK)
        return false;
    for (size_t i = 0; i < census.tasks->n_tasks; i++)
        if (base_bytes_eq_str(ch_bytes_of(census.tasks->tasks[i]->job), "txserver"))
            return false;
    return true;
}

struct base_status console_list_operations(struct console_cell *cell,
                                           const CONSOLE_PB(ListOperationsRequest) * request,
                                           struct base_arena *arena,
                                           CONSOLE_PB(OperationList) * *reply)
{
    CONSOLE_PB(OperationList) *list = *reply = CONSOLE_NEW(arena, OperationList, operation_list);
    size_t limit = request->limit ? MIN(request->limit, CONSOLE_OPERATIONS_MAX) : LIMIT_DEFAULT;

    list->now_us = ch_wall_us(cell->env);
    if (lacks_txservers(cell, arena)) {
        list->incomplete = ch_data_str("a cluster without txservers keeps no records");
        return BASE_STATUS_OK;
    }
    struct base_status status = console_records_read(cell, NULL, limit + 1, CONSOLE_MASTER_PATIENCE,
                                                     arena, &list->operations, &list->n_operations);

    list->more = list->n_operations > limit;
    list->n_operations = MIN(list->n_operations, limit);
    if (status.code == BASE_PERMISSION_DENIED)
        list->incomplete = ch_data_str("only an administrator who may read data sees the records");
    return base_status_unless(status, BASE_PERMISSION_DENIED);
}

struct base_status console_operation_get(struct console_cell *cell, const char *id,
                                         struct base_arena *arena, qry_record **record)
{
    qry_record **found;
    size_t count;

    BASE_TRY(console_records_read(cell, id, 1, CONSOLE_MASTER_PATIENCE, arena, &found, &count));
    if (!count)
        return base_status_make(BASE_NOT_FOUND,
                                "there is no operation \"%s\"; strata operations lists them",
                                base_bytes_show(arena, base_bytes_str(id), 100));
    *record = found[0];
    return BASE_STATUS_OK;
}

/* A cancelled operation is cancelled again, because the first try may have failed halfway. */
struct base_status console_cancel_operation(struct console_cell *cell,
                                            const CONSOLE_PB(OperationName) * request,
                                            struct base_arena *arena, qry_record **reply)
{
    const char *id = base_bytes_cstr(arena, ch_bytes_of(request->id));

    BASE_TRY(console_operation_get(cell, id, arena, reply));
    if ((*reply)->state == QRY_RECORD(SUCCEEDED) || (*reply)->state == QRY_RECORD(FAILED))
        return base_status_make(BASE_FAILED_PRECONDITION, "%s has ended already", id);
    struct qry_cluster cluster = cluster_open(cell, arena);

    txn_client_label(cluster.txn, base_arena_printf(arena, "cancel-%s", id));
    struct base_status status =
        qry_operations_cancel(cluster, *reply, ch_in(cell->env, CANCEL_S * CH_S));

    txn_client_free(cluster.txn);
    BASE_TRY(base_status_wrap(status, "%s may still write, so cancel it again", id));
    return console_operation_get(cell, id, arena, reply);
}
