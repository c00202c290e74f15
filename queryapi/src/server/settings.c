/* settings.c: see settings.h. A setting is stored in one commit, so an operation on it is done
 * when it is answered. No operation is stored. Its name says what was changed, and how it stands is
 * made from the settings as they are now. */
#include "settings.h"

#include "operations.h"

#include <stdlib.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"
#include "google/longrunning/operations.strata.h"

#include "upkeep/upkeep.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define MODE(name) GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__CONCURRENCY_MODE__##name
#define ENABLEMENT(name) \
    GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__POINT_IN_TIME_RECOVERY_ENABLEMENT__##name
#define RECOVERY(name) ENABLEMENT(POINT_IN_TIME_RECOVERY_##name)
#define DELTA(name) \
    GOOGLE__FIRESTORE__ADMIN__V1__FIELD_OPERATION_METADATA__TTL_CONFIG_DELTA__CHANGE_TYPE__##name
#define LIT(text) BASE_BYTES_LIT(text)

typedef Google__Longrunning__Operation operation;
typedef Google__Protobuf__FieldMask field_mask;
typedef Strata__Queryapi__V1__Settings__TimeToLive time_to_live;

static const struct base_bytes of_database = { (const uint8_t *)"update-database", 15 },
                               of_field = { (const uint8_t *)"update-field-", 13 };

/* ---- names ---- */

static const char *database_name(struct qry_request *request)
{
    struct base_bytes id = request->scope.database;
    return base_arena_printf(request->arena, "projects/%.*s/databases/%.*s",
                             BASE_FMT(request->scope.project),
                             BASE_FMT(id.len > 0 ? id : LIT("(default)")));
}

/* Cuts `text` at the first (or last) `mark`. *rest is what follows it. */
static bool cut(struct base_bytes text, struct base_bytes mark, bool last,
                struct base_bytes *before, struct base_bytes *rest)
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

/* A name that has signs of its own in it comes in backticks. */
static struct base_bytes unquoted(struct base_bytes name, struct base_arena *arena)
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

struct field_of {
    struct base_bytes kind, property;
};

static bool is_name(struct base_bytes name)
{
    return name.len > 0 && name.len <= QRY_NAME_MAX && !base_bytes_starts_with(name, LIT("__")) &&
           !base_bytes_eq_str(name, "*");
}

static struct base_status parse_field(ProtobufCBinaryData name, struct base_arena *arena,
                                      struct field_of *out)
{
    struct base_bytes database, rest;
    if (!cut(ch_bytes_of(name), LIT("/collectionGroups/"), false, &database, &rest) ||
        !cut(rest, LIT("/fields/"), true, &out->kind, &out->property))
        return BAD("\"%.*s\" does not name a field: "
                   "projects/P/databases/D/collectionGroups/KIND/fields/PROPERTY",
                   BASE_FMT(ch_bytes_of(name)));
    out->property = unquoted(out->property, arena);
    if (!is_name(out->kind))
        return BAD("\"%.*s\" is no kind that has settings.", BASE_FMT(out->kind));
    if (!is_name(out->property))
        return BAD("\"%.*s\" is no property that has settings.", BASE_FMT(out->property));
    return BASE_STATUS_OK;
}

static const char *field_name(struct qry_request *request, const struct field_of *field)
{
    bool quoted = false;
    for (size_t i = 0; i < field->property.len; i++)
        quoted = quoted || strchr(" .`[]*/\\", field->property.data[i]);
    struct base_buf text = { 0 };
    for (size_t i = 0; i < field->property.len; i++) {
        if (field->property.data[i] == '`' || field->property.data[i] == '\\')
            base_buf_put_u8(&text, '\\');
        base_buf_put_u8(&text, field->property.data[i]);
    }
    const char *mark = quoted ? "`" : "";
    const char *name = base_arena_printf(request->arena, "%s/collectionGroups/%.*s/fields/%s%.*s%s",
                                         database_name(request), BASE_FMT(field->kind), mark,
                                         BASE_FMT(base_buf_bytes(&text)), mark);
    base_buf_free(&text);
    return name;
}

