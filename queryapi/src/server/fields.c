/* fields.c: the settings of a kind's properties, which are a time to live and an index_config. See
 * settings.h. */
#include "settings.h"

#include <stdlib.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "base/codec.h"
#include "base/hex.h"
#include "upkeep/upkeep.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define DELTA(name) \
    GOOGLE__FIRESTORE__ADMIN__V1__FIELD_OPERATION_METADATA__TTL_CONFIG_DELTA__CHANGE_TYPE__##name
#define LIT(text) BASE_BYTES_LIT(text)

typedef Google__Longrunning__Operation operation;
typedef Strata__Queryapi__V1__Settings__TimeToLive time_to_live;
typedef Strata__Queryapi__V1__Settings__FieldIndexes field_indexes;

/* ---- names ---- */

struct field_of {
    struct base_bytes kind, property;
};

static bool is_name(struct base_bytes name)
{
    return name.len > 0 && name.len <= QRY_NAME_MAX && !base_bytes_starts_with(name, LIT("__"));
}

/* All properties of a kind are "*", and those of all kinds are "__default__" and "*". */
static bool is_wildcard(const struct field_of *field)
{
    return base_bytes_eq_str(field->property, "*");
}

static struct base_status parse_field(ProtobufCBinaryData name, struct base_arena *arena,
                                      struct field_of *out)
{
    struct base_bytes database, rest;
    if (!qry_cut(ch_bytes_of(name), LIT("/collectionGroups/"), false, &database, &rest) ||
        !qry_cut(rest, LIT("/fields/"), true, &out->kind, &out->property))
        return BAD("\"%.*s\" does not name a field: "
                   "projects/P/databases/D/collectionGroups/KIND/fields/PROPERTY",
                   BASE_FMT(ch_bytes_of(name)));
    out->property = qry_unquoted(out->property, arena);
    bool is_default = is_wildcard(out) && base_bytes_eq_str(out->kind, "__default__");
    if (!is_default && (!is_name(out->kind) || base_bytes_eq_str(out->kind, "*")))
        return BAD("\"%.*s\" is no kind that has settings.", BASE_FMT(out->kind));
    if (!is_name(out->property))
        return BAD("\"%.*s\" is no property that has settings.", BASE_FMT(out->property));
    return BASE_STATUS_OK;
}

