/* views.h: materialized views, as the master sees them (metadata/materialized.h).
 *
 * A request writes or deletes only the view's own record. The rest follows from the records, and
 * a pass completes it after a failure:
 * 1. A table has an inner stream exactly if a view reads it.
 * 2. Each view has a state table, and there are no others. */
#ifndef TAB_MASTER_VIEWS_H
#define TAB_MASTER_VIEWS_H

#include "master/admin/master_resource.h"
#include "metadata/materialized.h"

/* ---- requests.c ---- */
void tab_register_mview_admin(struct tab_master *master);
struct base_status tab_mview_get(struct tab_admin *admin, struct base_bytes name,
                                 Strata__Tablet__V1__TableMeta **view) CH_WAITS BASE_MUST_CHECK;
/* The stored operation of a view's creation is shown as done only when the view is filled. Other
 * operations stay as they are. */
struct base_status tab_mview_show_operation(
    struct tab_admin *admin, Google__Longrunning__Operation *operation) CH_WAITS BASE_MUST_CHECK;
/* FAILED_PRECONDITION: a view reads this table. */
struct base_status tab_check_no_mviews(struct tab_admin *admin,
                                       struct base_bytes table) CH_WAITS BASE_MUST_CHECK;
/* Deletes an instance's views. A dry run only fails with FAILED_PRECONDITION if one is
 * protected. */
struct base_status tab_mviews_delete(struct tab_admin *admin, struct base_bytes instance,
                                     bool dry_run) CH_WAITS BASE_MUST_CHECK;

/* ---- tables.c ---- */
/* The record of a new table of a view, without families. */
Strata__Tablet__V1__TableMeta tab_mview_table(struct base_bytes name);
/* Makes both rules hold in an instance, or in all if it is empty. The caller runs `alone`. */
struct base_status tab_mviews_complete(struct tab_admin *admin,
                                       struct base_bytes instance) CH_WAITS BASE_MUST_CHECK;
/* For a pass: starts that in the background, if the tables that it has read need it. */
void tab_master_check_mviews(struct tab_master *master);
/* For a recovery: gives each view of master->tables an empty table, and deletes its state. */
struct base_status tab_mviews_empty(struct tab_master *master) CH_WAITS BASE_MUST_CHECK;

#endif
