/* server.h: the state of a txserver: its members of the shards' groups, and the RPCs. Private to
 * the layer and its tests. */
#ifndef TXLAYER_SERVER_H
#define TXLAYER_SERVER_H

#include "chassis/service.h"
#include "consensus/node.h"
#include "lead.h"

struct txn__server {
    struct ch_env *env;
    const struct txn__config *config;
    struct ch_server *rpc;
    struct con_node *node;
    struct con_journal *journal;
    struct base_arena arena; /* names */
    struct txn__tables tables;
    struct txn__metrics metrics;
    struct txn__peers *peers;
    struct txn_client *client;
    struct txn__holds holds;
    struct txn__shard *shards;
    uint32_t shard_count;
    struct ch_gate gate; /* keepers */
    char *data_dir;
    bool founder; /* of the groups, when they did not exist */
};

/* The daemon: ch_service_run(&txn__service, …). */
extern const struct ch_service_def txn__service;

/* NULL: this server knows no such shard. */
struct txn__shard *txn__shard_at(const struct txn__server *server, uint32_t index);

/* ---- keeper.c ---- */
struct base_status txn__keepers_start(struct txn__server *server) BASE_MUST_CHECK;
/* The target of the member that leads a shard, as far as known, unless it is this one. "": none.
 * Borrowed until the next wait. */
const char *txn__shard_leader(const struct txn__shard *shard);

/* ---- handlers.c ---- */
void txn__handlers_register(struct txn__server *server, struct ch_server *rpc);

#endif
