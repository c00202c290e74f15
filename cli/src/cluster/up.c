/* up.c: strata up starts a cell on this computer: a new one, a stopped one with its data, or the
 * missing parts of a running one. Each step is skipped when it is done already, so a second `up` is
 * quick and changes nothing. */
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/schedule.h"
#include "chassis/startup.h"
#include "cluster.h"
#include "access/fleet.h"
#include "access/machine_settings.h"
#include "clustermgr/ballast.h"
#include "common/level.h"
#include "common/paths.h"
#include "common/start.h"
#include "common/web_access.h"
#include "etcd.h"
#include "first_start.h"
#include "up_jobs.h"
#include "upgrade/offline.h"
#include "zones/first_shards.h"

enum {
    MACHINES_DEFAULT = 3,
    MASTERS_DEFAULT = 3, /* in a cell of at least as many machines; else 1 */
    WAIT_MS = 90000,
    EMULATOR_WAIT_S = 600, /* its host may be starved, and its harness has a timeout of its own */
    POLL_MS = 50,
    ASK_MS = 1000,
    PORT_ANY = -1, /* what --…-port 0 asks for */
    CONSOLE_PORT = 8090,
    PORT_TRIES = 50
};

struct up {
    struct cli *cli;
    struct cli_start start;
    ch_time deadline;
    bool only_placed; /* it waits for no task that lacks a machine */
    struct cli_up_jobs jobs;
    int wanted_machines, wanted_masters; /* 0: not given */
    const char *wanted_state;
    int wanted_ports[CLI_FRONTS];     /* 0: not given; PORT_ANY */
    int chosen_ports[CLI_FRONTS + 3]; /* nobody listens there yet, so they still look free */
    size_t chosen_count;
    struct ch_file *ports_lock;   /* It is NULL unless this command holds cli_ports_lock. */
    struct clu_first_start asked; /* by the flags */
    const char *size;             /* the settings for --cpu and --memory; NULL: neither is given */
    const struct cli_args *web_access; /* NULL: it has neither of CLI_WEB_ACCESS_FLAGS */
    unsigned choices;                  /* the conditions of job files that flags have chosen */
    size_t machines_before;            /* how many the cell had; the new ones follow them */
};

static CH_WAITS bool tick(struct up *up)
{
    return cli_poll(up->cli, ch_startup_pause(up->cli->env, POLL_MS * CH_MS) / CH_MS, up->deadline);
}

/* ---- what the cell is to be ---- */

/* The first machine has the front doors' address, the others those that follow. All machines of a
 * cell that is a zone are in that zone; those of a cell alone play three in turn. */
static struct clu_cluster_machine machine_make(struct cli *cli, int index)
{
    const char *host = cli->cell.host;
    int net = (int)(strrchr(host, '.') + 1 - host);

    return (struct clu_cluster_machine){
        base_arena_printf(&cli->arena, "m%d", index + 1),
        base_arena_printf(&cli->arena, "%.*s%d", net, host, atoi(host + net) + index),
        *cli->cell.zones ? cli->cell.cell
                         : base_arena_printf(&cli->arena, "zone-%c", 'a' + index % 3)
    };
}

/* The number of the next machine. One that was forgotten leaves a gap, which is filled first. */
static int next_index(struct cli *cli)
{
    int index = 0;

    while (cli_machine_find(cli, base_arena_printf(&cli->arena, "m%d", index + 1)))
        index++;
    return index;
}

static CH_WAITS struct base_status machines_plan(struct up *up)
{
    struct cli *cli = up->cli;
    int count = cli->cell.witness     ? 1 /* one vote is enough to break a tie between two zones */
                : up->wanted_machines ? up->wanted_machines
                : cli->cell_there     ? (int)cli->cell.machine_count
                                      : MACHINES_DEFAULT;

    if ((size_t)count < cli->cell.machine_count)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--machines %d: the cluster has %zu already, with its data on them",
                                count, cli->cell.machine_count);
    up->machines_before = cli->cell.machine_count;
    while (cli->cell.machine_count < (size_t)count) {
        struct clu_cluster_machine machine = machine_make(cli, next_index(cli));

        if (cli->cell_there) /* a lost machine of this name must not return with its old logs */
            BASE_TRY(cli_put_aside(cli, cli_machine_dir(cli, machine.name)));
        cli->cell.machines[cli->cell.machine_count++] = machine;
    }
    return BASE_STATUS_OK;
}

