/* files.c: a backup's directory (backup.h).
 *
 * The master asks for rows, not for tablets: whichever tablet has the next row is flushed, and its
 * files stand for the rows up to its end. So splits, merges and moves need not wait. If a file is
 * gone before it is linked, the master asks for that row again. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "backup.h"
#include "chassis/fault.h"
#include "log/outbox.h"
#include "metadata/spans.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { SIDE_BY_SIDE = 8, STEP_S = 60, AGAIN_MS = 200, LIST_PAGE = 500 };
/* A compaction may have replaced a missing file, and bytes may be damaged in transit. So a tablet
 * counts as damaged only after so many such failures. */
enum { LOSSES_MAX = 8 };

typedef Strata__Tablet__V1__TabletMeta part_t;
typedef Strata__Tablet__V1__BackupManifest manifest_t;

static ch_time step(struct tab_master *master)
{
    return ch_in(master->env, STEP_S * CH_S);
}

static ch_time step_until(struct tab_master *master, ch_time until)
{
    return MIN(step(master), until);
}

/* ---- the manifest ---- */

static const char *manifest_path(uint64_t directory, struct base_arena *arena)
{
    return base_arena_printf(arena, TAB_BACKUP_DIRECTORY "manifest", directory);
}

struct base_status tab_manifest_write(struct tab_master *master, const char *path, part_t **parts,
                                      size_t count, ch_time until)
{
    struct blk_append_options options = { .create = true, .exclusive = true };
    struct base_status status = BASE_STATUS_OK;
    struct blk_writer *file;
    uint64_t length;
    BASE_TRY(
        blk_open_append(master->blk, path, &options, step_until(master, until), &file, &length));
    struct tab_outbox *out = tab_outbox_new(master->env, file);
    for (size_t i = 0; i < count && !base_failed(status); i++) { /* joined messages are one */
        manifest_t one = STRATA__TABLET__V1__BACKUP_MANIFEST__INIT;
        one.parts = &parts[i];
        one.n_parts = 1;
        ch_proto_encode(&one.base, tab_outbox_piece(out));
        status = tab_outbox_send(out, false, step_until(master, until));
    }
    if (!base_failed(status))
        status = tab_outbox_finish(out, step_until(master, until));
    if (!base_failed(status))
        status = blk_writer_seal(file, step_until(master, until));
    tab_outbox_free(out);
    blk_writer_close(file);
    return status;
}

struct base_status tab_manifest_read(struct tab_master *master, const char *path,
                                     struct base_arena *arena, manifest_t **manifest)
{
    struct blk_reader *file;
    struct base_buf bytes = { 0 };
    uint64_t length = 0;
    size_t got;
    BASE_TRY(blk_open_read(master->blk, path, step(master), &file));
    struct base_status status = blk_reader_length(file, step(master), &length);
    if (!base_failed(status))
        status = blk_read(file, 0, base_buf_extend(&bytes, length), length, step(master), &got);
    blk_reader_close(file);
    if (!base_failed(status))
        status = ch_proto_decode(&strata__tablet__v1__backup_manifest__descriptor,
                                 base_buf_bytes(&bytes), arena, (ProtobufCMessage **)manifest);
    base_buf_free(&bytes);
    return status;
}

struct base_status tab_backup_manifest(struct tab_master *master, uint64_t directory,
                                       struct base_arena *arena, manifest_t **manifest)
{
    return tab_manifest_read(master, manifest_path(directory, arena), arena, manifest);
}

/* ---- filling ---- */

struct filling { /* several fibers each take a span, or a part of the source */
    struct tab_master *master;
    tab_backup *backup;
    struct base_arena *arena;
    ch_time until;
    struct tab_span *spans;
    manifest_t *source;
    size_t count, names;
    struct base_buf parts; /* pointers */
};

