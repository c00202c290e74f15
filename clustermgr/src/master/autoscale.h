/* autoscale.h: decides how many tasks a job needs: a pure function of its load and its history.
 *
 * The load is the CPU that the job's tasks use together. The history has the highest load of each
 * slot of time (a quarter of an hour) for a little more than a period (a day). The job gets tasks
 * for the greatest of three loads:
 * - the present one;
 * - the highest of this slot and the last, so that a pause costs no tasks;
 * - the highest of this slot and the next a period ago, so that tasks are there before the rush. */
#ifndef CLU_AUTOSCALE_H
#define CLU_AUTOSCALE_H

#include "pb.h"

enum { CLU_LOOKS = 3, CLU_PEAKS = CLU_SLOTS + 1 };

struct clu_history {
    struct {
        uint64_t slot, cpu_millis;
    } peaks[CLU_PEAKS];
};
void clu_history_note(struct clu_history *history, uint64_t slot, uint64_t cpu_millis);

struct clu_scale_view {
    const CLU_PB(Autoscale) * limits;
    const struct clu_history *history;
    int64_t wall_us;
    uint64_t loads[CLU_LOOKS]; /* at the last looks. The least counts, so a spike does not */
    uint32_t tasks;
    uint32_t room;            /* the machines can take no more tasks than this */
    bool settled;             /* every task that has a machine is healthy */
    uint32_t least;           /* large machines call for so many tasks, whatever the load is */
    const char *least_reason; /* when something else calls for them; else NULL */
};
struct clu_scale {
    uint32_t tasks;
    uint64_t slot, peak; /* for clu_history_note; peak 0: no news, so an idle job writes nothing */
    const char *reason;  /* in the arena */
};
/* A job grows at once. It shrinks by one task at a time, while it is settled. */
struct clu_scale clu_autoscale(const struct clu_scale_view *view, struct base_arena *arena);

#endif
