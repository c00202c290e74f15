/* master_quota.c: see master_quota.h. */
#include "master_quota.h"

#include <inttypes.h>

#include "chassis/usage.h"

/* The beginning of the names of the caller's project. NULL: the cell itself calls. A tenant that
 * fills its field may be a longer project's beginning, so it gets no slash. */
static const char *project_prefix(struct base_arena *arena)
{
    const char *project = ch_tenant_project();
    if (!*project)
        return NULL;
    return base_arena_printf(arena, "projects/%s%s", project,
                             strlen(project) < CH_TENANT_PART_MAX ? "/" : "");
}

struct base_status tab_quota_record(struct tab_master *master, char letter, const char *what,
                                    bool create, size_t bytes, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct tab_meta_row *rows;
    size_t count = 0;
    const char *prefix = project_prefix(&arena);
    if (!prefix)
        return BASE_STATUS_OK;
    struct base_status status =
        tab_meta_list_named(master->metadata, letter, prefix, deadline, &arena, &rows, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        bytes += rows[i].value.len;
    base_arena_free(&arena);
    if (base_failed(status))
        return status;
    if (create && (int64_t)count >= master->config->project_tables)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "%s limit reached: the project has %zu. Delete one, or ask an "
                                "administrator to raise the setting project-tables",
                                what, count);
    if (bytes > TAB_PROJECT_BYTES_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "%s definitions of the project would take more than %d MiB. Delete "
                                "some, or make them smaller",
                                what, TAB_PROJECT_BYTES_MAX >> 20);
    return BASE_STATUS_OK;
}

struct base_status tab_quota_splits(struct tab_master *master, size_t splits, ch_time deadline,
                                    struct base_arena *arena)
{
    Strata__Tablet__V1__TableMeta **tables;
    size_t table_count, total = splits + 1;
    const char *prefix = project_prefix(arena);
    if (!prefix || splits == 0)
        return BASE_STATUS_OK;
    BASE_TRY(tab_master_tables(master, prefix, deadline, arena, &tables, &table_count));
    for (size_t i = 0; i < table_count; i++) {
        Strata__Tablet__V1__TabletMeta **tablets;
        size_t count = tables[i]->n_splits + 1;
        if (tables[i]->restore && tables[i]->restore->source)
            count = tables[i]->restore->tablets;
        else if (!tables[i]->creating)
            BASE_TRY(tab_meta_list_tablets(master->metadata, tables[i]->id, deadline, arena,
                                           &tablets, NULL, &count));
        total += count;
    }
    if ((int64_t)total <= master->config->project_tablets)
        return BASE_STATUS_OK;
    return base_status_make(BASE_RESOURCE_EXHAUSTED,
                            "initial_splits: the project would have %zu tablets, and its limit is "
                            "%" PRId64 ". Give fewer splits, or ask an administrator to raise the "
                            "setting project-tablets",
                            total, master->config->project_tablets);
}
