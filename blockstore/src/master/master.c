/* master.c: the RPC service BlockMaster: the calls on names, and the way from a call through the
 * log to the state.
 *
 * Invariants:
 * 1. Only commands of the log change the state. The reply to a change is sent after its command is
 *    durable and applied.
 * 2. An answer from the state is given only after a read barrier that began after the call came.
 * 3. Only ids are kept across a wait. The state is looked up again, because it may have changed.
 * Its parts: master_lead.c (which member of the group answers), master_open.c (opening, extending),
 * master_recover.c (fencing and sealing), master_servers.c (heartbeats, status), master_repair.c
 * (copying and moving replicas), master_tick.c (dead servers), master_trash.c (deleted files). */
#include "master.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sample.h"
#include "master_int.h"
#include "chassis/version.h"

enum { CALL_MS = 10000, RETIRE_MS = 1000, ELECTION_MS = 700, HEARTBEAT_MS = 230 };

/* ---- the log ---- */

static void machine_apply(void *self, uint64_t index, struct base_bytes command,
                          struct base_buf *reply)
{
    struct blk__master *master = self;
    blk__state_apply(&master->state, command, reply);
    blk__master_changed(master);
}

static uint32_t machine_level(void *self, struct base_bytes command)
{
    return ch_encoded_level(&strata__blockstore__v1__command__descriptor, command);
}

static void machine_snapshot(void *self, struct base_buf *out)
{
    blk__state_save(&((struct blk__master *)self)->state, out);
}

static bool machine_snapshot_more(void *self, struct base_buf *out)
{
    struct blk__master *master = self;
    if (!out)
        blk__state_save_end(&master->state);
    return blk__state_save_more(&master->state);
}

static struct base_status machine_restore(void *self, struct base_bytes snapshot)
{
    return blk__state_load(&((struct blk__master *)self)->state, snapshot);
}

/* Takes ids that neither the state nor a proposal in flight has. Returns the first, or 0 for
 * none. */
static uint64_t take_ids(uint64_t *next, uint64_t applied, size_t count)
{
    *next = MAX(*next, applied) + count;
    return count > 0 ? *next - count : 0;
}

/* Adds what a recovery needs (state/replay.c). It may point into the state. */
static void describe(struct blk__master *master, BLK_PB(Command) * c)
{
    const struct blk__state *state = &master->state;
    const struct blk__file *file;
    switch (c->change_case) {
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_TAKE:
        c->take->file = take_ids(&master->next_file, state->next_file, c->take->create);
        break;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_EXTEND:
        c->extend->block = take_ids(&master->next_block, state->next_block, c->extend->want_block);
        file = blk__state_file(state, c->extend->file);
        if (file && file->name_count > 0)
            c->extend->path = ch_data_str(TAILQ_FIRST(&file->names)->path);
        break;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_SET_PARTS:
        c->set_parts->first_part =
            take_ids(&master->next_block, state->next_block, c->set_parts->parts);
        break;
    case STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_DELETE:
        c->delete_->remember = true;
        break;
    default:
        break;
    }
}

struct base_status blk__master_propose(struct blk__master *master, BLK_PB(Command) * command,
                                       ch_time deadline, BLK_PB(Result) * result)
{
    struct base_arena arena = { 0 };
    struct base_buf bytes = { 0 }, reply = { 0 };
    command->now_us = ch_wall_us(master->env);
    describe(master, command);
    ch_proto_encode(&command->base, &bytes);
    ch_count(master->commands, 1);
    struct base_status status =
        con_log_propose(master->log, base_buf_bytes(&bytes), deadline, &reply);
    ProtobufCMessage *message;
    if (!base_failed(status))
        status = ch_proto_decode(&strata__blockstore__v1__result__descriptor,
                                 base_buf_bytes(&reply), &arena, &message);
    if (!base_failed(status)) {
        const BLK_PB(Result) *got = (const BLK_PB(Result) *)message;
        if (got->code)
            status = base_status_make((enum base_code)got->code, "%.*s",
                                      BASE_FMT(ch_bytes_of(got->text)));
        else if (result)
            *result = *got;
    }
    base_arena_free(&arena);
    base_buf_free(&bytes);
    base_buf_free(&reply);
    return status;
}

ch_time blk__master_deadline(struct blk__master *master, struct ch_call *call)
{
    ch_time most = ch_in(master->env, CALL_MS * CH_MS), deadline = ch_call_deadline(call);
    return deadline < most ? deadline : most;
}

/* ---- blocks as others see them ---- */

