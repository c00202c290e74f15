/* lanes.h: what a lead has for each database: its *lane*. Every database has a queue and limits of
 * its own, so that a busy one does not hold up the others. The rest is for databases that are
 * spread over several shards: SPREAD.md, and the files in spread/. Private to the layer. */
#ifndef TXLAYER_LANES_H
#define TXLAYER_LANES_H

#include "chassis/combine.h"
#include "client/shards.h"
#include "lead.h"
#include "spread/balance.h"
#include "spread/footprint.h"

/* The keys of a commit that waits for an attempt, or of an attempt until its decision is in the
 * log. Later commits that clash with it wait. */
struct txn__claim {
    TAILQ_ENTRY(txn__claim) link;
    struct txn__lane *lane;
    struct base_arena arena;
    const txn__commit_op *op; /* a copy */
    struct txn__logged txn;
    struct txn__footprint print;
    enum {
        TXN__CLAIM_WAITING = 1,
        TXN__CLAIM_FLYING,
        TXN__CLAIM_PREPARED,
        TXN__CLAIM_DECIDED,
    } state;
    uint64_t timestamp; /* from FLYING on: the attempt's is this one, or greater */
    uint64_t decision;  /* when DECIDED: the attempt's timestamp; 0: it has not happened */
    TAILQ_ENTRY(txn__claim) decided_link;
    bool awaited;
    ch_time made;
    ch_time overdue; /* when PREPARED */
};

/* The commits and scans of a period. */
struct txn__load {
    uint64_t commits;
    struct txn__work work;
    float writing; /* the share of the thread's time that they took; set at the end */
    bool notable;  /* by txn__balance_notable; set at the end */
    /* The seconds that the commits spent in this server, each weighted by txn__commits_worth. At
     * the end it is divided by the period, which gives the commits that were here on average. */
    double depth;
    uint64_t scans; /* short ones, beyond one entity group */
    float scanning; /* the share of the thread's time that they took; set at the end */
    struct txn__sample groups;
    bool mixed; /* the map has changed in it */
};

struct txn__lane {
    UT_hash_handle hh;
    struct txn__lead *lead;
    struct base_bytes database;  /* `name` */
    bool first;                  /* this is the database's first shard */
    TAILQ_ENTRY(txn__lane) turn; /* while the queue is not empty */
    struct txn__op_list queue;
    size_t queue_bytes, unapplied_bytes;
    size_t unapplied_bulk_rows;
    struct txn__load load, last_load; /* the last one's commits are those of a second */
    struct txn__trend trend;

    /* Not NULL: the database is spread, or about to be. Then the lane lives as long as its lead.
     * Any other may be gone after a wait. */
    txn__map *first_map;
    struct base_arena arena;
    ch_time mapped_at;
    TAILQ_HEAD(, txn__claim) claims; /* in the order in which they came */
    size_t claim_count, claim_bytes;
    struct txn__following following; /* a delegate's questions, or a leader's for timestamps */
    bool stamping, stamp_wanted;     /* its stamper runs; a read waits for it */
    struct ch_mutex catching_up;
    uint64_t caught_up;  /* the zone's data table has the rows of all owners up to here … */
    uint64_t zone_since; /* … with their versions from here on */
    uint64_t applied_from, applied_to; /* scans at these timestamps need only the table (S9) */
    struct ch_combiner rounds;         /* set up by the first question */
    ch_time alone_until;               /* no round begins before */
    ch_time crowded_until;             /* rounds are slow because an owner is short of CPU time */
    char name[];
};

