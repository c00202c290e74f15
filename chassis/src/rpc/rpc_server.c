/* rpc_server.c: a server: its methods, start and graceful stop. rpc_listen.c has its addresses, and
 * rpc_call.c the way of one call.
 *
 * Invariants:
 * 1. Methods are registered before start and never change after.
 * 2. The gate holds one fiber for each live call, and that of the readiness probe.
 * 3. The server is freed only when no call is live and every listener is closed.
 * Stop: not serving (health watchers learn it) -> listeners drain (GOAWAY: clients go elsewhere) ->
 * running calls may finish until the deadline -> their fibers are cancelled -> calls whose client
 * does not read their reply are cut -> listeners close -> free. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/codec.h"
#include "carrier.h"
#include "rpc_server_int.h"

enum { CALLS_MAX_DEFAULT = 4096 };
static const ch_time LINGER_QUIET = 50 * CH_MS, LINGER_MOST = CH_S;
static const ch_time CUT_AFTER =
    500 * CH_MS; /* from cancelling the fibers to cutting the calls that are left */

struct base_status ch_server_new(struct ch_env *env, const struct ch_server_options *options,
                                 struct ch_server **out)
{
    *out = NULL;
    if (!options->address || !*options->address)
        return base_status_make(BASE_INVALID_ARGUMENT, "server: no address");
    if (!options->tls_certificate != !options->tls_key)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "server: a TLS certificate and its key are given together");
    struct ch_server *server = base_calloc(1, sizeof(*server));
    server->env = env;
    server->held_port = -1;
    server->transport = ch_env_transport(env);
    server->address = base_strdup(options->address);
    server->front = base_strdup(options->front ? options->front : "");
    if (options->tls_certificate) {
        server->tls_certificate = base_strdup(options->tls_certificate);
        server->tls_key = base_strdup(options->tls_key);
    }
    server->message_bytes_max =
        options->message_bytes_max ? options->message_bytes_max : CH__REQUEST_BYTES_DEFAULT;
    server->http_handler = options->http;
    server->program = options->program ? options->program : "";
    env->memory_limit = server->pressure.limit = options->memory_limit;
    ch_gate_init(&server->gate, env, "rpc calls");
    server->requests.max = ch__budget_max(env, CH__BUDGET_REQUESTS);
    server->replies.max = ch__budget_max(env, CH__BUDGET_REPLIES);
    ch__read_memory_init(&server->read_memory, env);
    ch_admission_init(&server->admission, env,
                      options->calls_max ? options->calls_max : CALLS_MAX_DEFAULT,
                      MIN(server->requests.max / 2, CH__HELD_BYTES_MAX));
    ch__health_register(server);
    ch__reflection_register(server);
    ch__process_register(server);
    ch__carrier_register(server);
    *out = server;
    return BASE_STATUS_OK;
}

/* ---- methods ---- */

static size_t slot_of(const struct ch_server *server, const char *path)
{
    size_t at = base_hash(path, strlen(path), 0) & (server->endpoint_cap - 1);
    while (server->endpoints[at].method && strcmp(server->endpoints[at].method->path, path) != 0)
        at = (at + 1) & (server->endpoint_cap - 1);
    return at;
}

struct ch__endpoint *ch__server_find(struct ch_server *server, const char *path)
{
    struct ch__endpoint *endpoint = &server->endpoints[slot_of(server, path)];
    return endpoint->method ? endpoint : NULL;
}

static void endpoints_grow(struct ch_server *server)
{
    struct ch__endpoint *old = server->endpoints;
    size_t old_cap = server->endpoint_cap;
    server->endpoint_cap = old_cap ? old_cap * 2 : 64;
    server->endpoints = base_calloc(server->endpoint_cap, sizeof(*server->endpoints));
    for (size_t i = 0; i < old_cap; i++)
        if (old[i].method)
            server->endpoints[slot_of(server, old[i].method->path)] = old[i];
    free(old);
}

