/* test_first_shards.c: all txservers agree on the number of shards on which databases begin. */
#include <stdio.h>
#include <stdlib.h>

#include "calls.h"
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
