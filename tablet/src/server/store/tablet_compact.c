/* tablet_compact.c: merges a tablet's files (see tablet.h, and ADR 0022).
 *
 * A compactor does the work if there is much of it. If none answers, or it fails, this server does
 * the work itself under a new name, so a compactor that wakes up late can spoil nothing. Either way
 * `step` sets the pace. The work runs on a fiber of its own, which is cancelled when it stands
 * still, or when the tablet is to be split or moved. */
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "collect.h"
#include "engine/compaction.h"
#include "horizons.h"
#include "pace.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet.h"

static const ch_time SILENCE_MAX = 15 * CH_S, COMPACTORS_REST = 30 * CH_S,
                     COMMIT_PATIENCE = 60 * CH_S, LAST_FLUSH_MAX = 5 * CH_S,
                     FLUSH_TIMEOUT = 60 * CH_S;

enum {
    INGEST_BYTES_A_ROW = 256 << 10, /* it takes a row a second for each such part of a memtable */
    INGEST_PARTS = 4, /* to ingest such a part of its rows and cells is worth a major compaction */
    UPPER_PARTS = 50  /* But it is not if less than such a part lies beside the base (tidy.h). */
};

/* ---- what to merge ---- */

static size_t pick_files(const struct tab_tablet *tablet, struct tab_pick_file *files)
{
    const struct tab_view *view = tablet->view;
    for (size_t i = 0; i < view->file_count; i++) {
        const Strata__Tablet__V1__SstableMeta *meta = view->files[i]->meta;
        uint64_t own = tab__own_bytes(tablet, view->files[i]);
        files[i] = (struct tab_pick_file){ own,
                                           meta->entries,
                                           meta->deletions,
                                           meta->length - own,
                                           meta->group,
                                           .history = tab_is_history(meta),
                                           .sublevel = view->sublevels.of_file[i] };
    }
    return view->file_count;
}

struct tab_shape tab_tablet_shape(const struct tab_tablet *tablet)
{
    struct tab_pick_file files[TAB_FILES_MAX];
    return tab_compaction_shape(files, pick_files(tablet, files));
}

static bool is_urgent(const struct tab_tablet *tablet)
{
    return tab_tablet_shape(tablet).depth > TAB_PICK_FILES_MAX;
}

bool tab__is_ingesting(const struct tab_tablet *tablet)
{
    return tablet->ingest.seconds_left > 0 && !tablet->store->space.full;
}

void tab_tablet_watch_ingest(struct tab_tablet *tablet)
{
    struct tab_store *store = tablet->store;
    /* Readers of a change stream need few files too, but are not counted. */
    if (tablet->table == TAB_TABLE_METADATA || tab_schema_records_changes(tablet->schema)) {
        tablet->ingest = (struct tab_ingest){ 0 };
        return;
    }
    uint64_t ingested =
                 tab_ingest_tick(&tablet->ingest, store->memtable_bytes / INGEST_BYTES_A_ROW),
             rows = 0, entries = 0, new_entries = tablet->applied_seq - tablet->ingest_seq;
    if (!tablet->ingest.seconds_left)
        tablet->ingest_seq = tablet->applied_seq;
    if (ingested == 0 || store->space.full)
        return;
    struct tab_shape shape = tab_tablet_shape(tablet);
    if (shape.depth < 2 || shape.upper_bytes < shape.bytes / UPPER_PARTS)
        return;
    for (size_t i = 0; i < tablet->view->file_count; i++) {
        if (tab_is_history(tablet->view->files[i]->meta))
            continue;
        rows += tablet->view->files[i]->meta->rows;
        entries += tablet->view->files[i]->meta->entries;
    }
    if (ingested < rows / INGEST_PARTS || new_entries < entries / INGEST_PARTS)
        return;
    tablet->want_major = true;
    tablet->want_flush |= !tab_memtable_empty(tablet->view->memtables[0]);
    tablet->major_from = ch_in(store->env, LAST_FLUSH_MAX);
    ch_count(ch_counter(store->env, "strata_tablet_bulk_loads_total", "",
                        "Bulk loads of a tablet that ended with a request for a major compaction"),
             1);
}

