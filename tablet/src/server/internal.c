/* internal.c: the service strata.tablet.v1.Tabletserver, which the master and other servers
 * call. */

#include "chassis/fault.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "chassis/startup.h"
#include "internal.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { META_SCAN_MAX = 1000, META_SCAN_BYTES = 2 << 20, LOOK_TIMEOUT_S = 5 };

/* ---- load, unload, split ---- */

static bool is_loading(const struct tab_server *server, uint64_t id)
{
    for (const struct tab_loading *loading = server->loading; loading; loading = loading->next)
        if (loading->id == id)
            return true;
    return false;
}

/* Whether the tablet is being unloaded, and METADATA has not confirmed it yet. */
static bool is_leaving(const struct tab_server *server, uint64_t id)
{
    for (size_t i = 0; i < server->tablet_count; i++)
        if (server->tablets[i]->id == id && server->tablets[i]->state == TAB_LEAVING)
            return true;
    return false;
}

void tab_loading_begin(struct tab_server *server, struct tab_loading *loading, uint64_t id)
{
    *loading = (struct tab_loading){ server->loading, id };
    server->loading = loading;
}

void tab_loading_end(struct tab_server *server, struct tab_loading *loading)
{
    struct tab_loading **link = &server->loading;
    while (*link != loading)
        link = &(*link)->next;
    *link = loading->next;
}

/* Reads the tablet's record, from METADATA or, for the root tablet, from naming. Checks that it
 * names this server, and finishes a split that was decided. */
static CH_WAITS struct base_status read_record(struct tab_server *server,
                                               const Strata__Tablet__V1__LoadRequest *request,
                                               ch_time deadline, struct base_arena *arena,
                                               Strata__Tablet__V1__TabletMeta **meta,
                                               uint8_t *version, uint64_t *root_version)
{
    struct tab_metadata *metadata = server->store.metadata;
    BASE_TRY(request->root
                 ? tab_metadata_root(metadata, deadline, arena, meta, root_version)
                 : tab_meta_get_tablet(metadata, request->table, ch_bytes_of(request->end),
                                       deadline, arena, meta, version));
    if ((*meta)->id != request->id ||
        !base_bytes_eq_str(ch_bytes_of((*meta)->server), server->store.server))
        return base_status_make(BASE_FAILED_PRECONDITION, "tablet %llx is not assigned to %s",
                                (unsigned long long)request->id, server->store.server);
    if (!(*meta)->left)
        return BASE_STATUS_OK;
    if ((*meta)->merge) /* a master decides it before it assigns the tablet */
        return base_status_make(BASE_UNAVAILABLE, "the tablet is being merged");
    BASE_TRY(tab_meta_ensure_tablet(metadata, (*meta)->left, deadline, NULL));
    (*meta)->left = NULL;
    return tab_meta_put_tablet(metadata, *meta, version, false, deadline);
}

static CH_WAITS struct base_status schema_for(struct tab_server *server,
                                              const Strata__Tablet__V1__LoadRequest *request,
                                              bool fresh, ch_time deadline,
                                              struct tab_schema **schema)
{
    if (request->table == TAB_TABLE_METADATA) {
        *schema = tab_schema_ref(server->metadata_schema);
        return BASE_STATUS_OK;
    }
    struct base_status status =
        tab_server_schema(server, ch_bytes_of(request->table_name), fresh, deadline, schema);
    if (!base_failed(status) && (*schema)->table != request->table) {
        tab_schema_unref(*schema);
        status =
            tab_server_schema(server, ch_bytes_of(request->table_name), true, deadline, schema);
    }
    if (!base_failed(status) && (*schema)->table != request->table) {
        tab_schema_unref(*schema);
        *schema = NULL;
        status = base_status_make(BASE_NOT_FOUND, "table %llu no longer exists",
                                  (unsigned long long)request->table);
    }
    return status;
}

