/* server.c: a tabletserver's life, its tablets and its schemas: see server.h.
 *
 * - Start: registers the handlers.
 * - Serve: takes the lock /<cell>/locks/tabletserver/<id>, whose value is this server's address.
 *   Opens the commit log under the lock's epoch, and starts upkeep. The master sees the lock and
 *   assigns tablets.
 * - Lock refused, on a degraded machine: only forwards requests, until it gets the lock.
 * - Lock in doubt: keeps its tablets and its log, but neither serves nor writes.
 * - Lock lost: the process ends (Bigtable 5.2).
 * - Retire: unloads every tablet (retire.c).
 * - Stop: closes the log and releases the lock. */
#include "server.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/sim.h"
#include "server/api/billing.h"
#include "base/search.h"
#include "chassis/log.h"
#include "chassis/rpc_lock.h"
#include "chassis/sample.h"
#include "chassis/startup.h"
#include "internal.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/tablet.h"
#include "server/api/statistics.h"
#include "server/store/horizons.h"
#include "upkeep.h"

enum { LOCK_TIMEOUT_S = 600, LOCK_AGAIN_MS = 1000, SCHEMAS_MAX = 10000 };

/* ---- tablets ---- */

static int order(const struct tab_tablet *tablet, uint64_t table, struct base_bytes start)
{
    if (tablet->table != table)
        return tablet->table < table ? -1 : 1;
    return base_bytes_cmp(base_buf_bytes(&tablet->start), start);
}

/* How many tablets begin at or before (table, row). */
static size_t tablets_upto(const struct tab_server *server, uint64_t table, struct base_bytes row)
{
    return BASE_SEARCH(i, server->tablet_count, order(server->tablets[i], table, row) <= 0);
}

struct tab_tablet *tab_server_find(struct tab_server *server, uint64_t table, struct base_bytes row)
{
    size_t at = tablets_upto(server, table, row);
    if (at == 0)
        return NULL;
    struct tab_tablet *tablet = server->tablets[at - 1];
    bool here =
        tablet->table == table && tab_tablet_holds(tablet, row) && tablet->state == TAB_SERVING;
    return here ? tab_tablet_ref(tablet) : NULL;
}

struct tab_tablet *tab_server_find_id(struct tab_server *server, uint64_t id)
{
    for (size_t i = 0; i < server->tablet_count; i++)
        if (server->tablets[i]->id == id && server->tablets[i]->state == TAB_SERVING)
            return tab_tablet_ref(server->tablets[i]);
    return NULL;
}

void tab_server_add(struct tab_server *server, struct tab_tablet *tablet)
{
    BASE_RESERVE(server->tablets, server->tablet_cap, server->tablet_count + 1);
    size_t at = tablets_upto(server, tablet->table, base_buf_bytes(&tablet->start));
    memmove(&server->tablets[at + 1], &server->tablets[at],
            (server->tablet_count - at) * sizeof(*server->tablets));
    server->tablets[at] = tablet;
    server->tablet_count++;
    server->tablets_served->value = (int64_t)server->tablet_count;
    ch_cond_broadcast(&server->store.work);
    tab_maintainer_start(server, tablet);
}

void tab_server_remove(struct tab_server *server, struct tab_tablet *tablet)
{
    for (size_t i = 0; i < server->tablet_count; i++) {
        if (server->tablets[i] != tablet)
            continue;
        memmove(&server->tablets[i], &server->tablets[i + 1],
                (server->tablet_count - i - 1) * sizeof(*server->tablets));
        server->tablet_count--;
        server->tablets_served->value = (int64_t)server->tablet_count;
        tab_upkeep_end(tablet);
        tab_tablet_unref(tablet);
        return;
    }
}

static uint64_t new_tablet_id(struct tab_server *server)
{
    uint64_t id;
    do
        id = ch_random(server->env);
    while (id == 0);
    return id;
}

