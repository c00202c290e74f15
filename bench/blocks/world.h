/* world.h: a simulated cell of one real blockmaster, machines that only pretend to have bytes, and
 * clients. */
#ifndef BENCH_BLOCKS_WORLD_H
#define BENCH_BLOCKS_WORLD_H

#include <sys/param.h>

#include "chassis/sim.h"
#include "common.h"
#include "master/master_int.h"

#define MASTER_HOST "10.9.0.1"
#define MASTER MASTER_HOST ":7000"
#define FILE_PATH "/tables/%04zu/tablet/%08zu.sst"

enum { BLOCK_BYTES = 64 << 20, BLOCKS_A_FILE = 10, COPY_BYTES_PER_S = 256 << 20, TABLES = 1000 };

struct machine { /* its server's id is its index + 1 */
    struct ch_sim_node *node;
    char name[32], rack[32], address[48];
    struct base_buf written; /* the ids of its first replicas, as ascending uint32_t */
    struct blk__ids later;   /* block -> what became of its replica since */
    struct blk__ids changed; /* the set of blocks to report */
    uint64_t replicas;
    ch_time copy_free_at;
    struct ch_cond news;
};
struct world {
    struct ch_sim *sim;
    size_t blocks, machine_count, rack_size;
    struct machine *machines; /* one more than machine_count, which joins late */
    /* By the disks of running machines, whatever the master believes: */
    uint8_t *copies;                            /* of each block */
    uint64_t blocks_with[BLK_REPLICAS_MAX + 1]; /* so many copies */
    uint64_t copied, disk_bytes;
    ch_time unnoticed_until;    /* the master cannot know yet of the last death */
    struct ch_histogram *calls; /* of clients, in this phase */
    bool master_serves;
};
extern struct world w;

/* machines.c */
void machine_init(struct machine *machine);
void machine_write(struct machine *machine, uint32_t block);
void machine_kill(struct machine *machine);
void machine_free(struct machine *machine);
int machine_main(struct ch_env *env, void *machine);
/* clients.c */
int clients_main(struct ch_env *env, void *unused);

#endif
