/* tablet_tidy.c: applies engine/tidy.h to a tablet: see tablet.h.
 *
 * No record shows how much a deleted range or row hides, or a newer version in a versioned table. A
 * *survey* measures that in the files' indexes. It may wait, so a merger does it, and the result is
 * kept until the view changes. */
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/sim.h"
#include "collect.h"
#include "horizons.h"
#include "server/api/billing.h"
#include "tablet.h"

enum {
    INGEST_MEMTABLES = 8,   /* so many bytes beside the base count as new rows, not as overwrites */
    SURVEY_ROWS_MAX = 4096, /* deletions in a file; for more the average row is a fair estimate */
    COMMIT_TIMEOUT_S = 60
};

void tab__tidy_describe(const struct tab_tablet *tablet, struct tab_tidy *tidy)
{
    const struct tab_view *view = tablet->view;
    const struct tab_survey *survey = &tablet->tidying.survey;
    bool surveyed = survey->generation == view->generation;
    tidy->schema = tablet->schema;
    tidy->now_us = ch_expiry_us(tablet->store->env);
    tidy->rules_us = tab_collect_time_us(tablet, 0, tidy->now_us);
    tidy->pressed = tablet->store->space.full || tab_is_over_quota(tablet);
    tidy->new_bytes =
        tab__is_ingesting(tablet) ? INGEST_MEMTABLES * tablet->store->memtable_bytes : 0;
    tidy->hidden_bytes = surveyed ? survey->hidden_bytes : 0;
    tidy->count = view->file_count;
    for (size_t i = 0; i < view->file_count; i++) {
        const struct tab_sstable *file = view->files[i];
        uint64_t percent = surveyed ? survey->dropped_percent[i] : 0;
        tidy->files[i] = (struct tab_tidy_file){ file->meta, tab__own_bytes(tablet, file),
                                                 howmany(file->meta->length * percent, 100),
                                                 view->sublevels.of_file[i] };
    }
}

static struct tab_tidy_plan plan_of(const struct tab_tablet *tablet)
{
    struct tab_tidy tidy;
    tab__tidy_describe(tablet, &tidy);
    struct tab_tidy_plan plan = tab_tablet_history_plan(tablet, &tidy);
    return plan.count ? plan : tab_tidy_plan(&tidy);
}

/* ---- the survey ---- */

static bool is_settled(const struct tab_tablet *tablet)
{
    int64_t before_us = ch_expiry_us(tablet->store->env) - TAB_SETTLED_S * 1000000LL;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        if (tablet->view->files[i]->meta->written_us > before_us)
            return false;
    return true;
}

static bool may_supersede(const Strata__Tablet__V1__SstableMeta *file,
                          const Strata__Tablet__V1__SstableMeta *other)
{
    return file->marks && !tab_is_history(file) && !tab_is_history(other) &&
           other->seq_max < file->seq_max && tab_files_overlap(file, other);
}

/* A file with many rows is worth reading only if it could supersede a good part of the others. */
static bool has_versions_to_measure(const struct tab_view *view, const struct tab_sstable *file)
{
    uint64_t rows = 0, older = 0;
    for (size_t i = 0; file->meta->marks && i < view->file_count; i++) {
        if (may_supersede(file->meta, view->files[i]->meta)) {
            rows += view->files[i]->meta->rows;
            older += view->files[i]->meta->length;
        }
    }
    return older > 8 * file->meta->length &&
           (file->meta->rows <= SURVEY_ROWS_MAX || 8 * file->meta->rows >= rows);
}

/* The whole file is read to find its deleted rows, so it must be small beside what they may
 * hide. */
static bool has_rows_to_measure(const struct tab_view *view, const struct tab_sstable *file)
{
    uint64_t rows = tab_file_row_deletions(file->meta), older = 0;
    for (size_t i = 0; rows && rows <= SURVEY_ROWS_MAX && i < view->file_count; i++)
        if (tab_file_may_hide(file->meta, view->files[i]->meta))
            older += view->files[i]->meta->length;
    return older > 2 * file->meta->length || has_versions_to_measure(view, file);
}

static bool needs_survey(const struct tab_tablet *tablet)
{
    const struct tab_view *view = tablet->view;
    const struct tab_survey *last = &tablet->tidying.survey;
    bool current = last->generation == view->generation;
    if (!(current && last->settled) && is_settled(tablet))
        for (size_t i = 0; i < view->file_count; i++)
            if (has_rows_to_measure(view, view->files[i]))
                return true;
    return !current && view->ranges->count > 0 && view->file_count > 0;
}

