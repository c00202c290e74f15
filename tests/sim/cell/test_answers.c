/* test_answers.c: Datastore's queries, aggregations and lookups agree with the model
 * (model_checks.h) on the real layers. A shortcut of one layer can break an assumption of the next,
 * which no test on a double shows. The seed draws the thresholds, so that a few hundred entities
 * take the paths of a million, and the run fails if one of the shortcuts was never taken.
 *
 * Writers update and delete entities all the time, and sometimes nearly all of them. Tablets split,
 * merge and move. Some worlds have several shards or zones, reads at followers, history files, or
 * crashes. */
#include <sys/param.h>

#include "answers.h"
#include "seeds.h"
#include "swarm.h"
#include "vectors.h"

#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

enum { SEEDS = 60, SEEDS_FOR_SHORTCUTS = 20, RUN_S = 20000 };
enum {
    PHASES = 4,        /* Each has another share of deleted entities. */
    QUERIES = 12,      /* A phase has so many. */
    JOINS = 3,         /* So many are counted after each query. */
    VECTORS_EVERY = 3, /* queries */
    RECENT_QUERIES = 4,
    INDEXES_KEPT = 4,
    SIDE_READERS = 3,
    SIDE_EVERY_MS = 1000,
    SHORT_RETENTION_S = 20,
};

struct reader {
    struct model_checker w; /* It comes first, so that `follow` finds the reader. */
    struct bed bed;
    struct model_query recent[RECENT_QUERIES]; /* Repeats of these meet the caches. */
    int recent_count;
    int64_t acknowledged_us; /* A read of the present must be no older than this. */
};

static struct {
    struct ds_api api;
    bool crashes, is_over;
    size_t running;           /* So many fibers run beside the main reader. */
    int64_t index_deleted_us; /* The last deletion of an index was before this time. */
} world;

static int pick(struct model_checker *w, int n)
{
    return model_pick(&w->model, n);
}

/* ---- snapshots ---- */

static CH_WAITS void *call(struct model_checker *w, int method, const char *json)
{
    struct base_status status;
    void *reply = model_send(w, method, json, &status);

    MUST(reply, "%s: %s", json, base_status_text(&status));
    return reply;
}

static CH_WAITS void read_at(struct model_checker *w, int64_t time_us)
{
    writers_model_at(&w->model, time_us);
    w->reading = MODEL_AT_SNAPSHOT;
    w->snapshot =
        TEXT("'readTime':%s", bed_json(w->t, qry_time_of(&w->t->arena, (uint64_t)time_us)));
    if (pick(w, 4))
        return;
    const Google__Datastore__V1__BeginTransactionResponse *begun =
        call(w, BEGIN, TEXT("{'transactionOptions':{'readOnly':{%s}}}", w->snapshot));

    w->snapshot = TEXT("'transaction':'%s'", bed_base64(w->t, begun->transaction));
}

static CH_WAITS void follow(struct model_checker *w, int64_t time_us)
{
    int64_t acknowledged_us = ((struct reader *)w)->acknowledged_us;

    MUST(time_us >= acknowledged_us, "a read at %" PRId64 " misses the commit at %" PRId64, time_us,
         acknowledged_us);
    read_at(w, time_us);
}

static void read_beside_writers(struct reader *reader)
{
    reader->w.reading = MODEL_BESIDE_WRITERS;
    reader->acknowledged_us = writers_newest_us();
}

/* Returns the time of a commit, or the microsecond before it, well within the retention. */
static int64_t past_time(struct model_checker *w)
{
    int64_t time_us = writers_commit_us((size_t)pick(w, 1 << pick(w, 9))) - pick(w, 2);

    if (cell.options.history_s != SHORT_RETENTION_S)
        return time_us;
    return MAX(time_us, ch_wall_us(cell_env()) - SHORT_RETENTION_S * 1000000 / 4);
}

/* ---- readers ---- */

static struct reader *reader_new(uint64_t index)
{
    struct reader *reader = BASE_NEW(&cell.arena, struct reader);
    struct model_checker *w = &reader->w;

    reader->bed.env = cell_env();
    w->t = &reader->bed;
    w->follow = follow;
    w->retries = world.crashes;
    w->ad_hoc = index > 0;
    w->model.random = cell.seed * 97 + index;
    snprintf(w->project, sizeof(w->project), "p");
    return reader;
}

