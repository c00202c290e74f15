/* The map of ids holds all of a master's blocks. It must agree with a plain sorted array, for dense
 * ids and for ids that use all 64 bits. */
#include "base/status.h"
#include "state/ids.h"
#include "state/placement.h"
#include "test.h"

enum { IDS = 500 };

static void compare(uint64_t stride)
{
    struct blk__ids ids = { 0 };
    bool has[IDS] = { false };
    size_t count = 0;
    for (uint64_t step = 1; step < 20000; step++) {
        size_t i = blk__mix(step) % (step < IDS ? step : IDS), next = i + 1;
        uint64_t from = i * stride + 1;
        while (next < IDS && !has[next])
            next++;
        void *found = blk__ids_from(&ids, &from);
        BASE_ASSERT(next == IDS ? !found : found == &has[next] && from == next * stride);
        BASE_ASSERT(blk__ids_get(&ids, i * stride) == (has[i] ? &has[i] : NULL));
        count -= has[i];
        has[i] = step / 4000 % 2 == 0; /* it fills and empties in turn */
        count += has[i];
        if (has[i])
            blk__ids_put(&ids, i * stride, &has[i]);
        else
            blk__ids_take(&ids, i * stride);
        BASE_ASSERT(ids.count == count);
    }
    blk__ids_clear(&ids, NULL);
    cr_assert_null(blk__ids_from(&ids, &(uint64_t){ 0 }));
}

Test(ids, agrees_with_an_array)
{
    compare(1);
    compare(37);
    compare(UINT64_MAX / IDS);
}
