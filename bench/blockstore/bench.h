/* bench.h: what the parts of bench_blockstore share.
 *
 * bench_blockstore.c: options, the runs; bench_cell.c: a blockmaster and three blockservers;
 * bench_bare.c: what the same machine does without them; bench_matrix.c: many files, many sizes. */
#ifndef BENCH_BLOCKSTORE_H
#define BENCH_BLOCKSTORE_H

#include "blockstore/blockstore.h"
#include "common.h"
#include "programs.h"

enum { SERVERS = 3, FILES_MAX = 64 };

struct bench {
    char dir[256];
    int seconds, files;
    pid_t pids[SERVERS + 1];
    char masters[64];
};
extern struct bench bench;

/* One line: operations and MB a second, and the latencies that were observed in ns. */
void print_line(const char *what, size_t bytes, int outstanding, uint64_t count, double seconds,
                struct ch_histogram *latency);

/* ---- the cell ---- */
void cell_start(void);
void cell_stop(void);
void cell_kill_servers(void); /* all at once, and starts them again */
/* Processor time of this program and the cell, in seconds. */
double cell_cpu_s(void);
/* Names a process that has ended. */
bool cell_lives(void);

/* ---- bare programs ---- */
double own_cpu_s(void); /* with children that were waited for */
/* One process: write and fdatasync in a file that is there already. */
void floor_run(size_t bytes);
/* Each MiB goes over TCP to three processes, which append it to a file and sync it, with so many
 * under way. Returns bytes a second. */
double peers_run(int outstanding);

/* ---- appends ---- */
struct appends {
    struct ch_env *env;
    struct blk_writer **writers;
    int files, outstanding;
    size_t bytes;
    uint64_t bytes_max; /* ends after so many; 0: no limit */
    /* results */
    uint64_t done;
    double seconds;
    struct ch_histogram *latency;
    ch_time slowest;
    /* inside */
    ch_time end;
    uint64_t next;
    uint8_t *data;
};
void appends_run(struct appends *run) CH_WAITS;
void appends_free(struct appends *run);
struct blk_writer *file_open(struct ch_env *env, struct blk_client *client,
                             const char *path) CH_WAITS;

/* Returns how many promises were broken. */
int matrix_run(struct ch_env *env, struct blk_client *client) CH_WAITS;

#endif
