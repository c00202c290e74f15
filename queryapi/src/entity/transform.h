/* transform.h: property transforms of a mutation: changes that depend on the stored value. Pure. */
#ifndef QUERYAPI_TRANSFORM_H
#define QUERYAPI_TRANSFORM_H

#include "queryapi/check.h"
#include "mask.h"

/* Checks operands (in place), without an entity. */
struct base_status qry_transforms_check(const struct qry_scope *scope, qry_transform **transforms,
                                        size_t count, struct base_arena *arena) BASE_MUST_CHECK;
/* Applies a transform to `entity`, the caller's own copy. *result is the value after it (null for
 * those of arrays). `now_us`: the request's time. */
struct base_status qry_transform_apply(const qry_transform *transform, uint64_t now_us,
                                       qry_entity *entity, struct qry_growth *growth,
                                       qry_value **result) BASE_MUST_CHECK;

#endif
