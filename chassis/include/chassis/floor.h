/* chassis/floor.h: keeps programs out of a cluster whose feature level is below the floor
 * (chassis/version.h). They would write formats that the cluster's other programs cannot read.
 *
 * A daemon learns the level before it first writes, and notes it in its data directory. So a later
 * start does not depend on the clustermasters. */
#ifndef CHASSIS_FLOOR_H
#define CHASSIS_FLOOR_H

#include "chassis/env.h"

/* FAILED_PRECONDITION, with the way out, if a cluster of that level is below the floor. */
struct base_status ch_floor_check(uint32_t level) BASE_MUST_CHECK;

/* The level that a data directory's cluster has at least. 0: the directory has no note that can be
 * read, or `dir` is empty. */
uint32_t ch_level_note_read(struct ch_env *env, const char *dir) CH_WAITS;
/* The note is durable when this returns. */
struct base_status ch_level_note_write(struct ch_env *env, const char *dir,
                                       uint32_t level) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_level_note_remove(struct ch_env *env,
                                        const char *dir) CH_WAITS BASE_MUST_CHECK;

#endif
