/* chassis/background.h: long work that takes what clients leave, such as an import (ADR 0043).
 *
 * A server's *client load* is the percentage of recent milliseconds in which it has answered a call
 * for a project, other than a background one, scaled by --background-yield. Replies to background
 * calls carry the highest load of the servers that took part. While it is not 0, the work takes
 * short steps and rests between them:
 *
 *     ch_background_begin();
 *     while (more) {
 *         ch_time began = ch_now(env);
 *         more = copy(ch_background_rows(PAGE_ROWS));
 *         ch_background_rest(began, 1);
 *     }
 *
 * Steps have a minimum and rests a maximum, so the work ends under any load. In other fibers,
 * ch_background_rows and ch_background_rest change nothing. */
#ifndef CHASSIS_BACKGROUND_H
#define CHASSIS_BACKGROUND_H

#include <stddef.h>

#include "chassis/env.h"
#include "chassis/wait.h"

/* Gives the running fiber a context (context.h) that marks its work and its calls. */
void ch_background_begin(void);
/* How many of `most` rows the next step should take. A handler gets its caller's answer. */
size_t ch_background_rows(size_t most);
/* Ends a step. `workers`: the fibers that take such steps side by side, or 0 for work that has
 * its own pauses. */
void ch_background_rest(ch_time began, size_t workers) CH_WAITS;
/* The client load of this process alone, for work that has a pace of its own. */
uint32_t ch_background_load(struct ch_env *env);

#endif
