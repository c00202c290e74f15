/* What happens to databases in the background, and between two tests: entities expire, are counted,
 * and go when everything is to go. */
#include "bed.h"
#include "chassis/marker.h"
#include "google/longrunning/operations.strata.h"
#include "chassis/metrics.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "upkeep/upkeep.h"

#define FIELD "projects/p/databases/(default)/collectionGroups/A/fields/at"
#define PUT(op) "{'mode':'NON_TRANSACTIONAL','mutations':[{'" op "':%s}]}"

static struct qry_config *config_of(struct bed *t)
{
    return (struct qry_config *)t->server->config;
}

/* Entities of kind A expire by `at`; rounds come every second. */
static CH_WAITS void expire(struct bed *t, const char *config)
{
    bed_call(t, bed_method(qry_field_update),
             "{'field':{'name':'" FIELD "'%s},'updateMask':'ttlConfig'}", config);
    config_of(t)->ttl_every = CH_S;
    config_of(t)->statistics_every = 0; /* they are entities too */
}

/* An entity with a property `at`, and one that is always indexed. */
static CH_WAITS void put(struct bed *t, const char *name_space, const char *name, const char *at)
{
    bed_call(
        t, COMMIT, PUT("upsert"),
        base_arena_printf(&t->arena,
                          "{'key':{'partitionId':{'namespaceId':'%s'},'path':[{'kind':'A','name':"
                          "'%s'}]},'properties':{'v':{'integerValue':'1'},'at':%s}}",
                          name_space, name, at));
}

/* A timestamp so many seconds from now, as JSON. `more`: of the value. */
static CH_WAITS const char *in(struct bed *t, int64_t seconds, const char *more)
{
    struct base_buf text = { 0 };
    OK(ch_proto_to_json(
        &qry_time_of(&t->arena, (uint64_t)(ch_wall_us(t->env) + seconds * 1000000))->base, false,
        &text));
    const char *out = base_arena_printf(&t->arena, "{'timestampValue':%.*s%s}",
                                        BASE_FMT(base_buf_bytes(&text)), more);
    base_buf_free(&text);
    return out;
}
#define INDEXED(seconds) in(t, seconds, "")
#define UNINDEXED(seconds) in(t, seconds, ",'excludeFromIndexes':true")

static size_t count(struct bed *t, const char *letter)
{
    return double_count(&t->store, "p/", base_bytes_str(letter));
}

static CH_WAITS void wait_for(struct bed *t, size_t entities)
{
    for (int tries = 0; count(t, "E") > entities; tries++) {
        cr_assert(tries < 600, "%zu entities stay, not %zu", count(t, "E"), entities);
        ch_sleep_until(t->env, ch_in(t->env, CH_S));
    }
    cr_assert_eq(count(t, "E"), entities);
}

static CH_WAITS void pass(struct bed *t, int seconds)
{
    ch_sleep_until(t->env, ch_in(t->env, seconds * CH_S));
}

/* An entity goes some time after its timestamp, with all its index entries and without its
 * descendants. It does not matter whether the property is indexed, nor in which namespace it is.
 * Whatever has no timestamp there stays. */
BED_TEST(expired_entities_go)
{
    put(t, "", "indexed", INDEXED(-10));
    put(t, "", "unindexed", UNINDEXED(-10));
    put(t, "far", "away", INDEXED(-10));
    put(t, "", "later", INDEXED(3600));
    put(t, "", "later too", UNINDEXED(3600));
    put(t, "", "null", "{'nullValue':null}");
    put(t, "", "number", "{'integerValue':'5'}");
    put(t, "", "array",
        base_arena_printf(&t->arena, "{'arrayValue':{'values':[%s]}}", INDEXED(-10)));
    bed_call(t, COMMIT, PUT("insert"),
             "{'key':{'path':[{'kind':'A','name':'indexed'},{'kind':'B','id':'1'}]}}");
    bed_call(t, COMMIT, PUT("insert"),
             "{'key':{'path':[{'kind':'B','id':'1'}]},'properties':{'at':{'timestampValue':"
             "'2001-01-01T00:00:00Z'}}}");
    expire(t, ",'ttlConfig':{}");
    wait_for(t, 7);
    pass(t, 100);
    cr_assert_eq(count(t, "E"), 7u);
    cr_assert_eq(count(t, "K"), 7u, "one row an entity");
    cr_assert_eq(count(t, "P"), 5 + 4 + 1u, "v; at, unless it is excluded; of kind B");
    pass(t, 3600);
    wait_for(t, 5);
}

