/* stream.c: GenerateInitialChangeStreamPartitions and ReadChangeStream (ADR 0025).
 *
 * A partition is a tablet. Its server sends the changes, and any other server passes them through.
 * A stream follows its tablet to the next server. It is closed when the tablet splits or merges,
 * and when the server that has the client's call stops. */
#include "chassis/leave.h"
#include "chassis/reservation.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "metadata/spans.h"
#include "metadata/times.h"
#include "mutations.h"
#include "position.h"
#include "record.h"
#include "server/api/data.h"
#include "server/store/loan.h"

#define METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])
#define REQUEST(NAME) GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_REQUEST__##NAME
#define RESPONSE(NAME) GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_RESPONSE__##NAME
#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

enum {
    STREAMS_MAX = 2000, /* half of the calls that a server runs at once */
    HEARTBEAT_US = 5000000,
    HEARTBEAT_US_MIN = 100000,
    HEARTBEAT_US_MAX = 600000000
};

typedef Google__Bigtable__V2__ReadChangeStreamRequest request_t;
typedef Google__Bigtable__V2__ReadChangeStreamResponse response_t;
typedef Google__Bigtable__V2__StreamContinuationToken token_t;

struct tab_change_reader {
    LIST_ENTRY(tab_change_reader) link; /* in the server, unless another server has called */
    struct tab_server *server;
    struct ch_call *call;
    const request_t *request;
    struct tab_schema *schema;
    struct tab_position position; /* without pieces: now, by the tablet's time */
    struct base_arena held[2];    /* the position's bytes are in the first */
    struct base_arena message;
    int64_t end_us;
    ch_time heartbeat, next_heartbeat;
    uint64_t sent;
    struct tab_claim claim;
    bool torn;      /* the client has a part of a change, so only the client can resume */
    bool dismissed; /* the server is stopping, so the stream ends after the next whole change */
    struct ch_gather
        reading; /* has the fiber that reads, which can be cancelled without the call */
    struct base_status status; /* of that fiber */
};

/* ---- the table ---- */

static struct base_status no_stream(const struct tab_schema *schema)
{
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "Change stream is not enabled for table %s: set change_stream_config",
                            schema->name);
}

/* Replaces *schema, which the caller gives up, also after a failure. */
static CH_WAITS struct base_status find_table(struct tab_server *server, struct ch_call *call,
                                              ProtobufCBinaryData name, struct tab_schema **schema)
{
    struct tab_schema *found;
    BASE_TRY(tab_table_name_check(ch_bytes_of(name)));
    BASE_TRY(tab_server_schema(server, ch_bytes_of(name), true, tab_call_deadline(server, call),
                               &found));
    tab_schema_unref(*schema);
    *schema = found;
    return found->stream && !found->stream->starting ? BASE_STATUS_OK : no_stream(found);
}

static struct base_status check_kept(const struct tab_change_reader *reader,
                                     const struct tab_schema *schema)
{
    if (!schema->stream || schema->stream->id != reader->position.stream)
        return no_stream(schema);
    if (reader->position.count &&
        tab_position_least(&reader->position).time_us <
            tab_stream_horizon_us(schema->stream, ch_wall_us(reader->server->env)))
        return INVALID("The start_time or continuation token is older than the retention period of "
                       "the change stream of %s",
                       schema->name);
    return BASE_STATUS_OK;
}

/* ---- messages ---- */

static struct base_status check_running(const struct tab_change_reader *reader)
{
    if (ch_server_stopping(reader->server->rpc) || (reader->dismissed && !reader->torn))
        return base_status_make(BASE_UNAVAILABLE, "this server stops");
    return ch_outcome_status(ch_cancelled() ? CH_CANCELLED : CH_OK, "ReadChangeStream");
}

static CH_WAITS struct base_status send(struct tab_change_reader *reader,
                                        const response_t *response)
{
    reader->torn = true;
    BASE_TRY(reader->claim.has_turn
                 ? tab_send_in_turn(reader->call, &reader->claim, &response->base)
                 : ch_call_send(reader->call, response));
    reader->sent++;
    bool change = response->stream_record_case == RESPONSE(STREAM_RECORD_DATA_CHANGE);
    reader->torn = change && !response->data_change->done;
    base_arena_reset(&reader->message);
    if (!change || reader->torn)
        return BASE_STATUS_OK;
    tab_bill(reader->call, CH_READS, 1);
    for (;;) { /* a stream has no end at which it could pay, so its quota slows it down */
        struct base_status status = tab_may_read(reader->call);
        struct ch_env *env = reader->server->env;
        if (!status.retry_ms ||
            ch_sleep_until(env, ch_in(env, status.retry_ms * CH_MS)) != CH_TIMEOUT)
            return status;
        base_status_free(&status);
    }
}

