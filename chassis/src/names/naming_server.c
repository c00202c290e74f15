/* naming_server.c: see chassis/rpc_lock.h. */
#include "chassis/rpc_lock.h"

#include "rpc/rpc_server_int.h"

static const ch_time CALLS_WAIT = CH_LOCK_CALLS_WAIT_MS * CH_MS;

static ch_time calls_wait_until(const struct ch_lock *lock)
{
    return ch_lock_valid_until(lock) + CALLS_WAIT;
}

static CH_WAITS bool admits(struct ch_lock *lock)
{
    return ch_lock_wait_held(lock, calls_wait_until(lock)) == CH_OK;
}

static bool refuses(const struct ch_server *server)
{
    return ch_now(server->env) >= calls_wait_until(server->required.lock);
}

/* A handler may wait for work that goes on only under the lock, while its caller could already be
 * served elsewhere. */
static void cut_if_due(struct ch_timer *timer)
{
    struct ch_server *server =
        (struct ch_server *)((char *)timer - offsetof(struct ch_server, required.timer));
    if (!refuses(server)) {
        ch_timer_set(timer, calls_wait_until(server->required.lock), cut_if_due);
        return;
    }
    for (struct ch_call *call = server->calls; call; call = call->next)
        if (call->under_lock && !call->gone)
            ch_call_cut(call);
    ch_timer_set(timer, ch_in(server->env, CALLS_WAIT), cut_if_due);
}

void ch_server_require_lock(struct ch_server *server, struct ch_lock *lock)
{
    BASE_ASSERT(!server->required.lock);
    if (server->stopping) /* nobody would clear the timer */
        return;
    server->required =
        (struct ch__required_lock){ .lock = lock, .admits = admits, .refuses = refuses };
    ch_timer_set(&server->required.timer, calls_wait_until(lock), cut_if_due);
}
