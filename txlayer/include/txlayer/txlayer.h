/* txlayer/txlayer.h: serializable transactions over ordered tables of (key, value) rows (Megastore,
 * CIDR'11; optimistic validation of ranges as in FoundationDB, SIGMOD'21).
 *
 * A database is a set of ordered rows. Each row belongs to an entity group that the writer names
 * (any bytes; queryapi uses the root of an entity's key). A read sees a consistent snapshot of the
 * database at its timestamp. A commit carries the keys and ranges that were read, with their read
 * timestamp, and the rows to write. If anything read has changed since, it fails with ABORTED.
 * Strict serializability is the default. Every commit carries an idempotency id; a repeated id
 * returns the first outcome. Timestamps are microseconds and grow strictly. They are near the wall
 * clock, but safety does not depend on any clock. All calls wait, deadlines are absolute, errors
 * name the database and the key, and are marked as inner (base/status.h). */
#ifndef TXLAYER_TXLAYER_H
#define TXLAYER_TXLAYER_H

#include "base/run.h"
#include "chassis/naming.h"

struct txn_client;
struct txn_client_options {
    struct ch_naming *naming;
    const char *target; /* "/local/txserver" */
    bool generations;   /* txlayer/generations.h. Every client of such a database must set it. */
};
struct txn_client *txn_client_new(struct ch_env *env, const struct txn_client_options *options);
void txn_client_free(struct txn_client *client) CH_WAITS;
/* Names the operation of all commits that the client sends from now on. The name appears in the
 * audit record of an administrator's writes. Its first 100 bytes are copied. NULL: none. */
void txn_client_label(struct txn_client *client, const char *operation);
/* A ch_probe_fn (chassis/rpc_server.h) for a struct txn_client. It succeeds if some shard has a
 * leader, and the client reaches every leader. Of more than 16 leaders it tries a sample. */
const char *txn_client_probe(void *client, ch_time deadline) CH_WAITS;

enum {
    TXN_KEY_MAX = 8 << 10,     /* bytes of a row key */
    TXN_VALUE_MAX = 2 << 20,   /* bytes of a value */
    TXN_COMMIT_MAX = 64 << 20, /* bytes of a commit: keys, groups, values, 12 more a row */
    TXN_GET_MAX = 64 << 20,    /* bytes of all values of a txn_get */
    TXN_DURATION_S = 270,      /* the oldest read timestamp a commit may validate against */
};

