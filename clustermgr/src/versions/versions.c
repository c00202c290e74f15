/* versions.c: a machine's folder of versions (see versions.h). A version comes and goes by the
 * rename of a folder, so a crash never leaves a part of one under its name. */
#include "clustermgr/versions.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chassis/offload.h"
#include "pb.h"

#define PART "part-"

static const char *below(const struct clu_versions *versions, const char *folder, const char *name)
{
    return base_arena_printf(versions->arena, "%s/%s", folder, name);
}

static const char *part_of(const struct clu_versions *versions, const char *version)
{
    return base_arena_printf(versions->arena, "%s/" PART "%s", versions->folder, version);
}

struct clu_versions clu_versions_of(struct ch_env *env, const char *agent_dir,
                                    struct base_arena *arena)
{
    return (struct clu_versions){ env, arena, base_arena_printf(arena, "%s/versions", agent_dir) };
}

struct path_call {
    int (*function)(const char *path);
    const char *path;
    int error;
};

static void path_call_run(void *arg)
{
    struct path_call *call = arg;

    call->error = call->function(call->path) == 0 ? 0 : errno;
}

/* Returns an errno. The call runs on a helper thread, because an agent whose disk hangs must go on
 * reporting. */
static CH_WAITS int path_call(struct ch_env *env, int (*function)(const char *), const char *path)
{
    struct path_call call = { function, path, 0 };

    ch_offload(env, path_call_run, &call);
    return call.error;
}

static int make_executable(const char *path)
{
    return chmod(path, 0700);
}

/* ---- installing ---- */

struct base_status clu_versions_put(const struct clu_versions *versions,
                                    const CLU_PB(PutProgramRequest) * piece)
{
    const char *part = part_of(versions, clu_str(versions->arena, piece->version));
    struct base_bytes data = ch_bytes_of(piece->data);
    struct ch_file *file;

    BASE_TRY(clu_version_check(ch_bytes_of(piece->version)));
    BASE_TRY(clu_program_check(ch_bytes_of(piece->name)));
    if (piece->offset > CLU_PROGRAM_BYTES_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "a program has at most %d bytes",
                                CLU_PROGRAM_BYTES_MAX);
    BASE_TRY(ch_dir_make(versions->env, part));
    BASE_TRY(ch_file_open(
        versions->env, below(versions, part, clu_str(versions->arena, piece->name)),
        CH_FILE_WRITE | (piece->offset ? 0 : CH_FILE_CREATE | CH_FILE_TRUNCATE), &file));
    struct base_status status = ch_file_write(file, piece->offset, &data, 1, false);
    ch_file_close(file);
    return status;
}

/* Only a program with the right checksum becomes executable. */
static CH_WAITS struct base_status program_accept(const struct clu_versions *versions,
                                                  struct clu_package *arrived,
                                                  const CLU_PB(Program) * sent)
{
    const char *path = below(versions, arrived->folder, clu_str(versions->arena, sent->name));
    struct ch_file *file;

    BASE_TRY(clu_package_add(arrived, ch_bytes_of(sent->name)));
    if (!base_bytes_eq(ch_bytes_of(arrived->programs[arrived->count - 1]->sha256),
                       ch_bytes_of(sent->sha256)))
        return base_status_make(BASE_DATA_LOSS, "%s: the checksum is wrong", path);
    int error = path_call(versions->env, make_executable, path);
    if (error)
        return base_status_errno(error, path);
    BASE_TRY(ch_file_open(versions->env, path, CH_FILE_READ, &file));
    struct base_status status = ch_file_sync(file);
    ch_file_close(file);
    return status;
}

struct base_status clu_versions_install(const struct clu_versions *versions,
                                        const CLU_PB(InstallVersionRequest) * manifest,
                                        uint32_t level_min)
{
    const char *version = clu_str(versions->arena, manifest->version);
    struct clu_package arrived = { versions->env, versions->arena, part_of(versions, version),
                                   version };

    BASE_TRY(clu_version_check(ch_bytes_of(manifest->version)));
    if (clu_versions_program(versions, version, "strata"))
        return ch_dir_sync(versions->env, versions->folder);
    for (size_t i = 0; i < manifest->n_programs; i++)
        BASE_TRY(program_accept(versions, &arrived, manifest->programs[i]));
    if (arrived.level < level_min)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "version %s has feature level %u, and the cluster has level %u",
                                version, arrived.level, level_min);
    BASE_TRY(ch_dir_sync(versions->env, arrived.folder));
    BASE_TRY(ch_dir_make_durable(versions->env, versions->folder));
    BASE_TRY(
        ch_file_rename(versions->env, arrived.folder, below(versions, versions->folder, version)));
    return ch_dir_sync(versions->env, versions->folder);
}

