/* Composite indexes: which queries may use them, what happens to those that cannot be built, and
 * how they go. */
#include <stdio.h>

#include "bed.h"
#include "build/build.h"
#include "chassis/fault.h"
#include "strata/queryapi/v1/indexes.strata.h"

#define YAML(kind, first, second) \
    "- kind: " kind "\n  properties:\n  - name: " first "\n  - name: " second "\n"
#define QUERY \
    "{'kind':[{'name':'A'}],'order':[{'property':{'name':'v'}},{'property':{'name':'w'}}]}"
typedef Strata__Queryapi__V1__LoadReply load_reply;
typedef Strata__Queryapi__V1__ListReply list_reply;

static CH_WAITS void put(struct bed *t, int number)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A','id':'"
             "%d'}]},'properties':{'v':{'integerValue':'%d'},'w':{'integerValue':'1'}}}}]}",
             number, number);
}

static CH_WAITS load_reply *load(struct bed *t, const char *indexes)
{
    const char *yaml = base_arena_printf(&t->arena, "indexes:\n%s", indexes);
    return bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
}

static size_t count_entries(struct bed *t)
{
    return double_count(&t->store, "p/", BASE_BYTES_LIT("C"));
}

struct reader {
    struct bed *t;
    const char *transaction;
};

static void read_one(void *arg)
{
    CH_FIBER_ENTRY();
    struct reader *reader = arg;
    bed_call(reader->t, LOOKUP,
             "{'readOptions':{'transaction':'%s'},'keys':[{'path':[{'kind':'A','id':'1'}]}]}",
             reader->transaction);
}

/* A query of a transaction whose first read is still under way waits for that read's timestamp
 * before it chooses an index: one that became ready later is not complete at it. */
BED_TEST(query_beside_the_first_read)
{
    Google__Datastore__V1__BeginTransactionResponse *begun = bed_call(t, BEGIN, "{}");
    struct reader reader = { t, bed_base64(t, begun->transaction) };
    struct ch_gather all;
    for (int i = 1; i <= 10; i++)
        put(t, i);
    uint64_t before = t->store.gets;
    t->store.delay_us_max = 50 * 1000000;
    ch_gather_init(&all, "reader");
    ch_gather_add(&all, read_one, &reader);
    while (t->store.gets == before) /* it has its timestamp; its answer is long in coming */
        ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    t->store.delay_us_max = 0;
    load(t, YAML("A", "v", "w"));
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index",
              "{'readOptions':{'transaction':'%s'},'query':" QUERY "}", reader.transaction);
    ch_gather_wait(&all);
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{'query':" QUERY "}");
    cr_assert_eq(reply->batch->n_entity_results, 10u);
}

/* Either index can serve the projection, each in its own order. The cursor decides. */
BED_TEST(an_end_cursor_holds_after_a_new_index)
{
    static const char query[] = "{'query':{'kind':[{'name':'A'}],'projection':[{'property':{'name':"
                                "'v'}},{'property':{'name':'w'}}],%s}}";
    for (int i = 1; i <= 6; i++)
        put(t, i);
    load(t, YAML("A", "w", "v"));
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, query, "'limit':3");
    const char *end =
        base_arena_printf(&t->arena, "'endCursor':'%s'", bed_base64(t, reply->batch->end_cursor));
    load(t, YAML("A", "v", "w"));
    reply = bed_call(t, RUN_QUERY, query, end);
    cr_assert_eq(reply->batch->n_entity_results, 3u);
}

/* An entity with two arrays of `size` elements. */
static const char *with_arrays(struct bed *t, int size)
{
    struct base_buf elements = { 0 };
    for (int i = 0; i < size; i++)
        base_buf_printf(&elements, "%s{'integerValue':'%d'}", i ? "," : "", i);
    base_buf_put_u8(&elements, 0);
    const char *text = base_arena_printf(
        &t->arena,
        "{'key':{'path':[{'kind':'A','name':'large'}]},'properties':{'a':{'arrayValue':{'values':["
        "%s]}},'b':{'arrayValue':{'values':[%s]}}}}",
        (char *)elements.data, (char *)elements.data);
    base_buf_free(&elements);
    return text;
}

