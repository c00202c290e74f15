/* Transactions over the txlayer's double: serializable under random interleavings, one snapshot
 * each, and every end of a transaction answered with the documented code. */
#include <stdio.h>

#include "numbers.h"

#define OVER "expired or is no longer valid"

/* An entity read and then changed by another aborts the commit; afterwards the transaction is
 * over, not aborted again; its own reads are one snapshot and never show its own writes. */
BED_TEST(optimistic)
{
    struct base_status status;
    put(t, "x", 1);
    put(t, "y", 1);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), 1);
    put(t, "y", 2);
    cr_assert_eq(get(t, transaction, "y"), 1, "one snapshot");
    cr_assert(commit(t, transaction, "z", 5, &status) == NULL);
    cr_assert(status.code == BASE_ABORTED && strstr(base_status_text(&status), "contention"), "%s",
              base_status_text(&status));
    base_status_free(&status);
    cr_assert_eq(get(t, "", "z"), -1);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, OVER, "{'transaction':'%s'}", transaction);
    bed_fails(t, LOOKUP, BASE_INVALID_ARGUMENT, OVER,
              "{'readOptions':{'transaction':'%s'},'keys':[" KEY("A", "x") "]}", transaction);
    bed_call(t, ROLLBACK, "{'transaction':'%s'}", transaction);
    transaction = begin(t, "{'readWrite':{}}");
    cr_assert_eq(get(t, transaction, "y"), 2);
    qry_commit_reply *reply = commit(t, transaction, "z", 5, &status);
    cr_assert(reply && reply->commit_time, "%s", base_status_text(&status));
    cr_assert_eq(get(t, "", "z"), 5);
}

/* A commit whose answer was lost is sent again and has the first outcome: the same version,
 * written once. */
BED_TEST(repeated_commit)
{
    struct base_status status;
    put(t, "x", 1);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), 1);
    t->lost_answer = true; /* the client does not retry by itself */
    t->store.lose_commits = 1;
    cr_assert(commit(t, transaction, "x", 2, &status) == NULL);
    cr_assert_eq(status.code, BASE_UNAVAILABLE);
    base_status_free(&status);
    qry_commit_reply *first = commit(t, transaction, "x", 2, &status);
    cr_assert(first != NULL, "%s", base_status_text(&status));
    put(t, "x", 3);
    qry_commit_reply *again = commit(t, transaction, "x", 2, &status);
    cr_assert(again != NULL, "%s", base_status_text(&status));
    cr_assert_eq(first->mutation_results[0]->version, again->mutation_results[0]->version);
    cr_assert_eq(get(t, "", "x"), 3, "the second did nothing");
}

/* Read-only transactions are a snapshot, write nothing, and their empty commit succeeds, even at a
 * server that knows nothing of them; a read-write one's reads are lost with its server. */
BED_TEST(read_only_and_restart)
{
    put(t, "x", 1);
    const char *transaction = begin(t, "{'readOnly':{}}"), *writing = begin(t, "{}");
    cr_assert_eq(get(t, writing, "x"), 1);
    put(t, "x", 2);
    cr_assert_eq(get(t, transaction, "x"), 1);
    bed_restart(t);
    cr_assert_eq(get(t, transaction, "x"), 1);
    bed_fails(t, LOOKUP, BASE_ABORTED, "begin it again",
              "{'readOptions':{'transaction':'%s'},'keys':[" KEY("A", "x") "]}", writing);
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT,
              "Cannot modify entities in a read-only transaction.",
              "{'transaction':'%s','mutations':[{'delete':" KEY("A", "x") "}]}", transaction);
    bed_call(t, COMMIT, "{'transaction':'%s'}", begin(t, "{'readOnly':{}}"));
    bed_fails(
        t, LOOKUP, BASE_INVALID_ARGUMENT, "Invalid transaction",
        "{'databaseId':'other','readOptions':{'transaction':'%s'},'keys':[" KEY("A", "x") "]}",
        transaction);
    qry_lookup_reply *reply = bed_call(
        t, LOOKUP, "{'readOptions':{'newTransaction':{'readOnly':{}}},'keys':[" KEY("A", "x") "]}");
    put(t, "x", 3);
    cr_assert_eq(get(t, bed_base64(t, reply->transaction), "x"), 2);
}

