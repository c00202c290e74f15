/* chassis/combine.h: operations for one server that wait at the same time share one message. The
 * first one goes at once, and the rest gathers while a *window* of three messages is in flight.
 * Under load, small operations that begin in the same turn of the loop share a message too.
 *
 * A single operation is sent on its caller's own fiber. A shared message has its own fiber, the
 * latest deadline of its operations, and the context that all its callers have in common. So a
 * caller that is cancelled or out of time leaves, and the others notice nothing. */
#ifndef CHASSIS_COMBINE_H
#define CHASSIS_COMBINE_H

#include <sys/queue.h>

#include "chassis/rpc_client.h"
#include "chassis/sync.h"

enum { CH_COMBINE_OPS_MAX = 256 };
/* A crowded server answers in bursts. So only a longer pause than this shows that it is silent. */
enum { CH_CROWDED_SILENCE_MS = 500 };

/* One operation. It lives in the memory of the fiber that waits for it. */
struct ch_combined {
    ProtobufCMessage *op;
    size_t bytes, keys; /* what it counts against the limits of a message */
    ch_time deadline;
    bool apart;               /* it may wait long, so it shares no message and keeps none back */
    struct base_arena *arena; /* for the result */
    void *result;
    /* The rest is private. */
    TAILQ_ENTRY(ch_combined) link;
    int state;
    struct ch_cond changed;
    const struct ch_context *context;
    struct base_buf *spans;
    struct ch_account *account;
    struct ch_combined **place; /* when taken: its slot in the message */
    struct base_status status;
    struct ch__shared *shared; /* when taken: its message */
    ch_time arrived;
};

struct ch_combined_message {
    ProtobufCMessage **ops;
    size_t count;
    struct ch_call_options options;
    struct base_arena *arena;
    ProtobufCMessage **results; /* set by `send`, in `arena`; each may be NULL */
    size_t result_count;
    /* For a `send` that delivers results itself. An entry becomes NULL when its caller leaves. */
    struct ch_combined *const *calls;
    bool typical; /* set by `send` of an adaptive kind: the server took no shortcut to the answer */
    bool crowded; /* set by `send`: the server says that its thread is (scaling.h) */
};

struct ch_combiner_kind {
    const char *waits_for;               /* the name of the wait in a trace */
    size_t ops_max, bytes_max, keys_max; /* of a message */
    /* For reads of which a few may be slow, and must not hold up the others. A full message goes at
     * once. An operation is sent alone, perhaps for a second time, when it has waited 200 ms, or
     * when its shared message was refused as too large or unknown. It waits longer while the
     * server's answers keep coming and say `crowded`. The first operation lets the other ready
     * fibers run, so that theirs can share its message. */
    bool impatient;
    /* Makes the call. It must not use the operations after its first wait, as ch_client_call does
     * not, because their callers may have left by then. */
    struct base_status (*send)(void *self, struct ch_combined_message *message) CH_WAITS_SLOT;
    /* NULL, or called when a shared message begins and ends to need the combiner. */
    void (*hold)(void *self, bool held);
    /* Any number of messages may be in flight, so only operations of one turn of the loop share
     * one. It is cancelled when all its callers have left. */
    bool windowless;
    /* Not NULL: the window is adaptive. While round trips take several times as long as the fastest
     * recent one, a message waits up to 10 ms for those in flight, and grows. It does not if
     * one of its operations is urgent. While either side is crowded (scaling.h), every window is
     * adaptive, and the wait may last 150 ms. */
    bool (*is_urgent)(const ProtobufCMessage *op);
};

struct ch_combiner {
    const struct ch_combiner_kind *kind;
    void *self;
    struct ch_env *env;
    struct ch_gate *gate;
    size_t under_way, waiting;
    ch_time begun; /* the last message that counts as under way */
    TAILQ_HEAD(, ch_combined) calls;
    size_t gathering; /* fibers that are about to start a message for the waiting operations */
    bool sharing;     /* the last message had several operations */
    /* An adaptive window's fastest round trips, in this period and the one before. */
    ch_time fastest, fastest_before, period_end;
    ch_time delay;         /* from one message to the next, while any is in flight */
    struct ch_cond hurry;  /* ends that delay */
    bool crowded;          /* at the last answer */
    ch_time patient_until; /* a crowded server counts as answering until then */
};
/* Shared messages run in `gate`. Everything is borrowed, and there is nothing to free. */
void ch_combiner_init(struct ch_combiner *combiner, const struct ch_combiner_kind *kind, void *self,
                      struct ch_env *env, struct ch_gate *gate);
/* Sends call->op, alone or with others. On OK, call->result is the operation's own result. A failed
 * status is that of the message, and the operation's outcome is unknown. */
struct base_status ch_combine(struct ch_combiner *combiner,
                              struct ch_combined *call) CH_WAITS BASE_MUST_CHECK;

#endif
