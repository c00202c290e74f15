/* entries.h: the index rows of an entity, and the difference of two entities' rows. Pure functions.
 *
 * Invariants
 * 1. The rows depend on the entity, the index definitions and the `extras` that are indexed
 *    (extras.h) alone. They are sorted by key, and no key comes twice.
 * 2. The difference deletes every row that only the old entity has. It writes every row of the new
 *    entity that the old one lacks or has with another value, or may. It holds nothing else.
 * 3. A row's value is empty unless the entity has several values of one of the row's components.
 *    Then it holds, for each component in order, a byte (1: there is a next smaller value, 2: a
 *    next larger one) and these values, encoded and length-prefixed. From this a scan in either
 *    direction, from any bound, knows whether the row is the entity's first in its range.
 * 4. A row of a vector index has the vector's code as its value instead (vector_code.h). */
#ifndef QUERYAPI_ENTRIES_H
#define QUERYAPI_ENTRIES_H

#include "base/codec.h"
#include "extras.h"
#include "txlayer/txlayer.h"

struct qry_entry {
    struct base_bytes key, value;
    unsigned unsure; /* the extras that it depends on: if stored, it may be missing or differ */
    bool outdated;   /* only the short form of a foreign key has it, so a backfill deletes it */
};
struct qry_entries {
    struct qry_entry *items;
    size_t count;
};

/* The indexed values of an entity, encoded, sorted by property and value, each once. In `arena`.
 * Inner keys are among them, whatever `extras` says. */
struct qry_item {
    struct base_bytes property, value;
};
struct qry_values {
    const struct qry_item *items;
    size_t count;
};
void qry_values_of(const qry_entity *entity, unsigned extras, struct base_arena *arena,
                   struct qry_values *all);
/* Those of one property. */
struct qry_values qry_values_find(const struct qry_values *all, struct base_bytes property);

/* The rows of an entity to be stored, in the indexes that writes maintain. `entity` has been
 * checked. INVALID_ARGUMENT, with its key: over a limit of ds.h, or an entry's key is too long. */
struct base_status qry_entries_of(const qry_entity *entity, unsigned extras,
                                  const struct qry_index *indexes, size_t index_count,
                                  struct base_arena *arena,
                                  struct qry_entries *out) BASE_MUST_CHECK;
/* Takes the key of a composite index's row apart. False: it is none of this index. */
bool qry_entry_of_index(const struct qry_index *index, struct base_bytes key,
                        struct base_arena *arena, struct base_bytes *name_space,
                        struct base_bytes *path) BASE_MUST_CHECK;
/* All rows that a stored entity may have, for removing them. Nothing is refused. */
void qry_entries_of_stored(const qry_entity *entity, enum qry_foreign_form form,
                           const struct qry_index *indexes, size_t index_count,
                           struct base_arena *arena, struct qry_entries *out);
/* Makes the rows sure that depend only on extras whose backfill is `complete`. */
void qry_entries_settle(struct qry_entries *entries, unsigned complete);
/* Whether the inner keys of a stored entity are within the budget of the ready indexes. */
bool qry_inner_keys_fit(const qry_entity *entity, unsigned extras, const struct qry_index *indexes,
                        size_t index_count, struct base_arena *arena);
/* The rows in the composite indexes `ids`, which are being built, in no order. Limits count these
 * together with all ready ones. To find the index to blame for a failure, ask for fewer. */
struct base_status qry_entries_of_index(const qry_entity *entity, unsigned extras,
                                        const struct qry_index *indexes, size_t index_count,
                                        const uint64_t *ids, size_t id_count,
                                        struct base_arena *arena,
                                        struct qry_entries *out) BASE_MUST_CHECK;
/* The rows that one index would have, whatever its state, in no order. None, unless the entity has
 * all the `required` values. INVALID_ARGUMENT: as for qry_entries_of. */
struct base_status qry_entries_if(const qry_entity *entity, unsigned extras,
                                  const struct qry_index *index, const struct qry_values *required,
                                  struct base_arena *arena,
                                  struct qry_entries *out) BASE_MUST_CHECK;
/* The rows that a stored entity needs for one extra to be indexed, if commits index `extras`. For
 * foreign keys this only checks the limits, and qry_entries_add_long_form makes the rows. */
struct base_status qry_entries_of_extra(const qry_entity *entity, enum qry_extra extra,
                                        unsigned extras, const struct qry_index *indexes,
                                        size_t index_count, struct base_arena *arena,
                                        struct qry_entries *out) BASE_MUST_CHECK;
/* Appends writes to an array with room for old.count + new.count more. */
void qry_entries_diff(const struct qry_entries *old, const struct qry_entries *new,
                      struct base_bytes group, struct txn_write *writes, size_t *count);

/* The neighbours of a component's value, from a row's value. False: it has none. */
struct qry_neighbours {
    bool has_previous, has_next;
    struct base_bytes previous, next;
};
bool qry_row_neighbours(struct base_bytes row_value, size_t component,
                        struct qry_neighbours *out) BASE_MUST_CHECK;

#endif
