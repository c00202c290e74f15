/* reset.c: deletes all entities, as tests want it between two runs. A database gets a new
 * generation that has only its definitions. Below feature level 4, or while a zone is away, its
 * entities are deleted page by page instead. */
#include "chassis/version.h"
#include "entity/rows.h"
#include "ledger/ledger.h"
#include "lifecycle.h"
#include "upkeep/bulk.h"
#include "upkeep/upkeep.h"

static CH_WAITS struct base_status delete_by_pages(struct qry_request *request)
{
    struct qry_run run = { { request->server->env, request->server->txn } };
    return qry_run_end(&run, qry_bulk_delete(&(struct qry_bulk){ request, &run }));
}

static CH_WAITS struct base_status try_replace(struct qry_request *request)
{
    struct txn_commit commit;
    BASE_TRY(qry_upkeep_replaces(qry_database_of(request)));
    BASE_TRY(qry_definitions_rewrite(request, &commit));
    return txn_replace(request->server->txn, request->database, &(struct txn_replacement){ 0 },
                       &commit, request->deadline);
}

static CH_WAITS struct base_status empty(struct qry_request *request)
{
    struct base_bytes first;
    struct base_status status;
    int tries = 0;
    request->scope.own = true; /* statistics go too */
    BASE_TRY(qry_first_row(request, 0, QRY_ROWS_ENTITY, BASE_BYTES_EMPTY, &first));
    if (first.len == 0)
        return BASE_STATUS_OK;
    if (ch_cell_level(request->server->env) < 4)
        return delete_by_pages(request);
    do
        status = try_replace(request);
    while (qry_try_again(&status, &tries));
    if (!base_failed(status))
        return qry_ledger_outdate(request->server, request->database);
    if (status.inner) /* the commit may still happen */
        return status;
    base_status_free(&status);
    return delete_by_pages(request);
}

struct base_status qry_reset(struct qry_server *server, const char *only)
{
    struct base_arena arena = { 0 };
    const char **names = &only;
    size_t count = 1;
    if (!server->config->allow_reset)
        return base_status_make(BASE_PERMISSION_DENIED,
                                "A reset would delete all entities. This server does not allow "
                                "it: start queryserver with --allow-reset=true, or the cell with "
                                "strata up --allow-reset.");
    struct base_status status =
        only ? BASE_STATUS_OK
             : txn_databases(server->txn, ch_in(server->env, QRY_DEADLINE_S * CH_S), &arena, &names,
                             &count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        struct qry_round round;
        if (!strchr(names[i], '/')) /* the queryservers' own */
            continue;
        qry_round_open(&round, server, names[i]);
        status = base_status_wrap(empty(&round.request), "empty the database %s", names[i]);
        qry_round_close(&round);
    }
    base_arena_free(&arena);
    return status;
}
