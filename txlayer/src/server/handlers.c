/* handlers.c: the service strata.txlayer.v1.TxLayer. Each operation of a message has its own
 * outcome. The RPC fails as a whole only when the message itself is invalid. */
#include <sys/param.h>

#include "chassis/reservation.h"
#include "chassis/scaling.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "memory/database.h"
#include "message.h"
#include "serving.h"

static CH_WAITS struct base_status locate(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct txn__server *server = self;
    Strata__Txlayer__V1__LocateReply *answer = *reply =
        TXN__MESSAGE(ch_call_arena(call), LocateReply, locate_reply);
    answer->level = ch_cell_level(server->env);
    return txn__locate(server, message, ch_call_arena(call), answer);
}

static CH_WAITS struct base_status read_timestamp(void *self, struct ch_call *call,
                                                  const void *message, void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ReadTimestampRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ReadTimestampReply *answer = *reply =
        TXN__MESSAGE(arena, ReadTimestampReply, read_timestamp_reply);
    struct txn__lead *lead =
        txn__reader_for(server, request->database, NULL, 0, arena, &answer->outcome);
    if (lead) {
        ch_time deadline = txn__deadline_of(server, call);
        uint64_t since = txn__zones_since(lead->shard);
        struct txn_history history = { 0 };
        struct base_status status =
            txn__read_timestamp(lead, ch_bytes_of(request->database), deadline, &answer->timestamp);
        if (!base_failed(status))
            status = txn__history_at(lead, ch_bytes_of(request->database), answer->timestamp,
                                     deadline, &history);
        answer->earliest = history.earliest > since ? history.earliest : since;
        answer->retention_s = history.retention_s;
        answer->extended = history.extended;
        answer->outcome = txn__answer(lead, request->database, NULL, arena, status);
    }
    return BASE_STATUS_OK;
}

/* As txn__answer. `first`: of its message. */
static txn__outcome *answer_read(struct txn__lead *lead, ProtobufCBinaryData database,
                                 const txn__target *to, bool first,
                                 const Strata__Txlayer__V1__Flow *flow, struct base_arena *arena,
                                 struct base_status status)
{
    Strata__Txlayer__V1__Readers *readers =
        first || flow ? txn__sharing_tell(lead, flow, arena) : NULL;
    txn__outcome *outcome = txn__answer(lead, database, to, arena, status);
    outcome->readers = readers;
    return outcome;
}

/* ---- the memory of reads ---- */

/* Reserves for a message of so many reads. Only a read that comes alone can have a grant, for
 * `bytes` of rows and one that goes beyond them. Only a `large` one waits for it. *room is what
 * each read may take. */
static CH_WAITS struct base_status reserve(size_t reads, size_t bytes, bool large, size_t *room)
{
    enum { COPIES = 3 }; /* the rows, the encoded reply, and the transport's buffer */
    struct ch_reservation_terms terms = { .reads = reads };
    if (reads == 1)
        terms.grant_bytes = COPIES * bytes + TXN_VALUE_MAX;
    ch_reservation_begin(terms);
    if (reads == 1 && large)
        BASE_TRY(ch_reservation_wait(CH_NEVER));
    *room = ch_reservation_room() / MAX(reads, 1);
    return BASE_STATUS_OK;
}

static void answer_too_large(struct txn__server *server, txn__outcome *outcome)
{
    outcome->too_large = true;
    ch_sim_probe(server->env, "txlayer answer too large for a small read");
}

/* ---- scan ---- */

struct scan_call {
    struct txn__server *server;
    struct ch_call *call;
    const Strata__Txlayer__V1__ScanRequest *request;
    Strata__Txlayer__V1__ScanReply **reply;
    bool first;  /* of its message */
    size_t room; /* its part of the call's reservation */
};

static CH_WAITS struct base_status reserve_scans(const Strata__Txlayer__V1__ScanRequest *first,
                                                 size_t count, size_t *room)
{
    size_t pages = !first->mapping ? 1 : 1 + (first->bulk ? TXN__BULK_MAPPED_PAGES : 1);
    return reserve(count, pages * TXN__PAGE_BYTES, first->large, room);
}

