/* marks.h: what the marks of a versioned tablet's sources allow a read to skip, and a merge to move
 * or drop. tablet/versions.h defines the terms, and ADR 0050 has the invariants H1 to H4. A
 * *source* is a memtable, a current file or a history file. These are pure functions. */
#ifndef TAB_MARKS_H
#define TAB_MARKS_H

#include "chassis/proto.h"
#include "strata/tablet/v1/tablet.pb-c.h"

/* The locality groups of history files. */
#define TAB_HISTORY (UINT32_MAX - 17)
#define TAB_LASTING_HISTORY (UINT32_MAX - 18)

enum {
    TAB_NAMED_MAX = 64,         /* marks of a source that is no history file */
    TAB_HISTORY_FILES_MAX = 48, /* of a tablet; then nothing moves until they are merged */
};

typedef Strata__Tablet__V1__Mark tab_prefix_mark;
typedef Strata__Tablet__V1__Marks tab_prefix_marks;

static inline bool tab_is_tombstone(struct base_bytes value)
{
    return value.len == 1 && value.data[0] == 0;
}
static inline bool tab_is_history(const Strata__Tablet__V1__SstableMeta *file)
{
    return file->marks && file->marks->history;
}
/* Of a row key, and of an entry's key (sstable/key.h). Empty: it has none. */
struct base_bytes tab_row_prefix(struct base_bytes row);
struct base_bytes tab_key_prefix(struct base_bytes key);

/* ---- one source ---- */

/* Never NULL (H4). */
const tab_prefix_marks *tab_file_marks(const Strata__Tablet__V1__SstableMeta *file);
/* The prefix's own mark, or else that of the unnamed ones. Never NULL. */
const tab_prefix_mark *tab_mark_find(const tab_prefix_marks *marks, struct base_bytes prefix);
void tab_mark_join(tab_prefix_mark *sum, const tab_prefix_mark *part);
/* Joins a copy to the mark of its prefix. The prefixes with the most dead bytes keep their names,
 * so a prefix that has any must be added only once. */
void tab_marks_add(tab_prefix_marks *marks, const tab_prefix_mark *mark, struct base_arena *arena);

/* ---- all sources of a tablet ---- */

struct tab_sources {
    const tab_prefix_marks **all;
    size_t count;
};
/* A read that needs nothing that died before `limit_us` may skip the history files whose last death
 * for the prefix is before the result. */
int64_t tab_skip_before(struct tab_sources sources, struct base_bytes prefix, int64_t limit_us);
/* Whether one of `sources` has a write of the prefix that is late for a file in `history`. */
bool tab_is_late(struct tab_sources sources, struct tab_sources history, struct base_bytes prefix);

struct tab_horizons {
    Strata__Tablet__V1__Horizon **all; /* ascending by prefix */
    size_t count;
};
/* The index of the first one whose prefix is not below `row`. */
size_t tab_horizons_search(struct tab_horizons horizons, struct base_bytes row);
/* NULL: there is none. */
Strata__Tablet__V1__Horizon *tab_horizon_find(struct tab_horizons horizons,
                                              struct base_bytes prefix);

/* A merge of some files, or a flush if there are no `inputs`. If the inputs have both current and
 * history files, they must be all files. */
struct tab_merging {
    struct tab_sources inputs, others;
    struct tab_horizons horizons;
    /* Set by tab_merging_init: */
    enum { TAB_SOME_CURRENT, TAB_ALL_CURRENT, TAB_ONLY_HISTORY } kind;
    int64_t floor_max_us;
    uint64_t dead_bytes_min; /* of a prefix that gets a mark in a new history file */
};
void tab_merging_init(struct tab_merging *merging);

/* What the merge does with one prefix. In a merge of only history, each version counts as dead from
 * its file's last death on. */
struct tab_limits {
    int64_t drop_us, move_us; /* for the versions that died before */
    int64_t unmerged_us;      /* no unmerged cell of the output is older; INT64_MAX: it has none */
    bool lasting;
};
struct tab_limits tab_merging_limits(const struct tab_merging *merging, struct base_bytes prefix);

#endif