/* ---- changing ---- */

typedef struct base_status change_fn(qry_settings *settings, const void *wanted,
                                     struct base_arena *arena);

static CH_WAITS struct base_status read_settings(struct qry_request *request,
                                                 const qry_settings **settings)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    *settings = (const qry_settings *)ch_proto_copy(&definitions->settings->base, request->arena);
    qry_definitions_drop(definitions);
    return BASE_STATUS_OK;
}

/* Tries once: ABORTED when another request changes the settings meanwhile. */
static CH_WAITS struct base_status try_change(struct qry_request *request, change_fn *change,
                                              const void *wanted, const qry_settings **settings)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    qry_settings *changed =
        (qry_settings *)ch_proto_copy(&definitions->settings->base, request->arena);
    struct base_status status = change(changed, wanted, request->arena);
    if (!base_failed(status))
        status = qry_settings_store(request, definitions, changed);
    qry_definitions_drop(definitions);
    *settings = changed;
    return status;
}

static CH_WAITS struct base_status change_settings(struct qry_request *request, change_fn *change,
                                                   const void *wanted,
                                                   const qry_settings **settings)
{
    struct base_status status;
    int tries = 0;
    do
        status = try_change(request, change, wanted, settings);
    while (qry_try_again(&status, &tries));
    return status;
}

/* A field that an update can change, in both spellings. */
struct changeable {
    const char *name, *json;
    bool meant;
};

/* Marks the fields that a mask asks for. Without a mask, the caller's marks stay: the fields that
 * are set. Any other path is refused by name. */
static struct base_status read_mask(const field_mask *mask, struct changeable *fields, size_t count,
                                    const char *of, struct base_arena *arena)
{
    size_t paths = mask ? mask->n_paths : 0;
    const char *names = "";
    bool any = paths > 0;
    for (size_t k = 0; k < count; k++) {
        names = base_arena_printf(arena, "%s%s%s", names, k ? " or " : "", fields[k].name);
        any = any || fields[k].meant;
        fields[k].meant = fields[k].meant && !paths;
    }
    for (size_t i = 0; i < paths; i++) {
        struct base_bytes path = ch_bytes_of(mask->paths[i]), field, rest;
        size_t k = 0;
        if (!cut(path, LIT("."), false, &field, &rest))
            field = path;
        while (k < count && !base_bytes_eq_str(field, fields[k].name) &&
               !base_bytes_eq_str(field, fields[k].json))
            k++;
        if (k == count)
            return base_status_make(BASE_UNIMPLEMENTED,
                                    "\"%.*s\" of a %s cannot be changed here, only %s.",
                                    BASE_FMT(path), of, names);
        fields[k].meant = true;
    }
    return any ? BASE_STATUS_OK : BAD("The update changes nothing: %s is not set.", names);
}

/* ---- operations ---- */

static operation *done(struct qry_request *request, const char *id,
                       const ProtobufCMessage *metadata, const ProtobufCMessage *response)
{
    operation *out = CH_MESSAGE(request->arena, operation, google__longrunning__operation);
    out->name = ch_data_str(
        base_arena_printf(request->arena, "%s/operations/%s", database_name(request), id));
    out->done = true;
    out->metadata = ch_any_of(request->arena, metadata);
    out->result_case = GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE;
    out->response = ch_any_of(request->arena, response);
    return out;
}

/* ---- databases ---- */

static Google__Protobuf__Duration *seconds(struct base_arena *arena, int64_t count)
{
    Google__Protobuf__Duration *out =
        CH_MESSAGE(arena, Google__Protobuf__Duration, google__protobuf__duration);
    out->seconds = count;
    return out;
}

