/* recover.c: the service strata.txlayer.v1.Recovery. README.md, invariants Y1 to Y5. */
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/zones.h"
#include "recovery/salvage.h"
#include "server.h"
#include "strata/txlayer/v1/recovery.strata.h"

enum { NAMED_DATABASES_MAX = 20, TABLE_CALL_S = 60 };

typedef Strata__Txlayer__V1__InspectShardReply inspected_t;
typedef Strata__Txlayer__V1__RecoverShardRequest request_t;
typedef Strata__Txlayer__V1__RecoverShardReply reply_t;
typedef Strata__Txlayer__V1__TableSurvey table_t;

struct remains {
    struct con_survey survey;
    struct txn__salvage salvage;
};

static const char *dir_of(const struct txn__shard *shard, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s/shard-%u", shard->server->data_dir, shard->index);
}

/* Free the remains in any case. */
static CH_WAITS struct base_status remains_read(const struct txn__shard *shard,
                                                struct base_arena *arena, struct remains *remains)
{
    remains->salvage = (struct txn__salvage){ 0 };
    BASE_TRY(con_survey(shard->env, dir_of(shard, arena), &remains->survey));
    return txn__salvage_read(&remains->survey, &remains->salvage);
}

static void remains_free(struct remains *remains)
{
    txn__salvage_free(&remains->salvage);
    con_survey_free(&remains->survey);
}

/* Other zones' tables would lack other commits than this one's. */
static struct base_status zones_refusal(void)
{
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "a shard of several zones cannot be recovered. Bring a majority of its "
                            "members back, or restore a backup into a new cluster");
}

static CH_WAITS struct base_status shard_find(struct txn__server *server, uint32_t index,
                                              struct base_arena *arena, struct txn__shard **shard)
{
    struct ch_zone *zones;
    size_t count = 0;
    if (*server->plans.zones_file)
        BASE_TRY(base_status_unless(
            ch_zones_read(server->env, server->plans.zones_file, arena, &zones, &count),
            BASE_NOT_FOUND));
    *shard = txn__shard_at(server, index);
    if (!*shard)
        return base_status_make(BASE_NOT_FOUND, "there is no shard %u: the last one is %u", index,
                                server->shard_count - 1);
    return count > 1 || server->config->witness ? zones_refusal() : BASE_STATUS_OK;
}

/* ---- InspectShard ---- */

static void member_tell(struct txn__shard *shard, struct base_arena *arena, inspected_t *told)
{
    struct con_log_view view;
    told->recovered_term = txn__recovered_term(shard);
    if (!shard->log)
        return;
    con_log_look(shard->log, &view);
    told->member = view.id;
    told->term = view.term;
    told->leads = shard->term != 0;
    told->members =
        BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__InspectShardReply__Member *, view.count);
    for (size_t i = 0; i < view.count; i++) {
        Strata__Txlayer__V1__InspectShardReply__Member *member =
            TXN__MESSAGE(arena, InspectShardReply__Member, inspect_shard_reply__member);
        member->id = view.members[i].member.id;
        member->voter = view.members[i].member.voter;
        member->voter_old = view.members[i].member.voter_old;
        told->members[told->n_members++] = member;
    }
}

/* A member without a leader may have taken none of its entries yet, so its log is read. A follower
 * has taken nearly all. */
static CH_WAITS struct base_status partner_tell(struct txn__shard *other, uint32_t shard,
                                                struct base_arena *arena, inspected_t *told)
{
    struct base_status status = BASE_STATUS_OK;
    txn__partner *partner;
    if (*con_log_leader(other->log) && TAILQ_EMPTY(&other->arrivals)) {
        partner = txn__partner_of(&other->agreed, other->index, shard, arena);
        partner->leads = other->term != 0;
        partner->limit = other->limit;
    } else {
        struct remains remains;
        status = remains_read(other, arena, &remains);
        partner = txn__partner_of(&remains.salvage.agreed, other->index, shard, arena);
        partner->limit = remains.salvage.limit;
        remains_free(&remains);
    }
    BASE_GROW(arena, told->partners, told->n_partners);
    told->partners[told->n_partners++] = partner;
    return status;
}

