/* unfinished.h: marks the databases and tables that a restore or a clone has not finished, so that
 * no backup and no clone takes them for whole.
 *
 * A database's mark is one of its own rows. Each commit of a restore writes it, and the last one
 * deletes it. So a reader finds it in every zone, and at exactly those timestamps at which the
 * database was incomplete. A table has no history and belongs to one zone. Its mark is a node of
 * the name service, which is set before the table is created. */
#ifndef BACKUP_UNFINISHED_H
#define BACKUP_UNFINISHED_H

#include "store/store.h"

/* The key of a database's mark. It sorts before all other rows. The value of a mark
 * names the work, as in "the restore of backup NAME". */
#define BAK__UNFINISHED_KEY BASE_BYTES_LIT("\0restoring")

/* Sets a table's mark, or deletes it if `mark` is NULL. bak__part_write does so for a database. */
struct base_status bak__table_mark(struct ch_env *env, const struct bak_cell *cell,
                                   struct base_bytes table,
                                   const char *mark) CH_WAITS BASE_MUST_CHECK;

/* Both fail with FAILED_PRECONDITION if there is a mark; the text says what to do. The timestamp 0
 * means now. */
struct base_status bak__table_check(struct ch_env *env, const struct bak_cell *cell,
                                    struct base_bytes table) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__database_check(struct ch_env *env, const struct bak_cell *cell,
                                       struct base_bytes database,
                                       uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;

#endif
