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
#include "blame.h"
#include "clustermgr/job.h"
#include "clustermgr/per_machine.h"
#include "consensus/log.h"
#include "pb.h"
#include "scaling/saturation.h"
#include "schedule.h"

enum {
    CLU_PATH_MAX = 256,
    CLU_VALUE_MAX = 64 << 10,
    CLU_NODES_MAX = 200000,
    CLU_SESSIONS_MAX = 50000,
    CLU_JOBS_MAX = 2000,
    CLU_MACHINES_MAX = 20000,
    CLU_EVERY_TASKS_MAX = 100000, /* of a job on every machine, from feature level 2 */
    CLU_START_ORDER_MAX = 16,
    CLU_CHANGES_MAX = 8192, /* kept for watches; one further behind gets everything again */
};

enum clu_topic { CLU_TOPIC_PATH, CLU_TOPIC_ASSIGNMENTS, CLU_TOPIC_ROSTER };

struct clu_node {
    RB_ENTRY(clu_node) entry;
    char *path;
    struct base_buf value;
    uint64_t version, session, lock_epoch, lock_session;
    LIST_ENTRY(clu_node) owned, locked; /* in its sessions */
    uint32_t saved;                     /* see struct clu_saving */
    bool unhealthy, task;
};
struct clu_session {
    RB_ENTRY(clu_session) entry, of_run;
    LIST_HEAD(, clu_node) nodes, locks;
    uint64_t id;
    uint32_t lease_ms;
    char *owner;
    const char *run; /* the owner is "…#run"; else "" */
    /* on the leader's clock, not part of the state (leases.c); 0: not granted yet */
    int64_t lease_until;
    bool ending; /* also the leader's: its end is being proposed, no keep-alive revives it */
};
/* The last reading of a clock. Only the leader knows it (clocks.c). */
struct clu_clock {
    int64_t heard_at;           /* 0: never */
    int64_t own_us, carried_us; /* offsets, as in cluster_time.h */
};
/* A machine's probes, and what the leader has made of them (degraded.h). Times are on its clock. */
struct clu_probed {
    bool exempt;              /* it is not judged, because it does not probe */
    int64_t at, steady_since; /* of reports with probes */
    int64_t returned_at;      /* when it last came up after being down */
    uint64_t sync_us;
    int64_t outlier_since; /* its disk has been much slower than the others'; 0: it is not */
    struct base_arena arena;
    CLU_PB(Probes) * failing; /* in the arena; NULL: nothing fails */
    char *evidence;           /* an address that it is to go on probing, or NULL */
    enum clu_fault blamed;
    char *cause; /* why it is blamed now, or NULL */
    int64_t hold, held_until;
};
/* The job that is kept on the clustermasters' machines, because a recovery needs both logs. */
#define CLU_BLOCKMASTER_JOB "blockmaster"

