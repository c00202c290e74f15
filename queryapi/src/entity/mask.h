/* mask.h: property paths ("a.b"; a backslash makes the next character literal) and masks: reading
 * and writing parts of an entity. Pure. Results share values with their inputs. */
#ifndef QUERYAPI_MASK_H
#define QUERYAPI_MASK_H

#include "queryapi/ds.h"

struct qry_path {
    struct base_bytes *names;
    size_t count;
};
/* INVALID_ARGUMENT names the path. It can be as long as a property's name. */
struct base_status qry_path_parse(struct base_bytes text, struct base_arena *arena,
                                  struct qry_path *path) BASE_MUST_CHECK;
/* NULL: there is none. */
qry_value *qry_path_get(const struct qry_path *path, const qry_entity *entity);
/* Entities that get new properties, with room for more of them. So a thousand new properties cost
 * no thousand copies of a long list. Begin with { arena }. */
struct qry_growth {
    struct base_arena *arena;
    struct qry_room *rooms; /* hash by entity */
};
void qry_growth_end(struct qry_growth *growth);
/* Changes `entity`, the caller's own copy, at the path. Makes the entities on the way. */
void qry_path_set(const struct qry_path *path, qry_entity *entity, qry_value *value,
                  struct qry_growth *growth);

/* INVALID_ARGUMENT: a path is wrong, or there are more than QRY_MASK_PATHS_MAX. NULL is no mask.
 * The others expect that the mask was checked. */
struct base_status qry_mask_check(const qry_mask *mask) BASE_MUST_CHECK;
/* A new entity with the key of `in` and those of its properties that are in the mask. */
struct base_status qry_mask_select(const qry_mask *mask, const qry_entity *in,
                                   struct base_arena *arena, qry_entity **out) BASE_MUST_CHECK;
/* A copy of `old` (may be NULL) with the masked properties of `new`. */
struct base_status qry_mask_merge(const qry_mask *mask, const qry_entity *old,
                                  const qry_entity *new, struct base_arena *arena,
                                  qry_entity **out) BASE_MUST_CHECK;

#endif