/* Adds a part with those of the tablet's files that hold some of `rows`. */
static CH_WAITS struct base_status add_part(struct filling *filling, part_t *tablet,
                                            struct tab_span rows)
{
    struct tab_master *master = filling->master;
    struct base_arena *arena = filling->arena;
    part_t *part = CH_MESSAGE(arena, part_t, strata__tablet__v1__tablet_meta);
    uint64_t bytes = 0;
    part->start = ch_data_of(rows.start);
    part->end = ch_data_of(rows.end);
    part->flushed_seq = tablet->flushed_seq;
    part->ranges = tablet->ranges;
    part->n_ranges = tablet->n_ranges;
    part->files = tablet->files;
    for (size_t i = 0; i < tablet->n_files; i++) {
        Strata__Tablet__V1__SstableMeta *file = tablet->files[i];
        if (base_bytes_cmp(ch_bytes_of(file->last_row), rows.start) < 0 ||
            !tab_range_holds(BASE_BYTES_EMPTY, rows.end, ch_bytes_of(file->first_row)))
            continue;
        const char *path = base_arena_printf(arena, TAB_BACKUP_DIRECTORY "%zu",
                                             filling->backup->directory, filling->names++);
        BASE_TRY(ch_fault(master->env, "backup_link"));
        BASE_TRY(blk_link(master->blk, base_bytes_cstr(arena, ch_bytes_of(file->path)), path,
                          step_until(master, filling->until)));
        file->path = ch_data_str(path);
        part->files[part->n_files++] = file;
        bytes += file->length - file->foreign_bytes;
    }
    part->borrowed = part->n_files > 0;
    base_buf_put(&filling->parts, &part, sizeof(part));
    filling->backup->shown->size_bytes += (int64_t)bytes;
    return BASE_STATUS_OK;
}

/* Adds the first of `rows`, as many as one tablet has, and cuts `rows` to them. */
static CH_WAITS struct base_status add_tablet(struct filling *filling, const char *address,
                                              struct tab_span *rows, ch_time deadline)
{
    Strata__Tablet__V1__CheckpointRequest request = STRATA__TABLET__V1__CHECKPOINT_REQUEST__INIT;
    part_t *tablet;
    request.table = filling->backup->table->id;
    request.closed = filling->backup->table->closed;
    request.row = ch_data_of(rows->start);
    BASE_TRY(tab_master_call(filling->master, address, STRATA__TABLET__V1__TABLETSERVER__CHECKPOINT,
                             &request, deadline, filling->arena, (void **)&tablet));
    BASE_ASSERT(tab_span_clip(rows, rows->start, ch_bytes_of(tablet->end)));
    return add_part(filling, tablet, *rows);
}

/* DATA_LOSS: damage is the reason why nobody serves the tablet that ends at `end`. */
static CH_WAITS struct base_status check_loadable(struct filling *filling, struct base_bytes end,
                                                  ch_time deadline)
{
    struct tab_master *master = filling->master;
    struct base_arena *arena = filling->arena;
    const Strata__Tablet__V1__TableMeta *table = filling->backup->table;
    uint8_t version[TAB_META_VERSION_BYTES];
    part_t *tablet;
    if (base_status_drop(tab_meta_get_tablet(master->metadata, table->id, end, deadline, arena,
                                             &tablet, version)) != BASE_OK)
        return BASE_STATUS_OK;
    struct base_bytes server = ch_bytes_of(tablet->server);
    const struct tab_dead *dead = tab_master_dead(master, server);
    if (dead && dead->damaged)
        return base_status_make(BASE_DATA_LOSS, "the log of tabletserver %s is damaged",
                                dead->server);
    if (!server.len || tab_metadata_is_dead(master->metadata, server))
        return BASE_STATUS_OK;
    struct base_status status =
        tab_master_load(master, tablet, base_bytes_cstr(arena, ch_bytes_of(table->name)),
                        base_bytes_cstr(arena, ch_bytes_of(tablet->address)), deadline);
    if (status.code != BASE_DATA_LOSS)
        base_status_free(&status);
    return status;
}

/* Takes over the status of a failed attempt. Returns DATA_LOSS if damage may have caused it. */
static CH_WAITS struct base_status diagnose(struct filling *filling, struct base_status status,
                                            struct base_bytes end, ch_time deadline)
{
    if (status.code == BASE_NOT_FOUND) /* a file, or the tablet's record */
        status.code = BASE_DATA_LOSS;
    if (status.code != BASE_OUT_OF_RANGE && status.code != BASE_UNAVAILABLE)
        return status;
    struct base_status cause = check_loadable(filling, end, deadline);
    if (!base_failed(cause))
        return status;
    base_status_free(&status);
    return cause;
}