struct base_status qry_database_get(struct qry_request *request, void *message, void **reply)
{
    ADMIN(Database) *out =
        CH_MESSAGE(request->arena, ADMIN(Database), google__firestore__admin__v1__database);
    const qry_settings *settings;
    struct txn_history history;
    (void)message; /* its name is the request's scope */
    BASE_TRY(read_settings(request, &settings));
    BASE_TRY(txn_history(request->server->txn, request->database, request->deadline, &history));
    out->name = ch_data_str(database_name(request));
    out->type = GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__DATABASE_TYPE__DATASTORE_MODE;
    out->concurrency_mode = settings->pessimistic ? MODE(PESSIMISTIC) : MODE(OPTIMISTIC);
    out->point_in_time_recovery_enablement =
        history.extended ? RECOVERY(ENABLED) : RECOVERY(DISABLED);
    out->version_retention_period = seconds(request->arena, (int64_t)history.retention_s);
    out->earliest_version_time = qry_time_of(request->arena, history.earliest);
    *reply = out;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status database_operation(struct qry_request *request, void **reply)
{
    ADMIN(UpdateDatabaseMetadata) *metadata =
        CH_MESSAGE(request->arena, ADMIN(UpdateDatabaseMetadata),
                   google__firestore__admin__v1__update_database_metadata);
    void *database;
    BASE_TRY(qry_database_get(request, NULL, &database));
    *reply = done(request, base_bytes_cstr(request->arena, of_database), &metadata->base, database);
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
    BASE_TRY(qry_database_get(&about, NULL, &database));
    BASE_GROW(request->arena, out->databases, out->n_databases);
    out->databases[out->n_databases++] = database;
    return BASE_STATUS_OK;
}

/* The default database needs no creating, so it is always there. */
struct base_status qry_databases_list(struct qry_request *request, void *message, void **reply)
{
    struct base_arena *arena = request->arena;
    const char *project = base_arena_printf(arena, "%.*s/", BASE_FMT(request->scope.project));
    databases *out =
        CH_MESSAGE(arena, databases, google__firestore__admin__v1__list_databases_response);
    const char **names;
    size_t count;
    (void)message; /* its parent is the request's scope */
    BASE_TRY(add_database(request, project, out));
    BASE_TRY(txn_databases(request->server->txn, request->deadline, arena, &names, &count));
    for (size_t i = 0; i < count; i++)
        if (strncmp(names[i], project, strlen(project)) == 0 && names[i][strlen(project)])
            BASE_TRY(add_database(request, names[i], out));
    *reply = out;
    return BASE_STATUS_OK;
}

static struct base_status set_mode(qry_settings *settings, const void *wanted,
                                   struct base_arena *arena)
{
    (void)arena;
    settings->pessimistic = *(const bool *)wanted;
    return BASE_STATUS_OK;
}

struct base_status qry_database_update(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(UpdateDatabaseRequest) *in = message;
    const qry_settings *settings;
    int mode =
        in->database ? (int)in->database->concurrency_mode : MODE(CONCURRENCY_MODE_UNSPECIFIED);
    bool pessimistic = mode == MODE(PESSIMISTIC);
    int recovery = in->database ? (int)in->database->point_in_time_recovery_enablement : 0;
    struct changeable fields[] = {
        { "concurrency_mode", "concurrencyMode", mode != 0 },
        { "point_in_time_recovery_enablement", "pointInTimeRecoveryEnablement", recovery != 0 },
    };
    BASE_TRY(read_mask(in->update_mask, fields, 2, "database", request->arena));
    bool sets_mode = fields[0].meant, sets_recovery = fields[1].meant;
    if (sets_mode && mode == MODE(OPTIMISTIC_WITH_ENTITY_GROUPS))
        return base_status_make(BASE_UNIMPLEMENTED,
                                "The concurrency mode OPTIMISTIC_WITH_ENTITY_GROUPS is not served: "
                                "use OPTIMISTIC or PESSIMISTIC.");
    if (sets_mode && !pessimistic && mode != MODE(OPTIMISTIC))
        return BAD("The concurrency mode %d is none of OPTIMISTIC and PESSIMISTIC.", mode);
    if (sets_recovery && recovery != RECOVERY(ENABLED) && recovery != RECOVERY(DISABLED))
        return BAD("The point-in-time recovery %d is none of POINT_IN_TIME_RECOVERY_ENABLED and "
                   "POINT_IN_TIME_RECOVERY_DISABLED.",
                   recovery);
    if (sets_recovery)
        BASE_TRY(txn_retention_set(request->server->txn, request->database,
                                   recovery == RECOVERY(ENABLED) ? TXN_RETENTION_WEEK_S : 0,
                                   request->deadline));
    if (sets_mode)
        BASE_TRY(change_settings(request, set_mode, &pessimistic, &settings));
    return database_operation(request, reply);
}

/* ---- fields ---- */

static bool is_of(const time_to_live *policy, const struct field_of *field)
{
    return base_bytes_eq(ch_bytes_of(policy->kind), field->kind) &&
           base_bytes_eq(ch_bytes_of(policy->property), field->property);
}

static const time_to_live *find(const qry_settings *settings, const struct field_of *field)
{
    for (size_t i = 0; i < settings->n_times_to_live; i++)
        if (is_of(settings->times_to_live[i], field))
            return settings->times_to_live[i];
    return NULL;
}

static ADMIN(Field) * field_message(struct qry_request *request, const struct field_of *field,
                                    const time_to_live *policy)
{
    struct base_arena *arena = request->arena;
    ADMIN(Field) *out = CH_MESSAGE(arena, ADMIN(Field), google__firestore__admin__v1__field);
    out->name = ch_data_str(field_name(request, field));
    if (!policy)
        return out;
    out->ttl_config =
        CH_MESSAGE(arena, ADMIN(Field__TtlConfig), google__firestore__admin__v1__field__ttl_config);
    out->ttl_config->state = GOOGLE__FIRESTORE__ADMIN__V1__FIELD__TTL_CONFIG__STATE__ACTIVE;
    if (policy->offset_s > 0)
        out->ttl_config->expiration_offset = seconds(arena, policy->offset_s);
    return out;
}

static void put_hex(struct base_buf *out, struct base_bytes bytes)
{
    for (size_t i = 0; i < bytes.len; i++)
        base_buf_printf(out, "%02x", bytes.data[i]);
}

static operation *field_operation(struct qry_request *request, const struct field_of *field,
                                  const qry_settings *settings)
{
    struct base_arena *arena = request->arena;
    const time_to_live *policy = find(settings, field);
    ADMIN(FieldOperationMetadata) *metadata =
        CH_MESSAGE(arena, ADMIN(FieldOperationMetadata),
                   google__firestore__admin__v1__field_operation_metadata);
    struct base_buf id = { 0 };
    metadata->field = ch_data_str(field_name(request, field));
    metadata->state = GOOGLE__FIRESTORE__ADMIN__V1__OPERATION_STATE__SUCCESSFUL;
    metadata->ttl_config_delta =
        CH_MESSAGE(arena, ADMIN(FieldOperationMetadata__TtlConfigDelta),
                   google__firestore__admin__v1__field_operation_metadata__ttl_config_delta);
    metadata->ttl_config_delta->change_type = policy ? DELTA(ADD) : DELTA(REMOVE);
    if (policy && policy->offset_s > 0)
        metadata->ttl_config_delta->expiration_offset = seconds(arena, policy->offset_s);
    base_buf_put_bytes(&id, of_field);
    put_hex(&id, field->kind);
    base_buf_put_u8(&id, '-');
    put_hex(&id, field->property);
    operation *out = done(request, base_bytes_cstr(arena, base_buf_bytes(&id)), &metadata->base,
                          &field_message(request, field, policy)->base);
    base_buf_free(&id);
    return out;
}

struct base_status qry_field_get(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(GetFieldRequest) *in = message;
    struct field_of field;
    const qry_settings *settings;
    BASE_TRY(parse_field(in->name, request->arena, &field));
    BASE_TRY(read_settings(request, &settings));
    *reply = field_message(request, &field, find(settings, &field));
    return BASE_STATUS_OK;
}

struct wanted_field {
    struct field_of field;
    bool expires;
    int64_t offset_s;
};

/* Sets a kind's time to live, or takes it away. They stay sorted by kind. */
static struct base_status set_time_to_live(qry_settings *settings, const void *arg,
                                           struct base_arena *arena)
{
    const struct wanted_field *wanted = arg;
    time_to_live **old = settings->times_to_live,
                 **new = BASE_NEW_ARRAY(arena, time_to_live *, settings->n_times_to_live + 2);
    size_t count = 0, i = 0;
    for (; i < settings->n_times_to_live &&
           base_bytes_cmp(ch_bytes_of(old[i]->kind), wanted->field.kind) < 0;
         i++)
        new[count++] = old[i];
    bool has = i < settings->n_times_to_live &&
               base_bytes_eq(ch_bytes_of(old[i]->kind), wanted->field.kind);
    if (has && !is_of(old[i], &wanted->field)) {
        if (!wanted->expires)
            return BASE_STATUS_OK; /* it never had one */
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "Entities of kind \"%.*s\" expire by their property \"%.*s\" "
                                "already. Only one property of a kind can have a time to live: "
                                "remove that one first.",
                                BASE_FMT(wanted->field.kind),
                                BASE_FMT(ch_bytes_of(old[i]->property)));
    }
    if (wanted->expires) {
        time_to_live *policy =
            CH_MESSAGE(arena, time_to_live, strata__queryapi__v1__settings__time_to_live);
        policy->kind = ch_data_of(wanted->field.kind);
        policy->property = ch_data_of(wanted->field.property);
        policy->offset_s = wanted->offset_s;
        new[count++] = policy;
    }
    for (i += has; i < settings->n_times_to_live; i++)
        new[count++] = old[i];
    if (count > QRY_TIMES_TO_LIVE_MAX)
        return BAD("A database cannot have more than %d times to live.", QRY_TIMES_TO_LIVE_MAX);
    settings->times_to_live = new;
    settings->n_times_to_live = count;
    return BASE_STATUS_OK;
}