/* The timestamp of a strong read: everything acknowledged before this call is at or below it. */
struct base_status txn_read_timestamp(struct txn_client *client, const char *database,
                                      ch_time deadline,
                                      uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;

/* A row key with its entity group, which decides the shard. A key must always have the same group,
 * but it may be written with none. A row without a group is *common*: all shards of the database
 * take part in writing it, and any that has groups can read it. */
struct txn_key {
    struct base_bytes group, key;
};
struct txn_value {
    bool found;
    struct base_bytes value; /* in the read's arena */
    /* That of the commit that wrote the row, or deleted it. It is 0 for a row that never was, and
     * may be 0 for a delete before the earliest timestamp that can be read. */
    uint64_t timestamp;
    bool unread; /* The key was not read, so the other fields say nothing. */
};
/* Reads values[i] for keys[i] at `timestamp` (0: a strong read now); *read_at is the timestamp
 * used. One round trip reads all keys unless their values are large. More than TXN_GET_MAX bytes of
 * values fail with RESOURCE_EXHAUSTED, without retries. */
struct base_status txn_get(struct txn_client *client, const char *database, uint64_t timestamp,
                           const struct txn_key *keys, size_t count, ch_time deadline,
                           struct base_arena *arena, struct txn_value *values,
                           uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;

/* Like txn_get, but always in one round trip. It reads at least one key, and stops at about
 * `bytes_max` bytes of values. It may stop far earlier, because other calls share its message. Any
 * of the keys may be the ones left `unread`, even the first or one with a tiny value. */
struct base_status txn_get_some(struct txn_client *client, const char *database, uint64_t timestamp,
                                const struct txn_key *keys, size_t count, size_t bytes_max,
                                ch_time deadline, struct base_arena *arena,
                                struct txn_value *values,
                                uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;

/* Makes the key of another row from that of a scanned one, so that a scan of an index also brings
 * the rows that it refers to (FoundationDB's GetMappedRange). */
struct txn_mapping {
    struct base_bytes prefix; /* of the mapped key, not empty; a part of the scanned key follows */
    size_t skip;              /* bytes of the scanned key before that part, at least */
    struct base_bytes marker; /* the part begins where these bytes first come; may be empty */
    size_t trim;              /* bytes of the scanned key behind the part */
    bool invert;              /* the part's bits are complemented */
    size_t rows_max, bytes_max; /* of the mapped rows, and about of their values */
};

/* Reads rows with start <= key < end at a timestamp (0: a strong read now). An empty end means no
 * end. Ranges cross groups.
 *
 * A page has exactly the live rows from the beginning of the range to its `next`, or to the end of
 * the range without `more`. They are in order, and never more than `limit`. The same scan may be
 * cut elsewhere each time, so a caller must expect all of the following.
 * - A page may be short or empty and still have `more`. It ends at about 1 MiB, after enough work
 *   on deleted rows, or where a tablet ends.
 * - A page with `more` may turn out to be the last. Only a page without it proves the end.
 * - `next` is a bound, and says nothing about rows. It may be the key of a live or a deleted row,
 *   the far end of the range, or any bytes between two keys, which need not parse as a key.
 *
 * A caller may rely on two things about `next`. It is never empty, and lies beyond the beginning of
 * the range, so every page makes progress. And a page of `limit` rows ends right behind its last
 * row, unless the scan is `bulk`, `count_only` or `distinct`. So a transaction conflicts with no
 * more than it has asked for. */
struct txn_row {
    struct base_bytes key, value;
    uint64_t timestamp;
};
struct txn_scan {
    struct base_bytes start, end;
    bool descending;
    bool keys_only;
    /* The page has its `count`, but no `rows`. Without a limit, the count may be far greater than
     * the rows that fit a page, because an ascending range is counted where it is stored. */
    bool count_only;
    /* The scan is part of a long walk. It evicts nothing from the caches, and its mapping may bring
     * 4,000 rows and 4 MiB instead of 1,000 rows and 1 MiB. */
    bool bulk;
    size_t limit;            /* 0: as much as fits a page */
    struct base_bytes group; /* of all rows in the range, so that one shard is enough; or empty */
    /* Further rows to read in the same round trip. The txserver may leave any of them unread. */
    struct base_bytes common;          /* the key of a common row, or empty */
    const struct txn_mapping *mapping; /* or NULL */
    bool no_timestamps; /* the rows' timestamps may be 0, which makes a bulk scan cheaper */
    bool with_ended;    /* asks for the page's `ended_at` */
    /* Behind each of its rows, the page may lack rows with the same prefix. The tabletservers then
     * seek from one prefix to the next, all in one call. */
    struct base_prefix_rule distinct;
    /* Not 0: in place of the live rows, the page has the keys that were written or deleted after
     * this timestamp, and perhaps others, without values or timestamps. The range ascends, and its
     * keys begin with a byte from 02 on. See `has_changes`. */
    uint64_t changed_since;
};
struct txn_page {
    struct txn_row *rows; /* in the scan's order; in its arena, like `next` */
    size_t count;
    bool more; /* rows may remain */
    /* With `more`, the rest of the range begins here, or ends here if the scan descends. */
    struct base_bytes next;
    uint64_t read_at;
    struct txn_value common;
    /* For i < mapped_count, rows[i] maps to the row with this key and this value. The count is
     * anything from 0 to `count`, and any of the values may be `unread`. */
    struct base_bytes *mapped_keys;
    struct txn_value *mapped;
    size_t mapped_count;
    /* The timestamp of the row txn_ended_key() (ended.h), if the scan has asked for it. It is 0 if
     * there is no such row, or if a `common` row is unread. */
    uint64_t ended_at;
    /* For a scan with `changed_since`. False: the changes are not known, and the rows, `more` and
     * `next` mean nothing. That may happen at any time, and does for a timestamp that is minutes
     * old, later than `read_at`, or of another generation. */
    bool has_changes;
};
struct base_status txn_scan(struct txn_client *client, const char *database, uint64_t timestamp,
                            const struct txn_scan *scan, ch_time deadline, struct base_arena *arena,
                            struct txn_page *page) CH_WAITS BASE_MUST_CHECK;
/* Turns a scan into the rest of it, after a page with `more`. The scan borrows page->next. */
static inline void txn_scan_advance(struct txn_scan *scan, const struct txn_page *page)
{
    *(scan->descending ? &scan->end : &scan->start) = page->next;
}

/* ---- the past ----
 * A database keeps its old versions for an hour, unless it has a longer retention of its own. A
 * read of an older time fails with INVALID_ARGUMENT. */
struct txn_history {
    uint64_t earliest; /* the oldest timestamp that can be read now */
    uint64_t retention_s;
    bool extended; /* by txn_retention_set */
};
struct base_status txn_history(struct txn_client *client, const char *database, ch_time deadline,
                               struct txn_history *history) CH_WAITS BASE_MUST_CHECK;
/* Sets the database's own retention; 0: none. After each change the history begins an hour ago, and
 * grows from there. Setting the same again changes nothing. The retention is a row of the database,
 * so scans see it: its key is a NUL and "retention". ABORTED: somebody else has just changed it. */
enum { TXN_RETENTION_S = 3600, TXN_RETENTION_WEEK_S = 7 * 86400 };
struct base_status txn_retention_set(struct txn_client *client, const char *database,
                                     uint32_t retention_s,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- reading everything, as a backup does ---- */
/* The names of all databases that have rows, or had some lately; in `arena`. */
struct base_status txn_databases(struct txn_client *client, ch_time deadline,
                                 struct base_arena *arena, const char ***names,
                                 size_t *count) CH_WAITS BASE_MUST_CHECK;
/* A hold keeps readable what is within each database's retention when it begins. It ends with this
 * process, or when the cell's masters run and have not heard from the process for seconds. So what
 * was read counts only if the hold still lives afterwards. It is for reads in this client's zone,
 * and needs naming. */
struct txn_hold;
struct base_status txn_hold_new(struct txn_client *client, ch_time deadline,
                                struct txn_hold **hold) CH_WAITS BASE_MUST_CHECK;
/* Whether it surely lives, and has lived all the time. While no master answers, this waits for one
 * until the deadline. */
bool txn_hold_confirm(struct txn_hold *hold, ch_time deadline) CH_WAITS;
void txn_hold_free(struct txn_hold *hold) CH_WAITS;
/* A lasting hold outlives this process, for work that another one may go on with. It ends only by
 * txn_lasting_end, so its users must list such holds, and end those whose work is over. `id` is a
 * component of a name, and is used once. UNIMPLEMENTED: the client has no naming, or its target is
 * not a name. */
struct txn_lasting {
    const char *id, *note;
};
struct base_status txn_lasting_begin(struct txn_client *client, struct txn_lasting hold,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Those of this client's zone, in `arena`. */
struct base_status txn_lasting_list(struct txn_client *client, ch_time deadline,
                                    struct base_arena *arena, struct txn_lasting **holds,
                                    size_t *count) CH_WAITS BASE_MUST_CHECK;
/* OK when it has ended already. */
struct base_status txn_lasting_end(struct txn_client *client, const char *id,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- commit ---- */
struct txn_locker;
struct txn_write {
    struct txn_key key;
    bool is_delete;
    struct base_bytes value;
};
struct txn_range {
    struct base_bytes start, end;
    struct base_bytes group; /* as in struct txn_scan */
};
/* Saves the read before a commit: the caller guesses what it would find, and the txserver checks.
 * A wrong guess makes the commit ABORTED. Such a commit has writes, at most TXN_GUESSES_MAX read
 * keys, and neither a read timestamp, ranges nor a locker. */
enum { TXN_GUESSES_MAX = 32 };
struct txn_guess {
    const uint64_t *timestamps; /* of the row of each read key; 0: there is no row */
    /* After ABORTED, unless read_at stays 0: a strong read of those keys, with values in `arena` */
    struct txn_value *values;
    uint64_t read_at;
    struct base_arena *arena;
    uint64_t as_of; /* 0 at first. txn_commit sets it, and a retry of the commit must keep it. */
};
/* Whether a commit may have a guess. It takes generations, and an earlier read of the database by
 * this client. */
bool txn_may_guess(struct txn_client *client, const char *database);

struct txn_commit {
    uint64_t read_timestamp;         /* timestamp of the read set; 0 when nothing was read */
    const struct txn_key *read_keys; /* found or missing: either must still hold */
    size_t read_key_count;
    const struct txn_range *read_ranges;
    size_t read_range_count;
    const struct txn_write *writes; /* each key once */
    size_t write_count;
    struct base_bytes idempotency_id; /* 16 bytes, random, the same in every retry of this commit */
    bool id_was_used; /* perhaps, by a commit of other groups: so all shards must look for it */
    bool *repeated;   /* NULL, or set to whether the id was known, perhaps from another call */
    const struct txn_locker *locker; /* NULL, or one that is done with this commit */
    bool frees; /* its few small writes lead to deletes, so nearly full disks take it */
    /* With generations: */
    const uint64_t *generation; /* NULL, or the current one's id; else the commit is NOT_FOUND */
    struct txn_guess *guess;    /* NULL: the read keys were read */
    bool stays_deleted;         /* the commit leaves a database's mark as deleted */
    /* For a commit without a locker: it is ABORTED rather than overtake lockers that are about to
     * write one of its read keys. The caller can then queue behind them. */
    bool yields;
    /* No transaction needs the keys between its ascending writes, as in a database that is being
     * restored. The leader then notes one range instead of each key. That is cheaper, and a
     * transaction that has read in the range may be ABORTED. */
    bool claims_range;
};
/* *timestamp is the commit's. ABORTED: something read has changed, or was read more than
 * TXN_DURATION_S ago. Nothing was written, and the text names the key or range. ABORTED does not
 * prove a change, because a new or busy leader knows past writes only roughly. RESOURCE_EXHAUSTED:
 * nothing was done; come back later. INVALID_ARGUMENT: over a limit. Until the deadline the call
 * retries by itself, which the id makes safe. DEADLINE_EXCEEDED and UNAVAILABLE then mean that the
 * outcome is unknown. */
struct base_status txn_commit(struct txn_client *client, const char *database,
                              const struct txn_commit *commit, ch_time deadline,
                              uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;

/* ---- locks ----
 * Without locks, a commit fails when something it read has changed. A locker makes others wait
 * instead: what it has read is not written by other lockers until it is done, or has kept them
 * waiting in silence for 4 s. It locks what it reads as it reads, and what it writes right before
 * its commit. Where lockers compete to update a key, its readers queue too. Locks decide nothing: a
 * commit is judged by what it read, with or without them. */
struct txn_locker {
    uint8_t id[16];
    uint64_t since; /* in microseconds; of two in each other's way, the smaller wins */
    /* No locker of this database locks for reading. The locks of a sharded one are then kept by the
     * owners of their keys, where commits can yield to them. */
    bool writers_only;
};
struct txn_lock {
    const struct txn_locker *locker;
    bool write;
    const struct txn_key *keys;
    size_t key_count;
    const struct txn_range *ranges;
    size_t range_count;
    bool advances; /* the caller can go on at a later timestamp */
};
enum { TXN_LOCK_KEYS_MAX = 5000 }; /* keys and ranges of a call */
enum { TXN_LOCK_RETRY_MS = 100 };

/* Waits for as long as the queue advances. ABORTED: an older locker took this one's locks, or a
 * reader has blocked this writer for a second and a half. ABORTED with a retry delay: the queue is
 * full, or has taken three quarters of the time until the deadline.
 *
 * *timestamp is that of the locker's reads. With `advances`, it becomes a later one if the keys may
 * have been written since. Without, a reader is then ABORTED, and a writer learns nothing. If it is
 * 0, it becomes the one to read at, which for a writer may still be 0. */
struct base_status txn_lock(struct txn_client *client, const char *database,
                            const struct txn_lock *lock, ch_time deadline,
                            uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
/* Locks nothing, but confirms that the keys and ranges of `reads` are the same at `to`, which
 * txn_lock or a read has given, as at `from`. ABORTED: they may differ, or the database is
 * sharded. */
struct base_status txn_refresh(struct txn_client *client, const char *database,
                               const struct txn_lock *reads, uint64_t from, uint64_t to,
                               ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The locker is done without a commit. A caller that is cancelled or late leaves the work to the
 * client. */
struct base_status txn_unlock(struct txn_client *client, const char *database,
                              const struct txn_locker *locker,
                              ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* A recovery may lose acknowledged commits. This directory of the name service has a node for each
 * recovered shard, with a decimal number that each further recovery raises. %s is the cell. */
#define TXN_RECOVERED_NAME "/%s/groups/recovered"

/* ---- shards ----
 * A database begins on one shard. Its leader spreads the groups over more when it is busy, and
 * takes them back afterwards. None of the calls above notice, but for their speed. */
struct txn_placed {
    struct base_bytes start; /* the groups from here to the next start */
    uint32_t shard;
    const char *leader;
    uint64_t commits; /* a second, lately, in all the database's ranges of that shard */
};
struct base_status txn_placement(struct txn_client *client, const char *database, ch_time deadline,
                                 struct base_arena *arena, struct txn_placed **ranges,
                                 size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Gives a shard the groups with start <= group < end. An empty end means no end. */
struct base_status txn_move(struct txn_client *client, const char *database,
                            struct base_bytes start, struct base_bytes end, uint32_t shard,
                            ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
