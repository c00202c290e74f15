/* leader_int.h (private to chassis): a group as its callers know it: leader.c (calls, streams) and
 * leader_members.c (who the members are, whether they live). */
#ifndef CHASSIS_LEADER_INT_H
#define CHASSIS_LEADER_INT_H

#include "chassis/leader.h"

enum {
    CH__LEADER_MEMBERS_MAX = 16,
    CH__LEADER_OWING_MS = 500,        /* no answer to a call for so long: is the member alive? */
    CH__LEADER_SILENT_MS = 1500,      /* no answer to anything, while a stream is open */
    CH__LEADER_PING_SUSPECT_MS = 300, /* time for a member that failed before to say so */
};

struct ch__member {
    char *name, *address; /* name: as in hints; without a name, the address. NULL: a free slot */
    struct ch_client *client; /* NULL: none yet */
    size_t uses;
    ch_time heard;        /* when it last answered anything */
    bool gone;            /* no longer in the list, so no longer asked */
    bool named;           /* ch_leader_learn has been told of it */
    bool suspect;         /* failed last time */
    bool unwell;          /* the names say so: its machine is silent, or it is just starting */
    ch_time passed_until; /* leader_members.c, invariant 2 */
};

/* A call or stream that a member has yet to answer. */
struct ch__owing {
    struct ch__owing *next, **prev;
    size_t member;
    bool stream; /* it has answered, and may be silent as long as the member is not */
    ch_time since, patience;
};

struct ch_leader {
    struct ch_env *env;
    struct ch_naming *naming;
    char *target;
    const char *via; /* the HTTP CONNECT proxy to its members; borrowed; NULL: none */
    struct ch__member members[CH__LEADER_MEMBERS_MAX];
    size_t at;          /* the member to ask first */
    size_t refusals;    /* since a call last succeeded */
    ch_time lost_since; /* the first failed ping since a leader last answered; 0: none */
    struct ch__owing *owed;
    struct ch_gate gate;    /* the watchdog, and the fiber that follows the names */
    struct ch_gate reapers; /* fibers that free replaced clients */
    struct ch_cond changed; /* the members changed, or the last call has left */
    struct ch_cond watch;   /* the watchdog's */
    ch_time watch_until;    /* when it looks by itself */
    bool watching, closed;
    size_t inside;
    uint32_t slack;
    ch_time held_until; /* with slack: no member is asked before */
};

/* ---- leader_members.c ---- */
bool ch__leader_listed(const struct ch__member *member);
/* NULL when there is no room. */
struct ch__member *ch__leader_member_add(struct ch_leader *leader, const char *name,
                                         const char *address);
/* Ends one use of the member. */
void ch__leader_member_release(struct ch__member *member);
void ch__leader_member_clear(struct ch__member *member);
struct ch_client *ch__leader_client(struct ch_leader *leader, struct ch__member *member);
/* Chooses the member to ask next, after `asked` refused or failed. `named`: the leader that it
 * names. */
void ch__leader_go_on(struct ch_leader *leader, size_t asked, const char *named);
/* Whether the member says that it lives. `latest` limits only the patience beyond the usual. */
bool ch__leader_ping(struct ch_leader *leader, struct ch__member *member, int64_t patience_ms,
                     ch_time latest) CH_WAITS;
/* From now on the member owes an answer, and the watchdog checks on it. */
void ch__leader_owe(struct ch_leader *leader, struct ch__owing *owing, size_t member,
                    int64_t patience_ms);
void ch__leader_owe_no_more(struct ch_leader *leader, struct ch__owing *owing);
/* Keeps the members equal to what the names below the target say. */
ch_fiber_fn ch__leader_follow_fiber;

#endif