static CH_WAITS struct base_status load(struct tab_server *server,
                                        const Strata__Tablet__V1__LoadRequest *request,
                                        ch_time deadline)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TabletMeta *meta;
    uint8_t version[TAB_META_VERSION_BYTES] = { 0 };
    uint64_t root_version = 0;
    struct tab_schema *schema = NULL;
    struct tab_tablet *tablet = NULL;
    /* Do not wait long for METADATA: the master, which waits for this load, may have to bring
     * METADATA back first. */
    ch_time look = ch_in(server->env, LOOK_TIMEOUT_S * CH_S);
    look = look < deadline ? look : deadline;
    struct base_status status = ch_fault(server->env, "tablet_load");
    if (!base_failed(status))
        status = read_record(server, request, look, &arena, &meta, version, &root_version);
    /* The last server may have known a newer family, whose cells this one would take for
     * garbage. */
    if (!base_failed(status))
        status = schema_for(server, request, true, look, &schema);
    if (!base_failed(status))
        status =
            tab_tablet_load(&server->store, meta, version, root_version, schema, deadline, &tablet);
    if (!base_failed(status)) {
        tab_server_add(server, tab_tablet_ref(tablet)); /* it may be dropped during the next wait */
        struct tab_schema *newest = NULL; /* it may have changed while the tablet was loading */
        if (base_status_drop(schema_for(server, request, false, deadline, &newest)) == BASE_OK) {
            tab_tablet_set_schema(tablet, newest);
            tab_schema_unref(newest);
        }
        ch_info(server->env, "serving tablet %llx of table %llu", (unsigned long long)tablet->id,
                (unsigned long long)tablet->table);
    }
    tab_tablet_unref(tablet);
    tab_schema_unref(schema);
    base_arena_free(&arena);
    return status;
}

/* The master assigned a tablet before it knew that this server retires. While the record names this
 * server, no other may serve the tablet. */
static CH_WAITS struct base_status give_back(struct tab_server *server,
                                             const Strata__Tablet__V1__LoadRequest *request)
{
    struct tab_metadata *metadata = server->store.metadata;
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TabletMeta *meta;
    uint8_t version[TAB_META_VERSION_BYTES] = { 0 };
    uint64_t root_version = 0;
    ch_time deadline = ch_in(server->env, LOOK_TIMEOUT_S * CH_S);
    struct base_status status =
        read_record(server, request, deadline, &arena, &meta, version, &root_version);
    if (!base_failed(status)) {
        meta->server = meta->address = ch_data_str("");
        status = request->root ? tab_metadata_root_write(metadata, meta, deadline, &root_version)
                               : tab_meta_put_tablet(metadata, meta, version, false, deadline);
    }
    base_status_free(&status); /* after a failure the master calls again */
    base_arena_free(&arena);
    return base_status_make(BASE_UNAVAILABLE, "%s takes no tablets now", server->store.server);
}

static CH_WAITS struct base_status on_load(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__LoadRequest *request = message;
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__LoadReply,
                        strata__tablet__v1__load_reply);
    /* The master sees the lock before the log is open, and would pause after a refusal. */
    if (!server->serving && ch_starting(server->env))
        (void)!ch_cond_wait(&server->store.work, ch_in(server->env, 200 * CH_MS));
    struct tab_tablet *present = tab_server_find_id(server, request->id);
    if (present) {
        tab_tablet_unref(present);
        return BASE_STATUS_OK;
    }
    if (!server->serving || server->stopping || server->store.log_needed)
        return base_status_make(BASE_UNAVAILABLE, "%s takes no tablets now", server->store.server);
    if (is_leaving(server, request->id))
        return base_status_make(BASE_UNAVAILABLE, "tablet %llx is being unloaded",
                                (unsigned long long)request->id);
    if (is_loading(server, request->id))
        return base_status_make(BASE_UNAVAILABLE, "tablet %llx is being loaded",
                                (unsigned long long)request->id);
    struct tab_loading loading;
    tab_loading_begin(server, &loading, request->id);
    struct base_status status = server->retiring
                                    ? give_back(server, request)
                                    : load(server, request, tab_call_deadline(server, call));
    tab_loading_end(server, &loading);
    if (base_failed(status) && !server->retiring)
        ch_warn(server->env, "cannot load a tablet: %s", base_status_text(&status));
    return status;
}

static CH_WAITS struct base_status on_unload(void *self, struct ch_call *call, const void *message,
                                             void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__UnloadRequest *request = message;
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__UnloadReply,
                        strata__tablet__v1__unload_reply);
    struct tab_tablet *tablet = tab_server_find_id(server, request->id);
    if (!tablet)
        return is_loading(server, request->id) || is_leaving(server, request->id)
                   ? base_status_make(BASE_UNAVAILABLE, "the tablet is being loaded or unloaded")
                   : BASE_STATUS_OK;
    struct base_status status = BASE_STATUS_OK;
    if (request->drop)
        tab_tablet_end(tablet, true);
    else
        status = tab_tablet_unload(tablet, tab_call_deadline(server, call));
    if (tablet->state == TAB_GONE)
        tab_server_remove(server, tablet);
    tab_tablet_unref(tablet);
    return status;
}

