/* progress.h: how far the shards are with the replay that follows a recovery of the cluster
 * (README.md, Y8).
 *
 * Each shard reports in the node shard-N below CH_RECOVERED_NAME. Its value is six decimal numbers:
 * the id of the recovery that it answers, and then `stage` to `left_out` of txn__replay_report.
 * The nodes stay afterwards, and the next recovery outdates them by its new id. */
#ifndef TXLAYER_PROGRESS_H
#define TXLAYER_PROGRESS_H

#include "chassis/naming.h"

enum txn__replay_stage {
    TXN__REPLAY_SILENT,    /* the shard has had no leader since the recovery */
    TXN__REPLAY_ANNOUNCED, /* it has told how far back its log reaches */
    TXN__REPLAY_DONE,      /* the table has all that it may replay */
};

struct txn__replay_report {
    enum txn__replay_stage stage;
    /* It knows of so many shards. A recovered plan may lack one that only a map names. */
    uint32_t shard_count;
    /* Its log has all its commits of sharded databases after this timestamp. UINT64_MAX: it has
     * no log. */
    uint64_t since;
    uint64_t commits;  /* that it has written to the table */
    uint64_t left_out; /* commits that were not safe to write (replayable.h) */
    uint64_t version;  /* of the node, also of an outdated one; 0: there is none */
};

/* All zeros: the cluster was never recovered. */
struct txn__replay_progress {
    uint64_t recovery; /* its id */
    uint64_t recovered_us;
    struct txn__replay_report *reports; /* TXN_PLAN_SHARDS_MAX of them after a recovery */
    uint32_t shard_count;               /* that must report */
};

/* Replaces the progress by what these nodes say. Nodes with other names are ignored. */
void txn__progress_read(struct txn__replay_progress *progress, const char *cell,
                        const struct ch_name_entry *nodes, size_t count);
void txn__progress_free(struct txn__replay_progress *progress);
/* The first shard that has not reached the stage. TXN__NO_SHARD: all have. */
#define TXN__NO_SHARD UINT32_MAX
uint32_t txn__progress_behind(const struct txn__replay_progress *progress,
                              enum txn__replay_stage stage);
/* The greatest `since` of the reports. */
uint64_t txn__progress_since(const struct txn__replay_progress *progress);

/* The name and the value of a shard's node, in `arena`. */
const char *txn__report_name(const char *cell, uint32_t shard, struct base_arena *arena);
struct base_bytes txn__report_value(uint64_t recovery, const struct txn__replay_report *report,
                                    struct base_arena *arena);

#endif
