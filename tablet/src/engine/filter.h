/* filter.h: evaluates a google.bigtable.v2.RowFilter over the cells of one row. A filter is a tree.
 * Each cell is pushed in at the top, and each node passes it on, changes it or drops it.
 *
 * Only a condition holds cells back, because the last cell may decide its predicate. It holds at
 * most TAB_CONDITION_BYTES a row. These cells, and the copies that one push puts out, count as a
 * large block of the reader (claim.h).
 *
 * With a reader, a row with many cells or an unloaded value is not held back. Each condition is
 * decided by a pass of its own over the cells that its predicate needs, and a last pass makes the
 * output. The same is done for every row if held cells would come out of order. Both need at most
 * TAB_CONDITION_PASSES_MAX conditions. */
#ifndef TAB_FILTER_H
#define TAB_FILTER_H

#include "google/bigtable/v2/data.pb-c.h"
#include "metadata/subset.h"
#include "rowread.h"
#include "sstable/claim.h"

enum {
    TAB_FILTER_BYTES_MAX = 20480,
    TAB_FILTER_DEPTH_MAX = 20,
    TAB_CONDITION_BYTES = 64 << 20,
    TAB_CONDITION_PASSES_MAX = 16,
    TAB_LABEL_MAX = 15
};

struct tab_out_cell {
    struct base_bytes family, qualifier, value, label; /* label empty: none */
    int64_t timestamp_us;
};
typedef void tab_out_fn(void *self, const struct tab_out_cell *cell);

struct tab_filter;
/* Checks and compiles a filter; NULL passes everything. The result lives in `arena`, but must be
 * destroyed because it has regexes. INVALID_ARGUMENT and UNIMPLEMENTED name the part that is wrong.
 * NOT_FOUND: a column_range names a family that `schema` (may be NULL) does not have. */
struct base_status tab_filter_compile(const Google__Bigtable__V2__RowFilter *filter,
                                      const struct tab_schema *schema, struct base_arena *arena,
                                      struct tab_filter **compiled) BASE_MUST_CHECK;
void tab_filter_destroy(struct tab_filter *filter);
/* What a reader may skip, because this filter drops it anyway. From now on tab_filter_step sees
 * only the columns of `subset`, which is lent. */
struct tab_read_hint tab_filter_hint(struct tab_filter *filter, const tab_subset *subset);
/* Cuts sorted, disjoint spans to the rows that may pass. None may be left. */
void tab_filter_clip(const struct tab_filter *filter, struct tab_span **spans, size_t *count);
/* Frees the last row's memory. That of later rows comes out of `claim`, which is lent until the
 * next call. NULL: it is not counted. */
void tab_filter_limit(struct tab_filter *filter, struct tab_claim *claim);
/* Begins a row. Push its cells in order, then call end. `out` is called for each cell that passes.
 * `random` decides row_sample. False: no cell of this row can pass. */
bool tab_filter_begin(struct tab_filter *filter, struct base_bytes row, uint64_t random,
                      tab_out_fn *out, void *self);
/* FAILED_PRECONDITION: a condition would hold back too much, interleaves would make too many
 * copies, or regular expressions could take seconds. Also the errors of tab_claim_take. *done: no
 * later cell can pass. */
struct base_status tab_filter_push(struct tab_filter *filter, const struct tab_cell_view *cell,
                                   bool *done) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_filter_end(struct tab_filter *filter) CH_WAITS BASE_MUST_CHECK;
/* Instead of push and end: takes the next cell of the reader's row, and counts it in *seen. Repeat
 * it while *more. The reader must have this filter's hint, or none. */
struct base_status tab_filter_step(struct tab_filter *filter, struct tab_row_reader *reader,
                                   int64_t *seen, bool *more) CH_WAITS BASE_MUST_CHECK;

#endif
