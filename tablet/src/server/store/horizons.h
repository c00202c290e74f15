/* horizons.h: the horizons that a server has been told, and their use by its versioned tablets
 * (ADR 0050). They belong to the server, so splits and merges keep them. Nothing waits. */
#ifndef TAB_HORIZONS_H
#define TAB_HORIZONS_H

#include "tablet.h"

/* Whether the tablet's compactions may collect versions. */
bool tab_takes_horizons(const struct tab_tablet *tablet);
/* Copies it. A lower one counts too, as after the correction of a clock. */
void tab_horizon_set(struct tab_tablet *tablet, const Strata__Tablet__V1__Horizon *told);
/* Of the tablet's table. They are valid until the next wait. */
struct tab_horizons tab_horizons_of(const struct tab_tablet *tablet);
void tab_horizons_free(struct tab_store *store);

/* tab_skip_before for the view's sources. */
int64_t tab_view_skip_before(const struct tab_view *view, struct base_bytes prefix,
                             int64_t limit_us);
/* Completes a job that has its files. It changes nothing unless the table is versioned. */
void tab_job_add_versions(const struct tab_tablet *tablet, Strata__Tablet__V1__Rewrite *job,
                          struct base_arena *arena);
struct tab_tidy_plan tab_tablet_history_plan(const struct tab_tablet *tablet,
                                             const struct tab_tidy *tidy);
/* Whether a flush should not wait for a full memtable, because only files lose dead versions. */
bool tab_tablet_history_needs_flush(const struct tab_tablet *tablet);

#endif