static struct ch__endpoint *endpoint_add(struct ch_server *server, const struct ch_method *method)
{
    BASE_ASSERT(server->door_count == 0); /* before start */
    if (server->endpoint_count * 2 >= server->endpoint_cap)
        endpoints_grow(server);
    struct ch__endpoint *endpoint = &server->endpoints[slot_of(server, method->path)];
    if (endpoint->method)
        return endpoint;
    server->endpoint_count++;
    char labels[256];
    snprintf(labels, sizeof(labels), "method=\"%s\"", method->path + 1);
    endpoint->method = method;
    endpoint->lasting = method->client_streaming || strstr(method->path, "/ReadChangeStream");
    endpoint->audit = ch_audit_rule_of(method);
    endpoint->full_name = method->path + 1;
    endpoint->in_flight =
        ch_gauge(server->env, "strata_rpc_server_in_flight", labels, "Running calls, by method.");
    endpoint->latency = ch_histogram(server->env, "strata_rpc_server_latency_ns", labels,
                                     "Time to serve a call, by method.");
    if (!method->client_streaming && !method->server_streaming)
        return endpoint;
    ch_label(labels, sizeof(labels), "direction", "received");
    endpoint->received = ch_counter(server->env, "strata_rpc_server_messages_total", labels,
                                    "Stream messages, by method and direction.");
    snprintf(labels, sizeof(labels), "method=\"%s\",direction=\"sent\"", method->path + 1);
    endpoint->sent = ch_counter(server->env, "strata_rpc_server_messages_total", labels,
                                "Stream messages, by method and direction.");
    return endpoint;
}

void ch_server_handle(struct ch_server *server, const struct ch_method *method, ch_unary_fn *fn,
                      void *self)
{
    BASE_ASSERT(!method->client_streaming && !method->server_streaming);
    struct ch__endpoint *endpoint = endpoint_add(server, method);
    endpoint->unary = fn;
    endpoint->self = self;
}

void ch_server_handle_stream(struct ch_server *server, const struct ch_method *method,
                             ch_stream_fn *fn, void *self)
{
    BASE_ASSERT(method->client_streaming || method->server_streaming);
    struct ch__endpoint *endpoint = endpoint_add(server, method);
    endpoint->stream = fn;
    endpoint->self = self;
}

void ch__server_handle_internal(struct ch_server *server, const struct ch_method *method,
                                ch_unary_fn *unary, ch_stream_fn *stream, void *self)
{
    struct ch__endpoint *endpoint = endpoint_add(server, method);
    endpoint->unary = unary;
    endpoint->stream = stream;
    endpoint->self = self;
    endpoint->internal = true;
}

void ch_server_add_service(struct ch_server *server, const struct ch_service *service)
{
    for (size_t i = 0; i < server->service_count; i++)
        if (server->services[i] == service)
            return;
    server->services =
        base_realloc(server->services, (server->service_count + 1) * sizeof(server->services[0]));
    server->services[server->service_count++] = service;
}

void ch_server_on_reply(struct ch_server *server, const struct ch_service *service, ch_reply_fn *fn,
                        void *self)
{
    for (size_t i = 0; i < service->method_count; i++) {
        struct ch__endpoint *endpoint = ch__server_find(server, service->methods[i].path);
        if (!endpoint)
            continue;
        endpoint->on_reply = fn;
        endpoint->on_reply_self = self;
    }
}

void ch__endpoint_count(struct ch_server *server, struct ch__endpoint *endpoint, bool front,
                        enum base_code code, ch_time took)
{
    if ((unsigned)code >= CH__CODES)
        code = BASE_UNKNOWN;
    if (!endpoint->codes[code]) {
        char labels[256];
        snprintf(labels, sizeof(labels), "method=\"%s\",code=\"%s\"", endpoint->full_name,
                 base_code_name(code));
        endpoint->codes[code] = ch_counter(server->env, "strata_rpc_server_calls_total", labels,
                                           "Calls served, by method and code.");
    }
    ch_count(endpoint->codes[code], 1);
    ch_observe(endpoint->latency, (uint64_t)took);
    if (front && !endpoint->internal)
        ch__front_count(server, endpoint, code, took);
}

