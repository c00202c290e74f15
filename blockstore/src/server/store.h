/* store.h: the replicas on one blockserver's disk: appending, reading, sealing, removing. It knows
 * no RPC.
 *
 * A replica's bytes go to the journal first, then to <dir>/blocks/<id>.open while the block may
 * grow. A sealed block is in <dir>/blocks/<id>.blk (format: block_file.h). Statuses are those that
 * the RPCs of BlockServer promise.
 *
 * The directory also has:
 * - server-id: the server's id, chosen at the first start.
 * - lock: held while the server runs.
 * - journal/NNNN.journal: segments, allocated as zeros and used in turn.
 * - blocks/<id>.tmp: an unfinished copy. Of an .open file, the journal says how much counts.
 * - index: a cache of the trailers. It may be deleted.
 * - scrubbed: the last block scrubbed. It may be deleted.
 * - lost/: files that no record explains.
 * - doubt: journal damage may have erased all knowledge of blocks below this id. */
#ifndef BLK_STORE_H
#define BLK_STORE_H

#include "chassis/env.h"

struct blk__store;

struct blk__store_options {
    const char *dir;
    uint64_t segment_bytes; /* of the journal */
    uint32_t segments;
    uint64_t unwritten_bytes_max; /* memory for bytes not yet in a block file */
    uint64_t direct_bytes; /* an append this large goes straight to the block file; 0: none */
    /* The last free bytes of the disk are for what frees space: this many, but at most this share
     * of the disk. The last quarter of them is left to the logs of other processes. */
    uint64_t space_reserve_bytes;
    uint32_t space_reserve_percent;
};
struct base_status blk__store_open(struct ch_env *env, const struct blk__store_options *options,
                                   struct blk__store **store) CH_WAITS BASE_MUST_CHECK;
/* No call may be in progress. Everything accepted is in the journal. */
void blk__store_close(struct blk__store *store) CH_WAITS;

/* The state of a replica at the time of the call. */
struct blk__replica_info {
    uint64_t block, epoch, start, length, committed, generation;
    uint64_t short_of; /* length of a seal for which it is too short; 0: none */
    bool fenced, sealed, bad, doubtful;
};
bool blk__store_info(const struct blk__store *store, uint64_t block,
                     struct blk__replica_info *info);

/* ---- writing ---- */
struct blk__append_args {
    uint64_t block, epoch, start, offset;
    struct base_bytes data;   /* copied, or: */
    struct base_buf *message; /* not NULL: it contains `data`, and the store may take its memory */
    uint32_t crc;             /* CRC-32C of data, checked */
    bool fill;                /* from a recovery: only a fenced replica takes it */
};
/* `durable(arg, end)` is called when the append is on stable storage; the replica then has `end`
 * bytes or more. `end` 0: the disk failed. Calls come in the order of the appends and may not wait.
 * A refused append (a failed status) changes nothing, and `durable` is not called. */
typedef void blk__durable_fn(void *arg, uint64_t end);
struct base_status blk__store_append(struct blk__store *store, const struct blk__append_args *args,
                                     blk__durable_fn *durable, void *arg) BASE_MUST_CHECK;
/* Waits until there is memory for `bytes` more. */
struct base_status blk__store_room(struct blk__store *store, size_t bytes,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void blk__store_committed(struct blk__store *store, uint64_t block, uint64_t epoch,
                          uint64_t committed);

/* Fences the replica durably against appends of an epoch below `epoch`. FAILED_PRECONDITION: a
 * later epoch has fenced it. */
struct base_status blk__store_fence(struct blk__store *store, uint64_t block,
                                    uint64_t epoch) CH_WAITS BASE_MUST_CHECK;
/* Ends the replica at `length` for good and drops what is beyond. NOT_FOUND; OUT_OF_RANGE: the
 * replica is shorter. */
struct base_status blk__store_seal(struct blk__store *store, uint64_t block,
                                   uint64_t length) CH_WAITS BASE_MUST_CHECK;
/* Removes the replica if it is of this generation. */
struct base_status blk__store_remove(struct blk__store *store, uint64_t block,
                                     uint64_t generation) CH_WAITS BASE_MUST_CHECK;

/* Makes a whole replica of a sealed block, which replaces the present one only at the end. */
struct blk__copy;
struct base_status blk__copy_begin(struct blk__store *store, uint64_t block, uint64_t epoch,
                                   uint64_t start, uint64_t length, uint64_t generation,
                                   struct blk__copy **copy) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__copy_put(struct blk__copy *copy,
                                 struct base_bytes data) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__copy_end(struct blk__copy *copy) CH_WAITS
    BASE_MUST_CHECK; /* frees it, whatever the outcome */
void blk__copy_abandon(struct blk__copy *copy) CH_WAITS;

/* ---- reading ---- */
/* Reads from the file of a finished block, for a caller that checks. False: use blk__store_read. */
bool blk__store_read_unchecked(struct blk__store *store, uint64_t block, uint64_t offset,
                               size_t len, bool damaged_too, uint8_t *out) CH_WAITS;
/* Reads [offset, offset+len) into `out`, verified. With DATA_LOSS the replica is marked bad. */
struct base_status blk__store_read(struct blk__store *store, uint64_t block, uint64_t offset,
                                   size_t len, uint8_t *out) CH_WAITS BASE_MUST_CHECK;

/* ---- for the heartbeat ---- */
struct blk__store_space {
    uint64_t total, available, reserve;
    bool failed;
};
/* Asks the disk. When the folder is gone, the disk has failed. */
void blk__store_space(struct blk__store *store, struct blk__store_space *space) CH_WAITS;
bool blk__store_failed(const struct blk__store *store);
/* UNAVAILABLE when the disk has failed. */
struct base_status blk__store_check(const struct blk__store *store) BASE_MUST_CHECK;
/* An append has waited for the disk for ten seconds, so other servers should be used for now. */
bool blk__store_stuck(const struct blk__store *store);
/* Lists the replicas that changed and the ids removed since the last call, each at most `max`, in
 * `arena`. *more: call again. After blk__store_report_all it lists every replica. */
void blk__store_report(struct blk__store *store, size_t max, struct base_arena *arena,
                       struct blk__replica_info **infos, size_t *count, uint64_t **gone,
                       size_t *gone_count, bool *more);
void blk__store_report_all(struct blk__store *store);
/* True: journal damage may have erased all knowledge of the block. The master's next block id
 * limits the doubt to blocks that were given out. */
bool blk__store_doubts(const struct blk__store *store, uint64_t block);
void blk__store_doubt_limit(struct blk__store *store, uint64_t next_block) CH_WAITS;
/* Every block of the cell below `open_from` is sealed or gone. Before the first call the store
 * accepts no new block. Else a writer that slept could begin a block whose fence this server has
 * forgotten. */
void blk__store_open_from(struct blk__store *store, uint64_t open_from);
/* Waits until the store knows whether the block may begin here. */
enum ch_outcome blk__store_wait_told(struct blk__store *store,
                                     uint64_t block) CH_WAITS BASE_MUST_CHECK;
/* Small files of the data directory that hold one decimal number. NOT_FOUND: there is none. */
struct base_status blk__number_read(struct ch_env *env, const char *dir, const char *name,
                                    uint64_t *number) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__number_write(struct ch_env *env, const char *dir, const char *name,
                                     uint64_t number) CH_WAITS BASE_MUST_CHECK;
/* Ids of all replicas, in `arena`. */
void blk__store_ids(const struct blk__store *store, struct base_arena *arena, uint64_t **ids,
                    size_t *count);

#endif
