/* code.c: see code.h. */
#include "code.h"

#include <isa-l/erasure_code.h>

enum { TABLE_BYTES = 32 }; /* ISA-L's, for each factor */

/* The factor of data part `column` in `part`. */
static uint8_t factor(uint32_t data, uint32_t part, uint32_t column)
{
    return part < data ? part == column : gf_inv((uint8_t)(part ^ column));
}

void blk__code_part(uint32_t data, const uint8_t *const parts[BLK_PARTS_MAX], uint32_t wanted,
                    size_t len, uint8_t *out)
{
    uint8_t matrix[BLK_PARTS_MAX * BLK_PARTS_MAX], inverse[sizeof matrix];
    uint8_t row[BLK_PARTS_MAX] = { 0 }, tables[BLK_PARTS_MAX * TABLE_BYTES];
    uint8_t *sources[BLK_PARTS_MAX];
    uint32_t count = 0;
    for (uint32_t part = 0; part < BLK_PARTS_MAX && count < data; part++) {
        if (!parts[part])
            continue;
        for (uint32_t column = 0; column < data; column++)
            matrix[count * data + column] = factor(data, part, column);
        sources[count++] = (uint8_t *)parts[part];
    }
    BASE_ASSERT(count == data && gf_invert_matrix(matrix, inverse, (int)data) == 0);
    /* The inverse leads from the sources to the data, and the factors from there to `wanted`. */
    for (uint32_t source = 0; source < data; source++)
        for (uint32_t column = 0; column < data; column++)
            row[source] ^= gf_mul(factor(data, wanted, column), inverse[column * data + source]);
    ec_init_tables((int)data, 1, row, tables);
    ec_encode_data((int)len, (int)data, 1, tables, sources, &out);
}
