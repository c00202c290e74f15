/* pass.c: see pass.h. A token names the task that has the transaction's reads ("queryserver/2").
 * Naming knows where that task is. */
#include "pass.h"

#include "leave.h"

typedef Google__Datastore__V1__RollbackRequest rollback_request;

#define OPTION(name) GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_##name

static const qry_read_options *read_options_of(const struct qry_method *method, const void *message)
{
    if (method->run == qry_lookup)
        return ((const qry_lookup_request *)message)->read_options;
    if (method->run == qry_run_query)
        return ((const qry_run_query_request *)message)->read_options;
    if (method->run == qry_run_aggregation_query)
        return ((const qry_aggregate_request *)message)->read_options;
    return NULL;
}

static bool begins_transaction(const struct qry_method *method, const void *message)
{
    const qry_read_options *options = read_options_of(method, message);
    return method->run == qry_begin_transaction ||
           (options && options->consistency_type_case == OPTION(NEW_TRANSACTION));
}

/* The transaction that a request is part of, or whose reads it inherits; or empty. */
static struct base_bytes token_of(const struct qry_method *method, const void *message)
{
    const qry_read_options *options = read_options_of(method, message);
    if (options && options->consistency_type_case == OPTION(TRANSACTION))
        return ch_bytes_of(options->transaction);
    if (method->run == qry_run_query)
        return qry_parent_of(message);
    if (method->run == qry_rollback)
        return ch_bytes_of(((const rollback_request *)message)->transaction);
    const qry_commit_request *commit = method->run == qry_commit ? message : NULL;
    return commit && commit->transaction_selector_case ==
                         GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_TRANSACTION
               ? ch_bytes_of(commit->transaction)
               : BASE_BYTES_EMPTY;
}

/* `target` is a name, an address, or NULL if there is no such server. */
static CH_WAITS struct base_status pass_to(const char *target, struct qry_request *request,
                                           const struct qry_method *method, const void *message,
                                           void **reply, bool *passed)
{
    struct qry_server *server = request->server;
    if (!target)
        return BASE_STATUS_OK;
    struct ch_client_options peers = { .resolver = ch_naming_resolver(server->naming),
                                       .no_retry = true };
    if (!server->peers)
        server->peers = ch_client_cache_new(server->env, &peers);
    struct ch_metadata mark = { QRY_PASSED, BASE_BYTES_LIT("1") };
    struct ch_call_options options = { .deadline = request->deadline,
                                       .no_retry = true,
                                       .forwards = true,
                                       .metadata = &mark,
                                       .metadata_count = 1 };
    struct base_status status =
        ch_client_call(ch_client_cache_get(server->peers, base_bytes_str(target)),
                       qry_method_of(method), message, &options, request->arena, reply);
    *passed = status.code != BASE_UNAVAILABLE;
    if (!*passed)
        base_status_free(&status);
    return status;
}

struct base_status qry_pass(struct qry_request *request, const struct qry_method *method,
                            const void *message, bool from_peer, void **reply, bool *passed)
{
    struct qry_server *server = request->server;
    struct base_arena *arena = request->arena;
    struct qry_process owner;
    struct base_bytes token = token_of(method, message);
    *passed = false;
    if (server->leaving && !from_peer && token.len == 0 && begins_transaction(method, message))
        return pass_to(qry_staying_peer(server, arena), request, method, message, reply, passed);
    if (!server->naming || !qry_transaction_elsewhere(&server->transactions, token, &owner))
        return BASE_STATUS_OK;
    if (owner.task != server->transactions.task) {
        if (from_peer)
            return BASE_STATUS_OK;
        const char *task =
            base_arena_printf(arena, "/%s/%s/%u", server->cell, server->job, owner.task);
        struct base_status status = pass_to(task, request, method, message, reply, passed);
        if (*passed)
            return status;
    }
    const char *address = qry_leaving_peer(server, owner, method->run != qry_rollback, arena);
    /* A process that is killed leaves its name behind, and its successor may have its port. */
    if (address && strcmp(address, ch_server_address(server->rpc)) == 0)
        return BASE_STATUS_OK;
    return pass_to(address, request, method, message, reply, passed);
}
