/* master_salvage.c: after its log was recovered (blockstore/recover.h), the leader ends every file
 * with the bytes that the surviving servers have.
 *
 * All writers have ended, so no replica is fenced, and the servers' reports decide. The log may be
 * behind the servers or ahead of them. So any server's replica counts, listed or not, and a sealed
 * block may turn out shorter. No order is given and no repair begins meanwhile. A new leader begins
 * again, and finds nothing to do for the files that are done. */
#include <inttypes.h>
#include <sys/param.h>

#include "blockstore/blockstore.h"
#include "chassis/event.h"
#include "chassis/trouble.h"
#include "master_int.h"

enum { AGAIN_MS = 100, CALL_S = 10, TROUBLE_S = 10, DISK_WAIT_S = 60 };
static const char TROUBLE[] = "recovery of files";

/* ---- the servers ---- */

/* NULL: the server does not live, or has not reported all its replicas. */
static struct blk__heard *reporter(const struct blk__master *master, uint64_t server)
{
    struct blk__heard *heard = blk__reports_find(&master->reports, server);
    bool live = blk__reports_health(&master->reports, server, ch_now(master->env)) == BLK_LIVE;
    return live && heard->full ? heard : NULL;
}

/* The log also knows the servers of disks that have failed, and those never report. A server whose
 * address was in a gap of the log may be on a lost machine. */
static bool is_gone(const struct blk__master *master, const struct blk__server *server)
{
    ch_time now = ch_now(master->env);
    if (blk__reports_health(&master->reports, server->id, now) != BLK_DEAD)
        return false;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if ((!*server->address || strcmp(s->machine, server->machine) == 0) &&
            reporter(master, s->id) && now - master->reports.since >= DISK_WAIT_S * CH_S)
            return true;
    return server->block_count == 0;
}

static BASE_MUST_CHECK struct base_status check_reports(const struct blk__master *master)
{
    if (master->term == 0)
        return con_log_not_leader(master->log);
    if (!master->reports.servers) /* a damaged log may know none */
        return base_status_make(BASE_UNAVAILABLE, "no blockserver has reported");
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (!reporter(master, s->id) && !is_gone(master, s))
            return base_status_make(BASE_UNAVAILABLE,
                                    "the blockserver of machine %s has not reported; start it, or "
                                    "recover again with that machine as lost",
                                    s->machine);
    return BASE_STATUS_OK;
}

/* Whether the servers have sealed blocks that the log does not know. The lost members may then have
 * gone on for long, and have had replicas removed that the log still lists. An unsealed block shows
 * no more than an entry in flight. */
static bool log_lags(const struct blk__master *master)
{
    const struct blk__report *report;
    for (const struct blk__heard *heard = master->reports.servers; heard; heard = heard->hh.next)
        for (uint64_t id = 0; (report = blk__ids_from(&heard->reports, &id)); id++)
            if (report->sealed && !blk__state_block(&master->state, id) &&
                blk__state_keeps(&master->state, id))
                return true;
    return false;
}

/* ---- one block ---- */

struct piece { /* what is left of a block */
    uint64_t block, start, length;
    uint64_t server, generation; /* server 0: the block is whole as it is listed */
    bool ask;                    /* only the server knows the start, and whether it has doubts */
    bool fixed;                  /* the replica is sealed, so it cannot be cut */
    bool short_end;              /* bytes after it are lost, or may be */
};

/* A sealed replica with a corrupt chunk still has all its other bytes. */
static bool is_full_length(const struct blk__block *block, const struct blk__report *report)
{
    return report && block->sealed && report->sealed && !report->missing_at &&
           report->length == block->length;
}

static bool is_whole(const struct blk__master *master, struct blk__block *block)
{
    size_t parts = 0;
    for (size_t i = 0; block->sealed && i < block->replica_count; i++) {
        struct blk__heard *heard = reporter(master, block->replicas[i].server);
        if (heard && blk__heard_standing(heard, block, &block->replicas[i]) == BLK_GOOD)
            return true;
    }
    if (!block->stripe || block->stripe->whole != block)
        return false;
    for (size_t i = 0; i < block->stripe->count; i++)
        parts += is_whole(master, &block->stripe->parts[i]);
    return parts >= block->stripe->data;
}

/* The longest replica, or a sealed one: the lost members have fixed its length. A damaged replica
 * counts if no file has the block, because its good chunks may be of use. */
