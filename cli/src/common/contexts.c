/* contexts.c: where the contexts are (see access/context.c). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli.h"

const char *cli_config_path(struct cli *cli, const char *name)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    return config && *config
               ? base_arena_printf(&cli->arena, "%s/strata/%s", config, name)
               : base_arena_printf(&cli->arena, "%s/.config/strata/%s", home ? home : "", name);
}

const char *cli_context_path(struct cli *cli, const char *name)
{
    return base_arena_printf(&cli->arena, "%s/%s", cli_config_path(cli, "contexts"), name);
}

bool cli_context_name_is_good(const char *name)
{
    return *name && !strpbrk(name, "/.");
}

/* After runuser or sudo, $HOME may be closed to this user, who then has no contexts. */
static bool means_none(int error)
{
    return error == ENOENT || error == ENOTDIR || error == EACCES || error == EINVAL;
}

/* After any other error it returns a path, so that the command never turns to another cluster. */
const char *cli_context_dir(struct cli *cli, const char *name)
{
    const char *current = cli_config_path(cli, "current");
    char link[256] = "";

    if (!name && readlink(current, link, sizeof(link) - 1) < 0)
        return means_none(errno) ? NULL : current;
    name = name ? name : basename(link);
    if (!cli_context_name_is_good(name))
        return NULL;
    const char *dir = cli_context_path(cli, name);

    return access(base_arena_printf(&cli->arena, "%s/cell.json", dir), F_OK) != 0 &&
                   means_none(errno)
               ? NULL
               : dir;
}
