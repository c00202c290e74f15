/* code.h: Reed-Solomon over the parts of a block. Pure; ISA-L does the arithmetic.
 *
 * Parts 0 to data-1 are the block's bytes, cut into equal runs and filled up with zeros. Byte x of
 * a later part p is the sum over j of (byte x of part j) / (p xor j), in GF(256) modulo 0x11d. That
 * is a Cauchy matrix, so any `data` parts give every other one. This is a format on disk. */
#ifndef BLK_CODE_H
#define BLK_CODE_H

#include "blk_int.h"

/* Computes `len` bytes of part `wanted`. parts[i] has the same range of part i, or is NULL. At
 * least `data` of them must be there. */
void blk__code_part(uint32_t data, const uint8_t *const parts[BLK_PARTS_MAX], uint32_t wanted,
                    size_t len, uint8_t *out);

#endif
