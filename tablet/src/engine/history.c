/* history.c: see history.h. */
#include "history.h"

#include <sys/param.h>

enum {
    BUSY_PARTS = 3,
    QUIET_PARTS = 10,
    SLOW_BYTES_A_S = 3 << 10, /* that a tablet spends on the last few dead versions */
    UNNAMED_S = 3600,
    REWRITE_PARTS = 8, /* see waits_for_others */
    RUN = 4,
    SPAN_PARTS = 4 /* a merged file should cover at most such a part of its group's time */
};

typedef Strata__Tablet__V1__SstableMeta file_meta;

static const struct tab_tidy_plan NOTHING;

/* A merge that is being considered. */
struct trial {
    struct tab_merging merging;
    const tab_prefix_marks *inputs[TAB_FILES_MAX], *others[2 * TAB_FILES_MAX];
};

static void trial_init(struct trial *trial, const struct tab_history *history,
                       const struct tab_tidy_plan *plan)
{
    struct tab_merging *merging = &trial->merging;
    *merging = (struct tab_merging){ { trial->inputs }, { trial->others }, history->horizons };
    for (size_t i = 0; i < history->tidy->count; i++) {
        struct tab_sources *side = plan->taken[i] ? &merging->inputs : &merging->others;
        side->all[side->count++] = tab_file_marks(history->tidy->files[i].meta);
    }
    for (size_t i = 0; i < history->memtables.count; i++)
        trial->others[merging->others.count++] = history->memtables.all[i];
    tab_merging_init(merging);
}

static void take(struct tab_tidy_plan *plan, size_t at)
{
    plan->count += !plan->taken[at];
    plan->taken[at] = true;
}

static struct tab_tidy_plan all_of(const struct tab_tidy *tidy, bool history)
{
    struct tab_tidy_plan plan = { 0 };
    for (size_t i = 0; i < tidy->count; i++)
        if (tab_is_history(tidy->files[i].meta) == history)
            take(&plan, i);
    return plan;
}

static int64_t age_s(const struct tab_tidy *tidy, size_t at)
{
    return (tidy->now_us - tidy->files[at].meta->written_us) / 1000000;
}

static int64_t oldest_s(const struct tab_tidy *tidy, const struct tab_tidy_plan *plan)
{
    int64_t most = 0;
    for (size_t i = 0; i < tidy->count; i++)
        if (plan->taken[i])
            most = MAX(most, age_s(tidy, i));
    return most;
}

/* The share that died before a time, if versions died at a steady rate. */
static double died_before(const tab_prefix_mark *mark, int64_t time_us)
{
    if (time_us <= mark->first_death_us)
        return 0;
    return MIN(1, (double)(time_us - mark->first_death_us) /
                      ((double)(mark->last_death_us - mark->first_death_us) + 1));
}

/* `row_bytes`: what a tombstone is taken to hide in another file. */
static double stored_bytes(const struct tab_tidy_file *file, const tab_prefix_mark *mark,
                           double row_bytes)
{
    double own = (double)file->own_bytes;
    return own * (double)mark->dead_bytes / ((double)file->meta->marks->bytes + 1) +
           own / ((double)file->meta->length + 1) * (double)mark->lone_tombstones * row_bytes;
}

/* ---- expired history ---- */

/* How many of a history file's marks the merge would drop. */
static size_t expired_marks(const struct trial *trial, const tab_prefix_marks *marks)
{
    size_t count = 0;
    for (size_t i = 0; i < marks->n_named; i++) {
        const tab_prefix_mark *mark = marks->named[i];
        struct base_bytes prefix = ch_bytes_of(mark->prefix);
        const Strata__Tablet__V1__Horizon *told = tab_horizon_find(trial->merging.horizons, prefix);
        count += told && mark->last_death_us < told->horizon_us && /* the cheap test first */
                 mark->last_death_us < tab_merging_limits(&trial->merging, prefix).drop_us;
    }
    return count;
}

/* Leaves those of the plan's history files of which their merge would drop all marks, or some. A
 * file that is left out may hold back others (H2). */
static struct tab_tidy_plan only_expired(const struct tab_history *history,
                                         struct tab_tidy_plan plan, bool all)
{
    struct trial trial;
    for (size_t last = 0; plan.count && last != plan.count;) {
        last = plan.count;
        plan.freed = 0;
        trial_init(&trial, history, &plan);
        for (size_t i = 0; i < history->tidy->count; i++) {
            const struct tab_tidy_file *file = &history->tidy->files[i];
            if (!plan.taken[i])
                continue;
            size_t needed = all ? file->meta->marks->n_named : 1;
            plan.taken[i] = expired_marks(&trial, file->meta->marks) >= needed;
            plan.count -= !plan.taken[i];
            plan.freed += (double)file->own_bytes;
        }
    }
    plan.expired = all;
    return plan;
}