/* Gives clustermasters to the first machines that have none. */
static void masters_fill(struct clu_cluster *cell, struct cli *cli, size_t count)
{
    for (size_t i = 0; i < cell->machine_count && cell->master_count < count; i++)
        if (!cli_has_master(cli, cell->machines[i].name))
            cell->masters[cell->master_count++] = cell->machines[i].name;
}

/* Decides which machines get a clustermaster: when the cell is made, and when machines join one
 * that has too few. `strata masters` changes it as well. */
static struct base_status masters_plan(struct up *up)
{
    struct clu_cluster *cell = &up->cli->cell;
    size_t count = up->wanted_masters                       ? (size_t)up->wanted_masters
                   : cell->machine_count >= MASTERS_DEFAULT ? MASTERS_DEFAULT
                                                            : 1;

    if (up->cli->cell_there) {
        if (up->wanted_masters && count != cell->master_count)
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "--masters %zu: the cluster has %zu; change that with strata "
                                    "masters add or remove",
                                    count, cell->master_count);
        if (up->wanted_state && !cli_etcd_is_state(up->cli, up->wanted_state))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "--state: the cluster's state is kept %s%s and cannot move",
                                    *cell->state ? "in " : "by its clustermasters", cell->state);
        if (cell->machine_count > up->machines_before)
            masters_fill(cell, up->cli, count);
        return BASE_STATUS_OK;
    }
    if (count > cell->machine_count)
        return base_status_make(BASE_INVALID_ARGUMENT, "--masters %zu: the cluster has only %s",
                                count,
                                cli_counted(&up->cli->arena, cell->machine_count, "machines"));
    masters_fill(cell, up->cli, count);
    if (up->wanted_state)
        cell->state = base_arena_strdup(&up->cli->arena, up->wanted_state);
    return BASE_STATUS_OK;
}

/* Takes the port for this cell, with `beside` ports on each side. Returns 0, or else the one among
 * them that is in use on one of the hosts, or that the cell has for something else. */
static int ports_take(struct up *up, const char *const *hosts, size_t count, int port, int beside)
{
    for (int each = port - beside; each <= port + beside; each++) {
        for (size_t i = 0; i < up->chosen_count; i++)
            if (up->chosen_ports[i] == each)
                return each;
        for (size_t i = 0; i < count; i++)
            if (!cli_port_free(hosts[i], each))
                return each;
    }
    for (int each = port - beside; each <= port + beside; each++)
        up->chosen_ports[up->chosen_count++] = each;
    return 0;
}

/* Chooses *port. A taken default port is replaced; one that was asked for by number is not.
 * PORT_ANY keeps the port that the cell had, while it is free, so that earlier clients still find
 * it. */
static CH_WAITS struct base_status port_plan(struct up *up, const char *what, int asked,
                                             const char *const *hosts, size_t host_count,
                                             int beside, int *port)
{
    bool any = asked == PORT_ANY;
    bool had_ports = up->cli->cell_there && !*up->cli->cell.first_zone;
    int wanted = any ? (had_ports ? *port : 0) : asked ? asked : *port;
    int taken = wanted ? ports_take(up, hosts, host_count, wanted, beside) : 0;

    if (wanted && !taken) {
        *port = wanted;
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_port_allowed(wanted));
    for (size_t i = 0; i < host_count; i++)
        BASE_TRY(cli_host_allowed(hosts[i]));
    if (asked && !any)
        return base_status_make(
            BASE_FAILED_PRECONDITION,
            "port %d for %s is taken by another process; free it, or name another", asked, what);
    for (int tries = 0; tries < PORT_TRIES; tries++) {
        *port = cli_port_any(hosts[0], up->ports_lock);
        if (*port && !ports_take(up, hosts, host_count, *port, beside))
            break;
        *port = 0;
    }
    if (*port == 0)
        return base_status_make(BASE_UNAVAILABLE, "no port is free on %s", hosts[0]);
    if (!any)
        fprintf(stderr, "port %d is taken: %s is at %d\n", taken, what, *port);
    return BASE_STATUS_OK;
}

