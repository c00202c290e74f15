/* client_variables.c: see client_variables.h. */
#include "client_variables.h"

#include <stdlib.h>
#include <string.h>

#include "origin.h"

/* A secured cluster has no clients without TLS, so their variables never name it. */
static bool is_endpoint(struct cli *cli, const struct clu_endpoint *front, const char *address)
{
    const char *by_name = base_arena_printf(&cli->arena, "localhost:%d", front->port);

    return !cli_is_fleet(cli) &&
           (strcmp(address, cli_front_address(cli, front)) == 0 || strcmp(address, by_name) == 0);
}

/* Names the cluster as the user knows it, and the flag that chooses it. */
static struct base_status conflict(struct cli *cli, const char *variable, const char *address)
{
    struct base_arena *arena = &cli->arena;
    const char *current = cli_context_dir(cli, NULL);
    bool is_context = current && strcmp(current, cli->given_dir) == 0;
    const char *name = cli_shell_word(arena, is_context ? basename(current) : cli->given_dir);

    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "%s names the emulator at %s, but this command would use the cluster %s, %s %s. Nothing "
        "was done. For that cluster, give %s %s or unset the variable. For strata emulator, give "
        "the "
        "--dir that it printed at its start",
        variable, cli_one_line(arena, base_bytes_str(address)), cli->cell.cell,
        is_context ? "of the current context" : "in", name, is_context ? "--context" : "--dir",
        name);
}

struct base_status cli_client_variables_check(struct cli *cli)
{
    if (base_status_drop(cli_cell_load(cli)) != BASE_OK)
        return BASE_STATUS_OK; /* the command loads it again, and stops with that error */
    for (size_t i = 0; i < CLI_FRONT_CONSOLE; i++) {
        const struct clu_endpoint *front = &cli->cell.fronts[i];
        const char *address = getenv(front->variable);

        if (address && *address && !is_endpoint(cli, front, address))
            return conflict(cli, front->variable, address);
    }
    return BASE_STATUS_OK;
}
