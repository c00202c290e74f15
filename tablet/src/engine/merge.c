/* merge.c: see iter.h. The sources that have an entry form a binary heap. `best` is the source with
 * the least key, `second` the one with the least key of the others. While best's next key is below
 * second's, a step costs one comparison.
 * Two sources never hold the same key with different values, because a key ends in its sequence
 * number. After a recovery they may hold the same entry, which is shown once.
 * A source that begins behind the sought key stays *unopened*. It stands in the heap with its lower
 * bound, and is read when that has become the least key. So `best` is never unopened. */
#include "sstable/iter.h"

#include <stdlib.h>
#include <sys/param.h>

#include "sstable/block.h"
#include "sstable/key_step.h"

struct before {
    struct base_buf key;
    bool is_bound; /* The source was not read, and its last entry is somewhere before this key. */
};

struct tab_merge {
    size_t count;
    struct tab_iter **heap; /* lies behind `sources` */
    size_t heap_count;
    struct tab_iter *best, *second;
    size_t common; /* the length of their keys' common prefix; SIZE_MAX: not known */
    uint64_t moves;
    bool failed, deferred;
    bool twice; /* both have the same key */
    /* What tab_merge_before has found in each source; empty: nothing. A source that has no part in
     * a row is not sought for it, so a backward step makes no more seeks with more sources. */
    struct before *before;
    const struct before *greatest; /* of them; NULL: there was no search yet */
    struct tab_iter *sources[];
};

struct tab_merge *tab_merge_new(struct tab_iter **sources, size_t count)
{
    struct tab_merge *merge = base_calloc(1, sizeof(*merge) + 2 * count * sizeof(*sources));
    merge->heap = merge->sources + count;
    merge->count = count;
    if (count)
        memcpy(merge->sources, sources, count * sizeof(*sources));
    return merge;
}

void tab_merge_free(struct tab_merge *merge)
{
    if (!merge)
        return;
    for (size_t i = 0; i < merge->count; i++)
        tab_iter_free(merge->sources[i]);
    for (size_t i = 0; merge->before && i < merge->count; i++)
        base_buf_free(&merge->before[i].key);
    free(merge->before);
    free(merge);
}

/* The place of the lesser child in the heap; at least heap_count: there is no child. */
static inline size_t lesser_child(const struct tab_merge *merge, size_t parent)
{
    size_t left = 2 * parent + 1;
    return left + (left + 1 < merge->heap_count &&
                   base_bytes_cmp(merge->heap[left + 1]->key, merge->heap[left]->key) < 0);
}

static void sift_down(struct tab_merge *merge, size_t at)
{
    struct tab_iter **heap = merge->heap, *source = heap[at];
    for (size_t child; (child = lesser_child(merge, at)) < merge->heap_count; at = child) {
        if (base_bytes_cmp(source->key, heap[child]->key) <= 0)
            break;
        heap[at] = heap[child];
    }
    heap[at] = source;
}

static void take_top(struct tab_merge *merge)
{
    merge->best = merge->heap_count > 0 ? merge->heap[0] : NULL;
    merge->second = merge->heap_count > 1 ? merge->heap[lesser_child(merge, 0)] : NULL;
    merge->common = SIZE_MAX;
    merge->twice = merge->second && base_bytes_eq(merge->best->key, merge->second->key);
}

/* Builds the heap, after any of the sources have moved. */
static void build_heap(struct tab_merge *merge)
{
    merge->heap_count = 0;
    for (size_t i = 0; i < merge->count; i++) {
        struct tab_iter *source = merge->sources[i];
        merge->failed |= base_failed(source->status);
        if (source->valid)
            merge->heap[merge->heap_count++] = source;
    }
    for (size_t at = merge->heap_count / 2; at > 0; at--)
        sift_down(merge, at - 1);
    take_top(merge);
}

static CH_WAITS void open_best(struct tab_merge *merge)
{
    while (merge->best && merge->best->unopened) {
        merge->best->unopened = false;
        tab_iter_seek(merge->best, merge->best->lowest);
        build_heap(merge);
    }
}

static CH_WAITS void choose(struct tab_merge *merge)
{
    build_heap(merge);
    open_best(merge);
}

