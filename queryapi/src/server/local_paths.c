/* local_paths.c: see local_paths.h. The checks block, so they run on a helper thread. */
#include "local_paths.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "chassis/objects.h"
#include "chassis/offload.h"
#include "queryapi/emulator.h"

enum { DIRECTORIES_BYTES_MAX = 1 << 20, ENTRIES_MAX = 200000 };

struct check {
    struct base_arena *arena;
    const char *path;          /* as the client named it, and then as it is to be used */
    const char *cluster;       /* the emulator's own directory */
    const char *allowed, *end; /* the directories, each with its NUL */
    size_t entries;            /* that the walk has met */
    struct base_status status;
};

bool qry_is_local_path(const struct qry_server *server, struct base_bytes url)
{
    return *server->config->emulator_dir && url.len > 0 && !memmem(url.data, url.len, "://", 3);
}

static bool is_within(const char *path, const char *dir)
{
    size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);
    return strncmp(path, dir, len) == 0 && (path[len] == '/' || !path[len]);
}

static const char *shown(const struct check *check, const char *path)
{
    return base_bytes_show(check->arena, base_bytes_str(path), 400);
}

/* The text is the same whatever is outside, so that it tells nothing about the host's files. */
static struct base_status outside(const struct check *check, const char *path)
{
    return base_status_make(BASE_PERMISSION_DENIED,
                            "\"%s\" does not lead into the emulator's working, data or temporary "
                            "directory. Start the emulator with --allow-path DIR to add another.",
                            shown(check, path));
}

/* Resolves an absolute path, whose end need not exist. NULL: it has a link that leads nowhere, or
 * ".." after something that is missing. */
static const char *resolved(const char *path, struct base_arena *arena)
{
    char real[PATH_MAX], *head = ch_objects_trim(arena, path);
    const char *missing = "";
    struct stat link;
    while (!realpath(*head ? head : "/", real)) {
        char *slash = strrchr(head, '/');
        if (!slash || lstat(head, &link) == 0 || strcmp(slash, "/..") == 0)
            return NULL;
        if (slash[1] && strcmp(slash, "/.") != 0)
            missing = base_arena_printf(arena, "%s%s", slash, missing);
        *slash = 0;
    }
    return base_arena_printf(arena, "%s%s", *missing && !real[1] ? "" : real, missing);
}

static struct base_status confine(const struct check *check, const char *path, const char **real)
{
    *real = resolved(path, check->arena);
    for (const char *dir = check->allowed; *real && dir < check->end; dir += strlen(dir) + 1)
        if (is_within(*real, dir))
            return BASE_STATUS_OK;
    *real = path;
    return outside(check, path);
}

/* NULL: there is no further name, or errno is not 0. Exports and imports ignore system names. */
static const char *name_next(DIR *dir)
{
    errno = 0;
    for (const struct dirent *entry; (entry = readdir(dir));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            !ch_objects_is_system_name(base_bytes_str(entry->d_name)))
            return entry->d_name;
    return NULL;
}

/* ---- exports ---- */

/* Even an empty subdirectory is refused, because it may be a link. */
static struct base_status export_check(struct check *check)
{
    BASE_TRY(confine(check, check->path, &check->path));
    const char *cluster = resolved(check->cluster, check->arena);
    if (!cluster || is_within(check->path, cluster))
        return base_status_make(BASE_PERMISSION_DENIED,
                                "\"%s\" is among the emulator's own files. Export elsewhere.",
                                shown(check, check->path));
    DIR *dir = opendir(check->path);
    bool unused = dir ? !name_next(dir) : errno != ENOTDIR;
    int err = errno;
    if (dir)
        closedir(dir);
    if (unused && err && err != ENOENT)
        return base_status_errno(err, shown(check, check->path));
    return unused ? BASE_STATUS_OK
                  : base_status_make(BASE_ALREADY_EXISTS,
                                     "\"%s\" already exists. An export overwrites nothing, so name "
                                     "a new or empty directory.",
                                     shown(check, check->path));
}

/* ---- imports ---- */

