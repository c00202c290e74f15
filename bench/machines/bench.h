/* bench.h: what the processes of bench_machines share. */
#ifndef BENCH_MACHINES_H
#define BENCH_MACHINES_H

#include <stdatomic.h>
#include <sys/types.h>

#include "chassis/leader.h"
#include "chassis/naming.h"
#include "pb.h"

enum {
    MASTERS = 3,
    MACHINES_MAX = 20000,
    RACK = 40,
    AGENTS_A_PROCESS = 1250, /* each has seven fibers */
    STEPS = 8,               /* buckets for each doubling of a latency */
    BUCKETS = 64 * STEPS
};

/* In shared memory. */
extern struct world {
    int count, processes; /* of machines; of agents */
    int sharing;          /* agents on one connection */
    char masters[100];
    struct machine {
        struct ch_naming *naming; /* valid in its agent's process */
        atomic_bool on;           /* the story sets it, and the agent obeys */
        atomic_bool heard;        /* it has reported */
        atomic_bool known;        /* it has got its assignments, and has reported on them */
        atomic_int running;       /* tasks, as the leader has acknowledged */
    } machines[MACHINES_MAX];
    atomic_long latencies[BUCKETS], failures; /* of reports */
} * world;

/* agents.c: runs the agents of one process. The processes take the machines in turn. */
int agents_main(struct ch_env *env, void *machine);

/* masters.c */
void masters_prepare(char *program, char **flags);
void master_start(int member);
void master_kill(int member);
void masters_remove(void);
/* Of strata_clustermaster_NAME. -1: the member does not answer. */
double master_metric(int member, const char *name);
/* The bound of the histogram's bucket that has the longest pass of the scheduler. */
double master_pass_ms(int member);
double master_cpu_s(int member);
/* `field`: VmRSS or VmHWM. */
double master_mib(int member, const char *field);

#endif
