/* describe.c: which calls are recorded, and what a record says of a request.
 *
 * A method that nobody has classified is recorded. A field that nobody has listed is not, so a new
 * secret or a user's value cannot reach the log. */
#include <inttypes.h>
#include <string.h>

#include "audit_int.h"
#include "chassis/certificate.h"
#include "chassis/effect.h"
#include "chassis/rights.h"
#include "proto/proto_slot.h"

enum { NAME_MAX_BYTES = 160, RESOURCE_MAX = 300, DETAILS_MAX = 500, DEPTH_MAX = 6 };

/* ---- methods ---- */

/* The first that fits counts. A path with a last "/" stands for a whole service. */
static const struct {
    const char *path;
    enum ch_audit_rule rule;
} rules[] = {
    { "/strata.clustermgr.v1.Roster/Join", CH_AUDIT_ANYBODY },
    { "/strata.clustermgr.v1.Roster/Enroll", CH_AUDIT_ANYBODY },
    { "/strata.clustermgr.v1.Roster/Renew", CH_AUDIT_ANYBODY },
    { "/strata.clustermgr.v1.Versions/PutProgram", CH_AUDIT_NEVER }, /* InstallVersion follows */
    { "/strata.clustermgr.v1.Agent/Drain", CH_AUDIT_NEVER }, /* its handler records by itself */
    { "/google.datastore.v1.Datastore/Commit", CH_AUDIT_EDITS },
    /* Data. */
    { "/google.datastore.v1.Datastore/", CH_AUDIT_NEVER },
    { "/google.bigtable.v2.Bigtable/", CH_AUDIT_NEVER },
    { "/strata.txlayer.v1.TxLayer/", CH_AUDIT_NEVER }, /* Commit's handler records by itself */
    { "/strata.tablet.v1.Tabletserver/", CH_AUDIT_NEVER },
    { "/strata.blockstore.v1.BlockMaster/", CH_AUDIT_NEVER },
    { "/strata.blockstore.v1.BlockServer/", CH_AUDIT_NEVER },
    /* Routine. */
    { "/strata.tablet.v1.Tabletmaster/Wake", CH_AUDIT_NEVER },
    { "/strata.consensus.v1.Consensus/Deliver", CH_AUDIT_NEVER },
    { "/strata.clustermgr.v1.Cell/Report", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Audit/Append", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Meter/", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Metrics/TakeSample", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Names/OpenSession", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Names/KeepAlive", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Names/CloseSession", CH_AUDIT_NEVER },
    { "/strata.chassis.v1.Names/Release", CH_AUDIT_NEVER },
};

enum ch_audit_rule ch_audit_rule_of(const struct ch_method *method)
{
    if (ch_method_effect(method->path) != CH_CHANGES)
        return CH_AUDIT_NEVER;
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        size_t len = strlen(rules[i].path);

        if (strncmp(method->path, rules[i].path, len) == 0 &&
            (!method->path[len] || method->path[len - 1] == '/'))
            return rules[i].rule;
    }
    return CH_AUDIT_PEOPLE;
}

/* "/strata.clustermgr.v1.Cell/SubmitJob" is "Cell.SubmitJob". */
static const char *action_of(const struct ch_method *method, struct base_arena *arena)
{
    const char *dot = strrchr(method->path, '.'), *service = dot ? dot + 1 : method->path + 1;

    return base_arena_printf(arena, "%.*s.%s", (int)strcspn(service, "/"), service, method->name);
}

/* ---- fields ---- */

/* The first text among these is the resource. */
static const char resources[] = " name parent resource path project_id job table group version ";
static const char scalars[] =
    " name parent resource path project_id job table group version database_id namespace_id"
    " table_id instance_id cluster_id app_profile_id authorized_view_id logical_view_id backup_id"
    " materialized_view_id backup source_table source_backup kind kinds collection_ids id index"
    " machine host server family"
    " shard mode signal tasks paths drop lose_data dry_run delete_all_data_from_table"
    " arguments ";
static const char messages[] =
    " spec table column_families modifications create update instance cluster app_profile"
    " authorized_view logical_view backup database field index update_mask entity_filter insert"
    " materialized_view upsert delete key partition_id path ";

