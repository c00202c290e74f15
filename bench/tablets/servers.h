/* servers.h: tabletservers that have no rows of users. Each is a node of a simulated world, holds
 * its lock, has a log, and answers a master's calls after an assumed time. They abort when a tablet
 * would get a second server, or is loaded without the log of its dead one. */
#ifndef BENCH_TABLETS_SERVERS_H
#define BENCH_TABLETS_SERVERS_H

#include <bsd/sys/queue.h>

#include "blockstore/blockstore.h"
#include "chassis/sim.h"
#include "common.h"

#define NAMES_ADDRESS "10.0.0.2:7000"
#define TABLE_FORMAT "projects/p/instances/i/tables/t%04zu"
enum { FILES_A_TABLET = 4, TABLETS_A_TABLE = 400 };

struct server {
    struct ch_sim_node *node;
    struct ch_env *env;
    char name[24], host[32], incarnation[48];
    LIST_HEAD(, row) tablets;
    size_t count;
    ch_time replays_until;
    bool dead;
};

extern struct servers {
    struct server *all;
    size_t count, started, unserved, told; /* told: calls of SetSchema */
    uint64_t calls;
} servers;

/* Starts them, and fills METADATA and the blockstore. No tablet has a server yet. */
void servers_new(struct ch_sim *sim, size_t count, size_t tablets) CH_WAITS;
void servers_free(void); /* after the world */
struct server *server_of_metadata(bool root);
/* Its machine falls silent, so calls to it wait in vain. */
void server_die(struct server *server);
void server_restart(struct server *server) CH_WAITS;

void make_file(struct ch_env *env, const char *path) CH_WAITS;

#endif
