/* load_exports.c: see load_exports.h. */
#include "load_exports.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "console/data.h"
#include "data/transfer.h"

#define PREFIX "datastore_export_"

enum { DIGITS_MAX = 18, TIMEOUT_S = 600 };

struct listing {
    const char *newest; /* NULL: there is no export with such a name */
    int64_t number;     /* in its name */
    bool has_visible;   /* some entry is not hidden */
};

static CH_WAITS struct base_status list(struct cli *cli, const char *dir, struct listing *out)
{
    char **names;
    size_t count;

    *out = (struct listing){ 0 };
    BASE_TRY(ch_dir_list(cli->env, dir, &cli->arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        out->has_visible |= names[i][0] != '.' && strcmp(names[i], "lost+found") != 0;
        if (strncmp(names[i], PREFIX, strlen(PREFIX)) != 0)
            continue;
        const char *digits = names[i] + strlen(PREFIX);
        size_t len = strspn(digits, "0123456789");
        int64_t number = len <= DIGITS_MAX && !digits[len] ? strtoll(digits, NULL, 10) : 0;

        if (number > out->number) {
            out->number = number;
            out->newest = base_arena_printf(&cli->arena, "%s/%s", dir, names[i]);
        }
    }
    return BASE_STATUS_OK;
}

struct base_status cli_exports_find(struct cli *cli, const char *path, const char **export)
{
    struct listing listing;
    struct stat file;
    struct qry_import_files files;

    *export = NULL;
    if (stat(path, &file) != 0)
        return base_status_errno(errno, path);
    if (!S_ISDIR(file.st_mode)) {
        const char *slash = strrchr(path, '/'), *dot = strrchr(path, '.');

        if (!dot || strcmp(dot, QRY_OVERALL_METADATA) != 0)
            return BAD("%s is neither a directory nor an " QRY_OVERALL_METADATA " file", path);
        *export = slash ? base_arena_printf(&cli->arena, "%.*s", (int)(slash - path), path) : ".";
        return BASE_STATUS_OK;
    }
    BASE_TRY(list(cli, path, &listing));
    *export = listing.newest;
    if (listing.newest || !listing.has_visible)
        return BASE_STATUS_OK;
    struct base_status status =
        qry_import_find((struct ch_objects){ cli->env }, path, &cli->arena, &files);

    *export = base_failed(status) ? NULL : path;
    return base_status_unless(status, BASE_NOT_FOUND);
}

/* ---- writing ---- */

/* Several emulators may share the directory, so each has a name of its own. */
static CH_WAITS struct base_status hidden_make(struct cli *cli, const char *dir, const char **path)
{
    *path = base_arena_printf(&cli->arena, "%s/.unfinished-%016" PRIx64, dir, ch_random(cli->env));
    BASE_TRY(ch_dir_make(cli->env, dir));
    return mkdir(*path, 0777) == 0 ? BASE_STATUS_OK : base_status_errno(errno, dir);
}

static int entry_remove(const char *path, const struct stat *file, int type, struct FTW *walk)
{
    remove(path);
    return 0;
}

static void tree_remove(const char *path)
{
    nftw(path, entry_remove, 8, FTW_DEPTH | FTW_PHYS);
}

static bool is_taken(struct cli *cli, const char *dir, const char *name)
{
    struct stat file;

    return lstat(base_arena_printf(&cli->arena, "%s/%s", dir, name), &file) == 0;
}

struct base_status cli_exports_prepare(struct cli *cli, const char *dir, const char *name)
{
    const char *hidden;

    if (name && is_taken(cli, dir, name))
        return base_status_make(
            BASE_ALREADY_EXISTS,
            "%s/%s exists, and an export overwrites nothing; give another --export-name, or none",
            dir, name);
    BASE_TRY(hidden_make(cli, dir, &hidden));
    rmdir(hidden);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status database_write(struct cli *cli, const char *project,
                                                  const char *database, const char *path,
                                                  uint64_t *entities)
{
    struct cli_transfer t = { { cli, project, database, "", .all_namespaces = true,
                                .patience = TIMEOUT_S * CH_S },
                              path,
                              .quiet = true,
                              .store = { cli->env } };

    BASE_TRY(cli_db_connect(&t.db));
    struct base_status status = cli_export_all(&t);

    cli_db_disconnect(&t.db);
    *entities = t.entities;
    return status;
}

static CH_WAITS struct base_status all_write(struct cli *cli, const char *project, const char *path,
                                             uint64_t *total)
{
    CONSOLE_PB(ListDatabasesRequest) request = STRATA__CONSOLE__V1__LIST_DATABASES_REQUEST__INIT;
    CONSOLE_PB(ListDatabasesReply) * reply;

    BASE_TRY(database_write(cli, project, "", path, total));
    BASE_TRY(console_list_databases(cli_observed(cli), &request, &cli->arena, &reply));
    for (size_t i = 0; i < reply->n_databases; i++) {
        char *database = base_bytes_cstr(&cli->arena, ch_bytes_of(reply->databases[i]));
        const char *owner = strsep(&database, "/");
        const char *inner = base_arena_printf(&cli->arena, "%s/" CLI_OTHER_DATABASES "/%s@%s", path,
                                              owner, database);
        uint64_t entities = 0;

        if (strcmp(owner, project) == 0 && !*database)
            continue;
        BASE_TRY(database_write(cli, owner, database, inner, &entities));
        if (entities == 0)
            tree_remove(inner);
        *total += entities;
    }
    return BASE_STATUS_OK;
}

struct base_status cli_exports_add(struct cli *cli, const char *dir, const char *name,
                                   const char *project)
{
    struct listing listing;
    const char *hidden;
    uint64_t entities = 0;
    int64_t now = ch_wall_us(cli->env) / 1000000;

    BASE_TRY(ch_dir_make(cli->env, dir));
    BASE_TRY(list(cli, dir, &listing));
    BASE_TRY(hidden_make(cli, dir, &hidden));
    if (!name || is_taken(cli, dir, name)) /* it is the newest, whatever the clock says */
        name = base_arena_printf(&cli->arena, PREFIX "%" PRId64,
                                 now > listing.number ? now : listing.number + 1);
    const char *written = base_arena_printf(&cli->arena, "%s/%s", hidden, name);
    const char *path = base_arena_printf(&cli->arena, "%s/%s", dir, name);
    struct base_status status = all_write(cli, project, written, &entities);

    if (!base_failed(status))
        status = ch_file_rename(cli->env, written, path);
    tree_remove(hidden);
    BASE_TRY(status);
    BASE_TRY(ch_dir_sync(cli->env, dir));
    fprintf(stderr, "Exported %" PRIu64 " entit%s to %s\n", entities, entities == 1 ? "y" : "ies",
            path);
    return BASE_STATUS_OK;
}
