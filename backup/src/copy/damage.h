/* damage.h: finds the damage in what a backup reads. There are two kinds. A range that a recovery
 * has recorded (tablet/damage.h) is read without an error, but may lack rows. A corrupt block fails
 * every read that touches it with DATA_LOSS, so a backup must read around it. */
#ifndef BACKUP_DAMAGE_H
#define BACKUP_DAMAGE_H

#include "contents.h"

/* Notes the recorded ranges that touch the chosen parts. With `whole` it notes the others too,
 * because the tables or databases that were there may be lost altogether. */
struct base_status bak__note_recorded(struct ch_env *env, const struct bak_cell *cell, bool whole,
                                      struct bak__contents *contents) CH_WAITS BASE_MUST_CHECK;

/* Ranges of keys that cannot be read, in order. An empty end is open. */
struct bak__gaps {
    struct txn_range *all;
    size_t count;
};
/* Reads all keys of a part to find its gaps, which are in `arena`. */
struct base_status bak__gaps_find(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, struct base_arena *arena,
                                  struct bak__gaps *gaps) CH_WAITS BASE_MUST_CHECK;
void bak__note_gap(struct bak__contents *contents, const bak_part *part, struct txn_range gap);

/* Lists the databases by reading all keys of the data table, when a corrupt block keeps the shards
 * from listing them. It notes the gaps that may hide further databases. */
struct base_status bak__databases_find(struct ch_env *env, const struct bak_cell *cell,
                                       struct bak__contents *contents, const char ***names,
                                       size_t *count) CH_WAITS BASE_MUST_CHECK;

#endif
