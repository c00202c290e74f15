/* transport_grpc_client.c: the client's half of the gRPC transport: channels and calls.
 *
 * A channel is one TCP connection (or unix socket), made and remade by gRPC. To a machine whose
 * name has several addresses, it has a connection for each that answers. Invariants:
 * 1. A connectivity watch is always outstanding on it, because gRPC reconnects a channel only while
 *    a queue that the channel knows is polled. (Measured: 0.16 s to reconnect, 2-7 s without the
 *    watch.)
 * 2. Its memory lives until it was freed, its watch has come back and its last call is gone.
 * 3. No data goes to a host that this process has seen leave the roster, until a machine with that
 *    address joins. A machine that is locked out may still run, and would answer as before.
 * 4. When the key at either end is replaced, new calls get a new connection. Calls that are still
 *    open on the old one when the old key leaves the roster end with UNAVAILABLE.
 * Happy path of a unary call: one batch with all six operations, one tag.
 *
 * A reconnect has a short backoff, but a long time for one attempt. With one value for both, a
 * briefly busy peer cannot be reached at all. Idle connections close, so an idle cluster has few
 * to watch. Only gRPC's error text, such as "failed to connect", proves that a call was never
 * sent. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/startup.h"
#include "doors.h"
#include "shared_clock.h"
#include "transport_grpc_int.h"

enum {
    KEEPALIVE_MS = 2000, /* a peer that is silent for the two together is given up */
    KEEPALIVE_TIMEOUT_MS = 3000,
    BACKOFF_FIRST_MS = 50,
    BACKOFF_MAX_MS = 500,
    IDLE_MS = 10000,   /* a connection without calls is closed; the next call opens another */
    CONNECT_MS = 2000, /* for TCP and the first HTTP/2 settings; a busy peer may be slow */
    RESOLVE_MS = 1000, /* a host that does not answer may have another address by now */
    REFUSED_MS = 1000, /* between two reconnects to a server that refuses the caller's key */
    FRAME_BYTES_MAX = 1 << 20,
    TARGET_BYTES_MAX = 512,
    GONE_HOSTS_MAX = 1024, /* beyond that, the host that left first is no longer barred */
};

struct ch_tchannel {
    struct ch_tag watch; /* first */
    struct ch__grpc *grpc;
    struct ch_tchannel *next, *prev; /* the env's channels, until they are freed */
    char *address;
    char *proxy, *proxy_header;  /* NULL: it connects directly */
    const char *ca, *client_pem; /* for an outside server with TLS */
    grpc_channel *channel;
    struct ch_tcall *calls;
    size_t bytes_max;
    grpc_connectivity_state state;
    struct ch_timer idle;
    ch_time used_at;       /* when a call last left it */
    bool outdated;         /* its connection may have a key that is being replaced */
    ch_time refused_until; /* before then, a refusal of the caller's key does not outdate it */
    bool outside, tls, barred, freed, watch_gone;
};

static void channel_end_if_unused(struct ch_tchannel *channel)
{
    if (!channel->freed || !channel->watch_gone || channel->calls)
        return;
    ch_env_release(channel->grpc->env);
    free(channel->address);
    free(channel->proxy);
    free(channel->proxy_header);
    free(channel);
}

static void watch_start(struct ch_tchannel *channel)
{
    grpc_channel_watch_connectivity_state(channel->channel, channel->state,
                                          gpr_inf_future(GPR_CLOCK_MONOTONIC), channel->grpc->cq,
                                          &channel->watch);
}

static void watch_run(struct ch_tag *tag, bool ok)
{
    struct ch_tchannel *channel = (struct ch_tchannel *)tag;
    if (channel->freed) {
        channel->watch_gone = true;
        channel_end_if_unused(channel);
        return;
    }
    channel->state = grpc_channel_check_connectivity_state(channel->channel, 0);
    watch_start(channel);
}

static grpc_arg arg_text(const char *key, const char *value)
{
    return (grpc_arg){ .type = GRPC_ARG_STRING, .key = (char *)key, .value.string = (char *)value };
}

