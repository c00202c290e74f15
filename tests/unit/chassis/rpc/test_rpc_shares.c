/* Background work yields to clients, and a project's flood waits in its own queue. */
#include <stdio.h>
#include <sys/param.h>

#include "chassis/background.h"
#include "chassis/usage.h"
#include "rpc/flood.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

enum { PAGE = 4000 };

static struct ch_method method;
static struct ch_gate callers;
static size_t rows_seen, flood_most;
static ch_time flood_wait = 20 * CH_MS, quiet_pause = CH_MS / 2;

static CH_WAITS void pause_for(struct echo *t, ch_time time)
{
    (void)!ch_sleep_until(t->env, ch_in(t->env, time));
}

/* ---- the server and its clients ---- */

static struct base_status key_of_token(void *self, const char *authorization, struct ch_key *key)
{
    *key = (struct ch_key){ .role = CH_KEY_ADMIN };
    snprintf(key->project, sizeof(key->project), "%s", authorization);
    return BASE_STATUS_OK;
}

/* Each call of the flood counts as a millisecond of the loop's time. */
static CH_WAITS struct base_status answer(void *self, struct ch_call *call)
{
    struct echo *t = self;
    if (strcmp(ch_tenant_project(), "work") == 0)
        rows_seen = ch_background_rows(PAGE);
    if (strcmp(ch_tenant_project(), "flood") == 0) {
        t->inside++;
        flood_most = MAX(flood_most, t->inside);
        pause_for(t, flood_wait + (ch_time)ch_random_below(t->env, (uint64_t)flood_wait));
        ch_context_current()->trace.cpu_ns += CH_MS;
        t->inside--;
    }
    return ch_call_send(call, &(EchoReply)STRATA__TEST__V1__ECHO_REPLY__INIT);
}

static CH_WAITS void serve(struct echo *t)
{
    const char *address = t->simulated ? "10.0.0.1:0" : "127.0.0.1:0";
    method = *ECHO_METHOD(CHAT);
    method.path = "/google.datastore.v1.Datastore/Lookup";
    OK(ch_server_new(t->env, &(struct ch_server_options){ address, address }, &t->server));
    ch_server_guard(t->server, &(struct ch_guard){ key_of_token });
    ch_server_handle_stream(t->server, &method, answer, t);
    OK(ch_server_start(t->server));
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
    ch_gate_init(&callers, t->env, "callers");
}

static CH_WAITS void call_as(struct echo *t, const char *project)
{
    const struct ch_metadata token = { "authorization", base_bytes_str(project) };
    struct ch_call_options options = { .metadata = &token, .metadata_count = 1 };
    struct base_arena arena = { 0 };
    enum base_code code = base_status_drop(
        ch_client_call(t->client, &method, &(EchoRequest)STRATA__TEST__V1__ECHO_REQUEST__INIT,
                       &options, &arena, &(void *){ NULL }));
    cr_assert(code == BASE_OK || ch_cancelled(), "%s", base_code_name(code));
    base_arena_free(&arena);
}

static void call_quietly(void *t)
{
    CH_FIBER_ENTRY();
    while (!ch_cancelled() && quiet_pause) {
        call_as(t, "quiet");
        pause_for(t, (ch_time)ch_random_below(ch_fiber_env(), 2 * (uint64_t)quiet_pause + 1));
    }
}

static void flood(void *t)
{
    CH_FIBER_ENTRY();
    while (!ch_cancelled())
        call_as(t, "flood");
}

/* ---- background work ---- */

RPC_TEST_FRONT(a_background_call_brings_its_rows_and_learns_the_load)
{
    serve(t);
    OK(ch_gate_spawn(&callers, "quiet", call_quietly, t));
    ch_background_begin();
    ch_context_current()->background.rows = 77;
    ECHO_AWAIT(t, (call_as(t, "work"), ch_context_current()->background.load > 0));
    cr_assert_eq(rows_seen, 77);
    ch_gate_stop(&callers);
}

struct pace {
    int64_t rows, percent; /* a second, and of the time that it worked */
};

/* A row takes 10 us. The first two seconds do not count. */
static CH_WAITS struct pace work(struct echo *t, ch_time latency)
{
    ch_time from = ch_in(t->env, 2 * CH_S), worked = 0;
    int64_t done = 0;
    for (ch_time began; (began = ch_now(t->env)) < from + CH_S;) {
        int64_t rows = (int64_t)ch_background_rows(PAGE);
        pause_for(t, latency + rows * 10 * CH_US);
        done += began >= from ? rows : 0;
        worked += began >= from ? ch_now(t->env) - began : 0;
        ch_background_rest(began, 1);
    }
    return (struct pace){ done, worked * 100 / CH_S };
}

RPC_VARIANT(rpc_sim, background_work_takes_what_clients_leave, echo_run_sim)
static void body_background_work_takes_what_clients_leave(struct echo *t)
{
    serve(t);
    ch_background_begin();
    for (int i = 0; i < 100; i++)
        call_as(t, "work");
    cr_assert_eq(ch__client_load(t->env), 0, "background calls are no load");
    for (int i = 0; i < 8; i++)
        OK(ch_gate_spawn(&callers, "quiet", call_quietly, t));
    cr_assert_lt(work(t, 0).percent, 30);
    cr_assert_lt(ch_background_rows(PAGE), 300);
    cr_assert_gt(work(t, 100 * CH_MS).rows, 3000, "a distant leader does not starve it");

    t->env->background_yield = &(int64_t){ 0 };
    cr_assert_gt(work(t, 0).percent, 95);
    t->env->background_yield = NULL;

    quiet_pause = 150 * CH_MS;
    cr_assert_gt(work(t, 0).percent, 85);
    cr_assert_lt(ch_background_rows(PAGE), 1200);
    ch_gate_stop(&callers);
    cr_assert_gt(work(t, 0).percent, 95);
    cr_assert_eq(ch_background_rows(PAGE), PAGE);
}

/* ---- floods ---- */

static CH_WAITS size_t flood_running(struct echo *t)
{
    pause_for(t, 1200 * CH_MS);
    flood_most = t->inside;
    pause_for(t, 100 * CH_MS);
    return flood_most;
}

RPC_VARIANT(rpc_sim, a_flood_has_a_window_only_while_it_delays_others, echo_run_sim)
static void body_a_flood_has_a_window_only_while_it_delays_others(struct echo *t)
{
    enum { CALLS = 300, MOST = CALLS * 3 / 4 };
    serve(t);
    quiet_pause = 100 * CH_MS;
    for (int i = 0; i < CALLS; i++)
        OK(ch_gate_spawn(&callers, "flood", flood, t));
    cr_assert_gt(flood_running(t), MOST);
    OK(ch_gate_spawn(&callers, "quiet", call_quietly, t));
    cr_assert_eq(flood_running(t), CH__FLOOD_WINDOW_MIN);
    flood_wait = 2 * CH_S; /* so its calls take little of the loop's time */
    cr_assert_gt(flood_running(t), MOST);
    flood_wait = 20 * CH_MS;
    pause_for(t, 2 * CH_S);
    cr_assert_eq(flood_running(t), CH__FLOOD_WINDOW_MIN);
    quiet_pause = 0;
    cr_assert_gt(flood_running(t), MOST);
    ch_gate_stop(&callers);
}
