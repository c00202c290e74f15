/* store_int.h: the store's structs, shared by store.c (accepting), store_fence.c (ending),
 * store_replay.c (restart), store_keep.c (writing behind the journal), store_read.c, store_copy.c.
 *
 * Of one replica: 0 <= written <= length <= accepted.
 * - accepted: queued for the journal.
 * - length: on stable storage.
 * - written: in the block file, covered by `sums`. Bytes in [written, length) are in memory, in
 *   `extents`.
 * After a seal below `written`, written > length until the keeper truncates the file. Only the
 * keeper's fiber moves `written` and removes extents. */
#ifndef BLK_STORE_INT_H
#define BLK_STORE_INT_H

#include <bsd/sys/queue.h>
#include <uthash.h>

#include "block_file.h"
#include "blk_int.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "journal/journal.h"
#include "store.h"

struct blk__extent { /* an append on its way to the block file */
    struct blk__entry entry;
    struct blk__store *store;
    struct blk__replica *replica; /* a reference */
    uint64_t offset;
    blk__durable_fn *durable;
    void *arg;
    bool large;                         /* goes straight to the block file (store_direct.c) */
    bool in_file;                       /* in the block file already, synced */
    bool ready;                         /* durable: the keeper may take it */
    ch_time since;                      /* when it was accepted */
    TAILQ_ENTRY(blk__extent) under_way; /* till it is durable, or given up */
    bool unloaded;                      /* after a restart: `data` is still to be read from the
                                           file */
    uint32_t crc;                       /* of data */
    uint8_t note[8];                    /* payload of its journal record when large */
    STAILQ_ENTRY(blk__extent) link;
    size_t len;
    uint8_t *data;           /* in `inside`, or in `message` */
    struct base_buf message; /* the received message, of a large append */
    uint8_t inside[];
};

/* The life of a replica. It only goes forward (blk__replica_advance).
 *
 *   GROWING --> FENCED --> SEALING --> SEALED --> FINISHED --> DROPPED
 *      |           |           |                                  ^
 *      |           '-----------+----> TOMB -----------------------'
 *      '-----------------------'
 *
 * A replica may skip phases: one that was copied here begins as FINISHED. */
enum blk__phase {
    BLK_GROWING,  /* takes appends from its writer */
    BLK_FENCED,   /* takes them only from a recovery, which makes all replicas equally long */
    BLK_SEALING,  /* takes none; the record of its length is on its way to the journal */
    BLK_SEALED,   /* has its final length */
    BLK_FINISHED, /* and its file has its final name, so that the journal is not needed */
    BLK_TOMB, /* removed before it was sealed; kept only to refuse what its writer may yet send */
    BLK_DROPPED, /* not in the table any more; fibers may still hold it */
};

struct blk__replica {
    uint64_t block, epoch, start, generation;
    uint64_t accepted, length, written, committed;
    uint64_t seal_length, short_of;
    enum blk__phase phase;
    bool bad;            /* some of its bytes are damaged */
    bool doubtful;       /* it may have had more bytes: its length proves nothing */
    bool unsynced;       /* its file has unsynced bytes */
    bool queued;         /* in store->unwritten */
    bool changed;        /* in store->reports */
    uint64_t oldest_seq; /* oldest journal segment that it still needs; 0: none */
    uint64_t noted;      /* bytes of large appends since its last STATE: a restart reads them */
    uint32_t cuts;       /* grows when `written` goes back */
    uint32_t refs;
    struct blk__sums sums; /* over [0, written) */
    bool sums_loaded;      /* of a finished file: read when first needed */
    STAILQ_HEAD(, blk__extent) extents;
    STAILQ_HEAD(, blk__extent) held; /* accepted behind a large append that is being written */
    bool direct;                     /* the fiber that writes large appends runs */
    bool broken;                     /* an accepted append could not be written: takes no more */
    bool name_durable;               /* of its file */
    struct ch_cond direct_over;
    struct ch_file *file;
    uint32_t file_users;
    TAILQ_ENTRY(blk__replica) unwritten_link, report_link, file_link;
    UT_hash_handle hh;
};
TAILQ_HEAD(blk__replica_list, blk__replica);
struct blk__removal { /* in progress: its record is needed until the file is gone */
    uint64_t seq;     /* of the segment it is in; UINT64_MAX: not written yet */
    LIST_ENTRY(blk__removal) link;
};

struct blk__index { /* changes only under the store's `names` */
    char *path;
    struct base_buf bytes; /* as in the file; empty: there is none */
    bool unknown;          /* there may be a file, and it may list any block */
    size_t lacking;        /* finished blocks that it does not list, at most */
};

