/* test_scans.c: cached pages, counts, and the rows that come along with a scan. */
#include <stdio.h>

#include "base/run.h"
#include "client/page.h"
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

static void cached_spread(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    uint64_t first = set("b1=1 c1=1");
    rest(CH_S);
    SHOWS("b..d", 0, "b1=1 c1=1");
    set("a=1 d=1");
    rest(CH_S);
    uint64_t before = hits();
    SHOWS("b..d", 0, "b1=1 c1=1");
    cr_assert_eq(hits(), before + 2);
    set("c1=2"); /* the last row of a full page */
    rest(CH_S);
    SHOWS("b..d", 0, "b1=1 c1=2");
    SHOWS("b..d", first, "b1=1 c1=1");
    SHOWS("b..d", 0, "b1=1 c1=2");
    set("c1=3");
    move("c", "", 1);
    rest(400 * CH_S); /* the former owner leaves the map, and with it the trace of that write */
    SHOWS("b..d", 0, "b1=1 c1=3");
}

Test(scans, a_cached_page_needs_the_word_of_all_owners_since_it_was_read)
{
    /* S10 */
    run(cached_spread, 3, fixed);
}

static void run_setter(void *read_at)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    OK(commit(0, "", *(uint64_t *)read_at, "b=2", &at));
}

static void applied(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather setter;
    spread_abc();
    rest(CH_S);
    uint64_t at = set("b=1");
    SHOWS("a1..a2", at, "");
    SHOWS("c..d", at, "");
    SHOWS("b..c", at, "b=1");
    cr_assert_eq(probes("txlayer no owner asked"), 0);
    rest(CH_S);
    SHOWS("c..e", at, "");
    SHOWS("b..e", at, "b=1");
    cr_assert_eq(probes("txlayer no owner asked"), 1);
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_disk_delay(world->servers[i].node, 200 * CH_MS, 200 * CH_MS);
    ch_gather_init(&setter, "setter");
    ch_gather_add(&setter, run_setter, &at);
    rest(20 * CH_MS);
    uint64_t now = present();
    SHOWS("c..f", now, "");
    SHOWS("b..f", now, "b=2");
    ch_gather_wait(&setter);
}

Test(scans, no_owner_is_asked_once_the_table_has_the_commits_of_all)
{
    /* S9. An unapplied commit counts though it lies outside the range, and so does one in
     * flight. */
    run(applied, 3, fixed);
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

/* ---- counts ---- */

static const char *const counting[] = { "--spread-commits=0", "--count-rows=2", NULL };

/* R9: a bulk scan has the rows of an ordinary one. Returns the timestamp. */
static CH_WAITS uint64_t compare_bulk(struct txn_scan scan, uint64_t timestamp,
                                      struct base_arena *arena)
{
    struct txn_page page = { .more = true, .read_at = timestamp }, plain;
    scan.keys_only = scan.limit % 2;
    scan.no_timestamps = scan.limit % 3;
    for (scan.bulk = true; page.more && !scan.descending; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), arena, &page));
        const struct txn_scan covered = { scan.start, page.more ? page.next : scan.end,
                                          .keys_only = scan.keys_only };
        OK(txn_scan(client, "db", page.read_at, &covered, soon(), arena, &plain));
        cr_assert(page.count == plain.count && (!scan.limit || page.count <= scan.limit));
        for (size_t i = 0; i < page.count; i++)
            cr_assert(base_bytes_eq(page.rows[i].key, plain.rows[i].key) &&
                      base_bytes_eq(page.rows[i].value, plain.rows[i].value) &&
                      (scan.no_timestamps || page.rows[i].timestamp == plain.rows[i].timestamp));
    }
    return page.read_at;
}

/* Counts page by page, and compares each page with a scan of what it has covered. */
static CH_WAITS size_t count_of(struct txn_scan scan, uint64_t timestamp)
{
    struct base_arena arena = { 0 };
    struct txn_page page = { .more = true, .read_at = timestamp };
    size_t count = 0;
    page.read_at = compare_bulk(scan, timestamp, &arena);
    for (scan.count_only = true; page.more; txn_scan_advance(&scan, &page)) {
        struct txn_scan covered = { .start = scan.start, .end = scan.end };
        struct txn_page rows;
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), &arena, &page));
        if (page.more)
            *(scan.descending ? &covered.start : &covered.end) = page.next;
        OK(txn_scan(client, "db", page.read_at, &covered, soon(), &arena, &rows));
        cr_assert_eq(page.count, rows.count, "%zu counted, %zu scanned", page.count, rows.count);
        cr_assert(!page.rows && (!scan.limit || page.count <= scan.limit));
        count += page.count;
    }
    base_arena_free(&arena);
    return count;
}

