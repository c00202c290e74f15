/* carrier_client.c: a client's half of carrier.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "proto/proto_wire.h"
#include "rpc_client_int.h"

enum {
    REQUEST_BYTES_MAX = 64 << 10, /* a larger one would gain little, and be copied once more */
    BUSY_MS = 20,                 /* a call so soon after the last one opens a carrier */
    REFUSED_MS = 60000,           /* before a server without carriers is asked again */
};

struct ch__carrier {
    struct ch_timer expiry; /* first; of its call */
    SLIST_ENTRY(ch__carrier) link;
    const struct ch_transport *transport;
    struct ch_tcall *stream;
    struct base_arena arena;
    bool expired, used; /* used: since the last sweep */
};

ch__carried_pair **ch__carried_pairs(const struct ch_metadata *pairs, size_t count,
                                     struct base_arena *arena)
{
    ch__carried_pair **out = BASE_NEW_ARRAY(arena, ch__carried_pair *, count);
    for (size_t i = 0; i < count; i++) {
        out[i] = CH_MESSAGE(arena, ch__carried_pair, strata__chassis__v1__carried_pair);
        out[i]->key = ch_data_str(pairs[i].key);
        out[i]->value = ch_data_of(pairs[i].value);
    }
    return out;
}

struct base_status ch__exchange(const struct ch_transport *transport, struct ch_tcall *call,
                                struct base_buf *message, bool *end)
{
    if (transport->exchange)
        return transport->exchange(call, message, end);
    /* After a failed send, the receive shows how the stream has ended. */
    base_status_drop(transport->send(call, base_buf_bytes(message)));
    if (message->cap > REQUEST_BYTES_MAX)
        base_buf_free(message);
    base_buf_clear(message);
    return transport->recv(call, message, end);
}

/* ---- idle carriers ---- */

static void carrier_free(struct ch__carrier *carrier)
{
    carrier->transport->free(carrier->stream);
    base_arena_free(&carrier->arena);
    free(carrier);
}

static void close_idle(struct ch__carriers *carriers, bool all)
{
    struct ch__carrier **at = &SLIST_FIRST(&carriers->idle);
    for (struct ch__carrier *carrier; (carrier = *at);) {
        if (carrier->used && !all) {
            carrier->used = false;
            at = &SLIST_NEXT(carrier, link);
        } else {
            *at = SLIST_NEXT(carrier, link);
            carrier_free(carrier);
        }
    }
}

void ch__carriers_close(struct ch__carriers *carriers)
{
    ch_timer_clear(&carriers->sweep);
    close_idle(carriers, true);
}

static void sweep(struct ch_timer *timer)
{
    struct ch__carriers *carriers = (void *)((char *)timer - offsetof(struct ch__carriers, sweep));
    close_idle(carriers, false);
    if (!SLIST_EMPTY(&carriers->idle))
        ch_timer_set(timer, ch_in(carriers->env, CH__CARRIER_IDLE_MS * CH_MS), sweep);
}

static void give_back(struct ch__carriers *carriers, struct ch__carrier *carrier)
{
    carrier->used = true;
    base_arena_reset(&carrier->arena);
    SLIST_INSERT_HEAD(&carriers->idle, carrier, link);
    if (!carriers->sweep.pos)
        ch_timer_set(&carriers->sweep, ch_in(carriers->env, CH__CARRIER_IDLE_MS * CH_MS), sweep);
}

/* NULL: the endpoint is not called often enough for a new one. */
static struct ch__carrier *take(struct ch_client *client, struct ch_endpoint *endpoint, ch_time now)
{
    struct ch__carriers *carriers = &endpoint->carriers;
    struct ch__carrier *carrier;
    bool busy = now < carriers->busy_until;
    carriers->env = client->env;
    carriers->busy_until = now + BUSY_MS * CH_MS;
    while ((carrier = SLIST_FIRST(&carriers->idle))) {
        SLIST_REMOVE_HEAD(&carriers->idle, link);
        if (!carrier->transport->is_over(carrier->stream))
            return carrier;
        carrier_free(carrier);
    }
    if (!busy || now < carriers->refused_until)
        return NULL;
    carrier = base_calloc(1, sizeof(*carrier));
    carrier->transport = client->transport;
    carrier->stream =
        client->transport->open(endpoint->channel, CH__CARRY->path, NULL, 0, CH_NEVER, false);
    return carrier;
}

/* ---- a call ---- */

static void expire(struct ch_timer *timer)
{
    struct ch__carrier *carrier = (struct ch__carrier *)timer;
    carrier->expired = true;
    carrier->transport->cancel(carrier->stream);
}