#define WRITE(op) "{'mode':'NON_TRANSACTIONAL','mutations':[{'" op "':%s}]}"

/* An entity with more combinations of values than an index may have of one: the index is said to be
 * impossible, with the entity's key; other indexes are built; the entity can be changed and
 * deleted; then the index can be loaded again. */
BED_TEST(index_that_cannot_be_built)
{
    const char *large = with_arrays(t, 150),
               *yaml = "indexes:\n" YAML("A", "a", "b") YAML("A", "v", "w");
    for (int i = 1; i <= 300; i++)
        put(t, i);
    bed_call(t, COMMIT, WRITE("insert"), large);
    bed_fails(t, LOAD_INDEXES, BASE_FAILED_PRECONDITION,
              "entity [A: \"large\"] has more than 20000 index entries", "{'yaml':'%s'}",
              bed_base64(t, ch_data_str(yaml)));
    list_reply *list = bed_call(t, LIST_INDEXES, "{}");
    cr_assert_eq(list->n_indexes, 2u);
    cr_assert(!list->indexes[0]->ready && list->indexes[0]->failure.len > 0);
    cr_assert(list->indexes[1]->ready && list->indexes[1]->failure.len == 0);
    bed_call(t, COMMIT, WRITE("update"), with_arrays(t, 151));
    bed_call(t, COMMIT, WRITE("delete"), "{'path':[{'kind':'A','name':'large'}]}");
    load(t, YAML("A", "a", "b"));
    list = bed_call(t, LIST_INDEXES, "{}");
    for (size_t i = 0; i < list->n_indexes; i++)
        cr_assert(list->indexes[i]->ready || list->indexes[i]->deleting);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "more than 20000 index entries", WRITE("insert"),
              large);
    bed_call(t, COMMIT, WRITE("insert"), with_arrays(t, 100));
    cr_assert_eq(count_entries(t), 300u + 100 * 100);
    bed_call(t, COMMIT, WRITE("delete"), "{'path':[{'kind':'A','name':'large'}]}");
    cr_assert_eq(count_entries(t), 300u);
}

/* While an index is being built that an entity forbids, the entity can be deleted all the same. */
BED_TEST(delete_beside_a_build)
{
    bed_call(t, COMMIT, WRITE("insert"), with_arrays(t, 150));
    struct qry_request request = {
        .server = t->server, .arena = &t->arena, .database = "p/", .deadline = ch_in(t->env, CH_S)
    };
    struct qry_index_property properties[] = { { BASE_BYTES_LIT("a") }, { BASE_BYTES_LIT("b") } };
    struct qry_index index = { 1, BASE_BYTES_LIT("A"), false, properties, 2 };
    struct qry_definitions none = { .read_at = t->store.last };
    OK(qry_definitions_store(&request, &none, &index, 1));
    bed_call(t, COMMIT, WRITE("delete"), "{'path':[{'kind':'A','name':'large'}]}");
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("P")), 0u);
}

/* A deleted index is used by no query from then on, and its entries go, even when the server that
 * began to remove them is lost. */
BED_TEST(index_deleted)
{
    for (int i = 1; i <= 100; i++)
        put(t, i);
    uint64_t id = load(t, YAML("A", "v", "w"))->added[0]->id;
    bed_call(t, RUN_QUERY, "{'query':" QUERY "}");
    t->store.delay_us_max = 20000;
    bed_call(t, DELETE_INDEX, "{'id':'%llu'}", (unsigned long long)id);
    cr_assert_gt(count_entries(t), 0u, "the server is lost before its work is done");
    bed_restart(t);
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index", "{'query':" QUERY "}");
    put(t, 101);
    for (int tries = 0; double_count(&t->store, "builds", BASE_BYTES_EMPTY) > 0; tries++) {
        cr_assert(tries < 60, "nobody took it up");
        ch_sleep_until(t->env, ch_in(t->env, CH_S));
    }
    cr_assert_eq(count_entries(t), 0u);
    cr_assert_eq(((list_reply *)bed_call(t, LIST_INDEXES, "{}"))->n_indexes, 0u);
    bed_fails(t, DELETE_INDEX, BASE_NOT_FOUND, "no index", "{'id':'%llu'}", (unsigned long long)id);
}