/* A transaction ends when it has been idle for a minute, or is 270 seconds old; nothing is kept of
 * it. */
BED_TEST(expiry)
{
    const char *transaction = begin(t, "{}");
    ch_sleep_until(t->env, ch_in(t->env, 61 * CH_S));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, OVER, "{'transaction':'%s'}", transaction);
    transaction = begin(t, "{}");
    for (int i = 0; i < 5; i++) {
        get(t, transaction, "x");
        ch_sleep_until(t->env, ch_in(t->env, 50 * CH_S));
    }
    get(t, transaction, "x");
    ch_sleep_until(t->env, ch_in(t->env, 30 * CH_S));
    bed_fails(t, COMMIT, BASE_INVALID_ARGUMENT, OVER, "{'transaction':'%s'}", transaction);
    cr_assert_eq(t->server->transactions.count, 0u);
}

/* What open transactions remember of their reads is bounded for all together: the one that has been
 * idle for longest makes room, and its client begins anew. One that has ended has nothing to lose:
 * its commit can still be repeated. */
BED_TEST(reads_of_all)
{
    enum { COUNT = 30 };
    const char *transactions[COUNT];
    struct base_buf keys = { 0 };
    for (int i = 0; i < 1000; i++)
        base_buf_printf(&keys, "%s{'path':[{'kind':'A','name':'%01400d'}]}", i ? "," : "", i);
    base_buf_put_u8(&keys, 0);
    const char *ended = begin(t, "{}");
    bed_call(t, COMMIT, "{'transaction':'%s'}", ended);
    bed_fails(t, LOOKUP, BASE_INVALID_ARGUMENT, OVER,
              "{'readOptions':{'transaction':'%s'},'keys':[%s]}", ended, (char *)keys.data);
    for (int i = 0; i < COUNT; i++) {
        transactions[i] = begin(t, "{}");
        bed_call(t, LOOKUP, "{'readOptions':{'transaction':'%s'},'keys':[%s]}", transactions[i],
                 (char *)keys.data);
        cr_assert_leq(t->server->transactions.reads_bytes, (size_t)QRY_READS_BYTES_MAX);
    }
    bed_fails(t, COMMIT, BASE_ABORTED, "idle while others",
              "{'transaction':'%s','mutations':[{'delete':" KEY("A", "x") "}]}", transactions[0]);
    bed_call(t, COMMIT, "{'transaction':'%s','mutations':[{'delete':" KEY("A", "x") "}]}",
             transactions[COUNT - 1]);
    bed_call(t, COMMIT, "{'transaction':'%s'}", ended);
    base_buf_free(&keys);
}

/* A rollback ends a transaction for good, also while its commit is under way and then writes
 * nothing. */
BED_TEST(rollback_in_a_commit)
{
    struct qry_transactions all;
    struct qry_hold commit, rollback;
    struct base_arena arena = { 0 };
    struct base_bytes token;
    qry_transactions_init(&all, t->env, 0);
    OK(qry_transaction_begin(&all, "db", (struct qry_beginning){ 0 }, &arena, &token));
    OK(qry_transaction_hold(&all, "db", token, &commit));
    OK(qry_transaction_commit_begin(&commit, 1, CH_NEVER));
    OK(qry_transaction_hold(&all, "db", token, &rollback));
    qry_transaction_over(&rollback);
    qry_transaction_release(&all, &rollback);
    qry_transaction_commit_done(&commit, false);
    qry_transaction_release(&all, &commit);
    cr_assert_eq(all.count, 0u);
    qry_transactions_free(&all);
    base_arena_free(&arena);
}

