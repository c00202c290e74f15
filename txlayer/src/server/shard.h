/* shard.h: one shard, as this server's member of its group keeps it. Private to the layer.
 *
 * The group's log (consensus/log.h) brings the same entries to every member. A member remembers the
 * ids of past commits and the newest batches as they came. While it leads, its *lead* (lead.h) has
 * taken these batches into memory, where reads and conflicts find their rows, and makes new
 * entries.
 *
 * Rows are in the log until the leader has written them to the data table. Each entry tells the
 * other members how far that is. */
#ifndef TXLAYER_SHARD_H
#define TXLAYER_SHARD_H

#include <bsd/sys/queue.h>

#include "chassis/metrics.h"
#include "chassis/naming.h"
#include "chassis/rpc_client.h"
#include "consensus/log.h"
#include "memory/ages.h"
#include "memory/ids.h"
#include "memory/pages.h"
#include "memory/rows.h"
#include "spread/agreed.h"
#include "tables/tables.h"
#include "txlayer/txlayer.h"

enum {
    TXN__IDS_MAX = 1 << 20,
    TXN__ID_MEMORY_S = 300,
    /* Batches that are in the data table and still kept. A new leader needs them to judge
     * transactions that began before it led. */
    TXN__KEPT_BYTES_MAX = 16 << 20,
    TXN__SAMPLES = 16, /* of the log's size, within --behind-bytes */
};

/* The configuration of a txserver. */
struct txn__config {
    char *tablet, *instance;
    int64_t shards;          /* -1: auto. The server has the number in force */
    ch_time retention;       /* of old versions */
    int64_t cache_bytes;     /* of one shard; -1: auto */
    uint64_t conflict_bytes; /* of one shard */
    uint64_t log_bytes;      /* that make a snapshot due */
    uint64_t behind_bytes;   /* that a zone may lack before it has to copy */
    ch_time sweep_every, sweep_behind;
    int64_t spread_commits; /* a second, beyond which a database is spread; 0: none; -1: auto */
    ch_time spread_every;
    ch_time replace_after; /* 0: a silent txserver is never replaced */
    int64_t count_rows;    /* that a count scans before the table counts on */
    bool sweep_off, follower_reads;
    bool witness; /* its members only vote and keep the log */
    bool alone;   /* its job has no other task, and never gets one */
};

/* What somebody holds (holds.c). One for all shards of a server. */
struct txn__holds {
    struct ch_naming *naming;
    ch_time asked; /* when the names were asked last; 0: never */
    uint64_t oldest;
};

struct txn__metrics {
    struct ch_counter *commits, *aborts, *entries, *log_bytes, *applied_rows, *memory_hits,
        *table_reads, *repeats, *pruned, *gap_skips, *cached_scans, *prepares, *resolved, *stamps,
        *maps, *follower_reads;
    struct ch_histogram *log_ns, *batch_txns, *lock_wait_ns;
    struct ch_gauge *leading;
};
void txn__metrics_init(struct ch_env *env, struct txn__metrics *metrics);

/* Transactions that the log has decided together. */
struct txn__batch {
    TAILQ_ENTRY(txn__batch) link;
    struct base_buf body;
    uint64_t term, first, last; /* of its entries in the log */
    uint64_t timestamp;         /* the greatest of all commits up to its last */
    uint64_t least;             /* of the timestamps of its own commits */
    /* While a lead has it in memory: */
    struct base_arena arena;
    struct txn__logged *txns;
    size_t txn_count, write_count;
    struct txn__version **versions; /* one for each write, in order */
};
TAILQ_HEAD(txn__batch_list, txn__batch);

/* An entry of the log, and the bytes of all entries that the member had taken before it. */
struct txn__log_size {
    uint64_t index, bytes;
};

struct txn__arrival;
struct txn__lead;
struct txn__shard {
    struct ch_env *env;
    struct txn__server *server;
    const struct txn__config *config;
    struct txn__tables *tables;
    struct txn__metrics *metrics;
    struct ch_client_cache *peers; /* to other txservers */
    struct txn_client *client;     /* of the other shards */
    struct txn__holds *holds;
    struct txn__pages *pages;                             /* the server's */
    char zone[TXN__ZONE_NAME_MAX], self[TXN__TARGET_MAX]; /* this member's */
    uint32_t index;
    char name[16];       /* of its group */
    struct con_log *log; /* NULL: this server is no member, and knows nothing of what follows */
    struct ch_gate gate, keeper;
    size_t users;      /* leads and calls that may use the log after a wait */
    bool obsolete;     /* the placer removes this member when it has no users */
    ch_time rejoin_at; /* of a member that its group has removed; else 0 */

