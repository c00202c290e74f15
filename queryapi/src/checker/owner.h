/* owner.h: the entity that a row belongs to, and the index rows that an entity demands. Pure. All
 * of this takes any bytes, because the rows may be damaged. */
#ifndef QUERYAPI_OWNER_H
#define QUERYAPI_OWNER_H

#include "index/entries.h"
#include "request/catalog.h"

/* The row of the entity that an index row names, in `arena`. Its key is empty if the row does not
 * decode, or if its composite index is not defined. */
struct txn_key qry_owner_of(const struct qry_definitions *definitions, struct base_bytes row,
                            struct base_arena *arena);
/* Whether the row is of a failed or deleted index. Any such row may exist or not. */
bool qry_row_is_abandoned(const struct qry_definitions *definitions, struct base_bytes row);
/* The prefix of the row's property or composite index, if that has no inner keys. Else empty. */
struct base_bytes qry_row_without_inner_keys(const struct qry_definitions *definitions,
                                             struct base_bytes row, struct base_arena *arena);

/* The index rows of the entity that is stored as `value` in `row`. False: it does not decode, or
 * has another key. An entry stays `unsure` only until its backfill is ready. */
bool qry_entries_demanded(const struct qry_definitions *definitions, struct base_bytes row,
                          struct base_bytes value, struct base_arena *arena,
                          struct qry_entries *entries) BASE_MUST_CHECK;
/* Whether such an entry may be missing, because a build has not come to it yet. */
bool qry_entry_is_pending(const struct qry_definitions *definitions, const struct qry_entry *entry);
/* Whether the row is of a composite index that was not ready at `timestamp`. */
bool qry_row_is_built_after(const struct qry_definitions *definitions, struct base_bytes row,
                            uint64_t timestamp);

#endif