static void choose_query(struct reader *reader)
{
    struct model_checker *w = &reader->w;

    base_arena_reset(&reader->bed.arena);
    reader->bed.client = world.api.servers[pick(w, (int)world.api.server_count)];
    if (reader->recent_count > 0 && pick(w, 3) == 0) {
        w->query = reader->recent[pick(w, MIN(reader->recent_count, RECENT_QUERIES))];
        return;
    }
    (pick(w, 2) ? model_make_equalities : model_make_query)(&w->model, &w->query);
    /* Most of the model's queries need a composite index, but these take other shortcuts. */
    if (pick(w, 3) == 0)
        w->query = (struct model_query){ .name_space = w->query.name_space,
                                         .kind = w->query.kind,
                                         .all = { w->query.all[0] },
                                         .all_count = pick(w, 2) && w->query.all_count > 0 };
    else if (pick(w, 4) == 0)
        model_make_join(&w->model, &w->query);
    reader->recent[reader->recent_count++ % RECENT_QUERIES] = w->query;
}

/* Every index makes each commit larger, so a few are kept. */
static CH_WAITS void delete_some_indexes(struct model_checker *w)
{
    const Strata__Queryapi__V1__ListReply *list = call(w, LIST_INDEXES, "{}");

    for (size_t i = 0; list->n_indexes > INDEXES_KEPT + VECTOR_INDEXES && i < list->n_indexes;
         i++) {
        struct base_status status = BASE_STATUS_OK;

        if (list->indexes[i]->ready && !list->indexes[i]->vector && pick(w, 2))
            model_send(w, DELETE_INDEX, TEXT("{'id':'%" PRIu64 "'}", list->indexes[i]->id),
                       &status);
        MUST(!base_failed(status) || (world.crashes && status.code == BASE_NOT_FOUND), "%s",
             base_status_text(&status));
        base_status_free(&status);
        world.index_deleted_us = MAX(ch_wall_us(cell_env()), writers_newest_us());
    }
}

/* Makes all checks of one query: while the writers pause, beside them, or in the past. */
static CH_WAITS void check_query(struct reader *reader)
{
    struct model_checker *w = &reader->w;
    int when = pick(w, 3);
    int64_t time_us = past_time(w);

    choose_query(reader);
    /* The index decides the order of projected properties. Whether a deleted index serves the past
     * depends on the definitions that a server has cached, and a crash changes those. */
    if (when == 2 && time_us <= world.index_deleted_us)
        w->query.projected_count = 0;
    if (when == 0) {
        writers_pause(true);
        writers_model_at(&w->model, INT64_MAX);
        w->reading = MODEL_AT_REST;
    } else if (when == 1) {
        read_beside_writers(reader);
    } else {
        read_at(w, time_us);
    }
    model_check_results(w);
    model_check_rest(w, pick(w, 4));
    model_check_changed_query(w);
    model_check_lookup(w);
    if (when == 1)
        read_beside_writers(reader);
    model_check_count(w);
    if (when == 1)
        read_beside_writers(reader);
    model_check_metadata(w);
    if (when != 2)
        implicit_transaction_check(w, &world.api);
    if (when == 1)
        read_beside_writers(reader);
    model_check_sums(w);
    /* Only a long join crosses the ends of many pages, and a count of it costs little. */
    for (int i = 0; i < JOINS; i++) {
        model_make_join(&w->model, &w->query);
        model_check_count(w);
    }
    writers_pause(false);
    delete_some_indexes(w);
}

/* These readers make single requests, all at the same moments, so that their reads share
 * messages. */
static void side_reader_main(void *arg)
{
    CH_FIBER_ENTRY();
    static void (*const checks[])(struct model_checker *)
        CH_WAITS_SLOT = { model_check_count, model_check_sums, model_check_lookup };
    struct reader *reader = arg;
    const ch_time period = SIDE_EVERY_MS * CH_MS;

    writers_model_at(&reader->w.model, INT64_MAX);
    while (!world.is_over) {
        ch_time rest = period - ch_sim_now(cell.sim) % period;

        cell_rest(rest, rest);
        choose_query(reader);
        read_beside_writers(reader);
        checks[pick(&reader->w, 3)](&reader->w);
    }
    base_arena_free(&reader->bed.arena);
    world.running--;
}

