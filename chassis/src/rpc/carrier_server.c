/* carrier_server.c: a server's half of carrier.h. A carrier is the transport of its calls, so they
 * take the way of all others (rpc_call.c). They run on the carrier's fiber. */
#include <sys/param.h>

#include "carrier.h"
#include "chassis/usage.h"
#include "rpc_server_int.h"

/* Clients close idle carriers sooner, and only they know that no call is on its way. */
static const ch_time CUT_AFTER = 5 * CH_MS * CH__CARRIER_IDLE_MS;
static const ch_time TIMEOUT_MAX = CH_S * 365 * 86400; /* a longer one is none */

struct ch__carrying {
    struct ch_timer timer; /* first. The deadline of its call, or the end of an idle one */
    struct ch_call *outer;
    struct base_arena arena;                      /* of its call */
    struct base_buf wire;                         /* a call, then its reply */
    const Strata__Chassis__V1__CarriedCall *call; /* NULL: it is idle */
    const char *path;
    struct ch_metadata *pairs;
    ch_time deadline;
    void (*on_cancel)(void *self);
    void *on_cancel_self;
    bool last;
    bool sent; /* the reply has left, and `wire` is empty */
    struct ch_cond ended;
};

/* ---- as a transport ---- */

static struct ch__carrying *carrying_of(const struct ch_tcall *call)
{
    return (struct ch__carrying *)call;
}

static const char *path_of(const struct ch_tcall *call)
{
    return carrying_of(call)->path;
}

static const char *peer_of(const struct ch_tcall *call)
{
    return ch_call_peer(carrying_of(call)->outer);
}

static bool identity_of(const struct ch_tcall *call, struct ch_identity *identity)
{
    *identity = ch_call_identity(carrying_of(call)->outer);
    return true;
}

static ch_time deadline_of(const struct ch_tcall *call)
{
    return carrying_of(call)->deadline;
}

static size_t metadata_of(const struct ch_tcall *call, const struct ch_metadata **pairs)
{
    *pairs = carrying_of(call)->pairs;
    return carrying_of(call)->call->n_metadata;
}

static void on_cancel(struct ch_tcall *call, void (*cancelled)(void *self), void *self)
{
    carrying_of(call)->on_cancel = cancelled;
    carrying_of(call)->on_cancel_self = self;
}

static struct base_status receive(struct ch_tcall *call, struct base_buf *message, bool *end)
{
    *end = false;
    base_buf_put_bytes(message, ch_bytes_of(carrying_of(call)->call->message));
    return BASE_STATUS_OK;
}

static CH_WAITS void put_reply(struct ch_tcall *call, const struct base_bytes *message,
                               const struct base_status *status, const struct ch_metadata *trailers,
                               size_t trailer_count)
{
    struct ch__carrying *self = carrying_of(call);
    Strata__Chassis__V1__CarriedReply reply = STRATA__CHASSIS__V1__CARRIED_REPLY__INIT;
    self->on_cancel = NULL;
    reply.last = self->last = self->outer->server->stopping;
    reply.code = (int32_t)status->code;
    reply.text = ch_data_str(base_failed(*status) ? base_status_text(status) : "");
    reply.trailers = ch__carried_pairs(trailers, trailer_count, &self->arena);
    reply.n_trailers = trailer_count;
    reply.message = ch_data_of(message ? *message : BASE_BYTES_EMPTY);
    ch_proto_encode(&reply.base, &self->wire);
    /* A large reply leaves while its call still has the memory reserved. */
    self->sent = self->last || self->wire.len > CH__KEPT_BUF_BYTES;
    if (!self->sent)
        return;
    struct ch_call *outer = self->outer;
    base_status_drop(outer->transport->send(outer->tcall, base_buf_bytes(&self->wire)));
    base_buf_free(&self->wire);
}

static void cancel(struct ch_tcall *call)
{
    struct ch_call *outer = carrying_of(call)->outer;
    outer->transport->cancel(outer->tcall);
}

static void call_free(struct ch_tcall *call)
{
    carrying_of(call)->call = NULL;
    ch_cond_signal(&carrying_of(call)->ended);
}

