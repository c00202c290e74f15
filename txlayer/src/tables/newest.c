/* newest.c: finds the greatest timestamps of a database's rows (tables.h). */
#include <stdlib.h>

#include "request.h"
#include "tables.h"

enum { PAGE_ROWS = 20000, PAGE_S = 60 };

static int descending(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

static void newest_trim(struct txn__newest *newest)
{
    qsort(newest->at, newest->count, sizeof(*newest->at), descending);
    if (newest->count > TXN__NEWEST_KEPT)
        newest->count = TXN__NEWEST_KEPT;
}

struct page {
    struct txn__newest *newest;
    struct base_buf next; /* the row key at which the next page begins */
    size_t rows;
};

static bool on_row(void *arg, const struct tab_row *row)
{
    struct page *page = arg;
    struct txn__newest *newest = page->newest;
    for (size_t i = 0; i < row->cell_count; i++) {
        uint64_t timestamp = (uint64_t)row->cells[i].timestamp_us / TXN__TIMESTAMP_SCALE;
        if (newest->count == 2 * TXN__NEWEST_KEPT)
            newest_trim(newest);
        newest->at[newest->count++] = timestamp;
    }
    base_buf_clear(&page->next);
    base_buf_put_bytes(&page->next, row->key);
    base_buf_put(&page->next, "", 1);
    page->rows++;
    return true;
}

struct base_status txn__data_newest(struct txn__tables *tables, struct base_bytes database,
                                    struct txn__newest *newest)
{
    struct page page = { .newest = newest, .rows = PAGE_ROWS };
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    txn__full_key(database, BASE_BYTES_EMPTY, &page.next);
    while (page.rows == PAGE_ROWS && !base_failed(status)) {
        base_arena_reset(&arena);
        Google__Bigtable__V2__ReadRowsRequest *request =
            txn__read_request(&arena, tables->data_name);
        txn__read_range(&arena, request, base_bytes_dup(&arena, base_buf_bytes(&page.next)),
                        txn__full_end_in(&arena, database, BASE_BYTES_EMPTY));
        txn__filter *filters[] = { txn__filter_newest(&arena, TXN__NEWEST_KEPT),
                                   txn__filter_strip(&arena) };
        request->filter = txn__filter_chain(&arena, filters, 2);
        request->rows_limit = PAGE_ROWS;
        page.rows = 0;
        status = tab_read_rows(tables->client, request, ch_in(tables->env, PAGE_S * CH_S), on_row,
                               &page);
    }
    newest_trim(newest);
    base_buf_free(&page.next);
    base_arena_free(&arena);
    return base_status_wrap(status, "read the timestamps of database %.*s", BASE_FMT(database));
}
