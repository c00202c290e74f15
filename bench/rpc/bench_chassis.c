/* bench_chassis.c: the same through ch_server and ch_client: a fiber a call, deadlines, context,
 * metrics, spans. */
#include "bench_rpc.h"
#include "chassis/http.h"
#include "chassis/rpc_client.h"
#include "chassis/rpc_server.h"
#include "strata/test/v1/echo.pb-c.h"
#include "strata/test/v1/echo.strata.h"

typedef Strata__Test__V1__EchoRequest EchoRequest;
typedef Strata__Test__V1__EchoReply EchoReply;

static const struct ch_method *say_method(void)
{
    return &strata__test__v1__echo__service.methods[STRATA__TEST__V1__ECHO__SAY];
}

static CH_WAITS struct base_status say(void *self, struct ch_call *call, const void *message,
                                       void **reply)
{
    EchoReply *answer = CH_MESSAGE(ch_call_arena(call), EchoReply, strata__test__v1__echo_reply);
    answer->payload = ((const EchoRequest *)message)->payload;
    *reply = answer;
    return BASE_STATUS_OK;
}

static int server_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_server *server;
    bench_must(ch_server_new(env, arg, &server));
    ch_server_handle(server, say_method(), say, NULL);
    bench_must(ch_server_start(server));
    bench_say_port(atoi(strrchr(ch_server_address(server), ':') + 1));
    (void)ch_sleep_until(env, CH_NEVER);
    ch_server_stop(server, 0);
    return 0;
}

static CH_WAITS void no_http(void *self, const struct ch_http_request *request,
                             struct ch_http_reply *reply)
{
    reply->code = 404;
}

static const struct ch_http_handler http = { .handle = no_http };

void chassis_server(void)
{
    struct ch_server_options options = { .address = "127.0.0.1:0" };
    ch_env_run(server_main, &options);
}

void mixed_server(void)
{
    struct ch_server_options options = { .address = "127.0.0.1:0", .http = &http };
    ch_env_run(server_main, &options);
}

void tls_server(void)
{
    struct ch_server_options options = { .address = "127.0.0.1:0",
                                         .http = &http,
                                         .tls_certificate = getenv(BENCH_CERTIFICATE),
                                         .tls_key = getenv(BENCH_KEY) };
    ch_env_run(server_main, &options);
}

static struct ch_client *client;

static void caller(void *arg)
{
    CH_FIBER_ENTRY();
    struct bench_run *run = arg;
    struct base_arena arena = { 0 };
    EchoRequest request;
    strata__test__v1__echo_request__init(&request);
    request.payload = ch_data_of(base_bytes(calloc(1, run->payload), run->payload));
    for (;;) {
        void *reply = NULL;
        double sent = bench_now_s();
        struct base_status status =
            ch_client_call(client, say_method(), &request, NULL, &arena, &reply);
        if (base_failed(status) || ((EchoReply *)reply)->payload.len != run->payload)
            abort();
        base_arena_reset(&arena);
        bench_answered(run, sent, bench_now_s());
    }
}

static int client_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct bench_run *run = arg;
    char target[64];
    snprintf(target, sizeof(target), "127.0.0.1:%d", run->port);
    client = ch_client_new(env, target, NULL);
    run->begin_s = bench_now_s();
    bench_side_by_side(run->outstanding, caller, run);
    return 0;
}

void chassis_client(struct bench_run *run)
{
    ch_env_run(client_main, run);
}
