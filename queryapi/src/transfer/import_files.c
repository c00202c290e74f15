/* import_files.c: see import_files.h. */
#include "import_files.h"

#include <ctype.h>
#include <stdlib.h>

#include "entity_proto.h"
#include "export_folder.h"
#include "wire.h"

enum { CHUNK = 32 * QRY_LOG_BLOCK, FILES_MAX = 100000, METADATA_BYTES_MAX = 16 << 20 };

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);
    return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

/* ---- finding ---- */

/* The length of the path of the folder that `url` makes an export, with its slash; else 0. */
static size_t export_marked_by(const char *url)
{
    const char *name = strrchr(url, '/') + 1;
    return strstr(name, QRY_OVERALL_METADATA) ? (size_t)(name - url) : 0;
}

/* Whether an object lies in two different ones of these folders. */
static bool is_nested(const char *url, const struct base_bytes *exports, size_t count)
{
    size_t outer = 0;
    for (size_t i = 0; i < count; i++) {
        if (strncmp(url, (const char *)exports[i].data, exports[i].len) != 0)
            continue;
        if (outer && outer != exports[i].len)
            return true;
        outer = exports[i].len;
    }
    return false;
}

/* An object whose name ends with a slash stands for an empty folder. */
struct base_status qry_files_below(struct ch_objects volume, const char *folder,
                                   struct base_arena *arena, struct ch_s3_object **files,
                                   size_t *count)
{
    size_t listed, export_count = 0;
    *count = 0;
    struct base_status status = ch_objects_below(volume, folder, FILES_MAX, arena, files, &listed);
    if (status.code == BASE_RESOURCE_EXHAUSTED && !status.retry_ms) /* it has too many files */
        status.code = BASE_INVALID_ARGUMENT;
    BASE_TRY(status);
    struct ch_s3_object *all = *files;
    struct base_bytes *exports = BASE_NEW_ARRAY(arena, struct base_bytes, listed + 1);
    for (size_t i = 0; i < listed; i++)
        if (export_marked_by(all[i].url))
            exports[export_count++] = base_bytes(all[i].url, export_marked_by(all[i].url));
    for (size_t i = 0; i < listed; i++) {
        ch_yield_if_long();
        if (!ends_with(all[i].url, "/") && !is_nested(all[i].url, exports, export_count))
            all[(*count)++] = all[i];
    }
    return BASE_STATUS_OK;
}

/* An archive made on Windows may unpack to files that have their whole path, with backslashes, as
 * their name. */
static bool has_entities(const char *path)
{
    const char *name = path + strlen(path);
    while (name > path && name[-1] != '/' && name[-1] != '\\')
        name--;
    return strncmp(name, "output-", 7) == 0 && name[7] &&
           strspn(name + 7, "0123456789") == strlen(name + 7);
}

/* ---- whether an export is whole ----
 *
 * A name in the metadata is never opened. It is only looked for among the files that the walk has
 * found, so it cannot lead out of the export's directory. */

struct contents {
    const char **paths; /* as path_plain makes them; sorted */
    size_t count;
    /* What the overall metadata list. Google's service counts only the records, and the emulators
     * count whole files. So no whole export has fewer bytes. */
    uint64_t listed_bytes;
};

/* A path with one slash before each component, and without the component ".". A backslash counts
 * as a slash. One that belongs to a kind's name does so on both sides of a comparison. */
static char *path_plain(struct base_arena *arena, const char *path)
{
    char *plain = base_arena_alloc(arena, strlen(path) + 2), *end = plain;
    while (*path) {
        size_t len = strcspn(path, "/\\");
        if (len > 1 || (len == 1 && *path != '.')) {
            *end++ = '/';
            end = mempcpy(end, path, len);
        }
        path += len + (path[len] != 0);
    }
    *end = 0;
    return plain;
}

