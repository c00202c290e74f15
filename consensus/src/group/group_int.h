/* group_int.h: the inside of one member of one group. It runs the pure algorithm (raft.h) on
 * fibers, with a store, a state machine and a node.
 * - group.c: the loop.
 * - group_open.c: from a folder to a running member, and back.
 * - group_propose.c: callers that wait for the member.
 * - group_snapshot.c: slow work beside the loop.
 * - group_member.c: adding and removing members.
 * - group_join.c: how this member joins its group. */
#ifndef CON_GROUP_INT_H
#define CON_GROUP_INT_H

#include <bsd/sys/queue.h>
#include <uthash.h>

#include "chassis/metrics.h"
#include "consensus/recover.h"
#include "log_ops.h"
#include "raft/raft.h"

struct con__peer_way;

enum {
    CON_WAITERS_MAX = 8192, /* of each kind: waiting proposals, waiting reads */
    CON_SNAPSHOT_BYTES_MIN = 8 << 20,
    CON_TRAIL_ENTRIES = 1000,  /* entries kept before a snapshot, for slow followers … */
    CON_TRAIL_BYTES = 1 << 20, /* … at most about this much, or a quarter of a snapshot's log */
    CON_WITNESS_FACTOR = 8,    /* a witness's log may grow to so many times that of others */
    CON_FETCH_BYTES_MAX = 1 << 20,
    CON_ELECTION_MS = 1000,
    CON_HEARTBEAT_MS = 300,
    CON_SPARE_MS = 4,       /* between entries to a follower that commits do not need */
    CON_FULL_RETRY_MS = 50, /* before a write to a full disk is tried again */
    CON_FULL_MS = 3000,     /* no other member can lead, or it would by then */
    CON_CLOSE_MS = 1000,    /* for handing leadership over at close */
    CON_LOOK_MS = 20,       /* how often a change under way is checked */
    CON_JOIN_MS = 50,       /* for a round of requests to be let in; doubles up to: */
    CON_JOIN_MS_MAX = 1000,
    CON_FOUND_MS = 500, /* for a founder to ask whether the group exists */
    CON_PEERS_ASKED_MAX = 32,
    CON_GROUP_NAME_MAX = 128,
};

/* One waiting proposal, on the proposer's stack. The queue is in order of index. */
struct con__waiter {
    TAILQ_ENTRY(con__waiter) entry;
    uint64_t index, term;
    ch_time begin, deadline;
    bool cancelled; /* its fiber is cancelled; the expirer watches the deadline */
    struct base_buf *reply;
    struct base_status status;
    struct ch_done done;
};
/* One waiting read barrier, on the reader's stack. */
struct con__reader {
    TAILQ_ENTRY(con__reader) entry;
    uint64_t id;
    struct base_status status;
    struct ch_done done;
};

/* The write under way. It has copies of everything, because the algorithm's own memory may move
 * meanwhile. */
struct con__job {
    struct base_arena arena;
    struct con_store_write write;
    uint64_t persisted_index;
    struct con_message *after;
    size_t after_count;
};

/* A member's write of the log, as the leader heard of it. */
struct con__write {
    uint64_t member, index;
    ch_time heard, took;
};
enum { CON_WRITES_KEPT = 32 };

struct con__group {
    struct con_log base; /* first */
    struct ch_env *env;

    /* ---- what each heartbeat reads lies together: there may be thousands of groups ---- */
    struct con_raft *raft;
    struct con_node *node; /* NULL: a group of one */
    bool registered;       /* the node has this group in its tables, at `slot` */
    bool writing, closing;
    bool full; /* the disk is full */
    ch_time full_since;
    ch_time writing_since;
    ch_time hand_over_after; /* node_penalty.c */
    size_t slot;
    struct base_status failure; /* why the log failed for good: its store, or its state machine */
    uint64_t lead_term;         /* as told to the state machine by lead(); 0: not the leader */
    TAILQ_HEAD(, con__waiter) waiters;
    struct { /* connections to members, by id; valid for the configuration at ways_config */
        uint64_t id;
        struct con__peer_way *way;
    } ways[CON_MEMBERS_MAX];
    size_t way_count;
    uint64_t ways_config;

