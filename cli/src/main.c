/* main.c: strata, the one command a person types: the table of its subcommands. */
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chassis/log.h"
#include "chassis/version.h"
#include "data/datastore.h"
#include "fleet/fleet.h"
#include "usage/usage.h"

#define INSTALLED_DIR "/var/lib/strata"

struct command {
    const char *name, *args, *about;
    cli_fn *fn CH_WAITS_SLOT;
    int (*plain)(int argc, char **argv); /* needs no cell */
    bool hidden;
    bool all_zones; /* it is about all zones, unless one is named */
};
static const struct command commands[] = {
    { "up",
      "[--machines N] [--masters N] [--datastore-port P] [--bigtable-port P] [--console-port P] "
      "[--enforce-indexes] [--allow-reset] [--zones N [--witness] [--zone-delay 30ms]]",
      "start a cell on this computer, or the missing parts of one (port 0: any free port); "
      "--zones: a cell for each zone of one system",
      cli_up, NULL, false, true },
    { "down", "[--kill]", "stop the cell; its data stays (--kill: at once, like a power cut)",
      cli_down, NULL, false, true },
    { "status", "[--json]",
      "say whether the cell is healthy, what limits it, and why; show machines and tasks",
      cli_status, NULL, false, true },
    { "events", "[--limit N] [--json]", "show what has happened lately", cli_events },
    { "hot", "[PERIOD] [--json]", "show the keys that are read and written most", cli_hot },
    { "console", "[--port P | --where]",
      "serve the web console on this computer, with your rights (--where: only print the "
      "address of the cell's own)",
      cli_console },
    { "ps", "[JOB]", "show tasks with their processes", cli_ps, NULL, false },
    { "why", "JOB/INDEX", "say why a task runs where it does, or why it waits", cli_why, NULL,
      false },
    { "figures", "METRIC [--by A,B] [--where A=VALUE,B=VALUE] [--last 1m] [--points N] [--json]",
      "show a metric of the whole cell: its value or rate, and its percentiles", cli_figures },
    { "map", "[--last 1m] [--json]", "show which job calls which, how often and how fast",
      cli_map },
    { "slow", "[--last 1h] [--failed] [--project P] [--method M] [--job J] [--limit N] [--json]",
      "list the slowest requests, each with what took longest", cli_slow },
    { "trace", "ID [--json]", "show one request's way through all processes", cli_trace },
    { "prometheus", "[set URL | unset]",
      "show or set the Prometheus that has the cell's older figures", cli_prometheus },
    { "masters", "[add|remove|move-lead|count …]",
      "show the clustermasters and blockmasters and who leads them; add or remove some",
      cli_masters, NULL, false },
    { "shards", "[move SHARD TASK|add N|servers N]",
      "show the transaction layer's shards and who leads them; hand one to another txserver; add "
      "shards; spread them over N txservers",
      cli_shards, NULL, false, true },
    { "zones", "[connect CONTEXT…]",
      "show the zones, and how many shards each one leads; make cells on several computers the "
      "zones of one system",
      cli_zones, NULL, false, true },
    { "zone", "stop NAME [-9]|start NAME|cut NAME [in|out]|mend NAME|remove NAME",
      "stop or start a whole zone; cut it off from the others, and mend that; give it up", cli_zone,
      NULL, false, true },
    { "logs", "JOB/INDEX|master[:MACHINE]|agent:MACHINE [-f]",
      "show the log of a task, clustermaster or agent (-f: follow it)", cli_logs, NULL, false },
    { "env", "", "print settings for clients: eval $(strata env)", cli_env, NULL, false },
    { "job", "submit FILE|update FILE|kill NAME|list|scale NAME N",
      "add, change, stop or list jobs", cli_job, NULL, false },
    { "names", "[PREFIX]", "list the cell's names", cli_names, NULL, false },
    { "locks", "", "list the cell's locks", cli_locks, NULL, false },
    { "cell",
      "init --advertise ADDRESS [--name CELL] [--machine NAME] [--zone-of FIRST_CELL [--witness]]",
      "begin a cell on several computers: this one is its first machine", cli_cell, NULL, false },
    { "admin", "list|token NAME|delete NAME|recover NAME",
      "list, invite or lock out the administrators of such a cell; make one on a clustermaster's "
      "machine",
      cli_admin },
    { "context", "[list|join ADDRESS TOKEN|use NAME|delete NAME]",
      "command such a cell from a computer that is none of its machines", cli_context },
    { "authority", "", "", cli_authority, NULL, true },
    { "key",
      "create --project P [--role reader|writer|admin] [--expires 90d] [--token-uri URI] [NAME|-] "
      "| list | delete ID",
      "make a key file for clients (NAME.json; -: print it), list the keys, or lock one out",
      cli_keys, NULL, false },
    { "door", "[set DNS_NAME CERTIFICATE.pem KEY.pem | unset]",
      "show or replace the company's certificate, which clients get that dial this name", cli_door,
      NULL, false },
    { "monitor", "create NAME | list | delete NAME",
      "print a new token that reads metrics and admin pages, list the monitors, or lock one out",
      cli_monitor, NULL, false },
    { "page", "JOB/INDEX|master:MACHINE|agent:MACHINE|ADDRESS [PAGE [KEY=VALUE]]",
      "show an admin page of a process; configz KEY=VALUE changes a live setting", cli_page, NULL,
      false },
    { "setting", "list|set KEY VALUE|delete KEY",
      "change a live setting of all tasks, such as trace-sample or log-level", cli_setting },
    { "kill", "JOB/INDEX [-SIGNAL] | master:MACHINE [-SIGNAL] | machine NAME [-9]",
      "for experiments: signal a task or a clustermaster; stop a machine", cli_kill, NULL, false },
    { "machine",
      "list|token|join ADDRESS TOKEN|cordon NAME|uncordon NAME|drain NAME|maintenance NAME "
      "[10m]|forget NAME|replace NAME|stop NAME "
      "[-9]|start NAME",
      "show the machines; invite a computer, or join from one; give one no more tasks, empty it, "
      "or let it be away for a while; give up "
      "a lost one; switch one off or on",
      cli_machine, NULL, false },
    { "upgrade", "PACKAGE|status|back|finish [--watch SECONDS] [--patience SECONDS] [--force]",
      "replace the cell's programs one at a time by those of strata-VERSION.deb or a folder; show "
      "each process's version; return to the old version; give that up",
      cli_upgrade, NULL, false },
    { "usage", "[--from DAY|MONTH] [--to DAY|MONTH] [--by day|month] [--project P] [--csv|--json]",
      "show what each project has used this month, and what that costs", cli_bill },
    { "prices", "[load FILE.json]", "print the price list, or replace it", cli_prices, NULL, false,
      true },
    { "quota",
      "set PROJECT [--reads-per-second N] [--writes-per-second N] [--stored-bytes 10GiB] | list "
      "[--json] | delete PROJECT [QUOTA]",
      "limit what a project may use; show the limits and their use; lift them", cli_quota, NULL,
      false, true },
    { "gql", "'SELECT * FROM Kind …' [--json]", "run a query of the Datastore API", cli_gql, NULL,
      false },
    { "get", "KIND/ID …", "show entities", cli_get, NULL, false },
    { "put", "KIND/ID '{\"name\": \"value\"}'", "store an entity", cli_put, NULL, false },
    { "delete", "KIND/ID …", "delete entities", cli_delete, NULL, false },
    { "export", "DIR|FILE.jsonl|FILE.csv [--kinds A,B] [--namespace N] [--json]",
      "write entities to files, as the public service exports them, as JSON or as a table",
      cli_export, NULL, false },
    { "import", "DIR|FILE.jsonl|FILE.csv [--kinds A,B] [--kind K] [--namespace N] [--json]",
      "store the entities of such files (--kind: of a table's rows without keys)", cli_import, NULL,
      false },
    { "backup",
      "create|list|verify|restore|delete|schedule|history|clone [FOLDER|s3://BUCKET/PREFIX] …",
      "copy the running cell's data to a folder or an object store, now or every night, and back; "
      "get a database back as it was at an earlier time",
      cli_backup, NULL, false },
    { "groups", "[move FROM TO SHARD] [--project P] [--database D]",
      "show which shards have the entity groups of a database; give some to another shard",
      cli_entity_groups },
    { "table", "list|tablets|split|merge|move|locality …",
      "show the tables of the Bigtable API and their tablets; split, merge or move a tablet; give "
      "a family files of its own",
      cli_tables },
    { "sample", "FILE.tsv [--project P]",
      "store the cities of a file as entities and show some queries", cli_sample, NULL, false },
    { "index", "load FILE.yaml|list|yaml|delete ID [--project P] [--database D]",
      "load, list or delete composite indexes of the Datastore API; yaml: as an index.yaml",
      cli_index, NULL, false },
    { "new-service", "NAME", "write a new service, ready to build", NULL, cli_new_service, false },
    { "machine-init", "", "", cli_machine_init, NULL, true },
    { "zone-relay", "", "", NULL, cli_zone_relay, true },
};
enum { COMMANDS = sizeof(commands) / sizeof(commands[0]) };

