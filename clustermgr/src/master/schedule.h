/* schedule.h: decides which task runs where: a pure function from a view of the cell to a plan,
 * with a reason for each decision.
 *
 * The caller (scheduler.c) makes the view from the replicated state and proposes the plan as one
 * command. That command applies a decision only if its task has not changed since. The parts of the
 * view refer to each other by index. Nothing here waits, allocates outside the arena, or reads a
 * clock. */
#ifndef CLU_SCHEDULE_H
#define CLU_SCHEDULE_H

#include "base/arena.h"

enum { CLU_NONE = -1 };

struct clu_resources {
    uint64_t cpu_millis, memory_bytes, disk_bytes;
};
struct clu_constraint {
    const char *attribute, *value; /* "machine", "zone", "rack" */
    bool negated, soft;
};

enum clu_mode { /* as MachineMode in cell.proto */
                CLU_OPEN,
                CLU_CORDONED,
                CLU_DRAINING,
                CLU_MAINTENANCE
};
struct clu_view_machine {
    const char *name, *zone, *rack;
    struct clu_resources capacity;
    bool up;
    enum clu_mode mode;
    struct clu_resources reserved; /* by the jobs that are not in the view */
    uint32_t further;              /* tasks of a shares_port job that it runs beside the first */
    bool degraded;
    uint32_t extra;  /* tasks of an overflowing job that it runs beyond `further` */
    double load;     /* measured, from 0 to 1; 0 where it is not to count */
    bool has_master; /* it runs a clustermaster, or is about to */
};
struct clu_view_job {
    const char *name;
    int band;                       /* smaller: more urgent */
    struct clu_resources resources; /* of each task */
    const struct clu_constraint *constraints;
    size_t constraint_count;
    bool distinct_machines, pinned;
    uint64_t generation;
    /* An exception to distinct_machines (clustermgr/per_machine.h). Once the job is on `spread`
     * machines, its tasks prefer large ones. */
    bool shares_port;
    uint32_t spread;
    bool overflows;      /* it shares its port, and has more tasks than idle machines run */
    bool beside_masters; /* its tasks prefer the machines that have a clustermaster */
};
struct clu_view_task {
    int32_t job; /* index of its job */
    uint32_t index;
    int32_t machine;      /* where it is; CLU_NONE: nowhere */
    int32_t pin;          /* pinned: where its data is; CLU_NONE: nowhere yet */
    const char *pin_name; /* its name, even if the cell does not know the machine (any more) */
    uint64_t generation;  /* of the specification it runs */
    bool available;       /* runs and is healthy */
    const char *reason;   /* of the last decision; a CLU_WAIT is decided only when it changes */
    bool for_later;       /* waits without harm (cell.proto), so the others do not wait for it */
    bool surplus;         /* its machine has become too small for so many tasks of the job */
    bool evicted;         /* it is to leave its machine, which is degraded */
};
struct clu_view {
    const struct clu_view_machine *machines;
    size_t machine_count;
    const struct clu_view_job *jobs;
    size_t job_count;
    const struct clu_view_task *tasks; /* those of a job together, by index */
    size_t task_count;
    size_t moves_max;     /* tasks that may leave dead or drained machines in this pass */
    size_t decisions_max; /* after so many the pass places no more; 0: no limit */
};

enum clu_decision_kind {
    CLU_WAIT,    /* stays as it is; the reason is new */
    CLU_PLACE,   /* goes to `machine`, maybe from another one */
    CLU_ADVANCE, /* restarts where it is, with its job's new specification */
};
struct clu_decision {
    enum clu_decision_kind kind;
    size_t task;
    int32_t machine;
    const char *reason;
};
struct clu_plan {
    struct clu_decision *decisions;
    size_t count;
    /* moves_max was reached: a later pass moves the rest */
    bool moves_held;
};
/* The plan and its texts live in `arena`. */
void clu_schedule(const struct clu_view *view, struct base_arena *arena, struct clu_plan *plan);

bool clu_constraint_met(const struct clu_constraint *constraint,
                        const struct clu_view_machine *machine);

/* Why a task must not leave its machine yet: no other has room for it. NULL: it may. It may also
 * when its job wants a machine for each task and every open machine has one. */
const char *clu_schedule_stays(const struct clu_view *view, size_t task, struct base_arena *arena);

/* The machine that a placed task would get if it were new, provided that a move there makes its
 * job's tasks more even. Otherwise CLU_NONE. */
int32_t clu_schedule_apart(const struct clu_view *view, size_t task, struct base_arena *arena);

/* For each machine, whether a further task of this task's job could be placed there. */
const bool *clu_schedule_room(const struct clu_view *view, size_t task, struct base_arena *arena);

/* For `strata why`: one line for each machine, with what keeps the task off it, or what it would
 * cost there. */
void clu_schedule_explain(const struct clu_view *view, size_t task, struct base_arena *arena,
                          const char ***lines, size_t *count);

#endif
