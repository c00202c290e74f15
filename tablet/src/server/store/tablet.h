/* tablet.h: a tablet, which is a row range of a table: its memtables and SSTables. Also what the
 * tablets of a server share.
 *
 * Invariants:
 * 1. Each entry has a sequence number. Numbers are given out in the order in which writes enter the
 *    log, and writes are applied in that order. A reader at snapshot n sees exactly the writes with
 *    numbers up to n. So it sees a row operation wholly or not at all.
 * 2. An acknowledged write is durable in the log and also in a memtable, or it is in an SSTable
 *    that METADATA names.
 * 3. Every write up to METADATA's `flushed_seq` is in the SSTables that METADATA names. Replay
 *    starts after it. The oldest memtables are flushed first.
 * 4. A tablet's METADATA row changes only by compare-and-set on its version: by the server that the
 *    tablet is assigned to, or by the master when that server is dead. So a server that lost its
 *    tablet can no longer name files in it.
 * 5. A view is immutable, except that its newest memtable grows. Readers hold their view, so
 *    nothing that they use goes away.
 * 6. A tablet stays from tab_write_begin until the write is applied or given up: a split or unload
 *    pauses it, and that waits for all writers inside.
 * 7. A write of several rows locks none. It begins only while no write that reads its row is
 *    inside the tablet, and such a write waits until all writes of several rows are applied. */
#ifndef TAB_TABLET_H
#define TAB_TABLET_H

#include "blockstore/blockstore.h"
#include "chassis/metrics.h"
#include "log/log.h"
#include "engine/compaction.h"
#include "engine/memtable.h"
#include "engine/rewrite.h"
#include "engine/sublevels.h"
#include "engine/tidy.h"
#include "metadata/metadata.h"
#include "engine/mutation.h"
#include "placing/load.h"
#include "grace.h"
#include "room.h"
#include "rowlock.h"
#include "engine/rowread.h"
#include "metadata/schema.h"
#include "space.h"
#include "sstable/sstable.h"

/* TAB_DEPTH_MAX files of one locality group; TAB_FILES_MAX of all. */
enum { TAB_DEPTH_MAX = 64, TAB_MEMTABLES_MAX = 8 };
/* More deleted ranges are flushed, and the files that they touch are merged. */
enum { TAB_RANGES_FEW = TAB_RANGES_MAX / 4 };

/* The record of a tablet lies in a tablet one level up, the root tablet's in naming. A flush ends
 * with a write to that record. So levels share neither memory nor flushers: else a full level could
 * block the writes that empty it. */
enum tab_level { TAB_LEVEL_ROOT, TAB_LEVEL_METADATA, TAB_LEVEL_USERS, TAB_LEVELS };
enum tab_level tab_level_of(uint64_t table, struct base_bytes start);

/* ---- shared by the tablets of a server ---- */
/* The merges that are due in a server (pace.h). */
struct tab_backlog {
    /* This is the depth of the deepest tablet whose merge is awaited, and one more for each
     * doubling of the number of such tablets that wait for a merger. */
    size_t files;
    bool blocks;     /* An awaited merge waits for a merger. */
    size_t yielding; /* So many tablets wait for a merge that nobody awaits. */
};

struct tab_compactions {
    const uint64_t *bytes_per_s; /* a live setting; 0: no limit */
    ch_time budget_from[2];     /* the next step of a merge may begin then; 1: of one that yields */
    struct tab_backlog backlog; /* as of the last second */
    uint64_t remote_bytes;      /* so large a compaction goes to a compactor */
    ch_time remote_from;        /* after one has failed */
    char target[96];
    struct ch_resolver *resolver;
    struct ch_client *compactors; /* made on first use */
    struct ch_counter *done[2];   /* here, by a compactor */
};