/* Memory for the position's next bytes. The present ones live until the next call. */
static struct base_arena *hold(struct tab_change_reader *reader)
{
    struct base_arena older = reader->held[1];
    reader->held[1] = reader->held[0];
    reader->held[0] = older;
    base_arena_reset(&reader->held[0]);
    return &reader->held[0];
}

static void pass(struct tab_change_reader *reader, struct tab_point point)
{
    struct base_arena *arena = hold(reader);
    tab_position_pass(&reader->position, point);
    for (size_t i = 0; i < reader->position.count; i++) {
        struct tab_piece *piece = &reader->position.pieces[i];
        piece->end = base_bytes_dup(arena, piece->end);
        piece->after.row = base_bytes_dup(arena, piece->after.row);
    }
}

static void begin_at(struct tab_position *position, int64_t time_us)
{
    position->pieces[position->count++] = (struct tab_piece){ position->rows.end, { time_us } };
}

static token_t *token_of(struct tab_change_reader *reader)
{
    return tab_position_token(&reader->position, reader->position.rows, &reader->message);
}

/* Every change that is still to come is later than this. */
static Google__Protobuf__Timestamp *watermark(struct tab_change_reader *reader)
{
    return tab_timestamp(tab_position_least(&reader->position).time_us - 1, &reader->message);
}

static CH_WAITS struct base_status send_heartbeat(struct tab_change_reader *reader)
{
    Google__Bigtable__V2__ReadChangeStreamResponse__Heartbeat heartbeat = RESPONSE(HEARTBEAT__INIT);
    response_t response = RESPONSE(INIT);
    response.stream_record_case = RESPONSE(STREAM_RECORD_HEARTBEAT);
    response.heartbeat = &heartbeat;
    BASE_TRY(check_running(reader));
    heartbeat.continuation_token = token_of(reader);
    heartbeat.estimated_low_watermark = watermark(reader);
    reader->next_heartbeat = ch_in(reader->server->env, reader->heartbeat);
    return send(reader, &response);
}

static CH_WAITS struct base_status send_change(struct tab_change_reader *reader,
                                               struct tab_point point, struct base_bytes entries)
{
    struct tab_change_mutations mutations = { reader->schema, entries };
    BASE_TRY(check_running(reader)); /* before the position passes the change */
    for (bool first = true; mutations.entries.len; first = false) {
        Google__Bigtable__V2__ReadChangeStreamResponse__DataChange change =
            RESPONSE(DATA_CHANGE__INIT);
        response_t response = RESPONSE(INIT);
        response.stream_record_case = RESPONSE(STREAM_RECORD_DATA_CHANGE);
        response.data_change = &change;
        change.type = RESPONSE(DATA_CHANGE__TYPE__CONTINUATION);
        BASE_TRY(tab_change_mutations_next(&mutations, &reader->message, &change));
        if (first) {
            change.type = RESPONSE(DATA_CHANGE__TYPE__USER);
            /* An instance that was never created has one cluster, named after the cell. */
            ProtobufCBinaryData cluster = reader->schema->meta->cluster;
            change.source_cluster_id = cluster.len ? cluster : ch_data_str(reader->server->cell);
            change.row_key = ch_data_of(point.row);
            change.commit_timestamp = tab_timestamp(point.time_us, &reader->message);
        }
        if (change.done) {
            pass(reader, point);
            change.token = token_of(reader)->token;
            change.estimated_low_watermark = watermark(reader);
        }
        BASE_TRY(send(reader, &response));
    }
    return BASE_STATUS_OK;
}

static bool same_rows(struct tab_span a, struct tab_span b)
{
    return base_bytes_eq(a.start, b.start) && base_bytes_eq(a.end, b.end);
}

/* Names the tablets that have the rows now. With none, the stream has reached its end time. With
 * the position's own rows, the client is to go on with them at another server. */
