/* The extension of RunQuery must return exactly the entities between its bounds, at its read time
 * and with any size of page, because a copy deletes what it does not find. */
#include "bed.h"
#include "queryapi/path.h"
#include "strata/queryapi/v1/walk.pb-c.h"

typedef Strata__Queryapi__V1__Walk walk_proto;

static const char *const spaces[] = { "", "a", "ab", "b" }, *const kinds[] = { "A",
                                                                               "__Stat_of_ours",
                                                                               "" };
enum { COUNT = 16 }; /* two entities of each kind in each namespace */

static CH_WAITS enum base_code ask(struct bed *t, walk_proto *walk, qry_read_options *options,
                                   Strata__Queryapi__V1__WalkReply **reply)
{
    static struct ch_method method;
    Strata__Queryapi__V1__WalkRequest request = STRATA__QUERYAPI__V1__WALK_REQUEST__INIT;
    method = *qry_method_of(&qry_methods[RUN_QUERY]);
    method.request = request.base.descriptor;
    method.reply = &strata__queryapi__v1__walk_reply__descriptor;
    request.project_id = ch_data_str("p");
    request.read_options = options;
    request.walk = walk;
    return base_status_drop(
        ch_client_call(t->client, &method, &request, NULL, &t->arena, (void **)reply));
}

static ProtobufCBinaryData position_of(struct bed *t, const qry_key *key)
{
    struct base_buf out = { 0 };
    base_buf_put_ordered(&out, qry_name_space_of(key));
    qry_put_path(&out, key);
    return ch_data_of(base_buf_keep(&t->arena, &out));
}

static CH_WAITS ProtobufCBinaryData put(struct bed *t, const char *space, const char *kind, int id)
{
    qry_commit_request *commit = bed_request(
        t, COMMIT,
        "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'properties':{'n':{'integerValue':1}},"
        "'key':{'partitionId':{'namespaceId':'%s'},'path':[{'kind':'%s','id':%d}]}}}]}",
        space, kind, id);
    bed_send(t, COMMIT, commit, NULL);
    return position_of(t, commit->mutations[0]->upsert->key);
}

/* The positions of all pages, one after the other. */
static CH_WAITS struct base_bytes found_by(struct bed *t, walk_proto walk,
                                           qry_read_options *options)
{
    struct base_buf found = { 0 };
    do {
        Strata__Queryapi__V1__WalkReply *reply;
        cr_assert_eq(ask(t, &walk, options, &reply), BASE_OK);
        cr_assert(!walk.limit || reply->page->n_entities <= walk.limit);
        for (size_t i = 0; i < reply->page->n_entities; i++) {
            ProtobufCMessage *message;
            OK(ch_proto_decode(&google__datastore__v1__entity__descriptor,
                               ch_bytes_of(reply->page->entities[i]), &t->arena, &message));
            const qry_entity *entity = (qry_entity *)message;
            cr_assert_eq(entity->n_properties, walk.keys_only ? 0u : 1u);
            base_buf_put_bytes(&found, ch_bytes_of(position_of(t, entity->key)));
        }
        walk.cursor = reply->page->cursor;
    } while (walk.cursor.len);
    return base_buf_keep(&t->arena, &found);
}

