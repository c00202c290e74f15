/* operations.h: what google.longrunning's methods need of those who have operations: admin.c
 * (indexes) and transfers.c (exports and imports). settings.h has a third kind. An operation is
 * called projects/PROJECT/operations/ID, or, if it is FirestoreAdmin's,
 * projects/PROJECT/databases/DATABASE/operations/ID. The id says which kind it is. */
#ifndef QUERYAPI_OPERATIONS_H
#define QUERYAPI_OPERATIONS_H

#include "chassis/list_filter.h"
#include "google/longrunning/operations.strata.h"
#include "request/server.h"
#include "run/records.h"

struct qry_operation_list {
    qry_operation **all;
    size_t count;
    const char *after;            /* only exports and imports with greater ids; "": all */
    size_t most;                  /* of those */
    const char *next;             /* with which `after` to go on; NULL: that was the last */
    struct ch_list_filter filter; /* Only operations that pass it count for `most`. */
};
void qry_operation_add(struct base_arena *arena, struct qry_operation_list *list,
                       qry_operation *operation);

/* ---- admin.c ---- */
/* *out: NULL when the id is none of an index's operation. */
struct base_status qry_index_operation(struct qry_request *request, const char *id,
                                       qry_operation **out) CH_WAITS BASE_MUST_CHECK;
/* Adds those under way: one for each index that is being built or removed. */
struct base_status qry_index_operations(struct qry_request *request,
                                        struct qry_operation_list *list) CH_WAITS BASE_MUST_CHECK;

/* ---- firestore_indexes.c: the same, for operations whose name has a database ---- */
struct base_status qry_firestore_index_operation(struct qry_request *request, const char *id,
                                                 qry_operation **out) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_firestore_index_operations(
    struct qry_request *request, struct qry_operation_list *list) CH_WAITS BASE_MUST_CHECK;

/* ---- transfers.c ---- */
/* *out: NULL when there is none of this id. */
struct base_status qry_transfer_operation(struct qry_request *request, const char *id,
                                          qry_operation **out) CH_WAITS BASE_MUST_CHECK;
/* Adds a page of those that are remembered and pass the filter, in the order of their ids. */
struct base_status qry_transfer_operations(
    struct qry_request *request, struct qry_operation_list *list) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_transfer_cancel(struct qry_request *request,
                                       const qry_operation *operation) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_transfer_forget(struct qry_request *request,
                                       const char *id) CH_WAITS BASE_MUST_CHECK;

#endif
