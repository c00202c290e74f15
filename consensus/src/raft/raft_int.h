/* raft_int.h: the inside of a member, shared by raft_*.c. Other code sees only raft.h. */
#ifndef CON_RAFT_INT_H
#define CON_RAFT_INT_H

#include "raft.h"

enum {
    CON_INFLIGHT_MAX = 64,
    CON_APPLY_MAX = 1024,        /* entries in one output */
    CON_CHUNK_BYTES = 256 << 10, /* of a snapshot */
    CON_READS_MAX = 65536,       /* waiting; more are refused */
    CON_QUIET_BEATS = 3,         /* idle ones, after which a leader offers to go quiet */
    CON_LATE_PARTS = 2,          /* a commit is late after one such part of spare_ns */
    CON_CLOCKS_DIFFER = 10,      /* no clock gains or loses more than one part in so many */
};
#define CON_NUMBER_MAX (UINT64_C(1) << 62) /* no term or index is higher */
#define CON_TIME_MAX INT64_MAX

/* ---- the log's tail in memory (raft_log.c) ---- */

struct con__run { /* entries from `first` up to the next run have this term */
    uint64_t first, term;
};
struct con__log {
    uint64_t offset, offset_term; /* entries up to here are dropped; a snapshot covers them */
    uint64_t last;
    struct con__run *runs; /* of the entries in (offset, last] */
    size_t run_count, run_cap;
    struct con_entry *slots; /* entries [memory_first, last] are slots[head …] */
    size_t head, cap;
    uint64_t memory_first;
    size_t memory_bytes;
    struct con_config *configs; /* [0]: in force at offset; the others came with entries */
    size_t config_count, config_cap;
    uint64_t written; /* handed out for writing */
    uint64_t flight;  /* the last index of the write under way */
    uint64_t durable;
};

void con__log_init(struct con__log *log, uint64_t index, uint64_t term,
                   const struct con_config *config);
void con__log_free(struct con__log *log);
uint64_t con__log_term(const struct con__log *log, uint64_t index); /* 0: not known */
uint64_t con__log_last_term(const struct con__log *log);
/* The largest index <= `index` whose entry's term is <= `term`; at least offset. */
uint64_t con__log_before_term(const struct con__log *log, uint64_t index, uint64_t term);
/* Appends a copy. entry->index must be last + 1. False: a configuration that does not decode. */
bool con__log_append(struct con__log *log, const struct con_entry *entry) BASE_MUST_CHECK;
void con__log_truncate(struct con__log *log, uint64_t from);
void con__log_compact(struct con__log *log, uint64_t index);
/* Forgets all entries. The log goes on after `index`. */
void con__log_reset(struct con__log *log, uint64_t index, uint64_t term,
                    const struct con_config *config);
/* Drops entries up to `most` from memory while more than `bytes` are held. */
void con__log_trim(struct con__log *log, uint64_t most, size_t bytes);
/* The entry must be in memory: memory_first <= index <= last. */
static inline struct con_entry *con__log_entry(const struct con__log *log, uint64_t index)
{
    return &log->slots[log->head + (index - log->memory_first)];
}
static inline const struct con_config *con__log_config(const struct con__log *log)
{
    return &log->configs[log->config_count - 1];
}

/* ---- a leader's view of another member (raft_lead.c) ---- */