/* Transactions that have ended take nobody's place. */
BED_TEST(many_in_a_minute)
{
    for (int i = 0; i < QRY_TRANSACTIONS_MAX + 10; i++)
        bed_call(t, COMMIT, "{'transaction':'%s'%s}", begin(t, "{}"),
                 i % 100 ? "" : ",'mutations':[{'upsert':{'key':" KEY("A", "x") "}}]");
}

/* ---- interleavings ---- */

enum { ACCOUNTS = 5, WORKERS = 8, TRANSFERS = 12, BALANCE = 100 };

struct worker {
    struct bed *t;
    int number, moved, aborted;
    const char *previous; /* the transaction to try again, or NULL */
};

/* Reads an entity's value in a transaction. False: that was aborted. */
static CH_WAITS bool read_value(struct bed *t, const char *transaction, const char *name,
                                int *value)
{
    struct base_status status;
    qry_lookup_reply *reply =
        bed_send(t, LOOKUP,
                 bed_request(t, LOOKUP, "{'readOptions':{'transaction':'%s'},'keys':[%s'%s'}]}]}",
                             transaction, "{'path':[{'kind':'A','name':", name),
                 &status);
    if (reply) {
        *value = (int)reply->found[0]->entity->properties[0]->value->integer_value;
        return true;
    }
    cr_assert_eq(status.code, BASE_ABORTED, "%s", base_status_text(&status));
    base_status_free(&status);
    return false;
}

static CH_WAITS bool transfer(struct worker *worker)
{
    struct bed *t = worker->t;
    struct base_status status;
    char from[8], to[8];
    int a = (int)ch_random_below(t->env, ACCOUNTS),
        b = (a + 1 + (int)ch_random_below(t->env, ACCOUNTS - 1)) % ACCOUNTS;
    snprintf(from, sizeof(from), "a%d", a);
    snprintf(to, sizeof(to), "a%d", b);
    const char *transaction =
        begin(t, worker->previous
                     ? base_arena_printf(&t->arena, "{'readWrite':{'previousTransaction':'%s'}}",
                                         worker->previous)
                     : "{}");
    int had, other;
    worker->previous = transaction;
    if (!read_value(t, transaction, from, &had) || !read_value(t, transaction, to, &other))
        return false;
    void *reply =
        bed_send(t, COMMIT,
                 bed_request(t, COMMIT,
                             "{'transaction':'%s','mutations':[{'update':{'key':{'path':[{'kind':'"
                             "A','name':'%s'}]},'properties':{'v':{'integerValue':'%d'}}}},"
                             "{'update':{'key':{'path':[{'kind':'A','name':'%s'}]},'properties':{'"
                             "v':{'integerValue':'%d'}}}}]}",
                             transaction, from, had - 7, to, other + 7),
                 &status);
    if (reply)
        return true;
    cr_assert_eq(status.code, BASE_ABORTED, "%s", base_status_text(&status));
    base_status_free(&status);
    return false;
}

static void work(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    for (int tries = 0; worker->moved < TRANSFERS; tries++) {
        cr_assert(tries < 2000, "a transfer never got through");
        if (transfer(worker)) {
            worker->moved++;
            worker->previous = NULL;
        } else {
            worker->aborted++;
        }
    }
}

static CH_WAITS void run_bank(struct bed *t)
{
    struct worker workers[WORKERS];
    struct ch_gather all;
    int aborted = 0;
    for (int i = 0; i < ACCOUNTS; i++)
        put(t, (char[]){ 'a', (char)('0' + i), 0 }, BALANCE);
    t->store.delay_us_max = 2000;
    ch_gather_init(&all, "transfers");
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){ .t = t, .number = i };
        ch_gather_add(&all, work, &workers[i]);
    }
    for (int i = 0; i < 20; i++) /* a query sees one state, also in between */
        cr_assert_eq(total(t), ACCOUNTS * BALANCE);
    ch_gather_wait(&all);
    for (int i = 0; i < WORKERS; i++)
        aborted += workers[i].aborted;
    cr_assert_gt(aborted, 0, "nothing interleaved: the test says nothing");
    cr_assert_eq(total(t), ACCOUNTS * BALANCE);
}

