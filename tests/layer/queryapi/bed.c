/* bed.c: see bed.h. */
#include "bed.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/http.h"
#include "google/protobuf/wrappers.pb-c.h"
#include "names_double.h"

#define NAMES "10.0.0.9:7000"

static struct bed *starting; /* the start function has no other way to hand the server out */

static CH_WAITS struct base_status start(const struct ch_service_start *start, void **self)
{
    struct base_status status = qry_service.start(start, self);
    starting->server = *self;
    return status;
}

static int64_t clock_us(void *arg)
{
    return ch_wall_us(((struct bed *)arg)->env);
}

struct body {
    struct bed *t;
    void (*run)(struct bed *t) CH_WAITS_SLOT;
};

/* A server listens after a round trip to the names, in which it asks for the time. */
static CH_WAITS void await_listening(struct bed *t)
{
    (void)ch_sleep_until(t->env, ch_in(t->env, 20 * CH_MS));
}

static void connect_and_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct body *body = arg;
    struct ch_client_options options = { 0 };
    body->t->client = body->t->first = ch_client_new(body->t->env, "10.0.0.1:8086", &options);
    await_listening(body->t);
    body->run(body->t);
    ch_client_free(body->t->first);
    if (body->t->second)
        ch_client_free(body->t->second);
}

void bed_run(void (*run)(struct bed *t))
{
    CH_FIBER_ENTRY();
    struct bed *t = calloc(1, sizeof(*t));
    struct body body = { t };
    body.run = run;
    starting = t;
    t->sim = ch_sim_new(ch_sim_seed(1));
    t->node = ch_sim_node(t->sim, "query", "10.0.0.1");
    t->names = names_double_new();
    names_double_publish(t->names, "/local/queryserver/0", "10.0.0.1:8086", true);
    names_double_node(t->names, t->sim, NAMES);
    t->env = ch_sim_tester_env(t->sim);
    double_init(&t->store);
    t->store.clock_us = clock_us;
    t->store.clock_arg = t;
    t->def = qry_service;
    t->def.start = start;
    char *argv[] = { "queryserver",
                     "--listen=10.0.0.1:8086",
                     "--admin=",
                     "--names=" NAMES,
                     "--log-level=warn",
                     "--task=queryserver/0",
                     (char *)double_flag(&t->store, t->flag) };
    memcpy(t->argv, argv, sizeof(argv));
    t->args = (struct ch_service_args){ &t->def, BED_ARGS, t->argv };
    ch_sim_start(t->node, ch_service_main, &t->args);
    ch_sim_do(t->sim, connect_and_run, &body, 10000000 * CH_S);
    ch_sim_free(t->sim);
    names_double_free(t->names);
    double_free(&t->store);
    base_arena_free(&t->arena);
    free(t);
}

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

void bed_restart(struct bed *t)
{
    ch_sim_kill(t->node);
    ch_sim_start(t->node, ch_service_main, &t->args);
    await_listening(t);
}

void bed_second(struct bed *t)
{
    struct ch_client_options options = { 0 };
    memcpy(t->argv2, t->argv, sizeof(t->argv2));
    t->argv2[1] = "--listen=10.0.0.2:8086";
    t->argv2[5] = "--task=queryserver/1";
    t->args2 = (struct ch_service_args){ &qry_service, BED_ARGS, t->argv2 };
    names_double_publish(t->names, "/local/queryserver/1", "10.0.0.2:8086", true);
    t->node2 = ch_sim_node(t->sim, "query 2", "10.0.0.2");
    ch_sim_start(t->node2, ch_service_main, &t->args2);
    t->second = ch_client_new(t->env, "10.0.0.2:8086", &options);
    await_listening(t);
}