    struct con_machine machine;
    struct con_store store;
    char name[CON_GROUP_NAME_MAX], self[CON_ADDRESS_MAX];
    char *peers[CON_PEERS_ASKED_MAX];
    size_t peer_count;
    bool found, witness, learner;
    ch_time election, heartbeat;
    bool awake; /* never goes quiet */

    /* ---- in the node's tables ---- */
    UT_hash_handle hh_name, hh_member;
    struct { /* members that wrote to us but are in no configuration we know */
        uint64_t id;
        struct con__peer_way *way;
    } strangers[CON_MEMBERS_MAX];
    size_t stranger_count;

    /* ---- the loop ---- */
    struct ch_gate gate;
    struct ch_cond work;    /* wakes the writer: there is work, and no write under way */
    struct ch_cond fed;     /* wakes the pump: there is work while a write is under way */
    struct ch_cond changed; /* wakes everyone else: role, configuration or failure changed */
    struct con__job job;
    struct { /* a piece of the leader's snapshot, for the writer to store */
        bool here;
        struct con_store_chunk chunk;
        struct base_buf data;
    } incoming;

    /* ---- what the algorithm said last ---- */
    uint64_t applied;
    enum con_role role;
    uint64_t term, leader;
    /* The leader's target, as a member that refused us named it. */
    char leader_hint[CON_ADDRESS_MAX];
    char introduced[CON_ADDRESS_MAX]; /* as the owner named it; asked next */

    /* ---- who waits ---- */
    TAILQ_HEAD(, con__reader) readers;
    size_t waiter_count, reader_count, cancelled_count;
    uint64_t read_id;
    bool expiring;
    struct base_buf unwanted; /* for replies that nobody waits for */

    struct con__write writes[CON_WRITES_KEPT]; /* a ring of the last ones, for traces */
    uint64_t write_count;

    /* ---- snapshots ---- */
    struct ch_mutex snapshot_lock; /* only one is saved or received at a time */
    uint64_t snapshot_bytes_min, snapshot_bytes, snapshot_retry_bytes;
    uint64_t snapshot_index;
    bool snapshotting;
    uint64_t trail_count, trail_bytes; /* applied since the last snapshot */
    uint64_t saved_bytes;              /* by the compression of those entries */

    /* ---- members ---- */
    uint64_t member_since; /* index of a committed configuration with this member; 0: none yet */
    bool removed;          /* a later committed configuration is without this member */
    bool replaced;         /* a recovery has made a new group in the place of this one */
    size_t inside;         /* calls from other processes that are running here */
    struct con_member promoting; /* the learner that is being made a voter; id 0: nobody */

    struct {
        struct ch_counter *proposals, *commits, *reads, *bytes, *syncs, *leaders, *snapshots,
            *chunks, *deferred;
        struct ch_gauge *term, *role, *waiting, *removed;
        struct ch_histogram *sync_ns, *commit_ns; /* of all groups of the process */
    } metrics;
};

static inline struct con__group *con__group_of(const struct con_log *log)
{
    return (struct con__group *)log;
}

/* ---- group.c ---- */
ch_fiber_fn con__writer_fiber, con__pump_fiber;
/* Call it after feeding inputs. The fiber that handles them wakes up, and takes with them all
 * that is fed until then. */
void con__group_poke(struct con__group *group);
/* The same, at once and on the caller's fiber, except for writes. For heartbeats. */
void con__group_pump(struct con__group *group);
/* The same, even if there is nothing to do. Afterwards the algorithm no longer borrows any
 * memory lent to it. */
void con__group_pump_all(struct con__group *group);
void con__group_tick(struct con__group *group, ch_time now);
/* The same, when another process may be gone. It was last heard at `heard`. */
void con__group_wake(struct con__group *group, ch_time heard, ch_time now);
/* The node has a message for this member. The sender can be reached at `from`. */
void con__group_receive(struct con__group *group, const struct con_message *message,
                        const char *from, ch_time now);
/* The log has failed for good. Takes ownership of `why`. */
void con__group_fail(struct con__group *group, struct base_status why);
const struct con_config *con__group_config(const struct con__group *group);
/* As con_log_leader. */
const char *con__group_leader(const struct con_log *log);
/* Like con_raft_progress. For a quiet group, `heard` is when the member's process was last
 * heard. */
bool con__group_progress(const struct con__group *group, uint64_t member, uint64_t *match,
                         ch_time *heard);
