/* roster.c: the service strata.clustermgr.v1.Roster (see roster.h).
 *
 * An invitation's secret is nowhere in the cell, only its hash. A caller uses the invitation by
 * deleting its node, so of two callers with the same token only one joins. A new certificate lasts
 * as long as that of the clustermaster's own machine. */
#include "level.h"
#include "roster.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "chassis/audit.h"
#include "chassis/event.h"
#include "chassis/rotation.h"
#include "clustermgr/credentials.h"
#include "rotation.h"

enum { WAIT_MS_MAX = 60000 };

static int64_t now_s(const struct clu_master *master)
{
    return ch_wall_us(master->env) / 1000000;
}

/* ---- the roster of the state ---- */

static const char *zone_line(const struct clu_roster *roster, const char *zone,
                             struct base_arena *arena)
{
    const char *masters = ch_roster_masters(&roster->all, zone, arena);

    return base_arena_printf(arena, "%s %s\n", zone, *masters ? masters : "-");
}

static const char *zones_text(struct clu_master *master, struct base_arena *arena)
{
    const struct clu_roster *roster = &master->roster;
    const char *first = clu__setting(master, "first-zone", master->cell, arena);
    const char *text = zone_line(roster, first, arena);

    for (size_t i = 0; i <= roster->other_count; i++) {
        const char *zone = i < roster->other_count ? roster->others[i] : master->cell;

        if (strcmp(zone, first) != 0)
            text = base_arena_printf(arena, "%s%s", text, zone_line(roster, zone, arena));
    }
    return text;
}

const struct clu_roster *clu__roster(struct clu_master *master)
{
    struct clu_roster *roster = &master->roster;
    struct base_arena *arena = &roster->arena;
    struct base_buf lines = { 0 };

    if (roster->text && roster->state_version == master->state->roster_changed)
        return roster;
    base_arena_free(arena);
    *roster =
        (struct clu_roster){ .state_version = master->state->roster_changed, .authorities = "" };

    const char *prefix = base_arena_printf(arena, "/%s/trust/", master->cell);

    CLU_NODES_FOREACH(node, master->state, prefix)
    {
        char *rest = base_arena_strdup(arena, node->path + strlen(prefix)),
             *zone = strsep(&rest, "/");
        struct base_bytes value = base_buf_bytes(&node->value);

        if (rest && strcmp(rest, "ca") == 0)
            continue;
        if (!rest || strcmp(rest, "authority") != 0) {
            base_buf_printf(&lines, "%.*s\n", BASE_FMT(value));
        } else if (roster->other_count < CON_MEMBERS_MAX) {
            roster->others[roster->other_count++] = zone;
            roster->authorities =
                base_arena_printf(arena, "%s%.*s", roster->authorities, BASE_FMT(value));
        }
    }
    base_buf_printf(&lines, CH_ROSTER_CHECKS_SERVERS "\n");
    roster->text = base_bytes_cstr(arena, base_buf_bytes(&lines));
    roster->all = ch_roster_parse(base_buf_bytes(&lines), arena);
    roster->zones = zones_text(master, arena);
    base_buf_printf(&lines, "%s%s", roster->authorities, roster->zones);
    base_buf_put_bytes(&lines, clu__ca(master, arena).certificates);
    roster->version =
        base_hash(lines.data, lines.len, master->etcd ? master->etcd->generation : 0) | 1;
    base_buf_free(&lines);
    return roster;
}

struct base_status clu__holder_put(struct clu_master *master, const struct ch_holder *holder,
                                   int64_t expected)
{
    struct base_arena arena = { 0 };
    struct base_status status = clu__name_set(
        master,
        clu__holder_path(master->state, holder->identity.kind, holder->identity.name, &arena),
        base_bytes_str(ch_holder_text(holder, &arena)), expected);

    base_arena_free(&arena);
    return status;
}

/* ---- certificates ---- */

static CH_WAITS struct base_status file_read(struct clu_master *master, const char *name,
                                             struct base_arena *arena, struct base_bytes *data)
{
    return clu_credentials_read(master->env, master->config->credentials, name, arena, data);
}

struct base_status clu__own_certificate(struct clu_master *master, struct base_arena *arena,
                                        struct ch_certificate_facts *facts)
{
    struct base_bytes pem;

    BASE_TRY(file_read(master, "own.pem", arena, &pem));
    return ch_certificate_read(pem, facts);
}

