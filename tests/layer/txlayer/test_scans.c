/* test_scans.c: cached pages, and the rows that come along with a scan. */
#include <stdio.h>

#include "groups.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };

static uint64_t hits(void)
{
    return probes("txlayer cached page used");
}

static void cached(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first = set("b1=1 b2=2");
    SHOWS("b..c", 0, "b1=1 b2=2");
    uint64_t before = hits();
    set("a=1 c=1");
    rest(CH_S); /* the table has them */
    uint64_t reads = tablet_double_counts(world->tablet).reads;
    SHOWS("b..c", 0, "b1=1 b2=2");
    SHOWS("b..c", first, "b1=1 b2=2");
    cr_assert_gt(hits(), before);
    cr_assert_eq(tablet_double_counts(world->tablet).reads, reads);
    SHOWS("b..c", first - 1, "");
    set("b1= b3=3");
    SHOWS("b..c", 0, "b2=2 b3=3");
    SHOWS("b..c", first, "b1=1 b2=2");
    SHOWS("b..c", 0, "b2=2 b3=3");
}

Test(scans, a_repeated_scan_asks_the_table_only_after_a_write)
{
    /* R6. The page is that of the scan's own timestamp, also in the past. */
    run(cached, 1, fixed);
}

static void moved(void *arg)
{
    CH_FIBER_ENTRY();
    set("b1=1");
    SHOWS("b..c", 0, "b1=1");
    spread_abc();
    for (int i = 0; i < 2; i++) {
        set(i ? "b1=3" : "b1=2");
        SHOWS("b..c", 0, i ? "b1=3" : "b1=2");
        SHOWS("..", 0, i ? "b1=3" : "b1=2");
    }
    move("", "", 0);
    SHOWS("b..c", 0, "b1=3");
}

Test(scans, no_page_hides_the_writes_of_another_shard)
{
    run(moved, 3, fixed);
}

/* The common row "*v", and the rows that the scan of "b" maps to. "?" is unread, "-" not found. */
static CH_WAITS const char *along(const struct txn_mapping *mapping, uint64_t timestamp)
{
    static char text[100];
    struct base_arena arena = { 0 };
    struct txn_page page;
    const struct txn_scan scan = { .start = BASE_BYTES_LIT("b"),
                                   .end = BASE_BYTES_LIT("c"),
                                   .common = BASE_BYTES_LIT("*v"),
                                   .mapping = mapping };
    OK(txn_scan(client, "db", timestamp, &scan, soon(), &arena, &page));
    int len = snprintf(text, sizeof(text), "%.*s:", BASE_FMT(page.common.value));
    for (size_t i = 0; i < page.count; i++) {
        const struct txn_value *row = i < page.mapped_count ? &page.mapped[i] : NULL;
        struct base_bytes shown = !row || row->unread ? BASE_BYTES_LIT("?") : row->value;
        len += snprintf(text + len, sizeof(text) - (size_t)len, " %.*s",
                        BASE_FMT(shown.len ? shown : BASE_BYTES_LIT("-")));
    }
    base_arena_free(&arena);
    return text;
}

#define ALONG(mapping, timestamp, expected)                   \
    do {                                                      \
        const char *along_ = along(mapping, timestamp);       \
        cr_assert_str_eq(along_, expected, "got %s", along_); \
    } while (0)

static void mapped(void *arg)
{
    CH_FIBER_ENTRY();
    static const uint8_t long_prefix[TXN_KEY_MAX] = { 'c' };
    struct txn_mapping mapping = { .prefix = BASE_BYTES_LIT("c"),
                                   .skip = 1,
                                   .marker = BASE_BYTES_LIT("/"),
                                   .rows_max = 10,
                                   .bytes_max = 100 };
    uint64_t first = set("*v=1 b1/y=. b22/x=. b3/gone=. b4=. c/x=one c/y=two");
    set("*v=2 c/x=new");
    ALONG(&mapping, 0, "2: two new - ?");
    restart();
    ALONG(&mapping, 0, "2: two new - ?");
    ALONG(&mapping, first, "1: two one - ?");
    mapping.bytes_max = 1;
    ALONG(&mapping, 0, "2: two ? ? ?");
    mapping.bytes_max = 100;
    struct txn_mapping odd = mapping;
    odd.rows_max = 2;
    ALONG(&odd, 0, "2: two new ? ?");
    odd.trim = UINT32_MAX;
    ALONG(&odd, 0, "2: ? ? ? ?");
    odd = mapping;
    odd.prefix = base_bytes(long_prefix, TXN_KEY_MAX);
    ALONG(&odd, 0, "2: ? ? ? ?");
    spread_abc();
    set("*v=3 c/x=moved");
    ALONG(&mapping, 0, "3: ? ? ? ?");
}

Test(scans, mapped_rows_are_those_of_the_same_snapshot_or_unread)
{
    /* They are unread beyond their limits, without a valid key, and in a spread database. */
    run(mapped, 3, fixed);
}
