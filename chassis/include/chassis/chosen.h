/* chassis/chosen.h: the two names by which the txservers choose which tasks their job has. Only the
 * clustermaster knows the machines, and only the txservers know when a task keeps nothing (ADR
 * 0032). In each name, %s is the cell. */
#ifndef CHASSIS_CHOSEN_H
#define CHASSIS_CHOSEN_H

#define CH_CHOSEN_JOB "txserver"
enum { CH_CHOSEN_LEVEL = 6, CH_CHOSEN_MIN = 3, CH_CHOSEN_MAX = 256 };

/* The txservers write this name. It begins with CH_TASK_CHOSEN or CH_TASK_NONE for each index, as
 * in "+-++", and the rest is their own. The same command adds the new tasks to the job, and stops
 * the others and gives up their data. A choice of fewer than CH_CHOSEN_MIN tasks has no effect.
 * A recovery may add tasks to the choice, or write one without a rest. */
#define CH_CHOSEN_NAME "/%s/scaling/txserver/chosen"

/* The clustermaster writes this name, as in "812 1 4 r-dr":
 * - the version of the choice that it describes, or 0;
 * - 1 if a further task would find a machine, else 0;
 * - while a task is saturated, the hosts that the tasks use, and one more if an unused one would
 *   relieve it; otherwise 0;
 * - a state for each index. */
#define CH_OFFER_NAME "/%s/scaling/txserver/offer"

enum ch_task_state {
    CH_TASK_NONE = '-',
    CH_TASK_CHOSEN = '+',   /* in an offer: it has a machine, but is not healthy */
    CH_TASK_READY = 'r',    /* it is healthy, and may stay */
    CH_TASK_UNPLACED = 'u', /* it has neither a machine nor data */
    CH_TASK_DRAINING = 'd', /* its machine is being drained */
    CH_TASK_GONE = 'g',     /* the same, but it is not healthy, so no step waits for its answer */
    CH_TASK_SILENT = 's',   /* its machine is unreachable, and neither drained nor in maintenance */
};

#endif
