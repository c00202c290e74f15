/* peers.c: one RPC client per server address. A cell has few addresses, even with those that
 * servers had before a restart, so none is dropped before the end. */
#include "peers.h"

#include <stdlib.h>
#include <uthash.h>

struct peer {
    char *address;
    size_t len;
    struct ch_client *client;
    UT_hash_handle hh;
};
struct blk__peers {
    struct ch_env *env;
    struct peer *table;
};

struct blk__peers *blk__peers_new(struct ch_env *env)
{
    struct blk__peers *peers = base_calloc(1, sizeof *peers);
    peers->env = env;
    return peers;
}

void blk__peers_free(struct blk__peers *peers)
{
    struct peer *peer, *next;
    HASH_ITER(hh, peers->table, peer, next)
    {
        HASH_DEL(peers->table, peer);
        ch_client_free(peer->client);
        free(peer->address);
        free(peer);
    }
    free(peers);
}

struct ch_client *blk__peer(struct blk__peers *peers, struct base_bytes address)
{
    struct peer *peer;
    HASH_FIND(hh, peers->table, address.data, address.len, peer);
    if (peer)
        return peer->client;
    peer = base_calloc(1, sizeof *peer);
    peer->address = base_bytes_strdup(address);
    peer->len = address.len;
    peer->client =
        ch_client_new(peers->env, peer->address, &(struct ch_client_options){ .no_retry = true });
    HASH_ADD_KEYPTR(hh, peers->table, peer->address, peer->len, peer);
    return peer->client;
}
