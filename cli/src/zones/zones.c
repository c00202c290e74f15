/* zones.c: the zones of a system, all on this computer. Each is a cell in a folder of its own,
 * DIR/<zone>, which every other command can treat as any cell. DIR itself has the file that names
 * all zones (chassis/zones.h), and one for the relay between them (relay.h).
 *
 * A command for several zones starts a `strata` process for each, and these run side by side. */
#include <errno.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/units.h"
#include "chassis/process.h"
#include "chassis/zones.h"
#include "clustermgr/ballast.h"
#include "common/group.h"
#include "relay.h"
#include "shards.h"

enum { DELAY_MS_MAX = 10000, RELAY_STOP_MS = 5000, COPY_MS = 10000, COPY_POLL_MS = 200 };

struct system {
    struct cli *cli;
    struct ch_zone *zones;
    size_t count;
    size_t old_count;        /* before `up` added zones */
    struct relay_plan relay; /* has the same zones */
};

bool cli_has_zones(const struct cli *cli)
{
    char path[4096];

    snprintf(path, sizeof(path), "%s/cell.json", cli->dir);
    if (access(path, F_OK) == 0)
        return false;
    snprintf(path, sizeof(path), "%s/zones", cli->dir);
    /* After an I/O error, a new cluster must not be made in the place of the zones. */
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR && errno != EACCES);
}

static CH_WAITS struct base_status system_load(struct cli *cli, struct system *system)
{
    *system = (struct system){ .cli = cli };
    BASE_TRY(ch_zones_read(cli->env, cli_path(cli, "zones"), &cli->arena, &system->zones,
                           &system->count));
    if (!relay_plan_read(cli_path(cli, "relay"), &system->relay) ||
        system->relay.count != system->count)
        return base_status_make(BASE_DATA_LOSS, "%s/relay and %s/zones do not fit each other",
                                cli->dir, cli->dir);
    return BASE_STATUS_OK;
}

/* ---- one zone among them ---- */

static void dir_set(char **dir, const char *to)
{
    char *copy = base_strdup(to);

    free(*dir);
    *dir = copy;
}

void cli_zones_enter(struct cli *cli)
{
    if (!cli_has_zones(cli) && base_status_drop(cli_cell_load(cli)) == BASE_OK && *cli->cell.zones)
        dir_set(&cli->dir, dirname(base_arena_strdup(&cli->arena, cli->cell.zones)));
}

/* The cell of a zone, as a command finds it. */
static CH_WAITS struct cli cell_open(struct cli *cli, const char *zone)
{
    struct cli cell = { .env = cli->env, .bin_dir = cli->bin_dir };

    cell.dir = cell.given_dir = (char *)cli_path(cli, zone);
    base_status_drop(cli_cell_load(&cell));
    return cell;
}

static CH_WAITS void cell_close(struct cli *cell)
{
    cli_disconnect(cell);
    base_arena_free(&cell->arena);
}

void cli_each_cell(struct cli *cli, cli_cell_fn *fn, void *arg)
{
    struct system system;

    if (!cli_has_zones(cli)) {
        fn(cli, arg);
        return;
    }
    if (base_status_drop(system_load(cli, &system)) != BASE_OK)
        return;
    for (size_t i = 0; i < system.count; i++) {
        struct cli cell = cell_open(cli, system.zones[i].name);

        fn(&cell, arg);
        cell_close(&cell);
    }
}

static bool zone_runs(struct cli *cli, const char *zone)
{
    struct cli cell = { .env = cli->env, .dir = (char *)cli_path(cli, zone) };
    bool runs = cli_init_alive(&cell, NULL);

    base_arena_free(&cell.arena);
    return runs;
}

bool cli_zone_choose(struct cli *cli, const char *name)
{
    struct system system;
    size_t at = 0;

    if (name)
        cli_zones_enter(cli);
    else if (!cli_has_zones(cli))
        return true;
    base_status_drop(system_load(cli, &system));
    while (at < system.count && !(name ? strcmp(system.zones[at].name, name) == 0
                                       : zone_runs(cli, system.zones[at].name)))
        at++;
    if (!name && at == system.count)
        at = 0; /* none runs: the command says so */
    if (at >= system.count) {
        fprintf(stderr, "strata: there is no zone %s in %s; strata zones lists them\n",
                name ? name : "", cli->dir);
        return false;
    }
    dir_set(&cli->dir, cli_path(cli, system.zones[at].name));
    if (name)
        dir_set(&cli->given_dir, cli->dir);
    return true;
}

