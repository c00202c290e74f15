/* versions.h: decides for each cell in the rewrite of a versioned table whether it stays current,
 * moves to a history file or is dropped, and makes the marks of the new files. Nothing waits. */
#ifndef TAB_VERSIONS_H
#define TAB_VERSIONS_H

#include "marks.h"
#include "sstable/iter.h"
#include "sstable/key.h"

struct tab_versions {
    const Strata__Tablet__V1__Rewrite *job;
    struct tab_iter *const *files; /* the cursors of the job's files */
    struct base_arena *arena;
    struct tab_merging merging;
    struct base_buf prefix, column; /* of the last cell */
    struct tab_limits limits;       /* of that prefix */
    int64_t timestamp_us;           /* of that cell */
    tab_prefix_mark cell;           /* what it adds to its file's mark */
    uint64_t columns, last_dropped; /* columns are numbered from 1 */
    uint64_t dropped_rows;
};
/* The job must have `versions`. */
void tab_versions_init(struct tab_versions *versions, const Strata__Tablet__V1__Rewrite *job,
                       struct tab_iter *const *files, struct base_arena *arena);
void tab_versions_destroy(struct tab_versions *versions);
/* Takes the next entry that Bigtable's rules keep. False: it is dropped. Otherwise *history is the
 * locality group of its history file, or 0. */
bool tab_versions_take(struct tab_versions *versions, const struct tab_iter *at,
                       const struct tab_key *key, uint32_t *history);

/* The marks of one new file. Zeroed memory is an empty one. */
struct tab_marks_builder {
    tab_prefix_marks marks;
    tab_prefix_mark open;               /* of the last prefix */
    uint64_t last_dead, last_tombstone; /* columns */
};
/* The entry that was taken last goes into this file. */
void tab_marks_builder_add(struct tab_marks_builder *marking, const struct tab_versions *versions,
                           size_t bytes);
tab_prefix_marks *tab_marks_builder_finish(struct tab_marks_builder *marking,
                                           struct base_arena *arena);

#endif
