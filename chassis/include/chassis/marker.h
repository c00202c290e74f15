/* chassis/marker.h: an empty file by which one process tells all others of its host of an event.
 * Unlike a message, it holds for all of them at the same moment, and for those that start later.
 * A marker is not synced, and needs no free block on its disk. */
#ifndef CHASSIS_MARKER_H
#define CHASSIS_MARKER_H

#include "chassis/env.h"

/* OK when it is set already. ch_file_remove clears it. */
struct base_status ch_marker_set(struct ch_env *env, const char *path) CH_WAITS BASE_MUST_CHECK;
/* In a real env this is one system call on the loop, so that each request can afford it. */
bool ch_marker_is_set(struct ch_env *env, const char *path) CH_WAITS;

#endif
