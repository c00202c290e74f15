/* raft.h: one member of one group as a pure step function (Raft: Ongaro, 2014).
 *
 * Inputs are time, messages, proposals, and news of what the store has made durable. The output
 * (con_raft_output) says what to make durable, what to send and what to apply. There is no I/O,
 * no clock, no wait, and no randomness but the seed. Memory holds the end of the log (limits
 * below) and little else. The driver (group.c) connects it to a store, a network and a state
 * machine. Tests connect it to simulated ones.
 *
 * The loop of a driver:
 *     feed inputs (tick, receive, propose, read, …)
 *     con_raft_output(raft, &out)       everything in it is borrowed until the next call
 *     send out.now; apply out.apply; answer out.reads and out.fetches
 *     start one durable write of out.vote and out.entries; more inputs may come meanwhile
 *     when it is done: call con_raft_persisted and send the copy made of out.after
 *
 * Writes happen one at a time, in the order of the outputs. While one lasts, the driver passes
 * `writing` to con_raft_output, and gets no further writes.
 *
 * The invariants are numbered in docs/internals/consensus.md. CON_INVARIANT checks them in the same
 * words. */
#ifndef CON_RAFT_H
#define CON_RAFT_H

#include "consensus/entry.h"

struct con_raft;

struct con_raft_options {
    uint64_t id;
    uint64_t seed;                /* of the random part of election timeouts */
    int64_t election_ns;          /* a follower waits for [1, 2) times this */
    int64_t heartbeat_ns;         /* less than election_ns / 3 */
    int64_t spare_ns;             /* between messages with entries to a spare follower; 0: none */
    size_t message_bytes_max;     /* data of the entries in one message; 0: 256 KiB */
    size_t inflight_messages_max; /* to one follower, not yet answered; 0: 32 */
    size_t uncommitted_bytes_max; /* of commands not yet committed; more are refused; 0: 32 MiB */
    size_t memory_bytes_max;      /* of applied entries kept for slow followers; 0: 4 MiB */
    bool quiet;                   /* may stop its timers when idle: see con_raft_wake */
};

enum con_role { CON_FOLLOWER, CON_PRE_CANDIDATE, CON_CANDIDATE, CON_LEADER };

enum con_message_kind {
    CON_PRE_VOTE = 1, /* would you vote for me? (section 9.6) */
    CON_PRE_VOTE_REPLY,
    CON_VOTE,
    CON_VOTE_REPLY,
    CON_APPEND,
    CON_APPEND_REPLY,
    CON_HEARTBEAT, /* empty; many groups' travel together */
    CON_HEARTBEAT_REPLY,
    CON_SNAPSHOT, /* one chunk */
    CON_SNAPSHOT_REPLY,
    CON_TIMEOUT_NOW, /* start an election now: the leader hands over to you (3.10) */
};

struct con_message {
    enum con_message_kind kind;
    uint64_t from, to;
    uint64_t term; /* the sender's. PRE_VOTE: the term of the election it would start */
    /* What index and log_term belong to:
     * - APPEND: the entry before the first one sent.
     * - PRE_VOTE, VOTE: the candidate's last entry.
     * - APPEND_REPLY: index is the last entry that matches; in a rejection, the one asked
     *   about.
     * - SNAPSHOT, SNAPSHOT_REPLY: the snapshot.
     *
     * HEARTBEAT: commit is what the receiver may commit, at most what it is known to hold. */
    uint64_t index, log_term;
    uint64_t commit;
    bool reject;
    uint64_t hint_index, hint_term; /* rejected APPEND_REPLY: where to try next (5.3, end) */
    uint64_t round;                 /* HEARTBEAT and its reply: number of a round for reads (6.4) */
    bool transfer;                  /* VOTE: the present leader asked for this election */
    uint64_t quiet; /* HEARTBEAT: an offer to go quiet. Its reply: agrees. 0: none */
    /* APPEND to a witness: all voters with a state hold the committed entries up to here. */
    uint64_t held;
    int64_t write_ns; /* for traces: how long the write took that this answer waited for */
    const struct con_entry *entries;
    size_t entry_count;
    /* SNAPSHOT: one chunk. SNAPSHOT_REPLY: where the next one begins; offset == total:
     * installed. */
    uint64_t offset, total;
    struct base_bytes data;
    const struct con_config *config;
};

struct con_raft_read {
    uint64_t id;    /* as given to con_raft_read */
    uint64_t index; /* apply up to here before the read; 0: refused, this is not the leader */
};

