/* blockstore/blockstore.h: append-only files in replicated blocks (Colossus; Azure streams,
 * SOSP'11; GFS, SOSP'03).
 *
 * A file has one writer and many readers. Opening it for append takes its next epoch, and from then
 * on no earlier writer can change a byte. An acknowledged append is on the stable storage of a
 * quorum, and anyone can read it at once.
 *
 * A path is "/a/b"; each name is 1..255 bytes of [-_.=+:,@%a-zA-Z0-9]. Calls wait; deadlines are
 * absolute. The client finds the blockmaster through naming and learns the blockservers' addresses
 * from it. Errors name the path. */
#ifndef BLOCKSTORE_BLOCKSTORE_H
#define BLOCKSTORE_BLOCKSTORE_H

#include "base/bytes.h"
#include "chassis/naming.h"

struct blk_client;
struct blk_writer;
struct blk_reader;

struct blk_client_options {
    struct ch_naming *naming; /* borrowed */
    const char *cell;    /* "local": the masters are at /local/blockmaster; servers' addresses come
                            from the master */
    const char *masters; /* not NULL: addresses of the masters, instead of naming and cell */
    const char *near; /* "host:port" of this process: reads prefer a replica on its host; or NULL */
};
struct blk_client *blk_client_new(struct ch_env *env, const struct blk_client_options *options);
void blk_client_free(struct blk_client *client) CH_WAITS; /* close writers and readers first */

enum { BLK_APPEND_MAX = 8 << 20 }; /* bytes of one append */

/* ---- writing ---- */
struct blk_append_options {
    bool create;    /* make the file when there is none */
    bool exclusive; /* with create: ALREADY_EXISTS when there is one */
    uint64_t fence; /* the caller's own growing token, such as a lock's epoch; 0: none.
                       FAILED_PRECONDITION when the file has seen a greater one */
};
/* Takes the file's next epoch and seals the blocks that an earlier writer left. They keep every
 * acknowledged byte, and maybe some that were not. *length: the file's length then. NOT_FOUND;
 * FAILED_PRECONDITION: the file is sealed, or has seen a greater fence; UNAVAILABLE: too few
 * servers answer. */
struct base_status blk_open_append(struct blk_client *client, const char *path,
                                   const struct blk_append_options *options, ch_time deadline,
                                   struct blk_writer **writer,
                                   uint64_t *length) CH_WAITS BASE_MUST_CHECK;
/* Appends all parts as one run of bytes. After a crash an acknowledged append is there whole, and
 * of an unacknowledged one possibly a prefix. Appends of several fibers are pipelined in the order
 * of the calls. An append that the writer has accepted ignores cancellation. *offset: where it
 * starts.
 * FAILED_PRECONDITION: a later writer owns the file, and this one can append nothing more.
 * UNAVAILABLE, RESOURCE_EXHAUSTED: the append was not durable in time, and its outcome is unknown.
 * Then close the writer and open the file again. */
struct base_status blk_append(struct blk_writer *writer, const struct base_bytes *parts,
                              size_t part_count, ch_time deadline,
                              uint64_t *offset) CH_WAITS BASE_MUST_CHECK;
uint64_t blk_writer_epoch(const struct blk_writer *writer);
/* Right after an append that began at `since` and ended at `length`: adds a span for each replica
 * that has it (chassis/trace.h). */
void blk_writer_trace(const struct blk_writer *writer, uint64_t length, ch_time since,
                      struct base_buf *spans);
