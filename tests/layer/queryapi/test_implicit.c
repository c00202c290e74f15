/* Node's client asks for a new transaction in each batch of a transaction's first read, and commits
 * only the last one. The commit must still be checked against all batches. */
#include "numbers.h"
#include "server/lifecycle.h"

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define READ_ONLY "'readOnly':{}"
#define QUERY                                                              \
    "{'readOptions':{'newTransaction':{%s}},'query':{'kind':[{'name':'A'}" \
    "],'startCursor':'%s'}}"

enum { BATCHES = 3, ENTITIES = (BATCHES - 1) * QRY_BATCH_RESULTS + 1 };
#define FIRST "a0000"
#define LAST "a0600"

struct batch {
    const char *transaction, *cursor;
    bool is_last;
    int last_value;
};

static CH_WAITS void fill(struct bed *t, int entities)
{
    struct base_buf mutations = { 0 };
    for (int i = 0; i < entities; i++)
        base_buf_printf(&mutations,
                        "%s{'upsert':{'key':{'path':[{'kind':'A','name':'a%04d'}]},'properties':{"
                        "'v':{'integerValue':'1'}}}}",
                        i ? "," : "", i);
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
             base_buf_keep_str(&t->arena, &mutations));
}

static CH_WAITS struct batch read_batch(struct bed *t, const char *mode, const char *cursor)
{
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, QUERY, mode, cursor);
    const qry_batch *batch = reply->batch;
    const qry_entity *last = batch->entity_results[batch->n_entity_results - 1]->entity;
    return (struct batch){ .transaction = bed_base64(t, reply->transaction),
                           .cursor = bed_base64(t, batch->end_cursor),
                           .is_last = batch->more_results != MORE(NOT_FINISHED),
                           .last_value = (int)last->properties[0]->value->integer_value };
}

static CH_WAITS struct batch read_to_end(struct bed *t, const char *mode, const char *cursor)
{
    struct batch batch = { .cursor = cursor };
    while (!batch.is_last)
        batch = read_batch(t, mode, batch.cursor);
    return batch;
}

/* The transaction writes an entity that no query here reads. */
static CH_WAITS enum base_code end(struct bed *t, const char *transaction)
{
    struct base_status status;
    bed_send(t, COMMIT,
             bed_request(t, COMMIT,
                         "{'transaction':'%s','mutations':[{'insert':{'key':{'path':[{'kind':"
                         "'B'}]}}}]}",
                         transaction),
             &status);
    return base_status_drop(status);
}

BED_TEST(a_commit_is_checked_against_every_batch)
{
    static const char *const changed[] = { FIRST, "a0300", "a0299-new", LAST };
    fill(t, ENTITIES);
    cr_assert_eq(end(t, read_to_end(t, "", "").transaction), BASE_OK);
    for (size_t i = 0; i < sizeof(changed) / sizeof(changed[0]); i++) {
        struct batch last = read_to_end(t, "", "");
        put(t, changed[i], 2);
        cr_assert_eq(end(t, last.transaction), BASE_ABORTED, "%s", changed[i]);
    }
}

BED_TEST(all_batches_read_one_snapshot_at_any_server)
{
    fill(t, ENTITIES);
    struct qry_server *first = t->server;
    bed_second(t);
    for (int value = 1; value <= 2; value++) {
        const char *mode = value == 1 ? "" : READ_ONLY;
        t->client = t->first;
        struct batch batch = read_batch(t, mode, "");
        put(t, LAST, value + 1);
        t->client = t->second;
        batch = read_batch(t, mode, batch.cursor);
        t->client = t->first;
        cr_assert(value == 2 || first->transactions.count == 2);
        if (value == 1)
            cr_assert_eq(read_to_end(t, mode, batch.cursor).last_value, value);
        else
            cr_assert_eq(get(t, batch.transaction, LAST), value);
    }
}

BED_TEST(relatives_commit_apart_and_see_only_their_own_reads)
{
    fill(t, ENTITIES);
    struct batch parent = read_batch(t, "", "");
    struct batch one = read_to_end(t, "", parent.cursor), other = read_batch(t, "", parent.cursor);
    cr_assert_eq(get(t, parent.transaction, "z"), -1);
    put(t, LAST, 2);
    cr_assert_eq(end(t, one.transaction), BASE_ABORTED);
    cr_assert_eq(end(t, parent.transaction), BASE_OK);
    put(t, "z", 1);
    cr_assert_eq(end(t, other.transaction), BASE_OK);

    parent = read_batch(t, "", "");
    one = read_batch(t, "", parent.cursor);
    other = read_batch(t, "", parent.cursor);
    cr_assert_eq(end(t, one.transaction), BASE_OK);
    put(t, FIRST, 2);
    cr_assert_eq(end(t, other.transaction), BASE_ABORTED, "a copy of the reads has lost some");
}

/* A program may use one transaction for each batch of a kind, or keep a cursor for days. */
BED_TEST(an_ended_transaction_leaves_an_ordinary_cursor)
{
    fill(t, ENTITIES);
    for (int value = 2; value < 6; value++) {
        const char *mode = value % 2 ? READ_ONLY : "";
        struct batch parent = read_batch(t, mode, "");
        if (value < 4)
            bed_call(t, COMMIT, "{'transaction':'%s'}", parent.transaction);
        else
            (void)ch_sleep_until(t->env, ch_in(t->env, (QRY_TRANSACTION_LIFE_S + 2) * CH_S));
        put(t, LAST, value);
        struct batch last = read_to_end(t, mode, parent.cursor);
        cr_assert_eq(last.last_value, value);
        put(t, FIRST, value);
        cr_assert(*mode || end(t, last.transaction) == BASE_OK);
        const qry_run_query_reply *before = bed_call(
            t, RUN_QUERY, "{'query':{'kind':[{'name':'A'}],'endCursor':'%s'}}", parent.cursor);
        cr_assert_eq(before->batch->n_entity_results, QRY_BATCH_RESULTS);
    }
}

