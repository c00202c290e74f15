/* recover.c: the service strata.txlayer.v1.Recovery. README.md, invariants Y1 to Y5 and Y9. */
#include <sys/param.h>

#include "chassis/event.h"
#include "chassis/zones.h"
#include "recovery/salvage.h"
#include "server.h"
#include "strata/txlayer/v1/recovery.strata.h"
#include "tablet/damage.h"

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
        partner->since = other->agreed.mapped ? other->forgotten_timestamp : 0;
    } else {
        struct remains remains;
        status = remains_read(other, arena, &remains);
        partner = txn__partner_of(&remains.salvage.agreed, other->index, shard, arena);
        partner->limit = remains.salvage.limit;
        partner->since = remains.salvage.agreed.mapped ? remains.salvage.since : 0;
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
 * hold for sharded databases, and damage may have taken commits of any age. */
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
    /* The tabletmaster records all damage before it serves a row. So this follows the reads. */
    struct tab_damage *damages = NULL;
    size_t damage_count = 0;
    BASE_TRY(tab_damage_list(shard->server->holds.naming, shard->server->cell,
                             ch_in(shard->env, TABLE_CALL_S * CH_S), arena, &damages,
                             &damage_count));
    if (newest->count == TXN__NEWEST_KEPT && !agreed->mapped && damage_count == 0)
        table->safe_until = newest->at[TXN__NEWEST_KEPT - 1] - 1;
    return BASE_STATUS_OK;
}

/* What decides the fate of the log's commits. */
struct choice {
    struct txn__replay_limits limits;
    bool after_cluster;   /* the cluster was recovered, and the shards have not replayed since */
    uint64_t table_until; /* the table has every commit up to this timestamp */
};

enum fate {
    FATE_WRITE,    /* it goes to the table */
    FATE_NEEDLESS, /* the table has it, or it never happened */
    FATE_LEFT_OUT, /* the table may lack it, but it could bring back a deleted row */
};

/* The `since` of a shard that has no log left. It reaches back to no commit. */
#define SINCE_NO_LOG UINT64_MAX

/* How far back another shard's log reaches, by the words of its members. A member that does not
 * lead and names no limit has an empty log. */
static uint64_t partner_since(const request_t *request, uint32_t shard)
{
    uint64_t since = 0;
    bool has_log = false;
    for (size_t i = 0; i < request->n_partners; i++) {
        const txn__partner *partner = request->partners[i];
        if (partner->shard != shard)
            continue;
        since = MAX(since, partner->since);
        has_log |= partner->leads || partner->limit;
    }
    return has_log ? since : SINCE_NO_LOG;
}

static struct choice choice_make(const struct txn__shard *shard, const struct remains *remains,
                                 const request_t *request, const table_t *table)
{
    const struct txn__salvage *salvage = &remains->salvage;
    const struct txn__replay_report *reports = shard->server->replay.progress.reports;
    struct choice choice = {
        .limits =
            txn__replay_limits_of(shard, &salvage->agreed, MAX(salvage->closed, table->newest)),
        .after_cluster = txn__replay_is_due(shard),
    };
    /* One tablet of a recovered table may lack the end of its commit log while another has later
     * commits, and no record of damage tells of that. */
    choice.table_until = choice.after_cluster ? 0 : table->safe_until;
    choice.limits.log_is_complete = txn__salvage_is_complete(
        salvage, &remains->survey, request->term_seen, choice.limits.collected_until);
    /* The shards that are recovered after this one have not announced their logs yet. */
    for (uint32_t i = 0; i < shard->server->shard_count && choice.after_cluster && reports; i++)
        if (i != shard->index && reports[i].stage == TXN__REPLAY_SILENT)
            choice.limits.all_logs_since =
                MAX(choice.limits.all_logs_since, partner_since(request, i));
    return choice;
}

/* Y2. A recent commit that was applied is always written again, because an older release may have
 * recovered the table without a replay. An old one is written only when a replay is due. Otherwise
 * the table goes on collecting, and an interruption could leave a row without its tombstone. */