/* Money moved by many at once is neither made nor lost, because what a commit read must still hold
 * when it writes. */
BED_TEST(bank)
{
    run_bank(t);
}

static void increment(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    for (int i = 0; i < TRANSFERS; i++)
        bed_call(worker->t, COMMIT,
                 "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':" KEY(
                     "A", "n") "},'propertyMask':{},'propertyTransforms':[{'property':'v','"
                               "increment':{'integerValue':'1'}}]}]}");
}

/* Non-transactional commits of one entity at once: each is retried here until it has happened,
 * exactly once. */
BED_TEST(increments)
{
    struct worker workers[WORKERS];
    struct ch_gather all;
    t->store.delay_us_max = 500;
    ch_gather_init(&all, "increments");
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){ .t = t, .number = i };
        ch_gather_add(&all, increment, &workers[i]);
    }
    ch_gather_wait(&all);
    cr_assert_eq(get(t, "", "n"), WORKERS * TRANSFERS);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("P")), 1u, "the index followed");
}

static void write_blindly(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    struct bed *t = worker->t;
    for (int i = 0; i < TRANSFERS; i++) {
        struct base_status status = BASE_STATUS_OK;
        commit(t, begin(t, "{}"), "n", i, &status);
        cr_assert(!base_failed(status), "%s", base_status_text(&status));
    }
}

/* A transaction that has read nothing cannot lose a race: what its commit reads itself, it reads
 * again. */
BED_TEST(blind_writes)
{
    struct worker workers[WORKERS];
    struct ch_gather all;
    t->store.delay_us_max = 500;
    ch_gather_init(&all, "blind writes");
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){ .t = t, .number = i };
        ch_gather_add(&all, write_blindly, &workers[i]);
    }
    ch_gather_wait(&all);
    cr_assert_gt(t->store.aborted, 0u, "nothing interleaved: the test says nothing");
    cr_assert_eq(get(t, "", "n"), TRANSFERS - 1);
}

static CH_WAITS bool insert_if_few(struct bed *t, int number)
{
    struct base_status status;
    const char *transaction = begin(t, "{}");
    qry_aggregate_reply *count =
        bed_call(t, AGGREGATE,
                 "{'readOptions':{'transaction':'%s'},'aggregationQuery':{'aggregations':[{'count':"
                 "{}}],'nestedQuery':{'kind':[{'name':'A'}],'filter':{'propertyFilter':{'property':"
                 "{'name':'v'},'op':'EQUAL','value':{'integerValue':'1'}}}}}}",
                 transaction);
    if (count->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value >= 3)
        return true;
    char name[16];
    snprintf(name, sizeof(name), "n%d", number);
    if (!commit(t, transaction, name, 1, &status)) {
        cr_assert_eq(status.code, BASE_ABORTED, "%s", base_status_text(&status));
        base_status_free(&status);
        return false;
    }
    return true;
}

static void insert_worker(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    while (!insert_if_few(worker->t, worker->number))
        worker->aborted++;
}

/* No phantoms: of many that each insert only while fewer than three are there, three do, because
 * an empty part of an index that was read is a fact like any other. */
BED_TEST(phantoms)
{
    struct worker workers[WORKERS];
    struct ch_gather all;
    t->store.delay_us_max = 2000;
    ch_gather_init(&all, "inserts");
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){ .t = t, .number = i };
        ch_gather_add(&all, insert_worker, &workers[i]);
    }
    ch_gather_wait(&all);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("E")), 3u);
}