/* Leaves the reply's message in `bytes`. Returns whether the carrier may have another call. */
static bool unpack(struct ch__carrier *carrier, struct base_buf *bytes, struct ch_tfinish *finish)
{
    finish->status = ch__proto_check(CH__CARRY->reply, base_buf_bytes(bytes), SIZE_MAX);
    if (base_failed(finish->status)) {
        finish->status.code = BASE_INTERNAL;
        return false;
    }
    const Strata__Chassis__V1__CarriedReply *reply =
        (void *)ch__proto_build(CH__CARRY->reply, base_buf_bytes(bytes), &carrier->arena);
    if (reply->code != BASE_OK)
        finish->status = base_status_make((unsigned)reply->code <= BASE_UNAUTHENTICATED
                                              ? (enum base_code)reply->code
                                              : BASE_UNKNOWN,
                                          "%.*s", BASE_FMT(ch_bytes_of(reply->text)));
    for (size_t i = 0; i < reply->n_trailers; i++)
        ch__tfinish_trailer(finish, ch_bytes_of(reply->trailers[i]->key),
                            ch_bytes_of(reply->trailers[i]->value));
    bytes->len = reply->message.len;
    if (bytes->len > 0)
        memmove(bytes->data, reply->message.data, bytes->len);
    return !reply->last;
}

/* The stream has ended without a reply. Takes `received`. */
static CH_WAITS struct ch_tfinish broken(struct ch__carrier *carrier, struct base_status received)
{
    if (base_failed(received))
        carrier->transport->cancel(carrier->stream);
    struct ch_tfinish finish = carrier->transport->finish(carrier->stream);
    if (carrier->expired) {
        base_status_free(&received);
        received = base_status_make(BASE_DEADLINE_EXCEEDED, "Deadline Exceeded");
    } else if (!base_failed(received) && !base_failed(finish.status)) {
        received = base_status_make(BASE_UNAVAILABLE, "the server ended the call");
    }
    if (base_failed(received)) {
        base_status_free(&finish.status);
        finish.status = received;
    }
    return finish;
}

/* Returns whether the carrier may have another call. *answered: a server has replied on it. */
static CH_WAITS bool call_on(struct ch__carrier *carrier, struct ch__unary *unary,
                             const struct ch__client_out *out, struct ch_tfinish *finish,
                             bool *answered)
{
    Strata__Chassis__V1__CarriedCall call = STRATA__CHASSIS__V1__CARRIED_CALL__INIT;
    bool end = false;
    call.path = ch_data_str(unary->method->path);
    if (unary->deadline != CH_NEVER)
        call.timeout_ns = MAX(unary->deadline - ch_now(unary->client->env), 1);
    call.metadata = ch__carried_pairs(out->pairs, out->count, &carrier->arena);
    call.n_metadata = out->count;
    call.message = ch_data_of(base_buf_bytes(&unary->request));
    ch_proto_encode(&call.base, &unary->reply);
    ch_timer_set(&carrier->expiry, unary->deadline, expire);
    struct base_status status =
        ch__exchange(carrier->transport, carrier->stream, &unary->reply, &end);
    *answered = !base_failed(status) && !end;
    if (!*answered)
        *finish = broken(carrier, status);
    ch_timer_clear(&carrier->expiry);
    return *answered && unpack(carrier, &unary->reply, finish) && !carrier->expired;
}

bool ch__carry(struct ch__unary *unary, struct ch_endpoint *endpoint,
               const struct ch__client_out *out, struct ch_tfinish *finish)
{
    struct ch_client *client = unary->client;
    ch_time now = ch_now(client->env);
    if (!client->carried || unary->request.len > REQUEST_BYTES_MAX || unary->deadline <= now ||
        (unary->options && unary->options->wait_for_ready) || ch_cancelled())
        return false;
    struct ch__carrier *carrier = take(client, endpoint, now);
    bool answered;
    if (!carrier)
        return false;
    if (call_on(carrier, unary, out, finish, &answered) && endpoint->channel)
        give_back(&endpoint->carriers, carrier);
    else
        carrier_free(carrier);
    if (answered || finish->status.code != BASE_UNIMPLEMENTED || !endpoint->channel)
        return true;
    endpoint->carriers.refused_until = now + REFUSED_MS * CH_MS; /* it is another Bigtable */
    base_status_free(&finish->status);
    base_buf_free(&finish->spans);
    base_buf_clear(&unary->reply);
    return false;
}