enum con__mode {
    CON_PROBE,     /* unknown where its log matches: one message at a time */
    CON_REPLICATE, /* known: messages are sent without waiting for answers */
    CON_INSTALL,   /* it needs a snapshot */
};
struct con__peer {
    /* What an idle leader reads comes first and lies together: a process may have thousands of
     * these. */
    uint64_t id;
    bool witness;
    bool probe_sent; /* a probe was sent, and is not answered yet */
    /* It has answered this leader. Before that, `heard` is when it was first asked. */
    bool spoke;
    /* Ask it again how far its log goes: its acknowledgement may be lost. */
    bool ask;
    bool spare; /* a quorum had the entries that it last acknowledged without it */
    enum con__mode mode;
    uint64_t match, next;
    int64_t heard;  /* when its last message of this term came */
    uint64_t round; /* the last round for reads that it answered */
    uint64_t quiet; /* the offer it has agreed to */
    size_t inflight_first, inflight_count;
    int64_t all_sent_at; /* when it was last sent the end of the log */
    /* what the driver reads from the store for this member */
    bool fetching;
    int64_t fetch_after; /* no fetch before this: the last one failed */
    const struct con_entry *fetched;
    size_t fetched_count;
    /* the snapshot being sent */
    uint64_t snapshot_index, snapshot_term, snapshot_offset, snapshot_total;
    const struct con_config *snapshot_config; /* of the chunk at hand; borrowed from the driver */
    struct base_bytes chunk;
    bool chunk_here, chunk_sent; /* here: to be sent. sent: not answered yet */
    int64_t chunk_sent_at;
    /* A lap is a round of section 4.2.1. It ends when the member has all entries that the
     * leader had when the lap began. Short laps show that the member keeps up. */
    uint64_t lap_to;
    int64_t lap_begun, lap_took;         /* took: the last complete lap */
    uint64_t inflight[CON_INFLIGHT_MAX]; /* last index of each message not yet answered, a ring */
};

struct con__read {
    uint64_t id, index;
    uint64_t round; /* 0: not yet asked */
};

struct con__messages {
    struct con_message *at;
    size_t count, cap;
};

struct con_raft {
    struct con_raft_options options;
    uint64_t random;
    int64_t now, grace_until;
    bool quiet;         /* raft_quiet.c */
    uint8_t idle_beats; /* heartbeats with nothing to do, up to CON_QUIET_BEATS */
    uint64_t quiet_epoch;

    /* No message that depends on these leaves before they are durable. */
    uint64_t term, vote;
    bool vote_dirty;
    uint64_t durable_term, flight_term;
    bool flight_here;

    enum con_role role;
    uint64_t leader;
    int64_t election_at;  /* when to start an election, if no leader is heard */
    int64_t votes_from;   /* it may have heard a leader right before it was restarted */
    int64_t stands_since; /* since when it asks for pre-votes */
    /* During an election: when to ask again the members that have not answered. */
    int64_t ask_at;
    int64_t leader_heard;
    bool by_transfer; /* the leader asked for the election under way */

    struct con__log log;
    uint64_t commit, applied;
    uint64_t held; /* on a witness: see con_message */
    /* Index of a committed configuration without this member. 0: it knows of none. */
    uint64_t removed_at;

    /* leader */
    struct con__peer *peers; /* the other members of the newest configuration */
    size_t peer_count;
    uint64_t term_start; /* index of this leadership's no-op */
    bool witness_leads;  /* this leader is a witness: it only passes on its log */
    int64_t witness_until;
    int64_t heartbeat_at;
    bool heartbeat_due;
    size_t uncommitted_bytes;
    int64_t awaited_since; /* since when entries wait to be committed, and none was */
    /* Rounds for reads: the newest one, and the last one that a quorum has confirmed. The lease
     * counts from when that one began. It is over for this term once leadership was offered to
     * another member. */
    uint64_t round, round_done;
    int64_t round_begun, lease_from;
    bool lease_given_up;
    struct con__read *reads;
    size_t read_count, read_cap;
    uint64_t transfer;
    int64_t transfer_until;
    bool transfer_sent;

    struct base_buf chunk_data;
    bool chunk_waiting, chunk_busy; /* waiting: to be handed out. busy: being stored */

    struct con__messages now_queue, after_queue; /* made by inputs */
    struct con__messages now_out, after_out;     /* handed out */
    struct con_raft_read *answers, *answers_out;
    size_t answer_count, answer_cap, answers_out_cap;
    bool role_changed;

    /* ---- fields that are seldom read ---- */
    struct {
        uint64_t id;
        bool granted;
    } votes[CON_MEMBERS_MAX];
    size_t vote_count;
    struct con_raft_fetch fetches[CON_MEMBERS_MAX];
    /* the snapshot being received */
    struct {
        uint64_t from, index, term, next, total;
        struct con_config config;
        bool active;
    } receiving;
};

/* raft.c */
struct con_message *con__message_add(struct con__messages *queue);
struct con_message *con__say(struct con_raft *raft, enum con_message_kind kind, uint64_t to,
                             bool after_write);
