/* agent.h: a running clusteragent: its machine's tasks, each with a fiber of its own, and what it
 * exchanges with the clustermaster. Private to clustermgr. */
#ifndef CLU_AGENT_H
#define CLU_AGENT_H

#include <bsd/sys/queue.h>

#include "chassis/metrics.h"
#include "chassis/process.h"
#include "chassis/leader.h"
#include "chassis/rpc_client.h"
#include "chassis/rpc_server.h"
#include "chassis/service.h"
#include "clustermgr/versions.h"
#include "clustermgr/host.h"
#include "pb.h"
#include "probes.h"

enum {
    CLU_STOP_GRACE_MS = 10000, /* between SIGTERM and SIGKILL */
    CLU_SETTLED_MS = 10000,    /* after so long a run the restart backoff begins anew */
    CLU_BACKOFF_MIN_MS = 100,
    CLU_BACKOFF_MAX_MS = 10000,
    CLU_HEALTH_INTERVAL_MS = 1000,
    CLU_HEALTH_TIMEOUT_MS = 1000,
    CLU_HEALTH_FAILURES = 2,
    CLU_UNREACHABLE_MS = 30000,
    CLU_AGENT_STATE_MAX = 64 << 20,
    CLU_NOMINAL_GIB = 8, /* the default of --memory */
    CLU_LOG_READ_MAX = 1 << 20,
    CLU_ENDED_RUNS_MAX = 256, /* more are dropped: their sessions end with their leases */
};

struct clu_agent_config {
    char *rack, *bin_dir;
    char *disks, *ports, *ballast_dir;
    bool limits;
    int64_t cpu_millis;
    uint64_t memory, disk, log_bytes, history_bytes, ballast_bytes;
};

/* One process of a task. A fiber waits for its end; when that has left, the task's own fiber frees
 * this. */
struct clu_agent_run {
    struct ch_process *process;
    struct clu_agent_task *task;
    bool exited, waiter_gone;
    int exit_status;
};

struct clu_agent_task {
    TAILQ_ENTRY(clu_agent_task) entry;
    struct clu_agent *agent;
    struct base_arena arena; /* of `assignment` */
    CLU_PB(Assignment) * assignment;
    bool wanted;               /* false: stop it and forget it */
    bool replaced;             /* the assignment changed: stop the process, start a new one */
    struct ch_cond changed;    /* wanted, replaced, exited */
    struct clu_agent_run *run; /* NULL: no process */
    CLU_PB(TaskState) state;
    bool healthy;
    /* adopted, no health check yet: not reported, so the master keeps what it knows */
    bool unchecked;
    bool check_now;                    /* the next health check has news for it */
    char version[CLU_VERSION_MAX + 1]; /* that it starts as; "": the agent's */
    uint32_t restarts, port;
    char *endpoint, *admin, *last_exit; /* endpoint: "" until its port file is there */
    char *run_name;      /* tells this process from the task's others; "" before the first */
    int64_t pid;         /* before adoption: from the state file */
    uint64_t start_time; /* as pid */
    uint64_t log_begin;  /* bytes cut off the front of its log so far */
    bool log_cutting;    /* while it is rotated: offsets read now may be wrong */
    uint64_t cpu_ticks, cpu_millis_used, memory_bytes_used;
    struct clu_agent_thread {
        ch_time at; /* of the two totals; 0: they were not read */
        uint64_t busy_ns, starved_ns;
        uint32_t busy_millis, starved_millis; /* as in Task of cell.proto */
    } thread;
    ch_time cpu_at;
};

/* The machine as agent_host.c found it at the start. */
struct clu_agent_host {
    uint64_t detected_bytes; /* memory of the host or container; 0: --memory overrides it */
    const char *container;   /* the value of CH_CONTAINER */
    struct base_arena arena;
    uint64_t cpu_millis, memory_bytes, disk_bytes; /* that tasks may ask for */
    uint32_t port_first, port_last, port_next;     /* 0: tasks take any port */
    bool limited;                                  /* tasks get cgroups */
    struct clu_cgroups cgroups;
    const char **disks; /* ends with NULL */
};

