/* machines.c: strata machine shows the cell's machines, switches them off and on, and lets them
 * come and go: cordon, drain, maintenance, forget, replace.
 *
 * The clustermaster keeps what a machine is for, and moves tasks that keep nothing. This command
 * does the rest of a drain: it gives the machine's clustermaster to another machine, and releases
 * one pinned task after the other when the others have what it keeps. A txserver leaves by
 * itself. An interrupted drain goes on when the command is given again. */
#include <inttypes.h>
#include <string.h>

#include "access/fleet.h"
#include "cluster.h"
#include "upgrade/offline.h"
#include "grpc/health/v1/health.strata.h"
#include "zones/shards.h"

enum { DOWN_MS = 15000, POLL_MS = 200, STALLED_MS = 30000, ASK_MS = 1000 };
enum { ELECTION_MS = 5000, FINISH_MS = 75000 /* the agent has killed a removed task by then */ };

/* ---- looking ---- */

static CH_WAITS int list(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "MACHINE", "machine" },
                                                       { "ADDRESS", "address" },
                                                       { "ZONE", "zone" },
                                                       { "POWER", "power" },
                                                       { "MODE" },
                                                       { "TASKS", "tasks", CLI_JSON_AS_NUMBER },
                                                       { "DISK" },
                                                       { NULL, "mode" },
                                                       { NULL, "degraded", CLI_JSON_AS_BOOLEAN },
                                                       { NULL, "diskUsedBytes",
                                                         CLI_JSON_AS_NUMBER },
                                                       { NULL, "diskBytes", CLI_JSON_AS_NUMBER },
                                                       { 0 } };
    CLI_PB(ListMachinesReply) *reply = NULL;
    struct cli_table table = cli_table_of(&cli->arena, columns);

    if (base_status_drop(cli_machines_list(cli, ASK_MS, &reply)) != BASE_OK)
        reply = NULL; /* the cell may be down */
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const struct clu_cluster_machine *machine = &cli->cell.machines[i];
        const CLI_PB(Machine) *known = cli_machine_of(reply, machine->name);
        const char *cells[] = {
            machine->name,
            machine->address,
            machine->zone,
            cli_init_alive(cli, machine->name) ? "on"
            : !cli_is_fleet(cli)               ? "off"
            : !reply                           ? "unknown"
            : known && known->up               ? "on"
                                               : "silent",
            known ? base_arena_printf(&cli->arena, "%s%s", cli_machine_mode(cli, known),
                                      known->degraded ? ",degraded" : "")
                  : "-",
            known ? cli_decimal(&cli->arena, known->tasks) : NULL,
            known ? base_arena_printf(&cli->arena, "%" PRIu64 "/%" PRIu64 "M",
                                      known->used->disk_bytes >> 20,
                                      known->capacity->disk_bytes >> 20)
                  : "-",
            known ? cli_machine_mode(cli, known) : NULL,
            known ? cli_yes_no(known->degraded) : NULL,
            known ? cli_decimal(&cli->arena, known->used->disk_bytes) : NULL,
            known ? cli_decimal(&cli->arena, known->capacity->disk_bytes) : NULL,
        };

        cli_table_row(&table, cells);
    }
    cli_table_show(&table, cli->json, "machines");
    return CLI_OK;
}

/* NULL, with a message on stderr: the cluster has no machine of this name. */
static const struct clu_cluster_machine *machine_need(struct cli *cli, const char *name)
{
    const struct clu_cluster_machine *machine = cli_machine_find(cli, name);

    if (!machine)
        fprintf(stderr, "strata: the cluster has no machine %s; strata machine list shows them\n",
                name);
    return machine;
}

/* ---- what a machine is for ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status mode_set(struct cli *cli, const char *name,
                                                            CLI_PB(MachineMode) mode,
                                                            uint32_t for_ms)
{
    CLI_PB(SetMachineRequest) request = STRATA__CLUSTERMGR__V1__SET_MACHINE_REQUEST__INIT;
    CLI_PB(SetMachineReply) *reply = NULL;

    request.name = ch_data_str(name);
    request.mode = mode;
    request.for_ms = for_ms;
    return cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__SET_MACHINE, &request, CLI_CALL_MS,
                         &reply);
}

/* Whether the other tasks of its job have all that such a task keeps. */
static bool has_copies(const CLI_PB(Task) * task)
{
    static const char *const jobs[] = { "blockmaster", "txserver", "blockserver" };

    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++)
        if (base_bytes_eq_str(ch_bytes_of(task->job), jobs[i]))
            return true;
    return false;
}