/* ---- lanes.c ---- */
struct txn__lane *txn__lane_of(struct txn__lead *lead, struct base_bytes database);
/* NULL: the database is not spread. */
struct txn__lane *txn__lane_if_spread(struct txn__lead *lead, struct base_bytes database);
/* From now on it counts as spread. */
struct txn__lane *txn__lane_spread(struct txn__lead *lead, struct base_bytes database);
void txn__lane_free(struct txn__lane *lane);
/* Of a spread database. Borrowed until the next wait. */
const txn__map *txn__lane_map(const struct txn__lane *lane);
/* TXN__MOVED, unless this shard is an owner, and its map has that version. */
struct base_status txn__lane_check(const struct txn__lane *lane, uint64_t version) BASE_MUST_CHECK;
struct base_status txn__moved(const struct txn__lead *lead) BASE_MUST_CHECK;
/* Counts a decided transaction that the data table lacks. */
void txn__lane_count(struct txn__lead *lead, const struct txn__logged *txn);
void txn__lane_applied(struct txn__lead *lead, const struct txn__logged *txn);
/* Counts a commit that has just been decided after `waited` in this server. */
void txn__lane_count_wait(struct txn__lead *lead, const struct txn__logged *txn, ch_time waited);
/* Counts the running fiber's scan, if sharding would make it dearer. */
void txn__lane_count_scan(struct txn__lead *lead, const Strata__Txlayer__V1__ScanRequest *scan);
/* The rows of a bulk commit, or 0 for any other. */
size_t txn__bulk_rows(const struct txn__lead *lead, const struct txn__logged *txn);
/* Delays a bulk commit while the data table is behind. RESOURCE_EXHAUSTED: it is far behind. */
struct base_status txn__lane_pace(struct txn__lead *lead, const struct txn__logged *txn,
                                  ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* RESOURCE_EXHAUSTED: too much waits. */
struct base_status txn__lane_push(struct txn__lane *lane, struct txn__op *op) BASE_MUST_CHECK;
/* Takes a commit off its queue. Its lane's next turn comes after all others. */
void txn__lane_remove(struct txn__op *op);
/* Whether the data table keeps up well enough for a queued commit. */
bool txn__lane_has_room(const struct txn__op *op);
/* The commit to judge next. NULL: none can be. */
struct txn__op *txn__lanes_next(const struct txn__lead *lead, bool only_stamped);
/* Takes any commit off its queue. NULL: all queues are empty. */
struct txn__op *txn__lanes_pop(struct txn__lead *lead);

/* ---- spread/claims.c ---- */
/* For a new lead: makes the lanes and claims of what the shard has agreed. */
void txn__claims_load(struct txn__lead *lead);
/* A step of the log was taken. */
void txn__claims_step(void *lead, const txn__step *step);
/* Decides whether a commit may be queued, and waits for that if the commit is patient. After OK it
 * may, unless op->standing is BUSY. */
struct base_status txn__claims_admit(struct txn__lead *lead, struct txn__op *op,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void txn__claim_free(struct txn__claim *claim);
/* Somebody waits for the claim to end. */
void txn__claim_hurry(struct txn__claim *claim);
void txn__claims_decide(struct txn__lead *lead, struct base_bytes database,
                        const txn__decided *decided);
struct base_status txn__claims_inquire(struct txn__lead *lead, const txn__attempt *attempt,
                                       ch_time deadline,
                                       txn__commit_result *result) CH_WAITS BASE_MUST_CHECK;
/* Whether it is the zone of a spread database, or about to be. */
bool txn__claims_need_zone(const struct txn__lead *lead, const char *zone);

/* ---- spread/stamps.c ---- */
/* At the first shard: *timestamp is one for strong reads, and the next `commits` are given away. */
struct base_status txn__stamps_give(struct txn__lead *lead, uint64_t at_least, uint32_t commits,
                                    ch_time deadline, uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* Makes sure that the lane's commits get timestamps. */
struct base_status txn__stamps_start(struct txn__lane *lane) BASE_MUST_CHECK;
/* The timestamp of a strong read, for any leader. */
struct base_status txn__stamps_now(struct txn__lane *lane, ch_time deadline,
                                   uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;

/* ---- spread/settle.c ---- */
/* txn__read_begin, once reading->lane is known. */
struct base_status txn__settle(struct txn__reading *reading,
                               ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* For a delegate's question. After OK this leader has taken all of the lane's commits and prepares
 * up to *timestamp. 0: it chooses that of a strong read. */
struct base_status txn__settle_log(struct txn__lane *lane, ch_time deadline,
                                   uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* Follows txn__settle, with no wait in between. Whether the zone's data table has all that this
 * shard will ever commit in the database up to the read's timestamp. */
bool txn__settled_in_table(const struct txn__reading *reading);

/* ---- spread/rounds.c ---- */
/* Asks the other owners a RecentRequest that differs only in its target, together with other scans.
 * False: the caller must ask alone. */
bool txn__round_ask(struct txn__lane *lane, struct txn__question *questions, size_t count,
                    ch_time deadline, struct base_arena *arena) CH_WAITS;
/* All owners, this one too, have answered a question, in a round or alone. */
void txn__round_note_load(struct txn__lane *lane, const struct txn__question *answered,
                          size_t count);
struct base_status txn__round_answer(
    struct txn__lead *lead, const Strata__Txlayer__V1__RecentManyRequest *request, ch_time deadline,
    struct base_arena *arena, Strata__Txlayer__V1__RecentManyReply *reply) CH_WAITS BASE_MUST_CHECK;

/* ---- spread/recent.c ---- */
/* The code of a status that says: this zone lacks rows or versions; another one may have them. */
#define TXN__LACKING BASE_OUT_OF_RANGE
struct base_status txn__lacking(const struct txn__shard *shard,
                                struct base_bytes zone) BASE_MUST_CHECK;
struct base_status txn__recent_answer(
    struct txn__lead *lead, const Strata__Txlayer__V1__RecentRequest *request, bool at_once,
    ch_time deadline, struct base_arena *arena,
    Strata__Txlayer__V1__RecentReply *reply) CH_WAITS BASE_MUST_CHECK;
/* The answers of all owners together. */
struct txn__recent {
    struct txn__table_row *rows;
    size_t count;
    struct txn__keys changed;  /* in any order */
    struct base_bytes reached; /* by all */
    uint64_t since;
    bool applied; /* by all, up to the scan's timestamp */
};
/* Asks all owners of map `scan->to->map`; with `scan->own`, only this one. */
struct base_status txn__recent_ask(struct txn__lane *lane,
                                   const Strata__Txlayer__V1__ScanRequest *scan,
                                   Strata__Txlayer__V1__RecentRequest__Want want, uint64_t after,
                                   ch_time deadline, struct base_arena *arena,
                                   struct txn__recent *recent) CH_WAITS BASE_MUST_CHECK;
/* Whether earlier answers show that the zone's data table alone is the snapshot at a timestamp. */
bool txn__recent_none(const struct txn__lane *lane, uint64_t timestamp);
/* Waits until the zone's data table has the rows of all owners up to a timestamp. `want`: WRITTEN
 * or LOGGED. */
struct base_status txn__recent_await(struct txn__lane *lane, uint64_t timestamp,
                                     Strata__Txlayer__V1__RecentRequest__Want want,
                                     ch_time deadline, uint64_t *since) CH_WAITS BASE_MUST_CHECK;

/* ---- spread/resolver.c, spread/balancer.c ---- */
struct base_status txn__resolver_start(struct txn__lead *lead) BASE_MUST_CHECK;
struct base_status txn__balancer_start(struct txn__lead *lead) BASE_MUST_CHECK;
/* The commits a second at which groups move, where the time for writes does not decide. */
uint64_t txn__balancer_commits(const struct txn__config *config);
void txn__balancer_survey(struct txn__lead *lead, struct base_bytes database,
                          struct base_arena *arena, txn__survey *survey);
/* The zone to which this shard's leader must follow a spread database, or NULL. */
const char *txn__balancer_zone(struct txn__lead *lead);

#endif
