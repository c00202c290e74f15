/* settings.c: see settings.h. A setting is stored in one commit, so an operation on it is done
 * when it is answered. No operation is stored. Its name says what was changed, and how it stands is
 * made from the settings as they are now. */
#include "settings.h"

#include "operations.h"

#include <inttypes.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"
#include "google/longrunning/operations.strata.h"

#include "base/codec.h"
#include "txlayer/listing.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define DATABASE(name) GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__##name
#define MODE(name) DATABASE(CONCURRENCY_MODE__##name)
#define ENABLEMENT(name) \
    GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__POINT_IN_TIME_RECOVERY_ENABLEMENT__##name
#define RECOVERY(name) ENABLEMENT(POINT_IN_TIME_RECOVERY_##name)
#define LIT(text) BASE_BYTES_LIT(text)

typedef Google__Longrunning__Operation operation;
typedef Google__Protobuf__FieldMask field_mask;

static const struct base_bytes of_database = { (const uint8_t *)"update-database", 15 };

/* ---- names ---- */

const char *qry_database_name(struct qry_request *request)
{
    return qry_database_resource(request->arena, request->database);
}

bool qry_cut(struct base_bytes text, struct base_bytes mark, bool last, struct base_bytes *before,
             struct base_bytes *rest)
{
    bool found = false;
    for (size_t i = 0; i + mark.len <= text.len && (last || !found); i++)
        if (base_bytes_starts_with(base_bytes(text.data + i, text.len - i), mark)) {
            found = true;
            *before = base_bytes(text.data, i);
            *rest = base_bytes(text.data + i + mark.len, text.len - i - mark.len);
        }
    return found;
}

struct base_bytes qry_unquoted(struct base_bytes name, struct base_arena *arena)
{
    if (name.len < 2 || name.data[0] != '`' || name.data[name.len - 1] != '`')
        return name;
    uint8_t *plain = base_arena_alloc(arena, name.len);
    size_t len = 0;
    for (size_t i = 1; i + 1 < name.len; i++) {
        i += name.data[i] == '\\' && i + 2 < name.len;
        plain[len++] = name.data[i];
    }
    return base_bytes(plain, len);
}

bool qry_names_database(ProtobufCBinaryData name)
{
    struct base_bytes before, rest;
    return qry_cut(ch_bytes_of(name), LIT("projects/"), false, &before, &rest) &&
           qry_cut(rest, LIT("/"), false, &before, &rest) &&
           base_bytes_starts_with(rest, LIT("databases/"));
}

struct base_status qry_kind_of(ProtobufCBinaryData name, struct base_bytes *kind)
{
    struct base_bytes database;
    if (qry_cut(ch_bytes_of(name), LIT("/collectionGroups/"), false, &database, kind))
        return BASE_STATUS_OK;
    return BAD("\"%.*s\" does not name a kind: projects/P/databases/D/collectionGroups/KIND",
               BASE_FMT(ch_bytes_of(name)));
}

/* ---- changing ---- */

struct base_status qry_settings_read(struct qry_request *request, const qry_settings **settings)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    *settings = (const qry_settings *)ch_proto_copy(&definitions->settings->base, request->arena);
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

/* Every queryserver holds the settings in memory. */
static struct base_status kept_check(const qry_settings *settings)
{
    qry_settings kept = *settings;
    kept.n_times_to_live = 0;
    if (ch_proto_size(&kept.base) <= QRY_KEPT_BYTES_MAX)
        return BASE_STATUS_OK;
    return BAD("The settings of a database and its fields cannot have more than %d KiB.",
               QRY_KEPT_BYTES_MAX >> 10);
}

/* Tries once: ABORTED when another request changes the settings meanwhile. */
static CH_WAITS struct base_status try_change(struct qry_request *request, qry_settings_fn *change,
                                              const void *wanted)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    qry_settings *changed =
        (qry_settings *)ch_proto_copy(&definitions->settings->base, request->arena);
    struct base_status status = change(changed, wanted, request->arena);
    if (!base_failed(status))
        status = kept_check(changed);
    if (!base_failed(status) && !ch_proto_equal(&changed->base, &definitions->settings->base))
        status = qry_settings_store(request, definitions, changed);
    qry_definitions_drop(definitions);
    return status;
}

struct base_status qry_settings_change(struct qry_request *request, qry_settings_fn *change,
                                       const void *wanted)
{
    struct base_status status;
    int tries = 0;
    do
        status = try_change(request, change, wanted);
    while (qry_try_again(request->server->env, &status, &tries));
    return status;
}

