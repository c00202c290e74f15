/* log.c: the batches of a leader's term on their way through the shard's log. The committer gives
 * them to the log, one after the other. They come back in that order, as on every member (shard.c).
 * Then their commits are answered. When the term ends, the outcome of those that are under way is
 * unknown: another leader may find them in the log. */
#include <stdlib.h>

#include "chassis/scaling.h"
#include "chassis/trouble.h"
#include "lanes.h"

void txn__op_finish(struct txn__op *op, uint64_t timestamp, struct base_status status)
{
    op->state = TXN__OP_DONE;
    op->flight = NULL;
    txn__claim_free(op->claim);
    op->claim = NULL;
    op->timestamp = timestamp;
    op->status = status;
    ch_done_set(&op->done);
}

/* Several batches in flight hide syncs and distance. But each costs all members messages and a
 * sync, so a leader that waits for a core has one, unless other zones must answer. */
bool txn__log_has_room(const struct txn__lead *lead)
{
    bool single = lead->shard->zones.count == 1 && ch_thread_load(lead->env).starved >= CH_STARVED;
    return lead->flight_count < (single ? 1 : TXN__FLIGHT_MAX);
}

struct txn__flight *txn__flight_begin(struct txn__lead *lead)
{
    struct txn__flight *flight = base_calloc(1, sizeof(*flight));
    flight->number = ++lead->flights_begun;
    flight->least = flight->least_own = UINT64_MAX;
    TAILQ_INIT(&flight->ops);
    TAILQ_INSERT_TAIL(&lead->flights, flight, link);
    lead->flight_count++;
    return flight;
}

void txn__flight_end(struct txn__lead *lead, struct txn__flight *flight)
{
    BASE_ASSERT(TAILQ_EMPTY(&flight->ops));
    TAILQ_REMOVE(&lead->flights, flight, link);
    lead->flight_count--;
    base_buf_free(&flight->body);
    base_buf_free(&flight->steps);
    free(flight);
}

/* Tries until the log has taken the entry, or the term is over. The log refuses entries while too
 * much waits for a quorum, while its disk is full, and while leadership is offered to another
 * member. */
static CH_WAITS uint64_t submit(struct txn__lead *lead, const struct txn__entry *entry)
{
    struct base_buf bytes = { 0 };
    uint64_t index = 0;
    int64_t pause_ms = TXN__RETRY_MS_MIN;
    txn__entry_encode(entry, &bytes);
    while (!lead->closed) {
        struct base_status status =
            con_log_submit(lead->shard->log, base_buf_bytes(&bytes), &index);
        if (!base_failed(status))
            break;
        if (pause_ms == TXN__RETRY_MS_MAX)
            ch_trouble_because(lead->env, lead->logging, status.reason, "commits wait: %s",
                               base_status_text(&status));
        base_status_free(&status);
        if (con_log_is_full(lead->shard->log))
            txn__commit_refuse(lead);
        txn__backoff(lead->env, &pause_ms);
    }
    ch_trouble_over(lead->env, lead->logging);
    ch_count(lead->shard->metrics->entries, 1);
    ch_count(lead->shard->metrics->log_bytes, bytes.len);
    base_buf_free(&bytes);
    return index;
}

static const struct txn__zones *zones_now(struct txn__shard *shard)
{
    struct txn__zone *own = txn__shard_zone(shard);
    if (own)
        own->written = txn__shard_written(shard);
    return &shard->zones;
}

void txn__log_launch(struct txn__lead *lead, struct txn__flight *flight)
{
    bool steps = flight->steps.len > 0;
    if (steps)
        txn__body_add_steps(&flight->body, base_buf_bytes(&flight->steps));
    base_buf_free(&flight->steps);
    struct base_bytes body = base_buf_bytes(&flight->body);
    uint64_t last = 0;
    flight->limit = txn__oracle_entry_limit(&lead->oracle, txn__lead_now(lead));
    if (flight->limit < lead->limit_wanted)
        flight->limit = lead->limit_wanted;
    flight->launched = ch_now(lead->env);
    lead->touch = lead->untold = false;
    do {
        struct base_bytes piece =
            base_bytes(body.data, body.len < TXN__PIECE_MAX ? body.len : TXN__PIECE_MAX);
        body = base_bytes(body.data + piece.len, body.len - piece.len);
        last = submit(lead, &(struct txn__entry){ .more = body.len > 0,
                                                  .steps = steps,
                                                  .compressed = true,
                                                  .term = lead->term,
                                                  .limit = flight->limit,
                                                  .closed = lead->oracle.last,
                                                  .zones = zones_now(lead->shard),
                                                  .body = piece });
    } while (body.len && !lead->closed);
    base_buf_free(&flight->body);
    flight->last = last;
}

void txn__log_taken(struct txn__lead *lead, uint64_t index)
{
    struct txn__flight *flight = TAILQ_FIRST(&lead->flights);
    struct txn__op *op;
    lead->taken = index;
    ch_cond_signal(&lead->apply_cond);
    if (lead->delegate)
        ch_cond_broadcast(&lead->changed);
    if (lead->closed || !flight || flight->last != index)
        return;
    txn__oracle_decided(&lead->oracle, flight->limit);
    lead->entry_time = ch_now(lead->env) - flight->launched;
    ch_observe(lead->shard->metrics->log_ns, (uint64_t)lead->entry_time);
    ch_count(lead->shard->metrics->commits, flight->txn_count);
    while ((op = TAILQ_FIRST(&flight->ops))) {
        TAILQ_REMOVE(&flight->ops, op, link);
        op->index = index;
        op->launched = flight->launched;
        if (op->repeated)
            BASE_ASSERT(txn__ids_find(lead->shard->ids, op->txn.id, &op->timestamp));
        txn__op_finish(op, op->timestamp, BASE_STATUS_OK);
    }
    if (flight->decides && txn__others_read(lead))
        con_log_spread(lead->shard->log);
    txn__ids_trim(lead->flying, flight->number);
    txn__flight_end(lead, flight);
    ch_cond_broadcast(&lead->commit_cond);
    ch_cond_broadcast(&lead->changed);
}

void txn__log_touch(struct txn__lead *lead)
{
    if (lead->flight_count)
        return;
    lead->touch = true;
    ch_cond_broadcast(&lead->commit_cond);
}

void txn__log_step(struct txn__lead *lead, const txn__step *step)
{
    txn__step_put(step, &lead->steps);
    ch_cond_broadcast(&lead->commit_cond);
}