void con__follow(struct con_raft *raft, uint64_t term, uint64_t leader);
void con__election_reset(struct con_raft *raft);
void con__answer(struct con_raft *raft, uint64_t id, uint64_t index);
/* The largest value that a majority of the voters has reached. In a joint configuration a
 * majority of both sets must have reached it. 0: there are no voters. */
uint64_t con__quorum(const struct con_config *config,
                     uint64_t (*value)(const struct con_raft *raft, uint64_t id),
                     const struct con_raft *raft);

/* raft_elect.c */
void con__campaign_pre(struct con_raft *raft);
void con__campaign(struct con_raft *raft, bool transfer);
void con__ask_again(struct con_raft *raft); /* by time, during an election */
void con__won_maybe(struct con_raft *raft); /* takes the next step when a quorum has agreed */
void con__vote_receive(struct con_raft *raft, const struct con_message *message);
void con__vote_reply_receive(struct con_raft *raft, const struct con_message *message);
bool con__may_stand(const struct con_raft *raft);
/* This member's line in the configuration. NULL: it is no member. */
const struct con_member *con__self(const struct con_raft *raft);

/* raft_quiet.c */
bool con__quiet_may(const struct con_raft *raft);
void con__quiet_beat(struct con_raft *raft);            /* a leader's heartbeat is due */
uint64_t con__quiet_offer(const struct con_raft *raft); /* for a heartbeat; 0: none */
/* A follower answered a heartbeat. epoch 0: it does not agree to go quiet. */
void con__quiet_agreed(struct con_raft *raft, struct con__peer *peer, uint64_t epoch);
/* The leader offered to go quiet. */
void con__quiet_offered(struct con_raft *raft, const struct con_message *offer,
                        struct con_message *reply);
void con__quiet_hear(struct con_raft *raft, const struct con_message *message); /* may wake */
/* Starts the timers again, as if the other members had last been heard at `heard`. */
void con__wake(struct con_raft *raft, int64_t heard);

/* raft_send.c */
void con__lead_output(struct con_raft *raft, struct con_raft_output *output);
bool con__lead_idle(const struct con_raft *raft);
int64_t con__lead_deadline(const struct con_raft *raft);

/* raft_lead.c */
static inline const struct con__peer *con__peer_const(const struct con_raft *raft, uint64_t id)
{
    for (size_t i = 0; i < raft->peer_count; i++)
        if (raft->peers[i].id == id)
            return &raft->peers[i];
    return NULL;
}
bool con__peer_alive(const struct con_raft *raft, const struct con__peer *peer);
void con__peer_install(struct con__peer *peer); /* it needs a snapshot */
uint64_t con__held_by_all(const struct con_raft *raft);
void con__round_advance(struct con_raft *raft);
void con__heartbeat_next(struct con_raft *raft);
void con__lead(struct con_raft *raft);
void con__lead_end(struct con_raft *raft);
void con__peers_follow_config(struct con_raft *raft);
static inline struct con__peer *con__peer_of(struct con_raft *raft, uint64_t id)
{
    return (struct con__peer *)con__peer_const(raft, id);
}
enum con__ear { CON_EAR_SILENT, CON_EAR_UNKNOWN, CON_EAR_HEARD };
enum con__ear con__ear_of(const struct con_raft *raft, uint64_t id);
bool con__caught_up(const struct con_raft *raft, uint64_t id);
void con__lead_tick(struct con_raft *raft);
void con__commit_advance(struct con_raft *raft);
void con__reply_receive(struct con_raft *raft, const struct con_message *message);
void con__lead_append(struct con_raft *raft, enum con_entry_kind kind, struct base_bytes data);

/* raft_follow.c */
void con__append_receive(struct con_raft *raft, const struct con_message *message);
void con__heartbeat_receive(struct con_raft *raft, const struct con_message *message);
void con__snapshot_receive(struct con_raft *raft, const struct con_message *message);

/* raft_member.c */
void con__config_committed(struct con_raft *raft);
/* This member leads, but is no voter of the committed configuration any more. It must hand
 * over. */
bool con__leaving(const struct con_raft *raft);
void con__leave_maybe(struct con_raft *raft);
void con__leave_unheard(struct con_raft *raft);

#endif