/* gRPC's name for the target, whose address may be a name, an IPv4, IPv6 or unix one. True: the way
 * there needs no TLS. */
static bool target_text(const char *address, bool outside, char target[TARGET_BYTES_MAX])
{
    if (!outside && ch__door_uri(address, target))
        return true;
    bool is_uri = ch__door_is_unix(address) || strncmp(address, "unix-abstract:", 14) == 0;
    const char *scheme = is_uri                                               ? ""
                         : *address == '['                                    ? "ipv6:"
                         : strspn(address, "0123456789.:") == strlen(address) ? "ipv4:"
                                                                              : "dns:///";
    snprintf(target, TARGET_BYTES_MAX, "%s%s", scheme, address);
    return outside;
}

/* Makes gRPC's channel, which connects at its first call. */
static void channel_create(struct ch_tchannel *channel)
{
    const char *address = channel->address, *proxy = channel->proxy;
    char target[TARGET_BYTES_MAX];
    bool near = target_text(proxy ? proxy : address, channel->outside, target);
    /* pick_first tries a name's addresses in turn, so one that drops packets would cost each new
     * connection CONNECT_MS. That is longer than the deadlines of many calls in a cluster. */
    bool all_at_once = !channel->outside && strncmp(target, "dns:", 4) == 0;
    grpc_arg args[] = {
        arg_text(GRPC_ARG_LB_POLICY_NAME, all_at_once ? "round_robin" : "pick_first"),
        ch__grpc_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH,
                     channel->bytes_max < INT32_MAX ? (int)channel->bytes_max : -1),
        ch__grpc_arg(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, BACKOFF_FIRST_MS),
        ch__grpc_timeout_arg(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, CONNECT_MS),
        ch__grpc_arg(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, BACKOFF_MAX_MS),
        ch__grpc_arg(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, RESOLVE_MS),
        ch__grpc_arg(GRPC_ARG_CLIENT_IDLE_TIMEOUT_MS, INT32_MAX), /* never: see idle_check */
        /* Other gRPC servers close a connection that pings so often. */
        channel->outside ? ch__grpc_arg(GRPC_ARG_KEEPALIVE_TIME_MS, INT32_MAX)
                         : ch__grpc_timeout_arg(GRPC_ARG_KEEPALIVE_TIME_MS, KEEPALIVE_MS),
        ch__grpc_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, KEEPALIVE_TIMEOUT_MS),
        ch__grpc_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
        ch__grpc_arg(GRPC_ARG_HTTP2_MAX_FRAME_SIZE, FRAME_BYTES_MAX),
        ch__grpc_arg(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1),
        ch__grpc_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
        ch__grpc_arg(GRPC_ARG_MAX_METADATA_SIZE, CH__HEADER_BYTES_MAX),
        ch__grpc_arg(GRPC_ARG_ENABLE_HTTP_PROXY, 0),
        ch__grpc_arg(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1),
        ch__grpc_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
        /* An outside server's certificate must have the server's name, and not a proxy's. */
        channel->ca ? arg_text(GRPC_ARG_DEFAULT_AUTHORITY, address)
                    : arg_text(GRPC_SSL_TARGET_NAME_OVERRIDE_ARG, CH_CERTIFICATE_HOST),
        /* The rest is for a proxy: gRPC connects to it, and asks it to CONNECT. */
        arg_text("grpc.http_connect_server", address),
        arg_text("grpc.http_connect_headers", channel->proxy_header),
    };
    size_t count = sizeof(args) / sizeof(args[0]);
    grpc_channel_args all = { count - !proxy - !channel->proxy_header, args };
    grpc_channel_credentials *credentials =
        near ? NULL : ch__credentials_client(&channel->grpc->credentials);
    channel->tls = credentials != NULL;
    grpc_ssl_pem_key_cert_pair own = { channel->client_pem, channel->client_pem };
    if (channel->ca)
        credentials =
            grpc_ssl_credentials_create(channel->ca, channel->client_pem ? &own : NULL, NULL, NULL);
    else if (!credentials)
        credentials = grpc_insecure_credentials_create();
    channel->channel = grpc_channel_create(target, credentials, &all);
    grpc_channel_credentials_release(credentials);
    channel->state = GRPC_CHANNEL_IDLE;
    channel->outdated = false;
}

