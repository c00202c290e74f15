/* init.c: a machine's init: one process that keeps its clusteragent alive, and its clustermaster if
 * it has one. It reads the cluster's file again each time it starts a child. On several hosts the
 * roster says whether it has a clustermaster, and may change that at any time.
 *
 * The init's children die with it: a machine without its init is off. The agent's tasks have Unix
 * sessions of their own and live on, so the command that switches the machine off kills them by
 * their mark (local/processes.c). When a service is told to stop, it stops its tasks itself. */
#include "init.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/backoff.h"
#include "chassis/log.h"
#include "chassis/process.h"
#include "chassis/tee.h"
#include "chassis/tick.h"
#include "clustermgr/ballast.h"
#include "clustermgr/failure.h"
#include "clustermgr/host.h"

enum {
    BACKOFF_MIN_MS = 100,
    BACKOFF_MAX_MS = 5000,
    SETTLED_MS = 10000,
    STOP_MS = 15000,
    RENEW_MS = 20000,
    LOCAL_ZONES = 3,  /* so many zones are taken to share a host */
    MEMORY_SHARE = 8, /* a child's memory limit is the host's memory divided by this */
    LOOK_MS = 500     /* at the roster, and for a cluster that the service may run */
};

struct child {
    struct clu_init *init;
    const char *role; /* "agent" or "master" */
    struct ch_process *process;
    struct ch_gate gate;        /* of its fiber */
    uint64_t seat;              /* a clustermaster's; 0: none runs, or it is the agent */
    struct clu_failure failure; /* the last one, unless a process has run for SETTLED_MS since */
    bool has_settled;           /* some process of it has run for that long */
    struct ch_tee *tee;         /* only for a process that follows a failure */
};

/* Reads a file's first line. */
static CH_WAITS struct base_status line_read(struct clu_init *init, const char *path,
                                             const char **line)
{
    struct base_buf text = { 0 };
    struct base_status status = ch_file_read_all(init->dir.env, path, 4096, &text);

    if (!base_failed(status)) {
        base_buf_put_u8(&text, 0);
        *line = base_arena_printf(init->dir.arena, "%.*s", (int)strcspn((char *)text.data, "\n"),
                                  (char *)text.data);
    }
    base_buf_free(&text);
    return status;
}

/* NULL: the child writes to the init's stderr. */
static const char *log_path(const struct child *child)
{
    const struct clu_init *init = child->init;

    return init->service
               ? NULL
               : base_arena_printf(init->dir.arena, "%s/%s.log",
                                   clu_dir_machine(&init->dir, init->machine), child->role);
}

