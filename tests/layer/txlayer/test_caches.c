/* test_caches.c: a txserver's caches go to the shards that are busy, and keep their limit however
 * many shards those are. The tests count cached bytes, and the rows that the table must read. */
#include <stdlib.h>

#include "calls.h"
#include "chassis/config.h"
#include "chassis/metrics.h"

enum { SERVERS_MAX = 3, VALUE_BYTES = 4 << 10 };
/* In a task of 8 MiB, `auto` gives the row cache AUTO_BYTES. */
enum { AUTO_BYTES = 1 << 20, GIVEN_BYTES = 256 << 10 };
/* So many rows fill most of that cache. */
enum { ROWS = AUTO_BYTES / VALUE_BYTES * 3 / 4 };

static struct ch_env *envs[SERVERS_MAX];

static void note_env(struct ch_env *started, const struct world_server *server)
{
    envs[server - server->world->servers] = started;
    world_use_followers(started, server);
}

static void run_small(ch_fiber_fn *fn, size_t servers, const char *flag)
{
    setenv(CH_MEMORY_SHARE, "8388608", 1);
    world_on_start = note_env;
    run(fn, servers, (const char *const[]){ "--shards=12", "--sweep-off=true", flag, NULL });
}

/* The sum over all shards of a server. */
static int64_t cached_bytes(size_t server)
{
    static const char GAUGE[] = "\nstrata_txlayer_cache_bytes{";
    struct base_buf text = { 0 };
    int64_t bytes = 0;
    ch_metrics_text(envs[server], &text);
    base_buf_put_u8(&text, 0);
    for (char *at = (char *)text.data; (at = strstr(at, GAUGE));) {
        at = strchr(at, '}') + 1;
        bytes += strtoll(at, NULL, 10);
    }
    base_buf_free(&text);
    return bytes;
}

static CH_WAITS void write_rows(const char *database, uint32_t count)
{
    static const char value[VALUE_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        uint64_t id[2] = { 1, ++next_id }, at;
        struct txn_write write = { .key = { .key = base_bytes((char[]){ 'k', (char)i }, 2) },
                                   .value = base_bytes(value, sizeof(value)) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, sizeof(id)) };
        OK(txn_commit(client, database, &commit, soon(), &at));
    }
}

/* Returns the number of rows that the table had to read. */
static CH_WAITS uint64_t read_rows(const char *database, uint32_t count)
{
    uint64_t before = tablet_double_counts(world->tablet).rows_read, at;
    for (uint32_t i = 0; i < count; i++) {
        struct base_arena arena = { 0 };
        struct txn_key key = { .key = base_bytes((char[]){ 'k', (char)i }, 2) };
        struct txn_value value;
        OK(txn_get(client, database, 0, &key, 1, soon(), &arena, &value, &at));
        cr_assert_eq(value.value.len, VALUE_BYTES);
        base_arena_free(&arena);
    }
    return tablet_double_counts(world->tablet).rows_read - before;
}

static void given_size(void *arg)
{
    CH_FIBER_ENTRY();
    write_rows("db", 2 * GIVEN_BYTES / VALUE_BYTES);
    rest(10 * CH_S);
    cr_assert_gt(cached_bytes(0), GIVEN_BYTES * 9 / 10, "a lone database has a whole cache");
    cr_assert_leq(cached_bytes(0), GIVEN_BYTES);
    for (int i = 0; i < 26; i++)
        write_rows((char[]){ (char)('a' + i), 0 }, 2 * GIVEN_BYTES / VALUE_BYTES);
    rest(10 * CH_S);
    cr_assert(cached_bytes(0) > 3 * GIVEN_BYTES && cached_bytes(0) <= 4 * GIVEN_BYTES, "%d",
              (int)cached_bytes(0));
}

Test(caches, twelve_shards_divide_the_caches_of_four)
{
    run_small(given_size, 1, "--cache-bytes=256KiB");
}

/* The names begin on different shards. */
static const char *const databases[] = { "a", "b", "c" };
enum { DATABASES = sizeof(databases) / sizeof(*databases) };

static CH_WAITS void write_databases(void)
{
    rest(30 * CH_S); /* The servers share out the shards. */
    for (size_t i = 0; i < DATABASES; i++)
        write_rows(databases[i], ROWS);
    rest(CH_S);
}

static void busy_in_turn(void *arg)
{
    CH_FIBER_ENTRY();
    write_databases();
    for (size_t i = 0; i < DATABASES; i++) {
        cr_assert_gt(read_rows(databases[i], ROWS), ROWS / 2, "an idle shard has shrunk");
        cr_assert_leq(cached_bytes(0), AUTO_BYTES);
        cr_assert_eq(read_rows(databases[i], ROWS), 0, "a busy shard has nearly all");
    }
    cr_assert_gt(ch_sim_probe_count(world->sim, "txlayer rows of another shard evicted"), 0);
}

Test(caches, the_busy_shard_gets_the_row_cache_of_the_idle_ones)
{
    run_small(busy_in_turn, 1, NULL);
}

static void busy_with_followers(void *arg)
{
    CH_FIBER_ENTRY();
    write_databases();
    for (size_t i = 0; i < 8 * DATABASES; i++) {
        read_rows(databases[i % DATABASES], ROWS);
        for (size_t server = 0; server < SERVERS_MAX; server++)
            cr_assert_leq(cached_bytes(server), AUTO_BYTES);
    }
    cr_assert_gt(ch_sim_probe_count(world->sim, "txlayer read at a follower"), ROWS);
    cr_assert_gt(ch_sim_probe_count(world->sim, "txlayer rows of another shard evicted"), 0);
}

Test(caches, followers_that_read_share_the_row_cache_with_leaders)
{
    run_small(busy_with_followers, SERVERS_MAX, NULL);
}

/* Each scan has another limit, and so another page, of 24 rows. Returns the rows that the table had
 * to read. */
static CH_WAITS uint64_t scan_pages(size_t bytes)
{
    uint64_t before = tablet_double_counts(world->tablet).rows_read;
    for (size_t i = 0; i < bytes / (24 * VALUE_BYTES); i++) {
        struct base_arena arena = { 0 };
        const struct txn_scan scan = { .start = BASE_BYTES_LIT("k"),
                                       .end = BASE_BYTES_LIT("l"),
                                       .limit = 25 + i };
        struct txn_page page;
        OK(txn_scan(client, "db", 0, &scan, soon(), &arena, &page));
        cr_assert_eq(page.count, 24);
        base_arena_free(&arena);
    }
    return tablet_double_counts(world->tablet).rows_read - before;
}

static void many_pages(void *arg)
{
    CH_FIBER_ENTRY();
    write_rows("db", 24);
    rest(CH_S);
    cr_assert_gt(scan_pages(17 << 20), 0);
    cr_assert_eq(scan_pages(17 << 20), 0, "they fit");
    scan_pages(21 << 20);
    cr_assert_gt(scan_pages(21 << 20), 0, "they do not fit");
}

Test(caches, the_cache_of_pages_grows_with_the_memory)
{
    setenv(CH_MEMORY_SHARE, "671088640", 1); /* A task of 640 MiB caches 20 MiB of pages. */
    run(many_pages, 1, (const char *const[]){ "--sweep-off=true", NULL });
}
