/* claim.c: see claim.h. */
#include "claim.h"

#include <sys/param.h>

#include "chassis/context.h"
#include "chassis/reservation.h"
#include "chassis/trace.h"

void tab_reservation_begin(bool writes)
{
    ch_reservation_begin((struct ch_reservation_terms){
        .grant_bytes = TAB_GRANT_BYTES, .reads = 1, .writes = writes });
}

static CH_WAITS struct base_status reserve(struct tab_claim *claim, size_t bytes)
{
    if (ch_reservation_take(bytes))
        return BASE_STATUS_OK;
    if (claim->impatient) {
        claim->refused = claim->lacks_grant = true;
        return base_status_make(BASE_ABORTED, "the memory for large reads is full");
    }
    BASE_TRY(ch_reservation_wait(CH_NEVER));
    ch_reservation_add(bytes);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status take_large(struct tab_claim *claim, uint64_t bytes)
{
    struct tab_large_blocks *all = claim->all;
    if (!claim->has_turn && all->bytes + bytes > all->bytes_max) {
        claim->refused = claim->impatient;
        if (claim->refused)
            return base_status_make(BASE_ABORTED, "the memory for large cells is full");
        BASE_TRY(tab_claim_turn(claim));
    }
    all->bytes += bytes;
    return BASE_STATUS_OK;
}

struct base_status tab_claim_take(struct tab_claim *claim, uint64_t bytes)
{
    if (!claim->all || bytes <= TAB_SMALL_BLOCK)
        return BASE_STATUS_OK;
    BASE_TRY(reserve(claim, MIN(bytes, TAB_LARGE_BLOCK)));
    if (bytes <= TAB_LARGE_BLOCK)
        return BASE_STATUS_OK;
    struct base_status status = take_large(claim, bytes);
    if (base_failed(status))
        ch_reservation_give(TAB_LARGE_BLOCK);
    return status;
}

void tab_claim_give(struct tab_claim *claim, uint64_t bytes)
{
    if (!claim->all || bytes <= TAB_SMALL_BLOCK)
        return;
    ch_reservation_give(MIN(bytes, TAB_LARGE_BLOCK));
    if (bytes > TAB_LARGE_BLOCK)
        claim->all->bytes -= bytes;
}

struct base_status tab_claim_turn(struct tab_claim *claim)
{
    struct tab_large_blocks *all = claim->all;
    ch_time deadline = ch_context_deadline(ch_in(all->env, TAB_TURN_WAIT_S * CH_S));
    /* The wait counts as a part of the turn. So in a long queue each scan reads only one row,
     * before it can come to wait for a client that takes none. */
    claim->since = ch_now(all->env);
    enum ch_outcome outcome =
        CH_TRACE_WAIT("memory for large cells", ch_sem_acquire(&all->turn, 1, deadline));
    claim->has_turn = outcome == CH_OK;
    return ch_outcome_status(outcome, "waiting for memory that other readers of large cells hold");
}

bool tab_claim_is_wanted(const struct tab_claim *claim)
{
    return claim->has_turn && claim->all->turn.waiters.first;
}

bool tab_claim_is_over(struct tab_claim *claim)
{
    if (!claim->has_turn)
        return false;
    if (!tab_claim_is_wanted(claim))
        claim->since = ch_now(claim->all->env);
    return ch_now(claim->all->env) - claim->since >= TAB_TURN_S * CH_S;
}

void tab_claim_end(struct tab_claim *claim)
{
    if (claim->has_turn)
        ch_sem_release(&claim->all->turn, 1);
    claim->has_turn = false;
}
