/* lifecycle.c: CreateDatabase and DeleteDatabase. See lifecycle.h. */
#include "lifecycle.h"

#include <sys/param.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"

#include "chassis/log.h"
#include "ledger/ledger.h"
#include "request/databases.h"
#include "settings.h"
#include "txlayer/listing.h"
#include "upkeep/upkeep.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define DATABASE(name) GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__##name

static const char creation[] = "create-database", deletion[] = "delete-database";

static qry_operation *operation_of(struct qry_request *request, const char *id,
                                   const ADMIN(Database) * database)
{
    static const ADMIN(CreateDatabaseMetadata) created =
        GOOGLE__FIRESTORE__ADMIN__V1__CREATE_DATABASE_METADATA__INIT;
    static const ADMIN(DeleteDatabaseMetadata) deleted =
        GOOGLE__FIRESTORE__ADMIN__V1__DELETE_DATABASE_METADATA__INIT;
    return qry_operation_done(request, id, id == creation ? &created.base : &deleted.base,
                              &database->base);
}

struct base_status qry_lifecycle_operation(struct qry_request *request, const char *id,
                                           qry_operation **out)
{
    ADMIN(Database) * database;
    *out = NULL;
    id = strcmp(id, creation) == 0 ? creation : strcmp(id, deletion) == 0 ? deletion : NULL;
    if (!id)
        return BASE_STATUS_OK;
    BASE_TRY(qry_database_describe(request, &database));
    *out = operation_of(request, id, database);
    return BASE_STATUS_OK;
}

/* ---- creating ---- */

/* Of two requests at once, the etag lets only one store its settings. */
struct base_status qry_database_create(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(CreateDatabaseRequest) *in = message;
    ADMIN(Database) wanted = DATABASE(INIT), *database;
    if (in->database_id.len == 0)
        return BAD("The request has no database_id. That of the default database is (default).");
    if (in->database)
        wanted = *in->database;
    if (!wanted.type)
        wanted.type = DATABASE(DATABASE_TYPE__DATASTORE_MODE);
    BASE_TRY(qry_database_describe(request, &database));
    BASE_TRY(qry_database_ask(qry_database_of(request), QRY_DO_CREATE, 0, NULL));
    wanted.etag = database->etag;
    struct base_status status = qry_database_configure(request, &wanted, NULL);
    if (status.code == BASE_ABORTED) {
        base_status_free(&status);
        return base_status_make(BASE_ALREADY_EXISTS, "The database %s exists already.",
                                qry_database_name(request));
    }
    BASE_TRY(status);
    return qry_lifecycle_operation(request, creation, (qry_operation **)reply);
}

/* ---- deleting ---- */

/* A mistyped name must not seem to be deleted. */
static CH_WAITS struct base_status use_check(struct qry_request *request)
{
    struct txn_listing found;
    if (request->scope.database.len == 0)
        return BASE_STATUS_OK;
    struct base_status status = qry_database_ask(qry_database_of(request), QRY_DO_CREATE, 0, NULL);
    if (base_failed(status))
        return base_status_unless(status, BASE_ALREADY_EXISTS);
    BASE_TRY(txn_databases_named(request->server->txn, request->database, 1, request->deadline,
                                 request->arena, &found));
    for (size_t i = 0; i < found.count; i++)
        if (strcmp(found.names[i], request->database) == 0)
            return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND, "There is no database %s.", qry_database_name(request));
}

/* ABORTED: the settings that allowed it have changed. */
static CH_WAITS struct base_status try_delete(struct qry_request *request, struct base_bytes etag,
                                              ADMIN(Database) * *database)
{
    struct qry_state state;
    BASE_TRY(qry_database_ask(qry_database_of(request), QRY_DO_DELETE, 0, &state));
    BASE_TRY(qry_database_describe(request, database));
    if (etag.len > 0 && !base_bytes_eq(etag, ch_bytes_of((*database)->etag)))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "The database has changed since its etag was read.");
    BASE_TRY(qry_upkeep_replaces(qry_database_of(request)));
    return txn_replace(request->server->txn, request->database,
                       &(struct txn_replacement){ .deleted = true }, &state.commit,
                       request->deadline);
}

struct base_status qry_database_delete(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(DeleteDatabaseRequest) *in = message;
    struct ch_env *env = request->server->env;
    ADMIN(Database) *database = NULL;
    struct base_status status;
    int tries = 0;
    if (!base_bytes_eq_str(ch_bytes_of(in->name), qry_database_name(request)))
        return BAD("\"%.*s\" does not name a database: projects/P/databases/D",
                   BASE_FMT(ch_bytes_of(in->name)));
    request->deadline = MIN(request->deadline, ch_in(env, QRY_DEADLINE_S * CH_S));
    BASE_TRY(use_check(request));
    do
        status = try_delete(request, ch_bytes_of(in->etag), &database);
    while (qry_try_again(env, &status, &tries));
    BASE_TRY(status);
    database->delete_time = qry_time_of(request->arena, (uint64_t)ch_wall_us(env));
    *reply = operation_of(request, deletion, database);

    status = qry_database_dismiss(request);
    if (!base_failed(status))
        status = qry_ledger_outdate(request->server, request->database);
    if (base_failed(status))
        ch_warn(env, "the deleted database %s still counts for its project's limits: %s",
                request->database, base_status_text(&status));
    base_status_free(&status);
    return BASE_STATUS_OK;
}
