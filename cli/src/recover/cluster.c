/* cluster.c: `strata recover cluster` makes a working cluster of the machines that are left.
 *
 * It stops them, rebuilds one blockmaster and one clustermaster on this host, and removes the lost
 * machines from this host's files. Then it starts the machines, recovers the shards that have no
 * leader, waits until all shards have replayed their logs, and checks the data. Each step may be
 * done twice, so a repeat after a kill begins again with the first or the second half, as the note
 * of plan.h says. */
#include <string.h>
#include <unistd.h>

#include "access/fleet.h"
#include "chassis/version.h"
#include "check/check.h"
#include "clustermgr/versions.h"
#include "console/cell.h"
#include "dialogue.h"
#include "hosts.h"
#include "plan.h"
#include "replay.h"
#include "shard.h"
#include "tablet/damage.h"
#include "zones/shards.h"

enum { START_S = 600, POLL_MS = 100 };

/* ---- while the machines are stopped ---- */

/* A host's service starts its init again, which then waits for DIR/machine. */
static CH_WAITS struct base_status machines_stop(struct cli *cli)
{
    if (cli_is_fleet(cli))
        BASE_TRY(
            base_status_unless(ch_file_remove(cli->env, cli_path(cli, "machine")), BASE_NOT_FOUND));
    if (!cli_stop(cli, cli_is_fleet(cli) ? cli->cell.self : NULL, true))
        return base_status_make(BASE_DEADLINE_EXCEEDED,
                                "some processes of the cluster in %s did "
                                "not stop",
                                cli->dir);
    return BASE_STATUS_OK;
}

/* The machine is to run this version, and no task before the new clustermaster assigns it. */
static CH_WAITS struct base_status agent_reset(struct cli *cli, const char *machine)
{
    const char *dir = cli_agent_dir(cli, machine);
    const char *state = base_arena_printf(&cli->arena, "%s/agent-state", dir), *current;
    struct clu_versions versions = clu_versions_of(cli->env, dir, &cli->arena);
    struct clu_package package = { cli->env, &cli->arena, cli->bin_dir };

    BASE_TRY(clu_versions_read(&versions, "current", &current));
    if (*current && strcmp(current, ch_version()) != 0) {
        BASE_TRY(clu_package_read(&package));
        BASE_TRY(clu_versions_copy(&versions, &package));
        BASE_TRY(clu_versions_write(&versions, "trial", ""));
        BASE_TRY(clu_versions_write(&versions, "current", package.version));
    }
    return cli_put_aside(cli, state);
}

/* An older command has begun the recovery, and its version may be unable to run the cluster. */
static CH_WAITS struct base_status older_versions_replace(struct cli *cli)
{
    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const char *machine = cli->cell.machines[i].name, *current = "";
        struct clu_versions versions =
            clu_versions_of(cli->env, cli_agent_dir(cli, machine), &cli->arena);

        if (cli_machine_is_here(cli, machine))
            BASE_TRY(clu_versions_read(&versions, "current", &current));
        if (*current && strverscmp(current, ch_version()) < 0) {
            BASE_TRY(machines_stop(cli));
            BASE_TRY(agent_reset(cli, machine));
        }
    }
    return BASE_STATUS_OK;
}

/* Writes the machine's roster without the lost machines to a directory of credentials. */
static CH_WAITS struct base_status roster_write(struct cli *cli, const struct cli_recovery *plan,
                                                const char *dir)
{
    const char *roster =
        clu_roster_of_survivors(base_bytes_str(plan->master.roster), plan->master.survivors,
                                plan->master.survivor_count, &cli->arena);

    return cli_recovery_is_missing(dir)
               ? BASE_STATUS_OK
               : clu_credentials_write(cli->env, dir, "roster", base_bytes_str(roster));
}

static CH_WAITS struct base_status lost_forget(struct cli *cli, const struct cli_recovery *plan)
{
    struct clu_cluster *cell = &cli->cell;
    size_t kept = 0;

    for (size_t i = 0; i < cell->machine_count; i++) {
        if (!cli_recovery_loses(plan, cell->machines[i].name))
            cell->machines[kept++] = cell->machines[i];
        else
            BASE_TRY(cli_put_aside(cli, cli_machine_dir(cli, cell->machines[i].name)));
    }
    cell->machine_count = kept;
    cell->masters[0] = plan->master.survivors[0];
    cell->master_count = 1;
    if (cli_is_fleet(cli)) {
        BASE_TRY(roster_write(cli, plan, cli_path(cli, "credentials")));
        BASE_TRY(roster_write(cli, plan, cli_path(cli, "admin")));
    }
    return cli_cell_save(cli);
}

/* The log may come from another machine. The agent would then take the task's directory for a stale
 * one, by the number in INDEX.data. It accepts a directory that has no number. */