/* Why the cell may need the machine just now; *need stays NULL if it can do without. */
static CH_WAITS BASE_MUST_CHECK struct base_status need_find(struct cli *cli, const char *name,
                                                             const char **need)
{
    CLI_PB(ListMachinesReply) *all = NULL;
    CLI_PB(ListTasksReply) *tasks = NULL;

    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &all));
    BASE_TRY(cli_tasks_list(cli, "", &tasks));
    if (all->n_machines == 2)
        *need = "the cluster has only two machines";
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_PB(Task) *task = tasks->tasks[i];

        if (has_copies(task) && !task->for_later &&
            !(task->state == CLI_TASK(RUNNING) && task->healthy) &&
            !base_bytes_eq_str(ch_bytes_of(task->machine), name))
            *need = base_arena_printf(&cli->arena, "%s/%" PRIu32 " is not ready",
                                      cli_str(cli, task->job), task->index);
    }
    for (size_t i = 0; i < all->n_machines; i++) {
        const char *other = cli_str(cli, all->machines[i]->name);

        if (strcmp(other, name) != 0 && !all->machines[i]->up)
            *need = base_arena_printf(&cli->arena, "%s is down", other);
        else if (strcmp(other, name) != 0 && all->machines[i]->degraded)
            *need = base_arena_printf(&cli->arena, "%s is degraded", other);
        else if (strcmp(other, name) != 0 && all->machines[i]->mode == CLI_MACHINE(MAINTENANCE))
            *need = base_arena_printf(
                &cli->arena, "%s is in maintenance until strata machine uncordon %s", other, other);
    }
    return BASE_STATUS_OK;
}

/* Warns if the zone may stop without the machine, and no other zone can take its place. */
static CH_WAITS void zone_warn(struct cli *cli, const char *name)
{
    const char *need = NULL;

    if ((!*cli->cell.zones && !cli_is_fleet(cli)) || !cli_copies_need(cli, cli->cell.cell))
        return;
    if (cli->cell.machine_count == 1 || base_status_drop(need_find(cli, name, &need)) != BASE_OK ||
        need)
        cli_copies_warn(cli->cell.cell);
}

static CH_WAITS int maintenance(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_flag duration = { "maintenance", CLI_DURATION, .min = 1,
                                              .max = 7 * CLI_DAY_S };
    const char *name = args->words[0], *text = args->count > 1 ? args->words[1] : "10m",
               *need = NULL;
    bool yes = cli_has(args, "--yes");
    int64_t seconds = 0;
    struct base_status status;

    if (!machine_need(cli, name))
        return CLI_FAILED;
    if (!cli_value_parse(&duration, text, &seconds))
        return CLI_USAGE;
    status = need_find(cli, name, &need);
    if (base_failed(status))
        return cli_fail(cli, status);
    zone_warn(cli, name);
    if (need && !cli_agreed(yes, "%s, so the cluster may not serve without %s", need, name))
        return CLI_FAILED;
    status = mode_set(cli, name, CLI_MACHINE(MAINTENANCE), (uint32_t)seconds * 1000);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("machine %s may be away for %s: its tasks and data wait for it; strata machine uncordon "
           "%s ends that\n",
           name, text, name);
    return CLI_OK;
}

static CH_WAITS int cordon(struct cli *cli, const char *name, bool on)
{
    if (!machine_need(cli, name))
        return CLI_FAILED;
    struct base_status status =
        mode_set(cli, name, on ? CLI_MACHINE(CORDONED) : CLI_MACHINE(OPEN), 0);

    if (base_failed(status))
        return cli_fail(cli, status);
    printf("machine %s gets %s\n", name, on ? "no new tasks" : "tasks again");
    return CLI_OK;
}

/* ---- stop and start ---- */

/* The same as machine_need, for a machine whose processes run on this host. */
static const struct clu_cluster_machine *local_machine_need(struct cli *cli, const char *name,
                                                            const char *verb)
{
    const struct clu_cluster_machine *machine = machine_need(cli, name);

    if (!machine || !cli_is_fleet(cli) || strcmp(name, cli->cell.self) == 0)
        return machine;
    fprintf(stderr, "strata: %s is another host; run there: systemctl %s strata\n", name, verb);
    return NULL;
}

