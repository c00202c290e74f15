/* chosen.h: the job that chooses its own tasks (chassis/chosen.h). All but the fiber is part of the
 * state machine. The level is read from the names, so all members agree on it at each command. */
#ifndef CLU_CHOSEN_H
#define CLU_CHOSEN_H

#include "chassis/env.h"
#include "state.h"

/* A character for each index of the job. Empty: its specification gives its tasks. */
struct base_bytes clu__chosen(const struct clu_state *state, const CLU_PB(JobSpec) * spec);
/* Whether the task is a gap in the choice. One that a recovery has given a pin is not. */
bool clu__chosen_omits(const struct clu_state *state, const struct clu_task *task);
/* Makes the job follow, if the name that was just set is its choice. */
void clu__chosen_follow(struct clu_state *state, struct base_bytes path, int64_t wall_us);
/* Keeps the offer up to date while this member leads. The argument is the master. */
ch_fiber_fn clu__offer_fiber;

#endif
