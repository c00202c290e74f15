/* queryapi/operations.h: lists and cancels long work (queryapi/run.h), whoever runs it. */
#ifndef QUERYAPI_OPERATIONS_PUBLIC_H
#define QUERYAPI_OPERATIONS_PUBLIC_H

#include "strata/queryapi/v1/operations.pb-c.h"
#include "txlayer/txlayer.h"

typedef Strata__Queryapi__V1__Record qry_record;
#define QRY_RECORD(state) STRATA__QUERYAPI__V1__RECORD__STATE__##state

/* All is borrowed. */
struct qry_cluster {
    struct ch_env *env;
    struct txn_client *txn; /* with the option `generations` */
    struct ch_naming *naming;
    const char *cell;
};

enum {
    QRY_RECORD_BEAT_S = 2,             /* how often a run writes its record */
    QRY_RECORD_DEAD_S = 15,            /* without a write, a command then counts as interrupted */
    QRY_RECORD_KEEP_S = 7 * 24 * 3600, /* after the last write */
};

/* At most `most` records, in `arena`. Those that run or can be resumed come first, and then the
 * newer ones. `id`: only this one, or NULL. */
struct base_status qry_operations_list(struct qry_cluster cluster, const char *id, size_t most,
                                       ch_time deadline, struct base_arena *arena,
                                       qry_record ***records,
                                       size_t *count) CH_WAITS BASE_MUST_CHECK;
/* A copy of a text without the user and password of any URL, as records store it. */
const char *qry_without_passwords(struct base_arena *arena, const char *text);
/* Whether its state is RUNNING or CANCELLING. */
bool qry_record_runs(const qry_record *record);
/* Asks an operation to end, also if its process is stopped or gone. After this, a restore or clone
 * commits nothing more to a database, and neither does an import or a bulk delete of the API. Other
 * work ends within seconds. */
struct base_status qry_operations_cancel(struct qry_cluster cluster, const qry_record *record,
                                         ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