/* Signs a certificate for the holder, and sets its key to that of the request. */
static CH_WAITS struct base_status sign(struct clu_master *master, ProtobufCBinaryData request,
                                        struct ch_holder *holder, struct base_arena *arena,
                                        ProtobufCBinaryData *certificate)
{
    struct ch_certificate_facts facts;
    struct base_bytes made;

    BASE_TRY(clu__own_certificate(master, arena, &facts));
    BASE_TRY(clu_credentials_sign(master->env, master->config->credentials, ch_bytes_of(request),
                                  holder, facts.lifetime_s, arena, &made));
    BASE_TRY(ch_certificate_read(made, &facts));
    holder->identity = facts.identity;
    *certificate = ch_data_of(made);
    return BASE_STATUS_OK;
}

/* Fills in all but the certificate. */
static CH_WAITS struct base_status credentials_fill(struct clu_master *master,
                                                    const struct ch_identity *identity,
                                                    struct base_arena *arena,
                                                    CLU_PB(Credentials) * out)
{
    struct base_bytes authorities, key;

    BASE_TRY(file_read(master, "cell.pem", arena, &authorities));
    BASE_TRY(file_read(master, "authority.key", arena, &key));

    const struct clu_roster *roster = clu__roster(master);
    const struct ch_holder *holder = ch_roster_find(&roster->all, identity);

    if (!holder)
        return base_status_because(base_status_make(BASE_UNAUTHENTICATED,
                                                    "%s is not on the roster of cluster %s",
                                                    identity->name, master->cell),
                                   BASE_REASON_NOT_ON_ROSTER);
    out->version = roster->version;
    out->roster = clu_data(arena, roster->text);
    out->zones = clu_data(arena, roster->zones);
    BASE_TRY(clu__ca_choose(master, arena, &authorities, &key));
    out->authorities =
        ch_data_str(base_arena_printf(arena, "%.*s%s", BASE_FMT(authorities), roster->authorities));
    out->etcd = clu__etcd_for(master, holder, arena);
    if (holder->seat)
        out->authority_key = ch_data_of(key);
    return BASE_STATUS_OK;
}

/* ---- Join ---- */

static struct base_status token_refused(void)
{
    return base_status_make(BASE_UNAUTHENTICATED,
                            "the token is not valid: it was used, is too old, or is of another "
                            "cluster. Ask an administrator for a new one");
}

/* The holder that the invitation at `path` and the request make together. */
static struct base_status invited(struct clu_master *master, const char *path,
                                  const CLU_PB(JoinRequest) * request, struct base_arena *arena,
                                  struct ch_holder *holder)
{
    const struct clu_node *node = clu__node_find(master->state, path);
    char *admin = NULL;

    if (!node ||
        strtoll(base_bytes_cstr(arena, base_buf_bytes(&node->value)), &admin, 10) < now_s(master))
        return token_refused();
    if (!*admin == (request->host.len == 0))
        return base_status_make(BASE_INVALID_ARGUMENT, "this token is for strata %s join",
                                *admin ? "context" : "machine");

    const char *host = clu_str(arena, request->host);
    const char *kind = !*admin ? "machine/" : strncmp(admin, " viewer/", 8) == 0 ? "" : "admin/";
    const char *uri = base_arena_printf(arena, "spiffe://%s/%s%s", master->cell, kind,
                                        *admin ? admin + 1 : clu_str(arena, request->name));

    if (!ch_identity_parse(base_bytes_str(uri), &holder->identity))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "name: must be small letters, digits and hyphens, at most %d",
                                CH_IDENTITY_NAME_MAX - 1);
    if (strchr(host, ',') ||
        (size_t)snprintf(holder->host, CH_HOST_MAX, "%s", host) != request->host.len ||
        request->host.len >= CH_HOST_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "host: must be one address");
    return BASE_STATUS_OK;
}

static struct base_status newcomer_check(struct clu_master *master, const struct ch_holder *holder)
{
    const struct ch_roster *roster = &clu__roster(master)->all;

