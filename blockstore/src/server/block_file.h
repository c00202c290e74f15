/* block_file.h: a sealed block as a file: data, checksums, trailer. Pure.
 *
 * The data is followed by a crc u32 for each 64 KiB, and by a trailer of 64 bytes: "SBLKEND1";
 * block, epoch, start, length, generation and zero as u64; crc u32 of the chunk checksums; crc
 * u32 of bytes 0-59. Integers are little-endian. */
#ifndef BLK_BLOCK_FILE_H
#define BLK_BLOCK_FILE_H

#include "journal/sums.h"

enum { BLK_TRAILER = 64 };

struct blk__trailer {
    uint64_t block, epoch, start, length, generation;
    uint32_t sums_crc; /* of the checksums; blk__footer_put computes it */
};
/* Appends the footer: checksums and trailer. */
void blk__footer_put(const struct blk__trailer *trailer, const struct blk__sums *sums,
                     struct base_buf *out);
/* False when the bytes are no trailer, or damaged. */
bool blk__trailer_take(const uint8_t bytes[BLK_TRAILER], struct blk__trailer *trailer);
/* The chunk checksums of a footer; false when they are damaged. */
bool blk__footer_sums(const struct blk__trailer *trailer, struct base_bytes bytes,
                      struct blk__sums *sums);

#endif
