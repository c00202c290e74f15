/* client_int.h: shared by the files of the client library. */
#ifndef BLK_CLIENT_INT_H
#define BLK_CLIENT_INT_H

#include "blk_int.h"
#include "blockstore/blockstore.h"
#include "chassis/leader.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "fetch.h"

struct blk_client {
    struct ch_env *env;
    struct ch_leader *master;
    struct ch_client_cache *peers;
    struct blk__fetcher fetcher;
    struct ch_counter *switches;
    struct ch_histogram *append_ns;
    struct ch_gauge *stalled;
};

/* Calls the master. `reply` lies in `arena`. */
struct base_status blk__call_master(struct blk_client *client, const struct ch_method *method,
                                    const void *request, ch_time deadline, struct base_arena *arena,
                                    void **reply) CH_WAITS BASE_MUST_CHECK;
/* The same, for a method whose reply is empty. */
struct base_status blk__tell_master(struct blk_client *client, const struct ch_method *method,
                                    const void *request, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