static CH_WAITS struct base_status send_close(struct tab_change_reader *reader,
                                              const struct tab_span *tablets, size_t count)
{
    struct base_arena *arena = &reader->message;
    Google__Bigtable__V2__ReadChangeStreamResponse__CloseStream close =
        RESPONSE(CLOSE_STREAM__INIT);
    Google__Rpc__Status status = GOOGLE__RPC__STATUS__INIT;
    response_t response = RESPONSE(INIT);
    response.stream_record_case = RESPONSE(STREAM_RECORD_CLOSE_STREAM);
    response.close_stream = &close;
    close.status = &status;
    bool continues = tablets == &reader->position.rows;
    if (count) {
        status.code = BASE_OUT_OF_RANGE; /* Beam's connector gives up at any other */
        status.message = ch_data_str(continues ? "The server is stopping: continue from the token"
                                               : "The partition was split or merged");
    }
    close.n_continuation_tokens = close.n_new_partitions = count;
    close.continuation_tokens = BASE_NEW_ARRAY(arena, token_t *, count);
    close.new_partitions = BASE_NEW_ARRAY(arena, Google__Bigtable__V2__StreamPartition *, count);
    for (size_t i = 0; i < count; i++) {
        struct tab_span rows = reader->position.rows;
        BASE_ASSERT(tab_span_clip(&rows, tablets[i].start, tablets[i].end));
        if (!continues)
            reader->position.alone = !same_rows(rows, tablets[i]);
        close.continuation_tokens[i] = tab_position_token(&reader->position, rows, arena);
        close.new_partitions[i] = tab_partition_of(tablets[i], arena);
    }
    return send(reader, &response);
}

/* ---- a tablet of this server ---- */

/* The messages are copies of the change, which may lie in a memtable. */
static CH_WAITS struct base_status send_reserved(struct tab_change_reader *reader,
                                                 struct tab_point point, struct base_bytes entries)
{
    size_t bytes = MIN(entries.len, TAB_LARGE_BLOCK);
    BASE_TRY(tab_claim_take(&reader->claim, bytes));
    struct base_status status = send_change(reader, point, entries);
    tab_claim_give(&reader->claim, bytes);
    return status;
}

/* Sends the changes that are applied now. It ends early when the tablet has a new view, so that a
 * slow client does not keep old memtables and files, and when its turn at large blocks is over. */
static CH_WAITS struct base_status send_applied(struct tab_change_reader *reader,
                                                struct tab_tablet *tablet)
{
    struct tab_point point = tab_position_least(&reader->position);
    int64_t until_us = MIN(tablet->changes_us, reader->end_us);
    struct tab_loan loan;
    tab_loan_begin(&loan, tablet, reader->call);
    tab_reservation_begin(false);
    reader->claim = (struct tab_claim){ &tablet->store->shelf.large };
    struct tab_merge *merge = tab_changes_open(tablet, point.time_us, &reader->claim);
    struct base_status status = BASE_STATUS_OK;
    struct base_buf scratch = { 0 };
    const struct tab_iter *at;
    struct tab_key key;
    bool stale = false;
    tab_change_put_prefix(&scratch, point.time_us, point.row);
    tab_merge_seek(merge, base_buf_bytes(&scratch));
    while (!stale && !base_failed(status) && (at = tab_merge_at(merge)) &&
           tab_change_parse(at->key, &key) && key.timestamp_us <= until_us) {
        point = (struct tab_point){ key.timestamp_us, tab_key_plain(key.row, true, &scratch) };
        if (tab_position_wants(&reader->position, point) && !tab_change_is_note(at->value)) {
            status = send_reserved(reader, point, at->value);
            stale = tablet->view != loan.view || tablet->state != TAB_SERVING ||
                    tab_claim_is_over(&reader->claim) || ch_reservation_is_over();
        }
        if (!stale && !base_failed(status))
            tab_merge_next(merge);
        ch_yield_if_long();
    }
    if (!base_failed(status))
        status = tab_merge_status(merge);
    if (!base_failed(status) && !stale)
        pass(reader, (struct tab_point){ until_us + 1 });
    ch_count(tablet->store->cursor_entries, tab_merge_moves(merge));
    tab_merge_free(merge);
    tab_claim_end(&reader->claim);
    ch_reservation_end();
    tab_loan_end(&loan);
    base_buf_free(&scratch);
    return status;
}

