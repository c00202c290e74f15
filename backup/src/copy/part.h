/* part.h: reads and writes what a backup consists of, databases and tables alike, as rows of a key
 * and a value. */
#ifndef BACKUP_PART_H
#define BACKUP_PART_H

#include "store/store.h"

/* Called for each row in the order of keys. False ends the read. May wait. */
typedef bool bak__row_fn(void *self, struct base_bytes key, struct base_bytes value);

/* Reads the rows of a range; an empty end is open. A database is read at `timestamp`.
 * DEADLINE_EXCEEDED, with rows seen: go on behind them. */
struct base_status bak__part_read(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp, struct txn_range range,
                                  bak__row_fn *fn, void *self) CH_WAITS BASE_MUST_CHECK;
/* Rows of a database count only if the hold is alive after they were read. NULL passes. */
struct base_status bak__hold_check(const struct txn_hold *hold) BASE_MUST_CHECK;
/* The last key of all. Empty: there is none. */
struct base_status bak__part_last(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp,
                                  struct base_buf *key) CH_WAITS BASE_MUST_CHECK;

/* The cell's tables that belong to clients, with their schemas; in `arena`. */
struct base_status bak__tables_find(struct ch_env *env, const struct bak_cell *cell,
                                    struct base_arena *arena, bak_part ***parts,
                                    size_t *count) CH_WAITS BASE_MUST_CHECK;

/* Whether a part can be restored: there is no such table, or the database is empty or deleted. */
struct base_status bak__part_is_free(struct ch_env *env, const struct bak_cell *cell,
                                     const bak_part *part, bool *free) CH_WAITS BASE_MUST_CHECK;
/* Makes the table, unless it is there. A database needs no making. The name has passed
 * bak_part_check. */
struct base_status bak__part_make(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part) CH_WAITS BASE_MUST_CHECK;
struct bak__row {
    struct base_bytes key, value;
};
/* Writes the rows of a chunk. A table gets the last one after all others. A database gets them in
 * one commit, which also sets its `mark` (unfinished.h), or deletes it if that is NULL. DATA_LOSS:
 * a value does not decode. `generation` is as in struct txn_commit. */
struct base_status bak__part_write(struct ch_env *env, const struct bak_cell *cell,
                                   const bak_part *part, const struct bak__row *rows, size_t count,
                                   const char *mark,
                                   const uint64_t *generation) CH_WAITS BASE_MUST_CHECK;
/* Whether an earlier bak__part_write of these rows came to its end. False also when it is not
 * known. */
struct base_status bak__part_has(struct ch_env *env, const struct bak_cell *cell,
                                 const bak_part *part, const struct bak__row *rows, size_t count,
                                 bool *has) CH_WAITS BASE_MUST_CHECK;

#endif