/* The horizons of a file's prefixes pass its marks at slightly different times. So it waits until a
 * mark has been expired for a part of its retention. */
static bool waits_for_others(const struct tab_history *history, size_t at)
{
    const tab_prefix_marks *marks = history->tidy->files[at].meta->marks;
    if (age_s(history->tidy, at) < TAB_SETTLED_S)
        return true;
    for (size_t i = 0; i < marks->n_named; i++) {
        const Strata__Tablet__V1__Horizon *told =
            tab_horizon_find(history->horizons, ch_bytes_of(marks->named[i]->prefix));
        if (told && told->horizon_us - marks->named[i]->last_death_us >
                        (told->floor_us - told->horizon_us) / REWRITE_PARTS)
            return false;
    }
    return !history->tidy->pressed;
}

/* A file is rewritten alone if that is possible, to keep its window of time. */
static struct tab_tidy_plan plan_partly_expired(const struct tab_history *history)
{
    struct tab_tidy_plan all = only_expired(history, all_of(history->tidy, true), false);
    bool waits = false;
    for (size_t i = 0; i < history->tidy->count; i++) {
        struct tab_tidy_plan one = { 0 };
        if (!all.taken[i])
            continue;
        take(&one, i);
        one = only_expired(history, one, false);
        if (one.count && !waits_for_others(history, i))
            return one;
        waits |= one.count > 0;
    }
    return waits || oldest_s(history->tidy, &all) < TAB_SETTLED_S ? NOTHING : all;
}

/* ---- late writes ---- */

static bool has_late(const struct tab_history *history, struct tab_sources sources)
{
    for (size_t i = 0; i < history->tidy->count; i++) {
        const tab_prefix_marks *marks = tab_file_marks(history->tidy->files[i].meta);
        for (size_t m = 0; marks->history && m < marks->n_named; m++)
            if (tab_is_late(sources, (struct tab_sources){ &marks, 1 },
                            ch_bytes_of(marks->named[m]->prefix)))
                return true;
    }
    return false;
}

bool tab_history_has_late_memtable(const struct tab_history *history)
{
    return has_late(history, history->memtables);
}

static struct tab_tidy_plan plan_late(const struct tab_history *history)
{
    struct tab_tidy_plan plan = all_of(history->tidy, true);
    struct trial trial;
    trial_init(&trial, history, &plan);
    if (oldest_s(history->tidy, &plan) < TAB_SETTLED_S ||
        !has_late(history, trial.merging.others) || tab_history_has_late_memtable(history))
        return NOTHING;
    for (size_t i = 0; i < history->tidy->count; i++)
        take(&plan, i);
    return plan;
}

/* ---- current files ---- */

/* On full disks only what is dropped is worth the room for a merge. */
static double dead_bytes(const struct tab_tidy *tidy, const struct trial *trial, size_t at,
                         double row_bytes)
{
    const struct tab_tidy_file *file = &tidy->files[at];
    const tab_prefix_marks *marks = file->meta->marks;
    double bytes = 0;
    if (!marks)
        return (double)file->own_bytes;
    if (marks->unnamed && age_s(tidy, at) >= UNNAMED_S)
        bytes = stored_bytes(file, marks->unnamed, row_bytes);
    for (size_t i = 0; i < marks->n_named; i++) {
        const tab_prefix_mark *mark = marks->named[i];
        if (!mark->dead_bytes)
            continue;
        struct tab_limits limits = tab_merging_limits(&trial->merging, ch_bytes_of(mark->prefix));
        bytes += died_before(mark, MAX(limits.drop_us, tidy->pressed ? 0 : limits.move_us)) *
                 stored_bytes(file, mark, row_bytes);
    }
    return bytes;
}