static struct piece piece_of(const struct blk__master *master, struct blk__block *block, bool lags)
{
    struct piece best = { .block = block->id, .start = block->start };
    if (is_whole(master, block)) {
        best.length = block->length;
        best.fixed = true;
        return best;
    }
    for (const struct blk__server *s = master->state.servers; s && !best.fixed; s = s->hh.next) {
        const struct blk__heard *heard = reporter(master, s->id);
        const struct blk__report *report = heard ? blk__ids_get(&heard->reports, block->id) : NULL;
        if (!report || (report->bad && block->file) || report->missing_at ||
            (report->sealed ? block->sealed && report->length > block->length
                            : report->length <= best.length))
            continue;
        best.length = block->sealed ? MIN(report->length, block->length) : report->length;
        best.server = s->id;
        best.generation = report->generation;
        best.fixed = report->sealed;
    }
    for (size_t i = 0; i < block->replica_count && !best.server; i++) {
        const struct blk__heard *heard = reporter(master, block->replicas[i].server);
        if (heard && is_full_length(block, blk__ids_get(&heard->reports, block->id)))
            return (struct piece){ block->id, block->start, block->length, .fixed = true };
    }
    /* An empty block that lists a survivor is a spare, or has just begun: a writer that gives up a
     * server goes on in a block without it. */
    bool may_be_removed = lags && block->file &&
                          block->file->sealed_count < block->file->block_count &&
                          block == block->file->blocks[block->file->sealed_count];
    for (size_t i = 0; i < block->replica_count && !best.server && !may_be_removed; i++) {
        const struct blk__heard *heard = reporter(master, block->replicas[i].server);
        const struct blk__report *report = heard ? blk__ids_get(&heard->reports, block->id) : NULL;
        best.server = heard && !(report && report->bad) ? heard->server : 0;
    }
    best.ask = !block->sealed && best.server;
    best.short_end = !best.server || best.length < block->length;
    return best;
}

static CH_WAITS BASE_MUST_CHECK struct base_status ask(struct blk__master *master,
                                                       struct piece *piece,
                                                       struct base_arena *arena)
{
    BLK_PB(GetReplicasRequest) request = STRATA__BLOCKSTORE__V1__GET_REPLICAS_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(master->env, CALL_S * CH_S) };
    const char *address = blk__state_server(&master->state, piece->server)->address;
    BLK_PB(GetReplicasReply) * reply;
    request.blocks = &piece->block;
    request.n_blocks = 1;
    BASE_TRY(ch_client_call(ch_client_cache_get(master->peers, base_bytes_str(address)),
                            BLK_SERVER(GET_REPLICAS), &request, &options, arena, (void **)&reply));
    if (reply->n_replicas != 1 || reply->replicas[0]->server != piece->server ||
        reply->replicas[0]->length < piece->length)
        return base_status_make(BASE_UNAVAILABLE, "block %" PRIu64 " is not as it was reported",
                                piece->block);
    piece->start = reply->replicas[0]->start;
    piece->short_end = reply->replicas[0]->doubtful;
    return BASE_STATUS_OK;
}

/* ---- one file ---- */

/* Unsealed blocks may overlap, with the same bytes (W1). The later one gives them, if it reaches
 * further and the earlier ones can be cut. A piece that gives nothing gets length 0. */
static void remove_overlaps(struct piece *pieces, size_t count)
{
    uint64_t end = 0, fixed_end = 0;
    for (size_t i = 0; i < count; i++) {
        struct piece *p = &pieces[i];
        if (p->length == 0)
            continue;
        if (p->start + p->length <= end || p->start < fixed_end) {
            p->short_end |= p->start + p->length > end;
            p->length = 0;
            continue;
        }
        for (size_t k = 0; p->start < end && k < i; k++)
            if (pieces[k].start + pieces[k].length > p->start)
                pieces[k].length = p->start - MIN(p->start, pieces[k].start);
        end = p->start + p->length;
        fixed_end = p->fixed ? end : fixed_end;
    }
}

static BLK_PB(SalvagedBlock) * describe(const struct piece *piece, struct base_arena *arena)
{
    BLK_PB(SalvagedBlock) *out = BLK_NEW(arena, SalvagedBlock, salvaged_block);
    out->block = piece->block;
    out->start = piece->start;
    out->length = piece->length;
    if (piece->server) {
        out->replica = BLK_NEW(arena, ReplicaState, replica_state);
        out->replica->server = piece->server;
        out->replica->generation = piece->generation;
    }
    return out;
}

/* `file` is valid until the first wait. */
static CH_WAITS BASE_MUST_CHECK struct base_status salvage_file(struct blk__master *master,
                                                                const struct blk__file *file,
                                                                bool lags, struct base_arena *arena)
{
    BLK_PB(SalvageFile) *change = BLK_NEW(arena, SalvageFile, salvage_file);
    size_t count = file->block_count, whole = 0;
    while (whole < count && is_whole(master, file->blocks[whole]))
        whole++;
    if (whole == count)
        return BASE_STATUS_OK;
    BASE_TRY(check_reports(master));
    struct piece *pieces = BASE_NEW_ARRAY(arena, struct piece, count);
    change->file = file->id;
    for (size_t i = 0; i < count; i++) {
        pieces[i] = piece_of(master, file->blocks[i], lags);
        if (pieces[i].short_end && file->name_count > 0 &&
            !blk__path_is_kept(base_bytes_str(TAILQ_FIRST(&file->names)->path)))
            ch_warn(master->env, "%s: %" PRIu64 " bytes are left of the %s block %" PRIu64,
                    TAILQ_FIRST(&file->names)->path, pieces[i].length,
                    file->blocks[i]->sealed ? "sealed" : "unsealed", pieces[i].block);
    }
    for (size_t i = 0; i < count; i++)
        if (pieces[i].ask)
            BASE_TRY(ask(master, &pieces[i], arena));
    remove_overlaps(pieces, count);
    change->blocks = BASE_NEW_ARRAY(arena, BLK_PB(SalvagedBlock) *, count);
    for (size_t i = 0; i < count; i++) {
        if (pieces[i].length > 0)
            change->blocks[change->n_blocks++] = describe(&pieces[i], arena);
        change->end_lost = pieces[i].short_end || (change->end_lost && pieces[i].length == 0);
    }
    return blk__master_propose(master, BLK_COMMAND(SALVAGE_FILE, salvage_file, change),
                               ch_in(master->env, CALL_S * CH_S), NULL);
}

