/* claim.c: see claim.h. */
#include "claim.h"

#include "chassis/context.h"
#include "chassis/trace.h"

struct base_status tab_claim_take(struct tab_claim *claim, uint64_t bytes)
{
    struct tab_large_blocks *all = claim->all;
    if (!all || bytes <= TAB_LARGE_BLOCK)
        return BASE_STATUS_OK;
    if (!claim->has_turn && all->bytes + bytes > all->bytes_max) {
        claim->refused = claim->impatient;
        if (claim->refused)
            return base_status_make(BASE_ABORTED, "the memory for large cells is full");
        BASE_TRY(tab_claim_turn(claim));
    }
    all->bytes += bytes;
    return BASE_STATUS_OK;
}

void tab_claim_give(struct tab_claim *claim, uint64_t bytes)
{
    if (claim->all && bytes > TAB_LARGE_BLOCK)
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
