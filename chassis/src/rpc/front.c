/* front.c: the callers of a front door: their keys, their tenant, and their share of the server
 * (ADR 0016). See also chassis/visit.h.
 *
 * A *party* is the calls of one project. It has an admission of its own before the server's, so its
 * flood waits in its own queue. A caller without a key may only ask for health and reflection. Its
 * party is its address. A door that asks for no keys has no parties, because a caller could name
 * any project there.
 *
 * Invariants:
 * 1. A call keeps its place until its reply is sent. A client that does not read its replies uses
 *    up only its own share.
 * 2. The server counts a party's bytes only up to the party's share, so they keep no other out.
 * 3. At most STRANGERS_MAX calls are answered without a project's place. More are cut.
 * 4. A party exists while it has calls.
 * 5. Decoded requests and large unread replies count against budgets (env/budget.h). Replies keep
 *    no call from entering, because a client may pause a scan until it has written. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "base/codec.h"
#include "chassis/rights.h"
#include "chassis/visit.h"
#include "chassis/usage.h"
#include "fiber/loop.h"
#include "flood.h"
#include "rpc_server_int.h"

enum {
    SHARE = 4, /* a project gets a fourth of the running calls and of the held bytes */
    ADDRESS_CALLS_MAX = 64,
    STRANGERS_MAX = 2048,
    STRANGER_BYTES_MAX = 8 << 10, /* of a message */
    SMALL_REQUESTS = 1 << 20,     /* so much of a party's passes a full budget */
    NO_PROJECT = 0,               /* the one owner of what all other callers hold */
    PARTY_NAME_MAX = 80,
};

static const ch_time UNREAD_WAIT = 30 * CH_S; /* for a client, while its project holds much */

struct ch__party {
    char name[PARTY_NAME_MAX]; /* "project shop", "address 10.0.0.7" */
    size_t calls;              /* running or waiting */
    uint64_t owner;            /* in the budgets */
    struct ch_admission admission;
    struct ch__flood flood;
    UT_hash_handle hh;
};

void ch_server_guard(struct ch_server *server, const struct ch_guard *guard)
{
    server->guard = *guard;
}

void ch_server_reserve(struct ch_server *server, const char *resource)
{
    server->reserved = resource;
}

/* ---- parties ---- */

void ch__over_share_count(struct ch_server *server)
{
    ch_count(ch_counter(server->env, "strata_rpc_server_over_share_total", "",
                        "Calls refused or ended because a project or an IP address had used up its "
                        "share of the server."),
             1);
}

static void party_unref(struct ch_server *server, struct ch__party *party)
{
    if (--party->calls > 0)
        return;
    HASH_DEL(server->parties, party);
    ch_timer_clear(&party->flood.timer);
    ch_admission_end(&party->admission);
    free(party);
}

static CH_WAITS struct base_status party_enter(struct ch_server *server, const char *name,
                                               size_t calls_max, size_t queued_max,
                                               struct ch__party **entered)
{
    struct ch__party *party;
    HASH_FIND_STR(server->parties, name, party);
    if (!party) {
        party = base_calloc(1, sizeof(*party));
        snprintf(party->name, sizeof(party->name), "%s", name);
        ch_admission_init(&party->admission, server->env, calls_max,
                          server->admission.bytes_max / SHARE);
        party->admission.queued_max = queued_max;
        ch__flood_init(&party->flood, server, &party->admission);
        HASH_ADD_STR(server->parties, name, party);
    }
    party->calls++;
    struct base_status status =
        ch_admission_enter(&party->admission, CH_DEFAULT, ch_context_deadline(CH_NEVER));
    if (!base_failed(status)) {
        *entered = party;
        return status;
    }
    party_unref(server, party);
    if (status.code != BASE_RESOURCE_EXHAUSTED)
        return status;
    base_status_free(&status);
    ch__over_share_count(server);
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED,
                         "%s uses its whole share of this server: send less at once", name),
        CH__SHED_RETRY_MS);
}

static void party_leave(struct ch_server *server, struct ch__party *party)
{
    if (!party)
        return;
    ch__flood_leave(&party->flood);
    ch_admission_leave(&party->admission);
    party_unref(server, party);
}

static size_t within_share(const struct ch__party *party)
{
    return MIN(party->admission.bytes, party->admission.bytes_max);
}

uint64_t ch__party_owner(const struct ch__party *party)
{
    return party ? party->owner : NO_PROJECT;
}

