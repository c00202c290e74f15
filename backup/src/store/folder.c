/* folder.c: objects as files. A file is written below unfinished/, under a name of its own, and
 * then renamed: several processes may write the same object. */
#include <inttypes.h>
#include <stdlib.h>

#include "store.h"

#define UNFINISHED "unfinished"

static const char *path_of(struct bak_store *store, struct base_arena *arena, const char *name)
{
    return base_arena_printf(arena, "%s/%s", store->where, name);
}

static CH_WAITS struct base_status write_file(struct bak_store *store, const char *path,
                                              struct base_bytes bytes)
{
    struct ch_file *file;
    BASE_TRY(
        ch_file_open(store->env, path, CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_EXCLUSIVE, &file));
    struct base_status status = ch_file_write(file, 0, &bytes, 1, true);
    ch_file_close(file);
    return status;
}

/* Once. NOT_FOUND: a deletion took the unfinished file for one that a killed backup left. */
static CH_WAITS struct base_status put_once(struct bak_store *store, const char *path,
                                            const char *parent, struct base_arena *arena,
                                            struct base_bytes bytes)
{
    const char *unfinished = base_arena_printf(arena, "%s/" UNFINISHED "/%016" PRIx64, store->where,
                                               ch_random(store->env));
    struct base_status status = write_file(store, unfinished, bytes);
    if (!base_failed(status))
        status = ch_file_rename(store->env, unfinished, path);
    if (status.code == BASE_NOT_FOUND) { /* the folder is missing */
        base_status_free(&status);
        status = ch_dir_make(store->env, parent);
        if (!base_failed(status))
            status = ch_file_rename(store->env, unfinished, path);
    }
    if (base_failed(status))
        base_status_drop(ch_file_remove(store->env, unfinished));
    return status;
}

static CH_WAITS struct base_status put(struct bak_store *store, const char *name,
                                       struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    const char *path = path_of(store, &arena, name);
    const char *parent = base_arena_printf(&arena, "%.*s", (int)(strrchr(path, '/') - path), path);
    struct base_status status = put_once(store, path, parent, &arena, bytes);
    for (int tries = 1; tries < 3 && status.code == BASE_NOT_FOUND; tries++) {
        base_status_free(&status);
        status = put_once(store, path, parent, &arena, bytes);
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status get(struct bak_store *store, const char *name,
                                       struct base_buf *out)
{
    struct base_arena arena = { 0 };
    struct base_status status =
        ch_file_read_all(store->env, path_of(store, &arena, name), BAK__OBJECT_MAX, out);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status has(struct bak_store *store, const char *name, bool *has)
{
    struct base_arena arena = { 0 };
    struct ch_file *file;
    struct base_status status =
        ch_file_open(store->env, path_of(store, &arena, name), CH_FILE_READ, &file);
    *has = !base_failed(status);
    if (*has)
        ch_file_close(file);
    if (status.code == BASE_NOT_FOUND)
        base_status_free(&status);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status remove_file(struct bak_store *store, const char *name)
{
    struct base_arena arena = { 0 };
    struct base_status status = base_status_unless(
        ch_file_remove(store->env, path_of(store, &arena, name)), BASE_NOT_FOUND);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status list(struct bak_store *store, const char *folder,
                                        struct base_arena *arena, char ***names, size_t *count)
{
    *count = 0;
    return base_status_unless(
        ch_dir_list(store->env, path_of(store, arena, folder), arena, names, count),
        BASE_NOT_FOUND);
}

/* Each file's content was synced before the file got its name. This syncs the names: the folders,
 * in an order in which a removed name cannot come back. */
static CH_WAITS struct base_status settle(struct bak_store *store)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count;
    struct base_status status = ch_dir_sync(store->env, path_of(store, &arena, UNFINISHED));
    if (!base_failed(status))
        status = list(store, "chunks", &arena, &names, &count);
    for (size_t i = 0; !base_failed(status) && i < count; i++)
        status = ch_dir_sync(store->env,
                             base_arena_printf(&arena, "%s/chunks/%s", store->where, names[i]));
    const char *const folders[] = { path_of(store, &arena, "chunks"),
                                    path_of(store, &arena, "backups"), store->where };
    for (size_t i = 0; i < 3 && !base_failed(status); i++)
        status = base_status_unless(ch_dir_sync(store->env, folders[i]), BASE_NOT_FOUND);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS void close_folder(struct bak_store *store)
{
    free(store->where);
    free(store);
}

static const struct bak__store_kind folder = { put,  get,    has,         remove_file,
                                               list, settle, close_folder };

struct base_status bak__folder_open(struct ch_env *env, const char *path, struct bak_store **out)
{
    struct base_arena arena = { 0 };
    struct base_status status = ch_dir_make_durable(env, path);
    if (!base_failed(status))
        status = ch_dir_make(env, base_arena_printf(&arena, "%s/" UNFINISHED, path));
    base_arena_free(&arena);
    BASE_TRY(status);
    struct bak_store *store = base_calloc(1, sizeof(*store));
    *store = (struct bak_store){ .kind = &folder, .env = env, .where = base_strdup(path) };
    *out = store;
    return BASE_STATUS_OK;
}