/* ---- the relay ---- */

static bool relay_runs(struct cli *cli)
{
    return cli_signal(cli, NULL, "relay", 0) > 0;
}

/* Writes the relay's file, and has the relay do what it says. */
static CH_WAITS struct base_status relay_apply(struct system *system)
{
    struct cli *cli = system->cli;
    const char *file = cli_path(cli, "relay");
    const char *argv[] = { base_arena_printf(&cli->arena, "%s/strata", cli->bin_dir), "zone-relay",
                           file, NULL };
    const char *environment[] = { base_arena_printf(&cli->arena, "STRATA_CELL_DIR=%s", cli->dir),
                                  "STRATA_ROLE=relay", NULL };
    struct ch_process_spec spec = { argv, environment, cli->dir, cli_path(cli, "relay.log"),
                                    false };
    struct ch_process *process;

    if (!relay_plan_write(file, &system->relay))
        return base_status_errno(errno, file);
    if (cli_signal(cli, NULL, "relay", SIGHUP) > 0)
        return BASE_STATUS_OK;
    /* The zones' common directory has no cell.json, but the defaults name the relay's sockets. */
    BASE_TRY(base_status_unless(cli_cell_load(cli), BASE_NOT_FOUND));
    BASE_TRY(cli_sockets_make(cli));
    BASE_TRY(ch_process_start(cli->env, &spec, &process));
    ch_process_free(process);
    return BASE_STATUS_OK;
}

/* ---- a command for several zones ---- */

struct part {
    struct cli *cli;
    const char **argv;
    const char *log;
    bool failed;
};

static void part_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct part *part = arg;
    struct ch_process_spec spec = { part->argv, NULL, ".", part->log, true };
    struct ch_process *process;
    int exit_status = -1;

    base_status_drop(ch_file_remove(part->cli->env, part->log));
    if (base_status_drop(ch_process_start(part->cli->env, &spec, &process)) == BASE_OK) {
        (void)!ch_process_wait(process, CH_NEVER, &exit_status);
        ch_process_free(process);
    }
    part->failed = exit_status != 0;
}

static CH_WAITS void part_print(const struct part *part)
{
    struct base_buf text = { 0 };

    base_status_drop(ch_file_read_all(part->cli->env, part->log, 1 << 20, &text));
    fprintf(stderr, "%.*s", BASE_FMT(base_buf_bytes(&text)));
    base_buf_free(&text);
}

/* Runs `strata argv…` for each of the zones, side by side. Prints what those say that fail.
 * False: one has failed. */
static CH_WAITS bool run_all(struct cli *cli, const struct ch_zone *zones, size_t count, int argc,
                             const char *const *argv)
{
    struct part parts[CLI_ZONES_MAX];
    struct ch_gather gather;
    bool good = true;

    ch_gather_init(&gather, "zones");
    for (size_t i = 0; i < count; i++) {
        const char *dir = cli_path(cli, zones[i].name);

        parts[i] = (struct part){ .cli = cli,
                                  .argv = BASE_NEW_ARRAY(&cli->arena, const char *, argc + 3),
                                  .log = base_arena_printf(&cli->arena, "%s/command.log", dir) };
        parts[i].argv[0] = base_arena_printf(&cli->arena, "%s/strata", cli->bin_dir);
        memcpy(parts[i].argv + 1, argv, (size_t)argc * sizeof(*argv));
        parts[i].argv[argc + 1] = base_arena_printf(&cli->arena, "--dir=%s", dir);
        ch_gather_add(&gather, part_fiber, &parts[i]);
    }
    ch_gather_wait(&gather);
    for (size_t i = 0; i < count; i++) {
        if (parts[i].failed) {
            fprintf(stderr, "strata: %s, zone %s:\n", argv[0], zones[i].name);
            part_print(&parts[i]);
        }
        good = good && !parts[i].failed;
    }
    return good;
}

