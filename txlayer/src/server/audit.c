/* audit.c: puts an administrator's direct writes into the audit log (ADR 0038). A txserver never
 * forwards a commit, so the leader that takes one has authenticated its caller. */
#include "chassis/audit.h"

#include "message.h"
#include "server.h"

/* Every long command notes its progress or follow-up work in these databases. They hold no data of
 * users, so all operations of a caller share one record. */
static bool is_bookkeeping(const char *database)
{
    return strcmp(database, "operations") == 0 || strcmp(database, "upkeep") == 0 ||
           strcmp(database, "builds") == 0;
}

/* "PROJECT/DATABASE" gets the name that it has in all other records, so one filter finds them. */
static const char *resource_of(const char *database, struct base_arena *arena)
{
    const char *slash = strchr(database, '/');
    return slash ? base_arena_printf(arena, "projects/%.*s/databases/%s", (int)(slash - database),
                                     database, slash[1] ? slash + 1 : "(default)")
                 : database;
}

/* A repeated commit counts, because the leader that took it may have died before recording it. A
 * prepared one counts, because the shards finish it without its caller. */
static bool may_have_written(const struct txn__op *op)
{
    return (op->flown || op->repeated) && (op->txn.write_count || op->request->map);
}

void txn__audit_commits(struct ch_env *env, struct ch_call *call,
                        const Strata__Txlayer__V1__CommitRequest *request,
                        const struct txn__op *ops, const Strata__Txlayer__V1__CommitReply *reply)
{
    struct ch_audit_call facts;
    if (!ch_audit_person(call, &facts))
        return;
    struct base_arena *arena = ch_call_arena(call);
    const char *label = base_bytes_cstr(arena, ch_bytes_of(request->label));
    for (size_t i = 0; i < request->n_ops; i++) {
        if (!may_have_written(&ops[i]))
            continue;
        const char *database = base_bytes_cstr(arena, ops[i].txn.database);
        bool shared = is_bookkeeping(database);
        facts.resource = resource_of(database, arena);
        facts.operation = shared ? NULL : label;
        facts.once = shared ? CH_AUDIT_ONCE_PER_CALLER : CH_AUDIT_ONCE_PER_CONNECTION;
        facts.note = ops[i].standing == TXN__STANDING(PREPARED) ? "prepared" : NULL;
        ch_audit_record(env, &facts, reply->results[i]->outcome->code ? BASE_UNKNOWN : BASE_OK);
    }
}