/* The walk to entities whose property is not indexed gets to the last one, even if it takes many
 * rounds and passes many that stay. */
BED_TEST(long_walk)
{
    enum { COUNT = 2000, COMMIT_SIZE = 500 };
    for (int i = 0; i < COUNT; i += COMMIT_SIZE) {
        struct base_buf all = { 0 };
        for (int k = i; k < i + COMMIT_SIZE; k++)
            base_buf_printf(&all, "%s{'insert':{'key':{'path':[{'kind':'A','id':'%d'}]}}}",
                            k > i ? "," : "", k + 1);
        bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%.*s]}",
                 BASE_FMT(base_buf_bytes(&all)));
        base_buf_free(&all);
    }
    put(t, "", "last", UNINDEXED(-10)); /* names come after ids */
    expire(t, ",'ttlConfig':{}");
    t->store.scan_us = 10 * 1000000; /* a round has time for a few pages */
    pass(t, 120);
    cr_assert_eq(count(t, "E"), COUNT + 1u);
    for (int tries = 0; count(t, "E") > COUNT; tries++) {
        cr_assert(tries < 60, "it never gets there");
        pass(t, 60);
    }
}

/* The offset counts from the timestamp. When the time to live is taken back, nothing expires. */
BED_TEST(offset_and_end)
{
    put(t, "", "x", INDEXED(0));
    expire(t, ",'ttlConfig':{'expirationOffset':'1000s'}");
    pass(t, 990);
    cr_assert_eq(count(t, "E"), 1u);
    wait_for(t, 0);
    expire(t, "");
    put(t, "", "x", INDEXED(-5000));
    pass(t, 1000);
    cr_assert_eq(count(t, "E"), 1u);
    cr_assert_eq(double_count(&t->store, "upkeep", BASE_BYTES_LIT("T")), 0u, "no work is left");
}

/* An entity whose timestamp is moved into the future after it was found expired, and right before
 * it would be deleted, stays. */
BED_TEST(moved_at_the_last_moment)
{
    put(t, "", "x", INDEXED(-10));
    expire(t, ",'ttlConfig':{}");
    uint64_t before = t->store.entity_gets, commits = t->server->commits->value;
    t->store.delay_us_max = 50 * 1000000;
    while (t->store.entity_gets == before)
        ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    t->store.delay_us_max = 0; /* the answer is long in coming */
    put(t, "", "x", INDEXED(5000));
    while (t->server->commits->value < commits + 2) /* the round's, beside the put */
        pass(t, 1);
    cr_assert_eq(count(t, "E"), 1u);
    cr_assert_eq(t->server->expired->value, 0u);
    pass(t, 5000);
    wait_for(t, 0);
    cr_assert_eq(t->server->expired->value, 1u);
}

/* A server that dies in the middle leaves the rest to another one. */
BED_TEST(expiry_after_a_death)
{
    enum { COUNT = 1000 };
    bed_second(t);
    for (int i = 0; i < COUNT; i++)
        put(t, "", base_arena_printf(&t->arena, "%d", i), INDEXED(-10));
    t->store.delay_us_max = 10000;
    expire(t, ",'ttlConfig':{}");
    while (count(t, "E") == COUNT)
        ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    ch_sim_kill(t->node);
    cr_assert_gt(count(t, "E"), 0u, "it dies before its work is done");
    wait_for(t, 0);
    cr_assert_eq(count(t, "P"), 0u);
}

/* ---- statistics ---- */

static CH_WAITS const qry_batch *query(struct bed *t, const char *name_space, const char *query)
{
    qry_run_query_reply *reply = bed_call(
        t, RUN_QUERY, "{'partitionId':{'namespaceId':'%s'},'query':%s}", name_space, query);
    return reply->batch;
}

/* A property of the only result. */
static int64_t number(const qry_batch *batch, const char *name)
{
    cr_assert_eq(batch->n_entity_results, 1u);
    const qry_entity *entity = batch->entity_results[0]->entity;
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), name))
            return entity->properties[i]->value->integer_value;
    cr_assert_fail("no %s", name);
    return 0;
}

#define ALL(kind) "{'kind':[{'name':'" kind "'}]}"
#define OF_KIND(stat, name)                                                                    \
    "{'kind':[{'name':'" stat "'}],'filter':{'propertyFilter':{'property':{'name':'kind_name'" \
    "},'op':'EQUAL','value':{'stringValue':'" name "'}}}}"