int cli_zones_down(struct cli *cli, bool at_once)
{
    struct system system;
    struct ch_file *lock = NULL;
    struct base_status status = cli_lock(cli, &lock);
    bool good;

    if (!base_failed(status))
        status = system_load(cli, &system);
    if (base_failed(status)) {
        if (lock)
            ch_file_close(lock);
        return cli_fail(cli, status);
    }
    good = run_all(cli, system.zones, system.count, at_once ? 2 : 1,
                   (const char *const[]){ "down", "--kill" });
    cli_signal(cli, NULL, "relay", SIGTERM);
    good = cli_wait_gone(cli, NULL, "relay", RELAY_STOP_MS) && good;
    ch_file_close(lock);
    if (good)
        printf("%zu %s data stays in %s\n", system.count,
               system.count == 1 ? "zone is down; its" : "zones are down; their", cli->dir);
    return good ? CLI_OK : CLI_FAILED;
}

/* ---- up ---- */

/* A number without a unit is in milliseconds. */
static bool delay_parse(const char *text, int64_t *us)
{
    static const struct base_unit bare[] = { { "", CH_MS }, { 0 } };
    int64_t ns = 0;
    bool good = base_duration_parse(text, &ns) || base_quantity_parse(text, bare, &ns);

    *us = ns / 1000;
    return good && ns <= DELAY_MS_MAX * CH_MS;
}

/* A zone's first address. That of zone-c is 127.0.2.1. */
static const char *host_of(struct cli *cli, const char *zone)
{
    return base_arena_printf(&cli->arena, "127.0.%d.1", zone[strlen(zone) - 1] - 'a');
}

/* The first name that no zone has. */
static void name_choose(const struct ch_zone *zones, size_t count, char name[RELAY_NAME_MAX])
{
    char letter = 'a';

    do
        snprintf(name, RELAY_NAME_MAX, "zone-%c", letter++);
    while (ch_zone_find(zones, count, name));
}

/* Decides names and addresses. The zones that are there keep theirs. The relay's address of a zone
 * has port 1, which no process of the zone ever gets. */
static struct base_status zones_plan(struct system *system, size_t wanted)
{
    struct cli *cli = system->cli;
    struct ch_zone *zones = BASE_NEW_ARRAY(&cli->arena, struct ch_zone, CLI_ZONES_MAX);
    bool running = relay_runs(cli);

    if (wanted < system->count)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--zones %zu: there are %zu already, with their data", wanted,
                                system->count);
    if (system->count > 0)
        memcpy(zones, system->zones, system->count * sizeof(*zones));
    for (size_t i = 0; i < wanted; i++) {
        struct relay_zone *relay = &system->relay.zones[i];

        if (i >= system->count) {
            *relay = (struct relay_zone){ 0 };
            name_choose(zones, i, relay->name);
            zones[i] = (struct ch_zone){
                .name = relay->name,
                .masters = base_arena_printf(&cli->arena, "%s:%d", host_of(cli, relay->name),
                                             cli->cell.master_port),
            };
        }
        if (!running)
            relay->cut_in = relay->cut_out = false;
        snprintf(relay->address, sizeof(relay->address), "%s:1", host_of(cli, relay->name));
        zones[i].via = relay->address;
    }
    system->zones = zones;
    system->old_count = system->count;
    system->count = system->relay.count = wanted;
    return BASE_STATUS_OK;
}

/* Tells the folder of a new zone what its cell is called and where it is. `strata up` does the
 * rest, as for any cell. */
static CH_WAITS struct base_status cell_prepare(struct system *system, size_t i, bool witness)
{
    struct cli cell = cell_open(system->cli, system->zones[i].name);
    struct base_status status = BASE_STATUS_OK;

    if (witness && cell.cell_there && !cell.cell.witness)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "zone %s has data already; --witness is for a new zone",
                                  system->zones[i].name);
    if (!cell.cell_there) {
        cell.cell.cell = (char *)system->zones[i].name;
        cell.cell.host = (char *)host_of(system->cli, system->zones[i].name);
        cell.cell.zones = (char *)cli_path(system->cli, "zones");
        cell.cell.witness = cell.cell.witness || witness;
        status = ch_dir_make(cell.env, cell.dir);
        if (!base_failed(status))
            status = cli_cell_save(&cell);
    }
    cell_close(&cell);
    return status;
}

