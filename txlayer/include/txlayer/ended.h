/* txlayer/ended.h: deletes all rows with a key prefix in one small commit, whatever their number.
 *
 * The commit only records that the prefix has *ended*. Its rows are dropped when no earlier
 * timestamp can be read. At later timestamps txn_get and txn_scan may find any of them, or none.
 * Nothing may be written under the prefix again in the same generation, because it would be dropped
 * too. All this needs a client with the option `generations`. */
#ifndef TXLAYER_ENDED_H
#define TXLAYER_ENDED_H

#include "txlayer/txlayer.h"

enum { TXN_ENDED_MAX = 1000 }; /* ranges of a database */

/* Ends a prefix of at least two bytes, whose first is from 02 to FE. ABORTED: the row `read`, the
 * generation or its ended prefixes have changed since `read_at`. *done false: the caller must
 * delete the rows, because too many have ended. */
struct base_status txn_prefix_end(struct txn_client *client, const char *database,
                                  struct base_bytes prefix, struct txn_key read, uint64_t read_at,
                                  ch_time deadline, bool *done) CH_WAITS BASE_MUST_CHECK;

struct txn_ended {
    struct txn_range *ranges; /* ascending and disjoint */
    size_t count;
    uint64_t read_at, generation;
};
/* What has ended in the generation of `timestamp` (0: now), in `arena`. */
struct base_status txn_ended_get(struct txn_client *client, const char *database,
                                 uint64_t timestamp, ch_time deadline, struct base_arena *arena,
                                 struct txn_ended *ended) CH_WAITS BASE_MUST_CHECK;
/* A common row that is written whenever something ends. Until it exists, nothing has ended. Its
 * value is the txlayer's own. */
struct txn_key txn_ended_key(void);
/* The range that has the key, or NULL. */
const struct txn_range *txn_ended_find(const struct txn_ended *ended, struct base_bytes key);

/* Like txn_scan, but an ascending scan skips the ended prefixes unread. That costs a get. */
struct base_status txn_scan_live(struct txn_client *client, const char *database,
                                 uint64_t timestamp, const struct txn_scan *scan, ch_time deadline,
                                 struct base_arena *arena,
                                 struct txn_page *page) CH_WAITS BASE_MUST_CHECK;

#endif
