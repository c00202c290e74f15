/* settings.h: google.firestore.admin.v1, as far as it is about databases of entities: how their
 * transactions get along, and when entities of a kind expire. The methods are in server.h. */
#ifndef QUERYAPI_SETTINGS_H
#define QUERYAPI_SETTINGS_H

#include "google/firestore/admin/v1/database.pb-c.h"
#include "google/firestore/admin/v1/index.pb-c.h"
#include "google/protobuf/duration.pb-c.h"
#include "google/protobuf/field_mask.pb-c.h"
#include "operations.h"

enum { QRY_TIMES_TO_LIVE_MAX = 1000 };   /* a database */
enum { QRY_KEPT_BYTES_MAX = 256 << 10 }; /* of a database's settings that are only given back */

/* ---- names of resources ---- */
/* "projects/P/databases/D", in the request's arena. */
const char *qry_database_name(struct qry_request *request);
/* Whether the name is that of a database, or of something in one. */
bool qry_names_database(ProtobufCBinaryData name);
/* What follows "/collectionGroups/". */
struct base_status qry_kind_of(ProtobufCBinaryData name, struct base_bytes *kind) BASE_MUST_CHECK;
/* Cuts `text` at the first (or last) `mark`. *rest is what follows it. */
bool qry_cut(struct base_bytes text, struct base_bytes mark, bool last, struct base_bytes *before,
             struct base_bytes *rest);
/* A property's name comes in backticks if it has signs of its own in it. */
struct base_bytes qry_unquoted(struct base_bytes name, struct base_arena *arena);

/* ---- changing ---- */
/* A copy of the settings as they are now, in the request's arena. */
struct base_status qry_settings_read(struct qry_request *request,
                                     const qry_settings **settings) CH_WAITS BASE_MUST_CHECK;
/* Whether an update means a field: its mask names it or a part of it. Without a mask, it means the
 * fields that are set. */
bool qry_update_means(const ProtobufCMessage *wanted, const Google__Protobuf__FieldMask *mask,
                      const char *name, struct base_arena *arena);
/* A mask may name fields that only the server sets, but none that do not exist. */
struct base_status qry_update_mask_check(const ProtobufCMessage *wanted,
                                         const Google__Protobuf__FieldMask *mask,
                                         struct base_arena *arena) BASE_MUST_CHECK;
Google__Protobuf__Duration *qry_seconds(struct base_arena *arena, int64_t count);
/* Changes a copy of the settings, which is then stored. It runs again after a conflict. */
typedef struct base_status qry_settings_fn(qry_settings *settings, const void *wanted,
                                           struct base_arena *arena);
struct base_status qry_settings_change(struct qry_request *request, qry_settings_fn *change,
                                       const void *wanted) CH_WAITS BASE_MUST_CHECK;
/* Gives the request's database those fields of `wanted` that the mask names, or without a mask
 * those that are set. ABORTED: `wanted` has an etag, and it is stale. */
struct base_status qry_database_configure(
    struct qry_request *request, const Google__Firestore__Admin__V1__Database *wanted,
    const Google__Protobuf__FieldMask *mask) CH_WAITS BASE_MUST_CHECK;
/* Gives a stored row of settings, which may be empty, the fields that are set in `wanted`. */
struct base_status qry_settings_merge(struct base_bytes *row,
                                      const Google__Firestore__Admin__V1__Database *wanted,
                                      struct base_arena *arena) BASE_MUST_CHECK;

/* The error for a request that asks for encryption in this field. */
struct base_status qry_encryption_refused(const char *field) BASE_MUST_CHECK;
/* UNIMPLEMENTED: the index has an option that would change what writes or queries do. */
struct base_status qry_index_options_check(const Google__Firestore__Admin__V1__Index *index)
    BASE_MUST_CHECK;

/* The request's database with all its settings, also if it was deleted. */
struct base_status qry_database_describe(struct qry_request *request,
                                         Google__Firestore__Admin__V1__Database **database) CH_WAITS
    BASE_MUST_CHECK;

/* ---- operations ---- */
/* One of the request's database that has succeeded. */
qry_operation *qry_operation_done(struct qry_request *request, const char *id,
                                  const ProtobufCMessage *metadata,
                                  const ProtobufCMessage *response);
/* Whether an operation's name is one that was given here. */
bool qry_is_settings_operation(ProtobufCBinaryData name);
/* How that operation stands: it is done. */
struct base_status qry_settings_operation(struct qry_request *request, ProtobufCBinaryData name,
                                          void **reply) CH_WAITS BASE_MUST_CHECK;
/* fields.c: the same for an operation whose id begins with this. */
#define QRY_FIELD_OPERATION "update-field-"
struct base_status qry_field_operation(struct qry_request *request, ProtobufCBinaryData name,
                                       struct base_bytes id, void **reply) CH_WAITS BASE_MUST_CHECK;

#endif
