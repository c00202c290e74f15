/* What a tabletserver does by itself with tablets that nobody writes to, on the simulated world
 * (upkeep.c, compaction.c). */
#include <stdlib.h>

#include "placing/story.h"

struct totals {
    size_t tablets;
    uint64_t file_bytes, largest;
};

/* Of users' tablets. */
static CH_WAITS struct totals report(void)
{
    Strata__Tablet__V1__ReportReply *reply = ask_server(0, SERVER(REPORT), "{}");
    struct totals totals = { 0 };
    for (size_t i = 0; i < reply->n_tablets; i++) {
        const Strata__Tablet__V1__TabletReport *one = reply->tablets[i];
        if (one->table == 0) /* METADATA */
            continue;
        totals.tablets++;
        totals.file_bytes += one->file_bytes;
        if (one->file_bytes > totals.largest)
            totals.largest = one->file_bytes;
    }
    return totals;
}

static CH_WAITS void set(const char *key, size_t bytes)
{
    uint8_t *value = malloc(bytes);
    for (size_t i = 0; i < bytes; i++)
        value[i] = (uint8_t)ch_random(env); /* not to be compressed */
    OK(cell_set(client, key, "q", ch_wall_us(env) / 1000 * 1000, base_bytes(value, bytes),
                cell_in(cell, 20 * CH_S)));
    free(value);
}

/* ---- expired data ---- */

static CH_WAITS void expire(void)
{
    ask_server(0, ADMIN(MODIFY_COLUMN_FAMILIES),
               "{'name':'" CELL_TABLE
               "','modifications':[{'id':'f','update':{'gcRule':{'maxAge':'3600s'}}}]}");
    for (int i = 0; i < 100; i++)
        set(key_of(i), 1000);
    pass_time(60 * CH_S);
    cr_assert_gt(report().file_bytes, 50000);
    pass_time(2 * 3600 * CH_S);
    cr_assert_eq(report().file_bytes, 0, "%llu bytes of expired cells are kept",
                 (unsigned long long)report().file_bytes);
}

/* Expired cells leave the disk although nobody writes to their tablet any more. */
Test(tablet_upkeep, what_has_expired_goes)
{
    story_run_on(1, expire, 7, FLAGS("--memtable-bytes=16KiB"), NULL);
}

/* ---- one large row ---- */

static CH_WAITS void grow(void)
{
    set("0", 300000); /* the first row */
    for (int i = 0; i < 600; i++)
        set(key_of(i), 1000);
    pass_time(300 * CH_S);
    struct totals totals = report();
    cr_assert_geq(totals.tablets, 5, "%zu tablets hold %llu bytes", totals.tablets,
                  (unsigned long long)totals.file_bytes);
    cr_assert_lt(totals.largest, 350000);
}

/* A tablet of one row larger than a tablet should be cannot be split; the others still are. */
Test(tablet_upkeep, one_large_row_stops_no_splits)
{
    story_run_on(1, grow, 7, FLAGS("--memtable-bytes=16KiB", "--tablet-split-bytes=200KiB"), NULL);
}
