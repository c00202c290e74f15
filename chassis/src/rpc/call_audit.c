/* call_audit.c: a server's calls and visits in the audit log (chassis/audit.h). Who calls is what
 * the server has authenticated. A caller's header can add a record, but never prevent one. */
#include <string.h>

#include "audit/audit_int.h"
#include "chassis/visit.h"
#include "rpc_server_int.h"

static bool is_refusal(const struct base_status *status)
{
    return status->code == BASE_UNAUTHENTICATED || status->code == BASE_PERMISSION_DENIED ||
           status->reason == BASE_REASON_NOT_ON_ROSTER;
}

static struct ch_audit_call of_client(const struct ch_key *key, struct base_arena *arena)
{
    if (!key || !*key->id)
        return (struct ch_audit_call){ .client = true };
    return (struct ch_audit_call){ .who = base_arena_printf(arena, "client:%s", key->account),
                                   .key_id = key->id,
                                   .project = key->project,
                                   .client = true };
}

/* ---- gRPC ---- */

static struct ch_audit_call of_member(struct ch_call *call)
{
    struct ch_identity caller = ch_call_identity(call);
    bool foreign = strcmp(caller.cell, call->server->own.cell) != 0;
    struct ch_audit_call facts = { .via = base_bytes_cstr(&call->arena,
                                                          ch_call_metadata(call, CH__VIA_HEADER)) };

    if (caller.kind != CH_NOBODY)
        facts.who = base_arena_printf(&call->arena, "%s:%s%s%s", ch_identity_kind_name(caller.kind),
                                      caller.name, foreign ? "@" : "", foreign ? caller.cell : "");
    return facts;
}

static struct ch_audit_call of_call(struct ch_call *call, const ProtobufCMessage *request)
{
    struct ch_audit_call facts = call->front ? of_client(call->key, &call->arena) : of_member(call);

    facts.peer = ch_call_peer(call);
    facts.method = call->endpoint->method;
    facts.request = request;
    return facts;
}

struct base_status ch__call_checked(struct ch_call *call, const ProtobufCMessage *request,
                                    struct base_status status)
{
    if (is_refusal(&status)) {
        struct ch_audit_call facts = of_call(call, request);

        ch_audit_refusal(call->server->env, &facts, status.code, base_status_text(&status));
    }
    return status;
}

static bool is_for_person(struct ch_call *call)
{
    enum ch_identity_kind kind = ch_call_identity(call).kind;

    return call->front || (kind != CH_NOBODY && kind != CH_MACHINE) ||
           ch_call_metadata(call, CH__VIA_HEADER).len > 0;
}

bool ch_audit_person(struct ch_call *call, struct ch_audit_call *facts)
{
    if (!is_for_person(call))
        return false;
    *facts = of_call(call, NULL);
    return true;
}

/* A handler may change its request. A brief record needs only the request's own fields. */
static const ProtobufCMessage *kept(const ProtobufCMessage *request, bool brief,
                                    struct base_arena *arena)
{
    if (!request)
        return NULL;
    return brief ? base_arena_memdup(arena, request, request->descriptor->sizeof_message)
                 : ch_proto_copy(request, arena);
}

struct base_status ch__call_audited(struct ch_call *call, const void *request, void **reply)
{
    enum ch_audit_rule rule = call->endpoint->audit;

    if (rule == CH_AUDIT_EDITS && call->front)
        return ch__handler_run(call, request, reply);
    bool wanted = rule == CH_AUDIT_ANYBODY || is_for_person(call);
    bool bulk = rule == CH_AUDIT_EDITS &&
                !base_bytes_eq_str(ch_call_metadata(call, CH__VIA_HEADER), "console");
    const ProtobufCMessage *asked = kept(request, bulk || !wanted, &call->arena);
    struct base_status status = ch__handler_run(call, request, reply);
    /* Anybody may fail to join, so that must not fill the log of changes. */
    bool refused = rule == CH_AUDIT_ANYBODY ? base_failed(status)
                                            : !wanted && status.code == BASE_PERMISSION_DENIED;

    if (status.leader || !(wanted || refused)) /* a member that does not lead has done nothing */
        return status;
    struct ch_audit_call facts = of_call(call, asked);

    facts.reply = base_failed(status) ? NULL : *reply;
    facts.bulk = bulk;
    if (refused)
        ch_audit_refusal(call->server->env, &facts, status.code, base_status_text(&status));
    else
        ch_audit_record(call->server->env, &facts, status.code);
    return status;
}

/* ---- HTTP ---- */

static struct ch_audit_call of_visit(const struct ch_visit *visit,
                                     const struct ch_http_request *http,
                                     const struct ch_method *method,
                                     const ProtobufCMessage *request)
{
    struct ch_audit_call facts = of_client(visit->key, http->arena);

    facts.peer = http->peer;
    facts.method = method;
    facts.request = request;
    facts.action = http->method;
    facts.resource = request ? NULL : http->path;
    return facts;
}

struct base_status ch_visit_checked(const struct ch_visit *visit,
                                    const struct ch_http_request *http,
                                    const struct ch_method *method, const ProtobufCMessage *request,
                                    struct base_status status)
{
    if (is_refusal(&status)) {
        struct ch_audit_call facts = of_visit(visit, http, method, request);

        ch_audit_refusal(visit->server->env, &facts, status.code, base_status_text(&status));
    }
    return status;
}

void ch_visit_record(const struct ch_visit *visit, const struct ch_http_request *http,
                     const struct ch_method *method, const ProtobufCMessage *request,
                     enum base_code outcome)
{
    struct ch_audit_call facts = of_visit(visit, http, method, request);

    ch_audit_record(visit->server->env, &facts, outcome);
}