/* The only build that the server tells of after a minute. NULL: none. */
static CH_WAITS const Strata__Queryapi__V1__Build *build_later(struct bed *t)
{
    const struct ch_method *methods = strata__queryapi__v1__indexes__service.methods;
    Strata__Queryapi__V1__ListBuildsRequest request =
        STRATA__QUERYAPI__V1__LIST_BUILDS_REQUEST__INIT;
    Strata__Queryapi__V1__ListBuildsReply *reply;
    ch_sleep_until(t->env, ch_in(t->env, 60 * CH_S));
    struct base_status status =
        ch_client_call(t->client, &methods[STRATA__QUERYAPI__V1__INDEXES__LIST_BUILDS], &request,
                       NULL, &t->arena, (void **)&reply);
    cr_assert(!base_failed(status) && reply->n_builds <= 1, "%s", base_status_text(&status));
    return reply->n_builds ? reply->builds[0] : NULL;
}

/* Operators learn why a build stands still, also while nothing can be read. They learn of a failed
 * one until it is deleted, also from a server that has not seen it fail. */
BED_TEST(builds_tell_their_obstacles)
{
    bed_call(t, COMMIT, WRITE("insert"), with_arrays(t, 150));
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    bed_call(t, ADMIN_CREATE_INDEX,
             "{'index':{'kind':'A','ancestor':'NONE','properties':["
             "{'name':'a','direction':'ASCENDING'},{'name':'b','direction':'ASCENDING'}]}}");
    cr_assert(build_later(t)->stalled_ms >= 60000);
    t->store.down = "no way down";
    cr_assert(strstr(bed_json(t, build_later(t)), "no way down"));
    t->store.down = NULL;
    OK(ch_fault_set(t->server->env, "queryapi.build", "off"));
    cr_assert(strstr(bed_json(t, build_later(t)), "more than 20000 index entries"));
    bed_restart(t);
    cr_assert(!build_later(t), "until the database is used");
    put(t, 1);
    bed_call(t, DELETE_INDEX, "{'id':'%llu'}", (unsigned long long)build_later(t)->index->id);
    cr_assert(!build_later(t));
}

/* On full disks, a build may need the space of the index that is deleted. */
BED_TEST(a_removal_does_not_wait_for_a_failing_build)
{
    static const char index[] =
        "{'index':{'kind':'A','ancestor':'NONE','properties':["
        "{'name':'a','direction':'%s'},{'name':'b','direction':'ASCENDING'}]}}";
    bed_call(t, COMMIT, WRITE("insert"), with_arrays(t, 2));
    bed_call(t, ADMIN_CREATE_INDEX, index, "ASCENDING");
    cr_assert(!build_later(t));
    cr_assert_eq(count_entries(t), 4u);
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    bed_call(t, ADMIN_CREATE_INDEX, index, "DESCENDING");
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    cr_assert(build_later(t));
    cr_assert_eq(count_entries(t), 0u);
}

static void create_index(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    bed_call(t, ADMIN_CREATE_INDEX,
             "{'index':{'kind':'A','ancestor':'NONE','properties':["
             "{'name':'a','direction':'ASCENDING'},{'name':'b','direction':'ASCENDING'}]}}");
}

/* The most memory that a build takes. The build may be over before the call returns. */
static CH_WAITS size_t memory_of_build(struct bed *t)
{
    struct ch_gate gate;
    size_t most = 0;
    t->store.delay_us_max = 100000;
    ch_gate_init(&gate, t->env, "create");
    OK(ch_gate_spawn(&gate, "create", create_index, t));
    for (; !most || t->server->builds; ch_sleep_until(t->env, ch_in(t->env, CH_MS)))
        most = t->server->memory > most ? t->server->memory : most;
    ch_gate_join_always(&gate);
    return most;
}

/* The memory of a page grows with its entries, not with their square. */
BED_TEST(build_of_entities_with_many_entries)
{
    for (int i = 1; i <= 200; i++)
        bed_call(t, COMMIT, WRITE("insert"),
                 base_arena_printf(&t->arena, "{'key':{'path':[{'kind':'A','id':'%d'}]},%s", i,
                                   strstr(with_arrays(t, 6), "'properties'")));
    size_t most = memory_of_build(t);
    cr_assert_eq(count_entries(t), 200u * 36);
    cr_assert(most > 1 << 20 && most < 10 << 20, "%zu", most);
}

