/* The block cache stays within its size and counts all that it holds. Scans leave the blocks of
 * other readers alone, and compression lets it hold more than its size. */
#include <snappy-c.h>

#include "sstable/block.h"
#include "sstable/cache.h"
#include "test.h"

enum { BLOCKS = 200, CONTENTS = 2000, SIZE = 20 * CONTENTS };

static struct tab_cache cache;
static struct tab_block *slots[BLOCKS];
static size_t fetches;

/* All bytes of a block are its number. Even blocks are compressed. */
static struct tab_block *fetch(size_t number)
{
    char contents[CONTENTS], packed[2 * CONTENTS];
    size_t len = number % 2 ? CONTENTS : sizeof(packed);
    memset(contents, (int)number, CONTENTS);
    cr_assert(number % 2 || snappy_compress(contents, CONTENTS, packed, &len) == SNAPPY_OK);
    struct tab_block *block = tab_block_new(len + TAB_BLOCK_TRAILER);
    memcpy(block->stored, number % 2 ? contents : packed, len);
    block->stored[len] = number % 2 == 0;
    fetches++;
    return block;
}

static struct tab_block *take(size_t number, bool hot)
{
    struct tab_block *block = slots[number] ? tab_block_ref(slots[number]) : fetch(number);
    cr_assert(tab_block_open(block));
    tab_cache_use(&cache, &slots[number], block, hot);
    cr_assert(block->contents.len == CONTENTS && block->contents.data[CONTENTS - 1] == number);
    return block;
}

static size_t bytes_of(bool hot)
{
    size_t bytes = 0;
    for (size_t i = 0; i < BLOCKS; i++)
        if (slots[i] && slots[i]->hot == hot)
            bytes += sizeof(*slots[i]) + slots[i]->len + (slots[i]->keeps_contents ? CONTENTS : 0);
    return bytes;
}

Test(cache, random_readers_keep_the_invariants)
{
    struct tab_block *held[30] = { 0 };
    tab_cache_init(&cache, SIZE);
    for (uint64_t i = 0; i < 20000; i++) {
        uint64_t dice = base_hash(&i, sizeof(i), 0);
        size_t reader = dice % 30, before = bytes_of(true);
        bool hot = (dice >> 16) % 4 == 0;
        cr_assert(!held[reader] || held[reader]->contents.len == CONTENTS);
        tab_block_unref(held[reader]);
        held[reader] = take((dice >> 32) % BLOCKS, hot);
        cr_assert(hot || bytes_of(true) == before);
        cr_assert_eq(cache.bytes, bytes_of(true) + bytes_of(false));
        cr_assert_leq(cache.bytes, SIZE);
    }
    for (size_t i = 0; i < 30; i++)
        tab_block_unref(held[i]);
    for (size_t i = 0; i < BLOCKS; i++)
        tab_cache_evict(&cache, slots[i]);
    cr_assert(cache.bytes == 0 && cache.unpacked_bytes == 0);
}

Test(cache, compressed_blocks_of_five_times_its_size_are_fetched_once)
{
    tab_cache_init(&cache, SIZE);
    for (size_t i = 0; i < 3 * BLOCKS; i += 2)
        tab_block_unref(take(i % BLOCKS, true));
    cr_assert_eq(fetches, BLOCKS / 2);
}

Test(cache, the_least_recently_used_block_goes_first)
{
    tab_cache_init(&cache, SIZE);
    for (size_t i = 1; i < BLOCKS; i += 2) {
        tab_block_unref(take(i, true));
        tab_block_unref(take(1, true));
    }
    cr_assert(fetches == BLOCKS / 2 && !slots[3] && slots[BLOCKS - 1]);
}
