/* What every server serves by itself: grpc.health.v1 and reflection. */
#include "grpc/health/v1/health.pb-c.h"
#include "grpc/health/v1/health.strata.h"
#include "grpc/reflection/v1/reflection.pb-c.h"
#include "grpc/reflection/v1/reflection.strata.h"
#include "grpc/reflection/v1alpha/reflection.strata.h"
#include "chassis/trouble.h"
#include "rpc_echo.h"
#include "strata/chassis/v1/process.strata.h"
#include "rpc/symbols.h"

typedef Grpc__Health__V1__HealthCheckRequest HealthRequest;
typedef Grpc__Health__V1__HealthCheckResponse HealthResponse;
typedef Grpc__Reflection__V1__ServerReflectionRequest Question;
typedef Grpc__Reflection__V1__ServerReflectionResponse Answer;

#define ANSWERED(what) GRPC__REFLECTION__V1__SERVER_REFLECTION_RESPONSE__MESSAGE_RESPONSE_##what

static const int SERVING = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
static const int NOT_SERVING = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING;
static const int SERVICE_UNKNOWN =
    GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;

static CH_WAITS int check(struct echo *t, const char *service, struct base_status *status)
{
    HealthRequest *request =
        CH_MESSAGE(&t->arena, HealthRequest, grpc__health__v1__health_check_request);
    void *reply = NULL;
    request->service = ch_data_str(service);
    *status = ch_client_call(
        t->client, &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
        request, NULL, &t->arena, &reply);
    return base_failed(*status) ? -1 : (int)((HealthResponse *)reply)->status;
}

/* Load balancers act on Check: the state the server set, for the whole and for each service;
 * unknown ones are NOT_FOUND. */
RPC_TEST(health_check)
{
    struct base_status status;
    echo_connect(t);
    cr_assert_eq(check(t, "", &status), SERVING);
    cr_assert_eq(check(t, "strata.test.v1.Echo", &status), SERVING);
    ch_server_set_serving(t->server, false);
    cr_assert_eq(check(t, "", &status), NOT_SERVING);
    cr_assert_eq(check(t, "no.such.Service", &status), -1);
    cr_assert_eq(status.code, BASE_NOT_FOUND);
    cr_assert(strstr(base_status_text(&status), "no.such.Service") != NULL);
    base_status_free(&status);
}

static CH_WAITS int watched(struct echo *t, struct ch_client_stream *stream)
{
    void *message = NULL;
    struct base_status status = ch_stream_recv(stream, &t->arena, &message);
    return base_status_drop(status) != BASE_OK || !message
               ? -1
               : (int)((HealthResponse *)message)->status;
}

static CH_WAITS struct ch_client_stream *watch(struct echo *t, const char *service)
{
    struct ch_client_stream *stream = NULL;
    HealthRequest *request =
        CH_MESSAGE(&t->arena, HealthRequest, grpc__health__v1__health_check_request);
    request->service = ch_data_str(service);
    OK(ch_client_open(t->client,
                      &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__WATCH],
                      NULL, &stream));
    OK(ch_stream_send(stream, request));
    OK(ch_stream_close_send(stream));
    return stream;
}

/* Watch tells the state now and after every change, and ends when the server stops instead of
 * holding the stop up. */
RPC_TEST(health_watch)
{
    echo_connect(t);
    struct ch_client_stream *whole = watch(t, ""), *unknown = watch(t, "no.such.Service");
    cr_assert_eq(watched(t, whole), SERVING);
    cr_assert_eq(watched(t, unknown), SERVICE_UNKNOWN);
    ch_server_set_serving(t->server, false);
    cr_assert_eq(watched(t, whole), NOT_SERVING);
    ch_server_set_serving(t->server, true);
    cr_assert_eq(watched(t, whole), SERVING);
    ch_time begin = ch_now(t->env);
    echo_stop_server(t, 10 * CH_S);
    cr_assert(ch_now(t->env) - begin < 5 * CH_S);
    cr_assert_eq(watched(t, whole), NOT_SERVING);
    cr_assert_eq(watched(t, whole), -1);
    ch_stream_free(whole);
    ch_stream_free(unknown);
}

/* ---- readiness, in simulated time ---- */

static ch_time outage_until;

/* Hangs during an outage, as a call to a silent host does. */
static CH_WAITS const char *probe(void *self, ch_time deadline)
{
    struct echo *t = self;
    bool fails = ch_now(t->env) < outage_until;
    t->calls++;
    cr_assert_eq(t->inside++, 0, "two probes at once");
    (void)ch_sleep_until(t->env, fails ? deadline : ch_in(t->env, CH_MS));
    t->inside--;
    return fails ? "no answer" : NULL;
}

