/* offline.c: see offline.h. */
#include "offline.h"

#include <sys/param.h>
#include <unistd.h>

#include "chassis/floor.h"
#include "chassis/levels.h"
#include "chassis/marker.h"
#include "chassis/version.h"
#include "clustermgr/ballast.h"
#include "clustermgr/older.h"
#include "clustermgr/recover.h"
#include "clustermgr/versions.h"
#include "common/level.h"
#include "old_cell.h"
#include "zones/zones.h"

#define NO_ROLLBACK "There is no rollback, except to a copy of %s that you have made before"

static bool is_here(struct cli *cli, const struct clu_cluster_machine *machine)
{
    return !cli_is_fleet(cli) || strcmp(machine->name, cli->cell.self) == 0;
}

/* NULL: the machine is on another host, or has no clustermaster. */
static const char *master_dir(struct cli *cli, const struct clu_cluster_machine *machine)
{
    if (!is_here(cli, machine) || !cli_has_master(cli, machine->name))
        return NULL;
    return base_arena_printf(&cli->arena, "%s/%s", cli_machine_dir(cli, machine->name),
                             clu_master_directory(machine->seat, &cli->arena));
}

/* ---- what this host has ---- */

/* The level that all of this host's clustermasters have noted. An upgrade may have been interrupted
 * between two notes. 0: one has no note, or the host has no clustermaster. */
static CH_WAITS uint32_t noted_level(struct cli *cli)
{
    uint32_t lowest = UINT32_MAX;

    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const char *dir = master_dir(cli, &cli->cell.machines[i]);
        uint32_t level = dir ? ch_level_note_read(cli->env, dir) : UINT32_MAX;

        lowest = MIN(lowest, level);
    }
    return lowest == UINT32_MAX ? 0 : lowest;
}

/* The level with which this host's clustermasters would start. 0: it is not known. */
static CH_WAITS uint32_t stored_level(struct cli *cli)
{
    uint32_t highest = noted_level(cli);

    if (highest >= CH_LEVEL_FLOOR)
        return highest;
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const char *dir = master_dir(cli, &cli->cell.machines[i]);
        uint32_t level = dir ? clu_logged_level(cli->env, dir, cli->cell.cell) : 0;

        highest = MAX(highest, level);
    }
    return highest;
}

/* What the zones in a directory have together. A cluster without zones counts as one zone. */
struct zones_state {
    bool runs;
    /* The lowest and the highest level that are known, or 0. */
    uint32_t lowest, highest;
    /* Whether every zone has notes of this program's level. The logs cannot tell that, because a
     * host that was forgotten and started has got the new level from the others. */
    bool is_done;
};

static CH_WAITS void zone_look(struct cli *zone, void *arg)
{
    struct zones_state *state = arg;
    struct clu_dir dir = cli_dir(zone);

    state->runs =
        state->runs || clu_processes_count(&dir, *zone->cell.self ? zone->cell.self : NULL, "") > 0;
    uint32_t level = state->runs ? 0 : stored_level(zone);

    if (level > 0 && (state->lowest == 0 || level < state->lowest))
        state->lowest = level;
    state->highest = MAX(state->highest, level);
    state->is_done = state->is_done && noted_level(zone) >= ch_program_level();
}

static CH_WAITS struct zones_state zones_look(struct cli *cli)
{
    struct zones_state state = { .is_done = true };

    cli_each_cell(cli, zone_look, &state);
    return state;
}

/* ---- upgrading ---- */

/* A machine without a stored version runs the binaries of the init that starts it. The agent's
 * state names a version for each task too, so the old binaries must be gone. With its note, the
 * agent starts although no clustermaster leads, and a recovery can then call it. */
static CH_WAITS struct base_status machine_upgrade(struct cli *cli, const char *machine)
{
    const char *dir = cli_agent_dir(cli, machine);
    struct clu_versions versions = clu_versions_of(cli->env, dir, &cli->arena);

    BASE_TRY(clu_versions_write(&versions, "trial", ""));
    BASE_TRY(clu_versions_write(&versions, "current", ""));
    BASE_TRY(clu_versions_prune(&versions, (const char *const[]){ NULL }));
    BASE_TRY(base_status_unless(ch_dir_sync(cli->env, versions.folder), BASE_NOT_FOUND));
    return base_status_unless(ch_level_note_write(cli->env, dir, CH_LEVEL_FLOOR), BASE_NOT_FOUND);
}

/* The note comes second, because it tells a repeat of the command that this step is done. */
static CH_WAITS struct base_status rise_request(struct cli *cli, const char *dir)
{
    const char *due = base_arena_printf(&cli->arena, "%s/" CLU_RISE_DUE_FILE, dir);

    BASE_TRY(ch_marker_set(cli->env, due));
    return ch_level_note_write(cli->env, dir, ch_program_level());
}

