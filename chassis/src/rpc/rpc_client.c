/* rpc_client.c: a client and its unary calls. Streams are in rpc_stream.c, names in rpc_target.c,
 * metrics in rpc_stats.c.
 *
 * Happy path: pick an endpoint -> encode -> one transport call -> decode into the caller's arena.
 * Invariants:
 * 1. A call is sent again only when ch_retry_safe says so, retries are not forbidden, the budget
 *    allows it, and the wait ends before the deadline. A repeated call tells its callee not to
 *    retry below (x-strata-no-retry), so attempts along a call tree add and do not multiply.
 * 2. Calls hold references to their endpoints, so the resolver can replace the list meanwhile.
 * 3. ch_client_free returns only when no fiber is inside. */
#include "rpc_client_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "audit/audit_int.h"
#include "base/sanitizer.h"
#include "chassis/trace.h"
#include "chassis/usage.h"
#include "obs/trace_int.h"
#include "proto/proto_wire.h"
#include "rpc_target.h"

enum { MESSAGE_BYTES_DEFAULT = 64 << 20, KEPT_BUF_BYTES = 64 << 10, MANY_CALLERS = 100 };
static const ch_time DEADLINE_DEFAULT = 60 * CH_S;

struct ch_client *ch_client_new(struct ch_env *env, const char *target,
                                const struct ch_client_options *options)
{
    struct ch_client *client = base_calloc(1, sizeof(*client));
    client->env = env;
    client->transport = ch_env_transport(env);
    client->target = base_strdup(target);
    client->message_bytes_max =
        options && options->message_bytes_max ? options->message_bytes_max : MESSAGE_BYTES_DEFAULT;
    client->no_retry = options && options->no_retry;
    client->resolver = options ? options->resolver : NULL;
    client->proxy = options ? options->proxy : NULL;
    client->via = options ? options->via : NULL;
    client->outside = options && options->outside;
    client->ca = client->outside ? options->ca : NULL;
    client->client_pem = client->ca ? options->client_pem : NULL;
    client->carried = options && options->carried && !options->outside;
    ch_retry_budget_init(&client->budget);
    ch_gate_init(&client->gate, env, "rpc client");
    ch__target_start(client);
    return client;
}

void ch_client_free(struct ch_client *client)
{
    client->closed = true;
    ch_gate_stop(&client->gate);
    ch_cond_broadcast(&client->changed);
    ch__target_close(client); /* ends open calls */
    while (client->inside > 0)
        ch_cond_wait_always(&client->changed);
    for (size_t i = 0; i < client->pooled; i++)
        base_buf_free(&client->pool[i]);
    free(client->target);
    free(client);
}

const char *ch_client_target(const struct ch_client *client)
{
    return client->target;
}

void ch__client_enter(struct ch_client *client)
{
    client->inside++;
}

void ch__client_leave(struct ch_client *client)
{
    if (--client->inside == 0 && client->closed)
        ch_cond_broadcast(&client->changed);
}

/* ---- small parts ---- */

struct base_buf ch__client_buf(struct ch_client *client)
{
    if (client->pooled)
        return client->pool[--client->pooled];
    return (struct base_buf){ 0 };
}

void ch__client_buf_back(struct ch_client *client, struct base_buf buf)
{
    if (BASE_ASAN || client->pooled == CH__POOLED_BUFS_MAX || buf.cap > KEPT_BUF_BYTES) {
        base_buf_free(&buf);
        return;
    }
    base_buf_clear(&buf);
    client->pool[client->pooled++] = buf;
}

ch_time ch__client_deadline(struct ch_client *client, const struct ch_call_options *options)
{
    if (options && options->deadline)
        return ch_context_deadline(options->deadline);
    ch_time deadline = ch_context_deadline(CH_NEVER);
    return deadline == CH_NEVER ? ch_in(client->env, DEADLINE_DEFAULT) : deadline;
}

static void put_pair(struct ch__client_out *out, const char *key, struct base_bytes value)
{
    if (out->count < CH__CLIENT_METADATA_MAX)
        out->pairs[out->count++] = (struct ch_metadata){ key, value };
}