int cli_machine_stop(struct cli *cli, const char *name, bool at_once)
{
    if (!local_machine_need(cli, name, "stop"))
        return CLI_FAILED;
    zone_warn(cli, name);
    if (!cli_stop(cli, name, at_once)) {
        fprintf(stderr, "strata: some processes of machine %s did not stop\n", name);
        return CLI_FAILED;
    }
    printf("machine %s is off\n", name);
    return CLI_OK;
}

static CH_WAITS int start(struct cli *cli, const struct cli_args *args)
{
    const struct clu_cluster_machine *machine = local_machine_need(cli, args->words[0], "start");
    struct base_status status;

    if (!machine)
        return CLI_FAILED;
    if (cli_init_alive(cli, machine->name)) {
        printf("machine %s is on already\n", machine->name);
        return CLI_OK;
    }
    status = cli_stored_floor_check(cli);
    if (!base_failed(status))
        status = cli_machine_start(cli, machine);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("machine %s is on\n", machine->name);
    return CLI_OK;
}

/* ---- drain ---- */

/* Releases the task if it may go. Else the text says what it waits for. */
static CH_WAITS const char *release(struct cli *cli, const char *machine, const CLI_PB(Task) * task,
                                    int64_t blocks_left)
{
    CLI_PB(ReleaseTaskRequest) request = STRATA__CLUSTERMGR__V1__RELEASE_TASK_REQUEST__INIT;
    CLI_PB(ReleaseTaskReply) *reply = NULL;
    const char *text = "";
    struct base_status status;

    if (base_bytes_eq_str(ch_bytes_of(task->job), "blockserver") && blocks_left != 0)
        return blocks_left < 0 ? "the blockmaster does not answer yet" : "";
    if (base_bytes_eq_str(ch_bytes_of(task->job), "txserver") && cli_shards_choose_tasks(cli))
        return cli_shards_lack_room(cli)
                   ? "no other machine has room for its txserver, so add one or stop other tasks"
                   : "its txserver stays until three healthy others keep each of its shards";
    request.machine = ch_data_str(machine);
    request.job = task->job;
    request.index = task->index;
    status = base_bytes_eq_str(ch_bytes_of(task->job), "txserver")
                 ? cli_shards_loss_check(cli, machine)
                 : BASE_STATUS_OK;
    if (!base_failed(status))
        status = cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__RELEASE_TASK, &request,
                               CLI_CALL_MS, &reply);
    if (base_failed(status))
        text = base_arena_strdup(&cli->arena, base_status_text(&status));
    base_status_free(&status);
    return text;
}

/* One round. *left: the tasks that are still there; the text says what they wait for. */
static CH_WAITS BASE_MUST_CHECK struct base_status drain_round(struct cli *cli, const char *machine,
                                                               size_t *left, int64_t *blocks_left,
                                                               const char **text)
{
    CLI_PB(ListTasksReply) *tasks = NULL;

    *left = 0;
    *text = "";
    BASE_TRY(cli_tasks_list(cli, "", &tasks));
    *blocks_left = cli_blocks_left(cli, machine);
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_PB(Task) *task = tasks->tasks[i];
        const char *waits;

        if (!base_bytes_eq_str(ch_bytes_of(task->machine), machine))
            continue;
        (*left)++;
        waits = task->pinned ? release(cli, machine, task, *blocks_left) : "";
        if (!strstr(*text, waits))
            *text = base_arena_printf(&cli->arena, "%s%s%s", *text, **text ? "; " : "", waits);
    }
    return BASE_STATUS_OK;
}

static bool is_bound(const CLI_PB(JobSpec) * spec, const char *machine)
{
    for (size_t i = 0; i < spec->n_constraints; i++) {
        const CLI_PB(Constraint) *constraint = spec->constraints[i];

        if (!constraint->negated && !constraint->soft &&
            base_bytes_eq_str(ch_bytes_of(constraint->attribute), "machine") &&
            base_bytes_eq_str(ch_bytes_of(constraint->value), machine))
            return true;
    }
    return false;
}

