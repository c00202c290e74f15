/* tablet_backup.c: a tabletserver's two small parts in backups (master/backup/backup.h). */
#include "chassis/fault.h"
#include "server/internal.h"

/* Flushes the writes that entered the tablet before its table was closed. */
static CH_WAITS struct base_status flush_last_writes(struct tab_tablet *tablet, ch_time deadline)
{
    if (!tab_schema_is_closed(tablet->schema))
        return base_status_make(BASE_UNAVAILABLE, "the table is not closed here");
    BASE_TRY(tab_tablet_pause(tablet, deadline));
    tab_tablet_resume(tablet);
    return tab_tablet_flush(tablet, true, deadline);
}

static CH_WAITS struct base_status checkpoint(struct tab_tablet *tablet,
                                              const Strata__Tablet__V1__CheckpointRequest *request,
                                              ch_time deadline, struct base_arena *arena,
                                              void **reply)
{
    if (tablet && !request->unflushed)
        BASE_TRY(tab_tablet_flush(tablet, true, deadline));
    if (tablet && request->closed) /* after a flush, because those writes may wait for memory */
        BASE_TRY(flush_last_writes(tablet, deadline));
    if (!tablet || !tab_store_alive(tablet->store, deadline) || tablet->state != TAB_SERVING)
        return base_status_make(BASE_OUT_OF_RANGE, "the row is not served here");
    /* Not flushed_seq: a range that was deleted since may have left some of the files already. */
    Strata__Tablet__V1__TabletMeta *meta = *reply = BASE_NEW(arena, Strata__Tablet__V1__TabletMeta);
    tab__describe(tablet, tablet->view, tablet->applied_seq, arena, meta);
    meta->n_files = 0;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        if (meta->files[i]->group != TAB_CHANGES)
            meta->files[meta->n_files++] = meta->files[i];
    return BASE_STATUS_OK;
}

CH_WAITS struct base_status tab_on_checkpoint(void *self, struct ch_call *call, const void *message,
                                              void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__CheckpointRequest *request = message;
    BASE_TRY(ch_fault(server->env, "tablet_checkpoint"));
    struct tab_tablet *tablet = tab_server_find(server, request->table, ch_bytes_of(request->row));
    struct base_status status =
        checkpoint(tablet, request, tab_call_deadline(server, call), ch_call_arena(call), reply);
    tab_tablet_unref(tablet);
    return status;
}

struct base_status tab__adopt_files(struct tab_tablet *tablet, ch_time deadline)
{
    struct tab_store *store = tablet->store;
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    Strata__Tablet__V1__TabletMeta meta;
    size_t tried = 0;
    tab__describe(tablet, tablet->view, tablet->flushed_seq, &arena, &meta);
    for (; tried < meta.n_files && !base_failed(status); tried++) {
        struct tab_sstable **file = &tablet->view->files[tried];
        char path[256];
        tab__file_path(store, path, sizeof(path));
        status = blk_link(store->blk, (*file)->path, path, deadline);
        meta.files[tried]->path = ch_data_str(base_arena_strdup(&arena, path));
        tab_sstable_unref(*file);
        *file = tab_sstable_new(&store->shelf, meta.files[tried]);
    }
    if (!base_failed(status))
        status = ch_fault(store->env, "tablet_adopt");
    bool unnamed = base_failed(status);
    if (!unnamed) {
        status = tab__save(tablet, &meta, deadline);
        unnamed = base_failed(status) && status.code != BASE_DEADLINE_EXCEEDED &&
                  tab_store_alive(store, deadline);
    }
    for (size_t i = 0; i < tried; i++)
        tablet->view->files[i]->garbage = unnamed;
    base_arena_free(&arena);
    return status;
}
