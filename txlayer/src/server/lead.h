/* lead.h: what a member has while it serves a shard in its zone, and what the server's files offer
 * each other. Private to the layer.
 *
 * The group's leader serves its own zone and decides all commits. In each other zone a *delegate*
 * serves: it writes the zone's data table and answers reads, and asks the leader how far the shard
 * is decided. While either is busy, the zone's *followers* answer reads too. Such a follower is a
 * delegate that writes nothing to the table.
 *
 * The keeper (keeper.c) makes a lead when this member is one of these, offers it to handlers, and
 * ends it with the term. Handlers hold a reference while they use the lead, and check `closed`
 * after every wait. The last reference frees it. lanes.h has each database's part. README.md has
 * the protocol's invariants, and a map of the files.
 *
 * Limits:
 * - A batch has 256 transactions or 512 KiB, or one larger commit. Four are in flight.
 * - Beyond 64 MiB of unapplied commits, commits wait. Beyond 64 MiB of queued commits, they get
 *   RESOURCE_EXHAUSTED. Bulk commits wait sooner (bulk.h).
 * - Gaps take 8 MiB, and the conflict index 128 MiB. Beyond 32 MiB of locks, reads are not
 *   locked.
 * - A page of a scan ends at 4,000 rows, 1 MiB, 16,000 rows examined, or a quarter of its time.
 * - budgets.c sizes the caches of rows and pages, which all shards of a server share. */
#ifndef TXLAYER_LEAD_H
#define TXLAYER_LEAD_H

#include "chassis/memory.h"
#include "bulk.h"
#include "chassis/proto.h"
#include "memory/changes.h"
#include "memory/conflict.h"
#include "memory/gaps.h"
#include "memory/locks.h"
#include "memory/oracle.h"
#include "memory/shares.h"
#include "shard.h"

enum {
    TXN__FLIGHT_MAX = 4, /* batches on their way through the log */
    TXN__BATCH_TXNS_MAX = 256,
    TXN__BATCH_BYTES_MAX = 512 << 10,    /* a batch is closed at or above this */
    TXN__QUEUE_BYTES_MAX = 64 << 20,     /* commits waiting for a batch */
    TXN__QUEUE_RETRY_MS = 500,           /* for a commit that finds the queue full */
    TXN__UNAPPLIED_BYTES_MAX = 64 << 20, /* beyond, commits wait in the queue */
    TXN__GAP_BYTES_MAX = 8 << 20,
    TXN__LOCK_BYTES_MAX = 32 << 20,
    TXN__LOOK_ROWS = 256,   /* rows between two checks of how long the fiber has run */
    TXN__CONFIRM_MS = 1000, /* to find out whether this member still leads */
    TXN__FRESH_MS = 5000,   /* a delegate may write, and a follower read, so long after it asked */
    TXN__RETRY_MS_MIN = 2,
    TXN__RETRY_MS_MAX = 500,
    TXN__PAGE_BYTES = 1 << 20,  /* of a scan's page */
    TXN__BULK_MAPPED_PAGES = 4, /* the rows that a bulk scan maps to may be as large as so many */
    TXN__PAGE_ROWS = 4000,
    TXN__PAGE_LOOKS = 16000,       /* table rows a page looks at, about */
    TXN__PAGE_TIME_DIVISOR = 4,    /* a page may take this part of the time until its deadline */
    TXN__GET_BYTES_MAX = 48 << 20, /* of all values of one Get message */
    TXN__STALE_US =
        500000, /* a strong read's timestamp is not further behind the clock than this */
    TXN__SWEEP_ROWS = 2000, /* table rows a step */
};

static inline size_t txn__unapplied_max(const struct ch_env *env)
{
    return ch_memory_share(env, 24, TXN__UNAPPLIED_BYTES_MAX);
}

/* Of all values of one Get message, at this server. */
static inline size_t txn__get_bytes_max(const struct ch_env *env)
{
    size_t share = ch_memory_share(env, 32, TXN__GET_BYTES_MAX);
    return share > TXN_VALUE_MAX ? share : TXN_VALUE_MAX;
}