/* A batch ends at its limit of entries, however few entities it has. */
BED_TEST(build_of_an_exploding_index)
{
    for (int i = 1; i <= 12; i++)
        bed_call(t, COMMIT, WRITE("insert"),
                 base_arena_printf(&t->arena, "{'key':{'path':[{'kind':'A','id':'%d'}]},%s", i,
                                   strstr(with_arrays(t, 70), "'properties'")));
    size_t most = memory_of_build(t);
    cr_assert_eq(count_entries(t), 12u * 70 * 70);
    cr_assert_lt(most, 8u << 20, "%zu", most);
}

/* ---- beside another zone, whose locks are its own ---- */

#define CREATE(kind)                                               \
    "{'index':{'kind':'" kind "','ancestor':'NONE','properties':[" \
    "{'name':'v','direction':'ASCENDING'},{'name':'w','direction':'ASCENDING'}]}}"

/* Elsewhere, index 1 was removed, and its id has gone to a new index of kind A. */
static CH_WAITS void replace_index(struct bed *t, enum qry_index_state state)
{
    struct qry_request request = {
        .server = t->server, .arena = &t->arena, .database = "p/", .deadline = ch_in(t->env, CH_S)
    };
    struct qry_index_property properties[] = { { BASE_BYTES_LIT("v") }, { BASE_BYTES_LIT("w") } };
    struct qry_index index = { 1, BASE_BYTES_LIT("A"), false, properties, 2, .state = state };
    struct qry_definitions none = { .read_at = t->store.last };
    OK(qry_definitions_store(&request, &none, &index, 1));
}

static CH_WAITS size_t found_later(struct bed *t)
{
    ch_sleep_until(t->env, ch_in(t->env, 200 * CH_S));
    qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{'query':" QUERY "}");
    return reply->batch->n_entity_results;
}

/* A late build must not call another index ready, only because that has its id now. */
BED_TEST(late_build_of_a_replaced_index)
{
    for (int i = 1; i <= 10; i++)
        put(t, i);
    OK(ch_fault_set(t->server->env, "queryapi.build", "delay:10000"));
    bed_call(t, ADMIN_CREATE_INDEX, CREATE("B"));
    ch_sleep_until(t->env, ch_in(t->env, 5 * CH_S));
    replace_index(t, QRY_INDEX_BUILDING);
    cr_assert_eq(found_later(t), 10u);
}

/* Nor must a late removal take the other index's entries. */
BED_TEST(late_removal_of_a_replaced_index)
{
    t->store.plain_answers = true;
    for (int i = 1; i <= 100; i++)
        put(t, i);
    load(t, YAML("A", "v", "w"));
    t->store.scan_us = 10000000;
    bed_call(t, DELETE_INDEX, "{'id':'1'}");
    for (uint64_t before = t->store.scanned; t->store.scanned < before + 100;)
        ch_sleep_until(t->env, ch_in(t->env, CH_S));
    t->store.scan_us = 0;
    replace_index(t, QRY_INDEX_READY);
    cr_assert_eq(found_later(t), 100u);
}

static void create_one(void *arg)
{
    CH_FIBER_ENTRY();
    bed_call(arg, ADMIN_CREATE_INDEX, CREATE("A"));
}

/* A server finds the record of a build before the index is stored, and takes it off, as there is
 * nothing to do. The build must outlive the server that began it all the same. */
BED_TEST(record_of_a_build_taken_off_too_early)
{
    struct ch_gather all;
    put(t, 1);
    ch_sleep_until(t->env, ch_in(t->env, CH_S)); /* the first server has looked for work */
    OK(ch_fault_set(t->server->env, "queryapi.build", "fail"));
    t->store.scan_us = 10000000;
    ch_gather_init(&all, "creator");
    ch_gather_add(&all, create_one, t);
    ch_sleep_until(t->env, ch_in(t->env, CH_S));
    t->store.scan_us = 0;
    bed_second(t);
    ch_gather_wait(&all);
    bed_restart(t);
    cr_assert_eq(found_later(t), 1u);
}
