/* pressure.c: a server that nears its memory limit cuts the calls that others keep open
 * (ADR 0034). This is the last resort. Budgets bound requests and replies, but not what handlers
 * allocate, and at the limit the kernel would end all calls.
 *
 * Invariants:
 * 1. Below three quarters of the limit nothing is cut.
 * 2. Calls are cut when resident memory passes the *mark*. The mark then lies halfway to the limit,
 *    and falls with the memory. So a server that needs much memory for itself goes on serving.
 * 3. A call of the cell's own processes is cut only while it waits for its caller to read. */
#include <inttypes.h>
#include <malloc.h>
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/tick.h"
#include "real/proc.h"
#include "rpc_server_int.h"

enum { GROWTH_PER_NS = 4 }; /* bytes; memory is not filled faster */
static const ch_time LOOK_SOONEST = 20 * CH_MS, LOOK_LATEST = CH_S;
static const ch_time YOUNG = 50 * CH_MS; /* such a call will probably end by itself */
static const ch_time FREEING = 2 * CH_S; /* calls that were cut give their memory back */

static size_t calls_cut(struct ch_server *server)
{
    size_t count = 0;
    ch_time now = ch_now(server->env);
    for (struct ch_call *call = server->calls; call; call = call->next) {
        if (call->gone || now - call->start < YOUNG ||
            !(call->front || call->stranger || call->sending))
            continue;
        ch_call_cut(call);
        count++;
    }
    return count;
}

static void look(struct ch_timer *timer)
{
    struct ch_server *server =
        (struct ch_server *)((char *)timer - offsetof(struct ch_server, pressure.timer));
    struct ch__pressure *pressure = &server->pressure;
    struct ch_env *env = server->env;
    uint64_t used = ch__resident_bytes(), short_from = pressure->limit / 4 * 3;
    bool freeing = pressure->mark > short_from && ch_now(env) < pressure->freeing_until;
    if (freeing || used > pressure->mark) {
        malloc_trim(0); /* malloc keeps freed pages, and the kernel counts them */
        used = ch__resident_bytes();
    }
    /* Where the kernel does not enforce the limit, a process may be beyond it. */
    uint64_t halfway = MAX((used + pressure->limit) / 2, used + pressure->limit / 64);
    size_t cut = used > pressure->mark ? calls_cut(server) : 0;
    if (cut) {
        ch_warn(env, "cut %zu calls, because this process uses %" PRIu64 " of its %" PRIu64 " MiB",
                cut, used >> 20, pressure->limit >> 20);
        pressure->freeing_until = ch_in(env, FREEING);
    }
    if (used > pressure->mark || halfway < pressure->mark)
        pressure->mark = MAX(halfway, short_from);
    ch_time safe = ((int64_t)pressure->mark - (int64_t)used) / GROWTH_PER_NS;
    ch_time period = LOOK_LATEST;
    while (period > safe && period > LOOK_SOONEST)
        period /= 2;
    ch_timer_set(timer, ch_next_tick(env, MAX(period, LOOK_SOONEST)), look);
}

void ch__pressure_start(struct ch_server *server)
{
    server->pressure.mark = server->pressure.limit / 4 * 3;
    if (server->pressure.limit)
        look(&server->pressure.timer);
}