struct base_status tab_server_split(struct tab_server *server, struct tab_tablet *tablet,
                                    struct base_bytes row, ch_time deadline, uint64_t *left_id,
                                    uint64_t *right_id)
{
    struct tab_loading loading[2];
    struct tab_tablet *left, *right;
    *left_id = new_tablet_id(server);
    *right_id = new_tablet_id(server);
    uint64_t parent = tablet->id;
    tab_loading_begin(server, &loading[0], *left_id);
    tab_loading_begin(server, &loading[1], *right_id);
    struct base_status status =
        tab_tablet_split(tablet, row, *left_id, *right_id, deadline, &left, &right);
    if (!base_failed(status)) {
        tab_server_add(server, left);
        tab_server_add(server, right);
        bool users = tablet->table != TAB_TABLE_METADATA;
        ch_count(ch_counter(server->env, "strata_tablet_splits_total", "", "Tablet splits"), users);
        ch_count(
            ch_counter(server->env, "strata_tablet_metadata_splits_total", "", "METADATA splits"),
            !users);
        ch_info(server->env, "split tablet %llx into %llx and %llx", (unsigned long long)parent,
                (unsigned long long)*left_id, (unsigned long long)*right_id);
    }
    if (tablet->state == TAB_GONE)
        tab_server_remove(server, tablet);
    tab_loading_end(server, &loading[1]);
    tab_loading_end(server, &loading[0]);
    return status;
}

/* ---- schemas ---- */

static size_t schema_at(const struct tab_server *server, struct base_bytes name, bool *found)
{
    size_t at = BASE_SEARCH(i, server->schema_count,
                            base_bytes_cmp(base_bytes_str(server->schemas[i]->name), name) < 0);
    *found = at < server->schema_count && base_bytes_eq_str(name, server->schemas[at]->name);
    return at;
}

static void forget_schema(struct tab_server *server, size_t at)
{
    tab_schema_unref(server->schemas[at]);
    memmove(&server->schemas[at], &server->schemas[at + 1],
            (server->schema_count - at - 1) * sizeof(*server->schemas));
    server->schema_count--;
}

/* Takes a reference of its own. An older schema does not replace a newer one. */
static void keep_schema(struct tab_server *server, struct tab_schema *schema)
{
    bool found;
    size_t at = schema_at(server, base_bytes_str(schema->name), &found);
    if (found) {
        const struct tab_schema *old = server->schemas[at];
        if (old->table > schema->table ||
            (old->table == schema->table && old->version >= schema->version))
            return;
        forget_schema(server, at);
    } else if (server->schema_count == SCHEMAS_MAX) {
        forget_schema(server, ch_random_below(server->env, server->schema_count));
        at = schema_at(server, base_bytes_str(schema->name), &found);
    }
    BASE_RESERVE(server->schemas, server->schema_cap, server->schema_count + 1);
    memmove(&server->schemas[at + 1], &server->schemas[at],
            (server->schema_count - at) * sizeof(*server->schemas));
    server->schemas[at] = tab_schema_ref(schema);
    server->schema_count++;
    for (size_t i = 0; i < server->tablet_count; i++)
        if (server->tablets[i]->table == schema->table)
            tab_tablet_set_schema(server->tablets[i], schema);
}

void tab_server_set_schema(struct tab_server *server, const Strata__Tablet__V1__TableMeta *meta)
{
    if (!meta->deleted) {
        struct tab_schema *schema = tab_schema_new(meta);
        keep_schema(server, schema);
        tab_schema_unref(schema);
        return;
    }
    bool found;
    size_t at = schema_at(server, ch_bytes_of(meta->name), &found);
    if (found && server->schemas[at]->table <= meta->id)
        forget_schema(server, at);
}

