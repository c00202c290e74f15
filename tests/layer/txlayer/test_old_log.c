/* test_old_log.c: the log that commit e6214b0 kept in the table txlog. What it acknowledged must be
 * there, also when its data table lacked it, and nothing else may appear. */
#include <inttypes.h>

#include "base/codec.h"
#include "calls.h"
#include "memory/database.h"
#include "tables/request.h"
#include "tables/tables.h"

enum { BARRIER = 1, BATCH = 2, MORE = 1, SHARDS = 4 };

static struct base_arena arena;
static struct tab_client *tablet;
static uint64_t base_us; /* the old commits have timestamps from here on */

static CH_WAITS void cell_put(const char *row, const char *column, struct base_buf *value)
{
    struct txn__mutate mutate;
    base_buf_put_le32(value, base_crc32c(0, value->data, value->len));
    txn__mutate_init(&mutate, &arena, BASE_BYTES_LIT(TAB_OWN_INSTANCE "/tables/txlog"), 1);
    row = base_arena_printf(&arena, "%04x/%s", txn__shard_of(BASE_BYTES_LIT("db"), SHARDS), row);
    txn__mutate_add(&mutate, base_bytes_str(row),
                    txn__set_cell(&arena, base_bytes_str(column), 0, base_buf_bytes(value)));
    OK(tab_mutate_rows(tablet, mutate.request, soon()));
    base_buf_free(value);
}

static CH_WAITS void checkpoint_put(uint64_t position, uint64_t epoch)
{
    struct base_buf value = { 0 };
    base_buf_put_u8(&value, 1);
    base_buf_put_le64(&value, position);
    base_buf_put_le64(&value, epoch);
    base_buf_put_le64(&value, base_us);
    base_buf_put_le64(&value, base_us);
    cell_put("c", "checkpoint", &value);
}

static CH_WAITS void entry_put(uint64_t position, uint64_t epoch, uint8_t kind, uint8_t flags,
                               struct base_bytes body)
{
    struct base_buf value = { 0 };
    base_buf_put(&value, (uint8_t[]){ 1, kind, flags, 0 }, 4);
    base_buf_put_le64(&value, epoch);
    base_buf_put_le64(&value, position);
    base_buf_put_le64(&value, base_us + position);
    base_buf_put_bytes(&value, body);
    cell_put(base_arena_printf(&arena, "l/%016" PRIx64, position),
             base_arena_printf(&arena, "%016" PRIx64 "e", epoch), &value);
}

/* A batch that sets `key` to "old". */
static struct base_bytes batch_of(const char *key)
{
    struct txn__logged_write write = { .key = base_bytes_str(key), .value = BASE_BYTES_LIT("old") };
    struct base_buf body = { 0 };
    txn__logged_encode(&(struct txn__logged){ .database = BASE_BYTES_LIT("db"),
                                              .timestamp = base_us + 1,
                                              .writes = &write,
                                              .write_count = 1 },
                       &body);
    struct base_bytes bytes = base_bytes_dup(&arena, base_buf_bytes(&body));
    base_buf_free(&body);
    return bytes;
}

static CH_WAITS void log_begin(int64_t ahead_s)
{
    static const struct tab_family_def family = { TXN__FAMILY, 0 };
    base_us = (uint64_t)(ch_wall_us(env()) + ahead_s * 1000000);
    tablet = tab_client_new(env(), &(struct tab_client_options){ .target = "/local/tabletserver" });
    OK(tab_ensure_table(tablet, TAB_OWN_INSTANCE, "txlog", &family, 1, soon()));
}

static CH_WAITS void log_end(void)
{
    tab_client_free(tablet);
    base_arena_free(&arena);
    restart();
}

static void acknowledged(void *arg)
{
    CH_FIBER_ENTRY();
    enum { MANY = 600 }; /* several pages */
    uint64_t at = 1;
    log_begin(100); /* its clock was ahead */
    struct base_bytes cut = batch_of("in pieces"), head = base_bytes(cut.data, 5);
    entry_put(at, 3, BATCH, 0, batch_of("before the checkpoint"));
    checkpoint_put(at, 3);
    for (int i = 0; i < MANY; i++)
        entry_put(++at, 3, BATCH, 0, batch_of(base_arena_printf(&arena, "%d", i)));
    entry_put(++at, 3, BATCH, MORE, batch_of("unfinished"));
    entry_put(++at, 3, BATCH, 0, batch_of("lost its position"));
    entry_put(at, 4, BARRIER, 0, BASE_BYTES_EMPTY);
    entry_put(++at, 4, BATCH, MORE, head);
    entry_put(++at, 4, BATCH, 0, base_bytes(cut.data + head.len, cut.len - head.len));
    entry_put(++at, 3, BATCH, 0, batch_of("of a deposed leader"));
    entry_put(++at, 4, BATCH, 0, batch_of("behind that"));
    log_end();
    cr_expect_str_eq(get_at("0", 0), "old");
    cr_expect_str_eq(get_at("599", 0), "old");
    cr_expect_str_eq(get_at("in pieces", 0), "old");
    cr_expect_str_eq(get_at("before the checkpoint", 0), "-");
    cr_expect_str_eq(get_at("unfinished", 0), "-");
    cr_expect_str_eq(get_at("lost its position", 0), "-");
    cr_expect_str_eq(get_at("of a deposed leader", 0), "-");
    cr_expect_str_eq(get_at("behind that", 0), "-");
    OK(put("0", "new", &at));
    restart();
    cr_expect_str_eq(get_at("0", 0), "new");
}

Test(old_log, acknowledged_commits_are_there_and_no_others)
{
    run(acknowledged, 3, NULL);
}

static void pruned(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    log_begin(-10);
    entry_put(1, 1, BATCH, 0, batch_of("a"));
    entry_put(3, 1, BATCH, 0, batch_of("behind a gap"));
    log_end();
    cr_expect_str_eq(get_at("a", 0), "old");
    cr_expect_str_eq(get_at("behind a gap", 0), "-");
    OK(put("a", NULL, &at));
    rest(120 * CH_S);
    OK(put("later", "1", &at)); /* the horizon follows the newest commit */
    rest(20 * CH_S);
    cr_assert_eq(tablet_double_cells(world->tablet, "txdata", base_bytes("db\0a", 4)), 0);
    restart();
    cr_expect_str_eq(get_at("a", 0), "-");
}

Test(old_log, a_row_that_was_deleted_and_pruned_stays_away)
{
    run(pruned, 1,
        (const char *const[]){ "--retention=20s", "--sweep-behind=5s", "--sweep-every=5s", NULL });
}
