/* replay.h: writes the commits of a shard's log to the data table again, because a recovery of the
 * cluster may have lost them there: README.md, invariants Y8 and Y9.
 *
 * A shard that elects a leader replays by itself, from the batches that its members have taken
 * since their start. A shard that has lost its majority replays in recover.c. */
#ifndef TXLAYER_REPLAY_H
#define TXLAYER_REPLAY_H

#include "recovery/progress.h"
#include "recovery/replayable.h"
#include "shard.h"

/* What a server knows of the last recovery of its cluster. */
struct txn__replay {
    struct txn__replay_progress progress;
    enum {
        TXN__REPLAY_UNKNOWN, /* the names have not been read yet */
        TXN__REPLAY_DUE,     /* some shard has not replayed its log since the recovery */
        TXN__REPLAY_OVER,    /* all have, or the cluster was never recovered */
    } state;
};

/* Takes note of the server's watch of the recovered groups. Call it after each change. */
void txn__replay_learn(struct txn__server *server);
/* While this holds, the member must not serve, truncate its log, or forget a batch. */
bool txn__replay_is_due(const struct txn__shard *shard);
/* For the keeper, while the replay is due. It does a leader's next step, or pauses. */
void txn__replay_step(struct txn__shard *shard) CH_WAITS;

/* The limits for a log, without `log_is_complete`. The shard is known to have reached the timestamp
 * `reached`, which may be ahead of the clock. */
struct txn__replay_limits txn__replay_limits_of(const struct txn__shard *shard,
                                                const struct txn__agreed *agreed, uint64_t reached);

/* Gathers the rows of commits into calls to the table. Set the first two fields. */
struct txn__replay_writer {
    struct txn__shard *shard;
    uint64_t term; /* in which this member must lead before each call (A3); 0: it is closed */
    struct txn__cell_write *cells;
    size_t count, bytes;
};
/* Add the commits in the order of the log. Each is borrowed until the next flush. */
struct base_status txn__replay_add(struct txn__replay_writer *writer,
                                   const struct txn__logged *txn) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__replay_flush(struct txn__replay_writer *writer) CH_WAITS BASE_MUST_CHECK;
void txn__replay_writer_free(struct txn__replay_writer *writer);

/* Tells the other shards of this one's progress, unless it is done already or no replay is due. It
 * fills in the report's `shard_count` from the maps of `agreed`, and its `version`. */
struct base_status txn__replay_report(struct txn__shard *shard, const struct txn__agreed *agreed,
                                      struct txn__replay_report report) CH_WAITS BASE_MUST_CHECK;

#endif
