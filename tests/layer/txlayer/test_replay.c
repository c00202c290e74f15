/* test_replay.c: a recovery writes the commits of the shards' logs to the data table again, and
 * brings back no deleted row in doing so: README.md, invariants Y2, Y4, Y8 and Y9. The tests take
 * rows from the table as damage would. No server restarts between a replay and the reads. */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/recovered.h"
#include "consensus/store.h"
#include "groups.h"
#include "tables/tables.h"
#include "tablet_double_versions.h"
#include "txlayer/recovery.h"

#define FLAGS(...)                                                                         \
    ((const char *const[]){ "--sweep-behind=1s", "--sweep-every=2s", "--spread-commits=0", \
                            __VA_ARGS__, NULL })
#define SHORT_RETENTION "--retention=10s"
#define SHORT_LOG "--log-bytes=16KiB"

enum { SHARDS = 4, SERVERS = 3, FILLER_COMMITS = 60, FILLER_BYTES = 900 };
static const ch_time COLLECTED = 40 * CH_S; /* after a version's death, with the short retention */

/* ---- the table ---- */

static size_t versions(const char *key)
{
    char row[32];
    int len = snprintf(row, sizeof(row), "db%c%s", 0, key);
    return tablet_double_cells(world->tablet, TXN__DATA_TABLE, base_bytes(row, (size_t)len));
}

static uint64_t horizons_told(void)
{
    return versions_told(tablet_double_versions(world->tablet), BASE_BYTES_LIT("db\0"))->calls;
}

static CH_WAITS void row_lose(const char *key)
{
    struct base_arena arena = { 0 };
    struct txn__tables tables = {
        .env = env(),
        .client =
            tab_client_new(env(), &(struct tab_client_options){ .target = "/local/tabletserver" }),
        .data_name = BASE_BYTES_LIT(TAB_OWN_INSTANCE "/tables/" TXN__DATA_TABLE),
    };
    struct txn__garbage all = {
        .key = txn__full_key_in(&arena, BASE_BYTES_LIT("db"), base_bytes_str(key)),
        .below = TXN__TIMESTAMP_MAX,
    };
    cr_assert_gt(versions(key), 0u, "the table never had %s", key);
    OK(txn__data_prune(&tables, &all, 1, soon()));
    cr_assert_eq(versions(key), 0u);
    tab_client_free(tables.client);
    base_arena_free(&arena);
}

/* ---- the servers and their logs ---- */

/* The pause lets the logs record all commits as applied. */
static CH_WAITS void servers_stop(ch_time pause)
{
    rest(pause);
    for (size_t i = 0; i < world->server_count; i++)
        if (ch_sim_running(world->servers[i].node))
            ch_sim_crash(world->servers[i].node);
}

static void servers_start(void)
{
    for (size_t i = 0; i < world->server_count; i++)
        world_start(world, i);
}

/* With the short log, this makes the owner of the group truncate its log. The values do not repeat,
 * so compression does not matter. */
static CH_WAITS void log_fill(char group)
{
    char text[FILLER_BYTES + 1];
    for (int i = 0; i < FILLER_COMMITS; i++) {
        int len = snprintf(text, sizeof(text), "%c-filler=", group);
        for (; len < FILLER_BYTES; len++)
            text[len] = (char)('a' + ch_random_below(env(), 26));
        text[len] = '\0';
        set(text);
        rest(50 * CH_MS);
    }
}

struct on_disk {
    struct ch_sim_node *node;
    char dir[32];
    const char *text;
    size_t found;
};

static CH_WAITS size_t on_disk(size_t server, uint32_t shard, ch_main_fn *fn, const char *text)
{
    struct on_disk job = { .node = world->servers[server].node, .text = text };
    snprintf(job.dir, sizeof(job.dir), "/data/shard-%" PRIu32, shard);
    ch_sim_start(job.node, fn, &job);
    while (ch_sim_running(job.node))
        rest(10 * CH_MS);
    return job.found;
}

static int log_remove_main(struct ch_env *own, void *arg)
{
    CH_FIBER_ENTRY();
    const struct on_disk *job = arg;
    OK(con_store_local_remove(own, job->dir));
    return 0;
}

/* Only the first server keeps its log of the shard. */
static CH_WAITS void majority_lose(uint32_t shard)
{
    for (size_t i = 1; i < world->server_count; i++)
        on_disk(i, shard, log_remove_main, NULL);
}

