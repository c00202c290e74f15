/* servers.c: see servers.h. METADATA is one array, which only the server of its tablet shows. */
#include "servers.h"

#include <sys/param.h>

#include "chassis/rpc_server.h"
#include "metadata/metadata.h"
#include "strata/tablet/v1/tablet.strata.h"

#define PB(Type) Strata__Tablet__V1__##Type
#define NEW(Type, prefix) CH_MESSAGE(ch_call_arena(call), PB(Type), strata__tablet__v1__##prefix)
#define METHOD(NAME) \
    (&strata__tablet__v1__tabletserver__service.methods[STRATA__TABLET__V1__TABLETSERVER__##NAME])

/* The assumptions. A server replays one tablet at a time. METADATA works on one call at a time. */
static const ch_time SORT = 2 * CH_S, REPLAY = 100 * CH_MS, UNLOAD = 200 * CH_MS,
                     META_CALL = 100 * CH_US, META_ROW = 2 * CH_US, META_SYNC = 2 * CH_MS;
enum { SEGMENTS = 4, FILE_BYTES = 48 << 20, REQUESTS_PER_S = 200, PASSED_TO = 100 };

struct row {
    struct base_buf key, value;
    uint8_t version[TAB_META_VERSION_BYTES];
    PB(TabletReport) report; /* if it is a tablet's; the id is its index, plus 1 */
    struct server *server;
    LIST_ENTRY(row) link;
};

struct servers servers;
static struct row root, *rows; /* by key: METADATA's one tablet, the tables, their tablets */
static size_t row_count;
static struct base_arena arena;
static ch_time metadata_until;

void make_file(struct ch_env *env, const char *path)
{
    struct blk_client *blk = blk_client_new(env, &(struct blk_client_options){ 0 });
    struct blk_writer *writer;
    uint64_t length;
    bench_must(blk_open_append(blk, path, &(struct blk_append_options){ .create = true }, CH_NEVER,
                               &writer, &length));
    blk_writer_close(writer);
    blk_client_free(blk);
}

static CH_WAITS struct base_status wait_until(struct server *server, ch_time time)
{
    return ch_outcome_status(ch_sleep_until(server->env, time) == CH_TIMEOUT ? CH_OK : CH_CANCELLED,
                             "work");
}

/* Waits for the work that came before, and then for this. */
static CH_WAITS struct base_status work(struct server *server, ch_time *until, ch_time ns)
{
    *until = MAX(*until, ch_now(server->env)) + ns;
    return wait_until(server, *until);
}

/* ---- METADATA ---- */

static size_t first_from(ProtobufCBinaryData key)
{
    size_t low = 0, high = row_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (base_bytes_cmp(base_buf_bytes(&rows[middle].key), ch_bytes_of(key)) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_in_root(ProtobufCBinaryData key)
{
    return base_bytes_cmp(ch_bytes_of(key), ch_bytes_of(root.report.end)) < 0;
}

struct server *server_of_metadata(bool of_root)
{
    return of_root ? root.server : rows[0].server;
}

static CH_WAITS struct base_status enter_metadata(struct server *server, ProtobufCBinaryData key)
{
    servers.calls++;
    BASE_TRY(work(server, &metadata_until, META_CALL));
    return server_of_metadata(is_in_root(key)) == server
               ? BASE_STATUS_OK
               : base_status_make(BASE_OUT_OF_RANGE, "not served here");
}

static CH_WAITS struct base_status on_scan(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    const PB(MetaScanRequest) *request = message;
    PB(MetaScanReply) *page = *reply = NEW(MetaScanReply, meta_scan_reply);
    BASE_TRY(enter_metadata(self, request->start));
    size_t at = first_from(request->start),
           end = request->end.len ? first_from(request->end) : row_count;
    size_t last = MIN(end, is_in_root(request->start) ? 1 : at + request->limit);
    page->rows = BASE_NEW_ARRAY(ch_call_arena(call), PB(MetaRow) *, last - at);
    for (; at < last; at++) {
        PB(MetaRow) *row = page->rows[page->n_rows++] = NEW(MetaRow, meta_row);
        row->key = ch_data_of(base_buf_bytes(&rows[at].key));
        row->value = ch_data_of(base_buf_bytes(&rows[at].value));
        row->version = ch_data_of(base_bytes(rows[at].version, TAB_META_VERSION_BYTES));
    }
    if (last < end)
        page->covered = ch_data_of(base_buf_bytes(&rows[last].key));
    metadata_until += (ch_time)page->n_rows * META_ROW;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_write(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    const PB(MetaWriteRequest) *request = message;
    struct server *server = self;
    struct row *row = &rows[first_from(request->row->key)];
    struct base_bytes version = base_bytes(row->version, sizeof(row->version));
    BASE_ASSERT(!request->delete_ &&
                base_bytes_eq(base_buf_bytes(&row->key), ch_bytes_of(request->row->key)));
    BASE_TRY(enter_metadata(server, request->row->key));
    if (!base_bytes_eq(version, ch_bytes_of(request->expected_version)) &&
        !base_bytes_eq(version, ch_bytes_of(request->row->version)))
        return base_status_make(BASE_FAILED_PRECONDITION, "another version");
    memcpy(row->version, request->row->version.data, sizeof(row->version));
    base_buf_clear(&row->value);
    base_buf_put_bytes(&row->value, ch_bytes_of(request->row->value));
    *reply = NEW(MetaWriteReply, meta_write_reply);
    return wait_until(server, ch_in(server->env, META_SYNC));
}

/* ---- tablets ---- */

static PB(TabletMeta) * record_of(const struct row *row, struct ch_call *call)
{
    PB(TabletMeta) * meta;
    bench_must(tab_meta_decode(base_bytes_dup(ch_call_arena(call), base_buf_bytes(&row->value)),
                               ch_call_arena(call), &meta));
    return meta;
}

static void save(struct row *row, const PB(TabletMeta) * meta)
{
    base_buf_clear(&row->value);
    ch_proto_encode(&meta->base, &row->value);
    row->version[0]++;
}

/* `to` may be NULL. */
static void hand_over(struct row *row, struct server *to)
{
    if (row->server) {
        LIST_REMOVE(row, link);
        row->server->count--;
        servers.unserved += !row->server->dead;
    }
    if (to) {
        LIST_INSERT_HEAD(&to->tablets, row, link);
        to->count++;
        servers.unserved--;
    }
    row->server = to;
}

static CH_WAITS struct base_status on_load(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    const PB(LoadRequest) *request = message;
    struct server *server = self;
    struct row *row = request->root ? &root : &rows[request->id - 1];
    servers.calls++;
    *reply = NEW(LoadReply, load_reply);
    BASE_TRY(work(server, &metadata_until, 2 * META_CALL)); /* for its record and its schema */
    if (row->server && row->server->dead)
        BASE_TRY(work(server, &server->replays_until, REPLAY));
    if (row->server == server)
        return BASE_STATUS_OK;
    if (!request->root) {
        PB(TabletMeta) *meta = record_of(row, call);
        if (!base_bytes_eq_str(ch_bytes_of(meta->server), server->incarnation))
            return base_status_make(BASE_FAILED_PRECONDITION, "not assigned to this server");
        BASE_ASSERT(!row->server || meta->n_redo == 1);
        meta->n_redo = 0;
        save(row, meta);
    }
    BASE_ASSERT(!row->server || row->server->dead);
    row->report.id = request->id;
    hand_over(row, server);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_unload(void *self, struct ch_call *call, const void *message,
                                             void **reply)
{
    const PB(UnloadRequest) *request = message;
    struct server *server = self;
    struct row *row = &rows[request->id - 1];
    servers.calls++;
    BASE_TRY(wait_until(server, ch_in(server->env, UNLOAD)));
    BASE_ASSERT(!request->drop && row->server == server);
    PB(TabletMeta) *meta = record_of(row, call);
    meta->server.len = meta->address.len = 0;
    save(row, meta);
    hand_over(row, NULL);
    *reply = NEW(UnloadReply, unload_reply);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_sort(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    const PB(SortLogRequest) *request = message;
    const char *path = base_bytes_cstr(ch_call_arena(call), ch_bytes_of(request->segments[0]));
    struct server *server = self, *dead = &servers.all[atoi(path + strlen("/tablet/log/"))];
    PB(SortLogReply) *sorted = *reply = NEW(SortLogReply, sort_log_reply);
    servers.calls++;
    BASE_ASSERT(dead->dead && request->n_segments > SEGMENTS);
    sorted->logs = BASE_NEW_ARRAY(ch_call_arena(call), PB(SortedLog) *, dead->count);
    for (struct row *row = LIST_FIRST(&dead->tablets); row; row = LIST_NEXT(row, link)) {
        PB(SortedLog) *log = sorted->logs[sorted->n_logs++] = NEW(SortedLog, sorted_log);
        log->tablet = row->report.id;
        log->path = request->directory;
    }
    return wait_until(server, ch_in(server->env, SORT));
}

/* The worst case: every tablet has changed since the last report, and every server is a door. */
static struct base_status on_report(void *self, struct ch_call *call, const void *message,
                                    void **reply)
{
    struct server *server = self;
    PB(ReportReply) *report = *reply = NEW(ReportReply, report_reply);
    servers.calls++;
    report->server = ch_data_str(server->incarnation);
    report->settled_files = UINT64_MAX;
    report->tablets = BASE_NEW_ARRAY(ch_call_arena(call), PB(TabletReport) *, server->count);
    for (struct row *row = LIST_FIRST(&server->tablets); row; row = LIST_NEXT(row, link)) {
        report->tablets[report->n_tablets++] = &row->report;
        report->busy_before = report->busy += row->report.load;
    }
    report->passed = BASE_NEW_ARRAY(ch_call_arena(call), PB(PassedOn) *, PASSED_TO);
    while (report->n_passed < PASSED_TO) {
        PB(PassedOn) *passed = report->passed[report->n_passed++] = NEW(PassedOn, passed_on);
        passed->tablet = 1 + ch_random_below(server->env, row_count);
        passed->requests = REQUESTS_PER_S / 4.0f;
    }
    return BASE_STATUS_OK;
}

static struct base_status on_schema(void *self, struct ch_call *call, const void *message,
                                    void **reply)
{
    servers.calls++;
    servers.told++;
    *reply = NEW(SetSchemaReply, set_schema_reply);
    return BASE_STATUS_OK;
}

/* ---- life ---- */

static int server_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct server *server = arg;
    struct ch_naming *naming = ch_naming_new(env, NAMES_ADDRESS);
    const char *address = base_arena_printf(&arena, "%s:7000", server->host);
    struct ch_server *rpc;
    struct ch_lock *lock;
    server->env = env;
    bench_must(ch_server_new(env, &(struct ch_server_options){ .address = address }, &rpc));
    ch_server_add_service(rpc, &strata__tablet__v1__tabletserver__service);
    ch_server_handle(rpc, METHOD(META_SCAN), on_scan, server);
    ch_server_handle(rpc, METHOD(META_WRITE), on_write, server);
    ch_server_handle(rpc, METHOD(LOAD), on_load, server);
    ch_server_handle(rpc, METHOD(UNLOAD), on_unload, server);
    ch_server_handle(rpc, METHOD(SORT_LOG), on_sort, server);
    ch_server_handle(rpc, METHOD(REPORT), on_report, server);
    ch_server_handle(rpc, METHOD(SET_SCHEMA), on_schema, server);
    bench_must(ch_server_start(rpc));
    ch_server_set_serving(rpc, true);
    bench_must(ch_lock_acquire(
        naming, base_arena_printf(&arena, "/local/locks/tabletserver/%s", server->name),
        base_bytes_str(address), ch_in(env, 30 * CH_S), &lock));
    snprintf(server->incarnation, sizeof(server->incarnation), "%s@%d", server->name,
             (int)ch_lock_epoch(lock));
    for (int i = 1; i <= SEGMENTS; i++)
        make_file(env, base_arena_printf(&arena, "/tablet/log/%s/%08d", server->incarnation, i));
    servers.started++;
    ch_sleep_until(env, CH_NEVER);
    ch_server_stop(rpc, ch_now(env));
    ch_lock_free(lock);
    ch_naming_free(naming);
    return 0;
}

void server_die(struct server *server)
{
    ch_sim_pause(server->node, true);
    servers.unserved += server->dead ? 0 : server->count;
    server->dead = true;
}

void server_restart(struct server *server)
{
    BASE_ASSERT(server->count == 0);
    ch_sim_crash(server->node);
    ch_yield(); /* its fibers end */
    server->dead = false;
    ch_sim_start(server->node, server_main, server);
}

/* ---- the beginning ---- */

static void describe(struct row *row, const PB(TabletMeta) * meta)
{
    row->report = (PB(TabletReport))STRATA__TABLET__V1__TABLET_REPORT__INIT;
    row->report.table = meta->table;
    row->report.start = meta->start;
    row->report.end = meta->end;
    row->report.serving = row->report.replayed = true;
    row->report.file_bytes = meta->n_files * FILE_BYTES;
    row->report.requests = REQUESTS_PER_S;
    row->report.load = 0.01f;
    servers.unserved++;
}

static void add_tablet(PB(TabletMeta) * meta)
{
    struct row *row = &rows[row_count++];
    meta->id = row_count;
    tab_meta_key(&row->key, meta->table, ch_bytes_of(meta->end));
    save(row, meta);
    describe(row, meta);
}

static void add_metadata(void)
{
    PB(TabletMeta) first = STRATA__TABLET__V1__TABLET_META__INIT, second = first;
    base_buf_put_bytes(&root.key, TAB_META_ROOT_END);
    first.end = second.start = ch_data_of(base_buf_bytes(&root.key));
    describe(&root, &first);
    add_tablet(&second);
}

static void add_table(size_t number)
{
    PB(TableMeta) table = STRATA__TABLET__V1__TABLE_META__INIT;
    struct row *row = &rows[row_count++];
    table.id = TAB_TABLE_FIRST + number;
    table.name = ch_data_str(base_arena_printf(&arena, TABLE_FORMAT, number));
    table.next_family = 1;
    tab_meta_schema_key(&row->key, 't', ch_bytes_of(table.name));
    ch_proto_encode(&table.base, &row->value);
}

static ProtobufCBinaryData start_of(size_t tablet)
{
    return ch_data_str(
        tablet % TABLETS_A_TABLE ? base_arena_printf(&arena, "customer#%015zu", tablet) : "");
}

static CH_WAITS void add_users_tablet(struct ch_env *env, size_t number,
                                      const struct server *writer)
{
    PB(TabletMeta) meta = STRATA__TABLET__V1__TABLET_META__INIT;
    PB(SstableMeta) files[FILES_A_TABLET], *list[FILES_A_TABLET];
    meta.table = TAB_TABLE_FIRST + number / TABLETS_A_TABLE;
    meta.start = start_of(number);
    meta.end = start_of(number + 1);
    meta.files = list;
    for (size_t i = 0; i < FILES_A_TABLET; i++) {
        char *path = base_arena_printf(&arena, "/tablet/sst/%s/%08zu", writer->incarnation,
                                       1 + number * FILES_A_TABLET + i);
        make_file(env, path);
        files[i] = (PB(SstableMeta))STRATA__TABLET__V1__SSTABLE_META__INIT;
        files[i].path = ch_data_str(path);
        files[i].length = FILE_BYTES;
        files[i].first_row = meta.start;
        files[i].last_row = meta.end;
        list[meta.n_files++] = &files[i];
    }
    add_tablet(&meta);
}

void servers_new(struct ch_sim *sim, size_t count, size_t tablets)
{
    struct ch_env *env = ch_sim_tester_env(sim);
    servers.all = BASE_NEW_ARRAY(&arena, struct server, count);
    servers.count = count;
    for (size_t i = 0; i < count; i++) {
        struct server *server = &servers.all[i];
        snprintf(server->name, sizeof(server->name), "%04zu", i);
        snprintf(server->host, sizeof(server->host), "10.1.%d.%d", (int)i / 200, (int)i % 200 + 1);
        server->node = ch_sim_node(sim, server->name, server->host);
        ch_sim_start(server->node, server_main, server);
        while (servers.started <= i)
            ch_sleep_until(env, ch_in(env, CH_MS));
    }
    rows = BASE_NEW_ARRAY(&arena, struct row, 1 + tablets / TABLETS_A_TABLE + tablets);
    add_metadata();
    for (size_t i = 0; i < tablets / TABLETS_A_TABLE; i++)
        add_table(i);
    for (size_t i = 0; i < tablets; i++)
        add_users_tablet(env, i, &servers.all[i * count / tablets]);
}

void servers_free(void)
{
    for (size_t i = 0; i < row_count; i++) {
        base_buf_free(&rows[i].key);
        base_buf_free(&rows[i].value);
    }
    base_buf_free(&root.key);
    base_arena_free(&arena);
}
