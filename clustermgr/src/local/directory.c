/* directory.c: the paths in a cluster's directory, and the directory of its sockets
 * (ADR 11). All zones of a system on one host share their sockets' directory. A process
 * finds it by the variable STRATA_SOCKETS, which its children inherit. */
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "clustermgr/local.h"

const char *clu_dir_path(const struct clu_dir *dir, const char *name)
{
    return base_arena_printf(dir->arena, "%s/%s", dir->path, name);
}

const char *clu_dir_machine(const struct clu_dir *dir, const char *machine)
{
    return base_arena_printf(dir->arena, "%s/machines/%s", dir->path, machine);
}

const char *clu_dir_machine_settings(const struct clu_dir *dir, const char *machine)
{
    return base_arena_printf(dir->arena, "%s/agent.yaml", clu_dir_machine(dir, machine));
}

const char *clu_dir_credentials(const struct clu_dir *dir)
{
    return clu_dir_path(dir, dir->admin ? "admin" : "credentials");
}

/* A lasting error must not make a secured cluster run without its credentials, and a single one
 * must not make a local cluster wait for some. */
bool clu_dir_is_multi_host(const struct clu_dir *dir)
{
    for (int tries = 0; tries < 3 && access(clu_dir_credentials(dir), F_OK) != 0; tries++)
        if (errno == ENOENT || errno == ENOTDIR || errno == EACCES)
            return false;
    return true;
}

/* Files that root made there would lock the cluster's user out. */
struct base_status clu_private_dir_make(struct ch_env *env, const char *path)
{
    struct stat found;

    umask(077);
    if (stat(path, &found) != 0)
        return errno == ENOENT ? ch_dir_make_durable(env, path) : base_status_errno(errno, path);
    if (geteuid() == 0 && found.st_uid != 0)
        return base_status_make(
            BASE_PERMISSION_DENIED,
            "%s belongs to another user; run this as that one: runuser -u strata -- strata …",
            path);
    return BASE_STATUS_OK;
}

/* ---- sockets ---- */

/* A socket's path may have 107 bytes, and its name has up to 21. gRPC takes a path with a comma
 * for a list, even if the comma is percent-encoded. */
enum { SOCKETS_PATH_MAX = 85 };

const char *clu_sockets_path(const struct clu_dir *dir, const struct clu_cluster *cluster)
{
    const char *top =
        *cluster->zones ? dirname(base_arena_strdup(dir->arena, cluster->zones)) : dir->path;
    const char *path = cluster->emulator && *cluster->sockets
                           ? cluster->sockets
                           : base_arena_printf(dir->arena, "%s/sockets", top);

    if (strlen(path) <= SOCKETS_PATH_MAX && !strchr(path, ','))
        return path;
    return base_arena_printf(dir->arena, "/tmp/strata-%d-%016llx", (int)getuid(),
                             (unsigned long long)base_hash(top, strlen(top), 0));
}

/* A socket gives the machine's rights. So an administrator's commands take TLS on this host too. */
void clu_sockets_use(const struct clu_dir *dir, const struct clu_cluster *cluster)
{
    setenv("STRATA_SOCKETS", clu_sockets_path(dir, cluster), 1);
    if (!clu_dir_is_multi_host(dir))
        return;
    umask(077);
    setenv("STRATA_HOST", cluster->host, 1);
    setenv("STRATA_CREDENTIALS", clu_dir_credentials(dir), 1);
    if (dir->admin)
        unsetenv("STRATA_SOCKETS");
}

struct base_status clu_sockets_make(const struct clu_dir *dir, const struct clu_cluster *cluster)
{
    const char *path = clu_sockets_path(dir, cluster);
    struct stat found;

    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return base_status_errno(errno, path);
    if (lstat(path, &found) != 0)
        return base_status_errno(errno, path);
    if (!S_ISDIR(found.st_mode) || found.st_uid != geteuid() || (found.st_mode & 077))
        return base_status_make(
            BASE_FAILED_PRECONDITION,
            "%s must be a directory that only you can enter (mode 700): whoever "
            "enters it controls the cluster",
            path);
    return BASE_STATUS_OK;
}