/* Refuses when a task there keeps what nobody else has, or may run nowhere else. */
static CH_WAITS BASE_MUST_CHECK struct base_status tasks_check(struct cli *cli, const char *machine)
{
    CLI_PB(ListTasksReply) *tasks = NULL;

    BASE_TRY(cli_tasks_list(cli, "", &tasks));
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_PB(Task) *task = tasks->tasks[i];
        CLI_PB(JobSpec) *spec = NULL;

        if (!base_bytes_eq_str(ch_bytes_of(task->machine), machine))
            continue;
        BASE_TRY(cli_job_get(cli, cli_str(cli, task->job), &spec));
        if (is_bound(spec, machine) && !spec->every)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "job %s may run only on machine %s; change that first (for "
                                    "backups: strata backup schedule --machine OTHER)",
                                    cli_str(cli, task->job), machine);
        if (task->pinned && !has_copies(task))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%s/%" PRIu32
                                    " keeps data on machine %s that no other task has; kill its "
                                    "job, or keep the machine",
                                    cli_str(cli, task->job), task->index, machine);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS bool answers(struct cli *cli, const char *address)
{
    const struct ch_method *methods = grpc__health__v1__health__service.methods;
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    Grpc__Health__V1__HealthCheckResponse *response;

    return base_status_drop(cli_call(cli, address, &methods[GRPC__HEALTH__V1__HEALTH__CHECK],
                                     &request, ASK_MS, &response)) == BASE_OK;
}

/* An endpoint that the clustermaster has taken off the machine may still finish its transactions or
 * move its tablets (chassis/leave.h). It answers until then. False: the wait was interrupted. */
static CH_WAITS bool finish_wait(struct cli *cli, const char *machine,
                                 const CLI_PB(ListTasksReply) * before)
{
    ch_time deadline = ch_in(cli->env, FINISH_MS * CH_MS);

    for (size_t i = 0; i < before->n_tasks; i++) {
        const CLI_PB(Task) *task = before->tasks[i];

        if (task->pinned || task->state != CLI_TASK(RUNNING) || !task->endpoint.len ||
            !base_bytes_eq_str(ch_bytes_of(task->machine), machine))
            continue;
        while (answers(cli, cli_str(cli, task->endpoint)) && cli_poll(cli, POLL_MS, deadline))
            continue;
    }
    return !ch_cancelled();
}

static CH_WAITS BASE_MUST_CHECK struct base_status drain(struct cli *cli, const char *name)
{
    struct cli_progress progress = { cli->env, base_arena_printf(&cli->arena, "draining %s", name),
                                     "blocks" };
    int64_t blocks_total = 0, blocks_before = 0;
    ch_time changed = ch_now(cli->env);
    CLI_PB(ListTasksReply) *before = NULL;

    if (!cli_is_viewer(cli)) { /* the clustermaster refuses it, which no advice should hide */
        BASE_TRY(tasks_check(cli, name));
        BASE_TRY(cli_shards_drain_check(cli, name));
    }
    BASE_TRY(cli_tasks_list(cli, "", &before));
    BASE_TRY(mode_set(cli, name, CLI_MACHINE(DRAINING), 0));
    BASE_TRY(cli_master_replace(cli, name));
    for (size_t left = 1; left > 0;) {
        const char *text = "";
        int64_t blocks_left = -1;
        struct base_status status = drain_round(cli, name, &left, &blocks_left, &text);

        if (base_failed(status)) { /* the clustermaster may just have changed */
            text = base_arena_strdup(&cli->arena, base_status_text(&status));
            base_status_free(&status);
            left = 1;
        }
        if (blocks_left >= 0 && blocks_left != blocks_before) {
            blocks_before = blocks_left;
            blocks_total = blocks_left > blocks_total ? blocks_left : blocks_total;
            changed = ch_now(cli->env);
        } else if (blocks_left > 0 && ch_now(cli->env) - changed > STALLED_MS * CH_MS) {
            text = "the blocks of a dead writer are deleted within some minutes";
        }
        cli_progress_update(&progress, (double)(blocks_total - blocks_before), (double)blocks_total,
                            base_arena_printf(&cli->arena, "%s left%s%s",
                                              cli_counted(&cli->arena, left, "tasks"),
                                              *text ? ": " : "", text));
        if (left > 0 && ch_sleep_until(cli->env, ch_in(cli->env, POLL_MS * CH_MS)) == CH_CANCELLED)
            return base_status_make(BASE_CANCELLED,
                                    "the drain is not over; strata machine drain %s goes on, "
                                    "uncordon %s ends it",
                                    name, name);
    }
    BASE_TRY(cli_shards_await_voters(cli));
    if (!finish_wait(cli, name, before))
        return base_status_make(BASE_CANCELLED, "the tasks of %s may need another minute to stop",
                                name);
    printf("%s is empty\n", name);
    return BASE_STATUS_OK;
}

/* ---- forget ---- */

