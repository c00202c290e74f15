/* data_sample.c: SampleRowKeys and PingAndWarm. SampleRowKeys returns the ends of a table's
 * tablets, each with the bytes before it. For a table that was never split it adds a row. A range
 * or a view leaves out the keys and the tablets outside of it, and its end is the last key. */
#include "data.h"

#include <sys/param.h>

#include "google/bigtable/v2/bigtable.strata.h"
#include "sizes.h"
#include "tablet/tablet.h"

static CH_WAITS struct base_status send_sample(struct ch_call *call, struct base_bytes row,
                                               int64_t bytes)
{
    Google__Bigtable__V2__SampleRowKeysResponse response =
        GOOGLE__BIGTABLE__V2__SAMPLE_ROW_KEYS_RESPONSE__INIT;
    response.row_key = ch_data_of(row);
    response.offset_bytes = bytes;
    return ch_call_send(call, &response);
}

struct wanted {
    const Google__Bigtable__V2__SampleRowKeysRequest *request;
    struct tab_span *spans;
    size_t span_count;
    struct base_bytes last; /* the last sample; empty: the table's end */
};

static bool wants_some(const struct wanted *wanted, struct base_bytes start, struct base_bytes end)
{
    for (size_t i = 0; i < wanted->span_count; i++) {
        struct tab_span span = wanted->spans[i];
        if (tab_span_clip(&span, start, end))
            return true;
    }
    return false;
}

static CH_WAITS struct base_status offer(struct ch_call *call, const struct wanted *wanted,
                                         struct base_bytes row, int64_t bytes)
{
    bool inside = row.len && !base_bytes_eq(row, wanted->last) &&
                  wants_some(wanted, row, tab_key_after(ch_call_arena(call), row));
    return inside ? send_sample(call, row, bytes) : BASE_STATUS_OK;
}

/* ---- a row of a table that was never split ---- */

enum { ROWS_SEEN_MAX = 64 };

struct seen {
    struct base_arena *arena;
    struct base_bytes keys[ROWS_SEEN_MAX];
    int64_t before[ROWS_SEEN_MAX + 1]; /* the bytes that were seen before each row */
    size_t count;
};

static bool see(void *self, const struct tab_row *row)
{
    struct seen *seen = self;
    size_t bytes = row->key.len + (row->cell_count ? row->cells[0].value.len : 0);
    seen->before[seen->count + 1] = seen->before[seen->count] + (int64_t)bytes;
    seen->keys[seen->count++] = base_bytes_dup(seen->arena, row->key);
    return seen->count < ROWS_SEEN_MAX;
}

/* The middle one of the table's first rows; empty: it has none. A client reads them, because the
 * tablet may be anywhere. *offset counts only the first cell of each earlier row. */
static CH_WAITS struct base_status some_row(struct tab_server *server, const struct wanted *wanted,
                                            ch_time deadline, struct base_arena *arena,
                                            struct base_bytes *row, int64_t *offset)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowFilter filter = GOOGLE__BIGTABLE__V2__ROW_FILTER__INIT;
    struct tab_client_options options = { .target = server->store.address };
    struct tab_client *client = tab_client_new(server->env, &options);
    struct seen seen = { .arena = arena };
    request.table_name = wanted->request->table_name;
    request.materialized_view_name = wanted->request->materialized_view_name;
    request.rows = tab_rowset_make(wanted->spans, wanted->span_count, arena);
    request.rows_limit = ROWS_SEEN_MAX;
    request.filter = &filter;
    filter.filter_case = GOOGLE__BIGTABLE__V2__ROW_FILTER__FILTER_CELLS_PER_ROW_LIMIT_FILTER;
    filter.cells_per_row_limit_filter = 1;
    struct base_status status = tab_read_rows(client, &request, deadline, see, &seen);
    tab_client_free(client);
    *row = seen.count ? seen.keys[seen.count / 2] : BASE_BYTES_EMPTY;
    *offset = seen.before[seen.count / 2];
    return status;
}

