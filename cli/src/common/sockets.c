/* sockets.c: how the command reaches its cluster: by the sockets, or with which credentials. */
#include <stdlib.h>
#include <unistd.h>

#include "cli.h"
#include "clustermgr/credentials.h"

bool cli_is_admin(struct cli *cli)
{
    const char *role = getenv("STRATA_ROLE");

    return !(role && *role) && !cli->as_machine && access(cli_path(cli, "admin"), X_OK) == 0;
}

const char *cli_credentials_dir(struct cli *cli)
{
    struct clu_dir dir = cli_dir(cli);

    return clu_dir_credentials(&dir);
}

bool cli_is_viewer(struct cli *cli)
{
    struct ch_certificate_facts facts;
    struct base_bytes pem;

    return cli_is_fleet(cli) &&
           base_status_drop(clu_credentials_read(cli->env, cli_credentials_dir(cli), "own.pem",
                                                 &cli->arena, &pem)) == BASE_OK &&
           base_status_drop(ch_certificate_read(pem, &facts)) == BASE_OK &&
           facts.identity.kind == CH_VIEWER;
}

bool cli_is_fleet(struct cli *cli)
{
    struct clu_dir dir = cli_dir(cli);

    return clu_dir_is_multi_host(&dir);
}

bool cli_fleet_need(struct cli *cli)
{
    if (!cli_is_fleet(cli))
        fprintf(stderr,
                "strata: this cluster is all on one host; strata cluster init makes one that "
                "others can join\n");
    return cli_is_fleet(cli);
}

void cli_reconnect(struct cli *cli)
{
    struct clu_dir dir = cli_dir(cli);

    cli_disconnect(cli);
    clu_sockets_use(&dir, &cli->cell);
}

struct base_status cli_private_dir_make(struct cli *cli, const char *path)
{
    return clu_private_dir_make(cli->env, path);
}

struct base_status cli_sockets_make(struct cli *cli)
{
    struct clu_dir dir = cli_dir(cli);

    return clu_sockets_make(&dir, &cli->cell);
}
