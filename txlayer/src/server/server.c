/* server.c: the txserver daemon: its configuration, start and stop. At the end it first hands over
 * the shards that it leads, and the RPC server drains. Then the keepers end their terms and the
 * logs are closed. The client of the tablet layer goes last. */
#include "server.h"

#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/startup.h"
#include "chassis/usage.h"
#include "old_log.h"

enum { HANDOVER_MS = 1000, JOIN_LOOK_MS = 50 };

static const struct ch_config_key keys[] = {
    CH_CONFIG(txn__config, tablet, "tablet", CH_CONFIG_STRING, "",
              "name or address of the Bigtable service; empty: /<cluster>/tabletserver"),
    CH_CONFIG(txn__config, instance, "instance", CH_CONFIG_STRING, TAB_OWN_INSTANCE,
              "the Bigtable instance that holds the table txdata"),
    { "shards", CH_CONFIG_INT, offsetof(struct txn__config, shards), "auto",
      "number of shards on which databases begin; it cannot change; auto: as strata cluster init "
      "--shards chose it, or 4",
      1, TXN_PLAN_SHARDS_MAX },
    CH_CONFIG(txn__config, retention, "retention", CH_CONFIG_DURATION, "3600s",
              "how far into the past reads may go, unless a database keeps its versions longer"),
    CH_CONFIG(txn__config, cache_bytes, "cache-bytes", CH_CONFIG_SIZE, "auto",
              "row cache of each member of a shard; all members of a server share four times as "
              "much; auto: one member may use all that they share"),
    CH_CONFIG_AUTO(txn__config, conflict_bytes, "conflict-bytes", CH_CONFIG_SIZE, "auto",
                   "memory for conflict checks in each member of a shard; when it is full, long "
                   "transactions may abort",
                   128, 1, 128),
    CH_CONFIG(txn__config, log_bytes, "log-bytes", CH_CONFIG_SIZE, "32MiB",
              "uncompressed size of a shard's Raft log at which a member truncates it"),
    CH_CONFIG(txn__config, behind_bytes, "behind-bytes", CH_CONFIG_SIZE, "256MiB",
              "uncompressed size of the Raft log that is kept for an unreachable zone; a zone "
              "that falls further behind must copy the data"),
    CH_CONFIG(txn__config, sweep_every, "sweep-every", CH_CONFIG_DURATION, "600s",
              "longest pause between a database's turns of MVCC garbage collection"),
    CH_CONFIG(txn__config, sweep_behind, "sweep-behind", CH_CONFIG_DURATION, "60s",
              "how long after --retention old versions are deleted; less than the default is safe "
              "only in tests"),
    CH_CONFIG(txn__config, sweep_off, "sweep-off", CH_CONFIG_BOOL, "false",
              "turn off MVCC garbage collection"),
    { "count-rows", CH_CONFIG_INT, offsetof(struct txn__config, count_rows), "1000",
      "rows that a count reads itself, before it lets the tabletservers count the rest", 1,
      TXN__PAGE_ROWS },
    { "spread-commits", CH_CONFIG_INT, offsetof(struct txn__config, spread_commits), "auto",
      "commits a second that a database may make in one shard before some of its entity groups "
      "move to another shard; 0: they never move; auto: when writes saturate its leader, or at "
      "5000 without automatic scaling, and only if a move would help",
      0, INT32_MAX, true },
    { "spread-every", CH_CONFIG_DURATION, offsetof(struct txn__config, spread_every), "10s",
      "period over which the load for --spread-commits is measured", 100 * CH_MS, 600 * CH_S,
      true },
    { "follower-reads", CH_CONFIG_BOOL, offsetof(struct txn__config, follower_reads), "true",
      "let a shard's followers serve reads while its leader is busy", 0, 0, true },
    CH_CONFIG_LIVE(txn__config, replace_after, "replace-after", CH_CONFIG_DURATION, "600s",
                   "silence of a machine after which other txservers take over the shards of its "
                   "txserver; 0s: never"),
    CH_CONFIG(txn__config, witness, "witness", CH_CONFIG_BOOL, "false",
              "only vote and keep logs, in a zone without data"),
    CH_CONFIG(txn__config, alone, "alone", CH_CONFIG_BOOL, "false",
              "create the Raft groups without looking for other txservers; only for a cluster that "
              "will never have a second txserver"),
};

static CH_WAITS struct base_status open_shards(struct txn__server *server,
                                               const struct ch_service_start *how)
{
    BASE_TRY(con_journal_open(how->env, server->data_dir, 0, &server->journal));
    BASE_TRY(txn__first_shards_find(server, how));
    BASE_TRY(con_tasks_find(how->env, how->naming, how->common->cell, how->common->task,
                            how->common->zones, how->common->data_dir, &server->tasks));
    if (server->config->alone)
        server->tasks.peer_count = 0;
    BASE_TRY(txn__plans_open(&server->plans, how, server->peers));
    BASE_TRY(txn__fence_open(server, how->common->cell));
    return txn__placer_start(server);
}

static CH_WAITS void stop(void *self)
{
    struct txn__server *server = self;
    ch_gate_stop(&server->gate);
    txn__shards_close(server);
    BASE_ASSERT(!server->row_cache.maps); /* Each of them points into the server. */
    txn__pages_free(server->pages);
    txn__plans_close(&server->plans);
    if (server->recovered)
        ch_name_watch_free(server->recovered);
    txn__progress_free(&server->replay.progress);
    con_tasks_free(&server->tasks);
    con_journal_close(server->journal);
    txn_client_free(server->client);
    ch_client_cache_free(server->peers);
    con_node_free(server->node);
    tab_client_free(server->tables.client);
    base_arena_free(&server->arena);
    free(server);
}