/* Follows links, and goes as deep as the import will. What is missing is left to the import. */
static struct base_status tree_check(struct check *check, const char *path, int depth)
{
    struct base_status status = BASE_STATUS_OK;
    struct stat file;
    const char *real;
    if (++check->entries > ENTRIES_MAX)
        return BAD(
            "There are more than %d files beside the export. Give it a directory of its own.",
            ENTRIES_MAX);
    int err = lstat(path, &file) == 0 ? 0 : errno;
    if (!err && S_ISLNK(file.st_mode)) {
        BASE_TRY(confine(check, path, &real));
        err = stat(path, &file) == 0 ? 0 : errno;
    }
    if (err && err != ENOENT && err != ENOTDIR)
        return base_status_errno(err, shown(check, path));
    if (err || S_ISREG(file.st_mode) || S_ISSOCK(file.st_mode))
        return BASE_STATUS_OK;
    if (!S_ISDIR(file.st_mode)) /* to open a pipe would block for ever */
        return BAD("\"%s\" is not a regular file.", shown(check, path));
    if (depth == CH_OBJECTS_DEPTH)
        return BASE_STATUS_OK;
    DIR *dir = opendir(path);
    if (!dir)
        return base_status_errno(errno, shown(check, path));
    for (const char *name; !base_failed(status) && (name = name_next(dir));)
        status = tree_check(check, base_arena_printf(check->arena, "%s/%s", path, name), depth + 1);
    if (!base_failed(status) && errno)
        status = base_status_errno(errno, path);
    closedir(dir);
    return status;
}

/* A file of metadata stands for its directory. NULL: the path is no such file. */
static const char *directory_meant(const char *path, struct base_arena *arena)
{
    static const char suffix[] = "export_metadata";
    const char *name = strrchr(path, '/') + 1;
    size_t len = strlen(name);
    return len >= strlen(suffix) && strcmp(name + len - strlen(suffix), suffix) == 0
               ? base_arena_printf(arena, "%.*s", (int)(name - path), path)
               : NULL;
}

static struct base_status import_check(struct check *check)
{
    const char *dir = directory_meant(check->path, check->arena);
    if (!dir) {
        BASE_TRY(confine(check, check->path, &check->path));
        dir = directory_meant(check->path, check->arena); /* a link may have led to such a file */
    }
    if (!dir)
        return tree_check(check, check->path, 0);
    BASE_TRY(confine(check, dir, &dir));
    check->path = base_arena_printf(check->arena, "%s%s", dir, strrchr(check->path, '/'));
    BASE_TRY(tree_check(check, check->path, 1)); /* it may have a system name */
    return tree_check(check, dir, 0);
}

/* ---- both ---- */

static void export_main(void *arg)
{
    struct check *check = arg;
    check->status = export_check(check);
}

static void import_main(void *arg)
{
    struct check *check = arg;
    check->status = import_check(check);
}

static CH_WAITS struct base_status check_run(struct qry_server *server, void (*run)(void *check),
                                             struct base_bytes url, struct base_arena *arena,
                                             const char **path)
{
    struct check check = { arena, .cluster = server->config->emulator_dir };
    struct base_buf file = { 0 };
    if (url.len >= PATH_MAX || memchr(url.data, 0, url.len))
        return BAD("\"%s\" is not a path.", base_bytes_show(arena, url, 200));
    struct base_status status = ch_file_read_all(
        server->env, base_arena_printf(arena, "%s/" QRY_LOCAL_DIRECTORIES, check.cluster),
        DIRECTORIES_BYTES_MAX, &file);
    size_t len = file.len;
    const char *working = base_buf_keep_str(arena, &file);
    BASE_TRY(status);
    check.allowed = working + strlen(working) + 1;
    check.end = working + len;
    check.path = url.data[0] == '/' ? base_bytes_cstr(arena, url)
                                    : base_arena_printf(arena, "%s/%.*s", working, BASE_FMT(url));
    ch_offload(server->env, run, &check);
    *path = check.path;
    return check.status;
}

struct base_status qry_local_export_path(struct qry_server *server, struct base_bytes url,
                                         struct base_arena *arena, const char **path)
{
    BASE_TRY(check_run(server, export_main, url, arena, path));
    return base_is_utf8(base_bytes_str(*path)) /* the reply has it */
               ? BASE_STATUS_OK
               : BAD("The directory's name is not UTF-8. Export elsewhere.");
}

struct base_status qry_local_import_path(struct qry_server *server, struct base_bytes url,
                                         struct base_arena *arena, const char **path)
{
    return check_run(server, import_main, url, arena, path);
}
