/* scaling.c: strata scaling, scaling on, scaling off. */
#include "scaling.h"

#include <string.h>

#include "chassis/scaling.h"

struct base_status cli_scaling_set(struct cli *cli, bool on)
{
    const char *path = base_arena_printf(&cli->arena, CH_SCALING_SWITCH_NAME, cli->cell.cell);
    uint64_t revision;
    char *value;

    BASE_TRY(cli_name_read(cli, path, &value, &revision));
    return cli_name_write(cli, path, on ? "on" : "off", &revision);
}

static CH_WAITS struct base_status show(struct cli *cli)
{
    const char *cell = cli->cell.cell;
    char *setting, *state;
    uint64_t revision;

    BASE_TRY(cli_name_read(cli, base_arena_printf(&cli->arena, CH_SCALING_SWITCH_NAME, cell),
                           &setting, &revision));
    BASE_TRY(cli_name_read(cli, base_arena_printf(&cli->arena, CH_SCALING_STATE_NAME, cell), &state,
                           &revision));
    bool on = strcmp(setting, "on") == 0;
    bool followed = *state && strcmp(state, "off") != 0; /* by the clustermaster */

    if (cli->json)
        cli_json_show(
            json_pack("{sb so}", "on", on, "state", cli_json_text(on && followed ? state : NULL)));
    else if (!on)
        puts("scaling is off; strata scaling on lets tasks and shards follow machines and load");
    else if (!followed)
        puts("scaling is on");
    else
        printf("scaling is on and %s\n", base_bytes_show(&cli->arena, base_bytes_str(state), 256));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status turn(struct cli *cli, bool on)
{
    BASE_TRY(cli_scaling_set(cli, on));
    return show(cli);
}

static CH_WAITS int scaling_show(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, show(cli));
}

static CH_WAITS int scaling_on(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, turn(cli, true));
}

static CH_WAITS int scaling_off(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, turn(cli, false));
}

const struct cli_command cli_scaling_commands[] = {
    { "scaling", NULL, "Show whether tasks and shards follow the machines and the load", "scaling",
      scaling_show, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "Scaling is on in a new cluster, and off in one that began with version 1.3.0 or "
                 "earlier. It pauses during a fault or an upgrade. Each zone has its own switch." },
    { "scaling on", NULL, "Add and move tasks and shards automatically", "scaling on", scaling_on,
      CLI_CLUSTER },
    { "scaling off", NULL, "Stop adding and moving tasks and shards automatically", "scaling off",
      scaling_off, CLI_CLUSTER, .details = "An autoscaled job still follows its total CPU use." },
    { 0 },
};
