/* ranges.c: see ranges.h. DropRowRange takes only a prefix, so a range may need several calls. Each
 * pauses a tablet, so none is made for tombstones, which MVCC garbage collection removes. */
#include "ranges.h"

#include "request.h"
#include "tablet/drop.h"

/* The shortest prefix of `row` whose rows all lie in the range. Empty: there is none. */
static struct base_bytes prefix_within(struct txn__row_range range, struct base_bytes row)
{
    for (size_t len = 1; len <= row.len && base_bytes_cmp(row, range.to) < 0; len++) {
        struct base_bytes prefix = base_bytes(row.data, len);
        if (base_bytes_cmp(range.from, prefix) <= 0 && !base_bytes_starts_with(range.to, prefix))
            return prefix;
    }
    return BASE_BYTES_EMPTY;
}

struct base_status txn__data_drop_first(struct txn__tables *tables,
                                        const struct txn__row_range *ranges, size_t count,
                                        ch_time deadline, bool *dropped)
{
    struct base_arena arena = { 0 };
    struct base_bytes prefix = BASE_BYTES_EMPTY;
    struct tab_row *rows;
    size_t found;
    txn__filter *live[] = { txn__filter_newest(&arena, 1),
                            txn__filter_values(&arena, BASE_BYTES_LIT("\1"), BASE_BYTES_LIT("\2")),
                            txn__filter_first(&arena), txn__filter_strip(&arena) };
    Google__Bigtable__V2__ReadRowsRequest *request = txn__read_request(&arena, tables->data_name);
    request->filter = txn__filter_chain(&arena, live, 4);
    request->rows_limit = 1;
    for (size_t i = 0; i < count; i++)
        txn__read_range(&arena, request, ranges[i].from, ranges[i].to);
    struct base_status status =
        tab_read_all(tables->client, request, deadline, &arena, &rows, &found);
    for (size_t i = 0; i < count && !base_failed(status) && found && !prefix.len; i++)
        prefix = prefix_within(ranges[i], rows[0].key);
    if (prefix.len)
        status = tab_drop_prefix(tables->client, tables->data_name, prefix, deadline);
    *dropped = prefix.len && !base_failed(status);
    base_arena_free(&arena);
    return base_status_wrap(status, "drop a range of rows");
}