/* A zone whose folder is lost must not begin anew in its old place. The others would take its empty
 * tables for complete, and as the first zone it would found the shards again. */
static CH_WAITS struct base_status folders_check(struct system *system, const char *only)
{
    const char *lost = NULL;
    bool begun = false; /* else an `up` was interrupted before it had made the folders */

    for (size_t i = 0; i < system->count; i++) {
        const char *name = system->zones[i].name;
        struct cli cell = cell_open(system->cli, name);

        if (!*cell.cell.zones && (!only || strcmp(name, only) == 0))
            lost = name;
        begun = begun || cell.cell.founded;
        cell_close(&cell);
    }
    if (!lost || !begun)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s/cell.json cannot be read. If the zone is lost, start the others "
                            "with strata zone start, and run strata zone remove %s. Then strata "
                            "up --zones %zu makes a new one",
                            cli_path(system->cli, lost), lost, system->count);
}

static CH_WAITS struct base_status system_plan(struct cli *cli, struct system *system,
                                               const struct cli_args *args)
{
    const char *delay = cli_text(args, "--zone-delay", NULL);
    struct base_status status = base_status_unless(system_load(cli, system), BASE_NOT_FOUND);
    if (!base_failed(status) && delay && !delay_parse(delay, &system->relay.delay_us))
        status = base_status_make(BASE_INVALID_ARGUMENT,
                                  "--zone-delay %s: must be a duration such as 30ms, at most %d ms",
                                  delay, DELAY_MS_MAX);
    if (!base_failed(status))
        status = folders_check(system, NULL);
    if (!base_failed(status))
        status = zones_plan(system, (size_t)cli_number(args, "--zones", (int64_t)system->count));
    if (!base_failed(status))
        status = cli_zones_write(cli, cli_path(cli, "zones"), system->zones, system->count);
    if (!base_failed(status))
        status = relay_apply(system);
    for (size_t i = 0; i < system->count && !base_failed(status); i++)
        status = cell_prepare(system, i, cli_has(args, "--witness") && i + 1 == system->count);
    return status;
}

/* Until the new zones are complete, the system depends on the old ones, or on its first. That takes
 * a second or two when there are no rows. The command does not wait for a long copy. */
static CH_WAITS void copies_wait(struct system *system, bool last_is_witness)
{
    struct cli *cli = system->cli;
    ch_time deadline = ch_in(cli->env, COPY_MS * CH_MS);

    for (size_t i = system->old_count; i + last_is_witness < system->count; i++)
        while (cli_copies_lack(cli, system->zones[i].name) && cli_poll(cli, COPY_POLL_MS, deadline))
            continue;
}

static bool is_for_each_zone(const struct cli_flag *flag)
{
    for (const struct cli_flag *global = cli_global_flags; global->name; global++)
        if (flag == global)
            return false;
    return strcmp(flag->name, "--zones") != 0 && strcmp(flag->name, "--zone-delay") != 0 &&
           strcmp(flag->name, "--witness") != 0;
}

static CH_WAITS bool zones_start(struct system *system, const struct cli_args *args)
{
    struct base_arena *arena = &system->cli->arena;
    const char **argv = BASE_NEW_ARRAY(arena, const char *, args->given_count + 1);
    int argc = 0;

    argv[argc++] = "up";
    for (size_t i = 0; i < args->given_count; i++) {
        const struct cli_flag *flag = args->given[i].flag;

        if (is_for_each_zone(flag))
            argv[argc++] = flag->type == CLI_SWITCH
                               ? flag->name
                               : base_arena_printf(arena, "%s=%s", flag->name, args->given[i].text);
    }
    return run_all(system->cli, system->zones, system->count, argc, argv);
}

static int zones_list(struct cli *cli, const struct cli_args *args) CH_WAITS;

static CH_WAITS void ballast_spend(struct cli *cell, void *arg)
{
    if (!cli_init_alive(cell, NULL))
        clu_ballast_spend(cell->env, cell->dir);
}

