/* A tablet's list of empty ranges stays sorted, disjoint and within its limits. Each row keeps the
 * number of the last range that was found around it, because a greater one would hide live cells.
 * test_tablet_seeks checks the finder. */
#include "engine/rowread.h"
#include "metadata/metadata_key.h"
#include "test.h"

static struct tab_range_delete list[TAB_EMPTY_RANGES_ROOM];
static size_t count;

static void add(struct base_bytes start, struct base_bytes end, uint64_t seq)
{
    struct tab_range_delete old[TAB_EMPTY_RANGES_ROOM];
    memcpy(old, list, sizeof(old));
    count = tab_empty_ranges_add(
        old, count, &(struct tab_range_delete){ .start = start, .end = end, .seq = seq }, list);
    for (size_t i = 1; i < count; i++)
        cr_assert(list[i - 1].end.len && base_bytes_cmp(list[i - 1].end, list[i].start) <= 0);
}

static uint64_t seq_of(struct base_bytes row)
{
    for (size_t i = 0; i < count; i++)
        if (tab_range_holds(list[i].start, list[i].end, row))
            return list[i].seq;
    return 0;
}

Test(empty_ranges, a_new_range_replaces_only_what_it_overlaps)
{
    static const char rows[] = "abcdefghijklmnopqrstuvwxyz";
    enum { ROWS = sizeof(rows) - 1 };
    uint64_t model[ROWS] = {};
    for (uint64_t round = 1; round < 2000; round++) {
        uint64_t dice = base_hash(&round, sizeof(round), 0), seq = 1 + (dice >> 32) % 1000;
        size_t first = dice % ROWS, end = first + 1 + dice / ROWS % (round % 9 ? 3 : ROWS);
        add(base_bytes(&rows[first], first > 0),
            end < ROWS ? base_bytes(&rows[end], 1) : BASE_BYTES_EMPTY, seq);
        for (size_t row = 0; row < ROWS; row++) {
            if (row >= first && row < end)
                model[row] = seq;
            cr_assert_eq(seq_of(base_bytes(&rows[row], 1)), model[row]);
        }
    }
}

/* Adds more ranges than fit, and returns how many stay. */
static size_t overfill(size_t key_bytes)
{
    enum { RANGES = 2 * TAB_EMPTY_RANGES_MAX };
    struct base_arena arena = {};
    count = 0;
    for (int i = 1; i <= RANGES; i++) {
        const char *start = base_arena_printf(&arena, "%0*d", (int)key_bytes, 2 * i);
        const char *end = base_arena_printf(&arena, "%0*d", (int)key_bytes, 2 * i + 1);
        add(base_bytes_str(start), base_bytes_str(end), (uint64_t)i);
    }
    cr_assert_eq(list[0].seq, RANGES - count + 1);
    base_arena_free(&arena);
    return count;
}

Test(empty_ranges, the_oldest_ranges_give_way)
{
    cr_assert_eq(overfill(8), TAB_EMPTY_RANGES_MAX);
    cr_assert_eq(overfill(TAB_ROW_KEY_MAX), TAB_EMPTY_KEY_BYTES_MAX / (2 * TAB_ROW_KEY_MAX));
}
