/* snapshot.h: lets a command read one state of a database for any time, also while queryservers
 * restart. Private to cli. */
#ifndef CLI_SNAPSHOT_H
#define CLI_SNAPSHOT_H

#include "database.h"

/* A zeroed struct holds nothing, and repeats nothing. */
struct cli_snapshot {
    struct ch_env *env;
    struct txn_client *txn;
    struct txn_hold *hold; /* NULL: it could not be taken */
    ch_time begun;
    struct base_buf cursor;
};

/* Call it before the first read. It cannot fail, because a short reading needs no hold. */
void cli_snapshot_hold(struct cli_snapshot *snapshot, struct cli *cli) CH_WAITS;
/* As cli_db_next. It repeats the call for some minutes while no queryserver answers. */
struct base_status cli_snapshot_next(struct cli_snapshot *snapshot, struct cli_db *db,
                                     DS_PB(RunQueryRequest) * request, const qry_batch **batch,
                                     bool *more) CH_WAITS BASE_MUST_CHECK;
/* Call it after the last read. ABORTED: what was read may lack entities. */
struct base_status cli_snapshot_check(const struct cli_snapshot *snapshot) BASE_MUST_CHECK;
void cli_snapshot_release(struct cli_snapshot *snapshot) CH_WAITS;

#endif