static CH_WAITS struct base_status fetch_schema(struct tab_server *server, struct base_bytes name,
                                                ch_time deadline, struct tab_schema **schema)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TableMeta *meta;
    bool found;
    struct base_status status =
        tab_meta_get_table(server->store.metadata, name, deadline, &arena, &meta, NULL);
    if (!base_failed(status)) {
        struct tab_schema *fetched = tab_schema_new(meta);
        keep_schema(server, fetched);
        tab_schema_unref(fetched);
    }
    size_t at = schema_at(server, name, &found);
    BASE_ASSERT(found || base_failed(status));
    if (!base_failed(status))
        *schema = tab_schema_ref(server->schemas[at]);
    else if (found && status.code == BASE_NOT_FOUND)
        forget_schema(server, at);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_server_schema(struct tab_server *server, struct base_bytes name, bool fresh,
                                     ch_time deadline, struct tab_schema **schema)
{
    bool found = false;
    size_t at = fresh ? 0 : schema_at(server, name, &found);
    if (!found)
        return fetch_schema(server, name, deadline, schema);
    ch_sim_probe(server->env, "tablet schema cached");
    *schema = tab_schema_ref(server->schemas[at]);
    return BASE_STATUS_OK;
}

const struct tab_schema *tab_server_cached_schema(const struct tab_server *server,
                                                  struct base_bytes name)
{
    bool found;
    size_t at = schema_at(server, name, &found);
    return found ? server->schemas[at] : NULL;
}

/* ---- life ---- */

static void log_ended(void *self, struct base_status why)
{
    struct tab_server *server = self;
    if (server->stopping)
        base_status_free(&why);
    else
        ch_service_fail(server->env, why);
}

static void server_name(struct tab_server *server, const struct ch_service_config *common)
{
    const char *task = common->task && common->task[0] ? common->task : "tabletserver/1";
    const char *slash = strrchr(task, '/');
    snprintf(server->name, sizeof(server->name), "%s", slash ? slash + 1 : task);
    snprintf(server->cell, sizeof(server->cell), "%s",
             common->cell && common->cell[0] ? common->cell : "local");
}

static void init_compactions(struct tab_server *server)
{
    struct tab_compactions *all = &server->store.compactions;
    all->bytes_per_s = &server->config->compaction_bytes_per_s;
    all->remote_bytes = server->config->compactor_bytes;
    all->resolver = ch_naming_resolver(server->naming);
    snprintf(all->target, sizeof(all->target), "/%s/compactor", server->cell);
    for (int remote = 0; remote < 2; remote++)
        all->done[remote] = ch_counter(
            server->env, "strata_tablet_compactions_total",
            remote ? "by=\"compactor\"" : "by=\"tabletserver\"",
            "Compactions. The label `by` says where they ran: compactor or tabletserver");
}

static void init_store(struct tab_server *server)
{
    struct tab_store *store = &server->store;
    const struct tab_server_config *config = server->config;
    store->env = server->env;
    store->blk = server->blk;
    store->metadata = tab_metadata_new(server->env, server->naming, server->cell);
    tab_shelf_init(&store->shelf, server->env, server->blk, config->shelf);
    init_compactions(server);
    store->memtable_bytes = config->memtable_bytes;
    store->gc_grace = config->gc_grace;
    tab_store_rooms_init(store, config->memory_bytes_max);
    tab_rowlocks_init(&store->rowlocks);
    store->rows_read = ch_counter(server->env, "strata_tablet_rows_read_total", "", "Rows read");
    store->rows_written =
        ch_counter(server->env, "strata_tablet_rows_written_total", "", "Row writes acknowledged");
    store->flushes = ch_counter(server->env, "strata_tablet_flushes_total", "", "Memtable flushes");
    store->bytes_flushed = ch_counter(server->env, "strata_tablet_flushed_bytes_total", "",
                                      "Bytes written by memtable flushes");
    store->bytes_rewritten = ch_counter(server->env, "strata_tablet_rewritten_bytes_total", "",
                                        "Bytes written by compactions");
    store->cursors =
        ch_counter(server->env, "strata_tablet_reads_total", "", "Reads of a row or range");
    store->cursor_files = ch_counter(server->env, "strata_tablet_files_read_total", "",
                                     "SSTables that reads consulted");
    store->cursor_entries = ch_counter(server->env, "strata_tablet_entries_read_total", "",
                                       "Cells and deletions that reads stepped or sought to");
    store->bytes_compacted = ch_counter(server->env, "strata_tablet_bytes_compacted_total", "",
                                        "Bytes read by compactions");
    store->passed_unary =
        ch_counter(server->env, "strata_tablet_reads_passed_unary_total", "",
                   "Reads of one row forwarded to another server by a unary call");
    store->passed_on = ch_counter(server->env, "strata_tablet_requests_passed_on_total", "",
                                  "Requests forwarded to another server");
    server->tablets_served = ch_gauge(server->env, "strata_tablet_tablets", "", "Tablets served");
}

