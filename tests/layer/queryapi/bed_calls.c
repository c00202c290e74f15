/* bed_calls.c: the client of bed.h. It needs only the bed's `env`, `client` and `arena`, so a test
 * of a whole cluster can use it without the double. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "bed.h"
#include "chassis/http.h"
#include "google/protobuf/wrappers.pb-c.h"

int bed_method(qry_method_fn *run)
{
    size_t i = 0;
    while (qry_methods[i].run != run)
        cr_assert(++i < qry_method_count, "no such method");
    return (int)i;
}

int bed_ad_hoc(int method)
{
    size_t i = (size_t)method + 1;
    while (qry_methods[i].run != qry_methods[method].run)
        cr_assert(++i < qry_method_count, "no such method");
    return (int)i;
}

static const char *quoted(struct bed *t, const char *fmt, va_list args)
{
    char *text = NULL;
    cr_assert(vasprintf(&text, fmt, args) >= 0);
    char *json = base_arena_strdup(&t->arena, text);
    free(text);
    for (char *at = json; *at; at++)
        if (*at == '\'')
            *at = '"';
    return json;
}

static void *request_of(struct bed *t, int method, const char *json)
{
    ProtobufCMessage *message = NULL;
    struct base_status status = ch_proto_from_json(qry_method_of(&qry_methods[method])->request,
                                                   base_bytes_str(json), &t->arena, &message);
    cr_assert(!base_failed(status), "%s: %s", json, base_status_text(&status));
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, "project_id");
    ProtobufCBinaryData *project =
        field ? (ProtobufCBinaryData *)((uint8_t *)message + field->offset) : NULL;
    if (project && project->len == 0)
        *project = ch_data_str("p");
    return message;
}

void *bed_request(struct bed *t, int method, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    void *message = request_of(t, method, quoted(t, fmt, args));
    va_end(args);
    return message;
}

void *bed_send(struct bed *t, int method, void *request, struct base_status *status)
{
    void *reply = NULL;
    struct ch_call_options options = { .no_retry = t->lost_answer,
                                       .deadline = ch_in(t->env, 1000 * CH_S) };
    struct base_status got = ch_client_call(t->client, qry_method_of(&qry_methods[method]), request,
                                            &options, &t->arena, &reply);
    if (status)
        *status = got;
    else
        cr_assert(!base_failed(got), "%s", base_status_text(&got));
    return base_failed(got) ? NULL : reply;
}

void *bed_call(struct bed *t, int method, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    void *message = request_of(t, method, quoted(t, fmt, args));
    va_end(args);
    return bed_send(t, method, message, NULL);
}

void bed_fails(struct bed *t, int method, enum base_code code, const char *text, const char *fmt,
               ...)
{
    struct base_status status;
    va_list args;
    va_start(args, fmt);
    void *message = request_of(t, method, quoted(t, fmt, args));
    va_end(args);
    void *reply = bed_send(t, method, message, &status);
    cr_assert(reply == NULL, "was accepted: %s", bed_json(t, reply));
    cr_assert(status.code == code && strstr(base_status_text(&status), text), "%s %s, not %s %s",
              base_code_name(status.code), base_status_text(&status), base_code_name(code), text);
    base_status_free(&status);
}

const char *bed_rest(struct bed *t, const char *verb, const char *path, const char *type,
                     const char *query, struct base_bytes body, int code)
{
    struct ch_http_request request = { .method = verb,
                                       .path = path,
                                       .query = query,
                                       .content_type = type,
                                       .accept = "",
                                       .authorization = "",
                                       .body = body,
                                       .arena = &t->arena };
    struct ch_http_reply reply = { 0 };
    qry_rest_handle(t->server, &request, &reply);
    const char *text = base_bytes_cstr(&t->arena, base_buf_bytes(&reply.body));
    cr_assert_eq(reply.code, code, "%s %s: %d %s", verb, path, reply.code, text);
    base_buf_free(&reply.body);
    return text;
}

void *bed_unpack(struct bed *t, const Google__Protobuf__Any *any,
                 const ProtobufCMessageDescriptor *type)
{
    ProtobufCMessage *message;
    const char *url = base_arena_printf(&t->arena, "type.googleapis.com/%s", type->name);
    cr_assert(any && base_bytes_eq_str(ch_bytes_of(any->type_url), url), "no %s", type->name);
    OK(ch_proto_decode(type, ch_bytes_of(any->value), &t->arena, &message));
    return message;
}

const char *bed_json(struct bed *t, const void *message)
{
    struct base_buf out = { 0 };
    OK(ch_proto_to_json(message, false, &out));
    const char *text = base_bytes_cstr(&t->arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return text;
}

const char *bed_base64(struct bed *t, ProtobufCBinaryData bytes)
{
    Google__Protobuf__BytesValue message = GOOGLE__PROTOBUF__BYTES_VALUE__INIT;
    message.value = bytes;
    const char *json = bed_json(t, &message); /* in quotes */
    return base_bytes_cstr(&t->arena, base_bytes(json + 1, strlen(json) - 2));
}
