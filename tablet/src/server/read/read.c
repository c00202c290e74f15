/* read.c: see read.h.
 *
 * Invariants:
 * 1. A committed row is never sent again. After a move, the read resumes after the last committed
 *    row.
 * 2. A row that was begun but not committed is taken back before anything else is sent.
 * 3. A read uses the memory of one message (chunk.h), one large row (rowsend.h), and its blocks and
 *    its filter's cells (claim.h). It takes its row back before it waits for the turn, because the
 *    turn's holder may wait for that row's memory, here or at another server.
 * 4. Rows are read from one view at one snapshot, until the tablet has a newer view.
 * 5. What a read holds counts against its reservation (chassis/reservation.h). Small rows are sent
 *    before they outgrow it. For a larger row, the read takes the row back, frees all that it
 *    holds, and waits for its grant.
 * 6. A direct read (direct.h) commits a row by handing it to its consumer, and sends nothing. */
#include "read.h"

#include <sys/param.h>

#include "chassis/reservation.h"
#include "chassis/sim.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "server/store/loan.h"
#include "strata/tablet/v1/tablet.strata.h"

enum {
    SPANS_A_CALL = 2000,
    /* A filter may leave little of large rows. If that waited until it fills a message, a reader
     * whose time ends before would get nothing, each time it tries. */
    GATHER_MS = 250,
    CLIENT_SPANS_MAX = 200000 /* sorting them holds the loop */
};

/* `returned`: the row has cells in the answer. */
static void note_done(struct tab_read *read, struct base_bytes row, bool returned)
{
    base_buf_set(&read->done, row);
    read->any_done = true;
    read->rows_returned += returned;
    if (returned && read->left > 0)
        read->left--;
}

/* A reply holds one message. If the row needs more, the failure stops the read. */
static struct base_status put_reply(struct tab_read *read,
                                    const Google__Bigtable__V2__ReadRowsResponse *message)
{
    read->reply->large = !message->chunks[message->n_chunks - 1]->commit_row;
    if (read->reply->large)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "the row needs several messages");
    read->reply->row = (Google__Bigtable__V2__ReadRowsResponse *)ch_proto_copy(
        &message->base, ch_call_arena(read->call));
    return BASE_STATUS_OK;
}

static void release_rows(struct tab_read *read)
{
    ch_reservation_give(read->reserved);
    read->reserved = 0;
}

/* A direct read has no chunks, so then this sends nothing. */
static CH_WAITS struct base_status send(struct tab_read *read, bool all)
{
    const Google__Bigtable__V2__ReadRowsResponse *message;
    struct base_status status = BASE_STATUS_OK;
    while (!base_failed(status) && (message = tab_chunker_take(&read->chunker, all))) {
        status = tab_store_check(&read->server->store);
        if (!base_failed(status))
            status = read->reply ? put_reply(read, message)
                                 : tab_row_sender_send(&read->sender, message);
    }
    release_rows(read);
    read->broken = read->broken || base_failed(status);
    return status;
}

/* Gives the feed's row to the consumer. False: the consumer has paused the read. */
static CH_WAITS bool hand_over(struct tab_read *read)
{
    struct tab_row_feed *feed = read->feed;
    note_done(read, feed->row.key, true);
    read->paused = !feed->consumer.take(feed->consumer.self, &feed->row);
    return !read->paused;
}

/* This failure ends the piece, so that the read frees its cursor or its stream. */
static struct base_status pause_status()
{
    return base_status_make(BASE_ABORTED, "the read is paused");
}

static struct base_status stop_for_grant(struct tab_read *read)
{
    read->needs_grant = true;
    return base_status_make(BASE_ABORTED, "the memory for large reads is full");
}

