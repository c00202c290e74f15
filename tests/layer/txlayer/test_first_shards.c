/* test_first_shards.c: all txservers agree on the number of shards on which databases begin, and
 * many shards take no more memory than four. */
#include <stdio.h>
#include <stdlib.h>

#include "calls.h"
#include "chassis/metrics.h"
#include "chassis/naming.h"

static const char NAME[] = "/local/settings/first-shards";

/* NULL removes the name, as a recovery from a log that never had it would. */
static CH_WAITS void name_set(const char *number)
{
    struct ch_naming *names = world_naming(world, 0);
    if (number)
        OK(ch_name_set(names, NAME, base_bytes_str(number), CH_NAME_ANY, false, soon(), NULL));
    else
        OK(ch_name_delete(names, NAME, CH_NAME_ANY, soon()));
    ch_naming_free(names);
}

/* Returns whether the server runs, some seconds after it was started again with this flag. */
static CH_WAITS bool starts(size_t index, char *flag, bool on_new_disk)
{
    struct world_server *server = &world->servers[index];
    if (ch_sim_running(server->node))
        ch_sim_crash(server->node);
    if (on_new_disk)
        ch_sim_disk_lose(server->node);
    server->argv[server->argc - 1] = flag;
    world_start(world, index);
    rest(10 * CH_S);
    return ch_sim_running(server->node);
}

static void refusals(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    OK(put("k", "v", &at));
    rest(5 * CH_S);
    cr_assert_not(starts(0, "--shards=4", false));
    cr_assert(starts(0, "--shards=auto", false));
    cr_assert(starts(0, "--shards=7", false));
    name_set("9");
    cr_assert_not(starts(0, "--shards=auto", false));
    name_set("many");
    cr_assert_not(starts(0, "--shards=auto", false));
    name_set(NULL);
    cr_assert(starts(0, "--shards=auto", false), "its directory knows the number");
    cr_assert_not(starts(1, "--shards=4", true), "the first server has restored the name");
    cr_assert(starts(1, "--shards=auto", true));
    cr_assert_neq(world_leader(world, 6), SIZE_MAX);
    cr_assert_str_eq(get_at("k", 0), "v");
}

Test(first_shards, a_server_with_another_number_does_not_start)
{
    run(refusals, 3, (const char *const[]){ "--shards=7", NULL });
}

static struct ch_env *server_env;

static void note_env(struct ch_env *started, const struct world_server *server)
{
    server_env = started;
}

/* The sum over all shards. */
static int64_t cached_bytes(void)
{
    static const char GAUGE[] = "\nstrata_txlayer_cache_bytes{";
    struct base_buf text = { 0 };
    int64_t bytes = 0;
    ch_metrics_text(server_env, &text);
    base_buf_put_u8(&text, 0);
    for (char *at = (char *)text.data; (at = strstr(at, GAUGE));) {
        at = strchr(at, '}') + 1;
        bytes += strtoll(at, NULL, 10);
    }
    base_buf_free(&text);
    return bytes;
}

enum { CACHE_BYTES = 256 << 10, VALUE_BYTES = 4 << 10 };

static CH_WAITS void fill_cache(const char *database)
{
    static const char value[VALUE_BYTES];
    for (int i = 0; i < 2 * CACHE_BYTES / VALUE_BYTES; i++) {
        uint64_t id[2] = { 1, ++next_id }, at;
        struct txn_write write = { .key = { .key = base_bytes(id, sizeof(id)) },
                                   .value = base_bytes(value, sizeof(value)) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = write.key.key };
        OK(txn_commit(client, database, &commit, soon(), &at));
    }
}

static void budgets(void *arg)
{
    CH_FIBER_ENTRY();
    fill_cache("db");
    rest(10 * CH_S);
    cr_assert_gt(cached_bytes(), CACHE_BYTES * 9 / 10, "a lone database has a whole cache");
    for (int i = 0; i < 26; i++)
        fill_cache((char[]){ (char)('a' + i), 0 });
    rest(10 * CH_S);
    cr_assert(cached_bytes() > 3 * CACHE_BYTES && cached_bytes() <= 4 * CACHE_BYTES, "%d",
              (int)cached_bytes());
}

Test(first_shards, twelve_shards_divide_the_caches_of_four)
{
    world_on_start = note_env;
    run(budgets, 1, (const char *const[]){ "--shards=12", "--cache-bytes=256KiB", NULL });
}

static CH_WAITS size_t rows_in(size_t zone)
{
    return tablet_double_rows(world->zones[zone].tablet, "txdata");
}

static CH_WAITS void zone_set(size_t zone, const char *number)
{
    struct ch_naming *names = world_naming(world, zone);
    char name[64];
    snprintf(name, sizeof(name), "/%s/settings/first-shards", world->zones[zone].name);
    OK(ch_name_set(names, name, base_bytes_str(number), CH_NAME_ANY, false, soon(), NULL));
    ch_naming_free(names);
}

static void misfit(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    zone_set(0, "2");
    zone_set(1, "as the other zones");
    while (world->server_count < 3)
        world_add(world); /* the third zone has the usual number */
    rest(30 * CH_S);
    OK(put("k", "v", &at));
    rest(30 * CH_S);
    cr_assert(rows_in(1) > 0 && rows_in(2) == 0);
    cr_assert(is_troubled(world_leader(world, 0), "shard-0, votes", "another number of shards"));
}

Test(first_shards, a_zone_with_another_number_takes_no_part)
{
    run_zones(misfit, 1, 3, 0, NULL);
}