static struct base_status server_start(const struct ch_service_start *start, void **self)
{
    ch_usage_serves_writers(start->env);
    if (!start->naming)
        return base_status_make(BASE_INVALID_ARGUMENT, "tabletserver needs --names");
    struct tab_server *server = base_calloc(1, sizeof(*server));
    server->env = start->env;
    server->config = start->config;
    server->naming = start->naming;
    server->rpc = start->server;
    server_name(server, start->common);
    struct blk_client_options blk = { .naming = start->naming,
                                      .cell = server->cell,
                                      .near = start->common->listen };
    server->blk = blk_client_new(start->env, &blk);
    server->metadata_schema = tab_schema_of_metadata();
    init_store(server);
    server->reports.begun = ch_now(server->env);
    ch_gauges_on_read(server->env, tab_server_gauges, server);
    tab_large_rows_init(&server->large_rows, server->env, server->config->large_rows_bytes);
    ch_gate_init(&server->gate, server->env, "tabletserver");
    tab_space_init(&server->store.space, server->env, server->blk, &server->gate);
    char path[160];
    snprintf(path, sizeof(path), "/%s/locks/tabletmaster", server->cell);
    server->master_watch = ch_name_watch(server->naming, path);
    ch_usage_stores(server->env, tab_bill_stored, server);
    tab_register_data(server);
    tab_register_changes(server);
    tab_register_queries(server);
    tab_register_mviews(server);
    ch_server_set_probe(server->rpc, tab_metadata_probe, server->store.metadata);
    ch_server_reserve(server->rpc, TAB_OWN_INSTANCE);
    server->client_keys = start->common->client_keys;
    tab_register_served_by(server, start->common->zone);
    tab_register_internal(server);
    tab_register_statistics(server);
    tab_register_forwarded(server);
    *self = server;
    return BASE_STATUS_OK;
}

static void watch_lock(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_server *server = arg;
    if (ch_lock_wait_lost(server->lock, CH_NEVER) == CH_CLOSED && !server->stopping)
        ch_service_fail(server->env,
                        base_status_make(BASE_UNAVAILABLE, "tabletserver %s lost its lock",
                                         server->store.server));
}

static CH_WAITS struct base_status take_lock(struct tab_server *server)
{
    char path[160];
    snprintf(path, sizeof(path), "/%s/locks/tabletserver/%s", server->cell, server->name);
    BASE_TRY(ch_lock_acquire(server->naming, path, base_bytes_str(server->store.address),
                             ch_in(server->env, LOCK_TIMEOUT_S * CH_S), &server->lock));
    server->store.lock = server->lock;
    ch_server_require_lock(server->rpc, server->lock);
    tab_metadata_hold(server->store.metadata, server->lock);
    server->store.fence = ch_lock_epoch(server->lock);
    snprintf(server->store.server, sizeof(server->store.server), "%s@%llu", server->name,
             (unsigned long long)server->store.fence);
    return ch_gate_spawn(&server->gate, "lock", watch_lock, server);
}

