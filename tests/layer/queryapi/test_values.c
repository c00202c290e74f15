/* Values with rules of their own: vectors, App Engine users, and keys that point at what a client
 * cannot write. */
#include "old_entities.h"

#define PUT                                                                           \
    "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'K'," \
    "'name':'%s'}]},'properties':{'v':%s}}}]}"

static CH_WAITS void put(struct bed *t, const char *name, const char *value)
{
    bed_call(t, COMMIT, PUT, name, value);
}

static CH_WAITS void put_old(struct bed *t, const char *name, const char *value)
{
    old_entity_store(t, BELOW_LEVEL_4, bed_request(t, COMMIT, PUT, name, value));
}

static CH_WAITS const qry_batch *run(struct bed *t, const char *query)
{
    const Google__Datastore__V1__RunQueryResponse *reply =
        bed_call(t, RUN_QUERY, "{'query':{'kind':[{'name':'K'}],%s}}", query);
    return reply->batch;
}

static CH_WAITS const char *names(struct bed *t, const char *query)
{
    const qry_batch *batch = run(t, query);
    const char *text = "";
    for (size_t i = 0; i < batch->n_entity_results; i++)
        text = base_arena_printf(
            &t->arena, "%s%.*s", text,
            BASE_FMT(ch_bytes_of(batch->entity_results[i]->entity->key->path[0]->name)));
    return text;
}

#define FILTER(op, value) \
    "'filter':{'propertyFilter':{'property':{'name':'v'},'op':'" op "','value':" value "}}"
#define BY(direction) "'order':[{'property':{'name':'v'},'direction':'" direction "'}]"
#define VECTOR(values) \
    "{'meaning':31,'excludeFromIndexes':true,'arrayValue':{'values':[" values "]}}"
#define PUT_Z                                                                         \
    "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'K'," \
    "'name':'z'}]},'properties':{'v':%s}}%s}]}"

BED_TEST(vectors_in_both_forms_are_searched_and_have_no_index_rows)
{
    put(t, "a", VECTOR("{'doubleValue':3}"));
    put(t, "b",
        "{'meaning':31,'arrayValue':{'values':[{'doubleValue':1,'excludeFromIndexes':true}]}}");
    cr_assert_str_eq(
        names(t, "'findNearest':{'vectorProperty':{'name':'v'},'limit':5,"
                 "'distanceMeasure':'EUCLIDEAN','queryVector':" VECTOR("{'doubleValue':0}") "}"),
        "ba");
    cr_assert(
        run(t, "'limit':1")->entity_results[0]->entity->properties[0]->value->exclude_from_indexes);
    bed_call(t, COMMIT, PUT_Z, VECTOR("{'doubleValue':3}"),
             ",'propertyTransforms':[{'property':'v','appendMissingElements':{'values':["
             "{'doubleValue':4}]}}]");
    cr_assert_str_eq(names(t, BY("ASCENDING")), "");
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "numbers", PUT_Z, VECTOR(""), "");
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "numbers", PUT_Z, VECTOR("{'stringValue':''}"), "");
}

#define RESERVED                                                                                   \
    "{'keyValue':{'partitionId':{'namespaceId':'__n__'},'path':[{'kind':'__K__','name':'__a__'}]}" \
    "}"

BED_TEST(a_key_value_may_point_anywhere)
{
    put(t, "a", RESERVED);
    put(t, "b", "{'keyValue':{'partitionId':{'databaseId':'d'},'path':[{'kind':'K','id':1}]}}");
    cr_assert_str_eq(names(t, FILTER("EQUAL", RESERVED)), "a");
    cr_assert(
        strstr(bed_json(t, run(t, "'offset':1")), "\"projectId\":\"p\",\"databaseId\":\"d\""));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "Illegal string", PUT_Z,
              "{'keyValue':{'partitionId':{'namespaceId':'a b'},'path':[{'kind':'K','id':1}]}}",
              "");
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, "incomplete", PUT_Z,
              "{'keyValue':{'path':[{'kind':'__K__'}]}}", "");
}

BED_TEST(a_lookup_takes_reserved_keys_and_none)
{
    const qry_lookup_reply *reply = bed_call(t, LOOKUP, "{}");
    cr_assert(reply->n_missing == 0 && reply->read_time->seconds > 0);
    reply = bed_call(t, LOOKUP,
                     "{'keys':[{'partitionId':{'namespaceId':'__n__'},'path':[{'kind':'__K__',"
                     "'name':'__a__'}]}]}");
    cr_assert_eq(reply->n_missing, 1u);
}

/* ---- users ---- */

#define TEXT(name, text) "'" name "':{'stringValue':'" text "','excludeFromIndexes':true}"
#define USER_WITH(email, more)                                                                 \
    "{'meaning':20,'entityValue':{'properties':{" TEXT("email", email) "," TEXT("auth_domain", \
                                                                                "x") more "}}}"