static enum fate fate_of(const struct choice *choice, const struct txn__salvaged *commit)
{
    uint64_t timestamp = commit->txn.timestamp;
    if (commit->written ? !choice->after_cluster && timestamp <= choice->limits.collected_until
                        : timestamp <= choice->table_until)
        return FATE_NEEDLESS;
    return txn__is_replayable(&choice->limits, &commit->txn, commit->written) ? FATE_WRITE
                                                                              : FATE_LEFT_OUT;
}

/* Fills in the reply's numbers, and returns those for the other shards. */
static struct txn__replay_report fates_count(const struct choice *choice,
                                             const struct txn__salvage *salvage, reply_t *reply)
{
    uint64_t since = salvage->agreed.mapped ? salvage->since : 0;
    struct txn__replay_report report = { .stage = TXN__REPLAY_DONE,
                                         .since = salvage->last ? since : SINCE_NO_LOG };
    uint64_t log_until = txn__salvage_safe_until(salvage);
    for (size_t i = 0; i < salvage->commit_count; i++) {
        const struct txn__salvaged *commit = &salvage->commits[i];
        enum fate fate = fate_of(choice, commit);
        report.commits += fate == FATE_WRITE;
        report.left_out += fate == FATE_LEFT_OUT;
        reply->commits += fate == FATE_WRITE && !commit->written;
        if (fate == FATE_LEFT_OUT && !commit->written) {
            reply->too_old++;
            log_until = MIN(log_until, commit->txn.timestamp - 1);
        }
    }
    reply->safe_until = MAX(log_until, reply->table->safe_until);
    return report;
}

static CH_WAITS struct base_status commits_write(struct txn__shard *shard,
                                                 const struct txn__salvage *salvage,
                                                 const struct choice *choice)
{
    struct txn__replay_writer writer = { .shard = shard };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < salvage->commit_count && !base_failed(status); i++)
        if (fate_of(choice, &salvage->commits[i]) == FATE_WRITE)
            status = txn__replay_add(&writer, &salvage->commits[i].txn);
    if (!base_failed(status))
        status = txn__replay_flush(&writer);
    txn__replay_writer_free(&writer);
    return status;
}

/* Y3. The state of a shard whose rows are all in the table. Returns its index. */
static uint64_t image_make(const struct txn__shard *shard, const struct txn__salvage *salvage,
                           const struct choice *choice, const table_t *table, struct base_buf *out)
{
    struct txn__ids *ids = txn__ids_new(TXN__IDS_MAX);
    struct base_buf agreed = { 0 };
    uint64_t index = MAX(salvage->last, salvage->agreed.index) + 1;
    uint64_t floor = MAX(MAX(salvage->limit, table->newest + 1),
                         (uint64_t)ch_wall_us(shard->env) + TXN__LIMIT_AHEAD_US);
    txn__ids_load(ids, salvage->ids);
    for (const struct txn__salvaged *at = salvage->commits;
         at < salvage->commits + salvage->commit_count; at++)
        if (at->txn.id.len == TXN__ID_BYTES && (at->written || fate_of(choice, at) == FATE_WRITE))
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
                                               const struct choice *choice,
                                               const request_t *request, struct base_arena *arena,
                                               reply_t *reply)
{
    struct base_buf image = { 0 };
    struct con_survey state = { .term = remains->survey.term };
    struct con_recovery how = { .self = shard->self, .term_seen = request->term_seen };
    state.snapshot_index = image_make(shard, &remains->salvage, choice, reply->table, &image);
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
    struct choice choice = choice_make(shard, remains, request, reply->table);
    struct txn__replay_report report = fates_count(&choice, salvage, reply);
    if (request->dry_run)
        return BASE_STATUS_OK;
    BASE_TRY(commits_write(shard, salvage, &choice));
    /* The report comes first, because the new log no longer shows how far back the old one went. */
    BASE_TRY(txn__replay_report(shard, &salvage->agreed, report));
    BASE_TRY(log_replace(shard, remains, &choice, request, job->arena, reply));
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
