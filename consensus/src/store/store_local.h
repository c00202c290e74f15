/* store_local.h: the inside of the store on a local disk (consensus/store.h). Its parts:
 * - store_local.c opens and closes.
 * - store_local_load.c reads a folder at start.
 * - store_local_log.c writes and reads entries.
 * - store_local_segments.c makes and removes segments.
 * - store_local_snapshot.c saves, receives and reads snapshots.
 * - journal.c shares syncs with other stores.
 * - survey.c reads what is left of a store, and recover.c makes a new one of it. */
#ifndef CON_STORE_LOCAL_H
#define CON_STORE_LOCAL_H

#include <bsd/sys/queue.h>

#include "consensus/journal.h"
#include "segment.h"
#include "segment_index.h"

enum { CON_SPARES_MAX = 64 };

#define CON_ID_NAME "ID"
#define CON_REMOVED_NAME "REMOVED"
#define CON_REPLACING_NAME "REPLACING"
#define CON_INSTALLING_NAME "INSTALLING"
#define CON_DAMAGED_PREFIX "damaged-"
#define CON_REPLACED_PREFIX "replaced-"
#define CON_MARK_PREFIX "shared-"
#define CON_SEGMENT_PREFIX "segment-"
#define CON_SNAPSHOT_PREFIX "snapshot-"

struct con__snapshot_meta {
    uint64_t member, index, term, total; /* index 0: there is none. total: bytes of state */
    struct con_config config;
};

/* A snapshot file being made: see store_local_snapshot.c. */
struct con__snapshot_maker {
    struct ch_file *file; /* NULL: none */
    char *path;
    struct con__snapshot_meta meta;
    uint32_t seed;        /* of the blocks' checksums: the head's checksum */
    uint64_t taken;       /* bytes of state */
    struct base_buf tail; /* the end of what was taken, not yet a whole block */
};

struct con__store_local {
    struct ch_env *env;
    char *dir;
    uint64_t member;
    struct ch_file *lock;
    bool loaded, broken, writing;
    bool *
        corrected; /* a survey sets it: a snapshot's load then corrects single bytes, and says so */

    /* ---- the log ---- */
    struct con_index index;               /* of what is durable */
    uint64_t sequence;                    /* of the next batch */
    struct ch_file *active;               /* segment `newest` */
    uint64_t oldest, newest;              /* segments in use */
    uint64_t size, used;                  /* of the newest */
    uint64_t spare_sizes[CON_SPARES_MAX]; /* of the spares after it: all zeros */
    size_t spare_count;
    uint64_t drop;           /* entries up to here may be dropped, once `anchored` */
    uint64_t bytes;          /* log_bytes */
    struct base_buf records; /* of the write under way */
    struct base_buf image;   /* sectors that the newest segment still lacks */
    uint64_t image_at;       /* their offset there */
    struct ch_mutex image_lock;

    /* ---- journal.c ---- */
    struct con_journal *journal; /* NULL: none */
    uint64_t mark; /* id of the journal that may hold batches of this store; 0: none */
    LIST_ENTRY(con__store_local) link;

    /* ---- the newest snapshot ---- */
    struct con__snapshot_meta snapshot;
    bool anchored; /* the log continues from it, durably (segment_index.h) */
    /* When the snapshot replaced the log, the next batch must say so. Index 0: nothing to say. */
    uint64_t clear_index, clear_term;
    struct ch_mutex install;
    struct con__snapshot_maker receiving;

    /* ---- the keeper: a fiber that makes and removes segments, when there are any to do ---- */
    struct ch_gate gate;
    struct ch_cond made; /* `making` has become false */
    bool keeping, making, closing;
    uint64_t retry_used; /* after a failed spare: try again when so much is used */
};

/* "DIR/PREFIX<20 digits><suffix>"; the caller frees. */
char *con__store_path(const struct con__store_local *store, const char *prefix, uint64_t number,
                      const char *suffix);
bool con__store_name_parse(const char *name, const char *prefix, uint64_t *number) BASE_MUST_CHECK;
/* Whether a file of this name holds part of a store. LOCK does not. */
bool con__store_owns(const char *name);
/* `journal`: id of the journal that has been replayed; 0: none. */
struct base_status con__store_open(struct ch_env *env, const char *dir, uint64_t journal,
                                   struct con_store *opened) CH_WAITS BASE_MUST_CHECK;
/* Sets `member`. Needs only `env` and `dir`. */
struct base_status con__store_id_read(struct con__store_local *store) CH_WAITS BASE_MUST_CHECK;
/* Makes and locks the folder, and completes a recovery that was interrupted. Close *lock, if it is
 * set, also after a failure. */
struct base_status con__store_lock(struct ch_env *env, const char *dir,
                                   struct ch_file **lock) CH_WAITS BASE_MUST_CHECK;
