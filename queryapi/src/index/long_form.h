/* long_form.h: an entity's rows while its foreign keys may have the short or the long form
 * (extras.h). Pure. */
#ifndef QUERYAPI_LONG_FORM_H
#define QUERYAPI_LONG_FORM_H

#include "entries.h"

/* Whether one commit can delete all these rows and their entity. It always can for one form of
 * foreign keys (queryapi/weight.h). */
bool qry_entries_fit_a_commit(const struct qry_entries *entries, const qry_key *key);
/* A row that the entity has if its foreign keys are in the long form, and lacks otherwise. Its key
 * is empty if no foreign key of the entity has a row. */
struct txn_key qry_long_form_row(const qry_entity *entity, struct base_arena *arena);
/* Adds what a stored entity needs to go from the short form to the long one. The result has no
 * order, and its `outdated` rows are to be deleted. INVALID_ARGUMENT: one commit could not delete
 * the rows of both forms. */
struct base_status qry_entries_add_long_form(const qry_entity *entity,
                                             const struct qry_index *indexes, size_t index_count,
                                             struct base_arena *arena,
                                             struct qry_entries *entries) BASE_MUST_CHECK;

#endif
