/* reset.c: deletes all entities, as tests want it between two runs. A database gets a new
 * generation that has only its definitions.
 *
 * A reset visits only the databases that have got rows since this server's last one. The txservers
 * name them, so it does not matter which server or command has written. */
#include "ledger/ledger.h"
#include "lifecycle.h"
#include "request/kind_walk.h"
#include "txlayer/listing.h"
#include "upkeep/upkeep.h"

static CH_WAITS struct base_status try_replace(struct qry_request *request)
{
    struct txn_commit commit;
    BASE_TRY(qry_upkeep_replaces(qry_database_of(request)));
    BASE_TRY(qry_definitions_rewrite(request, &commit));
    return txn_replace(request->server->txn, request->database, &(struct txn_replacement){ 0 },
                       &commit, request->deadline);
}

static CH_WAITS struct base_status empty(struct qry_request *request, bool *had_entities)
{
    struct qry_kind_walk walk = { .keys_only = true, .limit = 1 };
    struct qry_kind_page first;
    struct base_status status;
    int tries = 0;
    request->scope.own = true; /* statistics go too */
    do {
        BASE_TRY(qry_kind_page_read(&walk, qry_database_of(request), &first));
        walk.from = first.scanned.next;
    } while (first.scanned.count == 0 && first.scanned.more);
    if (first.scanned.count == 0)
        return BASE_STATUS_OK;
    *had_entities = true;
    do
        status = try_replace(request);
    while (qry_try_again(request->server->env, &status, &tries));
    BASE_TRY(status);
    return qry_ledger_outdate(request->server, request->database);
}

static CH_WAITS struct base_status empty_named(struct qry_server *server, const char *database,
                                               bool *had_entities)
{
    struct qry_round round;
    qry_round_open(&round, server, database);
    struct base_status status = empty(&round.request, had_entities);
    qry_round_close(&round);
    return base_status_wrap(status, "empty the database %s", database);
}

/* The mark advances only when all of its list is empty. So resets may fail, or overlap. */
static CH_WAITS struct base_status empty_changed(struct qry_server *server, bool *had_entities)
{
    struct base_arena arena = { 0 };
    struct base_bytes mark = base_bytes_dup(&arena, base_buf_bytes(&server->reset_mark));
    struct txn_listing changed;
    struct base_status status = txn_databases_changed(
        server->txn, &mark, ch_in(server->env, QRY_DEADLINE_S * CH_S), &arena, &changed);
    for (size_t i = 0; !base_failed(status) && i < changed.count; i++)
        if (strchr(changed.names[i], '/')) /* the others are the queryservers' own */
            status = empty_named(server, changed.names[i], had_entities);
    if (!base_failed(status))
        base_buf_set(&server->reset_mark, mark);
    base_arena_free(&arena);
    return status;
}

struct base_status qry_reset(struct qry_server *server, const char *only)
{
    bool had_entities = false;
    if (!server->config->allow_reset)
        return base_status_make(BASE_PERMISSION_DENIED,
                                "A reset would delete all entities. This server does not allow "
                                "it: start queryserver with --allow-reset=true, or the cell with "
                                "strata up --allow-reset.");
    if (only)
        return empty_named(server, only, &had_entities);
    BASE_TRY(empty_changed(server, &had_entities));
    /* A new generation is a change too. The next reset shall not pay for this one's. */
    return had_entities ? empty_changed(server, &had_entities) : BASE_STATUS_OK;
}