void ch__client_metadata(struct ch__client_out *out, const struct ch_call_options *options,
                         bool retried)
{
    struct ch_context *context = ch_context_current();
    out->count = 0;
    out->span = ch__trace_parent(out->traceparent);
    if (out->span)
        put_pair(out, CH__TRACE_HEADER, base_bytes(out->traceparent, 55));
    if (*ch_tenant())
        put_pair(out, "x-strata-tenant", base_bytes_str(ch_tenant()));
    enum ch_criticality criticality = options && options->critical ? CH_CRITICAL
                                      : context                    ? context->criticality
                                                                   : CH_DEFAULT;
    if (criticality != CH_DEFAULT) {
        out->criticality[0] = (char)('0' + criticality);
        put_pair(out, "x-strata-criticality", base_bytes(out->criticality, 1));
    }
    if (context && context->background.on) {
        snprintf(out->rows, sizeof(out->rows), "%u", context->background.rows);
        put_pair(out, CH__BACKGROUND_HEADER, base_bytes_str(out->rows));
    }
    const char *via = ch_fiber_env()->via;
    if (via)
        put_pair(out, CH__VIA_HEADER, base_bytes_str(via));
    if (retried || (context && context->retries_forbidden))
        put_pair(out, "x-strata-no-retry", BASE_BYTES_LIT("1"));
    for (size_t i = 0; options && i < options->metadata_count; i++)
        put_pair(out, options->metadata[i].key, options->metadata[i].value);
}

void ch__client_span(const struct ch_method *method, const struct ch_endpoint *endpoint,
                     uint64_t id, ch_time begun, struct ch_tfinish *finish)
{
    if (ch_spans())
        ch_spans_add(ch_spans(), &(struct ch_span){ .kind = CH_SPAN_CALL,
                                                    .name = ch__trace_name(method->path),
                                                    .peer = endpoint->address,
                                                    .start = begun,
                                                    .duration = ch_trace_clock() - begun,
                                                    .code = finish->status.code,
                                                    .id = base_failed(finish->status) ? id : 0,
                                                    .children = base_buf_bytes(&finish->spans) });
    base_buf_free(&finish->spans);
}

/* ---- a unary call ---- */

/* Makes one attempt, at another endpoint than the last one if there is one. */
static CH_WAITS struct ch_tfinish attempt(struct ch__unary *unary)
{
    struct ch_client *client = unary->client;
    struct ch_endpoint *endpoint = NULL;
    struct ch_tfinish finish = { .status = ch__client_pick(client, unary->options, unary->last,
                                                           unary->deadline, &endpoint) };
    if (base_failed(finish.status)) {
        finish.status = base_status_inner(finish.status);
        finish.never_seen = true;
        return finish;
    }
    endpoint->refs++;
    ch__endpoint_unref(client, unary->last);
    unary->last = endpoint;
    struct ch__client_out out;
    ch__client_metadata(&out, unary->options, unary->repeated);
    base_buf_clear(&unary->reply);
    ch_time begun = ch_trace_clock();
    if (!ch__carry(unary, endpoint, &out, &finish))
        finish = client->transport->unary(endpoint->channel, unary->method->path, out.pairs,
                                          out.count, unary->deadline,
                                          unary->options && unary->options->wait_for_ready,
                                          base_buf_bytes(&unary->request), &unary->reply);
    ch__client_span(unary->method, endpoint, out.span, begun, &finish);
    ch__client_load_heard(finish.client_load);
    if (!unary->options || !unary->options->forwards)
        finish.status = base_status_inner(
            base_status_wrap(finish.status, "%s to %s", unary->method->name, endpoint->address));
    finish.status.inner |= finish.status.code == BASE_UNAVAILABLE;
    ch__client_done(client, endpoint, finish.status.code);
    return finish;
}

/* Waits before the next attempt. False: there will be none. */
static CH_WAITS bool retry_after(struct ch__unary *unary, const struct ch_tfinish *finish,
                                 int tries)
{
    struct ch_client *client = unary->client;
    struct ch_context *context = ch_context_current();
    if (!unary->may_retry || !ch_retry_safe(finish, unary->method->idempotent) || client->closed)
        return false;
    bool last = tries >= CH__RETRY_ATTEMPTS_MAX;
    if (!last && finish->never_seen && finish->pushback == 0 && client->balancer.count > 1) {
        ch_count(unary->stats->retries, 1);
        return true; /* it never arrived: try another endpoint, at no cost to the budget */
    }
    ch_retry_budget_failure(&client->budget);
    ch_time wait = ch_retry_wait(tries, finish->pushback, ch_random(client->env));
    if (last || !ch_retry_budget_allows(&client->budget)) {
        /* Our caller must not go on where we gave up. Long work has no caller. */
        if (context && !(context->background.on && context->deadline == CH_NEVER))
            context->retries_forbidden = true;
        return false;
    }
    if (ch_in(client->env, wait) >= unary->deadline)
        return false;
    unary->repeated = true;
    ch_count(unary->stats->retries, 1);
    return CH_TRACE_WAIT("the next attempt",
                         ch_sleep_until(client->env, ch_in(client->env, wait))) == CH_TIMEOUT;
}