bool tab__may_compact(const struct tab_tablet *tablet)
{
    return tablet->state == TAB_SERVING && !tablet->compacting && !tablet->splitting &&
           !((tablet->want_flush || tablet->flushing) &&
             ch_now(tablet->store->env) < tablet->major_from);
}

/* Flushed ranges come first in the list, and each of them touches a file. */
bool tab__has_many_ranges(const struct tab_tablet *tablet)
{
    const struct tab_ranges *ranges = tablet->view->ranges;
    return ranges->count > TAB_RANGES_FEW &&
           ranges->list[TAB_RANGES_FEW].seq <= tablet->flushed_seq;
}

static struct tab_pick pick_for_ranges(const struct tab_view *view, size_t *picked)
{
    size_t count = 0;
    for (size_t i = 0; i < view->file_count; i++) {
        bool touched = false;
        for (size_t r = 0; r < view->ranges->count && !touched; r++)
            touched = tab_range_may_hide(&view->ranges->list[r], view->files[i]->meta);
        if (touched)
            picked[count++] = i;
    }
    return (struct tab_pick){ count, count == view->file_count };
}

static void mark_closed(const struct tab_tablet *tablet, struct tab_pick_file *files)
{
    struct tab_tidy tidy;
    bool closed[TAB_FILES_MAX];
    tab__tidy_describe(tablet, &tidy);
    tab_tidy_find_closed(&tidy, closed);
    for (size_t i = 0; i < tidy.count; i++)
        files[i].closed = closed[i];
}

static struct tab_pick pick_all(const struct tab_view *view, size_t *picked)
{
    for (size_t i = 0; i < view->file_count; i++)
        picked[i] = i;
    return (struct tab_pick){ view->file_count, true };
}

/* What to merge now; count 0: nothing. */
static struct tab_pick pick(const struct tab_tablet *tablet, size_t *picked)
{
    struct tab_pick_file files[TAB_FILES_MAX];
    if (!tab__may_compact(tablet))
        return (struct tab_pick){ 0 };
    /* Too many files come first, because the merge for the ranges may fail again and again. */
    if (tab__has_many_ranges(tablet) && !tablet->want_major && !is_urgent(tablet))
        return pick_for_ranges(tablet->view, picked);
    enum tab_pick_mode mode = tab__is_ingesting(tablet) ? TAB_PICK_LAZY : TAB_PICK_USUAL;
    size_t count = pick_files(tablet, files);
    struct tab_pick chosen =
        tab_compaction_pick(files, count, tablet->want_major ? TAB_PICK_MAJOR : mode, picked);
    if (tablet->want_major && (tablet->with_history || !chosen.count))
        return pick_all(tablet->view, picked);
    if (chosen.count && !tablet->want_major) { /* most tablets are spared this work */
        mark_closed(tablet, files);
        chosen = tab_compaction_pick(files, count, mode, picked);
    }
    /* On disks that are nearly full, only what drops deleted cells is worth the room. */
    if (tablet->store->space.full && !chosen.major && !is_urgent(tablet))
        chosen.count = 0;
    return chosen;
}

size_t tab_tablet_merge_need(const struct tab_tablet *tablet)
{
    size_t picked[TAB_FILES_MAX];
    bool due = (tablet->tidying.wanted && tab__may_compact(tablet)) || pick(tablet, picked).count;
    return due ? MAX(tab_tablet_shape(tablet).depth, 1U) : 0;
}

/* ---- one attempt ---- */

struct attempt {
    struct tab_tablet *tablet;
    struct base_arena *arena;
    Strata__Tablet__V1__Rewrite *job;
    bool remote, over;
    struct tab_rewrite_pace pace;
    uint64_t served;
    ch_time next_step; /* it was told to go on at this time */
    Strata__Tablet__V1__Rewritten *done;
    struct base_status status;
};

