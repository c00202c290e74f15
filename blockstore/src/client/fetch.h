/* fetch.h: gets bytes of one block from the servers that give them soonest: from a replica, from a
 * part, or computed from other parts. Readers use it, and so do blockservers that copy a block or
 * make a part. */
#ifndef BLK_FETCH_H
#define BLK_FETCH_H

#include "blk_int.h"
#include "chassis/metrics.h"
#include "chassis/rpc_client.h"
#include "chassis/sync.h"
#include "health.h"
#include "hedge.h"

/* Shared by the fetches of a process. */
struct blk__fetcher {
    struct ch_env *env;
    struct ch_client_cache *peers; /* borrowed */
    char host[64];                 /* "10.0.0.2:"; "": not known */
    struct blk__healths healths;
    struct blk__batcher *batchers; /* by address */
    struct ch_gate batches;
    struct blk__hedge small, large; /* reads of up to a chunk, and longer ones */
    struct ch_counter *failovers, *hedges, *rebuilds, *batched;
};
/* `near`: "host:port" of this process, or NULL. */
void blk__fetcher_init(struct blk__fetcher *fetcher, struct ch_env *env,
                       struct ch_client_cache *peers, const char *near);
void blk__fetcher_free(struct blk__fetcher *fetcher) CH_WAITS; /* before its peers */

struct blk__fetch {
    struct blk__fetcher *fetcher;
    const BLK_PB(Block) * block; /* it has passed blk__block_check */
    ch_time deadline;
    uint32_t spread;             /* chooses among equal servers */
    bool unchecked, damaged_too; /* as in ReadRequest */
    /* The block may have moved. So once a server lacks it, a silent one is not waited for. */
    bool old_layout;
    /* Results. */
    bool detour;                    /* the master may know a better way by now */
    uint64_t bad_block, bad_server; /* a damaged replica; 0: none was met */
};
/* INVALID_ARGUMENT: its numbers of replicas and parts make no sense. */
struct base_status blk__block_check(const BLK_PB(Block) * block) BASE_MUST_CHECK;
/* Both read at most BLK_MESSAGE_BYTES, which must lie inside the block or the part. An error is
 * that of the last server that failed. */
struct base_status blk__fetch_block(struct blk__fetch *fetch, uint64_t offset, size_t len,
                                    uint8_t *out) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__fetch_part(struct blk__fetch *fetch, uint32_t part, uint64_t offset,
                                   size_t len, uint8_t *out) CH_WAITS BASE_MUST_CHECK;

#endif
