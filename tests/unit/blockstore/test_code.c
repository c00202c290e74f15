/* Any 3 of 5 parts, and any 6 of 9, give every part. The code is a format and must not change. */
#include "client/code.h"
#include "test.h"

enum { LEN = 1001 };

/* In GF(256), by the book and without ISA-L. */
static uint8_t times(unsigned a, unsigned b)
{
    unsigned product = 0;
    for (; b; b >>= 1, a = a & 0x80 ? a << 1 ^ 0x11d : a << 1)
        product ^= b & 1 ? a : 0;
    return (uint8_t)product;
}

static uint8_t divided(unsigned a, unsigned b)
{
    uint8_t quotient = 0;
    while (times(quotient, b) != a)
        quotient++;
    return quotient;
}

static void try_all(uint32_t data, uint32_t count)
{
    uint8_t all[BLK_PARTS_MAX][LEN] = { { 0 } }, out[LEN];
    for (uint32_t j = 0; j < data; j++)
        for (uint32_t x = 0; x < LEN; x++) {
            all[j][x] = (uint8_t)((j * LEN + x + 1) * 2654435761u >> 19);
            for (uint32_t p = data; p < count; p++)
                all[p][x] ^= divided(all[j][x], p ^ j);
        }
    for (uint32_t set = 0; set < 1u << count; set++) {
        const uint8_t *parts[BLK_PARTS_MAX] = { 0 };
        size_t len = set % 3 ? LEN : 1 + set % 70; /* ISA-L has other code for short runs */
        for (uint32_t i = 0; i < count; i++)
            parts[i] = set >> i & 1 ? all[i] : NULL;
        for (uint32_t i = 0; i < count && __builtin_popcount(set) >= (int)data; i++) {
            blk__code_part(data, parts, i, len, out);
            cr_assert(memcmp(out, all[i], len) == 0, "part %u from %x", i, set);
        }
    }
}

Test(code, any_three_of_five)
{
    try_all(3, 5);
}

Test(code, any_six_of_nine)
{
    try_all(6, 9);
}