struct tab_store {
    struct ch_env *env;
    struct blk_client *blk;
    struct tab_metadata *metadata;
    struct tab_log *log;
    bool log_needed; /* keep the log at the end, even without tablets */
    struct tab_rowlocks rowlocks;
    struct tab_shelf shelf;
    struct tab_compactions compactions;
    struct tab_table_horizons *horizons; /* horizons.h */
    uint64_t collected_rows;             /* since the last reply to SetHorizon */
    struct ch_lock *lock;                /* the server's; borrowed */
    uint64_t fence;
    char server[TAB_SERVER_BYTES]; /* "name@epoch" */
    char address[TAB_ADDRESS_BYTES];
    uint64_t next_file;
    uint64_t memtable_bytes; /* size at which a memtable is frozen */
    bool gc_grace;           /* New writes are spared from the rules on age (grace.h). */
    struct tab_room rooms[TAB_LEVELS];
    LIST_HEAD(, tab_loan) loans; /* newest first */
    struct ch_sem key_copies;    /* bytes, for edits that are much larger than their requests */
    struct tab_space space;      /* on the disks */
    uint64_t served;             /* counts requests; background work rests while it grows */
    struct ch_cond work;         /* something to flush or compact */
    struct ch_counter *rows_read, *rows_written, *flushes, *bytes_flushed, *bytes_rewritten,
        *bytes_compacted, *cursors, *cursor_files, *cursor_entries, *passed_on, *passed_unary;
};
/* `memory_bytes_max` limits all memtables together, METADATA's included. */
void tab_store_rooms_init(struct tab_store *store, uint64_t memory_bytes_max);
/* Whether the server surely holds its lock now. If not, it may hold it again later. */
bool tab_store_holds_lock(const struct tab_store *store);
/* The same, but it waits while the lock is in doubt. So false means that the server is about to
 * exit, unless the deadline has passed or the caller is cancelled. */
bool tab_store_alive(const struct tab_store *store, ch_time deadline) CH_WAITS;
/* Called before every answer. Waits like tab_store_alive, and fails with UNAVAILABLE. A call does
 * not wait long, because the RPC server cuts it (chassis/rpc_lock.h). */
struct base_status tab_store_check(const struct tab_store *store) CH_WAITS BASE_MUST_CHECK;
/* Counts the probe if the lock is in doubt. */
void tab_store_probe_doubt(const struct tab_store *store, const char *probe);

/* ---- a tablet ---- */
struct tab_ranges { /* deleted row ranges; immutable, shared by views */
    uint32_t refs;
    size_t count;
    struct tab_range_delete list[]; /* bytes follow the list */
};

struct tab_view {
    uint32_t refs;
    struct tab_memtable *memtables[TAB_MEMTABLES_MAX]; /* newest first */
    size_t memtable_count;
    struct tab_sstable *files[TAB_FILES_MAX];
    size_t file_count;
    struct tab_sublevels sublevels; /* of the files, once the view is installed */
    struct tab_ranges *ranges;
    uint64_t generation;
};

/* TAB_LEAVING: METADATA was asked to record that no server has the tablet. Until the outcome is
 * known, another server may have it already. So this one answers nothing for it. */
enum tab_state { TAB_LOADING, TAB_SERVING, TAB_LEAVING, TAB_GONE };

/* What deletions hide in the files of one view (tablet_tidy.c). */
struct tab_survey {
    uint64_t generation;
    bool settled;                           /* deleted rows were measured too */
    uint64_t hidden_bytes;                  /* in those rows */
    uint8_t dropped_percent[TAB_FILES_MAX]; /* of each file, in deleted ranges */
};
struct tab_tidying {
    bool wanted, surveying;
    uint64_t need, generation, period; /* the need holds for that view and period of time */
    struct tab_survey survey;
};

