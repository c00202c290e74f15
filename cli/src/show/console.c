/* console.c: strata console serves the web console on this computer, with the rights of the person
 * who runs it (ADR 21). */
#include <inttypes.h>
#include <openssl/rand.h>

#include "show.h"
#include "chassis/audit.h"
#include "clustermgr/credentials.h"
#include "console/server.h"

static const char *secret_make(struct cli *cli)
{
    uint64_t bits[2];

    BASE_ASSERT(RAND_bytes((uint8_t *)bits, sizeof(bits)) == 1);
    return base_arena_printf(&cli->arena, "%016" PRIx64 "%016" PRIx64, bits[0], bits[1]);
}

/* Until the command is interrupted. With an old roster the console would refuse new machines. */
static CH_WAITS void credentials_follow(struct cli *cli)
{
    enum { WAIT_MS = 30000 };
    const char *folder = cli_credentials_dir(cli);
    bool follows = cli_is_admin(cli) && cli->master;
    uint64_t version = 0;

    while (ch_sleep_until(cli->env, follows ? ch_in(cli->env, CH_S) : CH_NEVER) == CH_TIMEOUT)
        if (base_status_drop(clu_credentials_refresh(cli->env, folder, cli->master, WAIT_MS,
                                                     &version)) != BASE_OK)
            version = 0;
}

static CH_WAITS int console_show(struct cli *cli, const struct cli_args *args)
{
    struct ch_http_server *http;
    bool where = cli_has(args, "--where");
    int port = (int)cli_number(args, "--port", 0);

    if (where) {
        puts(cli_console_text(cli));
        return CLI_OK;
    }
    struct console_server server = { cli_observed(cli), secret_make(cli),
                                     .read_only =
                                         cli_has(args, "--read-only") || cli_is_viewer(cli) };
    struct ch_http_handler handler = console_server_handler(&server);
    const char *host = cli_port_free("127.0.0.1", 0) ? "127.0.0.1" : "[::1]";
    struct base_status status = ch_http_start(
        cli->env, base_arena_printf(&cli->arena, "%s:%d", host, port), &handler, &http);

    if (base_failed(status)) {
        status.code = BASE_FAILED_PRECONDITION; /* the cell is not to blame */
        return cli_fail(cli, status);
    }
    printf("the console of cluster %s: http://%s/#secret=%s\n"
           "This address gives your rights%s to any user of this host. Ctrl-C ends it.\n",
           cli->cell.cell, ch_http_address(http), server.secret,
           server.read_only ? " to read" : "");
    fflush(stdout);
    ch_audit_via(cli->env, "console");
    status = ch_audit_start(cli->env, server.cell->master, "strata console"); /* wrong secrets */
    if (!base_failed(status))
        credentials_follow(cli);
    ch_http_stop(http);
    ch_audit_stop(cli->env);
    return cli_exit(cli, status);
}

const struct cli_command cli_console_commands[] = {
    { "console", NULL, "Serve the web console on this host, with your rights",
      "console --port 9000", console_show, CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS({ "--port", CLI_NUMBER, "PORT", "The default is any free port.", 0, UINT16_MAX },
                { "--read-only", CLI_SWITCH, NULL, "Refuse every change." },
                { "--where", CLI_SWITCH, NULL,
                  "Only print the address of the cluster's own console." }) },
    { 0 },
};
