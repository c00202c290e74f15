/* Small requests that ask for much: none may end the server, take its memory, or store what cannot
 * be read again. */
#include "bed.h"
#include "chassis/http.h"
#include "google/longrunning/operations.pb-c.h"

#define MIB ((size_t)1 << 20)
#define KEY "{'path':[{'kind':'A','id':'1'}]}"
#define AT_ONCE "{'singleUseTransaction':{},'mutations':[%s]}"

/* `format`, once for each number from 0 on. */
static const char *times(struct bed *t, int count, const char *between, const char *format)
{
    struct base_buf out = { 0 };
    for (int i = 0; i < count; i++) {
        base_buf_put_str(&out, i ? between : "");
        base_buf_printf(&out, format, i, i, i);
    }
    base_buf_put_u8(&out, 0);
    return (const char *)base_buf_keep(&t->arena, &out).data;
}

#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
#define LETTERS(count) ((char *)memset(base_arena_calloc(&t->arena, (count) + 1, 1), 'x', count))
#define UNINDEXED(count) TEXT("{'stringValue':'%s','excludeFromIndexes':true}", LETTERS(count))
#define NUMBERS(count) \
    TEXT("{'arrayValue':{'values':[%s]}}", times(t, count, ",", "{'integerValue':'%d'}"))

static CH_WAITS void start(struct bed *t)
{
    bed_call(t, LIST_INDEXES, "{}");
}

static CH_WAITS void put(struct bed *t, int id, const char *properties)
{
    bed_call(t, COMMIT, AT_ONCE,
             TEXT("{'upsert':{'key':{'path':[{'kind':'A','id':'%d'}]},'properties':{%s}}}", id,
                  properties));
}

/* Runs a request that must end with `code`, and returns the memory that it holds then. A commit
 * begins close to its limit, which makes the test quick: the memory is never touched. */
static CH_WAITS size_t cost(struct bed *t, int method, enum base_code code, const char *json)
{
    struct base_arena arena = { 0 };
    struct qry_request request = { t->server, &arena, CH_NEVER, { BASE_BYTES_LIT("p") }, "p/" };
    size_t before = method == COMMIT ? QRY_COMMIT_MEMORY_MAX - 8 * MIB : 0;
    void *reply;
    request.deadline = ch_in(t->env, 60 * CH_S);
    base_arena_alloc(&arena, 1);
    base_arena_alloc(&arena, before);
    struct base_status status =
        qry_methods[method].run(&request, bed_request(t, method, "%s", json), &reply);
    cr_assert_eq(status.code, code, "%.200s", base_status_text(&status));
    size_t bytes = arena.bytes - before;
    base_status_free(&status);
    base_arena_free(&arena);
    return bytes;
}

/* ---- commits ---- */

/* A transform puts its operand deeper into an entity than it lay in the request. The entity must
 * stay one that can be decoded, or nobody could delete it. */
BED_TEST(transform_that_nests_too_deep)
{
    const char *operand =
        TEXT("%s{'timestampValue':'2000-01-01T00:00:00Z'}%s",
             times(t, 18, "", "{'entityValue':{'properties':{'a':{'arrayValue':{'values':["),
             times(t, 18, "", "]}}}}}"));
    const char *deep = TEXT("{'upsert':{'key':" KEY "},'propertyTransforms':[{'property':'a.b.c',"
                            "'appendMissingElements':{'values':[%s]}}]}",
                            operand);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "nested", AT_ONCE,
              TEXT("%s,{'upsert':{'key':" KEY "},'propertyMask':{'paths':['b']}}", deep));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "nested", AT_ONCE, deep);
}

/* Each mutation with a mask copies its entity. */
BED_TEST(many_masks_on_one_entity)
{
    put(t, 1, TEXT("'v':%s", UNINDEXED(500000)));
    const char *masks =
        times(t, 100, ",", "{'upsert':{'key':" KEY "},'propertyMask':{'paths':['w']}}");
    cr_assert_lt(cost(t, COMMIT, BASE_INVALID_ARGUMENT, TEXT(AT_ONCE, masks)), 16 * MIB);
}

