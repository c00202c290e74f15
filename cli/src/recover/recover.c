/* recover.c: the entries of `strata recover`. Without a verb it says which one applies. */
#include <string.h>
#include <unistd.h>

#include "common/group.h"
#include "consensus/recover.h"
#include "dialogue.h"
#include "plan.h"
#include "shard.h"

enum { ELECTION_MS = 4000, SHARD_ELECTION_S = 10, POLL_MS = 200 };

/* A local machine that was started with an empty directory runs, but is as lost as any. */
static CH_WAITS bool has_no_log(struct cli *cli, const char *machine)
{
    struct con_survey survey = { 0 };

    if (cli_is_fleet(cli) || *cli->cell.state || !cli_has_master(cli, machine) ||
        cli->cell.master_count == 1)
        return false;
    const char *dir = base_arena_printf(&cli->arena, "%s/master", cli_machine_dir(cli, machine));
    bool none = base_status_drop(con_survey(cli->env, dir, &survey)) == BASE_OK &&
                (survey.last == 0 || survey.damage);

    con_survey_free(&survey);
    return none;
}

/* Prints the machines that may be lost, and returns their names with commas between them. */
static CH_WAITS const char *missing_find(struct cli *cli, bool leads)
{
    bool stopped = !cli_is_fleet(cli) && !cli_init_alive(cli, NULL);
    const char *names = "";

    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const struct clu_cluster_machine *machine = &cli->cell.machines[i];
        bool here = cli_machine_is_here(cli, machine->name);
        bool rests = stopped || (here && cli_is_fleet(cli)),
             answers = cli_machine_answers(cli, machine);
        const char *why = here && cli_recovery_is_missing(cli_machine_dir(cli, machine->name))
                              ? "has no directory"
                          : !answers && !rests ? "does not answer"
                          : !leads && has_no_log(cli, machine->name)
                              ? "has lost its clustermaster's log; strata machine stop stops it"
                              : NULL;

        if (!why)
            continue;
        printf("Machine %s %s.\n", machine->name, why);
        names = base_arena_printf(&cli->arena, "%s%s%s", names, *names ? "," : "", machine->name);
    }
    return names;
}

static CH_WAITS bool blockmaster_leads(struct cli *cli)
{
    struct cli_group group = { .name = "blockmaster" };

    if (base_status_drop(cli_group_add_job(cli, group.name, &cli->arena, &group)) != BASE_OK)
        return false;
    cli_group_ask(cli, &group);
    return group.count == 0 || cli_group_leader(&group);
}

static CH_WAITS bool has_damaged_log(struct cli *cli, struct cli_recovery *plan)
{
    if (cli->cell.machine_count > 1)
        return false;
    base_status_drop(cli_recovery_plan(cli, plan)); /* the command itself gives a refusal */
    if (plan->master_damage)
        printf("The clustermaster's log is damaged: %s\n", plan->master_damage);
    if (plan->report.damage)
        printf("The blockmaster's log is damaged: %s\n", plan->report.damage);
    return plan->master_damage || plan->report.damage;
}

static bool all_have_leaders(const struct cli_group *shards, size_t count)
{
    while (count > 0 && cli_group_leader(&shards[count - 1]))
        count--;
    return count == 0;
}

/* It waits for elections, because it advises a recovery that may lose writes. */
static CH_WAITS size_t leaderless_print(struct cli *cli)
{
    ch_time deadline = ch_in(cli->env, SHARD_ELECTION_S * CH_S);
    struct cli_group *shards;
    size_t count, leaderless = 0;

    do
        count = cli_shards_ask(cli, &shards);
    while (!all_have_leaders(shards, count) && cli_poll(cli, POLL_MS, deadline));
    for (size_t i = 0; i < count; i++) {
        if (cli_group_leader(&shards[i]))
            continue;
        printf("Shard %zu has no leader. If most of its logs are lost for good: strata recover "
               "shard %zu --dry-run\n",
               i, i);
        leaderless++;
    }
    return leaderless;
}

static CH_WAITS int diagnose(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(ListMachinesReply) *machines = NULL;
    struct cli_recovery plan;

    if (!cli_cell_need_here(cli))
        return CLI_USAGE;
    struct base_status status = cli_recovery_resume(cli, &plan);

    if (base_failed(status))
        return cli_fail(cli, status);
    if (plan.stage != CLI_RECOVERY_NEW) {
        printf("A recovery did not finish. To complete it: strata recover cluster\n");
        return CLI_FAILED;
    }
    bool leads = base_status_drop(cli_machines_list(cli, ELECTION_MS, &machines)) == BASE_OK;
    bool blocks_lead = leads && blockmaster_leads(cli);
    const char *missing = missing_find(cli, leads);

    if (!blocks_lead && has_damaged_log(cli, &plan)) {
        printf("Next: strata recover cluster --dry-run\n");
        return CLI_FAILED;
    }
    bool stranded = blocks_lead && leaderless_print(cli) > 0;

    if (!blocks_lead)
        printf("No %s leads.\n", leads ? "blockmaster" : "clustermaster");
    if (*missing && (!blocks_lead || cli->cell.machine_count == 2))
        printf("Bring the machines back if you can. If they are lost for good: strata recover "
               "cluster --lost %s --dry-run\n",
               missing);
    else if (*missing)
        printf("The masters have their majority. For a lost machine: strata machine replace\n");
    else if (!blocks_lead)
        printf("No machine seems lost. Run strata up, and then strata status.\n");
    else if (!stranded)
        printf("Each Raft group has a leader, so there is nothing to recover.\n");
    if (blocks_lead && cli->cell.machine_count == 1)
        printf("If strata status reports a damaged file, or strata check finds rows that cannot be "
               "read: strata recover cluster --dry-run\n");
    return blocks_lead && !stranded && !*missing ? CLI_OK : CLI_FAILED;
}

const struct cli_command cli_recover_commands[] = {
    { "recover", NULL, "Say what has lost its majority, and how to recover it", "recover", diagnose,
      .details = "It changes nothing. The exit code is 1 if something is wrong." },
    { "recover shard", "N", "Rebuild a shard that has lost most or all of its Raft logs",
      "recover shard 2 --dry-run", cli_recover_shard_command,
      CLI_KNOWS_LEVEL | CLI_RUNNING | CLI_ANNOUNCED, CLI_FLAGS(CLI_RECOVER_FLAGS),
      .details = "It may lose acknowledged writes." },
    { "recover cluster", NULL, "Make a working cluster of the machines and logs that are left",
      "recover cluster --lost m2,m3 --dry-run", cli_recover_cluster, CLI_THIS_HOST,
      CLI_FLAGS({ "--lost", CLI_LIST, "NAME,...", "The machines that are lost for good." },
                CLI_RECOVER_FLAGS),
      .details = "Run it on a machine that survives. It may lose acknowledged writes." },
    { 0 },
};
