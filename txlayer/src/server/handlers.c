/* handlers.c: the service strata.txlayer.v1.TxLayer. Each operation of a message has its own
 * outcome. The RPC fails as a whole only when the message itself is invalid. */
#include "message.h"
#include "server.h"
#include "memory/database.h"
#include "strata/txlayer/v1/txlayer.strata.h"

enum { DEADLINE_DEFAULT_S = 60 };

#define MESSAGE(arena, Type, prefix) \
    CH_MESSAGE(arena, Strata__Txlayer__V1__##Type, strata__txlayer__v1__##prefix)

/* Takes the status. */
static Strata__Txlayer__V1__Outcome *outcome_of(struct base_arena *arena, struct base_status status)
{
    Strata__Txlayer__V1__Outcome *outcome = MESSAGE(arena, Outcome, outcome);
    outcome->code = (int32_t)status.code;
    outcome->retry_ms = status.retry_ms;
    if (base_failed(status))
        outcome->text = ch_data_str(base_arena_strdup(arena, base_status_text(&status)));
    base_status_free(&status);
    return outcome;
}

static Strata__Txlayer__V1__Outcome *not_leader(struct base_arena *arena, struct txn__shard *shard,
                                                const char *other)
{
    Strata__Txlayer__V1__Outcome *outcome = MESSAGE(arena, Outcome, outcome);
    outcome->code = BASE_FAILED_PRECONDITION;
    outcome->text =
        ch_data_str(base_arena_printf(arena, "this server does not serve shard %u; %s%s",
                                      shard->index, *other ? "ask " : "none is known to", other));
    outcome->not_leader = true;
    outcome->leader = ch_data_str(base_arena_strdup(arena, other));
    return outcome;
}

static bool leads(const struct txn__lead *lead)
{
    return lead && lead->ready && !lead->closed && !lead->delegate;
}

/* Whether the zone has what a read at the timestamp needs; 0: now. */
static bool has(const struct txn__zone *zone, uint64_t timestamp)
{
    return zone->complete && (!timestamp || timestamp >= zone->since);
}

/* No zone has the versions from before this timestamp: those that had them were given up. */
static uint64_t zones_since(const struct txn__shard *shard)
{
    uint64_t since = UINT64_MAX;
    for (size_t i = 0; i < shard->zones.count; i++)
        if (shard->zones.at[i].complete && shard->zones.at[i].since < since)
            since = shard->zones.at[i].since;
    return since == UINT64_MAX ? 0 : since;
}

/* Whether this member can read at the timestamp. */
static bool reads(struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__lead *lead = shard->lead;
    const struct txn__zone *zone = txn__shard_zone(shard);
    return lead && lead->ready && !lead->closed && (zone ? has(zone, timestamp) : leads(lead));
}

/* Who can, when this member cannot: the one that serves this zone, the leader, or another zone's.
 * */
static const char *reader_of(struct txn__shard *shard, uint64_t timestamp)
{
    const struct txn__zone *zone = txn__shard_zone(shard);
    if (zone && has(zone, timestamp) && !txn__shard_serves(shard))
        return zone->server;
    for (size_t i = 0; timestamp && i < shard->zones.count; i++)
        if (has(&shard->zones.at[i], timestamp) && &shard->zones.at[i] != zone)
            return shard->zones.at[i].server;
    return txn__shard_leader(shard);
}

static struct txn__shard *shard_of(struct txn__server *server, struct base_bytes database)
{
    return txn__shard_at(server, txn__shard_of(database, (uint32_t)server->config->shards));
}

/* The lead of a database's shard, with a reference. NULL: *outcome is the answer. */
static struct txn__lead *lead_of(struct txn__server *server, ProtobufCBinaryData name,
                                 struct base_arena *arena, Strata__Txlayer__V1__Outcome **outcome)
{
    struct base_bytes database = ch_bytes_of(name);
    struct base_status status = txn__database_check(database);
    if (base_failed(status)) {
        *outcome = outcome_of(arena, status);
        return NULL;
    }
    struct txn__shard *shard = shard_of(server, database);
    if (!leads(shard->lead)) {
        *outcome = not_leader(arena, shard, txn__shard_leader(shard));
        return NULL;
    }
    txn__lead_ref(shard->lead);
    return shard->lead;
}

/* The same for a read, which the zone's delegate can answer as well. */
static struct txn__lead *reader_for(struct txn__server *server, ProtobufCBinaryData name,
                                    uint64_t timestamp, struct base_arena *arena,
                                    Strata__Txlayer__V1__Outcome **outcome)
{
    struct base_bytes database = ch_bytes_of(name);
    struct base_status status = txn__database_check(database);
    if (base_failed(status)) {
        *outcome = outcome_of(arena, status);
        return NULL;
    }
    struct txn__shard *shard = shard_of(server, database);
    if (timestamp && timestamp < zones_since(shard)) {
        *outcome = outcome_of(arena, txn__history_refusal(timestamp, zones_since(shard)));
        return NULL;
    }
    if (!reads(shard, timestamp)) {
        *outcome = not_leader(arena, shard, reader_of(shard, timestamp));
        (*outcome)->older = reads(shard, 0);
        return NULL;
    }
    txn__lead_ref(shard->lead);
    return shard->lead;
}

static ch_time deadline_of(struct txn__server *server, struct ch_call *call)
{
    ch_time deadline = ch_call_deadline(call), most = ch_in(server->env, DEADLINE_DEFAULT_S * CH_S);
    return deadline < most ? deadline : most;
}

static struct base_status named(struct base_status status, ProtobufCBinaryData database)
{
    return base_status_wrap(status, "database %.*s", BASE_FMT(ch_bytes_of(database)));
}

static CH_WAITS struct base_status locate(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__LocateRequest *request = message;
    struct base_bytes database = ch_bytes_of(request->database);
    struct base_status status = txn__database_check(database);
    if (base_failed(status))
        return status;
    struct txn__shard *shard = shard_of(server, database);
    const char *leader = leads(shard->lead) ? shard->self : txn__shard_leader(shard);
    if (!*leader)
        return base_status_make(BASE_UNAVAILABLE, "shard %u has no leader now", shard->index);
    Strata__Txlayer__V1__LocateReply *answer =
        MESSAGE(ch_call_arena(call), LocateReply, locate_reply);
    answer->shard = shard->index;
    answer->leader = ch_data_str(base_arena_strdup(ch_call_arena(call), leader));
    answer->reader = ch_data_str(base_arena_strdup(
        ch_call_arena(call), reads(shard, 0) ? shard->self : reader_of(shard, 0)));
    *reply = answer;
    return status;
}

static CH_WAITS struct base_status read_timestamp(void *self, struct ch_call *call,
                                                  const void *message, void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ReadTimestampRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ReadTimestampReply *answer =
        MESSAGE(arena, ReadTimestampReply, read_timestamp_reply);
    struct txn__lead *lead = reader_for(server, request->database, 0, arena, &answer->outcome);
    if (lead) {
        ch_time deadline = deadline_of(server, call);
        uint64_t since = zones_since(lead->shard);
        struct txn_history history = { 0 };
        struct base_status status = txn__read_now(lead, deadline, &answer->timestamp);
        if (!base_failed(status))
            status = txn__history_at(lead, ch_bytes_of(request->database), answer->timestamp,
                                     deadline, &history);
        answer->earliest = history.earliest > since ? history.earliest : since;
        answer->retention_s = history.retention_s;
        answer->extended = history.extended;
        answer->outcome = outcome_of(arena, named(status, request->database));
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status scan(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ScanRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ScanReply *answer = MESSAGE(arena, ScanReply, scan_reply);
    struct txn__lead *lead =
        reader_for(server, request->database, request->timestamp, arena, &answer->outcome);
    if (lead) {
        struct base_status status =
            txn__read_scan(lead, request, deadline_of(server, call), arena, answer);
        answer->outcome = outcome_of(arena, named(status, request->database));
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

/* ---- get: operations of one lead are read together ---- */

struct get_call {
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
        n = 0;
        for (size_t j = i; j < all->count; j++)
            if (all->leads[j] == lead) {
                all->gets[j].status = group[n++].status;
                all->leads[j] = NULL;
                txn__lead_unref(lead);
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
    Strata__Txlayer__V1__GetReply *answer = MESSAGE(arena, GetReply, get_reply);
    struct get_call all = { .count = count,
                            .gets = BASE_NEW_ARRAY(arena, struct txn__get, count),
                            .leads = BASE_NEW_ARRAY(arena, struct txn__lead *, count) };
    answer->results = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__GetResult *, count);
    answer->n_results = count;
    for (size_t i = 0; i < count; i++) {
        answer->results[i] = MESSAGE(arena, GetResult, get_result);
        all.gets[i] = (struct txn__get){ .op = request->ops[i], .result = answer->results[i] };
        all.leads[i] = reader_for(server, request->ops[i]->database, request->ops[i]->timestamp,
                                  arena, &answer->results[i]->outcome);
    }
    run_gets(&all, deadline_of(server, call), arena);
    for (size_t i = 0; i < count; i++) {
        Strata__Txlayer__V1__GetResult *result = answer->results[i];
        if (result->outcome)
            continue;
        if (base_failed(all.gets[i].status))
            result->n_values = 0;
        result->outcome = outcome_of(arena, named(all.gets[i].status, request->ops[i]->database));
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

/* ---- commit ---- */

/* A commit without writes. What it read at one timestamp is a transaction at that timestamp. */
static CH_WAITS struct base_status commit_nothing(struct txn__lead *lead,
                                                  const Strata__Txlayer__V1__CommitOp *op,
                                                  ch_time deadline, uint64_t *timestamp)
{
    *timestamp = op->read_timestamp;
    return op->read_timestamp ? BASE_STATUS_OK : txn__read_now(lead, deadline, timestamp);
}

/* `traced`: the entry that the call's trace got last. Most commits of a message share one. */
static CH_WAITS void finish_commit(struct txn__lead *lead, struct txn__op *op, ch_time deadline,
                                   uint64_t *traced, struct base_arena *arena,
                                   Strata__Txlayer__V1__CommitResult *result)
{
    struct base_status status = op->status;
    if (op->state) {
        txn__commit_wait(lead, op, deadline);
        if (op->index > *traced && !lead->closed) {
            con_log_trace(lead->shard->log, op->index, op->launched);
            *traced = op->index;
        }
        status = op->status;
        result->timestamp = op->timestamp;
        result->repeated = op->repeated;
    } else if (!base_failed(status)) {
        status = commit_nothing(lead, op->request, deadline, &result->timestamp);
    }
    if (base_failed(status))
        result->timestamp = 0;
    txn__unlock(lead, ch_bytes_of(op->request->locker));
    result->outcome = outcome_of(arena, named(status, op->request->database));
    txn__lead_unref(lead);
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
    ch_time deadline = deadline_of(server, call);
    Strata__Txlayer__V1__CommitReply *answer = MESSAGE(arena, CommitReply, commit_reply);
    struct txn__op *ops = BASE_NEW_ARRAY(arena, struct txn__op, count);
    struct txn__lead **leads = BASE_NEW_ARRAY(arena, struct txn__lead *, count);
    answer->results = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__CommitResult *, count);
    answer->n_results = count;
    for (size_t i = 0; i < count; i++) {
        answer->results[i] = MESSAGE(arena, CommitResult, commit_result);
        ops[i].request = request->ops[i];
        leads[i] = lead_of(server, request->ops[i]->database, arena, &answer->results[i]->outcome);
        if (!leads[i])
            continue;
        txn__zones_count(leads[i], ch_bytes_of(request->zone), 1);
        ops[i].status = txn__commit_check(&ops[i], arena);
        if (!base_failed(ops[i].status) && ops[i].txn.write_count)
            txn__commit_submit(leads[i], &ops[i]);
    }
    uint64_t traced = 0;
    for (size_t i = 0; i < count; i++)
        if (leads[i])
            finish_commit(leads[i], &ops[i], deadline, &traced, arena, answer->results[i]);
    *reply = answer;
    return BASE_STATUS_OK;
}

/* ---- locks ---- */

static CH_WAITS struct base_status lock(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__LockRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__LockReply *answer = MESSAGE(arena, LockReply, lock_reply);
    struct txn__lead *lead = lead_of(server, request->database, arena, &answer->outcome);
    if (lead) {
        struct base_status status =
            txn__lock(lead, request, deadline_of(server, call), arena, &answer->timestamp);
        answer->outcome = outcome_of(arena, named(status, request->database));
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status unlock(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    const Strata__Txlayer__V1__UnlockRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__UnlockReply *answer = MESSAGE(arena, UnlockReply, unlock_reply);
    struct txn__lead *lead = lead_of(self, request->database, arena, &answer->outcome);
    if (lead) {
        txn__unlock(lead, ch_bytes_of(request->locker));
        answer->outcome = outcome_of(arena, BASE_STATUS_OK);
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

/* ---- other members ---- */

/* The lead of a shard, with a reference. NULL: *outcome is the answer. */
static struct txn__lead *lead_at(struct txn__server *server, uint32_t index,
                                 struct base_arena *arena, Strata__Txlayer__V1__Outcome **outcome)
{
    if (index >= server->shard_count) {
        *outcome =
            outcome_of(arena, base_status_make(BASE_OUT_OF_RANGE, "there is no shard %u", index));
        return NULL;
    }
    struct txn__shard *shard = txn__shard_at(server, index);
    if (!leads(shard->lead)) {
        *outcome = not_leader(arena, shard, txn__shard_leader(shard));
        return NULL;
    }
    txn__lead_ref(shard->lead);
    return shard->lead;
}

static CH_WAITS struct base_status follow(void *self, struct ch_call *call, const void *message,
                                          void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__FollowRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__FollowReply *answer = MESSAGE(arena, FollowReply, follow_reply);
    struct txn__lead *lead = lead_at(server, request->shard, arena, &answer->outcome);
    if (lead) {
        answer->outcome =
            outcome_of(arena, txn__zones_follow(lead, request, deadline_of(server, call), answer));
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_databases(void *self, struct ch_call *call,
                                                  const void *message, void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__ListDatabasesRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Txlayer__V1__ListDatabasesReply *answer =
        MESSAGE(arena, ListDatabasesReply, list_databases_reply);
    struct txn__lead *lead = lead_at(server, request->shard, arena, &answer->outcome);
    if (lead) {
        answer->outcome =
            outcome_of(arena, txn__copy_list(lead, ch_bytes_of(request->after),
                                             deadline_of(server, call), arena, answer));
        txn__lead_unref(lead);
    }
    *reply = answer;
    return BASE_STATUS_OK;
}

void txn__handlers_register(struct txn__server *server, struct ch_server *rpc)
{
    const struct ch_service *service = &strata__txlayer__v1__tx_layer__service;
    const struct ch_method *methods = service->methods;
    ch_server_add_service(rpc, service);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__LOCATE], locate, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__READ_TIMESTAMP], read_timestamp,
                     server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__GET], get, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__SCAN], scan, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__COMMIT], commit, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__LOCK], lock, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__UNLOCK], unlock, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__FOLLOW], follow, server);
    ch_server_handle(rpc, &methods[STRATA__TXLAYER__V1__TX_LAYER__LIST_DATABASES], list_databases,
                     server);
}
