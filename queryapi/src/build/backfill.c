/* backfill.c: see backfill.h. */
#include "backfill.h"

#include "base/backoff.h"
#include "build.h"
#include "chassis/version.h"

enum { LEVEL = 4, WAIT_MS_MIN = 5, WAIT_MS_MAX = 500 };

bool qry_users_are_indexed(const struct qry_server *server,
                           const struct qry_definitions *definitions)
{
    return ch_cell_level(server->env) >= LEVEL || (definitions && definitions->users);
}

/* ABORTED: the definitions have changed meanwhile. */
static CH_WAITS struct base_status store_building(struct qry_request *request)
{
    struct qry_index building = { .id = QRY_USERS_INDEX, .state = QRY_INDEX_BUILDING };
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    struct base_status status = BASE_STATUS_OK;
    if (!definitions->users || definitions->users->state == QRY_INDEX_FAILED)
        status = qry_definitions_store(request, definitions, &building, 1);
    qry_definitions_drop(definitions);
    return status;
}

struct base_status qry_users_begin(struct qry_request *request)
{
    struct base_status status;
    int tries = 0;
    BASE_TRY(ch_level_needed(request->server->env, LEVEL, "a filter on a user"));
    BASE_TRY(qry_builds_add(request));
    do
        status = store_building(request);
    while (qry_try_again(&status, &tries));
    BASE_TRY(status);
    BASE_TRY(qry_builds_add(request));
    return qry_builds_begin(request->server, request->database);
}

static CH_WAITS struct base_status wait_for_backfill(struct qry_request *request)
{
    struct ch_env *env = request->server->env;
    for (unsigned retries = 0;; retries++) {
        struct qry_definitions *definitions;
        struct base_status status = BASE_STATUS_OK;
        BASE_TRY(qry_catalog_reload(request, &definitions));
        const struct qry_index *users = definitions->users;
        bool building = users && users->state == QRY_INDEX_BUILDING;
        if (!users)
            status = base_status_make(BASE_ABORTED, "the database has been replaced");
        else if (users->state == QRY_INDEX_FAILED)
            status = base_status_make(BASE_FAILED_PRECONDITION,
                                      "the stored users cannot be indexed: %.*s. Change that "
                                      "entity, and query again.",
                                      BASE_FMT(users->failure));
        qry_definitions_drop(definitions);
        if (!building)
            return status;
        BASE_TRY(qry_builds_expect(request));
        ch_time wake = ch_in(env, base_backoff(WAIT_MS_MIN, WAIT_MS_MAX, retries) * CH_MS);
        enum ch_outcome outcome =
            ch_sleep_until(env, wake < request->deadline ? wake : request->deadline);
        if (outcome == CH_CANCELLED || wake >= request->deadline)
            return ch_outcome_status(outcome, "wait for the indexing of users, which goes on");
    }
}

struct base_status qry_users_need(struct qry_request *request, struct qry_read *read)
{
    struct qry_definitions *definitions;
    uint64_t version;
    BASE_TRY(qry_read_version(request, read, &version));
    BASE_TRY(qry_catalog_get(request, &definitions));
    if (definitions->version != version) {
        qry_definitions_drop(definitions);
        BASE_TRY(qry_catalog_reload(request, &definitions));
    }
    const struct qry_index *users = definitions->users;
    bool complete = users && users->state == QRY_INDEX_READY && users->since <= read->timestamp;
    qry_definitions_drop(definitions);
    if (complete)
        return BASE_STATUS_OK;
    if (read->at_given_time)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "Users were not indexed yet at this read_time. Query without one.");
    BASE_TRY(qry_users_begin(request));
    BASE_TRY(wait_for_backfill(request));
    if (read->in_transaction)
        return base_status_make(BASE_ABORTED, "Users were indexed for a query of this transaction; "
                                              "begin it again, and not at an earlier read_time.");
    read->timestamp = 0;
    return BASE_STATUS_OK;
}