void ch__party_hold(struct ch_server *server, struct ch__party *party, size_t before, size_t now)
{
    size_t held = before;
    ch__budget_hold(&server->requests, ch__party_owner(party), &held, now);
    if (!party) {
        ch_admission_hold(&server->admission, before, now);
        return;
    }
    size_t counted = within_share(party);
    ch_admission_hold(&party->admission, before, now);
    ch_admission_hold(&server->admission, counted, within_share(party));
}

/* ---- keys and tenants ---- */

static CH_WAITS struct base_status project_enter(struct ch_server *server,
                                                 const char *authorization, struct ch_key *key,
                                                 struct ch__key_watch *watch,
                                                 struct ch__party **party)
{
    char name[PARTY_NAME_MAX];
    size_t all = server->admission.calls_max;
    BASE_TRY(server->guard.check(server->guard.self, authorization, key));
    ch__key_watch_start(watch, server, key);
    if (strcmp(key->project, "*") != 0)
        ch_work_for(base_bytes_str(key->project), BASE_BYTES_EMPTY);
    snprintf(name, sizeof(name), "project %s", key->project);
    BASE_TRY(party_enter(server, name, (all + SHARE - 1) / SHARE, all, party));
    (*party)->owner = base_hash(name, strlen(name), 0);
    ch__flood_enter(&(*party)->flood, (*party)->owner);
    return BASE_STATUS_OK;
}

struct base_status ch__front_allows(const struct ch_server *server, const struct ch_key *key,
                                    const struct ch_method *method, const ProtobufCMessage *request)
{
    struct ch_subject subject = ch_request_subject(request);
    if (!key || strcmp(key->project, "*") == 0 || base_bytes_eq_str(subject.project, key->project))
        ch_work_for(subject.project, subject.database);
    if (server->reserved && ch_request_names(request, server->reserved))
        return base_status_make(BASE_PERMISSION_DENIED, "%s belongs to this cluster itself",
                                server->reserved);
    return key ? ch_key_allows(key, method, request) : BASE_STATUS_OK;
}

/* ---- gRPC ---- */

/* Counts the call as one that holds a fiber in no project's name. */
static void stranger_count(struct ch_call *call)
{
    call->stranger = true;
    if (++call->server->strangers > STRANGERS_MAX)
        call->transport->cancel(call->tcall);
}

static CH_WAITS struct base_status address_enter(struct ch_call *call)
{
    char name[PARTY_NAME_MAX];
    const char *peer = ch_call_peer(call), *port = strrchr(peer, ':');
    snprintf(name, sizeof(name), "address %.*s", port ? (int)(port - peer) : 0, peer);
    stranger_count(call);
    return party_enter(call->server, name, ADDRESS_CALLS_MAX, 0, &call->party);
}

struct base_status ch__front_enter(struct ch_call *call)
{
    static const char ours[] = "/strata.";
    const char *path = call->endpoint->method->path;
    if (strncmp(path, ours, strlen(ours)) == 0) /* as if they were not there */
        return base_status_make(BASE_UNIMPLEMENTED, "unknown method %s", path);
    if (!call->server->guard.check)
        return BASE_STATUS_OK;
    if (call->endpoint->internal)
        return address_enter(call);
    call->key = BASE_NEW(&call->arena, struct ch_key);
    call->key_watch.call = call;
    return project_enter(call->server,
                         base_bytes_cstr(&call->arena, ch_call_metadata(call, "authorization")),
                         call->key, &call->key_watch, &call->party);
}

/* Admission looks at the held bytes when a call begins, and its message may come much later. */
struct base_status ch__front_room(const struct ch_call *call, size_t len)
{
    const struct ch_server *server = call->server;
    size_t held = call->party ? call->party->admission.bytes : server->admission.bytes;
    if (call->gone)
        return base_status_make(BASE_CANCELLED, "the call has ended");
    if (call->stranger && len > STRANGER_BYTES_MAX)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "the message has %zu bytes; the limit for this caller is %d", len,
                                STRANGER_BYTES_MAX);
    if (held + len <= SMALL_REQUESTS ||
        ch__budget_may_grow(&server->requests, ch__party_owner(call->party), call->held_bytes))
        return BASE_STATUS_OK;
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED,
                         "running requests take %zu MiB of this server: send less at once",
                         MAX(held, server->requests.used) >> 20),
        CH__SHED_RETRY_MS);
}

void ch__front_reply(struct ch_call *call)
{
    if (call->front && call->server->guard.check && !call->party && !call->stranger)
        stranger_count(call);
}

void ch__front_leave(struct ch_call *call)
{
    if (call->front && call->received) {
        ch_usage_add(CH_BYTES_RECEIVED, (int64_t)call->received_bytes);
        ch_usage_add(CH_BYTES_SENT, (int64_t)call->sent_bytes);
    }
    call->server->strangers -= call->stranger;
    ch__key_watch_stop(&call->key_watch);
    party_leave(call->server, call->party);
}