static CH_WAITS struct base_status follow(struct tab_change_reader *reader,
                                          struct tab_tablet *tablet)
{
    struct ch_env *env = reader->server->env;
    for (bool marked = false; tablet->state == TAB_SERVING;) {
        int64_t next_us = tab_position_least(&reader->position).time_us, now_us = ch_wall_us(env);
        bool due = ch_now(env) >= reader->next_heartbeat;
        BASE_TRY(check_running(reader));
        BASE_TRY(check_kept(reader, tablet->schema));
        if (next_us > reader->end_us)
            return send_close(reader, NULL, 0);
        if (next_us <= tablet->changes_us) {
            tab_schema_unref(reader->schema); /* a family may be new */
            reader->schema = tab_schema_ref(tablet->schema);
            BASE_TRY(send_applied(reader, tablet));
        } else if (now_us >= reader->end_us ||
                   (due && !marked && tablet->changes_us < now_us - HEARTBEAT_US_MIN)) {
            BASE_TRY(tab_changes_mark(tablet, tab_call_deadline(reader->server, reader->call)));
            marked = true;
        } else if (due) {
            BASE_TRY(send_heartbeat(reader));
            marked = false;
        } else {
            ch_time end = ch_in(env, MIN(reader->end_us - now_us, HEARTBEAT_US_MAX) * CH_US);
            if (ch_cond_wait(&tablet->changed, MIN(end, reader->next_heartbeat)) == CH_CANCELLED)
                return check_running(reader);
        }
    }
    return base_status_make(BASE_OUT_OF_RANGE, "the partition is not served here any more");
}

static CH_WAITS struct base_status read_here(struct tab_change_reader *reader,
                                             struct tab_tablet *tablet)
{
    struct tab_position *position = &reader->position;
    struct tab_span own = { base_buf_bytes(&tablet->start), base_buf_bytes(&tablet->end) },
                    common = position->rows, *tablets;
    ch_time deadline = tab_call_deadline(reader->server, reader->call);
    size_t count;
    if (position->count == 0) {
        BASE_TRY(tab_changes_mark(tablet, deadline));
        begin_at(position, tablet->changes_us + 1);
        BASE_TRY(send_heartbeat(reader)); /* its token says when "now" was */
    }
    if (same_rows(own, position->rows)) {
        position->alone = false;
        return follow(reader, tablet);
    }
    if (tab_span_clip(&common, own.start, own.end) && same_rows(common, position->rows))
        return position->alone ? follow(reader, tablet) : send_close(reader, &own, 1);
    BASE_TRY(tab_metadata_spans(reader->server->store.metadata, tablet->table, position->rows,
                                deadline, &reader->message, &tablets, &count));
    return send_close(reader, tablets, count);
}

/* ---- a tablet of another server ---- */

static CH_WAITS struct base_status pass_through(struct tab_change_reader *reader,
                                                struct ch_client_stream *stream)
{
    Google__Bigtable__V2__StreamContinuationTokens tokens =
        GOOGLE__BIGTABLE__V2__STREAM_CONTINUATION_TOKENS__INIT;
    request_t request = *reader->request;
    token_t token, *list = &token;
    tokens.tokens = &list;
    tokens.n_tokens = 1;
    if (reader->position.count) {
        token = *token_of(reader);
        request.start_from_case = REQUEST(START_FROM_CONTINUATION_TOKENS);
        request.continuation_tokens = &tokens;
    }
    BASE_TRY(ch_stream_send(stream, &request));
    BASE_TRY(ch_stream_close_send(stream));
    for (;;) {
        response_t *response;
        BASE_TRY(check_running(reader));
        BASE_TRY(ch_stream_recv(stream, &reader->message, (void **)&response));
        BASE_TRY(check_running(reader)); /* before the position passes the message */
        if (!response)
            return base_status_make(BASE_UNAVAILABLE, "the partition's server ended the stream");
        if (response->stream_record_case == RESPONSE(STREAM_RECORD_DATA_CHANGE))
            token.token = response->data_change->token;
        else if (response->stream_record_case == RESPONSE(STREAM_RECORD_HEARTBEAT))
            token = *response->heartbeat->continuation_token;
        else
            return send(reader, response);
        if (token.token.len)
            BASE_TRY(tab_position_resume(&reader->position, &tokens, hold(reader)));
        BASE_TRY(send(reader, response));
    }
}