struct txn__claim;
struct txn__flight;
struct txn__lane;
/* A commit in progress. It lives in the memory of the fiber that waits for it. */
struct txn__op {
    TAILQ_ENTRY(txn__op) link;
    enum {
        TXN__OP_QUEUED = 1,
        TXN__OP_JUDGED, /* being judged: only the committer may touch it and its request */
        TXN__OP_FLYING,
        TXN__OP_DONE
    } state;
    struct txn__lane *lane;     /* when queued */
    struct txn__flight *flight; /* when flying */
    struct txn__claim *claim;   /* owned, until the attempt is prepared */
    const Strata__Txlayer__V1__CommitOp *request;
    struct txn__logged txn; /* of the request, decoded */
    struct base_bytes *keys_read;
    size_t keys_read_count;
    Strata__Txlayer__V1__GetResult *current; /* of the keys read, if a guess of them is wrong */
    size_t bytes;
    uint64_t settled; /* of its map: the conflicts from before are with former owners */
    uint64_t timestamp;
    bool stamped; /* the timestamp is from the database's first shard */
    Strata__Txlayer__V1__CommitResult__Standing standing;
    uint64_t index;   /* of the entry that decided it; 0: none did */
    ch_time launched; /* that entry */
    bool flown;       /* it joined a batch, so it may happen whatever its status says */
    bool repeated;    /* its id was known: it has the first outcome */
    struct base_status status;
    struct ch_done done;
};
TAILQ_HEAD(txn__op_list, txn__op);

/* Commits that share a batch, and so an outcome, from when the batch is begun until its rows are in
 * this member's memory. */
struct txn__flight {
    TAILQ_ENTRY(txn__flight) link;
    uint64_t number;
    struct base_buf body, steps;
    bool decides;   /* attempts */
    uint64_t last;  /* its last entry in the log; 0: the log lacks some */
    uint64_t limit; /* 0: it is in the making */
    uint64_t least; /* of the timestamps of its commits and prepares; UINT64_MAX: there is none */
    uint64_t least_own; /* the same of those that this shard has given */
    size_t txn_count;
    struct txn__op_list ops;
    ch_time launched;
};
TAILQ_HEAD(txn__flight_list, txn__flight);

/* What a delegate knows from the leader (follow.c). Questions are numbered. */
struct txn__following {
    struct base_bytes database; /* empty: all that are not spread */
    uint64_t begun, answered;
    bool asking;
    ch_time since;             /* when the last answered question began */
    uint64_t timestamp, index; /* its answer */
    uint64_t decided;          /* all up to this timestamp is decided, and taken here */
};

/* The followers of a leader or delegate (sharing.c). */
struct txn__sharing {
    struct txn__shares shares;
    struct txn__invitee {
        struct txn__lead *lead;
        char target[TXN__TARGET_MAX];
        uint64_t read_work; /* as it last told */
        bool serves;
    } invitees[TXN__FOLLOWERS_MAX]; /* in the order of shares.followers */
    bool on;                        /* some are wanted */
    struct ch_cond busy;            /* a read has found the thread busy */
};

/* A place among a batch's writes. */
struct txn__place {
    size_t txn, write; /* the transaction, and the write in it */
    size_t version;    /* the same write, counted from the batch's first */
};

struct txn__lead {
    struct ch_env *env;
    struct txn__shard *shard;
    uint64_t term;           /* 0: a delegate's */
    bool delegate, follower; /* a follower counts as a delegate too */
    ch_time fresh_until;     /* a follower reads no longer (F2) */
    struct txn__sharing sharing;
    struct txn__following following;
    size_t refs;
    bool ready, closed;     /* ready: it has taken all that was decided before */
    struct base_status why; /* why it was closed */
    struct ch_cond changed; /* closed, or a batch was decided */
    struct ch_cond over;    /* closed */
    struct ch_gate gate;