/* The members of a group know each other by their addresses, so a founded one keeps its port. A new
 * cell therefore takes a port of its own, and not the one that a stopped cell may need again.
 * The agents of a secured cluster listen at the ports on both sides of it. */
static CH_WAITS struct base_status master_port_plan(struct up *up)
{
    struct cli *cli = up->cli;
    bool fixed = cli->cell.founded && cli->cell.master_count > 1 && !*cli->cell.state;
    bool fresh =
        !cli_is_fleet(cli) && access(cli_path(cli, "cell.json"), F_OK) != 0 && errno == ENOENT;
    const char *hosts[CLI_MASTERS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < cli->cell.master_count; i++) {
        const struct clu_cluster_machine *machine = cli_machine_find(cli, cli->cell.masters[i]);

        if (machine)
            hosts[count++] = machine->address;
    }
    if (count == 0)
        return base_status_make(BASE_DATA_LOSS,
                                "%s/cell.json has no machine for its clustermasters", cli->dir);
    return port_plan(up, "the clustermaster",
                     fixed   ? cli->cell.master_port
                     : fresh ? PORT_ANY
                             : 0,
                     hosts, count, cli_is_fleet(cli) && !cli->cell.founded, &cli->cell.master_port);
}

/* Decides machines and ports, and saves them. A running cell keeps its ports. */
static CH_WAITS struct base_status cell_plan(struct up *up)
{
    struct cli *cli = up->cli;
    bool running = cli_init_alive(cli, NULL);
    size_t fronts = cli_is_fleet(cli) ? CLI_FRONT_CONSOLE : CLI_FRONTS;
    struct base_status status = machines_plan(up);

    if (!base_failed(status))
        status = masters_plan(up);
    if (!base_failed(status) && !running)
        status = master_port_plan(up);
    for (size_t i = 0; i < fronts && !base_failed(status); i++) {
        struct clu_endpoint *front = &cli->cell.fronts[i];

        if (!running && !front->port && !up->wanted_ports[i])
            front->port = CONSOLE_PORT;
        if (!running)
            status = port_plan(up, front->name, up->wanted_ports[i],
                               (const char *const *)&cli->cell.host, 1, 0, &front->port);
        else if (up->wanted_ports[i] > 0 && up->wanted_ports[i] != front->port)
            status =
                base_status_make(BASE_FAILED_PRECONDITION,
                                 "the cluster is running with %s at port %d; run strata down first",
                                 front->name, front->port);
    }
    if (!base_failed(status) && !cli->cell_there && *cli->cell.state)
        status = cli_etcd_claim_local(cli, up->deadline);
    return base_failed(status) ? status : cli_cell_save(cli);
}

/* ---- machines ---- */

/* An agent reads its settings when it starts, so a running machine keeps its size. */
static CH_WAITS struct base_status sizes_write(struct up *up)
{
    struct cli *cli = up->cli;
    struct clu_dir dir = cli_dir(cli);

    for (size_t i = 0; up->size && i < cli->cell.machine_count; i++) {
        const char *name = cli->cell.machines[i].name;
        struct base_buf old = { 0 };

        base_status_drop(
            ch_file_read_all(cli->env, clu_dir_machine_settings(&dir, name), 1 << 20, &old));
        bool same = base_bytes_eq_str(base_buf_bytes(&old), up->size);
        base_buf_free(&old);
        if (!same && cli_init_alive(cli, name))
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "machine %s is running with another size; run strata down first", name);
        BASE_TRY(cli_machine_settings_write(cli, name, up->size));
    }
    return BASE_STATUS_OK;
}

/* A machine that cannot be started does not keep the others from serving. */
static CH_WAITS struct base_status machines_start(struct up *up, size_t from, size_t to)
{
    struct cli *cli = up->cli;
    struct base_status first = BASE_STATUS_OK;

    for (size_t i = from; i < to; i++) {
        const struct clu_cluster_machine *machine = &cli->cell.machines[i];
        bool ran = cli_init_alive(cli, machine->name);
        struct base_status status = cli_start_machine(&up->start, machine);

        if (!base_failed(status) && ran && cli_has_master(cli, machine->name) &&
            cli_wait_gone(cli, machine->name, "master", 0)) /* it has just been given one */
            status = cli_machine_renew(cli, machine);
        if (base_failed(first))
            base_status_free(&status);
        else
            first = status;
    }
    return first;
}