static CH_WAITS struct base_status read_elsewhere(struct tab_change_reader *reader,
                                                  const char *address)
{
    struct ch_call_options options =
        tab_hop_options(reader->server, ch_call_deadline(reader->call));
    struct ch_client_stream *stream;
    BASE_TRY(ch_client_open(tab_metadata_peer(reader->server->store.metadata, address),
                            METHOD(READ_CHANGE_STREAM), &options, &stream));
    struct base_status status = pass_through(reader, stream);
    ch_stream_free(stream);
    return status;
}

/* ---- ReadChangeStream ---- */

static CH_WAITS struct base_status read_once(struct tab_change_reader *reader, ch_time deadline)
{
    struct tab_tablet *tablet;
    struct tab_location location;
    BASE_TRY(check_kept(reader, reader->schema));
    struct base_status status = tab_route_find(
        reader->server, reader->schema, reader->position.rows.start, tab_call_is_hop(reader->call),
        deadline, &reader->message, &tablet, &location);
    if (status.code == BASE_NOT_FOUND)
        status.code = BASE_OUT_OF_RANGE;
    if (!base_failed(status))
        status = tablet ? read_here(reader, tablet) : read_elsewhere(reader, location.address);
    tab_tablet_unref(tablet);
    base_arena_reset(&reader->message);
    return status;
}

/* A token needs no such check, because it names its stream. */
static struct base_status begin_at_time(struct tab_change_reader *reader, int64_t start_us)
{
    const Strata__Tablet__V1__StreamMeta *stream = reader->schema->stream;
    if (MAX(start_us, 0) >= MIN(stream->since_us, stream->kept_from_us)) {
        begin_at(&reader->position, MAX(start_us, stream->since_us));
        return BASE_STATUS_OK;
    }
    struct base_buf since = { 0 };
    BASE_TRY(
        ch_proto_to_json(&tab_timestamp(stream->since_us, &reader->message)->base, false, &since));
    struct base_status status =
        INVALID("The start_time is before the change stream of %s began, at %.*s, so the stream "
                "may lack writes. Read the table again, and the stream from that time on",
                reader->schema->name, BASE_FMT(base_buf_bytes(&since)));
    base_buf_free(&since);
    return status;
}