static void run_scan(void *arg)
{
    CH_FIBER_ENTRY();
    const struct scan_call *one = arg;
    const Strata__Txlayer__V1__ScanRequest *request = one->request;
    struct base_arena *arena = ch_call_arena(one->call);
    Strata__Txlayer__V1__ScanReply *answer = *one->reply =
        TXN__MESSAGE(arena, ScanReply, scan_reply);
    struct txn__lead *lead = txn__reader_for(one->server, request->database, request->to,
                                             request->timestamp, arena, &answer->outcome);
    if (!lead)
        return;
    ch_time deadline = txn__deadline_of(one->server, one->call);
    txn__lane_count_scan(lead, request);
    bool too_large = false;
    struct base_status status = txn__read_scan(lead, MIN(request->small_bytes, one->room),
                                               &too_large, request, deadline, arena, answer);
    txn__sharing_count(lead, answer->count);
    if (!base_failed(status) && !too_large && request->count_only)
        status = txn__read_count(lead, request, deadline, arena, answer);
    answer->outcome =
        answer_read(lead, request->database, request->to, one->first, request->flow, arena, status);
    if (too_large)
        answer_too_large(one->server, answer->outcome);
}

static CH_WAITS struct base_status scan(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct txn__server *server = self;
    Strata__Txlayer__V1__ScanReply *answer;
    size_t room = 0;
    BASE_TRY(reserve_scans(message, 1, &room));
    run_scan(&(struct scan_call){ server, call, message, &answer, true, room });
    answer->crowded = ch_thread_is_crowded(server->env);
    *reply = answer;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status scan_many(void *self, struct ch_call *call, const void *message,
                                             void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ScanManyRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    struct scan_call scans[TXN__MESSAGE_SCANS_MAX];
    if (request->n_scans > TXN__MESSAGE_SCANS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%zu scans: the limit is %d",
                                request->n_scans, TXN__MESSAGE_SCANS_MAX);
    size_t room = 0;
    if (request->n_scans)
        BASE_TRY(reserve_scans(request->scans[0], request->n_scans, &room));
    Strata__Txlayer__V1__ScanManyReply *answer = *reply =
        TXN__MESSAGE(arena, ScanManyReply, scan_many_reply);
    answer->n_replies = request->n_scans;
    answer->crowded = ch_thread_is_crowded(server->env);
    answer->replies = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__ScanReply *, request->n_scans);
    for (size_t i = 0; i < request->n_scans; i++)
        scans[i] = (struct scan_call){ server, call, request->scans[i], &answer->replies[i],
                                       i == 0, room };
    ch_gather_each("txn scans", run_scan, scans, request->n_scans, sizeof(*scans));
    ch_sim_probe(server->env, "txlayer scans shared a message");
    return BASE_STATUS_OK;
}

/* ---- get: operations of one lead are read together ---- */

struct get_call {
    struct txn__server *server;
    struct txn__get *gets;
    struct txn__lead **leads;
    size_t count;
};

static CH_WAITS void run_gets(struct get_call *all, ch_time deadline, struct base_arena *arena)
{
    struct txn__get *group = BASE_NEW_ARRAY(arena, struct txn__get, all->count);
    for (size_t i = 0; i < all->count; i++) {
        struct txn__lead *lead = all->leads[i];
        size_t n = 0;
        for (size_t j = i; lead && j < all->count; j++)
            if (all->leads[j] == lead)
                group[n++] = all->gets[j];
        if (!lead)
            continue;
        txn__read_get(lead, group, n, deadline, arena);
        for (size_t j = i; j < all->count; j++)
            all->leads[j] = all->leads[j] == lead ? NULL : all->leads[j];
        for (const struct txn__get *get = group; get < group + n; get++) {
            bool too_large = get->too_large && !base_failed(get->status);
            if (base_failed(get->status) || too_large)
                get->result->n_values = 0;
            txn__sharing_count(lead, get->read);
            get->result->outcome = answer_read(lead, get->op->database, get->op->to, get == group,
                                               get->op->flow, arena, get->status);
            if (too_large)
                answer_too_large(all->server, get->result->outcome);
        }
    }
}

static CH_WAITS struct base_status get(void *self, struct ch_call *call, const void *message,
                                       void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__GetRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    size_t keys = 0, count = request->n_ops;
    for (size_t i = 0; i < count; i++)
        keys += request->ops[i]->n_keys;
    if (count > TXN__MESSAGE_OPS_MAX || keys > TXN__MESSAGE_KEYS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%zu operations with %zu keys: the limits are %d and %d", count,
                                keys, TXN__MESSAGE_OPS_MAX, TXN__MESSAGE_KEYS_MAX);
    size_t room = 0;
    if (count) {
        const Strata__Txlayer__V1__GetOp *first = request->ops[0];
        size_t bytes = MIN(first->bytes_max, first->n_keys * TXN_VALUE_MAX);
        BASE_TRY(reserve(count, MIN(bytes, txn__get_bytes_max(server->env)), first->large, &room));
    }
    Strata__Txlayer__V1__GetReply *answer = *reply = TXN__MESSAGE(arena, GetReply, get_reply);
    struct get_call all = { .server = server,
                            .count = count,
                            .gets = BASE_NEW_ARRAY(arena, struct txn__get, count),
                            .leads = BASE_NEW_ARRAY(arena, struct txn__lead *, count) };
    answer->results = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__GetResult *, count);
    answer->n_results = count;
    answer->crowded = ch_thread_is_crowded(server->env);
    for (size_t i = 0; i < count; i++) {
        answer->results[i] = TXN__MESSAGE(arena, GetResult, get_result);
        all.gets[i] = (struct txn__get){ .op = request->ops[i],
                                         .result = answer->results[i],
                                         .small_bytes = MIN(request->ops[i]->small_bytes, room) };
        all.leads[i] =
            txn__reader_for(server, request->ops[i]->database, request->ops[i]->to,
                            request->ops[i]->timestamp, arena, &answer->results[i]->outcome);
    }
    run_gets(&all, txn__deadline_of(server, call), arena);
    return BASE_STATUS_OK;
}