static CH_WAITS void connect_probed(struct echo *t, bool front)
{
    t->server_options.front = "10.0.0.1:8081";
    echo_serve(t, NULL);
    ch_server_set_probe(t->server, probe, t);
    t->client = ch_client_new(
        t->env, front ? ch_server_front(t->server) : ch_server_address(t->server), NULL);
}

/* Checks once a second, and counts the answers SERVING. */
static CH_WAITS int poll_for(struct echo *t, const char *service, int seconds)
{
    struct base_status status;
    int serving = 0;
    for (int i = 0; i < seconds; i++) {
        ch_time next = ch_in(t->env, CH_S);
        serving += check(t, service, &status) == SERVING;
        OK(status);
        cr_assert_lt(ch_now(t->env), next);
        (void)ch_sleep_until(t->env, next);
    }
    return serving;
}

static CH_WAITS void outages(struct echo *t)
{
    connect_probed(t, true);
    cr_assert_eq(poll_for(t, "", 3), 3);
    outage_until = ch_in(t->env, 3500 * CH_MS);
    cr_assert_eq(poll_for(t, "", 10), 10, "a failover");
    outage_until = CH_NEVER;
    poll_for(t, "", 5);
    cr_assert_eq(poll_for(t, "", 5) + poll_for(t, "strata.test.v1.Echo", 1), 0);
    cr_assert_eq(poll_for(t, "grpc.health.v1.Health", 1), 1);
    outage_until = 0;
    cr_assert_geq(poll_for(t, "readiness", 5), 4);
    outage_until = CH_NEVER;
    (void)ch_sleep_until(t->env, ch_in(t->env, 6 * CH_S));
    cr_assert_eq(poll_for(t, "", 1), 0, "a single check");
}

/* A load balancer must drop an endpoint that cannot serve, but not all of them at a failover. */
Test(readiness, follows_long_outages_only)
{
    echo_run_sim(outages);
}

static CH_WAITS void internal_port(struct echo *t)
{
    connect_probed(t, false);
    outage_until = CH_NEVER;
    cr_assert_eq(poll_for(t, "readiness", 9), 0);
    cr_assert_eq(poll_for(t, "", 1), 1);
}

/* Otherwise agents would restart tasks for the failures of other tasks. */
Test(readiness, is_not_the_health_of_the_task)
{
    echo_run_sim(internal_port);
}

static CH_WAITS void demand(struct echo *t)
{
    struct base_status status;
    connect_probed(t, true);
    for (int i = 0; i < 100; i++)
        cr_assert_eq(check(t, "", &status), SERVING);
    (void)ch_sleep_until(t->env, ch_in(t->env, 20 * CH_S));
    cr_assert_eq(t->calls, 1);
    struct ch_client_stream *stream = watch(t, "");
    cr_assert_eq(watched(t, stream), SERVING);
    outage_until = ch_in(t->env, 10 * CH_S);
    cr_assert_eq(watched(t, stream), NOT_SERVING);
    cr_assert_eq(watched(t, stream), SERVING);
    ch_stream_free(stream);
}

/* Neither an idle server nor a flood of checks causes load. A watch counts as asking. */
Test(readiness, is_probed_on_demand)
{
    echo_run_sim(demand);
}

CH_WAITS static Answer *ask(struct echo *t, struct ch_client_stream *stream, Question *question)
{
    void *message = NULL;
    OK(ch_stream_send(stream, question));
    struct base_status status = ch_stream_recv(stream, &t->arena, &message);
    cr_assert(!base_failed(status) && message, "%s", base_status_text(&status));
    return message;
}

