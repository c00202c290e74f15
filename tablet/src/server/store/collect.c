/* collect.c: see collect.h. */
#include "collect.h"

#include <sys/param.h>

#include "server/changes/record.h"

void tab_collect_note_write(struct tab_tablet *tablet, struct base_bytes entries)
{
    const struct tab_schema *schema = tablet->schema;
    if (schema->collects_aggregates)
        tablet->last_seq.adding = tablet->written_seq;
    if (schema->counts_versions && tab_change_uncovers(schema, entries))
        tablet->last_seq.uncovering = tablet->written_seq;
}

int64_t tab_collect_time_us(const struct tab_tablet *tablet, size_t memtables, int64_t now_us)
{
    const struct tab_view *view = tablet->view;
    BASE_ASSERT(memtables < view->memtable_count); /* The newest one is never being flushed. */
    size_t oldest_unseen = view->memtable_count - 1 - memtables;
    uint64_t seen_seq =
        memtables ? tab_memtable_seq_max(view->memtables[oldest_unseen + 1]) : tablet->flushed_seq;
    if (seen_seq < tablet->last_seq.before_rules)
        return 0;
    if (seen_seq < MAX(tablet->last_seq.uncovering, tablet->last_seq.adding))
        return MIN(now_us, tab_memtable_begun_us(view->memtables[oldest_unseen]));
    return now_us;
}

/* Memtables have no record of their cells, so any file may pin those of a flush. */
static bool may_pin(const Strata__Tablet__V1__SstableMeta *file,
                    const Strata__Tablet__V1__Rewrite *job, const struct tab_schema *schema)
{
    if (tab_job_has_file(job, file))
        return false;
    for (size_t i = 0; i < job->n_files; i++)
        if (tab_file_pins(file, job->files[i], schema))
            return true;
    return job->n_files == 0;
}

void tab_collect_limit(const struct tab_tablet *tablet, size_t memtables,
                       Strata__Tablet__V1__Rewrite *job, struct base_arena *arena)
{
    const struct tab_view *view = tablet->view;
    /* METADATA's rules never change, and nobody deletes a single version there. */
    if (tablet->table == TAB_TABLE_METADATA)
        return;
    int64_t rules_us = tab_collect_time_us(tablet, memtables, job->now_us);
    job->rules_lag_us = job->now_us - rules_us;
    job->spared_from_seq = tab_grace_from_seq(&tablet->grace, ch_now(tablet->store->env));
    job->gaps |= rules_us == 0; /* No cell is old at that time, and this stops the counting. */
    job->others = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__SstableMeta *, view->file_count);
    for (size_t i = 0; i < view->file_count; i++) {
        const Strata__Tablet__V1__SstableMeta *file = view->files[i]->meta;
        if (may_pin(file, job, tablet->schema)) /* The file may go while the job runs. */
            job->others[job->n_others++] =
                (Strata__Tablet__V1__SstableMeta *)ch_proto_copy(&file->base, arena);
    }
}

bool tab_collect_wants_flush(const struct tab_tablet *tablet)
{
    return tablet->flushed_seq < MAX(tablet->last_seq.before_rules, tablet->last_seq.uncovering);
}
