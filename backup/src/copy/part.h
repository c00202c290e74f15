/* part.h: reads what a backup consists of, databases and tables alike, as rows of a key and a
 * value. It also writes tables. */
#ifndef BACKUP_PART_H
#define BACKUP_PART_H

#include "store/store.h"
#include "tablet/mark.h"

/* Called for each row in the order of keys. False ends the read. May wait. */
typedef bool bak__row_fn(void *self, struct base_bytes key, struct base_bytes value);

/* Reads the rows of a range; an empty end is open. A database is read at `timestamp`.
 * DEADLINE_EXCEEDED, with rows seen: go on behind them. */
struct base_status bak__part_read(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp, struct txn_range range,
                                  bak__row_fn *fn, void *self) CH_WAITS BASE_MUST_CHECK;
/* The last key of all. Empty: there is none. */
struct base_status bak__part_last(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp,
                                  struct base_buf *key) CH_WAITS BASE_MUST_CHECK;

/* The cell's tables that belong to clients, with their schemas; in `arena`. */
struct base_status bak__tables_find(struct ch_env *env, const struct bak_cell *cell,
                                    struct base_arena *arena, bak_part ***parts,
                                    size_t *count) CH_WAITS BASE_MUST_CHECK;

/* For one step that reads or writes a table's mark. */
struct tab_marking bak__marking(struct ch_env *env, const struct bak_cell *cell,
                                struct base_arena *arena);
/* Sets part->table to the table's present schema, in `arena`. */
struct base_status bak__table_describe(struct ch_env *env, const struct bak_cell *cell,
                                       bak_part *part,
                                       struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* Whether there is no such table. */
struct base_status bak__table_is_free(struct ch_env *env, const struct bak_cell *cell,
                                      const bak_part *part, bool *free) CH_WAITS BASE_MUST_CHECK;
/* Makes the table with this mark, unless it is there. The name has passed bak_part_check. */
struct base_status bak__table_make(struct ch_env *env, const struct bak_cell *cell,
                                   const bak_part *part, const char *mark) CH_WAITS BASE_MUST_CHECK;
/* Gives the table the part's automated backup policy, unless it has one. A table lacks it if its
 * restore began where 1.3.0 served. */
struct base_status bak__table_add_policy(struct ch_env *env, const struct bak_cell *cell,
                                         const bak_part *part,
                                         struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* Writes the rows of a chunk, the last one after all others. DATA_LOSS: a value does not decode. */
struct base_status bak__table_write(struct ch_env *env, const struct bak_cell *cell,
                                    const bak_part *part, const struct txn_row *rows, size_t count,
                                    struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* Whether an earlier bak__table_write of these rows came to its end. False also when it is not
 * known. */
struct base_status bak__table_has(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, const struct txn_row *rows, size_t count,
                                  bool *has) CH_WAITS BASE_MUST_CHECK;

#endif