/* Waits until `count` machines are up. A blockmaster prefers only the clustermasters that have
 * joined, so a growing cell with other machines to choose from waits for those too. */
static CH_WAITS struct base_status machines_wait(struct up *up, size_t count)
{
    struct cli *cli = up->cli;
    const char *text;

    do {
        CLI_PB(ListMachinesReply) *reply = NULL;
        size_t ready = 0;

        text = cli_start_no_master(&up->start, cli_machines_list(cli, ASK_MS, &reply));
        if (!text && !cli->cell.founded) { /* nobody may found it again, whatever disk is lost */
            cli->cell.founded = true;
            BASE_TRY(cli_cell_save(cli));
        }
        for (size_t i = 0; !text && i < reply->n_machines; i++)
            ready += reply->machines[i]->up && reply->machines[i]->heard_ms_ago >= 0;
        if (!text && ready < count)
            text = base_arena_printf(&cli->arena, "machines: %zu of %zu are up", ready, count);
        if (!text && cli->cell.machine_count > MAX(up->machines_before, cli->cell.master_count))
            text = cli_clustermasters_missing(cli);
        if (!text)
            return BASE_STATUS_OK;
        BASE_TRY(cli_start_waits(&up->start, text));
    } while (tick(up));
    return cli_start_timeout(&up->start, text);
}

/* A blockmaster that waits for a machine takes the first one that comes. So if a new machine gets a
 * clustermaster, the new machines without one start later. */
static CH_WAITS struct base_status machines_run(struct up *up)
{
    size_t all = up->cli->cell.machine_count, first = all;

    for (size_t i = up->machines_before; i < all; i++)
        if (cli_has_master(up->cli, up->cli->cell.machines[i].name))
            first = i + 1;
    BASE_TRY(machines_start(up, 0, first));
    BASE_TRY(machines_wait(up, first));
    if (first == all)
        return BASE_STATUS_OK;
    BASE_TRY(machines_start(up, first, all));
    return machines_wait(up, all);
}

/* ---- jobs ---- */

static CH_WAITS struct base_status jobs_submit(struct up *up)
{
    struct cli *cli = up->cli;
    unsigned choices = up->choices | (up->asked.enforce_indexes ? CLU_IF_ENFORCE_INDEXES : 0) |
                       (up->asked.allow_reset ? CLU_IF_ALLOW_RESET : 0);

    BASE_TRY(cli_floor_check(cli));
    BASE_TRY(cli_first_start_go_on(cli, &up->jobs.of_new_zone));
    if (up->web_access)
        BASE_TRY(cli_web_access_set(cli, up->web_access, cli->cell.emulator));
    up->jobs.shards = up->asked.shards;
    BASE_TRY(cli_up_jobs_submit(cli, &up->jobs, choices));
    return cli_first_start_end(cli);
}

static const char *task_text(struct cli *cli, const CLI_PB(Task) * task)
{
    static const char *const states[] = { "waits for a machine",
                                          "was just given a machine",
                                          "is starting",
                                          "is not ready yet",
                                          "has ended and starts again soon",
                                          "has ended",
                                          "is on an unreachable machine",
                                          "is on a machine in maintenance" };
    const char *text =
        base_arena_printf(&cli->arena, "%s/%" PRIu32 ", which %s", cli_str(cli, task->job),
                          task->index, states[task->state < 8 ? task->state : 0]);

    if (task->state == CLI_TASK(PENDING) && task->reason.len > 0)
        return base_arena_printf(&cli->arena, "%s (%s)", text, cli_str(cli, task->reason));
    if (task->last_exit.len > 0)
        return base_arena_printf(&cli->arena, "%s (%s, last: %s; see strata logs %s/%" PRIu32 ")",
                                 text, cli_counted(&cli->arena, task->restarts, "restarts"),
                                 cli_str(cli, task->last_exit), cli_str(cli, task->job),
                                 task->index);
    return text;
}

