/* turns.c: a batch needs one of its server's turns, which bound the memory of all views.
 *
 * A tablet that is not served must not hold up other tables' views. So the first in the queue
 * preempts small batches that have waited long for an answer. */
#include "maintainer.h"

#include "chassis/sim.h"

enum { STALL_MS = 500, SMALL_BYTES = 2 * TAB_BATCH_BYTES };

static void preempt_stalled(struct tab_server *server)
{
    for (struct tab_maintainer *m = server->maintainers; m; m = m->next) {
        struct tab_view_state *state = &m->state;
        if (state->turn == TAB_TURN_HELD && state->waits_since &&
            ch_now(server->env) - state->waits_since > STALL_MS * CH_MS &&
            state->arena.bytes + state->long_row.bytes < SMALL_BYTES) {
            state->turn = TAB_TURN_PREEMPTED;
            ch_sem_release(&server->view_turns, 1);
        }
    }
}

struct base_status tab_turn_take(struct tab_view_state *state)
{
    struct tab_server *server = state->server;
    const char *what = "waiting for other views";
    enum ch_outcome outcome;
    BASE_TRY(ch_outcome_status(ch_sem_acquire(&server->view_queue, 1, CH_NEVER), what));
    while ((outcome = ch_sem_acquire(&server->view_turns, 1,
                                     ch_in(server->env, STALL_MS / 5 * CH_MS))) == CH_TIMEOUT)
        preempt_stalled(server);
    ch_sem_release(&server->view_queue, 1);
    BASE_TRY(ch_outcome_status(outcome, what));
    state->turn = TAB_TURN_HELD;
    state->waits_since = 0;
    return BASE_STATUS_OK;
}

/* A long row can take hundreds of batches, so one turn is always left for other work. */
bool tab_turn_may_keep(const struct tab_view_state *state)
{
    size_t keeping = 0;
    for (const struct tab_maintainer *m = state->server->maintainers; m; m = m->next)
        keeping += m->state.long_row.bytes > 0;
    return keeping + 1 <
           ch_sim_threshold(state->server->env, "view turns for long rows", 1, TAB_VIEW_TURNS);
}

void tab_turn_end(struct tab_view_state *state)
{
    if (state->turn == TAB_TURN_HELD)
        ch_sem_release(&state->server->view_turns, 1);
    state->turn = TAB_TURN_NONE;
}