static CH_WAITS void count_around_writes(const char *probe)
{
    const struct txn_scan all = { .start = BASE_BYTES_LIT("a") };
    tablet_double_plain_answers(world->tablet, true);
    set("a1=1 a2=1 a3=1");
    uint64_t first = set("b1=1 b2=1 b3=1 c1=1 c2=1 c3=1");
    rest(CH_S);
    cr_assert_eq(count_of(all, 0), 9);
    cr_assert_eq(probes(probe), 1);
    tablet_double_faults(world->tablet, &(struct tablet_double_faults){ .slow_rows = 3 * CH_S });
    set("b2= c1= c2= c4=1");
    cr_assert_eq(count_of(all, 0), 7);
    cr_assert_eq(probes(probe), 1, "the table lacks a commit");
    rest(5 * CH_S);
    cr_assert_eq(count_of(all, 0), 7);
    cr_assert_eq(count_of(all, first), 9);
    cr_assert_eq(probes(probe), 3);
    tablet_double_plain_answers(world->tablet, false);
    for (size_t limit = 1; limit < 9; limit++)
        for (int down = 0; down < 2; down++)
            cr_assert_eq(
                count_of((struct txn_scan){ all.start, BASE_BYTES_LIT("c4"), down, .limit = limit },
                         0),
                6);
}

static void counted(void *arg)
{
    CH_FIBER_ENTRY();
    count_around_writes("txlayer range counted by the table");
    cr_assert(probes("txlayer run passed on"));
}

Test(scans, the_table_counts_only_when_it_has_every_commit)
{
    /* R7 */
    run(counted, 1, counting);
}

static void counted_spread(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    count_around_writes("txlayer spread range counted by the table");
    cr_assert(probes("txlayer spread run passed on"));
}

Test(scans, the_table_counts_only_when_it_has_the_commits_of_all_owners)
{
    run(counted_spread, 3, counting);
}

static void counted_long(void *arg)
{
    CH_FIBER_ENTRY();
    static char key[5001];
    uint64_t at = set("a1=1 a2=1 a3=1 c1=1 c2=1 c3=1");
    memset(key, 'b', sizeof(key) - 1);
    for (key[4999] = '1'; key[4999] <= '5'; key[4999]++)
        OK(put(key, "1", &at));
    rest(CH_S);
    key[4999] = '3';
    for (size_t limit = 0; limit < 12; limit++) {
        cr_assert_eq(count_of((struct txn_scan){ .limit = limit }, at), 11);
        cr_assert_eq(count_of((struct txn_scan){ base_bytes_str(key), .limit = limit }, at), 6);
        cr_assert_eq(count_of((struct txn_scan){ .end = base_bytes_str(key), .limit = limit }, at),
                     5);
    }
}

Test(scans, long_keys_that_share_a_row_of_the_table_count_once_each)
{
    run(counted_long, 1, counting);
}

/* ---- long walks ---- */

static void walked(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct txn_page page;
    const struct txn_mapping mapping = { BASE_BYTES_LIT("c"), 1, .rows_max = 9, .bytes_max = 99 };
    struct txn_scan scan = { BASE_BYTES_LIT("b"), BASE_BYTES_LIT("c"), .mapping = &mapping };
    set("b1=. c1=one");
    rest(3 * CH_S);
    restart();
    present();
    rest(3 * CH_S);
    for (int i = 0; i < 4; i++) {
        uint64_t reads = tablet_double_counts(world->tablet).reads;
        scan.bulk = i < 2;
        OK(txn_scan(client, "db", 0, &scan, soon(), &arena, &page));
        cr_assert(page.mapped_count == 1 && base_bytes_eq_str(page.mapped[0].value, "one"));
        cr_assert_eq(tablet_double_counts(world->tablet).reads - reads, i < 3 ? 2 : 0, "scan %d",
                     i);
    }
    base_arena_free(&arena);
}

Test(scans, a_long_walk_fills_neither_the_page_cache_nor_the_row_cache)
{
    run(walked, 1, fixed);
}

