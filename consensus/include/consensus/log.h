/* consensus/log.h: a replicated log under a deterministic state machine.
 *
 * The owner (clustermaster, blockmaster) keeps its state as a state machine. Only `apply`
 * changes it. Every member applies the same commands in the same order, also after a restart,
 * and must reach the same state. So apply reads no clock and no random numbers. The proposer
 * puts such values into the command.
 *
 * A group has one or more members. Each runs in a process of its own, with its own log and
 * state. One of them leads. A group of one needs no network.
 *
 * The algorithm is Raft (Ongaro, 2014). docs/internals/consensus.md explains it with an example
 * and says what is implemented. */
#ifndef CONSENSUS_LOG_H
#define CONSENSUS_LOG_H

#include "base/bytes.h"
#include "chassis/env.h"
#include "consensus/entry.h"
#include "consensus/etcd.h"
#include "consensus/journal.h"
#include "consensus/store.h"

struct con_log;
struct con_node;

struct con_machine {
    /* Changes the state. Must not wait. The proposer gets `reply` if it runs in this process. */
    void (*apply)(void *self, uint64_t index, struct base_bytes command, struct base_buf *reply);
    /* Appends the whole state to `out`. Must not wait. */
    void (*snapshot)(void *self, struct base_buf *out);
    /* Replaces the whole state by that of a snapshot. */
    struct base_status (*restore)(void *self, struct base_bytes snapshot);
    /* term > 0: this member now leads, and has applied every committed command. term 0: it
     * leads no longer. Must not wait. May be NULL. */
    void (*lead)(void *self, uint64_t term);
    void *self;
    /* How far the log is no longer needed: the snapshot and what the owner keeps elsewhere have all
     * up to this index. After a restart the commands behind it are applied to the snapshot, which
     * may have met them already. NULL: up to the last applied one, and no command comes twice. */
    uint64_t (*covered)(void *self);
    /* The feature level of a command (chassis/version.h). The log takes no command above the
     * cell's level. A member whose program is below a command's level applies neither it nor any
     * later one, because its state would differ from the others'. NULL: all have level 1. */
    uint32_t (*level)(void *self, struct base_bytes command);
    /* For a state too large to save in one go. With it, `snapshot` only begins. The log then calls
     * this with the same `out` until it returns false, and applies commands in between. The result
     * must be the state at the beginning, so `apply` may append what it is about to change.
     * `out` NULL, or a `restore`, gives the snapshot up: return false from then on. Must not wait.
     * May be NULL. */
    bool (*snapshot_more)(void *self, struct base_buf *out);
    /* The member that should take over from a leader with a penalty (struct con_log_member); 0:
     * none. Must not wait. NULL: any voter will do. */
    uint64_t (*successor)(void *self);
    /* For an owner that compresses commands: how much larger this one was before. These bytes count
     * towards the next snapshot, so compression does not lengthen a replay. Must not wait. May be
     * NULL. */
    size_t (*saved_bytes)(void *self, struct base_bytes command);
};

struct con_log_options {
    const char *dir;             /* a folder for this log alone; locked against a second process */
    struct con_journal *journal; /* of the folder above `dir`; outlives the log. May be NULL */
    /* A snapshot is due when the log has grown by more than this, and by more than the last
     * snapshot's size. The limit differs by up to a quarter from member to member, so that
     * members on one disk do not all write at once. 0: 8 MiB. */
    uint64_t snapshot_bytes_min;

    /* ---- for a group of several members; all zero: a group of one, which founds itself ---- */
    struct con_node *node; /* the node of this process; outlives the log */
    const char *group;     /* the group's name, the same on all members: "clustermaster" */
    /* Where the other members reach this one: a chassis client's target. The same for all logs
     * of a node. */
    const char *self;
    /* Targets of possible members. This member asks them to let it in. `self` may be among
     * them. */
    const char *const *peers;
    size_t peer_count;
    /* If the folder is empty and no peer knows the group, this member founds it. The others
     * join. Set this only once in a group's life: see docs/internals/consensus.md, founding. */
    bool found;
    bool witness;                  /* votes and keeps the log; its state machine is never called */
    bool learner;                  /* joins without a vote; con_log_succeed can give it one */
    const struct con_store *store; /* used instead of `dir`; the log takes it over and closes it */
    /* "etcd://host:port,host:port": keeps log, snapshots and leadership in that etcd cluster.
     * `group` and `self` are still needed; `node`, `peers` and `found` are not. NULL: keeps
     * them here. */
    const char *state;
    struct con_etcd_options etcd; /* with `state` */
    /* 0: 1 s and 300 ms. A follower waits for one to two election timeouts before it starts an
     * election. */
    ch_time election, heartbeat;
    /* The group never goes quiet (docs/internals/consensus.md). So its leader always holds a
     * lease, for an owner that needs one many times a second. */
    bool awake;
};

/* Restores the last snapshot and loads the log. A group of one leads when this returns. A
 * member of a larger group finds the others by itself afterwards; `lead` and con_log_wait_lead
 * tell when it leads.
 *
 * DATA_LOSS: the log of a group of one is damaged, and not only by a torn last write. A member
 * of a larger group sets a damaged log aside instead, and joins again under another id. */
struct base_status con_log_open(struct ch_env *env, const struct con_log_options *options,
                                const struct con_machine *machine,
                                struct con_log **log) CH_WAITS BASE_MUST_CHECK;