static CH_WAITS void count_again(struct bed *t)
{
    config_of(t)->statistics_every = CH_S;
    pass(t, 130); /* a server tells once a minute what it has written to */
}

/* Statistics are entities that ordinary queries find. Before the first round there are none. They
 * follow the database, and do not show where kinds, namespaces or all entities are listed. Clients
 * cannot write them. */
BED_TEST(statistics)
{
    cr_assert_eq(query(t, "", ALL("__Stat_Total__"))->n_entity_results, 0u);
    for (int i = 0; i < 3; i++)
        put(t, "far", base_arena_printf(&t->arena, "%d", i), UNINDEXED(0));
    bed_call(
        t, COMMIT, PUT("insert"),
        "{'key':{'partitionId':{'namespaceId':'far'},'path':[{'kind':'A','name':'0'},{'kind':'B'"
        ",'id':'1'}]}}");
    size_t rows = count(t, "K") + count(t, "P");
    count_again(t);
    const qry_batch *total = query(t, "", ALL("__Stat_Total__"));
    cr_assert_eq(number(total, "count"), 4);
    cr_assert_eq(number(total, "builtin_index_count"), (int64_t)rows);
    cr_assert_eq(number(total, "composite_index_count"), 0);
    cr_assert_eq(number(total, "bytes"),
                 number(total, "entity_bytes") + number(total, "builtin_index_bytes"));
    cr_assert_eq(number(query(t, "", OF_KIND("__Stat_Kind__", "A")), "count"), 3);
    cr_assert_eq(number(query(t, "far", OF_KIND("__Stat_Ns_Kind__", "B")), "count"), 1);
    cr_assert_eq(number(query(t, "far", ALL("__Stat_Ns_Total__")), "count"), 4);
    cr_assert_eq(query(t, "far", ALL("__kind__"))->n_entity_results, 2u);
    cr_assert_eq(query(t, "", ALL("__kind__"))->n_entity_results, 0u);
    cr_assert_eq(query(t, "", ALL("__namespace__"))->n_entity_results, 1u, "only \"far\"");
    cr_assert_eq(query(t, "far", "{}")->n_entity_results, 4u, "statistics are found by kind only");
    cr_assert_eq(query(t, "", "{}")->n_entity_results, 0u);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "reserved", PUT("upsert"),
              "{'key':{'path':[{'kind':'__Stat_Kind__','name':'A'}]}}");
    bed_call(
        t, COMMIT, PUT("delete"),
        "{'partitionId':{'namespaceId':'far'},'path':[{'kind':'A','name':'0'},{'kind':'B','id':"
        "'1'}]}");
    count_again(t);
    cr_assert_eq(number(query(t, "", ALL("__Stat_Total__")), "count"), 3);
    cr_assert_eq(query(t, "", OF_KIND("__Stat_Kind__", "B"))->n_entity_results, 0u);
    uint64_t commits = t->store.commits_done;
    pass(t, 1000);
    cr_assert_eq(t->store.commits_done, commits, "nothing has changed");
    const char *yaml = "indexes:\n- kind: A\n  properties:\n  - name: v\n  - name: at\n";
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    put(t, "far", "1", INDEXED(0));
    count_again(t);
    cr_assert_eq(number(query(t, "", ALL("__Stat_Total__")), "composite_index_count"), 1);
}

static CH_WAITS void done_well(struct bed *t, const Google__Longrunning__Operation *begun)
{
    const Google__Longrunning__Operation *o = bed_call(
        t, WAIT_OPERATION, "{'name':'%.*s','timeout':'900s'}", BASE_FMT(ch_bytes_of(begun->name)));
    cr_assert(o->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE, "%s",
              bed_json(t, o));
}

/* An export leaves statistics out, since no import could store them. A client's kind whose name
 * only begins like theirs is exported. */
BED_TEST(statistics_are_not_exported)
{
    put(t, "", "1", UNINDEXED(0));
    bed_call(t, COMMIT, PUT("upsert"), "{'key':{'path':[{'kind':'__Stat_mine','id':'1'}]}}");
    count_again(t);
    cr_assert_eq(query(t, "", ALL("__Stat_Total__"))->n_entity_results, 1u);
    config_of(t)->statistics_every = 0; /* or the imported database could get its own */
    ((struct qry_config *)t->server->config)->export_dir = "/exports";
    done_well(t, bed_call(t, EXPORT, "{'outputUrlPrefix':'gs://b/x'}"));
    done_well(t, bed_call(t, IMPORT, "{'projectId':'q','inputUrl':'gs://b/x'}"));
    cr_assert_eq(double_count(&t->store, "q/", BASE_BYTES_LIT("E")), 2u);
}

