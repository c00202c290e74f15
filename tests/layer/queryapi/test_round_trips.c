/* A query reads its index rows, its entities and the definitions' version in one request to the
 * txlayer. Where that cannot be, it makes more requests and finds the same. */
#include "bed.h"
#include "strata/queryapi/v1/indexes.strata.h"

#define KIND "'kind':[{'name':'A'}]"
#define V_IS_1                                                                                  \
    "'filter':{'propertyFilter':{'property':{'name':'v'},'op':'EQUAL','value':{'integerValue':" \
    "'1'}}}"
#define BY_W "'order':[{'property':{'name':'w'}}]"
#define BY_W_DOWN "'order':[{'property':{'name':'w'},'direction':'DESCENDING'}]"
#define COMPOSITE KIND "," V_IS_1 "," BY_W_DOWN
#define PARENT "{'kind':'P','id':'1'}"

/* `parent` is empty, or ends with a comma. */
static CH_WAITS void put(struct bed *t, const char *parent, int id, const char *w)
{
    bed_call(
        t, COMMIT,
        "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[%s{'kind':'A','id':"
        "'%d'}]},'properties':{'v':{'integerValue':'1'},'w':{'stringValue':'%s'}}}}]}",
        parent, id, w);
}

static CH_WAITS void put_three(struct bed *t, const char *parent)
{
    put(t, parent, 1, "mm");
    put(t, parent, 2, "z");
    put(t, parent, 3, "aaa");
}

/* Returns the index's id. */
static CH_WAITS uint64_t load(struct bed *t, bool ancestor, const char *first)
{
    const char *yaml = base_arena_printf(&t->arena,
                                         "indexes:\n- kind: A\n  ancestor: %s\n  properties:\n%s"
                                         "  - name: w\n    direction: desc\n",
                                         ancestor ? "yes" : "no", first);
    Strata__Queryapi__V1__LoadReply *reply =
        bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    return reply->added[0]->id;
}

/* The query must find the entities with these ids. Returns its requests to the txlayer. */
static CH_WAITS uint64_t requests(struct bed *t, const char *query, const char *ids)
{
    uint64_t before = t->store.gets + t->store.scans;
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, "{'query':{%s}}", query);
    const char *found = "";
    for (size_t i = 0; i < reply->batch->n_entity_results; i++) {
        const qry_key *key = reply->batch->entity_results[i]->entity->key;
        found = base_arena_printf(&t->arena, "%s%lld", found,
                                  (long long)key->path[key->n_path - 1]->id);
    }
    cr_assert_str_eq(found, ids, "%s: %s", query, found);
    return t->store.gets + t->store.scans - before;
}

/* Waits for the end of index builds, whose requests would be counted too. */
static CH_WAITS void settle(struct bed *t)
{
    while (t->server->builds)
        ch_sleep_until(t->env, ch_in(t->env, CH_S));
}

BED_TEST(a_query_is_one_request)
{
    t->store.plain_answers = true;
    put_three(t, "");
    load(t, false, "  - name: v\n");
    settle(t);
    requests(t, COMPOSITE, "213"); /* it caches the definitions */
    cr_assert_eq(requests(t, KIND, "123"), 1);
    cr_assert_eq(requests(t, KIND "," V_IS_1 ",'limit':2", "12"), 1);
    cr_assert_eq(requests(t, KIND "," BY_W, "312"), 1);
    cr_assert_eq(requests(t, KIND "," BY_W_DOWN, "213"), 1);
    cr_assert_eq(requests(t, COMPOSITE, "213"), 1);
    t->store.only_scans = true;
    cr_assert_eq(requests(t, COMPOSITE, "213"), 3);
}

/* The guess of an entity's key is wrong where a sort value looks like a path, or an unknown parent
 * comes first. The server stops guessing for such a kind. */
BED_TEST(a_wrong_guess_of_a_key_changes_no_result)
{
    t->store.plain_answers = true;
    put_three(t, "");
    put(t, "", 4, "nA"); /* it ends as the kind does */
    cr_assert_eq(requests(t, KIND "," BY_W, "3142"), 2);
    put(t, PARENT ",", 5, "zz");
    cr_assert_eq(requests(t, KIND "," BY_W, "31425"), 2);
    uint64_t mapped = t->store.mapped;
    cr_assert_eq(requests(t, KIND "," BY_W, "31425"), 2);
    cr_assert_eq(t->store.mapped, mapped);
}

/* The entities that did not fit a scan's reply are read afterwards. */
BED_TEST(large_entities_take_another_request)
{
    t->store.plain_answers = true;
    for (int id = 1; id <= 5; id++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A',"
                 "'id':'%d'}]},'properties':{'w':{'stringValue':'%0150000d','excludeFromIndexes':"
                 "true}}}}]}",
                 id, id);
    cr_assert_eq(requests(t, KIND, "12345"), 2);
}

BED_TEST(an_ancestor_query_is_one_request)
{
    t->store.plain_answers = true;
    static const char query[] =
        KIND "," BY_W_DOWN ",'filter':{'propertyFilter':{'property':{'name':'__key__'},'op':"
             "'HAS_ANCESTOR','value':{'keyValue':{'path':[" PARENT "]}}}}";
    put_three(t, PARENT ",");
    load(t, true, "");
    settle(t);
    requests(t, query, "213");
    cr_assert_eq(requests(t, query, "213"), 1);
}

/* Another server deletes the index, and later makes it again. This one hears of neither. */
static CH_WAITS void delete_and_make_again(struct bed *t)
{
    put_three(t, "");
    bed_second(t);
    for (int round = 0; round < 2; round++) {
        t->client = t->second;
        uint64_t id = load(t, false, "  - name: v\n");
        t->client = t->first;
        requests(t, COMPOSITE, "213");
        t->client = t->second;
        bed_call(t, DELETE_INDEX, "{'id':'%llu'}", (unsigned long long)id);
        while (double_count(&t->store, "p/", BASE_BYTES_LIT("MX\0")))
            ch_sleep_until(t->env, ch_in(t->env, CH_S));
        if (round == 0) {
            t->client = t->first;
            bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index",
                      "{'query':{" COMPOSITE "}}");
        }
    }
    put(t, "", 4, "b");
    load(t, true, ""); /* it may get the id of the deleted index */
    load(t, false, "  - name: v\n");
    t->client = t->first;
    requests(t, COMPOSITE, "2143");
}

BED_TEST(cached_definitions_of_a_deleted_index_are_not_used)
{
    delete_and_make_again(t);
    cr_assert_eq(ch_sim_probe_count(t->sim, "queryapi cached plan given up"), 2);
}

BED_TEST(nor_are_they_used_with_an_older_txserver)
{
    t->store.only_scans = true;
    delete_and_make_again(t);
    cr_assert_eq(ch_sim_probe_count(t->sim, "queryapi cached plan given up"), 2);
}

/* An entity that came along with its index row is in the read set, like one that was looked up. */
BED_TEST(a_mapped_entity_is_in_the_read_set)
{
    t->store.plain_answers = true;
    put_three(t, "");
    const qry_run_query_reply *reply =
        bed_call(t, RUN_QUERY, "{'readOptions':{'newTransaction':{}},'query':{" KIND "}}");
    cr_assert_eq(t->store.mapped, 3);
    put(t, "", 2, "changed"); /* its row in the index of the kind stays */
    bed_fails(
        t, COMMIT, BASE_ABORTED, "",
        "{'mode':'TRANSACTIONAL','transaction':'%s','mutations':[{'upsert':{'key':{'path':[" PARENT
        "]}}}]}",
        bed_base64(t, reply->transaction));
}
