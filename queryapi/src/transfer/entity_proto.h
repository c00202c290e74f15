/* entity_proto.h: an entity of google.datastore.v1 <-> App Engine's EntityProto, which is what the
 * files of an export hold. Pure.
 *
 * The two differ in this. An array is several properties of one name. An entity inside another is
 * text that holds its EntityProto. Whether a value is indexed follows from the field its property
 * is in. A "meaning" says which type a value has where the field does not: a timestamp is a number
 * of microseconds, bytes are text. Meanings that say something else are kept. The format has
 * no place for the meaning of an array as a whole, unless it is a vector. So that meaning is in a
 * field of Strata's own, in the array's first property.
 *
 * Three things have no place in the format. A partly indexed array keeps its order in files that
 * were written here, but other writers put indexed elements first. An empty array is always
 * indexed. A key that names neither a place nor a path is none. */
#ifndef QUERYAPI_ENTITY_PROTO_H
#define QUERYAPI_ENTITY_PROTO_H

#include "queryapi/check.h"

void qry_entity_proto_put(struct base_buf *out, const qry_entity *entity);
/* The meaning that a value has in a file. The value is not an array. */
int32_t qry_entity_proto_meaning(const qry_value *value);
/* The inverse of _put, in `arena`; text is borrowed from `bytes`. Nothing but the format is
 * checked. INVALID_ARGUMENT says what is wrong. */
struct base_status qry_entity_proto_take(struct base_bytes bytes, struct base_arena *arena,
                                         qry_entity **entity) BASE_MUST_CHECK;

#endif
