/* rest.c: see chassis/rest.h. */
#include "chassis/rest.h"

#include "google/rpc/error_details.strata.h"

#include "chassis/proto_lenient.h"
#include "chassis/usage.h"
#include "chassis/visit.h"
#include "http/http_int.h"
#include "proto/proto_slot.h"
#include "proto/proto_text.h"
#include "proto/proto_types.h"
#include "rpc_server_int.h"

#define JSON "application/json; charset=UTF-8"
#define PROTOBUF "application/x-protobuf"

enum { VARIABLES_MAX = 2 };

/* A "{FIELD=PATTERN}" of a route, and the part of the path that it has matched. */
struct variable {
    struct base_bytes field, text;
};

struct exchange {
    const struct ch_http_request *request;
    const struct ch_rest_route *route;
    const struct ch_method *method;
    struct variable variables[VARIABLES_MAX];
};

static bool is_protobuf(const struct ch_http_request *request)
{
    return strncmp(request->content_type, PROTOBUF, sizeof(PROTOBUF) - 1) == 0;
}

/* ---- routes ---- */

/* A wildcard tries every length, because a project's id may have a colon, like a custom method. */
static bool matches(const char *pattern, const char *path, struct variable *next)
{
    for (; *pattern != '+'; pattern++) {
        if (*pattern == '{') {
            next->field = base_bytes(pattern + 1, strcspn(pattern + 1, "="));
            next->text = base_bytes(path, 0);
            pattern += next->field.len + 1;
        } else if (*pattern == '}') {
            next->text.len = (size_t)(path - (const char *)next->text.data);
            next++;
        } else if (*pattern != *path++) {
            return false;
        } else if (!*pattern) {
            return true;
        }
    }
    bool several = pattern[1] == '+';
    for (size_t len = several ? strlen(path) : strcspn(path, "/"); len > 0; len--)
        if (matches(pattern + 1 + several, path + len, next))
            return true;
    return false;
}

/* Sets x->route and x->method, or returns the HTTP code of the refusal. */
static int route_find(const struct ch_rest_api *api, struct exchange *x)
{
    int code = 404;
    for (size_t i = 0; i < api->route_count; i++) {
        const struct ch_rest_route *route = &api->routes[i];
        memset(x->variables, 0, sizeof(x->variables));
        if (!matches(route->path, x->request->path, x->variables))
            continue;
        if (strcmp(route->verb, x->request->method) == 0) {
            x->route = route;
            x->method = &route->service->methods[route->method];
            return 0;
        }
        if (strchr(route->path, ':'))
            code = 405;
    }
    return code;
}

/* ---- the request ---- */

static struct base_status body_read(const struct ch_http_request *request,
                                    const ProtobufCMessageDescriptor *type, ProtobufCMessage **out)
{
    if (is_protobuf(request))
        return ch_proto_decode(type, request->body, request->arena, out);
    struct base_bytes json = request->body.len > 0 ? request->body : BASE_BYTES_LIT("{}");
    return base_status_wrap(ch_proto_from_lenient_json(type, json, request->arena, out),
                            "Payload isn't valid for request.");
}

static struct base_status query_read(const struct ch_http_request *request,
                                     ProtobufCMessage *message)
{
    for (const char *at = request->query; *at; at += *at == '&') {
        size_t len = strcspn(at, "&"), name_len = strcspn(at, "=&"),
               skipped = name_len + (name_len < len);
        const char *name = ch__http_unescape(request->arena, at, name_len, true),
                   *text = ch__http_unescape(request->arena, at + skipped, len - skipped, true);
        at += len;
        if (!name || !text)
            return base_status_make(BASE_INVALID_ARGUMENT, "the query has a bad %%-escape");
        if (!*text)
            continue;
        struct base_status status =
            ch__proto_set_text(message, base_bytes_str(name), base_bytes_str(text), request->arena);
        if (status.code == BASE_NOT_FOUND)
            base_status_free(&status);
        else
            BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

/* The keys in such a body would belong to another project than the one that the URL names. */
static struct base_status project_check(const struct exchange *x, const ProtobufCMessage *message)
{
    if (!base_bytes_eq_str(x->variables[0].field, "project_id"))
        return BASE_STATUS_OK;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, "project_id");
    struct base_bytes named =
        ch_bytes_of(*(const ProtobufCBinaryData *)ch__slot_at(message, field->offset));
    if (named.len == 0 || base_bytes_eq(named, x->variables[0].text))
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "the URL's project is \"%.*s\", the body's is \"%.*s\"",
                            BASE_FMT(x->variables[0].text), BASE_FMT(named));
}

static struct base_status request_read(const struct exchange *x, ProtobufCMessage **out)
{
    const ProtobufCMessageDescriptor *type = x->method->request;
    struct base_arena *arena = x->request->arena;
    const char *body = x->route->body;
    if (body && strcmp(body, "*") == 0) {
        BASE_TRY(body_read(x->request, type, out));
        BASE_TRY(project_check(x, *out));
    } else {
        *out = ch__proto_new(type, arena);
        BASE_TRY(query_read(x->request, *out));
        if (body) {
            const ProtobufCFieldDescriptor *field =
                protobuf_c_message_descriptor_get_field_by_name(type, body);
            BASE_TRY(body_read(x->request, field->descriptor, ch__slot_add(*out, field, arena)));
        }
    }
    for (size_t i = 0; i < VARIABLES_MAX && x->variables[i].field.len > 0; i++)
        BASE_TRY(ch__proto_set_text(*out, x->variables[i].field, x->variables[i].text, arena));
    return BASE_STATUS_OK;
}