Test(scans, a_packed_page_is_read_whole_or_refused)
{
    struct base_arena arena = { 0 };
    struct txn__page_row rows[] = { { BASE_BYTES_LIT("a"), BASE_BYTES_LIT("1"), 7 },
                                    { BASE_BYTES_LIT("b"), BASE_BYTES_EMPTY, 8 } };
    const struct txn__page sent = { .arena = &arena, .rows = rows, .count = 2 };
    Strata__Txlayer__V1__Value *value = TXN__MESSAGE(&arena, Value, value);
    value->found = true;
    value->value = ch_data_str("v");
    Strata__Txlayer__V1__ScanReply reply = STRATA__TXLAYER__V1__SCAN_REPLY__INIT;
    struct txn_page page;
    txn__page_to_reply(&sent, &value, 1, &reply);
    OK(txn__page_of_reply(&reply, true, &arena, &page));
    cr_assert(page.count == 2 && !page.rows);
    OK(txn__page_of_reply(&reply, false, &arena, &page));
    cr_assert(page.count == 2 && page.mapped_count == 1 && page.rows[1].timestamp == 8);
    cr_assert(base_bytes_eq_str(page.rows[0].value, "1") &&
              base_bytes_eq_str(page.rows[1].key, "b"));
    cr_assert(page.mapped[0].found && base_bytes_eq_str(page.mapped[0].value, "v"));
    while (reply.packed_rows.len--)
        cr_assert_eq(base_status_drop(txn__page_of_reply(&reply, false, &arena, &page)),
                     BASE_INTERNAL);
    base_arena_free(&arena);
}

/* A scan of the keys from "b" to before "f", with a limit of three. Each row's key is one
 * letter. */
struct answer {
    bool descending;
    const char *keys;
    const char *next; /* NULL: the page has no `more` */
    bool is_right;
};
enum form { PACKED, AS_RUN, FORMS };

static enum base_code take_answer(const struct answer *answer, enum form form)
{
    Strata__Txlayer__V1__ScanRequest request = STRATA__TXLAYER__V1__SCAN_REQUEST__INIT;
    Strata__Txlayer__V1__ScanReply reply = STRATA__TXLAYER__V1__SCAN_REPLY__INIT;
    struct base_arena arena = { 0 };
    struct base_buf run = { 0 };
    struct txn__page_row rows[4];
    const struct txn__page sent = { .arena = &arena, .rows = rows, .count = strlen(answer->keys) };
    struct txn_page page;
    request.start = ch_data_str("b");
    request.end = ch_data_str("f");
    request.limit = 3;
    request.descending = answer->descending;
    for (size_t i = 0; i < sent.count; i++) {
        rows[i] = (struct txn__page_row){ .key = base_bytes(answer->keys + i, 1) };
        if (form == AS_RUN)
            base_run_put(&run, &(struct base_run_row){ .rest = rows[i].key });
    }
    reply.run = ch_data_of(base_buf_keep(&arena, &run));
    reply.count = form == AS_RUN ? sent.count : 0;
    reply.more = answer->next != NULL;
    reply.next = ch_data_str(answer->next ? answer->next : "");
    txn__page_to_reply(&sent, NULL, 0, &reply);
    enum base_code code = base_status_drop(txn__page_of_scan(&request, &reply, &arena, &page));
    base_arena_free(&arena);
    return code;
}

/* Joins and cursors would give wrong answers from such a page, so the client refuses it. */
Test(scans, a_page_that_breaks_the_contract_is_an_error)
{
    static const struct answer answers[] = {
        { false, "bce", NULL, true },
        { false, "bc", "d", true },
        { false, "", "f", true },
        { true, "ecb", NULL, true },
        { true, "ed", "d", true },
        { true, "", "b", true },
        { false, "bcde", NULL },
        { false, "cb", NULL },
        { false, "cc", NULL },
        { false, "ab", NULL },
        { false, "ef", NULL },
        { false, "bc", "c" },
        { false, "", "b" },
        { false, "", "a" },
        { false, "", "g" },
        { false, "", "" },
        { true, "cd", NULL },
        { true, "fe", NULL },
        { true, "ba", NULL },
        { true, "ec", "d" },
        { true, "", "f" },
        { true, "", "a" },
        { true, "", "g" },
        { true, "", "" },
    };
    for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++)
        for (enum form form = 0; form < FORMS; form++) {
            const struct answer *answer = &answers[i];
            bool run_descends = form == AS_RUN && answer->descending && strlen(answer->keys) > 1;
            cr_assert_eq(take_answer(answer, form),
                         answer->is_right && !run_descends ? BASE_OK : BASE_INTERNAL,
                         "answer %zu in form %d", i, form);
        }
}
