/* reply.c: the headers, messages and status that a call sends. */
#include <stdio.h>
#include <sys/param.h>

#include "http2_int.h"
#include "proto/proto_json.h"

enum { FIELDS_MAX = 32, FRAME_HEAD_BYTES = 9, STATUS_TEXT_MAX = 4096 };
enum { ENCODED_TEXT_MAX = 6000 }; /* gRPC C core refuses trailers beyond 8 KiB by default */

/* ---- headers and trailers ---- */

struct fields {
    nghttp2_nv all[FIELDS_MAX];
    size_t count;
};

static void field_add(struct fields *fields, const char *name, struct base_bytes value,
                      uint8_t flags)
{
    if (fields->count < FIELDS_MAX)
        fields->all[fields->count++] =
            (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value.data, strlen(name), value.len, flags };
}

static void literal_add(struct fields *fields, const char *name, const char *value)
{
    field_add(fields, name, base_bytes_str(value),
              NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE);
}

static struct base_bytes base64_of(struct base_arena *arena, struct base_bytes bytes)
{
    struct base_buf text = { 0 };
    ch__base64_put(&text, bytes);
    while (text.len > 0 && text.data[text.len - 1] == '=')
        text.len--;
    return base_buf_keep(arena, &text);
}

/* A pair that HTTP/2 does not allow is left out. */
static void metadata_add(struct ch_tcall *call, struct fields *fields,
                         const struct ch_metadata *pairs, size_t count)
{
    for (const struct ch_metadata *pair = pairs; pair && pair < pairs + count; pair++) {
        size_t len = strlen(pair->key);
        bool binary = len >= 4 && strcmp(pair->key + len - 4, "-bin") == 0;
        struct base_bytes value = binary ? base64_of(&call->arena, pair->value) : pair->value;
        if (nghttp2_check_header_name((const uint8_t *)pair->key, len) &&
            (value.len == 0 || nghttp2_check_header_value(value.data, value.len)))
            field_add(fields, pair->key, value, NGHTTP2_NV_FLAG_NONE);
    }
}

static void headers_add(struct ch_tcall *call, struct fields *fields, const char *http_status)
{
    literal_add(fields, ":status", http_status);
    literal_add(fields, "content-type", "application/grpc");
    literal_add(fields, "grpc-accept-encoding", "identity,deflate,gzip");
    metadata_add(call, fields, call->headers, call->header_count);
    call->headers_sent = true;
}

static void submit(struct ch_tcall *call, const struct fields *fields, uint8_t flags)
{
    struct ch__h2_connection *connection = call->connection;
    connection->broken |= nghttp2_submit_headers(connection->session, flags, call->id, NULL,
                                                 fields->all, fields->count, NULL) < 0;
    ch__watch_flush_soon(&connection->watch);
}

static void headers_submit(struct ch_tcall *call)
{
    struct fields fields;
    if (call->headers_sent)
        return;
    fields.count = 0;
    headers_add(call, &fields, "200");
    submit(call, &fields, NGHTTP2_FLAG_NONE);
}

/* HTTP/2 allows no space at either end of a value. */
static struct base_bytes percent_encoded(struct base_arena *arena, const char *text)
{
    size_t len = strnlen(text, STATUS_TEXT_MAX), at = 0;
    while (len > 0 && (text[len] & 0xc0) == 0x80) /* a character is not cut in two */
        len--;
    char *out = base_arena_alloc(arena, 3 * len + 1);
    for (size_t i = 0; i < len; i++) {
        uint8_t c = (uint8_t)text[i];
        if (at >= ENCODED_TEXT_MAX && (c & 0xc0) != 0x80)
            break;
        if ((c > ' ' && c <= '~' && c != '%') ||
            (c == ' ' && i > 0 && i + 1 < len && at + 1 < ENCODED_TEXT_MAX))
            out[at++] = (char)c;
        else
            at += (size_t)snprintf(out + at, 4, "%%%02X", c);
    }
    return base_bytes(out, at);
}

