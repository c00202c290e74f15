/* rewrite.c: see rewrite.h. Which entries stay is decided in rowread.c, as for readers. */
#include "rewrite.h"

#include <sys/param.h>

#include "garbage.h"
#include "metadata/metadata_key.h"
#include "rowread.h"
#include "versions.h"

enum {
    WRITE_TIMEOUT_S = 60,
    YIELD_BYTES = 4 << 10 /* reading the clock costs a good part of a small entry's time */
};

typedef Strata__Tablet__V1__SstableMeta file_meta;

struct place {
    uint32_t group;
    bool in_memory;
};

struct output {
    struct place place;
    struct tab_sstable_writer *writer;
    struct tab_marks_builder marking;
};

struct work {
    struct tab_shelf *shelf;
    const Strata__Tablet__V1__Rewrite *job;
    struct tab_schema *schema;
    struct base_arena *arena;
    struct output outputs[TAB_GROUPS_MAX];
    size_t output_count;
    uint64_t written;
    struct tab_versions versions; /* if the job has them */
    struct base_bytes start, end; /* the job's rows, encoded */
    ch_time deadline;             /* of this step */
};

static ch_time step_deadline(const struct tab_shelf *shelf, const struct tab_rewrite_pace *pace)
{
    ch_time deadline = ch_in(shelf->env, WRITE_TIMEOUT_S * CH_S);
    return pace->deadline && pace->deadline < deadline ? pace->deadline : deadline;
}

/* `family` NULL: deletions of rows, and tokens. Every read needs those deletions, so they get a
 * small file of their own. */
static struct place place_of(const struct tab_schema *schema, const struct tab_family *family)
{
    if (!family)
        return (struct place){ schema->has_groups ? TAB_ROW_DELETIONS : 0 };
    return (struct place){ family->locality == TAB_SHARED ? 0 : family->id + 1,
                           family->locality == TAB_IN_MEMORY };
}

bool tab_job_has_file(const Strata__Tablet__V1__Rewrite *job, const file_meta *file)
{
    for (size_t i = 0; i < job->n_files; i++)
        if (job->files[i] == file)
            return true;
    return false;
}

bool tab_file_is_misplaced(const file_meta *file, const struct tab_schema *schema)
{
    if (tab_is_history(file))
        return false;
    for (size_t i = 0; i < file->n_families; i++) {
        const struct tab_family *family = tab_schema_family_by_id(schema, file->families[i]);
        if (!family && file->families[i] != TAB_ROW_DELETIONS)
            continue;
        struct place place = place_of(schema, family);
        if (place.group != file->group || place.in_memory != (bool)file->in_memory)
            return true;
    }
    return file->n_families == 0 && schema->has_groups;
}

static const char *path_of(const Strata__Tablet__V1__Rewrite *job, size_t output,
                           struct base_arena *arena)
{
    const char *path = base_bytes_cstr(arena, ch_bytes_of(job->path));
    return output ? base_arena_printf(arena, "%s-%zu", path, output) : path;
}

static CH_WAITS struct base_status put_entry(struct work *work, const struct tab_iter *at,
                                             const struct tab_key *key)
{
    bool of_row = key->kind == TAB_ROW_DELETE || !work->schema->has_groups;
    struct place place =
        place_of(work->schema, of_row ? NULL : tab_schema_family(work->schema, key->family));
    uint32_t history = 0;
    if (work->job->versions && !tab_versions_take(&work->versions, at, key, &history))
        return BASE_STATUS_OK;
    if (history || tab_key_is_change(at->key))
        place = (struct place){ history ? history : TAB_CHANGES };
    size_t i = 0;
    while (i < work->output_count && work->outputs[i].place.group != place.group)
        i++;
    if (i == TAB_GROUPS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "the table has too many locality groups");
    if (i == work->output_count) {
        BASE_TRY(tab_sstable_create(work->shelf->env, work->shelf->blk,
                                    path_of(work->job, i, work->arena), work->job->fence,
                                    work->deadline, &work->outputs[i].writer));
        work->outputs[work->output_count++].place = place;
        work->outputs[i].marking.marks.history = history != 0;
    }
    if (work->job->versions)
        tab_marks_builder_add(&work->outputs[i].marking, &work->versions,
                              at->key.len + at->value.len);
    work->written += at->key.len + at->value.len;
    return tab_sstable_add(work->outputs[i].writer, at, key, work->deadline);
}