/* What is not up yet, as a text; NULL: everything is up. */
static CH_WAITS const char *missing(struct up *up, const CLI_PB(ListTasksReply) * reply)
{
    struct cli *cli = up->cli;
    const char *text = NULL;

    for (size_t i = 0; i < reply->n_tasks; i++) {
        const CLI_PB(Task) *task = reply->tasks[i];

        /* Clients do not need the scheduler of backups, whose machine may be lost. */
        bool optional = up->only_placed || base_bytes_eq_str(ch_bytes_of(task->job), BAK_SCHEDULER);

        if (task->for_later || (task->state == CLI_TASK(PENDING) && optional))
            continue;
        bool starts = task->state != CLI_TASK(PENDING) && task->restarts == 0;
        if (text && starts) /* one of these is enough to name */
            continue;
        if (task->state != CLI_TASK(RUNNING) || !task->healthy ||
            cli_up_jobs_task_is_behind(&up->jobs, task))
            text = text ? base_arena_printf(&cli->arena, "%s; %s", text, task_text(cli, task))
                        : task_text(cli, task);
        else if (task->front.len > 0 && !cli_serving(cli, cli_str(cli, task->front)))
            text = base_arena_printf(&cli->arena, "the endpoint at %s", cli_str(cli, task->front));
    }
    return text ? text : cli_masters_missing(cli);
}

static CH_WAITS struct base_status tasks_wait(struct up *up)
{
    CLI_PB(ListTasksRequest) request = STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    const char *text;

    do {
        CLI_PB(ListTasksReply) *reply = NULL;
        struct base_status status = cli_cell_call(up->cli, STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS,
                                                  &request, ASK_MS, &reply);

        text = cli_start_no_master(&up->start, status);
        if (!text && !up->only_placed)
            BASE_TRY(cli_start_check_tasks(&up->start, reply));
        if (!text && !(text = missing(up, reply)))
            return BASE_STATUS_OK;
        BASE_TRY(cli_start_waits(&up->start, text));
    } while (tick(up));
    return cli_start_timeout(&up->start, text);
}

/* ---- the command ---- */