/* Each transform of an array copies it. */
BED_TEST(many_transforms_of_one_array)
{
    put(t, 1, TEXT("'v':%s", NUMBERS(10000)));
    const char *mutation =
        TEXT("{'upsert':{'key':" KEY "},'propertyMask':{},'propertyTransforms':[%s]}",
             times(t, 300, ",", "{'property':'v','removeAllFromArray':{}}"));
    cr_assert_lt(cost(t, COMMIT, BASE_INVALID_ARGUMENT, TEXT(AT_ONCE, mutation)), 16 * MIB);
}

/* Each index row repeats its entity's key. */
BED_TEST(long_keys_with_many_values)
{
    const char *one =
        TEXT("{'upsert':{'key':{'path':[{'kind':'%s','name':'%s%%d'}]},'properties':{'v':%s}}}",
             LETTERS(1400), LETTERS(1400), NUMBERS(500));
    start(t);
    cr_assert_lt(cost(t, COMMIT, BASE_INVALID_ARGUMENT, TEXT(AT_ONCE, times(t, 20, ",", one))),
                 16 * MIB);
}

/* The name of an inner property repeats those of all outer ones. It is needed only for a row. */
BED_TEST(long_names_around_many_properties)
{
    const char *outer = TEXT("'%s':{'entityValue':{'properties':{", LETTERS(1500));
    const char *mutation =
        TEXT("{'upsert':{'key':" KEY ",'properties':{%s%s%s}}}", times(t, 15, "", outer),
             times(t, 2000, ",", "'%d':{'entityValue':{}}"), times(t, 15, "", "}}}"));
    start(t);
    cr_assert_lt(cost(t, COMMIT, BASE_OK, TEXT(AT_ONCE, mutation)), 2 * MIB);
}

/* The rows of an entity are deleted in one commit. So it must not grow, in steps that each fit into
 * a commit, to more than one can delete. */
BED_TEST(entity_that_grows_step_by_step)
{
    const char *key = TEXT("{'path':[{'kind':'%s','name':'%s'}]}", LETTERS(1400), LETTERS(1400));
    const char *step = TEXT("{'upsert':{'key':%s,'properties':{'%%s':%s}},"
                            "'propertyMask':{'paths':['%%s']}}",
                            key, NUMBERS(3500));
    bed_call(t, COMMIT, AT_ONCE, TEXT(step, "a", "a"));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "more than 24 MiB", AT_ONCE, TEXT(step, "b", "b"));
    bed_call(t, COMMIT, AT_ONCE, TEXT("{'delete':%s}", key));
}

/* ---- many at once ---- */

struct writer {
    struct bed *t;
    int id;
    size_t bytes; /* that its commit holds from the beginning; they are never touched */
    enum base_code code;
};

static void write_one(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *w = arg;
    struct bed *t = w->t;
    struct base_arena arena = { 0 };
    struct qry_request request = { t->server, &arena, CH_NEVER, { BASE_BYTES_LIT("p") }, "p/" };
    void *reply;
    base_arena_alloc(&arena, 1);
    base_arena_alloc(&arena, w->bytes);
    void *commit = bed_request(t, COMMIT, AT_ONCE,
                               TEXT("{'upsert':{'key':{'path':[{'kind':'A','id':'%d'}]}}}", w->id));
    w->code = base_status_drop(qry_commit(&request, commit, &reply));
    base_arena_free(&arena);
}

/* Each of these commits is within its own limit, but together they are not. Some are told to come
 * again, and one at least comes through. */
