/* frames.c: libnghttp2's callbacks, which lead each frame to its call. */
#include "http2_int.h"

enum {
    DISCARDING_MAX = 256,           /* streams of a connection that have no call any more */
    DISCARDED_BYTES_MAX = 64 << 20, /* of each */
};

/* Calls that were reset count until their handlers have ended. */
static int count_call(struct ch__h2_connection *connection)
{
    connection->begun++;
    connection->useless_bytes = 0;
    return connection->call_count + connection->refused > 2 * (size_t)CH__STREAMS_MAX
               ? NGHTTP2_ERR_CALLBACK_FAILURE
               : 0;
}

static bool is_request(const nghttp2_frame *frame)
{
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *self)
{
    struct ch__h2_connection *connection = self;
    if (!is_request(frame))
        return 0;
    connection->stream_count++;
    if (!connection->gone_away) /* libnghttp2 itself refuses streams only once GOAWAY is sent */
        nghttp2_session_set_stream_user_data(session, frame->hd.stream_id,
                                             ch__h2_call_new(connection, frame->hd.stream_id));
    return count_call(connection);
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error,
                            void *self)
{
    struct ch__h2_connection *connection = self;
    if (error != NGHTTP2_ERR_REFUSED_STREAM)
        return 0;
    connection->refused++;
    return count_call(connection);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *connection)
{
    struct ch_tcall *call =
        is_request(frame) ? ch__h2_call_of(connection, frame->hd.stream_id) : NULL;
    return !call || ch__h2_header(call, base_bytes(name, name_len), base_bytes(value, value_len))
               ? 0
               : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t len, void *self)
{
    struct ch__h2_connection *connection = self;
    struct ch_tcall *call = ch__h2_call_of(connection, id);
    connection->useless_bytes = 0;
    nghttp2_session_consume_connection(session, len);
    if (call)
        ch__h2_data(call, base_bytes(data, len));
    return 0;
}

static void on_stream_frame(struct ch_tcall *call, const nghttp2_frame *frame)
{
    if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) {
        call->half_closed = true;
        ch__h2_call_wake(call);
    }
    if (is_request(frame))
        ch__h2_request(call);
    else if (frame->hd.type == NGHTTP2_DATA && frame->data.padlen > 0)
        ch__h2_window_refill(call); /* padding takes from the window too */
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *self)
{
    struct ch__h2_connection *connection = self;
    if (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) {
        struct ch_tcall *call = ch__h2_call_of(connection, frame->hd.stream_id);
        if (call)
            on_stream_frame(call, frame);
    } else if (frame->hd.type == NGHTTP2_SETTINGS) {
        connection->greeted = true;
    } else if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) &&
               connection->draining && memcmp(frame->ping.opaque_data, CH__H2_DRAIN_PING, 8) == 0) {
        ch__h2_connection_go_away(connection);
    }
    return 0;
}

/* After the status, what a client still sends is discarded. RFC 9113, section 8.1, allows a reset
 * instead, but Node then counts the unsent bytes against its connection for good, and at 10 MB
 * every call there fails. gRPC's clients end their half when they see the status. */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *self)
{
    struct ch__h2_connection *connection = self;
    int32_t id = frame->hd.stream_id;
    if (frame->hd.type != NGHTTP2_HEADERS || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM) ||
        nghttp2_session_get_stream_remote_close(session, id) != 0)
        return 0;
    if (connection->stream_count > connection->call_count + DISCARDING_MAX)
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    else
        nghttp2_submit_window_update(session, NGHTTP2_FLAG_NONE, id, DISCARDED_BYTES_MAX);
    struct ch_tcall *call = ch__h2_call_of(connection, id);
    if (call)
        ch__h2_call_detach(call);
    return 0;
}

/* Neither side may wait for headers that will never come. */
static int on_frame_not_sent(nghttp2_session *session, const nghttp2_frame *frame, int error,
                             void *connection)
{
    if (frame->hd.type == NGHTTP2_HEADERS && error == NGHTTP2_ERR_FRAME_SIZE_ERROR)
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                  NGHTTP2_INTERNAL_ERROR);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t error, void *self)
{
    struct ch__h2_connection *connection = self;
    struct ch_tcall *call = ch__h2_call_of(connection, id);
    connection->stream_count -= connection->stream_count > 0;
    if (call)
        ch__h2_call_detach(call);
    return 0;
}

nghttp2_session_callbacks *ch__h2_callbacks_new(void)
{
    nghttp2_session_callbacks *callbacks;
    BASE_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_not_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, ch__h2_put_data);
    return callbacks;
}
