/* store_watch.c: logs that the disk makes no progress, and why.
 *
 * Once a second a fiber looks at the oldest append that is not yet durable. It is late when the
 * disk takes seconds for a write, or when the journal or the memory is full and nothing makes room.
 * The writer sees only silence, so the server has to say which it is. */
#include <inttypes.h>

#include "chassis/tick.h"
#include "store_int.h"

enum { LOOK_MS = 1000, LATE_MS = 3000, STUCK_MS = 10000 };

static void say(struct blk__store *store, const struct blk__extent *oldest, ch_time age)
{
    uint32_t segments, live = blk__journal_live(store->journal, &segments);
    const char *where = !oldest->large    ? "is in the journal's queue"
                        : oldest->in_file ? "is in its file, and noted in the journal's queue"
                                          : "is being written to its file";
    ch_warn(store->env,
            "%s: an append of %zu bytes to block %" PRIu64
            " has waited %.1f s to be durable: it %s; %" PRIu64 " of %" PRIu64
            " bytes of memory are taken, %" PRIu64
            " can be written out, %u streams wait for room, %u of %u journal segments are in use",
            store->dir, oldest->len, oldest->replica->block, (double)age / 1e9, where,
            store->unwritten_bytes, store->options.unwritten_bytes_max, store->ready_bytes,
            store->room_waiters, live, segments);
}

void blk__watch_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__store *store = arg;
    ch_time told = 0;
    while (!store->closing &&
           ch_cond_wait(&store->closed, ch_next_tick(store->env, LOOK_MS * CH_MS)) == CH_TIMEOUT) {
        const struct blk__extent *oldest = TAILQ_FIRST(&store->under_way);
        ch_time age = oldest ? ch_now(store->env) - oldest->since : 0;
        store->late_gauge->value = age / CH_MS;
        store->stuck = age >= STUCK_MS * CH_MS;
        if (age < LATE_MS * CH_MS) {
            told = 0;
        } else if (age >= 2 * told) { /* less and less often */
            say(store, oldest, age);
            told = age;
        }
    }
}