void ch__h2_submit_status(struct ch_tcall *call, const char *http_status, enum base_code code,
                          const char *text, const struct ch_metadata *trailers, size_t count)
{
    static const char *const numbers[] = { "0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                           "9", "10", "11", "12", "13", "14", "15", "16" };
    struct fields fields;
    fields.count = 0;
    if (call->header_count > 0) /* clients would take them for trailers */
        headers_submit(call);
    if (!call->headers_sent)
        headers_add(call, &fields, http_status);
    literal_add(&fields, "grpc-status",
                numbers[(unsigned)code <= BASE_UNAUTHENTICATED ? code : BASE_UNKNOWN]);
    if (code != BASE_OK)
        field_add(&fields, "grpc-message", percent_encoded(&call->arena, text),
                  NGHTTP2_NV_FLAG_NONE);
    metadata_add(call, &fields, trailers, count);
    submit(call, &fields, NGHTTP2_FLAG_END_STREAM);
    call->over = true;
}

void ch__h2_headers(struct ch_tcall *call, const struct ch_metadata *pairs, size_t count)
{
    BASE_ASSERT(call->header_count == 0 && count <= CH__H2_HEADERS_MAX);
    for (const struct ch_metadata *pair = pairs; pair < pairs + count; pair++)
        call->headers[call->header_count++] =
            (struct ch_metadata){ base_arena_strdup(&call->arena, pair->key),
                                  base_bytes_dup(&call->arena, pair->value) };
}

/* ---- messages ---- */

/* Says how long the next frame is. libnghttp2 then calls ch__h2_put_data at once. */
static ssize_t data_len(nghttp2_session *session, int32_t id, uint8_t *frame, size_t room,
                        uint32_t *flags, nghttp2_data_source *source, void *connection)
{
    struct ch_tcall *call = ch__h2_call_of(connection, id);
    if (call && call->cut == CH__H2_DROPPED)
        ch__h2_cut_strand(call);
    if (!call || call->unsent == 0) /* it was cut */
        return NGHTTP2_ERR_DEFERRED;
    *flags = NGHTTP2_DATA_FLAG_NO_COPY | (call->unsent <= room ? NGHTTP2_DATA_FLAG_EOF : 0);
    return (ssize_t)MIN(call->unsent, room);
}

int ch__h2_put_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head, size_t len,
                    nghttp2_data_source *source, void *connection)
{
    struct ch_tcall *call = source->ptr;
    struct base_buf *out = &call->connection->out;
    base_buf_put(out, head, FRAME_HEAD_BYTES);
    if (call->unsent > call->sending.len) {
        size_t left = call->unsent - call->sending.len, part = MIN(left, len);
        base_buf_put(out, call->prefix + CH__H2_PREFIX_BYTES - left, part);
        call->unsent -= part;
        len -= part;
    }
    if (len > 0)
        base_buf_put(out, call->sending.data + call->sending.len - call->unsent, len);
    call->unsent -= len;
    if (call->unsent == 0 && call->cut == CH__H2_FINISHING)
        ch__h2_submit_status(call, "200", call->cut_code, call->cut_text, NULL, 0);
    else if (call->unsent == 0)
        ch__h2_call_wake(call);
    return out->len >= CH__H2_OUT_BYTES ? NGHTTP2_ERR_PAUSE : 0;
}

/* Returns when the message is in the connection's buffer, or the call is over. */
static CH_WAITS void send_message(struct ch_tcall *call, struct base_bytes message, bool always)
{
    struct ch__h2_connection *connection = call->connection;
    const nghttp2_data_provider provider = { .source.ptr = call, .read_callback = data_len };
    if (call->over)
        return;
    headers_submit(call);
    for (int i = 1; i < CH__H2_PREFIX_BYTES; i++)
        call->prefix[i] = (uint8_t)(message.len >> 8 * (CH__H2_PREFIX_BYTES - 1 - i));
    call->sending = message;
    call->unsent = CH__H2_PREFIX_BYTES + message.len;
    connection->broken |=
        nghttp2_submit_data(connection->session, NGHTTP2_FLAG_NONE, call->id, &provider) != 0;
    ch__h2_serialize(connection);
    while (call->unsent > 0 && !call->over)
        ch__h2_call_wait(call, always, "rpc send");
}

struct base_status ch__h2_send(struct ch_tcall *call, struct base_bytes message)
{
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED, "send: cancelled");
    send_message(call, message, false);
    return call->over ? base_status_make(BASE_CANCELLED, "send: the call is over") : BASE_STATUS_OK;
}

void ch__h2_reply(struct ch_tcall *call, const struct base_bytes *message,
                  const struct base_status *status, const struct ch_metadata *trailers,
                  size_t trailer_count)
{
    call->on_cancel = NULL;
    if (message)
        send_message(call, *message, true);
    if (call->over)
        return;
    ch__h2_submit_status(call, "200", status->code,
                         base_failed(*status) ? base_status_text(status) : "", trailers,
                         trailer_count);
    ch__h2_serialize(call->connection);
    while (!call->ended)
        ch__h2_call_wait(call, true, "rpc reply sent");
}
