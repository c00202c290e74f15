/* google.datastore.admin.v1 and google.longrunning: indexes made, looked at and deleted one by one,
 * as Google's tools do it, and the operations that tell how that stands. */

#include "bed.h"
#include "google/datastore/admin/v1/datastore_admin.strata.h"
#include "google/longrunning/operations.strata.h"

typedef Google__Datastore__Admin__V1__Index admin_index;
typedef Google__Datastore__Admin__V1__ListIndexesResponse list_reply;
typedef Google__Datastore__Admin__V1__IndexOperationMetadata metadata;
typedef Google__Longrunning__Operation operation;
typedef Google__Longrunning__ListOperationsResponse operations;

#define STATE(name) GOOGLE__DATASTORE__ADMIN__V1__INDEX__STATE__##name
#define PROGRESS(name) GOOGLE__DATASTORE__ADMIN__V1__COMMON_METADATA__STATE__##name
#define TYPE(name) GOOGLE__DATASTORE__ADMIN__V1__OPERATION_TYPE__##name
#define ONE(name) "{'name':'" name "','direction':'ASCENDING'}"
#define TWO(first, second) ONE(first) "," ONE(second)
#define INDEX(kind, properties) \
    "{'index':{'kind':'" kind "','ancestor':'NONE','properties':[" properties "]}}"
#define QUERY \
    "{'kind':[{'name':'A'}],'order':[{'property':{'name':'v'}},{'property':{'name':'w'}}]}"

static metadata *metadata_of(struct bed *t, const operation *of)
{
    return bed_unpack(t, of->metadata,
                      &google__datastore__admin__v1__index_operation_metadata__descriptor);
}

static admin_index *result_of(struct bed *t, const operation *of)
{
    cr_assert(of->done && of->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE);
    return bed_unpack(t, of->response, &google__datastore__admin__v1__index__descriptor);
}

static const char *text(struct bed *t, ProtobufCBinaryData data)
{
    return base_bytes_cstr(&t->arena, ch_bytes_of(data));
}

static CH_WAITS operation *wait_for(struct bed *t, const operation *of)
{
    return bed_call(t, WAIT_OPERATION, "{'name':'%s'}", text(t, of->name));
}

static CH_WAITS const char *create(struct bed *t, const char *request)
{
    operation *made = bed_call(t, ADMIN_CREATE_INDEX, "%s", request);
    return text(t, result_of(t, wait_for(t, made))->index_id);
}

static CH_WAITS void put(struct bed *t, int number)
{
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'A','id':'"
             "%d'}]},'properties':{'v':{'integerValue':'%d'},'w':{'integerValue':'1'}}}}]}",
             number, number);
}

/* From the request to the first query and away again. The operations say at each step what a client
 * that polls must know. */
BED_TEST(life_of_an_index)
{
    for (int i = 1; i <= 50; i++)
        put(t, i);
    t->store.delay_us_max = 20000; /* so that the build is still under way when we look */
    operation *made = bed_call(t, ADMIN_CREATE_INDEX, INDEX("A", TWO("v", "w")));
    cr_assert(!made->done);
    cr_assert_str_eq(text(t, made->name), "projects/p/operations/create-index-1");
    metadata *about = metadata_of(t, made);
    cr_assert_str_eq(text(t, about->index_id), "1");
    cr_assert_eq(about->common->operation_type, TYPE(CREATE_INDEX));
    cr_assert_eq(about->common->state, PROGRESS(PROCESSING));
    cr_assert_eq(((admin_index *)bed_call(t, ADMIN_GET_INDEX, "{'indexId':'1'}"))->state,
                 STATE(CREATING));
    operations *under_way = bed_call(t, LIST_OPERATIONS, "{'name':'projects/p'}");
    cr_assert_eq(under_way->n_operations, 1u);
    cr_assert_str_eq(text(t, under_way->operations[0]->name), text(t, made->name));
    made = wait_for(t, made);
    cr_assert_eq(metadata_of(t, made)->common->state, PROGRESS(SUCCESSFUL));
    admin_index *index = result_of(t, made);
    cr_assert_eq(index->state, STATE(READY));
    cr_assert_str_eq(text(t, index->project_id), "p");
    cr_assert_eq(index->n_properties, 2u);
    cr_assert_str_eq(text(t, index->properties[1]->name), "w");
    qry_run_query_reply *found = bed_call(t, RUN_QUERY, "{'query':" QUERY "}");
    cr_assert_eq(found->batch->n_entity_results, 50u);

    operation *removed = bed_call(t, ADMIN_DELETE_INDEX, "{'indexId':'1'}");
    cr_assert(!removed->done);
    cr_assert_eq(metadata_of(t, removed)->common->operation_type, TYPE(DELETE_INDEX));
    bed_fails(t, RUN_QUERY, BASE_FAILED_PRECONDITION, "no matching index", "{'query':" QUERY "}");
    cr_assert_eq(result_of(t, wait_for(t, removed))->state, STATE(DELETING));
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("C")), 0u);
    bed_fails(t, ADMIN_GET_INDEX, BASE_NOT_FOUND, "no index 1", "{'indexId':'1'}");
    bed_fails(t, ADMIN_DELETE_INDEX, BASE_NOT_FOUND, "1", "{'indexId':'1'}");
    cr_assert_eq(
        ((operations *)bed_call(t, LIST_OPERATIONS, "{'name':'projects/p'}"))->n_operations, 0u);
}

