/* storage.c: see storage.h. */
#include "storage.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/emulators.h"
#include "common/paths.h"

/* In the cluster's directory from before its first start until it is ready. */
static const char UNFINISHED[] = "unfinished";

/* ---- the entry ---- */

static struct base_status directory_lock(const char *path, int *fd)
{
    *fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd >= 0 && flock(*fd, LOCK_EX) == 0)
        return BASE_STATUS_OK;
    struct base_status status = base_status_errno(errno, path);

    if (*fd >= 0)
        close(*fd);
    return status;
}

static struct base_status entry_add(struct cli *cli, const char *home, struct cli_storage *storage)
{
    const char **left;
    char *entry = base_arena_printf(&cli->arena, "%s/%011" PRIx64 "XXXXXX", home,
                                    (uint64_t)ch_wall_us(cli->env) / 1000);

    for (size_t i = cli_emulators_list(cli, false, &left); i-- > 0;)
        base_status_drop(cli_tree_remove(left[i])); /* the next emulator tries again */
    if (!mkdtemp(entry))
        return base_status_errno(errno, home);
    BASE_TRY(directory_lock(entry, &storage->entry_lock));
    storage->entry = entry;
    return BASE_STATUS_OK;
}

/* The lock of the whole directory keeps another emulator from deleting a new entry. */
struct base_status cli_storage_enter(struct cli *cli, struct cli_storage *storage)
{
    const char *home;
    int lock;

    BASE_TRY(base_status_wrap(cli_emulators_home(cli, true, &home),
                              "the emulator needs a temporary directory ($TMPDIR)"));
    BASE_TRY(directory_lock(home, &lock));
    struct base_status status = entry_add(cli, home, storage);

    close(lock);
    return status;
}

/* ---- the cluster's directory ---- */

/* Returns its absolute path, from malloc. */
static CH_WAITS struct base_status data_dir_open(struct cli *cli, const char *data_dir,
                                                 const char *link, char **path)
{
    const char *dir = base_arena_printf(&cli->arena, "%s/strata", data_dir);
    const char *googles =
        base_arena_printf(&cli->arena, "%s/WEB-INF/appengine-generated/local_db.bin", data_dir);

    BASE_TRY(ch_dir_make_durable(cli->env, dir));
    *path = realpath(dir, NULL);
    if (!*path || access(dir, R_OK | W_OK | X_OK) != 0 || symlink(*path, link) != 0)
        return base_status_errno(errno, dir);
    if (access(googles, F_OK) == 0)
        fprintf(stderr,
                "note: %s is not read; export it with Google's emulator, for --import-data\n",
                googles);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status directory_open(struct cli *cli, const char *data_dir,
                                                  struct cli_storage *storage)
{
    const char *own = base_arena_printf(&cli->arena, "%s/cluster", storage->entry);
    char *path = data_dir ? NULL : base_strdup(own);
    struct base_status status =
        data_dir ? base_status_wrap(data_dir_open(cli, data_dir, own, &path), "--data-dir")
                 : ch_dir_make(cli->env, own);

    if (base_failed(status)) {
        free(path);
        return status;
    }
    free(cli->dir);
    cli->dir = path;
    status = cli_lock(cli, &storage->lock);
    if (status.code != BASE_FAILED_PRECONDITION)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_FAILED_PRECONDITION, "another emulator is using %s", cli->dir);
}

static CH_WAITS struct base_status file_remove(struct cli *cli, const char *name)
{
    return base_status_unless(ch_file_remove(cli->env, cli_path(cli, name)), BASE_NOT_FOUND);
}

/* Loads the cluster, or describes a new one. */
static CH_WAITS struct base_status cluster_open(struct cli *cli, struct cli_storage *storage)
{
    BASE_TRY(base_status_unless(cli_cell_load(cli), BASE_NOT_FOUND));
    if (cli->cell_there && !cli->cell.emulator)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s holds a cluster of strata up; name another --data-dir",
                                cli->dir);
    bool has_data;

    BASE_TRY(cli_path_exists(cli_path(cli, UNFINISHED), &storage->fresh));
    BASE_TRY(cli_path_exists(cli_path(cli, "machines"), &has_data));
    if (!cli->cell_there && !storage->fresh && has_data)
        return base_status_make(BASE_DATA_LOSS, "%s has data, but its cell.json is missing",
                                cli->dir);
    storage->fresh |= !cli->cell_there;
    return BASE_STATUS_OK;
}

/* Each emulator has a loopback address of its own, so that their private ports never collide. */
static CH_WAITS struct base_status cluster_renew(struct cli *cli)
{
    uint64_t random = ch_random(cli->env);

    BASE_TRY(ch_file_write_all(cli->env, cli_path(cli, UNFINISHED), BASE_BYTES_EMPTY));
    BASE_TRY(cli_tree_remove(cli_path(cli, "machines")));
    BASE_TRY(file_remove(cli, "cell.json"));
    BASE_TRY(base_status_unless(cli_cell_load(cli), BASE_NOT_FOUND));
    cli->cell.emulator = true;
    cli->cell.host = base_arena_printf(&cli->arena, "127.%d.%d.1", 128 + (int)(random % 127),
                                       (int)(random >> 8 & 255));
    return BASE_STATUS_OK;
}

struct base_status cli_storage_open(struct cli *cli, const char *data_dir,
                                    struct cli_storage *storage)
{
    BASE_TRY(directory_open(cli, data_dir, storage));
    struct base_status status = cluster_open(cli, storage);

    if (base_failed(status)) {
        ch_file_close(storage->lock);
        storage->lock = NULL;
        return status;
    }
    struct clu_dir dir = cli_dir(cli);

    if (cli->cell_there && !clu_processes_end(&dir, NULL, true)) /* of an emulator just killed */
        return base_status_make(BASE_FAILED_PRECONDITION, "processes still use %s", cli->dir);
    BASE_TRY(file_remove(cli, CLI_EMULATOR_FILE));
    BASE_TRY(file_remove(cli, CLI_SHUTDOWN_FILE));
    if (storage->fresh)
        BASE_TRY(cluster_renew(cli));
    /* A volume of a container may not support sockets. */
    cli->cell.sockets = base_arena_printf(&cli->arena, "%s/sockets", storage->entry);
    BASE_TRY(clu_sockets_make(&dir, &cli->cell)); /* another user's must not be removed at exit */
    /* Commands come by a link, so they could not derive a shorter path themselves. */
    storage->sockets = cli->cell.sockets = clu_sockets_path(&dir, &cli->cell);
    clu_sockets_use(&dir, &cli->cell);
    return BASE_STATUS_OK;
}

struct base_status cli_storage_keep(struct cli *cli, struct cli_storage *storage)
{
    if (!storage->fresh)
        return BASE_STATUS_OK;
    BASE_TRY(file_remove(cli, UNFINISHED));
    return ch_dir_sync(cli->env, cli->dir);
}

void cli_storage_close(struct cli *cli, struct cli_storage *storage)
{
    if (storage->lock) {
        if (storage->sockets)
            base_status_drop(cli_tree_remove(storage->sockets));
        base_status_drop(file_remove(cli, CLI_EMULATOR_FILE));
        ch_file_close(storage->lock);
    }
    if (!storage->entry)
        return;
    struct base_status status = cli_tree_remove(storage->entry);

    if (base_failed(status))
        fprintf(stderr, "warning: not deleted: %s\n", base_status_text(&status));
    base_status_free(&status);
    close(storage->entry_lock);
}
