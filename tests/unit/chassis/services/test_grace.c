/* A lock outlasts a stall of the masters, and is never taken for held while
 * another process may have it. Its server keeps no caller from going elsewhere. */
#include "../rpc/rpc_echo.h"
#include "chassis/rpc_lock.h"
#include "masters.h"

#define TESTER "10.255.255.1"

static const ch_time LEASE = CH_SESSION_LEASE_MS * CH_MS, GRACE = CH_SESSION_GRACE_MS * CH_MS;

static void stall(bool on)
{
    for (int i = 0; i < MEMBERS; i++)
        ch_sim_pause(nodes[i], on);
}

static CH_WAITS struct ch_lock *take(struct ch_naming *naming, const char *path)
{
    struct ch_lock *lock;
    OK(ch_lock_acquire(naming, path, BASE_BYTES_LIT("a"), ch_in(ch_fiber_env(), 10 * CH_S), &lock));
    return lock;
}

static CH_WAITS void stall_until_in_doubt(struct ch_lock *lock)
{
    stall(true);
    cr_assert_eq(ch_lock_wait_lapsed(lock, ch_in(ch_fiber_env(), LEASE)), CH_CLOSED);
    cr_assert_eq(ch_lock_state(lock), CH_LOCK_IN_DOUBT);
    cr_assert_not(ch_lock_held(lock));
}

static bool is_locked(const char *path)
{
    const char *holder;
    names_double_lock(names, path, &holder);
    return holder != NULL;
}

static void outlast(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct ch_naming *naming = ch_naming_new(env, masters);
    struct ch_lock *lock = take(naming, "/l"), *freed = take(naming, "/freed");
    stall_until_in_doubt(lock);
    uint64_t freed_epoch = ch_lock_epoch(freed);
    ch_lock_free(freed);
    cr_assert_eq(ch_lock_wait_lost(lock, ch_in(env, 20 * CH_S)), CH_TIMEOUT);
    stall(false);
    cr_assert_eq(ch_lock_wait_held(lock, ch_in(env, LEASE)), CH_OK);
    cr_assert_eq(ch_lock_epoch(lock), names_double_lock(names, "/l", &(const char *){ NULL }));
    cr_assert_eq(ch_lock_wait_lapsed(lock, ch_in(env, 2 * LEASE)), CH_TIMEOUT);
    /* The session lives on, so it must not sit on a lock that nobody holds any more. */
    cr_assert_not(is_locked("/freed"));
    struct ch_lock *again = take(naming, "/freed");
    cr_assert_gt(ch_lock_epoch(again), freed_epoch);
    ch_lock_free(again);
    ch_lock_free(lock);
    ch_naming_free(naming);
}

Test(grace, a_lock_outlasts_a_stall)
{
    run(outlast);
}

static void end_in_doubt(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct ch_naming *naming = ch_naming_new(env, masters);
    struct ch_lock *lock = take(naming, "/l");
    stall_until_in_doubt(lock);
    names_double_end_sessions(names);
    stall(false);
    cr_assert_eq(ch_lock_wait_held(lock, ch_in(env, LEASE)), CH_CLOSED);
    ch_lock_free(lock);

    lock = take(naming, "/l");
    stall_until_in_doubt(lock);
    ch_time lapse = ch_now(env);
    cr_assert_eq(ch_lock_wait_lost(lock, CH_NEVER), CH_CLOSED);
    cr_assert(ch_now(env) >= lapse + GRACE - CH_MS && ch_now(env) <= lapse + GRACE + CH_MS);
    stall(false);
    (void)ch_sleep_until(env, ch_in(env, 2 * LEASE));
    cr_assert(ch_lock_state(lock) == CH_LOCK_LOST && !is_locked("/l"));
    ch_lock_free(lock);
    ch_naming_free(naming);
}

Test(grace, a_lock_is_lost_with_its_session_or_when_the_grace_period_is_over)
{
    run(end_in_doubt);
}

static void answer_late(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct ch_naming *naming = ch_naming_new(env, "10.0.0.1:7000");
    struct ch_lock *lock = take(naming, "/l");
    ch_sim_net_slow(sim, "10.0.0.1", TESTER, 1500 * CH_MS);
    cr_assert_eq(ch_lock_wait_lapsed(lock, ch_in(env, 2 * LEASE)), CH_CLOSED);
    (void)ch_sleep_until(env, ch_in(env, LEASE));
    cr_assert(!is_locked("/l") && !ch_lock_held(lock));
    ch_lock_free(lock);
    ch_naming_free(naming);
}

Test(grace, a_holder_that_hears_the_master_too_late_does_not_keep_its_session)
{
    run(answer_late);
}

/* ---- a server that requires a lock ---- */

struct caller {
    struct echo *t;
    int64_t wait_ms; /* of the handler */
    enum base_code code;
    bool unknown;
    ch_time ended;
};

static void call(void *arg)
{
    CH_FIBER_ENTRY();
    struct caller *caller = arg;
    struct ch_call_options options = { .deadline = ch_in(caller->t->env, 60 * CH_S),
                                       .no_retry = true };
    EchoRequest *request = echo_request(caller->t, "x");
    struct base_status status;
    request->wait_ms = caller->wait_ms;
    echo_call(caller->t, ECHO_METHOD(ACT), request, &options, &status);
    caller->code = base_status_drop(status);
    caller->unknown = options.outcome_unknown;
    caller->ended = ch_now(caller->t->env);
}

static void serve(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct ch_naming *naming = ch_naming_new(env, masters);
    struct ch_lock *lock = take(naming, "/l");
    struct echo t = { .env = env, .simulated = true };
    struct caller running = { &t, 30000 }, waiting = { &t }, refused = { &t }, served = { &t };
    struct ch_gather gather;
    echo_serve(&t, TESTER ":0");
    echo_connect(&t);
    ch_server_require_lock(t.server, lock);
    ch_gather_init(&gather, "callers");
    ch_gather_add(&gather, call, &running);
    stall_until_in_doubt(lock);
    ch_time due = ch_in(env, CH_LOCK_CALLS_WAIT_MS * CH_MS), soon = 10 * CH_MS;
    call(&waiting);
    call(&refused);
    ch_gather_wait(&gather);
    cr_assert(running.code == BASE_UNAVAILABLE && running.unknown && t.cancelled == 1);
    cr_assert(waiting.code == BASE_UNAVAILABLE && !waiting.unknown && waiting.ended >= due - soon);
    cr_assert(refused.code == BASE_UNAVAILABLE && !refused.unknown && t.calls == 1);
    cr_assert(running.ended < due + soon && refused.ended < due + soon);
    stall(false);
    cr_assert_eq(ch_lock_wait_held(lock, CH_NEVER), CH_OK);

    stall_until_in_doubt(lock);
    stall(false);
    call(&served);
    cr_assert_eq(served.code, BASE_OK, "a call did not wait for a short doubt to end");
    ch_client_free(t.client);
    echo_stop_server(&t, 0);
    base_arena_free(&t.arena);
    ch_lock_free(lock);
    ch_naming_free(naming);
}

Test(grace, a_server_holds_calls_only_briefly)
{
    run(serve);
}