struct blk__store {
    struct ch_env *env;
    struct blk__store_options options;
    char *dir, *blocks_dir;
    struct ch_file *lock;
    struct blk__replica *table;
    struct blk__journal *journal;
    struct blk__index index;
    bool failed;         /* the disk is not used any more */
    bool stuck;          /* the disk makes no progress, and may yet recover */
    bool full;           /* the keeper met ENOSPC: nothing is accepted until it can write again */
    bool names_unsynced; /* files were made, renamed or removed since the last sync of the folder */
    uint64_t unwritten_bytes; /* in memory: on their way to the disk, or ready */
    uint64_t ready_bytes;     /* of them: the keeper can write them out */
    uint64_t noted_bytes;     /* `noted` of all replicas, since the last checkpoint began */
    uint64_t space_available; /* as last asked */
    uint64_t space_promised;  /* bytes accepted since */
    uint64_t space_reserve;   /* as options say, of this disk */
    struct blk__replica_list unwritten, reports, files;
    LIST_HEAD(, blk__removal) removals;
    size_t open_files;
    uint64_t *gone;
    size_t gone_count, gone_cap;
    struct ch_cond room, work;
    uint32_t room_waiters;
    TAILQ_HEAD(, blk__extent) under_way; /* accepted and not yet durable, the oldest first */
    struct ch_cond closed;
    struct ch_gate gate;
    bool closing;
    uint64_t open_from;    /* see blk__store_open_from; 0: not told yet */
    struct ch_cond told;   /* signalled when open_from is set */
    uint64_t doubt_below;  /* journal damage may have erased all knowledge of blocks below this id;
                              0: none */
    struct ch_mutex names; /* held while a block's file is replaced or removed */
    struct ch_counter *appended_bytes, *read_bytes, *bad_chunks, *checkpoints;
    struct ch_gauge *unwritten_gauge, *late_gauge;
};

/* store.c */
struct blk__replica *blk__replica_find(const struct blk__store *store, uint64_t block);
struct blk__replica *blk__replica_add(struct blk__store *store, uint64_t block);
void blk__replica_bury(struct blk__store *store,
                       struct blk__replica *replica); /* makes it a tomb */
void blk__replica_unref(struct blk__replica *replica);
void blk__replica_drop(struct blk__store *store,
                       struct blk__replica *replica) CH_WAITS; /* out of the table */
/* Never back: a phase at or before the present one changes nothing. */
void blk__replica_advance(struct blk__replica *replica, enum blk__phase phase);
/* With room for `len` bytes; the caller fills in the rest. */
struct blk__extent *blk__extent_new(struct blk__store *store, struct blk__replica *replica,
                                    uint64_t offset, size_t len, struct base_buf *message,
                                    const uint8_t *data);
void blk__extent_free(struct blk__extent *extent);
void blk__extent_ready(struct blk__extent *extent); /* to the end of its replica's extents */
/* Frees the extents that begin at `from` or later. */
void blk__replica_throw(struct blk__replica *replica, uint64_t from);
void blk__replica_take_trailer(struct blk__replica *replica, const struct blk__trailer *trailer);
void blk__replica_report(struct blk__store *store, struct blk__replica *replica);
void blk__replica_unreport(struct blk__store *store, struct blk__replica *replica);
void blk__replica_unwritten(struct blk__store *store, struct blk__replica *replica);
char *blk__replica_path(const struct blk__store *store, uint64_t block, bool finished); /* given */
/* Opens the replica's file, unless it is open; `create` makes a missing one. Release it soon.
 * NOT_FOUND: the replica is gone. */
struct base_status blk__replica_file(struct blk__store *store, struct blk__replica *replica,
                                     bool create, struct ch_file **file) CH_WAITS BASE_MUST_CHECK;
void blk__replica_file_release(struct blk__store *store, struct blk__replica *replica) CH_WAITS;
void blk__replica_file_close(struct blk__store *store, struct blk__replica *replica) CH_WAITS;
void blk__store_fail(struct blk__store *store, struct base_status why);
/* RESOURCE_EXHAUSTED: the disk has no room for so many bytes more. */
struct base_status blk__store_fits(const struct blk__store *store, uint64_t bytes) BASE_MUST_CHECK;
/* store_fence.c: puts a record and waits until it is durable. */
struct base_status blk__store_record(struct blk__store *store, const struct blk__record *record,
                                     uint64_t *seq) CH_WAITS BASE_MUST_CHECK;

/* Doubts the blocks below this id, durably. */
struct base_status blk__store_doubt(struct blk__store *store,
                                    uint64_t below) CH_WAITS BASE_MUST_CHECK;

/* store_replay.c */
struct base_status blk__store_replay(struct blk__store *store) CH_WAITS BASE_MUST_CHECK;
void blk__state_put(const struct blk__replica *replica, struct base_buf *out);

/* store_direct.c: sends an accepted append to the journal, a large one to the block file first. */
void blk__extent_send(struct blk__extent *extent);
/* Waits until no append of the replica is held back. A record put in the journal now comes after
 * all of them. */
void blk__replica_settle(struct blk__replica *replica) CH_WAITS;
/* After a restart: reads the bytes of large appends from the file. */
struct base_status blk__replica_load(struct blk__store *store,
                                     struct blk__replica *replica) CH_WAITS BASE_MUST_CHECK;

/* store_index.c */
void blk__index_load(struct blk__store *store) CH_WAITS;
bool blk__index_find(const struct blk__index *index, uint64_t block, struct blk__trailer *trailer);
/* Must succeed before a file gets the block's final name. The caller holds `names`. */
struct base_status blk__index_make_way(struct blk__store *store,
                                       uint64_t block) CH_WAITS BASE_MUST_CHECK;
void blk__index_write(struct blk__store *store) CH_WAITS;
void blk__index_main(void *store); /* the fiber that writes it when it lacks many blocks */

/* store_watch.c */
void blk__watch_main(void *store);

/* store_keep.c */
void blk__keeper_main(void *store);
/* Writes out everything accepted before the call, and frees the journal segments before the present
 * one. */
struct base_status blk__store_checkpoint(struct blk__store *store) CH_WAITS BASE_MUST_CHECK;

/* store_read.c */
struct base_status blk__replica_sums(struct blk__store *store,
                                     struct blk__replica *replica) CH_WAITS BASE_MUST_CHECK;
void blk__replica_bad(struct blk__store *store, struct blk__replica *replica, uint64_t offset,
                      const char *what);

#endif
