/* horizons.c: see horizons.h. */
#include "horizons.h"

#include <stdlib.h>
#include <sys/param.h>

#include "engine/history.h"

enum { FLUSH_BYTES_MIN = 64 << 10, FLUSH_PARTS = 16 };

typedef Strata__Tablet__V1__Horizon horizon_t;

struct tab_table_horizons {
    struct tab_table_horizons *next;
    uint64_t table;
    struct tab_horizons horizons;
    struct base_arena arena;
};

bool tab_takes_horizons(const struct tab_tablet *tablet)
{
    const struct tab_schema *schema = tablet->schema;
    bool takes = schema->versioned && !schema->stream;
    for (size_t i = 0; takes && i < schema->family_count; i++)
        takes = !schema->families[i].aggregate && schema->families[i].gc.kind == TAB_GC_KEEP;
    return takes;
}

static struct tab_table_horizons *table_of(const struct tab_tablet *tablet)
{
    struct tab_table_horizons *at = tablet->store->horizons;
    while (at && at->table != tablet->table)
        at = at->next;
    return at;
}

void tab_horizon_set(struct tab_tablet *tablet, const horizon_t *told)
{
    struct tab_table_horizons *table = table_of(tablet);
    if (!table) {
        table = base_calloc(1, sizeof(*table));
        *table = (struct tab_table_horizons){ tablet->store->horizons, tablet->table };
        tablet->store->horizons = table;
    }
    struct tab_horizons *set = &table->horizons;
    horizon_t *known = tab_horizon_find(*set, ch_bytes_of(told->prefix));
    if (!known) {
        size_t at = tab_horizons_search(*set, ch_bytes_of(told->prefix));
        BASE_GROW(&table->arena, set->all, set->count);
        memmove(&set->all[at + 1], &set->all[at], (set->count++ - at) * sizeof(horizon_t *));
        known = set->all[at] = (horizon_t *)ch_proto_copy(&told->base, &table->arena);
    }
    known->floor_us = told->floor_us;
    known->horizon_us = told->horizon_us;
    known->lasting = told->lasting;
}

struct tab_horizons tab_horizons_of(const struct tab_tablet *tablet)
{
    const struct tab_table_horizons *table = tab_takes_horizons(tablet) ? table_of(tablet) : NULL;
    return table ? table->horizons : (struct tab_horizons){ 0 };
}

void tab_horizons_free(struct tab_store *store)
{
    while (store->horizons) {
        struct tab_table_horizons *table = store->horizons;
        store->horizons = table->next;
        base_arena_free(&table->arena);
        free(table);
    }
}

/* ---- a tablet's sources ---- */

static struct tab_sources memtables_of(const struct tab_view *view, const tab_prefix_marks **all)
{
    for (size_t i = 0; i < view->memtable_count; i++)
        all[i] = tab_memtable_marks(view->memtables[i]);
    return (struct tab_sources){ all, view->memtable_count };
}

int64_t tab_view_skip_before(const struct tab_view *view, struct base_bytes prefix,
                             int64_t limit_us)
{
    const tab_prefix_marks *all[TAB_MEMTABLES_MAX + TAB_FILES_MAX];
    struct tab_sources sources = memtables_of(view, all);
    for (size_t i = 0; i < view->file_count; i++)
        all[sources.count++] = tab_file_marks(view->files[i]->meta);
    return tab_skip_before(sources, prefix, limit_us);
}

static void add_other(Strata__Tablet__V1__Rewrite__Versions *versions,
                      const tab_prefix_marks *marks, struct base_arena *arena)
{
    BASE_GROW(arena, versions->others, versions->n_others);
    versions->others[versions->n_others++] = (tab_prefix_marks *)ch_proto_copy(&marks->base, arena);
}

/* They are copies, because a later horizon is valid only with the memtables of that time (H3). */
static void add_horizons(const struct tab_tablet *tablet,
                         Strata__Tablet__V1__Rewrite__Versions *versions, struct base_arena *arena)
{
    struct tab_horizons set = tab_horizons_of(tablet);
    size_t first = tab_horizons_search(set, base_buf_bytes(&tablet->start));
    size_t end =
        tablet->end.len ? tab_horizons_search(set, base_buf_bytes(&tablet->end)) : set.count;
    BASE_ASSERT(end <= set.count);
    first -= first > 0; /* the tablet may begin within a prefix */
    versions->horizons = BASE_NEW_ARRAY(arena, horizon_t *, end - first);
    for (size_t i = first; i < end; i++)
        versions->horizons[versions->n_horizons++] =
            base_arena_memdup(arena, set.all[i], sizeof(horizon_t));
}

void tab_job_add_versions(const struct tab_tablet *tablet, Strata__Tablet__V1__Rewrite *job,
                          struct base_arena *arena)
{
    const struct tab_view *view = tablet->view;
    if (!tablet->schema->versioned)
        return;
    job->versions = CH_MESSAGE(arena, Strata__Tablet__V1__Rewrite__Versions,
                               strata__tablet__v1__rewrite__versions);
    if (!job->n_files)
        return;
    for (size_t i = 0; i < view->memtable_count; i++)
        add_other(job->versions, tab_memtable_marks(view->memtables[i]), arena);
    for (size_t i = 0; i < view->file_count; i++)
        if (!tab_job_has_file(job, view->files[i]->meta))
            add_other(job->versions, tab_file_marks(view->files[i]->meta), arena);
    add_horizons(tablet, job->versions, arena);
}

struct tab_tidy_plan tab_tablet_history_plan(const struct tab_tablet *tablet,
                                             const struct tab_tidy *tidy)
{
    const tab_prefix_marks *all[TAB_MEMTABLES_MAX];
    struct tab_history history = { tidy, memtables_of(tablet->view, all), tab_horizons_of(tablet) };
    return history.horizons.count ? tab_history_plan(&history) : (struct tab_tidy_plan){ 0 };
}

bool tab_tablet_history_needs_flush(const struct tab_tablet *tablet)
{
    const tab_prefix_marks *all[TAB_MEMTABLES_MAX];
    struct tab_tidy tidy;
    uint64_t current = 0;
    if (!tab_tablet_may_flush(tablet) || !tab_horizons_of(tablet).count)
        return false;
    tab__tidy_describe(tablet, &tidy);
    for (size_t i = 0; i < tidy.count; i++)
        current += tab_is_history(tidy.files[i].meta) ? 0 : tidy.files[i].own_bytes;
    return tab_memtable_used(tablet->view->memtables[0]) >=
               MAX(FLUSH_BYTES_MIN, current / FLUSH_PARTS) ||
           tab_history_has_late_memtable(
               &(struct tab_history){ &tidy, memtables_of(tablet->view, all) });
}
