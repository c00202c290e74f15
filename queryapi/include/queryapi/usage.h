/* queryapi/usage.h: copies usage records out of one ledger and into another, as a backup does. A
 * record is what one project has used on one day. Only the txservers need to run. */
#ifndef QUERYAPI_USAGE_H
#define QUERYAPI_USAGE_H

#include "txlayer/txlayer.h"

/* Both are opaque, and every later version reads them. */
struct qry_usage_record {
    struct base_bytes name, value;
};

/* Reads the newest days first, and stops after about `bytes_max`. The records are in `arena`, and
 * after a failure they are those that were read. */
struct base_status qry_usage_read(struct ch_env *env, struct txn_client *txn, size_t bytes_max,
                                  struct base_arena *arena, struct qry_usage_record **records,
                                  size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Stores the records that the ledger lacks, and adds their number to *written. Nothing counts
 * twice, so it can be repeated. DATA_LOSS: a record is damaged. */
struct base_status qry_usage_merge(struct ch_env *env, struct txn_client *txn,
                                   const struct qry_usage_record *records, size_t count,
                                   size_t *written) CH_WAITS BASE_MUST_CHECK;

#endif
