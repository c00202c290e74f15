/* master_servers.c: takes the heartbeats of blockservers, answers with orders, and tells the status
 * of the whole store.
 *
 * Invariant: orders (upkeep/orders.c) follow from the state after a barrier that began after the
 * server's report came. A heartbeat that leads to no order needs no barrier while the master holds
 * its group's lease. */
#include <inttypes.h>

#include "master_int.h"

enum blk__machine_mode blk__master_mode(const struct blk__master *master,
                                        const struct blk__server *server)
{
    size_t count = 0;
    const struct ch_name_entry *entries =
        master->machines ? ch_name_watch_entries(master->machines, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(strrchr(entries[i].path, '/') + 1, server->machine) != 0)
            continue;
        if (base_bytes_eq_str(entries[i].value, "draining"))
            return BLK_MACHINE_LEAVING;
        return base_bytes_eq_str(entries[i].value, "maintenance") ? BLK_MACHINE_AWAY
                                                                  : BLK_MACHINE_CLOSED;
    }
    return BLK_MACHINE_OPEN;
}

/* ---- heartbeats ---- */

static bool known(const struct blk__master *master, const BLK_PB(HeartbeatRequest) * request)
{
    const struct blk__server *s = blk__state_server(&master->state, request->server);
    return s && base_bytes_eq_str(ch_bytes_of(request->address), s->address) &&
           base_bytes_eq_str(ch_bytes_of(request->machine), s->machine) &&
           base_bytes_eq_str(ch_bytes_of(request->rack), s->rack) &&
           base_bytes_eq_str(ch_bytes_of(request->zone), s->zone);
}

static CH_WAITS BASE_MUST_CHECK struct base_status introduce(
    struct blk__master *master, const BLK_PB(HeartbeatRequest) * request, ch_time deadline)
{
    BLK_PB(SetServer) set = STRATA__BLOCKSTORE__V1__SET_SERVER__INIT;
    set.server = request->server;
    set.address = request->address;
    set.machine = request->machine;
    set.zone = request->zone;
    set.rack = request->rack;
    ch_info(master->env, "blockserver %016" PRIx64 " is at %.*s (machine %.*s, zone %.*s)",
            request->server, BASE_FMT(ch_bytes_of(request->address)),
            BASE_FMT(ch_bytes_of(request->machine)), BASE_FMT(ch_bytes_of(request->zone)));
    BASE_TRY(
        blk__master_propose(master, BLK_COMMAND(SET_SERVER, set_server, &set), deadline, NULL));
    /* A new cluster of one machine takes no block until it has set its number of replicas. */
    return master->options.one_machine && master->state.next_block <= 1
               ? blk__master_copies_follow(master)
               : BASE_STATUS_OK;
}

/* Whether the heartbeat says only that the server lives, and no order waits for it. */
static bool only_lives(const struct blk__master *master, const BLK_PB(HeartbeatRequest) * request)
{
    const struct blk__heard *heard = blk__reports_find(&master->reports, request->server);
    return heard && heard->full && heard->due.count == 0 && !request->full &&
           request->n_replicas == 0;
}

struct base_status blk__serve_heartbeat(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(HeartbeatRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = blk__master_deadline(master, call);
    if (request->server == 0 || request->address.len == 0 || request->address.len > 256 ||
        request->machine.len > 256 || request->rack.len > 256 || request->zone.len > 256)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "a heartbeat without a server id or with a bad address");
    if (blk__ids_get(&master->state.salvage.lost, request->server))
        return base_status_make(
            BASE_PERMISSION_DENIED,
            "the cluster was recovered without this blockserver; wipe its disk");
    struct base_status status = BASE_STATUS_OK;
    if (!known(master, request))
        status = introduce(master, request, deadline);
    if (!base_failed(status) &&
        !(master->term > 0 && con_log_has_lease(master->log) && only_lives(master, request)))
        status = blk__master_barrier(master, deadline);
    if (base_failed(status))
        return status;
    BLK_PB(HeartbeatReply) *out = BLK_NEW(arena, HeartbeatReply, heartbeat_reply);
    const struct blk__server *server = blk__state_server(&master->state, request->server);
    blk__upkeep_heartbeat(&master->upkeep, request, blk__master_mode(master, server),
                          ch_now(master->env), arena, out);
    out->next_block = master->state.next_block;
    out->open_from = master->open_from;
    blk__master_changed(master);
    if (request->full || request->disk_failed)
        blk__master_tick_soon(master);
    *reply = out;
    return BASE_STATUS_OK;
}