bool qry_update_means(const ProtobufCMessage *wanted, const field_mask *mask, const char *name,
                      struct base_arena *arena)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(wanted->descriptor, name);
    if (!mask || mask->n_paths == 0) {
        ProtobufCMessage *only = base_arena_alloc(arena, wanted->descriptor->sizeof_message);
        protobuf_c_message_init(wanted->descriptor, only);
        base_status_drop(ch_proto_set_path(only, wanted, base_bytes_str(name), arena));
        return ch_proto_size(only) > 0;
    }
    for (size_t i = 0; i < mask->n_paths; i++) {
        struct base_bytes first = ch_bytes_of(mask->paths[i]), rest;
        qry_cut(first, LIT("."), false, &first, &rest);
        if (base_bytes_eq_str(first, name) || base_bytes_eq_str(first, field->reserved2) ||
            base_bytes_eq_str(first, "*"))
            return true;
    }
    return false;
}

struct base_status qry_update_mask_check(const ProtobufCMessage *wanted, const field_mask *mask,
                                         struct base_arena *arena)
{
    ProtobufCMessage *scratch = ch_proto_copy(wanted, arena);
    for (size_t i = 0; mask && i < mask->n_paths; i++)
        if (!base_bytes_eq_str(ch_bytes_of(mask->paths[i]), "*"))
            BASE_TRY(ch_proto_set_path(scratch, wanted, ch_bytes_of(mask->paths[i]), arena));
    return BASE_STATUS_OK;
}

/* ---- operations ---- */

operation *qry_operation_done(struct qry_request *request, const char *id,
                              const ProtobufCMessage *metadata, const ProtobufCMessage *response)
{
    operation *out = CH_MESSAGE(request->arena, operation, google__longrunning__operation);
    out->name = ch_data_str(
        base_arena_printf(request->arena, "%s/operations/%s", qry_database_name(request), id));
    out->done = true;
    out->metadata = ch_any_of(request->arena, metadata);
    out->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE;
    out->response = ch_any_of(request->arena, response);
    return out;
}

/* ---- databases ---- */

Google__Protobuf__Duration *qry_seconds(struct base_arena *arena, int64_t count)
{
    Google__Protobuf__Duration *out =
        CH_MESSAGE(arena, Google__Protobuf__Duration, google__protobuf__duration);
    out->seconds = count;
    return out;
}

/* The fields of a Database that clients set. All but the first two are only given back. */
static const char *const settable[] = {
    "concurrency_mode",
    "point_in_time_recovery_enablement",
    "location_id",
    "type",
    "app_engine_integration_mode",
    "delete_protection_state",
    "cmek_config",
    "tags",
    "database_edition",
    "realtime_updates_mode",
    "firestore_data_access_mode",
    "mongodb_compatible_data_access_mode",
};
enum { SETTABLE = sizeof(settable) / sizeof(settable[0]) };

static struct base_status kept_read(const qry_settings *settings, struct base_arena *arena,
                                    ADMIN(Database) * *out)
{
    return ch_proto_decode(&google__firestore__admin__v1__database__descriptor,
                           ch_bytes_of(settings->kept), arena, (ProtobufCMessage **)out);
}

static const char *etag_of(const qry_settings *settings, struct base_arena *arena)
{
    return base_arena_printf(arena, "%016" PRIx64,
                             base_hash(settings->kept.len ? (const void *)settings->kept.data : "",
                                       settings->kept.len, settings->pessimistic != 0));
}

struct base_status qry_database_describe(struct qry_request *request, ADMIN(Database) * *reply)
{
    ADMIN(Database) * out;
    const qry_settings *settings;
    struct txn_history history;
    BASE_TRY(qry_settings_read(request, &settings));
    BASE_TRY(txn_history(request->server->txn, request->database, request->deadline, &history));
    BASE_TRY(kept_read(settings, request->arena, &out));
    out->name = ch_data_str(qry_database_name(request));
    out->etag = ch_data_str(etag_of(settings, request->arena));
    if (!out->type)
        out->type = DATABASE(DATABASE_TYPE__DATASTORE_MODE);
    if (!out->app_engine_integration_mode)
        out->app_engine_integration_mode = DATABASE(APP_ENGINE_INTEGRATION_MODE__DISABLED);
    if (!out->delete_protection_state)
        out->delete_protection_state =
            DATABASE(DELETE_PROTECTION_STATE__DELETE_PROTECTION_DISABLED);
    if (!out->database_edition)
        out->database_edition = DATABASE(DATABASE_EDITION__STANDARD);
    out->concurrency_mode = settings->pessimistic ? MODE(PESSIMISTIC) : MODE(OPTIMISTIC);
    out->point_in_time_recovery_enablement =
        history.extended ? RECOVERY(ENABLED) : RECOVERY(DISABLED);
    out->version_retention_period = qry_seconds(request->arena, (int64_t)history.retention_s);
    out->earliest_version_time = qry_time_of(request->arena, history.earliest);
    *reply = out;
    return BASE_STATUS_OK;
}