struct base_status qry_field_update(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(UpdateFieldRequest) *in = message;
    const ADMIN(Field__TtlConfig) *config = in->field ? in->field->ttl_config : NULL;
    struct wanted_field wanted = { .expires = config };
    const qry_settings *settings;
    if (!in->field)
        return BAD("The update names no field.");
    BASE_TRY(parse_field(in->field->name, request->arena, &wanted.field));
    struct changeable ttl = { "ttl_config", "ttlConfig", config };
    BASE_TRY(read_mask(in->update_mask, &ttl, 1, "field", request->arena));
    if (config && config->expiration_offset) {
        const Google__Protobuf__Duration *offset = config->expiration_offset;
        if (offset->seconds < 0 || offset->seconds > INT32_MAX || offset->nanos != 0)
            return BAD("An expiration_offset is between 0 and %d whole seconds.", INT32_MAX);
        wanted.offset_s = offset->seconds;
    }
    if (wanted.expires)
        BASE_TRY(qry_upkeep_expires(request));
    BASE_TRY(change_settings(request, set_time_to_live, &wanted, &settings));
    *reply = field_operation(request, &wanted.field, settings);
    return BASE_STATUS_OK;
}

/* Which fields a filter asks for. The other kind of settings that the public service has for
 * fields, own indexes, is never there. */
