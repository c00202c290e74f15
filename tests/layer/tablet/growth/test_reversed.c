/* A reversed scan reads ahead as a forward scan does, because it waits for each call to the
 * blockstore. A short or sparse one must still fetch little. */
#include <stdio.h>
#include <stdlib.h>

#include "../model/ask.h"
#include "../placing/story.h"
#include "growth.h"
#include "sstable/ahead.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)

enum { TABLE_BYTES = 1200 << 10 };

struct layout {
    int columns, value_bytes; /* of each row */
};
struct fetched {
    uint64_t calls, bytes;
};

static struct layout layout;
static int rows;

static CH_WAITS void fill(void)
{
    Google__Bigtable__V2__MutateRowsRequest *request =
        ask_parse("MutateRows", ON_TABLE(""), &arena);
    size_t words = (size_t)layout.value_bytes / 8;
    for (int i = 0; i < rows * layout.columns; i++) {
        const Google__Bigtable__V2__MutateRowsRequest *one =
            ask_parse("MutateRows",
                      TEXT("{'entries':[" ROW("%06d", SET("f", "%03d", "1", "")) "]}",
                           i / layout.columns, i % layout.columns),
                      &arena);
        uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, words);
        for (size_t at = 0; at < words; at++)
            value[at] = ch_random(env); /* Random bytes are not compressed. */
        one->entries[0]->mutations[0]->set_cell->value = ch_data_of(base_bytes(value, 8 * words));
        BASE_GROW(&arena, request->entries, request->n_entries);
        request->entries[request->n_entries++] = one->entries[0];
    }
    void *reply;
    OK(cell_call(cell, 0, DATA(MUTATE_ROWS), request, cell_in(cell, 60 * CH_S), &arena, &reply));
}

/* A move flushes the tablet and leaves it uncached. The read after it loads the index. */
static CH_WAITS void empty_the_cache(void)
{
    OK(move_to(0, 1 - server_of(tablets_of(CELL_TABLE)->tablets[0])));
    cr_assert_eq(ask(cell, 0, SCAN(KEYS("<000000->")), &arena).code, BASE_OK);
}

static CH_WAITS struct fetched scan(const char *fields, int expected_rows)
{
    empty_the_cache();
    struct fetched before = { .calls = counted("strata_tablet_block_fetches_total"),
                              .bytes = counted("strata_tablet_file_bytes_read_total") };
    struct answer answer = ask(cell, 0, "ReadRows", TEXT(ON_TABLE("%s"), fields), &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s", answer.error);
    for (size_t i = 0; i < answer.count; i++) {
        const Google__Bigtable__V2__ReadRowsResponse *reply = answer.replies[i];
        for (size_t c = 0; c < reply->n_chunks; c++)
            expected_rows -= reply->chunks[c]->row_key.len > 0;
    }
    cr_assert_eq(expected_rows, 0);
    struct fetched cost = { .calls = counted("strata_tablet_block_fetches_total") - before.calls,
                            .bytes =
                                counted("strata_tablet_file_bytes_read_total") - before.bytes };
    if (getenv("STRATA_GROWTH"))
        fprintf(stderr, "%d rows: %llu calls, %llu bytes: %s\n", rows,
                (unsigned long long)cost.calls, (unsigned long long)cost.bytes, fields);
    return cost;
}

static CH_WAITS void story(void)
{
    enum { BLOCK = 8 << 10, SHORT_READS = 20 };
    fill();
    pass_time(15 * CH_S);

    struct fetched forward = scan("", rows), reversed = scan(REVERSED, rows);
    cr_assert_geq(forward.bytes, TABLE_BYTES / 2);
    cr_expect_leq(reversed.calls, 2 * forward.calls + 8);
    cr_expect_leq(reversed.bytes, 2 * forward.bytes);

    /* These want a small part of each row, so the blocks between those parts must stay unread. */
    forward = scan(FILTER(CHAIN(FIRST(1) STRIP)), rows);
    reversed = scan(FILTER(CHAIN(FIRST(1) STRIP)) REVERSED, rows);
    cr_expect_leq(reversed.bytes, 2 * forward.bytes + (uint64_t)rows * 4 * BLOCK);

    /* Some of these begin at the edge of a block. */
    uint64_t row_bytes = (uint64_t)layout.columns * (uint64_t)layout.value_bytes;
    for (int last = rows - 1; last >= 0 && last >= rows - SHORT_READS; last--)
        cr_expect_leq(scan(TEXT(RANGES(RANGE("0", "%06d")) LIMIT(1) REVERSED, last), 1).bytes,
                      4 * row_bytes + 2 * TAB_AHEAD_FIRST + BLOCK);
}

#define REVERSED_SCAN(name, ...)                                                \
    Test(tablet_growth, name)                                                   \
    {                                                                           \
        layout = (struct layout){ __VA_ARGS__ };                                \
        for (int times = 1; times <= 10; times *= 10) {                         \
            rows = times * (TABLE_BYTES / layout.columns / layout.value_bytes); \
            story_run_on(2, story, 1, FLAGS("--block-cache-bytes=8MiB"), NULL); \
        }                                                                       \
    }

REVERSED_SCAN(reversed_scan_of_small_rows, .columns = 1, .value_bytes = 1000)
REVERSED_SCAN(reversed_scan_of_rows_of_two_blocks, .columns = 10, .value_bytes = 1600)
REVERSED_SCAN(reversed_scan_of_wide_rows, .columns = 100, .value_bytes = 1000)
REVERSED_SCAN(reversed_scan_of_large_values, .columns = 1, .value_bytes = 40000)