struct base_status qry_database_get(struct qry_request *request, void *message, void **reply)
{
    (void)message; /* its name is the request's scope */
    BASE_TRY(qry_database_ask(qry_database_of(request), QRY_DO_DESCRIBE, 0, NULL));
    return qry_database_describe(request, (ADMIN(Database) **)reply);
}

static CH_WAITS struct base_status database_operation(struct qry_request *request, void **reply)
{
    ADMIN(UpdateDatabaseMetadata) *metadata =
        CH_MESSAGE(request->arena, ADMIN(UpdateDatabaseMetadata),
                   google__firestore__admin__v1__update_database_metadata);
    void *database;
    BASE_TRY(qry_database_get(request, NULL, &database));
    *reply = qry_operation_done(request, base_bytes_cstr(request->arena, of_database),
                                &metadata->base, database);
    return BASE_STATUS_OK;
}

typedef ADMIN(ListDatabasesResponse) databases;

/* Adds one of the project's databases; `name`: the txlayer's. */
static CH_WAITS struct base_status add_database(struct qry_request *request, const char *name,
                                                databases *out)
{
    struct qry_request about = *request;
    void *database;
    about.database = name;
    about.scope.database = base_bytes_str(name + request->scope.project.len + 1);
    struct base_status status = qry_database_get(&about, NULL, &database);
    if (base_failed(status))
        return base_status_unless(status, BASE_NOT_FOUND);
    BASE_GROW(request->arena, out->databases, out->n_databases);
    out->databases[out->n_databases++] = database;
    return BASE_STATUS_OK;
}

/* The default database needs no creating, so it is there unless it was deleted. */
struct base_status qry_databases_list(struct qry_request *request, void *message, void **reply)
{
    struct base_arena *arena = request->arena;
    const char *project = base_arena_printf(arena, "%.*s/", BASE_FMT(request->scope.project));
    databases *out =
        CH_MESSAGE(arena, databases, google__firestore__admin__v1__list_databases_response);
    struct txn_listing found;
    if (((const ADMIN(ListDatabasesRequest) *)message)->show_deleted)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Deleted databases are not listed. Leave out show_deleted. The "
                                "audit log names them.");
    BASE_TRY(add_database(request, project, out));
    BASE_TRY(txn_databases_named(request->server->txn, project, SIZE_MAX, request->deadline, arena,
                                 &found));
    for (size_t i = 0; i < found.count; i++)
        if (found.names[i][strlen(project)])
            BASE_TRY(add_database(request, found.names[i], out));
    *reply = out;
    return BASE_STATUS_OK;
}

struct wanted_database {
    const ADMIN(Database) * database;
    bool meant[SETTABLE];
    bool strict; /* On a secured cluster, it cannot get a key or an API that it does not have. */
};

struct base_status qry_encryption_refused(const char *field)
{
    return base_status_make(BASE_UNIMPLEMENTED,
                            "Strata does not encrypt its files, so it takes no %s. Leave it out, "
                            "and run Strata on encrypted disks, as with LUKS.",
                            field);
}

static struct base_bytes key_of(const ADMIN(Database) * database)
{
    return database->cmek_config ? ch_bytes_of(database->cmek_config->kms_key_name)
                                 : BASE_BYTES_EMPTY;
}

/* An update may repeat what is stored, because tools send back what they have read. */
static struct base_status promises_check(const ADMIN(Database) * before,
                                         const ADMIN(Database) * after)
{
    if (key_of(after).len && !base_bytes_eq(key_of(after), key_of(before)))
        return qry_encryption_refused("cmek_config");
    if (after->mongodb_compatible_data_access_mode != before->mongodb_compatible_data_access_mode &&
        after->mongodb_compatible_data_access_mode ==
            DATABASE(DATA_ACCESS_MODE__DATA_ACCESS_MODE_ENABLED))
        return base_status_make(BASE_UNIMPLEMENTED,
                                "MongoDB's API is not served. Leave out "
                                "mongodb_compatible_data_access_mode, and use Datastore's API.");
    return BASE_STATUS_OK;
}

static struct base_status set_database(qry_settings *settings, const void *arg,
                                       struct base_arena *arena)
{
    const struct wanted_database *wanted = arg;
    struct base_bytes etag = ch_bytes_of(wanted->database->etag);
    ADMIN(Database) * kept;
    if (etag.len > 0 && !base_bytes_eq_str(etag, etag_of(settings, arena)))
        return base_status_make(BASE_ABORTED, "The database has changed since its etag was read.");
    BASE_TRY(kept_read(settings, arena, &kept));
    const ADMIN(Database) before = *kept;
    for (size_t i = 0; i < SETTABLE; i++)
        if (wanted->meant[i])
            BASE_TRY(ch_proto_set_path(&kept->base, &wanted->database->base,
                                       base_bytes_str(settable[i]), arena));
    if (wanted->strict)
        BASE_TRY(promises_check(&before, kept));
    if (!key_of(kept).len)
        kept->cmek_config = NULL;
    if (wanted->meant[0])
        settings->pessimistic = kept->concurrency_mode == MODE(PESSIMISTIC);
    settings->kept = ch_data_of(ch_proto_bytes(arena, &kept->base));
    return BASE_STATUS_OK;
}