static int path_cmp(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static struct contents contents_of(const struct ch_s3_object *files, size_t count,
                                   struct base_arena *arena)
{
    struct contents contents = { BASE_NEW_ARRAY(arena, const char *, count + 1), count };
    for (size_t i = 0; i < count; i++)
        contents.paths[i] = path_plain(arena, files[i].url);
    qsort(contents.paths, count, sizeof(*contents.paths), path_cmp);
    return contents;
}

/* Whether the file exists that `name` stands for in `folder`. An absolute name is one of the host
 * that wrote the export, so any end of it may be the path below the folder. */
static bool contents_have(const struct contents *contents, const char *folder, const char *name)
{
    struct base_arena arena = { 0 };
    bool absolute = *name == '/' || *name == '\\' || (isalpha((uint8_t)name[0]) && name[1] == ':'),
         found = false;
    const char *plain = path_plain(&arena, name), *end = plain + strlen(plain);
    folder = path_plain(&arena, folder);
    for (int depth = 0; depth < CH_OBJECTS_DEPTH && end > plain && !found; depth++) {
        end = absolute ? memrchr(plain, '/', (size_t)(end - plain)) : plain;
        const char *path = base_arena_printf(&arena, "%s%s", folder, end);
        found = bsearch(&path, contents->paths, contents->count, sizeof(path), path_cmp) != NULL;
    }
    base_arena_free(&arena);
    return found;
}

static const char *folder_of(const char *path, struct base_arena *arena)
{
    return base_arena_printf(arena, "%.*s", (int)(strrchr(path, '/') - path), path);
}

/* Field `number` of the metadata holds a message, whose field 2 names a file. In the overall
 * metadata, its field 4 has the bytes of a part. The format is not published, so this function
 * ignores other fields and other names. */
static struct base_status check_named(struct contents *contents, const char *path,
                                      struct base_bytes in, uint32_t number,
                                      struct base_arena *arena)
{
    /* These differ when the name of the metadata file has backslashes. */
    const char *folder = folder_of(path, arena),
               *unpacked = folder_of(path_plain(arena, path), arena);
    struct qry_wire_field outer, inner;
    while (qry_wire_take(&in, &outer))
        while (outer.tag == QRY_TAG(number, BYTES) && qry_wire_take(&outer.bytes, &inner)) {
            const char *name =
                inner.tag == QRY_TAG(2, BYTES) ? base_bytes_cstr(arena, inner.bytes) : "";
            if (number == 1 && inner.tag == QRY_TAG(4, VARINT))
                contents->listed_bytes += inner.value;
            if (strstr(name, "../") || strstr(name, "..\\") ||
                !(has_entities(name) || ends_with(name, ".export_metadata")))
                continue;
            if (!contents_have(contents, folder, name) && !contents_have(contents, unpacked, name))
                return base_status_make(BASE_FAILED_PRECONDITION,
                                        "the export is not whole: %s/%s is missing", folder, name);
        }
    return BASE_STATUS_OK;
}

/* Checks that every file exists which the metadata at `path` name. */
static CH_WAITS struct base_status check_whole(struct ch_objects volume, struct contents *contents,
                                               const char *path)
{
    struct base_arena arena = { 0 };
    struct base_buf file = { 0 };
    struct qry_log_reader log = { 0 };
    struct base_bytes record;
    bool overall = ends_with(path, QRY_OVERALL_METADATA), found;
    struct base_status status = ch_object_get(volume, path, METADATA_BYTES_MAX, &file);
    if (!base_failed(status) && !overall)
        status = check_named(contents, path, base_buf_bytes(&file), 2, &arena);
    qry_log_give(&log, base_buf_bytes(&file));
    while (
        overall && !base_failed(status) &&
        !base_failed(status = base_status_wrap(qry_log_next(&log, &found, &record), "%s", path)) &&
        found)
        status = check_named(contents, path, record, 1, &arena);
    if (!base_failed(status))
        status = base_status_wrap(qry_log_end(&log), "%s", path);
    qry_log_reader_free(&log);
    base_buf_free(&file);
    base_arena_free(&arena);
    return status;
}

struct base_status qry_import_find(struct ch_objects volume, const char *path,
                                   struct base_arena *arena, struct qry_import_files *files)
{
    char *folder = ch_objects_trim(arena, path), *slash = strrchr(folder, '/');
    bool metadata = ends_with(path, "export_metadata"), found = metadata;
    struct ch_s3_object *all;
    size_t exports = 0, listed;
    *files = (struct qry_import_files){ volume };
    if (metadata) {
        BASE_TRY(ch_object_size(volume, path, &files->bytes)); /* it must be there */
        files->bytes = 0;
        if (slash)
            *slash = 0;
        else
            folder = base_arena_strdup(arena, ".");
    } else if (has_entities(path)) {
        files->paths = BASE_NEW(arena, const char *);
        files->paths[files->count++] = folder;
        return ch_object_size(volume, path, &files->bytes);
    }
    BASE_TRY(qry_files_below(volume, folder, arena, &all, &listed));
    struct contents contents = contents_of(all, listed, arena);
    files->paths = BASE_NEW_ARRAY(arena, const char *, listed + 1);
    for (size_t i = 0; i < listed; i++) {
        if (ends_with(all[i].url, QRY_UNFINISHED))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "%s is there: the export is under way, or was interrupted",
                                    all[i].url);
        exports += ends_with(all[i].url, QRY_OVERALL_METADATA);
        if (exports > 1)
            return base_status_make(BASE_FAILED_PRECONDITION, "%s holds several exports: name one",
                                    folder);
        if (ends_with(all[i].url, "export_metadata"))
            BASE_TRY(check_whole(volume, &contents, all[i].url));
        found = found || exports > 0 || has_entities(all[i].url);
        if (!has_entities(all[i].url))
            continue;
        if (!all[i].size)
            BASE_TRY(ch_object_size(volume, all[i].url, &all[i].size));
        files->bytes += all[i].size;
        files->paths[files->count++] = all[i].url;
    }
    /* A file that is empty, or cut between two records, has no other sign of damage. */
    if (files->bytes < contents.listed_bytes)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the export is not whole: the files output-N in %s have %llu "
                                "bytes, but its metadata list %llu. Copy them again, or name a "
                                "subdirectory to import what it has",
                                folder, (unsigned long long)files->bytes,
                                (unsigned long long)contents.listed_bytes);
    return found ? BASE_STATUS_OK
                 : base_status_make(BASE_NOT_FOUND, "there is no export in %s", folder);
}

