/* naming_int.h (private to chassis): a client of names and locks. Its parts are naming.c (calls,
 * reading, writing), naming_session.c, naming_lock.c, naming_watch.c and naming_zones.c. */
#ifndef CHASSIS_NAMING_INT_H
#define CHASSIS_NAMING_INT_H

#include "chassis/leader.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "chassis/naming.h"
#include "strata/chassis/v1/names.pb-c.h"
#include "strata/chassis/v1/names.strata.h"

#define CH__PB(name) Strata__Chassis__V1__##name
#define CH__NAMES(METHOD) \
    (&strata__chassis__v1__names__service.methods[STRATA__CHASSIS__V1__NAMES__##METHOD])

enum {
    CH__ACQUIRE_ATTEMPT_MS = 3000, /* a waiting Acquire is repeated this often */
    CH__FAREWELL_MS = 1500,        /* releasing a lock or a session takes at most this */
    CH__WATCH_SILENCE_MS = 15000,  /* without even a heartbeat for so long, the stream is dead */
    CH__LEASE_MARGIN =
        20, /* this side's lease is shorter by a 20th, because two clocks run apart */
};

struct ch_lock;
struct ch_name_watch;
struct ch__zones;

struct ch_naming {
    struct ch_resolver resolver; /* first */
    struct ch_env *env;
    char *owner; /* NULL: not set */
    struct ch_leader *masters;
    struct ch_gate gate;      /* the session's keeper; cancelled to stop */
    struct ch_gate farewells; /* releases, undoing, closing: not cancelled, each bounded */
    bool closed;
    /* the session; 0: none */
    uint64_t session;
    ch_time session_until; /* it surely lives till then */
    ch_time session_sent;  /* when the last answered keep-alive was sent */
    ch_time lease;
    bool opening, keeper;   /* a fiber opens one; the keeper fiber runs */
    struct ch_cond changed; /* of session, opening, closed, and the list of locks */
    struct ch_lock *locks;
    struct ch_name_watch *watches;
    struct ch__zones *zones; /* NULL: the cell is alone */
    bool far;                /* of another zone, which may be away for long */
    struct ch_counter *lost, *calls_failed;
    bool doubt_noted; /* the keeper has seen the lease lapse, and has not renewed it since */
};

/* ---- naming.c ---- */
/* Makes one call, at the member that leads (leader.h). `repeatable`: may be sent again when its
 * outcome is unknown. `attempt_ms` bounds each try; 0: none. *sent, when not NULL: when the last
 * was sent. */
struct base_status ch__naming_call(struct ch_naming *naming, const struct ch_method *method,
                                   const void *request, bool repeatable, uint32_t attempt_ms,
                                   ch_time deadline, struct base_arena *arena, void **reply,
                                   ch_time *sent) CH_WAITS BASE_MUST_CHECK;
struct ch_name_entry ch__name_entry(const CH__PB(Node) * node, struct base_arena *arena);

/* ---- naming_session.c ---- */
/* Whether there is a session whose lease has not lapsed. */
bool ch__session_sure(const struct ch_naming *naming);
/* Makes sure there is a session and returns its id. Waits while the session is in doubt. */
struct base_status ch__session_get(struct ch_naming *naming, ch_time deadline,
                                   uint64_t *session) CH_WAITS BASE_MUST_CHECK;
/* Called when a server says that this session has ended. */
void ch__session_gone(struct ch_naming *naming, uint64_t session);
void ch__session_close(struct ch_naming *naming) CH_WAITS;

/* ---- naming_lock.c ---- */
/* Marks every lock held under the session as lost, and wakes its waiters. */
void ch__locks_lost(struct ch_naming *naming, uint64_t session);
/* Whether the session has a lock that is held or in doubt. */
bool ch__locks_any(const struct ch_naming *naming);
/* Asks the master whether the session still has a lock that is in doubt. NOT_FOUND: it has not. */
struct base_status ch__locks_confirm(struct ch_naming *naming, uint32_t attempt_ms,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Wakes the waiters of locks that were in doubt. */
void ch__locks_renewed(struct ch_naming *naming);
void ch__locks_orphan(struct ch_naming *naming);

/* ---- naming_watch.c ---- */
typedef void ch__resolved_fn(void *arg, const struct ch_resolved *all, size_t count);
/* For ch_resolver. */
void ch__naming_follow(struct ch_resolver *self, const char *name, ch__resolved_fn *changed,
                       void *arg) CH_WAITS;
/* Calls `changed` with the addresses that the watch shows now. `via`: as in struct ch_resolved. */
void ch__watch_tell(struct ch_name_watch *watch, const char *via, ch__resolved_fn *changed,
                    void *arg);
void ch__watches_orphan(struct ch_naming *naming) CH_WAITS;

/* ---- naming_zones.c ---- */
/* Follows a name of another zone, until the fiber is cancelled. False, at once: it is a name of the
 * own cell. */
bool ch__zones_follow(struct ch__zones *zones, const char *name, ch__resolved_fn *changed,
                      void *arg) CH_WAITS;
void ch__zones_free(struct ch__zones *zones) CH_WAITS;

#endif