/* The end of `cluster init`. Until it is through, `strata up` goes on with it. */
static CH_WAITS struct base_status fleet_begin(struct up *up)
{
    struct cli *cli = up->cli;
    const char *first = cli->cell.first_zone;

    BASE_TRY(cli_fleet_found(cli));
    BASE_TRY(jobs_submit(up));
    cli->cell.first_zone = "";
    BASE_TRY(cli_cell_save(cli));
    if (strcmp(first, cli->cell.cell) == 0)
        return tasks_wait(up);
    printf("this zone serves Datastore's clients after strata zones connect %s %s\n", first,
           cli->cell.cell);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status up_steps(struct up *up)
{
    cli_first_start_plan(up->cli, &up->asked);
    struct base_status status = cli_up_jobs_load(up->cli, up->asked.jobs_dir, &up->jobs);

    if (!base_failed(status) && !cli_init_alive(up->cli, NULL))
        up->ports_lock = cli_ports_lock(up->cli);
    if (!base_failed(status))
        status = cell_plan(up);
    if (!base_failed(status))
        status = sizes_write(up);
    if (!base_failed(status))
        status = machines_run(up);
    if (up->ports_lock)
        ch_file_close(up->ports_lock);
    up->ports_lock = NULL;
    if (!base_failed(status))
        status = cli_is_fleet(up->cli) ? fleet_begin(up) : jobs_submit(up);
    if (!base_failed(status) && !cli_is_fleet(up->cli))
        status = tasks_wait(up);
    cli_start_close(&up->start);
    return status;
}

static CH_WAITS void endpoints_print(struct up *up)
{
    struct cli *cli = up->cli;
    double seconds = (double)(ch_now(cli->env) - up->start.began) / (double)CH_S;

    printf("the cluster is up (%s, %.1f s)\n",
           cli_counted(&cli->arena, cli->cell.machine_count, "machines"), seconds);
    for (size_t i = 0; i < CLI_FRONT_CONSOLE; i++) {
        if (cli_up_jobs_serve(&up->jobs, cli->cell.fronts[i].name))
            printf("  %-9s  %s\n", cli->cell.fronts[i].name,
                   cli_front_address(cli, &cli->cell.fronts[i]));
    }
    printf("  console    %s\n", cli_console_text(cli));
    printf("  for clients: %s\n", cli_is_fleet(cli) ? "strata credentials create --project NAME"
                                                    : "eval \"$(strata env)\"");
    cli_up_jobs_settings_print(cli);
}

static CH_WAITS int up_run(struct up *up)
{
    struct cli *cli = up->cli;
    struct ch_file *lock = NULL;
    bool recovering = false;
    struct base_status status;

    status = cli_is_fleet(cli) &&
                     (up->wanted_machines || up->wanted_masters || up->wanted_state || up->size)
                 ? base_status_make(BASE_FAILED_PRECONDITION,
                                    "--machines, --masters, --state, --cpu and --memory are for a "
                                    "cluster on one host; see strata machine token")
                 : ch_dir_make(cli->env, cli->dir);
    if (!base_failed(status) && !cli_init_alive(cli, NULL))
        clu_ballast_spend(cli->env, cli->dir);
    if (!base_failed(status))
        status = cli_lock(cli, &lock);
    if (!base_failed(status))
        status = base_status_unless(cli_cell_load(cli), BASE_NOT_FOUND);
    if (!base_failed(status) && up->web_access && cli_is_fleet(cli))
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "--allow-host and --allow-origin are for a cluster on one host; "
                                  "use strata setting set allow-origin ORIGIN");
    if (!base_failed(status) && cli->cell.emulator)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "%s is an emulator's data; strata emulator --data-dir opens it",
                                  cli->dir);
    if (!base_failed(status))
        status = cli_path_exists(cli_path(cli, CLI_RECOVERY_STOPPED), &recovering);
    if (recovering)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "a recovery did not finish; strata recover cluster completes it");
    if (!base_failed(status) && up->asked.shards && cli_is_fleet(cli) && !*cli->cell.first_zone)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "--shards is for a new cluster, because it cannot change");
    if (!base_failed(status) && cli->cell_there && !cli_is_fleet(cli) && !*cli->cell.zones)
        status = cli_offline_if_below_floor(cli);
    if (!base_failed(status) && cli->cell_there)
        status = cli_init_alive(cli, NULL) ? cli_floor_check(cli) : cli_stored_floor_check(cli);
    bool one_machine = !base_failed(status) && cli_is_fleet(cli) && !*cli->cell.first_zone;

    if (!base_failed(status))
        status = one_machine ? cli_fleet_start(cli) : up_steps(up);
    if (lock)
        ch_file_close(lock);
    if (base_failed(status)) {
        bool late = cli->cell.founded && !up->asked.is_pending && status.code != BASE_CANCELLED &&
                    (one_machine || up->start.error || ch_now(cli->env) >= up->deadline);

        cli_fail(cli, status);
        if (late)
            fprintf(stderr, "        If machines or logs are lost for good, see strata recover.\n");
        return CLI_FAILED;
    }
    if (one_machine)
        printf("machine %s of cluster %s is up\n", cli->cell.self, cli->cell.cell);
    else
        endpoints_print(up);
    return CLI_OK;
}

static struct up up_new(struct cli *cli, int64_t timeout_s)
{
    return (struct up){ .cli = cli,
                        .start = { cli, ch_now(cli->env) },
                        .deadline = ch_in(cli->env, timeout_s * CH_S) };
}

int cli_machines_up(struct cli *cli, size_t count)
{
    struct up up = up_new(cli, WAIT_MS / 1000);

    up.wanted_machines = (int)count;
    return up_run(&up);
}

struct base_status cli_tasks_wait(struct cli *cli, ch_time deadline)
{
    return tasks_wait(&(struct up){ .cli = cli,
                                    .start = { cli, ch_now(cli->env) },
                                    .deadline = deadline,
                                    .only_placed = true });
}

struct base_status cli_up_for_emulator(struct cli *cli, const struct cli_args *args,
                                       unsigned conditions)
{
    struct up up = up_new(cli, EMULATOR_WAIT_S);

    up.wanted_machines = 1;
    up.choices = conditions;
    up.web_access = args;
    for (size_t i = 0; i < CLI_FRONTS; i++)
        up.wanted_ports[i] = PORT_ANY;
    BASE_TRY(cli_offline_for_emulator(cli));
    return up_steps(&up);
}

