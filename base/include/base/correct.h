/* base/correct.h: corrects one wrong byte by a checksum, for a recovery that has no other copy. */
#ifndef BASE_CORRECT_H
#define BASE_CORRECT_H

#include "base/codec.h"

/* *checksum should be base_crc32c(seed, data, len). True: one byte of the data or of the checksum
 * was wrong, and is corrected. Worse damage is taken for that with a chance of len / 2^24. */
bool base_crc32c_correct(uint32_t seed, uint8_t *data, size_t len, uint32_t *checksum);

#endif
