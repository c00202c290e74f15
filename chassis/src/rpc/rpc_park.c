/* rpc_park.c: see chassis/rpc_park.h.
 *
 * Invariants
 * 1. A parked call has no fiber. It is in the server's queue exactly while it is `woken`.
 * 2. A turn of the loop resumes at most RESUMES_MAX calls. So news for all watches at once needs
 *    few fibers. It also makes fewer completions than a turn takes, so no backlog holds up others.
 */
#include "rpc_server_int.h"

enum { CALLS_MAX = 100000, RESUMES_MAX = 4, RETRY_MS = 10 };

struct base_status ch_call_park(struct ch_call *call, ch_time until, ch_resume_fn *resume,
                                void *self)
{
    BASE_ASSERT(!call->front);
    if (call->server->stopping)
        return base_status_make(BASE_UNAVAILABLE, "the server is stopping");
    if (ch_cancelled())
        return ch_outcome_status(CH_CANCELLED, call->endpoint->method->name);
    if (!call->resumed && call->server->call_count > CALLS_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "the server has %d open calls", CALLS_MAX);
    call->resume = resume;
    call->resume_self = self;
    call->resume_at = until;
    return BASE_STATUS_OK;
}

static void resume_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_call *call = arg;
    ch_resume_fn *resume = call->resume;
    void *reply = NULL;
    /* A client must not cancel the fiber that stops the server. */
    call->fiber = call->server->gate.closed ? NULL : ch_fiber_current();
    call->resume = NULL;
    call->resumed = true;
    call->woken = false;
    if (call->gone && call->fiber)
        ch_fiber_cancel(call->fiber);
    struct base_status status = resume(call->resume_self, call, &reply);
    ch__call_handled(call, status, reply);
}

static void resume_some(struct ch_timer *timer)
{
    struct ch_server *server =
        (struct ch_server *)((char *)timer - offsetof(struct ch_server, resumer));
    ch_time pause = 1;
    for (int i = 0; i < RESUMES_MAX && server->woken; i++) {
        if (base_status_drop(
                ch_gate_spawn(&server->gate, "rpc call", resume_main, server->woken)) != BASE_OK) {
            pause = RETRY_MS * CH_MS;
            break;
        }
        server->woken = server->woken->next_woken;
    }
    if (server->woken)
        ch_timer_set(timer, ch_in(server->env, pause), resume_some);
}

static void enqueue(struct ch_call *call)
{
    struct ch_server *server = call->server;
    ch_timer_clear(&call->patience);
    call->next_woken = NULL;
    if (server->woken) {
        server->woken_last->next_woken = call;
    } else {
        server->woken = call;
        ch_timer_set(&server->resumer, ch_now(server->env), resume_some);
    }
    server->woken_last = call;
}

void ch_call_wake(struct ch_call *call)
{
    if (!call->woken && call->resume && !call->fiber)
        enqueue(call);
    call->woken = true;
}

static void time_is_up(struct ch_timer *timer)
{
    ch_call_wake((struct ch_call *)((char *)timer - offsetof(struct ch_call, patience)));
}

void ch__park_begin(struct ch_call *call)
{
    call->fiber = NULL;
    base_buf_free(&call->in);
    if (!call->holding)
        base_buf_free(&call->out);
    if (call->woken)
        enqueue(call);
    else
        ch_timer_set(&call->patience, call->resume_at, time_is_up);
}

void ch__park_stop(struct ch_server *server)
{
    ch_timer_clear(&server->resumer);
    while (server->woken) {
        struct ch_call *call = server->woken;
        server->woken = call->next_woken;
        resume_main(call);
    }
}
