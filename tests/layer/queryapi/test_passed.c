/* Two queryservers: a transaction that was begun at one goes on at the other. */

#include "bed.h"
#include "names_double.h"
#include "strata/chassis/v1/process.strata.h"

#define KEY "{'path':[{'kind':'A','name':'x'}]}"
#define SET "{'upsert':{'key':" KEY ",'properties':{'v':{'integerValue':'%d'}}}}"

static CH_WAITS const char *begin(struct bed *t)
{
    Google__Datastore__V1__BeginTransactionResponse *reply = bed_call(t, BEGIN, "{}");
    return bed_base64(t, reply->transaction);
}

static CH_WAITS int get(struct bed *t, const char *transaction)
{
    qry_lookup_reply *reply =
        bed_call(t, LOOKUP, "{'readOptions':{'transaction':'%s'},'keys':[" KEY "]}", transaction);
    return reply->n_found ? (int)reply->found[0]->entity->properties[0]->value->integer_value : -1;
}

static CH_WAITS void put(struct bed *t, int value)
{
    bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[" SET "]}", value);
}

/* Each request of a transaction comes to another server than the one before: it is one snapshot,
 * and what was read at either is checked by the commit. */
BED_TEST(any_server)
{
    bed_second(t);
    put(t, 1);
    const char *transaction = begin(t);
    cr_assert_eq(get(t, transaction), 1);
    t->client = t->second;
    cr_assert_eq(get(t, transaction), 1);
    qry_run_query_reply *found = bed_call(
        t, RUN_QUERY, "{'readOptions':{'transaction':'%s'},'query':{'kind':[{'name':'A'}]}}",
        transaction);
    cr_assert_eq(found->batch->n_entity_results, 1u);
    qry_aggregate_reply *count =
        bed_call(t, AGGREGATE,
                 "{'readOptions':{'transaction':'%s'},'aggregationQuery':{'aggregations':[{'count':"
                 "{}}],'nestedQuery':{'kind':[{'name':'A'}]}}}",
                 transaction);
    cr_assert_eq(
        count->batch->aggregation_results[0]->aggregate_properties[0]->value->integer_value, 1);
    bed_call(t, COMMIT, "{'transaction':'%s','mutations':[" SET "]}", transaction, 2);
    transaction = begin(t); /* at the second */
    cr_assert_eq(get(t, transaction), 2);
    put(t, 3);
    t->client = t->first;
    bed_fails(t, COMMIT, BASE_ABORTED, "contention", "{'transaction':'%s','mutations':[" SET "]}",
              transaction, 4);
    bed_call(t, ROLLBACK, "{'transaction':'%s'}", transaction);
}

/* The server with the transaction's reads is gone: the other says ABORTED, so that the client
 * begins anew; the same after it has come back without them. */
BED_TEST(lost_server)
{
    bed_second(t);
    t->client = t->second;
    const char *one = begin(t), *two = begin(t);
    cr_assert_eq(get(t, one), -1);
    cr_assert_eq(get(t, two), -1);
    t->client = t->first;
    ch_sim_kill(t->node2);
    bed_fails(t, LOOKUP, BASE_ABORTED, "begin it again",
              "{'readOptions':{'transaction':'%s'},'keys':[" KEY "]}", one);
    bed_fails(t, COMMIT, BASE_ABORTED, "begin it again",
              "{'transaction':'%s','mutations':[" SET "]}", one, 4);
    bed_call(t, ROLLBACK, "{'transaction':'%s'}", one);
    ch_sim_start(t->node2, ch_service_main, &t->args2);
    ch_sleep_until(t->env, ch_in(t->env, 10 * CH_S));
    bed_fails(t, COMMIT, BASE_ABORTED, "begin it again",
              "{'transaction':'%s','mutations':[" SET "]}", two, 4);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("E")), 0u);
}

/* The server was lost after the commit had happened and before it could answer: the other finds
 * that out. */
static CH_WAITS void lose_answer(struct bed *t, int64_t clock_ahead_us)
{
    struct base_status status;
    bed_second(t);
    t->client = t->second;
    const char *transaction = begin(t), *commit = "{'transaction':'%s','mutations':[" SET "]}";
    t->store.lose_commits = 1;
    t->lost_answer = true;
    cr_assert(!bed_send(t, COMMIT, bed_request(t, COMMIT, commit, transaction, 7), &status));
    base_status_free(&status);
    ch_sim_kill(t->node2);
    ch_sim_clock_jump(t->node, clock_ahead_us);
    t->client = t->first;
    qry_commit_reply *reply = bed_call(t, COMMIT, commit, transaction, 7);
    cr_assert_gt(reply->mutation_results[0]->version, 0);
    cr_assert_eq(get(t, begin(t)), 7);
}

