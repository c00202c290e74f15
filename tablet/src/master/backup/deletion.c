/* deletion.c: see deletion.h. */
#include "deletion.h"

#include <inttypes.h>
#include <sys/param.h>

#include "backup.h"
#include "chassis/event.h"
#include "chassis/fault.h"
#include "master/views/views.h"
#include "tablet/tablet.h"

enum { REOPEN_TIMEOUT_S = 5, READ_TIMEOUT_S = 2 };

typedef Strata__Tablet__V1__TableMeta table_meta;

/* ---- closing and reopening ---- */

static struct base_status set_closed(void *self, table_meta *table, struct base_arena *arena,
                                     bool *keep)
{
    const struct tab_master *master = self;
    table->closed = true;
    table->version++;
    return tab_master_check(master); /* so no other master has replaced the table */
}

static struct base_status set_open(void *self, table_meta *table, struct base_arena *arena,
                                   bool *keep)
{
    const struct tab_master *master = self;
    *keep = !table->closed || table->id == master->deleting;
    if (!*keep) {
        table->closed = false;
        table->version++;
    }
    return BASE_STATUS_OK;
}

void tab_deletion_reopen(struct tab_master *master, struct base_bytes name)
{
    struct base_arena arena = { 0 };
    table_meta *table;
    struct base_status status =
        tab_master_change_table(master, name, set_open, master,
                                ch_in(master->env, REOPEN_TIMEOUT_S * CH_S), &arena, &table);
    if (!base_failed(status)) /* a server that misses it reads the record (server/doubt.h) */
        status = tab_master_tell_servers(master, table, ch_in(master->env, CH_S));
    tab_backup_worker_wake(master);
    base_status_free(&status);
    base_arena_free(&arena);
}

/* ---- the copy ---- */

/* A table that is being created or restored takes writes already, and its source may be the last
 * copy of its rows. So it gets its remaining tablets, and is then copied like any other. */
static CH_WAITS struct base_status complete_tablets(struct tab_admin *admin,
                                                    const table_meta *table)
{
    Strata__Tablet__V1__BackupManifest *manifest;
    if (table->creating)
        return tab_master_make_tablets(admin->master, table, admin->deadline);
    if (!table->restore || !table->restore->source)
        return BASE_STATUS_OK;
    struct base_status status =
        tab_backup_manifest(admin->master, table->restore->source, admin->arena, &manifest);
    if (status.code == BASE_NOT_FOUND)
        status.code = BASE_DATA_LOSS;
    BASE_TRY(status);
    return tab_master_put_tablets(admin->master, table, manifest->parts, manifest->n_parts,
                                  admin->deadline);
}

/* Files may hold only deleted rows. A table that cannot be read in time counts as having rows. */
static CH_WAITS bool is_empty(struct tab_admin *admin, const table_meta *table)
{
    struct tab_master *master = admin->master;
    struct tab_client_options options = {
        master->naming, base_arena_printf(admin->arena, "/%s/tabletserver", master->cell)
    };
    ch_time timeout = MIN((admin->deadline - ch_now(master->env)) / 2, READ_TIMEOUT_S * CH_S);
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowFilter one_cell = GOOGLE__BIGTABLE__V2__ROW_FILTER__INIT;
    struct tab_row *rows;
    size_t count;
    one_cell.filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_ROW_LIMIT_FILTER;
    one_cell.cells_per_row_limit_filter = 1;
    request.table_name = table->name;
    request.filter = &one_cell;
    request.rows_limit = 1;
    struct tab_client *client = tab_client_new(master->env, &options);
    enum base_code code = base_status_drop(
        tab_read_all(client, &request, ch_in(master->env, timeout), admin->arena, &rows, &count));
    tab_client_free(client);
    return code == BASE_OK && count == 0;
}