struct description {
    struct base_arena *arena;
    const char *resource;
    struct base_buf details;
    enum base_code outcome;
};

static bool is_listed(const char *list, const char *name)
{
    size_t len = strlen(name);

    for (const char *at = list; (at = strstr(at, name)); at++)
        if (at[-1] == ' ' && at[len] == ' ')
            return true;
    return false;
}

static void detail_add(struct description *d, const char *name, const char *value)
{
    if (d->details.len <= DETAILS_MAX)
        base_buf_printf(&d->details, "%s%s%s%s", d->details.len ? " " : "", name, value ? "=" : "",
                        value ? value : "");
}

/* NULL: such a value is never shown. */
static const char *scalar_text(const ProtobufCFieldDescriptor *field, const void *slot,
                               struct base_arena *arena)
{
    const ProtobufCEnumValue *value;

    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return field->reserved_flags & CH_FIELD_STRING
                   ? base_bytes_show(arena, ch_bytes_of(*(const ProtobufCBinaryData *)slot),
                                     RESOURCE_MAX)
                   : NULL;
    case PROTOBUF_C_TYPE_BOOL:
        return *(const protobuf_c_boolean *)slot ? "true" : NULL;
    case PROTOBUF_C_TYPE_ENUM:
        value = protobuf_c_enum_descriptor_get_value(field->descriptor, *(const int *)slot);
        return value ? value->name : "?";
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
        return base_arena_printf(arena, "%" PRId32, *(const int32_t *)slot);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return base_arena_printf(arena, "%" PRIu64, *(const uint64_t *)slot);
    default:
        return NULL;
    }
}

static void scalars_add(struct description *d, const ProtobufCMessage *message,
                        const ProtobufCFieldDescriptor *field)
{
    bool text = field->type == PROTOBUF_C_TYPE_BYTES;
    size_t count = ch__slot_count(message, field);

    if (count == 0 && !text && field->label != PROTOBUF_C_LABEL_REPEATED &&
        !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) { /* 0 is a task's index, or a mode */
        const char *zero = scalar_text(field, ch__slot_at(message, field->offset), d->arena);

        if (zero)
            detail_add(d, field->name, zero);
    }
    for (size_t i = 0; i < count && i < DETAILS_MAX; i++) {
        const char *value = scalar_text(field, ch__slot_get(message, field, i), d->arena);

        if (value && text && !d->resource && is_listed(resources, field->name))
            d->resource = strcmp(field->name, "project_id") == 0
                              ? base_arena_printf(d->arena, "projects/%s", value)
                              : value;
        else if (value)
            detail_add(d, field->name, value);
    }
}

/* Scalars come first, so that the names of the request itself are never cut off. */
static void message_add(struct description *d, const ProtobufCMessage *message, int depth)
{
    const ProtobufCFieldDescriptor *fields = message->descriptor->fields,
                                   *end = fields + message->descriptor->n_fields;

    for (const ProtobufCFieldDescriptor *field = fields; field < end; field++)
        if (field->type != PROTOBUF_C_TYPE_MESSAGE && is_listed(scalars, field->name))
            scalars_add(d, message, field);
    for (const ProtobufCFieldDescriptor *field = fields; depth > 1 && field < end; field++) {
        if (field->type != PROTOBUF_C_TYPE_MESSAGE || !is_listed(messages, field->name))
            continue;
        for (size_t i = 0; i < ch__slot_count(message, field) && i < DETAILS_MAX; i++) {
            const ProtobufCMessage *inner =
                *(ProtobufCMessage *const *)ch__slot_get(message, field, i);
            const ProtobufCFieldDescriptor *key = inner->descriptor->fields;

            if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
                detail_add(d, field->name, NULL);
            if (field->reserved_flags & CH_FIELD_MAP)
                detail_add(d, field->name,
                           scalar_text(key, ch__slot_at(inner, key->offset), d->arena));
            else if (d->details.len <= DETAILS_MAX)
                message_add(d, inner, depth - 1);
        }
    }
}

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessage *message,
                                                   const char *name)
{
    return message ? protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name)
                   : NULL;
}