int cli_zones_up(struct cli *cli, const struct cli_args *args)
{
    struct system system;
    struct ch_file *lock = NULL;
    ch_time began = ch_now(cli->env);
    struct base_status status = cli_has_zones(cli) ? BASE_STATUS_OK : clu_path_check(cli->dir);
    bool good = false;

    if (!base_failed(status))
        status = ch_dir_make(cli->env, cli->dir);
    if (!base_failed(status) && base_status_drop(cli_cell_load(cli)) != BASE_NOT_FOUND)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "%s holds a cluster already; zones need a directory of their own",
                                  cli->dir);
    if (!base_failed(status)) {
        cli_each_cell(cli, ballast_spend, NULL);
        status = cli_lock(cli, &lock);
    }
    if (!base_failed(status))
        status = system_plan(cli, &system, args);
    if (!base_failed(status))
        good = zones_start(&system, args);
    if (lock)
        ch_file_close(lock);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (!good)
        return CLI_FAILED;
    copies_wait(&system, cli_has(args, "--witness"));
    printf("%zu %s up (%.1f s)\n", system.count, system.count == 1 ? "zone is" : "zones are",
           (double)(ch_now(cli->env) - began) / (double)CH_S);
    return zones_list(cli, args);
}

/* ---- strata zones ---- */

static CH_WAITS void zone_row(struct system *system, size_t i, struct cli_table *table,
                              const struct cli_group *shards, size_t shard_count)
{
    struct cli *cli = system->cli;
    struct cli cell = cell_open(cli, system->zones[i].name);
    size_t on = 0, all = cell.cell.machine_count;

    for (size_t k = 0; k < all; k++)
        on += cli_init_alive(&cell, cell.cell.machines[k].name);

    const char *doors[CLI_FRONTS];
    for (size_t k = 0; k < CLI_FRONTS; k++)
        doors[k] =
            cell.cell.witness || !cell.cell.fronts[k].port
                ? NULL
                : base_arena_strdup(&cli->arena, cli_front_address(&cell, &cell.cell.fronts[k]));

    const char *cells[] = {
        system->zones[i].name,
        cell.cell.witness ? "witness" : "data",
        on > 0 ? relay_zone_state(&system->relay.zones[i]) : "down",
        on == all ? base_arena_printf(&cli->arena, "%zu", all)
                  : base_arena_printf(&cli->arena, "%zu of %zu", on, all),
        cli_decimal(&cli->arena, all),
        cli_decimal(&cli->arena, on),
        doors[0],
        doors[1],
        cli_shards_led(cli, shards, shard_count, system->zones[i].name),
        doors[CLI_FRONT_CONSOLE],
    };

    cli_table_row(table, cells);
    cell_close(&cell);
}

/* Loads the zones of the folder, or of the system whose zone it is. False, with a message on
 * stderr: there are none. */
static CH_WAITS bool system_need(struct cli *cli, struct system *system)
{
    struct base_status status;

    cli_zones_enter(cli);
    status = system_load(cli, system);
    if (!base_failed(status))
        return true;
    if (status.code == BASE_NOT_FOUND)
        fprintf(stderr, "strata: there are no zones in %s; strata up --zones 3 makes some\n",
                cli->dir);
    else
        fprintf(stderr, "strata: %s\n", base_status_text(&status));
    base_status_free(&status);
    return false;
}

static int zones_list(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "ZONE", "zone" },
                                                       { "KIND", "kind" },
                                                       { "STATE", "state" },
                                                       { "MACHINES" },
                                                       { NULL, "machines", CLI_JSON_AS_NUMBER },
                                                       { NULL, "machinesOn", CLI_JSON_AS_NUMBER },
                                                       { "DATASTORE", "datastore" },
                                                       { "BIGTABLE", "bigtable" },
                                                       { "LEADS SHARDS", "leadsShards",
                                                         CLI_JSON_AS_NUMBER },
                                                       { "CONSOLE", "console" },
                                                       { 0 } };
    struct system system;
    struct cli_group *shards;
    size_t shard_count;

    if (cli_is_fleet(cli))
        return cli_cell_need(cli) ? cli_zones_of_fleet(cli) : CLI_USAGE;
    if (!system_need(cli, &system))
        return CLI_USAGE;
    shard_count = cli_shards_ask(cli, &shards);
    struct cli_table table = cli_table_of(&cli->arena, columns);

    for (size_t i = 0; i < system.count; i++)
        zone_row(&system, i, &table, shards, shard_count);
    cli_table_show(&table, cli->json, "zones");
    cli_copies_print(cli);
    if (system.relay.delay_us > 0)
        fprintf(cli_remarks(cli), "from zone to zone: %g ms\n",
                (double)system.relay.delay_us / 1000);
    if (!relay_runs(cli))
        fprintf(cli_remarks(cli),
                "the relay between them does not run: strata up starts it; see %s/relay.log\n",
                cli->dir);
    return CLI_OK;
}