/* ---- commit ---- */

/* A commit without writes. What it read at one timestamp is a transaction at that timestamp. */
static CH_WAITS struct base_status commit_nothing(struct txn__lead *lead,
                                                  const Strata__Txlayer__V1__CommitOp *op,
                                                  ch_time deadline, uint64_t *timestamp)
{
    *timestamp = op->read_timestamp;
    return op->read_timestamp
               ? BASE_STATUS_OK
               : txn__read_timestamp(lead, ch_bytes_of(op->database), deadline, timestamp);
}

static CH_WAITS struct base_status begin_commit(struct txn__lead *lead, struct txn__op *op,
                                                struct base_bytes zone, ch_time deadline,
                                                struct base_arena *arena)
{
    const txn__commit_op *request = op->request;
    if (request->decided) {
        txn__claims_decide(lead, ch_bytes_of(request->database), request->decided);
        return BASE_STATUS_OK;
    }
    txn__zones_count(lead, zone);
    BASE_TRY(txn__commit_check(op, arena));
    if (op->txn.write_count || request->to)
        txn__commit_submit(lead, op, deadline);
    return op->status;
}

/* `traced`: the entry that the call's trace got last. Most commits of a message share one. */
static CH_WAITS void finish_commit(struct txn__lead *lead, struct txn__op *op, ch_time arrived,
                                   ch_time deadline, uint64_t *traced, struct base_arena *arena,
                                   Strata__Txlayer__V1__CommitResult *result)
{
    struct base_status status = op->status;
    if (op->state) {
        txn__commit_wait(lead, op, deadline);
        if (op->index > *traced && !lead->closed) {
            con_log_trace(lead->shard->log, op->index, op->launched);
            *traced = op->index;
        }
        if (op->index && !lead->closed)
            txn__lane_count_wait(lead, &op->txn, ch_now(lead->env) - arrived);
        status = op->status;
        result->timestamp = op->timestamp;
        result->repeated = op->repeated;
        result->standing = op->standing;
        result->current = op->standing == TXN__STANDING(GUESSED_WRONG) ? op->current : NULL;
        result->fence = op->request->attempt ? lead->fence : 0;
    } else if (!base_failed(status) && !op->request->decided) {
        status = commit_nothing(lead, op->request, deadline, &result->timestamp);
    }
    if (base_failed(status))
        result->timestamp = 0;
    txn__unlock(lead, ch_bytes_of(op->request->locker));
    result->outcome = txn__answer(lead, op->request->database, op->request->to, arena, status);
}

static CH_WAITS struct base_status commit(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__CommitRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    size_t count = request->n_ops;
    if (count > TXN__MESSAGE_OPS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%zu operations: the limit is %d", count,
                                TXN__MESSAGE_OPS_MAX);
    ch_time deadline = txn__deadline_of(server, call);
    Strata__Txlayer__V1__CommitReply *answer = *reply =
        TXN__MESSAGE(arena, CommitReply, commit_reply);
    struct txn__op *ops = BASE_NEW_ARRAY(arena, struct txn__op, count);
    struct txn__lead **leads = BASE_NEW_ARRAY(arena, struct txn__lead *, count);
    answer->results = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__CommitResult *, count);
    answer->n_results = count;
    answer->crowded = ch_thread_is_crowded(server->env);
    for (size_t i = 0; i < count; i++) {
        answer->results[i] = TXN__MESSAGE(arena, CommitResult, commit_result);
        ops[i].request = request->ops[i];
        leads[i] = txn__lead_of(server, request->ops[i]->database, request->ops[i]->to, arena,
                                &answer->results[i]->outcome);
    }
    ch_time arrived = ch_now(server->env);
    ch_thread_load_writes();
    txn__guesses_check(leads, ops, count, deadline, arena);
    for (size_t i = 0; i < count; i++)
        if (leads[i])
            ops[i].status =
                begin_commit(leads[i], &ops[i], ch_bytes_of(request->zone), deadline, arena);
    uint64_t traced = 0;
    for (size_t i = 0; i < count; i++)
        if (leads[i])
            finish_commit(leads[i], &ops[i], arrived, deadline, &traced, arena, answer->results[i]);
    txn__audit_commits(server->env, call, request, ops, answer);
    return BASE_STATUS_OK;
}