struct base_status qry_settings_merge(struct base_bytes *row, const ADMIN(Database) * database,
                                      struct base_arena *arena)
{
    struct wanted_database wanted = { database };
    qry_settings *settings;
    for (size_t i = 0; i < SETTABLE; i++)
        wanted.meant[i] = qry_update_means(&database->base, NULL, settable[i], arena);
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__settings__descriptor, *row, arena,
                             (ProtobufCMessage **)&settings));
    BASE_TRY(set_database(settings, &wanted, arena));
    *row = ch_proto_bytes(arena, &settings->base);
    return kept_check(settings);
}

struct base_status qry_database_configure(struct qry_request *request,
                                          const ADMIN(Database) * database, const field_mask *mask)
{
    struct wanted_database wanted = { .database = database,
                                      .strict = request->server->client_keys };
    int mode = (int)database->concurrency_mode,
        recovery = (int)database->point_in_time_recovery_enablement;
    BASE_TRY(qry_update_mask_check(&database->base, mask, request->arena));
    for (size_t i = 0; i < SETTABLE; i++)
        wanted.meant[i] = qry_update_means(&database->base, mask, settable[i], request->arena);
    bool sets_mode = wanted.meant[0], sets_recovery = wanted.meant[1];
    if (sets_mode && mode == MODE(OPTIMISTIC_WITH_ENTITY_GROUPS))
        return base_status_make(BASE_UNIMPLEMENTED,
                                "The concurrency mode OPTIMISTIC_WITH_ENTITY_GROUPS is not served: "
                                "use OPTIMISTIC or PESSIMISTIC.");
    if (sets_mode && mode != MODE(PESSIMISTIC) && mode != MODE(OPTIMISTIC))
        return BAD("The concurrency mode %d is none of OPTIMISTIC and PESSIMISTIC.", mode);
    if (sets_recovery && recovery != RECOVERY(ENABLED) && recovery != RECOVERY(DISABLED))
        return BAD("The point-in-time recovery %d is none of POINT_IN_TIME_RECOVERY_ENABLED and "
                   "POINT_IN_TIME_RECOVERY_DISABLED.",
                   recovery);
    BASE_TRY(qry_settings_change(request, set_database, &wanted));
    if (!sets_recovery)
        return BASE_STATUS_OK;
    return txn_retention_set(request->server->txn, request->database,
                             recovery == RECOVERY(ENABLED) ? TXN_RETENTION_WEEK_S : 0,
                             request->deadline);
}

/* Whether an update turns off something that keeps data. */
static bool releases_data(const ADMIN(UpdateDatabaseRequest) * in, struct base_arena *arena)
{
    const ADMIN(Database) *wanted = in->database;
    return (wanted->point_in_time_recovery_enablement == RECOVERY(DISABLED) &&
            qry_update_means(&wanted->base, in->update_mask, "point_in_time_recovery_enablement",
                             arena)) ||
           (wanted->delete_protection_state !=
                DATABASE(DELETE_PROTECTION_STATE__DELETE_PROTECTION_ENABLED) &&
            qry_update_means(&wanted->base, in->update_mask, "delete_protection_state", arena));
}

struct base_status qry_database_update(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(UpdateDatabaseRequest) *in = message;
    if (!in->database)
        return BAD("The update names no database.");
    BASE_TRY(qry_database_ask(qry_database_of(request), QRY_DO_DESCRIBE, 0, NULL));
    request->frees = releases_data(in, request->arena);
    BASE_TRY(qry_database_configure(request, in->database, in->update_mask));
    return database_operation(request, reply);
}

/* ---- google.longrunning ---- */

static struct base_bytes id_of(ProtobufCBinaryData name)
{
    struct base_bytes before, id = BASE_BYTES_EMPTY;
    (void)qry_cut(ch_bytes_of(name), LIT("/operations/"), true, &before, &id);
    return id;
}

bool qry_is_settings_operation(ProtobufCBinaryData name)
{
    struct base_bytes id = id_of(name);
    return base_bytes_eq(id, of_database) || base_bytes_starts_with(id, LIT(QRY_FIELD_OPERATION));
}

struct base_status qry_settings_operation(struct qry_request *request, ProtobufCBinaryData name,
                                          void **reply)
{
    struct base_bytes id = id_of(name);
    if (base_bytes_eq(id, of_database))
        return database_operation(request, reply);
    return qry_field_operation(request, name, id, reply);
}