BED_TEST(lost_answer)
{
    lose_answer(t, 0);
}

/* The same when the other's clock is an hour ahead, so that the transaction seems to be long over.
 */
BED_TEST(lost_answer_and_a_wrong_clock)
{
    lose_answer(t, INT64_C(3600000000));
}

/* A server that cannot reach the transaction's own says ABORTED, which is final: the own one does
 * not say later that the same commit has happened. */
BED_TEST(cut_off_server)
{
    bed_second(t);
    t->client = t->second;
    const char *transaction = begin(t), *commit = "{'transaction':'%s','mutations':[" SET "]}";
    cr_assert_eq(get(t, transaction), -1);
    t->client = t->first;
    ch_sim_net_cut(t->sim, "10.0.0.1", "10.0.0.2", true);
    ch_sim_net_cut(t->sim, "10.0.0.2", "10.0.0.1", true);
    bed_fails(t, COMMIT, BASE_ABORTED, "begin it again", commit, transaction, 7);
    ch_sim_net_heal(t->sim);
    t->client = t->second;
    bed_fails(t, COMMIT, BASE_ABORTED, "begin it again", commit, transaction, 7);
    cr_assert_eq(double_count(&t->store, "p/", BASE_BYTES_LIT("E")), 0u);
}

/* The other server's clock is an hour ahead. A read-only transaction that was begun a moment ago is
 * no older for that, and goes on there. */
BED_TEST(reader_and_a_wrong_clock)
{
    bed_second(t);
    put(t, 1);
    Google__Datastore__V1__BeginTransactionResponse *reader =
        bed_call(t, BEGIN, "{'transactionOptions':{'readOnly':{}}}");
    ch_sim_clock_jump(t->node2, INT64_C(3600000000));
    t->client = t->second;
    cr_assert_eq(get(t, bed_base64(t, reader->transaction)), 1);
}

/* The store's time is ahead of a server's clock for seconds after an election, and on a machine
 * whose clock is late. A client may still read again at the time that a reply has told it. */
BED_TEST(a_time_that_was_told_is_not_in_the_future)
{
    put(t, 1);
    ch_sim_clock_jump(t->node, -2000000);
    Google__Datastore__V1__LookupResponse *first =
        bed_call(t, LOOKUP, "{'keys':[{'path':[{'kind':'K','name':'none'}]}]}");
    const char *time = bed_json(t, first->read_time);
    bed_call(t, LOOKUP, "{'readOptions':{'readTime':%s},'keys':[{'path':[{'kind':'K','id':1}]}]}",
             time);
    bed_call(t, BEGIN, "{'transactionOptions':{'readOnly':{'readTime':%s}}}", time);
}

static CH_WAITS void tells(struct bed *t, int method, const char *request, enum base_code code,
                           const char *text)
{
    struct base_status status;
    cr_assert(!bed_send(t, method, bed_request(t, method, "%s", request), &status));
    /* The tester's own client has put "<method> to <address>: " before what the server said. */
    const char *said = strstr(base_status_text(&status), "8086: ");
    cr_assert(said && status.code == code, "%s", base_status_text(&status));
    cr_assert_str_eq(said + strlen("8086: "), text);
    base_status_free(&status);
}

/* An error text tells a client what it can do, and names no server behind the one it has asked:
 * neither the database's nor the queryserver that the request was passed to. */
BED_TEST(inner_servers_are_not_named)
{
    bed_second(t);
    t->lost_answer = true;
    t->client = t->second;
    const char *transaction = begin(t);
    t->client = t->first;
    const char *commit = base_arena_printf(
        &t->arena, "{'transaction':'%s','mutations':[{'update':{'key':" KEY "}}]}", transaction);
    tells(t, COMMIT, commit, BASE_NOT_FOUND, "no entity to update: [A: \"x\"]");
    t->store.down = "Read to 10.0.0.77:7001: connection refused";
    tells(t, LOOKUP, "{'keys':[" KEY "]}", BASE_UNAVAILABLE,
          "The database cannot be reached at the moment: try again. What was to be written may "
          "have been written all the same.");
}

