/* writer_int.h: the inside of a file's writer. Offsets are in the file unless a comment says
 * otherwise.
 *
 *   blocks, in the order the master gave them:  ended ...  current  spare
 *   bytes:  window.start <= acked <= appended = window.end. */
#ifndef BLK_WRITER_INT_H
#define BLK_WRITER_INT_H

#include <bsd/sys/queue.h>

#include "client_int.h"
#include "window.h"

enum {
    BLK_WINDOW_BYTES_MAX = 24 << 20, /* appended and still needed by a replica */
    BLK_PIPELINE =
        4, /* unanswered messages to one replica; further appends wait and share the next one */
    BLK_PIPELINE_MAX = 16, /* of large messages, which gain nothing by waiting */
    BLK_STALL_MS_MIN = 50, /* least patience with a block that gets no acknowledgement */
    BLK_STALL_MS_MAX = 2000,
    BLK_ACK_MS_FIRST = 20, /* how long an append is assumed to take before the first one */
    BLK_TELL_MS = 2000,    /* nothing acknowledged for so long: the writer logs that, and why */
    BLK_SAID_MAX = 160,    /* of an error's text, kept for that log line */
    BLK_SLOW_MS = 1000,    /* a replica behind the others is given up when silent so long */
    BLK_LAG_BYTES_MAX = 16 << 20, /* or when it is so far behind */
    BLK_SUSPECT_MS = 5000,        /* servers that gave trouble are avoided for so long */
    BLK_SPARE_BYTES = 256 << 10,  /* a writer whose block has grown so much gets a spare block */
    BLK_LINGER_MS = 1000,         /* an ended block's slower replicas may catch up for so long */
    BLK_SUSPECTS_MAX = 16,
    BLK_READY_MS =
        250, /* a server of a spare block that has not answered by then counts as failed */
    BLK_UNREPORTED_MAX = 10, /* with so many used blocks unreported, slowness alone is no reason to
                                switch */
};

struct blk__wblock;
struct blk__wreplica {
    struct blk__wblock *block;
    uint64_t server;
    struct base_bytes address;
    struct ch_client_stream *stream;
    uint64_t sent, acked;
    uint64_t told; /* the acknowledged length that its server knows */
    uint32_t unanswered;
    uint64_t message_ends[BLK_PIPELINE_MAX]; /* ring of the ends of unanswered messages */
    uint32_t ring_head;
    bool failed, ready;      /* ready: its server has answered */
    ch_time moved_at;        /* when it last acknowledged bytes, or had none to acknowledge */
    char said[BLK_SAID_MAX]; /* why it failed */
    const char *process;     /* for traces, as its server said; NULL: it did not */
    ch_time write_ns;
};

struct blk__wblock {
    struct blk_writer *writer;
    uint64_t id, epoch, start;
    uint64_t acked, sent_max; /* acknowledged by a quorum; sent to any replica */
    uint64_t stop;            /* senders stop here; UINT64_MAX: no limit yet */
    uint64_t end;             /* when ended */
    size_t quorum, count;
    struct blk__wreplica replicas[BLK_REPLICAS_MAX];
    bool ended, used, reported;
    bool draining;
    ch_time made_at, drain_since, progress_at, linger_until;
    struct base_arena arena;
    struct ch_gate gate;
    TAILQ_ENTRY(blk__wblock) link;
};
TAILQ_HEAD(blk__wblocks, blk__wblock);

struct blk__waiter {
    uint64_t end;
    ch_time deadline;
    struct ch_done done;
    STAILQ_ENTRY(blk__waiter) link;
};

struct blk_writer {
    struct blk_client *client;
    struct ch_env *env;
    char *path;
    uint64_t file, epoch, block_bytes;
    uint32_t replicas, allocated;
    uint64_t appended, acked;
    struct blk__window window;
    STAILQ_HEAD(, blk__waiter) waiters;
    struct ch_mutex entry;              /* appends enter in order */
    struct ch_cond room, data, changed; /* for appenders; for senders; for the manager */
    struct blk__wblocks blocks;
    struct blk__wblock *current, *spare;
    struct base_status broken; /* failed: nothing can be appended any more */
    struct {
        uint64_t server;
        ch_time until;
        bool failed;              /* worse than slow */
    } suspects[BLK_SUSPECTS_MAX]; /* servers that do not keep this writer's pace */
    bool fetching, closing, spare_stale;
    bool fetch_unknown;  /* the master may have given a block without this writer knowing */
    ch_time fetch_after; /* do not ask the master before */
    /* Before this time, the writer asks for a spare only when it needs one. */
    ch_time early_spare_after;
    unsigned fetch_retries, spare_retries;
    ch_time ack_ns;      /* smoothed time of an append */
    ch_time stall;       /* patience after a stall, until something is acknowledged; 0: no stall */
    ch_time wake_at;     /* when the manager looks again */
    ch_time progress_at; /* when something was last acknowledged, or nothing waited */
    ch_time told;        /* how long the stall was when it was last logged; 0: no stall */
    char fetch_said[BLK_SAID_MAX]; /* why there is no other block */
    enum base_reason reason;       /* the last that a server gave since a block was fetched */
    struct ch_gate gate;
};

/* writer_block.c */
struct blk__wblock *blk__wblock_new(struct blk_writer *writer, const BLK_PB(Block) * block);
void blk__wblock_free(struct blk__wblock *block) CH_WAITS; /* stops its fibers */
void blk__wblock_begin(struct blk__wblock *block,
                       uint64_t start); /* it is the current one from now on */
void blk__wreplica_fail(struct blk__wreplica *replica);
/* Tells the other writers and readers of this process how the replica's server is. */
void blk__wreplica_note(const struct blk__wreplica *replica, enum blk__condition condition);
size_t blk__wblock_live(const struct blk__wblock *block);
size_t blk__wblock_ready(
    const struct blk__wblock *block); /* live, and their servers have answered */

/* writer_stall.c */
ch_time blk__writer_patience(const struct blk_writer *writer);
bool blk__wreplica_silent(const struct blk__wreplica *replica, ch_time now);
/* When the block counts as stalled if no server answers before. */
ch_time blk__wblock_still_at(const struct blk__wblock *block);
const char *blk__writer_why(const struct blk_writer *writer, struct base_arena *arena);
void blk__writer_tell(struct blk_writer *writer, ch_time now); /* logs a stall now and then */

/* writer_run.c */
void blk__writer_main(void *writer); /* the manager's fiber */
/* Reports the ended blocks that may be reported and, when `want`, gets another one. */
struct base_status blk__writer_extend(struct blk_writer *writer, bool want, bool seal_file,
                                      ch_time deadline,
                                      struct blk__wblock **block) CH_WAITS BASE_MUST_CHECK;
void blk__wblock_end(struct blk__wblock *block, uint64_t end);

/* writer.c */
void blk__writer_acked(struct blk_writer *writer); /* some replica of the current block answered */
void blk__writer_break(struct blk_writer *writer, struct base_status why);
void blk__writer_trim(struct blk_writer *writer);
void blk__writer_suspect(struct blk_writer *writer, uint64_t server, bool failed);

#endif