BED_TEST(commits_that_grow_together)
{
    struct writer writers[8];
    struct ch_gather gather;
    int done = 0;
    start(t);
    t->store.delay_us_max = 10000;
    ch_gather_init(&gather, "writers");
    for (int i = 0; i < 8; i++) {
        writers[i] = (struct writer){ t, i + 1, 330 * MIB };
        ch_gather_add(&gather, write_one, &writers[i]);
    }
    ch_gather_wait(&gather);
    for (int i = 0; i < 8; i++) {
        cr_assert(writers[i].code == BASE_OK || writers[i].code == BASE_RESOURCE_EXHAUSTED);
        done += writers[i].code == BASE_OK;
    }
    cr_assert(done > 0 && done < 8, "%d", done);
    cr_assert_eq(t->server->memory, 0);
}

static CH_WAITS void put_large(struct bed *t)
{
    for (int id = 1; id <= 6; id++)
        put(t, id,
            TEXT("'v':{'arrayValue':{'values':[{'doubleValue':1}]}},'w':%s", UNINDEXED(700000)));
}

/* When others hold all the memory, a search that keeps much is refused. Small work goes on, and the
 * build of an index makes do with small pages. */
BED_TEST(others_hold_all_the_memory)
{
    t->store.plain_answers = true;
    const char *nearest =
        "{'query':{'kind':[{'name':'A'}],'findNearest':{'vectorProperty':{'name':'v'},"
        "'queryVector':{'arrayValue':{'values':[{'doubleValue':0}]}},"
        "'distanceMeasure':'EUCLIDEAN','limit':%d}}}";
    put_large(t);
    t->server->memory = QRY_MEMORY_MAX;
    bed_fails(t, RUN_QUERY, BASE_RESOURCE_EXHAUSTED, "try again", nearest, 6);
    bed_call(t, RUN_QUERY, nearest, 1);
    put(t, 7, "");
    uint64_t commits = t->store.commits_done;
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str("indexes:\n- kind: A\n  ancestor: yes\n  properties:\n"
                                       "  - name: v\n")));
    cr_assert_geq(t->store.commits_done - commits, 7, "the build wrote one large page");
    cr_assert_eq(t->server->memory, QRY_MEMORY_MAX);

    struct ch_server *small; /* it gives the task its memory limit */
    const struct ch_server_options options = { "10.0.0.1:0", .memory_limit = 16 << 20 };
    cr_assert_eq(base_status_drop(ch_server_new(t->server->env, &options, &small)), BASE_OK);
    t->server->memory = 2 << 20;
    bed_fails(t, RUN_QUERY, BASE_RESOURCE_EXHAUSTED, "try again", nearest, 6);
    t->server->memory = 0;
    bed_call(t, RUN_QUERY, nearest, 6); /* alone it may exceed the share */
    ch_server_stop(small, 0);
}

static void release_memory_later(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_server *server = arg;
    (void)!ch_sleep_until(server->env, ch_in(server->env, 3 * CH_S));
    server->memory -= QRY_MEMORY_MAX;
}

/* A client's commit waits for memory until its deadline, and its tries do not add up. It still
 * gets the keys of its new entities. */
BED_TEST(a_commit_waits_for_memory)
{
    const char *mutations = "{'insert':{'key':{'path':[{'kind':'B'}]}}}";
    for (int id = 1; id <= 6; id++)
        mutations = TEXT("%s,{'delete':{'path':[{'kind':'A','id':'%d'}]}}", mutations, id);
    for (int transactional = 0; transactional < 2; transactional++) {
        struct ch_gather gather;
        put_large(t);
        t->server->memory = QRY_MEMORY_MAX;
        bed_fails(t, COMMIT, BASE_RESOURCE_EXHAUSTED, "try again", AT_ONCE, mutations);
        const Google__Datastore__V1__BeginTransactionResponse *begun =
            bed_call(t, bed_method(qry_begin_transaction), "{}");
        ch_gather_init(&gather, "others");
        ch_gather_add(&gather, release_memory_later, t->server);
        const qry_commit_reply *reply =
            transactional ? bed_call(t, COMMIT, "{'transaction':'%s','mutations':[%s]}",
                                     bed_base64(t, begun->transaction), mutations)
                          : bed_call(t, COMMIT, AT_ONCE, mutations);
        ch_gather_wait(&gather);
        cr_assert(reply->mutation_results[0]->key && reply->index_updates > 6);
        cr_assert_eq(t->server->memory, 0);
    }
}