/* A call to an unreachable server fails at once. Thousands of callers that try again at once keep
 * the loop too busy to connect. So they pause, longer the more there are: together about 20 calls a
 * millisecond. */
static CH_WAITS void rest_among_many(const struct ch__unary *unary, const struct ch_tfinish *finish)
{
    struct ch_client *client = unary->client;
    if (!finish->never_seen || client->inside < MANY_CALLERS || client->closed)
        return;
    ch_time most = (ch_time)client->inside * CH_MS / 10;
    ch_time until = ch_in(client->env, (ch_time)ch_random_below(client->env, (uint64_t)most));
    (void)!ch_sleep_until(client->env, until < unary->deadline ? until : unary->deadline);
}

static CH_WAITS struct base_status run_unary(struct ch__unary *unary)
{
    for (int tries = 1;; tries++) {
        struct ch_tfinish finish = attempt(unary);
        unary->outcome_unknown = unary->outcome_unknown || ch_retry_outcome_unknown(&finish);
        if (!base_failed(finish.status)) {
            ch_retry_budget_success(&unary->client->budget);
            return finish.status;
        }
        ch__client_count_unreached(unary->client, unary->method, &finish);
        if (!retry_after(unary, &finish, tries)) {
            rest_among_many(unary, &finish);
            return finish.status;
        }
        base_status_free(&finish.status);
    }
}

/* A buffer that is too large for the pool goes to the arena without a copy. */
static struct base_status decode_reply(struct ch__unary *unary, struct base_arena *arena,
                                       ProtobufCMessage **message)
{
    const ProtobufCMessageDescriptor *type = unary->method->reply;
    if (unary->reply.len <= KEPT_BUF_BYTES)
        return ch_proto_decode(type, base_buf_bytes(&unary->reply), arena, message);
    BASE_TRY(ch__proto_check(type, base_buf_bytes(&unary->reply), SIZE_MAX));
    *message = ch__proto_build(type, base_buf_keep(arena, &unary->reply), arena);
    return BASE_STATUS_OK;
}

struct base_status ch_client_call(struct ch_client *client, const struct ch_method *method,
                                  const void *request, struct ch_call_options *options,
                                  struct base_arena *arena, void **reply)
{
    struct ch_context *context = ch_context_current();
    struct ch__unary unary = {
        .client = client,
        .method = method,
        .options = options,
        .stats = ch__client_method(client, method),
        .deadline = ch__client_deadline(client, options),
        .may_retry = !client->no_retry && !(options && options->no_retry) &&
                     !(context && context->retries_forbidden),
    };
    ch_time begin = ch_now(client->env);
    ch__client_enter(client);
    unary.request = ch__client_buf(client);
    unary.reply = ch__client_buf(client);
    ch_proto_encode(request, &unary.request);
    struct base_status status = run_unary(&unary);
    if (!base_failed(status)) {
        ProtobufCMessage *message = NULL;
        status = decode_reply(&unary, arena, &message);
        if (base_failed(status)) {
            status.code = BASE_INTERNAL; /* the peer's fault, not our caller's */
            status = base_status_inner(
                base_status_wrap(status, "%s to %s: reply", method->name, unary.last->address));
            unary.outcome_unknown = true;
        }
        *reply = message;
    }
    if (options)
        options->outcome_unknown = base_failed(status) && unary.outcome_unknown;
    ch__client_count(client, unary.stats, status, ch_now(client->env) - begin);
    ch__endpoint_unref(client, unary.last);
    ch__client_buf_back(client, unary.request);
    ch__client_buf_back(client, unary.reply);
    ch__client_leave(client);
    return status;
}
