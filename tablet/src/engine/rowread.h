/* rowread.h: turns sorted entries into the live cells of one row after another. It applies
 * deletions, and leaves out older values of the same cell, entries newer than the snapshot, cells
 * of dropped families, and what the garbage rules drop. It folds the parts of an aggregate cell.
 *
 * Invariant: entries come in key order, so every deletion is seen before the cells that it hides.
 * The state of a row is a few numbers and the time ranges deleted in the current column, so memory
 * does not grow with the row.
 *
 * The reader steps over a few entries that are dead or unwanted, and then seeks. A seek never
 * passes a deletion of a cell behind its target, so it enters a family or column at its start. */
#ifndef TAB_ROWREAD_H
#define TAB_ROWREAD_H

#include "aggregate/aggregate.h"
#include "cell_position.h"
#include "client/rowset.h"
#include "deleted_times.h"
#include "empty_ranges.h"
#include "shortcuts.h"
#include "sstable/iter.h"
#include "sstable/key.h"
#include "metadata/schema.h"

struct tab_cell_view { /* valid until the reader moves */
    const struct tab_family *family;
    struct base_bytes qualifier, value;
    int64_t timestamp_us;
};

/* A deleted range of rows. A list of them is not sorted, because it is short. */
struct tab_range_delete {
    struct base_bytes start, end; /* not encoded; end empty: no end */
    uint64_t seq;
};

/* What the caller does not need. The reader does not return it, and jumps over it where it can. So
 * it finds an old version at once in a row that has many. */
struct tab_read_hint {
    int64_t timestamp_end; /* only cells older than it; 0: no bound */
    /* Only so many cells of a column: the newest that the garbage rules and timestamp_end leave. 0:
     * all. */
    uint32_t column_cells;
    /* The first position from `from` on at which the caller may need a cell. The reader asks only
     * now and then, so it may return other cells too. NULL: the caller needs all. */
    struct tab_cell_position (*need)(void *self, struct tab_cell_position from);
    /* False: the reader may return that cell with an empty value. NULL: it may not. */
    bool (*needs_value)(void *self, struct tab_cell_position cell);
    void *self;
    bool costly; /* the caller may work long on a cell, so other fibers get a turn before each */
    bool bulk;   /* part of a long walk, which must not evict the blocks that others use */
    /* All rows have this prefix (tablet/versions.h), and the caller needs nothing that died before
     * that time. Empty: it needs all. */
    struct base_bytes prefix;
    int64_t dead_before_us;
    /* These only choose what is fetched. */
    const uint32_t *unwanted; /* ids of families whose cells the caller drops */
    size_t unwanted_count;
    int64_t timestamp_start; /* the caller drops older cells */
    uint64_t rows;           /* a scan ends after about so many; 0: not known */
    /* A forward scan ends before this row, which is lent to the cursor. Empty: not known. */
    struct base_bytes end;
};

struct tab_row_reader {
    struct tab_merge *merge;
    const struct tab_schema *schema;
    const struct tab_range_delete *ranges;
    size_t range_count;
    /* The caller may lend it a list of empty ranges before it moves. They count as deleted ranges,
     * unless `now_us` is before `empty_from_us`, when some of their cells had yet to expire. */
    const struct tab_range_delete *empty;
    size_t empty_count;
    int64_t empty_from_us;
    struct tab_empty_finder finder;
    /* The rows of `around` are all alike: `covering` is their newest deleted range, or NULL. */
    struct tab_span around;
    const struct tab_range_delete *covering;
    bool knows_around;
    uint64_t snapshot; /* entries with greater numbers are not seen */
    int64_t now_us;
    uint64_t spared_from_seq; /* Cells from this number on are never too old. 0: there are none. */
    struct tab_read_hint hint;
    struct base_buf row, plain; /* the current row, encoded and not */
    /* What follows the row in the keys of the current column; empty: there is none. The column and
     * its family stay from row to row, so that rows of one column need no parsing. */
    struct base_buf column;
    struct base_buf scratch, qualifier;
    /* The merge is known to stand at the first entry of the row, or behind its last. */
    bool at_start, at_end;
    bool in_row, at_cell; /* at_cell: the cursor is still on the cell handed out last */
    /* The greatest numbers of deletions that cover the whole row, family or column. */
    uint64_t row_deleted, family_deleted, column_deleted;
    const struct tab_family *family;
    bool family_dropped;
    struct base_buf family_prefix;
    struct tab_deleted_times times;
    uint64_t version_index, emitted;
    int64_t last_timestamp;
    bool any_in_column, last_live; /* last_live: the cell at last_timestamp */
    bool gaps;                     /* as in a Rewrite: a cell that seems live may be deleted */
    struct tab_fold fold;
    struct base_buf fold_key;
    size_t unasked, ask_after; /* steps since hint.need was asked, and between two questions */
    /* It counts the live cells that it passes, and the entries that a compaction would drop. Those
     * with numbers above `flushed_seq`, which the caller may set, are in memory. */
    uint64_t live, dead_in_memory, dead_in_files, flushed_seq;
    uint64_t walked;    /* entries looked at, to let other fibers run */
    bool malformed;     /* an entry could not be parsed: the read ended there */
    uint32_t shortcuts; /* those of enum tab_shortcut that it has taken */
};

/* Takes over the merge. Borrows schema and ranges. */
void tab_row_reader_init(struct tab_row_reader *reader, struct tab_merge *merge,
                         const struct tab_schema *schema, const struct tab_range_delete *ranges,
                         size_t range_count, uint64_t snapshot, int64_t now_us);
void tab_row_reader_destroy(struct tab_row_reader *reader);
/* Moves to just before the first row at or after `row` (not encoded). */
void tab_row_reader_seek(struct tab_row_reader *reader, struct base_bytes row) CH_WAITS;
/* Moves to the next row that has entries, though perhaps no live cell. False: the end, or a
 * failure. *row is its key, not encoded, valid until the next row. */
bool tab_row_reader_next_row(struct tab_row_reader *reader, struct base_bytes *row) CH_WAITS;
/* Moves to the last row before `before` (from_end: the last of all). The reader cannot move to a
 * later row afterwards, except by this function. */
bool tab_row_reader_prev_row(struct tab_row_reader *reader, struct base_bytes before, bool from_end,
                             struct base_bytes *row) CH_WAITS;
bool tab_row_reader_next_cell(struct tab_row_reader *reader, struct tab_cell_view *cell) CH_WAITS;
/* Moves back to the start of the current row. */
void tab_row_reader_rewind(struct tab_row_reader *reader) CH_WAITS;
struct base_status tab_row_reader_status(const struct tab_row_reader *reader) BASE_MUST_CHECK;

/* ---- the same rules for compaction: which entries the merged file keeps ---- */
struct tab_keep {
    struct tab_row_reader reader; /* for its row state; it has no merge */
    bool major;                   /* deletions hide nothing in other files, so they go too */
    /* These files are not rewritten, so the garbage that they pin stays (garbage.h). */
    Strata__Tablet__V1__SstableMeta *const *others;
    size_t other_count;
};
/* Whether to write the entry, which is the next one in key order. */
bool tab_keep_entry(struct tab_keep *keep, const struct tab_key *key, struct base_bytes value);

/* The merge is at a live entry of an aggregate family, which is *key. Moves it past the cell's
 * live parts, and returns one entry for them. That and *key are valid until the next call. */
struct tab_iter tab_row_reader_fold(struct tab_row_reader *reader, struct tab_merge *merge,
                                    struct tab_key *key) CH_WAITS;

void tab_time_range_encode(uint8_t out[16], int64_t start, int64_t end);

#endif