static void help(FILE *out)
{
    fprintf(out, "strata COMMAND [--dir DIR|--context NAME] [--zone NAME]\n\n");
    for (size_t i = 0; i < COMMANDS; i++)
        if (!commands[i].hidden)
            fprintf(out, "  strata %-12s %s\n      %s\n", commands[i].name, commands[i].args,
                    commands[i].about);
    fprintf(out, "\nA cell lives in a folder: that of --dir or --context, else $STRATA_DIR, else "
                 "./.strata.\n"
                 "Where that does not exist: the context in use, else " INSTALLED_DIR
                 " if it is yours.\n"
                 "When the folder has several zones, most commands mean the first one that runs, "
                 "or that of --zone.\n");
}

struct invocation {
    const struct command *command;
    const char *dir, *context, *zone;
    int argc;
    char **argv;
};

static char *whole_path(const char *path)
{
    char *cwd, *whole = NULL;

    if (path[0] == '/')
        return strdup(path);
    cwd = getcwd(NULL, 0);
    if (!cwd ||
        asprintf(&whole, "%s/%s", cwd, path[0] == '.' && path[1] == '/' ? path + 2 : path) < 0)
        abort();
    free(cwd);
    return whole;
}

static bool is(const struct invocation *call, const char *command)
{
    return strcmp(call->command->name, command) == 0;
}