static struct base_status check_filter(struct base_bytes filter, bool *times_to_live)
{
    struct base_bytes before, rest;
    *times_to_live = filter.len == 0 || cut(filter, LIT("ttlConfig:*"), false, &before, &rest) ||
                     cut(filter, LIT("ttl_config:*"), false, &before, &rest);
    if (*times_to_live || base_bytes_starts_with(filter, LIT("indexConfig")))
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNIMPLEMENTED,
                            "The filter \"%.*s\" is not served: use ttlConfig:*", BASE_FMT(filter));
}

/* A page token is the kind of the last field before the page. */
struct base_status qry_fields_list(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(ListFieldsRequest) *in = message;
    ADMIN(ListFieldsResponse) *out = CH_MESSAGE(request->arena, ADMIN(ListFieldsResponse),
                                                google__firestore__admin__v1__list_fields_response);
    struct base_bytes database, kind, after = ch_bytes_of(in->page_token);
    const qry_settings *settings;
    bool wanted;
    if (!cut(ch_bytes_of(in->parent), LIT("/collectionGroups/"), false, &database, &kind))
        return BAD("\"%.*s\" does not name a kind: projects/P/databases/D/collectionGroups/KIND",
                   BASE_FMT(ch_bytes_of(in->parent)));
    bool all = base_bytes_eq_str(kind, "-") || base_bytes_eq_str(kind, "__default__");
    BASE_TRY(check_filter(ch_bytes_of(in->filter), &wanted));
    BASE_TRY(read_settings(request, &settings));
    size_t most = in->page_size > 0 ? (size_t)in->page_size : SIZE_MAX;
    out->fields = BASE_NEW_ARRAY(request->arena, ADMIN(Field) *, settings->n_times_to_live + 1);
    for (size_t i = 0; wanted && i < settings->n_times_to_live; i++) {
        const time_to_live *policy = settings->times_to_live[i];
        struct field_of field = { ch_bytes_of(policy->kind), ch_bytes_of(policy->property) };
        if (base_bytes_cmp(field.kind, after) <= 0 || (!all && !base_bytes_eq(field.kind, kind)))
            continue;
        if (out->n_fields == most) {
            out->next_page_token = ch_data_of(after);
            break;
        }
        out->fields[out->n_fields++] = field_message(request, &field, policy);
        after = field.kind;
    }
    *reply = out;
    return BASE_STATUS_OK;
}