/* ---- the reply ---- */

/* Looks in the services of all routes, because GetOperation returns the types of other services.
 * Any operation may fail, though no service imports the error details. */
static const ProtobufCMessageDescriptor *type_find(const void *self, struct base_bytes name)
{
    const struct ch_rest_api *api = self;
    const ProtobufCMessageDescriptor *type = ch__type_in_list(api->types, name);
    for (size_t i = 0; !type && i < api->route_count; i++)
        if (i == 0 || api->routes[i].service != api->routes[i - 1].service)
            type = ch__type_in_file(api->routes[i].service->file, name);
    return type ?: ch__type_in_file(&google__rpc__error_details__file, name);
}

/* A handler's reply may hold parts that are encoded already. For JSON it is decoded whole. */
static struct base_status reply_write(const struct ch_rest_api *api, const struct exchange *x,
                                      const void *message, struct ch_http_reply *reply)
{
    const char *query = x->request->query;
    ProtobufCMessage *whole;
    struct base_buf bytes = { 0 };
    if (is_protobuf(x->request)) {
        reply->content_type = PROTOBUF;
        ch_proto_encode(message, &reply->body);
        return BASE_STATUS_OK;
    }
    reply->content_type = JSON;
    ch_proto_encode(message, &bytes);
    struct base_status status =
        ch_proto_decode(x->method->reply, base_buf_bytes(&bytes), x->request->arena, &whole);
    bool numbers = strstr(query, "enum-encoding=int") || strstr(query, "enum-encoding%3Dint");
    struct ch__type_resolver resolver = { .find = type_find, .self = api };
    if (!base_failed(status))
        status = ch__proto_to_json_resolved(whole, numbers, resolver, &reply->body);
    base_buf_free(&bytes);
    return status;
}

void ch_rest_fail(const struct ch_http_request *request, const struct base_status *status,
                  struct ch_http_reply *reply)
{
    if (!is_protobuf(request)) {
        ch_http_fail(reply, reply->code ? reply->code : ch_http_code(status->code), status);
        return;
    }
    reply->code = reply->code ? reply->code : ch_http_code(status->code);
    reply->content_type = PROTOBUF;
    ch_status_encode(status, &reply->body);
}

static CH_WAITS struct base_status call(struct ch_visit *visit, const struct ch_rest_api *api,
                                        void *self, const struct exchange *x,
                                        struct ch_http_reply *reply)
{
    ProtobufCMessage *message;
    void *answer = NULL;
    BASE_TRY(request_read(x, &message));
    BASE_TRY(ch_visit_checked(visit, x->request, x->method, message,
                              ch_visit_allows(visit, x->method, message)));
    const struct ch__endpoint *endpoint = ch__server_find(visit->server, x->method->path);
    bool audited = (endpoint ? endpoint->audit : ch_audit_rule_of(x->method)) == CH_AUDIT_PEOPLE;
    /* The handler may change its request. */
    const ProtobufCMessage *asked = audited ? ch_proto_copy(message, x->request->arena) : NULL;
    struct base_status status = api->run(self, x->method, message, x->request->arena, &answer);
    if (audited)
        ch_visit_record(visit, x->request, x->method, asked, status.code);
    status = ch_visit_outcome(visit, status);
    ch_trace_http(x->method->path, status.code);
    BASE_TRY(ch__outage_for_client(visit->server, x->method, status));
    return reply_write(api, x, answer, reply);
}

void ch_rest_serve(struct ch_server *server, const struct ch_rest_api *api, void *self,
                   const struct ch_http_request *request, struct ch_http_reply *reply)
{
    static const struct ch_http_header closing[] = { { "Connection", "close" }, { 0 } };
    struct exchange x = { .request = request };
    struct ch_visit visit;
    ch_time begun = ch_now(server->env);
    bool readiness = strcmp(request->path, "/readyz") == 0;
    if (readiness || strcmp(request->path, "/") == 0) {
        const char *reason = readiness ? ch__readiness_check(server) : NULL;
        *reply = (struct ch_http_reply){ .code = reason ? 503 : 200, .content_type = "text/plain" };
        base_buf_printf(&reply->body, "%s\n", reason ? reason : "Ok");
        return;
    }
    int refusal = route_find(api, &x);
    bool reconnect = false;
    struct base_status status = ch_visit_begin(server, request, &visit);
    status = ch_visit_checked(&visit, request, x.method, NULL, status);
    if (!base_failed(status)) {
        reconnect = ch__client_should_reconnect(server, request->peer);
        reply->code = refusal;
        status = x.method ? call(&visit, api, self, &x, reply)
                          : base_status_make(BASE_NOT_FOUND, "%s %s is no method of this service",
                                             request->method, request->path);
        ch_usage_add(CH_BYTES_RECEIVED, (int64_t)request->body.len);
        ch_usage_add(CH_BYTES_SENT, (int64_t)reply->body.len);
        if (server->http && reply->body.len > CH__HTTP_SMALL_BODY)
            ch__http_await_thread(server->http);
        ch_visit_end(&visit);
    }
    if (base_failed(status))
        ch_rest_fail(request, &status, reply);
    else
        reply->code = 200;
    if (reconnect)
        reply->headers = closing;
    if (x.method)
        ch_visit_count(server, x.method, status.code, begun);
    base_status_free(&status);
}