/* A commit of a few bytes can read 64 MiB before it knows. Only a few do so at once. */
BED_TEST(large_reads_take_turns)
{
    t->store.plain_answers = true;
    put_large(t);
    const char *deletes =
        TEXT(AT_ONCE, "{'delete':" KEY "},{'delete':{'path':[{'kind':'A','id':'2'}]}},"
                      "{'delete':{'path':[{'kind':'A','id':'3'}]}}");
    cr_assert(ch_sem_try_acquire(&t->server->large_reads, QRY_LARGE_READS));
    bed_call(t, COMMIT, AT_ONCE, "{'delete':{'path':[{'kind':'A','id':'4'}]}}");
    cost(t, COMMIT, BASE_DEADLINE_EXCEEDED, deletes);
    ch_sem_release(&t->server->large_reads, QRY_LARGE_READS);
    bed_call(t, COMMIT, "%s", deletes);
}

enum { HUGE_COUNT = 70, HUGE_BYTES = 1000000 }; /* more than a commit may keep */

/* Each kind of value is in an entity of 1 MB twice: indexed, and beside it excluded. */
static CH_WAITS void put_huge(struct bed *t)
{
    const char *part = UNINDEXED(HUGE_BYTES / 4);
    const char *properties =
        TEXT("'n':{'integerValue':'1'},'text':%s,'none':{'arrayValue':{}},"
             "'mixed':{'arrayValue':{'values':[%s,{'integerValue':'2'}]}},"
             "'hidden':{'arrayValue':{'values':[%s]}},"
             "'inner':{'entityValue':{'properties':{'text':%s,'n':{'integerValue':'3'}}}},"
             "'user':{'meaning':20,'entityValue':{'properties':{'email':%s,'auth_domain':%s}}}",
             part, part, part, part, UNINDEXED(5), UNINDEXED(5));
    for (int id = 1; id <= HUGE_COUNT; id++)
        put(t, id, properties);
}

/* `format` has the id of an entity once. */
static const char *for_all_huge(struct bed *t, const char *format)
{
    const char *all = TEXT(format, 1);
    for (int id = 2; id <= HUGE_COUNT; id++)
        all = TEXT("%s,%s", all, TEXT(format, id));
    return TEXT(AT_ONCE, all);
}

#define KEY_WITH_ID "{'path':[{'kind':'A','id':'%d'}]}"

/* A commit keeps only the indexed values of the entities that it deletes or overwrites. It changes
 * the same index rows as a commit for each entity would. */
BED_TEST(a_commit_replaces_more_than_it_can_hold)
{
    const char *mutations[] = {
        "{'delete':" KEY_WITH_ID "}",
        "{'upsert':{'key':" KEY_WITH_ID ",'properties':{'n':{'integerValue':'1'}}}}",
    };
    for (size_t i = 0; i < 2; i++) {
        put_huge(t);
        const qry_commit_reply *one = bed_call(t, COMMIT, AT_ONCE, TEXT(mutations[i], 1));
        const qry_commit_reply *all = bed_call(t, COMMIT, "%s", for_all_huge(t, mutations[i]));
        cr_assert_eq(all->index_updates, (HUGE_COUNT - 1) * one->index_updates);
        cr_assert_eq(bed_rows(t, t->server->txn, "p/", "E", "F").count, i * HUGE_COUNT);
        cr_assert_eq(bed_rows(t, t->server->txn, "p/", "K", "L").count, i * HUGE_COUNT);
    }
    put_huge(t);
    cr_assert_lt(cost(t, COMMIT, BASE_OK, for_all_huge(t, mutations[0])), 8 * MIB);
    cr_assert_eq(bed_rows(t, t->server->txn, "p/", "P", "Q").count, 0);
}

