/* tablet_flush.c: writes memtables to files, and commits new files: see tablet.h, invariants 2 to
 * 4.
 *
 * METADATA names the files (compare-and-set), and then the view changes, with no wait in between. A
 * failure before METADATA leaves the tablet as it was. The commit mutex keeps two changes of
 * METADATA apart. It is not held while files are written. */
#include "tablet.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/fault.h"
#include "chassis/sim.h"
#include "collect.h"
#include "horizons.h"
#include "log/record_file.h"
#include "pace.h"

enum {
    WRITE_TIMEOUT_S = 60,
    REST_MS_MAX = 100,
    FLUSH_MEMTABLES = 4 /* at a time, so that their memory is free sooner */
};

Strata__Tablet__V1__Rewrite *tab__rewrite_job(const struct tab_tablet *tablet,
                                              struct base_arena *arena)
{
    Strata__Tablet__V1__Rewrite *job =
        CH_MESSAGE(arena, Strata__Tablet__V1__Rewrite, strata__tablet__v1__rewrite);
    Strata__Tablet__V1__TabletMeta now;
    tab__describe(tablet, tablet->view, tablet->applied_seq, arena, &now);
    if (tablet->schema->meta)
        job->table =
            (Strata__Tablet__V1__TableMeta *)ch_proto_copy(&tablet->schema->meta->base, arena);
    job->start = now.start;
    job->end = now.end;
    job->ranges = now.ranges;
    job->n_ranges = now.n_ranges;
    job->clean_seq = tablet->applied_seq;
    job->now_us = ch_expiry_us(tablet->store->env);
    job->fence = tablet->store->fence;
    return job;
}

/* ---- committing ---- */

void tab__drop_old_ranges(struct tab_view *view, uint64_t flushed_seq)
{
    struct tab_range_delete list[TAB_RANGES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < view->ranges->count; i++) {
        const struct tab_range_delete *range = &view->ranges->list[i];
        bool needed = range->seq > flushed_seq;
        for (size_t f = 0; f < view->file_count && !needed; f++)
            needed = tab_range_may_hide(range, view->files[f]->meta);
        if (needed)
            list[count++] = *range;
    }
    if (count == view->ranges->count)
        return;
    struct tab_ranges *ranges = tab__ranges_new(list, count);
    tab__ranges_unref(view->ranges);
    view->ranges = ranges;
}

static struct tab_view *changed_view(const struct tab_tablet *tablet,
                                     const struct tab_file_change *change)
{
    struct tab_view *view = tab__view_copy(tablet->view);
    for (size_t i = 0; i < change->flushed_memtables; i++)
        tab_memtable_unref(view->memtables[--view->memtable_count]);
    size_t count = 0;
    for (size_t i = 0; i < view->file_count; i++) {
        bool removed = false;
        for (size_t r = 0; r < change->removed_count; r++)
            removed |= view->files[i] == change->removed[r];
        if (removed)
            tab_sstable_unref(view->files[i]);
        else
            view->files[count++] = view->files[i];
    }
    view->file_count = count;
    for (size_t i = 0; i < change->done->n_files; i++)
        view->files[view->file_count++] = tab_sstable_ref(change->added[i]);
    tab__drop_old_ranges(view, change->flushed_seq);
    return view;
}

/* The name service has only one version of the root's record, and in a recovery it may be older or
 * newer than the blocks that survive. So the blockstore gets a copy of each. */
static CH_WAITS struct base_status save_root(struct tab_tablet *tablet,
                                             const Strata__Tablet__V1__TabletMeta *meta,
                                             ch_time deadline, struct base_arena *arena)
{
    struct tab_store *store = tablet->store;
    const char *path = base_arena_printf(arena, TAB_ROOT_PREFIX "%016llx",
                                         (unsigned long long)ch_random(store->env));
    struct tab_record copy = { meta->id, .kind = TAB_RECORD_ROOT,
                               .body = ch_proto_bytes(arena, &meta->base) };
    struct tab_record_file file = { store->env, store->blk, path, deadline };
    struct blk_stat *old;
    size_t count;
    BASE_TRY(blk_list(store->blk, TAB_ROOT_PREFIX, "", SIZE_MAX, deadline, arena, &old, &count));
    BASE_TRY(tab_store_check(store));
    BASE_TRY(tab_record_file_end(&file, tab_record_file_add(&file, &copy)));
    BASE_TRY(tab__save(tablet, meta, deadline));
    for (size_t i = 0; i < count; i++) /* the next call deletes what this one cannot */
        base_status_drop(blk_delete(store->blk, old[i].path, deadline));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status commit(struct tab_tablet *tablet,
                                          const struct tab_file_change *change, ch_time deadline)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TabletMeta meta;
    struct tab_view *planned = changed_view(tablet, change);
    tab__describe(tablet, planned, change->flushed_seq, &arena, &meta);
    tab__view_unref(planned);
    if (change->flushed_memtables) /* the new files hold what was replayed */
        meta.n_redo = 0;
    struct base_status status = ch_fault(tablet->store->env, "tablet_commit_files");
    tab_store_probe_doubt(tablet->store, change->flushed_memtables ? "tablet flush in doubt"
                                                                   : "tablet compaction in doubt");
    if (!base_failed(status))
        status = tablet->is_root ? save_root(tablet, &meta, deadline, &arena)
                                 : tab__save(tablet, &meta, deadline);
    if (!base_failed(status)) {
        /* Memtables may have been frozen and ranges deleted meanwhile. So the change is made again,
         * to the current view. */
        CH_NO_WAIT_BEGIN();
        if (change->flushed_seq > tablet->flushed_seq)
            tab_log_note_flushed(tablet->store->log, tablet->id, change->flushed_seq);
        tablet->flushed_seq = change->flushed_seq;
        size_t joined = tablet->view->sublevels.joined;
        tab__view_install(tablet, changed_view(tablet, change));
        if (tablet->view->sublevels.joined > joined)
            ch_sim_probe(tablet->store->env, "tablet file joined a sublevel");
        CH_NO_WAIT_END();
    }
    base_arena_free(&arena);
    return status;
}

