/* chassis/scaling.h: what the layers share in order to use a cluster's capacity by themselves. All
 * of it only steers work. No guarantee depends on it. */
#ifndef CHASSIS_SCALING_H
#define CHASSIS_SCALING_H

#include <stdbool.h>

#include "chassis/event.h"
#include "chassis/wait.h"

/* The shares of the time, from 0 to 1, in which the event loop's thread ran, and in which it waited
 * for a core or for its CPU quota. The thread is saturated when their sum is near 1. */
struct ch_thread_load {
    float busy, starved;
    float writing;  /* the part of `busy` that went to writes */
    float scanning; /* the part of `busy` that went to calls of ch_thread_load_scans */
};
/* The load in the last second, or since the previous call if that is longer ago. It is cheap enough
 * for every request. */
struct ch_thread_load ch_thread_load(struct ch_env *env);
static const float CH_STARVED = 0.3f; /* from here on, the thread's machine counts as full */
/* Whether the thread is saturated, or its machine is. Larger batches then help it most. */
static inline bool ch_thread_is_crowded(struct ch_env *env)
{
    struct ch_thread_load load = ch_thread_load(env);
    return load.starved >= CH_STARVED || load.busy + load.starved >= 0.9f;
}
/* The load since the previous call with this mark, which is all zeros before the first. */
struct ch_load_mark {
    ch_time at;
    uint64_t busy_ns, starved_ns, fibers_ns, writing_ns, scanning_ns;
};
struct ch_thread_load ch_thread_load_since(struct ch_env *env, struct ch_load_mark *mark);
/* Counts the rest of the running call as writing. ch_work_for_writers implies it. */
void ch_thread_load_writes(void);
/* Counts the rest of the running fiber as scanning. */
void ch_thread_load_scans(void);
/* Sets the load of a simulated env, which is 0 otherwise. */
void ch_thread_load_simulate(struct ch_env *env, struct ch_thread_load load);
/* Whether two addresses, "host:port", are on one host. Work that moves between their processes does
 * not help one that waits for a core. */
bool ch_share_cores(const char *a, const char *b);

/* The clustermaster keeps this name; %s is the cell. It holds CH_SCALING_ACTIVE while tasks and
 * shards may be added or moved without a command. Otherwise it is missing, or holds the reason. */
#define CH_SCALING_STATE_NAME "/%s/scaling/state"
#define CH_SCALING_OFF "off" /* any other reason is a pause */
#define CH_SCALING_ACTIVE "active"
/* The operator's switch, "on" or "off". Scaling is off without it. */
#define CH_SCALING_SWITCH_NAME "/%s/settings/scaling"
/* A job's own master asks for at least N tasks by writing "N reason"; the second %s is the job. The
 * reason completes "The job gets N tasks for". The job's maximum and the machines still limit N. */
#define CH_SCALING_WANTS_NAME "/%s/scaling/wants/%s"

/* Logs a decision with its reason, as an event that the console lists among the decisions. */
#define CH_SCALING_EVENT "scaling: "
#define ch_scaling_event(env, ...) ch_event((env), CH_LOG_INFO, CH_SCALING_EVENT __VA_ARGS__)

/* Asks the clustermaster once, for a process that rarely needs to know. False without an answer. */
struct ch_naming;
bool ch_scaling_ask(struct ch_naming *naming, const char *cell, ch_time deadline) CH_WAITS;

#endif
