/* state.h: the rows that hold a database's state (queryapi/database.h).
 *
 * The mark of a fill is a note of the txlayer, so deleting or replacing the database removes it.
 * Whoever sets the mark also writes QRY_VERSION_FILLING into the definitions' version. Every commit
 * of a client reads that row anyway, and asks for the state only if it finds this value. */
#ifndef QUERYAPI_STATE_H
#define QUERYAPI_STATE_H

#include "queryapi/database.h"

#define QRY_MARK_ROW BASE_BYTES_LIT("\0restoring")
#define QRY_FIRST_ROW BASE_BYTES_LIT("\2") /* behind the txlayer's notes */
/* These rows have no group, so each shard of the database has them. */
/* The state of the backfill of foreign keys is an Index message. It lies before the version, so
 * that the commands of older releases do not load it as an index. */
#define QRY_FOREIGN_KEYS_ROW BASE_BYTES_LIT("MU")
#define QRY_VERSION_ROW BASE_BYTES_LIT("MV")
#define QRY_SETTINGS_ROW BASE_BYTES_LIT("MW")
/* The state of the backfill of users is the definition with the id QRY_USERS_INDEX. */
#define QRY_USERS_ROW BASE_BYTES_LIT("MX\xff\xff\xff\xff\xff\xff\xff\xff")
#define QRY_DEFINITIONS_END BASE_BYTES_LIT("MY")
#define QRY_VERSION_PLAIN BASE_BYTES_LIT("1")
#define QRY_VERSION_FILLING BASE_BYTES_LIT("filling")
/* The version also holds the state of the backfill of inner keys (build/backfill.h). The second
 * value goes on with the backfill's `since` (8 bytes), and its failure if it has one. */
#define QRY_VERSION_KEYS_READY BASE_BYTES_LIT("keys")
#define QRY_VERSION_KEYS_BEGUN BASE_BYTES_LIT("backfill")

/* The state now, or at a timestamp. It does not tell QRY_ABSENT from QRY_LIVE. */
struct base_status qry_state_read(struct qry_database database, uint64_t timestamp,
                                  struct qry_state *state) CH_WAITS BASE_MUST_CHECK;
/* The state now. NOT_FOUND: it lacks this mark, so the mark's run is fenced. */
struct base_status qry_state_read_own(struct qry_database database, const char *mark,
                                      struct qry_state *state) CH_WAITS BASE_MUST_CHECK;
/* NOT_FOUND: the database was deleted after `timestamp`, so no client may read or export that
 * state. A new database of the same name changes nothing about this. */
struct base_status qry_state_check_past(struct qry_database database,
                                        uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;
/* The mark that makes `operation` the owner of a fill in order to abandon it. It begins as `mark`
 * does, so the fill can still be resumed, unless 1.2.0 has marked it. */
const char *qry_mark_abandoned(struct base_arena *arena, const char *mark, const char *operation);
/* Whether the range has a row other than the version and the states of the backfills. A
 * database keeps those when its last entity is deleted. The range joins the state's read set,
 * in place of any earlier range. */
struct base_status qry_state_has_rows(struct qry_database database, struct qry_state *state,
                                      struct txn_range range, bool *has) CH_WAITS BASE_MUST_CHECK;
/* Commits under a fresh id. */
struct base_status qry_database_write(struct qry_database database, struct txn_commit commit,
                                      const struct txn_write *writes,
                                      size_t count) CH_WAITS BASE_MUST_CHECK;
/* No commit of this operation's fill succeeds afterwards. One in place can still be resumed. */
struct base_status qry_database_fence(struct qry_database database,
                                      const char *operation) CH_WAITS BASE_MUST_CHECK;

/* Whether to try once more after the txlayer has answered ABORTED. Then it frees the status, and
 * pauses, because reads do not see the commit that has won until it is synced. All pauses together
 * take about five seconds. *tries begins at 0. */
enum { QRY_COMMIT_TRIES = 20 };
bool qry_try_again(struct ch_env *env, struct base_status *status, int *tries) CH_WAITS;

#endif
