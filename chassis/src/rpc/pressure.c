/* pressure.c: a server that nears its memory limit cuts the calls that others keep open
 * (ADR 0034). This is the last resort. Budgets bound requests and replies, but not what handlers
 * allocate, and at the limit the kernel would end all calls.
 *
 * Invariants:
 * 1. Below three quarters of the limit nothing is cut.
 * 2. Calls are cut when resident memory passes the *mark*. The mark then lies halfway to the limit,
 *    and falls with the memory. So a server that needs much memory for itself goes on serving.
 * 3. A call of the cell's own processes is cut only while it waits for its caller to read.
 * 4. The tasks of a small container have more than its memory between them. So a server counts as
 *    being as full as the container, unless it uses too little of it to help. */
#include <inttypes.h>
#include <malloc.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/memory.h"
#include "chassis/tick.h"
#include "real/proc.h"
#include "rpc_server_int.h"

enum { GROWTH_PER_NS = 4 };    /* bytes; memory is not filled faster */
enum { CONTAINER_PARTS = 16 }; /* a server that uses less than one of these cannot help */
enum { SMALL_LIMIT_BYTES = 512 << 20, LARGE_BLOCK_BYTES = 256 << 10, HEAP_KEPT_BYTES = 2 << 20 };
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

/* 0: the process is in no small container. */
static uint64_t container_limit(const char **stat_path)
{
    char *text = getenv(CH_CONTAINER);
    uint64_t limit = text ? strtoull(text, &text, 10) : 0;
    if (!limit || *text != ':')
        return 0;
    *stat_path = text + 1;
    return limit;
}

/* Resident bytes, or the same fraction of the limit as the container uses of its own. */
static uint64_t used_bytes(const struct ch__pressure *pressure)
{
    const char *stat_path = NULL;
    uint64_t own = ch__resident_bytes(), container = container_limit(&stat_path);
    if (!container || own < container / CONTAINER_PARTS)
        return own;
    double full = (double)ch__cgroup_bytes(stat_path) / (double)container;
    return MAX(own, (uint64_t)(full * (double)pressure->limit));
}

static void look(struct ch_timer *timer)
{
    struct ch_server *server =
        (struct ch_server *)((char *)timer - offsetof(struct ch_server, pressure.timer));
    struct ch__pressure *pressure = &server->pressure;
    struct ch_env *env = server->env;
    uint64_t used = used_bytes(pressure), short_from = pressure->limit / 4 * 3;
    bool freeing = pressure->mark > short_from && ch_now(env) < pressure->freeing_until;
    if (freeing || used > pressure->mark) {
        malloc_trim(0); /* malloc keeps freed pages, and the kernel counts them */
        used = used_bytes(pressure);
    }
    /* Where the kernel does not enforce the limit, a process may be beyond it. */
    uint64_t halfway = MAX((used + pressure->limit) / 2, used + pressure->limit / 64);
    size_t cut = used > pressure->mark ? calls_cut(server) : 0;
    if (cut) {
        ch_warn(env,
                "cut %zu calls, because this process or its container is %" PRIu64
                " %% full; the process uses %" PRIu64 " of its %" PRIu64 " MiB",
                cut, 100 * used / pressure->limit, ch__resident_bytes() >> 20,
                pressure->limit >> 20);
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
    const char *stat_path;
    uint64_t container = container_limit(&stat_path);
    if (container)
        server->pressure.limit = MIN(server->pressure.limit, container);
    /* Otherwise malloc keeps freed large blocks, which the other tasks of a small host need. */
    if (server->pressure.limit && server->pressure.limit <= SMALL_LIMIT_BYTES) {
        mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES);
        mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    }
    server->pressure.mark = server->pressure.limit / 4 * 3;
    if (server->pressure.limit)
        look(&server->pressure.timer);
}