static void write_along(void *arg)
{
    CH_FIBER_ENTRY();
    struct worker *worker = arg;
    for (int i = 0; i < 60; i++) {
        char name[16];
        snprintf(name, sizeof(name), "w%d", (int)ch_random_below(worker->t->env, 300));
        put(worker->t, name, i % 5);
    }
}

/* An index loaded while others write is complete when it is ready: writes maintain it from the
 * moment it exists, whatever definitions a server has cached, and the build makes the rest. */
BED_TEST(index_built_under_writes)
{
    struct worker workers[WORKERS];
    struct ch_gather all;
    for (int i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof(name), "w%d", i);
        put(t, name, 7);
    }
    t->store.delay_us_max = 300;
    ch_gather_init(&all, "writers");
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){ .t = t, .number = i };
        ch_gather_add(&all, write_along, &workers[i]);
    }
    const char *yaml =
        "indexes:\n- kind: A\n  properties:\n  - name: v\n  - name: v\n    direction: desc\n";
    Strata__Queryapi__V1__LoadReply *reply =
        bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    cr_assert(reply->n_added == 1 && reply->added[0]->ready);
    ch_gather_wait(&all);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("C")), 300u);
    /* Some entities have a row for __scatter__ too. */
    cr_assert_geq(double_count(&t->store, "p/", BASE_BYTES_LIT("P")), 300u);
    reply = bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
    cr_assert(reply->n_added == 0 && reply->n_present == 1, "loading it again changes nothing");
    Strata__Queryapi__V1__ListReply *list = bed_call(t, LIST_INDEXES, "{}");
    cr_assert_eq(list->n_indexes, 1u);
    bed_fails(t, LOAD_INDEXES, BASE_INVALID_ARGUMENT, "line 3", "{'yaml':'%s'}",
              bed_base64(t, ch_data_str("indexes:\n- kind: A\n  color: red\n")));
}

struct loader {
    struct bed *t;
    const char *yaml;
    struct base_status status;
};

static void load_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct loader *loader = arg;
    struct bed *t = loader->t;
    bed_send(
        t, LOAD_INDEXES,
        bed_request(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(loader->yaml))),
        &loader->status);
}

/* A build outlives its server: killed in the middle, it is taken up by whoever serves next, without
 * being asked, and is complete; and nothing remains to be taken up behind it. */
BED_TEST(index_build_survives_a_restart)
{
    struct loader loader = {
        t,
        "indexes:\n- kind: A\n  properties:\n  - name: v\n  - name: v\n    direction: desc\n",
        { 0 }
    };
    struct ch_gate gate;
    const char *row = "p/";
    for (int i = 0; i < 600; i++) { /* three pages */
        char name[16];
        snprintf(name, sizeof(name), "w%d", i);
        put(t, name, i);
    }
    t->store.delay_us_max = 20000;
    ch_gate_init(&gate, t->env, "loader");
    cr_assert(!base_failed(ch_gate_spawn(&gate, "loader", load_fiber, &loader)));
    while (double_count(&t->store, row, BASE_BYTES_LIT("C")) < 200)
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    ch_gate_stop(&gate); /* who asked for it has left, and will not ask again */
    cr_assert_eq(loader.status.code, BASE_CANCELLED);
    bed_restart(t);
    base_status_free(&loader.status);
    cr_assert_lt(double_count(&t->store, row, BASE_BYTES_LIT("C")), 600u);
    cr_assert_eq(double_count(&t->store, "builds", BASE_BYTES_EMPTY), 1u);
    ch_time begun = ch_now(t->env);
    while (double_count(&t->store, "builds", BASE_BYTES_EMPTY) > 0) {
        cr_assert(ch_now(t->env) - begun < 60 * CH_S, "nobody took it up");
        (void)ch_sleep_until(t->env, ch_in(t->env, 10 * CH_MS));
    }
    cr_assert_eq(double_count(&t->store, row, BASE_BYTES_LIT("C")), 600u);
    Strata__Queryapi__V1__ListReply *list = bed_call(t, LIST_INDEXES, "{}");
    cr_assert(list->n_indexes == 1 && list->indexes[0]->ready);
}

