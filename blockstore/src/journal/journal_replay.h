/* journal_replay.h: walks through the segments in order, and judges bad batches. Pure. */
#ifndef BLK_JOURNAL_REPLAY_H
#define BLK_JOURNAL_REPLAY_H

#include "journal_format.h"

struct blk__replay_visitor {
    void (*record)(void *self, const struct blk__record *record, uint64_t seq);
    /* Durable bytes are lost: of this block, or (0) of any block that was being written. */
    void (*damage)(void *self, uint64_t block, const char *what);
    void *self;
};
struct blk__replay {
    uint64_t next_batch;               /* after all that was found */
    uint64_t torn_batch, torn_records; /* the last batch, when it is torn; 0: it is whole */
};
/* Replays one segment, from its first page on. `next`: the head of the segment after it, NULL for
 * the last. Call in order of seq with one zeroed `replay`. */
void blk__replay_segment(struct blk__replay *replay, const struct blk__segment_head *head,
                         struct base_bytes segment, const struct blk__segment_head *next,
                         const struct blk__replay_visitor *visitor);

#endif
