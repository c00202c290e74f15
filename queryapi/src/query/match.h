/* match.h: an entity against a query, without any index. Pure. */
#ifndef QUERYAPI_MATCH_H
#define QUERYAPI_MATCH_H

#include "cursor.h"

/* Whether `rank`, one of the entity's positions in the query, is the first of them. In a projection
 * only positions with the same output count. `extras`: as in entries.h. */
bool qry_match_is_first(const struct qry_query *query, const qry_entity *entity, unsigned extras,
                        struct base_bytes rank, struct base_arena *arena) BASE_MUST_CHECK;

#endif