static CH_WAITS struct base_status logs_tell(struct txn__shard *shard, struct base_arena *arena,
                                             inspected_t *told)
{
    struct txn__server *server = shard->server;
    struct remains remains;
    struct base_status status = remains_read(shard, arena, &remains);
    told->damage = ch_data_str(base_arena_strdup(arena, remains.salvage.damage ?: ""));
    told->last = remains.salvage.last;
    told->last_term = remains.salvage.last_term;
    remains_free(&remains);
    for (uint32_t i = 0; i < server->shard_count && !base_failed(status); i++)
        if (server->shards[i]->log && i != shard->index)
            status = partner_tell(server->shards[i], shard->index, arena, told);
    return status;
}

static CH_WAITS struct base_status inspect_shard(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    struct txn__server *server = self;
    const Strata__Txlayer__V1__InspectShardRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    inspected_t *told = *reply = TXN__MESSAGE(arena, InspectShardReply, inspect_shard_reply);
    struct txn__shard *shard = NULL;
    BASE_TRY(shard_find(server, request->shard, arena, &shard));
    if (!request->with_log) {
        member_tell(shard, arena, told);
        return BASE_STATUS_OK;
    }
    ch_mutex_lock_always(&server->placing); /* an earlier command's recovery may still run */
    member_tell(shard, arena, told);
    struct base_status status = logs_tell(shard, arena, told);
    ch_mutex_unlock(&server->placing);
    return status;
}

/* ---- RecoverShard ---- */

/* The applier writes a chunk only when all before it are written, and in the order of timestamps.
 * So the table has every commit that is older than a chunk's worth of cells. That order does not
 * hold for sharded databases. */
static CH_WAITS struct base_status table_read(struct txn__shard *shard,
                                              const struct txn__agreed *agreed,
                                              struct base_arena *arena, table_t *table)
{
    struct txn__newest *newest = BASE_NEW(arena, struct txn__newest);
    struct base_bytes name = BASE_BYTES_EMPTY;
    table->databases = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, NAMED_DATABASES_MAX);
    for (;;) {
        BASE_TRY(txn__data_next_database(shard->tables, name,
                                         ch_in(shard->env, TABLE_CALL_S * CH_S), arena, &name));
        if (!name.len)
            break;
        if (!txn__shard_is_first(shard, name) && !txn__agreed_mapped(agreed, name))
            continue;
        BASE_TRY(txn__data_newest(shard->tables, name, newest));
        if (table->database_count++ < NAMED_DATABASES_MAX)
            table->databases[table->n_databases++] = ch_data_of(name);
    }
    table->newest = newest->count ? newest->at[0] : 0;
    if (newest->count == TXN__NEWEST_KEPT && !agreed->mapped)
        table->safe_until = newest->at[TXN__NEWEST_KEPT - 1] - 1;
    return BASE_STATUS_OK;
}

/* Y2. A commit that was written goes to the table again, because a table that was itself recovered
 * may lack it. But garbage collection may have removed an old one's tombstones (A3). One that was
 * not written is passed over if the table is complete beyond it: it is there, or never happened. */
static bool is_to_write(const struct txn__shard *shard, const struct txn__salvaged *commit,
                        const table_t *table)
{
    int64_t collected_us = ch_wall_us(shard->env) - shard->config->retention / CH_US;
    return commit->written ? (int64_t)commit->txn.timestamp > collected_us
                           : commit->txn.timestamp > table->safe_until;
}

static CH_WAITS struct base_status cells_put(struct txn__shard *shard,
                                             const struct txn__cell_write *cells, size_t *count)
{
    size_t all = *count;
    *count = 0;
    return all ? txn__data_put(shard->tables, cells, all, true,
                               ch_in(shard->env, TABLE_CALL_S * CH_S))
               : BASE_STATUS_OK;
}

