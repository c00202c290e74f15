/* main.c: strata, the command-line tool. commands.c has the table of its subcommands. */
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chassis/audit.h"
#include "chassis/clock.h"
#include "chassis/log.h"
#include "commands.h"
#include "emulator/cbtemulator.h"
#include "common/client_variables.h"
#include "common/emulators.h"
#include "common/level.h"
#include "zones/zones.h"

/* NULL: errno says why there is no working directory. */
static char *whole_path(const char *path)
{
    char *cwd, *whole = NULL;

    if (path[0] == '/')
        return base_strdup(path);
    cwd = getcwd(NULL, 0);
    if (cwd)
        whole = base_printf("%s/%s", cwd, path[0] == '.' && path[1] == '/' ? path + 2 : path);
    free(cwd);
    return whole;
}

/* The cluster's directory, as cli_directory_help says. NULL: there is no such context. */
static CH_WAITS const char *dir_choose(struct cli *cli, const struct cli_args *args)
{
    const char *usual = getenv("STRATA_DIR"),
               *context = cli_context_dir(cli, cli_text(args, "--context", NULL));
    bool runs_here = args->command->traits & CLI_THIS_HOST;
    struct stat installed;

    if (cli_has(args, "--dir") || cli_has(args, "--context"))
        return cli_text(args, "--dir", context);
    if (usual && *usual)
        return usual;
    if (access(".strata", F_OK) == 0 || (errno != ENOENT && errno != EACCES))
        return ".strata";
    if (context && !runs_here)
        return context;
    /* Root is then told to be the cell's user. A cell of root's own would not be the service's. */
    if (stat(CLI_INSTALLED_DIR, &installed) == 0 &&
        (installed.st_uid == geteuid() ||
         (geteuid() == 0 && strcmp(args->command->name, "up") != 0)))
        return CLI_INSTALLED_DIR;
    const char *emulator = runs_here ? NULL : cli_emulator_find(cli);

    return emulator ? emulator : ".strata";
}

/* Whether nobody has named the cluster, and it is not a developer's local one. A script that was
 * written for an emulator reaches such a cluster by accident. */
static bool may_be_production(struct cli *cli, const struct cli_args *args)
{
    const char *usual = getenv("STRATA_DIR");

    if (cli_has(args, "--dir") || cli_has(args, "--context") || (usual && *usual))
        return false;
    return cli_is_fleet(cli) || strcmp(cli->given_dir, CLI_INSTALLED_DIR) == 0;
}

/* If no clustermaster tells the time at once, the command goes by this host's clock. */
static CH_WAITS void time_learn(struct cli *cli)
{
    enum { TIMEOUT_MS = 1000 };
    Strata__Chassis__V1__GetTimeRequest request = STRATA__CHASSIS__V1__GET_TIME_REQUEST__INIT;
    Strata__Chassis__V1__GetTimeReply *reply;

    if (base_status_drop(cli_cell_load(cli)) == BASE_OK &&
        base_status_drop(cli_names_call(cli, STRATA__CHASSIS__V1__NAMES__GET_TIME, &request,
                                        TIMEOUT_MS, &reply)) == BASE_OK &&
        reply->time_us)
        ch_clock_set(cli->env, reply->time_us - ch_boot_us(cli->env), reply->expiry_lag_us);
}

static CH_WAITS int command_run(struct cli *cli, const struct cli_args *args)
{
    unsigned traits = args->command->traits;
    const char *zone = cli_text(args, "--zone", NULL);

    if ((zone || !(traits & CLI_ALL_ZONES)) && !cli_zone_choose(cli, zone))
        return CLI_USAGE;
    if (cli_is_data_command(args) && may_be_production(cli, args) &&
        cli_exit(cli, cli_client_variables_check(cli)) != CLI_OK)
        return CLI_USAGE;
    if (traits & CLI_RUNNING && base_status_drop(cli_cell_load(cli)) == BASE_OK &&
        cli_stopped_say(cli))
        return CLI_FAILED;
    if (traits & CLI_TIMED)
        time_learn(cli);
    if ((traits & CLI_CLUSTER && !cli_cell_need(cli)) ||
        ((traits & CLI_SECURED) == CLI_SECURED && !cli_fleet_need(cli)))
        return CLI_USAGE;
    if (traits & CLI_CLUSTER && cli_exit(cli, cli_floor_check(cli)) != CLI_OK)
        return CLI_FAILED;
    if ((traits & CLI_KNOWS_LEVEL) == CLI_KNOWS_LEVEL &&
        cli_exit(cli, cli_level_check(cli)) != CLI_OK)
        return CLI_FAILED;
    if (traits & CLI_ANNOUNCED)
        cli_announce(cli, args);
    return args->command->run(cli, args);
}

static int run(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const struct cli_args *args = arg;
    struct cli cli = { .env = env, .json = cli_takes(args, "--json") && cli_has(args, "--json") };
    char self[4096];
    ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);
    int value;

    umask(077); /* the cell's processes inherit it, so all its files are private */
    ch_log_set(env, "strata", CH_LOG_ERROR);
    ch_env_unguard(env);
    ch_audit_via(env, "command");
    const char *dir = dir_choose(&cli, args);

    if (!dir) {
        fprintf(stderr, "strata: there is no context %s; strata context lists them\n",
                cli_text(args, "--context", ""));
        base_arena_free(&cli.arena);
        return CLI_USAGE;
    }
    cli.dir = whole_path(dir);
    if (!cli.dir) {
        perror("strata: the working directory");
        base_arena_free(&cli.arena);
        return CLI_FAILED;
    }
    self[len > 0 ? len : 0] = '\0';
    cli.bin_dir = base_strdup(dirname(self));
    cli.given_dir = base_strdup(cli.dir);
    value = command_run(&cli, args);
    cli_disconnect(&cli);
    base_arena_free(&cli.arena);
    free(cli.bin_dir);
    free(cli.dir);
    free(cli.given_dir);
    return value;
}

int main(int argc, char **argv)
{
    struct base_arena arena = { 0 };
    struct cli_args args;
    int value = CLI_OK;

    cli_terminal_guard();
    argv = cli_emulator_argv(&argc, argv, &arena);
    if (!cli_args_parse(cli_commands, argc, argv, &arena, &args))
        value = CLI_USAGE;
    else if (cli_has(&args, "--help"))
        cli_help_print(cli_commands, args.command, stdout);
    else if (args.command->run_plain)
        value = args.command->run_plain(&args);
    else
        value = ch_env_run(run, &args);
    cli_progress_clear();
    if (value == CLI_OK && !cli_terminal_flush())
        value = CLI_FAILED;
    base_arena_free(&arena);
    return value;
}
