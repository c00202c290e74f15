/* chassis/process.h: child processes, for the clusteragent. Real env only. */
#ifndef CHASSIS_PROCESS_H
#define CHASSIS_PROCESS_H

#include "chassis/env.h"

struct ch_process;
struct ch_process_spec {
    const char *const *argv;        /* NULL-terminated; argv[0] is the path of the program */
    const char *const *environment; /* added; NULL-terminated or NULL */
    const char *directory;
    const char *log_path; /* stdout and stderr are appended there */
    /* PR_SET_PDEATHSIG(SIGKILL). Else it is a session of its own and outlives the agent. */
    bool die_with_parent;
    /* The files cgroup.procs of cgroups that it enters before its program starts, so that no child
     * of it is born outside. NULL-terminated or NULL. A failure is ignored. */
    const char *const *cgroups;
    bool own_session; /* even if it dies with its parent: a terminal's Ctrl-C does not reach it */
};
struct base_status ch_process_start(struct ch_env *env, const struct ch_process_spec *spec,
                                    struct ch_process **process) CH_WAITS BASE_MUST_CHECK;
/* Takes over a process that this one did not start (an agent's earlier life did). Its start time
 * (field 22 of /proc/PID/stat) tells it from one that reuses the pid. NOT_FOUND: it is gone. */
struct base_status ch_process_adopt(struct ch_env *env, int64_t pid, uint64_t start_time,
                                    struct ch_process **process) CH_WAITS BASE_MUST_CHECK;
int64_t ch_process_pid(const struct ch_process *process);
uint64_t ch_process_start_time(const struct ch_process *process);
struct base_status ch_process_signal(struct ch_process *process, int signal) BASE_MUST_CHECK;
/* Waits for its end. *exit_status is as waitpid's, or -1 for an adopted process. */
enum ch_outcome ch_process_wait(struct ch_process *process, ch_time deadline,
                                int *exit_status) CH_WAITS BASE_MUST_CHECK;
/* The process runs on. */
void ch_process_free(struct ch_process *process);

/* ---- any process of this host. These read /proc on the calling thread ---- */

/* Whether its last thread has ended, so that its ports and locks are free. False if /proc fails. */
bool ch_process_has_ended(int64_t pid);
/* Visits each other process whose environment the caller may read. `environment` is borrowed, and
 * has a NUL after each variable. After an error, processes may have been left out. */
typedef void ch_process_visit_fn(void *self, int64_t pid, const struct base_buf *environment);
struct base_status ch_process_each(ch_process_visit_fn *visit, void *self) BASE_MUST_CHECK;
/* The value of a variable in such an environment, or "". */
const char *ch_process_variable(const struct base_buf *environment, const char *name);

#endif