    struct txn__bulk bulk;
    struct txn__oracle oracle;
    struct txn__conflict *conflict;
    struct txn__rows *rows;
    struct txn__gaps *gaps;
    struct txn__changes changes;
    bool records_changes;  /* somebody has asked for them (changed.c) */
    uint64_t id;           /* random; the owner of its pages in shard->pages */
    uint64_t taken;        /* batches up to this entry are in memory */
    uint64_t limit_wanted; /* the limit that readers wait for */
    struct ch_sem passing; /* held by the one scan that passes over many deleted rows */
    uint32_t dead_share;   /* deleted rows that scans met lately for each row found: scan.c */
    struct txn__locks *locks;
    uint32_t lock_waiters[256]; /* by a hash of their database */

    struct txn__flight_list flights; /* in the order of the log; the last may be in the making */
    size_t flight_count;
    uint64_t flights_begun;
    ch_time entry_time;               /* that the last one took */
    struct txn__ids *flying;          /* the ids of their commits, each with its flight's number */
    struct txn__lane *lanes;          /* by database */
    TAILQ_HEAD(, txn__lane) turns;    /* those with queued commits */
    size_t queue_bytes;               /* of all */
    bool has_spread;                  /* some of them are */
    TAILQ_HEAD(, txn__claim) decided; /* for the next batch, like the steps */
    struct base_buf steps;
    ch_time decided_due;     /* then they get a batch of their own */
    uint64_t fence;          /* as in shard->agreed, but perhaps still on its way */
    bool measured;           /* a period of the balancer has ended, with … */
    uint64_t server_commits; /* … so many a second in all shards of this server */
    bool touch;              /* the log shall have an entry, be it an empty one */
    /* By the place of a zone among the shard's: the commits that came from there. */
    uint64_t commits_of[TXN__ZONES_MAX];
    struct ch_cond commit_cond; /* the committer has work, or a stamper */

    struct {              /* the balancer's last period */
        uint64_t commits; /* a second, in this shard */
        float busy, starved;
        bool wants_shard;
    } period;

    struct txn__collected *collected; /* the databases that horizons.c knows, by name */
    bool sweeps;                      /* the data table takes no horizons */

    struct txn__place place;   /* in shard->unwritten: what is before it is in the data table */
    struct ch_cond apply_cond; /* there are decided batches */
    struct ch_cond applied;    /* the data table has more rows, or the term is over */
    /* Failed: the disks of the data table are nearly full. Commits that add data get it. */
    struct base_status full;
    bool untold;      /* no entry says yet how far the data table is */
    uint64_t awaited; /* somebody waits for the data table to have this entry */
    char logging[32], applying[32], copying[32], resolving[32],
        timing[32]; /* names for ch_trouble */
};

/* ---- lead.c ---- */
struct txn__lead *txn__lead_new(struct txn__shard *shard);
/* Takes a decided batch into memory. Call it for all batches of the shard, in order. */
struct base_status txn__lead_take(struct txn__lead *lead,
                                  struct txn__batch *batch) CH_WAITS BASE_MUST_CHECK;
/* Adds a commit's writes to the conflict index. */
void txn__lead_note_writes(struct txn__lead *lead, const struct txn__logged *txn,
                           uint64_t timestamp) CH_WAITS;
/* The same, but its first writes become one range if they are many and ascend. */
void txn__lead_note_range(struct txn__lead *lead, const struct txn__logged *txn,
                          uint64_t timestamp) CH_WAITS;
void txn__lead_ref(struct txn__lead *lead);
void txn__lead_unref(struct txn__lead *lead);
/* Ends the term at once. Nothing is acknowledged any more, and every waiter gets UNAVAILABLE. The
 * caller still has to stop the term's fibers. */
