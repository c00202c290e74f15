/* export_folder.c: see export_folder.h.
 *
 * A part's metadata are App Engine's message Backup. The overall metadata have no published
 * description, and have the fields of exports that the public tools have written. What those say of
 * the chosen namespace and kind is known for "all" only, and that is what stands here for every
 * part. Imports here read only the names of files in the metadata. */
#include "export_folder.h"

#include <inttypes.h>

#include "entity_proto.h"
#include "import_files.h"
#include "record_log.h"
#include "wire.h"

/* An import takes only so many files. So a part's files grow after every GROWTH_FILES. */
enum { PART_NAME_MAX = 100, GROWTH_FILES = 4096 };

/* ---- files ---- */

static const char *overall_path(struct qry_export *export)
{
    return base_arena_printf(&export->arena, "%s/%s" QRY_OVERALL_METADATA, export->folder,
                             export->name);
}

static const char *metadata_path(struct qry_export *export, const struct qry_export_part *part)
{
    return base_arena_printf(&export->arena, "%s/%s/%s.export_metadata", export->folder,
                             part->folder, part->name);
}

static const char *output_path(struct qry_export *export, const struct qry_export_part *part,
                               size_t number)
{
    return base_arena_printf(&export->arena, "%s/%s/output-%zu", export->folder, part->folder,
                             number);
}

static const char *mark_path(struct qry_export *export)
{
    return base_arena_printf(&export->arena, "%s.%016" PRIx64 QRY_UNFINISHED, overall_path(export),
                             export->plan.id);
}

static const char *temporary_path(struct qry_export *export, uint32_t attempt)
{
    return base_arena_printf(&export->arena, "%s/attempt-%016" PRIx64 "-%" PRIu32 QRY_UNFINISHED,
                             export->folder, export->plan.id, attempt);
}

static struct ch_object *file_of(struct qry_export *export)
{
    if (!export->file.path)
        export->file =
            (struct ch_object){ export->volume, temporary_path(export, export->attempt) };
    return &export->file;
}

/* Gives the file under way its name. */
static CH_WAITS struct base_status close_file(struct qry_export *export, const char *path)
{
    struct base_bytes folder = base_bytes(path, (size_t)(strrchr(path, '/') - path));
    BASE_TRY(ch_object_commit(file_of(export), path));
    export->file.path = NULL; /* the attempt may change */
    export->size = 0;
    BASE_TRY(ch_objects_sync(export->volume, export->folder));
    return ch_objects_sync(export->volume, base_bytes_cstr(&export->arena, folder));
}

/* ---- metadata ---- */

static CH_WAITS struct base_status write_part_metadata(struct qry_export *export,
                                                       const struct qry_export_part *part)
{
    enum { ENTITY_SCHEMA = QRY_TAG(3, BYTES), IS_PARTIAL = QRY_TAG(4, VARINT) };
    const struct qry_kind_schema *schema = part->schema;
    struct base_buf *out = &file_of(export)->buffer;
    BASE_ASSERT(part->unread == 0);
    size_t start = qry_wire_open(out, QRY_TAG(1, BYTES));
    qry_wire_put_bytes(out, QRY_TAG(1, BYTES), base_bytes_str(export->name));
    qry_wire_put_number(out, QRY_TAG(2, VARINT), (uint64_t) export->plan.begun_us);
    qry_wire_put_number(out, QRY_TAG(3, VARINT), (uint64_t)ch_wall_us(export->volume.env));
    qry_wire_close(out, start);
    start = qry_wire_open(out, QRY_TAG(2, BYTES));
    qry_wire_put_bytes(out, QRY_TAG(1, BYTES), schema ? schema->root.name : BASE_BYTES_EMPTY);
    for (size_t i = 0; i < part->files; i++) {
        const char *name = base_arena_printf(&export->arena, "output-%zu", i);
        qry_wire_put_bytes(out, QRY_TAG(2, BYTES), base_bytes_str(name));
    }
    if (schema) {
        size_t inner = qry_wire_open(out, ENTITY_SCHEMA);
        qry_kind_schema_put(out, schema);
        qry_wire_close(out, inner);
        qry_wire_put_number(out, IS_PARTIAL, schema->is_partial);
    }
    qry_wire_close(out, start);
    return close_file(export, metadata_path(export, part));
}