/* Large results come in batches well below what clients take in one message, and the batches join
 * without a gap. */
BED_TEST(batches)
{
    struct base_buf big = { 0 };
    memset(base_buf_extend(&big, 200000), 'x', 200000);
    base_buf_put_u8(&big, 0);
    for (int i = 0; i < 20; i++)
        bed_call(
            t, COMMIT,
            "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'B','id':'%"
            "d'}]},'properties':{'s':{'excludeFromIndexes':true,'stringValue':'%s'}}}}]}",
            i + 1, (char *)big.data);
    base_buf_free(&big);
    const char *cursor = "";
    int seen = 0, batches = 0;
    for (bool more = true; more; batches++) {
        qry_run_query_reply *reply =
            bed_call(t, RUN_QUERY, "{'query':{'kind':[{'name':'B'}],'limit':%d%s%s%s}}", 18 - seen,
                     *cursor ? ",'startCursor':'" : "", cursor, *cursor ? "'" : "");
        cr_assert_lt(ch_proto_size(&reply->base), (size_t)2 << 20);
        cr_assert_gt(reply->batch->n_entity_results, 0u);
        for (size_t i = 0; i < reply->batch->n_entity_results; i++)
            cr_assert_eq(reply->batch->entity_results[i]->entity->key->path[0]->id, ++seen);
        cursor = bed_base64(t, reply->batch->end_cursor);
        more = reply->batch->more_results ==
               GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__NOT_FINISHED;
    }
    cr_assert_eq(seen, 18);
    cr_assert_gt(batches, 2);
    bed_fails(t, RUN_QUERY, BASE_INVALID_ARGUMENT, "cursor does not match query",
              "{'query':{'kind':[{'name':'C'}],'startCursor':'%s'}}", cursor);
}

/* A lookup of more than a reply holds: what is found comes in part, the other keys are deferred,
 * and asking for those again ends with all of them, each once. */
BED_TEST(large_lookups)
{
    t->store.plain_answers = true;
    enum { COUNT = 12 };
    struct base_buf big = { 0 }, wanted = { 0 };
    memset(base_buf_extend(&big, 700000), 'x', 700000);
    base_buf_put_u8(&big, 0);
    for (int i = 1; i <= COUNT; i++)
        bed_call(
            t, COMMIT,
            "{'mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':[{'kind':'L','id':'%"
            "d'}]},'properties':{'s':{'excludeFromIndexes':true,'stringValue':'%s'}}}}]}",
            i, (char *)big.data);
    bool seen[COUNT + 1] = { false };
    for (int i = 1; i <= COUNT; i++)
        base_buf_printf(&wanted, "%s{'path':[{'kind':'L','id':'%d'}]}", i > 1 ? "," : "", i);
    int rounds = 0;
    for (; wanted.len > 0; rounds++) {
        base_buf_put_u8(&wanted, 0);
        qry_lookup_reply *reply = bed_call(t, LOOKUP, "{'keys':[%s]}", (char *)wanted.data);
        cr_assert_lt(ch_proto_size(&reply->base), (size_t)4 << 20);
        cr_assert_gt(reply->n_found, 0u);
        cr_assert_eq(reply->n_missing, 0u);
        for (size_t i = 0; i < reply->n_found; i++) {
            int64_t id = reply->found[i]->entity->key->path[0]->id;
            cr_assert(id >= 1 && id <= COUNT && !seen[id]);
            seen[id] = true;
        }
        base_buf_clear(&wanted);
        for (size_t i = 0; i < reply->n_deferred; i++)
            base_buf_printf(&wanted, "%s{'path':[{'kind':'L','id':'%lld'}]}", i ? "," : "",
                            (long long)reply->deferred[i]->path[0]->id);
    }
    for (int i = 1; i <= COUNT; i++)
        cr_assert(seen[i], "%d was never found", i);
    cr_assert_eq(rounds, 3);
    base_buf_free(&big);
    base_buf_free(&wanted);
}