/* Moves the files of a store, which are among `names`, to another folder, durably. */
struct base_status con__store_move(struct ch_env *env, const char *dir, const char *to,
                                   char **names, size_t count) CH_WAITS BASE_MUST_CHECK;
/* The greatest N of the names PREFIX-N. 0: there is none. */
unsigned long con__aside_newest(char **names, size_t count, const char *prefix);
struct base_status con__store_set_aside(struct ch_env *env, const char *dir,
                                        const char *prefix) CH_WAITS BASE_MUST_CHECK;

/* ---- recover.c ---- */
/* Both complete a recovery that is past its point of no return. The first needs the folder's lock,
 * and the second takes it if there is something to do. */
struct base_status con__replacement_finish(struct ch_env *env,
                                           const char *dir) CH_WAITS BASE_MUST_CHECK;
struct base_status con__replacement_finish_closed(struct ch_env *env,
                                                  const char *dir) CH_WAITS BASE_MUST_CHECK;

/* ---- journal.c; all of these also take a store without a journal ---- */
/* Makes the batch at the end of `image` durable. False: the store must write the image itself. */
bool con__journal_write(struct con__store_local *store, const struct con_batch *batch) CH_WAITS;
/* Notes the first failure of a write. con__journal_check returns it from then on. */
void con__journal_fail(struct con_journal *journal, const struct base_status *why);
struct base_status con__journal_check(const struct con_journal *journal) BASE_MUST_CHECK;
void con__journal_leave(struct con__store_local *store) CH_WAITS;

/* ---- store_local_log.c ---- */
/* Both make `image` durable in its segment. The first takes `image_lock`, the second needs it. */
struct base_status con__store_flush(struct con__store_local *store) CH_WAITS BASE_MUST_CHECK;
struct base_status con__image_write(struct con__store_local *store) CH_WAITS BASE_MUST_CHECK;
struct base_status con__store_write(void *self,
                                    const struct con_store_write *write) CH_WAITS BASE_MUST_CHECK;
struct base_status con__store_read(void *self, uint64_t first, size_t bytes_max,
                                   struct base_arena *arena, struct con_entry **entries,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;

/* ---- store_local_load.c ---- */
struct base_status con__store_load(void *self, const struct con_store_visitor *visitor) CH_WAITS
    BASE_MUST_CHECK;

/* ---- store_local_segments.c ---- */
/* Makes a spare. It will be the segment `slot` + 1 after the newest, and replaces one that is
 * there. RESOURCE_EXHAUSTED: no space; nothing changed. */
struct base_status con__segment_spare(struct con__store_local *store, size_t slot,
                                      uint64_t size) CH_WAITS BASE_MUST_CHECK;
/* Makes a complete segment file of this number, with `head` as its first sector (NULL: none
 * yet). */
struct base_status con__segment_make(struct con__store_local *store, uint64_t number, uint64_t size,
                                     const struct con_segment_head *head) CH_WAITS BASE_MUST_CHECK;
uint64_t con__segment_size_next(uint64_t size);
/* The head of a segment that begins now. */
struct con_segment_head con__segment_head(const struct con__store_local *store, uint64_t number,
                                          uint64_t size);
/* The first spare becomes the newest segment. `file` is open on it. */
void con__segment_advance(struct con__store_local *store, struct ch_file *file) CH_WAITS;
/* Starts the keeper when there is work for it. Does not wait. */
void con__keeper_kick(struct con__store_local *store);

/* ---- store_local_snapshot.c ---- */
struct base_status con__store_snapshot_save(void *self, uint64_t index, uint64_t term,
                                            const struct con_config *config,
                                            struct base_bytes state,
                                            uint64_t drop) CH_WAITS BASE_MUST_CHECK;
struct base_status con__store_snapshot_read(void *self, uint64_t index, uint64_t offset, size_t len,
                                            struct base_arena *arena,
                                            struct con_store_chunk *chunk) CH_WAITS BASE_MUST_CHECK;
struct base_status con__store_snapshot_receive(void *self, const struct con_store_chunk *chunk,
                                               struct base_buf *state) CH_WAITS BASE_MUST_CHECK;
/* Reads and checks the whole of the snapshot of `index`. */
struct base_status con__snapshot_load(struct con__store_local *store, uint64_t index,
                                      struct con__snapshot_meta *meta,
                                      struct base_buf *state) CH_WAITS BASE_MUST_CHECK;
/* Call it when more of the log is durable, or the snapshot has changed. Finds out whether the
 * log now continues from the snapshot. If so, drops the entries that may go. */
void con__snapshot_anchor(struct con__store_local *store);
/* Drops an unfinished snapshot. */
void con__snapshot_abandon(struct con__store_local *store,
                           struct con__snapshot_maker *maker) CH_WAITS;

#endif
