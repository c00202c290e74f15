/* journal_int.h: shared by journal.c (writing) and journal_open.c (its files, restart). */
#ifndef BLK_JOURNAL_INT_H
#define BLK_JOURNAL_INT_H

#include "chassis/log.h"
#include "chassis/metrics.h"
#include "journal.h"

struct blk__segment {
    char *path;
    struct ch_file *file;
    uint64_t seq; /* 0: free */
    uint64_t size;
    struct blk__segment_head head;
    bool damaged; /* at the start it had a head that could not be read */
};

struct blk__entries {
    struct blk__entry *first, **last;
    size_t count;
};

struct blk__journal {
    struct ch_env *env;
    char *dir;
    uint64_t segment_bytes;
    uint32_t segments_wanted;
    struct blk__segment *segments;
    size_t segment_count;
    struct blk__segment *active;
    uint64_t at; /* where the next batch goes in it */
    uint64_t next_batch, last_seq, oldest;
    ch_time grow_after; /* make no segment before */
    struct blk__replay replay;
    struct blk__entries ordinary, urgent;
    struct ch_cond changed;
    struct ch_gate gate;
    bool failed, closing, marked;
    struct ch_histogram *sync_ns, *batch_records;
    struct ch_counter *bytes;
};

/* journal.c */
void blk__journal_writer_main(void *journal);
/* Begins the next segment. False: none is free, and none can be made now. */
bool blk__journal_rotate(struct blk__journal *journal) CH_WAITS;
size_t blk__journal_free(const struct blk__journal *journal); /* segments */

/* journal_open.c: makes another segment, under the first free name. */
struct base_status blk__journal_make_segment(struct blk__journal *journal) CH_WAITS BASE_MUST_CHECK;

#endif
