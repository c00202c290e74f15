/* What a process counts must come out of its agent's history: once, at the right time, and also
 * after restarts, torn files and a full disk. The verdict about a cell is made of these figures. */
#include <math.h>

#include "chassis/sample.h"
#include "chassis/sim.h"
#include "figures/history.h"
#include "service/sampler.h"
#include "test.h"

enum { PERIOD_S = 10, HOUR_S = 3600, ROOMY = 64 << 20 };

static struct ch_env *env;
static struct base_arena arena;
static struct ch__sampler *sampler;
static struct clu_history history;

static void story_run(void *story)
{
    CH_FIBER_ENTRY();
    env = ch_fiber_env();
    sampler = ch__sampler_new(env);
    clu_history_init(&history, env, "/figures", ROOMY);
    ((void (*)(void))story)();
    clu_history_end(&history);
    ch__sampler_free(sampler);
    base_arena_free(&arena);
}

#define STORY(name)                                        \
    static CH_WAITS void name(void);                       \
    Test(history, name)                                    \
    {                                                      \
        struct ch_sim *sim = ch_sim_new(1);                \
        ch_sim_do(sim, story_run, (void *)name, CH_NEVER); \
        ch_sim_free(sim);                                  \
    }                                                      \
    static CH_WAITS void name(void)

static CH_WAITS Strata__Chassis__V1__Sample *sample_later(bool close, int64_t received_us)
{
    Strata__Chassis__V1__TakeSampleRequest request = { .close = close, .received_us = received_us };

    ch_sleep_until(env, ch_in(env, PERIOD_S * CH_S));
    return ch__sampler_take(sampler, &request, &arena);
}

/* The process counts one call a second. Returns how the last save ended. */
static CH_WAITS enum base_code live(int seconds)
{
    enum base_code code = BASE_OK;

    for (; seconds > 0; seconds -= PERIOD_S) {
        ch_count(ch_counter(env, "calls", "", ""), PERIOD_S);
        clu_segment_add(&history.newest, "demo", "demo/0", sample_later(true, 0));
        code = base_status_drop(clu_history_save(&history));
    }
    return code;
}

static void agent_restart(uint64_t bytes_max)
{
    clu_history_end(&history);
    clu_history_init(&history, env, "/figures", bytes_max);
}

static struct clu_query query_of(const char *metric, const char *by, int seconds, uint32_t steps)
{
    clu_sum_request *request = BASE_NEW(&arena, clu_sum_request);
    struct clu_query query = { .machine = "m1", .end_us = ch_wall_us(env) };

    *request = (clu_sum_request){ .metric = ch_data_str(metric),
                                  .n_by = 1,
                                  .by = BASE_NEW(&arena, ProtobufCBinaryData),
                                  .steps = steps,
                                  .step_us = seconds * 1000000LL / steps };
    *request->by = ch_data_str(by);
    cr_assert(!base_failed(clu_sums_init(&query.sums, request, &arena)));
    return query;
}

static CH_WAITS struct clu_sums ask(const char *metric, const char *by, int seconds, uint32_t steps)
{
    struct clu_query query = query_of(metric, by, seconds, steps);

    cr_assert(!base_failed(clu_history_sum(&history, &query)));
    return query.sums;
}

static long first_value(struct clu_sums sums)
{
    return sums.table->n_rows ? lround(sums.table->rows[0]->steps[0]->value) : 0;
}

static CH_WAITS long calls(int seconds)
{
    return first_value(ask("calls", "job", seconds, 1));
}

STORY(a_look_closes_no_period_and_a_lost_sample_comes_again)
{
    struct ch_counter *counter = ch_counter(env, "calls", "", "");
    const Strata__Chassis__V1__Sample *first = sample_later(true, 0);

    cr_assert_eq(first->n_readings, 0u);
    ch_count(counter, 5);
    cr_assert_eq(sample_later(false, first->end_us)->readings[0]->value, 5);
    ch_count(counter, 2);
    const Strata__Chassis__V1__Sample *lost = sample_later(true, first->end_us);
    cr_assert(lost->readings[0]->value == 7 && lost->begin_us == first->end_us);
    ch_count(counter, 1);
    cr_assert(ch_proto_equal(&sample_later(true, first->end_us)->base, &lost->base));
    cr_assert_eq(sample_later(true, lost->end_us)->readings[0]->value, 1);
}

STORY(steps_share_the_samples_that_they_cut)
{
    live(60);
    const Strata__Clustermgr__V1__Sums *table = ask("calls", "process", 70, 10).table;
    cr_assert(base_bytes_eq_str(ch_bytes_of(table->rows[0]->labels[0]), "demo/0"));
    for (size_t at = 0; at < 10; at++) {
        cr_assert_eq(table->observed[at], at > 0);
        cr_assert_eq(lround(table->rows[0]->steps[at]->value), at == 0 ? 0 : at == 1 ? 4 : 7);
        cr_assert_eq(lround((double)table->late_us[at] / 1e6), at == 1 ? 3 : 0);
    }
}