static void put_part_summary(struct qry_export *export, const struct qry_export_part *part,
                             struct base_buf *out)
{
    enum { ALL_NAMESPACES = 2, ALL_KINDS = 3 };
    if (part->next)
        put_part_summary(export, part->next, out);
    const char *path =
        base_arena_printf(&export->arena, "%s/%s.export_metadata", part->folder, part->name);
    size_t start = qry_wire_open(out, QRY_TAG(1, BYTES));
    size_t chosen = qry_wire_open(out, QRY_TAG(1, BYTES));
    qry_wire_put_number(out, QRY_TAG(1, VARINT), ALL_NAMESPACES);
    qry_wire_put_number(out, QRY_TAG(3, VARINT), ALL_KINDS);
    qry_wire_close(out, chosen);
    qry_wire_put_bytes(out, QRY_TAG(2, BYTES), base_bytes_str(path));
    qry_wire_put_number(out, QRY_TAG(3, VARINT), part->entities);
    qry_wire_put_number(out, QRY_TAG(4, VARINT), part->bytes);
    qry_wire_close(out, start);
}

/* These are records, too: a version, then a list of the parts. */
static CH_WAITS struct base_status write_overall_metadata(struct qry_export *export)
{
    struct base_buf list = { 0 }, *out = &file_of(export)->buffer;
    uint64_t offset = 0;
    if (export->parts)
        put_part_summary(export, export->parts, &list);
    qry_log_put(out, &offset, BASE_BYTES_LIT("3"));
    qry_log_put(out, &offset, base_buf_bytes(&list));
    base_buf_free(&list);
    return close_file(export, overall_path(export));
}

/* ---- the export ---- */

/* Removes the temporary files of the attempts from `first` up to this one. */
static CH_WAITS struct base_status remove_temporaries(struct qry_export *export, uint32_t first)
{
    for (uint32_t i = first; i <= export->attempt; i++)
        BASE_TRY(ch_object_discard(export->volume, temporary_path(export, i)));
    return BASE_STATUS_OK;
}

void qry_export_close(struct qry_export *export)
{
    ch_object_close(&export->file);
    if (export->folder)
        base_status_drop(remove_temporaries(export, export->attempt));
    base_arena_free(&export->arena);
    export->parts = NULL;
    export->folder = NULL;
}

/* ALREADY_EXISTS: the folder has more than `most` files. */
static CH_WAITS struct base_status check_alone(struct qry_export *export, size_t most)
{
    struct ch_s3_object *files;
    size_t count;
    BASE_TRY(qry_files_below(export->volume, export->folder, &export->arena, &files, &count));
    if (count <= most)
        return BASE_STATUS_OK;
    return base_status_make(BASE_ALREADY_EXISTS,
                            "%s has files already; an export needs a directory of its own",
                            export->folder);
}

static void init(struct qry_export *export, struct ch_objects volume, const char *folder,
                 const char *name, struct qry_export_plan plan)
{
    *export = (struct qry_export){ .volume = volume, .plan = plan };
    export->folder = base_arena_strdup(&export->arena, folder);
    export->name = base_arena_strdup(&export->arena, name);
}

/* Not every service can create an object only if it is missing. So an export looks again after it
 * has made its mark: of two that begin at once, at least one sees the other. */
struct base_status qry_export_open(struct qry_export *export, struct ch_objects volume,
                                   const char *folder, const char *name)
{
    struct qry_export_plan plan = { ch_random(volume.env),
                                    volume.bucket ? QRY_EXPORT_OBJECT_BYTES : QRY_EXPORT_FILE_BYTES,
                                    ch_wall_us(volume.env) };
    init(export, volume, folder, name, plan);
    struct base_status status = ch_objects_make(export->volume, folder);
    if (!base_failed(status))
        status = check_alone(export, 0);
    if (!base_failed(status)) {
        status = close_file(export, mark_path(export));
        if (!base_failed(status))
            status = check_alone(export, 1);
        if (base_failed(status))
            base_status_drop(ch_object_remove(volume, mark_path(export)));
    }
    if (base_failed(status))
        qry_export_close(export);
    return status;
}

struct base_status qry_export_reopen(struct qry_export *export, struct ch_objects volume,
                                     const char *folder, const char *name,
                                     struct qry_export_plan plan, uint32_t attempt, bool all_put)
{
    uint64_t size;
    init(export, volume, folder, name, plan);
    export->attempt = attempt;
    struct base_status status = ch_object_size(volume, mark_path(export), &size);
    if (status.code == BASE_NOT_FOUND && all_put) {
        base_status_free(&status);
        status = ch_object_size(volume, overall_path(export), &size);
    }
    return base_failed(status) ? status : remove_temporaries(export, 0);
}

/* "kind_Stadt", with what cannot stand in a file's name as %XX. A long one is cut and numbered. */
static const char *name_of(struct qry_export *export, const char *what, struct base_bytes text)
{
    struct base_buf out = { 0 };
    base_buf_printf(&out, "%s_", what);
    for (size_t i = 0; i < text.len && out.len < PART_NAME_MAX; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f || strchr("/\\%", text.data[i]))
            base_buf_printf(&out, "%%%02X", text.data[i]);
        else
            base_buf_put_u8(&out, text.data[i]);
    if (out.len >= PART_NAME_MAX) {
        size_t number = 0;
        for (const struct qry_export_part *part = export->parts; part; part = part->next)
            number++;
        base_buf_printf(&out, "~%zu", number);
    }
    return base_buf_keep_str(&export->arena, &out);
}

