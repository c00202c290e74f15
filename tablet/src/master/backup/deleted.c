/* deleted.c: the kept copies of deleted tables (backup.h). A copy is a backup that no client sees,
 * and UndeleteTable restores it. Copies are not billed, and full disks end them all. */
#include <stdlib.h>

#include "backup.h"
#include "base/search.h"
#include "chassis/clock.h"
#include "deletion.h"
#include "master/admin/master_quota.h"
#include "metadata/times.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/tablet.h"

#define NEW(Type, type) \
    CH_MESSAGE(admin->arena, Strata__Tablet__V1__##Type, strata__tablet__v1__##type)

enum {
    KEPT_MAX = 32, /* of a project's copies with rows, and of its empty ones */
    SPACE_TIMEOUT_S = 2
};

typedef Strata__Tablet__V1__TableMeta table_meta;

const struct tab_resource_kind tab_deleted_tables = {
    'd', "Deleted table", &strata__tablet__v1__backup_meta__descriptor
};

bool tab_disks_are_full(struct tab_admin *admin)
{
    struct blk_space space = { 0 };
    ch_time deadline = MIN(admin->deadline, ch_in(admin->master->env, SPACE_TIMEOUT_S * CH_S));
    base_status_drop(blk_space(admin->master->blk, deadline, admin->arena, &space));
    return space.full && !space.wait;
}

/* The worker never runs beside DeleteTable. So a record that is not READY has failed. */
static int64_t expire_us(const struct tab_master *master, const tab_backup *backup)
{
    int64_t keep_us = master->config->keep_deleted_tables / CH_US;
    return backup->shown->state == TAB_BACKUP_READY && keep_us ? backup->created_us + keep_us : 0;
}

static bool has_rows(const tab_backup *backup)
{
    return backup->shown->size_bytes > 0 && !backup->empty;
}

static struct base_bytes project_of(const tab_backup *backup)
{
    return tab_name_head(ch_bytes_of(backup->table->name), TAB_PROJECT_PARTS);
}

/* ---- reading the records ---- */

enum fate {
    KEPT,
    UNDECIDED, /* its table exists, but the deletion may still commit */
    OBSOLETE   /* it has expired, or its deletion has failed */
};

struct copies {
    struct tab_resource *records; /* by project, then newest first */
    enum fate *fates;
    size_t count;
};

static int by_project_and_age(const void *a, const void *b)
{
    const tab_backup *x = ((const struct tab_resource *)a)->message,
                     *y = ((const struct tab_resource *)b)->message;
    int order = base_bytes_cmp(project_of(x), project_of(y));
    return order ? order : (x->created_us < y->created_us) - (x->created_us > y->created_us);
}

/* `tables` are sorted by name. */
static enum fate fate_of(const struct tab_master *master, const tab_backup *backup,
                         table_meta *const *tables, size_t count)
{
    struct base_bytes name = ch_bytes_of(backup->table->name);
    size_t at = BASE_SEARCH(i, count, base_bytes_cmp(ch_bytes_of(tables[i]->name), name) < 0);
    if (expire_us(master, backup) <= ch_expiry_us(master->env))
        return OBSOLETE;
    if (at == count || tables[at]->id != backup->table->id)
        return KEPT;
    return tables[at]->version > backup->table->version ? OBSOLETE : UNDECIDED;
}

static CH_WAITS struct base_status read_copies(struct tab_admin *admin, const char *prefix,
                                               struct copies *all)
{
    table_meta **tables;
    size_t count;
    BASE_TRY(tab_resource_list(admin, &tab_deleted_tables, prefix, &all->records, &all->count));
    all->fates = BASE_NEW_ARRAY(admin->arena, enum fate, all->count);
    if (all->count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(
        tab_master_tables(admin->master, prefix, admin->deadline, admin->arena, &tables, &count));
    qsort(all->records, all->count, sizeof(*all->records), by_project_and_age);
    for (size_t i = 0; i < all->count; i++)
        all->fates[i] = fate_of(admin->master, all->records[i].message, tables, count);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_deleted(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    Strata__Tablet__V1__ListDeletedTablesReply *list = *reply =
        NEW(ListDeletedTablesReply, list_deleted_tables_reply);
    struct copies all;
    BASE_TRY(read_copies(admin, "", &all));
    list->copies = BASE_NEW_ARRAY(admin->arena, Strata__Tablet__V1__DeletedTable *, all.count);
    for (size_t i = 0; i < all.count; i++) {
        const tab_backup *backup = all.records[i].message;
        if (all.fates[i] != KEPT)
            continue;
        Strata__Tablet__V1__DeletedTable *copy = NEW(DeletedTable, deleted_table);
        copy->table = backup->table->name;
        copy->copy = backup->table->id;
        copy->delete_time = tab_timestamp(backup->created_us, admin->arena);
        copy->expire_time = tab_timestamp(expire_us(admin->master, backup), admin->arena);
        copy->size_bytes = backup->shown->size_bytes;
        copy->has_rows = has_rows(backup);
        list->copies[list->n_copies++] = copy;
    }
    return BASE_STATUS_OK;
}

/* ---- UndeleteTable ---- */

/* Of two tables of one name, the later has the greater id, whatever the clocks said. */
static bool is_better(const tab_backup *x, const tab_backup *y)
{
    return has_rows(x) != has_rows(y) ? has_rows(x) : x->table->id > y->table->id;
}

/* `id` 0: any. NULL: there is no such copy. */
static struct tab_resource *choose(const struct copies *all, struct base_bytes name, uint64_t id)
{
    struct tab_resource *best = NULL;
    for (size_t i = 0; i < all->count; i++) {
        const tab_backup *backup = all->records[i].message;
        if (all->fates[i] == KEPT && base_bytes_eq(ch_bytes_of(backup->table->name), name) &&
            (!id || id == backup->table->id) && (!best || is_better(backup, best->message)))
            best = &all->records[i];
    }
    return best;
}

/* *id is the wanted copy or 0, and then the chosen one. *reply is the operation. */
static CH_WAITS struct base_status undelete(struct tab_admin *admin, struct base_bytes name,
                                            struct base_bytes new_name, uint64_t *id, void **reply)
{
    Strata__Tablet__V1__RestoreMeta from = STRATA__TABLET__V1__RESTORE_META__INIT;
    struct copies all;
    table_meta *table;
    struct base_status status = tab_admin_table(admin, new_name, &table);
    if (!base_failed(status))
        return base_status_make(BASE_ALREADY_EXISTS, "Table already exists: %.*s",
                                BASE_FMT(new_name));
    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    BASE_TRY(read_copies(admin, base_bytes_cstr(admin->arena, name), &all));
    const struct tab_resource *record = choose(&all, name, *id);
    if (!record)
        return base_status_make(BASE_NOT_FOUND, "Deleted table not found: %s",
                                base_bytes_show(admin->arena, name, 300));
    const tab_backup *backup = record->message;
    table = backup->table;
    *id = table->id;
    from.undelete = true;
    from.info = table->restore ? table->restore->info : NULL;
    table->name = ch_data_of(new_name);
    table->restore = &from;
    table->deletion_protection = true; /* as the public service does */
    BASE_TRY(tab_backup_restore(admin, backup, table, reply));
    base_status_drop(tab_resource_delete(admin, record)); /* or else it expires */
    return BASE_STATUS_OK;
}

struct base_status tab_undelete_table(struct tab_admin *admin, const void *message, void **reply)
{
    const Google__Bigtable__Admin__V2__UndeleteTableRequest *request = message;
    uint64_t id = 0;
    return undelete(admin, ch_bytes_of(request->name), ch_bytes_of(request->name), &id, reply);
}

/* ---- for the `strata` command ---- */

static CH_WAITS struct base_status restore_deleted(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Strata__Tablet__V1__RestoreDeletedTableRequest *request = message;
    Strata__Tablet__V1__RestoreDeletedTableReply *begun = *reply =
        NEW(RestoreDeletedTableReply, restore_deleted_table_reply);
    struct base_bytes name = ch_bytes_of(request->table);
    struct base_bytes id =
        request->table_id.len ? ch_bytes_of(request->table_id) : tab_name_id(name);
    void *operation;
    BASE_TRY(tab_check_id("table_id", id, TAB_TABLE_ID_MAX));
    begun->table = ch_data_str(base_arena_printf(admin->arena, "%.*s/tables/%.*s",
                                                 BASE_FMT(tab_name_head(name, TAB_INSTANCE_PARTS)),
                                                 BASE_FMT(id)));
    begun->copy = request->id;
    BASE_TRY(undelete(admin, name, ch_bytes_of(begun->table), &begun->copy, &operation));
    begun->operation = ((Google__Longrunning__Operation *)operation)->name;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status discard(struct tab_admin *admin, const void *message,
                                           void **reply)
{
    const Strata__Tablet__V1__DiscardTableRequest *request = message;
    *reply = NEW(DiscardTableReply, discard_table_reply);
    return tab_deletion_run(admin, ch_bytes_of(request->table), false);
}

/* The records of operations hold their requests, and so the queries and row prefixes of views. */
static CH_WAITS struct base_status discard_history(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Strata__Tablet__V1__DiscardHistoryRequest *request = message;
    const char *project =
        base_arena_printf(admin->arena, "projects/%.*s/", BASE_FMT(request->project_id));
    struct tab_resource *copies;
    size_t count;
    *reply = NEW(DiscardHistoryReply, discard_history_reply);
    /* This check ensures that the prefix covers exactly one project. */
    BASE_TRY(tab_check_parent(
        base_bytes_str(base_arena_printf(admin->arena, "%sinstances/-", project))));
    tab_backup_worker_wake(admin->master);
    BASE_TRY(tab_resource_list(admin, &tab_deleted_tables, project, &copies, &count));
    for (size_t i = 0; i < count; i++) {
        const tab_backup *copy = copies[i].message;
        /* The cluster's own instance lies in a project, but holds the data of all. */
        if (!base_bytes_starts_with(ch_bytes_of(copy->table->name),
                                    BASE_BYTES_LIT(TAB_OWN_INSTANCE "/")))
            BASE_TRY(tab_resource_delete(admin, &copies[i]));
    }
    return tab_resource_delete_all(admin, &tab_operations,
                                   base_arena_printf(admin->arena, "operations/%s", project));
}

void tab_register_deleted(struct tab_master *master)
{
    static const struct tab_admin_method methods[] = {
        { STRATA__TABLET__V1__TABLETMASTER__LIST_DELETED_TABLES, list_deleted, false },
        { STRATA__TABLET__V1__TABLETMASTER__RESTORE_DELETED_TABLE, restore_deleted, true },
        { STRATA__TABLET__V1__TABLETMASTER__DISCARD_TABLE, discard, true },
        { STRATA__TABLET__V1__TABLETMASTER__DISCARD_HISTORY, discard_history, true },
    };
    tab_admin_handle(master, &strata__tablet__v1__tabletmaster__service, methods,
                     sizeof(methods) / sizeof(methods[0]));
}

/* ---- expiry ---- */

/* Empty copies have limits of their own, so that they never displace a copy with rows. */
static void apply_limits(struct copies *all, bool with_rows)
{
    size_t count = 0, bytes = 0;
    for (size_t i = 0; i < all->count; i++) {
        const tab_backup *backup = all->records[i].message;
        if (i && !base_bytes_eq(project_of(backup), project_of(all->records[i - 1].message)))
            count = bytes = 0;
        if (all->fates[i] != KEPT || has_rows(backup) != with_rows)
            continue;
        bytes += all->records[i].row.value.len;
        if (++count > KEPT_MAX || bytes > TAB_PROJECT_BYTES_MAX)
            all->fates[i] = OBSOLETE;
    }
}

struct base_status tab_expire_deleted(struct tab_admin *admin, const char *prefix,
                                      struct tab_resource **kept, size_t *count)
{
    struct copies all;
    *count = 0;
    BASE_TRY(read_copies(admin, prefix, &all));
    apply_limits(&all, true);
    apply_limits(&all, false);
    bool full = all.count && tab_disks_are_full(admin);
    *kept = all.records;
    for (size_t i = 0; i < all.count; i++)
        if (full || all.fates[i] == OBSOLETE)
            BASE_TRY(tab_resource_delete(admin, &all.records[i]));
        else
            (*kept)[(*count)++] = all.records[i];
    return BASE_STATUS_OK;
}
