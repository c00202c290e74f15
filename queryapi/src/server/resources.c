/* resources.c: see resources.h. */
#include "resources.h"

#include <stdlib.h>

#include "google/protobuf/field_mask.pb-c.h"

#define DATABASE "projects/*/databases/*"
#define KIND DATABASE "/collectionGroups/*"

/* `name` is the request's field for what the URL names, and `body` the one for the body. Where the
 * body is a thing itself, its own `name` is set. Requests without such a field have the project in
 * project_id and the last part in index_id. */
static const struct qry_resource {
    const char *verb, *pattern;
    qry_method_fn *run;
    const char *name, *body;
} resources[] = {
    { "GET", "projects/*/indexes", qry_admin_list_indexes, NULL, NULL },
    { "POST", "projects/*/indexes", qry_admin_create_index, NULL, "index" },
    { "GET", "projects/*/indexes/*", qry_admin_get_index, NULL, NULL },
    { "DELETE", "projects/*/indexes/*", qry_admin_delete_index, NULL, NULL },
    { "GET", "projects/*/operations", qry_operation_list, "name", NULL },
    { "GET", "projects/*/operations/*", qry_operation_get, "name", NULL },
    { "GET", DATABASE "/operations", qry_operation_list, "name", NULL },
    { "GET", DATABASE "/operations/*", qry_operation_get, "name", NULL },
    { "GET", "projects/*/databases", qry_databases_list, "parent", NULL },
    { "GET", DATABASE, qry_database_get, "name", NULL },
    { "PATCH", DATABASE, qry_database_update, NULL, "database" },
    { "GET", KIND "/fields", qry_fields_list, "parent", NULL },
    { "GET", KIND "/fields/*", qry_field_get, "name", NULL },
    { "PATCH", KIND "/fields/*", qry_field_update, NULL, "field" },
};

/* ---- URLs ---- */

static const char *below_version(const char *path)
{
    return strncmp(path, "/v1/", 4) == 0 ? path + 4 : "";
}

/* A star is one part of the path, which is never empty. */
static bool matches(const char *pattern, const char *path)
{
    while (*pattern && *path) {
        if (*pattern == '*') {
            size_t part = strcspn(path, "/");
            if (part == 0)
                return false;
            path += part;
            pattern++;
        } else if (*pattern++ != *path++) {
            return false;
        }
    }
    return *pattern == *path;
}

const struct qry_resource *qry_resource_find(const struct ch_http_request *request)
{
    for (size_t i = 0; i < sizeof(resources) / sizeof(resources[0]); i++)
        if (strcmp(resources[i].verb, request->method) == 0 &&
            matches(resources[i].pattern, below_version(request->path)))
            return &resources[i];
    return NULL;
}

const struct qry_method *qry_resource_method(const struct qry_resource *resource)
{
    for (size_t i = 0; i < qry_method_count; i++)
        if (qry_methods[i].run == resource->run)
            return &qry_methods[i];
    BASE_ASSERT(!"a method of the table");
    return NULL;
}

/* ---- messages ---- */

static void *place_of(ProtobufCMessage *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    return field ? (uint8_t *)message + field->offset : NULL;
}

static void set_text(ProtobufCMessage *message, const char *name, struct base_bytes text)
{
    ProtobufCBinaryData *place = place_of(message, name);
    if (place)
        *place = ch_data_of(text);
}

static Google__Protobuf__FieldMask *mask_of(struct base_arena *arena, const char *text)
{
    Google__Protobuf__FieldMask *mask =
        CH_MESSAGE(arena, Google__Protobuf__FieldMask, google__protobuf__field_mask);
    mask->paths = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, strlen(text) + 1);
    while (*text) {
        size_t len = strcspn(text, ",");
        mask->paths[mask->n_paths++] = ch_data_of(base_bytes(text, len));
        text += len + (text[len] == ',');
    }
    return mask;
}

/* What a URL says behind its question mark, such as pageSize=5. */
static struct base_status take_query(const struct ch_http_request *request,
                                     ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const char *text = ch_http_query(request, field->reserved2); /* its name in JSON */
        void *place = (uint8_t *)message + field->offset;
        if (!text)
            text = ch_http_query(request, field->name);
        if (!text)
            continue;
        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            *(ProtobufCBinaryData *)place = ch_data_str(text);
        } else if (field->type == PROTOBUF_C_TYPE_INT32) {
            char *end;
            long number = strtol(text, &end, 10);
            if (*end || number < 0 || number > INT32_MAX)
                return BAD("%s=%s: not a number", field->name, text);
            *(int32_t *)place = (int32_t)number;
        } else if (field->descriptor == &google__protobuf__field_mask__descriptor) {
            *(Google__Protobuf__FieldMask **)place = mask_of(request->arena, text);
        }
    }
    return BASE_STATUS_OK;
}

static struct base_status take_body(const struct qry_resource *resource,
                                    const struct ch_http_request *request,
                                    ProtobufCMessage *message, struct base_bytes name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, resource->body);
    ProtobufCMessage *body;
    BASE_TRY(base_status_wrap(
        ch_proto_from_json(field->descriptor,
                           request->body.len > 0 ? request->body : BASE_BYTES_LIT("{}"),
                           request->arena, &body),
        "Payload isn't valid for request."));
    *(ProtobufCMessage **)((uint8_t *)message + field->offset) = body;
    set_text(body, "name", name);
    return BASE_STATUS_OK;
}

struct base_status qry_resource_decode(const struct qry_resource *resource,
                                       const struct ch_http_request *request, void **out)
{
    const ProtobufCMessageDescriptor *descriptor =
        qry_method_of(qry_resource_method(resource))->request;
    ProtobufCMessage *message = base_arena_alloc(request->arena, descriptor->sizeof_message);
    struct base_bytes name = base_bytes_str(below_version(request->path));
    const char *project = (const char *)name.data + strlen("projects/"),
               *last = strrchr((const char *)name.data, '/');
    protobuf_c_message_init(descriptor, message);
    BASE_TRY(take_query(request, message));
    set_text(message, "project_id", base_bytes(project, strcspn(project, "/")));
    if (resource->pattern[strlen(resource->pattern) - 1] == '*')
        set_text(message, "index_id", base_bytes_str(last + 1));
    else /* a list names what it belongs to */
        name.len = (size_t)(last - (const char *)name.data);
    if (resource->name)
        set_text(message, resource->name, name);
    if (resource->body)
        BASE_TRY(take_body(resource, request, message, name));
    *out = message;
    return BASE_STATUS_OK;
}