static CH_WAITS struct base_status make_copy(struct tab_admin *admin, table_meta *table)
{
    BASE_ASSERT(table->closed);
    struct ch_env *env = admin->master->env;
    struct base_bytes key = base_bytes_str(base_arena_printf(
        admin->arena, "%.*s/%" PRIu64, BASE_FMT(ch_bytes_of(table->name)), table->id));
    tab_backup backup = STRATA__TABLET__V1__BACKUP_META__INIT;
    struct tab_resource record;
    struct tab_mark mark; /* read before the rows, of which a restore may write more */
    BASE_TRY(tab_marks_of(tab_admin_marking(admin), &table, 1, &mark));
    backup.description = ch_data_str(mark.text);
    BASE_TRY(tab_master_tell_servers(admin->master, table, admin->deadline));
    BASE_TRY(complete_tablets(admin, table));
    table->creating = false;
    table->n_splits = 0;
    backup.shown = TAB_ADMIN_NEW(admin, Backup, backup);
    backup.table = table;
    backup.created_us = ch_wall_us(env);
    backup.directory = ch_random(env) | 1;
    BASE_TRY(tab_resource_create(admin, &tab_deleted_tables, key, &backup));
    BASE_TRY(tab_resource_get(admin, &tab_deleted_tables, key, &record));
    BASE_TRY(tab_master_check(admin->master)); /* or the record could be another master's */
    tab_backup *filled = record.message;
    BASE_TRY(tab_backup_fill(admin->master, filled, admin->deadline, admin->arena));
    filled->empty = filled->shown->size_bytes && is_empty(admin, table);
    filled->shown->state = TAB_BACKUP_READY;
    BASE_TRY(tab_resource_put(admin, &record));
    return ch_fault(env, "deleted_table_kept");
}

static void warn_not_kept(struct tab_admin *admin, const table_meta *table, const char *why)
{
    ch_event(admin->master->env, CH_LOG_WARN, "%.*s is not kept for UndeleteTable: %s",
             BASE_FMT(ch_bytes_of(table->name)), why);
}

/* Succeeds if the deletion may commit. That needs the last quarter of the call's time. */
static CH_WAITS struct base_status try_copy(struct tab_admin *call, table_meta *table)
{
    struct ch_env *env = call->master->env;
    struct tab_admin admin = *call;
    admin.deadline -= (call->deadline - ch_now(env)) / 4;
    struct base_status status = make_copy(&admin, table), result = BASE_STATUS_OK;
    if (!base_failed(status))
        return status;
    if (status.code == BASE_DATA_LOSS || tab_disks_are_full(call)) {
        warn_not_kept(call, table, base_status_text(&status));
    } else {
        ch_event(env, CH_LOG_WARN, "%.*s is not deleted, because no copy could be kept: %s",
                 BASE_FMT(ch_bytes_of(table->name)), base_status_text(&status));
        result = base_status_make(
            BASE_UNAVAILABLE,
            "The table is not deleted, because no copy could be kept for UndeleteTable. Try again, "
            "or ask an administrator to run `strata table discard`");
    }
    base_status_free(&status);
    return result;
}

/* ---- the request ---- */

static CH_WAITS struct base_status copy_and_commit(struct tab_admin *admin, table_meta *table,
                                                   bool keep)
{
    struct tab_master *master = admin->master;
    struct base_bytes name = ch_bytes_of(table->name);
    struct tab_resource *earlier;
    size_t count;
    BASE_TRY(tab_resource_list(admin, &tab_deleted_tables, base_bytes_cstr(admin->arena, name),
                               &earlier, &count));
    BASE_TRY(tab_master_check(master));
    if (keep)
        BASE_TRY(tab_master_change_table(master, name, set_closed, master, admin->deadline,
                                         admin->arena, &table));
    /* The copy of a failed attempt lacks later writes. */
    for (size_t i = 0; i < count; i++) {
        const tab_backup *copy = earlier[i].message;
        if (copy->table->id == table->id)
            BASE_TRY(tab_resource_delete(admin, &earlier[i]));
    }
    if (keep)
        BASE_TRY(try_copy(admin, table));
    return tab_delete_table(admin, table);
}

struct base_status tab_deletion_run(struct tab_admin *admin, struct base_bytes name, bool keep)
{
    struct tab_master *master = admin->master;
    struct tab_resource *kept;
    table_meta *table;
    size_t count;
    BASE_TRY(tab_admin_table(admin, name, &table));
    BASE_TRY(tab_check_unprotected(table));
    BASE_TRY(tab_check_no_mviews(admin, name));
    BASE_TRY(tab_backups_make_way(admin, name));
    keep = keep && master->config->keep_deleted_tables;
    if (keep && tab_disks_are_full(admin)) {
        warn_not_kept(admin, table, "the disks are nearly full");
        keep = false;
    }
    master->deleting = table->id;
    struct base_status status = copy_and_commit(admin, table, keep);
    master->deleting = 0;
    if (base_failed(status)) {
        tab_deletion_reopen(master, name);
        tab_master_poke(master); /* a cancelled call cannot reopen it */
    } else if (keep) {           /* the limits must hold while the worker is busy */
        const char *project = base_arena_printf(admin->arena, "%.*s/",
                                                BASE_FMT(tab_name_head(name, TAB_PROJECT_PARTS)));
        base_status_drop(tab_expire_deleted(admin, project, &kept, &count));
        tab_backup_worker_wake(master);
    }
    return status;
}