static CH_WAITS struct base_status blockmaster_rebuild(struct cli *cli, struct cli_recovery *plan)
{
    const char *job =
        base_arena_printf(&cli->arena, "%s/tasks/blockmaster", plan->master.agent_dir);
    const char *number = base_arena_printf(&cli->arena, "%s.data", plan->blocks.dir);

    BASE_TRY(ch_dir_make_durable(cli->env, job));
    BASE_TRY(base_status_unless(ch_file_remove(cli->env, number), BASE_NOT_FOUND));
    BASE_TRY(ch_dir_make_durable(cli->env, plan->blocks.dir));
    BASE_TRY(
        ch_dir_make_durable(cli->env, base_arena_printf(&cli->arena, "%s/log", plan->blocks.dir)));
    return blk_master_recover(cli->env, &plan->blocks, &cli->arena, &plan->report);
}

/* A local machine uses the same directory if it gets a clustermaster again. */
static CH_WAITS struct base_status clustermaster_rebuild(struct cli *cli,
                                                         const struct cli_recovery *plan)
{
    BASE_TRY(ch_dir_make_durable(cli->env, plan->master.dir));
    BASE_TRY(clu_master_recover(cli->env, &plan->master));
    for (size_t i = 1; i < plan->master_logs.count && !cli_is_fleet(cli); i++)
        BASE_TRY(cli_put_aside(cli, plan->master_logs.all[i].path));
    return BASE_STATUS_OK;
}

/* The blockmaster comes first. The new clustermaster's log no longer says where the other
 * blockmasters were, so a repeat after a kill could not find the newest one. */
static CH_WAITS struct base_status logs_replace(struct cli *cli, struct cli_recovery *plan)
{
    BASE_TRY(cli_recovery_note(cli, plan));
    plan->stage = CLI_RECOVERY_REPLACING;
    BASE_TRY(machines_stop(cli));
    BASE_TRY(cli_hosts_stop(cli, plan->master.survivors, plan->master.survivor_count));
    if (plan->master.survivor_count > 1) /* a group with a majority has gone on since the plan */
        BASE_TRY(cli_recovery_logs_choose(cli, plan));
    BASE_TRY(blockmaster_rebuild(cli, plan));
    BASE_TRY(clustermaster_rebuild(cli, plan));
    for (size_t i = 0; i < plan->master.survivor_count; i++)
        if (cli_machine_is_here(cli, plan->master.survivors[i]))
            BASE_TRY(agent_reset(cli, plan->master.survivors[i]));
    BASE_TRY(lost_forget(cli, plan));
    BASE_TRY(ch_file_rename(cli->env, cli_path(cli, CLI_RECOVERY_STOPPED),
                            cli_path(cli, CLI_RECOVERY_STARTED)));
    BASE_TRY(ch_dir_sync(cli->env, cli->dir));
    printf("The masters' logs are replaced. The old files are beside them, in replaced-N.\n");
    cli_reconnect(cli);
    return cli_cell_load(cli);
}

/* ---- while they run ---- */

/* Only an administrator may recover shards, and the only one may have been on a lost machine. */
static CH_WAITS struct base_status fleet_start(struct cli *cli)
{
    BASE_TRY(cli_fleet_start(cli));
    cli_act_as_machine(cli, false);
    if (cli_is_admin(cli) && base_status_drop(cli_cell_refresh(cli)) == BASE_OK)
        return BASE_STATUS_OK;
    printf("This machine gets the administrator `recovery`. If a lost machine had the key of "
           "another one, use strata admin delete.\n");
    return cli_admin_enroll(cli, "recovery");
}

static CH_WAITS struct base_status machines_start(struct cli *cli)
{
    if (cli_is_fleet(cli))
        return fleet_start(cli);
    for (size_t i = 0; i < cli->cell.machine_count; i++)
        if (!cli_init_alive(cli, cli->cell.machines[i].name))
            BASE_TRY(cli_machine_start(cli, &cli->cell.machines[i]));
    return BASE_STATUS_OK;
}

static CH_WAITS uint32_t shards_count(struct cli *cli)
{
    struct cli_txserver *servers;
    uint32_t count = 0;

    for (size_t i = cli_txservers_ask(cli, &servers); i-- > 0;)
        if (servers[i].told && servers[i].told->shards > count)
            count = servers[i].told->shards;
    return count;
}

/* One pass. UNAVAILABLE: a txserver is still starting, or a shard is electing its leader.
 * A recovered shard may name further ones, which were added while the clustermaster lagged. */
static CH_WAITS struct base_status shards_try(struct cli *cli)
{
    uint32_t shard = 0, count;

    while ((count = shards_count(cli)) > shard)
        for (; shard < count; shard++) {
            struct base_status status = cli_recover_shard(cli, shard);

            BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
            if (status.code == BASE_NOT_FOUND) {
                BASE_TRY(cli_shards_declare(cli, count));
                return base_status_make(BASE_UNAVAILABLE, "a txserver knows no shard %u", shard);
            }
        }
    return count ? BASE_STATUS_OK
                 : base_status_make(BASE_UNAVAILABLE, "no txserver answers; see strata ps");
}