static bool has_gap; /* else the damage is one byte, which the checksum corrects */

/* Changes the bytes of job->text wherever the log has them. */
static int text_damage_main(struct ch_env *own, void *arg)
{
    CH_FIBER_ENTRY();
    struct on_disk *job = arg;
    struct base_arena arena = { 0 };
    char **names = NULL;
    size_t count = 0;
    OK(ch_dir_list(own, job->dir, &arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = base_arena_printf(&arena, "%s/%s", job->dir, names[i]);
        struct base_buf bytes = { 0 };
        (void)ch_sim_disk_peek(job->node, path, &bytes);
        const uint8_t *at =
            bytes.len ? memmem(bytes.data, bytes.len, job->text, strlen(job->text)) : NULL;
        for (size_t k = 0; at && k < (has_gap ? strlen(job->text) : 1); k++)
            ch_sim_disk_flip(job->node, path, (size_t)(at - bytes.data) + k, 4);
        job->found += at != NULL;
        base_buf_free(&bytes);
    }
    base_arena_free(&arena);
    return 0;
}

/* ---- recovering ---- */

/* As the recovery of the clustermaster does it. */
static void cluster_recover(void)
{
    char name[64];
    char value[32];
    snprintf(name, sizeof(name), CH_RECOVERED_NAME, "local");
    snprintf(value, sizeof(value), "1 %" PRId64, ch_wall_us(env()));
    names_double_publish(world->zones[0].names, name, value, true);
}

struct outlook {
    uint64_t safe_until, too_old;
};

static CH_WAITS struct outlook shard_recover(uint32_t shard)
{
    struct base_arena arena = { 0 };
    struct txn_recovery_server servers[SERVERS];
    struct txn_recovery recovery = { .env = env(),
                                     .arena = &arena,
                                     .shard = shard,
                                     .servers = servers,
                                     .server_count = world->server_count };
    for (size_t i = 0; i < world->server_count; i++)
        servers[i] = (struct txn_recovery_server){ .target = world->servers[i].target,
                                                   .address = world->servers[i].address,
                                                   .runs = true };
    rest(5 * CH_S); /* the servers start, and the other shards elect their leaders */
    OK(txn_recovery_plan(&recovery));
    cr_assert_eq(recovery.survivor, &servers[0]);
    OK(txn_recovery_run(&recovery));
    struct outlook outlook = { recovery.outlook->safe_until, recovery.outlook->too_old };
    base_arena_free(&arena);
    return outlook;
}

static CH_WAITS struct base_status replay_wait(struct txn_replayed *replayed)
{
    struct ch_naming *naming = world_naming(world, 0);
    struct base_status status =
        txn_replay_wait(env(), naming, "local", ch_in(env(), 20 * CH_S), replayed);
    ch_naming_free(naming);
    return status;
}

static CH_WAITS struct txn_replayed replayed(void)
{
    struct txn_replayed totals;
    OK(replay_wait(&totals));
    return totals;
}

/* ---- shards that keep their majority ---- */

static void old_commits(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("a=1 b=1 k=1");
    set("a=2 k=");
    rest(COLLECTED);
    cr_assert(versions("a") == 1 && versions("k") == 0);
    servers_stop(0);
    row_lose("a");
    row_lose("b");
    cluster_recover();
    servers_start();
    SHOWS("a b k", 0, "a=2 b=1 k=");
    cr_assert(replayed().commits == 2 && replayed().left_out == 0);
    rest(COLLECTED);
    cr_assert(versions("a") == 1 && versions("k") == 0, "the replayed garbage stays");

    uint64_t replays = probes("txlayer log replayed by its leader");
    restart();
    SHOWS("a b k", 0, "a=2 b=1 k=");
    cr_assert_eq(probes("txlayer log replayed by its leader"), replays);
}

Test(replay, a_leader_replays_commits_of_any_age_once)
{
    run(old_commits, SERVERS, FLAGS(SHORT_RETENTION));
}

static void slow_replay(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("k=revived");
    set("k=");
    servers_stop(3 * CH_S);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .stuck = "revived" });
    cluster_recover();
    servers_start();
    rest(600 * CH_S);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ 0 });
    cr_assert_eq(replayed().commits, 2u);
    rest(50 * CH_S);
    cr_assert_eq(versions("k"), 2u);
    rest(COLLECTED);
    cr_assert_eq(versions("k"), 0u);
}

