/* old_cell.c: see old_cell.h.
 *
 * Versions up to 1.1.0 separated the tasks of such a cell from their data in two ways:
 * - The agent renamed a blockmaster's or blockserver's directory INDEX to INDEX.before-NUMBER.
 * - The txserver job was not pinned, so a task left its logs behind when its machine was away.
 *
 * A task that lost its directory alone was filled again by the others, and its old directory is out
 * of date. So a directory is replaced only if the task has stored nothing in it. */
#include "old_cell.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "strata/clustermgr/v1/state.pb-c.h"

enum {
    SEGMENT_HEAD = 512,           /* docs/internals/consensus.md */
    SEGMENT_FIRST_MAX = 64 << 10, /* a larger segment follows one that was used */
    AGENT_STATE_MAX = 64 << 20,
};

struct names {
    char **at;
    size_t count;
};

struct move {
    const char *from, *to;
};

static const char *below(struct cli *cli, const char *dir, const char *name)
{
    return base_arena_printf(&cli->arena, "%s/%s", dir, name);
}

static const char *job_dir(struct cli *cli, size_t machine, const char *job)
{
    return base_arena_printf(&cli->arena, "%s/agent/tasks/%s",
                             cli_machine_dir(cli, cli->cell.machines[machine].name), job);
}

/* What is missing, or is no directory, has no names. False: it cannot be read. */
static CH_WAITS bool list(struct cli *cli, const char *dir, struct names *names)
{
    struct stat info;

    *names = (struct names){ 0 };
    if (stat(dir, &info) != 0)
        return errno == ENOENT;
    return !S_ISDIR(info.st_mode) ||
           base_status_drop(ch_dir_list(cli->env, dir, &cli->arena, &names->at, &names->count)) ==
               BASE_OK;
}

/* ---- whether a task has stored anything; what cannot be read counts as data ---- */

static CH_WAITS bool segment_has_data(struct cli *cli, const char *path)
{
    struct base_buf bytes = { 0 };
    bool has =
        base_status_drop(ch_file_read_all(cli->env, path, SEGMENT_FIRST_MAX, &bytes)) != BASE_OK;

    for (size_t i = SEGMENT_HEAD; i < bytes.len && !has; i++)
        has = bytes.data[i] != 0;
    base_buf_free(&bytes);
    return has;
}

/* Data is a block, or a snapshot or an entry of a consensus log. */
static CH_WAITS bool has_data(struct cli *cli, const char *task_dir)
{
    struct names parts, files;

    if (!list(cli, task_dir, &parts))
        return true;
    for (size_t i = 0; i < parts.count; i++) {
        const char *part = below(cli, task_dir, parts.at[i]);

        if (!list(cli, part, &files))
            return true;
        for (size_t k = 0; k < files.count; k++) {
            struct base_bytes name = base_bytes_str(files.at[k]);

            if (strcmp(parts.at[i], "blocks") == 0 ||
                base_bytes_starts_with(name, BASE_BYTES_LIT("snapshot-")) ||
                (base_bytes_starts_with(name, BASE_BYTES_LIT("segment-")) &&
                 segment_has_data(cli, below(cli, part, files.at[k]))))
                return true;
        }
    }
    return false;
}

static CH_WAITS struct base_status put_back(struct cli *cli, struct move move)
{
    BASE_TRY(cli_put_aside(cli, move.to));
    BASE_TRY(ch_dir_make(cli->env, move.to));
    BASE_TRY(ch_file_rename(cli->env, move.from, move.to));
    fprintf(stderr, "note: an earlier version left data unused in %s; it is now in %s\n", move.from,
            move.to);
    return ch_dir_sync(cli->env, below(cli, move.to, ".."));
}

/* ---- directories that an agent renamed ---- */

/* Finds the newest renamed directory with data whose task has none. False: there is none. A
 * machine of such a cell has at most one task of the job. */
static CH_WAITS bool renamed_find(struct cli *cli, const char *dir, struct move *move)
{
    static const char infix[] = ".before-";
    struct names names;
    uint64_t newest = 0;

    (void)list(cli, dir, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.at[i], *at = strstr(name, infix);
        uint64_t number = at ? strtoull(at + strlen(infix), NULL, 10) : 0;

        if (number <= newest)
            continue;
        struct move found = { below(cli, dir, name), base_arena_printf(&cli->arena, "%s/%.*s", dir,
                                                                       (int)(at - name), name) };

        if (has_data(cli, found.to) || !has_data(cli, found.from))
            continue;
        newest = number;
        *move = found;
    }
    return newest > 0;
}