static CH_WAITS struct base_status shards_recover(struct cli *cli, ch_time deadline)
{
    for (;;) {
        struct base_status status = shards_try(cli);

        if ((status.code != BASE_UNAVAILABLE && status.code != BASE_ABORTED) ||
            !cli_poll(cli, POLL_MS, deadline))
            return status;
        base_status_free(&status);
    }
}

static CH_WAITS struct base_status cluster_start(struct cli *cli, bool logs_replaced)
{
    ch_time deadline = ch_in(cli->env, START_S * CH_S);

    fflush(stdout);
    BASE_TRY(machines_start(cli));
    BASE_TRY(tab_damage_wait(cli->env, cli_observed(cli)->naming, cli->cell.cell, deadline));
    BASE_TRY(shards_recover(cli, deadline));
    BASE_TRY(cli_replay_wait(cli, logs_replaced, deadline));
    return cli_tasks_wait(cli, deadline);
}

/* ---- the command ---- */

static bool lost_take(struct cli *cli, const struct cli_args *args, struct cli_recovery *plan)
{
    char *names = base_arena_strdup(&cli->arena, cli_list(args, "--lost", &cli->arena));

    for (const char *name; (name = strsep(&names, ","));) {
        /* A machine that the cluster has again, under an old name, begins a new recovery. */
        if (plan->stage == CLI_RECOVERY_STARTING && cli_machine_find(cli, name))
            *plan = (struct cli_recovery){ .lost = "" };
        if (!*name || cli_recovery_loses(plan, name))
            continue;
        if (!cli_machine_find(cli, name)) {
            fprintf(stderr,
                    "strata: the cluster has no machine %s; strata machine list shows them\n",
                    name);
            return false;
        }
        plan->lost =
            base_arena_printf(&cli->arena, "%s%s%s", plan->lost, *plan->lost ? "," : "", name);
    }
    return true;
}

static CH_WAITS int recover(struct cli *cli, const struct cli_args *args)
{
    struct cli_recovery plan;
    struct base_status status = cli_recovery_resume(cli, &plan);
    int exit_code;

    if (!base_failed(status) && !lost_take(cli, args, &plan))
        return CLI_USAGE;
    if (!base_failed(status))
        status = plan.stage == CLI_RECOVERY_STARTING ? cli_recovery_level_check(cli)
                                                     : cli_recovery_plan(cli, &plan);
    if (base_failed(status))
        return cli_fail(cli, status);
    bool replaces = cli_recovery_replaces(&plan), begun = plan.stage != CLI_RECOVERY_NEW;

    if (begun)
        printf("An earlier recovery did not finish. This one completes it.\n");
    if (replaces)
        cli_recovery_print(cli, &plan);
    else if (!begun)
        printf("No machine is lost, and the masters' logs are sound.\n");
    if (plan.stage != CLI_RECOVERY_STARTING) {
        cli_recovery_shards_print(cli, &plan);
        if (replaces)
            cli_replay_plan_print();
        cli_recover_backup_say(plan.backup);
    }
    if (!cli_recover_ask(args, "recovery may lose acknowledged writes", &exit_code))
        return exit_code;
    if (replaces)
        status = logs_replace(cli, &plan);
    else if (begun)
        status = older_versions_replace(cli);
    if (!base_failed(status))
        status = cluster_start(cli, replaces || begun);
    if (base_failed(status))
        return cli_fail(cli, base_status_wrap(status, "the recovery is not complete, so repeat "
                                                      "this command"));
    exit_code = cli_check(cli, &(struct cli_check_options){ .repair = true });
    base_status_drop(ch_file_remove(cli->env, cli_path(cli, CLI_RECOVERY_STARTED)));
    printf("The cluster is recovered.\n");
    if (replaces || begun) {
        cli_recovery_bound_print(cli, &plan);
        printf("All files and blocks that survived are kept. When you trust the result, free the "
               "unused ones: strata check accept\n");
    }
    if (*plan.lost)
        printf("Make a backup now, and set its schedule again if that ran on a lost machine. Then "
               "add %s\n",
               cli_is_fleet(cli)             ? "machines: strata machine token"
               : cli->cell.machine_count < 3 ? "machines: strata up --machines 3"
                                             : "two clustermasters: strata masters add MACHINE");
    else if ((replaces || begun) && !cli_is_fleet(cli) && cli->cell.machine_count >= 3)
        printf("Now add two clustermasters: strata masters add MACHINE\n");
    return exit_code;
}

int cli_recover_cluster(struct cli *cli, const struct cli_args *args)
{
    struct ch_file *lock = NULL;

    if (!cli_cell_need_here(cli))
        return CLI_USAGE;
    struct base_status status = cli_lock(cli, &lock);

    if (base_failed(status))
        return cli_fail(cli, status);
    int exit_code = recover(cli, args);

    cli_hosts_drop_copies(cli);
    ch_file_close(lock);
    return exit_code;
}