Test(replay, the_horizon_waits_for_its_late_writes_too)
{
    /* G9. A call of the replay that has failed may still arrive. */
    run(slow_replay, 1, FLAGS("--shards=1", "--retention=60s"));
}

static void long_log(void *arg)
{
    CH_FIBER_ENTRY();
    enum { LARGE = 1 << 20, COUNT = 20 }; /* more than a member otherwise keeps in memory */
    char *value = base_calloc(LARGE + 1, 1);
    uint64_t at = 0;
    set("a=1");
    for (int i = 0; i < COUNT; i++)
        OK(put("large", memset(value, 'v', LARGE), &at));
    free(value);
    servers_stop(3 * CH_S);
    row_lose("a");
    cluster_recover();
    servers_start();
    SHOWS("a", 0, "a=1");
}

Test(replay, a_long_log_is_replayed_from_its_snapshot_on)
{
    run(long_log, 1, FLAGS("--shards=1"));
}

static void on_full_disks(void *arg)
{
    CH_FIBER_ENTRY();
    set("k=1 c=1 b=1 a=1");
    set("k= b=2");
    log_fill('a');
    servers_stop(3 * CH_S);
    row_lose("a");
    row_lose("k");
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .full = "no space" });
    uint64_t before = tablet_double_counts(world->tablet).mutations;
    cluster_recover();
    servers_start();
    SHOWS("a b c k", 0, "a=1 b=2 c=1 k=");
    cr_assert_eq(versions("k"), 2u);
    cr_assert_lt(tablet_double_counts(world->tablet).mutations - before, FILLER_COMMITS / 2u);
}

Test(replay, full_disks_get_only_the_cells_that_they_lack)
{
    run(on_full_disks, 1, FLAGS("--shards=1"));
}

static void still_running(void *arg)
{
    CH_FIBER_ENTRY();
    set("a=1");
    rest(3 * CH_S);
    row_lose("a");
    cluster_recover();
    rest(10 * CH_S);
    cr_assert(!ch_sim_running(world->servers[0].node));
    servers_start();
    cr_assert_eq(replayed().commits, 1u);
    cr_assert_eq(versions("a"), 1u);
}

Test(replay, a_server_that_ran_during_the_recovery_restarts)
{
    run(still_running, 1, FLAGS("--shards=1"));
}

/* ---- all shards wait for each other ---- */

static CH_WAITS void nothing_is_served(uint32_t awaited)
{
    struct base_arena arena = { 0 };
    struct txn_key key = key_of("a");
    struct txn_value value;
    struct txn_replayed totals;
    const char *why = base_arena_printf(&arena, "shard %" PRIu32 " has not", awaited);
    struct base_status status = replay_wait(&totals);
    cr_assert(strstr(base_status_text(&status), why), "%s", base_status_text(&status));
    base_status_free(&status);
    cr_assert_neq(base_status_drop(txn_get(client, "db", 0, &key, 1, ch_in(env(), 5 * CH_S), &arena,
                                           &value, NULL)),
                  BASE_OK);
    bool told = false;
    for (size_t i = 0; i < world->server_count; i++)
        told |= is_troubled(i, "replay of shard", why);
    cr_assert(told);
    base_arena_free(&arena);
}

/* The database is back on its first shard, but only its former owner's log has the row b. */
static CH_WAITS void lose_a_former_owners_row(void)
{
    world_take_horizons(world);
    spread_abc();
    set("a=1");
    set("b=moved");
    log_fill('a');
    move("b", "", 0);
    rest(400 * CH_S); /* the move is settled (M4) */
    servers_stop(0);
    row_lose("a");
    row_lose("b");
}

