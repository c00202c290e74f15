/* tidy.h: which files of a tablet to delete or rewrite for the garbage in them (ADR 0022). These
 * are pure functions of the files' records. compaction.h merges files for their number. */
#ifndef TAB_TIDY_H
#define TAB_TIDY_H

#include "garbage.h"
#include "metadata/metadata_key.h"

enum {
    TAB_GARBAGE_PERCENT = 25,
    TAB_DROPPED_PERCENT = 5, /* less, because a user who drops data expects the space back */
    TAB_TIDY_S = 10,
    TAB_SETTLED_S = 60,
    /* Deleted data leaves the files within a day. A deletion may spend the first hour in a
     * memtable, where no rule sees it, and the last hour is left for the merge. */
    TAB_UNFLUSHED_S = 3600,
    TAB_DELETED_S = 24 * 3600 - TAB_UNFLUSHED_S - 3600,
    TAB_UNTOUCHED_S = 30 * 24 * 3600
};

struct tab_tidy_file {
    const Strata__Tablet__V1__SstableMeta *meta;
    uint64_t own_bytes;     /* of the tablet's rows; a split gave the others away */
    uint64_t dropped_bytes; /* in deleted ranges */
    uint8_t sublevel;       /* as in struct tab_sublevels */
};
struct tab_tidy {
    const struct tab_schema *schema;
    int64_t now_us;
    int64_t rules_us;      /* A rewrite applies the garbage rules as of then; 0: not at all. */
    bool pressed;          /* disks or a quota are full, so nothing waits a day or for expiry */
    uint64_t new_bytes;    /* so many beside a group's base are taken for new rows */
    uint64_t hidden_bytes; /* in deleted or superseded rows, if they were measured */
    size_t count;
    struct tab_tidy_file files[TAB_FILES_MAX];
};
struct tab_tidy_plan {
    size_t count; /* 0: nothing to do */
    bool taken[TAB_FILES_MAX];
    bool expired; /* the files are deleted unread; else they are merged */
    double freed; /* bytes, about */
};

/* The first rule that fits decides. Each takes at least one file that is TAB_TIDY_S old.
 * 1. The files in which everything has expired, unless a file that stays pins them (garbage.h).
 * 2. The files with deletions and those that they may hide cells of, if the deletions free
 *    TAB_GARBAGE_PERCENT of them, or if a file or deletion is TAB_DELETED_S old.
 * 3. The files of a locality group but for its closed ones, if half of their bytes lie beside the
 *    *base*, which is the largest file or sublevel (sublevels.h). TAB_GARBAGE_PERCENT suffice after
 *    TAB_SETTLED_S without a new file, and any common rows after TAB_DELETED_S. No record shows
 *    which cells another file overwrites.
 * 4. Each file that is worth a rewrite by itself:
 *    - at once, if it is stale or misplaced, TAB_GARBAGE_PERCENT are garbage, or
 *      TAB_DROPPED_PERCENT dropped;
 *    - at the age of TAB_SETTLED_S, if `pressed` and TAB_DROPPED_PERCENT are garbage;
 *    - at the age of TAB_DELETED_S, if it has dropped data, another tablet's rows, or a family of
 *      which TAB_GARBAGE_PERCENT are garbage;
 *    - at the age of TAB_UNTOUCHED_S, if it has any garbage, or no `contents`.
 *    Expired cells do not count in a file that expires within the second half of its life.
 *    What the garbage rules drop does not count in a file that another one pins.
 * 5. A pinned file with garbage, together with the files that pin it. The shares and ages are those
 *    of rule 4, but the garbage is weighed against the bytes of all these files. */
struct tab_tidy_plan tab_tidy_plan(const struct tab_tidy *tidy);

/* A *closed* file holds a time window of a series: its cells expire within a sixth to a half of its
 * life, and no other file of its group ends in that window. It is left to expire whole, as in
 * Cassandra's time-window compaction. Under a rule that counts versions, other files must have
 * hardly any of its rows. History files are closed too. Fills in a flag for each file. */
void tab_tidy_find_closed(const struct tab_tidy *tidy, bool *closed);

#endif