/* The slot of a singular field that is set, or NULL. */
static const void *slot_named(const ProtobufCMessage *message, const char *name, ProtobufCType type)
{
    const ProtobufCFieldDescriptor *field = field_named(message, name);

    return field && field->type == type && ch__slot_count(message, field) == 1
               ? ch__slot_get(message, field, 0)
               : NULL;
}

static struct base_bytes bytes_named(const ProtobufCMessage *message, const char *name)
{
    const ProtobufCBinaryData *data = slot_named(message, name, PROTOBUF_C_TYPE_BYTES);

    return data ? ch_bytes_of(*data) : BASE_BYTES_EMPTY;
}

/* ---- requests that need more ---- */

/* Whether a name is below /CELL/FOLDER. */
static bool is_in(const char *path, const char *folder)
{
    const char *rest = path && *path == '/' ? strchr(path + 1, '/') : NULL;

    return rest && strncmp(rest + 1, folder, strlen(folder)) == 0;
}

/* Most of the cluster's settings are names. Their values stay out, except these public ones. */
static void name_value_add(struct description *d, struct base_bytes value)
{
    struct ch_key key;

    if (is_in(d->resource, "joins/") || is_in(d->resource, "settings/quotas/") ||
        is_in(d->resource, "settings/level") || is_in(d->resource, "settings/version") ||
        is_in(d->resource, "settings/scaling"))
        detail_add(d, "value", base_bytes_show(d->arena, value, NAME_MAX_BYTES));
    if (is_in(d->resource, "keys/") &&
        base_status_drop(ch_key_decode(value, d->arena, &key)) == BASE_OK) {
        detail_add(d, "account",
                   base_bytes_show(d->arena, base_bytes_str(key.account), NAME_MAX_BYTES));
        detail_add(d, "role", ch_role_name(key.role));
    }
}

/* Of a query such as "log%2Dlevel=debug", only the setting's name. */
static void setting_add(struct description *d, struct base_bytes query)
{
    char *name = base_bytes_cstr(d->arena, query);

    name[strcspn(name, "=")] = '\0';
    for (char *at = name; (at = strstr(at, "%2D"));) {
        *at++ = '-';
        memmove(at, at + 2, strlen(at + 2) + 1);
    }
    detail_add(d, base_bytes_show(d->arena, base_bytes_str(name), NAME_MAX_BYTES), NULL);
}

/* Whoever joins or is enrolled is named only by a certificate. */
static void newcomer_add(struct description *d, const struct ch_audit_call *call)
{
    ProtobufCMessage *const *issued =
        slot_named(call->reply, "credentials", PROTOBUF_C_TYPE_MESSAGE);
    struct ch_certificate_facts facts;
    struct base_bytes pem = bytes_named(issued ? *issued : call->request, "certificate");

    if (pem.len && base_status_drop(ch_certificate_read(pem, &facts)) == BASE_OK)
        d->resource = base_arena_printf(
            d->arena, "%s:%s", ch_identity_kind_name(facts.identity.kind), facts.identity.name);
}

static bool is_conflict(const ProtobufCMessage *reply, size_t i)
{
    const ProtobufCFieldDescriptor *results = field_named(reply, "mutation_results");

    return results && i < ch__slot_count(reply, results) &&
           slot_named(*(ProtobufCMessage *const *)ch__slot_get(reply, results, i),
                      "conflict_detected", PROTOBUF_C_TYPE_BOOL);
}

/* A Datastore commit skips each mutation whose condition fails, and still answers OK. */
static void mutations_add(struct description *d, const struct ch_audit_call *call)
{
    const ProtobufCFieldDescriptor *field = field_named(call->request, "mutations");
    size_t count = ch__slot_count(call->request, field), conflicts = 0;

    for (size_t i = 0; i < count; i++)
        conflicts += is_conflict(call->reply, i);
    if (conflicts) /* not a number, which would make similar records differ for the rate limit */
        detail_add(d, "conflicts", conflicts == count ? "all" : "some");
    if (conflicts && conflicts == count)
        d->outcome = BASE_ABORTED;
    for (size_t i = 0; !call->bulk && i < count && d->details.len <= DETAILS_MAX; i++) {
        if (is_conflict(call->reply, i))
            detail_add(d, "skipped", NULL);
        message_add(d, *(ProtobufCMessage *const *)ch__slot_get(call->request, field, i),
                    DEPTH_MAX - 1);
    }
}