/* A scan passes many files that lie side by side. It must not keep a block of each, which may be
 * large. */
static void leave(struct tab_iter *source)
{
    source->valid = false;
    if (source->lowest.len)
        source->ops->leave(source);
}

static void leave_unopened(struct tab_merge *merge, struct tab_iter *source,
                           struct base_bytes bound)
{
    leave(source);
    source->valid = source->unopened = merge->deferred = true;
    source->key = bound;
}

static CH_WAITS void seek_source(struct tab_merge *merge, struct tab_iter *source,
                                 struct base_bytes key)
{
    bool bounded = source->lowest.len > 0;
    source->unopened = false;
    if (bounded && base_bytes_cmp(key, source->lowest) < 0)
        leave_unopened(merge, source, source->lowest);
    else if (bounded && base_bytes_cmp(key, source->highest) >= 0)
        leave(source);
    else
        tab_iter_seek(source, key);
}

void tab_merge_seek(struct tab_merge *merge, struct base_bytes key)
{
    for (size_t i = 0; i < merge->count; i++)
        seek_source(merge, merge->sources[i], key);
    merge->moves++;
    choose(merge);
}

/* After a step of the best source. False may also mean that a key is a prefix of the other. */
static bool stays_best(struct tab_merge *merge)
{
    const struct base_bytes *key = &merge->best->key, *other = &merge->second->key;
    size_t len = MIN(key->len, other->len);
    size_t known = merge->common == SIZE_MAX ? 0 : MIN(merge->common, merge->best->shared);
    merge->common = base_run_shared(key->data, other->data, known, len);
    return merge->common < len && key->data[merge->common] < other->data[merge->common];
}

const struct tab_iter *tab_merge_next(struct tab_merge *merge)
{
    while (merge->twice) {
        tab_iter_next(merge->second);
        choose(merge);
    }
    struct tab_iter *best = merge->best;
    BASE_ASSERT(best != NULL);
    merge->moves++;
    struct tab_entries *entries = best->entries;
    if (entries && tab_entries_next_short(entries)) {
        best->key.len = entries->key.len;
        best->value = base_bytes(entries->value.data, entries->value.len);
        best->shared = entries->shared;
    } else {
        tab_iter_next(best);
    }
    if (!best->valid) {
        leave(best);
        choose(merge);
    } else if (merge->second && best->shared <= merge->common && !stays_best(merge)) {
        sift_down(merge, 0);
        take_top(merge);
        open_best(merge);
    }
    return merge->failed ? NULL : merge->best;
}

void tab_merge_advance(struct tab_merge *merge, struct base_bytes key)
{
    /* So many steps cost about as much as a seek. A step among large values may fetch a block. */
    enum { STEPS = 4, SMALL_VALUE = 1024 };
    for (int step = 0; tab_merge_at(merge) && base_bytes_cmp(merge->best->key, key) < 0; step++) {
        if (step < STEPS && merge->best->value.len <= SMALL_VALUE) {
            tab_merge_next(merge);
        } else {
            merge->moves++;
            seek_source(merge, merge->best, key);
            choose(merge);
        }
    }
}

static bool stands_before(const struct tab_iter *source, struct base_bytes key)
{
    return source->valid && (!key.len || base_bytes_cmp(source->key, key) < 0);
}

void tab_merge_skip(struct tab_merge *merge, struct base_bytes key, uint64_t seq)
{
    for (size_t i = 0; i < merge->count; i++) {
        struct tab_iter *source = merge->sources[i];
        bool all_older = source->seq_max < seq;
        bool stands_at_older = source->valid && !source->unopened && tab_key_seq(source->key) < seq;
        if (!stands_before(source, key) ||
            !(all_older || (stands_at_older && source->ops->skip_older)))
            continue;
        merge->moves++;
        if (!all_older)
            source->ops->skip_older(source, seq);
        if (!all_older && stands_before(source, key))
            continue;
        if (key.len)
            seek_source(merge, source, key);
        else
            source->valid = false;
    }
    choose(merge);
}

bool tab_merge_load(struct tab_merge *merge)
{
    merge->best->ops->load(merge->best);
    merge->failed |= !merge->best->valid;
    return !merge->failed;
}

