/* output.h: makes a batch's results from their places: keys, projected values, or whole entities,
 * which are read for it. */
#ifndef QUERYAPI_OUTPUT_H
#define QUERYAPI_OUTPUT_H

#include "entity/stored.h"
#include "query/cursor.h"
#include "query/plan.h"
#include "request/reads.h"

/* Appends the results before these places to the batch. Stops at about QRY_BATCH_BYTES, after at
 * least one: batch->n_entity_results tells how many there are. `mask` may be NULL. */
struct base_status qry_output(struct qry_request *request, struct qry_read *read,
                              const struct qry_query *query, const qry_mask *mask,
                              const struct qry_cursor *places, size_t count,
                              qry_batch *batch) CH_WAITS BASE_MUST_CHECK;
/* Reads the entities at these ranks: stored[i] is ranks[i]'s. At least one, and as many as about
 * QRY_BATCH_BYTES allow: *got. */
struct base_status qry_output_read(struct qry_request *request, struct qry_read *read,
                                   const struct qry_query *query, const struct base_bytes *ranks,
                                   size_t count, struct qry_stored *stored,
                                   size_t *got) CH_WAITS BASE_MUST_CHECK;
/* A mapping from the first `most` rows of the plan's scan to their entities, in the request's
 * arena. It is a guess, which qry_output_read checks by the keys. NULL: it would not pay. */
const struct txn_mapping *qry_output_mapping(struct qry_request *request,
                                             const struct qry_read *read,
                                             const struct qry_plan *plan, size_t most);
/* The place as clients get it, in the request's arena. */
ProtobufCBinaryData qry_cursor_issue(struct qry_request *request, const struct qry_query *query,
                                     const struct qry_cursor *place);

#endif
