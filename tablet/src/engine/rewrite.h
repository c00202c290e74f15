/* rewrite.h: copies what is live in some sources into new files, one for each locality group. A
 * flush does that with memtables, a compaction with files. It knows nothing of tablets, so it runs
 * in a tabletserver or in a compactor. In a versioned table it also writes history files and
 * drops expired versions (versions.h).
 *
 * A file's record lists the families in it. So a read finds its cells however the groups were set
 * when the file was written. */
#ifndef TAB_REWRITE_H
#define TAB_REWRITE_H

#include "metadata/schema.h"
#include "sstable/sstable.h"

enum { TAB_REWRITE_STEP_BYTES = 1 << 20 };

struct tab_rewrite_pace {
    /* Called after each step, with the bytes written so far. A failure ends the work. */
    struct base_status (*step)(void *self, uint64_t written) CH_WAITS_SLOT;
    void *self;
    bool urgent;      /* it does not give way to other fibers; `step` may change this */
    ch_time deadline; /* of all the work; 0: only each step has one */
};

/* The sources are job->files and `memtables`, which it frees. *done is in `arena`. After a failure
 * some files may exist, which tab_rewrite_undo deletes. */
struct base_status tab_rewrite(struct tab_shelf *shelf, const Strata__Tablet__V1__Rewrite *job,
                               struct tab_iter **memtables, size_t memtable_count,
                               struct tab_rewrite_pace *pace, struct base_arena *arena,
                               Strata__Tablet__V1__Rewritten **done) CH_WAITS BASE_MUST_CHECK;
void tab_rewrite_undo(struct tab_shelf *shelf, const Strata__Tablet__V1__Rewrite *job) CH_WAITS;

/* Whether this very record is one of the job's. */
bool tab_job_has_file(const Strata__Tablet__V1__Rewrite *job,
                      const Strata__Tablet__V1__SstableMeta *file);
/* Whether a rewrite would put some of the file's entries elsewhere. */
bool tab_file_is_misplaced(const Strata__Tablet__V1__SstableMeta *file,
                           const struct tab_schema *schema);

#endif
