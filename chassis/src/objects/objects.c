/* objects.c: see chassis/objects.h. */
#include "chassis/objects.h"

#include <stdlib.h>

enum { WRITE_BYTES = 1 << 20 };

struct base_status ch_objects_open(struct ch_env *env, const char *path,
                                   const struct ch_s3_access *access, struct ch_objects *store)
{
    struct base_arena arena = { 0 };
    struct ch_s3_access found;
    *store = (struct ch_objects){ env };
    if (!ch_s3_is_url(path))
        return BASE_STATUS_OK;
    struct base_status status = access ? BASE_STATUS_OK : ch_s3_access_find(env, &arena, &found);
    if (!base_failed(status))
        status = ch_s3_open(env, path, access ? *access : found, &store->bucket);
    base_arena_free(&arena);
    return status;
}

void ch_objects_close(struct ch_objects store)
{
    ch_s3_close(store.bucket);
}

/* ---- directories ---- */

char *ch_objects_trim(struct base_arena *arena, const char *dir)
{
    size_t len = strlen(dir), least = ch_s3_is_url(dir) ? strlen(CH_S3_SCHEME) : 1;
    while (len > least && dir[len - 1] == '/')
        len--;
    return base_bytes_cstr(arena, base_bytes(dir, len));
}

static CH_WAITS struct base_status parent_make(struct ch_objects store, const char *path)
{
    struct base_arena arena = { 0 };
    const char *slash = strrchr(path, '/');
    char *parent = base_arena_printf(&arena, "%.*s", slash ? (int)(slash - path) : 0, path),
         **names;
    size_t count;
    struct base_status status =
        *parent ? ch_dir_list(store.env, parent, &arena, &names, &count) : BASE_STATUS_OK;
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        status = ch_objects_make(store, parent);
    }
    base_arena_free(&arena);
    return status;
}

struct base_status ch_objects_make(struct ch_objects store, const char *dir)
{
    if (store.bucket)
        return BASE_STATUS_OK;
    if (!*dir)
        return base_status_make(BASE_INVALID_ARGUMENT, "the directory's name is empty");
    BASE_TRY(parent_make(store, dir));
    return ch_dir_make_durable(store.env, dir);
}

struct base_status ch_objects_sync(struct ch_objects store, const char *dir)
{
    return store.bucket ? BASE_STATUS_OK : ch_dir_sync(store.env, dir);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

struct base_status ch_objects_names(struct ch_objects store, const char *dir,
                                    struct base_arena *arena, char ***names, size_t *count)
{
    struct ch_s3_object *objects;
    *count = 0;
    if (!store.bucket)
        return base_status_unless(ch_dir_list(store.env, dir, arena, names, count), BASE_NOT_FOUND);
    size_t listed, len = strlen(dir);
    struct base_status status = ch_s3_list(store.bucket, dir, SIZE_MAX, arena, &objects, &listed);
    *names = BASE_NEW_ARRAY(arena, char *, listed + 1);
    for (size_t i = 0; i < listed; i++) {
        char *url = objects[i].url, *slash = strrchr(url, '/');
        bool deeper = strncmp(url, dir, len) == 0 && slash > url + len;
        if (!deeper)
            (*names)[(*count)++] = slash + 1;
    }
    qsort(*names, *count, sizeof(**names), by_name);
    return status;
}

bool ch_objects_is_system_name(struct base_bytes name)
{
    static const char *const prefixes[] = { "._", ".nfs", ".fuse_hidden", ".Trash" };
    static const char *const names[] = { ".DS_Store",   ".AppleDouble", "__MACOSX", "Thumbs.db",
                                         "desktop.ini", "$RECYCLE.BIN", "@eaDir",   "#recycle",
                                         ".snapshot",   "lost+found" };
    bool is = false;
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++)
        is |= base_bytes_starts_with(name, base_bytes_str(prefixes[i]));
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        is |= base_bytes_eq_str(name, names[i]);
    return is;
}

static bool has_system_name(const char *path)
{
    for (; (path = strchr(path, '/')); path++)
        if (ch_objects_is_system_name(base_bytes(path + 1, strcspn(path + 1, "/"))))
            return true;
    return false;
}

struct walk {
    struct ch_env *env;
    struct base_arena *arena;
    size_t max, count;
    struct ch_s3_object *files;
};

static CH_WAITS struct base_status walk_down(struct walk *walk, char *path, int depth)
{
    char **names;
    size_t count;
    struct base_status status = ch_dir_list(walk->env, path, walk->arena, &names, &count);
    if (status.code == BASE_FAILED_PRECONDITION && depth > 0) { /* it is a file */
        base_status_free(&status);
        if (walk->count == walk->max)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "%s and others: more than %zu files",
                                    path, walk->max);
        BASE_GROW(walk->arena, walk->files, walk->count);
        walk->files[walk->count++] = (struct ch_s3_object){ path };
        return BASE_STATUS_OK;
    }
    for (size_t i = 0; !base_failed(status) && i < count && depth < CH_OBJECTS_DEPTH; i++)
        if (!ch_objects_is_system_name(base_bytes_str(names[i])))
            status =
                walk_down(walk, base_arena_printf(walk->arena, "%s/%s", path, names[i]), depth + 1);
    return status;
}