struct clu_agent {
    struct ch_env *env;
    const struct clu_agent_config *config;
    const struct ch_service_config *common;
    const char *dir;      /* its data folder */
    char *address;        /* the host that tasks listen on */
    const char *endpoint; /* its own; "" before it serves. A copy, because the server stops first */
    struct ch_server *server;
    struct ch_leader *master; /* the naming's, so that a machine needs one connection */
    uint32_t slack;           /* stretches its times in a large cell */
    struct clu_agent_host host;
    struct ch_gate gate; /* every fiber of the agent */
    TAILQ_HEAD(, clu_agent_task) tasks;
    size_t task_count;
    char *cell_id; /* "" before the first assignments */
    char *masters; /* the addresses of the clustermasters, as last told */
    struct ch_cond report;
    bool dirty; /* there is something to report */
    struct ch_mutex saving;
    struct ch_naming *naming;
    struct ch_mutex installing; /* the folder of versions */
    bool version_accepted;
    struct ch_name_watch *doors; /* NULL: the cell has no TLS */
    /* runs that have ended, oldest first, that the master does not know of yet */
    char *ended_runs[CLU_ENDED_RUNS_MAX];
    size_t ended_count, ended_dropped; /* dropped: since the last report was made */
    struct clu_agent_figures *figures; /* NULL: it keeps no history */
    struct clu_probes probes;
    bool restarts_for_recovery; /* its fibers have ended, and it is about to exit */
    bool draining;
    uint32_t drain_order; /* while draining, tasks of this start order and above must not run */
    struct {
        struct ch_counter *starts, *exits, *adoptions, *health_failures;
        struct ch_gauge *tasks;
    } metrics;
};

extern const struct ch_service_def clu_agent_def;

/* ---- agent.c ---- */
struct clu_agent_task *clu__agent_task_find(struct clu_agent *agent, struct base_bytes job,
                                            uint32_t index);
struct clu_agent_task *clu__agent_task_new(struct clu_agent *agent,
                                           const CLU_PB(Assignment) * assignment);
void clu__agent_task_free(struct clu_agent_task *task); /* leaves the agent's list */
void clu__agent_task_assign(struct clu_agent_task *task, const CLU_PB(Assignment) * assignment);
bool clu__agent_task_held(const struct clu_agent_task *task); /* by a drain */
void clu__agent_dirty(struct clu_agent *agent);               /* report soon */
/* The task's process has certainly ended, so the master may end its sessions at once. */
void clu__agent_run_ended(struct clu_agent_task *task);

/* ---- agent_task.c ---- */
ch_fiber_fn clu__agent_task_fiber; /* a task's life: start or adopt, watch, restart, stop */

/* ---- agent_spawn.c: the process of a task ---- */
struct base_status clu__agent_spawn(struct clu_agent_task *task,
                                    struct clu_agent_run *run) CH_WAITS BASE_MUST_CHECK;