struct tab_tablet {
    struct tab_store *store;
    uint32_t refs;
    enum tab_state state;
    uint64_t id, table;
    struct base_buf start, end;
    struct tab_schema *schema;
    struct tab_view *view;
    uint64_t next_seq, applied_seq, flushed_seq;
    int64_t stamped_us, changes_us;        /* of the last change that was queued, and applied */
    int64_t rows_changed_us;               /* only marks have been applied after this time */
    uint32_t inside;                       /* writers and range deletions */
    uint32_t inside_alone, inside_several; /* of those writers: see invariant 7 */
    bool paused;
    struct ch_cond changed;
    struct ch_mutex commit; /* for one change of the METADATA row at a time */
    uint64_t merge_deletes; /* that it had when its last merge began */
    bool flushing, compacting, want_flush, want_major, splitting, is_root;
    bool with_history;      /* the next major compaction takes the history files too */
    bool major_awaited;     /* Readers or a merge of tablets have asked for a major compaction. */
    uint64_t written_bytes; /* So many bytes were written to it in this second. */
    ch_time growing_until;  /* Until then it counts as growing, after a second with many writes. */
    uint8_t version[TAB_META_VERSION_BYTES];
    uint64_t root_version; /* of the root tablet: naming's version */
    char **redo;           /* files to delete once flushed */
    size_t redo_count;
    struct tab_room_share share;      /* of its level's room */
    ch_time flush_after, merge_after; /* after a failure: not before, to let others go first */
    ch_time major_from;               /* until then a merge waits for the flush of ingested rows */
    bool damaged;                     /* its last compaction met a damaged or missing file */
    uint64_t unsplit_bytes;           /* no row to split at; look again above this size */
    uint64_t reads, writes;
    uint64_t dead_in_memory, dead_in_files; /* entries that reads have stepped over */
    /* Scans have found these ranges empty under the current schema (engine/empty_ranges.h), by a
     * clock that showed at most `empty_from_us`. It is NULL if there are none. */
    struct tab_ranges *empty;
    int64_t empty_from_us;
    struct tab_load load;
    struct tab_ingest ingest;
    uint64_t ingest_seq; /* its applied_seq before it began to ingest */
    struct tab_tidying tidying;
    struct {
        uint64_t stream;
        int64_t from_us;
    } fill; /* of a materialized view, for which it was last prepared (views/service.c) */
    uint64_t settled_files; /* its work names no new file up to this number */
    uint64_t written_seq;   /* of its last record that was not a mark (changes/record.h) */
    uint64_t settling_seq;  /* its written_seq when upkeep last looked whether it is idle */
    /* Its last writes of these kinds had these numbers (collect.h). */
    struct {
        uint64_t before_rules; /* It was made under other garbage rules, or under unknown ones. */
        uint64_t uncovering;   /* It deleted versions, and may have left older ones. */
        uint64_t adding;       /* It may have added to an aggregate that has a garbage rule. */
    } last_seq;
    struct tab_grace grace;
    uint64_t rule_changes;   /* So often its garbage rules have changed on this server. */
    uint64_t unrecorded_seq; /* of its last write that entered the log without a change stream */
};

struct tab_tablet *tab_tablet_ref(struct tab_tablet *tablet);
void tab_tablet_unref(struct tab_tablet *tablet);
static inline bool tab_tablet_holds(const struct tab_tablet *tablet, struct base_bytes row)
{
    return tab_range_holds(base_buf_bytes(&tablet->start), base_buf_bytes(&tablet->end), row);
}
/* Takes a reference of its own. */
void tab_tablet_set_schema(struct tab_tablet *tablet, struct tab_schema *schema);

/* ---- life ---- */
/* Makes a tablet from its METADATA record: replays its redo files. The tablet serves. */
struct base_status tab_tablet_load(struct tab_store *store,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const uint8_t *version, uint64_t root_version,
                                   struct tab_schema *schema, ch_time deadline,
                                   struct tab_tablet **tablet) CH_WAITS BASE_MUST_CHECK;
/* Makes a tablet from a record, without replay. Used by load, split and merge. */
struct tab_tablet *tab_tablet_open(struct tab_store *store,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const uint8_t *version, struct tab_schema *schema);
/* Keeps new writers out and waits until none is inside. After a failure (deadline) the tablet is
 * not paused. */