static int port_wanted(const struct cli_args *args, const char *flag)
{
    int port = (int)cli_number(args, flag, 0);

    return cli_has(args, flag) && port == 0 ? PORT_ANY : port;
}

/* Reads the flags that `up` and `cluster init` share. */
static struct up up_of_flags(struct cli *cli, const struct cli_args *args)
{
    struct up up = up_new(cli, cli_number(args, "--timeout", WAIT_MS / 1000));

    up.wanted_ports[0] = port_wanted(args, "--datastore-port");
    up.wanted_ports[1] = port_wanted(args, "--bigtable-port");
    up.asked = cli_first_start_of(cli, args);
    return up;
}

/* All zones are upgraded before the first one starts. */
static CH_WAITS struct base_status zones_upgrade(struct cli *cli)
{
    struct ch_file *lock = NULL;

    BASE_TRY(cli_lock(cli, &lock));
    struct base_status status = cli_offline_if_below_floor(cli);

    ch_file_close(lock);
    return status;
}

static CH_WAITS int up_command(struct cli *cli, const struct cli_args *args)
{
    struct up up = up_of_flags(cli, args);

    up.wanted_machines = (int)cli_number(args, "--machines", 0);
    up.wanted_masters = (int)cli_number(args, "--masters", 0);
    up.wanted_state = cli_text(args, "--state", NULL);
    up.wanted_ports[CLI_FRONT_CONSOLE] = port_wanted(args, "--console-port");
    if (up.wanted_ports[0] == PORT_ANY && !up.wanted_ports[CLI_FRONT_CONSOLE])
        up.wanted_ports[CLI_FRONT_CONSOLE] = PORT_ANY; /* this cluster is one of several */
    if (up.wanted_masters && up.wanted_masters % 2 == 0)
        return cli_usage(
            args, "--masters %d: must be odd, because an even number survives no more failures",
            up.wanted_masters);
    if ((cli_has(args, "--cpu") || cli_has(args, "--memory")) &&
        !(up.size = cli_machine_size_of(cli, args)))
        return CLI_USAGE;
    if (cli_has(args, "--allow-host") || cli_has(args, "--allow-origin"))
        up.web_access = args;
    if (cli_exit(cli, cli_web_access_check(cli, args)) != CLI_OK)
        return CLI_USAGE;
    if (cli_has_zones(cli) && cli_exit(cli, zones_upgrade(cli)) != CLI_OK)
        return CLI_FAILED;
    if (cli_has(args, "--zones") || cli_has_zones(cli))
        return cli_zones_up(cli, args);
    if (cli_has(args, "--zone-delay") || cli_has(args, "--witness"))
        return cli_usage(args, "--zone-delay and --witness need --zones");
    return up_run(&up);
}

/* A wrong flag must be found before the cluster is made, or the next try would find a cluster. */
static CH_WAITS int cluster_init(struct cli *cli, const struct cli_args *args)
{
    struct up up = up_of_flags(cli, args);
    const char *settings = cli_machine_settings_of(cli, args);

    if (!settings)
        return CLI_USAGE;
    if (cli_has(args, "--witness") && !cli_has(args, "--zone-of"))
        return cli_usage(args, "--witness needs --zone-of");
    if (cli_has(args, "--shards") && cli_has(args, "--zone-of"))
        return cli_usage(args, "--shards is for the first zone; a further zone takes its number");
    if (cli_etcd_flags_fault(args))
        return cli_usage(args, "%s", cli_etcd_flags_fault(args));
    for (size_t i = 0; i < CLI_FRONT_CONSOLE; i++)
        if (cli_exit(cli, cli_port_allowed(up.wanted_ports[i])) != CLI_OK)
            return CLI_USAGE;
    struct base_status status = cli_has(args, "--etcd") ? cli_etcd_cluster_make(cli, args, settings)
                                                        : cli_cluster_make(cli, args, settings);

    return base_failed(status) ? cli_fail(cli, status) : up_run(&up);
}