static CH_WAITS struct base_status commits_write(struct txn__shard *shard,
                                                 struct txn__salvage *salvage, const table_t *table)
{
    struct txn__cell_write *cells =
        BASE_NEW_ARRAY(&salvage->arena, struct txn__cell_write, TXN__MUTATIONS_MAX);
    size_t count = 0, bytes = 0;
    for (size_t i = 0; i < salvage->commit_count; i++) {
        const struct txn__logged *txn = &salvage->commits[i].txn;
        if (!is_to_write(shard, &salvage->commits[i], table))
            continue;
        for (const struct txn__logged_write *at = txn->writes; at < txn->writes + txn->write_count;
             at++) {
            cells[count++] = (struct txn__cell_write){ txn->database, txn->timestamp, at };
            bytes += txn->database.len + at->key.len + at->value.len;
            if (count < TXN__MUTATIONS_MAX && bytes < TXN__MUTATE_BYTES_MAX)
                continue;
            BASE_TRY(cells_put(shard, cells, &count));
            bytes = 0;
        }
    }
    return cells_put(shard, cells, &count);
}

/* Y3. The state of a shard whose rows are all in the table. Returns its index. */
static uint64_t image_make(const struct txn__shard *shard, const struct txn__salvage *salvage,
                           const table_t *table, struct base_buf *out)
{
    struct txn__ids *ids = txn__ids_new(TXN__IDS_MAX);
    struct base_buf agreed = { 0 };
    uint64_t index = MAX(salvage->last, salvage->agreed.index) + 1;
    uint64_t floor = MAX(MAX(salvage->limit, table->newest + 1),
                         (uint64_t)ch_wall_us(shard->env) + TXN__LIMIT_AHEAD_US);
    txn__ids_load(ids, salvage->ids);
    for (const struct txn__salvaged *at = salvage->commits;
         at < salvage->commits + salvage->commit_count; at++)
        if (at->txn.id.len == TXN__ID_BYTES && (at->written || is_to_write(shard, at, table)))
            txn__ids_add(ids, at->txn.id, at->txn.timestamp);
    txn__agreed_save(&salvage->agreed, &agreed);
    txn__image_encode(&(struct txn__image){ .index = index,
                                            .timestamp = floor,
                                            .limit = floor,
                                            .zones = &(struct txn__zones){ 0 },
                                            .agreed = base_buf_bytes(&agreed) },
                      out);
    txn__ids_save(ids, out);
    txn__ids_free(ids);
    base_buf_free(&agreed);
    return index;
}

static CH_WAITS struct base_status log_replace(struct txn__shard *shard,
                                               const struct remains *remains,
                                               const request_t *request, struct base_arena *arena,
                                               reply_t *reply)
{
    struct base_buf image = { 0 };
    struct con_survey state = { .term = remains->survey.term };
    struct con_recovery how = { .self = shard->self, .term_seen = request->term_seen };
    state.snapshot_index = image_make(shard, &remains->salvage, reply->table, &image);
    state.state = base_buf_bytes(&image);
    struct base_status status =
        con_recover(shard->env, dir_of(shard, arena), &state, &how, &reply->term);
    base_buf_free(&image);
    return status;
}

struct job {
    struct txn__shard *shard;
    const void *request;
    void *reply;
    struct base_arena *arena;
};