    for (size_t i = 0; i < roster->count; i++) {
        const struct ch_identity *other = &roster->holders[i].identity;

        if (strcmp(other->cell, master->cell) != 0 ||
            (other->kind == CH_MACHINE) != (holder->identity.kind == CH_MACHINE))
            continue;
        if (strcmp(other->name, holder->identity.name) == 0 ||
            (*holder->host && strcmp(roster->holders[i].host, holder->host) == 0))
            return base_status_make(
                BASE_ALREADY_EXISTS,
                "%s has this name or address; if it is gone for good: strata %s %s", other->name,
                other->kind != CH_MACHINE ? "admin delete" : "machine forget", other->name);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status join(void *self, struct ch_call *call, const void *message,
                                        void **out)
{
    struct clu_master *master = self;
    const CLU_PB(JoinRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(JoinReply) *reply = *out = CLU_NEW(arena, JoinReply, join_reply);
    struct ch_holder holder = { 0 };
    char hash[CH_FINGERPRINT_MAX];

    ch_secret_hash(clu_str(arena, request->secret), hash);
    const char *path = base_arena_printf(arena, "/%s/joins/%s", master->cell, hash);

    reply->credentials = CLU_NEW(arena, Credentials, credentials);
    reply->fronts = ch_data_str(master->config->fronts);
    BASE_TRY(clu__confirm(master, call));
    BASE_TRY(invited(master, path, request, arena, &holder));
    BASE_TRY(newcomer_check(master, &holder));
    if (request->host.len > 0)
        BASE_TRY(clu__level_confirm(master, holder.identity.name, request->level));
    BASE_TRY(sign(master, request->request, &holder, arena, &reply->credentials->certificate));

    struct base_status status = clu__name_delete(master, path);

    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        return token_refused();
    }
    BASE_TRY(status);
    BASE_TRY(clu__holder_put(master, &holder, 0));
    ch_event(master->env, CH_LOG_INFO, "%s %s has joined, from %s",
             ch_identity_kind_name(holder.identity.kind), holder.identity.name, ch_call_peer(call));
    return credentials_fill(master, &holder.identity, arena, reply->credentials);
}

/* ---- Enroll, Refresh ---- */

/* The barrier, and in a new cell a wait until its first machine is on the roster (seating.c). */
static CH_WAITS struct base_status roster_barrier(struct clu_master *master, struct ch_call *call)
{
    BASE_TRY(clu__barrier(master, call));
    while (clu__roster(master)->all.count == 0) {
        enum ch_outcome outcome =
            ch_cond_wait(&master->changed, clu__propose_deadline(master, call));

        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "the cluster has no roster yet");
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status enroll(void *self, struct ch_call *call, const void *message,
                                          void **out)
{
    struct clu_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    struct base_bytes pem = ch_bytes_of(((const CLU_PB(EnrollRequest) *)message)->certificate),
                      authorities;
    struct ch_certificate_facts facts;

    *out = CLU_NEW(arena, EnrollReply, enroll_reply);
    BASE_TRY(roster_barrier(master, call));
    BASE_TRY(file_read(master, "cell.pem", arena, &authorities));
    BASE_TRY(ch_certificate_read(pem, &facts));
    BASE_TRY(ch_certificate_verify(pem, ch_certificate_first(authorities), now_s(master)));
    if (facts.identity.kind != CH_ADMIN)
        return base_status_make(BASE_INVALID_ARGUMENT, "certificate: it names no administrator");
    ch_warn(master->env, "%s enrolls administrator %s", ch_call_identity(call).name,
            facts.identity.name);
    return clu__holder_put(master, &(struct ch_holder){ facts.identity }, CH_NAME_ANY);
}

static CH_WAITS struct base_status renew(struct clu_master *master,
                                         const struct ch_identity *caller,
                                         ProtobufCBinaryData request, struct base_arena *arena,
                                         ProtobufCBinaryData *certificate)
{
    const struct ch_holder *found = ch_roster_find(&clu__roster(master)->all, caller);

    if (!found)
        return base_status_make(BASE_UNAUTHENTICATED, "%s is no longer on the roster",
                                caller->name);

    struct ch_holder holder = *found;

    BASE_TRY(sign(master, request, &holder, arena, certificate));
    if (!ch_roster_find(&clu__roster(master)->all, &holder.identity))
        return base_status_make(BASE_INVALID_ARGUMENT, "request: it is not for the key of %s",
                                caller->name);
    return BASE_STATUS_OK;
}

/* The leader knows of a removal before the server's copy of the roster does. */
static void refusal_record(struct clu_master *master, struct ch_call *call,
                           const struct base_status *status)
{
    struct ch_identity caller = ch_call_identity(call);
    struct ch_audit_call facts = {
        .who = base_arena_printf(ch_call_arena(call), "%s:%s", ch_identity_kind_name(caller.kind),
                                 caller.name),
        .peer = ch_call_peer(call),
        .method = CLU_METHOD(roster, ROSTER__REFRESH),
    };

    ch_audit_refusal(master->env, &facts, status->code, base_status_text(status));
}

static CH_WAITS struct base_status refresh_tell(struct clu_watch *watch, void **out)
{
    struct clu_master *master = watch->master;
    const CLU_PB(RefreshRequest) *request = watch->request;
    struct base_arena *arena = ch_call_arena(watch->call);

    watch->news = 0;
    if (clu__roster(master)->version == request->known_version &&
        ch_now(master->env) < watch->until)
        return BASE_STATUS_OK;
    CLU_PB(Credentials) *reply = *out = CLU_NEW(arena, Credentials, credentials);
    struct ch_identity caller = ch_call_identity(watch->call);

    if (request->request.len > 0)
        BASE_TRY(renew(master, &caller, request->request, arena, &reply->certificate));
    reply->rotating = clu__rotating(master, arena);
    reply->version = clu__roster(master)->version;
    if (reply->version == request->known_version)
        return BASE_STATUS_OK;
    struct base_status status = credentials_fill(master, &caller, arena, reply);

    if (status.reason == BASE_REASON_NOT_ON_ROSTER)
        refusal_record(master, watch->call, &status);
    return status;
}

static CH_WAITS struct base_status refresh(void *self, struct ch_call *call, const void *message,
                                           void **out)
{
    struct clu_master *master = self;
    const CLU_PB(RefreshRequest) *request = message;
    ch_time wait = (request->wait_ms < WAIT_MS_MAX ? request->wait_ms : WAIT_MS_MAX) * CH_MS;
    struct clu_watch watch = { CLU_TOPIC_ROSTER, "", refresh_tell, request,
                               ch_in(master->env, wait) };

    BASE_TRY(roster_barrier(master, call));
    clu__etcd_offered(master, call, request->etcd);
    BASE_TRY(clu__progress_note(master, call, request));
    return clu__watch(master, call, watch, out);
}

/* The file is newer than the state of a member that does not lead, if that state is in etcd. */
static CH_WAITS struct base_status list_masters(void *self, struct ch_call *call,
                                                const void *message, void **out)
{
    struct clu_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(ListMastersReply) *reply = *out = CLU_NEW(arena, ListMastersReply, list_masters_reply);
    struct base_bytes text;

    BASE_TRY(file_read(master, "roster", arena, &text));
    struct ch_roster roster = ch_roster_parse(text, arena);

    reply->roster = ch_data_str(ch_roster_seats(&roster, master->cell, arena));
    return BASE_STATUS_OK;
}

/* ---- Renew ---- */

/* This machine's roster may be outdated, and still have a machine that was forgotten since. That
 * does no harm, because a certificate admits its holder only where the roster has its key. */
static CH_WAITS struct base_status renew_expired(void *self, struct ch_call *call,
                                                 const void *message, void **out)
{
    struct clu_master *master = self;
    const CLU_PB(RenewRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(RenewReply) *reply = *out = CLU_NEW(arena, RenewReply, renew_reply);
    const char *uri = base_arena_printf(arena, "spiffe://%s/machine/%s", master->cell,
                                        clu_str(arena, request->name));
    struct ch_identity machine;
    struct base_bytes text;

    if (!ch_identity_parse(base_bytes_str(uri), &machine) ||
        request->key.len != CH_FINGERPRINT_MAX - 1)
        return base_status_make(BASE_INVALID_ARGUMENT, "name or key is malformed");
    memcpy(machine.key, request->key.data, request->key.len);
    BASE_TRY(file_read(master, "roster", arena, &text));
    struct ch_roster roster = ch_roster_parse(text, arena);
    const struct ch_holder *found = ch_roster_find(&roster, &machine);

    if (!found)
        return base_status_because(base_status_make(BASE_UNAUTHENTICATED,
                                                    "machine %s is not on the roster of cluster %s",
                                                    machine.name, master->cell),
                                   BASE_REASON_NOT_ON_ROSTER);
    struct ch_holder holder = *found;

    BASE_TRY(sign(master, request->request, &holder, arena, &reply->certificate));
    if (strcmp(holder.identity.key, machine.key) != 0)
        return base_status_make(BASE_UNAUTHENTICATED, "request: it is not for the key of %s",
                                machine.name);
    ch_event(master->env, CH_LOG_INFO,
             "machine %s has a new certificate in place of an expired one", machine.name);
    return BASE_STATUS_OK;
}

struct base_status clu__roster_start(struct clu_master *master)
{
    struct ch_server *server = master->server;

    ch_server_add_service(server, &strata__clustermgr__v1__roster__service);
    ch_server_handle(server, CLU_METHOD(roster, ROSTER__JOIN), join, master);
    ch_server_handle(server, CLU_METHOD(roster, ROSTER__ENROLL), enroll, master);
    ch_server_handle(server, CLU_METHOD(roster, ROSTER__REFRESH), refresh, master);
    ch_server_handle(server, CLU_METHOD(roster, ROSTER__LIST_MASTERS), list_masters, master);
    ch_server_handle(server, CLU_METHOD(roster, ROSTER__RENEW), renew_expired, master);
    BASE_TRY(clu__rotation_start(master));
    BASE_TRY(ch_gate_spawn(&master->gate, "seating", clu__seating_fiber, master));
    return ch_gate_spawn(&master->gate, "mirrors", clu__mirror_fiber, master);
}