void txn__lead_close(struct txn__lead *lead, struct base_status why);
/* After OK this member has led the shard at some moment since the call began. */
struct base_status txn__lead_confirm(struct txn__lead *lead,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Waits for lead->changed. It fails when the term is over. */
struct base_status txn__lead_wait(struct txn__lead *lead, ch_time deadline,
                                  const char *what) CH_WAITS BASE_MUST_CHECK;
uint64_t txn__lead_now(struct txn__lead *lead);
/* Reports a trouble while a leader's timestamps are far ahead of the clock. */
void txn__lead_check_clock(struct txn__lead *lead);
/* The term is over: tells these commits that their outcome is unknown. */
void txn__ops_gone(struct txn__lead *lead, struct txn__op_list *ops);
/* UNAVAILABLE, with the reason why the term ended. */
struct base_status txn__lead_gone(const struct txn__lead *lead) BASE_MUST_CHECK;
/* Pauses before another try. Doubles *ms, with jitter. */
void txn__backoff(struct ch_env *env, int64_t *ms) CH_WAITS;

/* ---- zones.c: the leader's part ---- */
struct base_status txn__zones_start(struct txn__lead *lead) BASE_MUST_CHECK;
struct base_status txn__zones_follow(
    struct txn__lead *lead, const Strata__Txlayer__V1__FollowRequest *request, ch_time deadline,
    Strata__Txlayer__V1__FollowReply *reply) CH_WAITS BASE_MUST_CHECK;
/* A commit has come from this zone. */
void txn__zones_count(struct txn__lead *lead, struct base_bytes zone);
/* The zone's name from a member's target: "/zone-b/txserver/1". */
void txn__zone_of(const char *target, char name[TXN__ZONE_NAME_MAX]);

/* ---- voters.c ---- */
/* The leader gives votes to members that joined without one. */
struct base_status txn__voters_start(struct txn__lead *lead) BASE_MUST_CHECK;
/* Whether this member belongs to the shard's group and has a vote, if it is to have one. */
bool txn__has_joined(struct txn__shard *shard);

/* ---- follow.c: the delegate's part ---- */
/* The timestamp of a strong read. After OK, this member has all that is at or below it. */
struct base_status txn__follow_now(struct txn__lead *lead, struct txn__following *following,
                                   ch_time deadline, uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* The same for a given timestamp. */
struct base_status txn__follow_at(struct txn__lead *lead, struct txn__following *following,
                                  uint64_t timestamp, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* After OK, this member was up to date lately. */
struct base_status txn__follow_confirm(struct txn__lead *lead,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Tells the leader that the zone has copied everything, also what it has `missed`. */
struct base_status txn__follow_copied(struct txn__lead *lead, uint64_t missed,
                                      ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- copy.c: how a zone gets what the log cannot bring it ---- */
struct base_status txn__copy_start(struct txn__lead *lead) BASE_MUST_CHECK;
struct base_status txn__copy_list(struct txn__lead *lead, struct base_bytes after, bool owned,
                                  ch_time deadline, struct base_arena *arena,
                                  Strata__Txlayer__V1__ListDatabasesReply *reply) CH_WAITS
    BASE_MUST_CHECK;

/* ---- log.c ---- */
/* Whether a further batch may be begun. */
bool txn__log_has_room(const struct txn__lead *lead);
/* A new flight at the end of the list. */
struct txn__flight *txn__flight_begin(struct txn__lead *lead);
/* Frees a flight that has no commits left. */
void txn__flight_end(struct txn__lead *lead, struct txn__flight *flight);
/* Gives the log the flight's batch, piece by piece. */
void txn__log_launch(struct txn__lead *lead, struct txn__flight *flight) CH_WAITS;
/* The log's entry `index` is in memory: answers the commits whose batch ends there. */
void txn__log_taken(struct txn__lead *lead, uint64_t index);
/* Sends an entry whose limit covers lead->limit_wanted and now, unless one is on its way. */
void txn__log_touch(struct txn__lead *lead);
/* The next batch shall have this step. */
void txn__log_step(struct txn__lead *lead, const txn__step *step);
void txn__op_finish(struct txn__op *op, uint64_t timestamp, struct base_status status);

/* ---- check.c ---- */
/* Checks op->request and decodes it into `op`. */
struct base_status txn__commit_check(struct txn__op *op,
                                     struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__attempt_check(const struct txn__lead *lead,
                                      const txn__attempt *attempt) BASE_MUST_CHECK;

/* ---- guesses.c ---- */
/* Checks the guesses of a message's commits. Where leads[i] is NULL, ops[i] is left out. */
void txn__guesses_check(struct txn__lead *const *leads, struct txn__op *ops, size_t count,
                        ch_time deadline, struct base_arena *arena) CH_WAITS;

/* ---- commit.c ---- */
struct base_status txn__commit_start(struct txn__lead *lead) BASE_MUST_CHECK;
/* Queues a commit, or answers it. Only a patient or bulk one waits. Call txn__commit_wait next. */
void txn__commit_submit(struct txn__lead *lead, struct txn__op *op, ch_time deadline) CH_WAITS;
void txn__commit_wait(struct txn__lead *lead, struct txn__op *op, ch_time deadline) CH_WAITS;
/* Nothing can be written to the log: refuses the queued commits, but for repeated ones. */
void txn__commit_refuse(struct txn__lead *lead);

/* ---- apply.c ---- */
struct base_status txn__apply_start(struct txn__lead *lead) BASE_MUST_CHECK;
/* Waits until the zone's data table has the commits up to a timestamp that this member has taken.
 * `logged`: and until the log says so. */
struct base_status txn__apply_await(struct txn__lead *lead, uint64_t timestamp, bool logged,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Whether memory takes rows for unapplied that an earlier lead has applied (A5). It soon ends. */
bool txn__apply_is_stale(struct txn__lead *lead);

/* ---- read.c ---- */
struct txn__reading {
    struct base_bytes database;
    const txn__target *to;
    bool any_map;       /* the request was not sent by a map */
    bool hasty;         /* ABORTED, rather than wait long for an attempt */
    bool at_once;       /* ABORTED, rather than wait at all for an attempt or a former owner */
    bool alone;         /* no other owner will be asked for its rows */
    uint64_t timestamp; /* 0: it becomes that of a strong read */
    Strata__Txlayer__V1__Key *const *keys;
    size_t key_count;
    const Strata__Txlayer__V1__ScanRequest *range; /* or NULL */
    /* Results: */
    struct txn__lane *lane; /* NULL: the database is not spread */
    uint64_t since;         /* for txn__rows_get */
};
/* After OK, this shard's rows among those keys and in that range are final at the timestamp. */
struct base_status txn__read_begin(struct txn__lead *lead, struct txn__reading *reading,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Only the timestamp of a strong read. */
struct base_status txn__read_timestamp(struct txn__lead *lead, struct base_bytes database,
                                       ch_time deadline,
                                       uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* After OK no leader of this shard gives a commit such a timestamp, or asks for one. */
struct base_status txn__read_promise(struct txn__lead *lead, uint64_t timestamp,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
bool txn__read_is_future(struct txn__lead *lead, uint64_t timestamp);
/* The next two are for all databases that are not spread. The timestamp of a strong read: */
struct base_status txn__read_now(struct txn__lead *lead, ch_time deadline,
                                 uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* For a read at a given `timestamp`. After OK, the state at it is final. */
struct base_status txn__read_at(struct txn__lead *lead, uint64_t timestamp,
                                ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* ---- history.c ---- */
/* How far back the database could be read at the timestamp `at`, whose state must be final. */
struct base_status txn__history_at(struct txn__lead *lead, struct base_bytes database, uint64_t at,
                                   ch_time deadline,
                                   struct txn_history *history) CH_WAITS BASE_MUST_CHECK;
/* Follows txn__read_begin. INVALID_ARGUMENT: the database's versions of that time may be gone. */
struct base_status txn__history_check(struct txn__lead *lead, struct base_bytes database,
                                      uint64_t timestamp,
                                      ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__history_refusal(uint64_t timestamp, uint64_t earliest) BASE_MUST_CHECK;
/* ---- scan.c ---- */
/* `small_bytes` and *too_large are as in struct txn__get. */
struct base_status txn__read_scan(struct txn__lead *lead, size_t small_bytes, bool *too_large,
                                  const Strata__Txlayer__V1__ScanRequest *request, ch_time deadline,
                                  struct base_arena *arena,
                                  Strata__Txlayer__V1__ScanReply *reply) CH_WAITS BASE_MUST_CHECK;
/* ---- count.c ---- */
/* Follows txn__read_scan for a request that only counts: lets the table count on from there. */
struct base_status txn__read_count(struct txn__lead *lead,
                                   const Strata__Txlayer__V1__ScanRequest *request,
                                   ch_time deadline, struct base_arena *arena,
                                   Strata__Txlayer__V1__ScanReply *reply) CH_WAITS BASE_MUST_CHECK;
/* ---- along.c ---- */
/* Puts a page into the reply, with the further rows that the request asks for. */
struct base_status txn__read_along(struct txn__lead *lead,
                                   const Strata__Txlayer__V1__ScanRequest *request,
                                   const struct txn__page *page, ch_time deadline,
                                   Strata__Txlayer__V1__ScanReply *reply) CH_WAITS BASE_MUST_CHECK;
/* ---- changed.c ---- */
/* Sets the reply's mark. Unless it sets only_changed too, the caller must list all databases. */
struct base_status txn__read_changed(
    struct txn__lead *lead, const Strata__Txlayer__V1__ListMark *since, ch_time deadline,
    struct base_arena *arena,
    Strata__Txlayer__V1__ListDatabasesReply *reply) CH_WAITS BASE_MUST_CHECK;
/* ---- get.c ---- */
/* One get of a message, for this lead. The values of all gets are in `arena`. */
struct txn__get {
    const Strata__Txlayer__V1__GetOp *op;
    Strata__Txlayer__V1__GetResult *result;
    bool bulk;    /* it fills no cache */
    bool at_once; /* as in struct txn__reading */
    struct base_status status;
    uint64_t timestamp, since;
    size_t read, bytes; /* values so far */
    /* Not 0: memory is reserved for only so many bytes of values. */
    size_t small_bytes;
    /* Its answer would have more, so its values do not count. Its status is OK. */
    bool too_large;
    /* A trip that it shared with other gets was too large for them all. */
    bool crowded_out;
    /* get.c sets it for a moment, to count each get of a trip once. */
    bool counted;
};
void txn__read_get(struct txn__lead *lead, struct txn__get *gets, size_t count, ch_time deadline,
                   struct base_arena *arena) CH_WAITS;

/* ---- sharing.c ---- */
struct base_status txn__sharing_start(struct txn__lead *lead) BASE_MUST_CHECK;
struct base_status txn__sharing_invited(
    struct txn__shard *shard, const Strata__Txlayer__V1__InviteRequest *request,
    Strata__Txlayer__V1__InviteReply *reply) CH_WAITS BASE_MUST_CHECK;
/* Counts a client's get or scan. */
void txn__sharing_count(struct txn__lead *lead, size_t rows);
/* What the first answer of a message says about followers, or NULL. */
Strata__Txlayer__V1__Readers *txn__sharing_tell(struct txn__lead *lead,
                                                const Strata__Txlayer__V1__Flow *flow,
                                                struct base_arena *arena);
/* Whether reads at other members may wait for this leader's log. */
static inline bool txn__others_read(const struct txn__lead *lead)
{
    return lead->shard->zones.count > 1 || lead->sharing.on;
}

/* ---- lock.c ---- */
struct base_status txn__lock(struct txn__lead *lead,
                             const Strata__Txlayer__V1__LockRequest *request, ch_time deadline,
                             struct base_arena *arena,
                             Strata__Txlayer__V1__LockReply *reply) CH_WAITS BASE_MUST_CHECK;
void txn__unlock(struct txn__lead *lead, struct base_bytes locker);
/* Whether a commit must give way to lockers (README.md, K5). */
bool txn__lock_refuses(struct txn__lead *lead, const struct txn__op *op, struct base_arena *arena);

/* ---- horizons.c ---- */
struct base_status txn__horizons_start(struct txn__lead *lead) BASE_MUST_CHECK;
void txn__horizons_changed(struct txn__lead *lead, struct base_bytes name, uint64_t timestamp);
void txn__horizons_free(struct txn__lead *lead);
/* TXN__LACKING: the zone is incomplete for one of the database's owners. */
struct base_status txn__horizon_find(struct txn__lead *lead, struct base_bytes database,
                                     struct txn__horizon *found) CH_WAITS BASE_MUST_CHECK;

/* ---- drops.c ---- */
/* Drops the ranges that have ended by the horizon. After a failure, the next call goes on. */
struct base_status txn__drops_run(struct txn__lead *lead, struct base_bytes database,
                                  uint64_t horizon, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- sweep.c ---- */
struct base_status txn__sweep_start(struct txn__lead *lead) BASE_MUST_CHECK;

#endif