/* Gives `folder` to the pin with the number `data`. Moves a stale one aside, and logs that. */
struct base_status clu__agent_folder_claim(struct ch_env *env, const char *folder, uint64_t data,
                                           struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* Reads the port file. While there is none: OK, and task->endpoint stays "". */
struct base_status clu__agent_ports_read(struct clu_agent_task *task) CH_WAITS BASE_MUST_CHECK;
char *clu__agent_log_path(struct clu_agent_task *task, struct base_arena *arena);

/* ---- agent_versions.c ---- */
void clu__agent_versions_serve(struct clu_agent *agent, const struct ch_service_start *start);
/* The clustermaster has taken a report, so the machine may stay at the version that it runs. */
void clu__agent_version_accepted(struct clu_agent *agent);
/* The path of the task's program: of the task's version if that is installed, else the agent's. */
const char *clu__agent_program(struct clu_agent_task *task, struct base_arena *arena) CH_WAITS;

/* ---- agent_ballast.c ---- */
/* At a start: gives up the ballast of each of the --disks that is full. The init does so for
 * DIR. */
void clu__agent_ballast_spend(struct clu_agent *agent) CH_WAITS;
void clu__agent_ballast_fiber(void *arg);

/* ---- agent_host.c: what the machine gives its tasks ---- */
struct base_status clu__agent_host_open(struct clu_agent *agent) CH_WAITS BASE_MUST_CHECK;
/* Gives the task a port of the machine's range, unless it has one. */
struct base_status clu__agent_port_choose(struct clu_agent_task *task) CH_WAITS BASE_MUST_CHECK;
const char *clu__agent_data_dir(const struct clu_agent_task *task, struct base_arena *arena);
/* Fails when the folder of the disk is not there. "" is the agent's own disk. */
struct base_status clu__agent_disk_check(struct clu_agent *agent,
                                         const char *disk) CH_WAITS BASE_MUST_CHECK;
struct clu_agent_process {
    const char *job, *name; /* "txserver", "txserver/1"; "clusteragent", "agent:m1" */
    const char *address;    /* "": it does not listen now */
    uint64_t memory_max;    /* UINT64_MAX: it has no limit of its own */
};
/* The agent, the clustermaster if there is one, and the tasks. The list is a copy, because tasks
 * come and go while they are asked. */
struct clu_agent_process *clu__agent_processes(struct clu_agent *agent, struct base_arena *arena,
                                               size_t *count);
/* The address of the clustermaster on that host. NULL: it has none. */
const char *clu__agent_master_at(struct clu_agent *agent, const char *host,
                                 struct base_arena *arena);
/* The most memory that the task can get, or that its job allows it. */
uint64_t clu__agent_memory_limit(const struct clu_agent_task *task);
/* The memory by which the task sizes its caches (chassis/config.h). */
uint64_t clu__agent_memory_share(const struct clu_agent_task *task);
/* Makes the task's cgroup. Returns `cgroups` for its ch_process_spec. */
const char **clu__agent_limits_prepare(struct clu_agent_task *task, struct base_arena *arena);
/* Makes sure that the task's process is in its cgroup, also one that was adopted. */
void clu__agent_limits_apply(struct clu_agent_task *task);
/* After the process has ended: notes in last_exit if memory was why, and removes the cgroup. */
void clu__agent_limits_end(struct clu_agent_task *task) CH_WAITS;

/* ---- agent_state.c: what outlives the agent ---- */
struct base_status clu__agent_load(struct clu_agent *agent) CH_WAITS BASE_MUST_CHECK;
void clu__agent_save(struct clu_agent *agent) CH_WAITS;
/* The next agent then starts no task, and kills those that run. */
struct base_status clu__agent_save_without_tasks(struct clu_agent *agent) CH_WAITS BASE_MUST_CHECK;
/* Kills processes of this agent's tasks that are not in the state file. An earlier agent was killed
 * right after it had started them. */
void clu__agent_orphans_kill(struct clu_agent *agent) CH_WAITS;
/* A front door has one address. Kills the earlier processes of its task on this computer: other
 * agents started them before the task moved here, and may not hear of the move. */
void clu__agent_rivals_kill(struct clu_agent_task *task) CH_WAITS;
/* NOT_FOUND: the recorded pid does not belong to the recorded run. The environment says so; after a
 * reboot a pid may be anybody's. Any other error leaves that open. */
struct base_status clu__agent_run_check(struct clu_agent_task *task) CH_WAITS BASE_MUST_CHECK;
/* Reads how much CPU and memory the tasks' processes use. */
void clu__agent_usage_read(struct clu_agent *agent) CH_WAITS;

/* ---- agent_credentials.c ---- */
ch_fiber_fn clu__agent_credentials_fiber;
void clu__agent_credentials_serve(struct clu_agent *agent, struct ch_server *server);

/* ---- agent_survivor.c ---- */
void clu__agent_survivor_serve(struct clu_agent *agent, struct ch_server *server);

/* ---- agent_doors.c, agent_pages.c: the outside doors of a secured cell ---- */
void clu__agent_doors_open(struct clu_agent *agent, struct ch_naming *naming);
ch_fiber_fn clu__agent_doors_fiber;
/* Whether an Authorization header has the token of a monitor. */
bool clu__agent_is_monitor(struct clu_agent *agent, const char *authorization,
                           struct base_arena *arena);
struct ch_http_handler clu__agent_pages(void *agent);

/* ---- agent_figures.c: the history of the machine's metrics ---- */
void clu__agent_figures_open(struct clu_agent *agent);
ch_fiber_fn clu__agent_figures_fiber;
/* Stores a sample of every process now. */
void clu__agent_figures_save(struct clu_agent *agent) CH_WAITS;
void clu__agent_figures_close(struct clu_agent_figures *figures) CH_WAITS;

/* ---- agent_log.c ---- */
ch_fiber_fn clu__agent_logs_fiber; /* rotates */
struct base_status clu__agent_read_log(void *self, struct ch_call *call, const void *message,
                                       void **reply) CH_WAITS BASE_MUST_CHECK;

#endif