/* Seals the file for good: it never changes again. */
struct base_status blk_writer_seal(struct blk_writer *writer,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Frees the writer without sealing the file. No append may be in progress. */
void blk_writer_close(struct blk_writer *writer) CH_WAITS;

/* ---- reading ---- */
/* Follows a file that is being written: reads see every append acknowledged before they began. What
 * they have seen stays. Bytes of a failed append may appear later, when the file is sealed or
 * opened for append, so only a sealed file has a final end. */
struct base_status blk_open_read(struct blk_client *client, const char *path, ch_time deadline,
                                 struct blk_reader **reader) CH_WAITS BASE_MUST_CHECK;
/* Reads up to `len` bytes at `offset`; *got < len only at the durable end. Every byte is checked
 * against its checksum. A damaged or slow replica is skipped. DATA_LOSS: no replica has good
 * bytes. */
struct base_status blk_read(struct blk_reader *reader, uint64_t offset, void *data, size_t len,
                            ch_time deadline, size_t *got) CH_WAITS BASE_MUST_CHECK;
/* Reads a record that has a checksum of its own. The disk then reads these bytes alone, not whole
 * chunks of 64 KiB. If `is_whole` refuses them, they are read again as by blk_read. A recovery
 * passes NULL, and may then get corrupt bytes. */
struct base_status blk_read_record(struct blk_reader *reader, uint64_t offset, void *data,
                                   size_t len, bool (*is_whole)(struct base_bytes record),
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The durable length now (asks the servers when the file is being written). */
struct base_status blk_reader_length(struct blk_reader *reader, ch_time deadline,
                                     uint64_t *length) CH_WAITS BASE_MUST_CHECK;
void blk_reader_close(struct blk_reader *reader) CH_WAITS;

/* ---- space ---- */
struct blk_space {
    const char *full;    /* why ordinary data is to be refused, for clients; NULL: there is room */
    uint64_t bytes_free; /* how much can still be appended, about */
    /* Why ordinary data should wait, for clients; NULL: it need not. Deleted files take the room,
     * so it returns by itself. Nothing has to be refused or deleted then, even if `full` is set. */
    const char *wait;
    /* A disk is filling up. Once this has been true for BLK_TRASH_KEEP_MIN_S, deleted files may be
     * kept for only that long. So what a recovery needs in their place must be written sooner. */
    bool frees_early;
};
enum { BLK_TRASH_KEEP_MIN_S = 10 };
/* Nothing is refused here before the disks are completely full. A full disk is freed by deletes and
 * compactions, and these append as well. So a service that takes data in has to ask, and to refuse
 * what only adds. The texts are in `arena`. */
struct base_status blk_space(struct blk_client *client, ch_time deadline, struct base_arena *arena,
                             struct blk_space *space) CH_WAITS BASE_MUST_CHECK;

/* ---- after a recovery (blockstore/recover.h) ---- */
/* The recovery creates this empty file, and the layer above deletes it when it has checked its own.
 * blk_seal of it succeeds once the blockstore has done its part. Then any file may be missing, or
 * lack its newest bytes. Where more is known to be lost, a file PATH ends at its first hole, and
 * what follows a hole is in a sealed file PATH+OFFSET. If the end is lost, that file is empty. */
#define BLK_RECOVERED_PATH "/recovered"
/* The recovery also creates this empty file, and gives each file a further name, BLK_KEPT_PATH +
 * PATH. Deleted files whose blocks were not freed yet are there too. Files whose names are lost are
 * below BLK_KEPT_PATH BLK_UNNAMED, and so is each block that no file has, as NAME+OFFSET. Deleting
 * BLK_KEPT_PATH deletes all these names, and frees whatever else the recovery could not place. */
#define BLK_KEPT_PATH "/kept"
#define BLK_UNNAMED "/unnamed/"

/* ---- names ----
 * A call that fails with UNAVAILABLE or DEADLINE_EXCEEDED may have happened. A caller that repeats
 * it may then meet its own effect: NOT_FOUND for a delete, and ALREADY_EXISTS for a link or an
 * exclusive create. */
struct blk_stat {
    char *path;
    uint64_t length; /* of a file being written: its sealed blocks only */
    uint64_t epoch;
    bool sealed;
    uint32_t blocks;
    uint32_t replicas_wanted, replicas_least; /* least: of any block, on live servers */
    int64_t created_us;
};
struct base_status blk_stat(struct blk_client *client, const char *path, ch_time deadline,
                            struct base_arena *arena,
                            struct blk_stat *stat) CH_WAITS BASE_MUST_CHECK;
/* Lists at most `limit` files whose path starts with `prefix`, sorted, from the first one after the
 * path `after` ("": from the first). Fewer than `limit` mean that no more follow. */
struct base_status blk_list(struct blk_client *client, const char *prefix, const char *after,
                            size_t limit, ch_time deadline, struct base_arena *arena,
                            struct blk_stat **stats, size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Seals a file for good, also while another process writes it. FAILED_PRECONDITION: the file has
 * seen a greater fence. *length: final. */
struct base_status blk_seal(struct blk_client *client, const char *path, uint64_t fence,
                            ch_time deadline, uint64_t *length) CH_WAITS BASE_MUST_CHECK;
/* Gives a sealed file a second name. Its blocks are freed when the last name is deleted. */
struct base_status blk_link(struct blk_client *client, const char *existing, const char *name,
                            ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* NOT_FOUND when there is none. Open readers may fail from then on. */
struct base_status blk_delete(struct blk_client *client, const char *path,
                              ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
