/* tidy.c: see tidy.h. */
#include "tidy.h"

#include <sys/param.h>

#include "marks.h"
#include "rewrite.h"
#include "sstable/contents.h"

/* A group has about so many closed files at most, which leaves half of TAB_PICK_FILES_MAX. */
enum { WINDOWS = 6 };

typedef Strata__Tablet__V1__SstableMeta file_meta;

static const struct tab_tidy_plan NOTHING;

static int64_t seconds_since(const struct tab_tidy *tidy, int64_t time_us)
{
    return (tidy->now_us - time_us) / 1000000;
}

static bool is_enough(double part, double whole)
{
    return 100 * part >= TAB_GARBAGE_PERCENT * whole;
}

static void take(struct tab_tidy_plan *plan, size_t at, double freed)
{
    plan->taken[at] = true;
    plan->count++;
    plan->freed += freed;
}

/* Whether one of the tablet's files has this relation to `file`. */
static bool any_file(const struct tab_tidy *tidy,
                     bool (*relation)(const file_meta *, const file_meta *), const file_meta *file)
{
    for (size_t i = 0; i < tidy->count; i++)
        if (relation(tidy->files[i].meta, file))
            return true;
    return false;
}

static bool overlaps_in_group(const file_meta *a, const file_meta *b)
{
    return a->group == b->group && tab_files_overlap(a, b);
}

/* Whether a file that the plan leaves out pins this one. */
static bool is_pinned(const struct tab_tidy *tidy, const struct tab_tidy_plan *plan, size_t at)
{
    for (size_t i = 0; i < tidy->count; i++)
        if (!plan->taken[i] &&
            tab_file_pins(tidy->files[i].meta, tidy->files[at].meta, tidy->schema))
            return true;
    return false;
}

/* ---- files that expire whole ---- */

static bool share_rows(const file_meta *a, const file_meta *b)
{
    return overlaps_in_group(a, b) &&
           tab_row_sketches_meet(ch_bytes_of(a->row_sketch), ch_bytes_of(b->row_sketch));
}

/* Whether its cells expire within the last of so many parts of its life. */
static bool expires_within(const file_meta *file, struct tab_expiry expiry, int64_t parts)
{
    return expiry.all_us != INT64_MAX &&
           expiry.all_us - expiry.from_us <= (expiry.all_us - file->written_us) / parts;
}

void tab_tidy_find_closed(const struct tab_tidy *tidy, bool *closed)
{
    struct tab_expiry expiries[TAB_FILES_MAX];
    for (size_t i = 0; i < tidy->count; i++)
        expiries[i] = tab_file_expiry(tidy->files[i].meta, tidy->schema, tidy->now_us);
    for (size_t i = 0; i < tidy->count; i++) {
        const file_meta *file = tidy->files[i].meta;
        struct tab_expiry own = expiries[i];
        closed[i] = expires_within(file, own, 2) && !expires_within(file, own, WINDOWS) &&
                    !(own.counts_versions && any_file(tidy, share_rows, file));
        for (size_t o = 0; o < tidy->count && closed[i]; o++)
            closed[i] = o == i || tidy->files[o].meta->group != file->group ||
                        expiries[o].all_us <= own.from_us || expiries[o].all_us > own.all_us;
        closed[i] |= tab_is_history(file);
    }
}

static struct tab_tidy_plan plan_expired(const struct tab_tidy *tidy)
{
    struct tab_tidy_plan plan = { .expired = true };
    for (size_t i = 0; i < tidy->count; i++) {
        const file_meta *file = tidy->files[i].meta;
        if (seconds_since(tidy, file->written_us) >= TAB_TIDY_S &&
            tab_file_expiry(file, tidy->schema, tidy->now_us).all_us < tidy->rules_us)
            take(&plan, i, (double)file->length);
    }
    for (size_t before = 0; plan.count != before;) { /* A file that stays may pin further ones. */
        before = plan.count;
        for (size_t i = 0; i < tidy->count; i++) {
            if (!plan.taken[i] || !is_pinned(tidy, &plan, i))
                continue;
            plan.taken[i] = false;
            plan.count--;
            plan.freed -= (double)tidy->files[i].meta->length;
        }
    }
    return plan;
}

/* ---- garbage that only a merge frees ---- */

/* The share of `file` that another file's deletions hide. A deletion hits one of a group's files,
 * with a chance in proportion to their sizes. */