STORY(a_gauge_has_its_last_value_until_its_process_is_gone)
{
    struct ch_gauge *gauge = ch_gauge(env, "level", "disk=\"a\"", "");

    for (gauge->value = 2; gauge->value >= -1; gauge->value--) {
        live(PERIOD_S);
        struct clu_query query = query_of("level", "disk", 60, 1);
        query.end_us -= 1000000; /* an agent asks for the time before it took the samples */
        cr_assert(!base_failed(clu_history_sum(&history, &query)));
        cr_assert(query.sums.table->n_rows == 1 && first_value(query.sums) == gauge->value);
    }
    ch_sleep_until(env, ch_in(env, CH_S));
    cr_assert_eq(ask("level", "disk", 60, 1).table->n_rows, 0u);
}

STORY(quantiles_come_from_the_buckets_of_all_machines)
{
    for (uint64_t value = 0; value < UINT64_MAX / 20 * 19; value += value / 20 + 1) {
        cr_assert_lt(ch_bucket_of(value), CH_BUCKETS);
        cr_assert_leq(fabs((double)ch_bucket_middle(ch_bucket_of(value)) - (double)value),
                      (double)value / 16);
    }
    for (uint64_t us = 1; us <= 10000; us++) {
        ch_observe(ch_histogram(env, us <= 9000 ? "quick" : "slow", "", ""), us * us);
        if (us % 2000 == 0)
            live(PERIOD_S);
    }
    struct clu_sums all = ask("slow", "job", 60, 1);
    cr_assert(clu_sums_merge(&all, ask("quick", "job", 60, 1).table));
    cr_assert_not(clu_sums_merge(&all, ask("quick", "job", 60, 2).table));
    cr_assert_eq(first_value(all), 10000);
    for (int permille = 9; permille <= 999; permille += 10)
        cr_assert_lt(fabs(clu_sums_quantile(all.table->rows[0]->steps[0], permille / 1e3) /
                              (100.0 * permille * permille) -
                          1),
                     0.0625);
}

STORY(six_hours_outlive_their_agents)
{
    for (int hour = 0; hour < 9; hour++) {
        live(HOUR_S / 4);
        agent_restart(ROOMY);
        live(3 * HOUR_S / 4);
    }
    for (int seconds = 100; seconds <= 6 * HOUR_S; seconds += 500)
        cr_assert_leq(labs(calls(seconds) - seconds), 1, "%d s", seconds);
    cr_assert_lt(calls(9 * HOUR_S), 6 * HOUR_S + HOUR_S / 2);
}

STORY(the_oldest_files_make_room)
{
    agent_restart(8000);
    live(2 * HOUR_S);
    cr_assert_leq(ch_sim_disk_used(ch_sim_node_of(env)), 8100u);
    cr_assert_eq(calls(1200), 1200);
}

STORY(a_full_disk_costs_no_recent_figures)
{
    live(100);
    ch_sim_disk_limit(ch_sim_node_of(env), ch_sim_disk_used(ch_sim_node_of(env)) + 10);
    cr_assert_eq(live(HOUR_S), BASE_RESOURCE_EXHAUSTED);
    cr_assert_eq(calls(600), 600);
    ch_sim_disk_limit(ch_sim_node_of(env), 0);
    cr_assert_eq(live(PERIOD_S), BASE_OK);
    agent_restart(ROOMY);
    cr_assert_eq(calls(100), 100);
}

STORY(a_torn_or_damaged_file_gives_its_whole_records)
{
    const struct base_buf *file = &history.newest.bytes;
    size_t ends[3];
    long whole = 0;

    for (size_t i = 0; i < 3; i++) {
        live(PERIOD_S);
        ends[i] = file->len;
    }
    for (size_t at = 0; at < file->len; at++) {
        struct clu_query torn = query_of("calls", "job", 60, 1),
                         damaged = query_of("calls", "job", 60, 1);

        whole += at == ends[whole];
        clu_segment_sum(base_bytes(file->data, at), &torn);
        file->data[at] ^= 0x81;
        clu_segment_sum(base_buf_bytes(file), &damaged);
        file->data[at] ^= 0x81;
        cr_assert_eq(first_value(torn.sums), whole * PERIOD_S);
        cr_assert_eq(first_value(damaged.sums), whole * PERIOD_S);
    }
}

STORY(too_large_a_question_is_refused)
{
    for (int i = 0; i < 5000; i++)
        ch_count(ch_counter(env, "many", base_arena_printf(&arena, "n=\"%d\"", i), ""), 1);
    live(PERIOD_S);
    cr_assert_eq(ask("many", "n", 1000, 1).table->n_rows, 5000u);
    struct clu_query query = query_of("many", "n", 1000, 1000);
    cr_assert_eq(base_status_drop(clu_history_sum(&history, &query)), BASE_RESOURCE_EXHAUSTED);
    cr_assert_lt(arena.bytes, 2u * CLU_SUMS_BYTES_MAX);
}
