/* start.c: see start.h. */
#include "start.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "chassis/process.h"
#include "clustermgr/failure.h"
#include "disks.h"
#include "group.h"

enum { QUIET_MS = 2000, AGAIN_MS = 5000, LOOK_MS = 250, ASK_MS = 1000, LONG_BACKOFF_MS = 2000 };

struct cli_started_machine {
    const char *name;
    struct ch_process *init; /* NULL: this command has not started it */
};

struct cli_started_task {
    const char *name;
    uint32_t restarts, failures; /* as last seen; of those, in a row during this start */
    ch_time failed_at;
    const char *error; /* of the last failure */
};

/* A process cannot log its error on a full disk, so the message adds what a probe finds. */
static CH_WAITS struct base_status failed(struct cli *cli, const char *error)
{
    struct cli_disk_fault fault = cli_disks_probe(cli);

    return base_status_make(BASE_FAILED_PRECONDITION, "%s%s%s", error, fault.machine ? "; " : "",
                            fault.machine ? fault.text : "");
}

/* ---- machines ---- */

struct base_status cli_start_machine(struct cli_start *start,
                                     const struct clu_cluster_machine *machine)
{
    struct cli *cli = start->cli;
    struct clu_dir dir = cli_dir(cli);
    struct ch_process *init = NULL;

    /* The cause of an earlier failure may be gone. */
    clu_failure_write(&dir, machine->name, "agent", (struct clu_failure){ 0 });
    clu_failure_write(&dir, machine->name, "master", (struct clu_failure){ 0 });
    if (!cli_init_alive(cli, machine->name))
        BASE_TRY(cli_init_start(cli, machine, &init));
    if (cli->cell.emulator)
        cli->emulator.init = init;
    BASE_GROW(&cli->arena, start->machines, start->machine_count);
    start->machines[start->machine_count++] = (struct cli_started_machine){ machine->name, init };
    return BASE_STATUS_OK;
}

void cli_start_close(struct cli_start *start)
{
    for (size_t i = 0; i < start->machine_count; i++)
        if (start->machines[i].init != start->cli->emulator.init)
            ch_process_free(start->machines[i].init);
    start->machine_count = 0;
}

static CH_WAITS struct base_bytes tail_read(struct cli *cli, const char *path)
{
    char *tail = base_arena_alloc(&cli->arena, CLU_OUTPUT_TAIL_BYTES);
    struct ch_file *file;
    uint64_t size = 0;
    size_t got = 0;

    if (base_status_drop(ch_file_open(cli->env, path, CH_FILE_READ, &file)) != BASE_OK)
        return BASE_BYTES_EMPTY;
    if (base_status_drop(ch_file_size(file, &size)) == BASE_OK)
        base_status_drop(ch_file_read(file, size - MIN(size, CLU_OUTPUT_TAIL_BYTES), tail,
                                      CLU_OUTPUT_TAIL_BYTES, &got));
    ch_file_close(file);
    return base_bytes(tail, got);
}

/* An init exits with success when a service takes its place. */
static CH_WAITS struct base_status init_check(struct cli *cli,
                                              const struct cli_started_machine *machine)
{
    int end = 0;

    if (!machine->init || ch_process_wait(machine->init, ch_now(cli->env), &end) != CH_OK ||
        (end == 0 && cli_is_fleet(cli)))
        return BASE_STATUS_OK;
    const char *log =
        base_arena_printf(&cli->arena, "%s/init.log", cli_machine_dir(cli, machine->name));
    const char *error = clu_last_error(tail_read(cli, log), &cli->arena);

    return failed(cli,
                  base_arena_printf(&cli->arena, "the init of machine %s failed: %s%s (log: %s)",
                                    machine->name, clu_exit_text(end, &cli->arena), error, log));
}

/* Fails if at least half of `total` processes of the role keep failing on the first `count`
 * machines. */
