/* versions.c: see versions.h. A column's versions come newest first, so each has died at the
 * timestamp of the one before. */
#include "versions.h"

#include <sys/param.h>

#include "sstable/key_step.h"
#include "token.h"

void tab_versions_init(struct tab_versions *versions, const Strata__Tablet__V1__Rewrite *job,
                       struct tab_iter *const *files, struct base_arena *arena)
{
    const Strata__Tablet__V1__Rewrite__Versions *told = job->versions;
    const tab_prefix_marks **inputs = BASE_NEW_ARRAY(arena, const tab_prefix_marks *, job->n_files);
    for (size_t i = 0; i < job->n_files; i++)
        inputs[i] = tab_file_marks(job->files[i]);
    *versions = (struct tab_versions){ job, files, arena };
    versions->merging.inputs = (struct tab_sources){ inputs, job->n_files };
    versions->merging.others =
        (struct tab_sources){ (const tab_prefix_marks **)told->others, told->n_others };
    versions->merging.horizons = (struct tab_horizons){ told->horizons, told->n_horizons };
    tab_merging_init(&versions->merging);
}

void tab_versions_destroy(struct tab_versions *versions)
{
    base_buf_free(&versions->prefix);
    base_buf_free(&versions->column);
}

/* A version's successor may be in another file, so only its own file's mark says when it died. */
static uint32_t take_history(struct tab_versions *versions, const struct tab_iter *at)
{
    size_t i = 0;
    while (versions->files[i] != at)
        i++;
    const Strata__Tablet__V1__SstableMeta *file = versions->job->files[i];
    const tab_prefix_mark *mark = tab_mark_find(file->marks, base_buf_bytes(&versions->prefix));
    versions->cell.first_death_us = mark->first_death_us;
    versions->cell.last_death_us = mark->last_death_us;
    return file->group;
}

static uint32_t take_current(struct tab_versions *versions, const struct tab_iter *at,
                             int64_t successor_us)
{
    const struct tab_limits *limits = &versions->limits;
    tab_prefix_mark *cell = &versions->cell;
    bool tombstone = tab_is_tombstone(at->value);
    int64_t death_us = tombstone ? versions->timestamp_us : successor_us;
    cell->first_death_us = cell->last_death_us = death_us;
    if (death_us && death_us < limits->move_us)
        return limits->lasting ? TAB_LASTING_HISTORY : TAB_HISTORY;
    if (versions->timestamp_us >= limits->unmerged_us) {
        cell->unmerged_us = versions->timestamp_us;
        cell->lone_tombstones = tombstone;
    }
    return 0;
}

/* False: its row has no prefix. */
static bool enter_column(struct tab_versions *versions, struct base_bytes column)
{
    struct base_buf *last = &versions->column;
    size_t common = base_run_shared(last->data, column.data, 0, MIN(last->len, column.len));
    if (common == column.len)
        return true;
    if (common <= versions->prefix.len) { /* the byte after a prefix is a part of its encoding */
        struct base_bytes prefix = tab_key_prefix(column);
        if (!prefix.len)
            return false;
        base_buf_set(&versions->prefix, prefix);
        versions->limits = tab_merging_limits(&versions->merging, prefix);
    }
    base_buf_set(last, column);
    versions->columns++;
    versions->timestamp_us = 0;
    return true;
}

bool tab_versions_take(struct tab_versions *versions, const struct tab_iter *at,
                       const struct tab_key *key, uint32_t *history)
{
    tab_prefix_mark *cell = &versions->cell;
    cell->first_death_us = cell->last_death_us = cell->unmerged_us = 0;
    cell->lone_tombstones = 0;
    *history = 0;
    if (key->kind != TAB_CELL || key->family_id == TAB_TOKENS ||
        !enter_column(versions, key->column))
        return true;
    int64_t successor_us = versions->timestamp_us;
    versions->timestamp_us = MAX(key->timestamp_us, 1);
    *history = versions->merging.kind == TAB_ONLY_HISTORY
                   ? take_history(versions, at)
                   : take_current(versions, at, successor_us);
    if (!cell->last_death_us || cell->last_death_us >= versions->limits.drop_us)
        return true;
    versions->dropped_rows += versions->last_dropped != versions->columns;
    versions->last_dropped = versions->columns;
    return false;
}

/* ---- the marks of a new file ---- */

static void end_prefix(struct tab_marks_builder *marking, struct base_arena *arena)
{
    if (marking->open.prefix.len)
        tab_marks_add(&marking->marks, &marking->open, arena);
    marking->open = (tab_prefix_mark){ 0 };
}

void tab_marks_builder_add(struct tab_marks_builder *marking, const struct tab_versions *versions,
                           size_t bytes)
{
    const tab_prefix_mark *cell = &versions->cell;
    struct base_bytes prefix = base_buf_bytes(&versions->prefix);
    tab_prefix_mark *open = &marking->open;
    marking->marks.bytes += bytes;
    if (!cell->last_death_us && !cell->unmerged_us)
        return;
    if (!base_bytes_eq(prefix, ch_bytes_of(open->prefix))) {
        end_prefix(marking, versions->arena);
        open->prefix = ch_data_of(base_bytes_dup(versions->arena, prefix));
    }
    tab_mark_join(open, cell);
    if (!cell->last_death_us)
        return;
    open->dead_bytes += bytes;
    open->dead_rows += marking->last_dead != versions->columns;
    open->lone_tombstones -= marking->last_tombstone == versions->columns;
    marking->last_dead = versions->columns;
    marking->last_tombstone = cell->lone_tombstones ? versions->columns : 0;
}

tab_prefix_marks *tab_marks_builder_finish(struct tab_marks_builder *marking,
                                           struct base_arena *arena)
{
    end_prefix(marking, arena);
    marking->marks.base.descriptor = &strata__tablet__v1__marks__descriptor;
    return base_arena_memdup(arena, &marking->marks, sizeof(marking->marks));
}
