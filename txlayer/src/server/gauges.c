/* gauges.c: how full a shard's queues and its cache are. A member that does not serve shows 0. */
#include <stdio.h>

#include "server.h"

void txn__shard_gauges(struct ch_env *env, void *self)
{
    const struct txn__shard *shard = self;
    const struct txn__lead *lead = shard->lead;
    char labels[32];
    snprintf(labels, sizeof(labels), "shard=\"%u\"", shard->index);
    ch_gauge(env, "strata_txlayer_queue_bytes", labels, "Size of the commits that wait for a batch")
        ->value = lead ? (int64_t)lead->queue_bytes : 0;
    ch_gauge(env, "strata_txlayer_queue_limit_bytes", labels,
             "Size of waiting commits at which new commits are refused")
        ->value = TXN__QUEUE_BYTES_MAX;
    ch_gauge(env, "strata_txlayer_unapplied_bytes", labels,
             "Size of committed rows not yet in the data table")
        ->value = lead ? (int64_t)txn__rows_unapplied(lead->rows) : 0;
    ch_gauge(env, "strata_txlayer_unapplied_limit_bytes", labels,
             "Size of rows not yet in the data table at which commits wait")
        ->value = (int64_t)txn__unapplied_max(env);
    ch_gauge(env, "strata_txlayer_cache_bytes", labels, "Memory that the row cache uses")->value =
        lead ? (int64_t)txn__rows_bytes(lead->rows) : 0;
    ch_gauge(env, "strata_txlayer_cache_limit_bytes", labels,
             "Most that one shard may use of the row cache, which a server's shards share")
        ->value = (int64_t)shard->server->row_cache.map_bytes_max;
}