/* The rows that are not sent yet have so many bytes now. Fewer than `gather_bytes` always fit. */
static struct base_status reserve_rows(struct tab_read *read, size_t bytes)
{
    if (bytes < read->gather_bytes || bytes <= read->reserved)
        return BASE_STATUS_OK;
    if (!ch_reservation_take(bytes - read->reserved))
        return stop_for_grant(read);
    read->reserved = bytes;
    return BASE_STATUS_OK;
}

/* Begins the read's reservation, and its chunker. It holds no rows and no blocks. */
static CH_WAITS struct base_status reserve(struct tab_read *read)
{
    tab_chunker_init(&read->chunker);
    read->chunker.limit =
        ch_sim_threshold(read->server->env, "tablet message bytes", 256, read->chunker.limit);
    ch_reservation_begin((struct ch_reservation_terms){
        .grant_bytes = TAB_GRANT_BYTES, .reads = 1, .forwards = !read->hop });
    if (read->needs_grant) {
        read->needs_grant = false;
        ch_sim_probe(read->server->env, "tablet read outgrew its allowance");
        BASE_TRY(ch_reservation_wait(ch_call_deadline(read->call)));
    }
    /* The other half is for the row that reaches this size. */
    read->gather_bytes = ch_reservation_room() / 2;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status take_row_back(struct tab_read *read)
{
    tab_chunker_drop_row(&read->chunker);
    BASE_TRY(send(read, true));
    return read->feed ? tab_row_feed_drop(read->feed) : tab_row_sender_reset(&read->sender);
}

/* Moves on when the current span is read as far as it lies in the tablet [start, end). */
static void pass_tablet(struct tab_read *read, struct base_bytes start, struct base_bytes end)
{
    struct tab_span *span = &read->spans[read->at];
    if (read->reversed && base_bytes_cmp(span->start, start) < 0)
        span->end = base_bytes_dup(ch_call_arena(read->call), start);
    else if (!read->reversed && end.len && tab_range_holds(BASE_BYTES_EMPTY, span->end, end))
        span->start = base_bytes_dup(ch_call_arena(read->call), end);
    else
        read->at += read->reversed ? -1 : 1;
}

/* What is left of a span: what follows (reversed: precedes) the last row done. */
static bool rest_of_span(struct tab_read *read, size_t at, struct tab_span *span)
{
    *span = read->spans[at];
    if (!read->any_done)
        return true;
    struct base_bytes done = base_buf_bytes(&read->done);
    if (read->reversed) /* a copy, because `done` changes while the span is read */
        return tab_span_clip(span, BASE_BYTES_EMPTY, base_bytes_dup(&read->piece, done));
    return tab_span_clip(span, tab_key_after(&read->piece, done), BASE_BYTES_EMPTY);
}

/* ---- here ---- */

static void on_cell(void *self, const struct tab_out_cell *cell)
{
    struct tab_read *read = self;
    read->cells_returned++;
    if (read->feed)
        tab_row_feed_cell(read->feed, cell);
    else
        tab_chunker_cell(&read->chunker, cell);
}

/* The rows that the read holds have grown to `bytes`. `more`: further cells may follow, so a large
 * row cannot wait for its end to be sent or counted. */
static CH_WAITS struct base_status note_growth(struct tab_read *read, size_t bytes, bool more)
{
    struct tab_row_feed *feed = read->feed;
    BASE_TRY(reserve_rows(read, bytes));
    if (!more || bytes < read->chunker.limit)
        return BASE_STATUS_OK;
    return feed ? feed->consumer.count_memory(feed->consumer.self) : send(read, false);
}

static CH_WAITS struct base_status end_sent_row(struct tab_read *read, struct base_bytes row)
{
    note_done(read, row, tab_chunker_end_row(&read->chunker));
    ch_time now = ch_now(read->server->env);
    bool due = now - MAX(read->begun, read->sent) >= GATHER_MS * CH_MS;
    if (due)
        read->sent = now;
    return send(read, due || read->chunker.bytes >= read->gather_bytes);
}

static CH_WAITS struct base_status end_fed_row(struct tab_read *read, struct base_bytes row)
{
    if (read->reserved) /* From here on the consumer counts the row as its own memory. */
        release_rows(read);
    if (read->feed->row.cell_count > 0)
        return hand_over(read) ? BASE_STATUS_OK : pause_status();
    note_done(read, row, false);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_row(struct tab_read *read, struct tab_cursor *cursor,
                                            struct base_bytes row)
{
    int64_t cells_before = read->cells_seen;
    /* Each row is sent once and in order, through all seeks, views and tablets (invariant 1). */
    int order = base_bytes_cmp(row, base_buf_bytes(&read->done));
    BASE_ASSERT(!read->any_done || (read->reversed ? order < 0 : order > 0));
    cursor->tablet->load.rows++;
    tab_heat_count(read->server->env, read->schema, row, false);
    if (read->feed)
        tab_row_feed_begin(read->feed, row);
    else
        tab_chunker_begin_row(&read->chunker, row);
    bool more = tab_filter_begin(read->filter, row, ch_random(read->server->env), on_cell, read);
    while (more) {
        BASE_TRY(tab_filter_step(read->filter, &cursor->reader, &read->cells_seen, &more));
        size_t bytes = read->feed ? read->feed->bytes : read->chunker.bytes;
        if (bytes >= MIN(read->gather_bytes, read->chunker.limit))
            BASE_TRY(note_growth(read, bytes, more));
    }
    BASE_TRY(tab_row_reader_status(&cursor->reader));
    /* The count must not give away a row of which a view shows nothing. */
    read->rows_seen += !read->subset || read->cells_seen > cells_before;
    ch_count(read->server->store.rows_read, 1);
    return read->feed ? end_fed_row(read, row) : end_sent_row(read, row);
}

/* Reads one span within one tablet. *again: the tablet is no longer here or has a newer view, the
 * read needs a new turn, or it was cancelled. So look up the row again. */
static CH_WAITS struct base_status read_span_here(struct tab_read *read, struct tab_tablet *tablet,
                                                  const struct tab_span *span, bool *again)
{
    struct tab_cursor cursor;
    struct tab_loan loan;
    struct base_status status = BASE_STATUS_OK;
    struct base_bytes row;
    *again = false;
    struct tab_read_hint hint = tab_filter_hint(read->filter, read->subset);
    if (!read->reversed && !span->point) {
        hint.rows = (uint64_t)MAX(read->left, 0);
        hint.end = span->end;
    }
    tab_cursor_open(&cursor, tablet, span->point ? &span->start : NULL, hint);
    tab_loan_begin(&loan, tablet, read->call);
    cursor.claim.impatient = true;
    read->cursor = &cursor;
    read->sender.claim = &cursor.claim;
    tab_filter_limit(read->filter, &cursor.claim);
    if (read->needs_turn)
        status = tab_claim_turn(&cursor.claim);
    if (!read->reversed && !base_failed(status))
        tab_row_reader_seek(&cursor.reader, span->start);
    for (bool first = true; read->left != 0 && !base_failed(status); first = false) {
        struct base_bytes before = first ? span->end : base_buf_bytes(&read->done);
        bool found = read->reversed
                         ? tab_row_reader_prev_row(&cursor.reader, before, before.len == 0, &row)
                         : tab_row_reader_next_row(&cursor.reader, &row);
        if (!found)
            break;
        bool below = base_bytes_cmp(row, span->start) < 0;
        bool beyond = span->end.len && base_bytes_cmp(row, span->end) >= 0;
        BASE_ASSERT(read->reversed ? !beyond : !below); /* the seek did not fall short */
        if (below || beyond)
            break;
        if (tablet->state != TAB_SERVING || ch_cancelled() ||
            (!first && (tab_cursor_stale(&cursor) || tab_claim_is_over(&cursor.claim) ||
                        ch_reservation_is_over()))) {
            ch_sim_probe(read->server->env, "tablet scan took a new cursor");
            *again = true;
            break;
        }
        status = read_row(read, &cursor, row);
        ch_yield_if_long();
        if (span->point) /* the next row may be in a distant block */
            break;
    }
    tablet->reads++;
    read->cursor = nullptr;
    read->sender.claim = NULL;
    tab_filter_limit(read->filter, NULL);
    read->needs_grant = read->needs_grant || cursor.claim.lacks_grant;
    read->needs_turn = cursor.claim.refused && !read->needs_grant && !read->broken;
    status = tab_cursor_close(&cursor, status);
    tab_loan_end(&loan);
    if (read->needs_grant) /* also if the refusal came after the last row */
        *again = true;
    if (!read->needs_turn)
        return status;
    base_status_free(&status);
    /* The row is probably large, so its caller would have to queue again for a stream. */
    if (read->reply) {
        read->reply->large = true;
        return base_status_make(BASE_ABORTED, "the memory for large cells is full");
    }
    *again = true;
    return take_row_back(read);
}

/* ---- elsewhere ---- */

struct passing { /* the row being passed through */
    struct base_buf row;
    int64_t cells;
    const struct base_arena *memory; /* The message lies in this arena. */
};

static void note_chunks(struct tab_read *read, struct passing *passing,
                        const Google__Bigtable__V2__ReadRowsResponse *message)
{
    for (size_t i = 0; i < message->n_chunks; i++) {
        const Google__Bigtable__V2__ReadRowsResponse__CellChunk *chunk = message->chunks[i];
        if (chunk->row_key.len) {
            base_buf_set(&passing->row, ch_bytes_of(chunk->row_key));
        }
        passing->cells += chunk->value_size == 0;
        if (chunk->row_status_case ==
            GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_RESET_ROW)
            passing->cells = 0;
        if (chunk->row_status_case !=
            GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_COMMIT_ROW)
            continue;
        note_done(read, base_buf_bytes(&passing->row), true);
        read->cells_returned += passing->cells;
        passing->cells = 0;
    }
}

static void note_stats(struct tab_read *read, const Google__Bigtable__V2__FullReadStatsView *view)
{
    if (!view || !view->read_iteration_stats)
        return;
    read->rows_seen += view->read_iteration_stats->rows_seen_count;
    read->cells_seen += view->read_iteration_stats->cells_seen_count;
}

static CH_WAITS bool on_passed_row(void *self, const struct tab_row *row)
{
    struct tab_read *read = self;
    read->feed->row = *row;
    ch_yield_if_long();
    return hand_over(read);
}

/* A pause drops the message's further rows. They are not done, so they are asked for again. */
static CH_WAITS struct base_status feed_message(
    struct tab_read *read, const struct passing *passing,
    const Google__Bigtable__V2__ReadRowsResponse *message)
{
    ch_sim_probe(read->server->env, "sql rows read from another server");
    BASE_TRY(
        tab_row_feed_message(read->feed, message, passing->memory->bytes, on_passed_row, read));
    return read->paused ? pause_status() : BASE_STATUS_OK;
}

/* Passes another server's message on, unless it outgrows the reservation. */
static CH_WAITS struct base_status pass_message(
    struct tab_read *read, struct passing *passing,
    const Google__Bigtable__V2__ReadRowsResponse *message)
{
    size_t bytes = 0;
    for (size_t i = 0; i < message->n_chunks; i++)
        bytes += message->chunks[i]->row_key.len + message->chunks[i]->value.len;
    if (!ch_reservation_take(bytes))
        return stop_for_grant(read);
    struct base_status status = read->feed ? feed_message(read, passing, message)
                                           : tab_row_sender_send(&read->sender, message);
    ch_reservation_give(bytes);
    if (!base_failed(status) && !read->feed)
        note_chunks(read, passing, message);
    return status;
}

static CH_WAITS struct base_status pass_stream(struct tab_read *read,
                                               const struct tab_location *location,
                                               const Google__Bigtable__V2__ReadRowsRequest *request)
{
    struct ch_call_options options = tab_hop_options(read->server, ch_call_deadline(read->call));
    struct ch_client_stream *stream;
    BASE_TRY(ch_client_open(
        tab_metadata_peer(read->server->store.metadata, location->address),
        &google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__READ_ROWS],
        &options, &stream));
    struct base_arena arena = { 0 };
    struct passing passing = { .memory = &arena };
    struct base_status status = ch_stream_send(stream, request);
    if (!base_failed(status))
        status = ch_stream_close_send(stream);
    while (!base_failed(status)) {
        Google__Bigtable__V2__ReadRowsResponse *message;
        base_arena_reset(&arena);
        status = ch_stream_recv(stream, &arena, (void **)&message);
        /* That server cuts a reader that holds its turn while this one waits for memory. */
        if (status.code == BASE_CANCELLED && !ch_cancelled())
            status.code = BASE_UNAVAILABLE;
        if (base_failed(status) || !message)
            break;
        if (message->request_stats) /* they come in a message of their own */
            note_stats(read, message->request_stats->full_read_stats_view);
        else
            status = pass_message(read, &passing, message);
        bool in_row = read->feed ? read->feed->chunks.in_row : read->sender.in_row;
        if (!base_failed(status) && arena.bytes > TAB_SMALL_BLOCK && !in_row &&
            ch_reservation_is_over())
            status = stop_for_grant(read);
    }
    ch_stream_free(stream);
    base_arena_free(&arena);
    base_buf_free(&passing.row);
    return status;
}

bool tab_read_wants_stats(const Google__Bigtable__V2__ReadRowsRequest *request)
{
    return request->request_stats_view ==
           GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__REQUEST_STATS_VIEW__REQUEST_STATS_FULL;
}

bool tab_read_fits_unary(const Google__Bigtable__V2__ReadRowsRequest *request)
{
    return request->rows && request->rows->n_row_keys == 1 && request->rows->n_row_ranges == 0 &&
           !tab_read_wants_stats(request);
}

static CH_WAITS struct base_status pass_row(struct tab_read *read,
                                            const struct tab_location *location,
                                            Google__Bigtable__V2__ReadRowsRequest *request)
{
    struct ch_call_options options = tab_hop_options(read->server, ch_call_deadline(read->call));
    Strata__Tablet__V1__ReadRowRequest unary = STRATA__TABLET__V1__READ_ROW_REQUEST__INIT;
    Strata__Tablet__V1__ReadRowReply *reply;
    unary.read = request;
    BASE_TRY(ch_client_call(tab_metadata_peer(read->server->store.metadata, location->address),
                            &strata__tablet__v1__tabletserver__service
                                 .methods[STRATA__TABLET__V1__TABLETSERVER__READ_ROW],
                            &unary, &options, &read->piece, (void **)&reply));
    if (reply->large) {
        ch_sim_probe(read->server->env, "tablet row too large for a unary call");
        return pass_stream(read, location, request);
    }
    ch_count(read->server->store.passed_unary, 1);
    if (!reply->row)
        return BASE_STATUS_OK;
    struct passing passing = { .memory = &read->piece };
    struct base_status status = pass_message(read, &passing, reply->row);
    base_buf_free(&passing.row);
    return status;
}

/* Reads the spans that lie in another server's tablet, from the current one on, with one
 * request. */
static CH_WAITS struct base_status read_elsewhere(struct tab_read *read,
                                                  const struct tab_location *location)
{
    size_t most = ch_sim_threshold(read->server->env, "tablet spans a call", 1, SPANS_A_CALL);
    struct tab_span *spans = BASE_NEW_ARRAY(&read->piece, struct tab_span, most);
    size_t count = 0, at = read->at, last = at;
    for (;; at += read->reversed ? -1 : 1) {
        struct tab_span span;
        bool any = rest_of_span(read, at, &span);
        if (any && !tab_span_clip(&span, location->start, location->end))
            break;
        if (any)
            spans[count++] = span;
        last = at;
        if (count == most || at == (read->reversed ? 0 : read->span_count - 1))
            break;
    }
    if (count > 1)
        ch_sim_probe(read->server->env, "tablet spans passed on together");
    Google__Bigtable__V2__ReadRowsRequest request = *read->request;
    request.rows = tab_rowset_make(spans, count, &read->piece);
    request.rows_limit = read->left > 0 ? read->left : 0;
    BASE_TRY(send(read, true));
    BASE_TRY(tab_read_fits_unary(&request) ? pass_row(read, location, &request)
                                           : pass_stream(read, location, &request));
    read->at = last;
    pass_tablet(read, location->start, location->end);
    return BASE_STATUS_OK;
}

/* ---- piece by piece ---- */

/* The row whose tablet is read next. A reversed read begins with the greatest row that is left. If
 * the range is open, that is the greatest possible key. */
static struct base_bytes next_row(struct tab_read *read, const struct tab_span *rest)
{
    return read->reversed ? tab_key_before(&read->piece, rest->end) : rest->start;
}

static CH_WAITS struct base_status read_here(struct tab_read *read, struct tab_tablet *tablet,
                                             struct tab_span rest)
{
    struct base_bytes start = base_buf_bytes(&tablet->start), end = base_buf_bytes(&tablet->end);
    bool again = false;
    if (read->feed)
        ch_sim_probe(read->server->env, "sql rows read directly");
    if (tab_span_clip(&rest, start, end))
        BASE_TRY(read_span_here(read, tablet, &rest, &again));
    if (!again)
        pass_tablet(read, start, end);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_piece(struct tab_read *read)
{
    struct tab_span rest;
    base_arena_reset(&read->piece);
    if (!rest_of_span(read, read->at, &rest)) {
        read->at += read->reversed ? -1 : 1;
        return BASE_STATUS_OK;
    }
    struct tab_tablet *tablet;
    struct tab_location location;
    struct base_status status =
        tab_route_find(read->server, read->schema, next_row(read, &rest), read->hop, read->deadline,
                       &read->piece, &tablet, &location);
    if (status.code == BASE_NOT_FOUND)
        status.code = BASE_OUT_OF_RANGE;
    if (base_failed(status))
        return status;
    if (!tablet)
        return read_elsewhere(read, &location);
    status = read_here(read, tablet, rest);
    if (read->feed && tablet->state != TAB_SERVING)
        ch_sim_probe(read->server->env, "sql tablet left during a direct read");
    tab_tablet_unref(tablet);
    return status;
}

static CH_WAITS struct base_status look_again(struct tab_read *read)
{
    struct tab_schema *schema;
    BASE_TRY(tab_server_schema(read->server, base_bytes_str(read->schema->name), true,
                               read->deadline, &schema));
    if (schema->table != read->schema->table) {
        tab_schema_unref(schema);
        return base_status_make(BASE_NOT_FOUND, "Table not found: %s (made anew while it was read)",
                                read->schema->name);
    }
    tab_schema_unref(schema);
    struct tab_span rest;
    if (rest_of_span(read, read->at, &rest))
        tab_metadata_forget(read->server->store.metadata, read->schema->table,
                            next_row(read, &rest));
    return BASE_STATUS_OK;
}

/* Between two pieces, frees what the read holds, and reserves anew. */
static CH_WAITS struct base_status reserve_again(struct tab_read *read)
{
    BASE_TRY(take_row_back(read));
    tab_chunker_destroy(&read->chunker);
    base_arena_free(&read->piece);
    BASE_TRY(reserve(read));
    read->deadline = tab_call_deadline(read->server, read->call);
    return BASE_STATUS_OK;
}

struct base_status tab_read_run(struct tab_read *read)
{
    int attempt = 0;
    BASE_TRY(reserve(read));
    /* Below zero `at` wraps around, which ends a reversed read too. */
    while (read->at < read->span_count && read->left != 0 && !read->paused) {
        size_t at = read->at;
        int64_t returned = read->rows_returned;
        if (read->span_count > 1) /* rows that are missing may cost no wait */
            ch_yield_if_long();
        if (ch_cancelled()) /* only a wait would notice */
            return ch_outcome_status(CH_CANCELLED, "reading rows");
        /* A read keeps its grant for the turn, which it cannot use without one. */
        if (read->needs_grant || (!read->needs_turn && ch_reservation_is_over()))
            BASE_TRY(reserve_again(read));
        struct base_status status = read_piece(read);
        if ((read->paused && status.code == BASE_ABORTED) || (read->needs_grant && !read->broken))
            base_status_free(&status);
        if (!base_failed(status) || at != read->at || returned != read->rows_returned) {
            attempt = 0;
            read->deadline = tab_call_deadline(read->server, read->call);
        }
        if (!base_failed(status))
            continue;
        if (read->hop || read->broken ||
            !tab_route_again(read->server, &status, false, attempt++, read->deadline)) {
            if (!read->hop && status.code == BASE_OUT_OF_RANGE)
                status.code = BASE_UNAVAILABLE;
            return status;
        }
        base_status_free(&status);
        BASE_TRY(take_row_back(read));
        BASE_TRY(look_again(read));
    }
    BASE_TRY(send(read, true));
    return tab_store_check(&read->server->store); /* that there is no row is an answer too */
}

static struct base_status prepare(struct tab_read *read)
{
    const Google__Bigtable__V2__ReadRowsRequest *request = read->request;
    if (request->rows_limit < 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'rows_limit' : must be non-negative");
    size_t spans = request->rows ? request->rows->n_row_keys + request->rows->n_row_ranges : 0;
    if (spans > CLIENT_SPANS_MAX && !read->feed && ch_call_is_front(read->call))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'rows' : %zu keys and ranges; the limit is %d",
                                spans, CLIENT_SPANS_MAX);
    read->left = request->rows_limit ? request->rows_limit : -1;
    read->reversed = request->reversed;
    return tab_rowset_spans(request->rows, ch_call_arena(read->call), &read->spans,
                            &read->span_count);
}

struct base_status tab_read_begin(struct tab_read *read)
{
    const Google__Bigtable__V2__ReadRowsRequest *request = read->request;
    struct base_arena *arena = ch_call_arena(read->call);
    struct tab_read_names names = { .table = request->table_name,
                                    .authorized_view = request->authorized_view_name,
                                    .materialized_view = request->materialized_view_name };
    struct tab_schema *schema;
    BASE_TRY(prepare(read));
    BASE_TRY(tab_read_schema(read->server, read->call, names, false, &schema));
    read->schema = schema;
    BASE_TRY(tab_subset_find(schema, request->authorized_view_name, &read->subset));
    BASE_TRY(tab_filter_compile(request->filter, schema, arena, &read->filter));
    tab_subset_clip(read->subset, arena, &read->spans, &read->span_count);
    const struct tab_span *unfiltered = read->spans;
    tab_filter_clip(read->filter, &read->spans, &read->span_count);
    if (read->spans != unfiltered)
        ch_sim_probe(read->server->env, "tablet rows narrowed by a regex");
    read->at = read->reversed ? read->span_count - 1 : 0;
    return BASE_STATUS_OK;
}

void tab_read_end(struct tab_read *read)
{
    tab_chunker_destroy(&read->chunker);
    if (read->filter)
        tab_filter_destroy(read->filter);
    base_buf_free(&read->done);
    base_arena_free(&read->piece);
    tab_schema_unref(read->schema);
}