static CH_WAITS int zones_connect(struct cli *cli, const struct cli_args *args)
{
    if (args->count > CLI_ZONES_MAX)
        return cli_usage(args, "there can be at most %d zones", CLI_ZONES_MAX);
    return cli_exit(cli, cli_zones_connect(cli, (int)args->count, args->words));
}

/* ---- strata zone ---- */

/* Loads the zones and finds the one of that name. Returns the exit code. */
static CH_WAITS int zone_find(struct cli *cli, const char *name, struct system *system, size_t *at)
{
    if (!system_need(cli, system))
        return CLI_USAGE;
    for (*at = 0; *at < system->count; ++*at)
        if (strcmp(system->zones[*at].name, name) == 0)
            return CLI_OK;
    fprintf(stderr, "strata: there is no zone %s; strata zones lists them\n", name);
    return CLI_FAILED;
}

static CH_WAITS int cut(struct system *system, size_t i, bool in, bool out, bool is_cut)
{
    struct cli *cli = system->cli;
    struct relay_zone *zone = &system->relay.zones[i];
    struct base_status status;

    zone->cut_in = in ? is_cut : zone->cut_in;
    zone->cut_out = out ? is_cut : zone->cut_out;
    status = relay_apply(system);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("zone %s: %s\n", zone->name, relay_zone_state(zone));
    return CLI_OK;
}

static CH_WAITS int zone_run(struct system *system, size_t i, int argc, const char *const *argv,
                             const char *done)
{
    if (!run_all(system->cli, &system->zones[i], 1, argc, argv))
        return CLI_FAILED;
    printf("zone %s is %s\n", system->zones[i].name, done);
    return CLI_OK;
}

/* Before the first zone goes, another one takes its line in the file. It is one that has data,
 * because the first zone adds shards. The caller writes the files. */
static CH_WAITS struct base_status first_replace(struct system *system, size_t *at)
{
    for (size_t i = 1; i < system->count; i++) {
        struct cli cell = cell_open(system->cli, system->zones[i].name);
        bool takes = !cell.cell.witness && base_status_drop(cli_shards_founded(&cell)) == BASE_OK;
        struct ch_zone zone = system->zones[i];
        struct relay_zone relay = system->relay.zones[i];

        cell_close(&cell);
        if (!takes)
            continue;
        system->zones[i] = system->zones[0];
        system->zones[0] = zone;
        system->relay.zones[i] = system->relay.zones[0];
        system->relay.zones[0] = relay;
        *at = i;
        return BASE_STATUS_OK;
    }
    return base_status_make(BASE_UNAVAILABLE,
                            "no clustermaster of another zone with data answers; run the command "
                            "again when one does");
}

/* Gives a zone up. Its folder is put aside: its Bigtable tables are nowhere else. */
static CH_WAITS int system_leave(struct system *system, size_t at, bool yes)
{
    struct cli *cli = system->cli;
    const char *name = system->zones[at].name;
    struct base_status status;

    if (!cli_agreed(yes, "zone %s is removed for good, with its Bigtable tables", name))
        return CLI_FAILED;
    status = cli_shards_leave(cli, name); /* while it runs: of two zones both must agree */
    if (!base_failed(status) && at == 0)
        status = first_replace(system, &at);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (zone_runs(cli, name) &&
        !run_all(cli, &system->zones[at], 1, 1, (const char *const[]){ "down" }))
        return CLI_FAILED;
    system->relay.count = --system->count;
    memmove(&system->zones[at], &system->zones[at + 1],
            (system->count - at) * sizeof(*system->zones));
    memmove(&system->relay.zones[at], &system->relay.zones[at + 1],
            (system->count - at) * sizeof(*system->relay.zones));
    status = cli_zones_write(cli, cli_path(cli, "zones"), system->zones, system->count);
    if (!base_failed(status))
        status = relay_apply(system);
    if (!base_failed(status))
        status = cli_put_aside(cli, cli_path(cli, name));
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("zone %s is removed\n", name);
    return CLI_OK;
}