static const char *field_name(struct qry_request *request, const struct field_of *field)
{
    bool quoted = false;
    for (size_t i = 0; i < field->property.len && !is_wildcard(field); i++)
        quoted = quoted || strchr(" .`[]*/\\", field->property.data[i]);
    struct base_buf text = { 0 };
    for (size_t i = 0; i < field->property.len; i++) {
        if (field->property.data[i] == '`' || field->property.data[i] == '\\')
            base_buf_put_u8(&text, '\\');
        base_buf_put_u8(&text, field->property.data[i]);
    }
    const char *mark = quoted ? "`" : "";
    const char *name = base_arena_printf(request->arena, "%s/collectionGroups/%.*s/fields/%s%.*s%s",
                                         qry_database_name(request), BASE_FMT(field->kind), mark,
                                         BASE_FMT(base_buf_bytes(&text)), mark);
    base_buf_free(&text);
    return name;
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

/* The place of a field's index_config in the settings. Past the last one: it has none. */
static size_t indexes_find(const qry_settings *settings, const struct field_of *field)
{
    size_t i = 0;
    while (i < settings->n_field_indexes &&
           !(base_bytes_eq(ch_bytes_of(settings->field_indexes[i]->kind), field->kind) &&
             base_bytes_eq(ch_bytes_of(settings->field_indexes[i]->property), field->property)))
        i++;
    return i;
}

static ADMIN(Field__IndexConfig) * index_config_of(struct qry_request *request,
                                                   const struct field_of *field,
                                                   const qry_settings *settings)
{
    size_t at = indexes_find(settings, field);
    bool own = at < settings->n_field_indexes;
    ADMIN(Field__IndexConfig) * out;
    if (!own || base_status_drop(
                    ch_proto_decode(&google__firestore__admin__v1__field__index_config__descriptor,
                                    ch_bytes_of(settings->field_indexes[at]->config),
                                    request->arena, (ProtobufCMessage **)&out)) != BASE_OK)
        out = CH_MESSAGE(request->arena, ADMIN(Field__IndexConfig),
                         google__firestore__admin__v1__field__index_config);
    out->uses_ancestor_config = !own;
    out->ancestor_field = ch_data_str(base_arena_printf(
        request->arena, "%s/collectionGroups/__default__/fields/*", qry_database_name(request)));
    for (size_t i = 0; i < out->n_indexes; i++)
        out->indexes[i]->state = GOOGLE__FIRESTORE__ADMIN__V1__INDEX__STATE__READY;
    return out;
}

static ADMIN(Field) * field_message(struct qry_request *request, const struct field_of *field,
                                    const qry_settings *settings)
{
    struct base_arena *arena = request->arena;
    const time_to_live *policy = find(settings, field);
    ADMIN(Field) *out = CH_MESSAGE(arena, ADMIN(Field), google__firestore__admin__v1__field);
    out->name = ch_data_str(field_name(request, field));
    out->index_config = index_config_of(request, field, settings);
    if (!policy)
        return out;
    out->ttl_config =
        CH_MESSAGE(arena, ADMIN(Field__TtlConfig), google__firestore__admin__v1__field__ttl_config);
    out->ttl_config->state = GOOGLE__FIRESTORE__ADMIN__V1__FIELD__TTL_CONFIG__STATE__ACTIVE;
    if (policy->offset_s > 0)
        out->ttl_config->expiration_offset = qry_seconds(arena, policy->offset_s);
    return out;
}

static operation *field_operation(struct qry_request *request, const struct field_of *field,
                                  const qry_settings *settings)
{
    struct base_arena *arena = request->arena;
    const time_to_live *policy = find(settings, field);
    ADMIN(FieldOperationMetadata) *metadata =
        CH_MESSAGE(arena, ADMIN(FieldOperationMetadata),
                   google__firestore__admin__v1__field_operation_metadata);
    metadata->field = ch_data_str(field_name(request, field));
    metadata->state = GOOGLE__FIRESTORE__ADMIN__V1__OPERATION_STATE__SUCCESSFUL;
    metadata->ttl_config_delta =
        CH_MESSAGE(arena, ADMIN(FieldOperationMetadata__TtlConfigDelta),
                   google__firestore__admin__v1__field_operation_metadata__ttl_config_delta);
    metadata->ttl_config_delta->change_type = policy ? DELTA(ADD) : DELTA(REMOVE);
    if (policy && policy->offset_s > 0)
        metadata->ttl_config_delta->expiration_offset = qry_seconds(arena, policy->offset_s);
    const char *id =
        base_arena_printf(arena, QRY_FIELD_OPERATION "%s-%s", base_hex_of(arena, field->kind),
                          base_hex_of(arena, field->property));
    return qry_operation_done(request, id, &metadata->base,
                              &field_message(request, field, settings)->base);
}

struct base_status qry_field_get(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(GetFieldRequest) *in = message;
    struct field_of field;
    const qry_settings *settings;
    BASE_TRY(parse_field(in->name, request->arena, &field));
    BASE_TRY(qry_settings_read(request, &settings));
    *reply = field_message(request, &field, settings);
    return BASE_STATUS_OK;
}

struct wanted_field {
    struct field_of field;
    bool sets_ttl, expires, sets_indexes;
    int64_t offset_s;
    const ADMIN(Field__IndexConfig) * indexes; /* NULL: none of its own */
};

/* Sets a kind's time to live, or takes it away. They stay sorted by kind. */
static struct base_status set_time_to_live(qry_settings *settings,
                                           const struct wanted_field *wanted,
                                           struct base_arena *arena)
{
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

static void set_indexes(qry_settings *settings, const struct wanted_field *wanted,
                        struct base_arena *arena)
{
    size_t at = indexes_find(settings, &wanted->field), count = 0;
    field_indexes **all = BASE_NEW_ARRAY(arena, field_indexes *, settings->n_field_indexes + 1);
    for (size_t i = 0; i < settings->n_field_indexes; i++)
        if (i != at)
            all[count++] = settings->field_indexes[i];
    if (wanted->indexes) {
        field_indexes *added = all[count++] =
            CH_MESSAGE(arena, field_indexes, strata__queryapi__v1__settings__field_indexes);
        added->kind = ch_data_of(wanted->field.kind);
        added->property = ch_data_of(wanted->field.property);
        added->config = ch_data_of(ch_proto_bytes(arena, &wanted->indexes->base));
    }
    settings->field_indexes = all;
    settings->n_field_indexes = count;
}

static struct base_status set_field(qry_settings *settings, const void *arg,
                                    struct base_arena *arena)
{
    const struct wanted_field *wanted = arg;
    if (wanted->sets_indexes)
        set_indexes(settings, wanted, arena);
    if (settings->n_field_indexes > QRY_INDEXES_MAX)
        return BAD("A database cannot have more than %d fields with an index_config.",
                   QRY_INDEXES_MAX);
    return wanted->sets_ttl ? set_time_to_live(settings, wanted, arena) : BASE_STATUS_OK;
}

struct base_status qry_field_update(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(UpdateFieldRequest) *in = message;
    struct wanted_field wanted = { 0 };
    const qry_settings *settings;
    if (!in->field)
        return BAD("The update names no field.");
    BASE_TRY(parse_field(in->field->name, request->arena, &wanted.field));
    BASE_TRY(qry_update_mask_check(&in->field->base, in->update_mask, request->arena));
    wanted.sets_ttl =
        qry_update_means(&in->field->base, in->update_mask, "ttl_config", request->arena);
    wanted.sets_indexes =
        qry_update_means(&in->field->base, in->update_mask, "index_config", request->arena);
    if (in->field->index_config && !in->field->index_config->uses_ancestor_config)
        wanted.indexes = in->field->index_config;
    for (size_t i = 0; wanted.sets_indexes && wanted.indexes && i < wanted.indexes->n_indexes; i++)
        BASE_TRY(qry_index_options_check(wanted.indexes->indexes[i]));
    const ADMIN(Field__TtlConfig) *config = wanted.sets_ttl ? in->field->ttl_config : NULL;
    wanted.expires = config;
    if (config && is_wildcard(&wanted.field))
        return BAD("\"*\" cannot have a time to live: name one property.");
    if (config && config->expiration_offset) {
        const Google__Protobuf__Duration *offset = config->expiration_offset;
        if (offset->seconds < 0 || offset->seconds > INT32_MAX || offset->nanos != 0)
            return BAD("An expiration_offset is between 0 and %d whole seconds.", INT32_MAX);
        wanted.offset_s = offset->seconds;
    }
    request->frees = wanted.sets_ttl; /* a removal too, because a kind has only one policy */
    if (wanted.expires)
        BASE_TRY(qry_upkeep_expires(request));
    BASE_TRY(qry_settings_change(request, set_field, &wanted));
    BASE_TRY(qry_settings_read(request, &settings));
    *reply = field_operation(request, &wanted.field, settings);
    return BASE_STATUS_OK;
}

static int by_name(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of((*(ADMIN(Field) *const *)a)->name),
                          ch_bytes_of((*(ADMIN(Field) *const *)b)->name));
}

/* A page token is the name of the last field before the page. */
struct base_status qry_fields_list(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(ListFieldsRequest) *in = message;
    ADMIN(ListFieldsResponse) *out = CH_MESSAGE(request->arena, ADMIN(ListFieldsResponse),
                                                google__firestore__admin__v1__list_fields_response);
    struct base_bytes kind;
    const qry_settings *settings;
    const struct ch_list_filter filter = { .text = ch_bytes_of(in->filter),
                                           .type =
                                               &google__firestore__admin__v1__field__descriptor };
    BASE_TRY(qry_kind_of(in->parent, &kind));
    bool all = base_bytes_eq_str(kind, "-") || base_bytes_eq_str(kind, "__default__");
    BASE_TRY(ch_list_filter_check(&filter));
    BASE_TRY(qry_settings_read(request, &settings));
    size_t expiring = settings->n_times_to_live, count = expiring + settings->n_field_indexes;
    out->fields = BASE_NEW_ARRAY(request->arena, ADMIN(Field) *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const time_to_live *policy = i < expiring ? settings->times_to_live[i] : NULL;
        const field_indexes *own = policy ? NULL : settings->field_indexes[i - expiring];
        struct field_of field = { ch_bytes_of(policy ? policy->kind : own->kind),
                                  ch_bytes_of(policy ? policy->property : own->property) };
        if ((!all && !base_bytes_eq(field.kind, kind)) || (own && find(settings, &field)))
            continue;
        ADMIN(Field) *shown = field_message(request, &field, settings);
        if (base_bytes_cmp(ch_bytes_of(shown->name), ch_bytes_of(in->page_token)) > 0 &&
            ch_list_filter_matches(&filter, &shown->base))
            out->fields[out->n_fields++] = shown;
    }
    qsort(out->fields, out->n_fields, sizeof(*out->fields), by_name);
    if (in->page_size > 0 && out->n_fields > (size_t)in->page_size) {
        out->n_fields = (size_t)in->page_size;
        out->next_page_token = out->fields[out->n_fields - 1]->name;
    }
    *reply = out;
    return BASE_STATUS_OK;
}

/* ---- google.longrunning ---- */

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

struct base_status qry_field_operation(struct qry_request *request, ProtobufCBinaryData name,
                                       struct base_bytes id, void **reply)
{
    struct base_bytes kind, property;
    struct field_of field;
    const qry_settings *settings;
    id = base_bytes(id.data + strlen(QRY_FIELD_OPERATION), id.len - strlen(QRY_FIELD_OPERATION));
    if (!qry_cut(id, LIT("-"), false, &kind, &property) ||
        !take_hex(kind, request->arena, &field.kind) ||
        !take_hex(property, request->arena, &field.property))
        return base_status_make(BASE_NOT_FOUND, "There is no operation %.*s.",
                                BASE_FMT(ch_bytes_of(name)));
    BASE_TRY(qry_settings_read(request, &settings));
    *reply = field_operation(request, &field, settings);
    return BASE_STATUS_OK;
}