struct base_status ch_objects_below(struct ch_objects store, const char *dir, size_t max,
                                    struct base_arena *arena, struct ch_s3_object **objects,
                                    size_t *count)
{
    struct walk walk = { store.env, arena, max };
    BASE_TRY(store.bucket ? ch_s3_list(store.bucket, dir, max, arena, &walk.files, &walk.count)
                          : walk_down(&walk, base_arena_strdup(arena, dir), 0));
    *objects = walk.files;
    *count = 0;
    for (size_t i = 0; i < walk.count; i++)
        if (!has_system_name(walk.files[i].url + strnlen(walk.files[i].url, strlen(dir))))
            walk.files[(*count)++] = walk.files[i];
    return BASE_STATUS_OK;
}

/* ---- pieces ---- */

struct base_status ch_object_read(struct ch_object *object, size_t len)
{
    struct base_buf *buffer = &object->buffer;
    base_buf_clear(buffer);
    if (!object->store.bucket && !object->file)
        BASE_TRY(ch_file_open(object->store.env, object->path, CH_FILE_READ, &object->file));
    BASE_TRY(object->file
                 ? ch_file_read(object->file, object->offset, base_buf_extend(buffer, len), len,
                                &buffer->len)
                 : ch_s3_read(object->store.bucket, object->path, object->offset, len, buffer));
    object->offset += buffer->len;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status file_append(struct ch_object *object, struct base_bytes bytes,
                                               bool durable)
{
    if (!object->file)
        BASE_TRY(ch_file_open(object->store.env, object->path,
                              CH_FILE_WRITE | CH_FILE_CREATE | CH_FILE_EXCLUSIVE, &object->file));
    BASE_TRY(ch_file_write(object->file, object->offset, &bytes, 1, durable));
    object->offset += bytes.len;
    base_buf_clear(&object->buffer);
    return BASE_STATUS_OK;
}

/* The first call creates the file, so that a wrong path fails early. */
struct base_status ch_object_write(struct ch_object *object)
{
    if (object->store.bucket || (object->file && object->buffer.len < WRITE_BYTES))
        return BASE_STATUS_OK;
    return file_append(object, base_buf_bytes(&object->buffer), false);
}

struct base_status ch_object_commit(struct ch_object *object, const char *path)
{
    struct ch_s3 *bucket = object->store.bucket;
    struct base_bytes rest = base_buf_bytes(&object->buffer);
    BASE_TRY(bucket ? ch_s3_put(bucket, path, rest) : file_append(object, rest, true));
    ch_object_close(object);
    return bucket ? BASE_STATUS_OK : ch_file_rename(object->store.env, object->path, path);
}

void ch_object_close(struct ch_object *object)
{
    ch_file_close(object->file);
    base_buf_free(&object->buffer);
    *object = (struct ch_object){ object->store, object->path };
}

struct base_status ch_object_discard(struct ch_objects store, const char *temporary)
{
    return store.bucket ? BASE_STATUS_OK : ch_object_remove(store, temporary);
}

/* ---- whole objects ---- */

static CH_WAITS struct base_status rename_into(struct ch_env *env, const char *from, const char *to)
{
    struct base_status status = ch_file_rename(env, from, to);
    const char *slash = strrchr(to, '/');
    if (status.code != BASE_NOT_FOUND || !slash || slash == to)
        return status;
    base_status_free(&status);
    char *parent = base_bytes_strdup(base_bytes(to, (size_t)(slash - to)));
    status = ch_dir_make(env, parent);
    free(parent);
    return base_failed(status) ? status : ch_file_rename(env, from, to);
}

struct base_status ch_object_put(struct ch_objects store, const char *path, const char *temporary,
                                 struct base_bytes bytes)
{
    struct ch_object object = { store, temporary };
    if (store.bucket)
        return ch_s3_put(store.bucket, path, bytes);
    struct base_status status = file_append(&object, bytes, true);
    ch_object_close(&object);
    if (!base_failed(status))
        status = rename_into(store.env, temporary, path);
    if (base_failed(status))
        base_status_drop(ch_object_discard(store, temporary));
    return status;
}

struct base_status ch_object_get(struct ch_objects store, const char *path, size_t max,
                                 struct base_buf *out)
{
    return store.bucket ? ch_s3_get(store.bucket, path, max, out)
                        : ch_file_read_all(store.env, path, max, out);
}

struct base_status ch_object_size(struct ch_objects store, const char *path, uint64_t *size)
{
    struct ch_file *file;
    if (store.bucket)
        return ch_s3_size(store.bucket, path, size);
    BASE_TRY(ch_file_open(store.env, path, CH_FILE_READ, &file));
    struct base_status status = ch_file_size(file, size);
    ch_file_close(file);
    return status;
}

struct base_status ch_object_remove(struct ch_objects store, const char *path)
{
    return store.bucket ? ch_s3_remove(store.bucket, path)
                        : base_status_unless(ch_file_remove(store.env, path), BASE_NOT_FOUND);
}
