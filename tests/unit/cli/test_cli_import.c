/* A number or time is read in each usual spelling and in no doubtful one, and duplicate keys are
 * found even when few of them fit in memory. */
#include <stdlib.h>

#include "chassis/sim.h"
#include "import/duplicates.h"
#include "data/spelling.h"
#include "test.h"

/* `shown` NULL: the text is refused. */
static void reads(enum cli_as type, bool decimal_comma, const char *text, const char *shown)
{
    struct base_arena arena = { 0 };
    qry_value *value;
    enum base_code code = base_status_drop(cli_cell_read(
        &arena, base_bytes_str(text), type, &(struct cli_spelling){ decimal_comma }, &value));

    cr_expect_str_eq(code == BASE_OK ? cli_value_show(&arena, value, NULL, true) : "refused",
                     shown ? shown : "refused", "%s", text);
    base_arena_free(&arena);
}

Test(spelling, numbers)
{
    const char *points[] = { "-1234.5", " -1,234.50", "-1 234.5", "-1’234.5", "-1.2345E+3" };
    const char *commas[] = { "-1234,5", "-1.234,5", "−1\u00a0234,5", "-1\u202f234,5" };
    const char *bad[] = { "",   "-",    "1,23", "1,2345", "0,123", "1234,567", "1,234 567",
                          "1.", "0x10", "1e",   "1e999",  "5 kg",  "1.2.3",    "--1" };

    for (size_t i = 0; i < sizeof(points) / sizeof(*points); i++)
        reads(CLI_AS_DOUBLE, false, points[i], "-1234.5");
    for (size_t i = 0; i < sizeof(commas) / sizeof(*commas); i++)
        reads(CLI_AS_DOUBLE, true, commas[i], "-1234.5");
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        reads(CLI_AS_DOUBLE, false, bad[i], NULL);
    reads(CLI_AS_INTEGER, false, "-9223372036854775808", "-9223372036854775808");
    reads(CLI_AS_INTEGER, false, "9223372036854775808", NULL);
    reads(CLI_AS_INTEGER, false, "1.5", NULL);
}

Test(spelling, blobs)
{
    reads(CLI_AS_BLOB, false, " +/8= ", "+/8=");
    reads(CLI_AS_BLOB, false, "-_8", "+/8=");
    reads(CLI_AS_BLOB, false, "", "");
    reads(CLI_AS_BLOB, false, "+/8==", NULL);
    reads(CLI_AS_BLOB, false, "+\"8=", NULL);
    reads(CLI_AS_BLOB, false, "\\u0041A==", NULL);
}

Test(spelling, times)
{
    const char *same[] = { "2026-04-13T18:30:00Z",        "2026-04-13 18:30",
                           "2026/4/13 20:30:00+02:00",    "2026-04-14t00:00+0530",
                           "2026-04-13 13:30:00.000 -05", "2026-04-13 18:30:00 UTC",
                           "13.04.2026, 18:30",           "13/04/2026 18:30",
                           "4/13/2026 6:30:00 PM",        "13-APR-2026 18:30",
                           "April 13, 2026 6:30pm",       "Mon, 13 Apr 2026 18:30:00 GMT" };
    const char *bad[] = { "03/04/2026",  "03-04-2026",           "13/04/26",
                          "2026-02-29",  "2026-13-01",           "2026-04-13 24:00",
                          "1776105000",  "2026-04-13 18:30 CET", "2026-04-13 13:00 pm",
                          "2026-04-13T", "13/13/2026",           "2026" };

    setenv("TZ", "right/Europe/Berlin", true); /* In it, the C library counts leap seconds. */
    for (size_t i = 0; i < sizeof(same) / sizeof(*same); i++)
        reads(CLI_AS_TIMESTAMP, false, same[i], "2026-04-13T18:30:00Z");
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        reads(CLI_AS_TIMESTAMP, false, bad[i], NULL);
    reads(CLI_AS_TIMESTAMP, false, "03.04.2026", "2026-04-03T00:00:00Z");
    reads(CLI_AS_TIMESTAMP, false, "4/4/2026 12:05 am", "2026-04-04T00:05:00Z");
    reads(CLI_AS_TIMESTAMP, false, "2024-02-29 00:00:01,25", "2024-02-29T00:00:01.250Z");
}

static CH_WAITS void duplicates_find(void *arg)
{
    struct cli_duplicates *all = arg;

    for (uint64_t line = 1; line <= 1000; line++) {
        uint64_t key = line <= 900 ? line : 1601 - line; /* 700, 699 and so on come again */

        cr_assert(!base_failed(cli_duplicates_add(all, base_bytes(&key, sizeof(key)),
                                                  (struct cli_place){ line, line })));
    }
    cr_assert(!base_failed(cli_duplicates_finish(all)));
    cli_duplicates_free(all);
}

Test(duplicates, the_earliest_pair_is_found_in_any_amount_of_memory)
{
    for (size_t capacity = 16; capacity <= 1024; capacity *= 8) {
        struct cli_duplicates all = { capacity };
        struct ch_sim *sim = ch_sim_new(1);

        ch_sim_do(sim, duplicates_find, &all, CH_NEVER);
        ch_sim_free(sim);
        cr_expect(all.count == 100 && all.first.line == 700 && all.second.line == 901);
    }
}