/* A follower needs something that is no longer in memory. The driver reads it from the store
 * and answers with con_raft_fetched, con_raft_fetched_chunk or con_raft_fetch_failed. */
struct con_raft_fetch {
    uint64_t member;
    bool snapshot;
    uint64_t first;  /* entries: the first wanted. Snapshot: its index; 0: the newest */
    uint64_t offset; /* snapshot */
    size_t bytes_max;
};

/* A chunk of the leader's snapshot. Store it, then call con_raft_chunk_stored. */
struct con_raft_chunk {
    bool here;
    uint64_t from, index, term, offset, total;
    struct base_bytes data;
    const struct con_config *config;
};

struct con_raft_output {
    bool save_vote;
    uint64_t term, vote;
    const struct con_entry *entries; /* to be written; they replace all from their first index on */
    size_t entry_count;
    uint64_t persisted_index;      /* the log's last index, once these are written */
    const struct con_message *now; /* to be sent at once */
    size_t now_count;
    const struct con_message *after; /* to be sent only when this output's writes are durable */
    size_t after_count;
    const struct con_entry *apply; /* committed, in order, each once; all kinds */
    size_t apply_count;
    const struct con_raft_read *reads;
    size_t read_count;
    const struct con_raft_fetch *fetches;
    size_t fetch_count;
    struct con_raft_chunk chunk;
    size_t deferred;   /* spare followers that get the new entries of this output later */
    bool role_changed; /* role, term or known leader changed: see con_raft_status */
};

/* What the store held. Its entries follow by con_raft_load, before the first input. */
struct con_raft_start {
    uint64_t term, vote;
    uint64_t snapshot_index, snapshot_term; /* 0: none */
    /* The snapshot's configuration, or the group's first. count 0: this member is in no group
     * yet, and only listens. */
    struct con_config config;
};

struct con_raft *con_raft_new(const struct con_raft_options *options,
                              const struct con_raft_start *start, int64_t now);
void con_raft_free(struct con_raft *raft);
/* A vote in the store that is later than the one in `start`. */
void con_raft_load_vote(struct con_raft *raft, uint64_t term, uint64_t vote);
/* An entry from the store. Copied. It replaces all entries from its index on. */
struct base_status con_raft_load(struct con_raft *raft,
                                 const struct con_entry *entry) BASE_MUST_CHECK;

/* ---- inputs. `now` is monotonic, in nanoseconds; an older time counts as the present ---- */
void con_raft_tick(struct con_raft *raft, int64_t now);
/* Tells the time, but ends no timer. For the inputs below that have no `now`. */
void con_raft_time(struct con_raft *raft, int64_t now);
int64_t con_raft_deadline(const struct con_raft *raft); /* no timer ends before this */
/* A quiet member (status.quiet) has stopped its timers. In their place the driver watches the
 * processes of other members: for a follower that of the leader, for a leader all of them. Such
 * a process may be gone, or a message to or from it may be lost. As soon as that is possible,
 * the driver calls this function at both ends, whether the members are quiet or not. `heard` is
 * when it last heard that process. */
void con_raft_wake(struct con_raft *raft, int64_t heard, int64_t now);
/* Copies what it keeps. Drops messages that are not for this member, or that no member could
 * have sent. */
void con_raft_receive(struct con_raft *raft, const struct con_message *message, int64_t now);
/* The write under way is durable. */
void con_raft_persisted(struct con_raft *raft);

enum con_refusal {
    CON_TAKEN = 0,
    CON_NOT_LEADER,
    CON_TRANSFERRING, /* leadership is being handed over */
    CON_FULL,         /* uncommitted_bytes_max */
    /* Another change is under way (4.1), or no entry of this leader is committed yet. */
    CON_CONFIG_PENDING,
    /* A new voter must first be a learner that has nearly all of the log. */
    CON_NOT_CAUGHT_UP,
    /* Too few of the new voters are heard. The group would stop. */
    CON_SILENT,
    /* No voter could lead, or a member has no address. */
    CON_BAD_CONFIG,
};
/* Appends a copy to the leader's log. The driver recognises the entry by *index and *term when
 * it is applied. */
enum con_refusal con_raft_propose(struct con_raft *raft, struct base_bytes command, uint64_t *index,
                                  uint64_t *term) BASE_MUST_CHECK;