static struct tab_tidy_plan plan_current(const struct tab_history *history)
{
    const struct tab_tidy *tidy = history->tidy;
    struct tab_tidy_plan plan = all_of(tidy, false);
    struct trial trial;
    double own = 0, length = 0, entries = 1, recent = 0;
    trial_init(&trial, history, &plan);
    for (size_t i = 0; i < tidy->count; i++) {
        if (!plan.taken[i])
            continue;
        own += (double)tidy->files[i].own_bytes;
        length += (double)tidy->files[i].meta->length;
        entries += (double)tidy->files[i].meta->entries;
        recent += age_s(tidy, i) < TAB_HISTORY_QUIET_S ? (double)tidy->files[i].own_bytes : 0;
    }
    for (size_t i = 0; i < tidy->count; i++)
        if (plan.taken[i])
            plan.freed += dead_bytes(tidy, &trial, i, length / entries);
    if (!tidy->pressed && (double)tidy->hidden_bytes * QUIET_PARTS >= own)
        plan.freed = MAX(plan.freed, (double)tidy->hidden_bytes);
    double due_s = MAX(TAB_SETTLED_S, tidy->pressed ? 0 : MIN(own / SLOW_BYTES_A_S, TAB_DELETED_S));
    if (plan.freed * (100 * recent < own ? QUIET_PARTS : BUSY_PARTS) >= own)
        due_s = TAB_TIDY_S;
    return plan.freed > 0 && (double)oldest_s(tidy, &plan) >= due_s ? plan : NOTHING;
}

/* ---- windows of time ---- */

struct window {
    size_t file;
    int64_t first_us, last_us;
};

/* The group's files, by their last death. */
static size_t windows_of(const struct tab_tidy *tidy, uint32_t group, struct window *windows)
{
    size_t count = 0;
    for (size_t i = 0; i < tidy->count; i++) {
        const file_meta *file = tidy->files[i].meta;
        tab_prefix_mark all = { 0 };
        if (file->group != group || !tab_is_history(file))
            continue;
        for (size_t m = 0; m < file->marks->n_named; m++)
            tab_mark_join(&all, file->marks->named[m]);
        size_t at = count++;
        for (; at > 0 && windows[at - 1].last_us > all.last_death_us; at--)
            windows[at] = windows[at - 1];
        windows[at] = (struct window){ i, all.first_death_us, all.last_death_us };
    }
    return count;
}

/* The share of the run's largest file, because files of like size are rewritten least often. A run
 * that covers too much time costs more than any other, since it would put off its expiry. */
static double run_cost(const struct tab_tidy *tidy, const struct window *run, double all_us)
{
    double span = (double)(run[RUN - 1].last_us - run[0].first_us) / all_us;
    uint64_t largest = 0, sum = 1;
    for (size_t i = 0; i < RUN; i++) {
        largest = MAX(largest, tidy->files[run[i].file].own_bytes);
        sum += tidy->files[run[i].file].own_bytes;
    }
    return span * SPAN_PARTS > 1 ? 1 + span : (double)largest / (double)sum;
}

static struct tab_tidy_plan plan_windows(const struct tab_tidy *tidy, uint32_t group)
{
    struct window windows[TAB_FILES_MAX];
    struct tab_tidy_plan plan = { 0 };
    size_t count = windows_of(tidy, group, windows), best = 0;
    if (count <= TAB_HISTORY_WINDOWS || tidy->pressed)
        return plan;
    double all_us = (double)(windows[count - 1].last_us - windows[0].first_us) + 1;
    for (size_t i = 1; i + RUN <= count; i++)
        if (run_cost(tidy, &windows[i], all_us) < run_cost(tidy, &windows[best], all_us))
            best = i;
    for (size_t i = 0; i < RUN; i++)
        take(&plan, windows[best + i].file);
    return plan;
}

struct tab_tidy_plan tab_history_plan(const struct tab_history *history)
{
    struct tab_tidy_plan plan = only_expired(history, all_of(history->tidy, true), true);
    if (!plan.count)
        plan = plan_current(history);
    if (!plan.count)
        plan = plan_late(history);
    if (!plan.count)
        plan = plan_partly_expired(history);
    if (!plan.count)
        plan = plan_windows(history->tidy, TAB_HISTORY);
    return plan.count ? plan : plan_windows(history->tidy, TAB_LASTING_HISTORY);
}

uint64_t tab_history_overdue(const struct tab_tidy *tidy, struct base_bytes prefix,
                             int64_t before_us)
{
    double bytes = 0, all = 0;
    for (const struct tab_tidy_file *file = tidy->files; file < tidy->files + tidy->count; file++) {
        const tab_prefix_mark *mark = tab_mark_find(tab_file_marks(file->meta), prefix);
        all += (double)file->own_bytes;
        if (mark->prefix.len && (!tab_is_history(file->meta) || mark->last_death_us < before_us))
            bytes += died_before(mark, before_us) * stored_bytes(file, mark, 0);
    }
    return bytes * BUSY_PARTS >= all ? (uint64_t)bytes : 0;
}
