/* audit_int.h (private to chassis): the parts of chassis/audit.h. */
#ifndef CHASSIS_AUDIT_INT_H
#define CHASSIS_AUDIT_INT_H

#include "chassis/audit.h"
#include "strata/chassis/v1/audit.strata.h"

#define CH__AUDIT_KIND(KIND) STRATA__CHASSIS__V1__AUDIT_RECORD__KIND__##KIND
#define CH__VIA_HEADER "x-strata-via"
typedef Strata__Chassis__V1__AuditRecord ch__audit_record;

/* ---- queue.c ---- */
/* Makes one Append. */
typedef struct base_status ch__audit_append_fn(void *self,
                                               const Strata__Chassis__V1__AppendAuditRequest *batch,
                                               ch_time deadline);
struct base_status ch__audit_start(struct ch_env *env, ch__audit_append_fn *append, void *self,
                                   const char *server) BASE_MUST_CHECK;

/* ---- describe.c ---- */
/* A record without time, id and server, in `arena`. NULL: the call changes nothing. */
ch__audit_record *ch__audit_describe(const struct ch_audit_call *call, enum base_code outcome,
                                     struct base_arena *arena);
/* A caller's text, cut to about `max` bytes and with \xNN for all but printable ASCII. */
ProtobufCBinaryData ch__audit_text(struct base_arena *arena, const char *text, size_t max);

/* ---- repeats.c: the rate limit. Of similar records in a window, only the first passes. The others
 * are counted, and one record with that count follows at the window's end. ---- */
enum {
    CH__AUDIT_WINDOW_S = 60,
    CH__AUDIT_WINDOWS_MAX = 32, /* open at once; then all others share one more */
    CH__AUDIT_HOST_WINDOWS = 4, /* of one address; then its others share one more */
};
struct ch__audit_repeats { /* zeroed, it has no window */
    struct ch__audit_window {
        uint64_t key, host;
        ch_time ends; /* 0: not in use */
        struct base_arena arena;
        ch__audit_record *summary;
    } windows[CH__AUDIT_WINDOWS_MAX + 1];
};
/* False: the record was counted instead. */
bool ch__audit_passes(struct ch__audit_repeats *repeats, const ch__audit_record *record,
                      ch_time now);
/* Closes the windows that have ended by `now`, and gives their summaries to `fn`, borrowed. Returns
 * when the next one ends, or CH_NEVER. */
ch_time ch__audit_windows_close(struct ch__audit_repeats *repeats, ch_time now,
                                void (*fn)(void *self, ch__audit_record *summary), void *self);

/* ---- once.c: remembers the calls that are recorded once an hour (ch_audit_call.once). ---- */
enum {
    CH__AUDIT_ONCE_S = 3600,
    CH__AUDIT_ONCE_MAX = 4096,        /* remembered by a process */
    CH__AUDIT_ONCE_CALLER_MAX = 1024, /* of one caller */
};
struct ch__audit_once {
    uint64_t seed; /* random, so that no caller can choose two names with one hash */
    struct ch__audit_seen {
        uint64_t key, caller;
        ch_time ends;
    } * seen; /* oldest first; the owner frees it */
    size_t count;
};
enum ch__audit_novelty { CH__AUDIT_FIRST, CH__AUDIT_AGAIN, CH__AUDIT_TOO_MANY };
/* Remembers the call if it is the first. */
enum ch__audit_novelty ch__audit_once_see(struct ch__audit_once *once,
                                          const struct ch_audit_call *call, enum base_code outcome,
                                          ch_time now);

#endif