/* A machine that has lost its directory is passed over, and stays lost. */
static CH_WAITS struct base_status zone_upgrade(struct cli *cli)
{
    const struct clu_cluster_machine *end = cli->cell.machines + cli->cell.machine_count;

    clu_ballast_spend(cli->env, cli->dir);
    if (!cli_is_fleet(cli))
        BASE_TRY(cli_old_directories_restore(cli));
    for (const struct clu_cluster_machine *at = cli->cell.machines; at < end; at++)
        if (is_here(cli, at))
            BASE_TRY(base_status_wrap(machine_upgrade(cli, at->name), "machine %s", at->name));
    for (const struct clu_cluster_machine *at = cli->cell.machines; at < end; at++) {
        const char *dir = master_dir(cli, at);

        if (dir)
            BASE_TRY(base_status_unless(rise_request(cli, dir), BASE_NOT_FOUND));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS void zone_upgrade_in_turn(struct cli *zone, void *arg)
{
    struct base_status *status = arg;

    if (!base_failed(*status))
        *status = zone_upgrade(zone);
}

static CH_WAITS struct base_status zones_upgrade(struct cli *cli)
{
    struct base_status status = BASE_STATUS_OK;

    cli_each_cell(cli, zone_upgrade_in_turn, &status);
    return base_status_wrap(status, "the upgrade is not complete, so repeat this command");
}

/* ---- the callers ---- */

static CH_WAITS struct base_status offline(struct cli *cli, bool yes)
{
    struct zones_state state = zones_look(cli);
    const char *what = cli_is_fleet(cli) ? "this machine" : "the cluster";

    if (cli_is_fleet(cli) && !*cli->cell.self)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this host is no machine of cluster %s; run the command on each of "
                                "its hosts",
                                cli->cell.cell);
    if (state.runs)
        return base_status_make(BASE_FAILED_PRECONDITION, "%s is running; first run strata down",
                                what);
    BASE_TRY(ch_level_known("the cluster", state.highest, BASE_BYTES_EMPTY));
    if (cli_is_fleet(cli)) /* A host that has been upgraded may run already. */
        BASE_TRY(base_status_wrap(cli_older_machines_check(cli, ch_program_level()),
                                  "first stop all machines of all zones"));
    if (state.is_done) {
        printf("%s has feature level %u already; strata up starts it\n", what, state.highest);
        return BASE_STATUS_OK;
    }
    if (!cli_agreed(yes, "this upgrades %s to version %s and feature level %u. " NO_ROLLBACK, what,
                    ch_version(), ch_program_level(), cli->dir))
        return base_status_make(BASE_CANCELLED, "nothing has changed");
    if (yes)
        fprintf(stderr, "note: " NO_ROLLBACK ".\n", cli->dir);
    BASE_TRY(zones_upgrade(cli));
    printf("%s is upgraded to version %s and feature level %u; %s\n", what, ch_version(),
           ch_program_level(),
           cli_is_fleet(cli) ? "upgrade the other hosts, and then start all machines"
                             : "strata up starts it");
    return BASE_STATUS_OK;
}

int cli_upgrade_offline(struct cli *cli, const struct cli_args *args)
{
    struct ch_file *lock = NULL;

    cli_zones_enter(cli); /* The zones share their logs, so one is never upgraded alone. */
    if (!cli_has_zones(cli) && !cli_cell_need_here(cli))
        return CLI_USAGE;
    struct base_status status = cli_lock(cli, &lock);

    if (base_failed(status))
        return cli_fail(cli, status);
    status = offline(cli, cli_has(args, "--yes"));
    ch_file_close(lock);
    return cli_exit(cli, status);
}

struct base_status cli_offline_if_below_floor(struct cli *cli)
{
    struct zones_state state = zones_look(cli);

    if (state.runs || state.lowest == 0 || state.lowest >= CH_LEVEL_FLOOR)
        return BASE_STATUS_OK;
    BASE_TRY(ch_level_known("a zone", state.highest, BASE_BYTES_EMPTY));
    const char *warning = base_arena_printf(
        &cli->arena, "the cluster has feature level %u, and is upgraded to level %u. " NO_ROLLBACK,
        state.lowest, ch_program_level(), cli->dir);

    if (!isatty(STDIN_FILENO))
        fprintf(stderr, "note: %s.\n", warning);
    else if (!cli_agreed(false, "%s", warning))
        return base_status_make(BASE_CANCELLED, "nothing has changed");
    return zones_upgrade(cli);
}

struct base_status cli_offline_for_emulator(struct cli *cli)
{
    uint32_t level = stored_level(cli);

    if (level == 0 || level >= ch_program_level())
        return BASE_STATUS_OK;
    fprintf(stderr,
            "[strata] The data goes from feature level %u to %u. Older releases cannot open it "
            "afterwards.\n",
            level, ch_program_level());
    return zone_upgrade(cli);
}

struct base_status cli_stored_floor_check(struct cli *cli)
{
    uint32_t level = cli_is_fleet(cli) ? 0 : stored_level(cli);

    return level == 0 ? BASE_STATUS_OK : ch_floor_check(level);
}
