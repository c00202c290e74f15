/* marks.c: see marks.h. In a mark, the time 0 stands for none. */
#include "marks.h"

#include <sys/param.h>

#include "base/search.h"

/* With so many more marks in a tablet's history files, a prefix needs twice the dead bytes to get
 * another. That keeps them under about 1,500. */
enum { MARKS_A_DOUBLING = 64 };

static const tab_prefix_mark NO_MARK = STRATA__TABLET__V1__MARK__INIT;
static const tab_prefix_mark ALL_UNMERGED = {
    .base = PROTOBUF_C_MESSAGE_INIT(&strata__tablet__v1__mark__descriptor), .unmerged_us = 1
};
static const tab_prefix_marks UNKNOWN = { .base = PROTOBUF_C_MESSAGE_INIT(
                                              &strata__tablet__v1__marks__descriptor),
                                          .unnamed = (tab_prefix_mark *)&ALL_UNMERGED };

struct base_bytes tab_row_prefix(struct base_bytes row)
{
    const uint8_t *zero = row.len ? memchr(row.data, 0, row.len) : NULL;
    return zero ? base_bytes(row.data, (size_t)(zero - row.data) + 1) : BASE_BYTES_EMPTY;
}

/* A zero byte of the row is encoded as 00 ff, and its end as 00 01. */
struct base_bytes tab_key_prefix(struct base_bytes key)
{
    struct base_bytes prefix = tab_row_prefix(key);
    return prefix.len < key.len && key.data[prefix.len] == 0xff ? prefix : BASE_BYTES_EMPTY;
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a && b ? MIN(a, b) : a | b;
}

static int64_t at_most(int64_t limit_us, int64_t time_us)
{
    return time_us ? MIN(limit_us, time_us) : limit_us;
}

/* ---- one source ---- */

const tab_prefix_marks *tab_file_marks(const Strata__Tablet__V1__SstableMeta *file)
{
    return file->marks ? file->marks : &UNKNOWN;
}

static tab_prefix_mark *find_named(const tab_prefix_marks *marks, struct base_bytes prefix,
                                   size_t *at)
{
    tab_prefix_mark **all = marks->named;
    *at = BASE_SEARCH(i, marks->n_named, base_bytes_cmp(ch_bytes_of(all[i]->prefix), prefix) < 0);
    bool found = *at < marks->n_named && base_bytes_eq(ch_bytes_of(all[*at]->prefix), prefix);
    return found ? all[*at] : NULL;
}

const tab_prefix_mark *tab_mark_find(const tab_prefix_marks *marks, struct base_bytes prefix)
{
    size_t at = 0;
    const tab_prefix_mark *named = find_named(marks, prefix, &at);
    if (named)
        return named;
    return marks->unnamed ? marks->unnamed : &NO_MARK;
}

void tab_mark_join(tab_prefix_mark *sum, const tab_prefix_mark *part)
{
    sum->first_death_us = earlier(sum->first_death_us, part->first_death_us);
    sum->last_death_us = MAX(sum->last_death_us, part->last_death_us);
    sum->unmerged_us = earlier(sum->unmerged_us, part->unmerged_us);
    sum->dead_bytes += part->dead_bytes;
    sum->dead_rows += part->dead_rows;
    sum->lone_tombstones += part->lone_tombstones;
}

/* Gives up the name of the mark with the fewest dead bytes. False: that is the new one. */
static bool make_room(tab_prefix_marks *marks, const tab_prefix_mark *mark,
                      struct base_arena *arena)
{
    const tab_prefix_mark *least = mark;
    size_t at = 0;
    for (size_t i = 0; least->dead_bytes && i < marks->n_named; i++) {
        if (marks->named[i]->dead_bytes < least->dead_bytes) {
            least = marks->named[i];
            at = i;
        }
    }
    if (!marks->unnamed)
        marks->unnamed = base_arena_memdup(arena, &NO_MARK, sizeof(NO_MARK));
    tab_mark_join(marks->unnamed, least);
    if (least == mark)
        return false;
    marks->n_named--;
    memmove(&marks->named[at], &marks->named[at + 1],
            (marks->n_named - at) * sizeof(tab_prefix_mark *));
    return true;
}

void tab_marks_add(tab_prefix_marks *marks, const tab_prefix_mark *mark, struct base_arena *arena)
{
    struct base_bytes prefix = ch_bytes_of(mark->prefix);
    size_t at = 0;
    tab_prefix_mark *named = find_named(marks, prefix, &at);
    if (!named) {
        if (!marks->history && marks->n_named == TAB_NAMED_MAX && !make_room(marks, mark, arena))
            return;
        find_named(marks, prefix, &at);
        BASE_GROW(arena, marks->named, marks->n_named);
        memmove(&marks->named[at + 1], &marks->named[at],
                (marks->n_named++ - at) * sizeof(tab_prefix_mark *));
        named = marks->named[at] = base_arena_memdup(arena, &NO_MARK, sizeof(NO_MARK));
        named->prefix = ch_data_of(base_bytes_dup(arena, prefix));
    }
    tab_mark_join(named, mark);
}

/* ---- all sources of a tablet ---- */

