/* unfinished.h: marks the tables that a restore has not finished, so that no backup takes them for
 * whole. A table has no history and belongs to one zone. So its mark is a node of the name service,
 * which is set before the table is created. Databases have theirs in queryapi/database.h. */
#ifndef BACKUP_UNFINISHED_H
#define BACKUP_UNFINISHED_H

#include "store/store.h"

#define BAK__MARKS "/%s/restores/tables" /* %s is the cell */

/* Sets a table's mark, or deletes it if `mark` is NULL. */
struct base_status bak__table_mark(struct ch_env *env, const struct bak_cell *cell,
                                   struct base_bytes table,
                                   const char *mark) CH_WAITS BASE_MUST_CHECK;
/* *mark is in `arena`, and empty if there is none. */
struct base_status bak__table_mark_read(struct ch_env *env, const struct bak_cell *cell,
                                        struct base_bytes table, struct base_arena *arena,
                                        const char **mark) CH_WAITS BASE_MUST_CHECK;

#endif
