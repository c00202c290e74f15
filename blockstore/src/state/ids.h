/* ids.h: an ordered map from ids to pointers. Pure.
 *
 * A hash table of millions of blocks stops its process whenever it grows. This map is a radix
 * tree, so no operation touches more than eleven nodes. A walk keeps only an id between its steps,
 * so the map may change meanwhile:
 *
 *     for (uint64_t id = 0; (block = blk__ids_from(&blocks, &id)); id++)
 */
#ifndef BLK_IDS_H
#define BLK_IDS_H

#include <stddef.h>
#include <stdint.h>

struct blk__ids { /* all zero: empty */
    void *root;
    unsigned shift; /* the root branches by the six bits from this one up */
    size_t count;
};

/* `value` is not NULL. It replaces an earlier one. */
void blk__ids_put(struct blk__ids *ids, uint64_t id, void *value);
/* For a map that serves as a set. */
void blk__ids_add(struct blk__ids *ids, uint64_t id);
/* These three return NULL when there is no such id. */
void *blk__ids_get(const struct blk__ids *ids, uint64_t id);
void *blk__ids_take(struct blk__ids *ids, uint64_t id);
/* Raises *id to the least id in the map that is not below it. */
void *blk__ids_from(const struct blk__ids *ids, uint64_t *id);
/* Empties the map. `release` gets each value; it may be NULL. */
void blk__ids_clear(struct blk__ids *ids, void (*release)(void *value));

#endif
