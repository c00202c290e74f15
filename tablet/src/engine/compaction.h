/* compaction.h: which files to merge (size-tiered; Bigtable 5.4). Pure functions of the files'
 * sizes and counts. A sublevel (sublevels.h) counts as one file of the same size, and is merged
 * whole. tidy.h picks files for their garbage. */
#ifndef TAB_COMPACTION_H
#define TAB_COMPACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tab_pick_file {
    uint64_t bytes, entries, deletions; /* bytes: of the tablet's own rows */
    uint64_t foreign;                   /* bytes of rows that a split gave to another tablet */
    uint32_t group;                     /* of locality */
    bool closed;                        /* it is left to expire (tidy.h) */
    bool history;                       /* it is left to history.h, and adds no depth */
    uint8_t sublevel;                   /* as in struct tab_sublevels */
};
struct tab_pick {
    size_t count; /* 0: nothing to do */
    bool major;   /* all files but history: deletions go too */
    bool expired; /* they are deleted unread */
};
enum {
    TAB_PICK_RUN = 4,
    TAB_PICK_RUN_MAX = 16,
    TAB_PICK_FILES_MAX = 12,
    TAB_PICK_SMALL_BYTES = 1 << 20
};
enum tab_pick_mode { TAB_PICK_USUAL, TAB_PICK_MAJOR, TAB_PICK_LAZY };
/* Fills `picked` with the indexes of the files to merge, ascending. The first rule that fits
 * decides:
 * 1. TAB_PICK_MAJOR, or more than a quarter of all entries are deletions: all files.
 * 2. At least TAB_PICK_RUN files of one group and of similar size: the smallest such files, at most
 *    TAB_PICK_RUN_MAX. Similar means at most twice the average of the smaller ones; below
 *    TAB_PICK_SMALL_BYTES all are similar. Closed files are left out.
 * 3. More than TAB_PICK_FILES_MAX files in a group: its smallest, so that this many are left.
 *    Closed files come last.
 * A file is rewritten about log2(total / memtable) times. TAB_PICK_LAZY applies rule 2 only from
 * TAB_PICK_FILES_MAX files on, so that its runs are longer. */
struct tab_pick tab_compaction_pick(const struct tab_pick_file *files, size_t count,
                                    enum tab_pick_mode mode, size_t *picked);

/* All files of a tablet together. */
struct tab_shape {
    size_t depth; /* sublevels of the group that has the most: a scan reads so many side by side */
    size_t files; /* of the group that has the most */
    uint64_t bytes;
    uint64_t base_bytes;    /* own rows in each group's largest sublevel; others may replace them */
    uint64_t upper_bytes;   /* own rows in those others */
    uint64_t history_bytes; /* own rows in history files; they count as base_bytes too */
};
struct tab_shape tab_compaction_shape(const struct tab_pick_file *files, size_t count);

/* A tablet *ingests* while it takes many rows and is hardly read. Merges then help nobody. */
struct tab_ingest {
    uint64_t rows, files_read; /* in this second; the tablet counts them */
    uint64_t rows_ingested;    /* since it began */
    uint32_t seconds_left;     /* 0: it does not ingest */
};
enum { TAB_INGEST_S = 5, TAB_INGEST_ROWS_A_READ = 16 };
/* Ends a second. One with more than `rows_min` rows, and TAB_INGEST_ROWS_A_READ of them for each
 * file read, makes the tablet ingest for TAB_INGEST_S. If that time is over now, returns how many
 * rows it has ingested, else 0. */
uint64_t tab_ingest_tick(struct tab_ingest *ingest, uint64_t rows_min);

#endif
