/* world.h: a simulated system for tests of the transaction layer: one zone or more, each with its
 * names and its tablet double, and txservers. Server i is in zone i mod the number of zones, at
 * 10.0.<zone>.<10+i>:7100; the tester's fibers are the clients. */
#ifndef TESTS_TXLAYER_WORLD_H
#define TESTS_TXLAYER_WORLD_H

#include "chassis/sim.h"
#include "names_double.h"
#include "tablet_double.h"
#include "txlayer/txlayer.h"

enum { WORLD_SERVERS_MAX = 100, WORLD_ZONES_MAX = 3 };

struct world_server {
    struct world *world;
    struct ch_sim_node *node;
    size_t zone;
    char name[24], host[24], address[32], task[24], target[48];
    char *argv[24];
    int argc;
};

struct world_zone {
    const char *name;           /* "local" when it is the only one */
    char host[24], address[96]; /* of its names; a test may make the address a list */
    struct ch_sim_node *node;
    struct names_double *names;
    struct tablet_double *tablet;
};

struct world {
    struct ch_sim *sim;
    struct world_zone zones[WORLD_ZONES_MAX];
    size_t zone_count;
    struct tablet_double *tablet; /* of the first zone */
    struct world_server servers[WORLD_SERVERS_MAX];
    size_t server_count;
    const char *extra[11]; /* flags of the servers */
};

/* If set, each server calls it when its process starts. */
extern void (*world_on_start)(struct ch_env *env, const struct world_server *server);
/* For world_on_start: a commit of two rows is a bulk commit (bulk.h). */
void world_use_small_bulk(struct ch_env *env, const struct world_server *server);
/* For world_on_start: followers serve most reads. */
void world_use_followers(struct ch_env *env, const struct world_server *server);

/* Among the flags: the servers of the last zone are witnesses. */
#define WORLD_WITNESS "last-zone-is-a-witness"

/* `extra`: more flags, NULL-terminated, may be NULL. The servers run when it returns; leaders
 * come later. All zones have the newest feature level. */
struct world *world_new(uint64_t seed, size_t zones, size_t servers, const char *const *extra);
void world_free(struct world *world);
/* From here on, the tables of all zones take horizons (tablet_double_versions.h). */
void world_take_horizons(struct world *world);
void world_start(struct world *world, size_t server);
void world_add(struct world *world); /* starts one more server */
/* Both are for the tester's node. The caller frees them, on a fiber. */
struct ch_naming *world_naming(struct world *world, size_t zone) CH_WAITS;
struct txn_client *world_client(struct world *world, struct ch_naming *naming, size_t zone);
/* The server that leads a shard's group, by its own account, or SIZE_MAX. */
size_t world_leader(struct world *world, unsigned shard) CH_WAITS;

#endif