const struct tab_iter *tab_merge_at(const struct tab_merge *merge)
{
    return merge->failed ? NULL : merge->best;
}

static bool is_less(const struct before *found, struct base_bytes key)
{
    return base_bytes_cmp(base_buf_bytes(&found->key), key) < 0;
}

/* Finds the source's last key before `key`, or with NULL its last of all. Unless it `must_open`, it
 * gives the upper bound of a source that ends before the key. */
static CH_WAITS void find_before(struct tab_merge *merge, size_t at, const struct base_bytes *key,
                                 bool must_open)
{
    struct tab_iter *source = merge->sources[at];
    bool bounded = source->lowest.len > 0;
    source->unopened = false;
    if (bounded && !must_open && (!key || base_bytes_cmp(source->highest, *key) < 0))
        leave_unopened(merge, source, source->highest);
    else if (!key)
        tab_iter_seek_last(source);
    else if (bounded && base_bytes_cmp(*key, source->lowest) <= 0)
        leave(source);
    else
        tab_iter_seek_before(source, *key);
    merge->failed |= base_failed(source->status);
    merge->before[at].is_bound = source->unopened;
    base_buf_set(&merge->before[at].key, source->valid ? source->key : BASE_BYTES_EMPTY);
}

/* Goes on after find_before, past the entries from `older_key` on that are older than `seq`. */
static void find_newer(struct tab_merge *merge, size_t at, uint64_t seq,
                       struct base_bytes older_key)
{
    struct tab_iter *source = merge->sources[at];
    if (!source->valid || source->unopened || !source->ops->skip_older_backwards)
        return;
    source->ops->skip_older_backwards(source, seq, older_key);
    base_buf_set(&merge->before[at].key, source->valid ? source->key : BASE_BYTES_EMPTY);
}

static CH_WAITS const struct before *find_greatest(struct tab_merge *merge)
{
    for (;;) {
        size_t greatest = 0;
        for (size_t i = 1; i < merge->count; i++)
            if (is_less(&merge->before[greatest], base_buf_bytes(&merge->before[i].key)))
                greatest = i;
        if (!merge->before[greatest].is_bound)
            return &merge->before[greatest];
        find_before(merge, greatest, NULL, true);
    }
}

bool tab_merge_before(struct tab_merge *merge, struct base_bytes key, uint64_t seq,
                      struct base_bytes older_key, struct base_bytes *found)
{
    bool goes_on = merge->greatest && !seq && key.len && !is_less(merge->greatest, key);
    if (!merge->before)
        merge->before = base_calloc(merge->count + 1, sizeof(*merge->before));
    for (size_t i = 0; i < merge->count; i++) {
        if (goes_on && &merge->before[i] != merge->greatest && is_less(&merge->before[i], key))
            continue;
        find_before(merge, i,
                    merge->sources[i]->seq_max < seq ? &older_key
                    : key.len                        ? &key
                                                     : NULL,
                    false);
        if (seq)
            find_newer(merge, i, seq, older_key);
    }
    merge->greatest = find_greatest(merge);
    merge->best = merge->second = NULL;
    *found = base_buf_bytes(&merge->greatest->key);
    return found->len && !merge->failed;
}

void tab_merge_seek_found(struct tab_merge *merge, struct base_bytes key)
{
    BASE_ASSERT(merge->greatest != NULL);
    for (size_t i = 0; i < merge->count; i++) {
        if (is_less(&merge->before[i], key))
            merge->sources[i]->valid = false;
        else
            seek_source(merge, merge->sources[i], key);
    }
    merge->moves++;
    choose(merge);
}

bool tab_merge_has_deferred(const struct tab_merge *merge)
{
    return merge->deferred;
}

uint64_t tab_merge_moves(const struct tab_merge *merge)
{
    return merge->moves;
}

struct base_status tab_merge_status(const struct tab_merge *merge)
{
    for (size_t i = 0; i < merge->count; i++)
        if (base_failed(merge->sources[i]->status))
            return base_status_copy(&merge->sources[i]->status);
    return BASE_STATUS_OK;
}
