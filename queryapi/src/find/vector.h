/* vector.h: takes the numbers of a vector from a serialized entity. Pure.
 *
 * Decoding an entity makes a message of each number, which costs many times what its distance does.
 * So a search reads the bytes, as long as they have the form that our encoder writes. */
#ifndef QUERYAPI_VECTOR_H
#define QUERYAPI_VECTOR_H

#include "entity/mask.h"
#include "index/vector_code.h"

enum qry_peek {
    QRY_PEEK_FOUND,
    QRY_PEEK_NONE,
    QRY_PEEK_UNSURE /* the bytes are unusual or damaged, so the caller must decode them */
};
/* As qry_vector_of for the value at `path`. It does not notice damage inside other values. */
enum qry_peek qry_vector_peek(struct base_bytes entity, const struct qry_path *path, double *out,
                              size_t dimensions);

#endif