/* An entity that comes without its unindexed values must not pass for one that never had them. A
 * mask needs those values, and one that needs too many of them gets a final answer. */
BED_TEST(unindexed_values_of_large_entities_still_count)
{
    const char *masked = "{'update':{'key':" KEY_WITH_ID "},'propertyMask':{'paths':['n']}}";
    const char *bare = "{'upsert':{'key':" KEY_WITH_ID ",'properties':{'n':{'integerValue':'1'}}}}";
    const char *properties = TEXT("'n':{'integerValue':'1'},'text':%s", UNINDEXED(HUGE_BYTES));
    for (int id = 1; id <= HUGE_COUNT; id++)
        put(t, id, properties);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "fewer mutations", "%s", for_all_huge(t, masked));
    const char *some = TEXT(masked, HUGE_COUNT);
    for (int id = 1; id < HUGE_COUNT; id++)
        some = TEXT("%s,%s", TEXT(bare, id), some);
    bed_call(t, COMMIT, AT_ONCE, some);
    struct txn_page page = bed_rows(t, t->server->txn, "p/", "E", "F");
    cr_assert_eq(page.count, HUGE_COUNT);
    for (size_t i = 0; i < HUGE_COUNT; i++)
        cr_assert_eq(page.rows[i].value.len > HUGE_BYTES, i == HUGE_COUNT - 1, "entity %zu", i + 1);
}

/* The entities of mutations with a conflict stay, so they are large after the commit too. A commit
 * that differs in its last entity must still not pass for the one that has happened. */
BED_TEST(a_commit_of_large_entities_can_be_sent_again)
{
    const char *format = "{'transaction':'%s','mutations':[%s,{'upsert':{'key':" KEY_WITH_ID
                         ",'properties':{'n':{'integerValue':'%d'}}}}]}";
    const char *stale = "{'delete':" KEY_WITH_ID ",'baseVersion':'5'}";
    const char *conflicts = TEXT(stale, 1);
    for (int id = 2; id <= HUGE_COUNT; id++)
        conflicts = TEXT("%s,%s", conflicts, TEXT(stale, id));
    put_huge(t);
    const Google__Datastore__V1__BeginTransactionResponse *begun = bed_call(t, BEGIN, "{}");
    const char *token = bed_base64(t, begun->transaction);
    const char *commit = TEXT(format, token, conflicts, HUGE_COUNT + 1, 1);
    const qry_commit_reply *first = bed_call(t, COMMIT, "%s", commit);
    const qry_commit_reply *again = bed_call(t, COMMIT, "%s", commit);
    cr_assert(ch_proto_equal(&first->commit_time->base, &again->commit_time->base));
    cr_assert(again->mutation_results[0]->conflict_detected);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "no longer valid", "%s",
              TEXT(format, token, conflicts, HUGE_COUNT + 1, 2));
}

/* ---- transactions ---- */

/* A token is no secret. A read at a time to come would push the timestamps of the whole shard
 * ahead of the clock. Then a read at the present `read_time` would miss acknowledged commits. */
BED_TEST(token_that_names_a_time_to_come)
{
    const Google__Datastore__V1__BeginTransactionResponse *begun =
        bed_call(t, BEGIN, "{'transactionOptions':{'readOnly':{}}}");
    uint8_t *token = begun->transaction.data;
    token[2]++;  /* of another server */
    token[26]++; /* unknown here */
    base_put_le64(token + 18, (uint64_t)ch_wall_us(t->server->env) + 9000000);
    base_put_le64(token + 58, base_hash(token, 58, base_hash("p/", 2, 0x5354524154ULL)));
    bed_call(t, LOOKUP, "{'readOptions':{'transaction':'%s'},'keys':[" KEY "]}",
             bed_base64(t, begun->transaction));
    cr_assert_leq(t->store.last, (uint64_t)ch_wall_us(t->server->env));
}

