/* base/snappy.h: compression in Snappy's raw format, which has no checksum. All bytes are borrowed,
 * and an input may not lie in its output. */
#ifndef BASE_SNAPPY_H
#define BASE_SNAPPY_H

#include "base/bytes.h"

/* Appends `plain`, compressed. */
void base_snappy_put(struct base_buf *out, struct base_bytes plain);
/* The same if that saves bytes. False: nothing was appended. A short input is not even tried. */
bool base_snappy_put_if_smaller(struct base_buf *out, struct base_bytes plain) BASE_MUST_CHECK;

/* The uncompressed size. SIZE_MAX: `compressed` states none, or more than its bytes can hold. */
size_t base_snappy_size(struct base_bytes compressed);
/* Writes base_snappy_size bytes to `out`. False: `compressed` is malformed. */
bool base_snappy_expand(struct base_bytes compressed, uint8_t *out) BASE_MUST_CHECK;
/* Appends the uncompressed bytes. False: nothing was appended, because `compressed` is malformed
 * or holds more than `size_max` bytes. The size is checked before memory is allocated. */
bool base_snappy_put_expanded(struct base_buf *out, struct base_bytes compressed,
                              size_t size_max) BASE_MUST_CHECK;

#endif