static bool leads_to(const struct ch_tchannel *channel, const char *host)
{
    size_t len = strlen(host);
    return channel->tls && strncmp(channel->address, host, len) == 0 &&
           channel->address[len] == ':';
}

/* The channel takes the texts about a proxy that `way` has. */
static struct ch_tchannel *channel_new(struct ch_env *env, const char *address,
                                       struct ch_tchannel way)
{
    struct ch_tchannel *channel = base_malloc(sizeof(*channel));
    *channel = way;
    struct ch__grpc *grpc = channel->grpc = ch__grpc_of(env);
    channel->address = base_strdup(address);
    channel->watch.run = watch_run;
    channel_create(channel);
    for (size_t i = 0; i < grpc->gone_count; i++)
        channel->barred |= leads_to(channel, grpc->gone[i]);
    channel->next = grpc->channels;
    if (channel->next)
        channel->next->prev = channel;
    grpc->channels = channel;
    ch_env_hold(env);
    watch_start(channel);
    return channel;
}

struct ch_tchannel *ch__grpc_channel_new(struct ch_env *env, const char *address, const char *via,
                                         bool outside, size_t message_bytes_max)
{
    struct ch_tchannel way = { .outside = outside, .bytes_max = message_bytes_max };
    if (via) {
        int len = (int)strcspn(via, " ");
        way.proxy = base_printf("%.*s", len, via);
        way.proxy_header = base_printf("x-strata-cell:%s", via + len + (via[len] == ' '));
    }
    return channel_new(env, address, way);
}

struct ch_tchannel *ch__grpc_channel_new_tls(struct ch_env *env, const char *address,
                                             const char *ca, const char *client_pem,
                                             size_t message_bytes_max)
{
    return ch__grpc_channel_new_proxied(env, address, ca, client_pem, NULL, message_bytes_max);
}

struct ch_tchannel *ch__grpc_channel_new_proxied(struct ch_env *env, const char *address,
                                                 const char *ca, const char *client_pem,
                                                 const struct ch_proxy *proxy,
                                                 size_t message_bytes_max)
{
    struct ch_tchannel way = {
        .outside = true, .ca = ca, .client_pem = client_pem, .bytes_max = message_bytes_max
    };
    if (proxy)
        way.proxy = base_strdup(proxy->address);
    if (proxy && proxy->authorization)
        way.proxy_header = base_printf("Proxy-Authorization:%s", proxy->authorization);
    return channel_new(env, address, way);
}

void ch__grpc_channel_free(struct ch_tchannel *channel)
{
    channel->freed = true;
    ch_timer_clear(&channel->idle);
    if (channel->prev)
        channel->prev->next = channel->next;
    else
        channel->grpc->channels = channel->next;
    if (channel->next)
        channel->next->prev = channel->prev;
    for (struct ch_tcall *call = channel->calls; call; call = call->channel_next)
        ch__tcall_cut(call);
    grpc_channel_destroy(channel->channel); /* ends the watch */
    channel_end_if_unused(channel);
}

/* ---- hosts that leave the roster ---- */

static void call_bar(struct ch_tcall *call)
{
    grpc_call_cancel_with_status(call->call, GRPC_STATUS_UNAVAILABLE,
                                 "the server's machine is no longer on the roster", NULL);
}

/* Ends the calls to a host, and its connections too: a successor may have the same DNS name. */
static void host_reset(struct ch__grpc *grpc, const char *host, bool barred)
{
    for (struct ch_tchannel *channel = grpc->channels; channel; channel = channel->next) {
        if (!leads_to(channel, host))
            continue;
        for (struct ch_tcall *call = channel->calls; call; call = call->channel_next)
            call_bar(call);
        grpc_channel_destroy(channel->channel); /* the watch comes back, and goes to the new one */
        channel_create(channel);
        channel->barred = barred;
    }
}