static const struct ch_transport carried = {
    .recv = receive,
    .cancel = cancel,
    .free = call_free,
    .path = path_of,
    .peer = peer_of,
    .identity = identity_of,
    .deadline = deadline_of,
    .metadata = metadata_of,
    .on_cancel = on_cancel,
    .reply = put_reply,
};

/* ---- the stream ---- */

static void gone(void *arg)
{
    struct ch_call *outer = arg;
    struct ch__carrying *self = outer->carrying;
    outer->gone = true;
    if (!self || !self->on_cancel)
        return;
    void (*cancelled)(void *self) = self->on_cancel;
    self->on_cancel = NULL;
    cancelled(self->on_cancel_self);
}

/* Its client has given up by now, unless the two have lost touch. */
static void expire(struct ch_timer *timer)
{
    cancel((struct ch_tcall *)timer);
    gone(((struct ch__carrying *)timer)->outer);
}

void ch__carriers_stop(struct ch_server *server)
{
    for (struct ch_call *call = server->calls; call; call = call->next)
        if (call->carrying && !call->carrying->call)
            ch_timer_set(&call->carrying->timer, ch_in(server->env, CUT_AFTER), expire);
}

static struct base_status take_call(struct ch__carrying *self)
{
    struct ch_server *server = self->outer->server;
    ProtobufCMessage *message = NULL;
    BASE_TRY(
        ch_proto_decode(CH__CARRY->request, base_buf_bytes(&self->wire), &self->arena, &message));
    const Strata__Chassis__V1__CarriedCall *call = (void *)message;
    base_buf_clear(&self->wire);
    self->path = base_bytes_cstr(&self->arena, ch_bytes_of(call->path));
    const struct ch__endpoint *endpoint = ch__server_find(server, self->path);
    if (endpoint && endpoint->stream)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s is not a unary method", self->path);
    self->pairs = BASE_NEW_ARRAY(&self->arena, struct ch_metadata, call->n_metadata);
    for (size_t i = 0; i < call->n_metadata; i++)
        self->pairs[i] = (struct ch_metadata){ base_bytes_cstr(&self->arena,
                                                               ch_bytes_of(call->metadata[i]->key)),
                                               ch_bytes_of(call->metadata[i]->value) };
    self->deadline = call->timeout_ns > 0 && call->timeout_ns < TIMEOUT_MAX
                         ? ch_in(server->env, call->timeout_ns)
                         : CH_NEVER;
    self->call = call;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status receive_next(struct ch__carrying *self, bool *end)
{
    const struct ch_call *outer = self->outer;
    if (self->sent)
        return outer->transport->recv(outer->tcall, &self->wire, end);
    return ch__exchange(outer->transport, outer->tcall, &self->wire, end);
}

/* Serves the call in `wire`, and receives the next. *end: there is none. */
static CH_WAITS struct base_status serve(struct ch__carrying *self, bool *end)
{
    struct ch_call *outer = self->outer;
    BASE_TRY(take_call(self));
    ch_timer_set(&self->timer, self->deadline, expire);
    ch__call_run(outer->server, &carried, (struct ch_tcall *)self);
    while (self->call) /* it is parked */
        ch_cond_wait_always(&self->ended);
    ch_timer_clear(&self->timer);
    base_arena_reset(&self->arena);
    *end =
        self->last || outer->gone || base_status_drop(receive_next(self, end)) != BASE_OK || *end;
    ch_account_enter(NULL); /* only now, so that the call's tenant has paid for its reply */
    ch_context_set(NULL);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status carry(void *server, struct ch_call *call)
{
    struct ch__carrying self = { .outer = call };
    struct ch_context *own = ch_context_ref(ch_context_current());
    const struct ch_transport *transport = call->transport;
    bool end = false;
    if (transport->admit)
        transport->admit(call->tcall, call->stranger, 0);
    transport->on_cancel(call->tcall, gone, call);
    call->carrying = &self;
    struct base_status status = transport->recv(call->tcall, &self.wire, &end);
    while (!base_failed(status) && !end && !call->gone)
        status = serve(&self, &end);
    call->carrying = NULL;
    ch_timer_clear(&self.timer);
    ch_context_set(own);
    base_arena_free(&self.arena);
    base_buf_free(&self.wire);
    return status;
}

void ch__carrier_register(struct ch_server *server)
{
    ch__server_handle_internal(server, CH__CARRY, NULL, carry, server);
}
