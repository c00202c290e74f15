/* data_read.c: the handlers of ReadRows, and of ReadRow, by which another tabletserver asks for a
 * single row. They bill a read (server/read/read.h), and send its statistics. */
#include <sys/param.h>

#include "server/read/read.h"
#include "tablet/client_chunks.h"

static CH_WAITS struct base_status send_stats(struct tab_read *read)
{
    if (!tab_read_wants_stats(read->request))
        return BASE_STATUS_OK;
    Google__Bigtable__V2__ReadRowsResponse message = GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__INIT;
    Google__Bigtable__V2__RequestStats stats = GOOGLE__BIGTABLE__V2__REQUEST_STATS__INIT;
    Google__Bigtable__V2__FullReadStatsView view = GOOGLE__BIGTABLE__V2__FULL_READ_STATS_VIEW__INIT;
    Google__Bigtable__V2__ReadIterationStats iteration =
        GOOGLE__BIGTABLE__V2__READ_ITERATION_STATS__INIT;
    Google__Bigtable__V2__RequestLatencyStats latency =
        GOOGLE__BIGTABLE__V2__REQUEST_LATENCY_STATS__INIT;
    Google__Protobuf__Duration duration = GOOGLE__PROTOBUF__DURATION__INIT;
    ch_time took = ch_now(read->server->env) - read->begun;
    duration.seconds = took / CH_S;
    duration.nanos = (int32_t)(took % CH_S);
    latency.frontend_server_latency = &duration;
    view.request_latency_stats = &latency;
    /* A server that failed in the middle has not said what it saw. */
    iteration.rows_seen_count = MAX(read->rows_seen, read->rows_returned);
    iteration.rows_returned_count = read->rows_returned;
    iteration.cells_seen_count = read->cells_seen;
    iteration.cells_returned_count = read->cells_returned;
    view.read_iteration_stats = &iteration;
    stats.stats_view_case = GOOGLE__BIGTABLE__V2__REQUEST_STATS__STATS_VIEW_FULL_READ_STATS_VIEW;
    stats.full_read_stats_view = &view;
    message.request_stats = &stats;
    return ch_call_send(read->call, &message);
}

/* `reply` is NULL for a stream. */
static CH_WAITS struct base_status serve(struct tab_server *server, struct ch_call *call,
                                         const Google__Bigtable__V2__ReadRowsRequest *request,
                                         Strata__Tablet__V1__ReadRowReply *reply)
{
    struct tab_read read = { .server = server,
                             .call = call,
                             .request = request,
                             .reply = reply,
                             .begun = ch_now(server->env),
                             .deadline = tab_call_deadline(server, call),
                             .hop = reply || tab_call_is_hop(call) };
    BASE_TRY(tab_may_read(call));
    struct base_status status = tab_read_begin(&read);
    if (!base_failed(status)) {
        tab_row_sender_init(&read.sender, &server->large_rows, call,
                            read.hop || ch_call_metadata(call, TAB_ROW_PARTS_KEY).len);
        status = tab_read_run(&read);
        tab_bill_read(call, read.rows_returned);
        if (!base_failed(status))
            status = send_stats(&read);
        tab_row_sender_destroy(&read.sender);
    }
    tab_read_end(&read);
    return status;
}

CH_WAITS struct base_status tab_on_read_rows(void *self, struct ch_call *call)
{
    void *request;
    BASE_TRY(ch_call_recv(call, NULL, &request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "ReadRows: no request");
    return serve(self, call, request, NULL);
}

CH_WAITS struct base_status tab_on_read_row(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    const Strata__Tablet__V1__ReadRowRequest *request = message;
    if (!request->read || !tab_read_fits_unary(request->read))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "ReadRow takes one row key, and returns no statistics");
    Strata__Tablet__V1__ReadRowReply *out = *reply = CH_MESSAGE(
        ch_call_arena(call), Strata__Tablet__V1__ReadRowReply, strata__tablet__v1__read_row_reply);
    struct base_status status = serve(self, call, request->read, out);
    if (out->large)
        base_status_free(&status);
    return status;
}
