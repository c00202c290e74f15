/* maintainer.h: the fiber that keeps one materialized view up to date (ADR 0052). It runs as long
 * as its server has the first tablet of the view's state. */
#ifndef TAB_MAINTAINER_H
#define TAB_MAINTAINER_H

#include "materialized/mview.h"
#include "metadata/materialized.h"
#include "metadata/times.h"
#include "state.h"
#include "change_times.h"

enum { TAB_VIEW_SKEW_S = 10 }; /* another server's clock may differ so much from this one's */

/* How far the changes of the source's rows have been handled, in ranges that cover the table. */
struct tab_view_position {
    struct base_arena arena;
    struct tab_view_range {
        struct base_bytes end;
        int64_t until_us;
    } * ranges;
    size_t count;
};

struct tab_maintainer {
    struct tab_maintainer *next;
    struct tab_view_state state;
    struct tab_mview query;
    struct tab_schema *source;      /* a reference */
    struct tab_change_times *times; /* a reference, to those of the source */
    struct tab_view_position position;
    int64_t changed_us;          /* the time of the newest change that it has seen */
    struct base_buf expiry_from; /* the state has no expiry before this key */
    bool has_stale, announced;   /* announced: the master knows that the first fill has ended */
    size_t batch_rows;           /* to ask for: more than a batch takes would be read in vain */
    size_t rows_max, bytes_max;  /* TAB_BATCH_ROWS and TAB_BATCH_BYTES, or less in a simulation */
    ch_time committed, next_stale;
    int64_t fresh_us; /* as in ViewProgress, or when this maintainer began */
    /* Why no data may be added now, and why work has been postponed since the state was loaded; or
     * NULL. Rows that are gone still leave the view then, but the stored position stays behind. */
    const char *full, *postponed;
    unsigned failures; /* in a row */
    char problem[400];
};

/* ---- refresh.c ---- */
/* Rows of the source that must be read again. Both lists ascend. */
struct tab_marked {
    struct tab_span *spans;
    size_t count;
    struct base_bytes *uncovered; /* as in ReadChangesReply */
    size_t uncovered_count;
};
/* Compares the first of these rows with their contributions, and puts the difference into the
 * batch. `rest` is set to where the others begin, or emptied. *read counts the source's rows. */
struct base_status tab_refresh(struct tab_maintainer *m, struct tab_marked rows,
                               struct base_buf *rest, uint64_t *read) CH_WAITS BASE_MUST_CHECK;
struct ch_counter *tab_view_rows_read(struct ch_env *env);

/* ---- groups.c ---- */
struct tab_group_change {
    struct base_bytes id, before, after; /* what one source row contributes */
};
/* Puts the new totals and results into the batch. It sorts the changes. */
struct base_status tab_groups_change(struct tab_maintainer *m, struct tab_group_change *changes,
                                     size_t count) CH_WAITS BASE_MUST_CHECK;
/* The same for some stale groups, from the key `from` on. That is moved on, or emptied. */
struct base_status tab_groups_settle(struct tab_maintainer *m,
                                     struct base_buf *from) CH_WAITS BASE_MUST_CHECK;

#endif
