/* sstable.h: a tablet's immutable files in blockstore.
 *
 * | part | bytes |
 * |---|---|
 * | table | LevelDB's table format (block.h), with the entries of key.h |
 * | filter | bloom.h over the rows |
 * | trailer | table length u64, filter length u64, crc32c of filter and lengths u32, magic u32 |
 *
 * Every read verifies LevelDB's block checksums. A block that
 * several fibers want at once is read once. Sequential reads fetch ahead. A file's index and
 * filter are fetched when a cursor first needs them, and dropped when the shelf has too many. */
#ifndef TAB_SSTABLE_H
#define TAB_SSTABLE_H

#include "change.h"
#include "chassis/proto.h"
#include "chassis/sync.h"
#include "iter.h"
#include "key.h"
#include "shelf.h"
#include "strata/tablet/v1/tablet.pb-c.h"

/* A read that misses the cache fetches a whole block, so smaller blocks make it cheaper. But the
 * index grows with their number, and they compress less. Readers take blocks of any size. */
enum { TAB_SSTABLE_BLOCK = 8 << 10 };
/* Stands for deletions of whole rows, among the ids of families and of groups. */
#define TAB_ROW_DELETIONS UINT32_MAX

/* ---- writing ---- */
struct tab_sstable_writer;
/* Creates a file, fenced by `fence`. */
struct base_status tab_sstable_create(struct ch_env *env, struct blk_client *blk, const char *path,
                                      uint64_t fence, ch_time deadline,
                                      struct tab_sstable_writer **writer) CH_WAITS BASE_MUST_CHECK;
/* Adds the entry that `at` shows, whose parsed key is `key`. Keys must ascend. */
struct base_status tab_sstable_add(struct tab_sstable_writer *writer, const struct tab_iter *at,
                                   const struct tab_key *key,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Writes the rest and seals the file. Fills in `meta` (in `arena`) with what it holds. */
struct base_status tab_sstable_finish(
    struct tab_sstable_writer *writer, ch_time deadline, struct base_arena *arena,
    Strata__Tablet__V1__SstableMeta *meta) CH_WAITS BASE_MUST_CHECK;
/* The file stays, finished or not. */
void tab_sstable_writer_free(struct tab_sstable_writer *writer) CH_WAITS;

/* ---- reading ---- */
struct tab_sstable {
    Strata__Tablet__V1__SstableMeta *meta;
    const char *path;
    bool garbage; /* delete the file when the last reference goes */
    /* private */
    uint32_t refs, cursors;
    bool prefetched, warming;
    struct tab_shelf *shelf;
    TAILQ_ENTRY(tab_sstable) link;
    struct blk_reader *reader;
    struct ch_mutex loading;
    struct tab_index *index; /* NULL: index and filter are not in memory */
    uint8_t *filter;
    uint64_t table_length, filter_length, index_bytes;
    LIST_HEAD(, tab_fetch) fetches;
    struct tab_cache *cache;
    struct base_bytes lowest, highest; /* as in struct tab_iter; empty until they are needed */
    struct base_arena arena;
};
/* Copies `meta`, and reads nothing yet. */
struct tab_sstable *tab_sstable_new(struct tab_shelf *shelf,
                                    const Strata__Tablet__V1__SstableMeta *meta);
struct tab_sstable *tab_sstable_ref(struct tab_sstable *file);
/* The last unref closes the file on a fiber of its shelf. */
void tab_sstable_unref(struct tab_sstable *file);
bool tab_sstable_may_hold(const struct tab_sstable *file, struct base_bytes row, uint64_t row_hash);
/* The cursor holds a reference. A compaction passes false for `fill_cache`, to leave the cache as
 * it is. */
struct tab_iter *tab_sstable_iter(struct tab_sstable *file, bool fill_cache);
/* A new cursor is part of a long scan, so its blocks are cold (cache.h). Any other cursor becomes
 * such a one when it has stepped through 1 MiB, or through a sixteenth of the cache. */
void tab_sstable_bulk(struct tab_iter *iter);
/* A new cursor shows large values as unloaded. */
void tab_sstable_defer_values(struct tab_iter *iter);
/* A new cursor gets the bounds of iter.h from the file's record. */
void tab_sstable_tell_bounds(struct tab_iter *iter);
/* A new cursor takes its large blocks from `claim`, which is lent until the cursor is freed. */
void tab_sstable_limit(struct tab_iter *iter, struct tab_claim *claim);
/* For a recovery: a new cursor corrects one wrong byte in a block, and skips a block with worse
 * damage. Its file must be on a shelf of its own, because the row filter is not checked. */
void tab_sstable_skip_damage(struct tab_iter *iter);
/* Begins to fetch the index and filter, the first time it is called. So a read of a tablet that has
 * just moved waits for its files side by side, not for one after the other. */
void tab_sstable_prefetch(struct tab_sstable *file);
/* Tells a new cursor how much it will probably read, so that one fetch is enough. */
void tab_sstable_expect(struct tab_iter *iter, uint64_t bytes);
/* A new cursor reads nothing ahead beyond this row, which is lent until the cursor is freed. Empty:
 * there is no such bound. */
void tab_sstable_expect_end(struct tab_iter *iter, struct base_bytes row);
/* About how many bytes the rows in [start, end) take. Unless `middle` is NULL, that empty buffer
 * gets a key to seek to, near their middle. Reads only the index. In a file of changes any part of
 * the rows counts as half. */
struct base_status tab_sstable_measure(struct tab_sstable *file, struct base_bytes start,
                                       struct base_bytes end, uint64_t *bytes,
                                       struct base_buf *middle) CH_WAITS BASE_MUST_CHECK;
/* Calls `see` with the encoded rows of at most so many blocks, which are spread evenly. It leaves
 * out large blocks, and caches nothing. */
struct base_status tab_sstable_sample(struct tab_sstable *file, size_t blocks,
                                      void (*see)(void *self, struct base_bytes row),
                                      void *self) CH_WAITS BASE_MUST_CHECK;

#endif