static CH_WAITS struct base_status add_span(struct filling *filling, struct tab_span left)
{
    struct tab_master *master = filling->master;
    uint64_t table = filling->backup->table->id;
    int losses = 0;
    for (ch_time deadline = step_until(master, filling->until);;) {
        struct tab_span rows = left;
        struct tab_location location;
        struct base_status status = tab_metadata_locate(master->metadata, table, rows.start,
                                                        deadline, filling->arena, &location);
        if (!base_failed(status))
            status = add_tablet(filling, location.address, &rows, deadline);
        tab_metadata_forget(master->metadata, table, rows.start);
        if (!base_failed(status)) {
            if (base_bytes_eq(rows.end, left.end))
                return status;
            left.start = rows.end;
            deadline = step_until(master, filling->until);
            losses = 0;
            continue;
        }
        status = diagnose(filling, status, left.end, deadline);
        if (status.code == BASE_DATA_LOSS && ++losses == LOSSES_MAX)
            return status;
        if (ch_now(master->env) >= deadline ||
            ch_sleep_until(master->env, ch_in(master->env, AGAIN_MS * CH_MS)) != CH_TIMEOUT) {
            status.code = BASE_UNAVAILABLE;
            return status;
        }
        base_status_free(&status);
    }
}

static CH_WAITS struct base_status fill_one(void *self, size_t index)
{
    struct filling *filling = self;
    part_t *part = filling->source ? filling->source->parts[index] : NULL;
    return part ? add_part(filling, part,
                           (struct tab_span){ ch_bytes_of(part->start), ch_bytes_of(part->end) })
                : add_span(filling, filling->spans[index]);
}

static int by_start(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of((*(part_t *const *)a)->start),
                          ch_bytes_of((*(part_t *const *)b)->start));
}

struct base_status tab_backup_fill(struct tab_master *master, tab_backup *backup, ch_time until,
                                   struct base_arena *arena)
{
    struct filling filling = { master, backup, arena, until };
    if (backup->source) {
        BASE_TRY(tab_backup_manifest(master, backup->source, arena, &filling.source));
        filling.count = filling.source->n_parts;
    } else {
        BASE_TRY(tab_metadata_spans(master->metadata, backup->table->id, (struct tab_span){ 0 },
                                    step_until(master, until), arena, &filling.spans,
                                    &filling.count));
    }
    struct base_status status =
        tab_master_each("backup", filling.count, SIDE_BY_SIDE, fill_one, &filling);
    if (!base_failed(status)) {
        part_t **parts = (void *)filling.parts.data;
        backup->tablets = filling.parts.len / sizeof(*parts);
        qsort(parts, backup->tablets, sizeof(*parts), by_start);
        status = tab_manifest_write(master, manifest_path(backup->directory, arena), parts,
                                    backup->tablets, until);
    }
    base_buf_free(&filling.parts);
    return status;
}

/* ---- removing ---- */

struct base_status tab_backup_directories(struct tab_master *master, struct base_buf *out)
{
    struct base_arena arena = { 0 };
    struct base_status status;
    struct blk_stat *file;
    size_t count;
    for (const char *after = "";;) {
        status =
            blk_list(master->blk, TAB_BACKUP_ROOT, after, 1, step(master), &arena, &file, &count);
        if (base_failed(status) || count == 0)
            break;
        uint64_t directory = strtoull(file->path + strlen(TAB_BACKUP_ROOT), NULL, 16);
        base_buf_put(out, &directory, sizeof(directory));
        after = manifest_path(directory, &arena); /* the last name there */
        if (strcmp(after, file->path) < 0)
            after = file->path;
    }
    base_arena_free(&arena);
    return status;
}

struct base_status tab_backup_remove(struct tab_master *master, uint64_t directory)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t count = 1; count && !base_failed(status);) {
        struct base_arena arena = { 0 };
        struct blk_stat *files;
        status = blk_list(master->blk, base_arena_printf(&arena, TAB_BACKUP_DIRECTORY, directory),
                          "", LIST_PAGE, step(master), &arena, &files, &count);
        for (size_t i = 0; !base_failed(status) && i < count; i++) {
            status = blk_delete(master->blk, files[i].path, step(master));
            base_status_drop(ch_fault(master->env, "backup_remove"));
        }
        base_arena_free(&arena);
    }
    return status;
}