static CH_WAITS struct base_status remains_use(const struct job *job, struct remains *remains)
{
    struct txn__shard *shard = job->shard;
    struct txn__salvage *salvage = &remains->salvage;
    const request_t *request = job->request;
    reply_t *reply = job->reply;
    if (salvage->has_zones)
        return zones_refusal();
    if (salvage->last != request->last || salvage->last_term != request->last_term)
        return base_status_make(BASE_UNAVAILABLE,
                                "the log of shard %u has changed; run the command again",
                                shard->index);
    txn__salvage_settle(salvage, shard->index, request->partners, request->n_partners);
    reply->table = request->table ?: TXN__MESSAGE(job->arena, TableSurvey, table_survey);
    if (!request->table)
        BASE_TRY(table_read(shard, &salvage->agreed, job->arena, reply->table));
    reply->safe_until = MAX(txn__salvage_safe_until(salvage), reply->table->safe_until);
    for (size_t i = 0; i < salvage->commit_count; i++)
        reply->commits +=
            !salvage->commits[i].written && is_to_write(shard, &salvage->commits[i], reply->table);
    if (request->dry_run)
        return BASE_STATUS_OK;
    BASE_TRY(commits_write(shard, salvage, reply->table));
    BASE_TRY(log_replace(shard, remains, request, job->arena, reply));
    ch_event(shard->env, CH_LOG_WARN,
             "an administrator has recovered shard %u here; acknowledged commits may be lost",
             shard->index);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status recover(void *arg)
{
    const struct job *job = arg;
    const request_t *request = job->request;
    struct remains remains;
    if (request->dry_run) /* else the caller holds it */
        ch_mutex_lock_always(&job->shard->server->placing);
    struct base_status status = remains_read(job->shard, job->arena, &remains);
    if (request->dry_run)
        ch_mutex_unlock(&job->shard->server->placing);
    if (!base_failed(status))
        status = remains_use(job, &remains);
    remains_free(&remains);
    return status;
}

static CH_WAITS struct base_status recover_shard(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    const request_t *request = message;
    struct job job = { .request = request, .arena = ch_call_arena(call) };
    job.reply = *reply = TXN__MESSAGE(job.arena, RecoverShardReply, recover_shard_reply);
    BASE_TRY(shard_find(self, request->shard, job.arena, &job.shard));
    if (job.shard->log && *con_log_leader(job.shard->log) && !txn__is_replaced(job.shard))
        return base_status_make(BASE_UNAVAILABLE, "shard %u has a leader now", request->shard);
    return request->dry_run ? recover(&job) : txn__member_reopen(job.shard, recover, &job);
}

/* ---- RejoinShard ---- */

static bool is_before(struct txn__shard *shard, uint64_t term)
{
    struct con_log_view view = { 0 };
    if (shard->log)
        con_log_look(shard->log, &view);
    return view.term && con_generation(view.term) < con_generation(term);
}

static CH_WAITS struct base_status wipe(void *arg)
{
    const struct job *job = arg;
    return con_recover_wipe(job->shard->env, dir_of(job->shard, job->arena));
}

static CH_WAITS struct base_status rejoin_shard(void *self, struct ch_call *call,
                                                const void *message, void **reply)
{
    const Strata__Txlayer__V1__RejoinShardRequest *request = message;
    struct job job = { .arena = ch_call_arena(call) };
    *reply = TXN__MESSAGE(job.arena, RejoinShardReply, rejoin_shard_reply);
    BASE_TRY(shard_find(self, request->shard, job.arena, &job.shard));
    if (is_before(job.shard, request->term))
        BASE_TRY(txn__member_reopen(job.shard, wipe, &job));
    if (job.shard->log)
        con_log_introduce(job.shard->log, base_bytes_cstr(job.arena, ch_bytes_of(request->leader)));
    return BASE_STATUS_OK;
}

void txn__recovery_register(struct txn__server *server)
{
    const struct ch_service *service = &strata__txlayer__v1__recovery__service;
    ch_server_add_service(server->rpc, service);
    ch_server_handle(server->rpc, &service->methods[STRATA__TXLAYER__V1__RECOVERY__INSPECT_SHARD],
                     inspect_shard, server);
    ch_server_handle(server->rpc, &service->methods[STRATA__TXLAYER__V1__RECOVERY__RECOVER_SHARD],
                     recover_shard, server);
    ch_server_handle(server->rpc, &service->methods[STRATA__TXLAYER__V1__RECOVERY__REJOIN_SHARD],
                     rejoin_shard, server);
}