/* The cell's folder, as help() says. NULL: there is no such context. */
static const char *dir_choose(struct cli *cli, const struct invocation *call)
{
    const char *usual = getenv("STRATA_DIR"), *context = cli_context_dir(cli, call->context);
    bool runs_here = is(call, "up") || is(call, "down") || is(call, "cell") ||
                     is(call, "machine-init") ||
                     (is(call, "machine") && call->argc > 1 && strcmp(call->argv[1], "join") == 0);
    struct stat installed;

    if (call->dir || call->context)
        return call->dir ? call->dir : context;
    if (usual && *usual)
        return usual;
    if (access(".strata", F_OK) == 0)
        return ".strata";
    if (context && !runs_here)
        return context;
    /* Root is then told to be the cell's user. A cell of root's own would not be the service's. */
    return stat(INSTALLED_DIR, &installed) == 0 &&
                   (installed.st_uid == geteuid() || (geteuid() == 0 && !is(call, "up")))
               ? INSTALLED_DIR
               : ".strata";
}

static int run(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct invocation *invocation = arg;
    struct cli cli = { .env = env };
    char self[4096];
    ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);
    int value;

    umask(077); /* the cell's processes inherit it, so all its files are private */
    ch_log_set(env, "strata", CH_LOG_ERROR);
    base_arena_init(&cli.arena);
    const char *dir = dir_choose(&cli, invocation);

    if (!dir) {
        fprintf(stderr, "strata: there is no context %s; strata context lists them\n",
                invocation->context);
        base_arena_free(&cli.arena);
        return CLI_USAGE;
    }
    self[len > 0 ? len : 0] = '\0';
    cli.bin_dir = strdup(dirname(self));
    cli.dir = whole_path(dir);
    cli.given_dir = strdup(cli.dir);
    if ((invocation->zone || !invocation->command->all_zones) &&
        !cli_zone_choose(&cli, invocation->zone))
        value = CLI_USAGE;
    else
        value = invocation->command->fn(&cli, invocation->argc, invocation->argv);
    cli_disconnect(&cli);
    base_arena_free(&cli.arena);
    free(cli.bin_dir);
    free(cli.dir);
    free(cli.given_dir);
    return value;
}

int main(int argc, char **argv)
{
    const char *dir = cli_take_flag(&argc, argv, "--dir"),
               *context = cli_take_flag(&argc, argv, "--context"),
               *zone = cli_take_flag(&argc, argv, "--zone");
    struct invocation invocation;

    if (argc < 2 || strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "help") == 0) {
        help(argc < 2 ? stderr : stdout);
        return argc < 2 ? CLI_USAGE : CLI_OK;
    }
    if (strcmp(argv[1], "--version") == 0) {
        printf("strata %s\n", ch_version());
        return CLI_OK;
    }
    for (size_t i = 0; i < COMMANDS; i++) {
        const struct command *command = &commands[i];

        if (strcmp(command->name, argv[1]) != 0)
            continue;
        if (cli_take_switch(&argc, argv, "--help")) {
            printf("strata %s %s\n    %s\n", command->name, command->args, command->about);
            return CLI_OK;
        }
        if (command->plain) {
            if (dir) { /* such a command reads --dir itself; argv has room for it again */
                char *flag = NULL;
                if (asprintf(&flag, "--dir=%s", dir) < 0)
                    abort();
                argv[argc++] = flag;
            }
            return command->plain(argc - 1, argv + 1);
        }
        invocation = (struct invocation){ command, dir, context, zone, argc - 1, argv + 1 };
        return ch_env_run(run, &invocation);
    }
    fprintf(stderr, "strata: there is no command \"%s\"; strata help lists them\n", argv[1]);
    return CLI_USAGE;
}