static CH_WAITS struct base_status serve_tablets(struct tab_server *server)
{
    struct base_status status = take_lock(server);
    /* The master tells only the holders of locks when a table changes. */
    while (server->schema_count)
        forget_schema(server, server->schema_count - 1);
    if (base_failed(status))
        return status;
    char directory[200];
    snprintf(directory, sizeof(directory), "/tablet/log/%s", server->store.server);
    struct tab_log_options options = { .directory = directory,
                                       .fence = server->store.fence,
                                       .segment_bytes = server->config->log_segment_bytes,
                                       .pipeline = (size_t)server->config->log_pipeline,
                                       .lock = server->lock,
                                       .ended = log_ended,
                                       .self = server };
    for (;;) { /* blockstore may start after this server */
        status = tab_log_open(server->env, server->blk, &options, ch_in(server->env, 5 * CH_S),
                              &server->store.log);
        if (!base_failed(status) || ch_cancelled() || !tab_store_alive(&server->store, CH_NEVER))
            break;
        if (!ch_starting(server->env))
            ch_warn(server->env, "%s", base_status_text(&status));
        base_status_free(&status);
        ch_sleep_until(server->env, ch_in(server->env, ch_startup_pause(server->env, 200 * CH_MS)));
    }
    if (!base_failed(status))
        status = tab_upkeep_start(server);
    if (base_failed(status))
        return status;
    server->serving = true;
    ch_cond_broadcast(&server->store.work); /* for a Load that came early */
    ch_info(server->env, "tabletserver %s serves at %s", server->store.server,
            server->store.address);
    return BASE_STATUS_OK;
}

static void await_lock(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_server *server = arg;
    while (!server->lock &&
           ch_sleep_until(server->env, ch_in(server->env, LOCK_AGAIN_MS * CH_MS)) == CH_TIMEOUT &&
           !server->retiring) {
        struct base_status status = serve_tablets(server);
        if (base_failed(status) && server->lock && !server->retiring)
            ch_service_fail(server->env, status);
        else
            base_status_free(&status);
    }
}

static CH_WAITS struct base_status server_serve(void *self)
{
    struct tab_server *server = self;
    const char *address = ch_server_address(server->rpc);
    snprintf(server->store.address, sizeof(server->store.address), "%.*s",
             (int)strcspn(address, ","), address);
    struct base_status status = serve_tablets(server);
    if (status.reason == BASE_REASON_DEGRADED) {
        ch_warn(server->env, "only forwards requests: %s", base_status_text(&status));
        base_status_free(&status);
        status = ch_gate_spawn(&server->gate, "await lock", await_lock, server);
    }
    ch_server_set_serving(server->rpc, !base_failed(status));
    return status;
}

static CH_WAITS void server_free(struct tab_server *server)
{
    ch_gauges_forget(server->env, server);
    while (server->tablet_count)
        tab_server_remove(server, server->tablets[0]);
    tab_shelf_destroy(&server->store.shelf);
    if (server->store.compactions.compactors)
        ch_client_free(server->store.compactions.compactors);
    if (server->lock)
        ch_lock_free(server->lock);
    if (server->master_watch)
        ch_name_watch_free(server->master_watch);
    tab_metadata_free(server->store.metadata);
    tab_space_free(&server->store.space);
    blk_client_free(server->blk);
    tab_horizons_free(&server->store);
    tab_rowlocks_destroy(&server->store.rowlocks);
    while (server->schema_count)
        forget_schema(server, 0);
    tab_schema_unref(server->metadata_schema);
    free(server->schemas);
    free(server->tablets);
    free(server->reports.told);
    free(server->forwarded);
    free(server);
}

static CH_WAITS void server_stop(void *self)
{
    struct tab_server *server = self;
    /* Tablets that could not be unloaded are left to the master with the log, as after a crash. */
    bool clean = server->serving && tab_store_holds_lock(&server->store) &&
                 server->tablet_count == 0 && !server->loading && !server->store.log_needed;
    server->stopping = true;
    ch_cond_broadcast(&server->store.work);
    tab_metadata_stop(server->store.metadata);
    ch_gate_stop(&server->gate);
    if (server->store.log)
        tab_log_close(server->store.log, clean);
    server_free(server);
}