/* While requests come, all compactions of a server that are not urgent share one budget. Those that
 * yield have a budget of their own, so that they hold up no other. */
static CH_WAITS struct base_status step(void *self, uint64_t written)
{
    struct attempt *attempt = self;
    struct tab_store *store = attempt->tablet->store;
    struct tab_compactions *all = &store->compactions;
    tab_space_look(&store->space);
    if (tab_space_ends_merge(&store->space, written))
        return base_status_because(
            base_status_make(BASE_RESOURCE_EXHAUSTED, "%s", store->space.full),
            BASE_REASON_NO_SPACE);
    attempt->next_step = ch_now(store->env);
    double owed = attempt->served != store->served ? TAB_REWRITE_STEP_BYTES : 0;
    struct tab_pace pace;
    attempt->served = store->served;
    /* It takes at most a second of the budget at a time, because the rate may change. */
    while (owed > 0 && !ch_cancelled() && (pace = tab_pace_of(attempt->tablet)).rate > 0) {
        ch_time *budget_from = &all->budget_from[pace.yields];
        attempt->next_step = MAX(ch_now(store->env), *budget_from);
        *budget_from = attempt->next_step + (ch_time)(MIN(owed / pace.rate, 1) * CH_S);
        owed -= pace.rate;
        if (pace.yields)
            ch_sim_probe(store->env, "tablet merge yielded");
        while (ch_now(store->env) < attempt->next_step && !is_urgent(attempt->tablet) &&
               ch_cond_wait(&attempt->tablet->changed, attempt->next_step) == CH_OK)
            continue;
    }
    attempt->pace.urgent = is_urgent(attempt->tablet);
    return ch_outcome_status(ch_cancelled() ? CH_CANCELLED : CH_OK, "compaction");
}

static CH_WAITS struct base_status follow(struct attempt *attempt, struct ch_client_stream *stream)
{
    const Strata__Tablet__V1__Rewrite go_on = STRATA__TABLET__V1__REWRITE__INIT;
    Strata__Tablet__V1__CompactReply *reply;
    BASE_TRY(ch_stream_send(stream, attempt->job));
    for (;;) {
        BASE_TRY(ch_stream_recv(stream, attempt->arena, (void **)&reply));
        if (!reply)
            break;
        attempt->done = reply->done;
        if (attempt->done)
            continue;
        BASE_TRY(step(attempt, reply->written));
        BASE_TRY(ch_stream_send(stream, &go_on));
    }
    return attempt->done ? BASE_STATUS_OK
                         : base_status_make(BASE_UNAVAILABLE, "the compactor sent no result");
}

static CH_WAITS struct base_status rewrite_remotely(struct attempt *attempt)
{
    struct tab_store *store = attempt->tablet->store;
    struct tab_compactions *all = &store->compactions;
    struct ch_client_stream *stream;
    if (!all->compactors) /* so a server with little data watches no name */
        all->compactors =
            ch_client_new(store->env, all->target, &(struct ch_client_options){ all->resolver });
    BASE_TRY(ch_client_open(all->compactors, strata__tablet__v1__compactor__service.methods, NULL,
                            &stream));
    struct base_status status = follow(attempt, stream);
    ch_stream_free(stream);
    return status;
}

static void attempt_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct attempt *attempt = arg;
    attempt->status = attempt->remote
                          ? rewrite_remotely(attempt)
                          : tab_rewrite(&attempt->tablet->store->shelf, attempt->job, NULL, 0,
                                        &attempt->pace, attempt->arena, &attempt->done);
    attempt->over = true;
    ch_cond_broadcast(&attempt->tablet->changed);
}

static bool is_in_the_way(const struct tab_tablet *tablet)
{
    return tablet->state == TAB_GONE || (tablet->splitting && !is_urgent(tablet));
}

