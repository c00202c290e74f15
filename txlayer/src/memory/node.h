/* node.h: a node of the conflict index's B+ tree (written.h): sorted keys in one allocation.
 *
 * It is a slotted page. Slots grow from the front, and keys from the back. The prefix that all keys
 * share is stored once, and each slot has the next four bytes of its key, so that a search reads
 * few cache lines (Graefe, Modern B-Tree Techniques, chapter 3). Keys have less than 64 KiB. */
#ifndef TXLAYER_NODE_H
#define TXLAYER_NODE_H

#include "base/bytes.h"

struct txn__slot {
    uint64_t timestamp; /* of the key's last write; in an inner node, the greatest in `child` */
    union {
        uint64_t between; /* of the last write between this key and the next */
        struct txn__node *child;
    };
    uint32_t head, offset; /* private */
};

struct txn__node {
    uint32_t size, key_bytes;
    uint16_t count, prefix_len;
    bool is_leaf;
    struct txn__slot slots[];
};

/* A slot with its whole key. */
struct txn__item {
    struct base_bytes key;
    struct txn__slot slot;
};

/* Makes a node of one or more sorted items, with some room to spare. Release it with free. */
struct txn__node *txn__node_pack(const struct txn__item *items, size_t count, bool is_leaf);
/* Fills node->count items. Their keys are in `arena`. */
void txn__node_unpack(const struct txn__node *node, struct base_arena *arena,
                      struct txn__item *items);
struct base_bytes txn__node_key(const struct txn__node *node, size_t at, struct base_arena *arena);
/* Starts to load the node into the processor's cache. It reads the node's header. */
void txn__node_prefetch(const struct txn__node *node);
/* Returns the last slot at or below `key`, which must not be below the node's first key. */
size_t txn__node_find(const struct txn__node *node, struct base_bytes key, bool *equal);
/* Inserts an item, and may move the node. False: the key lacks the prefix, so pack a new node. */
bool txn__node_insert(struct txn__node **link, size_t at, const struct txn__item *item);
void txn__node_remove(struct txn__node *node, size_t at);

size_t txn__common_prefix(struct base_bytes a, struct base_bytes b);

#endif