static void interrupted(void *arg)
{
    CH_FIBER_ENTRY();
    lose_a_former_owners_row();
    majority_lose(shard_number(1));
    cluster_recover();
    uint64_t told = horizons_told();
    for (size_t i = 0; i < world->server_count; i++) /* so a snapshot is due at once */
        world->servers[i].argv[world->servers[i].argc++] = SHORT_LOG;
    servers_start();
    nothing_is_served(shard_number(1));
    for (size_t i = 0; i < world->server_count; i++) { /* each election adds an entry */
        ch_sim_crash(world->servers[i].node);
        rest(5 * CH_S);
        world_start(world, i);
        rest(5 * CH_S);
    }
    servers_stop(0);
    for (size_t i = 0; i < world->server_count; i++) /* the retention passes meanwhile */
        ch_sim_clock_jump(world->servers[i].node, 7200 * (CH_S / CH_US));
    servers_start();
    nothing_is_served(shard_number(1));
    cr_assert_eq(horizons_told(), told);
    shard_recover(shard_number(1));
    SHOWS("a b", 0, "a=1 b=moved");
}

Test(replay, no_shard_serves_collects_or_truncates_before_all_have_replayed)
{
    run(interrupted, SERVERS, FLAGS("--retention=3600s"));
}

static void held_up(void *arg)
{
    CH_FIBER_ENTRY();
    lose_a_former_owners_row();
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .stuck = "moved" });
    cluster_recover();
    servers_start();
    nothing_is_served(shard_number(1));
    cr_assert_eq(versions("a"), 1u);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ 0 });
    SHOWS("a b", 0, "a=1 b=moved");
}

Test(replay, a_shard_that_has_replayed_waits_for_the_others)
{
    run(held_up, SERVERS, FLAGS("--retention=3600s"));
}

/* ---- sharded databases ---- */

/* One shard's log has the row b. Its next owner deletes it, and truncates its log. */
static CH_WAITS void delete_after_a_move(void)
{
    world_take_horizons(world);
    spread_abc();
    set("b=1");
    move("b", "c", 2);
    set("b=");
    log_fill('c');
}

static void sharded_and_old(void *arg)
{
    CH_FIBER_ENTRY();
    delete_after_a_move();
    rest(COLLECTED);
    cr_assert_eq(versions("b"), 0u);
    set("a=1");
    servers_stop(2 * CH_S);
    row_lose("a");
    cluster_recover();
    servers_start();
    SHOWS("a b", 0, "a=1 b=");
    cr_assert_gt(replayed().left_out, 0u);
}

Test(replay, an_old_commit_of_a_sharded_database_is_left_out)
{
    run(sharded_and_old, SERVERS, FLAGS(SHORT_RETENTION, SHORT_LOG));
}

static uint32_t lost_shards; /* a bit for each that loses its majority */

/* The loss of a history file takes the tombstone together with the version that it hid. */
static void sharded_and_moved(void *arg)
{
    CH_FIBER_ENTRY();
    delete_after_a_move();
    move("d", "", 3);
    set("a=1"); /* no move follows, so it needs no other log */
    log_fill('c');
    servers_stop(3 * CH_S);
    row_lose("a");
    row_lose("b");
    for (uint32_t nth = 0; nth < SHARDS; nth++)
        if (lost_shards & 1U << nth)
            majority_lose(shard_number(nth));
    cluster_recover();
    servers_start();
    for (uint32_t nth = 0; nth < SHARDS; nth++)
        if (lost_shards & 1U << nth)
            shard_recover(shard_number(nth));
    SHOWS("a b", 0, "a=1 b=");
}

Test(replay, a_moved_row_is_left_out_if_its_next_owner_has_truncated_its_log)
{
    /* Neither owner has lost its majority, the first, the next, or both. */
    for (lost_shards = 0; lost_shards <= 6; lost_shards += 2)
        run(sharded_and_moved, SERVERS, FLAGS(SHORT_LOG));
}

/* The next owner is recovered last, so the first one may replay before it has reported. */
static void moved_to_a_lost_log(void *arg)
{
    CH_FIBER_ENTRY();
    delete_after_a_move();
    set("a=1");
    servers_stop(3 * CH_S);
    row_lose("a");
    row_lose("b");
    if (lost_shards)
        majority_lose(shard_number(1));
    for (size_t i = 0; i < world->server_count; i++)
        on_disk(i, shard_number(2), log_remove_main, NULL);
    cluster_recover();
    servers_start();
    if (lost_shards)
        shard_recover(shard_number(1));
    shard_recover(shard_number(2));
    SHOWS("a b", 0, "a=1 b=");
}

Test(replay, a_moved_row_is_left_out_if_its_next_owner_has_no_log)
{
    for (lost_shards = 0; lost_shards <= 2; lost_shards += 2)
        run(moved_to_a_lost_log, SERVERS, FLAGS("--retention=3600s"));
}