static CH_WAITS struct base_status on_split(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__SplitRequest *request = message;
    Strata__Tablet__V1__SplitReply *response = CH_MESSAGE(
        ch_call_arena(call), Strata__Tablet__V1__SplitReply, strata__tablet__v1__split_reply);
    *reply = response;
    struct tab_tablet *tablet = tab_server_find_id(server, request->id);
    if (!tablet)
        return base_status_make(BASE_OUT_OF_RANGE, "tablet %llx is not served here",
                                (unsigned long long)request->id);
    struct base_buf row = { 0 };
    struct base_status status = BASE_STATUS_OK;
    base_buf_put_bytes(&row, request->by_load ? base_buf_bytes(&tablet->load.middle)
                                              : ch_bytes_of(request->row));
    if (row.len == 0 && !request->by_load) {
        status = tab_tablet_flush(tablet, true, tab_call_deadline(server, call));
        if (!base_failed(status) && !tab_tablet_middle(tablet, &row))
            status =
                base_status_make(BASE_FAILED_PRECONDITION, "tablet %llx has no row to split at",
                                 (unsigned long long)request->id);
    }
    if (!base_failed(status))
        status =
            tab_server_split(server, tablet, base_buf_bytes(&row), tab_call_deadline(server, call),
                             &response->left, &response->right);
    response->row = ch_data_of(base_buf_keep(ch_call_arena(call), &row));
    tab_tablet_unref(tablet);
    return status;
}

static CH_WAITS struct base_status on_drop_range(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__DropRangeRequest *request = message;
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__DropRangeReply,
                        strata__tablet__v1__drop_range_reply);
    struct tab_tablet *tablet = tab_server_find_id(server, request->id);
    if (!tablet)
        return base_status_make(BASE_OUT_OF_RANGE, "tablet %llx is not served here",
                                (unsigned long long)request->id);
    struct base_status status =
        tab_tablet_drop_range(tablet, ch_bytes_of(request->start), ch_bytes_of(request->end),
                              tab_call_deadline(server, call));
    tab_tablet_unref(tablet);
    return status;
}

/* A write that entered the log before its table had a change stream is not recorded. If it were
 * applied after the stream's beginning, both a scan and the stream could miss it. */
static CH_WAITS struct base_status await_unrecorded(struct tab_server *server, uint64_t table,
                                                    ch_time deadline)
{
    for (size_t i = 0; i < server->tablet_count;) {
        struct tab_tablet *tablet = server->tablets[i++];
        if (tablet->table != table || !tablet->schema->stream ||
            tablet->applied_seq >= tablet->unrecorded_seq)
            continue;
        tab_tablet_ref(tablet);
        enum ch_outcome outcome = ch_cond_wait(&tablet->changed, deadline);
        tab_tablet_unref(tablet);
        BASE_TRY(ch_outcome_status(outcome, "waiting for the commit log"));
        i = 0; /* The list may have changed. */
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_set_schema(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__SetSchemaRequest *request = message;
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__SetSchemaReply,
                        strata__tablet__v1__set_schema_reply);
    if (!request->table)
        return base_status_make(BASE_INVALID_ARGUMENT, "SetSchema: no table");
    /* On full disks a new GC rule starts a compaction. An idle server does not know of them yet. */
    if (!request->table->deleted)
        base_status_drop(tab_space_check(&server->store.space));
    tab_server_set_schema(server, request->table);
    return await_unrecorded(server, request->table->id, tab_call_deadline(server, call));
}

static CH_WAITS struct base_status on_locate(void *self, struct ch_call *call, const void *message,
                                             void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__LocateRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Tablet__V1__LocateReply *found =
        CH_MESSAGE(arena, Strata__Tablet__V1__LocateReply, strata__tablet__v1__locate_reply);
    ch_time deadline = tab_call_deadline(server, call);
    struct tab_schema *schema;
    struct tab_tablet *tablet;
    struct tab_location location;
    BASE_TRY(tab_server_schema(server, ch_bytes_of(request->table_name), false, deadline, &schema));
    /* A server that passes nothing on never finds out that what it remembers is stale. */
    tab_metadata_forget(server->store.metadata, schema->table, ch_bytes_of(request->row));
    struct base_status status = tab_route_find(server, schema, ch_bytes_of(request->row), false,
                                               deadline, arena, &tablet, &location);
    if (!base_failed(status) && tablet) {
        found->address = ch_data_str(server->store.address);
        found->start = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->start)));
        found->end = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->end)));
        tab_tablet_unref(tablet);
    } else if (!base_failed(status)) {
        found->address = ch_data_str(base_arena_strdup(arena, location.address));
        found->start = ch_data_of(location.start);
        found->end = ch_data_of(location.end);
    }
    tab_schema_unref(schema);
    *reply = found;
    return status;
}

/* ---- METADATA ---- */