/* Waits until the clustermaster has noticed that the machine is off. */
static CH_WAITS BASE_MUST_CHECK struct base_status down_wait(struct cli *cli, const char *name)
{
    ch_time deadline = ch_in(cli->env, DOWN_MS * CH_MS);

    do {
        CLI_PB(ListMachinesReply) *reply = NULL;
        const CLI_PB(Machine) * machine;

        BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &reply));
        machine = cli_machine_of(reply, name);
        if (!machine || !machine->up)
            return BASE_STATUS_OK;
    } while (cli_poll(cli, POLL_MS, deadline));
    return base_status_make(BASE_DEADLINE_EXCEEDED, "machine %s still reports to the cluster",
                            name);
}

/* The clustermaster only demands that most blockservers are healthy. That is not enough for a block
 * that needs six of its nine parts. The count is too high until silent servers count as dead. */
static CH_WAITS BASE_MUST_CHECK struct base_status blocks_check(struct cli *cli, const char *name)
{
    ch_time deadline = ch_in(cli->env, DOWN_MS * CH_MS);
    int64_t blocks;

    do
        blocks = cli_blocks_at_stake(cli, name);
    while (blocks != 0 && cli_poll(cli, POLL_MS, deadline));
    if (blocks == 0)
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "%s machine %s; start the machines that are off, or add --lose-data",
        blocks < 0 ? "no blockmaster says whether blocks need"
                   : base_arena_printf(&cli->arena, "%s may be lost without",
                                       cli_counted(&cli->arena, (uint64_t)blocks, "blocks")),
        name);
}

/* The txservers change members and leaders by themselves, which fails the check for a moment. */
static CH_WAITS BASE_MUST_CHECK struct base_status shards_check(struct cli *cli, const char *name)
{
    for (ch_time deadline = ch_in(cli->env, ELECTION_MS * CH_MS);;) {
        struct base_status status = cli_shards_loss_check(cli, name);

        if (!base_failed(status) || !cli_poll(cli, POLL_MS, deadline))
            return status;
        base_status_free(&status);
    }
}

static CH_WAITS BASE_MUST_CHECK struct base_status forget(struct cli *cli, const char *name,
                                                          bool lose_data)
{
    struct clu_cluster *cell = &cli->cell;
    CLI_PB(ForgetMachineRequest) request = STRATA__CLUSTERMGR__V1__FORGET_MACHINE_REQUEST__INIT;
    CLI_PB(ForgetMachineReply) *reply = NULL;
    size_t at = 0;

    if (!cli_is_fleet(cli))
        BASE_TRY(down_wait(cli, name));
    if (!lose_data && !cli_is_viewer(cli)) { /* as in drain */
        BASE_TRY(shards_check(cli, name));
        BASE_TRY(blocks_check(cli, name));
    }
    request.name = ch_data_str(name);
    request.lose_data = lose_data;
    BASE_TRY(cli_cell_call(cli, STRATA__CLUSTERMGR__V1__CELL__FORGET_MACHINE, &request, CLI_CALL_MS,
                           &reply));
    if (cli_is_fleet(cli)) {
        printf(
            "machine %s is forgotten and locked out\n"
            "An administrator whose key is on it is not. The cluster's first machine has the key "
            "of admin.\nIf %s was stolen, see strata admin list, and use strata admin delete.\n",
            name, name);
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_master_replace(cli, name));
    while (strcmp(cell->machines[at].name, name) != 0)
        at++;
    memmove(&cell->machines[at], &cell->machines[at + 1],
            (--cell->machine_count - at) * sizeof(cell->machines[0]));
    BASE_TRY(cli_cell_save(cli));
    BASE_TRY(cli_put_aside(cli, cli_machine_dir(cli, name)));
    printf("machine %s is forgotten\n", name);
    return BASE_STATUS_OK;
}

/* ---- the command ---- */

/* drain and forget: no other command may change the cell meanwhile. */
static CH_WAITS int change(struct cli *cli, const char *name, bool forgets, bool lose_data)
{
    struct ch_file *lock = NULL;
    struct base_status status = cli_lock(cli, &lock);

    if (!base_failed(status)) {
        status = forgets ? forget(cli, name, lose_data) : drain(cli, name);
        ch_file_close(lock);
    }
    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}

static CH_WAITS int invite(struct cli *cli, const char *name)
{
    struct base_status status = cli_invite(cli, NULL, false, name);

    return base_failed(status) ? cli_fail(cli, status) : CLI_OK;
}

