/* correct.c: see base/correct.h. A CRC is linear. So the difference of the two checksums, run
 * backwards to the wrong byte, is the difference of that byte. */
#include "base/correct.h"

bool base_crc32c_correct(uint32_t seed, uint8_t *data, size_t len, uint32_t *checksum)
{
    static const uint32_t polynomial = 0x82f63b78;
    uint32_t found = base_crc32c(seed, data, len), difference = found ^ *checksum;
    size_t fits = 0, wrong = len; /* `len` stands for the checksum itself */
    uint8_t change = 0;

    if (difference == 0)
        return false;
    for (int shift = 0; shift < 32; shift += 8)
        fits += (difference & ~(UINT32_C(0xff) << shift)) == 0;
    for (size_t at = len; at-- > 0;) {
        for (int bit = 0; bit < 8; bit++)
            difference = difference >> 31 ? (difference ^ polynomial) << 1 | 1 : difference << 1;
        if (difference <= UINT8_MAX) {
            fits++;
            wrong = at;
            change = (uint8_t)difference;
        }
    }
    if (fits != 1)
        return false;
    if (wrong < len)
        data[wrong] ^= change;
    else
        *checksum = found;
    return true;
}