static double hidden_by(const struct tab_tidy *tidy, const file_meta *deleting,
                        const struct tab_tidy_file *file)
{
    uint64_t all = 1;
    for (size_t i = 0; i < tidy->count; i++)
        if (tidy->files[i].meta->group == file->meta->group &&
            tab_file_may_hide(deleting, tidy->files[i].meta))
            all += tidy->files[i].own_bytes;
    return tab_file_hides(deleting, file->meta) * (double)file->own_bytes / (double)all;
}

static struct tab_tidy_plan plan_deletions(const struct tab_tidy *tidy)
{
    struct tab_tidy_plan plan = { 0 };
    uint64_t bytes = 0;
    int64_t oldest_s = 0;
    for (size_t i = 0; i < tidy->count; i++) {
        const struct tab_tidy_file *file = &tidy->files[i];
        const file_meta *meta = file->meta;
        if (!meta->deletions && !any_file(tidy, tab_file_may_hide, meta))
            continue;
        /* Surplus versions count here, because only a merge with the deletions may drop them. */
        double share = tab_file_deletions_share(meta) +
                       tab_file_garbage(meta, tidy->schema, tidy->now_us, false).collected -
                       tab_file_garbage(meta, tidy->schema, tidy->now_us, true).collected;
        for (size_t d = 0; d < tidy->count; d++)
            if (tab_file_may_hide(tidy->files[d].meta, meta))
                share += hidden_by(tidy, tidy->files[d].meta, file);
        take(&plan, i, MIN(share, 1) * (double)file->own_bytes);
        bytes += file->own_bytes;
        oldest_s = MAX(oldest_s, seconds_since(tidy, tab_file_deleted_us(meta)));
    }
    plan.freed = MAX(plan.freed, (double)tidy->hidden_bytes);
    int64_t due_s = is_enough(plan.freed, (double)bytes) ? TAB_TIDY_S : TAB_DELETED_S;
    return oldest_s >= due_s ? plan : NOTHING;
}

/* The bytes of a file, and of the other files in its sublevel that are not closed. */
static uint64_t sublevel_bytes(const struct tab_tidy *tidy, const bool *closed, size_t at)
{
    uint64_t bytes = tidy->files[at].own_bytes;
    for (size_t i = 0; tidy->files[at].sublevel && i < tidy->count; i++)
        if (i != at && !closed[i] && tidy->files[i].sublevel == tidy->files[at].sublevel)
            bytes += tidy->files[i].own_bytes;
    return bytes;
}

static struct tab_tidy_plan plan_group(const struct tab_tidy *tidy, const bool *closed,
                                       size_t first)
{
    struct tab_tidy_plan plan = { 0 };
    uint64_t bytes = 0, largest = 0;
    int64_t oldest_s = 0, youngest_s = INT64_MAX;
    bool overlap = false;
    for (size_t i = 0; i < tidy->count; i++) {
        const file_meta *file = tidy->files[i].meta;
        if (closed[i] || file->group != tidy->files[first].meta->group)
            continue;
        if (i < first) /* the group has been looked at */
            return NOTHING;
        take(&plan, i, 0);
        bytes += tidy->files[i].own_bytes;
        largest = MAX(largest, sublevel_bytes(tidy, closed, i));
        oldest_s = MAX(oldest_s, seconds_since(tidy, file->written_us));
        youngest_s = MIN(youngest_s, seconds_since(tidy, file->written_us));
        overlap = overlap || any_file(tidy, overlaps_in_group, file);
    }
    uint64_t upper = bytes - largest;
    plan.freed = upper < tidy->new_bytes ? 0 : (double)upper / 2;
    bool due = is_enough(plan.freed, (double)bytes) ||
               (youngest_s >= TAB_SETTLED_S && is_enough((double)upper, (double)bytes)) ||
               (oldest_s >= TAB_DELETED_S && overlap);
    return plan.count > 1 && oldest_s >= TAB_TIDY_S && due ? plan : NOTHING;
}

/* ---- garbage that the rewrite of one file frees ---- */

static struct tab_garbage garbage_of(const struct tab_tidy *tidy, const file_meta *file)
{
    struct tab_expiry expiry = tab_file_expiry(file, tidy->schema, tidy->now_us);
    bool left_to_expire =
        !tidy->pressed && expires_within(file, expiry, 2) && expiry.all_us >= tidy->rules_us;
    return tab_file_garbage(file, tidy->schema,
                            left_to_expire ? MIN(file->written_us, tidy->rules_us) : tidy->rules_us,
                            !tidy->rules_us || any_file(tidy, tab_file_may_hide, file));
}

