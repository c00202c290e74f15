/* shards.h: what txservers use of the client library, besides txlayer.h, to reach other shards. */
#ifndef TXLAYER_CLIENT_SHARDS_H
#define TXLAYER_CLIENT_SHARDS_H

#include "chassis/sync.h"
#include "spread/map.h"
#include "txlayer/txlayer.h"

/* A server that does not serve the shard counts as UNAVAILABLE. */
struct base_status txn__outcome_status(const txn__outcome *outcome) BASE_MUST_CHECK;

struct txn__asking {
    struct txn_client *client;
    const char *database; /* "": the question is about none */
    const struct ch_method *method;
    bool readers; /* asks the servers that answer this zone's reads, not the leaders */
    ch_time deadline;
    struct base_arena *arena;
};
struct txn__question {
    uint32_t shard;
    const void *request;
    void *reply;                      /* NULL: it has failed */
    const struct txn__asking *asking; /* private, like the next */
    struct base_status status;
};
/* Asks all shards at once, each until the deadline. Returns the first failure. */
struct base_status txn__ask(const struct txn__asking *asking, struct txn__question *questions,
                            size_t count) CH_WAITS BASE_MUST_CHECK;

/* Finds out whether an attempt has happened, and tells its shards. Anybody may, at any time. */
struct base_status txn__attempt_finish(struct txn_client *client, const char *database,
                                       txn__attempt *attempt,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* Surveys the owners of `map`, then the `others`. Those of the others that do not answer are left
 * out of *count. */
struct base_status txn__survey_all(struct txn_client *client, const char *database,
                                   const txn__map *map, const uint32_t *others, size_t other_count,
                                   ch_time deadline, struct base_arena *arena,
                                   txn__survey ***surveys, size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Replaces a database's map. It stops the database until all owners of both maps have answered, so
 * survey them first. TXN__MOVED: `map` is not the present one. */
struct base_status txn__map_change(struct txn_client *client, const char *database,
                                   const txn__map *map, txn__map *next,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
