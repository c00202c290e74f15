/* A client may send any bytes as an HLL sketch. They are refused, or give a union of bounded size
 * that can be stored and read again, and whose count stays when it is merged with itself. */
#include "aggregate/sketch.h"
#include "fuzz.h"

enum { ENCODED_MAX = (32 << 10) + 64 };

static void sketch_make(struct tab_sketch *sketch, size_t values)
{
    tab_sketch_begin(sketch, values ? TAB_SKETCH_INTEGERS : TAB_SKETCH_ANY);
    if (fuzz_below(4)) { /* Small precisions make short dense sketches. */
        sketch->precision = 4 + fuzz_below(6);
        sketch->sparse_precision = sketch->precision + fuzz_below(6);
    }
    for (uint64_t value = fuzz_below(1000); values > 0; values--, value++)
        tab_sketch_add(sketch, base_bytes(&value, sizeof(value)));
}

static bool try_sketch(struct base_bytes bytes)
{
    struct tab_sketch sketch = { 0 };
    struct base_buf stored = { 0 };
    sketch_make(&sketch, fuzz_below(3));
    bool accepted = tab_sketch_merge(&sketch, bytes);
    if (accepted) {
        int64_t count = tab_sketch_count(&sketch);
        tab_sketch_encode(&sketch, &stored);
        BASE_ASSERT(count >= 0 && stored.len <= ENCODED_MAX);
        tab_sketch_begin(&sketch, sketch.type);
        for (int i = 0; i < 2; i++) {
            BASE_ASSERT(tab_sketch_merge(&sketch, base_buf_bytes(&stored)));
            BASE_ASSERT(tab_sketch_count(&sketch) == count);
        }
    }
    base_buf_free(&stored);
    tab_sketch_free(&sketch);
    return accepted;
}

static bool one_round(void)
{
    struct tab_sketch sketch = { 0 };
    struct base_buf bytes = { 0 };
    sketch_make(&sketch, fuzz_below((size_t)1 << fuzz_below(9)));
    tab_sketch_encode(&sketch, &bytes);
    tab_sketch_free(&sketch);
    BASE_ASSERT(try_sketch(base_buf_bytes(&bytes)));
    return fuzz_try_damaged(&bytes, try_sketch);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