/* Ids are used again. A client that still asks about the deletion of the first index must hear that
 * it is done, whatever the second one with its id does. */
BED_TEST(id_used_again)
{
    create(t, INDEX("A", TWO("v", "w")));
    operation *removed = bed_call(t, ADMIN_DELETE_INDEX, "{'indexId':'1'}");
    wait_for(t, removed);
    cr_assert_str_eq(create(t, INDEX("A", TWO("x", "y"))), "1");
    cr_assert_eq(result_of(t, wait_for(t, removed))->state, STATE(DELETING));
    cr_assert_eq(((admin_index *)bed_call(t, ADMIN_GET_INDEX, "{'indexId':'1'}"))->state,
                 STATE(READY));
}

/* An entity with 150 * 150 combinations of values: its operation ends with the reason, and so does
 * not look like one that only takes long. */
BED_TEST(operation_that_fails)
{
    struct base_buf values = { 0 };
    for (int i = 0; i < 150; i++)
        base_buf_printf(&values, "%s{'integerValue':'%d'}", i ? "," : "", i);
    base_buf_put_u8(&values, 0);
    bed_call(t, COMMIT,
             "{'mode':'NON_TRANSACTIONAL','mutations':[{'insert':{'key':{'path':[{'kind':'A','name'"
             ":'large'}]},'properties':{'a':{'arrayValue':{'values':[%s]}},'b':{'arrayValue':{"
             "'values':[%s]}}}}}]}",
             (char *)values.data, (char *)values.data);
    base_buf_free(&values);
    operation *made = bed_call(t, ADMIN_CREATE_INDEX, INDEX("A", TWO("a", "b")));
    made = wait_for(t, made);
    cr_assert(made->done && made->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR);
    cr_assert_eq(made->error->code, BASE_FAILED_PRECONDITION);
    cr_assert(strstr(text(t, made->error->message), "[A: \"large\"]"));
    cr_assert_eq(metadata_of(t, made)->common->state, PROGRESS(FAILED));
    cr_assert_eq(((admin_index *)bed_call(t, ADMIN_GET_INDEX, "{'indexId':'1'}"))->state,
                 STATE(ERROR));
}

struct creators {
    struct bed *t;
    int begun;
};

static void create_next(void *arg)
{
    CH_FIBER_ENTRY();
    struct creators *creators = arg;
    struct bed *t = creators->t;
    create(t, base_arena_printf(&t->arena, INDEX("K%d", TWO("v", "w")), creators->begun++));
}

/* Terraform creates ten resources at a time. Each request conflicts with the others, and reads the
 * same old definitions for as long as the winner's commit is being synced. */
BED_TEST(indexes_are_created_at_once_on_a_slow_disk)
{
    enum { INDEXES = 10 };
    struct creators creators = { .t = t };
    t->store.sync_us = 200000;
    ch_gather_many("creators", INDEXES, create_next, &creators);
    const list_reply *all = bed_call(t, ADMIN_LIST_INDEXES, "{}");
    cr_assert_eq(all->n_indexes, INDEXES);
    cr_assert_gt(t->store.aborted, 0);
}

