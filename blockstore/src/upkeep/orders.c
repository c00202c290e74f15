/* orders.c: takes in a heartbeat, and answers with orders. A block stays due on a server until the
 * server's reports show the order done, because a busy server ignores orders.
 *
 * Invariant: a server is told to remove a replica only when the state does not list the server for
 * the block, or lists a later generation, and no job is copying the block to this server. After a
 * recovery of the log, replicas that no file has any more are kept for a time (state_kept.c). */
#include "upkeep_int.h"

enum { ORDERS_MAX = 1000 };
enum order { ORDER_NONE, ORDER_LATER, ORDER_SEAL, ORDER_REMOVE, ORDER_END };

/* A block with fewer servers than must acknowledge a new one is from when the cell had one machine,
 * and would be lost with it. */
bool blk__must_end(const struct blk__block *block, const struct blk__site *site)
{
    return site->mode == BLK_MACHINE_LEAVING || block->replica_count < block->file->quorum;
}

static enum order judge(const struct blk__upkeep *upkeep, const struct blk__site *site, uint64_t id,
                        struct blk__block *block, const struct blk__report *report)
{
    int at = block ? blk__replica_of(block, site->server->id) : -1;
    if (at >= 0 && !block->sealed && blk__must_end(block, site))
        return ORDER_END;
    if (!report || id >= upkeep->state->next_block) /* such an id is of another history */
        return ORDER_NONE;
    if (!block && blk__state_keeps(upkeep->state, id))
        return ORDER_LATER;
    if (report->missing_at)
        return site->heard->beats < report->missing_at ? ORDER_LATER : ORDER_NONE;
    if (at < 0 || block->replicas[at].generation > report->generation) {
        const struct blk__job *job =
            blk__ids_get(&upkeep->jobs, block ? blk__whole(block)->id : id);
        return job && job->server == site->server->id ? ORDER_LATER : ORDER_REMOVE;
    }
    return block->sealed && !report->sealed && !report->bad && report->short_of != block->length
               ? ORDER_SEAL
               : ORDER_NONE;
}

static void give_order(struct blk__upkeep *upkeep, struct blk__site *site, uint64_t id,
                       struct base_arena *arena, BLK_PB(HeartbeatReply) * out)
{
    struct blk__block *block = blk__state_block(upkeep->state, id);
    const struct blk__report *report = blk__ids_get(&site->heard->reports, id);
    enum order order = judge(upkeep, site, id, block, report);
    if (order == ORDER_REMOVE) {
        BLK_PB(ReplicaRemove) *remove = BLK_NEW(arena, ReplicaRemove, replica_remove);
        remove->block = id;
        remove->generation = report->generation;
        out->remove[out->n_remove++] = remove;
    } else if (order == ORDER_SEAL) {
        BLK_PB(ReplicaSeal) *seal = BLK_NEW(arena, ReplicaSeal, replica_seal);
        seal->block = id;
        seal->length = block->length;
        out->seal[out->n_seal++] = seal;
    } else if (order == ORDER_END) {
        out->end[out->n_end++] = id;
    } else if (order == ORDER_NONE) {
        blk__ids_take(&site->heard->due, id);
        if (report && report->missing_at)
            blk__upkeep_survey(upkeep, block);
    }
}

/* Each answer goes on where the last one ended, so that every order gets its turn. */
static void give_orders(struct blk__upkeep *upkeep, struct blk__site *site,
                        struct base_arena *arena, BLK_PB(HeartbeatReply) * out)
{
    const struct blk__ids *due = &site->heard->due;
    size_t count = MIN(due->count, ORDERS_MAX);
    out->remove = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaRemove) *, count);
    out->seal = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaSeal) *, count);
    out->end = BASE_NEW_ARRAY(arena, uint64_t, count);
    while (count > 0 && due->count > 0) {
        if (blk__ids_from(due, &site->next_order)) {
            give_order(upkeep, site, site->next_order++, arena, out);
            count--;
        } else {
            site->next_order = 0;
        }
    }
}

static void take_reports(struct blk__upkeep *upkeep, struct blk__heard *heard,
                         const BLK_PB(HeartbeatRequest) * request, struct base_arena *arena)
{
    for (size_t i = 0; i < request->n_gone; i++) {
        struct blk__block *block = blk__state_block(upkeep->state, request->gone[i]);
        blk__heard_gone(heard, request->gone[i], block);
        blk__upkeep_survey(upkeep, block);
    }
    /* In short loops of their own, the CPU waits for many cache misses at once. */
    struct blk__block **blocks = BASE_NEW_ARRAY(arena, struct blk__block *, request->n_replicas);
    for (size_t i = 0; i < request->n_replicas; i++)
        blocks[i] = blk__state_block(upkeep->state, request->replicas[i]->block);
    for (size_t i = 0; i < request->n_replicas; i++)
        __builtin_prefetch(blocks[i] ? blocks[i]->replicas : NULL);
    for (size_t i = 0; i < request->n_replicas; i++) {
        blk__heard_replica(heard, request->replicas[i], blocks[i]);
        if (heard->full) /* else all its blocks are surveyed at the end of its full report */
            blk__upkeep_survey(upkeep, blocks[i]);
    }
}

void blk__upkeep_heartbeat(struct blk__upkeep *upkeep, const BLK_PB(HeartbeatRequest) * request,
                           enum blk__machine_mode mode, ch_time now, struct base_arena *arena,
                           BLK_PB(HeartbeatReply) * out)
{
    struct blk__heard *heard = blk__reports_begin(upkeep->reports, now, request);
    take_reports(upkeep, heard, request, arena);
    blk__heard_end(heard, request);
    struct blk__site *site =
        blk__upkeep_server(upkeep, blk__state_server(upkeep->state, request->server), mode, now);
    out->want_full = heard->want_full;
    out->slow_down = request->full && !blk__reports_admit(upkeep->reports, now, request);
    if (!upkeep->state->salvage.running)
        give_orders(upkeep, site, arena, out);
}