BED_TEST(a_walk_returns_what_lay_between_its_bounds)
{
    ProtobufCBinaryData bounds[COUNT + 2] = { 0 }; /* the first and the last are empty */
    for (int i = 0; i < COUNT; i++)
        bounds[i + 1] = put(t, spaces[i / 4], kinds[i / 2 % 2], i % 2 + 1);
    qry_run_query_reply *now = bed_call(t, RUN_QUERY, "{'query':{}}");
    qry_read_options then = GOOGLE__DATASTORE__V1__READ_OPTIONS__INIT;
    then.consistency_type_case = GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_READ_TIME;
    then.read_time = now->batch->read_time;
    put(t, "a", "A", 3);
    for (int n = 0; n < 3 * (COUNT + 1) * (COUNT + 1); n++) {
        int kind = n % 3, after = n / 3 % (COUNT + 1), last = n / 3 / (COUNT + 1) + 1;
        walk_proto walk = STRATA__QUERYAPI__V1__WALK__INIT;
        struct base_buf wanted = { 0 };
        walk.kind = ch_data_str(kinds[kind]);
        walk.after = bounds[after];
        walk.last = bounds[last];
        walk.keys_only = n % 2;
        walk.limit = (uint32_t)n % 5;
        for (int i = after; i < last && i < COUNT; i++)
            if (!walk.kind.len || i / 2 % 2 == kind)
                base_buf_put_bytes(&wanted, ch_bytes_of(bounds[i + 1]));
        cr_assert(base_bytes_eq(found_by(t, walk, &then), base_buf_bytes(&wanted)), "case %d", n);
        base_buf_free(&wanted);
    }
}

BED_TEST(a_walk_loses_nothing_where_its_kind_turns_dense_or_sparse)
{
    walk_proto walk = STRATA__QUERYAPI__V1__WALK__INIT;
    struct base_buf wanted = { 0 };
    for (int i = 0; i < 4 * 100; i++) {
        ProtobufCBinaryData position = put(t, spaces[i / 100], i % 100 < 50 ? "A" : "AB", i + 1);
        if (i % 100 < 50)
            base_buf_put_bytes(&wanted, ch_bytes_of(position));
    }
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':"
             "[{'kind':'A','id':40},{'kind':'B','id':1}]}}}]}");
    walk.kind = ch_data_str("A");
    for (walk.limit = 15; walk.limit < 110; walk.limit += 5)
        cr_assert(base_bytes_eq(found_by(t, walk, NULL), base_buf_bytes(&wanted)));
    base_buf_free(&wanted);
}

BED_TEST(a_dense_walk_does_not_read_the_tombstones_of_another_kind)
{
    walk_proto walk = STRATA__QUERYAPI__V1__WALK__INIT;
    struct base_buf wanted = { 0 };
    for (int id = 1; id <= 800; id++) {
        const char *kind = id <= 150 ? "A" : "B";
        ProtobufCBinaryData position = put(t, "", kind, id);
        if (id <= 60 || (id > 100 && id <= 150))
            base_buf_put_bytes(&wanted, ch_bytes_of(position));
        else
            bed_call(t, COMMIT,
                     "{'mode':'NON_TRANSACTIONAL','mutations':[{'delete':{'path':[{'kind':'%s','id'"
                     ":%d}]}}]}",
                     kind, id);
    }
    walk.kind = ch_data_str("A");
    walk.limit = 20;
    for (t->store.looks_max = 20; t->store.looks_max <= 40; t->store.looks_max++) {
        t->store.scans = 0;
        cr_assert(base_bytes_eq(found_by(t, walk, NULL), base_buf_bytes(&wanted)));
        cr_assert_lt(t->store.scans, 25);
    }
    base_buf_free(&wanted);
}

BED_TEST(a_walk_refuses_transactions_and_rows_that_are_no_entities)
{
    qry_run_query_request *in = bed_request(t, RUN_QUERY, "{'readOptions':{'newTransaction':{}}}");
    walk_proto walk = STRATA__QUERYAPI__V1__WALK__INIT, bound = walk, cursor = walk;
    Strata__Queryapi__V1__WalkReply *reply;
    bound.after = ch_data_str("a");
    cursor.cursor = ch_data_str("\1\1\1\1\1M");
    cr_assert_eq(ask(t, &walk, in->read_options, &reply), BASE_INVALID_ARGUMENT);
    cr_assert_eq(ask(t, &bound, NULL, &reply), BASE_INVALID_ARGUMENT);
    cr_assert_eq(ask(t, &cursor, NULL, &reply), BASE_INVALID_ARGUMENT);
}
