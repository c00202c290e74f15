/* parts.c: see parts.h. */
#include "parts.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chassis/objects.h"
#include "records.h"

#define DIGITS "0123456789"
#define FILES_MANIFEST "manifest-files.json"
#define SUMMARY_MANIFEST "manifest-summary.json"

enum { FILES_MAX = 1000000, SHARD_DIGITS = 12 };

static bool matches(const char *name, const char *pattern)
{
    return fnmatch(pattern, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

/* By the end of the name, before any ".gz". */
static enum cli_format format_of(const char *path)
{
    return matches(path, "*.@(csv|tsv|tab)?(.gz)")         ? CLI_FORMAT_TABLE
           : matches(path, "*.@(json|jsonl|ndjson)?(.gz)") ? CLI_FORMAT_JSON
                                                           : CLI_FORMAT_ANY;
}

const char *cli_line_shown(const struct cli_parts *parts, struct base_arena *arena, uint64_t line)
{
    const struct cli_part *part = parts->files + parts->count - 1;

    while (part > parts->files && part->lines_before >= line)
        part--;
    return base_arena_printf(arena, "line %" PRIu64 "%s%s", line - part->lines_before,
                             parts->count > 1 ? " of " : "", parts->count > 1 ? part->path : "");
}

static struct base_status file_add(struct cli_parts *parts, struct base_arena *arena,
                                   const char *path, uint64_t items)
{
    enum cli_format format = format_of(path);
    bool standard = strcmp(path, "-") == 0;
    struct stat file;

    if (!standard && stat(path, &file) != 0)
        return base_status_errno(errno, path);
    if (standard || !S_ISREG(file.st_mode))
        return BAD("%s is not a regular file, so it can only be imported by itself", path);
    if (format && parts->format && format != parts->format)
        return BAD("%s and the files before it mix tables and JSON; import each format by itself",
                   path);
    BASE_GROW(arena, parts->files, parts->count);
    parts->files[parts->count++] = (struct cli_part){
        .path = path, .bytes = (uint64_t)file.st_size, .bytes_before = parts->bytes, .items = items
    };
    parts->bytes += (uint64_t)file.st_size;
    parts->format = format ? format : parts->format;
    return BASE_STATUS_OK;
}

/* ---- an export of DynamoDB ---- */

static CH_WAITS struct base_status manifest_read(struct base_arena *arena, const char *dir,
                                                 const char *name, qry_array *objects)
{
    const char *path = base_arena_printf(arena, "%s/%s", dir, name);
    bool is_array;

    BASE_TRY(base_status_wrap(cli_json_file_read(path, arena, objects, &is_array),
                              "the export is unfinished or not whole: %s", path));
    for (size_t i = 0; i < objects->n_values; i++) {
        const qry_value *count = cli_member(objects->values[i], "itemCount");

        if (!count || cli_as_of(count) != CLI_AS_INTEGER)
            return BAD("%s is no manifest of DynamoDB, because it lacks an itemCount", path);
    }
    return BASE_STATUS_OK;
}

static uint64_t items_of(const qry_value *object)
{
    return (uint64_t)cli_member(object, "itemCount")->integer_value;
}

/* The key is a path in the bucket, so only its last name counts. Browsers and people unpack some
 * files. */
static struct base_status listed_add(struct cli_parts *parts, struct base_arena *arena,
                                     const char *dir, const qry_value *entry)
{
    const char *name = name_of(base_bytes_cstr(arena, cli_member_text(entry, "dataFileS3Key")));
    const char *path = base_arena_printf(arena, "%s/data/%s", dir, name);

    if (access(path, F_OK) != 0 && matches(name, "*.gz")) {
        const char *plain =
            base_arena_printf(arena, "%.*s", (int)(strlen(path) - strlen(".gz")), path);

        path = access(plain, F_OK) == 0 ? plain : path;
    }
    return base_status_wrap(file_add(parts, arena, path, items_of(entry)),
                            "the export is not whole");
}

/* The checksums of gzip and the counts of items show damage, so the manifests' MD5 sums are not
 * needed. They would not hold for an unpacked file. */
static CH_WAITS struct base_status export_add(struct cli_parts *parts, struct base_arena *arena,
                                              const char *dir)
{
    qry_array summary, entries;
    uint64_t items = 0;

    BASE_TRY(manifest_read(arena, dir, SUMMARY_MANIFEST, &summary));
    BASE_TRY(manifest_read(arena, dir, FILES_MANIFEST, &entries));
    if (summary.n_values != 1)
        return BAD("%s/" SUMMARY_MANIFEST " must have one JSON object; download it again", dir);
    if (base_bytes_eq_str(cli_member_text(summary.values[0], "exportType"), "INCREMENTAL_EXPORT"))
        return BAD("%s is an incremental export of DynamoDB; import a full export", dir);
    for (size_t i = 0; i < entries.n_values; i++) {
        BASE_TRY(listed_add(parts, arena, dir, entries.values[i]));
        items += items_of(entries.values[i]);
    }
    parts->has_manifest = true;
    if (items != items_of(summary.values[0]))
        return BAD("the export is not whole: %s/" FILES_MANIFEST " lists %" PRIu64
                   " items, but " SUMMARY_MANIFEST " has %" PRIu64,
                   dir, items, items_of(summary.values[0]));
    return BASE_STATUS_OK;
}

/* A download may have the bucket's PREFIX/AWSDynamoDB/ID above the export. *dir NULL: there is no
 * export. DynamoDB writes _started first, and the manifests last. */
static struct base_status export_find(const struct ch_s3_object *files, size_t count,
                                      struct base_arena *arena, const char **dir)
{
    *dir = NULL;
    for (size_t i = 0; i < count; i++) {
        const char *path = files[i].url, *name = name_of(path);

        if (!matches(name, "@(_started|" FILES_MANIFEST "|" SUMMARY_MANIFEST ")"))
            continue;
        const char *here = base_arena_printf(arena, "%.*s", (int)(name - 1 - path), path);

        if (*dir && strcmp(*dir, here) != 0)
            return BAD("%s and %s are different exports of DynamoDB; name one", *dir, here);
        *dir = here;
    }
    return BASE_STATUS_OK;
}

/* ---- a directory of files ---- */

/* Where the name has the number that BigQuery gives a file. NULL: it has none. The zeros tell it
 * from a date with a time. */
static const char *shard_number(const char *path)
{
    const char *name = name_of(path);

    for (size_t digits; *(name += strcspn(name, DIGITS)); name += digits) {
        digits = strspn(name, DIGITS);
        if (digits >= SHARD_DIGITS && strspn(name + digits - SHARD_DIGITS, "0") >= SHARD_DIGITS / 2)
            return name + digits - SHARD_DIGITS;
    }
    return NULL;
}

/* `before` is the directory's previous part in the order of names, or "". */
static struct base_status order_check(struct base_arena *arena, const char *before,
                                      const char *path)
{
    const char *digits = shard_number(path);
    uint64_t number = digits ? strtoull(digits, NULL, 10) : 0;

    if (strcmp(path, base_arena_printf(arena, "%s.gz", before)) == 0)
        return BAD("%s would be imported twice, because %s is there too; remove one", before, path);
    if (number == 0)
        return BASE_STATUS_OK;
    const char *wanted = base_arena_printf(arena, "%.*s%0*" PRIu64, (int)(digits - path), path,
                                           SHARD_DIGITS, number - 1);

    return strncmp(before, wanted, strlen(wanted)) == 0
               ? BASE_STATUS_OK
               : BAD("the export is not whole: %s%s is missing", wanted, digits + SHARD_DIGITS);
}

static bool is_same_file(const char *one, const char *other)
{
    struct stat a, b;

    return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* A file that is not known to be without rows is refused, so that none is left out unnoticed. */
static struct base_status directory_add(struct cli_parts *parts, struct base_arena *arena,
                                        const char *dir, const struct ch_s3_object *files,
                                        size_t count, const char *schema)
{
    const char *before = "";

    for (size_t i = 0; i < count; i++) {
        const char *path = files[i].url, *below = path + strlen(dir);

        if (strstr(below, "/.") || matches(below, "/@(README*|_SUCCESS|*.md|*.md5|*.crc)") ||
            (schema && is_same_file(path, schema)))
            continue;
        if (strchr(below + 1, '/') ||
            !(format_of(path) || (shard_number(path) && matches(below, "*[0-9]?(.gz)"))))
            return BAD("%s would be left out, because a directory stands only for its own CSV, TSV "
                       "and JSON files; remove it, or name the files to import",
                       path);
        BASE_TRY(order_check(arena, before, path));
        BASE_TRY(file_add(parts, arena, path, 0));
        before = path;
    }
    return BASE_STATUS_OK;
}

/* ---- the command's paths ---- */

static CH_WAITS struct base_status path_add(struct cli_parts *parts, struct cli *cli,
                                            const char *path, const char *schema)
{
    struct base_arena *arena = &cli->arena;
    size_t before = parts->count, count;
    struct ch_s3_object *files;
    const char *export = NULL;
    struct stat file;
    bool is_dir = stat(path, &file) == 0 && S_ISDIR(file.st_mode);

    if (is_dir) {
        path = ch_objects_trim(arena, path);
        BASE_TRY(ch_objects_below((struct ch_objects){ cli->env }, path, FILES_MAX, arena, &files,
                                  &count));
        BASE_TRY(export_find(files, count, arena, &export));
    }
    if (parts->has_manifest || (export && before > 0))
        return BAD("%s: an export of DynamoDB must be imported by itself", path);
    BASE_TRY(export   ? export_add(parts, arena, export)
             : is_dir ? directory_add(parts, arena, path, files, count, schema)
                      : file_add(parts, arena, path, 0));
    return parts->count > before ? BASE_STATUS_OK : BAD("%s has no file to import", path);
}

struct base_status cli_parts_find(struct cli_parts *parts, const struct cli_transfer *t,
                                  char **paths, bool has_rows, const char *schema)
{
    struct cli *cli = t->db.cli;
    struct qry_import_files export;
    struct stat file;
    bool there = stat(t->path, &file) == 0, is_dir = there && S_ISDIR(file.st_mode);
    enum cli_format format = t->format == CLI_CSV     ? CLI_FORMAT_TABLE
                             : t->format == CLI_JSONL ? CLI_FORMAT_JSON
                                                      : format_of(t->path);

    for (char **path = paths; path && *path; path++)
        BASE_TRY(path_add(parts, cli, *path, schema));
    if (paths)
        return BASE_STATUS_OK;
    has_rows &=
        !t->store.bucket && !matches(name_of(t->path), "@(*export_metadata|output-+([0-9]))");
    if (is_dir && has_rows &&
        base_status_drop(qry_import_find(t->store, t->path, &cli->arena, &export)) ==
            BASE_NOT_FOUND)
        return path_add(parts, cli, t->path, schema);
    bool is_file = has_rows ||
                   (there && (format || !S_ISREG(file.st_mode) || matches(t->path, "*.@(txt|gz)")));

    if (t->format != CLI_FOLDER || strcmp(t->path, "-") == 0 || (is_file && !is_dir)) {
        *parts = (struct cli_parts){ .files = BASE_NEW(&cli->arena, struct cli_part),
                                     .count = 1,
                                     .format = format };
        parts->files->path = t->path;
    }
    return BASE_STATUS_OK;
}
