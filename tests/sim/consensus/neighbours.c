/* neighbours.c: see neighbours.h. Each neighbour makes a store, votes for a while, and removes
 * it. */
#include "neighbours.h"

static CH_WAITS struct base_status live(struct neighbours *neighbours, const char *dir)
{
    struct ch_env *env = ch_fiber_env();
    struct con_store_write write = { .save_vote = true };
    struct con_store store;

    BASE_TRY(con_store_local_remove(env, dir));
    BASE_TRY(con_store_shared_open(neighbours->journal, dir, &store));
    struct base_status status = store.load(store.self, &(struct con_store_visitor){ 0 });

    while (!base_failed(status) && !ch_cancelled() && ++write.term < 60) {
        status = store.write(store.self, &write);
        if (neighbours->pause && write.term % 10 == 0) /* both wake at the same time */
            (void)ch_sleep_until(env, (ch_now(env) / neighbours->pause + 1) * neighbours->pause);
    }
    store.close(store.self);
    return status;
}

static void neighbour(void *arg)
{
    CH_FIBER_ENTRY();
    struct neighbours *neighbours = arg;
    const char *dir = neighbours->started++ ? "data/left" : "data/right";

    while (!ch_cancelled())
        if (base_status_drop(live(neighbours, dir)) != BASE_OK)
            (void)ch_sleep_until(ch_fiber_env(), ch_in(ch_fiber_env(), 50 * CH_MS));
}

struct base_status neighbours_start(struct neighbours *neighbours, struct ch_env *env,
                                    ch_time pause)
{
    *neighbours = (struct neighbours){ .pause = pause };
    ch_gate_init(&neighbours->gate, env, "neighbours");
    BASE_TRY(con_journal_open(env, "data", 128 << 10, &neighbours->journal));
    BASE_TRY(ch_gate_spawn(&neighbours->gate, "neighbour", neighbour, neighbours));
    return ch_gate_spawn(&neighbours->gate, "neighbour", neighbour, neighbours);
}

void neighbours_stop(struct neighbours *neighbours)
{
    if (!neighbours->journal)
        return;
    ch_gate_stop(&neighbours->gate);
    con_journal_close(neighbours->journal);
    neighbours->journal = NULL;
}
