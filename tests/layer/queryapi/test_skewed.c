/* Joins, checks and distinct_on over thousands of entities whose values are skewed or clustered.
 * The model's sixty entities are too few for most of the paths that skip rows, or read by key. */
#include <sys/param.h>

#include "numbers.h"
#include "orders.h"
#include "seeds.h"

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name

enum { ORDERS = 3000, FLAGS = 5, RANKS = 7, SEEDS = 2 };

/* The flags f0 to f4 are 0 or 1, and `rank` is the id's remainder. */
static struct {
    uint64_t random;
    bool flags[ORDERS + 1][FLAGS];
} orders;

static int pick(int n)
{
    orders.random = base_hash(&orders.random, sizeof(orders.random), 1);
    return (int)(orders.random % (uint64_t)n);
}

static const char *upsert(struct bed *t, int id)
{
    const char *flags = "";
    for (int f = 0; f < FLAGS; f++)
        flags = TEXT("%s'f%d':{'integerValue':'%d'},", flags, f, orders.flags[id][f]);
    return TEXT("{'upsert':{'key':{'path':[{'kind':'Order','id':'%d'}]},'properties':{%s"
                "'rank':{'integerValue':'%d'}}}}",
                id, flags, id % RANKS);
}

static CH_WAITS void write_range(struct bed *t, int first, int last)
{
    struct base_buf json = { 0 };
    for (int id = first; id <= last; id++) {
        base_buf_printf(&json, "%s%s", json.len ? "," : "", upsert(t, id));
        if (id % 500 == 0 || id == last)
            bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
                     base_buf_keep_str(&t->arena, &json));
    }
}

/* f0 is rare, and the later flags are ever more common. f3 comes in long stretches. */
static CH_WAITS void write_flags(struct bed *t, uint64_t seed)
{
    static const int one_in[FLAGS] = { 40, 9, 3, 1, 2 };
    orders.random = t->store.seed = seed;
    for (int id = 1; id <= ORDERS; id++) {
        for (int f = 0; f < FLAGS; f++)
            orders.flags[id][f] = pick(one_in[f]) == 0;
        orders.flags[id][3] = orders.flags[id - 1][3] != (pick(300) == 0);
    }
    write_range(t, 1, ORDERS);
    ((struct qry_config *)t->server->config)->statistics_every = 0;
}

/* Returns the ids of all batches as text. */
static CH_WAITS const char *ids_of(struct bed *t, const char *options, const char *gql)
{
    struct base_buf ids = { 0 };
    qry_run_query_request *request = bed_request(t, RUN_QUERY, "{%s" GQL("%s") "}", options, gql);
    for (;;) {
        const qry_run_query_reply *reply = bed_send(t, RUN_QUERY, request, nullptr);
        const qry_batch *batch = reply->batch;
        for (size_t i = 0; i < batch->n_entity_results; i++)
            base_buf_printf(&ids, "%d ", id_of(batch->entity_results[i]));
        if (batch->more_results != MORE(NOT_FINISHED))
            return base_buf_keep_str(&t->arena, &ids);
        request->query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
        request->query = reply->query ?: request->query;
        request->query->start_cursor = batch->end_cursor;
        if (request->query->limit)
            request->query->limit->value -= (int32_t)batch->n_entity_results;
    }
}

static const char *in_transaction(struct bed *t, const char *transaction)
{
    return TEXT("'readOptions':{'transaction':'%s'},", transaction);
}

static uint64_t requests_of(const struct bed *t)
{
    return t->store.gets + t->store.scans;
}

/* ---- joins ---- */

struct join {
    unsigned flags; /* These must be 1. */
    bool by_rank, descending;
    int limit;
};

static const char *gql_of(struct bed *t, struct join join)
{
    const char *filter = "", *direction = join.descending ? "DESC" : "ASC";
    for (int f = 0; f < FLAGS; f++)
        if (join.flags >> f & 1)
            filter = TEXT("%s%sf%d = 1", filter, *filter ? " AND " : "", f);
    return TEXT("SELECT __key__ FROM Order WHERE %s ORDER BY %s__key__ %s LIMIT %d", filter,
                join.by_rank ? TEXT("rank %s, ", direction) : "", direction, join.limit);
}

