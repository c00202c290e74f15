/* symptoms.h (private to chassis): what a process has seen of bad networks and disks since its
 * agent last asked (chassis/degraded.h). A symptom only makes the agent probe. */
#ifndef CHASSIS_SYMPTOMS_H
#define CHASSIS_SYMPTOMS_H

#include "chassis/env.h"

enum { CH__UNREACHED_MAX = 4, CH__UNREACHED_BYTES = 256 };

struct ch__symptoms {
    char unreached[CH__UNREACHED_MAX][CH__UNREACHED_BYTES];
    size_t unreached_count;
    /* The fastest sync, or the age of an unfinished write if that is more. 0: there was neither. */
    ch_time disk;
};

/* A write or sync in progress. It lies on its fiber's stack. */
struct ch__disk_wait {
    struct ch__disk_wait *next, **link;
    ch_time since;
};

void ch__symptom_unreached(struct ch_env *env, const char *address);
void ch__disk_wait_begin(struct ch_env *env, struct ch__disk_wait *wait);
void ch__disk_wait_end(struct ch_env *env, struct ch__disk_wait *wait, bool synced);
/* Moves the symptoms to `out`. */
void ch__symptoms_take(struct ch_env *env, struct ch__symptoms *out);

#endif