/* Returns when the command is durable on a quorum and applied here. The answer is appended to
 * `reply`. Commands that are proposed at the same time share one sync.
 *
 * - FAILED_PRECONDITION "not the leader; it is at X", or "not the leader; none is known":
 *   nothing was proposed.
 * - UNIMPLEMENTED: the command is above the cell's feature level. Nothing was proposed.
 * - RESOURCE_EXHAUSTED: too many commands wait, or the disk is full. Nothing was written.
 * - UNAVAILABLE, DEADLINE_EXCEEDED: once the log has taken the command, the outcome is unknown.
 *   From then on cancellation does not end the wait. */
struct base_status con_log_propose(struct con_log *log, struct base_bytes command, ch_time deadline,
                                   struct base_buf *reply) CH_WAITS BASE_MUST_CHECK;
/* The same without waiting, for an owner that has many commands on their way: returns as soon as
 * the log has taken the command, as entry `*index`. `apply` gets it when it is committed. If `lead`
 * is called before that, the outcome is unknown. */
struct base_status con_log_submit(struct con_log *log, struct base_bytes command,
                                  uint64_t *index) BASE_MUST_CHECK;
/* Returns when this member surely leads, and has applied all that was committed before the
 * call. Then its state can be read (section 6.4). FAILED_PRECONDITION as above. */
struct base_status con_log_read_barrier(struct con_log *log,
                                        ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The term in which this member leads. 0: it does not lead, or has not applied everything yet.
 * Each new leader and each restart brings a higher term. */
uint64_t con_log_term(const struct con_log *log);
/* Whether this member holds a lease: it leads, and no other member can have been elected yet. This
 * asks nobody, but relies on clocks that run at the same speed, within a tenth
 * (docs/internals/consensus.md, reads). False says nothing: con_log_read_barrier finds out, and
 * brings a new lease. */
bool con_log_has_lease(const struct con_log *log);
/* This member leads, and its disk has been full for longer than it takes another member with room
 * to lead instead. So there is none. */
bool con_log_is_full(const struct con_log *log);
/* For a leader, right after an entry was applied: adds each member's write of it to the running
 * request's trace. `since`: when it was submitted. */
void con_log_trace(const struct con_log *log, uint64_t index, ch_time since);
/* For a leader: tells the other members at once how far the log is committed. Otherwise they learn
 * it with the next entry or heartbeat. */
void con_log_spread(struct con_log *log);
/* The leader's target. "": none is known, or nothing came from its process for two heartbeats.
 * Valid until the caller's next wait. */
const char *con_log_leader(const struct con_log *log);
/* Waits until this member leads (CH_OK, *term) or the deadline. CH_CLOSED: the log has failed. */
enum ch_outcome con_log_wait_lead(struct con_log *log, ch_time deadline,
                                  uint64_t *term) CH_WAITS BASE_MUST_CHECK;
/* Why this log has failed for good: it could not write, restore or apply something. NULL: it
 * has not failed. A failed log neither leads nor follows. Close it and open it again. Borrowed
 * until then. */
const char *con_log_failure(const struct con_log *log);
/* What a member that does not lead answers: FAILED_PRECONDITION "not the leader; it is at X". Its
 * callers go on at X (chassis/leader.h). */
struct base_status con_log_not_leader(const struct con_log *log) BASE_MUST_CHECK;
/* For a service that cannot do without its log, on a fiber of its own. Waits until the log has
 * failed for good, and ends the process then: the next one reads what is on the disk. */
void con_log_guard(struct con_log *log, struct ch_env *env) CH_WAITS;
/* A leader first hands over to a member that has all entries. No con_log_propose may still be
 * running. */
void con_log_close(struct con_log *log) CH_WAITS;

/* ---- members ---- */
struct con_log_member {
    struct con_member member;
    bool leads, self; /* self: this member */
    uint64_t match;   /* last entry that it is known to hold; 0: not known here */
    int64_t heard_ms; /* since the leader last heard it; -1: never, or this is not the leader */
    /* Not 0: its machine is degraded, or its links are cut. A leader hands over by itself to a
     * member with a lower penalty. */
    uint32_t penalty;
};
struct con_log_view {
    uint64_t id; /* of this member */
    uint64_t term, commit, applied, last;
    bool joint;    /* a change is under way */
    bool removed;  /* this member has been removed for good: close the log */
    bool replaced; /* it is removed because a recovery replaced its group (recover.h) */
    struct con_log_member members[CON_MEMBERS_MAX];
    size_t count;
};
void con_log_look(struct con_log *log, struct con_log_view *view);
/* Tells a member that hears no leader where one is, because its peers may not know. */
void con_log_introduce(struct con_log *log, const char *leader);
/* As con_log_options.found, for an owner that decides it by the member's id. */
void con_log_found(struct con_log *log);
/* For an owner that has learnt a term of the group elsewhere. If it is of a later generation
 * (consensus/recover.h), this member takes no further part. */
void con_log_replaced(struct con_log *log, uint64_t term);
/* The next three calls work on the leader. Each waits until the change is committed. After the
 * deadline the change may still happen.
 * - con_log_succeed: the member first learns the log. It becomes a voter (or witness) when it has
 *   caught up. The member `leaving`, unless it is 0, goes in that step, so the group never needs
 *   both for a majority. An older member with the same target goes too, because it is the same one
 *   before it lost its disk.
 * - con_log_remove: NOT_FOUND: no such member. FAILED_PRECONDITION: no other member could lead.
 *
 * Both are refused when too few of the new voters are heard, because the group could then
 * commit nothing. This FAILED_PRECONDITION names the silent members. */
struct base_status con_log_succeed(struct con_log *log, const struct con_member *member,
                                   uint64_t leaving, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status con_log_remove(struct con_log *log, uint64_t member,
                                  ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Hands leadership over, and waits until another member leads. `member` 0: the one with the
 * longest log. */
struct base_status con_log_transfer(struct con_log *log, uint64_t member,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