static CH_WAITS struct base_status start(const struct ch_service_start *how, void **self)
{
    ch_usage_serves_writers(how->env);
    const struct txn__config *config = how->config;
    if (!how->naming || !how->common->data_dir[0])
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "%s is missing: a txserver finds the others by the name service, and "
            "keeps the shards' logs in its directory",
            how->naming ? "--data-dir" : "--names");
    struct txn__server *server = base_calloc(1, sizeof(*server));
    server->env = how->env;
    server->config = config;
    server->rpc = how->server;
    server->cell = base_arena_strdup(&server->arena, how->common->cell);
    server->data_dir = base_arena_strdup(&server->arena, how->common->data_dir);
    txn__metrics_init(how->env, &server->metrics);
    ch_gate_init(&server->gate, how->env, "txn server");
    struct tab_client_options tablet = {
        .naming = how->naming,
        .outside = config->tablet[0] && config->tablet[0] != '/',
        .target = config->tablet[0]
                      ? config->tablet
                      : base_arena_printf(&server->arena, "/%s/tabletserver", how->common->cell),
    };
    server->tables.env = how->env;
    server->tables.client = tab_client_new(how->env, &tablet);
    server->tables.data_name = base_bytes_str(
        base_arena_printf(&server->arena, "%s/tables/" TXN__DATA_TABLE, config->instance));
    struct base_status status = ch_dir_make_durable(how->env, how->common->data_dir);
    if (!base_failed(status))
        status = con_node_new(how->env, how->server, how->naming, &server->node);
    if (base_failed(status)) {
        tab_client_free(server->tables.client);
        base_arena_free(&server->arena);
        free(server);
        return status;
    }
    server->peers = ch_client_cache_new(
        how->env, &(struct ch_client_options){ .resolver = ch_naming_resolver(how->naming) });
    server->client = txn_client_new(
        how->env,
        &(struct txn_client_options){
            how->naming, base_arena_printf(&server->arena, "/%s/txserver", how->common->cell) });
    server->holds.naming = how->naming;
    txn__budgets_open(server);
    status = open_shards(server, how);
    if (base_failed(status)) {
        stop(server);
        return status;
    }
    txn__handlers_register(server, how->server);
    txn__recovery_register(server);
    *self = server;
    return BASE_STATUS_OK;
}

/* ---- serving ---- */

/* The server is healthy once it has joined all its groups: then their commits are on its disk,
 * too. */
static void run_joining(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__server *server = arg;
    while (!txn__has_joined_all(server))
        if (ch_sleep_until(
                server->env,
                ch_in(server->env, ch_startup_pause(server->env, JOIN_LOOK_MS * CH_MS))) ==
            CH_CANCELLED)
            return;
    struct base_status status = con_tasks_founded(server->env, server->data_dir);
    if (base_failed(status))
        ch_warn(server->env, "note that the groups exist: %s", base_status_text(&status));
    base_status_free(&status);
    ch_server_set_serving(server->rpc, true);
}

/* Retries until the tablet layer is there. */
static CH_WAITS struct base_status ensure_tables(struct txn__server *server)
{
    int64_t pause_ms = TXN__RETRY_MS_MIN;
    for (;;) {
        struct base_status status =
            txn__tables_ensure(&server->tables, server->config->instance,
                               ch_in(server->env, TXN__TABLE_CALL_MS * CH_MS));
        if (!base_failed(status))
            status = txn__old_log_find(server, ch_in(server->env, TXN__TABLE_CALL_MS * CH_MS));
        if (!base_failed(status))
            return status;
        if (!ch_starting(server->env))
            ch_warn(server->env, "create the table: %s", base_status_text(&status));
        if (ch_cancelled())
            return base_status_wrap(status, "stopped while creating the table");
        base_status_free(&status);
        pause_ms = ch_startup_pause(server->env, pause_ms * CH_MS) / CH_MS;
        txn__backoff(server->env, &pause_ms);
    }
}

static CH_WAITS struct base_status serve(void *self)
{
    struct txn__server *server = self;
    if (!server->config->witness) {
        BASE_TRY(ensure_tables(server));
        ch_done_set(&server->may_serve);
    }
    return ch_gate_spawn(&server->gate, "txn joining", run_joining, server);
}

static CH_WAITS void retire(void *self)
{
    struct txn__server *server = self;
    ch_time until = ch_in(server->env, HANDOVER_MS * CH_MS);
    /* This may fail: the member is alone, or all stop at once. */
    for (uint32_t i = 0; i < server->shard_count; i++) {
        struct txn__shard *shard = server->shards[i];
        shard->users++;
        if (shard->log && shard->term)
            base_status_drop(con_log_transfer(shard->log, 0, until));
        shard->users--;
    }
}

const struct ch_service_def txn__service = {
    .name = "txserver",
    .about = "keeps and leads shards of the transaction layer",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct txn__config),
    .start = start,
    .serve = serve,
    .retire = retire,
    .stop = stop,
    /* The largest commit, its frame, and small ones that travel with it. */
    .message_bytes_max = TXN_COMMIT_MAX + (8 << 20),
};