/* OK without attempt->done: it was in the way. */
static CH_WAITS struct base_status attempt_run(struct attempt *attempt)
{
    struct tab_tablet *tablet = attempt->tablet;
    struct ch_env *env = tablet->store->env;
    struct ch_gate gate;
    char path[256];
    tab__file_path(tablet->store, path, sizeof(path));
    attempt->job->path = ch_data_str(base_arena_strdup(attempt->arena, path));
    attempt->pace = (struct tab_rewrite_pace){ step, attempt, is_urgent(tablet) };
    attempt->next_step = ch_now(env);
    attempt->over = false;
    ch_gate_init(&gate, env, "compaction");
    BASE_TRY(ch_gate_spawn_inherit(&gate, "compaction", attempt_fiber, attempt));
    while (!attempt->over && !is_in_the_way(tablet)) {
        ch_time until = attempt->remote ? attempt->next_step + SILENCE_MAX : CH_NEVER;
        if (until <= ch_now(env) || ch_cond_wait(&tablet->changed, until) == CH_CANCELLED)
            break;
    }
    bool dropped = is_in_the_way(tablet);
    ch_gate_stop(&gate);
    if (!base_failed(attempt->status))
        return BASE_STATUS_OK;
    attempt->done = NULL;
    tab_rewrite_undo(&tablet->store->shelf, attempt->job);
    if (!dropped)
        return attempt->status;
    base_status_free(&attempt->status);
    return BASE_STATUS_OK;
}

/* ---- a compaction ---- */

static CH_WAITS struct base_status rewrite(struct attempt *attempt, uint64_t bytes)
{
    struct tab_store *store = attempt->tablet->store;
    struct tab_compactions *all = &store->compactions;
    attempt->remote =
        attempt->job->table && bytes >= all->remote_bytes && ch_now(store->env) >= all->remote_from;
    struct base_status status = attempt_run(attempt);
    if (!base_failed(status) || !attempt->remote || status.code == BASE_RESOURCE_EXHAUSTED ||
        ch_cancelled())
        return status;
    ch_warn(store->env, "no compactor did the work, so this server does: %s",
            base_status_text(&status));
    base_status_free(&status);
    all->remote_from = ch_in(store->env, COMPACTORS_REST);
    attempt->remote = false;
    return attempt_run(attempt);
}

/* Finds out whether deletions reach from the job's files into the others, or the other way. */
static void note_other_files(const struct tab_view *view, Strata__Tablet__V1__Rewrite *job)
{
    job->major = true;
    for (size_t i = 0; i < view->file_count; i++) {
        const Strata__Tablet__V1__SstableMeta *other = view->files[i]->meta;
        bool taken = tab_job_has_file(job, other);
        for (size_t f = 0; f < job->n_files && !taken; f++) {
            job->gaps |= tab_file_may_hide(other, job->files[f]);
            job->major &= !tab_file_may_hide(job->files[f], other);
        }
    }
}

