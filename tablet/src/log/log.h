/* log.h: the commit log of a tabletserver, one for all its tablets (Bigtable 5.3, 6).
 *
 * Invariants:
 * 1. The log applies operations, and tells their waiters, in the order in which they were queued.
 *    It applies one when its batch and all earlier ones are durable.
 * 2. The log never gives up a queued operation before the server has lost its lock. It repeats a
 *    failed append with the same numbers. So an outcome is unknown only when a server died.
 * 3. The log is a series of segments, files named 1, 2, 3 ... A segment is created only after the
 *    one before it. To end a dead server's log, the master seals all segments under a greater fence
 *    and creates the next one itself. Then the server can neither append nor go on (master_dead.c).
 *    So this log may write to a new segment at once, whatever became of the last one.
 * 4. An append begins only while the lock is held, and waits while it is in doubt. The master
 *    deletes a dead server's log in the end, and nothing then keeps that server from creating a
 *    segment that nobody will read. But a segment that exists while the lock is held is one that
 *    the master seals and reads. So an append may be acknowledged after the lease has lapsed. */
#ifndef TAB_LOG_H
#define TAB_LOG_H

#include "chassis/metrics.h"
#include "chassis/naming.h"
#include "log_format.h"

/* A write on its way, on the heap. The log owns it from tab_log_queue until it calls `apply`, which
 * takes it over. */
struct tab_op {
    struct tab_op *next;
    struct tab_record record; /* its body is borrowed until `apply` is called */
    struct base_bytes spans;  /* of its append, for traces; lent to `apply` */
    /* Called once, in queue order. OK: the operation is durable. Failed: the log has ended. The
     * status is lent. May not wait. */
    void (*apply)(struct tab_op *op, uint64_t segment, const struct base_status *status);
};

struct tab_log;
struct tab_log_options {
    const char *directory; /* "/tablet/log/NAME@EPOCH" */
    uint64_t fence;
    uint64_t segment_bytes; /* before compression, because it bounds the work of a replay */
    size_t pipeline;        /* appends in flight; 0: 3 */
    struct ch_lock *lock;   /* the server's; borrowed. The log ends when it is lost */
    /* Called once, when the log has ended. `why` is given. Never called from inside
     * tab_log_queue. */
    void (*ended)(void *self, struct base_status why);
    void *self;
};
/* Creates the first segment. */
struct base_status tab_log_open(struct ch_env *env, struct blk_client *blk,
                                const struct tab_log_options *options, ch_time deadline,
                                struct tab_log **log) CH_WAITS BASE_MUST_CHECK;
/* Ends the log. Queued operations are finished first if the lock is held. `remove` deletes the
 * segments, which is right when everything is flushed. */
void tab_log_close(struct tab_log *log, bool remove) CH_WAITS;
/* Does not wait: callers bound the queue (room.h). UNAVAILABLE: the log has ended, and the
 * operation is still the caller's. */
struct base_status tab_log_queue(struct tab_log *log, struct tab_op *op) BASE_MUST_CHECK;
/* Notes that a tablet's records up to `seq` are in its files, so that recovery can skip them. Does
 * not wait. */
void tab_log_note_flushed(struct tab_log *log, uint64_t tablet, uint64_t seq);
uint64_t tab_log_segment(const struct tab_log *log); /* the one being written */
/* From now on a segment ends at about this size. Repeated calls end a larger one even if nobody
 * writes, so that it can be deleted. */
void tab_log_limit(struct tab_log *log, uint64_t segment_bytes) CH_WAITS;
/* Deletes the segments before `segment`, which no memtable needs any more. */
void tab_log_trim(struct tab_log *log, uint64_t segment) CH_WAITS;
void tab_log_path(char *out, size_t size, const char *directory, uint64_t segment);

#endif
