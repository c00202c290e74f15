/* messages.c: the kinds of messages that the operations of a route share (chassis/combine.h). */
#include "client_int.h"

enum { MESSAGE_BYTES_MAX = 2 << 20, DELAYED_BYTES_MAX = 4 << 10 };
#define WAITS_FOR "a shared message to the txserver"

static CH_WAITS struct base_status send_gets(void *self, struct ch_combined_message *message)
{
    const struct txn__route *route = self;
    Strata__Txlayer__V1__GetRequest request = STRATA__TXLAYER__V1__GET_REQUEST__INIT;
    Strata__Txlayer__V1__GetReply *reply = NULL;
    request.ops = (Strata__Txlayer__V1__GetOp **)message->ops;
    request.n_ops = message->count;
    BASE_TRY(ch_client_call(route->leader, TXN__METHOD(GET), &request, &message->options,
                            message->arena, (void **)&reply));
    message->results = (ProtobufCMessage **)reply->results;
    message->result_count = reply->n_results;
    message->crowded = reply->crowded;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status send_scans(void *self, struct ch_combined_message *message)
{
    const struct txn__route *route = self;
    Strata__Txlayer__V1__ScanManyRequest request = STRATA__TXLAYER__V1__SCAN_MANY_REQUEST__INIT;
    Strata__Txlayer__V1__ScanManyReply *reply = NULL;
    if (message->count == 1) {
        message->results = BASE_NEW(message->arena, ProtobufCMessage *);
        message->result_count = 1;
        BASE_TRY(ch_client_call(route->leader, TXN__METHOD(SCAN), message->ops[0],
                                &message->options, message->arena, (void **)message->results));
        message->crowded = ((Strata__Txlayer__V1__ScanReply *)message->results[0])->crowded;
        return BASE_STATUS_OK;
    }
    request.scans = (Strata__Txlayer__V1__ScanRequest **)message->ops;
    request.n_scans = message->count;
    BASE_TRY(ch_client_call(route->leader, TXN__METHOD(SCAN_MANY), &request, &message->options,
                            message->arena, (void **)&reply));
    message->results = (ProtobufCMessage **)reply->replies;
    message->result_count = reply->n_replies;
    message->crowded = reply->crowded;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status send_commits(void *self, struct ch_combined_message *message)
{
    const struct txn__route *route = self;
    Strata__Txlayer__V1__CommitRequest request = STRATA__TXLAYER__V1__COMMIT_REQUEST__INIT;
    Strata__Txlayer__V1__CommitReply *reply = NULL;
    request.zone = ch_data_str(route->zone);
    request.label = ch_data_str(route->label);
    request.ops = (Strata__Txlayer__V1__CommitOp **)message->ops;
    request.n_ops = message->count;
    BASE_TRY(ch_client_call(route->leader, TXN__METHOD(COMMIT), &request, &message->options,
                            message->arena, (void **)&reply));
    message->results = (ProtobufCMessage **)reply->results;
    message->result_count = reply->n_results;
    message->crowded = reply->crowded;
    /* A refused or repeated commit does not wait for the log. */
    for (size_t i = 0; i < reply->n_results; i++)
        message->typical |= reply->results[i]->timestamp && !reply->results[i]->repeated;
    return BASE_STATUS_OK;
}

/* Others may wait for a commit's locks or intents, and a large one costs more than a message. */
static bool is_urgent(const ProtobufCMessage *message)
{
    const txn__commit_op *op = (const txn__commit_op *)message;
    return op->locker.len || op->attempt || op->transaction.len > DELAYED_BYTES_MAX;
}

static void hold(void *self, bool held)
{
    struct txn__route *route = self;
    if (held)
        route->refs++;
    else
        txn__route_drop(route);
}

void txn__combiners_init(struct txn__route *route, struct ch_env *env, struct ch_gate *gate)
{
    static const struct ch_combiner_kind gets = { .waits_for = WAITS_FOR,
                                                  .ops_max = CH_COMBINE_OPS_MAX,
                                                  .bytes_max = MESSAGE_BYTES_MAX,
                                                  .keys_max = TXN__MESSAGE_KEYS_MAX,
                                                  .send = send_gets,
                                                  .hold = hold };
    static const struct ch_combiner_kind commits = { .waits_for = WAITS_FOR,
                                                     .ops_max = CH_COMBINE_OPS_MAX,
                                                     .bytes_max = MESSAGE_BYTES_MAX,
                                                     .send = send_commits,
                                                     .is_urgent = is_urgent,
                                                     .hold = hold };
    static const struct ch_combiner_kind scans = { .waits_for = WAITS_FOR,
                                                   .ops_max = TXN__MESSAGE_SCANS_MAX,
                                                   .impatient = true,
                                                   .send = send_scans,
                                                   .hold = hold };
    ch_combiner_init(&route->combiners[TXN__SCANS], &scans, route, env, gate);
    ch_combiner_init(&route->combiners[TXN__GETS], &gets, route, env, gate);
    ch_combiner_init(&route->combiners[TXN__COMMITS], &commits, route, env, gate);
    ch_combiner_init(&route->combiners[TXN__DECISIONS], &commits, route, env, gate);
}
