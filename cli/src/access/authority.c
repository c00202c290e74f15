/* authority.c: certificates that are signed on this computer: the first ones of a new cell, and
 * with `strata authority` those of daemons that run without a cell, as in bench/failover. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "fleet.h"

enum { YEAR_S = 365 * 86400 };

struct base_status cli_authority_make(struct cli *cli, const char *folder, const char *cell)
{
    struct ch_credential authority;
    struct base_status status;

    BASE_TRY(cli_private_dir_make(cli, folder));
    BASE_TRY(ch_authority_make(cell, ch_wall_us(cli->env) / 1000000, &authority));
    status =
        clu_credentials_write(cli->env, folder, "cell.pem", base_buf_bytes(&authority.certificate));
    if (!base_failed(status))
        status = clu_credentials_write(cli->env, folder, "authority.key",
                                       base_buf_bytes(&authority.key));
    ch_credential_free(&authority);
    return status;
}

struct base_status cli_authority_issue(struct cli *cli, const char *folder,
                                       enum ch_identity_kind kind, const char *name,
                                       const char *host, int64_t lifetime_s, const char *out)
{
    struct ch_holder holder = { .identity.kind = kind };
    struct base_buf key = { 0 }, request = { 0 };
    struct base_bytes authorities, certificate;
    struct base_status status;

    if (snprintf(holder.identity.name, CH_IDENTITY_NAME_MAX, "%s", name) >= CH_IDENTITY_NAME_MAX ||
        snprintf(holder.host, CH_HOST_MAX, "%s", host) >= CH_HOST_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "the name or the address is too long");
    BASE_TRY(clu_credentials_read(cli->env, folder, "cell.pem", &cli->arena, &authorities));
    BASE_TRY(ch_authority_cell(authorities, holder.identity.cell));
    BASE_TRY(cli_private_dir_make(cli, out));
    ch_request_make(&key, &request);
    status = clu_credentials_sign(cli->env, folder, base_buf_bytes(&request), &holder,
                                  lifetime_s ? lifetime_s : YEAR_S, &cli->arena, &certificate);
    if (!base_failed(status))
        status = clu_credentials_write(cli->env, out, "own.key", base_buf_bytes(&key));
    ch_credential_free(&(struct ch_credential){ request, key });
    BASE_TRY(status);
    BASE_TRY(clu_credentials_write(cli->env, out, "cell.pem", authorities));
    return clu_credentials_write(cli->env, out, "own.pem", certificate);
}

static CH_WAITS int authority_new(struct cli *cli, const struct cli_args *args)
{
    const char *dir = args->words[0];

    if (access(base_arena_printf(&cli->arena, "%s/authority.key", dir), F_OK) == 0)
        return cli_fail(cli, base_status_make(BASE_ALREADY_EXISTS, "%s has a CA already", dir));
    if (errno != ENOENT)
        return cli_fail(cli, base_status_errno(errno, dir));
    return cli_exit(cli, cli_authority_make(cli, dir, args->words[1]));
}

static CH_WAITS int issue(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_flag kind = { "issue", CLI_CHOICE, "machine|admin" };
    char **words = args->words;

    if (!cli_value_parse(&kind, words[1], NULL))
        return CLI_USAGE;
    return cli_exit(cli,
                    cli_authority_issue(cli, words[0], *words[1] == 'm' ? CH_MACHINE : CH_ADMIN,
                                        words[2], "", 0, words[3]));
}

const struct cli_command cli_authority_commands[] = {
    { "authority", NULL, "Sign certificates for daemons that run without a cluster",
      .traits = CLI_HIDDEN },
    { "authority new", "DIR CLUSTER", "Create a CA", "authority new ca bench", authority_new },
    { "authority issue", "DIR machine|admin NAME OUT_DIR", "Issue a certificate",
      "authority issue ca machine m1 m1", issue },
    { 0 },
};