#define USER(email) USER_WITH(email, "")
#define ARRAY(values) "{'arrayValue':{'values':[" values "]}}"
#define FIND_ANN "{'query':{'kind':[{'name':'K'}]," FILTER("EQUAL", USER("ann")) "}%s}"

static size_t rows(struct bed *t, const char *letter)
{
    return double_count(&t->store, "p/", base_bytes_str(letter));
}

static CH_WAITS void erase(struct bed *t, const char *names)
{
    for (; *names; names++)
        bed_call(t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'delete':{'path':[{'kind':'K','name':"
                 "'%c'}]}}]}",
                 *names);
}

BED_TEST(users_sort_between_points_and_keys)
{
    put(t, "a", RESERVED);
    put(t, "b", USER("bob"));
    put(t, "c", USER_WITH("ann", "," TEXT("user_id", "1")));
    put(t, "d", USER("ann"));
    put(t, "e", "{'geoPointValue':{'latitude':90}}");
    cr_assert_str_eq(names(t, BY("ASCENDING")), "edcba");
    cr_assert_str_eq(names(t, FILTER("EQUAL", USER("ann"))), "d");
    cr_assert_str_eq(names(t, FILTER("GREATER_THAN", USER("ann"))), "cba");
    const char *text =
        bed_json(t, run(t, "'projection':[{'property':{'name':'v'}}],'offset':2,'limit':1"));
    cr_assert(strstr(text, "\"meaning\":20") && strstr(text, "user_id"), "%s", text);
    text = bed_json(t, bed_call(t, RUN_QUERY, "{'query':{'kind':[{'name':'__property__'}]}}"));
    cr_assert(strstr(text, "POINT") && strstr(text, "USER") && strstr(text, "REFERENCE"), "%s",
              text);
}

/* Below level 4 users had no index rows. */
BED_TEST(a_filter_indexes_the_users_that_were_stored_before_the_level)
{
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str("indexes:\n- kind: K\n  ancestor: yes\n  properties:\n"
                                       "  - name: v\n    direction: desc\n")));
    put_old(t, "a", USER("ann"));
    put_old(t, "b", ARRAY("{'integerValue':1}," USER("ann")));
    put_old(t, "c", ARRAY(USER("ann")));
    old_entity_store(
        t, BELOW_LEVEL_4,
        bed_request(t, COMMIT,
                    "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'partitionId':{"
                    "'namespaceId':'n'},'path':[{'kind':'L','id':1}]},'properties':{'v':%s}}}]}",
                    USER("ann")));
    cr_assert(rows(t, "P") == 1 && rows(t, "C") == 1);
    put(t, "c", USER("ann")); /* the same row as before, if there were one */
    cr_assert_str_eq(names(t, BY("DESCENDING")), "cb");
    const char *before = bed_json(t, run(t, "'limit':0")->read_time);
    bed_fails(t, RUN_QUERY, BASE_ABORTED, "begin it again", FIND_ANN,
              ",'readOptions':{'newTransaction':{'readOnly':{}}}");
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "read_time", FIND_ANN,
              base_arena_printf(&t->arena, ",'readOptions':{'readTime':%s}", before));
    cr_assert_str_eq(names(t, FILTER("EQUAL", USER("ann"))), "abc");
    cr_assert_str_eq(names(t, BY("DESCENDING")), "cba", "each entity once");
    cr_assert(rows(t, "P") == 5 && rows(t, "C") == 4);

    bed_restart(t);
    put(t, "d", USER("ann"));
    cr_assert_str_eq(names(t, FILTER("EQUAL", USER("ann"))), "abcd");
    erase(t, "abcd");
    cr_assert(rows(t, "P") == 1 && rows(t, "C") == 0);
}

BED_TEST(counting_statistics_indexes_stored_users)
{
    put_old(t, "a", USER("ann"));
    for (int hours = 0; !*names(t, BY("ASCENDING")); hours++) {
        cr_assert_lt(hours, 10);
        ch_sleep_until(t->env, ch_in(t->env, 3600 * CH_S));
    }
}

BED_TEST(an_entity_with_too_many_users_is_named_and_can_be_deleted)
{
    struct base_buf many = { 0 };
    for (int i = 0; i < QRY_ENTRIES_MAX; i++)
        base_buf_printf(&many, "{'integerValue':%d},", i);
    put_old(t, "a",
            base_arena_printf(&t->arena, ARRAY("%s%s"), base_buf_keep_str(&t->arena, &many),
                              USER("ann")));
    put_old(t, "b", USER("ann"));
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "[K: \"a\"]", FIND_ANN, "");
    erase(t, "a");
    cr_assert_str_eq(names(t, FILTER("EQUAL", USER("ann"))), "b");
    cr_assert_eq(rows(t, "P"), 1u);
}