static CH_WAITS void remove_redo(struct tab_tablet *tablet, char **redo, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (tab_redo_own(base_bytes_str(redo[i])))
            base_status_drop(blk_delete(tablet->store->blk, redo[i],
                                        ch_in(tablet->store->env, WRITE_TIMEOUT_S * CH_S)));
        free(redo[i]);
    }
    free(redo);
}

static CH_WAITS struct base_status open_added(struct tab_tablet *tablet,
                                              struct tab_file_change *change)
{
    uint64_t bytes;
    if (change->done->n_files > TAB_GROUPS_MAX)
        return base_status_make(BASE_INTERNAL, "more new files than there are locality groups");
    for (size_t i = 0; i < change->done->n_files; i++) {
        change->added[i] = tab_sstable_new(&tablet->store->shelf, change->done->files[i]);
        BASE_TRY(tab_sstable_measure(change->added[i], BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, &bytes,
                                     NULL));
        ch_count(change->flushed_memtables ? tablet->store->bytes_flushed
                                           : tablet->store->bytes_rewritten,
                 bytes);
    }
    return BASE_STATUS_OK;
}

static struct base_status may_commit(const struct tab_tablet *tablet,
                                     const struct tab_file_change *change)
{
    if (tablet->state == TAB_GONE)
        return base_status_make(BASE_FAILED_PRECONDITION, "the tablet is no longer served here");
    if (tablet->view->file_count - change->removed_count + change->done->n_files > TAB_FILES_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "the tablet has too many files");
    return BASE_STATUS_OK;
}

struct base_status tab__commit_files(struct tab_tablet *tablet, struct tab_file_change *change,
                                     ch_time deadline)
{
    struct base_status status = open_added(tablet, change);
    struct tab_handover *handover = base_failed(status) ? NULL : tab_pace_warm(tablet, change);
    char **redo = NULL;
    size_t redo_count = 0;
    ch_mutex_lock_always(&tablet->commit);
    change->flushed_seq = MAX(change->flushed_seq, tablet->flushed_seq);
    if (!base_failed(status))
        status = may_commit(tablet, change);
    bool unnamed = base_failed(status); /* else METADATA may name them, and the sweep decides */
    if (!unnamed)
        status = commit(tablet, change, deadline);
    tab_handover_end(handover, !base_failed(status));
    if (!base_failed(status) && change->flushed_memtables) {
        redo = tablet->redo;
        redo_count = tablet->redo_count;
        tablet->redo = NULL;
        tablet->redo_count = 0;
    }
    ch_mutex_unlock(&tablet->commit);
    for (size_t i = 0; i < change->removed_count && !base_failed(status); i++)
        change->removed[i]->garbage = true;
    for (size_t i = 0; i < TAB_GROUPS_MAX; i++)
        tab_sstable_unref(change->added[i]);
    if (unnamed && change->job)
        tab_rewrite_undo(&tablet->store->shelf, change->job);
    remove_redo(tablet, redo, redo_count);
    return status;
}

/* ---- flush ---- */

struct flush {
    struct tab_tablet *tablet;
    struct tab_rewrite_pace pace;
    uint64_t served; /* when this step began */
    ch_time begun;
    uint64_t bytes_max;
};

/* Writers wait for a flush when memory is short. A tablet that is being loaded, unloaded or split
 * serves nobody until that is done. */
static bool is_urgent(const struct tab_tablet *tablet)
{
    return tablet->splitting || tablet->state != TAB_SERVING ||
           tab_room_is_short(tablet->share.room);
}

/* If requests came during a step, it rests as long as that took. So they have the disks half of the
 * time. */
