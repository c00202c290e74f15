/* ended.h: the row TXN__ENDED_KEY, which lists a database's ended ranges of stored keys (README.md,
 * E5 to E7). The client library writes it, and the txservers drop the ranges. */
#ifndef TXLAYER_CLIENT_ENDED_H
#define TXLAYER_CLIENT_ENDED_H

#include "txlayer/ended.h"

/* For each range its start and its end, each with a varint length. An empty end means no end. The
 * key begins like the generation's, so the scans of every release leave it out. */
#define TXN__ENDED_KEY BASE_BYTES_LIT("\0generation ended")

/* Fills the ranges of *ended, whose `generation` is set. They borrow from `value`. */
struct base_status txn__ended_decode(struct base_bytes value, struct base_arena *arena,
                                     struct txn_ended *ended) BASE_MUST_CHECK;
/* Commits *ended with a further range. The results are those of txn_prefix_end. */
struct base_status txn__ended_add(struct txn_client *client, const char *database,
                                  const struct txn_ended *ended, struct txn_range range,
                                  struct txn_key read, ch_time deadline,
                                  bool *done) CH_WAITS BASE_MUST_CHECK;
/* Narrows an ascending scan to its first part that has not ended. False: there is none. */
bool txn__ended_narrow(const struct txn_ended *ended, struct txn_scan *scan);

#endif