/* Changes the members to those of `next` (its index, joint and voter_old are ignored). A change
 * of voters goes through a joint configuration by itself. It is done when con_raft_status shows
 * `next` as the configuration, and that is committed. */
enum con_refusal con_raft_change(struct con_raft *raft, const struct con_config *next,
                                 uint64_t *index) BASE_MUST_CHECK;
/* Hands leadership over. Gives up by itself after an election timeout. */
enum con_refusal con_raft_transfer(struct con_raft *raft, uint64_t member) BASE_MUST_CHECK;
/* Asks for a read index. The answer comes in a later output. It is a refusal if leadership is
 * lost. */
void con_raft_read(struct con_raft *raft, uint64_t id);
/* Whether this member leads and holds a lease: all that could elect another one have promised not
 * to do so yet. Each follower refuses its vote for an election timeout after it has heard its
 * leader. The lease counts from before the leader asked them. */
bool con_raft_has_lease(const struct con_raft *raft, int64_t now);
/* Another member said that the committed configuration at `index` is without this one. From now
 * on this member starts no election under an older configuration. */
void con_raft_removed(struct con_raft *raft, uint64_t index);
/* A leader sends its heartbeats at once. They tell how far the log is committed. */
void con_raft_beat(struct con_raft *raft);
/* Starts an election now, without a pre-vote. For founders, only voters, and tests. */
void con_raft_campaign(struct con_raft *raft);

/* The answers to fetches. Entries and data are borrowed until the next output has been taken
 * and read. */
void con_raft_fetched(struct con_raft *raft, uint64_t member, const struct con_entry *entries,
                      size_t count);
void con_raft_fetched_chunk(struct con_raft *raft, uint64_t member, uint64_t index, uint64_t term,
                            const struct con_config *config, uint64_t offset, uint64_t total,
                            struct base_bytes data);
void con_raft_fetch_failed(struct con_raft *raft, uint64_t member);
/* stored: the chunk from the last output is in the store. If it was the last one, the state
 * machine has the new state too. Not stored: the transfer begins again. */
void con_raft_chunk_stored(struct con_raft *raft, bool stored);
/* The store has a durable snapshot of at least `index` and has dropped entries up to it. */
void con_raft_compacted(struct con_raft *raft, uint64_t index);

/* ---- outputs ---- */
/* Hands out everything there is to do, and nothing twice. `writing`: a write of an earlier
 * output is under way. Then new writes and `after` wait for a later call. */
void con_raft_output(struct con_raft *raft, bool writing, struct con_raft_output *output);
/* Nothing is left to do: con_raft_output with the same `writing` would be empty. */
bool con_raft_idle(const struct con_raft *raft, bool writing);

struct con_raft_status {
    enum con_role role;
    uint64_t id, term, leader; /* leader 0: not known */
    uint64_t commit, applied, first, last, persisted;
    bool ready;                      /* leads and has applied an entry of its own term */
    const struct con_config *config; /* the newest in the log; borrowed till the next call */
    uint64_t transfer;               /* the member that leadership is being handed to; 0: none */
    /* On a witness: all members with a state hold the committed entries up to here. */
    uint64_t held;
    bool quiet; /* all timers are stopped (raft_quiet.c) */
};
struct con_raft_status con_raft_status(const struct con_raft *raft);
/* The configuration in force after `index` (>= the last compaction). */
const struct con_config *con_raft_config_at(const struct con_raft *raft, uint64_t index);
/* The newest configuration here that is surely committed. */
const struct con_config *con_raft_config_committed(const struct con_raft *raft);
/* 0 when `index` is compacted away or beyond the last. */
uint64_t con_raft_term_at(const struct con_raft *raft, uint64_t index);
/* How far a member is known to hold the log, and when it was last heard. False: this is not the
 * leader, or there is no such member. */
bool con_raft_progress(const struct con_raft *raft, uint64_t member, uint64_t *match,
                       int64_t *heard);

/* Whether the leader has heard this member within an election timeout. Always true for itself. */
bool con_raft_heard(const struct con_raft *raft, uint64_t member);

/* An assertion that stays in every build. It names its invariant of docs/internals/consensus.md. */
_Noreturn void con__invariant_broken(int number, const char *text, const char *file, int line);
#define CON_INVARIANT(number, condition, text)                           \
    do {                                                                 \
        if (!(condition))                                                \
            con__invariant_broken((number), (text), __FILE__, __LINE__); \
    } while (0)

#endif
