/* state.h: the clustermaster's state: names, sessions and locks; jobs, tasks, machines and pins. It
 * is a deterministic state machine under the log (consensus/log.h), so it reads no clock and no
 * random source. The leader watches the leases (leases.c) and proposes their end as a command. No
 * function here waits. state.c lists the invariants. */
#ifndef CLU_STATE_H
#define CLU_STATE_H

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

#include "chassis/roster.h"
#include "autoscale.h"
#include "clustermgr/job.h"
#include "consensus/log.h"
#include "pb.h"

enum {
    CLU_PATH_MAX = 256,
    CLU_VALUE_MAX = 64 << 10,
    CLU_NODES_MAX = 200000,
    CLU_SESSIONS_MAX = 50000,
    CLU_JOBS_MAX = 2000,
    CLU_MACHINES_MAX = 20000,
    CLU_CHANGES_MAX = 8192, /* kept for watches; one further behind gets everything again */
};

struct clu_node {
    RB_ENTRY(clu_node) entry;
    char *path;
    struct base_buf value;
    uint64_t version, session, lock_epoch, lock_session;
    bool unhealthy, task;
};
struct clu_session {
    RB_ENTRY(clu_session) entry;
    uint64_t id;
    uint32_t lease_ms;
    char *owner;
    /* on the leader's clock, not part of the state (leases.c); 0: not granted yet */
    int64_t lease_until;
    bool ending; /* also the leader's: its end is being proposed, no keep-alive revives it */
};
struct clu_machine {
    RB_ENTRY(clu_machine) entry;
    char *name, *address, *zone, *rack, *agent;
    char *disks; /* as in Machine of cell.proto */
    struct {
        uint64_t cpu_millis, memory_bytes, disk_bytes;
    } capacity;
    bool up;
    CLU_PB(MachineMode) mode;
    int64_t until_us;   /* the end of its maintenance, by the wall clock; else 0 */
    uint64_t changed;   /* version at which its assignments last changed; not kept on disk */
    int32_t view_index; /* scratch of clu__view_make */
    int64_t heard_at;   /* on the leader's clock (leases.c); 0: not since it began to lead */
};
struct clu_task {
    struct clu_job *job;
    uint32_t index;
    struct clu_machine *machine; /* NULL: none */
    uint64_t incarnation, generation;
    CLU_PB(TaskState) state;
    char *endpoint, *admin, *last_exit, *reason;
    bool healthy;
    uint32_t restarts;
    int64_t pid, since_us;
    uint64_t cpu_millis_used, memory_bytes_used; /* last reported; not part of the state */
};
struct clu_job {
    RB_ENTRY(clu_job) entry;
    char *name;
    struct base_arena arena; /* of spec */
    CLU_PB(JobSpec) * spec;
    uint64_t generation;
    struct clu_task **tasks; /* spec->tasks of them */
    struct clu_history history;
    /* the leader's, not part of the state (autoscaler.c) */
    uint64_t loads[CLU_LOOKS];
    int64_t look_at;
};
struct clu_pin { /* where a pinned task's data is, also after its job was killed */
    TAILQ_ENTRY(clu_pin) entry;
    char *job, *machine, *disk;
    uint32_t index;
    uint64_t data; /* numbers what it keeps; 0: pinned by an earlier version */
};
struct clu_change {
    uint64_t version;
    char *path;
};

RB_HEAD(clu_nodes, clu_node);
RB_HEAD(clu_sessions, clu_session);
RB_HEAD(clu_machines, clu_machine);
RB_HEAD(clu_jobs, clu_job);
RB_PROTOTYPE(clu_nodes, clu_node, entry, clu__node_cmp)
RB_PROTOTYPE(clu_sessions, clu_session, entry, clu__session_cmp)
RB_PROTOTYPE(clu_machines, clu_machine, entry, clu__machine_cmp)
RB_PROTOTYPE(clu_jobs, clu_job, entry, clu__job_cmp)

struct clu_state {
    char *cell, *cell_id; /* "" before CellCreate */
    /* grows with every change: versions, epochs, session ids, incarnations are drawn from it */
    uint64_t version;
    struct clu_nodes nodes;
    struct clu_sessions sessions;
    struct clu_machines machines;
    struct clu_jobs jobs;
    TAILQ_HEAD(, clu_pin) pins;
    size_t node_count, session_count, machine_count, job_count;
    struct clu_change changes[CLU_CHANGES_MAX]; /* ring of name changes, not kept on disk */
    size_t change_head, change_count;
    uint64_t changes_since; /* the ring holds every change of a version greater than this */
    uint64_t cell_changed;  /* version of the last change to jobs, tasks or machines */
    /* Callbacks of the owner; they must not wait and may be NULL. changed: after each command and
     * each restore. led: when this member begins to lead (term > 0) or stops leading (0). */
    void (*changed)(void *self);
    void (*led)(void *self, uint64_t term);
    void *owner;
};

struct clu_state *clu__state_new(void);
void clu__state_free(struct clu_state *state);
/* The state machine that the log drives. */
struct con_machine clu__state_machine(struct clu_state *state);

