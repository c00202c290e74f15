/* mapping.h: applies a struct txn_mapping of txlayer.h, for the txserver and for its clients. */
#ifndef TXLAYER_MAPPING_H
#define TXLAYER_MAPPING_H

#include "base/bytes.h"

struct txn_mapping;

/* In `arena`. Empty: the key is too short, or lacks the marker. */
struct base_bytes txn__mapped_key(const struct txn_mapping *mapping, struct base_bytes key,
                                  struct base_arena *arena);

#endif
