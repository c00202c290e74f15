/* partial.h: the parts of a check that backfills use (build/backfill.h). checker.c has them. */
#ifndef QUERYAPI_PARTIAL_H
#define QUERYAPI_PARTIAL_H

#include "queryapi/run.h"
#include "request/catalog.h"

/* Finds out whether a snapshot has exactly the index rows of its entities, those of all extras too.
 * It gives up after a few pages. `definitions` are those of the snapshot. */
enum qry_snapshot_rows { QRY_SNAPSHOT_UNKNOWN, QRY_SNAPSHOT_EMPTY, QRY_SNAPSHOT_COMPLETE };
struct base_status qry_check_small(struct qry_database d, struct qry_definitions *definitions,
                                   uint64_t timestamp,
                                   enum qry_snapshot_rows *rows) CH_WAITS BASE_MUST_CHECK;

/* Deletes the stray rows among those of inner keys that were last written up to `until`. It reads
 * some pages, and moves *from, which is empty at the beginning and at the end. It holds no
 * snapshot. ABORTED: clients keep writing the entity of one. */
struct base_status qry_repair_inner_keys(struct qry_run *run, const char *database, uint64_t until,
                                         struct base_buf *from) CH_WAITS BASE_MUST_CHECK;

#endif
