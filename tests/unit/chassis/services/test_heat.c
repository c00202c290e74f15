/* What a process remembers for its observers is bounded, and true: keys (heat.h) and events. */
#include <math.h>

#include "chassis/event.h"
#include "chassis/heat.h"
#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "test.h"

static void simulate(ch_main_fn *body)
{
    struct ch_sim *sim = ch_sim_new(1);
    struct ch_sim_node *node = ch_sim_node(sim, "server", "10.0.0.1");
    ch_sim_start(node, body, NULL);
    ch_sim_run(sim, NULL, NULL, CH_NEVER);
    cr_assert(!ch_sim_running(node));
    ch_sim_free(sim);
}

static bool use(struct ch_env *env, const char *key)
{
    bool taken = ch_heat_count(env);
    if (taken)
        ch_heat_keep(env, "table", base_bytes_str(key), key, false);
    return taken;
}

static double uses(struct ch_env *env, const char *key, int seconds, size_t limit)
{
    struct base_arena arena = { 0 };
    size_t count;
    const struct ch_heat_sample *all =
        ch_heat_list(env, CH_HEAT_USES, seconds * CH_S, limit, &arena, &count);
    double sum = 0;
    cr_assert(count <= limit);
    for (size_t i = 0; i < count; i++)
        sum += base_bytes_eq_str(all[i].key, key) ? all[i].weight : 0;
    base_arena_free(&arena);
    return sum;
}

static int estimates(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    size_t taken = 0;
    for (int second = 0; second < 200; second++) {
        for (int i = 0; i < 10000; i++)
            taken += use(env, i % 4 ? "other" : second < 100 ? "early" : "late");
        ch_sleep_until(env, ch_in(env, CH_S));
    }
    cr_assert(taken < 2000000 / 25, "%zu keys were copied", taken);
    cr_assert(fabs(uses(env, "late", 60, 9999) / 150000 - 1) < 0.1);
    cr_assert(fabs(uses(env, "late", 60, 500) / 150000 - 1) < 0.25, "thinned out");
    cr_assert(uses(env, "early", 60, 9999) == 0);
    cr_assert(fabs(uses(env, "early", 3600, 9999) / 250000 - 1) < 0.25);
    ch_sleep_until(env, ch_in(env, 3601 * CH_S));
    use(env, "other"); /* in a slot that was full */
    cr_assert(uses(env, "other", 60, 9999) == 1 && uses(env, "other", 3600, 9999) == 1);
    return 0;
}

Test(heat, few_samples_tell_how_often_a_key_was_used_and_when)
{
    simulate(estimates);
}

static int long_keys(struct ch_env *env, void *arg)
{
    struct base_arena arena = { 0 };
    size_t count;
    for (int i = 0; i < 3; i++)
        use(env, base_arena_printf(&arena, "%04000d", i % 2));
    const struct ch_heat_sample *all = ch_heat_list(env, CH_HEAT_USES, CH_S, 10, &arena, &count);
    cr_assert(count == 3 && all[0].cut && all[0].key.len + strlen(all[0].shown) < 300);
    cr_assert(!base_bytes_eq(all[0].key, all[1].key) && base_bytes_eq(all[0].key, all[2].key));
    base_arena_free(&arena);
    return 0;
}

Test(heat, long_keys_are_cut_and_stay_apart)
{
    simulate(long_keys);
}

static int rare_contention(struct ch_env *env, void *arg)
{
    struct base_arena arena = { 0 };
    size_t count;
    ch_heat_contend(env, base_bytes_str("shop"), base_bytes_str("rare"), 7 * CH_MS, true);
    cr_assert(uses(env, "rare", 60, 9999) == 0);
    for (int i = 0; i < 100000; i++)
        use(env, "other");
    const struct ch_heat_sample *all =
        ch_heat_list(env, CH_HEAT_CONTENTION, CH_S, 10, &arena, &count);
    cr_assert(count == 1 && base_bytes_eq_str(all->key, "rare") && !all->cut);
    cr_assert(all->weight == 1 && all->waited == 7 * CH_MS && all->aborted);
    all = ch_heat_list(env, CH_HEAT_USES, CH_S, 10, &arena, &count);
    cr_assert(count > 0 && base_bytes_eq_str(all->key, "other"));
    base_arena_free(&arena);
    return 0;
}

Test(heat, contention_is_sampled_apart_from_reads_and_writes)
{
    simulate(rare_contention);
}

static int events(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    cr_assert(!ch_event_get(env, 0));
    for (int i = 0; i < 1000; i++)
        ch_event(env, CH_LOG_INFO, "%d", i);
    for (int i = 0; i < 60; i++) {
        ch_sleep_until(env, ch_in(env, CH_S));
        ch_trouble(env, "log", "no room");
    }
    ch_trouble_over(env, "log");
    cr_assert_str_eq(ch_event_get(env, 0)->text, "log recovered after 59.0 s");
    cr_assert(strstr(ch_event_get(env, 1)->text, "no room"));
    cr_assert_str_eq(ch_event_get(env, 2)->text, "999");
    cr_assert(ch_event_get(env, CH_EVENTS_MAX - 1) && !ch_event_get(env, CH_EVENTS_MAX));
    return 0;
}

Test(event, the_newest_are_kept_and_a_trouble_makes_two)
{
    simulate(events);
}

static int decisions(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    ch_scaling_event(env, "first");
    for (int i = 0; i < 1000; i++)
        ch_event(env, CH_LOG_INFO, "%d", i);
    cr_assert_str_eq(ch_event_get(env, CH_EVENTS_MAX - 1)->text, "scaling: first");
    for (int i = 0; i < 1000; i++)
        ch_scaling_event(env, "%d", i);
    cr_assert_str_eq(ch_event_get(env, 0)->text, "scaling: 999");
    cr_assert_str_eq(ch_event_get(env, CH_EVENTS_MAX / 2)->text, "999");
    return 0;
}

Test(events, decisions_and_other_events_do_not_push_each_other_out)
{
    simulate(decisions);
}