bool ch_call_is_front(const struct ch_call *call)
{
    return call->front;
}

/* ---- replies that wait for their client ---- */

struct unread {
    struct ch_timer timer; /* first */
    struct ch_call *call;
};

/* The client gets UNAVAILABLE. A refusal would be wrong, because the call may have written. */
static void cut(struct ch_call *call)
{
    ch__over_share_count(call->server);
    call->transport->cancel(call->tcall);
}

/* So a client that hangs does not keep the memory from other clients. A project that is alone is
 * left in peace up to a fourth of the budget. */
static void unread_for_long(struct ch_timer *timer)
{
    struct ch_call *call = ((struct unread *)timer)->call;
    const struct ch__budget *replies = &call->server->replies;
    if (replies->used + 3 * ch__budget_held(replies, ch__party_owner(call->party)) > replies->max)
        cut(call);
    else
        ch_timer_set(timer, ch_in(call->server->env, UNREAD_WAIT), unread_for_long);
}

struct base_status ch__front_send(struct ch_call *call, struct base_buf *message)
{
    struct unread unread = { .call = call };
    struct ch__budget *replies = &call->server->replies;
    uint64_t owner = ch__party_owner(call->party);
    size_t held = 0;
    /* A call with a grant has the memory. It waits for its client, and others wait for it. */
    if (call->reservation.state != CH__RESERVED_GRANT && !ch__budget_has_room(replies, owner)) {
        cut(call);
        base_buf_free(message);
        return base_status_make(BASE_CANCELLED, "clients have not read %zu MiB of replies",
                                replies->used >> 20);
    }
    ch__budget_hold(replies, owner, &held, message->len);
    ch_timer_set(&unread.timer, ch_in(call->server->env, UNREAD_WAIT), unread_for_long);
    struct base_status status = ch__call_transmit(call, message);
    ch_timer_clear(&unread.timer);
    ch__budget_hold(replies, owner, &held, 0);
    return status;
}

/* ---- HTTP ---- */

struct base_status ch_visit_begin(struct ch_server *server, const struct ch_http_request *request,
                                  struct ch_visit *visit)
{
    *visit =
        (struct ch_visit){ .server = server, .arena = request->arena, .bytes = request->body.len };
    struct base_status status = BASE_STATUS_OK;
    visit->key_watch = BASE_NEW(request->arena, struct ch__key_watch);
    if (server->guard.check) {
        visit->key = BASE_NEW(request->arena, struct ch_key);
        status = project_enter(server, request->authorization, visit->key, visit->key_watch,
                               &visit->party);
    }
    if (!base_failed(status))
        status = ch_admission_enter(&server->admission, CH_DEFAULT, CH_NEVER);
    if (!base_failed(status)) {
        ch__party_hold(server, visit->party, 0, visit->bytes);
        ch__reservation_attach(BASE_NEW(request->arena, struct ch__reservation),
                               &server->read_memory, nullptr);
        ch_loop_await_turn(server->env->loop);
        return status;
    }
    ch__key_watch_stop(visit->key_watch);
    party_leave(server, visit->party);
    return ch_visit_outcome(visit, status);
}

struct base_status ch_visit_allows(struct ch_visit *visit, const struct ch_method *method,
                                   const ProtobufCMessage *request)
{
    ch__party_hold(visit->server, visit->party, visit->bytes, visit->bytes + visit->arena->bytes);
    visit->bytes += visit->arena->bytes;
    return ch__front_allows(visit->server, visit->key, method, request);
}

struct base_status ch_visit_allows_all(const struct ch_visit *visit)
{
    const struct ch_key *key = visit->key;
    if (!key || (key->role == CH_KEY_ADMIN && strcmp(key->project, "*") == 0))
        return BASE_STATUS_OK;
    return base_status_make(BASE_PERMISSION_DENIED, "%s is no admin of all projects", key->account);
}

struct base_status ch_visit_outcome(const struct ch_visit *visit, struct base_status status)
{
    return ch__key_watch_outcome(visit->key_watch, status);
}

void ch_visit_end(struct ch_visit *visit)
{
    struct ch__reservation *reservation = ch__context_reservation(ch_context_current());
    if (reservation)
        ch__reservation_detach(reservation);
    ch__key_watch_stop(visit->key_watch);
    ch__party_hold(visit->server, visit->party, visit->bytes, 0);
    ch_admission_leave(&visit->server->admission);
    party_leave(visit->server, visit->party);
}