/* After a failure the init keeps the configuration that it had. */
static CH_WAITS struct base_status cluster_reload(struct clu_init *init)
{
    struct clu_cluster cluster;

    BASE_TRY(clu_cluster_load(&init->dir, &cluster));
    init->cluster = cluster;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status child_start(struct child *child)
{
    struct clu_init *init = child->init;
    struct base_arena *arena = init->dir.arena;
    uint64_t host = clu_host_detect("/proc/self", arena).memory_bytes, memory = host / MEMORY_SHARE;
    const char *environment[] = { base_arena_printf(arena, "STRATA_ROLE=%s", child->role),
                                  base_arena_printf(arena, "STRATA_MEMORY_LIMIT=%" PRIu64, memory),
                                  NULL, NULL };
    struct ch_process_spec spec = { NULL, environment, init->dir.path, log_path(child), true };

    BASE_TRY(cluster_reload(init));
    if (!clu_cluster_machine(&init->cluster, init->machine))
        return base_status_make(BASE_NOT_FOUND, "the cluster no longer has machine %s",
                                init->machine);
    clu_ballast_spend(init->dir.env, init->dir.path);
    if (init->cluster.emulator) /* Tasks inherit it, so no time-out runs while one is paused. */
        environment[2] =
            base_arena_printf(arena, "STRATA_SHARED_CLOCK=%s", clu_dir_path(&init->dir, "clock"));
    else if (!clu_dir_is_multi_host(&init->dir))
        environment[2] = base_arena_printf(arena, CLU_LOCAL_MEMORY "=%" PRIu64,
                                           *init->cluster.zones ? host / LOCAL_ZONES : host);
    spec.argv = child->seat ? clu__init_master_argv(init, child->seat) : clu__init_agent_argv(init);
    if (child->failure.count > 0)
        child->tee = ch_tee_open(&spec.log_path);
    return ch_process_start(init->dir.env, &spec, &child->process);
}

/* Only asks: children_wait waits for the end. */
static CH_WAITS void child_stop(struct child *child)
{
    base_status_drop(ch_process_signal(child->process, SIGTERM));
}

/* False: the fiber is cancelled. */
static CH_WAITS bool child_wait(struct child *child, int *exit_status)
{
    const struct clu_init *init = child->init;
    enum ch_outcome outcome =
        ch_process_wait(child->process, ch_in(init->dir.env, SETTLED_MS * CH_MS), exit_status);

    if (outcome != CH_TIMEOUT)
        return outcome == CH_OK;
    child->has_settled = true;
    child->failure = (struct clu_failure){ 0 };
    clu_failure_write(&init->dir, init->machine, child->role, child->failure);
    return ch_process_wait(child->process, CH_NEVER, exit_status) == CH_OK;
}

static CH_WAITS void child_failed(struct child *child, const char *how)
{
    const struct clu_init *init = child->init;
    struct base_arena arena = { 0 };
    const char *error = clu_last_error(ch_tee_close(child->tee, &arena), &arena);

    child->tee = NULL;
    ch_process_free(child->process);
    child->process = NULL;
    child->failure.count++;
    child->failure.text = base_arena_printf(
        init->dir.arena, "the cluster%s of machine %s failed: %s%s (log: %s)", child->role,
        init->machine, how, error,
        init->service ? "journalctl -u strata, or the container's output" : log_path(child));
    base_arena_free(&arena);
    ch_error(init->dir.env, "%s", child->failure.text);
    clu__init_child_failed(child->role);
    if (!child->has_settled || child->failure.count > 1) /* the sync would delay a first restart */
        clu_failure_write(&init->dir, init->machine, child->role, child->failure);
}

static void child_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct child *child = arg;
    struct ch_env *env = child->init->dir.env;
    int64_t backoff_ms = BACKOFF_MIN_MS;

    while (!ch_cancelled()) {
        int exit_status = 0;
        struct base_status status = child_start(child);

        if (!base_failed(status) && !child_wait(child, &exit_status)) {
            child_stop(child); /* init_stop_fiber waits for it */
            return;
        }
        child_failed(child, base_failed(status)
                                ? base_status_text(&status)
                                : clu_exit_text(exit_status, child->init->dir.arena));
        base_status_free(&status);
        if (child->failure.count == 1)
            backoff_ms = BACKOFF_MIN_MS;
        if (ch_sleep_until(env, ch_in(env, backoff_ms * CH_MS)) != CH_TIMEOUT)
            return;
        backoff_ms = base_backoff(backoff_ms, BACKOFF_MAX_MS, 1);
    }
}

static CH_WAITS void children_wait(struct child *children, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int exit_status;

        if (!children[i].process)
            continue;
        if (ch_process_wait(children[i].process, ch_in(children[i].init->dir.env, STOP_MS * CH_MS),
                            &exit_status) == CH_TIMEOUT)
            base_status_drop(ch_process_signal(children[i].process, SIGKILL));
        ch_process_free(children[i].process);
        children[i].process = NULL;
        ch_tee_close(children[i].tee, children[i].init->dir.arena);
        children[i].tee = NULL;
    }
}

enum { AGENT, MASTER, CHILDREN };

struct supervisor {
    struct clu_init *init;
    struct child children[CHILDREN];
    struct timespec roster_time, etcd_time; /* of these files, when they were last read */
    uint64_t state_generation;              /* with which the clustermaster was started */
    bool gave_up; /* the service exits, and leaves its tasks to the next one */
};

