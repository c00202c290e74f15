/* compaction.h: which files to merge (size-tiered; Bigtable 5.4), and how much of them is garbage.
 * Pure functions of the files' sizes and counts. */
#ifndef TAB_COMPACTION_H
#define TAB_COMPACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tab_pick_file {
    uint64_t bytes, entries, deletions; /* bytes: of the tablet's own rows */
    uint64_t foreign;                   /* bytes of rows that a split gave to another tablet */
    int64_t age_us;                     /* since the garbage rules were applied to it */
    uint32_t group;                     /* of locality */
};
struct tab_pick {
    size_t count; /* 0: nothing to do */
    bool major;   /* all files: deletions go too */
};
enum {
    TAB_PICK_RUN = 4,
    TAB_PICK_RUN_MAX = 16,
    TAB_PICK_FILES_MAX = 12,
    TAB_PICK_SMALL_BYTES = 1 << 20,
    /* So much garbage is worth a major compaction of a tablet that asks for none. */
    TAB_GARBAGE_PERCENT = 25
};
enum tab_pick_mode { TAB_PICK_USUAL, TAB_PICK_MAJOR, TAB_PICK_LAZY };
/* Fills `picked` with the indexes of the files to merge, ascending. The first rule that fits
 * decides:
 * 1. TAB_PICK_MAJOR, or more than a quarter of all entries are deletions: all files.
 * 2. At least TAB_PICK_RUN files of one group and of similar size: the smallest such files, at most
 *    TAB_PICK_RUN_MAX. Similar means at most twice the average of the smaller ones; below
 *    TAB_PICK_SMALL_BYTES all are similar.
 * 3. More than TAB_PICK_FILES_MAX files in a group: its smallest, so that this many are left.
 * A file is rewritten about log2(total / memtable) times. TAB_PICK_LAZY applies rule 2 only from
 * TAB_PICK_FILES_MAX files on, so that its runs are longer. */
struct tab_pick tab_compaction_pick(const struct tab_pick_file *files, size_t count,
                                    enum tab_pick_mode mode, size_t *picked);

/* All files of a tablet together. */
struct tab_shape {
    size_t depth; /* files of the group that has the most: a scan reads so many side by side */
    uint64_t bytes;
    uint64_t base_bytes;  /* own rows in each group's largest file; the others may replace these */
    uint64_t upper_bytes; /* own rows in the other files */
    /* An estimate of what a major compaction would drop: rows of other tablets, what deletions
     * hide, what has expired, and half of what is not in the base. */
    uint32_t garbage_percent;
    uint32_t certain_percent; /* the same without that half */
    bool has_deletions;
    int64_t youngest_us, oldest_us; /* ages of files */
};
/* `lifetime_us`: so long cells live; 0: for ever. */
struct tab_shape tab_compaction_shape(const struct tab_pick_file *files, size_t count,
                                      int64_t lifetime_us);

enum {
    TAB_TIDY_S = 10,
    TAB_SETTLED_S = 60,
    TAB_DELETED_S = 24 * 3600,
    TAB_UNTOUCHED_S = 30 * 24 * 3600
};
/* Whether a tablet that asks for no merge gets a major compaction. Its oldest file must be
 * TAB_TIDY_S old, and one of these must hold:
 * 1. It is `stale`: it holds a dropped family or range, old tokens, or a family in the wrong group.
 * 2. TAB_GARBAGE_PERCENT are garbage.
 * 3. It has had no new file for TAB_SETTLED_S, and so much is outside of its base.
 * 4. It has deletions or several files, and one is TAB_DELETED_S old.
 * 5. A file is TAB_UNTOUCHED_S old. The garbage rules may have changed since. */
bool tab_compaction_is_due(struct tab_shape shape, bool stale);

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