/* REST takes and gives what gRPC does, as JSON or protobuf; errors carry HTTP's code and
 * google.rpc's. */
BED_TEST(rest_surface)
{
    const char *json = "application/json", *text;
    get(t, "", "x"); /* it serves */
#define POST(path, body, code) bed_rest(t, "POST", path, json, "", base_bytes_str(body), code)
    POST("/v1/projects/p:commit",
         "{\"mode\":2,\"mutations\":[{\"upsert\":{\"key\":{\"path\":[{\"kind\":\"T\",\"id\":\"5\"}]"
         "},\"properties\":{\"n\":{\"integerValue\":\"7\"}}}}]}",
         200);
    text =
        POST("/v1/projects/p:lookup", "{\"keys\":[{\"path\":[{\"kind\":\"T\",\"id\":5}]}]}", 200);
    cr_assert(strstr(text, "\"found\"") && strstr(text, "\"integerValue\":\"7\"") &&
                  strstr(text, "\"id\":\"5\"") && strstr(text, "\"projectId\":\"p\""),
              "%s", text);
    text = bed_rest(t, "POST", "/v1/projects/p:runQuery", json, "$alt=json%3Benum-encoding=int",
                    base_bytes_str("{\"query\":{\"kind\":[{\"name\":\"T\"}]}}"), 200);
    cr_assert(strstr(text, "\"moreResults\":3"), "%s", text);
    text = POST("/v1/projects/p:lookup", "{\"keys\":[{\"path\":[{\"kind\":\"T\"}]}]}", 400);
    cr_assert(
        strstr(text,
               "{\"error\":{\"code\":400,\"message\":\"Key path element must not be incomplete") &&
            strstr(text, "\"status\":\"INVALID_ARGUMENT\""),
        "%s", text);
    text = POST("/v1/projects/p:lookup", "{\"color\":1}", 400);
    cr_assert(strstr(text, "Payload isn't valid for request."), "%s", text);
    POST("/v1/projects/p:commit",
         "{\"mode\":\"NON_TRANSACTIONAL\",\"mutations\":[{\"insert\":{\"key\":{\"path\":[{\"kind\":"
         "\"T\",\"id\":\"5\"}]}}}]}",
         409);
    POST("/v1/projects/p:unknown", "{}", 404);
    POST("/v2/projects/p:lookup", "{}", 404);
    bed_rest(t, "GET", "/", "", "", BASE_BYTES_EMPTY, 200);
    struct base_buf body = { 0 };
    ch_proto_encode(bed_request(t, ROLLBACK, "{'transaction':'AAAA'}"), &body);
    text = bed_rest(t, "POST", "/v1/projects/p:rollback", "application/x-protobuf", "",
                    base_buf_bytes(&body), 400);
    cr_assert(text[0] == 0x08 && text[1] == BASE_INVALID_ARGUMENT &&
                  strstr(text, "Invalid transaction."),
              "a google.rpc.Status");
    base_buf_free(&body);
}

/* ---- pessimistic databases ---- */

/* What a transaction has read is locked: a write from outside waits for a while, is told so, and
 * the transaction commits. With the transaction gone, by commit or rollback, it goes through. */
BED_TEST(pessimistic)
{
    struct base_status status;
    make_pessimistic(t);
    put(t, "x", 1);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), 1);
    FAILS_WITH(BASE_ABORTED, "contention", try_put(t, "x", 2));
    put(t, "y", 2);
    cr_assert(commit(t, transaction, "x", 5, &status), "%s", base_status_text(&status));
    put(t, "x", 6);
    transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), 6);
    bed_call(t, ROLLBACK, "{'transaction':'%s'}", transaction);
    put(t, "x", 7);
}

