/* world.c: see world.h. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/fault.h"
#include "chassis/log.h"
#include "chassis/version.h"
#include "server/server.h"
#include "strata/consensus/v1/consensus.strata.h"
#include "tablet_double_versions.h"

#define ZONES_FILE "/zones"

static CH_WAITS void zones_write(const struct world *world, struct ch_env *env)
{
    struct base_buf text = { 0 };
    for (size_t z = 0; z < world->zone_count; z++)
        base_buf_printf(&text, "%s %s\n", world->zones[z].name, world->zones[z].address);
    struct base_status status = ch_file_write_all(env, ZONES_FILE, base_buf_bytes(&text));
    BASE_ASSERT(!base_failed(status));
    base_buf_free(&text);
}

void (*world_on_start)(struct ch_env *env, const struct world_server *server);

static int server_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct world_server *server = arg;
    struct ch_service_args args = { .def = &txn__service,
                                    .argc = server->argc,
                                    .argv = server->argv };
    if (server->world->zone_count > 1)
        zones_write(server->world, env);
    if (world_on_start)
        world_on_start(env, server);
    return ch_service_main(env, &args);
}

void world_use_small_bulk(struct ch_env *env, const struct world_server *server)
{
    BASE_ASSERT(!base_failed(ch_fault_set(env, "txlayer_small_bulk", "fail")));
}

void world_use_followers(struct ch_env *env, const struct world_server *server)
{
    BASE_ASSERT(!base_failed(ch_fault_set(env, "txlayer_busy_with_reads", "fail@0.7")));
}

void world_start(struct world *world, size_t i)
{
    struct world_server *server = &world->servers[i];
    ch_sim_start(server->node, server_main, server);
}

static void server_init(struct world *world, size_t i)
{
    struct world_server *server = &world->servers[i];
    struct world_zone *zone = &world->zones[i % world->zone_count];
    server->world = world;
    server->zone = i % world->zone_count;
    snprintf(server->name, sizeof(server->name), "tx%zu", i);
    snprintf(server->host, sizeof(server->host), "10.0.%zu.%zu", server->zone, 10 + i);
    snprintf(server->address, sizeof(server->address), "%s:7100", server->host);
    snprintf(server->task, sizeof(server->task), "txserver/%zu", i / world->zone_count);
    snprintf(server->target, sizeof(server->target), "/%s/%s", zone->name, server->task);
    server->node = ch_sim_node(world->sim, server->name, server->host);
    const char *const flags[] = { "txserver",    "--listen", server->address, "--names",
                                  zone->address, "--task",   server->task,    "--data-dir",
                                  "/data",       "--cell",   zone->name,      "--zones",
                                  ZONES_FILE };
    for (size_t f = 0; f < (world->zone_count > 1 ? 13 : 11); f++)
        server->argv[server->argc++] = (char *)flags[f];
    for (size_t e = 0; world->extra[e]; e++)
        if (strcmp(world->extra[e], WORLD_WITNESS) != 0)
            server->argv[server->argc++] = (char *)world->extra[e];
        else if (server->zone + 1 == world->zone_count)
            server->argv[server->argc++] = "--witness";
    names_double_publish(zone->names, server->target, server->address, true);
}

void world_add(struct world *world)
{
    BASE_ASSERT(world->server_count < WORLD_SERVERS_MAX);
    server_init(world, world->server_count);
    world_start(world, world->server_count++);
}

static void zone_init(struct world *world, size_t z)
{
    static const char *const names[] = { "zone-a", "zone-b", "zone-c" };
    struct world_zone *zone = &world->zones[z];
    zone->name = world->zone_count == 1 ? "local" : names[z];
    snprintf(zone->host, sizeof(zone->host), "10.0.%zu.2", z);
    snprintf(zone->address, sizeof(zone->address), "%s:7000", zone->host);
    zone->names = names_double_new();
    names_double_level(zone->names, zone->name, ch_program_level());
    zone->node = names_double_node(zone->names, world->sim, zone->address);
    zone->tablet = tablet_double_new(ch_sim_tester_env(world->sim), zone->name);
    struct tablet_double_faults calm = { .delay_min = 50 * CH_US, .delay_max = 300 * CH_US };
    tablet_double_faults(zone->tablet, &calm);
}

struct world *world_new(uint64_t seed, size_t zones, size_t servers, const char *const *extra)
{
    struct world *world = calloc(1, sizeof(*world));
    world->sim = ch_sim_new(seed);
    for (size_t i = 0; extra && extra[i] && i < 10; i++)
        world->extra[i] = extra[i];
    world->zone_count = zones;
    for (size_t z = 0; z < zones; z++)
        zone_init(world, z);
    world->tablet = world->zones[0].tablet;
    while (world->server_count < servers)
        world_add(world);
    return world;
}

static void free_tablet(void *arg)
{
    CH_FIBER_ENTRY();
    tablet_double_free(arg);
}

void world_free(struct world *world)
{
    for (size_t i = 0; i < world->server_count; i++) {
        ch_sim_pause(world->servers[i].node, false);
        if (ch_sim_running(world->servers[i].node))
            ch_sim_stop(world->servers[i].node);
    }
    for (size_t z = 0; z < world->zone_count; z++) {
        ch_sim_do(world->sim, free_tablet, world->zones[z].tablet,
                  ch_sim_now(world->sim) + 100 * CH_S);
        ch_sim_stop(world->zones[z].node);
    }
    ch_sim_free(world->sim);
    for (size_t z = 0; z < world->zone_count; z++)
        names_double_free(world->zones[z].names);
    free(world);
}

struct ch_naming *world_naming(struct world *world, size_t zone)
{
    struct ch_env *env = ch_sim_tester_env(world->sim);
    struct ch_naming *naming = ch_naming_new(env, world->zones[zone].address);
    if (world->zone_count > 1) {
        zones_write(world, env);
        ch_naming_set_zones(naming, world->zones[zone].name, ZONES_FILE);
    }
    return naming;
}

void world_take_horizons(struct world *world)
{
    for (size_t z = 0; z < world->zone_count; z++)
        tablet_double_versions(world->zones[z].tablet)->on = true;
}

struct txn_client *world_client(struct world *world, struct ch_naming *naming, size_t zone)
{
    char target[48];
    snprintf(target, sizeof(target), "/%s/txserver", world->zones[zone].name);
    struct txn_client_options options = { .naming = naming, .target = target };
    return txn_client_new(ch_sim_tester_env(world->sim), &options);
}

/* Whether the server's member leads the group, by its own account. */
static CH_WAITS bool says_it_leads(struct world_server *server, const char *group)
{
    struct ch_env *env = ch_sim_tester_env(server->world->sim);
    struct ch_client *client = ch_client_new(env, server->address, NULL);
    struct ch_call_options options = { .deadline = ch_in(env, 300 * CH_MS), .no_retry = true };
    Strata__Consensus__V1__GetGroupRequest request = STRATA__CONSENSUS__V1__GET_GROUP_REQUEST__INIT;
    Strata__Consensus__V1__GetGroupReply *reply;
    struct base_arena arena = { 0 };
    bool leads = false;
    request.group = ch_data_str(group);
    enum base_code code =
        base_status_drop(ch_client_call(client,
                                        &strata__consensus__v1__consensus__service
                                             .methods[STRATA__CONSENSUS__V1__CONSENSUS__GET_GROUP],
                                        &request, &options, &arena, (void **)&reply));
    for (size_t i = 0; code == BASE_OK && i < reply->n_members; i++)
        leads = leads ||
                (reply->members[i]->leads &&
                 base_bytes_eq_str(ch_bytes_of(reply->members[i]->member->target), server->target));
    base_arena_free(&arena);
    ch_client_free(client);
    return leads;
}

size_t world_leader(struct world *world, unsigned shard)
{
    char group[16];
    snprintf(group, sizeof(group), "shard-%u", shard);
    for (size_t i = 0; i < world->server_count; i++)
        if (ch_sim_running(world->servers[i].node) && says_it_leads(&world->servers[i], group))
            return i;
    return SIZE_MAX;
}