static const char *answer_of(struct bed *t, struct join join)
{
    struct base_buf ids = { 0 };
    int passes = join.by_rank ? RANKS : 1;
    for (int i = 0; i < passes * ORDERS && join.limit > 0; i++) {
        int at = join.descending ? passes * ORDERS - 1 - i : i, id = at % ORDERS + 1;
        bool matches = !join.by_rank || id % RANKS == at / ORDERS;
        for (int f = 0; f < FLAGS; f++)
            matches = matches && (orders.flags[id][f] || !(join.flags >> f & 1));
        if (matches)
            base_buf_printf(&ids, "%d ", id);
        join.limit -= matches;
    }
    return base_buf_keep_str(&t->arena, &ids);
}

BED_TEST(joins_of_any_densities_find_all_matches)
{
    const char *indexes = "";
    for (int f = 0; f < FLAGS; f++) /* The last index has the other direction of the key. */
        indexes = TEXT("%s{kind: Order, properties: [{name: f%d}, {name: rank}%s]},", indexes, f,
                       f == FLAGS - 1 ? ", {name: __key__, direction: desc}" : "");
    load_indexes(t, indexes);
    FOR_SEEDS (seed, 1, SEEDS) {
        write_flags(t, seed);
        for (int i = 0; i < 150; i++) {
            struct join join = { .flags = 1 + (unsigned)pick((1 << FLAGS) - 1),
                                 .by_rank = pick(2),
                                 .descending = pick(2),
                                 .limit = pick(2) ? 1 + pick(40) : ORDERS };
            const char *options = pick(3) ? "" : in_transaction(t, begin(t, "{}"));
            cr_assert_str_eq(ids_of(t, options, gql_of(t, join)), answer_of(t, join), "%s",
                             gql_of(t, join));
            base_arena_reset(&t->arena);
        }
    }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi join read by key"), 50U);
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi join read by key in a transaction"), 5U);
}

/* Flips a flag while a transaction has read the join. Returns whether its commit was aborted. */
static CH_WAITS bool flip_aborts(struct bed *t, struct join join, int id, int flag, bool *matters)
{
    struct base_status status;
    const char *transaction = begin(t, "{}");
    const char *before = ids_of(t, in_transaction(t, transaction), gql_of(t, join));
    orders.flags[id][flag] ^= true;
    write_range(t, id, id);
    *matters = strcmp(before, answer_of(t, join)) != 0;
    commit(t, transaction, "a", id * FLAGS + flag, &status); /* It must change something. */
    orders.flags[id][flag] ^= true;
    write_range(t, id, id);
    base_arena_reset(&t->arena);
    return base_status_drop(status) == BASE_ABORTED;
}

/* f0 guides the join. A flip of a common flag matters only for an order that has f0. */
BED_TEST(a_join_by_key_conflicts_with_each_write_that_changes_it_and_with_few_others)
{
    enum { LIMIT = 12 };
    int needless = 0, others = 0;
    t->store.plain_answers = true;
    write_flags(t, 1);
    for (int id = 1; id <= ORDERS; id++) {
        orders.flags[id][0] = id % 80 == 0;
        orders.flags[id][2] = id % 400 != 0;
    }
    write_range(t, 1, ORDERS);
    const struct join join = { .flags = 1 << 0 | 1 << 2 | 1 << 4, .limit = LIMIT };
    int last = 0;
    for (const char *ids = answer_of(t, join); *ids; ids = strchr(ids, ' ') + 1)
        last = atoi(ids);
    for (int id = 10; id <= ORDERS; id += 10)
        for (int flag = 0; flag < FLAGS; flag += 2) {
            bool matters, aborts = flip_aborts(t, join, id, flag, &matters);
            cr_assert(aborts || !matters, "f%d of order %d has changed unnoticed", flag, id);
            if (flag == 0)
                continue;
            cr_assert(!aborts || id < last + 80, "f%d of order %d lies behind the limit", flag, id);
            others += !orders.flags[id][0] && id < last;
            needless += !orders.flags[id][0] && id < last && aborts;
        }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi join read by key in a transaction"), 0U);
    cr_assert_lt(needless, others / 4, "%d of %d", needless, others);
}

