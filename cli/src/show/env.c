/* env.c: strata env prints the variables by which Google's clients find a cluster. */
#include "common/emulators.h"
#include "show.h"

/* NULL: it is an emulator that does not serve this API. */
static const char *endpoint_of(struct cli *cli, size_t api)
{
    return cli->cell.emulator ? cli->emulator.endpoints[api]
                              : cli_front_address(cli, &cli->cell.fronts[api]);
}

static CH_WAITS int env_show(struct cli *cli, const struct cli_args *args)
{
    const char *datastore = endpoint_of(cli, CLI_FRONT_DATASTORE),
               *bigtable = endpoint_of(cli, CLI_FRONT_BIGTABLE);

    if (cli_is_fleet(cli))
        return cli_fail(
            cli,
            base_status_make(
                BASE_FAILED_PRECONDITION,
                "clients of this cluster need TLS and credentials: see strata credentials create"));
    if (!datastore && !bigtable)
        return cli_fail(cli,
                        base_status_make(BASE_FAILED_PRECONDITION, "the emulator is not ready"));
    if (cli->json) {
        cli_json_show(cli_variables_json(&cli->arena, datastore, bigtable, cli_project(NULL),
                                         cli->given_dir));
        return CLI_OK;
    }
    struct base_bytes text =
        cli_variables_text(&cli->arena, datastore, bigtable, cli_project(NULL), cli->given_dir);

    printf("%.*s", BASE_FMT(text));
    return CLI_OK;
}

const struct cli_command cli_env_commands[] = {
    { "env", NULL, "Print the environment variables that point clients at the cluster",
      "env > cluster.env", env_show, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "In a shell: eval \"$(strata env)\"" },
    { 0 },
};