struct clu_machine {
    RB_ENTRY(clu_machine) entry;
    char *name, *address, *zone, *rack, *agent;
    char *disks; /* as in Machine of cell.proto */
    struct clu_resources capacity, used;
    RB_HEAD(clu_tasks, clu_task) tasks; /* by job and index */
    uint32_t task_count;
    bool up;
    CLU_PB(MachineMode) mode;
    int64_t until_us;   /* the end of its maintenance, by the wall clock; else 0 */
    int32_t view_index; /* scratch of clu__view_make */
    int64_t heard_at;   /* on the leader's clock (leases.c); 0: not since it began to lead */
    bool has_master;    /* or gets the next one, as of clu__masters_mark; not part of the state */
    struct clu_clock clock;
    struct clu_probed probed;
    enum clu_fault degraded;      /* a copy of what the names say */
    struct clu_machine_load load; /* last reported; not part of the state */
};
struct clu_task {
    RB_ENTRY(clu_task) entry; /* in its machine */
    struct clu_job *job;
    uint32_t index, saved;
    struct clu_machine *machine; /* NULL: none */
    uint64_t incarnation, generation;
    CLU_PB(TaskState) state;
    char *endpoint, *admin, *last_exit, *reason;
    bool healthy;
    uint32_t restarts;
    int64_t pid, since_us;
    uint64_t cpu_millis_used, memory_bytes_used; /* last reported; not part of the state */
    struct clu_thread thread;                    /* likewise */
    struct { /* the leader's: how long this placement may take to become healthy (switch.c) */
        uint64_t incarnation;
        int64_t until;
    } start;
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
    uint32_t needs[CLU_LOOKS]; /* clu_saturation_need at the same looks */
    int64_t look_at;
    /* These only save work, and are not part of the state. */
    bool settled;           /* the scheduler has nothing to decide about it */
    uint32_t pinned_below;  /* each smaller index has a pin */
    uint64_t everywhere_at; /* the version for which `everywhere` holds */
    bool everywhere;        /* it has as many tasks on open machines as there are such machines */
    uint64_t ordered_at;    /* the version for which `start_order` holds */
    uint32_t start_order;
};
struct clu_pin { /* where a pinned task's data is, also after its job was killed */
    RB_ENTRY(clu_pin) entry, place;
    char *job, *machine, *disk;
    uint32_t index;
    uint64_t data; /* numbers what it keeps; 0: pinned by an earlier version */
};
struct clu_change {
    uint64_t version;
    char *path;
};
/* A snapshot that is being taken. It lacks the nodes and tasks whose `saved` is not its number. */
struct clu_saving {
    struct base_buf *out; /* NULL: there is none */
    uint32_t number;
    struct clu_node *node; /* the next ones to look at */
    struct clu_job *job;
    uint32_t index;
};

RB_HEAD(clu_nodes, clu_node);
RB_HEAD(clu_sessions, clu_session);
RB_HEAD(clu_machines, clu_machine);
RB_HEAD(clu_jobs, clu_job);
RB_HEAD(clu_pins, clu_pin);
RB_HEAD(clu_places, clu_pin);
RB_HEAD(clu_runs, clu_session);
RB_PROTOTYPE(clu_tasks, clu_task, entry, task_cmp)
RB_PROTOTYPE(clu_pins, clu_pin, entry, pin_cmp)
RB_PROTOTYPE(clu_places, clu_pin, place, place_cmp)
RB_PROTOTYPE(clu_runs, clu_session, of_run, run_cmp)
RB_PROTOTYPE(clu_nodes, clu_node, entry, node_cmp)
RB_PROTOTYPE(clu_sessions, clu_session, entry, session_cmp)
RB_PROTOTYPE(clu_machines, clu_machine, entry, machine_cmp)
RB_PROTOTYPE(clu_jobs, clu_job, entry, job_cmp)