// clang-format off
#define START_FLAGS \
    { "--datastore-port", CLI_NUMBER, "PORT", \
      "The Datastore port. The default is 8081, and 0 takes any free port.", 0, UINT16_MAX }, \
    { "--bigtable-port", CLI_NUMBER, "PORT", \
      "The Bigtable port. The default is 8086, and 0 takes any free port.", 0, UINT16_MAX }, \
    { "--allow-reset", CLI_SWITCH, NULL, "Let POST /reset delete all entities, for tests." }, \
    { "--shards", CLI_NUMBER, "N", \
      "The number of first shards, on which databases begin. It cannot change later. The default " \
      "is 12 for cluster init, and 4 for up.", 1, CLI_FIRST_SHARDS_MAX }, \
    { "--jobs", CLI_PATH, "DIR", "Use the job files of this directory." }, \
    { "--timeout", CLI_DURATION, "DURATION", \
      "How long to wait for the cluster to start. The default is 90s.", \
      1, CLI_DURATION_MAX }
// clang-format on

const struct cli_command cli_up_commands[] = {
    { "up", NULL, "Start a local cluster, or the missing parts of one", "up --machines 1",
      up_command, CLI_ALL_ZONES | CLI_THIS_HOST,
      CLI_FLAGS({ "--machines", CLI_NUMBER, "N",
                  "The number of machines, all on this host. The default is 3.", 1,
                  CLI_MACHINES_MAX },
                { "--enforce-indexes", CLI_SWITCH, NULL,
                  "Refuse a query that lacks its composite index, instead of building the index." },
                START_FLAGS, CLI_WEB_ACCESS_FLAGS,
                { "--console-port", CLI_NUMBER, "PORT", "The console's port. The default is 8090.",
                  0, UINT16_MAX },
                { "--cpu", CLI_TEXT, "CORES",
                  "The cores that each machine offers to tasks. The default is 4." },
                { "--memory", CLI_TEXT, "SIZE",
                  "The memory that each machine offers to tasks. The default is 8GiB." },
                { "--masters", CLI_NUMBER, "N", "The number of clustermasters of a new cluster.", 1,
                  CLI_MASTERS_MAX },
                { "--state", CLI_TEXT, "etcd://HOST:PORT,...[/PREFIX]",
                  "Keep the clustermasters' state in etcd. The default prefix is random." },
                { "--zones", CLI_NUMBER, "N", "Start this many zones.", 1, CLI_ZONES_MAX },
                { "--witness", CLI_SWITCH, NULL,
                  "Make the last zone a witness, which votes and stores no data." },
                { "--zone-delay", CLI_TEXT, "DURATION",
                  "Delay each message between zones, for example by 30ms. A number without a unit "
                  "is in milliseconds." }),
      .details = "In a cluster on several hosts, it starts only this host's machine." },
    { 0 },
};

const struct cli_command cli_cluster_commands[] = {
    { "cluster", NULL, "Create a cluster that other hosts can join" },
    { "cluster init", NULL, "Create a cluster with TLS, with this host as its first machine",
      "cluster init --advertise 10.0.0.1", cluster_init, CLI_THIS_HOST,
      CLI_FLAGS({ "--advertise", CLI_TEXT, "ADDRESS",
                  "The IP address or DNS name at which other hosts reach this one.",
                  .required = true },
                { "--name", CLI_TEXT, "NAME", "The cluster's name. The default is main." },
                { "--machine", CLI_TEXT, "NAME", "This machine's name. The default is m1." },
                { "--zone-of", CLI_TEXT, "NAME",
                  "Create a further zone of the cluster that has a zone of this name." },
                { "--witness", CLI_SWITCH, NULL,
                  "Make the new zone a witness, which votes and stores no data." },
                { "--certificate-lifetime", CLI_DURATION, "DURATION",
                  "The lifetime of the machines' certificates. The default is 365d.", 10,
                  CLI_DURATION_MAX },
                CLI_ETCD_FLAGS,
                { "--etcd-prefix", CLI_TEXT, "NAME",
                  "Keep the keys in etcd below /strata/NAME/. The default is a random name." },
                START_FLAGS),
      cli_machine_settings_flags },
    { 0 },
};
