/* state.h: a view's state table, and the batches that change it and the view together (ADR 0052).
 * Each row has one cell. Parts, ids and totals are those of materialized/mview.h.
 *
 * | key | value |
 * |---|---|
 * | "!" | ViewProgress |
 * | "c" source row | varints: due time, uncovered time, whether it failed; its parts or its error |
 * | "e" due time (be64), source row | none: the row must be read again then |
 * | "f" and the key of a "c" or "g" row | the key to show, with a varint length; the error |
 * | "g" id | 1 if it failed, + 2 if it is stale; its totals, or nothing if they are not known |
 * | "m" id, source row | what that row contributes to the group, if the view has members |
 * | "s" id | none: the view does not show this group's present totals yet |
 *
 * A part of an index is stored with the tab_fingerprint of its entries (le64) in their place.
 *
 * Invariants:
 * 1. Batch n is committed by the write of "!", which only succeeds once for each number.
 * 2. It is computed from reads that began after batch n - 1 was wholly written.
 * 3. No tablet takes a write of batch n after one of a later batch.
 * 4. After each batch, a "c" row lists the parts that the view has from its source row. If their
 *    change takes several batches, that list is new up to some key, and old from there on. */
#ifndef TAB_VIEW_STATE_H
#define TAB_VIEW_STATE_H

#include "service.h"
#include "tablet/tablet.h"

enum tab_state_row {
    TAB_STATE_PROGRESS = '!',
    TAB_STATE_CONTRIBUTION = 'c',
    TAB_STATE_EXPIRY = 'e',
    TAB_STATE_FAILURE = 'f',
    TAB_STATE_GROUP = 'g',
    TAB_STATE_MEMBER = 'm',
    TAB_STATE_STALE = 's',
};
enum { TAB_BATCH_ROWS = 2000, TAB_BATCH_BYTES = 2 << 20 };

/* ---- reading ---- */
enum { TAB_SOURCE_ROW_BYTES = 16 << 20, TAB_SOURCE_ROW_CELLS = 250000 };
struct tab_scan {
    const char *table;
    const struct tab_span *spans;
    size_t span_count;
    int64_t rows_max; /* 0: no limit */
    tab_row_fn *fn;
    void *self;
    const Google__Bigtable__V2__RowFilter *filter;
    bool bounded; /* a row past the limits above comes without cells, and ends the scan */
    struct tab_view_state *owner; /* whose turn it uses; may be NULL */
};
struct base_status tab_scan(struct tab_server *server, struct tab_scan scan,
                            ch_time deadline) CH_WAITS BASE_MUST_CHECK;

struct base_bytes tab_state_key(struct base_arena *arena, enum tab_state_row kind,
                                struct base_bytes first, struct base_bytes second);
/* The rows of this kind whose keys go on with `prefix`. */
struct tab_span tab_state_span(struct base_arena *arena, enum tab_state_row kind,
                               struct base_bytes prefix);
static inline struct base_bytes tab_state_key_rest(const struct tab_row *row)
{
    return base_bytes(row->key.data + 1, row->key.len - 1);
}

/* ---- writing ---- */
struct tab_view_state {
    struct tab_server *server;
    struct tab_schema *table, *view;           /* references; `table` is the state's */
    ch_time patience;                          /* for one call */
    Strata__Tablet__V1__ViewProgress progress; /* without its strings */
    struct base_buf fill_from;
    /* The next batch. The edits may be in any order of rows. */
    struct tab_edit of_view, of_state;
    struct base_arena arena;
    size_t last_record_bytes;   /* of the last "c" row that the batch writes */
    struct base_arena long_row; /* of a source row whose difference takes several batches */
    enum { TAB_TURN_NONE, TAB_TURN_HELD, TAB_TURN_PREEMPTED } turn;
    ch_time waits_since; /* for a tablet's answer; 0: the batch computes */
};
static inline ch_time tab_state_deadline(const struct tab_view_state *state)
{
    return ch_in(state->server->env, state->patience);
}
static inline size_t tab_batch_bytes(const struct tab_view_state *state)
{
    return state->of_view.bytes.len + state->of_state.bytes.len;
}
/* Scans the state table. */
struct base_status tab_state_scan(struct tab_view_state *state,
                                  struct tab_scan scan) CH_WAITS BASE_MUST_CHECK;
void tab_state_put(struct tab_view_state *state, struct base_bytes key, struct base_bytes value);
void tab_state_delete(struct tab_view_state *state, struct base_bytes key);
/* Counts and names the failure of a "c" or "g" row, or with an empty `error` its end. */
void tab_state_note_failure(struct tab_view_state *state, struct base_bytes key, bool failed_before,
                            struct base_bytes shown, struct base_bytes error);
/* Reads the progress, completes the last batch, and commits an empty one, which fences off earlier
 * maintainers. It must come first, and again after any failure. */
struct base_status tab_state_load(struct tab_view_state *state) CH_WAITS BASE_MUST_CHECK;
/* Commits the batch with the progress, writes it, and frees it. */
struct base_status tab_state_commit(struct tab_view_state *state) CH_WAITS BASE_MUST_CHECK;
void tab_batch_free(struct tab_view_state *state);

/* ---- turns.c ---- */
struct base_status tab_turn_take(struct tab_view_state *state) CH_WAITS BASE_MUST_CHECK;
/* Whether it may keep its turn for all batches of a long row. */
bool tab_turn_may_keep(const struct tab_view_state *state);
void tab_turn_end(struct tab_view_state *state);

#endif