/* ---- queries ---- */

#define GQL(text) "{'gqlQuery':{'allowLiterals':true,'queryString':'" text "'}}"

/* A query repeats its names and values for each of its conjunctions. No index has long ones. */
BED_TEST(long_parts_of_a_filter)
{
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "longer than 1500",
              "{'gqlQuery':{'queryString':'SELECT * FROM A WHERE v = @1',"
              "'positionalBindings':[{'value':%s}]}}",
              UNINDEXED(1501));
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "longer than",
              GQL("SELECT * FROM A WHERE %s = 1"), LETTERS(10000));
    const qry_run_query_reply *first = bed_call(t, RUN_QUERY, GQL("SELECT * FROM A"));
    struct base_buf cursor = { 0 };
    base_buf_put(&cursor, first->batch->end_cursor.data, first->batch->end_cursor.len - 1);
    base_buf_put_u8(&cursor, 1); /* after a path */
    base_buf_put_ordered(&cursor, base_bytes_str(LETTERS(100000)));
    base_buf_put_u8(&cursor, 1);
    base_buf_put_ordered_i64(&cursor, 1);
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "cursor",
              "{'query':{'kind':[{'name':'A'}],'startCursor':'%s'}}",
              bed_base64(t, ch_data_of(base_buf_keep(&t->arena, &cursor))));
}

/* A query with OR reads an entity for each of its rows, to find the first. */
BED_TEST(entity_with_many_rows_in_a_count)
{
    put(t, 1, TEXT("'v':%s,'w':%s", NUMBERS(60), UNINDEXED(200000)));
    const char *ins = times(t, 30, ",", "%d");
    cr_assert_lt(cost(t, AGGREGATE, BASE_OK,
                      TEXT(GQL("AGGREGATE COUNT(*) OVER (SELECT * FROM A WHERE v IN ARRAY(%s) "
                               "ORDER BY v)"),
                           ins)),
                 2 * MIB);
}

/* Each entity is nearer than all before it, so each is the best one for a moment. */
BED_TEST(vectors_that_come_ever_nearer)
{
    for (int id = 1; id <= 50; id++)
        put(t, id,
            TEXT("'v':{'arrayValue':{'values':[{'doubleValue':%d}]}},'w':%s", 100 - id,
                 UNINDEXED(100000)));
    cr_assert_lt(
        cost(t, RUN_QUERY, BASE_OK,
             "{'query':{'kind':[{'name':'A'}],'findNearest':{'vectorProperty':{'name':'v'},"
             "'queryVector':{'arrayValue':{'values':[{'doubleValue':0}]}},"
             "'distanceMeasure':'EUCLIDEAN','limit':1}}}"),
        2 * MIB);
}

static void is_cut_in_time(const qry_run_query_reply *reply)
{
    cr_assert_lt(ch_proto_size(&reply->base), 2 * MIB);
    cr_assert_eq(reply->batch->more_results, MORE(NOT_FINISHED));
}

/* Clients refuse a reply over 4 MiB. So long names count against the size of a batch. */
BED_TEST(long_names_in_a_batch)
{
    const char *name = LETTERS(1400);
    put(t, 1, TEXT("'%s':%s", name, NUMBERS(3000)));
    is_cut_in_time(bed_call(t, RUN_QUERY, GQL("SELECT %s FROM A"), name));
    bed_call(
        t, COMMIT, AT_ONCE,
        times(t, 1600, ",", TEXT("{'upsert':{'key':{'path':[{'kind':'%s%%d','id':'1'}]}}}", name)));
    is_cut_in_time(bed_call(t, RUN_QUERY, GQL("SELECT * FROM __kind__")));
}

/* ---- definitions ---- */

