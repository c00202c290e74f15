/* master_assign.c: assigns a tablet to a server. The tablet's record names the server first, then
 * the server loads the tablet. If only the first succeeds, the next pass has the tablet loaded. */
#include "chassis/fault.h"
#include "master.h"
#include "strata/tablet/v1/tablet.strata.h"

struct base_status tab_master_load(struct tab_master *master,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const char *table_name, const char *address, ch_time deadline)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__LoadRequest request = STRATA__TABLET__V1__LOAD_REQUEST__INIT;
    void *reply;
    request.table = meta->table;
    request.end = meta->end;
    request.id = meta->id;
    request.root = meta->table == TAB_TABLE_METADATA && meta->start.len == 0;
    request.table_name = ch_data_str(table_name);
    struct base_status status =
        tab_master_call(master, address, STRATA__TABLET__V1__TABLETSERVER__LOAD, &request, deadline,
                        &arena, &reply);
    base_arena_free(&arena);
    return base_status_wrap(status, "tablet %llx", (unsigned long long)meta->id);
}

struct base_status tab_master_drop(struct tab_master *master, const char *address, uint64_t tablet)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__UnloadRequest request = STRATA__TABLET__V1__UNLOAD_REQUEST__INIT;
    void *reply;
    request.id = tablet;
    request.drop = true;
    struct base_status status =
        tab_master_call(master, address, STRATA__TABLET__V1__TABLETSERVER__UNLOAD, &request,
                        ch_in(master->env, 2 * CH_S), &arena, &reply);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_master_assign(struct tab_master *master,
                                     Strata__Tablet__V1__TabletMeta *meta, uint8_t *version,
                                     uint64_t *root_version, const char *table_name,
                                     const struct tab_live *to, ch_time deadline)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    if (meta->merge) {
        status = tab_meta_decide_merge(master->metadata, &meta, deadline, &arena);
    } else if (meta->left) {
        status = tab_meta_ensure_tablet(master->metadata, meta->left, deadline, NULL);
        meta->left = NULL;
    }
    meta->server = ch_data_str(to->server);
    meta->address = ch_data_str(to->address);
    if (!base_failed(status))
        status = root_version
                     ? tab_metadata_root_write(master->metadata, meta, deadline, root_version)
                     : tab_meta_put_tablet(master->metadata, meta, version, false, deadline);
    if (!base_failed(status))
        status = ch_fault(master->env, "tablet_assigned");
    if (!base_failed(status))
        status = tab_master_load(master, meta, table_name, to->address, deadline);
    base_arena_free(&arena);
    return status;
}