/* The locks outlive the server that had the transaction. They go when the client hears of that. */
BED_TEST(pessimistic_restart)
{
    struct base_status status;
    make_pessimistic(t);
    for (int commits = 0; commits < 2; commits++) {
        put(t, "x", 1);
        const char *transaction = begin(t, "{}");
        cr_assert_eq(get(t, transaction, "x"), 1);
        bed_restart(t);
        ch_sleep_until(t->env, ch_in(t->env, CH_S)); /* until the new server runs */
        if (commits) {
            cr_assert(!commit(t, transaction, "x", 5, &status));
            cr_assert_eq(base_status_drop(status), BASE_ABORTED);
        } else {
            bed_call(t, ROLLBACK, "{'transaction':'%s'}", transaction);
        }
        OK(try_put(t, "x", 2));
    }
}

BED_TEST(pessimistic_reset)
{
    struct base_status status;
    make_pessimistic(t);
    put(t, "x", 1);
    const char *transaction = begin(t, "{}");
    cr_assert_eq(get(t, transaction, "x"), 1);
    ((struct qry_config *)t->server->config)->allow_reset = true;
    bed_rest(t, "POST", "/reset", "", "", BASE_BYTES_EMPTY, 200);
    cr_assert(!commit(t, transaction, "x", 5, &status));
    cr_assert_eq(base_status_drop(status), BASE_ABORTED);
}

/* A query locks what it has looked at: no entity comes in between. */
BED_TEST(pessimistic_query)
{
    struct base_status status;
    make_pessimistic(t);
    put(t, "x", 1);
    const char *transaction = begin(t, "{}");
    qry_run_query_reply *reply =
        bed_call(t, RUN_QUERY,
                 "{'readOptions':{'transaction':'%s'},'query':{'kind':[{'name':'A'}],'filter':{"
                 "'propertyFilter':{'property':{'name':'v'},'op':'EQUAL','value':{'integerValue':"
                 "'1'}}}}}",
                 transaction);
    cr_assert_eq(reply->batch->n_entity_results, 1);
    FAILS(BASE_ABORTED, try_put(t, "z", 1));
    put(t, "z", 2);
    cr_assert(commit(t, transaction, "w", 1, &status), "%s", base_status_text(&status));
}

/* Two have read what both write: the older one commits, also when it comes second, and never both
 * fail. One that repeats an earlier transaction is as old as that one. */
BED_TEST(pessimistic_rivals)
{
    struct base_status status;
    make_pessimistic(t);
    put(t, "x", 1);
    const char *older = begin(t, "{}");
    cr_assert_eq(ch_sleep_until(t->env, ch_in(t->env, CH_MS)), CH_TIMEOUT);
    const char *younger = begin(t, "{}");
    cr_assert_eq(get(t, younger, "x"), 1);
    cr_assert_eq(get(t, older, "x"), 1);
    cr_assert(commit(t, older, "x", 2, &status), "%s", base_status_text(&status));
    cr_assert(!commit(t, younger, "x", 3, &status));
    cr_assert_eq(status.code, BASE_ABORTED);
    base_status_free(&status);
    const char *rival = begin(t, "{}");
    char options[200];
    snprintf(options, sizeof(options), "{'readWrite':{'previousTransaction':'%s'}}", younger);
    const char *again = begin(t, options);
    cr_assert_eq(get(t, rival, "x"), 2);
    cr_assert_eq(get(t, again, "x"), 2);
    cr_assert(!commit(t, rival, "x", 4, &status), "it waits for the older one, then gives up");
    cr_assert_eq(status.code, BASE_ABORTED);
    base_status_free(&status);
    cr_assert(commit(t, again, "x", 3, &status), "%s", base_status_text(&status));
    cr_assert_eq(get(t, "", "x"), 3);
}

/* The same as `bank`, with locks: no two wait for each other, and everybody gets through. */
BED_TEST(pessimistic_bank)
{
    make_pessimistic(t);
    run_bank(t);
}