/* ---- reset ---- */

static CH_WAITS const char *reset(struct bed *t, int code)
{
    return bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, code);
}

/* Counts the rows of the current generation that begin with a letter. */
static CH_WAITS size_t current(struct bed *t, const char *database, char letter)
{
    const char from[] = { letter, 0 }, to[] = { (char)(letter + 1), 0 };
    return bed_rows(t, t->server->txn, database, from, to).count;
}

/* POST /reset empties all databases, with their index entries and statistics, if that is allowed.
 * Index definitions stay. */
BED_TEST(reset_empties_everything)
{
    const char *yaml = "indexes:\n- kind: A\n  properties:\n  - name: v\n  - name: at\n";
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    for (int i = 0; i < 1200; i++)
        put(t, i % 2 ? "far" : "", base_arena_printf(&t->arena, "%d", i), "{'integerValue':'1'}");
    bed_call(
        t, COMMIT,
        "{'projectId':'q','databaseId':'other','mode':'NON_TRANSACTIONAL','mutations':[{'insert'"
        ":{'key':{'path':[{'kind':'A','id':'1'}]}}}]}");
    count_again(t);
    cr_assert(strstr(reset(t, 403), "--allow-reset"));
    cr_assert_gt(current(t, "p/", 'E'), 1200u, "statistics too");
    config_of(t)->allow_reset = true;
    reset(t, 200);
    for (const char *letter = "EKPC"; *letter; letter++) {
        cr_assert_eq(current(t, "p/", *letter), 0u, "%c", *letter);
        cr_assert_eq(current(t, "q/other", *letter), 0u, "%c", *letter);
    }
    put(t, "", "x", "{'integerValue':'1'}");
    cr_assert_eq(current(t, "p/", 'C'), 1u);
    reset(t, 200); /* again, at once */
    cr_assert_eq(current(t, "p/", 'E'), 0u);
}

/* The server that is asked need not have heard of a database. */
BED_TEST(reset_empties_what_another_server_wrote)
{
    put(t, "", "x", "{'integerValue':'1'}");
    qry_upkeep_free(t->server); /* it forgets its own writes */
    config_of(t)->allow_reset = true;
    reset(t, 200);
    cr_assert_eq(current(t, "p/", 'E'), 0u);
}

/* Tests for the Firestore emulator empty one database by this URL. The others must stay. */
BED_TEST(one_database_is_emptied)
{
    static const char url[] = "/emulator/v1/projects/p/databases/(default)/documents";
    put(t, "", "x", "{'integerValue':'1'}");
    bed_call(t, COMMIT,
             "{'databaseId':'other','mode':'NON_TRANSACTIONAL','mutations':[{'insert'"
             ":{'key':{'path':[{'kind':'A','id':'1'}]}}}]}");
    cr_assert(strstr(bed_rest(t, "DELETE", url, "", "", BASE_BYTES_EMPTY, 403), "--allow-reset"));
    config_of(t)->allow_reset = true;
    config_of(t)->statistics_every = 0;
    bed_rest(t, "GET", url, "", "", BASE_BYTES_EMPTY, 404);
    bed_rest(t, "DELETE", "/emulator/v1/projects/p/databases/(default)/documents/A/x", "", "",
             BASE_BYTES_EMPTY, 404);
    bed_rest(t, "DELETE", "/emulator/v1/projects/p/databases/(default)", "", "", BASE_BYTES_EMPTY,
             404);
    bed_rest(t, "POST", "/emulator/v1/projects/p:export", "", "", BASE_BYTES_EMPTY, 404);
    bed_rest(t, "DELETE", "/emulator/v1/projects/new/databases/(default)/documents", "", "",
             BASE_BYTES_EMPTY, 200);
    cr_assert_gt(current(t, "p/", 'E'), 0u);
    bed_rest(t, "DELETE", url, "", "", BASE_BYTES_EMPTY, 200);
    cr_assert_eq(current(t, "p/", 'E'), 0u);
    cr_assert_gt(current(t, "p/other", 'E'), 0u);
}

