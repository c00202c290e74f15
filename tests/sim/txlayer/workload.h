/* workload.h: clients that run random transactions over lists, and remember what they saw. */
#ifndef TESTS_TXLAYER_WORKLOAD_H
#define TESTS_TXLAYER_WORKLOAD_H

#include "checker.h"
#include "world.h"

enum { WORK_KEYS = 6, WORK_DATABASES = 2, WORK_LIST_MAX = 3000, WORK_PAST_MAX = 8 };

/* A commit whose outcome was not learnt: asked again at the end. */
struct work_open;

struct workload {
    struct world *world;
    struct ch_env *env;
    struct ch_naming *naming[2];
    struct txn_client *clients[2];
    struct txn_client *guessers[2]; /* with generations; only where groups move */
    struct check_history *histories[WORK_DATABASES];
    struct work_open *open;
    uint64_t past[WORK_DATABASES][WORK_PAST_MAX]; /* read at once more in the end; 0: none */
    ch_time until, think;
    int next_process;
    int64_t next_element;
    uint64_t next_id;
    struct ch_gate gate;
    size_t ok, failed, unknown, reads, past_reads, resolved, moves;
    uint32_t shards; /* 0: no groups move */
};

/* All of it runs in a fiber of the tester. */
void work_start(struct workload *work, struct world *world, size_t clients, ch_time length,
                ch_time think) CH_WAITS;
/* From now on the lists move among so many shards. */
void work_move(struct workload *work, uint32_t shards);
void work_join(struct workload *work) CH_WAITS;
/* Asks again for every open commit, reads everything a last time, and judges: empty when all is
 * well, else the report. `faults` are the kinds that were injected (nemesis.h). */
void work_judge(struct workload *work, unsigned faults, struct base_buf *report) CH_WAITS;
void work_free(struct workload *work) CH_WAITS;

#endif