static void gone_remove(struct ch__grpc *grpc, size_t at)
{
    host_reset(grpc, grpc->gone[at], false);
    memmove(grpc->gone + at, grpc->gone + at + 1, (--grpc->gone_count - at) * CH_HOST_MAX);
}

static void gone_add(struct ch__grpc *grpc, const char *host)
{
    if (grpc->gone_count == GONE_HOSTS_MAX)
        gone_remove(grpc, 0);
    grpc->gone = base_realloc(grpc->gone, (grpc->gone_count + 1) * CH_HOST_MAX);
    snprintf(grpc->gone[grpc->gone_count++], CH_HOST_MAX, "%s", host);
    host_reset(grpc, host, true);
}

static bool has_host(const struct ch_roster *roster, const char *host)
{
    for (size_t i = 0; i < roster->count; i++)
        if (strcmp(roster->holders[i].host, host) == 0)
            return true;
    return false;
}

/* ---- keys that are replaced ---- */

static void channel_outdate(struct ch_tchannel *channel)
{
    channel->outdated = true;
    for (struct ch_tcall *call = channel->calls; call; call = call->channel_next)
        call->outdated = true;
}

/* Calls that have a connection outlive gRPC's channel, and those that wait for one would fail. */
static void channel_renew(struct ch_tchannel *channel)
{
    bool connected =
        grpc_channel_check_connectivity_state(channel->channel, 0) == GRPC_CHANNEL_READY;
    for (const struct ch_tcall *call = channel->calls; call; call = call->channel_next)
        if (!call->status.done && !(connected && call->initial_sent))
            return;
    grpc_channel_destroy(channel->channel); /* the watch comes back, and goes to the new one */
    channel_create(channel);
}

/* Invariant 4, for one machine whose line has changed from `before` to `now`. */
static void key_follow(struct ch__grpc *grpc, const struct ch_holder *before,
                       const struct ch_holder *now)
{
    bool retired = before->step >= CH_KEY_OLD && strcmp(before->other_key, now->other_key) != 0;
    bool retiring = before->step != CH_KEY_RETIRING && (retired || now->step == CH_KEY_RETIRING);
    struct ch_identity own;
    if (!retiring && !retired)
        return;
    bool is_own = base_status_drop(ch__credentials_own(&own)) == BASE_OK &&
                  strcmp(own.key, now->identity.key) == 0;
    for (struct ch_tchannel *channel = grpc->channels; channel; channel = channel->next) {
        if (is_own ? !channel->tls : !leads_to(channel, now->host))
            continue;
        if (retiring)
            channel_outdate(channel);
        for (struct ch_tcall *call = channel->calls; retired && call; call = call->channel_next)
            if (call->outdated)
                grpc_call_cancel_with_status(call->call, GRPC_STATUS_UNAVAILABLE,
                                             "a key of the connection was replaced", NULL);
    }
}

/* A command follows no roster, and a server may miss a step. Their next connection has the key
 * that is in the files now. */
static void refusal_note(struct ch_tchannel *channel)
{
    struct ch_env *env = channel->grpc->env;
    if (!channel->tls || ch_now(env) < channel->refused_until)
        return;
    channel->refused_until = ch_in(env, REFUSED_MS * CH_MS);
    channel_outdate(channel);
}

void ch__grpc_roster_changed(struct ch_env *env, const struct ch_roster *before,
                             const struct ch_roster *now)
{
    struct ch__grpc *grpc = ch__grpc_of(env);
    for (const struct ch_holder *at = before->holders; at < before->holders + before->count; at++) {
        const struct ch_holder *still = ch_roster_find(now, &at->identity);
        if (*at->host && still)
            key_follow(grpc, at, still);
        else if (*at->host)
            gone_add(grpc, at->host);
    }
    for (size_t i = grpc->gone_count; i-- > 0;)
        if (has_host(now, grpc->gone[i]))
            gone_remove(grpc, i);
}

/* The calls that fetch a roster may go anywhere, and carry no client's data. This machine may have
 * missed that a successor has joined at the same address. Only a leading clustermaster can say so,
 * and that may be the successor. */