static CH_WAITS struct base_status renamed_restore(struct cli *cli)
{
    struct move *moves = BASE_NEW_ARRAY(&cli->arena, struct move, 2 * cli->cell.machine_count + 1);
    size_t count = 0, machines = 0;

    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        size_t before = count;

        count += renamed_find(cli, job_dir(cli, i, "blockmaster"), &moves[count]);
        count += renamed_find(cli, job_dir(cli, i, "blockserver"), &moves[count]);
        machines += count > before;
    }
    /* A majority fills the others by itself. And a single machine may have come back after a
     * drain, in which case its old directories are rightly out of use. */
    if (2 * machines < cli->cell.master_count)
        return BASE_STATUS_OK;
    for (size_t i = 0; i < count; i++)
        BASE_TRY(put_back(cli, moves[i]));
    return BASE_STATUS_OK;
}

/* ---- logs that a txserver left behind ---- */

/* NULL: the machine's agent has no state that can be read. */
static CH_WAITS const CLI_PB(AgentState) * agent_state(struct cli *cli, size_t machine)
{
    const char *dir = cli_machine_dir(cli, cli->cell.machines[machine].name);
    struct base_buf bytes = { 0 };
    ProtobufCMessage *state = NULL;
    struct base_status status =
        ch_file_read_all(cli->env, below(cli, dir, "agent/agent-state"), AGENT_STATE_MAX, &bytes);

    if (!base_failed(status))
        status = ch_proto_decode(&strata__clustermgr__v1__agent_state__descriptor,
                                 base_buf_bytes(&bytes), &cli->arena, &state);
    base_buf_free(&bytes);
    return base_status_drop(status) == BASE_OK ? (void *)state : NULL;
}

static const char *txserver_dir(struct cli *cli, size_t machine, uint32_t index)
{
    return base_arena_printf(&cli->arena, "%s/%" PRIu32, job_dir(cli, machine, "txserver"), index);
}

/* Brings the task its logs, if it has none and exactly one other machine has them. */
static CH_WAITS struct base_status logs_fetch(struct cli *cli, size_t machine, uint32_t index)
{
    struct move move = { .to = txserver_dir(cli, machine, index) };
    size_t found = 0;

    if (has_data(cli, move.to))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const char *dir = txserver_dir(cli, i, index);

        if (has_data(cli, dir)) {
            move.from = dir;
            found++;
        }
    }
    return found == 1 ? put_back(cli, move) : BASE_STATUS_OK;
}

/* The newest placement of a txserver that any agent knows. One that was away has older ones. */
struct placement {
    const CLI_PB(Assignment) * assignment;
    size_t machine;
};

static CH_WAITS void placements_find(struct cli *cli, struct placement newest[CLI_MACHINES_MAX])
{
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const CLI_PB(AgentState) *state = agent_state(cli, i);

        for (size_t k = 0; state && k < state->n_tasks; k++) {
            const CLI_PB(Assignment) *task = state->tasks[k]->assignment;

            if (!task || !task->spec || task->index >= CLI_MACHINES_MAX ||
                !base_bytes_eq_str(ch_bytes_of(task->spec->name), "txserver"))
                continue;
            struct placement *known = &newest[task->index];

            if (!known->assignment || known->assignment->incarnation < task->incarnation)
                *known = (struct placement){ task, i };
        }
    }
}

/* Only commit e6214b0 left its txservers without a pin. Later agents set a retired directory aside
 * under the same kind of name, and such a directory must stay out of use. */
struct base_status cli_old_directories_restore(struct cli *cli)
{
    struct placement newest[CLI_MACHINES_MAX] = { 0 };
    bool is_old = false;

    placements_find(cli, newest);
    for (uint32_t i = 0; i < CLI_MACHINES_MAX; i++) {
        if (!newest[i].assignment || newest[i].assignment->data != 0) /* It has a pin. */
            continue;
        is_old = true;
        BASE_TRY(logs_fetch(cli, newest[i].machine, i));
    }
    return is_old ? renamed_restore(cli) : BASE_STATUS_OK;
}

/* ---- the txserver job ---- */

struct base_status cli_old_txservers_pin(struct cli *cli, const CLI_PB(JobSpec) * wanted,
                                         uint64_t *generation)
{
    CLI_PB(UpdateJobRequest) request = STRATA__CLUSTERMGR__V1__UPDATE_JOB_REQUEST__INIT;
    CLI_PB(UpdateJobReply) *reply = NULL;
    CLI_PB(JobSpec) *now = NULL, next = *wanted;

    *generation = 0;
    BASE_TRY(cli_job_get(cli, cli_str(cli, wanted->name), &now));
    /* On one machine no task can move, and a pin would keep two of them there when it grows. */
    if (now->pinned || !wanted->pinned || cli->cell.machine_count == 1)
        return BASE_STATUS_OK;
    next.tasks = MAX(now->tasks, wanted->tasks);
    next.args = now->args;
    next.n_args = now->n_args;
    request.spec = &next;
    BASE_TRY(cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__UPDATE_JOB, &request, CLI_CALL_MS,
                           &reply));
    *generation = reply->generation;
    fprintf(stderr,
            "note: job txserver now has %" PRIu32
            " tasks that stay on their machines, because they keep their logs there\n",
            next.tasks);
    return BASE_STATUS_OK;
}