/* ---- reading ---- */

static CH_WAITS struct base_status read_chunk(struct qry_import *import, bool *end)
{
    struct ch_object *file = &import->file;
    base_buf_clear(&file->buffer);
    if (file->offset % CHUNK == 0) /* a short read was the last, even if the file grew since */
        BASE_TRY(ch_object_read(file, CHUNK));
    *end = file->buffer.len == 0;
    if (*end)
        return qry_log_end(&import->log);
    qry_log_give(&import->log, base_buf_bytes(&file->buffer));
    return BASE_STATUS_OK;
}

struct base_status qry_import_next(struct qry_import *import, struct base_arena *arena,
                                   qry_entity **entity)
{
    struct base_bytes record;
    bool found = false, end = false;
    struct base_status status = BASE_STATUS_OK;
    *entity = NULL;
    while (!base_failed(status) && !found && !end) {
        status = qry_log_next(&import->log, &found, &record);
        if (!base_failed(status) && !found)
            status = read_chunk(import, &end);
    }
    if (!base_failed(status) && found)
        status =
            base_status_wrap(qry_entity_proto_take(base_bytes_dup(arena, record), arena, entity),
                             "the record before byte %llu", (unsigned long long)import->log.offset);
    return base_status_wrap(status, "%s", import->file.path);
}

void qry_import_close(struct qry_import *import)
{
    ch_object_close(&import->file);
    qry_log_reader_free(&import->log);
}