/* ---- google.longrunning ---- */

static struct base_bytes id_of(ProtobufCBinaryData name)
{
    struct base_bytes before, id = BASE_BYTES_EMPTY;
    (void)cut(ch_bytes_of(name), LIT("/operations/"), true, &before, &id);
    return id;
}

bool qry_is_settings_operation(ProtobufCBinaryData name)
{
    struct base_bytes id = id_of(name);
    return base_bytes_eq(id, of_database) || base_bytes_starts_with(id, of_field);
}

static bool take_hex(struct base_bytes text, struct base_arena *arena, struct base_bytes *out)
{
    uint8_t *bytes = base_arena_alloc(arena, text.len / 2 + 1);
    for (size_t i = 0; i < text.len / 2; i++) {
        char digits[3] = { (char)text.data[2 * i], (char)text.data[2 * i + 1], 0 }, *end;
        bytes[i] = (uint8_t)strtoul(digits, &end, 16);
        if (*end)
            return false;
    }
    *out = base_bytes(bytes, text.len / 2);
    return text.len % 2 == 0 && text.len > 0;
}

struct base_status qry_settings_operation(struct qry_request *request, ProtobufCBinaryData name,
                                          void **reply)
{
    struct base_bytes id = id_of(name), kind, property;
    struct field_of field;
    const qry_settings *settings;
    if (base_bytes_eq(id, of_database))
        return database_operation(request, reply);
    id = base_bytes(id.data + of_field.len, id.len - of_field.len);
    if (!cut(id, LIT("-"), false, &kind, &property) ||
        !take_hex(kind, request->arena, &field.kind) ||
        !take_hex(property, request->arena, &field.property))
        return base_status_make(BASE_NOT_FOUND, "There is no operation %.*s.",
                                BASE_FMT(ch_bytes_of(name)));
    BASE_TRY(read_settings(request, &settings));
    *reply = field_operation(request, &field, settings);
    return BASE_STATUS_OK;
}