static CH_WAITS struct base_status sample(struct tab_server *server, struct ch_call *call,
                                          struct tab_schema *schema, const struct wanted *wanted)
{
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = tab_call_deadline(server, call);
    Strata__Tablet__V1__TabletMeta **tablets;
    size_t count;
    int64_t bytes = 0;
    BASE_TRY(tab_meta_list_tablets(server->store.metadata, schema->table, deadline, arena, &tablets,
                                   NULL, &count));
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (wants_some(wanted, ch_bytes_of(tablets[i]->start), ch_bytes_of(tablets[i]->end)))
            tablets[kept++] = tablets[i];
    const int64_t *sizes = tab_tablet_sizes(server, tablets, kept, deadline, arena);
    if (count == 1 && kept == 1 && !wanted->request->authorized_view_name.len) {
        struct base_bytes row;
        int64_t offset;
        BASE_TRY(some_row(server, wanted, deadline, arena, &row, &offset));
        BASE_TRY(offer(call, wanted, row, MIN(offset, sizes[0] / 2))); /* files are compressed */
    }
    for (size_t i = 0; i < kept; i++) {
        bytes += sizes[i];
        BASE_TRY(offer(call, wanted, ch_bytes_of(tablets[i]->end), bytes));
    }
    return send_sample(call, wanted->last, bytes);
}

static struct base_status find_wanted(const struct tab_schema *schema, struct base_arena *arena,
                                      struct wanted *wanted)
{
    Google__Bigtable__V2__RowRange *range = wanted->request->row_range;
    Google__Bigtable__V2__RowSet rows = { .n_row_ranges = range != NULL, .row_ranges = &range };
    const tab_subset *subset;
    BASE_TRY(tab_subset_find(schema, wanted->request->authorized_view_name, &subset));
    BASE_TRY(tab_rowset_spans(&rows, arena, &wanted->spans, &wanted->span_count));
    tab_subset_clip(subset, arena, &wanted->spans, &wanted->span_count);
    if (range && range->end_key_case) /* the open and the closed key are members of one union */
        wanted->last = ch_bytes_of(range->end_key_open);
    else if (wanted->span_count)
        wanted->last = wanted->spans[wanted->span_count - 1].end;
    return BASE_STATUS_OK;
}

CH_WAITS struct base_status tab_on_sample_row_keys(void *self, struct ch_call *call)
{
    struct tab_server *server = self;
    Google__Bigtable__V2__SampleRowKeysRequest *request;
    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "SampleRowKeys: no request");
    struct wanted wanted = { request };
    struct tab_schema *schema;
    struct tab_read_names names = { request->table_name, request->authorized_view_name,
                                    request->materialized_view_name };
    BASE_TRY(tab_read_schema(server, call, names, true, &schema));
    struct base_status status = find_wanted(schema, ch_call_arena(call), &wanted);
    if (!base_failed(status))
        status = sample(server, call, schema, &wanted);
    tab_schema_unref(schema);
    return status;
}

static struct base_status on_ping(void *self, struct ch_call *call, const void *request,
                                  void **reply)
{
    const Google__Bigtable__V2__PingAndWarmRequest *ping = request;
    if (ping->name.len == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "PingAndWarm: name must be set");
    *reply = CH_MESSAGE(ch_call_arena(call), Google__Bigtable__V2__PingAndWarmResponse,
                        google__bigtable__v2__ping_and_warm_response);
    return BASE_STATUS_OK;
}

void tab_register_data(struct tab_server *server)
{
    const struct ch_service *service = &google__bigtable__v2__bigtable__service;
    const struct ch_method *methods = service->methods;
    ch_server_add_service(server->rpc, service);
    ch_server_handle(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__MUTATE_ROW],
                     tab_on_mutate_row, server);
    ch_server_handle(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__CHECK_AND_MUTATE_ROW],
                     tab_on_check_and_mutate, server);
    ch_server_handle(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__READ_MODIFY_WRITE_ROW],
                     tab_on_read_modify_write, server);
    ch_server_handle(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__PING_AND_WARM], on_ping,
                     server);
    ch_server_handle_stream(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__MUTATE_ROWS],
                            tab_on_mutate_rows, server);
    ch_server_handle_stream(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__READ_ROWS],
                            tab_on_read_rows, server);
    ch_server_handle_stream(server->rpc, &methods[GOOGLE__BIGTABLE__V2__BIGTABLE__SAMPLE_ROW_KEYS],
                            tab_on_sample_row_keys, server);
}
