/* salvage.h: what the remains of a shard's log say (README.md, recovery). Pure. */
#ifndef TXLAYER_SALVAGE_H
#define TXLAYER_SALVAGE_H

#include "consensus/recover.h"
#include "spread/agreed.h"
#include "strata/txlayer/v1/recovery.pb-c.h"

typedef Strata__Txlayer__V1__Partner txn__partner;

struct txn__salvaged {
    struct txn__logged txn;
    bool written; /* the log says that the data table has it */
};

struct txn__salvage {
    struct base_arena arena;
    const char *damage;       /* the survey's, and what it costs; NULL: none */
    uint64_t last, last_term; /* of the last entry that can be read, also behind damage */
    uint64_t limit;           /* the log has used no timestamp above */
    uint64_t closed;          /* of the last entry that is known to be in the table; 0: none is */
    uint64_t since;           /* of the snapshot: the log has had every commit after it */
    bool has_zones;           /* it names several */
    struct txn__salvaged *commits;
    size_t commit_count;
    struct base_bytes ids; /* of the snapshot; borrowed from the survey */
    struct txn__agreed agreed;
    uint64_t least_dropped; /* of the prepared attempts that were given up; 0: none was */
};

/* DATA_LOSS: the snapshot or an entry is one that a member would refuse. The survey must outlive
 * the result. Free the result in any case. */
struct base_status txn__salvage_read(const struct con_survey *survey,
                                     struct txn__salvage *salvage) BASE_MUST_CHECK;
void txn__salvage_free(struct txn__salvage *salvage);

/* Whether the log provably has no gap, and has all commits of its shard up to `timestamp`.
 * `term_seen` is the greatest term of the shard that any server knows. */
bool txn__salvage_is_complete(const struct txn__salvage *salvage, const struct con_survey *survey,
                              uint64_t term_seen, uint64_t timestamp);

/* What `agreed` of shard `from` has in common with the shard `to`, in `arena`. */
txn__partner *txn__partner_of(const struct txn__agreed *agreed, uint32_t from, uint32_t to,
                              struct base_arena *arena);
/* Decides every prepared attempt by what the partners say, and takes the newest map of each
 * database. The shares of attempts that have happened join the commits. */
void txn__salvage_settle(struct txn__salvage *salvage, uint32_t shard,
                         txn__partner *const *partners, size_t count);
/* The log's bound, as in txlayer/recovery.h. Attempts that are still prepared count as lost. */
uint64_t txn__salvage_safe_until(const struct txn__salvage *salvage);

#endif