struct meta_cells {
    struct base_bytes version, value;
    uint64_t rank;
    bool found;
};

/* A recovery may save only one of a row's two cells from a damaged file. Such a row counts as
 * missing, so that it can be created again. */
static CH_WAITS void read_meta_cells(struct tab_cursor *cursor, struct base_arena *arena,
                                     struct meta_cells *cells)
{
    struct tab_cell_view cell;
    bool has_value = false;
    *cells = (struct meta_cells){ 0 };
    while (tab_row_reader_next_cell(&cursor->reader, &cell)) {
        has_value |= base_bytes_eq_str(cell.qualifier, "d");
        if (base_bytes_eq_str(cell.qualifier, "v"))
            cells->version = base_bytes_dup(arena, cell.value);
        else if (base_bytes_eq_str(cell.qualifier, "d"))
            cells->value = base_bytes_dup(arena, cell.value);
        else if (cell.value.len == 8)
            cells->rank = base_get_be64(cell.value.data);
    }
    if (cells->version.len > 0 && !has_value) {
        ch_sim_probe(cursor->tablet->store->env, "tablet METADATA row is partial");
        cells->version = BASE_BYTES_EMPTY;
    }
    cells->found = cells->version.len > 0;
}

static struct base_status find_meta(struct tab_server *server, struct base_bytes key,
                                    struct tab_tablet **tablet)
{
    *tablet = tab_server_find(server, TAB_TABLE_METADATA, key);
    if (*tablet)
        tab_load_count(&(*tablet)->load, key, false);
    return *tablet
               ? BASE_STATUS_OK
               : base_status_make(BASE_OUT_OF_RANGE, "that part of METADATA is not served here");
}

static CH_WAITS struct base_status scan_meta(struct tab_tablet *tablet,
                                             const Strata__Tablet__V1__MetaScanRequest *request,
                                             struct base_arena *arena,
                                             Strata__Tablet__V1__MetaScanReply *reply)
{
    size_t limit =
               request->limit && request->limit < META_SCAN_MAX ? request->limit : META_SCAN_MAX,
           bytes = 0;
    struct tab_cursor cursor;
    struct base_bytes key, end = ch_bytes_of(request->end),
                           tablet_end = base_bytes_dup(arena, base_buf_bytes(&tablet->end));
    bool cut = tablet_end.len && (end.len == 0 || base_bytes_cmp(tablet_end, end) < 0);
    if (cut)
        end = tablet_end;
    reply->rows = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__MetaRow *, limit);
    reply->covered = ch_data_of(cut ? tablet_end : BASE_BYTES_EMPTY);
    tab_cursor_open(&cursor, tablet, NULL, (struct tab_read_hint){ .column_cells = 1 });
    tab_row_reader_seek(&cursor.reader, ch_bytes_of(request->start));
    while (tab_row_reader_next_row(&cursor.reader, &key) &&
           (end.len == 0 || base_bytes_cmp(key, end) < 0)) {
        if (reply->n_rows == limit || bytes > META_SCAN_BYTES) {
            reply->covered = ch_data_of(base_bytes_dup(arena, key));
            break;
        }
        struct meta_cells cells;
        struct base_bytes kept = base_bytes_dup(arena, key);
        read_meta_cells(&cursor, arena, &cells);
        if (!cells.found)
            continue;
        Strata__Tablet__V1__MetaRow *row =
            CH_MESSAGE(arena, Strata__Tablet__V1__MetaRow, strata__tablet__v1__meta_row);
        row->key = ch_data_of(kept);
        row->version = ch_data_of(cells.version);
        row->value = ch_data_of(cells.value);
        reply->rows[reply->n_rows++] = row;
        bytes += cells.value.len + kept.len;
    }
    BASE_TRY(tab_cursor_close(&cursor, BASE_STATUS_OK));
    if (!tab_store_alive(tablet->store, ch_context_deadline(CH_NEVER)) ||
        tablet->state != TAB_SERVING)
        return base_status_make(BASE_OUT_OF_RANGE, "that part of METADATA moved while it was read");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_meta_scan(void *self, struct ch_call *call,
                                                const void *message, void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__MetaScanRequest *request = message;
    struct tab_tablet *tablet;
    BASE_TRY(find_meta(server, ch_bytes_of(request->start), &tablet));
    Strata__Tablet__V1__MetaScanReply *response =
        CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__MetaScanReply,
                   strata__tablet__v1__meta_scan_reply);
    struct base_status status = scan_meta(tablet, request, ch_call_arena(call), response);
    tab_tablet_unref(tablet);
    *reply = response;
    return status;
}