/* ---- logs that may lack commits ---- */

/* The first server's log has the row k, and does not know that it was applied. */
static void lagging(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    rest(20 * CH_S); /* all servers have joined */
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .stuck = "late" });
    uint64_t at = set("k=late");
    rest(CH_S);
    ch_sim_crash(world->servers[0].node);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ 0 });
    set("k=");
    rest(COLLECTED);
    cr_assert_eq(versions("k"), 0u);
    servers_stop(0);
    majority_lose(0);
    servers_start();
    struct outlook outlook = shard_recover(0);
    SHOWS("k", 0, "k=");
    cr_assert(outlook.too_old == 1 && outlook.safe_until < at);
}

Test(replay, an_old_commit_of_a_lagging_log_is_left_out)
{
    run(lagging, SERVERS, FLAGS("--shards=1", SHORT_RETENTION));
}

/* The log reaches to within the retention, so it has every tombstone that was collected. */
static void nearly_current(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("a=1 k=1");
    set("k=");
    rest(COLLECTED);
    servers_stop(0);
    row_lose("a");
    majority_lose(0);
    cluster_recover();
    servers_start();
    shard_recover(0);
    SHOWS("a k", 0, "a=1 k=");
}

Test(replay, a_log_that_reaches_into_the_retention_is_replayed_whole)
{
    run(nearly_current, SERVERS, FLAGS("--shards=1", SHORT_RETENTION));
}

/* The only member's log is damaged in the entry that deletes the row k. With a gap, the recovery
 * follows at once, so only the gap speaks against the log. Without one, it comes much later. */
static void damaged_log(void *arg)
{
    CH_FIBER_ENTRY();
    world_take_horizons(world);
    set("a=1 k=1");
    rest(2 * CH_S);
    set("k= m=Marker");
    rest(COLLECTED);
    cr_assert_eq(versions("k"), 0u);
    ch_sim_stop_begin(world->servers[0].node);
    rest(has_gap ? 2 * CH_S : COLLECTED);
    row_lose("a");
    cr_assert_eq(on_disk(0, 0, text_damage_main, "Marker"), 1u);
    cluster_recover();
    servers_start();
    shard_recover(0);
    SHOWS("a k", 0, has_gap ? "a= k=" : "a=1 k=");
    cr_assert_eq(replayed().left_out > 0, has_gap);
}

Test(replay, an_old_commit_before_a_gap_is_left_out)
{
    has_gap = true;
    run(damaged_log, 1, FLAGS("--shards=1", SHORT_RETENTION));
}

Test(replay, the_log_of_an_only_voter_is_replayed_whole_at_any_time)
{
    has_gap = false;
    run(damaged_log, 1, FLAGS("--shards=1", SHORT_RETENTION));
}

/* ---- the table's bound ---- */

static bool by_record;

/* The table has over 2,000 cells that are newer than the row a, and the log records none of them as
 * applied. */
static void behind_the_bound(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    uint64_t id[2] = { 7, ++next_id };
    uint64_t at = 0;
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, TXN__NEWEST_KEPT);
    struct txn_commit many = { .writes = writes,
                               .write_count = TXN__NEWEST_KEPT,
                               .idempotency_id = base_bytes(id, sizeof(id)) };
    for (int i = 0; i < TXN__NEWEST_KEPT; i++)
        writes[i].key = key_of(base_arena_printf(&arena, "row%04d", i));
    rest(20 * CH_S); /* all servers have joined */
    set("a=1");
    OK(txn_commit(client, "db", &many, soon(), &at));
    servers_stop(500 * CH_MS);
    cr_assert_eq(versions("row2000"), 1u);
    row_lose("a");
    majority_lose(0);
    if (by_record)
        names_double_publish(world->zones[0].names, "/local/tablet/damage/0123456789abcdef", "",
                             true);
    else
        cluster_recover();
    servers_start();
    struct outlook outlook = shard_recover(0);
    SHOWS("a", 0, "a=1");
    cr_assert_eq(outlook.safe_until < at - 1, by_record);
    base_arena_free(&arena);
}

Test(replay, newer_cells_prove_nothing_in_a_table_that_was_recovered)
{
    for (int i = 0; i < 2; i++) {
        by_record = i;
        run(behind_the_bound, SERVERS, FLAGS("--shards=1"));
    }
}