/* Every commit reads its database's definitions. So one that cannot be read is never stored. */
BED_TEST(index_that_no_definition_can_hold)
{
    start(t);
    ((struct qry_config *)t->server->config)->create_indexes = true;
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "more than 100 properties",
              GQL("SELECT * FROM A WHERE %s ORDER BY %s"), times(t, 60, " AND ", "a%d = 1"),
              times(t, 60, ",", "b%d"));
    put(t, 1, "");
}

/* Servers keep definitions in memory. So those of a database are small, and the cache of all is. */
BED_TEST(indexes_with_long_names)
{
    const char *wide = times(t, 100, "", TEXT("  - name: %s%%d\n", LETTERS(1400)));
    const char *some = times(t, 4, "", TEXT("- kind: %%%%s%%d\n  properties:\n%s", wide));
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str(TEXT(TEXT("indexes:\n%s", some), "A", "A", "A", "A"))));
    bed_fails(t, LOAD_INDEXES, BASE_INVALID_ARGUMENT, "more than 1 MiB", "{'yaml':'%s'}",
              bed_base64(t, ch_data_str(TEXT(TEXT("indexes:\n%s", some), "B", "B", "B", "B"))));
    put(t, 1, "");
    t->server->catalog.bytes += QRY_CATALOG_BYTES_MAX; /* as if the cached ones were large */
    bed_call(t, LIST_INDEXES, "{'projectId':'other'}");
    uint64_t scans = t->store.scans;
    put(t, 2, "");
    cr_assert_gt(t->store.scans, scans, "the first database's definitions are still cached");
}

/* A name in a URL can be any bytes, and must not make a definition unreadable either. */
BED_TEST(time_to_live_of_a_kind_that_is_no_text)
{
    struct ch_http_request request = {
        .method = "PATCH",
        .path = "/v1/projects/p/databases/(default)/collectionGroups/\xff/fields/at",
        .query = "",
        .content_type = "",
        .accept = "",
        .authorization = "",
        .body = BASE_BYTES_LIT("{\"ttlConfig\":{}}"),
        .arena = &t->arena
    };
    struct ch_http_reply reply = { 0 };
    start(t);
    qry_rest_handle(t->server, &request, &reply);
    base_buf_free(&reply.body);
    put(t, 1, "");
    cr_assert_eq(reply.code, 400);
}

/* Planning does not let other fibers run. Here each index covers one more equality than the last,
 * and each choice compares all of them with all equalities. */
BED_TEST(indexes_that_make_planning_slow)
{
    const char *shared = times(t, 48, "", "  - name: a%d\n");
    const char *indexes =
        times(t, 48, "", TEXT("- kind: A\n  properties:\n%s  - name: b%%d\n  - name: z\n", shared));
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str(TEXT("indexes:\n%s", indexes))));
    const char *as = times(t, 48, " AND ", "a%d = 1"), *bs = times(t, 47, " AND ", "b%d = 1");
    bed_call(t, RUN_QUERY, GQL("SELECT * FROM A WHERE %s AND b0 = 1 AND b1 = 1 ORDER BY z"), as);
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "too long to choose",
              GQL("SELECT * FROM A WHERE %s AND %s AND b47 IN ARRAY(%s) ORDER BY z"), as, bs,
              times(t, 30, ",", "%d"));
}

/* ---- operations ---- */

/* Labels make operations large. A page of them stays small. */
BED_TEST(operations_with_large_labels)
{
    start(t);
    ((struct qry_config *)t->server->config)->export_dir = "/exports";
    const char *export = "{'outputUrlPrefix':'gs://b/%d','labels':{'a':'%s'}}";
    for (int i = 0; i < 12; i++)
        bed_call(t, EXPORT, export, i, LETTERS(500000));
    const Google__Longrunning__ListOperationsResponse *page =
        bed_call(t, LIST_OPERATIONS, "{'name':'projects/p/operations'}");
    cr_assert(ch_proto_size(&page->base) < 4 * MIB && page->next_page_token.len > 0);
}