static CH_WAITS struct base_status role_check(struct cli_start *start, const char *role,
                                              size_t count, size_t total)
{
    struct clu_dir dir = cli_dir(start->cli);
    size_t failing = 0;

    for (size_t i = 0; i < count; i++) {
        struct clu_failure failure = clu_failure_read(&dir, start->machines[i].name, role);

        if (failure.count > 0)
            start->error = failure.text;
        if (failure.count >= CLU_FAILURES_MAX && 2 * ++failing >= total)
            return base_status_make(BASE_FAILED_PRECONDITION, "%s", failure.text);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status machines_check(struct cli_start *start)
{
    const struct clu_cluster *cluster = &start->cli->cell;
    size_t count = start->machine_count;

    for (size_t i = 0; i < count; i++)
        BASE_TRY(init_check(start->cli, &start->machines[i]));
    if (count > 0 && !cluster->founded && !*cluster->state) /* only the first one can found it */
        BASE_TRY(role_check(start, "master", 1, 1));
    /* With the state in etcd, one clustermaster is enough. */
    BASE_TRY(role_check(start, "master", count, cluster->master_count * (*cluster->state ? 2 : 1)));
    return role_check(start, "agent", count, count);
}

/* A clustermaster sets a damaged Raft log aside, and runs on to get a copy from a leader. Returns
 * the machine of such a one if too few voters are left to elect a leader, or else NULL. */
static const char *quorum_lost_at(const struct cli_group *group)
{
    const CON_PB(GetGroupReply) *newest = group->members[0].reply;
    const char *machine = group->members[0].machine;
    size_t voters = 0, lost = 0;

    for (size_t i = 0; i < group->count; i++) {
        const CON_PB(GetGroupReply) *reply = group->members[i].reply;

        if (!reply || reply->leader.len > 0 || reply->joint)
            return NULL;
        newest = reply->last > newest->last ? reply : newest;
    }
    for (size_t k = 0; k < newest->n_members; k++) {
        const CON_PB(Member) *member = newest->members[k]->member;

        if (!member || !member->voter)
            continue;
        voters++;
        for (size_t i = 0; i < group->count; i++)
            if (group->members[i].reply->last == 0 &&
                base_bytes_eq_str(ch_bytes_of(member->target), group->members[i].target)) {
                machine = group->members[i].machine;
                lost++;
            }
    }
    return 2 * lost >= voters ? machine : NULL;
}

static CH_WAITS struct base_status quorum_check(struct cli_start *start)
{
    struct cli *cli = start->cli;

    if (!start->call_error || !start->machine_count || !cli->cell.founded || *cli->cell.state)
        return BASE_STATUS_OK;
    struct cli_group *group = BASE_NEW(&cli->arena, struct cli_group);

    group->name = "clustermaster";
    for (size_t i = 0; i < cli->cell.master_count; i++) {
        const char *address = cli_master_address(cli, cli->cell.masters[i]);

        group->members[group->count++] =
            (struct cli_member){ address, address, cli->cell.masters[i] };
    }
    cli_group_ask(cli, group);
    const char *machine = group->count ? quorum_lost_at(group) : NULL;

    if (!machine)
        return BASE_STATUS_OK;
    const char *log =
        base_arena_printf(&cli->arena, "%s/master.log", cli_machine_dir(cli, machine));
    struct base_bytes tail = tail_read(cli, log);

    start->error = base_arena_printf(&cli->arena,
                                     "the clustermaster of machine %s has lost its state, and no "
                                     "majority has a copy%s (log: %s)",
                                     machine, clu_logged_error(tail, &cli->arena),
                                     tail.len ? log : "journalctl -u strata on that machine");
    return base_status_make(BASE_FAILED_PRECONDITION, "%s", start->error);
}

/* ---- tasks ---- */

/* Why the task has `ended`, or else the last error that it has logged. NULL: there is none. */
static CH_WAITS const char *task_error(struct cli *cli, const char *name, const CLI_PB(Task) * task,
                                       bool ended)
{
    CLI_PB(ReadLogRequest) request = STRATA__CLUSTERMGR__V1__READ_LOG_REQUEST__INIT;
    CLI_PB(ReadLogReply) *reply = NULL;
    const char *agent, *error = "", *machine = cli_str(cli, task->machine);

    request.job = task->job;
    request.index = task->index;
    request.offset = CLU_OUTPUT_TAIL_BYTES;
    request.from_end = true;
    if (base_status_drop(cli_agent_address(cli, ch_bytes_of(task->machine), &agent)) == BASE_OK &&
        base_status_drop(cli_agent_call(cli, agent, STRATA__CLUSTERMGR__V1__AGENT__READ_LOG,
                                        &request, ASK_MS, &reply)) == BASE_OK)
        error = (ended ? clu_last_error : clu_logged_error)(ch_bytes_of(reply->data), &cli->arena);
    if (!ended && !*error)
        return NULL;
    return base_arena_printf(
        &cli->arena, "%s on machine %s %s%s%s (log: %s/agent/logs/%s.%" PRIu32 ".log)", name,
        machine, ended ? "failed: " : "is not ready", ended ? cli_str(cli, task->last_exit) : "",
        error, cli_machine_dir(cli, machine), cli_str(cli, task->job), task->index);
}

static struct cli_started_task *task_find(struct cli_start *start, const CLI_PB(Task) * task)
{
    struct base_arena *arena = &start->cli->arena;
    const char *name =
        base_arena_printf(arena, "%.*s/%" PRIu32, BASE_FMT(ch_bytes_of(task->job)), task->index);

    for (size_t i = 0; i < start->task_count; i++)
        if (strcmp(start->tasks[i].name, name) == 0)
            return &start->tasks[i];
    BASE_GROW(arena, start->tasks, start->task_count);
    start->tasks[start->task_count] = (struct cli_started_task){ name, task->restarts };
    return &start->tasks[start->task_count++];
}

/* Restarts from before this start count only if the task fails once more, and its long backoff
 * shows that they were in a row. Returns the error of a task that keeps failing, or NULL. */
static CH_WAITS const char *task_follow(struct cli_start *start, const CLI_PB(Task) * task)
{
    struct cli_started_task *seen = task_find(start, task);
    ch_time now = ch_now(start->cli->env);

    if (task->healthy || task->restarts < seen->restarts || task->last_exit.len == 0) {
        *seen = (struct cli_started_task){ seen->name };
    } else if (task->restarts > seen->restarts) {
        seen->failures += task->restarts - seen->restarts;
        seen->failed_at = now;
        start->error = seen->error = task_error(start->cli, seen->name, task, true);
    }
    seen->restarts = task->restarts;
    if (!start->error && start->told == start->looked && start->told && !task->healthy && task->pid)
        start->error = task_error(start->cli, seen->name, task, false); /* after a progress line */
    if (seen->failures == 0 || task->state != CLI_TASK(BACKOFF))
        return NULL;
    bool long_backoff = now - seen->failed_at > LONG_BACKOFF_MS * CH_MS;

    return (long_backoff ? task->restarts : seen->failures) >= CLU_FAILURES_MAX ? seen->error
                                                                                : NULL;
}

struct base_status cli_start_check_tasks(struct cli_start *start,
                                         const CLI_PB(ListTasksReply) * tasks)
{
    size_t total = 0, failing = 0;
    const char *error = NULL;

    for (size_t i = 0; i < tasks->n_tasks; i++) { /* they are listed by job */
        const CLI_PB(Task) *task = tasks->tasks[i];
        const char *own = task_follow(start, task);

        total += !task->for_later;
        failing += own != NULL;
        error = own ? own : error;
        if (i + 1 < tasks->n_tasks &&
            base_bytes_eq(ch_bytes_of(task->job), ch_bytes_of(tasks->tasks[i + 1]->job)))
            continue;
        if (failing > 0 && 2 * failing >= total)
            return failed(start->cli, error);
        total = failing = 0;
    }
    return BASE_STATUS_OK;
}

/* ---- waiting ---- */

const char *cli_start_no_master(struct cli_start *start, struct base_status status)
{
    start->call_error = base_failed(status)
                            ? base_arena_strdup(&start->cli->arena, base_status_text(&status))
                            : NULL;
    base_status_free(&status);
    return start->call_error ? "the clustermaster" : NULL;
}

static const char *with_error(const struct cli_start *start, const char *for_what)
{
    const char *error = start->error ? start->error : start->call_error;

    return error ? base_arena_printf(&start->cli->arena, "%s; last error: %s", for_what, error)
                 : for_what;
}

struct base_status cli_start_waits(struct cli_start *start, const char *for_what)
{
    ch_time now = ch_now(start->cli->env);

    if (now - start->looked < LOOK_MS * CH_MS)
        return BASE_STATUS_OK;
    start->looked = now;
    BASE_TRY(machines_check(start));
    if (now < (start->told ? start->told + AGAIN_MS * CH_MS : start->began + QUIET_MS * CH_MS))
        return BASE_STATUS_OK;
    start->told = now;
    BASE_TRY(quorum_check(start));
    fprintf(stderr, "  %3.0f s: waiting for %s\n", (double)(now - start->began) / (double)CH_S,
            with_error(start, for_what));
    return BASE_STATUS_OK;
}

struct base_status cli_start_timeout(struct cli_start *start, const char *for_what)
{
    return base_status_make(ch_cancelled() ? BASE_CANCELLED : BASE_DEADLINE_EXCEEDED,
                            "%s while waiting for %s", ch_cancelled() ? "interrupted" : "timed out",
                            with_error(start, for_what));
}

struct clu_first_start cli_first_start_of(struct cli *cli, const struct cli_args *args)
{
    const char *jobs_dir = cli_text(args, "--jobs", NULL);
    char whole[PATH_MAX];

    if (jobs_dir && realpath(jobs_dir, whole)) /* Otherwise reading the files reports the error. */
        jobs_dir = base_arena_strdup(&cli->arena, whole);
    return (struct clu_first_start){ .is_pending = true,
                                     .shards = (unsigned)cli_number(args, "--shards", 0),
                                     .enforce_indexes = cli_takes(args, "--enforce-indexes") &&
                                                        cli_has(args, "--enforce-indexes"),
                                     .allow_reset = cli_has(args, "--allow-reset"),
                                     .jobs_dir = jobs_dir };
}