/* Whether the row has the version that the write expects. *done: the row is already as the write
 * would leave it, because an earlier copy of the write succeeded. */
static CH_WAITS struct base_status check_version(
    struct tab_tablet *tablet, const Strata__Tablet__V1__MetaWriteRequest *request,
    struct base_arena *arena, bool *done)
{
    struct tab_cursor cursor;
    struct meta_cells cells = { 0 };
    if (tab_cursor_open_row(&cursor, tablet, ch_bytes_of(request->row->key),
                            (struct tab_read_hint){ .column_cells = 1 }))
        read_meta_cells(&cursor, arena, &cells);
    BASE_TRY(tab_cursor_close(&cursor, BASE_STATUS_OK));
    *done = request->delete_ ? !cells.found
                             : base_bytes_eq(cells.version, ch_bytes_of(request->row->version));
    if (*done || (base_bytes_eq(cells.version, ch_bytes_of(request->expected_version)) &&
                  (cells.found || request->rank >= cells.rank)))
        return BASE_STATUS_OK;
    BASE_TRY(tab_store_check(tablet->store));
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "METADATA: the row's version is not the expected one");
}

static void encode_meta(struct tab_server *server,
                        const Strata__Tablet__V1__MetaWriteRequest *request, struct tab_edit *edit)
{
    struct base_bytes key = ch_bytes_of(request->row->key);
    const struct tab_family *family = &server->metadata_schema->families[0];
    if (request->delete_) {
        tab_edit_delete_row(edit, key);
        uint8_t rank[8];
        base_put_be64(rank, request->rank);
        if (request->rank)
            tab_edit_set_cell(edit, key, &server->metadata_schema->families[1], BASE_BYTES_LIT("r"),
                              ch_wall_us(server->env), base_bytes(rank, sizeof(rank)));
        return;
    }
    tab_edit_set_cell(edit, key, family, BASE_BYTES_LIT("d"), 0, ch_bytes_of(request->row->value));
    tab_edit_set_cell(edit, key, family, BASE_BYTES_LIT("v"), 0,
                      ch_bytes_of(request->row->version));
}

static CH_WAITS struct base_status write_meta(struct tab_server *server, struct tab_tablet *tablet,
                                              struct ch_call *call,
                                              const Strata__Tablet__V1__MetaWriteRequest *request)
{
    ch_time deadline = tab_call_deadline(server, call);
    struct tab_write *write;
    bool done = false;
    BASE_TRY(tab_write_begin(tablet, ch_bytes_of(request->row->key), 2, true, deadline, &write));
    struct base_status status = check_version(tablet, request, ch_call_arena(call), &done);
    if (!done)
        encode_meta(server, request, &write->edit);
    return tab_write_finish(write, status, deadline);
}

static CH_WAITS struct base_status on_meta_write(void *self, struct ch_call *call,
                                                 const void *message, void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__MetaWriteRequest *request = message;
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__MetaWriteReply,
                        strata__tablet__v1__meta_write_reply);
    if (!request->row || request->row->key.len == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "MetaWrite: no row");
    struct tab_tablet *tablet;
    BASE_TRY(find_meta(server, ch_bytes_of(request->row->key), &tablet));
    struct base_status status = write_meta(server, tablet, call, request);
    tab_tablet_unref(tablet);
    return status;
}

void tab_register_internal(struct tab_server *server)
{
#define ON(NAME) [STRATA__TABLET__V1__TABLETSERVER__##NAME]
    static ch_unary_fn *const handlers[] = {
        ON(LOAD) = on_load,
        ON(UNLOAD) = on_unload,
        ON(MERGE) = tab_on_merge,
        ON(SPLIT) = on_split,
        ON(DROP_RANGE) = on_drop_range,
        ON(CHECKPOINT) = tab_on_checkpoint,
        ON(SET_SCHEMA) = on_set_schema,
        ON(LOCATE) = on_locate,
        ON(READ_ROW) = tab_on_read_row,
        ON(READ_PAGES) = tab_on_read_pages,
        ON(SET_HORIZON) = tab_on_set_horizon,
        ON(WRITE_RUN) = tab_on_write_run,
        ON(REPORT) = tab_on_report,
        ON(SORT_LOG) = tab_on_sort_log,
        ON(META_SCAN) = on_meta_scan,
        ON(META_WRITE) = on_meta_write,
    };
    const struct ch_service *service = &strata__tablet__v1__tabletserver__service;
    ch_server_add_service(server->rpc, service);
    for (size_t i = 0; i < sizeof(handlers) / sizeof(handlers[0]); i++)
        if (handlers[i])
            ch_server_handle(server->rpc, &service->methods[i], handlers[i], server);
}
