/* queryapi/path.h: the path of a key as bytes that sort as Datastore sorts keys, and a key's entity
 * group as the txlayer knows it. Pure. */
#ifndef QUERYAPI_PATH_H
#define QUERYAPI_PATH_H

#include "base/codec.h"
#include "queryapi/ds.h"

/* Appends the encoding of a complete path, without an end mark. */
void qry_put_path(struct base_buf *out, const qry_key *key);
/* The inverse: reads elements until `in` is empty. Makes a key in `arena`, with `partition`
 * (borrowed). False: not a path. */
bool qry_take_path(struct base_bytes in, const qry_partition *partition, struct base_arena *arena,
                   qry_key **key) BASE_MUST_CHECK;
/* Ends a path: 00 00. */
void qry_put_path_end(struct base_buf *out);
/* Bytes of the first element of an encoded path; 0: not a path. */
size_t qry_path_root_len(struct base_bytes path);
/* One or more elements and nothing else. */
bool qry_is_path(struct base_bytes path);
/* The namespace of a key; empty: the default one. */
struct base_bytes qry_name_space_of(const qry_key *key);
/* The group a key belongs to: namespace and root element, as bytes. */
void qry_put_group(struct base_buf *out, const qry_key *key);

#endif