static CH_WAITS int zone_stop(struct cli *cli, const struct cli_args *args)
{
    struct system system;
    size_t at = 0;
    int value = zone_find(cli, args->words[0], &system, &at);

    if (value != CLI_OK)
        return value;
    if (cli_copies_need(cli, args->words[0]))
        cli_copies_warn(args->words[0]);
    return zone_run(&system, at, cli_has(args, "-9") ? 2 : 1,
                    (const char *const[]){ "down", "--kill" }, "down");
}

static CH_WAITS int zone_start(struct cli *cli, const struct cli_args *args)
{
    struct system system;
    size_t at = 0;
    int value = zone_find(cli, args->words[0], &system, &at);

    if (value == CLI_OK)
        value = cli_exit(cli, folders_check(&system, args->words[0]));
    return value == CLI_OK ? zone_run(&system, at, 1, (const char *const[]){ "up" }, "up") : value;
}

static CH_WAITS int zone_partition(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_flag direction = { "direction", CLI_CHOICE, "in|out" };
    const char *way = args->count > 1 ? args->words[1] : "";
    struct system system;
    size_t at = 0;

    if (*way && !cli_value_parse(&direction, way, NULL))
        return CLI_USAGE;
    int value = zone_find(cli, args->words[0], &system, &at);

    if (value != CLI_OK)
        return value;
    if (cli_copies_need(cli, args->words[0]))
        cli_copies_warn(args->words[0]);
    return cut(&system, at, strcmp(way, "out") != 0, strcmp(way, "in") != 0, true);
}

static CH_WAITS int zone_heal(struct cli *cli, const struct cli_args *args)
{
    struct system system;
    size_t at = 0;
    int value = zone_find(cli, args->words[0], &system, &at);

    return value == CLI_OK ? cut(&system, at, true, true, false) : value;
}

static CH_WAITS int zone_remove(struct cli *cli, const struct cli_args *args)
{
    bool yes = cli_has(args, "--yes");
    struct system system;
    size_t at = 0;

    if (cli_is_fleet(cli))
        return cli_cell_need(cli) ? cli_zone_distrust(cli, args->words[0], yes) : CLI_USAGE;
    int value = zone_find(cli, args->words[0], &system, &at);

    return value == CLI_OK ? system_leave(&system, at, yes) : value;
}

const struct cli_command cli_zone_commands[] = {
    { "zones", NULL, "Show the zones and how many shards each one leads", "zones", zones_list,
      CLI_ALL_ZONES, CLI_FLAGS(CLI_FLAG_JSON) },
    { "zones connect", "CONTEXT CONTEXT...",
      "Make clusters on several hosts the zones of one system", "zones connect east west north",
      zones_connect, CLI_ALL_ZONES,
      .details = "Name one context for each zone, also for those that are connected already." },
    { "zone", NULL, "Stop, start, partition or remove a zone" },
    { "zone stop", "NAME", "Stop a zone of a local cluster", "zone stop zone-b", zone_stop,
      CLI_ALL_ZONES,
      CLI_FLAGS({ "-9", CLI_SWITCH, NULL, "Kill its processes, as a power failure would." }) },
    { "zone start", "NAME", "Start a zone of a local cluster", "zone start zone-b", zone_start,
      CLI_ALL_ZONES },
    { "zone partition", "NAME [in|out]", "Cut a zone of a local cluster off from the others",
      "zone partition zone-b", zone_partition, CLI_ALL_ZONES,
      .details = "With in or out, only the traffic in that direction stops." },
    { "zone heal", "NAME", "End the partition of a zone", "zone heal zone-b", zone_heal,
      CLI_ALL_ZONES },
    { "zone remove", "NAME", "Remove a zone for good", "zone remove zone-c", zone_remove,
      CLI_ALL_ZONES, CLI_FLAGS(CLI_FLAG_YES),
      .details = "Its Bigtable tables are lost, because no other zone has them. On several hosts, "
                 "run this command in each zone that stays." },
    { 0 },
};