static bool is_barred(const struct ch_tchannel *channel, const char *path)
{
    return channel->barred && strcmp(path, "/strata.clustermgr.v1.Roster/Refresh") != 0 &&
           strcmp(path, "/strata.chassis.v1.Names/List") != 0 && /* another zone's roster */
           strcmp(path, "/grpc.health.v1.Health/Check") != 0;    /* before either */
}

/* ---- idle connections ---- */

/* gRPC's own idle timeout runs on another thread. A call that begins at that moment can find the
 * channel without a picker, which crashes the process (gRPC's pull request 36167). So this thread,
 * which also begins all calls, closes the connection. */
static void idle_check(struct ch_timer *timer)
{
    struct ch_tchannel *channel = (void *)((char *)timer - offsetof(struct ch_tchannel, idle));
    BASE_ASSERT(!channel->freed);
    ch_time now = ch_now(channel->grpc->env);
    ch_time due = (channel->calls ? now : channel->used_at) + IDLE_MS * CH_MS;
    if (due > now)
        ch_timer_set(timer, due, idle_check);
    else
        channel_renew(channel);
}

/* ---- calls ---- */

static void channel_enter(struct ch_tchannel *channel, struct ch_tcall *call)
{
    if (!channel->idle.pos && !channel->freed)
        ch_timer_set(&channel->idle, ch_in(channel->grpc->env, IDLE_MS * CH_MS), idle_check);
    call->channel = channel;
    call->channel_next = channel->calls;
    if (channel->calls)
        channel->calls->channel_prev = call;
    channel->calls = call;
}

void ch__grpc_channel_leave(struct ch_tcall *call)
{
    struct ch_tchannel *channel = call->channel;
    if (call->channel_prev)
        call->channel_prev->channel_next = call->channel_next;
    else
        channel->calls = call->channel_next;
    if (call->channel_next)
        call->channel_next->channel_prev = call->channel_prev;
    channel->used_at = ch_now(channel->grpc->env);
    channel_end_if_unused(channel);
}

static void call_expire(struct ch_timer *timer)
{
    struct ch_tcall *call = (void *)((char *)timer - offsetof(struct ch_tcall, expiry));
    grpc_call_cancel_with_status(call->call, GRPC_STATUS_DEADLINE_EXCEEDED, "Deadline Exceeded",
                                 NULL);
}

/* Returns the deadline that is left for gRPC to enforce. */
static ch_time deadline_keep(struct ch_tcall *call)
{
    if (call->deadline == CH_NEVER || call->channel->outside || !ch__shared_clock_joined())
        return call->deadline;
    const struct ch_metadata pair = { CH__SHARED_DEADLINE,
                                      base_bytes(&call->deadline, sizeof(call->deadline)) };
    if (call->out_count < CH__METADATA_OUT_MAX)
        call->out_count += ch__metadata_fill(call->out + call->out_count, &pair, 1);
    ch_timer_set(&call->expiry, call->deadline, call_expire);
    return CH_NEVER;
}

/* `path` belongs to a method table and outlives the call. */
static struct ch_tcall *call_new(struct ch_tchannel *channel, const char *path,
                                 const struct ch_metadata *metadata, size_t metadata_count,
                                 ch_time deadline)
{
    struct ch__grpc *grpc = channel->grpc;
    struct ch_tcall *call = ch__tcall_new(grpc, false);
    if (channel->outdated && !channel->freed)
        channel_renew(channel);
    call->outdated = channel->outdated;
    channel_enter(channel, call);
    call->bytes_max = channel->bytes_max;
    call->details = grpc_empty_slice();
    call->out_count = ch__metadata_fill(call->out, metadata, metadata_count);
    call->deadline = deadline;
    /* gRPC waits 100 ms or more before it connects again. */
    if (channel->state == GRPC_CHANNEL_TRANSIENT_FAILURE && ch_starting(grpc->env))
        grpc_channel_reset_connect_backoff(channel->channel);
    call->call = grpc_channel_create_call(channel->channel, NULL, GRPC_PROPAGATE_DEFAULTS, grpc->cq,
                                          grpc_slice_from_static_string(path), NULL,
                                          ch__gpr_deadline(grpc->env, deadline_keep(call)), NULL);
    call->barred = is_barred(channel, path);
    if (call->barred)
        call_bar(call);
    return call;
}