/* The prefix's marks in the history files, or in the other sources. */
static tab_prefix_mark joined(struct tab_sources sources, bool history, struct base_bytes prefix)
{
    tab_prefix_mark sum = NO_MARK;
    for (size_t i = 0; i < sources.count; i++)
        if ((bool)sources.all[i]->history == history)
            tab_mark_join(&sum, tab_mark_find(sources.all[i], prefix));
    return sum;
}

int64_t tab_skip_before(struct tab_sources sources, struct base_bytes prefix, int64_t limit_us)
{
    int64_t bound_us = at_most(limit_us, joined(sources, false, prefix).unmerged_us); /* H3 */
    for (int64_t last_us = 0; last_us != bound_us;) {
        last_us = bound_us;
        for (size_t i = 0; i < sources.count; i++) {
            if (!sources.all[i]->history)
                continue;
            const tab_prefix_mark *mark = tab_mark_find(sources.all[i], prefix);
            if (mark->last_death_us >= bound_us) /* H2 */
                bound_us = at_most(bound_us, mark->first_death_us);
        }
    }
    return bound_us;
}

bool tab_is_late(struct tab_sources sources, struct tab_sources history, struct base_bytes prefix)
{
    int64_t unmerged_us = joined(sources, false, prefix).unmerged_us;
    return unmerged_us && unmerged_us <= joined(history, true, prefix).last_death_us;
}

size_t tab_horizons_search(struct tab_horizons horizons, struct base_bytes row)
{
    return BASE_SEARCH(i, horizons.count,
                       base_bytes_cmp(ch_bytes_of(horizons.all[i]->prefix), row) < 0);
}

Strata__Tablet__V1__Horizon *tab_horizon_find(struct tab_horizons horizons,
                                              struct base_bytes prefix)
{
    size_t at = tab_horizons_search(horizons, prefix);
    bool found =
        at < horizons.count && base_bytes_eq(ch_bytes_of(horizons.all[at]->prefix), prefix);
    return found ? horizons.all[at] : NULL;
}

static int64_t oldest_unmerged(const tab_prefix_marks *marks)
{
    int64_t oldest_us = marks->unnamed ? marks->unnamed->unmerged_us : 0;
    for (size_t i = 0; i < marks->n_named; i++)
        oldest_us = earlier(oldest_us, marks->named[i]->unmerged_us);
    return oldest_us;
}

/* No floor passes a cell in memory, which would then be late. That holds across prefixes, because
 * a flush may join their marks. */
void tab_merging_init(struct tab_merging *merging)
{
    size_t history_inputs = 0;
    size_t history_files = 0;
    size_t history_marks = 0;
    bool all_current = merging->inputs.count > 0;
    merging->floor_max_us = INT64_MAX;
    for (size_t i = 0; i < merging->inputs.count; i++)
        history_inputs += merging->inputs.all[i]->history;
    for (size_t i = 0; i < merging->others.count; i++) {
        const tab_prefix_marks *other = merging->others.all[i];
        if (other->history) {
            history_files++;
            history_marks += other->n_named;
        } else if (other->in_memory) {
            merging->floor_max_us = at_most(merging->floor_max_us, oldest_unmerged(other));
        } else {
            all_current = false; /* H1 */
        }
    }
    merging->kind = all_current ? TAB_ALL_CURRENT : TAB_SOME_CURRENT;
    if (history_inputs && history_inputs == merging->inputs.count)
        merging->kind = TAB_ONLY_HISTORY;
    if (history_files >= TAB_HISTORY_FILES_MAX)
        merging->floor_max_us = 0;
    merging->dead_bytes_min = (1ULL << MIN(history_marks / MARKS_A_DOUBLING, 63U)) - 1;
}

static bool is_worth_a_mark(const struct tab_merging *merging, struct base_bytes prefix)
{
    uint64_t bytes = 0;
    bool named = false;
    for (size_t i = 0, at = 0; i < merging->inputs.count; i++) {
        const tab_prefix_mark *mark = find_named(merging->inputs.all[i], prefix, &at);
        named |= mark != NULL;
        bytes += mark ? mark->dead_bytes : 0;
    }
    return named && bytes >= merging->dead_bytes_min;
}

struct tab_limits tab_merging_limits(const struct tab_merging *merging, struct base_bytes prefix)
{
    struct tab_limits limits = { .unmerged_us = merging->inputs.count ? INT64_MAX : 0 };
    if (merging->kind == TAB_SOME_CURRENT ||
        tab_is_late(merging->inputs, merging->others, prefix)) { /* H3 */
        limits.unmerged_us =
            at_most(limits.unmerged_us, joined(merging->inputs, false, prefix).unmerged_us);
        return limits;
    }
    const Strata__Tablet__V1__Horizon *told = tab_horizon_find(merging->horizons, prefix);
    if (!told)
        return limits;
    int64_t drop_us = told->horizon_us;
    drop_us = at_most(drop_us, joined(merging->others, true, prefix).first_death_us); /* H2 */
    drop_us = at_most(drop_us, joined(merging->others, false, prefix).unmerged_us);   /* H3 */
    limits.drop_us = drop_us;
    limits.lasting = told->lasting;
    if (merging->kind == TAB_ONLY_HISTORY)
        limits.drop_us = tab_skip_before(merging->inputs, prefix, drop_us);
    else if (is_worth_a_mark(merging, prefix))
        limits.move_us = MIN(told->floor_us, merging->floor_max_us);
    return limits;
}
