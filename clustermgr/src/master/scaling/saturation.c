/* saturation.c: see saturation.h. */
#include "saturation.h"

#include <sys/param.h>

enum {
    SATURATED = 800,
    /* The threads of a full machine also wait for each other's replies, so their sums stay well
     * below SATURATED. */
    STARVED = 250,
    IDLE = 16,       /* a thread that runs less has no work to share, however long it waits */
    WORK_FACTOR = 4, /* a task shares the work unless the busiest has so many times as much */
};

bool clu_thread_saturated(struct clu_thread thread, bool several_hosts)
{
    if (!several_hosts || thread.busy < IDLE)
        return thread.busy >= SATURATED;
    return thread.busy + thread.starved >= SATURATED || thread.starved >= STARVED;
}

uint32_t clu_saturation_need(const struct clu_thread *threads, size_t count, uint32_t min,
                             bool several_hosts)
{
    uint32_t most = 0, working = 0;
    bool saturated = false;

    for (size_t i = 0; i < count; i++) {
        most = MAX(most, threads[i].busy);
        saturated |= clu_thread_saturated(threads[i], several_hosts);
    }
    for (size_t i = 0; i < count; i++)
        working += threads[i].busy * WORK_FACTOR >= most;
    /* One further task is always worth a try, because the idle ones may be on full machines. */
    return saturated ? MAX(2 * working, min + 1) : 0;
}

bool clu_machine_relieves(struct clu_machine_load machine, struct clu_thread thread,
                          struct clu_machine_load home, bool same_host)
{
    if (machine.used >= SATURATED)
        return false;
    if (thread.busy >= SATURATED)
        return machine.starved < STARVED;
    /* Under a quota or a busy hypervisor, every machine is starved and seems to have idle cores.
     * So only a comparison finds those with room. */
    return !same_host &&
           (2 * machine.starved <= thread.starved || 4 * machine.used < 3 * home.used);
}

struct clu_hold clu_hold_renew(struct clu_hold hold, uint64_t busy, uint64_t slot)
{
    if (hold.tasks > 0 && 2 * busy >= hold.busy)
        hold.slot = slot;
    /* A slot far ahead is from a wrong clock, or from a shorter period. */
    return slot <= hold.slot + 1 && hold.slot <= slot + 1 ? hold : (struct clu_hold){ 0 };
}