static CH_WAITS struct base_status merge_files(struct tab_tablet *tablet,
                                               struct tab_sstable **files, struct tab_pick chosen,
                                               struct base_arena *arena)
{
    struct tab_store *store = tablet->store;
    struct attempt attempt = { tablet, arena, tab__rewrite_job(tablet, arena) };
    uint64_t bytes = 0, rule_changes = tablet->rule_changes;
    attempt.job->files = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__SstableMeta *, chosen.count);
    for (size_t i = 0; i < chosen.count; i++) {
        attempt.job->files[attempt.job->n_files++] = files[i]->meta;
        bytes += tab__own_bytes(tablet, files[i]);
    }
    note_other_files(tablet->view, attempt.job);
    tab_collect_limit(tablet, 0, attempt.job, arena);
    tab_job_add_versions(tablet, attempt.job, arena);
    BASE_TRY(rewrite(&attempt, bytes));
    if (!attempt.done)
        return BASE_STATUS_OK;
    if (tablet->rule_changes != rule_changes) { /* What it has dropped may have reappeared. */
        tab_rewrite_undo(&store->shelf, attempt.job);
        return BASE_STATUS_OK;
    }
    struct tab_file_change change = { attempt.job, attempt.done, files, chosen.count };
    BASE_TRY(tab__commit_files(tablet, &change, ch_in(store->env, COMMIT_PATIENCE)));
    ch_count(store->compactions.done[attempt.remote], 1);
    ch_count(store->bytes_compacted, bytes);
    store->collected_rows += attempt.done->collected_rows;
    for (size_t i = 0; i < attempt.done->n_files; i++)
        if (tab_is_history(attempt.done->files[i]))
            ch_sim_probe(store->env, "tablet history file written");
    if (attempt.done->collected_rows)
        ch_sim_probe(store->env, "tablet versions dropped in a merge");
    return BASE_STATUS_OK;
}

struct base_status tab_tablet_compact(struct tab_tablet *tablet)
{
    size_t picked[TAB_FILES_MAX];
    /* A failed flush does not stop the merge, which may be what makes room for it. */
    if (tab_collect_wants_flush(tablet))
        base_status_drop(tab_tablet_flush(tablet, true, ch_in(tablet->store->env, FLUSH_TIMEOUT)));
    /* Too many files or ranges make writers wait. But full disks may have no room for that
     * merge. */
    bool crowded =
        (is_urgent(tablet) || tab__has_many_ranges(tablet)) && !tablet->store->space.full;
    if (tablet->tidying.wanted && !tablet->want_major && !crowded)
        return tab__tidy(tablet);
    tablet->tidying.wanted = false;
    struct tab_pick chosen = pick(tablet, picked);
    return chosen.count ? tab__compact_files(tablet, chosen, picked) : BASE_STATUS_OK;
}

/* Only a merge of all files can tell whether a version from a history file is dead. And only with
 * those files can a major compaction drop its deletions (H5). */
static bool needs_all_files(const struct tab_view *view, struct tab_pick chosen,
                            const size_t *picked)
{
    size_t history = 0;
    for (size_t i = 0; i < chosen.count; i++) {
        const Strata__Tablet__V1__SstableMeta *file = view->files[picked[i]]->meta;
        history += tab_is_history(file);
        for (size_t o = 0; chosen.major && o < view->file_count; o++)
            if (tab_is_history(view->files[o]->meta) &&
                tab_file_may_hide(file, view->files[o]->meta))
                return true;
    }
    return history > 0 && history < chosen.count;
}

struct base_status tab__compact_files(struct tab_tablet *tablet, struct tab_pick chosen,
                                      const size_t *picked)
{
    struct tab_sstable *files[TAB_FILES_MAX];
    struct base_arena arena = { 0 };
    size_t all[TAB_FILES_MAX];
    if (!chosen.expired && needs_all_files(tablet->view, chosen, picked)) {
        chosen = pick_all(tablet->view, all);
        picked = all;
        ch_sim_probe(tablet->store->env, "tablet history merged with current files");
    }
    for (size_t i = 0; i < chosen.count; i++)
        files[i] = tab_sstable_ref(tablet->view->files[picked[i]]);
    tablet->compacting = true;
    if (chosen.major)
        tablet->want_major = tablet->with_history = false;
    struct base_status status = chosen.expired ? tab__drop_files(tablet, files, chosen.count)
                                               : merge_files(tablet, files, chosen, &arena);
    for (size_t i = 0; i < chosen.count; i++)
        tab_sstable_unref(files[i]);
    base_arena_free(&arena);
    tablet->compacting = false;
    tablet->major_awaited &= tablet->want_major;
    ch_cond_broadcast(&tablet->changed);
    return base_status_wrap(status, "compact tablet %llx", (unsigned long long)tablet->id);
}