/* A page refuses a change by the HTTP status in its reply. */
static void page_outcome_take(struct description *d, const ProtobufCMessage *reply)
{
    const uint32_t *code = slot_named(reply, "code", PROTOBUF_C_TYPE_UINT32);

    if (code && *code >= 400)
        d->outcome = *code == 404 ? BASE_NOT_FOUND : BASE_INVALID_ARGUMENT;
}

/* False: the request changes nothing that lasts. */
static bool request_add(struct description *d, const struct ch_audit_call *call)
{
    const char *path = call->method->path;
    enum ch_audit_rule rule = ch_audit_rule_of(call->method);

    message_add(d, call->request, call->bulk ? 1 : DEPTH_MAX);
    if (rule == CH_AUDIT_EDITS)
        mutations_add(d, call);
    if (rule == CH_AUDIT_ANYBODY)
        newcomer_add(d, call);
    if (strcmp(path, "/strata.chassis.v1.Pages/Post") == 0) {
        setting_add(d, bytes_named(call->request, "query"));
        page_outcome_take(d, call->reply);
    }
    if (strncmp(path, "/strata.chassis.v1.Names/", strlen("/strata.chassis.v1.Names/")) != 0)
        return rule != CH_AUDIT_EDITS || ch_role_needed(call->method, call->request) != CH_READER;
    if (bytes_named(call->request, "value").len > 0)
        name_value_add(d, bytes_named(call->request, "value"));
    return !is_in(d->resource, "locks/txlayer/held/"); /* by which an export keeps its snapshot */
}

/* ---- the record ---- */

/* The text is ASCII but for the mark of a cut, which must stay whole. */
static ProtobufCBinaryData cut(struct base_arena *arena, struct base_bytes text, size_t max)
{
    if (text.len <= max)
        return ch_data_of(base_bytes_dup(arena, text));
    while (max > 0 && text.data[max - 1] >= 0x80)
        max--;
    return ch_data_str(base_arena_printf(arena, "%.*s…", (int)max, text.data));
}

ProtobufCBinaryData ch__audit_text(struct base_arena *arena, const char *text, size_t max)
{
    return cut(arena, base_bytes_str(base_bytes_show(arena, base_bytes_str(text ? text : ""), max)),
               max);
}

ch__audit_record *ch__audit_describe(const struct ch_audit_call *call, enum base_code outcome,
                                     struct base_arena *arena)
{
    ch__audit_record *record =
        CH_MESSAGE(arena, Strata__Chassis__V1__AuditRecord, strata__chassis__v1__audit_record);
    struct description d = { .arena = arena, .outcome = outcome };
    bool changes = !call->method || !call->request || request_add(&d, call);
    bool local = call->peer && strncmp(call->peer, "unix:", strlen("unix:")) == 0;

    if (call->note)
        detail_add(&d, call->note, NULL);
    if (call->operation &&
        *call->operation) /* last, so that it cannot pass for the server's text */
        detail_add(&d, "operation",
                   base_bytes_show(arena, base_bytes_str(call->operation), NAME_MAX_BYTES));
    record->kind = call->client ? CH__AUDIT_KIND(PROJECT) : CH__AUDIT_KIND(CLUSTER);
    record->who = ch__audit_text(arena, call->who ? call->who : "anonymous", NAME_MAX_BYTES);
    record->key_id = ch__audit_text(arena, call->key_id, NAME_MAX_BYTES);
    record->project = ch__audit_text(arena, call->project, NAME_MAX_BYTES);
    record->from = ch__audit_text(arena, local ? "local" : call->peer, NAME_MAX_BYTES);
    record->via = ch__audit_text(arena, call->via, 16);
    record->action = ch__audit_text(
        arena, call->method ? action_of(call->method, arena) : call->action, NAME_MAX_BYTES);
    record->resource = d.resource ? cut(arena, base_bytes_str(d.resource), RESOURCE_MAX)
                                  : ch__audit_text(arena, call->resource, RESOURCE_MAX);
    record->details = cut(arena, base_buf_bytes(&d.details), DETAILS_MAX);
    record->outcome = ch_data_str(base_code_name(d.outcome));
    base_buf_free(&d.details);
    return changes ? record : NULL;
}
