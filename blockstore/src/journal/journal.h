/* journal.h: a blockserver's one journal. Everything that must be durable goes through it. Records
 * that queue while a sync runs share the next write and sync. Format: journal_format.h. */
#ifndef BLK_JOURNAL_H
#define BLK_JOURNAL_H

#include "chassis/env.h"
#include "journal_replay.h"

struct blk__journal;

struct blk__journal_options {
    const char *dir; /* made when missing */
    uint64_t segment_bytes;
    uint32_t segments; /* at least 3; a restart or a checkpoint makes more when it must */
};

/* One record on its way to the disk. The caller's memory, lent until `done`. */
struct blk__entry {
    struct blk__record record; /* payload_crc is the caller's; payload lent */
    /* Called once, in the order of the puts, on the journal's fiber; may not wait. `ok`: the record
     * is on stable storage, in segment `seq`. Else it may or may not be, and the journal has failed
     * for good. */
    void (*done)(struct blk__entry *entry, bool ok);
    uint64_t seq;
    struct blk__entry *next;
};

/* Replays all records, first to `state` and then to `visitor`. Then begins a
 * new segment. Segments are allocated as zeros before first use. */
struct base_status blk__journal_open(struct ch_env *env, const struct blk__journal_options *options,
                                     const struct blk__replay_visitor *state,
                                     const struct blk__replay_visitor *visitor,
                                     struct blk__journal **journal) CH_WAITS BASE_MUST_CHECK;
/* Every entry must be done. */
void blk__journal_close(struct blk__journal *journal) CH_WAITS;

/* Queues a record without waiting. On a failed journal `done` is called at once. `first`: the
 * record goes before others that wait, and may use the segment kept for the checkpoint. */
void blk__journal_put(struct blk__journal *journal, struct blk__entry *entry, bool first);
/* Fails the journal for good, and with it the records that wait. */
void blk__journal_fail(struct blk__journal *journal);
bool blk__journal_failed(const struct blk__journal *journal);
/* The segment that is being written. */
uint64_t blk__journal_seq(const struct blk__journal *journal);
/* Segments in use, of how many. */
uint32_t blk__journal_live(const struct blk__journal *journal, uint32_t *segments);
/* Nothing in segments below `seq` is needed any more. */
void blk__journal_release(struct blk__journal *journal, uint64_t seq);
/* The next record begins a new segment. Only that makes a release hold after a restart. */
void blk__journal_end_segment(struct blk__journal *journal);

#endif