/* ---- the world ---- */

static void faults_main(void *arg)
{
    CH_FIBER_ENTRY();
    while (!world.is_over)
        cell_faults(FAULT_MOVE | (world.crashes ? FAULT_KILL : 0), 4 * CH_S, 2 * CH_S);
    world.running--;
}

static void run_beside(ch_fiber_fn *main, void *arg)
{
    world.running++;
    OK(ch_gate_spawn(&cell.gate, "beside the reader", main, arg));
}

/* The rows of a database that was deleted before have a prefix, which each read must handle. */
static CH_WAITS void begin_later_generation(void)
{
    ds_mutation *mutation = ds_upsert(&cell.arena, ds_entity_new(&cell.arena, "K", "old"));

    MUST(ds_commit(&world.api, &cell.arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE, "%s",
         world.api.said);
    world.api.database = "(default)";
    MUST(ds_delete_database(&world.api, &cell.arena) == DS_DONE, "%s", world.api.said);
    world.api.database = "";
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    static const int densities[] = { 100, 95, 60, 4 };
    struct reader *reader = reader_new(0);

    cell_up();
    ds_open(&world.api, cell_env(), 0);
    if (cell_below(4) == 0)
        begin_later_generation();
    writers_start(&world.api, world.crashes);
    writers_model_at(&reader->w.model, INT64_MAX);
    vectors_start(&reader->w, &world.api);
    if (cell.options.spread)
        cell_shards_move();
    run_beside(faults_main, NULL);
    for (uint64_t i = 1; i <= SIDE_READERS; i++)
        run_beside(side_reader_main, reader_new(i));
    for (int phase = 0; phase < PHASES; phase++) {
        writers_set_density(densities[phase ? cell_below(4) : 0]);
        for (int i = 0; i < QUERIES; i++) {
            check_query(reader);
            if (i % VECTORS_EVERY == 0)
                vectors_check_some(&reader->w, &world.api);
            cell_rest(0, CH_S);
        }
    }
    world.is_over = cell.stop = true;
    while (world.running > 0)
        cell_rest(50 * CH_MS, 50 * CH_MS);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": %d entities, %d results, %d indexes, %.0f s\n",
                cell.seed, reader->w.model.count, reader->w.results, reader->w.missing,
                (double)ch_sim_now(cell.sim) / 1e9);
    MUST(reader->w.results > QUERIES, "the queries have only %d results", reader->w.results);
    writers_stop();
    base_arena_free(&reader->bed.arena);
    ds_close(&world.api);
    cell_down();
}

static void run_seed(uint64_t seed)
{
    /* Crashes can delay a query's checks beyond a short retention. */
    static const int64_t retentions_s[] = { 0, 3600, SHORT_RETENTION_S, 0, 3600 };
    /* A zone that has fallen behind lacks the past. And shards compete for the row cache only if
     * the database is sharded, and each of them may use all of it. */
    const char *const limits[] = { "--retention=3600s", "--behind-bytes=256MiB",
                                   seed % 2 && seed % 8 != 7 ? "--cache-bytes=auto" : NULL, NULL };
    struct cell_options options = {
        .thresholds = true,
        .patient = true,
        .spread = seed % 2,
        .followers = seed % 3 == 0,
        .zones = seed % 11 < 2,
        .history_s = retentions_s[seed % 5],
        .limits = retentions_s[seed % 5] == SHORT_RETENTION_S ? limits + 1 : limits,
    };

    memset(&world, 0, sizeof(world));
    world.crashes = seed % 5 >= 3;
    model_use_inner_keys(seed % 7 < 2);
    model_use_foreign_keys(true);
    cell_watch();
    cell_begin(seed, &options);
    ch_sim_do(cell.sim, run, NULL, RUN_S * CH_S);
    cell_end();
}

Test(sim_cell, answers_agree_with_the_model, .timeout = 30000)
{
    uint64_t count = seeds_count(SEEDS);

    cr_assert_eq(swarm_run(seeds_first(20000), count, run_seed), 0u);
    cr_assert(count < SEEDS_FOR_SHORTCUTS || shortcuts_missed() == 0);
}
