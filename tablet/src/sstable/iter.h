/* iter.h: the cursor that every sorted source of entries offers. Seeking and moving may wait,
 * because an SSTable reads blocks. `key` and `value` are valid until the cursor moves. After a
 * failure `valid` is false and `status` says why. */
#ifndef TAB_ITER_H
#define TAB_ITER_H

#include "base/bytes.h"
#include "chassis/wait.h"

struct tab_iter;
struct tab_iter_ops {
    void (*seek)(struct tab_iter *iter,
                 struct base_bytes key) CH_WAITS_SLOT; /* the first entry >= key */
    void (*seek_before)(struct tab_iter *iter,
                        struct base_bytes key) CH_WAITS_SLOT; /* the last entry < key */
    void (*seek_last)(struct tab_iter *iter) CH_WAITS_SLOT;
    void (*next)(struct tab_iter *iter) CH_WAITS_SLOT;
    void (*free)(struct tab_iter *iter);
    /* Moves on to the first entry whose number is at least `seq`. NULL: the source cannot. */
    void (*skip_older)(struct tab_iter *iter, uint64_t seq);
    /* Moves back to the last entry that has a number of at least `seq` or lies before `key`. It is
     * NULL if the source cannot. */
    void (*skip_older_backwards)(struct tab_iter *iter, uint64_t seq, struct base_bytes key);
    void (*load)(struct tab_iter *iter) CH_WAITS_SLOT; /* gets a value that is `unloaded` */
    /* Frees the blocks that it holds, until its next seek. Only a source with bounds needs it. */
    void (*leave)(struct tab_iter *iter);
};
struct tab_iter {
    const struct tab_iter_ops *ops;
    bool valid;
    bool unloaded; /* `value` is empty until it is loaded (tab_sstable_defer_values) */
    struct base_bytes key, value;
    struct base_status status;
    uint64_t seq_max; /* greatest number of the entries that it had when the cursor was made */
    size_t shared;    /* after a step: `key` begins with at least so many bytes of the key before */
    /* If it is not NULL, a step within the block needs only to move this cursor (block.h). */
    struct tab_entries *entries;
    /* If these are not empty, all keys lie strictly between them. A merge then reads the source
     * only when it comes near them, so files that lie side by side cost no more than one. */
    struct base_bytes lowest, highest;
    bool unopened; /* The merge has put a bound in the place of an entry. */
};

static inline void tab_iter_seek(struct tab_iter *iter, struct base_bytes key) CH_WAITS
{
    iter->ops->seek(iter, key);
}
static inline void tab_iter_seek_before(struct tab_iter *iter, struct base_bytes key) CH_WAITS
{
    iter->ops->seek_before(iter, key);
}
static inline void tab_iter_seek_last(struct tab_iter *iter) CH_WAITS
{
    iter->ops->seek_last(iter);
}
static inline void tab_iter_next(struct tab_iter *iter) CH_WAITS
{
    iter->ops->next(iter);
}
void tab_iter_free(struct tab_iter *iter); /* NULL is ignored */

/* ---- merging ---- */

/* Shows the entries of all sources in key order. Takes over the sources and frees them. */
struct tab_merge;
struct tab_merge *tab_merge_new(struct tab_iter **sources, size_t count);
void tab_merge_free(struct tab_merge *merge);
void tab_merge_seek(struct tab_merge *merge, struct base_bytes key) CH_WAITS;
/* Returns what tab_merge_at then would. */
const struct tab_iter *tab_merge_next(struct tab_merge *merge) CH_WAITS;
/* Moves only the sources that stand before `key`. That is a cheaper seek, if the merge has not
 * passed an entry at or after `key`. */
void tab_merge_advance(struct tab_merge *merge, struct base_bytes key) CH_WAITS;
/* Jumps over what a deletion with number `seq` hides: entries before `key` (empty: the end) with
 * smaller numbers. It may leave some of them, but passes no other entry. */
void tab_merge_skip(struct tab_merge *merge, struct base_bytes key, uint64_t seq) CH_WAITS;
/* Loads the value of the current entry, which is unloaded. False: the source failed. */
bool tab_merge_load(struct tab_merge *merge) CH_WAITS;
/* The current entry; NULL at the end or after a failure. */
const struct tab_iter *tab_merge_at(const struct tab_merge *merge);
/* Finds the greatest key smaller than `key` in any source (empty: the greatest of all). Sources
 * may pass over entries from `older_key` on that have numbers below `seq`, in this call and in
 * those that go on from it. Seek the merge again afterwards. False: there is none, or a source
 * failed. *found is valid until the next such call. Entries that were added since the first call
 * may be missed. */
bool tab_merge_before(struct tab_merge *merge, struct base_bytes key, uint64_t seq,
                      struct base_bytes older_key, struct base_bytes *found) CH_WAITS;
/* A cheaper seek after tab_merge_before. The merge may leave out entries behind the one found, and
 * those that the search has passed over. */
void tab_merge_seek_found(struct tab_merge *merge, struct base_bytes key) CH_WAITS;
/* How often the merge has stepped or sought, which is a measure of its work. */
uint64_t tab_merge_moves(const struct tab_merge *merge);
/* Whether it has ever left a source unopened. */
bool tab_merge_has_deferred(const struct tab_merge *merge);
/* OK, or a copy of the first failed source's status. */
struct base_status tab_merge_status(const struct tab_merge *merge) BASE_MUST_CHECK;

#endif
