/* chassis/audit.h: a process's side of the audit log (ADR 0038). It makes records (audit.proto),
 * and appends them at the clustermasters. Servers do so by themselves for gRPC and REST calls, so
 * only code with an HTTP handler or a rule of its own needs this header.
 *
 * The log fails open. A record that cannot be stored at once is written to the process's log and
 * waits in a bounded queue, and the process reports a trouble. Before ch_audit_start, and in a
 * simulated service, nothing is recorded. */
#ifndef CHASSIS_AUDIT_H
#define CHASSIS_AUDIT_H

#include "chassis/env.h"
#include "chassis/proto.h"

struct ch_call;
struct ch_leader;

enum {
    CH_AUDIT_WAIT_MS = 2000,     /* for which a reply waits until its record is stored */
    CH_AUDIT_BATCH_MAX = 128,    /* records in one Append */
    CH_AUDIT_RECORD_MAX = 4096,  /* bytes of an encoded record */
    CH_AUDIT_QUEUE_MAX = 1000,   /* records that wait in a process, of one kind or project */
    CH_AUDIT_PROJECTS_MAX = 8000 /* the same of all projects together */
};

/* `masters` is lent until the stop. `server` names this process in its records; copied. */
struct base_status ch_audit_start(struct ch_env *env, struct ch_leader *masters,
                                  const char *server) BASE_MUST_CHECK;
/* Ends the rate limit's windows, and waits up to a second for the records that are not stored. */
void ch_audit_flush(struct ch_env *env) CH_WAITS;
/* Flushes, and logs the records that are left. */
void ch_audit_stop(struct ch_env *env) CH_WAITS;

/* Says that this process calls for a person: "command" or "console" (borrowed). Without
 * certificates, servers have no other way to tell such calls from those of the cluster's tasks. */
void ch_audit_via(struct ch_env *env, const char *via);

/* What a server knows of a call. All texts are borrowed, and may be NULL. */
struct ch_audit_call {
    const char *who;              /* NULL: "anonymous" */
    const char *key_id, *project; /* of a client's credentials */
    const char *peer, *via;
    bool client;                    /* it came to a client endpoint */
    const struct ch_method *method; /* NULL: `action` and `resource` say what was asked for */
    const ProtobufCMessage *request, *reply;
    const char *action, *resource;
    const char *operation; /* the caller's own name for its work */
    const char *note;      /* the server's addition to the details */
    /* Such calls come by the thousand, so their records are rate-limited, and name no keys. */
    bool bulk;
    /* Not 0: of the calls with the same caller, resource, operation and outcome, only the first in
     * an hour is recorded, for each connection or for all together. */
    enum { CH_AUDIT_ONCE_PER_CONNECTION = 1, CH_AUDIT_ONCE_PER_CALLER } once;
};

/* For a handler that records its own calls. False: one of the cluster's tasks calls. Otherwise it
 * fills `facts` with the caller and the method, in the call's arena. */
bool ch_audit_person(struct ch_call *call, struct ch_audit_call *facts);

/* Which calls of a method are recorded, besides refused ones. */
enum ch_audit_rule {
    CH_AUDIT_NEVER,   /* it reads, is a data call, or is routine between processes */
    CH_AUDIT_PEOPLE,  /* those of clients and administrators. A new method has this rule */
    CH_AUDIT_EDITS,   /* those of administrators; rate-limited unless the console makes them */
    CH_AUDIT_ANYBODY, /* all, because it lets a new caller in */
};
enum ch_audit_rule ch_audit_rule_of(const struct ch_method *method);

/* Records a call that has ended. Waits until the record is stored, but for CH_AUDIT_WAIT_MS or half
 * the time to the context's deadline at most, and not at all while records cannot be stored. */
void ch_audit_record(struct ch_env *env, const struct ch_audit_call *call,
                     enum base_code outcome) CH_WAITS;
/* Records a refused login, or a call without the right to it. Rate-limited; does not wait. `why`
 * must not repeat what the caller has offered as a secret. */
void ch_audit_refusal(struct ch_env *env, const struct ch_audit_call *call, enum base_code outcome,
                      const char *why);

#endif
