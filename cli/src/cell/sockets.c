/* sockets.c: the folder in which the processes of a cell meet (docs/adr/0011). All zones of a
 * system share one. This command enters it too, and what it starts inherits the way there by the
 * variable STRATA_SOCKETS. */
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "cli.h"

/* A socket's path may have 107 bytes, and its name has up to 21. */
enum { FOLDER_MAX = 85 };

static const char *folder_of(struct cli *cli)
{
    const char *dir = *cli->cell.zones ? dirname(base_arena_strdup(&cli->arena, cli->cell.zones))
                                       : cli->dir,
               *folder = base_arena_printf(&cli->arena, "%s/sockets", dir);

    if (strlen(folder) <= FOLDER_MAX)
        return folder;
    return base_arena_printf(&cli->arena, "/tmp/strata-%d-%016llx", (int)getuid(),
                             (unsigned long long)base_hash(dir, strlen(dir), 0));
}

/* The machine's own processes have its certificate. An administrator's commands have their own,
 * which counts only where callers are asked for one: between hosts. */
void cli_sockets_find(struct cli *cli)
{
    const char *role = getenv("STRATA_ROLE");
    const char *admin = base_arena_printf(&cli->arena, "%s/admin", cli->dir);
    bool as_admin = !(role && *role) && access(admin, X_OK) == 0;

    setenv("STRATA_SOCKETS", folder_of(cli), 1);
    if (!cli_is_fleet(cli))
        return;
    setenv("STRATA_CREDENTIALS",
           as_admin ? admin : base_arena_printf(&cli->arena, "%s/credentials", cli->dir), 1);
    if (as_admin)
        unsetenv("STRATA_SOCKETS");
}

struct base_status cli_sockets_make(struct cli *cli)
{
    const char *folder = folder_of(cli);
    struct stat found;

    if (mkdir(folder, 0700) != 0 && errno != EEXIST)
        return base_status_errno(errno, folder);
    if (lstat(folder, &found) != 0)
        return base_status_errno(errno, folder);
    if (!S_ISDIR(found.st_mode) || found.st_uid != geteuid() || (found.st_mode & 077))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s must be a folder that only you can enter (mode 700): whoever "
                                "enters it commands the cell",
                                folder);
    return BASE_STATUS_OK;
}