struct base_status qry_export_part(struct qry_export *export, const struct base_bytes *name_space,
                                   const struct base_bytes *kind)
{
    struct qry_export_part *part = BASE_NEW(&export->arena, struct qry_export_part);
    const char *spaces = !name_space            ? "all_namespaces"
                         : name_space->len == 0 ? "default_namespace"
                                                : name_of(export, "namespace", *name_space),
               *kinds = kind ? name_of(export, "kind", *kind) : "all_kinds";
    BASE_TRY(qry_export_cut(export));
    part->folder = base_arena_printf(&export->arena, "%s/%s", spaces, kinds);
    part->name = base_arena_printf(&export->arena, "%s_%s", spaces, kinds);
    if (kind) {
        part->schema = BASE_NEW(&export->arena, struct qry_kind_schema);
        part->schema->root.name = base_bytes_dup(&export->arena, *kind);
    }
    part->next = export->parts;
    export->parts = part;
    return ch_objects_make(
        export->volume, base_arena_printf(&export->arena, "%s/%s", export->folder, part->folder));
}

void qry_export_skip(struct qry_export *export, size_t files, uint64_t entities, uint64_t bytes)
{
    export->parts->files += files;
    export->parts->unread += export->parts->schema ? files : 0;
    export->parts->entities += entities;
    export->parts->bytes += bytes;
    export->entities += entities;
    export->bytes += bytes;
}

struct base_status qry_export_cut(struct qry_export *export)
{
    if (qry_export_is_stored(export))
        return BASE_STATUS_OK;
    BASE_TRY(close_file(export, output_path(export, export->parts, export->parts->files)));
    export->parts->files++;
    return BASE_STATUS_OK;
}

struct base_status qry_export_put(struct qry_export *export, const qry_entity *entity)
{
    struct base_buf record = { 0 };
    uint64_t before = export->size;
    BASE_ASSERT(export->parts);
    if (export->parts->schema)
        qry_kind_schema_add(export->parts->schema, &export->arena, entity);
    qry_entity_proto_put(&record, entity);
    qry_log_put(&file_of(export)->buffer, &export->size, base_buf_bytes(&record));
    base_buf_free(&record);
    qry_export_skip(export, 0, 1, export->size - before);
    if (export->size >= export->plan.file_bytes * (1 + export->parts->files / GROWTH_FILES))
        return qry_export_cut(export);
    return ch_object_write(&export->file);
}

struct base_status qry_export_reread(struct qry_export *export, bool *found)
{
    struct qry_export_part *part = export->parts;
    while (part && part->unread == 0)
        part = part->next;
    *found = part != NULL;
    if (!part)
        return BASE_STATUS_OK;
    struct qry_import import = { { export->volume, output_path(export, part, --part->unread) } };
    struct base_arena arena = { 0 };
    struct base_status status;
    qry_entity *entity;
    while (!base_failed(status = qry_import_next(&import, &arena, &entity)) && entity) {
        qry_kind_schema_add(part->schema, &export->arena, entity);
        base_arena_reset(&arena);
        ch_yield_if_long();
    }
    qry_import_close(&import);
    base_arena_free(&arena);
    return status;
}

struct base_status qry_export_finish(struct qry_export *export)
{
    BASE_TRY(qry_export_cut(export));
    for (const struct qry_export_part *part = export->parts; part; part = part->next)
        BASE_TRY(write_part_metadata(export, part));
    BASE_TRY(write_overall_metadata(export));
    BASE_TRY(remove_temporaries(export, 0));
    BASE_TRY(ch_object_remove(export->volume, mark_path(export)));
    BASE_TRY(ch_objects_sync(export->volume, export->folder));
    qry_export_close(export);
    return BASE_STATUS_OK;
}

/* Removes files by their names, because another export may have begun in a folder below. A part may
 * have one file more than it has counted. The mark goes last: what is left is unfinished. */
static CH_WAITS struct base_status remove_all(struct qry_export *export)
{
    BASE_TRY(ch_object_remove(export->volume, overall_path(export)));
    for (const struct qry_export_part *part = export->parts; part; part = part->next) {
        for (size_t i = 0; i <= part->files; i++)
            BASE_TRY(ch_object_remove(export->volume, output_path(export, part, i)));
        BASE_TRY(ch_object_remove(export->volume, metadata_path(export, part)));
    }
    return ch_object_remove(export->volume, mark_path(export));
}

void qry_export_abandon(struct qry_export *export)
{
    base_status_drop(remove_all(export));
    qry_export_close(export);
}