struct clu_state {
    char *cell, *cell_id; /* "" before CellCreate */
    /* grows with every change: versions, epochs, session ids, incarnations are drawn from it */
    uint64_t version;
    struct clu_nodes nodes;
    struct clu_sessions sessions;
    struct clu_machines machines;
    struct clu_jobs jobs;
    struct clu_pins pins;
    struct clu_places places; /* the pins by machine */
    struct clu_runs runs;     /* the sessions by run */
    size_t node_count, session_count, machine_count, job_count;
    struct clu_change changes[CLU_CHANGES_MAX]; /* ring of name changes, not kept on disk */
    size_t change_head, change_count;
    uint64_t changes_since;  /* the ring holds every change of a version greater than this */
    uint64_t cell_changed;   /* version of the last change to jobs, tasks or machines */
    uint64_t jobs_changed;   /* the same for jobs' specifications */
    uint64_t roster_changed; /* and for the names that the roster is made of */
    bool settled;            /* all jobs are */
    uint32_t every_limit;    /* state_every.c, invariant 4 */
    struct clu_audit *audit; /* state_audit.h; NULL: it has no record yet */
    struct clu_saving saving;
    /* Callbacks of the owner; they must not wait and may be NULL. changed: after each command and
     * each restore. led: when this member begins to lead (term > 0) or stops leading (0). */
    void (*changed)(void *self);
    void (*led)(void *self, uint64_t term);
    /* In the middle of a command, for each thing that it changes. */
    void (*news)(void *self, enum clu_topic topic, const char *name);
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
/* The feature level that the names hold. */
uint32_t clu__state_level(const struct clu_state *state);
uint32_t clu__tasks_per_machine(const struct clu_machine *machine);
uint32_t clu__tasks_per_busy_machine(const struct clu_machine *machine);
/* How many earlier tasks of its job are on the machine of a placed task. */
uint32_t clu__task_rank(const struct clu_task *task);
/* Whether a task waits, without harm, for a machine that the cell does not have: its job wants one
 * for each task, and every open machine has one. Or autoscaling added it, and it has no place. */
bool clu__task_for_later(const struct clu_state *state, const struct clu_task *task);
/* The job's depth in `after`: 0 when it comes after none, CLU_START_ORDER_MAX in a cycle. */
uint32_t clu__job_start_order(const struct clu_state *state, struct clu_job *job);
/* The pin that ties the task to a machine, or NULL. */
const struct clu_pin *clu__task_pin(const struct clu_state *state, const struct clu_task *task);
/* state_every.c: whether the task is only a gap in the indexes of a job on every machine, or
 * of one that chooses its tasks. The scheduler and people never see such a task. */
bool clu__task_vacant(const struct clu_state *state, const struct clu_task *task);

/* ---- state_snapshot.c: records for snapshots and replies; texts as clu_data makes them ---- */
void clu__node_record(const struct clu_node *node, struct base_arena *arena,
                      CLU_NAMES_PB(Node) * out);
void clu__task_record(const struct clu_task *task, struct base_arena *arena, CLU_PB(Task) * out);
CLU_PB(Machine) * clu__machine_record(const struct clu_machine *machine, struct base_arena *arena);
CLU_PB(Resources) * clu__resources_record(struct clu_resources resources, struct base_arena *arena);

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
/* Whether the machine is as its agent describes it. */
bool clu__machine_same(const struct clu_machine *machine, const CLU_PB(Machine) * now);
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
struct clu_task *clu__task_new(struct clu_state *state, struct clu_job *job, uint32_t index);
void clu__task_free(struct clu_state *state, struct clu_task *task);

/* state_index.c */
void clu__task_move(struct clu_task *task, struct clu_machine *machine);
/* Adds what the task asks for (sign 1), or takes it away (-1). */
void clu__task_reserve(const struct clu_task *task, int sign, struct clu_resources *used);
/* Has the scheduler look at the job again. */
void clu__job_unsettle(struct clu_state *state, struct clu_job *job);
/* The machine's next pin; its first when `after` is NULL. */
struct clu_pin *clu__pin_on(struct clu_state *state, const char *machine, struct clu_pin *after);
/* The oldest one, or NULL. */
struct clu_session *clu__session_of_run(struct clu_state *state, struct base_bytes run,
                                        struct base_arena *arena);
/* Sets the node's sessions, after clu__node_keep. */
void clu__node_hold(struct clu_state *state, struct clu_node *node, uint64_t session,
                    uint64_t lock_session);

/* Applies a command, for the log and for recovery alike. False: its kind is unknown. */
bool clu__apply(struct clu_state *state, const CLU_PB(Command) * command,
                struct clu__result *result);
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
/* state_every.c: gives the jobs on every machine the tasks that the machines now call for,
 * after a change of this job. */
void clu__every_follow_job(struct clu_state *state, struct clu_job *job, int64_t wall_us);
/* The same, when at most this machine has changed. NULL: none has. */
void clu__every_follow_machine(struct clu_state *state, struct clu_machine *machine,
                               int64_t wall_us);
/* Marks the tasks of a machine that is not heard of. */
void clu__machine_silent(struct clu_state *state, struct clu_machine *machine, int64_t wall_us);
/* state_snapshot.c: in one go, or in steps as struct con_machine says. */
void clu__state_save(void *self, struct base_buf *out);
void clu__state_save_begin(void *self, struct base_buf *out);
bool clu__state_save_more(void *self, struct base_buf *out);
/* Must come before each change of a node or task, since a snapshot may still lack it. */
void clu__node_keep(struct clu_state *state, struct clu_node *node);
void clu__task_keep(struct clu_state *state, struct clu_task *task);
struct base_status clu__state_restore(void *self, struct base_bytes snapshot) BASE_MUST_CHECK;
void clu__state_clear(struct clu_state *state);

#endif