/* An index counts whole blocks. So a file that a range touches is taken to lose one more. */
static CH_WAITS struct base_status measure_ranges(const struct tab_ranges *ranges,
                                                  struct tab_sstable *file, uint8_t *percent)
{
    uint64_t sum = TAB_SSTABLE_BLOCK, bytes;
    for (size_t i = 0; i < ranges->count; i++) {
        const struct tab_range_delete *range = &ranges->list[i];
        if (!tab_range_may_hide(range, file->meta))
            continue;
        BASE_TRY(tab_sstable_measure(file, range->start, range->end, &bytes, NULL));
        sum += bytes;
        *percent = (uint8_t)MIN(100, howmany(100 * sum, file->meta->length));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status measure_row(const struct tab_view *view,
                                               const struct tab_key *newer, uint64_t *sum)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_buf scratch = { 0 }, after = { 0 };
    struct base_bytes row = tab_key_plain(newer->row, true, &scratch);
    base_buf_set(&after, row);
    base_buf_put_u8(&after, 0);
    for (size_t i = 0; i < view->file_count && !base_failed(status); i++) {
        struct tab_sstable *file = view->files[i];
        uint64_t bytes = 0;
        if (file->meta->group != TAB_CHANGES && file->meta->seq_max < newer->seq &&
            (newer->kind != TAB_CELL || !tab_is_history(file->meta)))
            status = tab_sstable_measure(file, row, base_buf_bytes(&after), &bytes, NULL);
        *sum += bytes;
    }
    base_buf_free(&scratch);
    base_buf_free(&after);
    return status;
}

static CH_WAITS struct base_status measure_rows(const struct tab_view *view,
                                                struct tab_sstable *file, uint64_t *sum)
{
    struct base_status status = BASE_STATUS_OK;
    struct tab_iter *at = tab_sstable_iter(file, false);
    struct base_buf last_row = { 0 };
    struct tab_key key;
    for (tab_iter_seek(at, BASE_BYTES_EMPTY); at->valid && !base_failed(status);
         tab_iter_next(at)) {
        if (tab_key_parse(at->key, &key) && (key.kind == TAB_ROW_DELETE || file->meta->marks) &&
            !base_bytes_eq(key.row, base_buf_bytes(&last_row))) {
            base_buf_set(&last_row, key.row);
            status = measure_row(view, &key, sum);
        }
        ch_yield_background();
    }
    if (!base_failed(status))
        status = base_status_copy(&at->status);
    base_buf_free(&last_row);
    tab_iter_free(at);
    return status;
}

static CH_WAITS struct base_status survey_files(struct tab_tablet *tablet)
{
    struct base_status status = BASE_STATUS_OK;
    struct tab_view *view = tablet->view;
    struct tab_survey survey = { view->generation, is_settled(tablet) };
    view->refs++;
    tablet->tidying.surveying = true;
    for (size_t i = 0; i < view->file_count && !base_failed(status); i++) {
        status = measure_ranges(view->ranges, view->files[i], &survey.dropped_percent[i]);
        if (!base_failed(status) && survey.settled && has_rows_to_measure(view, view->files[i]))
            status = measure_rows(view, view->files[i], &survey.hidden_bytes);
    }
    tablet->tidying.surveying = false;
    tab__view_unref(view);
    if (!base_failed(status))
        tablet->tidying.survey = survey;
    return base_status_wrap(status, "compact tablet %llx", (unsigned long long)tablet->id);
}

/* ---- tidying ---- */

uint64_t tab_tablet_tidy_need(struct tab_tablet *tablet)
{
    struct tab_tidying *last = &tablet->tidying;
    /* The id spreads a server's idle tablets over the seconds. */
    uint64_t period =
        ((uint64_t)ch_expiry_us(tablet->store->env) / 1000000 + tablet->id / 2) / TAB_TIDY_S;
    if (last->period == period && last->generation == tablet->view->generation)
        return last->need;
    struct tab_tidy_plan plan = plan_of(tablet);
    last->period = period;
    last->generation = is_settled(tablet) ? tablet->view->generation : 0;
    last->need = 0;
    if (plan.count || needs_survey(tablet))
        last->need = 1 + (uint64_t)plan.freed + tab_tablet_file_bytes(tablet) / 100;
    return last->need;
}

struct base_status tab__drop_files(struct tab_tablet *tablet, struct tab_sstable **files,
                                   size_t count)
{
    struct ch_env *env = tablet->store->env;
    const Strata__Tablet__V1__Rewritten none = STRATA__TABLET__V1__REWRITTEN__INIT;
    struct tab_file_change change = { NULL, &none, files, count };
    BASE_TRY(tab__commit_files(tablet, &change, ch_in(env, COMMIT_TIMEOUT_S * CH_S)));
    ch_count(ch_counter(env, "strata_tablet_files_expired_total", "",
                        "SSTables deleted without a compaction, because all in them had expired"),
             count);
    for (size_t i = 0; i < count; i++) {
        const tab_prefix_marks *marks = tab_file_marks(files[i]->meta);
        for (size_t m = 0; m < marks->n_named; m++)
            tablet->store->collected_rows += marks->named[m]->dead_rows;
        if (marks->history)
            ch_sim_probe(env, "tablet history file expired");
    }
    return BASE_STATUS_OK;
}

struct base_status tab__tidy(struct tab_tablet *tablet)
{
    struct tab_tidying *tidying = &tablet->tidying;
    size_t picked[TAB_FILES_MAX], count = 0;
    tidying->wanted = false;
    tidying->generation = 0;
    if (needs_survey(tablet) && !plan_of(tablet).expired)
        BASE_TRY(survey_files(tablet));
    struct tab_tidy_plan plan = plan_of(tablet);
    if (!plan.count || !tab__may_compact(tablet))
        return BASE_STATUS_OK;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        if (plan.taken[i])
            picked[count++] = i;
    struct tab_pick chosen = { count, count == tablet->view->file_count, plan.expired };
    return tab__compact_files(tablet, chosen, picked);
}