/* Pages hold every index once, in order, and the last has no token. */
BED_TEST(pages_of_indexes)
{
    create(t, INDEX("A", TWO("v", "w")));
    create(t, INDEX("B", TWO("v", "w")));
    create(t, INDEX("C", TWO("v", "w")));
    list_reply *page = bed_call(t, ADMIN_LIST_INDEXES, "{'pageSize':2}");
    cr_assert_eq(page->n_indexes, 2u);
    cr_assert_str_eq(text(t, page->indexes[1]->kind), "B");
    page = bed_call(t, ADMIN_LIST_INDEXES, "{'pageSize':2,'pageToken':'%s'}",
                    text(t, page->next_page_token));
    cr_assert_eq(page->n_indexes, 1u);
    cr_assert_str_eq(text(t, page->indexes[0]->kind), "C");
    cr_assert_eq(page->next_page_token.len, 0u);
    page = bed_call(t, ADMIN_LIST_INDEXES, "{'pageSize':3}");
    cr_assert(page->n_indexes == 3 && page->next_page_token.len == 0);
    cr_assert_eq(((list_reply *)bed_call(t, ADMIN_LIST_INDEXES, "{}"))->n_indexes, 3u);
    bed_fails(t, ADMIN_LIST_INDEXES, BASE_INVALID_ARGUMENT, "page size", "{'pageSize':-1}");
    bed_fails(t, ADMIN_LIST_INDEXES, BASE_INVALID_ARGUMENT, "not a page token",
              "{'pageToken':'x'}");
    bed_fails(t, ADMIN_LIST_INDEXES, BASE_INVALID_ARGUMENT, "filter", "{'filter':'state'}");
}

/* Each refusal says what to change, and nothing is made. */
BED_TEST(indexes_that_are_refused)
{
    create(t, INDEX("A", TWO("v", "w")));
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_ALREADY_EXISTS, "already exists",
              INDEX("A", TWO("v", "w")));
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "An index is required", "{}");
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "ancestor mode",
              "{'index':{'kind':'A','properties':[" TWO("a", "b") "]}}");
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "b needs a direction",
              INDEX("A", ONE("a") ",{'name':'b'}"));
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "one property", INDEX("A", ONE("a")));
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "no properties", INDEX("A", ""));
    bed_fails(t, ADMIN_CREATE_INDEX, BASE_INVALID_ARGUMENT, "kind", INDEX("", TWO("a", "b")));
    bed_fails(t, ADMIN_GET_INDEX, BASE_INVALID_ARGUMENT, "not an index id", "{'indexId':'one'}");
    bed_fails(t, ADMIN_GET_INDEX, BASE_INVALID_ARGUMENT, "not an index id", "{'indexId':'-1'}");
    bed_fails(t, ADMIN_GET_INDEX, BASE_NOT_FOUND, "no index 7", "{'indexId':'7'}");
    cr_assert_eq(((list_reply *)bed_call(t, ADMIN_LIST_INDEXES, "{}"))->n_indexes, 1u);
}

/* Names that are no operation's, and a wait that ends although the operation does not: at once when
 * asked so, and within a minute however long the client wants to wait. */
BED_TEST(waiting_and_wrong_names)
{
    const char *name = "projects/p/operations/create-index-1";
    bed_fails(t, GET_OPERATION, BASE_NOT_FOUND, "no operation",
              "{'name':'projects/p/operations/create-index-1x'}");
    bed_fails(t, GET_OPERATION, BASE_NOT_FOUND, "no operation",
              "{'name':'projects/p/operations/export-index-1'}");
    bed_fails(t, GET_OPERATION, BASE_INVALID_ARGUMENT, "", "{'name':'create-index-1'}");
    struct qry_request request = {
        .server = t->server, .arena = &t->arena, .database = "p/", .deadline = ch_in(t->env, CH_S)
    };
    struct qry_index_property properties[] = { { BASE_BYTES_LIT("a") }, { BASE_BYTES_LIT("b") } };
    struct qry_index index = { 1, BASE_BYTES_LIT("A"), false, properties, 2 };
    struct qry_definitions none = { .read_at = t->store.last };
    OK(qry_definitions_store(&request, &none, &index, 1)); /* which nobody builds */
    cr_assert(!((operation *)bed_call(t, GET_OPERATION, "{'name':'%s'}", name))->done);
    ch_time before = ch_now(t->env);
    cr_assert(
        !((operation *)bed_call(t, WAIT_OPERATION, "{'name':'%s','timeout':'0s'}", name))->done);
    cr_assert_lt(ch_now(t->env) - before, CH_S);
    before = ch_now(t->env);
    cr_assert(
        !((operation *)bed_call(t, WAIT_OPERATION, "{'name':'%s','timeout':'315576000000s'}", name))
             ->done);
    cr_assert_lt(ch_now(t->env) - before, (QRY_DEADLINE_S + 2) * CH_S);
}