static grpc_op initial_op(struct ch_tcall *call, bool wait_for_ready)
{
    uint32_t flags = wait_for_ready ? GRPC_INITIAL_METADATA_WAIT_FOR_READY |
                                          GRPC_INITIAL_METADATA_WAIT_FOR_READY_EXPLICITLY_SET
                                    : 0;
    call->initial_sent = true;
    return (grpc_op){ .op = GRPC_OP_SEND_INITIAL_METADATA,
                      .flags = flags,
                      .data.send_initial_metadata = { .count = call->out_count,
                                                      .metadata = call->out } };
}

static grpc_op status_op(struct ch_tcall *call)
{
    return (grpc_op){ .op = GRPC_OP_RECV_STATUS_ON_CLIENT,
                      .data.recv_status_on_client = { .trailing_metadata = &call->trailing,
                                                      .status = &call->code,
                                                      .status_details = &call->details } };
}

/* Whether the call never got as far as a connection, or the server refused its stream (error 7).
 * gRPC says so in words only, because the peer of a call is unknown until it answers. Without these
 * words a call counts as seen. A stream that a GOAWAY excludes is sent again by gRPC itself. */
static bool never_seen(const struct ch_tcall *call)
{
    static const char *const texts[] = { "failed to connect to all addresses",
                                         "connections to all backends failing",
                                         "DNS resolution failed",
                                         "Received RST_STREAM with error code 7" };
    if (call->barred)
        return true;
    if (call->code != GRPC_STATUS_UNAVAILABLE)
        return false;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        size_t len = strlen(texts[i]);
        if (GRPC_SLICE_LENGTH(call->details) >= len &&
            memcmp(GRPC_SLICE_START_PTR(call->details), texts[i], len) == 0)
            return true;
    }
    return false;
}

/* Whether a draining server killed the call before a handler saw it: gRPC then gives a bare
 * CANCELLED that we did not ask for. A handler's own CANCELLED has a text, and a call that a server
 * cuts after it began is UNAVAILABLE (ch__tcall_cut). */
static bool killed_unseen(const struct ch_tcall *call)
{
    static const char text[] = "CANCELLED";
    return call->code == GRPC_STATUS_CANCELLED && !call->cancelled && call->initial.count == 0 &&
           GRPC_SLICE_LENGTH(call->details) == sizeof(text) - 1 &&
           memcmp(GRPC_SLICE_START_PTR(call->details), text, sizeof(text) - 1) == 0;
}

static struct base_status status_of(const struct ch_tcall *call)
{
    if (call->code == GRPC_STATUS_OK)
        return BASE_STATUS_OK;
    enum base_code code =
        (unsigned)call->code <= BASE_UNAUTHENTICATED ? (enum base_code)call->code : BASE_UNKNOWN;
    return base_status_make(code, "%.*s", (int)GRPC_SLICE_LENGTH(call->details),
                            (const char *)GRPC_SLICE_START_PTR(call->details));
}

static struct base_bytes slice_bytes(const grpc_slice *slice)
{
    return base_bytes(GRPC_SLICE_START_PTR(*slice), GRPC_SLICE_LENGTH(*slice));
}

static struct ch_tfinish finish_of(struct ch_tcall *call)
{
    if (killed_unseen(call))
        return (struct ch_tfinish){ .status = base_status_make(BASE_UNAVAILABLE,
                                                               "the server is stopping"),
                                    .never_seen = true };
    struct ch_tfinish finish = { .status = status_of(call), .never_seen = never_seen(call) };
    for (size_t i = 0; i < call->trailing.count; i++)
        ch__tfinish_trailer(&finish, slice_bytes(&call->trailing.metadata[i].key),
                            slice_bytes(&call->trailing.metadata[i].value));
    if (finish.status.reason == BASE_REASON_NOT_ON_ROSTER)
        refusal_note(call->channel);
    return finish;
}