BED_TEST(a_join_with_a_sparse_stream_needs_few_requests)
{
    t->store.plain_answers = true;
    write_flags(t, 1);
    const struct join join = { .flags = 1 << 0 | 1 << 2 | 1 << 4, .limit = ORDERS };
    uint64_t before = requests_of(t);
    cr_assert_str_eq(ids_of(t, "", gql_of(t, join)), answer_of(t, join));
    cr_assert_leq(requests_of(t) - before, 12U, "%" PRIu64, requests_of(t) - before);
}

/* ---- scans that skip ---- */

enum { NAMES = 60 };

/* Every third name is a number. The others are strings of many lengths, some with a NUL. */
static const char *name_value(struct bed *t, int name)
{
    if (name < NAMES / 3)
        return TEXT("{'integerValue':'%d'}", name * 257);
    return TEXT("{'stringValue':'%d%s%.*s'}", name, name % 4 ? "" : "\\u0000\\u0001", name % 11,
                "OrderOrder");
}

static int name_of(int id)
{
    return (id - 1) % NAMES;
}

static CH_WAITS void write_names(struct bed *t)
{
    struct base_buf json = { 0 };
    for (int id = 1; id <= ORDERS; id++) {
        base_buf_printf(&json,
                        "%s{'upsert':{'key':{'path':[{'kind':'Order','id':'%d'}]},'properties':{"
                        "'name':%s,'at':{'integerValue':'%d'},'rare':{'integerValue':'%d'}}}}",
                        json.len ? "," : "", id, name_value(t, name_of(id)), id, id % 100);
        if (id % 500 == 0)
            bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
                     base_buf_keep_str(&t->arena, &json));
    }
    ((struct qry_config *)t->server->config)->statistics_every = 0;
    load_indexes(t, "{kind: Order, properties: [{name: name}, {name: at, direction: desc}]},"
                    "{kind: Order, properties: [{name: at}, {name: rare}]}");
}

/* The ids from `first` on, in `count` steps. */
static const char *series(struct bed *t, int first, int step, int count)
{
    const char *ids = "";
    for (int i = 0; i < count; i++)
        ids = TEXT("%s%d ", ids, first + i * step);
    return ids;
}

static CH_WAITS void check_skips(struct bed *t, const char *gql, const char *answer,
                                 uint64_t requests_max)
{
    uint64_t before = requests_of(t);
    cr_assert_str_eq(ids_of(t, "", gql), answer, "%s", gql);
    cr_assert(!t->store.plain_answers || requests_of(t) - before <= requests_max,
              "%" PRIu64 " requests: %s", requests_of(t) - before, gql);
}

BED_TEST(distinct_on_and_checks_skip_rows_in_few_requests)
{
#define NAMED "SELECT DISTINCT ON (name) name FROM Order "
    write_names(t);
    for (uint64_t seed = 0; seed < 20; seed++) {
        t->store.seed = seed;
        t->store.plain_answers = seed == 0;
        check_skips(t, NAMED "ORDER BY name", series(t, 1, 1, NAMES), 8);
        check_skips(t, NAMED "ORDER BY name LIMIT 50", series(t, 1, 1, 50), 8);
        check_skips(t, NAMED "ORDER BY name DESC", series(t, ORDERS, -1, NAMES), 8);
        check_skips(t, NAMED "ORDER BY name, at DESC", series(t, ORDERS - NAMES + 1, 1, NAMES), 9);
        check_skips(t, NAMED "ORDER BY name DESC, at", series(t, NAMES, -1, NAMES), 9);
        /* The first row of each name fails the check, so the walk needs what lies behind it. */
        check_skips(t, NAMED "WHERE at <= 600 ORDER BY name, at DESC",
                    series(t, 600 - NAMES + 1, 1, NAMES), 3 * NAMES);
        check_skips(t, "SELECT __key__ FROM Order WHERE at > 0 AND rare < 1 LIMIT 20",
                    series(t, 100, 100, 20), 8);
        base_arena_reset(&t->arena);
    }
    cr_assert_gt(ch_sim_probe_count(t->sim, "queryapi page cut at a hole"), 0U);
}
