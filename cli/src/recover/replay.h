/* replay.h: the step of `strata recover cluster` in which the shards write the commits of their
 * logs to the data table again (txlayer/recovery.h). */
#ifndef CLI_RECOVER_REPLAY_H
#define CLI_RECOVER_REPLAY_H

#include "common/cli.h"

/* Says what the replay will do, as a part of the plan. */
void cli_replay_plan_print(void);
/* Waits until all shards have replayed. Each must have a leader. With `prints`, it says what they
 * have written and left out. */
struct base_status cli_replay_wait(struct cli *cli, bool prints,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