static const struct ch_config_key keys[] = {
    CH_CONFIG(tab_server_config, memtable_bytes, "memtable-bytes", CH_CONFIG_SIZE, "16MiB",
              "size at which a memtable is flushed"),
    CH_CONFIG_AUTO(tab_server_config, memory_bytes_max, "memory-bytes-max", CH_CONFIG_SIZE, "auto",
                   "memory of all memtables; beyond it writers wait", 256, 16, 512),
    CH_CONFIG(tab_server_config, log_segment_bytes, "log-segment-bytes", CH_CONFIG_SIZE, "64MiB",
              "size of a write-ahead log segment, before compression"),
    CH_CONFIG(tab_server_config, log_segments_max, "log-segments-max", CH_CONFIG_INT, "8",
              "log segments kept before a flush is forced"),
    CH_CONFIG(tab_server_config, log_pipeline, "log-pipeline", CH_CONFIG_INT, "3",
              "log appends in flight"),
    CH_CONFIG_AUTO(tab_server_config, shelf.cache_bytes, "block-cache-bytes", CH_CONFIG_SIZE,
                   "auto", "size of the SSTable block cache", 128, 4),
    CH_CONFIG_AUTO(tab_server_config, shelf.in_memory_bytes, "in-memory-bytes", CH_CONFIG_SIZE,
                   "auto", "cache for in-memory families", 128, 16),
    CH_CONFIG_AUTO(tab_server_config, shelf.index_bytes, "index-cache-bytes", CH_CONFIG_SIZE,
                   "auto", "cache for SSTable indexes and Bloom filters", 192, 16),
    CH_CONFIG_AUTO(tab_server_config, query_bytes, "query-bytes", CH_CONFIG_SIZE, "auto",
                   "memory of all SQL queries; beyond it a query is refused", 512, 1, 128),
    { "compactions", CH_CONFIG_INT, offsetof(struct tab_server_config, compactions), "2",
      "concurrent compactions, plus one for a tablet with too many files", 1, 16 },
    CH_CONFIG_LIVE(tab_server_config, compaction_bytes_per_s, "compaction-bytes-per-second",
                   CH_CONFIG_SIZE, "16MiB",
                   "uncompressed bytes that compactions read under load; a backlog of writes "
                   "raises the rate, and clients can lower it; 0: no limit"),
    CH_CONFIG(tab_server_config, compactor_bytes, "compactor-bytes", CH_CONFIG_SIZE, "2MiB",
              "compactions of this size or more go to a compactor"),
    CH_CONFIG(tab_server_config, gc_grace, "gc-grace", CH_CONFIG_BOOL, "false",
              "keep an expired cell readable for one to two seconds after its write; the emulator "
              "sets it"),
    CH_CONFIG(tab_server_config, split_bytes, "tablet-split-bytes", CH_CONFIG_SIZE, "256MiB",
              "size at which a tablet splits; 0: never"),
    CH_CONFIG(tab_server_config, metadata_split_bytes, "metadata-split-bytes", CH_CONFIG_SIZE,
              "32MiB", "size at which a METADATA tablet splits"),
    CH_CONFIG_LIVE(tab_server_config, busy_requests, "busy-requests-per-second", CH_CONFIG_INT, "0",
                   "request rate that counts as full load; 0: only CPU time counts"),
    CH_CONFIG_AUTO(
        tab_server_config, large_rows_bytes, "large-rows-bytes", CH_CONFIG_SIZE, "auto",
        "memory for rows over 1 MiB in replies; one row at a time may exceed it, by up to 256 MiB",
        128, 1, 128),
};

const struct ch_service_def tab_tabletserver_def = {
    .name = "tabletserver",
    .about = "serves tablets: google.bigtable.v2",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct tab_server_config),
    .start = server_start,
    .serve = server_serve,
    .retire = tab_server_retire,
    .stop = server_stop,
    /* Google's batchers send once they have 20 MiB, and the last row comes on top. */
    .message_bytes_max = 32 << 20,
    .http_handler = tab_rest_handler,
    .http_needs_front = true,
};
