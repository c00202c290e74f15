/* calls.c: the methods of strata.txlayer.v1.TxLayer by which the shards of a database work
 * together. */
#include "server/serving.h"

static CH_WAITS struct base_status stamp(void *self, struct ch_call *call, const void *message,
                                         void **reply)
{
    const Strata__Txlayer__V1__StampRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__StampReply *answer = *reply = TXN__MESSAGE(arena, StampReply, stamp_reply);
    struct txn__lead *lead = txn__lead_of(self, request->database, NULL, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status = txn__stamps_give(lead, request->at_least, request->commits,
                                                 txn__deadline_of(self, call), &answer->timestamp);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

static CH_WAITS struct base_status recent(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const Strata__Txlayer__V1__RecentRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__RecentReply *answer = *reply =
        TXN__MESSAGE(arena, RecentReply, recent_reply);
    if (!request->scan || !request->scan->to || !request->scan->timestamp)
        return base_status_make(BASE_INVALID_ARGUMENT, "the scan needs a target and a timestamp");
    struct txn__lead *lead = txn__reader_in(self, request->scan->database, request->scan->to,
                                            ch_bytes_of(request->zone), arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status =
        txn__recent_answer(lead, request, false, txn__deadline_of(self, call), arena, answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

static CH_WAITS struct base_status recent_many(void *self, struct ch_call *call,
                                               const void *message, void **reply)
{
    const Strata__Txlayer__V1__RecentManyRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__RecentManyReply *answer = *reply =
        TXN__MESSAGE(arena, RecentManyReply, recent_many_reply);
    struct txn__lead *lead = txn__reader_in(self, request->database, request->to,
                                            ch_bytes_of(request->zone), arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status =
        txn__round_answer(lead, request, txn__deadline_of(self, call), arena, answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

static CH_WAITS struct base_status inquire(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    const Strata__Txlayer__V1__InquireRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__CommitResult *answer = *reply =
        TXN__MESSAGE(arena, CommitResult, commit_result);
    struct txn__lead *lead = txn__lead_at(self, request->shard, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status =
        txn__claims_inquire(lead, request->attempt, txn__deadline_of(self, call), answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

/* A deposed leader would miss attempts. A lease is not enough here, since it relies on clocks. */
static CH_WAITS struct base_status list_prepared(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    const Strata__Txlayer__V1__ListPreparedRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ListPreparedReply *answer = *reply =
        TXN__MESSAGE(arena, ListPreparedReply, list_prepared_reply);
    struct txn__lead *lead = txn__lead_at(self, request->shard, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status =
        con_log_read_barrier(lead->shard->log, txn__deadline_of(self, call));
    if (!base_failed(status) && lead->closed)
        status = txn__lead_gone(lead);
    const struct txn__prepared *at = lead->shard->agreed.prepared;
    answer->attempts = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, HASH_COUNT(at));
    for (; at; at = at->hh.next)
        answer->attempts[answer->n_attempts++] =
            ch_data_of(base_bytes_dup(arena, ch_bytes_of(at->step->op->attempt->id)));
    return txn__call_end(lead, arena, &answer->outcome, status);
}

/* Without a target the caller wants the present map, so it is a strong read. */
static CH_WAITS struct base_status survey(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const Strata__Txlayer__V1__SurveyRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__SurveyReply *answer = *reply =
        TXN__MESSAGE(arena, SurveyReply, survey_reply);
    struct txn__lead *lead =
        txn__lead_of(self, request->database, request->to, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_bytes database = ch_bytes_of(request->database);
    ch_time deadline = txn__deadline_of(self, call);
    uint64_t now;
    struct base_status status = request->to ? txn__lead_confirm(lead, deadline)
                                            : txn__read_timestamp(lead, database, deadline, &now);
    if (!base_failed(status))
        txn__balancer_survey(lead, database, arena, answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

void txn__calls_register(struct txn__server *server, struct ch_server *rpc)
{
    ch_server_handle(rpc, TXN__METHOD(STAMP), stamp, server);
    ch_server_handle(rpc, TXN__METHOD(RECENT), recent, server);
    ch_server_handle(rpc, TXN__METHOD(RECENT_MANY), recent_many, server);
    ch_server_handle(rpc, TXN__METHOD(INQUIRE), inquire, server);
    ch_server_handle(rpc, TXN__METHOD(LIST_PREPARED), list_prepared, server);
    ch_server_handle(rpc, TXN__METHOD(SURVEY), survey, server);
}