/* Whether this member leads, and another could take over. */
bool con__group_leads_others(const struct con__group *group);
void con__config_applied(struct con__group *group, const struct con_config *config);

/* ---- group_open.c ---- */
extern const struct con_log_ops con__group_ops;
/* Founds the group: writes its first entry, the configuration with this member alone. It is
 * durable on return. The algorithm starts anew from it. */
struct base_status con__group_begin(struct con__group *group) CH_WAITS BASE_MUST_CHECK;
uint64_t con__group_lead_term(const struct con_log *log);
void con__group_spread(struct con_log *log);
const char *con__group_failure(const struct con_log *log);
void con__group_close(struct con_log *log) CH_WAITS;

/* ---- group_propose.c ---- */
struct base_status con__group_propose(struct con_log *log, struct base_bytes command,
                                      ch_time deadline, struct base_buf *reply) CH_WAITS;
struct base_status con__group_submit(struct con_log *log, struct base_bytes command,
                                     uint64_t *index);
struct base_status con__group_read_barrier(struct con_log *log, ch_time deadline) CH_WAITS;
bool con__group_has_lease(const struct con_log *log);
bool con__group_is_full(const struct con_log *log);
enum ch_outcome con__group_wait_lead(struct con_log *log, ch_time deadline,
                                     uint64_t *term) CH_WAITS;
/* Takes the proposer that waits for this entry off the queue. Call it before the entry is
 * applied. NULL: nobody waits for it here. */
struct con__waiter *con__waiter_take(struct con__group *group, uint64_t index, uint64_t term);
void con__waiter_end(struct con__group *group, struct con__waiter *waiter,
                     struct base_status status);
void con__waiters_fail(struct con__group *group, enum base_code code, const char *why);
void con__reader_answer(struct con__group *group, const struct con_raft_read *read);
void con__readers_fail(struct con__group *group);

/* ---- group_snapshot.c ---- */
void con__snapshot_maybe(struct con__group *group);
void con__fetch(struct con__group *group, const struct con_raft_fetch *fetch);
void con__chunk_take(struct con__group *group, const struct con_raft_chunk *chunk);
void con__chunk_store(struct con__group *group) CH_WAITS;

/* ---- group_member.c ---- */
void con__group_look(struct con_log *log, struct con_log_view *view);
struct base_status con__group_add(struct con_log *log, const struct con_member *member,
                                  uint64_t leaving, ch_time deadline) CH_WAITS;
struct base_status con__group_remove(struct con_log *log, uint64_t member,
                                     ch_time deadline) CH_WAITS;
struct base_status con__group_transfer(struct con_log *log, uint64_t member,
                                       ch_time deadline) CH_WAITS;
/* Begins to hand leadership to the member with the longest log, if that goes at least up to
 * `least`. False: there is no such member. */
bool con__group_transfer_begin(struct con__group *group, uint64_t least);
/* Of the members that are heard and have the log up to `least`, the one with the lowest penalty,
 * and then the longest log. 0: none. */
uint64_t con__group_successor(const struct con__group *group, uint64_t least);
/* Lets in a member that asks. On return it is a learner in the log. It is made a voter
 * afterwards. `since` is the index of a committed configuration that named it. If a later one
 * does not, the member was removed: then *removed_at is the later one's index, and nothing is
 * done. */
struct base_status con__group_let_in(struct con__group *group, const struct con_member *member,
                                     bool stay_learner, uint64_t since, ch_time deadline,
                                     uint64_t *removed_at) CH_WAITS BASE_MUST_CHECK;
struct base_status con__group_not_leader(const struct con__group *group) BASE_MUST_CHECK;

/* ---- group_join.c ---- */
ch_fiber_fn con__join_fiber;
void con__group_introduce(struct con_log *log, const char *leader);
void con__group_found(struct con_log *log);
/* This member was removed: the committed configuration at `index` no longer names it. */
void con__group_removed(struct con__group *group, uint64_t index);
/* Whether a term is of another generation than this member's (consensus/recover.h). An empty
 * member, in term 0, belongs to none. */
bool con__group_is_foreign(const struct con__group *group, uint64_t term);
void con__group_replaced(struct con_log *log, uint64_t term);

/* ---- group_trace.c ---- */
void con__write_note(struct con__group *group, struct con__write write);
void con__group_trace(const struct con_log *log, uint64_t index, ch_time since);

#endif
