/* shard.c: see shard.h. txlayer/recovery.h decides and acts; this file says what it finds. */
#include "shard.h"

#include <inttypes.h>

#include "check/check.h"
#include "dialogue.h"
#include "txlayer/plan.h"
#include "txlayer/recovery.h"

static CH_WAITS struct base_status plan(struct cli *cli, uint32_t shard,
                                        struct txn_recovery *recovery)
{
    CLI_PB(ListTasksReply) *tasks = NULL;
    CLI_PB(ListMachinesReply) *machines = NULL;

    *recovery = (struct txn_recovery){ .env = cli->env, .arena = &cli->arena, .shard = shard };
    BASE_TRY(cli_tasks_list(cli, "txserver", &tasks));
    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &machines));
    recovery->servers = BASE_NEW_ARRAY(&cli->arena, struct txn_recovery_server, tasks->n_tasks);
    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_PB(Task) *task = tasks->tasks[i];
        const CLI_PB(Machine) *machine = cli_machine_of(machines, cli_str(cli, task->machine));

        if (!task->for_later)
            recovery->servers[recovery->server_count++] = (struct txn_recovery_server){
                .target = base_arena_printf(&cli->arena, "/%s/txserver/%" PRIu32, cli->cell.cell,
                                            task->index),
                .address = cli_str(cli, task->endpoint),
                .runs = machine && machine->up,
            };
    }
    return txn_recovery_plan(recovery);
}

/* ---- what it says ---- */

static const char *task_of(const struct txn_recovery_server *server)
{
    return strchr(server->target + 1, '/') + 1;
}

static void logs_print(struct cli *cli, const struct txn_recovery *recovery)
{
    for (size_t i = 0; i < recovery->server_count; i++) {
        const struct txn_recovery_server *server = &recovery->servers[i];

        printf("  %s ", task_of(server));
        if (!server->told)
            printf("does not answer, and counts as lost");
        else if (!server->told->last)
            printf("has no log");
        else
            printf("has %s up to entry %" PRIu64,
                   server->is_old ? "the log from before an earlier recovery" : "the log",
                   server->told->last);
        if (server->told && server->told->damage.len)
            printf(", with damage: %s",
                   cli_one_line(&cli->arena, ch_bytes_of(server->told->damage)));
        printf("\n");
    }
}

static void losses_print(struct cli *cli, const struct txn_recovery *recovery)
{
    const Strata__Txlayer__V1__TableSurvey *table = recovery->outlook->table;

    if (!table->database_count && !recovery->survivor->told->last) {
        printf("The data table has no rows of it. If it ever had a leader, all its commits are "
               "lost.\n");
        return;
    }
    if (table->database_count)
        printf("Its databases (PROJECT/DATABASE):");
    for (size_t i = 0; i < table->n_databases; i++)
        printf(" %s", cli_one_line(&cli->arena, ch_bytes_of(table->databases[i])));
    if (table->database_count > table->n_databases)
        printf(" and %" PRIu64 " more", table->database_count - table->n_databases);
    if (table->database_count)
        printf(". Their newest row in the data table is from %s.\n",
               cli_time_text(cli, table->newest));
    if (recovery->outlook->safe_until)
        printf("Acknowledged commits with a commit time up to %s survive, except in key "
               "ranges that are damaged. Later ones may be lost, whole or in part.\n",
               cli_time_text(cli, recovery->outlook->safe_until));
    else
        printf("No time can be given up to which all commits survive, because no log tells how far "
               "the data table is. It usually lacks less than the last second before the failure. "
               "Those commits are lost, whole or in part.\n");
    if (recovery->outlook->too_old)
        printf("It leaves out %s, because the log may lack later deletes, and the data table "
               "forgets those after the retention.\n",
               cli_counted(&cli->arena, recovery->outlook->too_old, "old commits"));
    printf("Commits whose outcome was unknown may take effect.\n");
}

static void plan_print(struct cli *cli, const struct txn_recovery *recovery)
{
    if (recovery->leader) {
        if (!recovery->old_count)
            printf("Shard %" PRIu32
                   " was recovered and has a leader, so only the check of the data is left.\n",
                   recovery->shard);
        for (size_t i = 0; i < recovery->server_count; i++)
            if (recovery->servers[i].is_old)
                printf("%s has a log of shard %" PRIu32 " from before its recovery, and is "
                       "refused. That log will be set aside, unused.\n",
                       task_of(&recovery->servers[i]), recovery->shard);
        return;
    }
    printf("Shard %" PRIu32 " has no leader, and no majority of its members answers.\n",
           recovery->shard);
    logs_print(cli, recovery);
    printf("%s will found it again on the rows in the data table", task_of(recovery->survivor));
    if (recovery->survivor->told->last)
        printf(", and on %s in its log",
               cli_counted(&cli->arena, recovery->outlook->commits, "newer commits"));
    printf(".\n");
    losses_print(cli, recovery);
    printf("Old members that return are refused until their logs are wiped, which this command "
           "does when you run it again.\n");
}

static CH_WAITS struct base_status carry_out(struct txn_recovery *recovery)
{
    fflush(stdout);
    BASE_TRY(txn_recovery_run(recovery));
    printf("%s leads shard %" PRIu32 ", and the others join it. The old files are in shard-%" PRIu32
           "/replaced-N of each txserver.\n",
           task_of(recovery->leader), recovery->shard, recovery->shard);
    return BASE_STATUS_OK;
}

/* ---- the entries ---- */

struct base_status cli_recover_shard(struct cli *cli, uint32_t shard)
{
    struct txn_recovery recovery;

    BASE_TRY(plan(cli, shard, &recovery));
    if (recovery.leader && !recovery.old_count)
        return BASE_STATUS_OK;
    plan_print(cli, &recovery);
    return carry_out(&recovery);
}

int cli_recover_shard_command(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_flag number = { "N", CLI_NUMBER, .max = TXN_PLAN_SHARDS_MAX - 1 };
    struct txn_recovery recovery;
    int64_t shard;
    int exit_code;

    if (!cli_value_parse(&number, args->words[0], &shard))
        return CLI_USAGE;
    struct base_status status = plan(cli, (uint32_t)shard, &recovery);

    if (base_failed(status))
        return cli_fail(cli, status);
    if (recovery.leader && !recovery.was_recovered) {
        fprintf(stderr, "strata: %s leads shard %" PRId64 ", so there is nothing to recover\n",
                task_of(recovery.leader), shard);
        return CLI_FAILED;
    }
    plan_print(cli, &recovery);
    if (!recovery.leader)
        cli_recover_backup_say(cli_recover_last_backup(cli));
    const char *harm = !recovery.leader     ? "recovery may lose acknowledged writes"
                       : recovery.old_count ? "the old logs may have commits that the shard lacks"
                                            : "the check reads all data, and repairs index rows";

    if (!cli_recover_ask(args, harm, &exit_code))
        return exit_code;
    status = carry_out(&recovery);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("The check of the data follows. It waits for any other shard that has no leader.\n");
    fflush(stdout);
    return cli_check(cli, &(struct cli_check_options){ .repair = true });
}