/* forget; with `replaces` also invites or starts a machine of the same name. */
static CH_WAITS int give_up(struct cli *cli, const struct cli_args *args, bool replaces)
{
    const char *name = args->words[0];
    bool lose_data = cli_has(args, "--lose-data"), yes = cli_has(args, "--yes");
    size_t count = cli->cell.machine_count;

    if (!machine_need(cli, name))
        return CLI_FAILED;
    if (!cli_is_fleet(cli) && cli_init_alive(cli, name)) {
        fprintf(stderr, "strata: machine %s is on; switch it off first: strata machine stop %s\n",
                name, name);
        return CLI_FAILED;
    }
    if (!cli_agreed(yes, "machine %s is given up for good, with what is on its disks", name) ||
        change(cli, name, true, lose_data) != CLI_OK)
        return CLI_FAILED;
    /* With --lose-data a shard may need a recovery first. */
    if (!replaces && !lose_data && base_status_drop(cli_shards_await_voters(cli)) != BASE_OK)
        fputs("note: some shards still lack a voter; strata shards shows them\n", stderr);
    if (!replaces)
        return CLI_OK;
    return cli_is_fleet(cli) ? invite(cli, name) : cli_machines_up(cli, count);
}

static CH_WAITS int machine_token(struct cli *cli, const struct cli_args *args)
{
    return invite(cli, "NAME");
}

static CH_WAITS int machine_cordon(struct cli *cli, const struct cli_args *args)
{
    return cordon(cli, args->words[0], true);
}

static CH_WAITS int machine_uncordon(struct cli *cli, const struct cli_args *args)
{
    return cordon(cli, args->words[0], false);
}

static CH_WAITS int machine_drain(struct cli *cli, const struct cli_args *args)
{
    return machine_need(cli, args->words[0]) ? change(cli, args->words[0], false, false)
                                             : CLI_FAILED;
}

static CH_WAITS int machine_forget(struct cli *cli, const struct cli_args *args)
{
    return give_up(cli, args, false);
}

static CH_WAITS int machine_replace(struct cli *cli, const struct cli_args *args)
{
    return give_up(cli, args, true);
}

static CH_WAITS int machine_stop(struct cli *cli, const struct cli_args *args)
{
    enum { ANNOUNCE_MS = 1000 }; /* The clustermasters may be down already. */

    cli_announce_within(cli, args, ANNOUNCE_MS); /* No server hears of --kill otherwise. */
    return cli_machine_stop(cli, args->words[0], cli_has(args, "--kill"));
}

enum { TRAITS = CLI_CLUSTER | CLI_TIMED };

static const struct cli_flag removal_flags[] = {
    { "--lose-data", CLI_SWITCH, NULL,
      "Go on although the machine may have the last copy of some data." },
    CLI_FLAG_YES,
    { 0 },
};

const struct cli_command cli_machine_commands[] = {
    { "machine", NULL, "List, add, drain, stop or remove machines" },
    { "machine list", NULL, "List the machines", "machine list", list, TRAITS,
      CLI_FLAGS(CLI_FLAG_JSON) },
    { "machine cordon", "NAME", "Give a machine no new tasks", "machine cordon m2", machine_cordon,
      TRAITS },
    { "machine uncordon", "NAME", "End a cordon, a drain or maintenance", "machine uncordon m2",
      machine_uncordon, TRAITS },
    { "machine drain", "NAME", "Move all tasks and data off a machine", "machine drain m2",
      machine_drain, TRAITS,
      .details = "An interrupted drain continues when the command is repeated." },
    { "machine maintenance", "NAME [DURATION]",
      "Let a machine be down for a time without moving its tasks and data",
      "machine maintenance m2 30m", maintenance, TRAITS, CLI_FLAGS(CLI_FLAG_YES),
      .details = "DURATION is at most 7d. The default is 10m." },
    { "machine stop", "NAME", "Stop a machine that runs on this host", "machine stop m2",
      machine_stop, TRAITS,
      CLI_FLAGS({ "--kill", CLI_SWITCH, NULL, "Kill its processes at once.", .alias = "-9" }) },
    { "machine start", "NAME", "Start a stopped machine on this host", "machine start m2", start,
      TRAITS },
    { "machine forget", "NAME", "Remove a drained or lost machine for good", "machine forget m2",
      machine_forget, TRAITS, .more_flags = removal_flags },
    { "machine replace", "NAME",
      "Remove a lost machine, and start or invite a new one in its place", "machine replace m2",
      machine_replace, TRAITS, .more_flags = removal_flags },
    { "machine token", NULL, "Print the command by which another host joins the cluster",
      "machine token", machine_token, TRAITS | CLI_SECURED,
      .details = "The token works once, within an hour." },
    { 0 },
};