static CH_WAITS struct base_status rest(void *self, uint64_t written)
{
    struct flush *flush = self;
    struct tab_store *store = flush->tablet->store;
    ch_time now = ch_now(store->env);
    if (written > flush->bytes_max && store->space.full)
        return base_status_because(
            base_status_make(BASE_RESOURCE_EXHAUSTED, "%s", store->space.full),
            BASE_REASON_NO_SPACE);
    flush->pace.urgent = is_urgent(flush->tablet);
    if (flush->served != store->served && !flush->pace.urgent)
        ch_sleep_until(store->env, now + MIN(now - flush->begun, REST_MS_MAX * CH_MS));
    flush->begun = ch_now(store->env);
    flush->served = store->served;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status flush_oldest(struct tab_tablet *tablet, size_t memtables,
                                                ch_time deadline)
{
    struct tab_store *store = tablet->store;
    struct flush flush = {
        tablet, { rest, &flush, is_urgent(tablet), deadline }, store->served, ch_now(store->env)
    };
    struct base_arena arena = { 0 };
    struct tab_iter *sources[TAB_MEMTABLES_MAX];
    Strata__Tablet__V1__Rewrite *job = tab__rewrite_job(tablet, &arena);
    Strata__Tablet__V1__Rewritten *done = NULL;
    struct tab_file_change change = { job, .flushed_memtables = memtables };
    char path[256];
    uint64_t bytes = 0;
    tab__file_path(store, path, sizeof(path));
    job->path = ch_data_str(path);
    tab_collect_limit(tablet, memtables, job, &arena);
    tab_job_add_versions(tablet, job, &arena);
    for (size_t i = 0; i < memtables; i++) {
        struct tab_memtable *memtable =
            tablet->view->memtables[tablet->view->memtable_count - 1 - i];
        sources[i] = tab_memtable_iter(memtable);
        change.flushed_seq = MAX(change.flushed_seq, tab_memtable_seq_max(memtable));
        bytes += tab_memtable_used(memtable);
    }
    flush.bytes_max = tab_space_flush_limit(&store->space, bytes);
    struct base_status status =
        tab_rewrite(&store->shelf, job, sources, memtables, &flush.pace, &arena, &done);
    change.done = done;
    if (base_failed(status))
        tab_rewrite_undo(&store->shelf, job);
    else
        status = tab__commit_files(tablet, &change, deadline);
    base_arena_free(&arena);
    return status;
}

/* Flushes all frozen memtables, or with `some` as many as one file takes. */
static CH_WAITS struct base_status flush_frozen(struct tab_tablet *tablet, bool some,
                                                ch_time deadline)
{
    size_t memtables = tablet->view->memtable_count - 1;
    if (some && memtables > FLUSH_MEMTABLES)
        memtables = FLUSH_MEMTABLES;
    if (memtables == 0)
        return BASE_STATUS_OK;
    if (tab_tablet_shape(tablet).files >= TAB_DEPTH_MAX ||
        tablet->view->file_count > TAB_FILES_MAX - 2 * TAB_GROUPS_MAX)
        return base_status_make(tablet->damaged ? BASE_DATA_LOSS : BASE_RESOURCE_EXHAUSTED,
                                "tablet %llx has %d files and must be compacted first",
                                (unsigned long long)tablet->id, (int)tablet->view->file_count);
    struct base_status status = flush_oldest(tablet, memtables, deadline);
    ch_count(tablet->store->flushes, !base_failed(status));
    return status;
}

struct base_status tab_tablet_flush(struct tab_tablet *tablet, bool all, ch_time deadline)
{
    while (tablet->flushing) {
        enum ch_outcome outcome = ch_cond_wait(&tablet->changed, deadline);
        if (outcome != CH_OK && tablet->flushing)
            return ch_outcome_status(outcome, "waiting for a flush");
    }
    tablet->flushing = true;
    tablet->want_flush = false;
    struct base_status status = BASE_STATUS_OK;
    /* If there are TAB_MEMTABLES_MAX already, the newest one cannot be frozen yet. Then it takes a
     * second round. */
    for (bool more = true; more && !base_failed(status);) {
        if (all)
            tab_tablet_freeze(tablet);
        more = all && !tab_memtable_empty(tablet->view->memtables[0]);
        status = flush_frozen(tablet, !all, deadline);
    }
    /* A memtable that could not be frozen may have grown to the tablet's whole share of memory.
     * Then no further write would come to freeze it. */
    if (tablet->state != TAB_GONE &&
        tab_memtable_used(tablet->view->memtables[0]) >= tablet->store->memtable_bytes)
        tab_tablet_freeze(tablet);
    tablet->flushing = false;
    ch_cond_broadcast(&tablet->changed);
    ch_cond_broadcast(&tablet->store->work);
    return base_status_wrap(status, "flush tablet %llx", (unsigned long long)tablet->id);
}