static struct base_bytes row_key(struct base_arena *arena, ProtobufCBinaryData row)
{
    struct base_buf key = { 0 };
    if (row.len)
        tab_key_put_row(&key, ch_bytes_of(row));
    return base_buf_keep(arena, &key);
}

/* Copies the merge's entry if it stays, and moves on. The parts of an aggregate become one,
 * unless a deletion that is not in sight may lie between them. */
static CH_WAITS struct base_status copy_entry(struct work *work, struct tab_merge *merge,
                                              struct tab_keep *keep)
{
    const struct tab_iter *at = tab_merge_at(merge);
    struct tab_key key;
    if (!tab_key_parse(at->key, &key))
        return base_status_make(BASE_DATA_LOSS, "malformed key");
    bool stays = tab_keep_entry(keep, &key, at->value);
    const struct tab_family *family = keep->reader.family;
    if (stays && key.kind == TAB_CELL && family && family->aggregate &&
        family->id == key.family_id && !work->job->gaps) {
        struct tab_iter whole = tab_row_reader_fold(&keep->reader, merge, &key);
        return whole.valid ? put_entry(work, &whole, &key)
                           : base_status_make(BASE_DATA_LOSS, "malformed aggregate");
    }
    if (stays)
        BASE_TRY(put_entry(work, at, &key));
    tab_merge_next(merge);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status copy_change(struct work *work, struct tab_merge *merge)
{
    const struct tab_iter *at = tab_merge_at(merge);
    struct tab_key key;
    if (!tab_change_parse(at->key, &key))
        return base_status_make(BASE_DATA_LOSS, "malformed key");
    if (tab_range_holds(work->start, work->end, key.row) &&
        key.timestamp_us >= tab_changes_kept_from_us(work->schema, work->job->now_us))
        BASE_TRY(put_entry(work, at, &key));
    tab_merge_next(merge);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status copy_entries(struct work *work, struct tab_merge *merge,
                                                struct tab_keep *keep,
                                                struct tab_rewrite_pace *pace,
                                                struct base_bytes start, struct base_bytes end)
{
    const struct tab_iter *at;
    uint64_t step = 0, unyielded = 0;
    tab_merge_seek(merge, start);
    while ((at = tab_merge_at(merge)) && (!end.len || base_bytes_cmp(at->key, end) < 0)) {
        step += at->key.len + at->value.len;
        unyielded += at->key.len + at->value.len;
        BASE_TRY(tab_key_is_change(at->key) ? copy_change(work, merge)
                                            : copy_entry(work, merge, keep));
        for (; step >= TAB_REWRITE_STEP_BYTES; step -= TAB_REWRITE_STEP_BYTES) {
            BASE_TRY(pace->step(pace->self, work->written));
            work->deadline = step_deadline(work->shelf, pace);
        }
        if (unyielded < YIELD_BYTES)
            continue;
        unyielded = 0;
        if (pace->urgent)
            ch_yield_if_long();
        else
            ch_yield_background();
    }
    return tab_merge_status(merge);
}

/* Deletions keep their age, so that no series of rewrites puts off the merge that applies them. */
static int64_t deleted_us(const Strata__Tablet__V1__Rewrite *job)
{
    int64_t least_us = job->now_us;
    for (size_t i = 0; i < job->n_files; i++)
        if (job->files[i]->deletions)
            least_us = MIN(least_us, tab_file_deleted_us(job->files[i]));
    return least_us;
}

static CH_WAITS struct base_status finish(struct work *work, const struct tab_rewrite_pace *pace,
                                          Strata__Tablet__V1__Rewritten **result)
{
    Strata__Tablet__V1__Rewritten *done = *result =
        CH_MESSAGE(work->arena, Strata__Tablet__V1__Rewritten, strata__tablet__v1__rewritten);
    done->files = BASE_NEW_ARRAY(work->arena, file_meta *, work->output_count);
    for (size_t i = 0; i < work->output_count; i++) {
        file_meta *meta = done->files[done->n_files++] = BASE_NEW(work->arena, file_meta);
        BASE_TRY(tab_sstable_finish(work->outputs[i].writer, step_deadline(work->shelf, pace),
                                    work->arena, meta));
        meta->clean_seq = work->job->clean_seq;
        meta->written_us = work->job->now_us;
        if (meta->deletions)
            meta->deleted_us = deleted_us(work->job);
        meta->group = work->outputs[i].place.group;
        meta->in_memory = work->outputs[i].place.in_memory;
        if (work->job->versions)
            meta->marks = tab_marks_builder_finish(&work->outputs[i].marking, work->arena);
    }
    done->collected_rows = work->versions.dropped_rows;
    return BASE_STATUS_OK;
}

static struct tab_merge *sources_merge(struct work *work, struct tab_iter **memtables, size_t count)
{
    struct tab_iter **sources =
        BASE_NEW_ARRAY(work->arena, struct tab_iter *, count + work->job->n_files);
    for (size_t i = 0; i < count; i++)
        sources[i] = memtables[i];
    if (work->job->versions)
        tab_versions_init(&work->versions, work->job, sources + count, work->arena);
    for (size_t i = 0; i < work->job->n_files; i++) {
        struct tab_sstable *file = tab_sstable_new(work->shelf, work->job->files[i]);
        file->meta->in_memory = false;
        sources[count] = tab_sstable_iter(file, false);
        tab_sstable_expect(sources[count++], file->meta->length - file->meta->foreign_bytes);
        tab_sstable_unref(file);
    }
    return tab_merge_new(sources, count);
}

struct base_status tab_rewrite(struct tab_shelf *shelf, const Strata__Tablet__V1__Rewrite *job,
                               struct tab_iter **memtables, size_t memtable_count,
                               struct tab_rewrite_pace *pace, struct base_arena *arena,
                               Strata__Tablet__V1__Rewritten **done)
{
    struct work work = { shelf, job,
                         job->table ? tab_schema_new(job->table) : tab_schema_of_metadata(), arena,
                         .deadline = step_deadline(shelf, pace) };
    struct tab_range_delete *ranges = BASE_NEW_ARRAY(arena, struct tab_range_delete, job->n_ranges);
    for (size_t i = 0; i < job->n_ranges; i++)
        ranges[i] =
            (struct tab_range_delete){ ch_bytes_of(job->ranges[i]->start),
                                       ch_bytes_of(job->ranges[i]->end), job->ranges[i]->seq };
    struct tab_keep keep = { .major = job->major,
                             .others = job->others,
                             .other_count = job->n_others };
    tab_row_reader_init(&keep.reader, NULL, work.schema, ranges, job->n_ranges, job->clean_seq,
                        job->now_us - job->rules_lag_us);
    keep.reader.gaps = job->gaps;
    keep.reader.spared_from_seq = job->spared_from_seq;
    struct tab_merge *merge = sources_merge(&work, memtables, memtable_count);
    struct base_status status = BASE_STATUS_OK;
    work.start = job->start.len ? row_key(arena, job->start) : TAB_CHANGES_END;
    work.end = row_key(arena, job->end);
    if (tab_schema_records_changes(work.schema))
        status = copy_entries(&work, merge, &keep, pace, BASE_BYTES_EMPTY, TAB_CHANGES_END);
    if (!base_failed(status))
        status = copy_entries(&work, merge, &keep, pace, work.start, work.end);
    tab_merge_free(merge);
    if (!base_failed(status))
        status = finish(&work, pace, done);
    for (size_t i = 0; i < work.output_count; i++)
        tab_sstable_writer_free(work.outputs[i].writer);
    tab_versions_destroy(&work.versions);
    tab_row_reader_destroy(&keep.reader);
    tab_schema_unref(work.schema);
    return status;
}

/* Outputs are made in order, and only this deletes them. So the first missing one is the end. */
void tab_rewrite_undo(struct tab_shelf *shelf, const Strata__Tablet__V1__Rewrite *job)
{
    struct base_arena arena = { 0 };
    ch_time deadline = ch_in(shelf->env, WRITE_TIMEOUT_S * CH_S);
    for (size_t i = 0; i < TAB_GROUPS_MAX; i++)
        if (base_status_drop(blk_delete(shelf->blk, path_of(job, i, &arena), deadline)) ==
            BASE_NOT_FOUND)
            break;
    base_arena_free(&arena);
}
