/* txlayer/listing.h: lists the databases while some shards are unavailable, or only those that
 * have changed or have a prefix. */
#ifndef TXLAYER_LISTING_H
#define TXLAYER_LISTING_H

#include "txlayer/txlayer.h"

struct txn_skipped {
    uint32_t shard;
    const char *reason;
    bool corrupt; /* the shard answers, but a corrupt block of the data table ends its list */
};
struct txn_listing {
    const char **names;
    size_t count;
    struct txn_skipped *skipped; /* the databases that began on these shards are not in `names` */
    size_t skipped_count;
};

/* Like txn_databases, but only the names that begin with `prefix`, which is printable ASCII, and
 * only the first `most_each` of each shard. Other names cost at most one page of each shard. */
struct base_status txn_databases_named(struct txn_client *client, const char *prefix,
                                       size_t most_each, ch_time deadline, struct base_arena *arena,
                                       struct txn_listing *listing) CH_WAITS BASE_MUST_CHECK;

/* Like txn_databases, but it skips a shard that does not answer within `timeout`. *listing is
 * zeroed, or is the result of an earlier call: then its skipped shards are not asked again, and its
 * names are replaced. All is in `arena`. The call fails if no txserver answers at all. */
struct base_status txn_databases_available(struct txn_client *client, ch_time timeout,
                                           struct base_arena *arena,
                                           struct txn_listing *listing) CH_WAITS BASE_MUST_CHECK;

/* Like txn_databases, but it may leave out a database unless some client has put a row into it
 * since the call that made *mark. Deletes do not count. *mark is empty at first, and is replaced by
 * this call's, in `arena`. A name may come twice. A shard whose leader has changed lists all. */
struct base_status txn_databases_changed(struct txn_client *client, struct base_bytes *mark,
                                         ch_time deadline, struct base_arena *arena,
                                         struct txn_listing *listing) CH_WAITS BASE_MUST_CHECK;

#endif
