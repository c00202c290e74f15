/* A damaged page of packed rows, from a tabletserver or a txserver, is refused, or its rows lie
 * within it. A tabletserver's rows are packed into the same bytes again. */
#include "client/packed.h"
#include "client/page.h"
#include "fuzz.h"
#include "base/run.h"

enum { ROWS_MAX = 8 };

static struct base_arena arena;

static struct base_bytes some_bytes(size_t least)
{
    return base_bytes("some\0bytes", least + fuzz_below(8));
}

static bool try_tablet_page(struct base_bytes bytes)
{
    struct tab_unpacker from = { bytes };
    struct base_buf again = { 0 };
    if (!tab_packed_is_well_formed(bytes))
        return false;
    while (tab_packed_take(&from)) {
        BASE_ASSERT(from.row.key.len > 0);
        for (size_t i = 0; i < from.row.cell_count; i++)
            tab_packed_put(&again, i ? BASE_BYTES_EMPTY : from.row.key, &from.row.cells[i]);
    }
    BASE_ASSERT(base_bytes_eq(base_buf_keep(&arena, &again), bytes));
    free(from.row.cells);
    return true;
}

static void tablet_page_put(struct base_buf *out)
{
    for (size_t n = fuzz_below(ROWS_MAX); n > 0; n--) {
        struct tab_cell cell = { some_bytes(1), some_bytes(0), some_bytes(0) };
        cell.timestamp_us = (int64_t)fuzz_next();
        tab_packed_put(out, out->len && fuzz_below(2) ? BASE_BYTES_EMPTY : some_bytes(1), &cell);
    }
}

static bool try_scan_reply(struct base_bytes bytes)
{
    Strata__Txlayer__V1__ScanReply *reply;
    struct txn_page page;
    if (base_status_drop(ch_proto_decode(&strata__txlayer__v1__scan_reply__descriptor, bytes,
                                         &arena, (ProtobufCMessage **)&reply)) != BASE_OK)
        return false;
    enum base_code code = base_status_drop(txn__page_of_reply(reply, false, &arena, &page));
    fuzz_check_arena(&arena, bytes.len);
    if (code == BASE_INTERNAL)
        return false;
    BASE_ASSERT(code == BASE_OK && page.mapped_count <= page.count);
    for (size_t i = 0; i < page.count; i++) {
        if (!reply->run.len)
            fuzz_check_within(page.rows[i].key, ch_bytes_of(reply->packed_rows));
        fuzz_check_within(page.rows[i].value,
                          ch_bytes_of(reply->run.len ? reply->run : reply->packed_rows));
        if (i < page.mapped_count)
            fuzz_check_within(page.mapped[i].value, ch_bytes_of(reply->packed_mapped));
    }
    return true;
}

static void scan_reply_put(struct base_buf *out)
{
    Strata__Txlayer__V1__ScanReply reply = STRATA__TXLAYER__V1__SCAN_REPLY__INIT;
    Strata__Txlayer__V1__Value value = STRATA__TXLAYER__V1__VALUE__INIT, *mapped[ROWS_MAX];
    struct txn__page_row rows[ROWS_MAX];
    struct txn__page page = { .arena = &arena, .rows = rows, .count = fuzz_below(ROWS_MAX) };
    value.found = true;
    value.value = ch_data_of(some_bytes(0));
    for (size_t i = 0; i < page.count; i++) {
        rows[i] = (struct txn__page_row){ some_bytes(1), some_bytes(0), fuzz_next() };
        mapped[i] = &value;
    }
    if (fuzz_below(3) == 0) {
        struct base_buf run = { 0 };
        for (; reply.count < page.count; reply.count++) {
            const uint8_t rest[] = { 'z', 'a' }; /* so the keys ascend */
            base_run_put(&run, &(struct base_run_row){ reply.count, base_bytes(rest, sizeof(rest)),
                                                       some_bytes(0), (int64_t)fuzz_next() });
        }
        reply.run = ch_data_of(base_buf_keep(&arena, &run));
    }
    txn__page_to_reply(&page, mapped, fuzz_below(page.count + 1), &reply);
    ch_proto_encode(&reply.base, out);
}

static bool one_round(void)
{
    struct base_buf bytes = { 0 };
    bool of_tablet = fuzz_below(2);
    bool (*try)(struct base_bytes) = of_tablet ? try_tablet_page : try_scan_reply;
    (of_tablet ? tablet_page_put : scan_reply_put)(&bytes);
    BASE_ASSERT(try(base_buf_bytes(&bytes)));
    bool accepted = fuzz_try_damaged(&bytes, try);
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