/* ---- a server that leaves ---- */

#define WRITE "{'transaction':'%s','mutations':[" SET "]}"

/* Tells the second server how long it may take to stop, as its agent does. */
static CH_WAITS void grant(struct bed *t, uint32_t finish_ms)
{
    const struct ch_method *methods = strata__chassis__v1__process__service.methods;
    Strata__Chassis__V1__CheckHealthRequest request =
        STRATA__CHASSIS__V1__CHECK_HEALTH_REQUEST__INIT;
    void *reply;
    request.finish_ms = finish_ms;
    cr_assert(
        !base_failed(ch_client_call(t->second, &methods[STRATA__CHASSIS__V1__PROCESS__CHECK_HEALTH],
                                    &request, NULL, &t->arena, &reply)));
}

/* Begins a transaction at the second server, whose task then loses its name. */
static CH_WAITS const char *begin_and_remove(struct bed *t)
{
    bed_second(t);
    t->client = t->second;
    const char *transaction = begin(t);
    cr_assert_eq(get(t, transaction), -1);
    names_double_publish(t->names, "/local/queryserver/1", NULL, false);
    grant(t, 30000);
    return transaction;
}

static CH_WAITS bool runs_after(struct bed *t, ch_time time)
{
    ch_sleep_until(t->env, ch_in(t->env, time));
    return ch_sim_running(t->node2);
}

static void stop_late(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed *t = arg;
    if (runs_after(t, 300 * CH_MS))
        ch_sim_stop_begin(t->node2);
}

/* An open transaction goes on through a peer, even before its server has the signal. A new one
 * begins at the peer, so the server ends with its last transaction. */
BED_TEST(a_removed_server_lets_its_transactions_end)
{
    struct ch_gather gather;
    const char *old = begin_and_remove(t);
    ch_gather_init(&gather, "stop");
    ch_gather_add(&gather, stop_late, t);
    t->client = t->first;
    cr_assert_eq(get(t, old), -1);
    ch_gather_wait(&gather);
    names_double_end_sessions(t->names); /* as a slow election does */
    cr_assert(runs_after(t, 20 * CH_S));
    t->client = t->second;
    const char *fresh = begin(t);
    t->client = t->first;
    bed_call(t, COMMIT, WRITE, old, 1);
    cr_assert(!runs_after(t, 300 * CH_MS));
    bed_call(t, COMMIT, WRITE, fresh, 2);
}

/* The name of a task that has moved leads to its successor, which knows no old transaction. */
BED_TEST(a_successor_passes_requests_to_the_moved_server)
{
    static char *argv[BED_ARGS];
    static struct ch_service_args args = { &qry_service, BED_ARGS, argv };
    const char *old = begin_and_remove(t);
    struct ch_sim_node *successor = ch_sim_node(t->sim, "successor", "10.0.0.33");
    memcpy(argv, t->argv2, sizeof(argv));
    argv[1] = "--listen=10.0.0.33:8086";
    ch_sim_stop_begin(t->node2);
    ch_sim_start(successor, ch_service_main, &args);
    names_double_publish(t->names, "/local/queryserver/1", "10.0.0.33:8086", true);
    cr_assert(runs_after(t, 5 * CH_S));
    t->client = t->first;
    bed_call(t, COMMIT, WRITE, old, 1);
}

/* An abandoned transaction keeps a server only for the time that its agent has granted last. */
BED_TEST(the_wait_for_transactions_is_bounded)
{
    const char *old = begin_and_remove(t);
    ch_sim_stop_begin(t->node2);
    cr_assert(runs_after(t, 5 * CH_S));
    grant(t, 2000);
    cr_assert(!runs_after(t, 2300 * CH_MS));
    t->client = t->first;
    bed_fails(t, COMMIT, BASE_ABORTED, "begin it again", WRITE, old, 1);
}

/* No client could reach the last server's transactions, so it does not wait for them. */
BED_TEST(the_last_server_stops_at_once)
{
    begin_and_remove(t);
    names_double_publish(t->names, "/local/queryserver/0", NULL, false);
    ch_sim_stop_begin(t->node2);
    cr_assert(!runs_after(t, 300 * CH_MS));
}