static struct ch_tfinish finish_cancelled(void)
{
    return (struct ch_tfinish){ .status = base_status_make(BASE_CANCELLED,
                                                           "cancelled before it was sent"),
                                .never_seen = true };
}

struct ch_tfinish ch__grpc_unary(struct ch_tchannel *channel, const char *path,
                                 const struct ch_metadata *metadata, size_t metadata_count,
                                 ch_time deadline, bool wait_for_ready, struct base_bytes request,
                                 struct base_buf *reply)
{
    if (ch_cancelled())
        return finish_cancelled();
    struct ch_tcall *call = call_new(channel, path, metadata, metadata_count, deadline);
    grpc_byte_buffer *buffer = ch__message_of(request);
    grpc_op ops[6];
    memset(ops, 0, sizeof(ops));
    ops[0] = initial_op(call, wait_for_ready);
    ops[1] = (grpc_op){ .op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = buffer };
    ops[2] = (grpc_op){ .op = GRPC_OP_SEND_CLOSE_FROM_CLIENT };
    ops[3] = (grpc_op){ .op = GRPC_OP_RECV_INITIAL_METADATA,
                        .data.recv_initial_metadata.recv_initial_metadata = &call->initial };
    ops[4] =
        (grpc_op){ .op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &call->message };
    ops[5] = status_op(call);
    struct ch_tfinish finish = { 0 };
    if (ch__op_start(call, &call->status, ops, 6)) {
        ch__op_wait(&call->status, false, "rpc reply");
        finish = finish_of(call);
        if (!base_failed(finish.status) && call->message) {
            finish.status = ch__message_take(call->message, call->bytes_max, reply);
            call->message = NULL;
        } else if (!base_failed(finish.status)) {
            finish.status =
                base_status_make(BASE_INTERNAL, "the server ended the call without a reply");
        }
    } else {
        finish.status =
            base_status_make(BASE_INTERNAL, "gRPC refused the call: is its metadata valid?");
        finish.never_seen = true;
    }
    grpc_byte_buffer_destroy(buffer);
    ch__tcall_unref(call);
    return finish;
}

struct ch_tcall *ch__grpc_open(struct ch_tchannel *channel, const char *path,
                               const struct ch_metadata *metadata, size_t metadata_count,
                               ch_time deadline, bool wait_for_ready)
{
    struct ch_tcall *call = call_new(channel, path, metadata, metadata_count, deadline);
    grpc_op ops[2];
    memset(ops, 0, sizeof(ops));
    ops[0] = status_op(call);
    call->code = GRPC_STATUS_INTERNAL;
    bool ok = ch__op_start(call, &call->status, ops, 1);
    if (wait_for_ready) { /* the flag goes with the metadata: send it now */
        ops[0] = initial_op(call, true);
        ok = ch__op_start(call, &call->send, ops, 1) && ok;
    }
    if (!ok)
        ch__tcall_cut(call);
    return call;
}

struct base_status ch__grpc_close_send(struct ch_tcall *call)
{
    if (call->close_sent)
        return BASE_STATUS_OK;
    grpc_op ops[2];
    memset(ops, 0, sizeof(ops));
    size_t count = 0;
    if (!call->initial_sent)
        ops[count++] = initial_op(call, false);
    ops[count++] = (grpc_op){ .op = GRPC_OP_SEND_CLOSE_FROM_CLIENT };
    if (!ch__op_start(call, &call->send, ops, count) ||
        !ch__op_wait(&call->send, false, "rpc close"))
        return base_status_make(ch_cancelled() ? BASE_CANCELLED : BASE_UNAVAILABLE,
                                "close: the call is over");
    return BASE_STATUS_OK;
}

struct ch_tfinish ch__grpc_finish(struct ch_tcall *call)
{
    ch__op_wait(&call->status, false, "rpc status");
    return finish_of(call);
}
