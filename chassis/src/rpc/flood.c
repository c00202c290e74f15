/* flood.c: see flood.h. */
#include "flood.h"

#include <sys/param.h>

#include "rpc_server_int.h"

enum {
    PACED_CALLS = 4, /* begin in a turn of the loop */
    LOOP_PARTS = 4,  /* the share is one of them */
    LOOK_MS = 5,
    EXCESS_MAX_MS = 10,
};

void ch__flood_init(struct ch__flood *flood, struct ch_server *server,
                    struct ch_admission *admission)
{
    *flood = (struct ch__flood){ .server = server, .admission = admission };
    ch_sem_init(&flood->pace, PACED_CALLS);
}

static size_t open_calls(const struct ch__flood *flood)
{
    return flood->admission->running + flood->admission->queued;
}

static void look(struct ch_timer *timer)
{
    struct ch__flood *flood = (struct ch__flood *)timer;
    struct ch_admission *admission = flood->admission;
    ch_time now = ch_now(admission->env), share = (now - flood->looked) / LOOP_PARTS;
    size_t window = admission->window;
    if (now >= flood->server->shared_until || open_calls(flood) < CH__FLOOD_WINDOW_MIN) {
        ch_admission_narrow(admission, SIZE_MAX);
        return;
    }
    flood->looked = now;
    flood->excess = MIN(MAX(flood->excess - share, 0), EXCESS_MAX_MS * CH_MS);
    if (flood->excess > 0)
        window = MAX(window - window / 8, CH__FLOOD_WINDOW_MIN);
    else if (admission->queued > 0)
        window += window / 8;
    ch_admission_narrow(admission, window);
    ch_timer_set(timer, now + LOOK_MS * CH_MS, look);
}

void ch__flood_enter(struct ch__flood *flood, uint64_t owner)
{
    struct ch_server *server = flood->server;
    if (server->last_project && server->last_project != owner)
        server->shared_until = MAX(server->shared_until, ch_in(server->env, CH_S));
    server->last_project = owner;
    if (open_calls(flood) < CH__FLOOD_FROM || ch_now(server->env) >= server->shared_until)
        return;
    if (!flood->timer.pos) {
        flood->looked = ch_now(server->env);
        flood->excess = 0;
        ch_admission_narrow(flood->admission, CH__FLOOD_FROM);
        ch_timer_set(&flood->timer, flood->looked + LOOK_MS * CH_MS, look);
    }
    if (ch_sem_try_acquire(&flood->pace, 1))
        ch_yield();
    else if (ch_sem_acquire(&flood->pace, 1, CH_NEVER) != CH_OK)
        return;
    ch_sem_release(&flood->pace, 1); /* the next in line runs in the next turn */
}

void ch__flood_leave(struct ch__flood *flood)
{
    const struct ch_context *context = ch_context_current();
    if (context)
        flood->excess += (ch_time)context->trace.cpu_ns;
}
