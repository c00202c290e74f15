/* node_int.h: the inside of a node (node.h): its groups, and its connections to other
 * processes.
 * - node.c: the groups, and time.
 * - node_rpc.c: requests from other processes.
 * - node_peer.c: messages to other processes.
 * - node_contact.c: whether the other processes are there.
 * - node_penalty.c: which processes should not lead. */
#ifndef CON_NODE_INT_H
#define CON_NODE_INT_H

#include <bsd/sys/queue.h>
#include <uthash.h>

#include "chassis/metrics.h"
#include "consensus/node.h"
#include "message.h"

enum {
    CON_PEERS_MAX = 1024,          /* targets that a node is connected to; it reaches no more */
    CON_PEER_BYTES_MAX = 8 << 20,  /* of entries and snapshots that wait for one peer */
    CON_PEER_MESSAGES_MAX = 8192,  /* the same in messages; twice as many without data */
    CON_PEER_BEATS_MAX = 65536,    /* rows, of each kind */
    CON_DELIVERY_BYTES = 1 << 20,  /* in one Delivery, unless a single message is larger */
    CON_PEER_BACKOFF_MS = 50,      /* after a stream broke; doubles up to: */
    CON_PEER_BACKOFF_MS_MAX = 200, /* a restarted peer hears nothing meanwhile */
    CON_TICK_MS_MAX = 50,
    CON_TICK_MS_MIN = 2,
    CON_NAMED_MAX = 8, /* missed or reached peers in one Delivery */
};

struct con__group;

/* What waits to be sent to one peer. All of it lies in the arena. */
struct con__outbox {
    struct base_arena arena;
    CON_PB(Message) * *messages;
    size_t *sizes; /* approximate size of each message */
    size_t count, cap, bytes;
    struct con__beat_rows {
        uint64_t *to, *from, *term, *commit, *round, *index, *quiet; /* one block */
        size_t count, cap;
        bool any_quiet;
    } beats[2]; /* heartbeats, replies */
};

struct con__peer_way {
    struct con_node *node;
    char target[CON_ADDRESS_MAX];
    ProtobufCBinaryData name; /* the same, for messages */
    struct ch_client *client;
    struct con__outbox open, leaving; /* open: being filled. leaving: being sent */
    struct ch_cond work;
    bool up;     /* there is a stream */
    bool broken; /* it has ended, or is to end */
    bool unsent; /* `leaving` is to be sent again on a new stream */
    bool knock;  /* send something, even if there is nothing to say */
    /* node_contact.c */
    bool lost;    /* a message to or from it may be lost */
    bool silent;  /* its groups know that it is silent */
    bool knocked; /* the last Delivery was a knock */
    /* heartbeat: the shortest interval of the groups that use this peer. */
    ch_time heard, sent, heartbeat;
    const void *incoming; /* its stream to us; NULL: none known */
    /* node_penalty.c. Each time is that of the last such event; 0: there was none. */
    uint32_t penalty;
    ch_time used_at;                   /* a group sent it a message while it was silent */
    ch_time asked_at;                  /* another process missed it */
    ch_time misses_us_at;              /* its latest Delivery said that it misses this process */
    ch_time contact_at;                /* a Delivery came that did not say so */
    ch_time reached_at, reached_since; /* another process reached it, and has since then */
    struct {
        struct ch_counter *messages, *deliveries, *dropped, *streams;
    } metrics;
    UT_hash_handle hh; /* by target */
};

struct con__node_group { /* an element of con_node.groups: what each tick reads */
    ch_time deadline;
    uint64_t member;
    struct con__group *group;
};

struct con__named {
    ProtobufCBinaryData targets[CON_NAMED_MAX];
    size_t count;
};

struct con_node {
    struct ch_env *env;
    struct ch_server *server; /* used only in its handlers, because it is freed before the node */
    struct ch_naming *naming;
    struct con__peer_way *peers;
    struct con__group *by_name, *by_member;
    struct con__node_group *groups;
    size_t group_count, group_cap;
    ch_time tick;           /* a third of the shortest heartbeat; contacts may be late by it */
    bool knocks;            /* it has had a group that may go quiet */
    ch_time look_at;        /* when the ticker looks by itself */
    struct ch_cond earlier; /* look_at is earlier than it was */
    struct ch_gate gate;
    struct ch_cond retired; /* a group no longer leads */
    size_t incoming;        /* open Deliver streams from other processes */
    /* node_penalty.c */
    uint32_t penalty;
    struct con__named missed, reached;
    ch_time hand_over_after;
    struct {
        struct ch_counter *received, *refused;
    } metrics;
};

/* ---- for groups (node.c) ---- */
/* ALREADY_EXISTS: this process has a group of that name open. INVALID_ARGUMENT: the group has
 * another target than the groups that are open (node_contact.c, invariant 3). */
struct base_status con__node_add(struct con_node *node, struct con__group *group) BASE_MUST_CHECK;
void con__node_remove(struct con_node *node, struct con__group *group);
/* Sets when the next timer of the group ends. */
void con__node_deadline(struct con_node *node, struct con__group *group, ch_time deadline);
/* Makes the ticker look at this time at the latest. */
void con__node_look(struct con_node *node, ch_time at);
struct con__group *con__node_find(struct con_node *node, const char *name);
struct con__group *con__node_find_member(struct con_node *node, uint64_t member);
/* The same, for many members in turn. It is fast when the other process names its groups in
 * about the order of ours. Set *at to 0 at first. */
struct con__group *con__node_find_next(struct con_node *node, uint64_t member, size_t *at);
/* NULL: there is no connection to this target yet. */
struct con__peer_way *con__node_way(struct con_node *node, const char *target);
/* The connection to a target. It is made when there is none, and lives as long as the node.
 * NULL: there are too many. */
struct con__peer_way *con__node_peer(struct con_node *node, const char *target);

/* ---- node_peer.c ---- */
void con__peer_init(struct con__peer_way *peer, struct con_node *node, const char *target);
/* Queues a copy. Drops the message when there is no room. */
void con__peer_send(struct con__peer_way *peer, const char *group,
                    const struct con_message *message);
void con__peer_free(struct con__peer_way *peer) CH_WAITS;
ch_fiber_fn con__peer_fiber;

/* ---- node_contact.c ---- */
/* A Delivery came from this peer, on the stream `incoming`. Next: that stream has ended. */
void con__contact_heard(struct con__peer_way *way, const void *incoming);
void con__contact_ended(struct con_node *node, const void *incoming);
/* Something leaves for the other process. Next: a message to or from it may be lost. */
void con__contact_sent(struct con__peer_way *way);
void con__contact_lost(struct con__peer_way *way);
/* This group will send nothing more. If it leads, its followers must notice. */
void con__contact_forsake(struct con__group *group);
void con__contacts_look(struct con_node *node) CH_WAITS; /* whenever the ticker looks */

/* ---- node_penalty.c ---- */
/* Adds this process's part to a Delivery, which borrows it. Next: takes a peer's. */
void con__penalty_tell(struct con__peer_way *to, CON_PB(Delivery) * delivery);
void con__penalty_hear(struct con__peer_way *from, const CON_PB(Delivery) * delivery,
                       struct base_arena *arena);
/* Whether the link to this peer is in doubt, so that it gets Deliveries even without messages. */
bool con__penalty_probes(const struct con__peer_way *way);
uint32_t con__penalty_of(const struct con__group *group, const struct con_member *member);
void con__penalty_look(struct con_node *node); /* whenever the ticker looks */

/* ---- node_rpc.c ---- */
void con__node_serve(struct con_node *node, struct ch_server *server);

#endif