/* Only an emulator lets clients name the files of its host. */
BED_TEST(a_cluster_refuses_local_paths)
{
    static const char json[] = "application/json";
    config_of(t)->export_dir = "/exports";
    config_of(t)->allow_reset = true;
    cr_assert(strstr(bed_rest(t, "POST", "/v1/projects/p:export", json, "",
                              BASE_BYTES_LIT("{\"output_url_prefix\": \"/tmp/e\"}"), 400),
                     "gs://"));
    cr_assert(strstr(bed_rest(t, "POST", "/v1/projects/p:import", json, "",
                              BASE_BYTES_LIT("{\"input_url\": \"e\"}"), 400),
                     "gs://"));
    bed_rest(t, "POST", "/emulator/v1/projects/p:export", json, "",
             BASE_BYTES_LIT("{\"export_directory\": \"/tmp\"}"), 404);
}

/* Java's LocalDatastoreHelper sends an empty form, and needs a 200. */
BED_TEST(shutdown_writes_its_file)
{
    static const char form[] = "application/x-www-form-urlencoded";
    struct base_buf file = { 0 };
    put(t, "", "x", "{'integerValue':'1'}"); /* the server is there */
    cr_assert(
        strstr(bed_rest(t, "POST", "/shutdown", form, "", BASE_BYTES_EMPTY, 403), "strata down"));
    config_of(t)->shutdown_file = "/shutdown";
    bed_rest(t, "GET", "/shutdown", "", "", BASE_BYTES_EMPTY, 404);
    cr_assert_eq(base_status_drop(ch_file_read_all(t->server->env, "/shutdown", 100, &file)),
                 BASE_NOT_FOUND);
    bed_rest(t, "POST", "/shutdown", form, "", BASE_BYTES_EMPTY, 200);
    OK(ch_file_read_all(t->server->env, "/shutdown", 100, &file));
    base_buf_free(&file);
}

static void shut_down_at_commit(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    while (count(t, "E") < 2)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    OK(ch_marker_set(t->server->env, "/shutdown"));
}

/* The export at exit may have begun, so not even a commit in flight is acknowledged. */
BED_TEST(shutdown_stops_writes_but_not_reads)
{
    static const char write[] = "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':"
                                "{'path':[{'kind':'A','id':'%d'}]}}}]}";
    struct ch_gate gate;
    bed_call(t, COMMIT, write, 1);
    config_of(t)->shutdown_file = "/shutdown";
    config_of(t)->allow_reset = true;
    t->store.delay_us_max = 2000000;
    ch_gate_init(&gate, t->env, "test");
    OK(ch_gate_spawn(&gate, "shutdown", shut_down_at_commit, t));
    bed_fails(t, COMMIT, BASE_UNAVAILABLE, "shutting down", write, 2);
    ch_gate_join_always(&gate);
    bed_fails(t, COMMIT, BASE_UNAVAILABLE, "shutting down", write, 3);
    bed_fails(t, LIST_OPERATIONS, BASE_UNAVAILABLE, "shutting down", "{'name':'projects/p'}");
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 503);
    qry_run_query_reply *all = bed_call(t, RUN_QUERY, "{'query':{'kind':[{'name':'A'}]}}");
    cr_assert_eq(all->batch->n_entity_results, 2);
}

/* ---- fills that die right after their last commit ---- */

static CH_WAITS void row_write(struct bed *t, const char *database, struct txn_write write)
{
    OK(qry_write(t->server, database, (struct txn_commit){ .writes = &write, .write_count = 1 },
                 ch_in(t->env, CH_S)));
}

static struct qry_database database_of(struct bed *t)
{
    return (struct qry_database){ t->env, t->server->txn, "p/", ch_in(t->env, CH_S), &t->arena };
}

BED_TEST(a_database_stays_listed_for_expiry_while_it_is_filled)
{
    row_write(t, "p/", (struct txn_write){ qry_version_key(), .value = QRY_VERSION_FILLING });
    OK(qry_upkeep_filled(database_of(t)));
    config_of(t)->ttl_every = CH_S;
    pass(t, 30);
    cr_assert_eq(double_count(&t->store, "upkeep", BASE_BYTES_LIT("T")), 1u);
}

BED_TEST(a_replaced_database_is_listed_for_expiry_again)
{
    expire(t, ",'ttlConfig':{}");
    row_write(t, "upkeep",
              (struct txn_write){ { BASE_BYTES_LIT("U"), BASE_BYTES_LIT("Tp/") }, true });
    put(t, "", "old", INDEXED(-10));
    OK(qry_upkeep_replaces(database_of(t)));
    wait_for(t, 0);
}
