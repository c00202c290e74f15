/* saturation.h: how many tasks a job needs because threads are saturated. Pure functions.
 *
 * The sum of a job's CPU (autoscale.h) misses one saturated task among idle ones, and tasks that
 * use little CPU because their machines have no more. Such a job gets twice as many tasks as share
 * its work, as far as machines have room. So it stops growing when new tasks get no work. */
#ifndef CLU_SATURATION_H
#define CLU_SATURATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The thousandths of the time in which a task's main thread ran, and waited for a core. */
struct clu_thread {
    uint32_t busy, starved;
};
/* The thousandths of a machine's cores that its tasks use, and the most that one is starved. */
struct clu_machine_load {
    uint32_t used, starved;
};

/* Starvation counts only in a cluster of several hosts, because only there can work escape it. */
bool clu_thread_saturated(struct clu_thread thread, bool several_hosts);
/* The tasks that a job with these threads and this minimum could use. 0: none is saturated. */
uint32_t clu_saturation_need(const struct clu_thread *threads, size_t count, uint32_t min,
                             bool several_hosts);
/* Whether a task on `machine` would relieve a saturated thread, whose own machine has `home`. */
bool clu_machine_relieves(struct clu_machine_load machine, struct clu_thread thread,
                          struct clu_machine_load home, bool same_host);

/* Tasks that have ended a saturation look unneeded. So the job keeps them for as long as its
 * threads are at least half as busy as they were then, and for one to two slots of time more. */
struct clu_hold {
    uint32_t tasks; /* 0: there is no hold */
    uint64_t busy;  /* of all threads together, when the job grew */
    uint64_t slot;  /* the last one that had such a load */
};
struct clu_hold clu_hold_renew(struct clu_hold hold, uint64_t busy, uint64_t slot);

#endif