static void put_replica(struct blk__master *master, BLK_PB(Block) * out, struct base_arena *arena,
                        uint64_t server)
{
    BLK_PB(Replica) *replica = BLK_NEW(arena, Replica, replica);
    const struct blk__server *s = blk__state_server(&master->state, server);
    replica->server = server;
    replica->address = ch_data_str(base_arena_strdup(arena, s->address));
    replica->silent = blk__reports_silent(&master->reports, server, ch_now(master->env));
    out->replicas[out->n_replicas++] = replica;
}

/* Live servers first. */
BLK_PB(Block) * blk__master_block(struct blk__master *master, struct base_arena *arena,
                                  const struct blk__block *block)
{
    const struct blk__file *file = block->file;
    BLK_PB(Block) *out = BLK_NEW(arena, Block, block);
    out->id = block->id;
    out->epoch = block->epoch;
    out->length = block->length;
    out->sealed = block->sealed;
    out->quorum =
        file->quorum < block->replica_count || block->sealed ? file->quorum : block->replica_count;
    out->replicas = BASE_NEW_ARRAY(arena, BLK_PB(Replica) *, block->replica_count);
    for (int dead = 0; dead < 2; dead++)
        for (uint32_t k = 0; k < block->replica_count; k++)
            if ((blk__reports_health(&master->reports, block->replicas[k].server,
                                     ch_now(master->env)) == BLK_DEAD) == dead)
                put_replica(master, out, arena, block->replicas[k].server);
    if (!block->stripe || block->stripe->whole != block)
        return out;
    out->data_parts = block->stripe->data;
    out->parts = BASE_NEW_ARRAY(arena, BLK_PB(Block) *, block->stripe->count);
    for (size_t i = 0; i < block->stripe->count; i++)
        out->parts[out->n_parts++] = blk__master_block(master, arena, &block->stripe->parts[i]);
    return out;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_layout(void *self, struct ch_call *call,
                                                                const void *message, void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(GetLayoutRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    const struct blk__file *file =
        request->file ? blk__state_file(&master->state, request->file)
                      : blk__state_path(&master->state, ch_bytes_of(request->path));
    if (!file)
        return base_status_make(BASE_NOT_FOUND, "no file \"%.*s\"",
                                BASE_FMT(ch_bytes_of(request->path)));
    BLK_PB(GetLayoutReply) *out = BLK_NEW(arena, GetLayoutReply, get_layout_reply);
    out->file = file->id;
    out->epoch = file->epoch;
    out->sealed = file->sealed;
    out->blocks = BASE_NEW_ARRAY(arena, BLK_PB(Block) *, file->block_count);
    uint64_t start = 0;
    for (size_t i = 0; i < file->block_count; i++) {
        BLK_PB(Block) *block = blk__master_block(master, arena, file->blocks[i]);
        if (i <= file->sealed_count)
            block->start = start;
        start += block->length;
        out->blocks[out->n_blocks++] = block;
    }
    *reply = out;
    return BASE_STATUS_OK;
}

/* ---- names ---- */

/* Of a coded block: as many as its parts are worth. */
static uint32_t live_replicas(const struct blk__master *master, const struct blk__block *block)
{
    uint32_t live = 0, parts = 0;
    for (uint32_t i = 0; i < block->replica_count; i++)
        live += blk__reports_health(&master->reports, block->replicas[i].server,
                                    ch_now(master->env)) == BLK_LIVE;
    if (!block->stripe || block->stripe->whole != block)
        return live;
    for (uint32_t i = 0; i < block->stripe->count; i++)
        parts += live_replicas(master, &block->stripe->parts[i]) > 0;
    return (uint32_t)MAX(live, blk__parts_worth(block->stripe, parts));
}

static BLK_PB(FileStat) * stat_of(struct blk__master *master, struct base_arena *arena,
                                  const struct blk__file *file, struct base_bytes path)
{
    BLK_PB(FileStat) *stat = BLK_NEW(arena, FileStat, file_stat);
    stat->path = ch_data_of(base_bytes_dup(arena, path));
    stat->file = file->id;
    stat->length = file->length;
    stat->epoch = file->epoch;
    stat->fence = file->fence;
    stat->sealed = file->sealed;
    stat->blocks = (uint32_t)file->block_count;
    stat->replicas_wanted = file->block_count ? BLK_REPLICAS_MAX : file->replicas;
    stat->replicas_least = file->block_count ? BLK_REPLICAS_MAX : 0;
    stat->created_us = file->created_us;
    stat->links = (uint32_t)file->name_count;
    for (size_t i = 0; i < file->block_count; i++) {
        uint32_t live = live_replicas(master, file->blocks[i]);
        stat->replicas_wanted =
            (uint32_t)MIN(stat->replicas_wanted, blk__replicas_wanted(file->blocks[i]));
        if (live < stat->replicas_least)
            stat->replicas_least = live;
    }
    return stat;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_stat(void *self, struct ch_call *call,
                                                              const void *message, void **reply)
{
    struct blk__master *master = self;
    struct base_bytes path = ch_bytes_of(((const BLK_PB(StatRequest) *)message)->path);
    BASE_TRY(blk__path_check(path));
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    const struct blk__file *file = blk__state_path(&master->state, path);
    if (!file)
        return base_status_make(BASE_NOT_FOUND, "no file \"%.*s\"", BASE_FMT(path));
    BLK_PB(StatReply) *out = BLK_NEW(ch_call_arena(call), StatReply, stat_reply);
    out->stat = stat_of(master, ch_call_arena(call), file, path);
    *reply = out;
    return BASE_STATUS_OK;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_list(void *self, struct ch_call *call,
                                                              const void *message, void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(ListRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    struct base_bytes prefix = ch_bytes_of(request->prefix), after = ch_bytes_of(request->after);
    if (prefix.len > BLK_PATH_MAX || after.len > BLK_PATH_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "prefix or after is longer than %d bytes",
                                BLK_PATH_MAX);
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    size_t limit = request->limit && request->limit < BLK_LIST_MAX ? request->limit : BLK_LIST_MAX;
    BLK_PB(ListReply) *out = BLK_NEW(arena, ListReply, list_reply);
    out->stats = BASE_NEW_ARRAY(arena, BLK_PB(FileStat) *, limit);
    bool from_after = base_bytes_cmp(after, prefix) >= 0 && after.len > 0;
    struct blk__name *name =
        blk__state_name_from(&master->state, from_after ? after : prefix, !from_after);
    for (; name && out->n_stats < limit; name = blk__state_name_next(name)) {
        struct base_bytes path = base_bytes(name->path, name->len);
        if (!base_bytes_starts_with(path, prefix))
            break;
        out->stats[out->n_stats++] = stat_of(master, arena, name->file, path);
    }
    *reply = out;
    return BASE_STATUS_OK;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_link(void *self, struct ch_call *call,
                                                              const void *message, void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(LinkRequest) *request = message;
    BLK_PB(LinkFile) link = STRATA__BLOCKSTORE__V1__LINK_FILE__INIT;
    BASE_TRY(blk__path_check(ch_bytes_of(request->existing)));
    BASE_TRY(blk__path_check(ch_bytes_of(request->name)));
    link.existing = request->existing;
    link.name = request->name;
    *reply = BLK_NEW(ch_call_arena(call), LinkReply, link_reply);
    return blk__master_propose(master, BLK_COMMAND(LINK, link, &link),
                               blk__master_deadline(master, call), NULL);
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve_delete(void *self, struct ch_call *call,
                                                                const void *message, void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(DeleteRequest) *request = message;
    BLK_PB(DeleteFile) delete = STRATA__BLOCKSTORE__V1__DELETE_FILE__INIT;
    BASE_TRY(blk__path_check(ch_bytes_of(request->path)));
    delete.path = request->path;
    *reply = BLK_NEW(ch_call_arena(call), DeleteReply, delete_reply);
    return blk__master_propose(master, BLK_COMMAND(DELETE, delete_, &delete),
                               blk__master_deadline(master, call), NULL);
}

/* ---- opening and closing ---- */

static void register_handlers(struct blk__master *master, struct ch_server *server)
{
    ch_server_add_service(server, &strata__blockstore__v1__block_master__service);
    ch_server_handle(server, BLK_MASTER(OPEN_APPEND), blk__serve_open_append, master);
    ch_server_handle(server, BLK_MASTER(EXTEND), blk__serve_extend, master);
    ch_server_handle(server, BLK_MASTER(GET_LAYOUT), serve_layout, master);
    ch_server_handle(server, BLK_MASTER(SEAL), blk__serve_seal, master);
    ch_server_handle(server, BLK_MASTER(STAT), serve_stat, master);
    ch_server_handle(server, BLK_MASTER(LIST), serve_list, master);
    ch_server_handle(server, BLK_MASTER(LINK), serve_link, master);
    ch_server_handle(server, BLK_MASTER(DELETE), serve_delete, master);
    ch_server_handle(server, BLK_MASTER(REPORT_BAD), blk__serve_report_bad, master);
    ch_server_handle(server, BLK_MASTER(HEARTBEAT), blk__serve_heartbeat, master);
    ch_server_handle(server, BLK_MASTER(GET_SPACE), blk__serve_space, master);
    ch_server_handle(server, BLK_MASTER(GET_STATUS), blk__serve_status, master);
}

/* A follower shows 0, so that the sum over all members is right. */
static void repair_gauges(struct ch_env *env, void *self)
{
    const struct blk__master *master = self;
    struct blk__totals totals = blk__upkeep_totals(&master->upkeep);
    bool leads = master->term > 0;
    ch_gauge(env, "strata_blockmaster_blocks", "", "blocks of all files")->value =
        leads ? (int64_t)master->state.blocks.count : 0;
    ch_gauge(env, "strata_blockmaster_bytes_at_risk", "", "under-replicated bytes of sealed blocks")
        ->value = (int64_t)totals.bytes_at_risk;
    ch_gauge(env, "strata_blockmaster_repair_backlog", "", "missing replicas")->value =
        (int64_t)(totals.replicas_wanted - totals.replicas_held);
    ch_gauge(env, "strata_blockmaster_repairs", "", "replicas being copied")->value =
        (int64_t)master->upkeep.running[BLK_JOB_COPY];
    ch_gauge(env, "strata_blockmaster_repairs_limit", "",
             "Most replicas that may be copied at once")
        ->value =
        (int64_t)MIN(master->options.copies_max, BLK_COPIES_IN * master->upkeep.sites.count);
}

static void master_free(struct blk__master *master)
{
    ch_gauges_forget(master->env, master);
    blk__upkeep_end(&master->upkeep);
    blk__reports_free(&master->reports);
    blk__state_free(&master->state);
    free(master);
}

struct base_status blk__master_open(struct ch_env *env, const struct blk__master_options *options,
                                    struct ch_server *server, struct blk__master **out)
{
    struct blk__master *master = base_calloc(1, sizeof *master);
    master->env = env;
    master->options = *options;
    master->server = server;
    blk__state_init(&master->state);
    master->commands =
        ch_counter(env, "strata_blockmaster_commands_total", "", "changes proposed to the log");
    master->copies =
        ch_counter(env, "strata_blockmaster_copies_total", "", "replicas made by repair");
    master->moves =
        ch_counter(env, "strata_blockmaster_moves_total", "", "replicas made by balancing");
    master->surveys =
        ch_counter(env, "strata_blockmaster_surveys_total", "", "checks of a block's replicas");
    ch_gauges_on_read(env, repair_gauges, master);
    master->leads = ch_gauge(env, "strata_blockmaster_leads", "",
                             "1 if this blockmaster is the leader, else 0");
    master->reports.dead_after = options->dead_after;
    struct con_log_options log_options = { .dir = options->dir,
                                           .snapshot_bytes_min = options->snapshot_bytes_min,
                                           .node = options->node,
                                           .group = "blockmaster",
                                           .self = options->self,
                                           .peers = options->peers,
                                           .peer_count = options->peer_count,
                                           .found = options->found,
                                           .election = ELECTION_MS * CH_MS,
                                           .heartbeat = HEARTBEAT_MS * CH_MS,
                                           .awake = true };
    struct con_machine machine = { machine_apply,
                                   machine_snapshot,
                                   machine_restore,
                                   blk__master_lead,
                                   master,
                                   .level = machine_level,
                                   .snapshot_more = machine_snapshot_more };
    struct base_status status = con_log_open(env, &log_options, &machine, &master->log);
    if (base_failed(status)) {
        master_free(master);
        return status;
    }
    master->peers = ch_client_cache_new(env, &(struct ch_client_options){ .no_retry = true });
    ch_gate_init(&master->gate, env, "blockmaster");
    if (options->naming) {
        char prefix[256];
        snprintf(prefix, sizeof prefix, "/%s/machines", options->cell);
        master->machines = ch_name_watch(options->naming, prefix);
    }
    register_handlers(master, server);
    status = ch_gate_spawn(&master->gate, "repair", blk__repair_main, master);
    if (!base_failed(status))
        status = ch_gate_spawn(&master->gate, "tick", blk__tick_main, master);
    if (!base_failed(status))
        status = ch_gate_spawn(&master->gate, "log", blk__log_main, master);
    if (!base_failed(status))
        status = ch_gate_spawn(&master->gate, "salvage", blk__salvage_main, master);
    if (!base_failed(status) && options->found && options->founder_dir)
        status = ch_gate_spawn(&master->gate, "founded", blk__founded_main, master);
    if (base_failed(status)) {
        blk__master_close(master);
        return status;
    }
    *out = master;
    return BASE_STATUS_OK;
}

struct base_status blk__master_serve(struct blk__master *master)
{
    return ch_gate_spawn(&master->gate, "joined", blk__joined_main, master);
}

void blk__master_retire(struct blk__master *master)
{
    /* This may fail: the master is alone, or all members stop at once. */
    if (master->options.node && master->term)
        base_status_drop(con_log_transfer(master->log, 0, ch_in(master->env, RETIRE_MS * CH_MS)));
}

void blk__master_close(struct blk__master *master)
{
    ch_gate_stop(&master->gate);
    ch_client_cache_free(master->peers);
    con_log_close(master->log);
    ch_name_watch_free(master->machines); /* after the log, because a new leader reads it */
    master_free(master);
}