static CH_WAITS struct base_status piece_put(void *self, const CLU_PB(PutProgramRequest) * piece)
{
    return clu_versions_put(self, piece);
}

struct base_status clu_versions_copy(const struct clu_versions *versions,
                                     struct clu_package *package)
{
    BASE_TRY(clu_package_send(package, (struct clu_package_sink){ piece_put, (void *)versions }));
    return clu_versions_install(versions, clu_package_manifest(package), 1);
}

/* ---- looking ---- */

size_t clu_versions_list(const struct clu_versions *versions, char ***names)
{
    size_t all, count = 0;

    if (base_status_drop(
            ch_dir_list(versions->env, versions->folder, versions->arena, names, &all)) != BASE_OK)
        return 0;
    for (size_t i = 0; i < all; i++)
        if (clu_versions_program(versions, (*names)[i], "strata"))
            (*names)[count++] = (*names)[i];
    return count;
}

struct base_status clu_versions_find(const struct clu_versions *versions, const char *version,
                                     const char *name, const char **path)
{
    struct ch_file *file;

    *path = below(versions, below(versions, versions->folder, version), name);
    if (base_status_drop(clu_version_check(base_bytes_str(version))) != BASE_OK)
        return base_status_make(BASE_NOT_FOUND, "there is no version of such a name");
    BASE_TRY(ch_file_open(versions->env, *path, CH_FILE_READ, &file));
    ch_file_close(file);
    return BASE_STATUS_OK;
}

const char *clu_versions_program(const struct clu_versions *versions, const char *version,
                                 const char *name)
{
    const char *path;

    return base_status_drop(clu_versions_find(versions, version, name, &path)) == BASE_OK ? path
                                                                                          : NULL;
}

/* ---- removing ---- */

/* The directory stays if it has other files than programs. */
static CH_WAITS struct base_status folder_remove(const struct clu_versions *versions,
                                                 const char *folder)
{
    char **names;
    size_t count;

    struct base_status status = ch_dir_list(versions->env, folder, versions->arena, &names, &count);
    if (base_failed(status))
        return base_status_unless(status, BASE_FAILED_PRECONDITION); /* somebody's file */
    for (size_t i = 0; i < count; i++)
        if (base_status_drop(clu_program_check(base_bytes_str(names[i]))) == BASE_OK)
            BASE_TRY(ch_file_remove(versions->env, below(versions, folder, names[i])));
    int error = path_call(versions->env, rmdir, folder);
    return !error || error == ENOTEMPTY ? BASE_STATUS_OK : base_status_errno(error, folder);
}

static bool among(const char *const *texts, const char *text)
{
    while (*texts && strcmp(*texts, text) != 0)
        texts++;
    return *texts;
}

struct base_status clu_versions_prune(const struct clu_versions *versions, const char *const *keep)
{
    char **names;
    size_t count = 0;

    BASE_TRY(base_status_unless(
        ch_dir_list(versions->env, versions->folder, versions->arena, &names, &count),
        BASE_NOT_FOUND));
    for (size_t i = 0; i < count; i++)
        if (strncmp(names[i], PART, strlen(PART)) == 0 &&
            base_status_drop(clu_version_check(base_bytes_str(names[i] + strlen(PART)))) == BASE_OK)
            BASE_TRY(folder_remove(versions, below(versions, versions->folder, names[i])));
    count = clu_versions_list(versions, &names);
    for (size_t i = 0; i < count; i++) {
        const char *part = part_of(versions, names[i]);

        if (among(keep, names[i]))
            continue;
        BASE_TRY(ch_file_rename(versions->env, below(versions, versions->folder, names[i]), part));
        BASE_TRY(ch_dir_sync(versions->env, versions->folder));
        BASE_TRY(folder_remove(versions, part));
    }
    return BASE_STATUS_OK;
}

/* ---- notes ---- */

struct base_status clu_versions_read(const struct clu_versions *versions, const char *note,
                                     const char **text)
{
    struct base_buf bytes = { 0 };
    struct base_status status =
        ch_file_read_all(versions->env, below(versions, versions->folder, note), 4096, &bytes);
    char *lines = base_bytes_cstr(versions->arena,
                                  base_failed(status) ? BASE_BYTES_EMPTY : base_buf_bytes(&bytes));

    *text = strsep(&lines, "\n");
    base_buf_free(&bytes);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status clu_versions_write(const struct clu_versions *versions, const char *note,
                                      const char *text)
{
    const char *path = below(versions, versions->folder, note);

    if (!*text)
        return base_status_unless(ch_file_remove(versions->env, path), BASE_NOT_FOUND);
    return ch_file_write_all(versions->env, path,
                             base_bytes_str(base_arena_printf(versions->arena, "%s\n", text)));
}