struct base_status blk__serve_report_bad(void *self, struct ch_call *call, const void *message,
                                         void **reply)
{
    struct blk__master *master = self;
    const BLK_PB(ReportBadRequest) *request = message;
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    ch_info(master->env, "block %" PRIu64 " on server %016" PRIx64 ": a reader found: %.*s",
            request->block, request->server, BASE_FMT(ch_bytes_of(request->reason)));
    /* The server has noticed the damage in the same read and reports it itself. A reader's hint
     * alone removes nothing. */
    *reply = BLK_NEW(ch_call_arena(call), ReportBadReply, report_bad_reply);
    return BASE_STATUS_OK;
}

/* ---- status ---- */

static BLK_PB(ServerStatus) *
    server_status(struct blk__master *master, struct base_arena *arena, const struct blk__server *s)
{
    BLK_PB(ServerStatus) *out = BLK_NEW(arena, ServerStatus, server_status);
    const struct blk__heard *heard = blk__reports_find(&master->reports, s->id);
    ch_time now = ch_now(master->env);
    out->server = s->id;
    out->address = ch_data_str(base_arena_strdup(arena, s->address));
    out->machine = ch_data_str(base_arena_strdup(arena, s->machine));
    out->zone = ch_data_str(base_arena_strdup(arena, s->zone));
    enum blk__health health = blk__reports_health(&master->reports, s->id, now);
    out->live = health == BLK_LIVE;
    out->silent =
        health == BLK_UNHEARD || (out->live && blk__reports_silent(&master->reports, s->id, now));
    out->heard_ms_ago = -1;
    /* Placement must know of the drain before anybody hears that no block is left. */
    out->leaving = blk__upkeep_server(&master->upkeep, s, blk__master_mode(master, s), now)->mode ==
                   BLK_MACHINE_LEAVING;
    out->replicas = s->block_count;
    out->blocks_left = out->leaving ? s->block_count : 0;
    if (heard) {
        out->disk_failed = heard->disk_failed;
        out->bytes_total = heard->bytes_total;
        out->bytes_free = heard->bytes_free;
        out->heard_ms_ago = (now - heard->at) / CH_MS;
    }
    return out;
}

struct base_status blk__serve_status(void *self, struct ch_call *call, const void *message,
                                     void **reply)
{
    struct blk__master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    BLK_PB(GetStatusReply) *out = BLK_NEW(arena, GetStatusReply, get_status_reply);
    out->servers = BASE_NEW_ARRAY(arena, BLK_PB(ServerStatus) *, HASH_COUNT(master->state.servers));
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        out->servers[out->n_servers++] = server_status(master, arena, s);
    blk__master_changed(master);
    struct blk__totals totals = blk__upkeep_totals(&master->upkeep);
    out->files = master->state.files.count;
    out->trash_files = master->state.unnamed_files;
    out->blocks = master->state.blocks.count;
    out->blocks_unsealed = master->state.growing.count;
    out->bytes = totals.bytes;
    out->counting = master->upkeep.unsurveyed.count > 0;
    out->blocks_coded = master->state.stripes;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        out->bytes_stored += s->bytes;
    const struct blk__block *block;
    for (uint64_t id = 0; (block = blk__ids_from(&master->state.growing, &id)); id++) {
        out->blocks_growing_short += block->replica_count < block->file->replicas;
        out->blocks_growing_alone += block->replica_count == 1;
    }
    out->blocks_by_replicas =
        base_arena_memdup(arena, totals.by_replicas, sizeof totals.by_replicas);
    out->n_blocks_by_replicas = BLK_REPLICAS_MAX + 1;
    size_t least = 0;
    while (least < BLK_REPLICAS_MAX && totals.by_replicas[least] == 0)
        least++;
    out->failures_survived = least > 0 && least < BLK_REPLICAS_MAX ? (uint32_t)least - 1 : 0;
    out->replicas_wanted = totals.replicas_wanted;
    out->replicas_held = totals.replicas_held;
    out->bytes_at_risk = totals.bytes_at_risk;
    out->at_risk_ms =
        totals.bytes_at_risk ? (ch_now(master->env) - master->at_risk_since) / CH_MS : 0;
    out->copies_running =
        master->upkeep.running[BLK_JOB_COPY] + master->upkeep.running[BLK_JOB_MOVE];
    out->copies_done = master->copies->value + master->moves->value;
    *reply = out;
    return BASE_STATUS_OK;
}
