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
            ahead->data.data[fetched] = (uint8_t)(number + fetched / BLOCK);
        cr_assert_leq(number * BLOCK + fetched, BLOCK * BLOCKS);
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
