/* init.c: starts a machine's init, clustermgr's daemon `clusterinit`. `up` starts the init of a
 * simulated machine; `down` and `machine stop` end it. That of an installed machine is a service
 * (docs/operate/install.md). */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "chassis/handoff.h"
#include "chassis/process.h"
#include "start.h"

enum { RENEW_MS = 20000 };

const char *cli_machine_dir(struct cli *cli, const char *machine)
{
    struct clu_dir dir = cli_dir(cli);

    return clu_dir_machine(&dir, machine);
}

const char *cli_agent_dir(struct cli *cli, const char *machine)
{
    return base_arena_printf(&cli->arena, "%s/agent", cli_machine_dir(cli, machine));
}

static const char *init_path(struct cli *cli)
{
    return base_arena_printf(&cli->arena, "%s/clusterinit", cli->bin_dir);
}

struct base_status cli_init_start(struct cli *cli, const struct clu_cluster_machine *machine,
                                  struct ch_process **init)
{
    const char *dir = cli_machine_dir(cli, machine->name);
    const char *argv[] = { init_path(cli), machine->name, "--dir", cli->dir, NULL };
    const char *environment[] = {
        base_arena_printf(&cli->arena, "STRATA_CELL_DIR=%s", cli->dir),
        base_arena_printf(&cli->arena, "STRATA_MACHINE=%s", machine->name), "STRATA_ROLE=init",
        cli->cell.emulator ? CH_EMULATOR "=1" : NULL, NULL
    };
    struct ch_process_spec spec = { argv,
                                    environment,
                                    cli->dir,
                                    base_arena_printf(&cli->arena, "%s/init.log", dir),
                                    .die_with_parent = cli->cell.emulator,
                                    .own_session = true };
    bool service_waits = cli_signal(cli, NULL, "service", 0) > 0;
    struct base_status status = ch_dir_make(cli->env, dir);

    *init = NULL;
    if (!base_failed(status) && cli_is_fleet(cli)) {
        status = ch_file_write_all(
            cli->env, cli_path(cli, "machine"),
            base_bytes_str(base_arena_printf(&cli->arena, "%s\n", machine->name)));
        if (service_waits) /* for that file */
            return status;
    }
    if (!base_failed(status))
        status = ch_process_start(cli->env, &spec, init);
    return base_status_wrap(status, "start machine %s", machine->name);
}

struct base_status cli_machine_start(struct cli *cli, const struct clu_cluster_machine *machine)
{
    struct ch_process *init;

    BASE_TRY(cli_init_start(cli, machine, &init));
    ch_process_free(init);
    return BASE_STATUS_OK;
}

struct base_status cli_machine_renew(struct cli *cli, const struct clu_cluster_machine *machine)
{
    cli_signal(cli, machine->name, "init", SIGTERM);
    if (!cli_wait_gone(cli, machine->name, "init", RENEW_MS) ||
        !cli_wait_gone(cli, machine->name, "master", RENEW_MS))
        return base_status_make(BASE_DEADLINE_EXCEEDED,
                                "the agent or clustermaster of machine %s did not stop",
                                machine->name);
    return cli_machine_start(cli, machine);
}

/* Installed service files call this command, and so does the init of any version when it hands over
 * to this one. The process keeps its pid and its environment. */
static int machine_init(struct cli *cli, const struct cli_args *args)
{
    const char *program = init_path(cli),
               *service = cli_has(args, "--service") ? "--service" : NULL;

    execl(program, program, "--dir", cli->dir, args->words[0], service, NULL);
    return cli_fail(cli, base_status_errno(errno, program));
}

const struct cli_command cli_init_commands[] = {
    { "machine-init", "[NAME]", "Run the init of a machine", "machine-init", machine_init,
      CLI_HIDDEN | CLI_THIS_HOST, CLI_FLAGS({ "--service", CLI_SWITCH }) },
    { 0 },
};