/* Whether a file of the credentials has another time than *seen, which it then sets. */
static bool has_changed(const struct clu_init *init, const char *name, struct timespec *seen)
{
    struct stat file;
    char path[4096]; /* not in the arena: this runs for years */

    snprintf(path, sizeof(path), "%s/credentials/%s", init->dir.path, name);
    if (stat(path, &file) != 0 || memcmp(&file.st_mtim, seen, sizeof(*seen)) == 0)
        return false;
    *seen = file.st_mtim;
    return true;
}

/* Starts or stops the clustermaster, as the machine's seat comes and goes. Restarts it when its
 * access to etcd changes. */
static CH_WAITS struct base_status seat_follow(struct supervisor *supervisor)
{
    struct clu_init *init = supervisor->init;
    struct child *master = &supervisor->children[MASTER];
    bool roster = has_changed(init, "roster", &supervisor->roster_time);

    if (has_changed(init, "etcd", &supervisor->etcd_time) || roster)
        BASE_TRY(clu_cluster_load(&init->dir, &init->cluster));
    if (clu__init_seat(init) == master->seat &&
        init->cluster.state_generation == supervisor->state_generation)
        return BASE_STATUS_OK;
    ch_gate_stop(&master->gate);
    children_wait(master, 1);
    ch_gate_init(&master->gate, init->dir.env, master->role);
    master->seat = clu__init_seat(init);
    master->failure = (struct clu_failure){ 0 };
    supervisor->state_generation = init->cluster.state_generation;
    return master->seat ? ch_gate_spawn(&master->gate, master->role, child_fiber, master)
                        : BASE_STATUS_OK;
}

/* Asks the agent itself, because the clustermasters may be stopping too. */
static CH_WAITS void tasks_stop(struct clu_init *init)
{
    const char *agent;
    struct base_status status =
        line_read(init,
                  base_arena_printf(init->dir.arena, "%s/agent.ports",
                                    clu_dir_machine(&init->dir, init->machine)),
                  &agent);

    if (!base_failed(status))
        clu_agents_drain(&init->dir, &agent, 1);
    base_status_free(&status); /* no agent: clu_processes_end signals the tasks */
}

/* The agent stops last, because a machine without one soon counts as dead. */
static CH_WAITS void children_stop(struct supervisor *supervisor)
{
    for (size_t i = CHILDREN; i-- > 0;) {
        ch_gate_stop(&supervisor->children[i].gate);
        children_wait(&supervisor->children[i], 1);
    }
}

/* On a fiber of its own, because the main one is cancelled by now and cannot wait. */
static void init_stop_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct supervisor *supervisor = arg;
    struct clu_init *init = supervisor->init;
    bool with_tasks = init->service && !supervisor->gave_up;

    if (with_tasks)
        tasks_stop(init);
    children_stop(supervisor);
    if (with_tasks && !clu_processes_end(&init->dir, init->machine, false))
        ch_error(init->dir.env, "some tasks did not stop");
}

/* The tasks run on. Returns only when the init is told to stop meanwhile, or fails. */
static CH_WAITS struct base_status version_change(struct supervisor *supervisor)
{
    children_stop(supervisor);
    return ch_cancelled() ? BASE_STATUS_OK : clu__init_again(supervisor->init);
}

/* Without a name it is the service of the machine that DIR/machine names. Until `strata cluster
 * init` or `strata machine join` writes that file, it waits. Other commands find it by the mark in
 * its environment, which only exec can change. */
static CH_WAITS struct base_status service_become(struct clu_init *init)
{
    const char *path = clu_dir_path(&init->dir, "machine");

    setenv("STRATA_CELL_DIR", init->dir.path, 1);
    if (access(path, F_OK) != 0 && errno == ENOENT && !getenv("STRATA_ROLE")) {
        fprintf(
            stderr,
            "this host is in no cluster: waiting for strata cluster init or strata machine join\n");
        setenv("STRATA_ROLE", "service", 1);
        return clu__init_again(init);
    }
    while (access(path, F_OK) != 0 && errno == ENOENT)
        if (ch_sleep_until(init->dir.env, ch_in(init->dir.env, LOOK_MS * CH_MS)) != CH_TIMEOUT)
            return BASE_STATUS_OK;
    BASE_TRY(line_read(init, path, &init->machine));
    /* An init that was started by hand gives way. Its tasks run on. */
    if (clu_processes_signal(&init->dir, init->machine, "init", SIGTERM) > 0)
        clu_processes_wait_gone(&init->dir, init->machine, "init", RENEW_MS);
    setenv("STRATA_MACHINE", init->machine, 1);
    setenv("STRATA_ROLE", "init", 1);
    init->service = true;
    return clu__init_again(init);
}

