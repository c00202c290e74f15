/* rpc_stream.c: streaming calls of a client. One fiber may send while another receives. Streams are
 * never retried. Invariants:
 * 1. Closing the client cancels its streams.
 * 2. Every stream is counted once and has one span. The span goes to the request that sees the
 *    stream end, or frees it before its end. */
#include <stdlib.h>

#include "rpc_client_int.h"

enum { SMALL_BYTES = 64 << 10 };

struct ch_client_stream {
    struct ch_client *client;
    const struct ch_method *method;
    struct ch_endpoint *endpoint;
    struct ch_tcall *tcall;
    struct base_buf in, out;
    struct ch__client_method *stats;
    uint64_t span;
    ch_time begun;
    bool forwards, over, unreached;
    struct base_status end; /* when over */
};

struct base_status ch_client_open(struct ch_client *client, const struct ch_method *method,
                                  struct ch_call_options *options, struct ch_client_stream **out)
{
    struct ch_endpoint *endpoint = NULL;
    ch_time deadline = options && options->deadline ? ch_context_deadline(options->deadline)
                                                    : ch_context_deadline(CH_NEVER);
    struct ch__client_method *stats = ch__client_method(client, method);
    ch_time begun = ch_now(client->env);
    *out = NULL;
    ch__client_enter(client);
    struct base_status status = ch__client_pick(client, options, NULL, deadline, &endpoint);
    if (base_failed(status)) {
        ch__client_count_unreached(client, method,
                                   &(struct ch_tfinish){ .status = status, .never_seen = true });
        ch__client_count(client, stats, status, ch_now(client->env) - begun);
        ch__client_leave(client);
        return base_status_wrap(status, "%s", method->name);
    }
    struct ch_client_stream *stream = base_calloc(1, sizeof(*stream));
    stream->stats = stats;
    stream->begun = begun;
    struct ch__client_out metadata;
    ch__client_metadata(&metadata, options, false);
    stream->span = metadata.span;
    stream->client = client;
    stream->method = method;
    stream->endpoint = endpoint;
    stream->forwards = options && options->forwards;
    stream->tcall =
        client->transport->open(endpoint->channel, method->path, metadata.pairs, metadata.count,
                                deadline, options && options->wait_for_ready);
    if (!method->client_streaming && client->transport->close_with_next)
        client->transport->close_with_next(stream->tcall);
    stream->in = ch__client_buf(client);
    stream->out = ch__client_buf(client);
    *out = stream;
    return status;
}

/* The call's own status, which says more than "the call is over". */
static CH_WAITS struct base_status end_of(struct ch_client_stream *stream)
{
    if (!stream->over) {
        struct ch_tfinish finish = stream->client->transport->finish(stream->tcall);
        ch__client_count_unreached(stream->client, stream->method, &finish);
        if (!stream->forwards)
            finish.status = base_status_wrap(finish.status, "%s to %s", stream->method->name,
                                             stream->endpoint->address);
        finish.status.inner |= finish.status.code == BASE_UNAVAILABLE;
        if (stream->over) { /* another fiber was first */
            base_status_free(&finish.status);
            base_buf_free(&finish.spans);
        } else {
            ch__client_span(stream->method, stream->endpoint, stream->span, stream->begun, &finish);
            ch__client_load_heard(finish.client_load);
            stream->end = finish.status;
            stream->unreached = finish.never_seen && finish.status.code == BASE_UNAVAILABLE;
        }
        stream->over = true;
    }
    return base_status_copy(&stream->end);
}

bool ch_stream_unreached(const struct ch_client_stream *stream)
{
    return stream->unreached;
}

static CH_WAITS struct base_status broken(struct ch_client_stream *stream,
                                          struct base_status status)
{
    if (!base_failed(status) || status.code == BASE_CANCELLED)
        return status;
    struct base_status end = end_of(stream);
    if (!base_failed(end))
        end = base_status_make(BASE_UNAVAILABLE, "%s to %s: the server has ended the call",
                               stream->method->name, stream->endpoint->address);
    base_status_free(&status);
    return end;
}

/* A stream may live long after its only large message. */
static void keep_small(struct base_buf *buf)
{
    if (buf->cap > SMALL_BYTES)
        base_buf_free(buf);
}

struct base_status ch_stream_send(struct ch_client_stream *stream, const void *message)
{
    base_buf_clear(&stream->out);
    ch_proto_encode(message, &stream->out);
    const struct ch_transport *transport = stream->client->transport;
    struct base_status status = transport->send_given
                                    ? transport->send_given(stream->tcall, &stream->out)
                                    : transport->send(stream->tcall, base_buf_bytes(&stream->out));
    keep_small(&stream->out);
    if (!base_failed(status))
        ch_count(stream->stats->sent, 1);
    return broken(stream, status);
}

struct base_status ch_stream_close_send(struct ch_client_stream *stream)
{
    return broken(stream, stream->client->transport->close_send(stream->tcall));
}

struct base_status ch_stream_recv(struct ch_client_stream *stream, struct base_arena *arena,
                                  void **message)
{
    bool end = false;
    *message = NULL;
    if (stream->over)
        return base_status_copy(&stream->end);
    base_buf_clear(&stream->in);
    struct base_status status = stream->client->transport->recv(stream->tcall, &stream->in, &end);
    if (base_failed(status))
        return broken(stream, status);
    if (end)
        return end_of(stream);
    ch_count(stream->stats->received, 1);
    ProtobufCMessage *decoded = NULL;
    status = ch_proto_decode(stream->method->reply, base_buf_bytes(&stream->in), arena, &decoded);
    keep_small(&stream->in);
    if (base_failed(status)) {
        status.code = BASE_INTERNAL;
        stream->client->transport->cancel(stream->tcall);
        return base_status_wrap(status, "%s to %s: reply", stream->method->name,
                                stream->endpoint->address);
    }
    *message = decoded;
    return status;
}

void ch_stream_free(struct ch_client_stream *stream)
{
    struct ch_client *client = stream->client;
    struct base_status end = stream->over ? stream->end : (struct base_status){ BASE_CANCELLED };
    client->transport->free(stream->tcall); /* cancels it when it is not over */
    ch__client_count(client, stream->stats, end, ch_now(client->env) - stream->begun);
    if (!stream->over)
        ch__client_span(stream->method, stream->endpoint, stream->span, stream->begun,
                        &(struct ch_tfinish){ end });
    ch__client_done(client, stream->endpoint, stream->over ? stream->end.code : BASE_OK);
    base_status_free(&stream->end);
    ch__client_buf_back(client, stream->in);
    ch__client_buf_back(client, stream->out);
    free(stream);
    ch__client_leave(client);
}
