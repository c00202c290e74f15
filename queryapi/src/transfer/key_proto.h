/* key_proto.h: keys as the files of an export have them: App Engine's Reference, and the same as a
 * property's value. For entity_proto.c. Pure. */
#ifndef QUERYAPI_KEY_PROTO_H
#define QUERYAPI_KEY_PROTO_H

#include "queryapi/ds.h"
#include "wire.h"

enum qry_key_form { QRY_KEY_OF_ENTITY, QRY_KEY_AS_VALUE };

/* Appends the fields of a key in this form. */
void qry_key_proto_put(struct base_buf *out, const qry_key *key, enum qry_key_form form);
/* Appends a path of the key's first element, the entity group. */
void qry_key_proto_put_root(struct base_buf *out, const qry_key *key);
/* The inverse of the first, in `arena`. Strings are borrowed from `in`. *key is NULL when nothing
 * says where the key would belong. False: it is damaged, or text in it is not UTF-8. */
bool qry_key_proto_take(struct base_bytes in, enum qry_key_form form, struct base_arena *arena,
                        qry_key **key) BASE_MUST_CHECK;

#endif