struct base_status tab_tablet_pause(struct tab_tablet *tablet,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void tab_tablet_resume(struct tab_tablet *tablet);
/* The tablet serves no more. `remove_files` deletes its files when their last reader is done. */
void tab_tablet_end(struct tab_tablet *tablet, bool remove_files);
/* Flushes, keeps writers out, flushes the rest, then records in METADATA that no server has the
 * tablet. After a failure it serves on. If the server ends before the outcome is known, it stays
 * TAB_LEAVING. */
struct base_status tab_tablet_unload(struct tab_tablet *tablet,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Splits the tablet at `row`, which must lie inside it, into two new ones that serve. This one is
 * gone. */
struct base_status tab_tablet_split(struct tab_tablet *tablet, struct base_bytes row,
                                    uint64_t left_id, uint64_t right_id, ch_time deadline,
                                    struct tab_tablet **left,
                                    struct tab_tablet **right) CH_WAITS BASE_MUST_CHECK;
/* Whether a further file would have to be merged, even if it overlaps no other (sublevels.h). */
static inline bool tab_tablet_is_wide(const struct tab_tablet *tablet)
{
    return tablet->view->sublevels.joined == TAB_JOINED_MAX;
}
/* Finds a row to split at: near the middle of the tablet's bytes, or before the last file of a wide
 * tablet whose rows ascend. False: there is none. */
bool tab_tablet_middle(struct tab_tablet *tablet, struct base_buf *row) CH_WAITS;

/* ---- writing ---- */
/* Waits for any number of writes of one request. */
struct tab_wait {
    uint32_t refs, pending;
    struct ch_cond changed;
    struct base_status status; /* of the first that failed */
    struct base_buf *spans;    /* of the request, while it waits */
    struct tab_rowlock *token; /* held alone until the writes are applied; may be NULL */
};
struct tab_wait *tab_wait_new(void);
void tab_wait_unref(struct tab_wait *wait);
/* Waits until all queued writes are applied. DEADLINE_EXCEEDED or CANCELLED: they go on, and their
 * outcome is unknown. */
struct base_status tab_wait_all(struct tab_wait *wait, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* One row operation, or blind writes of several rows, on the way to the memtable. */
struct tab_write {
    struct tab_op op;
    struct tab_edit edit; /* the caller fills it */
    int64_t batch;        /* of a materialized view, as in a WriteBatchRequest; 0: none */
    bool opens_batch;
    uint32_t rows; /* the caller counts them if there are several; all else is private */
    struct tab_tablet *tablet;
    struct tab_rowlock *lock;
    bool alone, several;
    struct tab_wait *wait;
    uint64_t room, keys; /* taken of its tablet's share, and of the store's key_copies */
};
/* Waits while the tablet is paused, and locks the row: `alone` for a write that reads it first. It
 * takes `entries` times the row's length of the store's key_copies, at most all. An empty `row`
 * makes a mark (changes/record.h). OUT_OF_RANGE: the tablet is gone or its table is closed, so look
 * up the row again. */
struct base_status tab_write_begin(struct tab_tablet *tablet, struct base_bytes row, size_t entries,
                                   bool alone, ch_time deadline,
                                   struct tab_write **write) CH_WAITS BASE_MUST_CHECK;
/* Begins blind writes of several rows, which share one log record. NULL: the tablet cannot take
 * that now, so use tab_write_begin. */
struct tab_write *tab_write_begin_several(struct tab_tablet *tablet);
/* Takes over the write. Gives it up if the caller's `status` has failed, or its edit is empty. Else
 * waits for room in memory, and queues it for the log. After a failure nothing is written.
 * RESOURCE_EXHAUSTED: there was no room before the deadline. */
struct base_status tab_write_queue(struct tab_write *write, struct base_status status,
                                   struct tab_wait *wait,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The same, followed by tab_wait_all. */
struct base_status tab_write_finish(struct tab_write *write, struct base_status status,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Deletes the tablet's rows in [start, end). If it has too many deleted ranges, this waits for a
 * compaction. */
struct base_status tab_tablet_drop_range(struct tab_tablet *tablet, struct base_bytes start,
                                         struct base_bytes end,
                                         ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- reading ---- */
struct tab_cursor {
    struct tab_tablet *tablet;
    struct tab_view *view;
    struct tab_schema *schema;
    struct tab_row_reader reader;
    struct tab_claim claim; /* the caller may change its kind before the reader moves */
    int64_t floor_us;       /* a merge would take older tombstones out of its way */
    bool skips_history;     /* it leaves out a file with versions of its prefix */
    /* This keeps the tablet's empty ranges as they were when it was opened. It may be NULL. */
    struct tab_ranges *empty;
    /* It leaves out these files of its view, so it knows nothing about their rows. */
    bool left_out[TAB_FILES_MAX];
};
/* Opens a cursor on the tablet's current state, and stays with it. A cursor that stands in a row
 * has passed the place where later writes go, so with a later snapshot it would show half of them.
 * `row`: only that row will be read. */
void tab_cursor_open(struct tab_cursor *cursor, struct tab_tablet *tablet,
                     const struct base_bytes *row, struct tab_read_hint hint);
/* The same, and moves into that row. False: it has no entries, or the read failed. */
bool tab_cursor_open_row(struct tab_cursor *cursor, struct tab_tablet *tablet,
                         struct base_bytes row, struct tab_read_hint hint) CH_WAITS;
/* Counts the cell that the reader has just returned as dead, if it is a tombstone below the
 * floor. */
void tab_cursor_note_cell(struct tab_cursor *cursor, const struct tab_cell_view *cell);
/* Whether a history file that the cursor leaves out may hold the row, by that file's bounds and its
 * Bloom filter. */
bool tab_cursor_skips_history_of(const struct tab_cursor *cursor, struct base_bytes row);
/* Whether the tablet has a newer view. If so, read what follows with a new cursor. */
bool tab_cursor_stale(const struct tab_cursor *cursor);
/* Returns the caller's `status` if that has failed, else the reader's. */
struct base_status tab_cursor_close(struct tab_cursor *cursor,
                                    struct base_status status) BASE_MUST_CHECK;

/* ---- upkeep, by the server's fibers ---- */
bool tab_tablet_may_flush(const struct tab_tablet *tablet); /* has something, and no flush runs */
bool tab_tablet_wants_flush(const struct tab_tablet *tablet);
/* Writes frozen memtables to an SSTable and names it in METADATA. `all`: everything in memory, the
 * newest memtable too. */
struct base_status tab_tablet_flush(struct tab_tablet *tablet, bool all,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void tab_tablet_freeze(struct tab_tablet *tablet);
/* How much the tablet needs a merge: its shape's depth, or 0 if there is nothing to merge now. */
size_t tab_tablet_merge_need(const struct tab_tablet *tablet);
/* Merges the files that tab_compaction_pick chooses, or follows tab_tidy_plan if wanted. */
struct base_status tab_tablet_compact(struct tab_tablet *tablet) CH_WAITS BASE_MUST_CHECK;
struct tab_shape tab_tablet_shape(const struct tab_tablet *tablet);
/* Called every second. A tablet that ingests puts merges off, and makes up for that at the end. */
void tab_tablet_watch_ingest(struct tab_tablet *tablet);
/* About how many bytes tidying would free; 0: none is due. The answer for an idle tablet is worked
 * out only every TAB_TIDY_S. */
uint64_t tab_tablet_tidy_need(struct tab_tablet *tablet);
uint64_t tab_tablet_file_bytes(const struct tab_tablet *tablet);
uint64_t tab_tablet_memory_bytes(const struct tab_tablet *tablet);
/* The oldest log segment that the tablet still needs; UINT64_MAX: none. */
uint64_t tab_tablet_segment(const struct tab_tablet *tablet);

/* ---- inside the layer: views and METADATA ---- */
void tab__view_unref(struct tab_view *view);
/* A copy, to be changed and then installed. */
struct tab_view *tab__view_copy(const struct tab_view *view);
void tab__view_find_sublevels(struct tab_view *view, const struct tab_store *store);
void tab__view_install(struct tab_tablet *tablet, struct tab_view *view);
struct tab_ranges *tab__ranges_new(const struct tab_range_delete *list, size_t count);
void tab__ranges_unref(struct tab_ranges *ranges);
void tab__forget_empty_ranges(struct tab_tablet *tablet);
/* Takes the deleted ranges that no file or memtable needs out of a view that is not shared yet. */
void tab__drop_old_ranges(struct tab_view *view, uint64_t flushed_seq);
void tab__replay(struct tab_tablet *tablet, uint64_t seq, uint8_t kind, struct base_bytes body,
                 uint64_t segment);
/* Two steps put all of a tablet into files. The first makes it `splitting`, ends its compaction and
 * flushes while it serves. The second pauses it, and flushes the little rest. After a failure of
 * either it is neither `splitting` nor paused. */
struct base_status tab__claim(struct tab_tablet *tablet, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status tab__drain(struct tab_tablet *tablet, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The tablet's record, with the files and ranges of `view`. */
void tab__describe(const struct tab_tablet *tablet, const struct tab_view *view,
                   uint64_t flushed_seq, struct base_arena *arena,
                   Strata__Tablet__V1__TabletMeta *meta);
/* Writes the record, once the server's lock is not in doubt. The caller holds the commit mutex.
 * Returns when the outcome is known, even long after the deadline. FAILED_PRECONDITION: another
 * process changed the record, and the tablet is gone here. DEADLINE_EXCEEDED: the server ends
 * before the outcome is known. Any other failure: nothing was written. */
struct base_status tab__save(struct tab_tablet *tablet, const Strata__Tablet__V1__TabletMeta *meta,
                             ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Gives the files that a loading tablet has borrowed from a backup names of its own. */
struct base_status tab__adopt_files(struct tab_tablet *tablet,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* A job with the tablet's rows, rules and deleted ranges. It lacks its files and its path, and
 * what tab_collect_limit adds. */
Strata__Tablet__V1__Rewrite *tab__rewrite_job(const struct tab_tablet *tablet,
                                              struct base_arena *arena);
/* The new files of a flush or compaction, and what they replace. */
struct tab_file_change {
    const Strata__Tablet__V1__Rewrite *job; /* NULL if there are no new files */
    const Strata__Tablet__V1__Rewritten *done;
    struct tab_sstable *const *removed;
    size_t removed_count;
    size_t flushed_memtables;                  /* the oldest ones */
    uint64_t flushed_seq;                      /* 0: as it is */
    struct tab_sstable *added[TAB_GROUPS_MAX]; /* private */
};
/* Checks that the files can be read, names them in METADATA, and then changes the view. */
struct base_status tab__commit_files(struct tab_tablet *tablet, struct tab_file_change *change,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Whether the file has rows outside of [start, end). */
bool tab__has_foreign_rows(const Strata__Tablet__V1__SstableMeta *file, struct base_bytes start,
                           struct base_bytes end);
/* The tablet's share of a file. After a split the file holds rows of the other half too. */
uint64_t tab__own_bytes(const struct tab_tablet *tablet, const struct tab_sstable *file);
void tab__file_path(struct tab_store *store, char *out, size_t size);

/* ---- between tablet_compact.c, tablet_tidy.c and pace.c ---- */
bool tab__is_ingesting(const struct tab_tablet *tablet);
bool tab__has_many_ranges(const struct tab_tablet *tablet);
bool tab__may_compact(const struct tab_tablet *tablet);
/* `picked` has indexes into the current view. */
struct base_status tab__compact_files(struct tab_tablet *tablet, struct tab_pick chosen,
                                      const size_t *picked) CH_WAITS BASE_MUST_CHECK;
/* *tidy is valid until the next wait. */
void tab__tidy_describe(const struct tab_tablet *tablet, struct tab_tidy *tidy);
struct base_status tab__tidy(struct tab_tablet *tablet) CH_WAITS BASE_MUST_CHECK;
struct base_status tab__drop_files(struct tab_tablet *tablet, struct tab_sstable **files,
                                   size_t count) CH_WAITS BASE_MUST_CHECK;

#endif
