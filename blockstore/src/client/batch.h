/* batch.h: small reads of one blockserver that begin in the same turn of the loop share one call,
 * because a call costs both sides more than a read from the page cache. No read waits for others
 * longer than that turn. Only reads whose callers check the bytes themselves take part. */
#ifndef BLK_BATCH_H
#define BLK_BATCH_H

#include <bsd/sys/queue.h>

#include "blk_int.h"
#include "chassis/metrics.h"
#include "chassis/rpc_client.h"

/* Holds no memory while no read is under way. */
struct blk__batcher {
    struct ch_env *env;
    LIST_HEAD(, blk__batch) open; /* the batches that a read can still join */
    struct ch_counter *batched;
};
void blk__batcher_init(struct blk__batcher *batcher, struct ch_env *env);

/* Fills `out` and sets *served. Otherwise the caller sends the request by itself: the read cannot
 * be batched, no other began with it, or the server could not serve it. An error is that of the
 * shared call, or the caller's own deadline or cancellation, which the other reads do not
 * notice. */
struct base_status blk__batch_read(struct blk__batcher *batcher, struct ch_client *server,
                                   const BLK_PB(ReadRequest) * request, ch_time deadline,
                                   uint8_t *out, bool *served) CH_WAITS BASE_MUST_CHECK;

#endif
