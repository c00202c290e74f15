/* A scan needs few fetches, a random read fetches nothing that it does not need, and all cursors
 * together stay within their budget. */
#include "sstable/ahead.h"
#include "test.h"

enum { BLOCK = 16000, BLOCKS = 1000 };

/* Reads a block, whose bytes are all its number. Returns how much was fetched. */
static size_t read_block(struct tab_ahead *ahead, uint64_t number)
{
    uint8_t block[BLOCK];
    size_t fetched = 0;
    if (!tab_ahead_get(ahead, number * BLOCK, block, BLOCK)) {
        if (!tab_ahead_plan(ahead, number * BLOCK, BLOCK, BLOCK * BLOCKS))
            return BLOCK;
        for (; fetched < ahead->data.len; fetched++)
            ahead->data.data[fetched] = (uint8_t)((ahead->offset + fetched) / BLOCK);
        cr_assert_leq(ahead->offset + fetched, BLOCK * BLOCKS);
        cr_assert(tab_ahead_get(ahead, number * BLOCK, block, BLOCK));
    }
    cr_assert(block[0] == (uint8_t)number && block[BLOCK - 1] == (uint8_t)number);
    return fetched;
}

static size_t fetches_of_scans(uint64_t bytes_max)
{
    struct tab_ahead_budget budget = { 0, bytes_max, TAB_AHEAD_FIRST };
    struct tab_ahead scans[10] = { [0 ... 9] = { &budget } };
    size_t fetches = 0;
    for (uint64_t i = 0; i < BLOCKS; i++) {
        fetches += read_block(&scans[i % 10], i % 10 * 100 + i / 10) > 0;
        cr_assert_leq(budget.bytes, bytes_max);
    }
    for (size_t i = 0; i < 10; i++)
        tab_ahead_drop(&scans[i]);
    cr_assert_eq(budget.bytes, 0);
    return fetches;
}

Test(ahead, ten_scans_of_one_file_do_not_disturb_each_other)
{
    cr_assert_eq(fetches_of_scans(64 << 20), 10 * 5);
    cr_assert_gt(fetches_of_scans(1 << 20), 10 * 5);
}

Test(ahead, random_reads_fetch_one_block)
{
    struct tab_ahead_budget budget = { 0, 64 << 20, TAB_AHEAD_FIRST };
    struct tab_ahead ahead = { &budget };
    for (uint64_t i = 0; i < 100; i++)
        cr_assert_eq(read_block(&ahead, i * 37 % BLOCKS), BLOCK);
}

struct cost {
    size_t fetches, bytes;
};

/* After each step down, a reversed scan looks at the block above again for the end of its row. */
static struct cost descend(uint64_t stride, uint64_t bytes_max)
{
    struct tab_ahead_budget budget = { .bytes_max = bytes_max, .first = TAB_AHEAD_FIRST };
    struct tab_ahead ahead = { .budget = &budget };
    struct cost cost = {};
    for (uint64_t number = BLOCKS - 2; number < BLOCKS; number -= stride) {
        for (uint64_t step = 0; step < 3; step++) {
            size_t fetched = read_block(&ahead, number + step % 2);
            tab_ahead_visit(&ahead, (number + step % 2) * BLOCK, BLOCK);
            cost.fetches += fetched > 0;
            cost.bytes += fetched;
            cr_assert_leq(budget.bytes, bytes_max);
        }
    }
    tab_ahead_drop(&ahead);
    cr_assert_eq(budget.bytes, 0);
    return cost;
}

Test(ahead, a_reversed_scan_needs_few_fetches)
{
    struct cost cost = descend(1, 64 << 20);
    cr_assert_leq(cost.fetches, BLOCKS * BLOCK / TAB_AHEAD_MOST + 8);
    cr_assert_leq(cost.bytes, BLOCKS * BLOCK * 11 / 10);
    cr_assert_gt(descend(1, BLOCK).fetches, BLOCKS);
}

Test(ahead, a_sparse_reversed_scan_fetches_in_proportion_to_its_blocks)
{
    for (uint64_t stride = 2; stride < 200; stride += 7)
        cr_assert_leq(descend(stride, 64 << 20).bytes, (BLOCKS / stride + 1) * 2 * BLOCK * 6);
}
