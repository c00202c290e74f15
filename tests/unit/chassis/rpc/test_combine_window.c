/* An adaptive window (chassis/combine.h) saves messages where CPU time is scarce, and costs no
 * throughput where distance or syncs take the time. Callers send one operation after another to a
 * model of a server on the simulated clock. It has one thread, and one sync in flight. */
#include <sys/param.h>

#include "chassis/combine.h"
#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "google/protobuf/duration.pb-c.h"
#include "test.h"

enum { CALLERS = 32, OPS = 3200, MESSAGE_US = 200, OP_US = 80 };

static struct world {
    size_t callers;
    ch_time distance, sync;
    bool urgent;
    bool starved; /* so all work takes 20 times as long */
    size_t stuck; /* the number of a message that takes a second; 0: none */
    struct ch_combiner combiner;
    ch_time thread_free, sync_begins, took;
    size_t ops, messages, stuck_ops, slow_ops;
} world;

static CH_WAITS struct base_status serve(void *env, struct ch_combined_message *message)
{
    message->results = BASE_NEW_ARRAY(message->arena, ProtobufCMessage *, message->count);
    message->result_count = message->count;
    message->typical = true;
    if (++world.messages == world.stuck) {
        world.stuck_ops = message->count;
        ch_sleep_until(env, ch_in(env, CH_S));
    }
    world.thread_free =
        MAX(world.thread_free, ch_now(env)) +
        (MESSAGE_US + OP_US * (ch_time)message->count) * (world.starved ? 20 : 1) * CH_US;
    if (world.sync_begins < world.thread_free)
        world.sync_begins = MAX(world.thread_free, world.sync_begins + world.sync);
    ch_sleep_until(env, world.sync_begins + world.sync + world.distance);
    return BASE_STATUS_OK;
}

static bool is_urgent(const ProtobufCMessage *op)
{
    return world.urgent;
}

static void run_caller(void *env)
{
    CH_FIBER_ENTRY();
    Google__Protobuf__Duration op = GOOGLE__PROTOBUF__DURATION__INIT;
    struct base_arena arena = { 0 };
    while (world.ops++ < OPS) {
        ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, 8) * 100 * CH_US));
        ch_time begun = ch_now(env);
        struct ch_combined call = { .op = &op.base, .deadline = CH_NEVER, .arena = &arena };
        cr_assert_eq(base_status_drop(ch_combine(&world.combiner, &call)), BASE_OK);
        world.took += ch_now(env) - begun;
        world.slow_ops += ch_now(env) - begun > 15 * CH_MS;
    }
    base_arena_free(&arena);
}

static void run_callers(void *kind)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_fiber_env();
    struct ch_gather callers;
    ch_thread_load_simulate(env, (struct ch_thread_load){ .starved = world.starved });
    ch_gather_init(&callers, "callers");
    struct ch_gate gate;
    ch_gate_init(&gate, env, "messages");
    ch_combiner_init(&world.combiner, kind, env, env, &gate);
    for (size_t i = 0; i < world.callers; i++)
        ch_gather_add(&callers, run_caller, env);
    ch_gather_wait(&callers);
    ch_gate_stop(&gate);
    cr_assert(!world.combiner.under_way && !world.combiner.waiting && !world.combiner.gathering);
}

static struct world run(struct world given, bool adaptive)
{
    struct ch_combiner_kind kind = { "a message", CH_COMBINE_OPS_MAX, .send = serve,
                                     .is_urgent = adaptive ? is_urgent : NULL };
    struct ch_sim *sim = ch_sim_new(1);
    world = given;
    ch_sim_do(sim, run_callers, &kind, ch_sim_now(sim) + 1000 * CH_S);
    ch_sim_free(sim);
    return world;
}

Test(window, narrows_for_a_busy_server)
{
    const struct world busy = { CALLERS, .sync = 100 * CH_US };
    struct world fixed = run(busy, false), adaptive = run(busy, true);
    cr_assert_lt(adaptive.messages, fixed.messages * 2 / 3);
    cr_assert_leq(adaptive.took, fixed.took);
}

Test(window, of_any_kind_narrows_on_a_full_machine)
{
    struct world roomy = run((struct world){ CALLERS }, false);
    struct world full = run((struct world){ CALLERS, .starved = true }, false);
    cr_assert_lt(full.messages, roomy.messages * 3 / 4);
}

Test(window, stays_wide_elsewhere)
{
    const struct world worlds[] = { { 1, .sync = 100 * CH_US },
                                    { 3, .sync = 100 * CH_US },
                                    { CALLERS, .sync = 100 * CH_US, .urgent = true },
                                    { CALLERS, .sync = 5 * CH_MS },
                                    { CALLERS, 2 * CH_MS, 100 * CH_US },
                                    { CALLERS, 60 * CH_MS, CH_MS } };
    for (size_t i = 0; i < sizeof worlds / sizeof *worlds; i++) {
        struct world fixed = run(worlds[i], false), adaptive = run(worlds[i], true);
        cr_assert_leq(adaptive.took, fixed.took * 102 / 100, "world %zu", i);
        cr_assert_geq(adaptive.messages, fixed.messages * 9 / 10, "world %zu", i);
    }
}

Test(window, lets_others_pass_a_message_that_waits)
{
    run((struct world){ CALLERS, .sync = 100 * CH_US, .stuck = 100 }, true);
    cr_assert(world.stuck_ops && world.stuck_ops < CALLERS);
    cr_assert_eq(world.slow_ops, world.stuck_ops);
}

static CH_WAITS struct base_status serve_slowly(void *env, struct ch_combined_message *message)
{
    message->results = BASE_NEW_ARRAY(message->arena, ProtobufCMessage *, 1);
    message->result_count = 1;
    world.combiner.delay = CH_S;
    world.ops = OPS; /* no caller sends a second one */
    ch_sleep_until(env, ch_in(env, CH_S));
    return BASE_STATUS_OK;
}

Test(window, delays_do_not_add_up_for_operations_that_share_no_message)
{
    struct ch_combiner_kind kind = { "a message", 1, .send = serve_slowly, .is_urgent = is_urgent };
    struct ch_sim *sim = ch_sim_new(1);
    world = (struct world){ 3 };
    ch_sim_do(sim, run_callers, &kind, ch_sim_now(sim) + 10 * CH_S);
    ch_sim_free(sim);
    cr_assert(world.took > 3 * CH_S && world.took <= 3 * CH_S + 21 * CH_MS);
}
