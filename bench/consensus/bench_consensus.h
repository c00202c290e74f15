/* bench_consensus.h: the parts of bench_consensus. */
#ifndef BENCH_CONSENSUS_H
#define BENCH_CONSENSUS_H

#include "common.h"

enum { BENCH_MEMBERS = 3, BENCH_COMMAND_BYTES = 128 };

/* Shared by all processes of a run, in a file. */
struct bench_shared {
    int pids[BENCH_MEMBERS];
    uint64_t syncs[BENCH_MEMBERS]; /* durable writes so far; told every 100 ms */
    int ports[BENCH_MEMBERS];
    double commits_64; /* a second, at 64 outstanding */
};

struct bench_options {
    const char *dir;
    double seconds;
    long idle_groups;
    long member; /* a member process: its number; -1: the one that starts them */
    long only;   /* this number outstanding; 0: 1, 8, 64, 256 */
    bool no_etcd, journal;
};

/* bench_member.c: the whole of a member process. */
int bench_member(const struct bench_options *options, struct bench_shared *shared);
/* bench_journal.c: the main function of --journal. */
int bench_journal(struct ch_env *env, void *options);
/* bench_etcd.c: writes a second at 64 outstanding; 0: etcd is not installed. */
double bench_etcd(const struct bench_options *options);

void bench_line(const char *what, int outstanding, double per_s, const struct ch_histogram *h);

#endif