BED_TEST(lost_reads_abort_the_next_batch)
{
    fill(t, ENTITIES);
    struct batch idle = read_batch(t, "", "");
    (void)ch_sleep_until(t->env, ch_in(t->env, 2 * QRY_TRANSACTION_IDLE_S * CH_S));
    cr_assert_eq(t->server->transactions.reads_bytes, 0u);
    bed_fails(t, RUN_QUERY, BASE_ABORTED, "begin it again", QUERY, "", idle.cursor);
    struct batch lost = read_batch(t, "", "");
    bed_restart(t);
    bed_fails(t, RUN_QUERY, BASE_ABORTED, "begin it again", QUERY, "", lost.cursor);
}

/* Returns the first batch's cursor, with its token made valid for another database or time. */
static CH_WAITS const char *changed_cursor(struct bed *t, const char *mode, const char *database,
                                           uint64_t timestamp)
{
    enum { TOKEN_AT = 2, INSTANCE_AT = 2, TIMESTAMP_AT = 18, ID_AT = 26, CHECK_AT = 58 };
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, QUERY, mode, "");
    uint8_t *token = reply->batch->end_cursor.data + TOKEN_AT;
    if (timestamp) {
        token[INSTANCE_AT]++;
        token[ID_AT]++;
        base_put_le64(token + TIMESTAMP_AT, timestamp);
    }
    uint64_t seed = base_hash(database, strlen(database), 0x5354524154ULL);
    base_put_le64(token + CHECK_AT, base_hash(token, CHECK_AT, seed));
    return bed_base64(t, reply->batch->end_cursor);
}

BED_TEST(a_cursor_leads_into_no_other_database_and_no_deleted_one)
{
    fill(t, ENTITIES);
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "cursor",
              "{'projectId':'other','readOptions':{'newTransaction':{}},'query':{'kind':[{'name':"
              "'A'}],'startCursor':'%s'}}",
              changed_cursor(t, "", "other/", 0));
    const qry_run_query_reply *then = bed_call(t, RUN_QUERY, QUERY, READ_ONLY, "");
    struct batch open = read_batch(t, "", "");
    bed_call(t, bed_method(qry_database_delete), "{'name':'projects/p/databases/(default)'}");
    fill(t, ENTITIES);
    bed_fails(t, RUN_QUERY, BASE_NOT_FOUND, "was deleted", QUERY, "", open.cursor);
    bed_fails(t, RUN_QUERY, BASE_NOT_FOUND, "was deleted", QUERY, READ_ONLY,
              changed_cursor(t, READ_ONLY, "p/", (uint64_t)then->batch->snapshot_version));
}

BED_TEST(a_chain_takes_the_memory_of_one_transaction)
{
    enum { MANY = 12 * QRY_BATCH_RESULTS };
    t->store.plain_answers = true;
    fill(t, MANY);
    read_batch(t, "", "");
    size_t of_one_batch = t->server->transactions.reads_bytes;
    read_to_end(t, "", "");
    cr_assert_leq(t->server->transactions.reads_bytes, 14 * of_one_batch);
}

BED_TEST(a_parents_locks_do_not_block_its_child)
{
    struct base_status status;
    make_pessimistic(t);
    fill(t, ENTITIES);
    struct batch last = read_to_end(t, "", "");
    cr_assert_eq(base_status_drop(try_put(t, FIRST, 2)), BASE_ABORTED, "the first batch is locked");
    cr_assert(commit(t, last.transaction, FIRST, 3, &status), "%s", base_status_text(&status));
    put(t, "a0001", 2);
}

BED_TEST_AT(7, below_level_8_a_cursor_is_one_that_older_servers_read)
{
    fill(t, ENTITIES);
    const qry_run_query_reply *reply = bed_call(t, RUN_QUERY, QUERY, "", "");
    cr_assert(reply->batch->more_results == MORE(NOT_FINISHED));
    cr_assert_eq(reply->batch->end_cursor.data[0], 'C');
}

/* Stores entities of a megabyte, and returns the list of their keys. */
static CH_WAITS const char *store_large(struct bed *t, int from, int to)
{
    struct base_buf keys = { 0 };
    for (int i = 0; i < to; i++) {
        const char *key = base_arena_printf(&t->arena, "{'path':[{'kind':'A','name':'%d'}]}", i);
        base_buf_printf(&keys, "%s%s", i ? "," : "", key);
        if (i >= from)
            bed_call(t, COMMIT,
                     "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':%s,'properties':{"
                     "'v':{'stringValue':'%1000000s','excludeFromIndexes':true}}}}]}",
                     key, "");
    }
    return base_buf_keep_str(&t->arena, &keys);
}

BED_TEST(a_lookup_that_begins_a_transaction_defers_no_key)
{
    const char *keys = store_large(t, 0, 8);
    const qry_lookup_reply *reply = bed_call(t, LOOKUP, "{'keys':[%s]}", keys);
    cr_assert_gt(reply->n_deferred, 0u);
    reply = bed_call(t, LOOKUP, "{'readOptions':{'newTransaction':{}},'keys':[%s]}", keys);
    cr_assert(reply->n_found == 8 && reply->n_deferred == 0);
    cr_assert_eq(end(t, bed_base64(t, reply->transaction)), BASE_OK);

    bed_fails(t, LOOKUP, BASE_INVALID_ARGUMENT, "Begin the transaction first",
              "{'readOptions':{'newTransaction':{}},'keys':[%s]}", store_large(t, 8, 34));
    cr_assert(t->server->transactions.count == 0 && t->server->memory == 0);
}
