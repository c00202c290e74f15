/* shards.h: the shards with their members and load, from what each txserver says of itself. */
#ifndef CONSOLE_SHARDS_H
#define CONSOLE_SHARDS_H

#include "console/health.h"
#include "strata/txlayer/v1/placement.strata.h"

/* Pure. `lists` has a reply or NULL for each process of the census. The result has only `shards`,
 * `txservers` and `silent`. */
CONSOLE_PB(Scaling) * console__shards_sum(const char *cell, const struct console_census *census,
                                          Strata__Txlayer__V1__ListShardsReply *const *lists,
                                          struct base_arena *arena);
/* Reads CH_SCALING_STATE_NAME. "": the name is missing. NULL: it could not be read. */
const char *console__scaling_state(struct console_cell *cell, struct base_arena *arena) CH_WAITS;

#endif