/* ---- locks ---- */

static CH_WAITS struct base_status lock(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__LockRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__LockReply *answer = *reply = TXN__MESSAGE(arena, LockReply, lock_reply);
    struct txn__lead *lead =
        txn__lead_of(server, request->database, request->to, arena, &answer->outcome);
    if (lead) {
        struct base_status status =
            txn__lock(lead, request, txn__deadline_of(server, call), arena, answer);
        answer->outcome = txn__answer(lead, request->database, NULL, arena, status);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status unlock(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const Strata__Txlayer__V1__UnlockRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__UnlockReply *answer = *reply =
        TXN__MESSAGE(arena, UnlockReply, unlock_reply);
    struct txn__lead *lead =
        txn__lead_of(self, request->database, request->to, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    txn__unlock(lead, ch_bytes_of(request->locker));
    return txn__call_end(lead, arena, &answer->outcome, BASE_STATUS_OK);
}

/* ---- other members ---- */

static CH_WAITS struct base_status follow(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__FollowRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    if (request->database.len)
        BASE_TRY(txn__database_check(ch_bytes_of(request->database)));
    Strata__Txlayer__V1__FollowReply *answer = *reply =
        TXN__MESSAGE(arena, FollowReply, follow_reply);
    struct txn__lead *lead = txn__lead_at(server, request->shard, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    struct base_status status =
        txn__zones_follow(lead, request, txn__deadline_of(server, call), answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

static CH_WAITS struct base_status invite(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const Strata__Txlayer__V1__InviteRequest *request = message;
    struct txn__shard *shard = txn__shard_at(self, request->shard);
    if (!shard || !shard->log || shard->keeper.closed) /* then it takes no further users */
        return base_status_make(BASE_UNAVAILABLE, "this server is no member of shard %u",
                                request->shard);
    *reply = TXN__MESSAGE(ch_call_arena(call), InviteReply, invite_reply);
    return txn__sharing_invited(shard, request, *reply);
}

static CH_WAITS struct base_status list_databases(void *self, struct ch_call *call,
                                                  const void *message, void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ListDatabasesRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ListDatabasesReply *answer = *reply =
        TXN__MESSAGE(arena, ListDatabasesReply, list_databases_reply);
    if (!request->owned && request->shard >= server->first_shards) { /* the list ends here */
        answer->outcome = txn__outcome_of(
            arena, base_status_make(BASE_OUT_OF_RANGE, "no database begins on an added shard"));
        return BASE_STATUS_OK;
    }
    struct txn__lead *lead = txn__lead_at(server, request->shard, arena, &answer->outcome);
    if (!lead)
        return BASE_STATUS_OK;
    ch_time deadline = txn__deadline_of(server, call);
    struct base_status status =
        request->since ? txn__read_changed(lead, request->since, deadline, arena, answer)
                       : BASE_STATUS_OK;
    if (!base_failed(status) && !answer->only_changed)
        status = txn__copy_list(lead, ch_bytes_of(request->after), request->owned, deadline, arena,
                                answer);
    return txn__call_end(lead, arena, &answer->outcome, status);
}

void txn__handlers_register(struct txn__server *server, struct ch_server *rpc)
{
    ch_server_add_service(rpc, &strata__txlayer__v1__tx_layer__service);
    txn__calls_register(server, rpc);
    ch_server_handle(rpc, TXN__METHOD(LOCATE), locate, server);
    ch_server_handle(rpc, TXN__METHOD(READ_TIMESTAMP), read_timestamp, server);
    ch_server_handle(rpc, TXN__METHOD(GET), get, server);
    ch_server_handle(rpc, TXN__METHOD(SCAN), scan, server);
    ch_server_handle(rpc, TXN__METHOD(SCAN_MANY), scan_many, server);
    ch_server_handle(rpc, TXN__METHOD(COMMIT), commit, server);
    ch_server_handle(rpc, TXN__METHOD(LOCK), lock, server);
    ch_server_handle(rpc, TXN__METHOD(UNLOCK), unlock, server);
    ch_server_handle(rpc, TXN__METHOD(FOLLOW), follow, server);
    ch_server_handle(rpc, TXN__METHOD(INVITE), invite, server);
    ch_server_handle(rpc, TXN__METHOD(LIST_DATABASES), list_databases, server);
}