/* ---- start and stop ---- */

struct base_status ch_server_start(struct ch_server *server)
{
    if (!server->env->simulated)
        BASE_TRY(ch__access_start(server));
    struct base_status status = ch__server_listen(server);
    if (base_failed(status))
        ch__server_close_listeners(server);
    else
        ch__pressure_start(server);
    return status;
}

const char *ch_server_address(const struct ch_server *server)
{
    return server->bound;
}

const char *ch_server_front(const struct ch_server *server)
{
    return server->front_bound;
}

void ch_server_set_serving(struct ch_server *server, bool serving)
{
    if (server->serving == serving)
        return;
    server->serving = serving;
    ch_cond_broadcast(&server->health_changed);
}

/* Waits until no call is live or the deadline has passed, even when this fiber is cancelled
 * (SIGTERM does that). */
static CH_WAITS void wait_for_calls(struct ch_server *server, ch_time deadline)
{
    while (server->call_count > 0 && ch_now(server->env) < deadline) {
        struct ch_wait_node node = { 0 };
        server->stopper = &node;
        enum ch_outcome outcome = ch_wait_on(NULL, &node, deadline, true, "rpc calls to finish");
        server->stopper = NULL;
        if (outcome == CH_TIMEOUT)
            return;
    }
}

/* gRPC kills calls that arrive after its shutdown and before the client has heard of it. Our
 * clients know that such a call never ran (transport_grpc_client.c), others do not. So before the
 * shutdown new calls are answered "not run, go elsewhere" (rpc_call.c), until none comes, but not
 * for long. Clients' breakers then turn calls away. */
static CH_WAITS void linger(struct ch_server *server, ch_time deadline)
{
    ch_time latest = ch_in(server->env, LINGER_MOST);
    uint64_t seen = UINT64_MAX;
    if (deadline < latest)
        latest = deadline;
    while (seen != server->turned_away && ch_now(server->env) < latest) {
        struct ch_wait_node node = { 0 };
        seen = server->turned_away;
        (void)ch_wait_on(NULL, &node, ch_in(server->env, LINGER_QUIET), true,
                         "rpc clients to leave");
    }
}

bool ch_server_stopping(const struct ch_server *server)
{
    return server->stopping;
}

void ch_call_wake_at_stop(struct ch_call *call, struct ch_cond *cond)
{
    call->at_stop = cond;
}

void ch__server_halt(struct ch_server *server, ch_time deadline)
{
    server->stopping = true;
    ch_server_set_serving(server, false);
    ch_cond_broadcast(&server->health_changed);
    for (struct ch_call *call = server->calls; call; call = call->next) {
        ch_call_wake(call);
        if (call->at_stop)
            ch_cond_broadcast(call->at_stop);
    }
    ch__carriers_stop(server);
    linger(server, deadline);
    ch__server_stop_accepting(server);
    wait_for_calls(server, deadline);
    ch_gate_close(&server->gate);
    ch_gate_cancel(&server->gate);
    wait_for_calls(server, ch_in(server->env, CUT_AFTER));
    for (struct ch_call *call = server->calls; call; call = call->next)
        call->transport->cancel(call->tcall);
    ch_gate_join_always(&server->gate);
    ch__park_stop(server);
    ch_timer_clear(&server->pressure.timer);
    ch_timer_clear(&server->read_memory.timer);
    ch_timer_clear(&server->required.timer);
    ch__server_close_listeners(server);
    ch__access_stop(server);
    ch_admission_end(&server->admission);
    ch__call_pool_free(server);
}

void ch__server_free(struct ch_server *server)
{
    free(server->endpoints);
    free(server->services);
    free(server->address);
    free(server->front);
    free(server->tls_certificate);
    free(server->tls_key);
    free(server);
}

void ch_server_stop(struct ch_server *server, ch_time deadline)
{
    ch__server_halt(server, deadline);
    ch__server_free(server);
}