    /* ---- what the log has said; the same on all members ---- */
    struct txn__ids *ids;
    struct txn__ages ages;
    struct txn__ages applied_ages; /* late_writes.h */
    struct txn__agreed agreed;
    uint64_t limit, closed;   /* the greatest of all entries */
    struct txn__zones logged; /* as of the newest entry */
    struct txn__zones zones;  /* the same, with a leader's changes that are not decided yet */
    uint64_t bytes;           /* of all entries taken so far */
    uint64_t whole;           /* all entries up to here are complete batches, and taken */
    uint64_t batched, newest; /* the last entry with commits; their greatest timestamp so far */
    struct txn__batch_list batches; /* the newest ones, in order */
    struct txn__batch *unwritten;   /* the first of them that the data table may lack; NULL: none */
    size_t kept_bytes;              /* of those before it */
    uint64_t written_timestamp;     /* of the newest commit before it */
    uint64_t forgotten_timestamp;   /* of the newest commit before `batches` */
    /* The newest first. They reach back --behind-bytes at least, or to the member's snapshot. */
    struct txn__log_size samples[TXN__SAMPLES + 1];

    /* ---- what it has brought and is not taken yet ---- */
    TAILQ_HEAD(, txn__arrival) arrivals;
    struct txn__pieces pieces;
    struct ch_cond arrived, taken;
    bool taking; /* the taker is inside an entry, and uses the lead */

    uint64_t term; /* in which this member leads its group; 0: it does not */
    struct txn__lead *lead;
    struct ch_cond turn;   /* one of these two has changed */
    ch_time invited_until; /* so long, this follower is wanted for reads */

    uint64_t reads, rows_read, reads_a_second; /* by clients, at this member */

    uint64_t copied_rows, copied_bytes; /* by this delegate, of the copy that is under way */
};

/* Opens the member's log, with these options but for the ones that are the shard's own. */
struct base_status txn__shard_open(struct txn__shard *shard, const struct con_log_options *options,
                                   const char *data_dir) CH_WAITS BASE_MUST_CHECK;
/* The timestamp of the oldest hold: what could be read then must stay readable. UINT64_MAX: there
 * is none. */
struct base_status txn__holds_oldest(struct txn__shard *shard,
                                     uint64_t *oldest) CH_WAITS BASE_MUST_CHECK;
void txn__shard_gauges(struct ch_env *env, void *shard); /* gauges.c */
/* The shard's lead must have ended. */
void txn__shard_close(struct txn__shard *shard) CH_WAITS;

/* The zone's data table has everything up to this index. */
uint64_t txn__shard_written(const struct txn__shard *shard);
/* Whether the entries behind the index have --behind-bytes. It may say so a sample late. */
bool txn__shard_far_behind(const struct txn__shard *shard, uint64_t index);
/* This member's zone, as the log last told. NULL: it does not know the zone yet. */
struct txn__zone *txn__shard_zone(struct txn__shard *shard);
struct txn__zone *txn__shard_zone_named(struct txn__shard *shard, struct base_bytes name);
/* Whether it is the database's first shard; and the map of the database before it is spread. */
bool txn__shard_is_first(const struct txn__shard *shard, struct base_bytes database);
txn__map *txn__shard_first_map(const struct txn__shard *shard, struct base_bytes database,
                               struct base_arena *arena);
/* Whether this member writes and reads its zone's data table for the shard. */
bool txn__shard_serves(struct txn__shard *shard);
/* Whether an image waits to take the place of this member's state. No lead may begin meanwhile. */
bool txn__shard_outdated(const struct txn__shard *shard);
/* The first unwritten batch is in the data table now. */
void txn__shard_batch_written(struct txn__shard *shard);
/* keeper.c: for struct con_machine. */
uint64_t txn__shard_successor(void *self);

#endif