static void consider(const struct tab_tidy *tidy, size_t at, struct tab_tidy_plan *plan)
{
    const struct tab_tidy_file *file = &tidy->files[at];
    const file_meta *meta = file->meta;
    struct tab_garbage garbage = garbage_of(tidy, meta);
    if (is_pinned(tidy, &NOTHING, at))
        garbage = (struct tab_garbage){ .dropped = garbage.dropped };
    double length = (double)meta->length, own = (double)file->own_bytes;
    double dropped = garbage.dropped * own + (double)file->dropped_bytes;
    double freed = MIN(length, length - own + dropped + garbage.collected * own);
    int64_t age_s = seconds_since(tidy, meta->written_us), due_s = INT64_MAX;
    if (is_enough(freed, length) || 100 * dropped >= TAB_DROPPED_PERCENT * length ||
        tab_file_is_misplaced(meta, tidy->schema) ||
        tab_file_is_stale(meta, tidy->schema, tidy->now_us))
        due_s = TAB_TIDY_S;
    else if (dropped > 0 || is_enough(garbage.family_max, 1) ||
             (tidy->pressed && 100 * freed >= TAB_DROPPED_PERCENT * length))
        due_s = tidy->pressed ? TAB_SETTLED_S : TAB_DELETED_S;
    else if (own < length) /* the other tablet may have deleted those rows */
        due_s = TAB_DELETED_S;
    else if (garbage.some || !meta->n_contents)
        due_s = TAB_UNTOUCHED_S;
    if (age_s >= due_s) {
        take(plan, at, freed);
    } else if (!meta->n_contents && age_s >= TAB_TIDY_S) {
        double guess = tab_file_guess_expired(meta, tidy->schema, tidy->now_us);
        if (is_enough(guess, 1))
            take(plan, at, guess * own);
    }
}

/* ---- garbage that other files pin ---- */

/* The merge frees all garbage of this file. That of the others may be pinned in turn, but the merge
 * cannot repeat itself, because it leaves fewer files. */
static struct tab_tidy_plan plan_pinned(const struct tab_tidy *tidy, size_t at)
{
    const file_meta *pinned = tidy->files[at].meta;
    struct tab_garbage garbage = garbage_of(tidy, pinned);
    struct tab_tidy_plan plan = { 0 };
    double bytes = 0;
    if ((!garbage.some && garbage.collected == 0) || !is_pinned(tidy, &NOTHING, at))
        return NOTHING;
    for (size_t i = 0; i < tidy->count; i++) {
        const struct tab_tidy_file *file = &tidy->files[i];
        if (i != at && !tab_file_pins(file->meta, pinned, tidy->schema))
            continue;
        take(&plan, i, garbage_of(tidy, file->meta).collected * (double)file->own_bytes);
        bytes += (double)file->own_bytes;
    }
    int64_t due_s = TAB_UNTOUCHED_S;
    if (is_enough(plan.freed, bytes))
        due_s = TAB_TIDY_S;
    else if (tidy->pressed && 100 * plan.freed >= TAB_DROPPED_PERCENT * bytes)
        due_s = TAB_SETTLED_S;
    else if (is_enough(garbage.family_max, 1))
        due_s = TAB_DELETED_S;
    return seconds_since(tidy, pinned->written_us) >= due_s ? plan : NOTHING;
}

struct tab_tidy_plan tab_tidy_plan(const struct tab_tidy *tidy)
{
    bool closed[TAB_FILES_MAX];
    struct tab_tidy_plan plan = plan_expired(tidy);
    if (!plan.count)
        plan = plan_deletions(tidy);
    tab_tidy_find_closed(tidy, closed);
    for (size_t i = 0; i < tidy->count && !plan.count; i++)
        plan = plan_group(tidy, closed, i);
    for (size_t i = 0; i < tidy->count && !plan.count; i++)
        if (closed[i]) /* it is rewritten alone, to keep its window */
            consider(tidy, i, &plan);
    if (plan.count)
        return plan;
    for (size_t i = 0; i < tidy->count; i++)
        consider(tidy, i, &plan);
    for (size_t i = 0; i < tidy->count && !plan.count; i++)
        plan = plan_pinned(tidy, i);
    return plan;
}