/* A service fails if its agent or the cluster's only clustermaster has never started. It tries once
 * more than a waiting command needs, so that the command reads the note before the next service
 * replaces it. Nothing would restart an init that is no service, so that one keeps trying. */
static struct base_status start_check(struct supervisor *supervisor)
{
    const struct clu_init *init = supervisor->init;

    for (size_t i = 0; init->service && i < CHILDREN; i++) {
        const struct child *child = &supervisor->children[i];

        supervisor->gave_up = !child->has_settled && child->failure.count > CLU_FAILURES_MAX &&
                              (i == AGENT || init->cluster.master_count == 1);
        if (supervisor->gave_up)
            return base_status_make(BASE_FAILED_PRECONDITION, "%s", child->failure.text);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status supervise(struct clu_init *init)
{
    struct ch_env *env = init->dir.env;
    struct supervisor supervisor = {
        init, { [AGENT] = { init, "agent" }, [MASTER] = { init, "master" } }
    };
    struct child *agent = &supervisor.children[AGENT];
    struct ch_gate stop;

    ch_gate_init(&stop, env, "machine stop");
    for (size_t i = 0; i < CHILDREN; i++)
        ch_gate_init(&supervisor.children[i].gate, env, supervisor.children[i].role);
    struct base_status status = ch_gate_spawn(&agent->gate, agent->role, child_fiber, agent);
    while (!base_failed(status) && !ch_cancelled()) {
        status =
            clu__init_version_due(init) ? version_change(&supervisor) : seat_follow(&supervisor);
        if (!base_failed(status))
            status = start_check(&supervisor);
        if (!base_failed(status))
            (void)ch_sleep_until(env, ch_next_tick(env, LOOK_MS * CH_MS));
    }
    BASE_ASSERT(base_status_drop(ch_gate_spawn(&stop, "stop", init_stop_fiber, &supervisor)) ==
                BASE_OK);
    ch_gate_join_always(&stop);
    return status;
}

static CH_WAITS struct base_status cluster_load(struct clu_init *init)
{
    struct base_status status = clu_cluster_load(&init->dir, &init->cluster);

    if (status.code == BASE_NOT_FOUND)
        return base_status_wrap(status, "there is no cluster in %s", init->dir.path);
    BASE_TRY(status);
    /* A copy of the cluster's directory may lack the sockets' directory. And if the path is long,
     * that directory is in /tmp, which a reboot may empty. */
    BASE_TRY(clu_sockets_make(&init->dir, &init->cluster));
    return clu_dir_is_multi_host(&init->dir) ? clu_private_dir_make(init->dir.env, init->dir.path)
                                             : BASE_STATUS_OK;
}

/* Prints and frees a status that has failed, and returns `failure` for it. */
static int exit_value(struct base_status status, int failure)
{
    if (!base_failed(status))
        return CLU_INIT_OK;
    fprintf(stderr, "clusterinit: %s\n", base_status_text(&status));
    base_status_free(&status);
    return failure;
}

int clu__init_run(struct clu_init *init)
{
    if (!init->machine)
        return exit_value(service_become(init), CLU_INIT_FAILED);
    struct base_status status = clu__init_version_take(init);
    if (base_failed(status))
        return exit_value(status, CLU_INIT_FAILED);
    status = cluster_load(init);
    if (base_failed(status))
        return exit_value(status, CLU_INIT_USAGE);
    status = clu_cluster_machine(&init->cluster, init->machine)
                 ? supervise(init)
                 : base_status_make(BASE_NOT_FOUND, "the cluster has no machine %s", init->machine);
    return exit_value(status, CLU_INIT_FAILED);
}
