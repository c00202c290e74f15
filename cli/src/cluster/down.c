/* down.c: stops a cell, or one machine of it.
 *
 * In order: the agents stop their tasks, the last in the start order first. So a server that tidies
 * up on its way out still finds the names and servers it needs. Then each init stops its agent and
 * clustermaster. At once (--kill): everything is killed, inits first so that nothing comes back.
 * Either way, what is left after its time is killed: the mark in its environment identifies it. */
#include <signal.h>

#include "cluster.h"

enum { INIT_MS = 20000, REACH_MS = 2000 };

static CH_WAITS void drain(struct cli *cli, const char *machine)
{
    CLI_PB(ListMachinesReply) *reply = NULL;
    struct clu_dir dir = cli_dir(cli);
    const char *agents[CLI_MACHINES_MAX];
    size_t count = 0;

    if (base_status_drop(cli_machines_list(cli, REACH_MS, &reply)) != BASE_OK)
        return; /* no clustermaster: cli_stop signals the tasks */
    for (size_t i = 0; i < reply->n_machines && count < CLI_MACHINES_MAX; i++)
        if (reply->machines[i]->up &&
            (!machine || base_bytes_eq_str(ch_bytes_of(reply->machines[i]->name), machine)))
            agents[count++] = cli_str(cli, reply->machines[i]->agent);
    clu_agents_drain(&dir, agents, count);
}

bool cli_stop(struct cli *cli, const char *machine, bool at_once)
{
    struct clu_dir dir = cli_dir(cli);

    if (clu_processes_count(&dir, machine, "") == 0)
        return true;
    if (!at_once) {
        drain(cli, machine);
        cli_signal(cli, machine, "init", SIGTERM);
        cli_wait_gone(cli, machine, "init", INIT_MS);
    }
    return clu_processes_end(&dir, machine, at_once);
}

static CH_WAITS int down(struct cli *cli, const struct cli_args *args)
{
    bool at_once = cli_has(args, "--kill"), yes = cli_has(args, "--yes"), stopped;
    struct ch_file *lock = NULL;
    size_t before = 0;
    struct base_status status;

    if (cli_has_zones(cli))
        return cli_zones_down(cli, at_once);
    if (!cli_cell_need_here(cli))
        return CLI_USAGE;

    bool a_part = cli_is_fleet(cli) && (cli->cell.machine_count > 1 || !*cli->cell.self);

    if (!cli_agreed(yes || !a_part, "cluster %s has %s, and this stops only what runs on this host",
                    cli->cell.cell, cli_counted(&cli->arena, cli->cell.machine_count, "machines")))
        return CLI_FAILED;
    status = cli_lock(cli, &lock);
    if (base_failed(status))
        return cli_fail(cli, status);
    struct clu_dir dir = cli_dir(cli);
    before = clu_processes_count(&dir, NULL, "");
    stopped = cli_stop(cli, cli_is_fleet(cli) ? cli->cell.self : NULL, at_once);
    ch_file_close(lock);
    if (!stopped) {
        fprintf(stderr, "strata: some processes of the cluster in %s did not stop\n", cli->dir);
        return CLI_FAILED;
    }
    printf(before > 0 ? "%s is down; its data stays in %s\n"
                      : "%s was not running; its data is in %s\n",
           a_part ? "this machine" : "the cluster", cli->dir);
    return CLI_OK;
}

const struct cli_command cli_down_commands[] = {
    { "down", NULL, "Stop the cluster, and keep its data", "down", down,
      CLI_ALL_ZONES | CLI_THIS_HOST,
      CLI_FLAGS(
          { "--kill", CLI_SWITCH, NULL, "Kill all processes at once, as a power failure would." },
          CLI_FLAG_YES),
      .details = "In a cluster on several hosts, only this host's machine stops." },
    { 0 },
};