static struct base_status prepare(struct tab_change_reader *reader)
{
    const request_t *request = reader->request;
    int64_t heartbeat_us = TAB_US_OF(request->heartbeat_duration);
    if (heartbeat_us < 0)
        return INVALID("Error in field 'heartbeat_duration' : must not be negative");
    heartbeat_us = heartbeat_us ? heartbeat_us : HEARTBEAT_US;
    reader->heartbeat = MIN(MAX(heartbeat_us, HEARTBEAT_US_MIN), HEARTBEAT_US_MAX) * CH_US;
    reader->next_heartbeat = ch_in(reader->server->env, reader->heartbeat);
    reader->end_us = request->end_time ? TAB_US_OF(request->end_time) : INT64_MAX;
    reader->position.stream = reader->schema->stream->id;
    BASE_TRY(tab_partition_rows(request->partition, &reader->position.rows));
    if (request->start_from_case == REQUEST(START_FROM_CONTINUATION_TOKENS))
        return tab_position_resume(&reader->position, request->continuation_tokens, hold(reader));
    if (request->start_from_case == REQUEST(START_FROM_START_TIME))
        return begin_at_time(reader, TAB_US_OF(request->start_time));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run(struct tab_change_reader *reader)
{
    struct tab_server *server = reader->server;
    ch_time deadline = tab_call_deadline(server, reader->call);
    BASE_TRY(find_table(server, reader->call, reader->request->table_name, &reader->schema));
    BASE_TRY(prepare(reader));
    for (int attempt = 0;; attempt++) {
        uint64_t sent = reader->sent;
        struct base_status status = read_once(reader, deadline);
        if (!base_failed(status) || tab_call_is_hop(reader->call))
            return status;
        if (reader->sent != sent) {
            attempt = 0;
            deadline = tab_call_deadline(server, reader->call);
        }
        if (status.code == BASE_OUT_OF_RANGE || (status.code == BASE_CANCELLED && !ch_cancelled()))
            status.code = BASE_UNAVAILABLE;
        tab_metadata_forget(server->store.metadata, reader->schema->table,
                            reader->position.rows.start);
        if (ch_server_stopping(server->rpc) || reader->dismissed ||
            !tab_route_again(server, &status, reader->torn, attempt, deadline))
            return status;
        base_status_free(&status);
        BASE_TRY(find_table(server, reader->call, reader->request->table_name, &reader->schema));
    }
}

static void run_reading(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_change_reader *reader = arg;
    reader->status = run(reader);
}

/* Not every client resumes after UNAVAILABLE, but each must follow a CloseStream. So a server that
 * stops ends the stream with one, unless the client has a part of a change or no position yet. */
static CH_WAITS struct base_status run_for_client(struct tab_change_reader *reader)
{
    LIST_INSERT_HEAD(&reader->server->change_readers, reader, link);
    ch_gather_init(&reader->reading, "change stream");
    ch_gather_add(&reader->reading, run_reading, reader);
    ch_gather_wait(&reader->reading);
    LIST_REMOVE(reader, link);
    enum base_code code = reader->status.code;
    if (!reader->dismissed || reader->torn || !reader->position.count || ch_cancelled() ||
        (code != BASE_UNAVAILABLE && code != BASE_CANCELLED))
        return reader->status;
    base_status_free(&reader->status);
    return send_close(reader, &reader->position.rows, 1);
}

void tab_changes_dismiss(struct tab_server *server)
{
    struct tab_change_reader *reader;
    LIST_FOREACH(reader, &server->change_readers, link)
    {
        reader->dismissed = true;
        if (!reader->torn) /* otherwise it first sends the rest, and then sees the flag */
            ch_gate_cancel(&reader->reading.gate);
    }
}

static CH_WAITS struct base_status on_read(void *self, struct ch_call *call)
{
    struct tab_change_reader *reader = BASE_NEW(ch_call_arena(call), struct tab_change_reader);
    struct tab_server *server = reader->server = self;
    reader->call = call;
    BASE_TRY(ch_call_recv(call, NULL, (void **)&reader->request));
    if (!reader->request)
        return INVALID("ReadChangeStream: no request");
    BASE_TRY(tab_may_read(call));
    if (server->change_streams->value >= STREAMS_MAX)
        return base_status_make(
            BASE_RESOURCE_EXHAUSTED,
            "This server has %d open change streams. Close some, or add servers", STREAMS_MAX);
    server->change_streams->value++;
    ch_call_set_resumable(call);
    struct base_status status = tab_call_is_hop(call) ? run(reader) : run_for_client(reader);
    server->change_streams->value--;
    tab_schema_unref(reader->schema);
    base_arena_free(&reader->held[0]);
    base_arena_free(&reader->held[1]);
    base_arena_free(&reader->message);
    return status;
}

/* ---- GenerateInitialChangeStreamPartitions ---- */

static CH_WAITS struct base_status on_partitions(void *self, struct ch_call *call)
{
    struct tab_server *server = self;
    Google__Bigtable__V2__GenerateInitialChangeStreamPartitionsRequest *request;
    Google__Bigtable__V2__GenerateInitialChangeStreamPartitionsResponse response =
        GOOGLE__BIGTABLE__V2__GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS_RESPONSE__INIT;
    struct tab_schema *schema = NULL;
    struct tab_span *tablets = NULL;
    size_t count = 0;
    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return INVALID("GenerateInitialChangeStreamPartitions: no request");
    BASE_TRY(tab_may_read(call));
    struct base_status status = find_table(server, call, request->table_name, &schema);
    if (!base_failed(status))
        status = tab_metadata_spans(server->store.metadata, schema->table, (struct tab_span){ 0 },
                                    tab_call_deadline(server, call), ch_call_arena(call), &tablets,
                                    &count);
    tab_schema_unref(schema);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        response.partition = tab_partition_of(tablets[i], ch_call_arena(call));
        status = ch_call_send(call, &response);
    }
    return status;
}

void tab_register_changes(struct tab_server *server)
{
    server->change_streams =
        ch_gauge(server->env, "strata_tablet_change_streams", "", "Open calls of ReadChangeStream");
    ch_server_handle_stream(server->rpc, METHOD(READ_CHANGE_STREAM), on_read, server);
    ch_server_handle_stream(server->rpc, METHOD(GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS),
                            on_partitions, server);
}
