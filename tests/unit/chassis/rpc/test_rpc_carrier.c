/* A unary call on a carrier must behave as one that comes alone. */
#include "chassis/usage.h"
#include "chassis/version.h"
#include "obs/trace_int.h"
#include "rpc/rpc_client_int.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

static CH_WAITS EchoReply *act(struct echo *t, EchoRequest *request,
                               struct ch_call_options *options)
{
    struct base_status status;
    EchoReply *reply = echo_call(t, ECHO_METHOD(ACT), request, options, &status);
    OK(status);
    return reply;
}

static size_t carriers(const struct echo *t)
{
    size_t count = 0;
    for (const struct ch_call *call = t->server->calls; call; call = call->next)
        count += call->carrying != NULL;
    return count;
}

/* From here on every call is carried, however slow the machine is. */
static CH_WAITS void connect_busy(struct echo *t)
{
    t->client_options.carried = true;
    echo_connect(t);
    act(t, echo_request(t, "first"), NULL);
    t->calls = 0;
}

static CH_WAITS EchoReply *carried(struct echo *t, EchoRequest *request,
                                   struct ch_call_options *options, struct base_status *status)
{
    t->client->balancer.endpoints[0]->carriers.busy_until = CH_NEVER;
    return echo_call(t, ECHO_METHOD(ACT), request, options, status);
}

RPC_TEST(each_call_has_its_own_context_and_status)
{
    struct base_status status;
    struct ch_metadata pair = { "x-test", BASE_BYTES_LIT("yes") };
    struct ch_call_options options = { ch_in(t->env, 50 * CH_S), .metadata = &pair,
                                       .metadata_count = 1 };
    connect_busy(t);
    ch_work_for(BASE_BYTES_LIT("p"), BASE_BYTES_EMPTY);
    const EchoReply *reply = carried(t, echo_request(t, "one"), &options, &status);
    OK(status);
    cr_assert_eq(carriers(t), 1u);
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->metadata), "yes"));
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->tenant), "p"));
    cr_assert(reply->deadline_ms > 0 && reply->deadline_ms <= 50000);

    ch_account_enter(NULL);
    EchoRequest *request = echo_request(t, "two");
    request->code = BASE_RESOURCE_EXHAUSTED;
    request->retry_ms = 1250;
    cr_assert(!carried(t, request, &options, &status));
    cr_assert_eq(status.retry_ms, 1250u);
    FAILS(BASE_RESOURCE_EXHAUSTED, status);

    request = echo_request(t, "three");
    request->reply_bytes = 3 << 20;
    reply = carried(t, request, NULL, &status);
    OK(status);
    cr_assert(base_bytes_eq_str(ch_bytes_of(reply->text), "three"));
    cr_assert(reply->payload.len == 3 << 20 && !reply->metadata.len && !reply->tenant.len);
    ECHO_AWAIT(t, carriers(t) == 0);
    cr_assert_eq(t->calls, 3u);
}

RPC_TEST(a_deadline_cancels_the_handler)
{
    struct base_status status;
    struct ch_call_options options = { 0 };
    connect_busy(t);
    EchoRequest *request = echo_request(t, "slow");
    request->wait_ms = 600000;
    for (ch_time wait = 50 * CH_MS; t->calls == 0; wait *= 2) {
        options.deadline = ch_in(t->env, wait);
        cr_assert(!carried(t, request, &options, &status));
        FAILS(BASE_DEADLINE_EXCEEDED, status);
    }
    cr_assert(options.outcome_unknown);
    ECHO_AWAIT(t, t->cancelled == t->calls);
    carried(t, echo_request(t, "next"), NULL, &status);
    OK(status);
}

static void stop_server(void *arg)
{
    CH_FIBER_ENTRY();
    echo_stop_server(arg, 600 * CH_S);
}

RPC_TEST(a_stop_leaves_no_outcome_unknown)
{
    struct base_status status;
    struct ch_call_options options = { .no_retry = true };
    struct ch_gate gate;
    connect_busy(t);
    carried(t, echo_request(t, "before"), NULL, &status);
    OK(status);
    ch_gate_init(&gate, t->env, "test");
    OK(ch_gate_spawn(&gate, "stop", stop_server, t));
    ch_yield();
    cr_assert(!carried(t, echo_request(t, "during"), &options, &status));
    FAILS(BASE_UNAVAILABLE, status);
    cr_assert(!options.outcome_unknown);
    ECHO_AWAIT(t, !t->server);
    ch_gate_stop(&gate);
    cr_assert_eq(t->calls, 1u);
}

RPC_TEST(a_client_that_keeps_its_carrier_does_not_hold_up_a_stop)
{
    struct base_status status;
    connect_busy(t);
    carried(t, echo_request(t, "before"), NULL, &status);
    OK(status);
    ch_timer_clear(&t->client->balancer.endpoints[0]->carriers.sweep);
    ch_time deadline = ch_in(t->env, 200 * CH_S);
    echo_stop_server(t, 200 * CH_S);
    cr_assert_lt(ch_now(t->env), deadline);
}

RPC_TEST(a_server_without_carriers_gets_ordinary_calls)
{
    struct base_status status;
    connect_busy(t);
    ch__server_find(t->server, CH__CARRY->path)->stream = NULL;
    for (int i = 0; i < 3; i++) {
        carried(t, echo_request(t, "plain"), NULL, &status);
        OK(status);
    }
    cr_assert_eq(t->calls, 3u);
    cr_assert_gt(t->client->balancer.endpoints[0]->carriers.refused_until, 0);
}

RPC_TEST(only_unary_methods_are_carried)
{
    struct base_status status;
    connect_busy(t);
    t->client->balancer.endpoints[0]->carriers.busy_until = CH_NEVER;
    cr_assert(!echo_call(t, ECHO_METHOD(WATCH), echo_request(t, "x"), NULL, &status));
    FAILS(BASE_INVALID_ARGUMENT, status);
    cr_assert_eq(t->calls, 0u);
}

/* An unknown method gets no context of its own, and must not find the last call's trace. */
RPC_TEST(an_unknown_method_after_a_traced_call_is_refused)
{
    struct base_status status;
    static const struct ch_trace_settings settings = { .on = true, .slow = 100 * CH_S };
    ch__trace_setup(t->env, "/cell/echo/0", &settings);
    connect_busy(t);
    carried(t, echo_request(t, "x"), NULL, &status);
    OK(status);
    cr_assert(!echo_call(t, ECHO_METHOD(MISSING), echo_request(t, "x"), NULL, &status));
    FAILS(BASE_UNIMPLEMENTED, status);
    cr_assert_eq(t->client->balancer.endpoints[0]->carriers.refused_until, 0);
}
