/* records.h: the rows of "operations", a database of this layer's own.
 *
 *   'O' project id   an operation of Google's API: the google.longrunning.Operation, as it is sent
 *                    to clients; then perhaps an ExportTrailer (server/transfers.h)
 *   'A' project id   that operation is under way and resumable. It is written with the 'O' row,
 *                    and holds the worker's zone.
 *   'R' "" digits    the Record of a command or of an ended index build. The digits of its id
 *                    begin with the time, so the oldest come first.
 *   'C' project id   somebody wants it cancelled; for a command, 'C' "" digits. This is a row of
 *                    its own, since the others belong to the process that does the work. Its
 *                    value is empty once the work is fenced.
 *   'D' project      the timestamp of the project's last deletion (8 bytes, big-endian), from
 *                    feature level 8 on (queryapi/project.h)
 *
 * The project is in the ordered form of base/codec.h. */
#ifndef QUERYAPI_RECORDS_H
#define QUERYAPI_RECORDS_H

#include "google/datastore/admin/v1/datastore_admin.pb-c.h"
#include "google/longrunning/operations.pb-c.h"
#include "queryapi/run.h"
#include "strata/queryapi/v1/exports.pb-c.h"

#define QRY_OPERATIONS "operations"

enum {
    QRY_API_ROW = 'O',
    QRY_ACTIVE_ROW = 'A',
    QRY_COMMAND_ROW = 'R',
    QRY_CANCEL_ROW = 'C',
    QRY_DELETION_ROW = 'D'
};
/* Without a write, an operation of the API has failed after the first time, or with a checkpoint
 * after the second. One with an 'A' row waits for a server to end it. */
enum { QRY_TRANSFER_DEAD_S = 60, QRY_TRANSFER_ORPHAN_S = 3600 };

typedef Google__Longrunning__Operation qry_operation;
typedef Strata__Queryapi__V1__ExportCheckpoint qry_checkpoint;
/* The metadata of imports have the same fields. */
typedef Google__Datastore__Admin__V1__ExportEntitiesMetadata qry_transfer_metadata;

struct txn_key qry_record_key(struct base_arena *arena, char row, struct base_bytes project,
                              const char *id);
/* Deletes records, and the requests to cancel them. */
struct base_status qry_records_delete(struct qry_database operations, const struct txn_row *rows,
                                      size_t count) CH_WAITS BASE_MUST_CHECK;
/* Deletes the records of a page that have expired. */
struct base_status qry_records_expire(struct qry_database operations,
                                      const struct txn_page *page) CH_WAITS BASE_MUST_CHECK;

/* Stores the record of work that has ended without a run. It sets the id and updated_us, and makes
 * the texts fit. */
struct base_status qry_record_store_ended(struct qry_database operations,
                                          qry_record *record) CH_WAITS BASE_MUST_CHECK;

/* An 'O' row. */
struct qry_api_row {
    qry_operation *operation;
    qry_transfer_metadata *metadata;
    qry_checkpoint *checkpoint;    /* or NULL */
    ProtobufCBinaryData waits_for; /* as in qry_record */
    bool dead;                     /* it is not done, and its server has stopped */
};
struct base_status qry_api_row_read(struct base_arena *arena, struct base_bytes value,
                                    uint64_t written_at, uint64_t read_at,
                                    struct qry_api_row *row) BASE_MUST_CHECK;

/* Asks the name service, because a command does not follow the feature level as a service does.
 * False without an answer. */
bool qry_cluster_has_level(struct qry_cluster cluster, uint32_t wanted,
                           struct base_arena *arena) CH_WAITS;
/* The failure of a run that somebody has cancelled. */
struct base_status qry_cancellation(void) BASE_MUST_CHECK;
/* Keeps the record of a command's run, which is its argument, until that has ended. */
void qry_heartbeat_fiber(void *arg);

#endif
