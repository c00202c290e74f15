/* audit.c: the service strata.chassis.v1.Audit. state_audit.h keeps the records. */
#include "chassis/audit.h"

#include "master.h"
#include "state_audit.h"

enum { SENDER_ROOM = 256 /* bytes of a record for what this member adds */ };
static const int64_t SECONDS_MAX = 253402300799; /* JSON has no time after the year 9999 */

static struct base_status record_check(const CLU_NAMES_PB(AuditRecord) * record, bool of_person)
{
    const Google__Protobuf__Timestamp *time = record->time;

    if (!time || time->seconds < 0 || time->seconds > SECONDS_MAX || time->nanos < 0 ||
        time->nanos >= 1000000000 || record->kind < CLU_AUDIT_KIND(CLUSTER) ||
        record->kind > CLU_AUDIT_KIND(REFUSED))
        return base_status_make(BASE_INVALID_ARGUMENT, "an audit record needs a time and a kind");
    if (ch_proto_size(&record->base) + SENDER_ROOM > CH_AUDIT_RECORD_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "an audit record has at most %d bytes",
                                CH_AUDIT_RECORD_MAX - SENDER_ROOM);
    if (of_person && record->kind != CLU_AUDIT_KIND(REFUSED))
        return base_status_make(BASE_PERMISSION_DENIED, "only servers record changes");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status append(void *self, struct ch_call *call, const void *message,
                                          void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(AppendAuditRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    struct ch_identity caller = ch_call_identity(call);
    const char *sender =
        caller.kind == CH_NOBODY
            ? ""
            : base_arena_printf(arena, "%s:%s", ch_identity_kind_name(caller.kind), caller.name);

    *out = CLU_NAMES_NEW(arena, AppendAuditReply, append_audit_reply);
    if (request->n_records > CH_AUDIT_BATCH_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "records: at most %d", CH_AUDIT_BATCH_MAX);
    for (size_t i = 0; i < request->n_records; i++) {
        BASE_TRY(record_check(request->records[i], *sender && caller.kind != CH_MACHINE));
        request->records[i]->sender = ch_data_str(sender);
    }
    return clu__propose(master, call, request, NULL);
}

static CH_WAITS struct base_status announce(void *self, struct ch_call *call, const void *request,
                                            void **out)
{
    *out = CLU_NAMES_NEW(ch_call_arena(call), AnnounceReply, announce_reply);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list(void *self, struct ch_call *call, const void *request,
                                        void **out)
{
    struct clu_master *master = self;

    BASE_TRY(clu__barrier(master, call));
    *out = clu__audit_list(master->state, request, ch_call_arena(call));
    return BASE_STATUS_OK;
}

void clu__audit_serve(struct clu_master *master, struct ch_server *server)
{
    const struct ch_service *service = &strata__chassis__v1__audit__service;

    ch_server_add_service(server, service);
    ch_server_handle(server, &service->methods[STRATA__CHASSIS__V1__AUDIT__APPEND], append, master);
    ch_server_handle(server, &service->methods[STRATA__CHASSIS__V1__AUDIT__ANNOUNCE], announce,
                     master);
    ch_server_handle(server, &service->methods[STRATA__CHASSIS__V1__AUDIT__LIST], list, master);
}