/* ---- blocks that no file has ---- */

/* The least such id after `after` that a server has reported; UINT64_MAX: there is none. */
static uint64_t next_unplaced(const struct blk__master *master, uint64_t after)
{
    uint64_t least = UINT64_MAX;
    for (const struct blk__heard *heard = master->reports.servers; heard; heard = heard->hh.next)
        for (uint64_t id = after + 1; blk__ids_from(&heard->reports, &id) && id < least; id++)
            if (!blk__state_block(&master->state, id))
                least = id;
    return least;
}

static CH_WAITS BASE_MUST_CHECK struct base_status adopt_block(struct blk__master *master,
                                                               uint64_t id,
                                                               struct base_arena *arena)
{
    BASE_TRY(check_reports(master));
    struct piece piece = piece_of(master, &(struct blk__block){ .id = id }, false);
    if (piece.length == 0)
        return BASE_STATUS_OK;
    BASE_TRY(ask(master, &piece, arena));
    return blk__master_propose(master,
                               BLK_COMMAND(ADOPT_BLOCK, adopt_block, describe(&piece, arena)),
                               ch_in(master->env, CALL_S * CH_S), NULL);
}

static CH_WAITS BASE_MUST_CHECK struct base_status adopt_blocks(struct blk__master *master)
{
    for (uint64_t id = 0; (id = next_unplaced(master, id)) < master->state.next_block;) {
        struct base_arena arena = { 0 };
        struct base_status status = adopt_block(master, id, &arena);
        base_arena_free(&arena);
        BASE_TRY(status);
    }
    return check_reports(master);
}

/* ---- all files ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status salvage(struct blk__master *master)
{
    BLK_PB(EndSalvage) done = STRATA__BLOCKSTORE__V1__END_SALVAGE__INIT;
    const struct blk__file *file;
    BASE_TRY(check_reports(master));
    bool lags = log_lags(master);
    /* Files from `end` on are made of what this round has salvaged. */
    for (uint64_t id = 0, end = master->state.next_file;
         (file = blk__ids_from(&master->state.files, &id)) && id < end; id++) {
        struct base_arena arena = { 0 };
        struct base_status status = salvage_file(master, file, lags, &arena);
        base_arena_free(&arena);
        BASE_TRY(status);
        ch_yield_if_long();
    }
    if (blk__state_path(&master->state, BASE_BYTES_LIT(BLK_KEPT_PATH)))
        BASE_TRY(adopt_blocks(master));
    BASE_TRY(blk__master_propose(master, BLK_COMMAND(END_SALVAGE, end_salvage, &done),
                                 ch_in(master->env, CALL_S * CH_S), NULL));
    ch_event(master->env, CH_LOG_WARN,
             "the blockstore is recovered: every file ends with the bytes that have survived");
    return BASE_STATUS_OK;
}

void blk__salvage_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    while (!ch_cancelled()) {
        if (master->term == 0 || !master->state.salvage.running) {
            ch_trouble_over(master->env, TROUBLE);
            if (ch_cond_wait(&master->tick_soon, CH_NEVER) != CH_OK)
                return;
            continue;
        }
        struct base_status status = salvage(master);
        if (base_failed(status) && ch_now(master->env) - master->reports.since > TROUBLE_S * CH_S)
            ch_trouble_because(master->env, TROUBLE, status.reason, "%s",
                               base_status_text(&status));
        base_status_free(&status);
        (void)!ch_sleep_until(master->env, ch_in(master->env, AGAIN_MS * CH_MS));
    }
}

struct base_status blk__master_wait_salvaged(struct blk__master *master, ch_time deadline)
{
    while (master->term > 0 && master->state.salvage.running)
        if (ch_in(master->env, 2 * AGAIN_MS * CH_MS) >= deadline ||
            ch_sleep_until(master->env, ch_in(master->env, AGAIN_MS * CH_MS)) != CH_TIMEOUT)
            return base_status_make(BASE_UNAVAILABLE, "the blockstore is being recovered");
    return master->state.salvage.running ? con_log_not_leader(master->log) : BASE_STATUS_OK;
}
