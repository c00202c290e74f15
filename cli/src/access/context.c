/* context.c: strata context lets an administrator command cells from a computer that is none of
 * their machines. Each context is a folder (fleet.h) in ~/.config/strata/contexts, named after its
 * cell. The link ~/.config/strata/current names the one in use. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fleet.h"

static struct base_status use(struct cli *cli, const char *name)
{
    const char *link = cli_config_path(cli, "current");

    unlink(link);
    if (symlink(base_arena_printf(&cli->arena, "contexts/%s", name), link) != 0)
        return base_status_errno(errno, link);
    printf("commands go to %s now, unless --dir, $STRATA_DIR or ./.strata names another cluster\n",
           name);
    return BASE_STATUS_OK;
}

static CH_WAITS int list(struct cli *cli, const struct cli_args *args)
{
    static const struct cli_table_column columns[] = { { "CONTEXT", "context" },
                                                       { "CLUSTER", "cluster" },
                                                       { "CLUSTERMASTERS", "clustermasters" },
                                                       { "" },
                                                       { NULL, "current", CLI_JSON_AS_BOOLEAN },
                                                       { 0 } };
    const char *current = cli_context_dir(cli, NULL);
    struct cli_table table = cli_table_of(&cli->arena, columns);
    char **names = NULL;
    size_t count = 0;

    struct base_status status = base_status_unless(
        ch_dir_list(cli->env, cli_config_path(cli, "contexts"), &cli->arena, &names, &count),
        BASE_NOT_FOUND);
    if (base_failed(status))
        return cli_fail(cli, status);
    for (size_t i = 0; i < count; i++) {
        const char *dir = cli_context_dir(cli, names[i]);
        bool in_use = dir && current && strcmp(dir, current) == 0;

        if (dir && base_status_drop(cli_cell_enter(cli, dir)) == BASE_OK)
            cli_table_row(&table,
                          (const char *[]){ names[i], cli->cell.cell, cli_master_addresses(cli),
                                            in_use ? "in use" : "", cli_yes_no(in_use) });
    }
    cli_table_show(&table, cli->json, "contexts");
    return CLI_OK;
}

static CH_WAITS struct base_status join(struct cli *cli, const char *address,
                                        const struct ch_join_token *token, const char *name)
{
    if (!cli_context_name_is_good(name))
        return base_status_make(BASE_INVALID_ARGUMENT, "--as %s: a name has no dot and no slash",
                                name);
    base_status_drop(cli_cell_enter(cli, cli_context_path(cli, name)));
    BASE_TRY(cli_join(cli, address, token, "", "", NULL));
    BASE_TRY(cli_admin_wait(cli));
    return use(cli, name);
}

static CH_WAITS int context_join(struct cli *cli, const struct cli_args *args)
{
    struct ch_join_token token;

    if (!cli_token_parse(args->words[1], &token))
        return CLI_USAGE;
    return cli_exit(cli, join(cli, args->words[0], &token, cli_text(args, "--as", token.cell)));
}

static bool context_need(struct cli *cli, const char *name)
{
    bool found = cli_context_dir(cli, name);

    if (!found)
        fprintf(stderr, "strata: there is no context %s; strata context lists them\n", name);
    return found;
}

static CH_WAITS int context_use(struct cli *cli, const struct cli_args *args)
{
    return context_need(cli, args->words[0]) ? cli_exit(cli, use(cli, args->words[0])) : CLI_FAILED;
}

static CH_WAITS int context_delete(struct cli *cli, const struct cli_args *args)
{
    const char *dir = cli_context_path(cli, args->words[0]);

    if (!context_need(cli, args->words[0]))
        return CLI_FAILED;
    base_status_drop(
        ch_file_remove(cli->env, base_arena_printf(&cli->arena, "%s/admin/own.key", dir)));
    return cli_exit(cli, cli_put_aside(cli, dir));
}

const struct cli_command cli_context_commands[] = {
    { "context", NULL, "Manage clusters from a remote workstation", "context", list,
      .flags = CLI_FLAGS(CLI_FLAG_JSON) },
    { "context list", NULL, "List the contexts", "context list", list,
      .flags = CLI_FLAGS(CLI_FLAG_JSON) },
    { "context join", "ADDRESS TOKEN", "Become an administrator with a token of strata admin token",
      "context join 10.0.0.1:7340 TOKEN", context_join,
      .flags = CLI_FLAGS(
          { "--as", CLI_TEXT, "NAME", "The context's name. The default is the cluster's." }) },
    { "context use", "NAME", "Choose the current context", "context use main", context_use },
    { "context delete", "NAME", "Delete a context and its private key", "context delete main",
      context_delete },
    { 0 },
};
