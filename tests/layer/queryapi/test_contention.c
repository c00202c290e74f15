/* Snapshots that advance, and writes that take turns, over the txlayer's double. */
#include "numbers.h"

/* A lookup, a query, a sum and a write each meet something newer than the snapshot. */
BED_TEST(pessimistic_refresh)
{
    struct base_status status;
    make_pessimistic(t);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), -1);
    put(t, "y", 1);
    cr_assert_eq(get(t, transaction, "y"), 1);
    put(t, "q", 2);
    qry_run_query_reply *found =
        bed_call(t, RUN_QUERY,
                 "{'readOptions':{'transaction':'%s'},'gqlQuery':{'allowLiterals':true,'"
                 "queryString':'SELECT * FROM A WHERE v = 2'}}",
                 transaction);
    cr_assert_eq(found->batch->n_entity_results, 1);
    put(t, "c", 3);
    qry_aggregate_reply *sum =
        bed_call(t, AGGREGATE,
                 "{'readOptions':{'transaction':'%s'},'gqlQuery':{'allowLiterals':true,'"
                 "queryString':'SELECT SUM(v) FROM A WHERE v < 4'}}",
                 transaction);
    cr_assert_eq(sum->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value,
                 6);
    put(t, "w", 4);
    cr_assert(commit(t, transaction, "w", 5, &status), "%s", base_status_text(&status));
    cr_assert_eq(total(t), 11);
}

/* A silent transaction loses its locks. Its snapshot must then not advance past the write. */
BED_TEST(pessimistic_silence)
{
    make_pessimistic(t);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), -1);
    FAILS(BASE_ABORTED, try_put(t, "x", 1));
    FAILS(BASE_ABORTED, try_put(t, "x", 1));
    put(t, "x", 1);
    put(t, "y", 1);
    bed_fails(t, LOOKUP, BASE_ABORTED, "contention",
              "{'readOptions':{'transaction':'%s'},'keys':[" KEY("A", "y") "]}", transaction);
}

struct counting {
    struct bed *t;
    int sum;
    bool stop;
};

#define INCREMENT                                                                                  \
    "{'upsert':{'key':" KEY("A", "n") "},'propertyMask':{},'propertyTransforms':[{'property':'v'," \
                                      "'increment':{'integerValue':1}}]}"

static void count_up(void *arg)
{
    CH_FIBER_ENTRY();
    struct counting *counting = arg;
    while (!counting->stop) {
        bed_call(counting->t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[" INCREMENT "]}");
        counting->sum++;
    }
}

/* Of many writes of one entity none fails, not even one with too many keys to lock. */
BED_TEST(writes_take_turns)
{
    struct counting counting = { t };
    struct base_buf many = { 0 };
    for (int i = 1; i <= TXN_LOCK_KEYS_MAX; i++)
        base_buf_printf(&many, "{'delete':{'path':[{'kind':'B','id':%d}]}},", i);
    put(t, "n", 0);
    t->store.delay_us_max = 2000;
    for (int pessimistic = 0; pessimistic < 2; pessimistic++) {
        struct ch_gather all;
        if (pessimistic)
            make_pessimistic(t);
        counting.stop = false;
        ch_gather_init(&all, "counters");
        for (int i = 0; i < 100; i++)
            ch_gather_add(&all, count_up, &counting);
        for (int i = 0; i < 3; i++, counting.sum++)
            bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%.*s" INCREMENT "]}",
                     BASE_FMT(base_buf_bytes(&many)));
        counting.stop = true;
        ch_gather_wait(&all);
        cr_assert_eq(get(t, "", "n"), counting.sum);
    }
    cr_assert_leq(t->store.aborted, (uint64_t)counting.sum, "a write conflicts once at most");
    base_buf_free(&many);
}

struct loading {
    struct bed *t;
    const char *project;
    int done;
};

static void commit_much(void *arg)
{
    CH_FIBER_ENTRY();
    struct loading *loading = arg;
    struct base_buf many = { 0 };
    for (int i = 1; i <= 600; i++)
        base_buf_printf(&many, "%s{'delete':{'path':[{'kind':'B','id':%d}]}}", i > 1 ? "," : "", i);
    bed_call(loading->t, COMMIT, "{'projectId':'%s','mode':'NON_TRANSACTIONAL','mutations':[%.*s]}",
             loading->project, BASE_FMT(base_buf_bytes(&many)));
    loading->done++;
    base_buf_free(&many);
}

BED_TEST(projects_take_turns_at_the_memory_for_commits)
{
    struct loading flood = { t, "flood" };
    struct ch_gather all;
    put(t, "n", 0);
    ch_sem_init(&t->server->commit_bytes, 2 * (size_t)QRY_COMMIT_SMALL); /* for one at a time */
    t->store.delay_us_max = 100000;
    ch_gather_init(&all, "flood");
    for (int i = 0; i < 20; i++)
        ch_gather_add(&all, commit_much, &flood);
    (void)!ch_sleep_until(t->env, ch_in(t->env, 50 * CH_MS));
    commit_much(&(struct loading){ t, "quiet" });
    cr_assert_lt(flood.done, 5);
    ch_gather_wait(&all);
}
