/* peers.h: one RPC client per server address, made when first needed, kept until the end. */
#ifndef BLK_PEERS_H
#define BLK_PEERS_H

#include "chassis/rpc_client.h"

struct blk__peers;
struct blk__peers *blk__peers_new(struct ch_env *env);
void blk__peers_free(struct blk__peers *peers) CH_WAITS;
struct ch_client *blk__peer(struct blk__peers *peers, struct base_bytes address);

#endif