static CH_WAITS void check_reflection(struct echo *t, const struct ch_method *method)
{
    struct ch_client_stream *stream;
    OK(ch_client_open(t->client, method, NULL, &stream));
    Question question;
    grpc__reflection__v1__server_reflection_request__init(&question);
    question.message_request_case =
        GRPC__REFLECTION__V1__SERVER_REFLECTION_REQUEST__MESSAGE_REQUEST_LIST_SERVICES;
    Answer *answer = ask(t, stream, &question);
    bool echo_listed = false;
    for (size_t i = 0; i < answer->list_services_response->n_service; i++)
        echo_listed |= base_bytes_eq_str(
            ch_bytes_of(answer->list_services_response->service[i]->name), "strata.test.v1.Echo");
    cr_assert(echo_listed);
    question.message_request_case =
        GRPC__REFLECTION__V1__SERVER_REFLECTION_REQUEST__MESSAGE_REQUEST_FILE_CONTAINING_SYMBOL;
    question.file_containing_symbol = ch_data_str("strata.test.v1.Echo.Say");
    answer = ask(t, stream, &question);
    cr_assert_eq(answer->message_response_case, ANSWERED(FILE_DESCRIPTOR_RESPONSE));
    cr_assert_eq(answer->file_descriptor_response->n_file_descriptor_proto,
                 2u); /* echo.proto and timestamp.proto */
    question.file_containing_symbol = ch_data_str("google.protobuf.Timestamp");
    cr_assert_eq(ask(t, stream, &question)->file_descriptor_response->n_file_descriptor_proto, 1u);
    question.file_containing_symbol = ch_data_str("strata.test.v1.Nothing");
    cr_assert_eq(ask(t, stream, &question)->error_response->error_code, BASE_NOT_FOUND);
    question.message_request_case =
        GRPC__REFLECTION__V1__SERVER_REFLECTION_REQUEST__MESSAGE_REQUEST_FILE_BY_FILENAME;
    question.file_by_filename = ch_data_str("strata/test/v1/echo.proto");
    cr_assert_eq(ask(t, stream, &question)->file_descriptor_response->n_file_descriptor_proto, 2u);
    question.message_request_case =
        GRPC__REFLECTION__V1__SERVER_REFLECTION_REQUEST__MESSAGE_REQUEST__NOT_SET;
    cr_assert_eq(ask(t, stream, &question)->error_response->error_code, BASE_INVALID_ARGUMENT);
    ch_stream_free(stream);
}

/* Tools find services and whole files, with what they import, under both names of the reflection
 * service. */
RPC_TEST(reflection)
{
    echo_connect(t);
    struct ch_method alpha = grpc__reflection__v1__server_reflection__service.methods[0];
    alpha.path = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";
    check_reflection(t, &grpc__reflection__v1__server_reflection__service.methods[0]);
    check_reflection(t, &alpha);
}

/* Names are found at any depth, and only whole ones. */
Test(symbols, found_whole)
{
    struct base_bytes file = strata__test__v1__echo__service.file->descriptor;
    static const struct {
        const char *name;
        enum ch_symbol symbol;
    } cases[] = {
        { "strata.test.v1.EchoRequest", CH_SYMBOL_MESSAGE },
        { "strata.test.v1.EchoRequest.payload", CH_SYMBOL_OTHER },
        { "strata.test.v1.Echo", CH_SYMBOL_OTHER },
        { "strata.test.v1.Echo.Say", CH_SYMBOL_OTHER },
        { "strata.test.v1.Ech", CH_SYMBOL_NONE },
        { "strata.test.v1", CH_SYMBOL_NONE },
        { "strata.test.v1.EchoRequest.", CH_SYMBOL_NONE },
        { "EchoRequest", CH_SYMBOL_NONE },
        { "", CH_SYMBOL_NONE },
        { "strata.test.v1.Echo.Say.x", CH_SYMBOL_NONE },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_assert_eq(ch_symbol_find(file, base_bytes_str(cases[i].name)), cases[i].symbol, "%s",
                     cases[i].name);
}

/* What is tried again and again says why; `strata status` asks every process for it. */
RPC_TEST(troubles_are_listed_until_they_are_over)
{
    const struct ch_method *method =
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES];
    Strata__Chassis__V1__ListTroublesRequest request;
    strata__chassis__v1__list_troubles_request__init(&request);
    Strata__Chassis__V1__ListTroublesReply *reply = NULL;
    struct base_buf text = { 0 };
    echo_connect(t);
    ch_trouble(t->env, "commit log", "no append is acknowledged");
    ch_trouble(t->env, "flush", "no space");
    ch_trouble(t->env, "commit log", "replica %d is away", 3);
    OK(ch_client_call(t->client, method, &request, NULL, &t->arena, (void **)&reply));
    cr_assert_eq(reply->n_troubles, 2);
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->troubles[0]->what), "commit log"));
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->troubles[0]->why), "replica 3 is away"));
    ch_trouble_over(t->env, "commit log");
    ch_trouble_over(t->env, "never was");
    ch_trouble_ahead(t->env, "disks over 80 % full", "m1 (83 %%)");
    ch_trouble_text(t->env, &text);
    cr_assert(base_bytes_eq_str(base_buf_bytes(&text), "flush makes no progress for 0 s: no space\n"
                                                       "disks over 80 % full: m1 (83 %)\n"));
    base_buf_free(&text);
}
