/* lifecycle.h: creating, deleting, emptying and cloning databases.
 *
 * A database exists from its first use. Deleting or emptying it begins a new generation of its rows
 * (txlayer/generations.h), which is one commit whatever its size. upkeep/collect.c frees the space
 * later. A deleted database is NOT_FOUND for its administration until a client writes to it. */
#ifndef QUERYAPI_LIFECYCLE_H
#define QUERYAPI_LIFECYCLE_H

#include "transfers.h"

/* ---- lifecycle.c ---- */
qry_method_fn qry_database_create CH_WAITS;
qry_method_fn qry_database_delete CH_WAITS;
/* *out: NULL unless `id` is that of a creation or a deletion. These are done when answered. */
struct base_status qry_lifecycle_operation(struct qry_request *request, const char *id,
                                           qry_operation **out) CH_WAITS BASE_MUST_CHECK;

/* ---- reset.c ---- */
/* Deletes all entities of the database `only` ("PROJECT/ID"), or with NULL of all databases. Their
 * indexes and settings stay. PERMISSION_DENIED: --allow-reset is off. */
struct base_status qry_reset(struct qry_server *server, const char *only) CH_WAITS BASE_MUST_CHECK;

/* ---- clone.c and bulk_delete.c: long work, whose operation is stored as a transfer's ---- */
#define QRY_CLONE "clone"
#define QRY_BULK_DELETE "delete"
qry_method_fn qry_database_clone CH_WAITS;
qry_method_fn qry_documents_delete CH_WAITS;
/* Both put such an operation in FirestoreAdmin's terms. */
struct base_status qry_clone_translate(struct qry_request *request, const qry_transfer_metadata *in,
                                       qry_operation *operation) CH_WAITS BASE_MUST_CHECK;
void qry_bulk_delete_translate(struct base_arena *arena, const qry_transfer_metadata *in,
                               qry_operation *operation);

#endif