/* ---- looking ---- */
struct clu_node *clu__node_find(const struct clu_state *state, const char *path);
/* The first node at or after `path` / the one after `node`, in order of paths. */
struct clu_node *clu__node_from(const struct clu_state *state, const char *path);
struct clu_node *clu__node_next(struct clu_node *node);
/* Each node whose path begins with a text. The body must not wait and then go on. */
#define CLU_NODES_FOREACH(node, state, begin)                  \
    for (struct clu_node *node = clu__node_from(state, begin); \
         node && strncmp(node->path, begin, strlen(begin)) == 0; node = clu__node_next(node))
bool clu__path_below(const char *path,
                     const char *prefix); /* at or below; "" and "/" have everything below */
struct clu_session *clu__session_find(const struct clu_state *state, uint64_t id);
struct clu_job *clu__job_find(const struct clu_state *state, const char *name);
struct clu_task *clu__task_find(const struct clu_state *state, const char *job, uint32_t index);
struct clu_machine *clu__machine_find(const struct clu_state *state, const char *name);
struct clu_pin *clu__pin_find(const struct clu_state *state, const char *job, uint32_t index);
/* Whether a task waits, without harm, for a machine that the cell does not have: its job wants one
 * for each task, and every open machine has one. Or autoscaling added it, and it has no place. */
bool clu__task_for_later(const struct clu_state *state, const struct clu_task *task);
/* The pin that ties the task to a machine, or NULL. */
const struct clu_pin *clu__task_pin(const struct clu_state *state, const struct clu_task *task);
/* state_every.c: whether the task is only a gap in the indexes of a job on every machine. The
 * scheduler and people never see such a task. */
bool clu__task_vacant(const struct clu_state *state, const struct clu_task *task);

/* ---- for state_*.c ---- */
struct clu__result { /* of a command; text in the command's arena */
    enum base_code code;
    const char *text;
    uint64_t number;
    struct base_arena *arena;
};
void clu__fail(struct clu__result *result, enum base_code code, const char *fmt, ...)
    BASE_PRINTF(3, 4);
uint64_t clu__change(struct clu_state *state);                     /* the next version */
void clu__path_changed(struct clu_state *state, const char *path); /* at the present version */
struct clu_node *clu__node_make(struct clu_state *state, const char *path);
void clu__node_remove(struct clu_state *state, struct clu_node *node);
struct clu_session *clu__session_make(struct clu_state *state, uint64_t id, uint32_t lease_ms,
                                      struct base_bytes owner);
void clu__session_end(
    struct clu_state *state,
    struct clu_session *session); /* frees its locks, deletes its ephemeral nodes */
bool clu__session_of_run(const struct clu_session *session,
                         struct base_bytes run); /* its owner is "…#run" */
struct clu_machine *clu__machine_make(struct clu_state *state, struct base_bytes name);
void clu__machine_set(struct clu_machine *machine, const CLU_PB(Machine) * from);
struct clu_job *clu__job_make(struct clu_state *state, const CLU_PB(JobSpec) * spec,
                              uint64_t generation);
void clu__job_spec_set(struct clu_job *job, const CLU_PB(JobSpec) * spec);
void clu__job_remove(struct clu_state *state, struct clu_job *job);
void clu__machine_remove(struct clu_state *state, struct clu_machine *machine);
struct clu_pin *clu__pin_set(struct clu_state *state, const char *job, uint32_t index,
                             const char *machine, uint64_t data);
void clu__pin_drop(struct clu_state *state, struct clu_pin *pin);
struct clu_task *clu__task_new(struct clu_job *job, uint32_t index);
void clu__task_free(struct clu_task *task);

/* state_names.c, state_cell.c, state_machines.c: apply the command and return true, if it is one of
 * theirs. */
bool clu__apply_names(struct clu_state *state, const CLU_PB(Command) * command,
                      struct clu__result *result);
bool clu__apply_cell(struct clu_state *state, const CLU_PB(Command) * command,
                     struct clu__result *result);
bool clu__apply_machines(struct clu_state *state, const CLU_PB(Command) * command,
                         struct clu__result *result);
/* state_machines.c: makes the names tell the mode of a machine that is not open. */
void clu__machine_publish(struct clu_state *state, const struct clu_machine *machine);
/* Where the names have a line of this cell's roster (roster.h). */
const char *clu__holder_path(const struct clu_state *state, enum ch_identity_kind kind,
                             const char *name, struct base_arena *arena);
/* Whether the roster has the machine at this address, or the cell keeps none. */
bool clu__machine_belongs(const struct clu_state *state, const CLU_PB(Machine) * machine,
                          struct base_arena *arena);
/* state_cell.c: the task is on no machine from now on. */
void clu__task_take_off(struct clu_state *state, struct clu_task *task, int64_t wall_us);
/* Adds or removes tasks at the job's end. */
void clu__job_resize(struct clu_state *state, struct clu_job *job, uint32_t count, int64_t wall_us);
/* state_every.c: gives the jobs on every machine the tasks that the machines now call for. */
void clu__every_follow(struct clu_state *state, int64_t wall_us);
/* Marks the tasks of a machine that is not heard of. */
void clu__machine_silent(struct clu_state *state, const struct clu_machine *machine,
                         int64_t wall_us);
/* state_snapshot.c */
void clu__state_save(void *self, struct base_buf *out);
struct base_status clu__state_restore(void *self, struct base_bytes snapshot) BASE_MUST_CHECK;
void clu__state_clear(struct clu_state *state);

#endif
