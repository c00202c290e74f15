/* handover.c: see handover.h. A cursor on each file keeps the file's index, and so the slots of its
 * blocks, in memory. */
#include "handover.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "sstable_fetch.h"

enum { IN_MEMORY_POLL_MS = 10 };

/* A block of a new file. */
struct heir {
    struct tab_block **slot;
    struct tab_block **source; /* the slot of the hot block whose place it takes; NULL: none */
    int64_t balance;           /* in its range, twice the cached old bytes less the other ones */
};

struct target {
    cursor_t *cursor;
    struct heir *heirs; /* one for each block; NULL: the file gets no blocks */
};

struct tab_handover {
    struct base_arena arena;
    struct tab_shelf *shelf;
    cursor_t **sources; /* the largest file first */
    struct target *targets;
    size_t source_count, target_count;
    struct tab_cache waiting;
    struct heir **fetched;
    size_t fetched_count;
};

struct tab_handover *tab_handover_new(struct tab_sstable *const *removed, size_t removed_count,
                                      struct tab_sstable *const *added, size_t added_count)
{
    struct tab_handover *handover = base_calloc(1, sizeof(*handover));
    cursor_t **sources = BASE_NEW_ARRAY(&handover->arena, cursor_t *, removed_count);
    for (size_t i = 0; i < removed_count; i++) {
        size_t at = i;
        for (; at > 0 && sources[at - 1]->file->meta->length < removed[i]->meta->length; at--)
            sources[at] = sources[at - 1];
        sources[at] = (cursor_t *)tab_sstable_iter(removed[i], false);
    }
    handover->shelf = removed[0]->shelf;
    handover->sources = sources;
    handover->source_count = removed_count;
    handover->targets = BASE_NEW_ARRAY(&handover->arena, struct target, added_count);
    handover->target_count = added_count;
    for (size_t i = 0; i < added_count; i++)
        handover->targets[i].cursor = (cursor_t *)tab_sstable_iter(added[i], false);
    tab_cache_init(&handover->waiting, UINT64_MAX);
    return handover;
}

/* ---- fetching ---- */

static bool uses_block_cache(const struct tab_sstable *file)
{
    return file->index && file->cache == &file->shelf->cache;
}

static size_t block_count(const cursor_t *cursor)
{
    return cursor->has_index ? cursor->file->index->count : 0;
}

static struct tab_block **slot_of(const cursor_t *cursor, size_t number)
{
    return &cursor->file->index->blocks[number].cached;
}

static bool share_a_family(const cursor_t *source, const struct target *target)
{
    const Strata__Tablet__V1__SstableMeta *from = source->file->meta,
                                          *to = target->cursor->file->meta;
    for (size_t f = 0; f < from->n_families; f++)
        for (size_t t = 0; t < to->n_families; t++)
            if (from->families[f] == to->families[t])
                return true;
    return from->n_families == 0;
}

static bool may_fetch(const struct tab_handover *handover, const struct target *target)
{
    return target->heirs && !base_failed(target->cursor->base.status) && !ch_cancelled() &&
           handover->shelf->handover_bytes < handover->shelf->cache.bytes_max;
}

/* Keeps the block in which the target's cursor stands. */
static void keep(struct tab_handover *handover, struct target *target, struct tab_block **source)
{
    cursor_t *cursor = target->cursor;
    if (!cursor->block)
        return;
    struct heir *heir = &target->heirs[cursor->number];
    if (!heir->slot) {
        heir->slot = slot_of(cursor, cursor->number);
        tab_cache_use(&handover->waiting, heir->slot, cursor->block, false);
        handover->shelf->handover_bytes += tab_block_bytes(cursor->block);
        BASE_GROW(&handover->arena, handover->fetched, handover->fetched_count);
        handover->fetched[handover->fetched_count++] = heir;
    }
    if (source && (!heir->source || !*heir->source || (*heir->source)->used < (*source)->used))
        heir->source = source;
}

/* Repeats in the new file what readers did in the block that `source` holds. A reader also looks at
 * the entry after the last one that it takes. */
static CH_WAITS void repeat_reads(struct tab_handover *handover, cursor_t *source,
                                  struct target *target)
{
    struct tab_iter *at = &target->cursor->base;
    struct tab_block **slot = slot_of(source, source->number);
    for (bool sought = false; tab_entries_next(&source->entries);) {
        struct base_bytes key = base_buf_bytes(&source->entries.key);
        if (!tab_block_was_read(source->block, source->entries.next))
            continue;
        if (!sought || base_bytes_cmp(at->key, key) < 0)
            tab_iter_seek(at, key);
        sought = true;
        if (at->valid && at->unloaded && base_bytes_eq(at->key, key))
            at->ops->load(at);
        if (!at->valid)
            return;
        keep(handover, target, slot);
        if (base_bytes_eq(at->key, key))
            tab_iter_next(at);
        if (!at->valid || !may_fetch(handover, target))
            return;
        keep(handover, target, slot);
    }
}

static CH_WAITS void fetch_hot(struct tab_handover *handover, cursor_t *source,
                               struct target *target)
{
    for (size_t i = 0; i < block_count(source) && may_fetch(handover, target); i++) {
        const struct tab_block *block = *slot_of(source, i);
        if (!block || !block->hot || !tab__block_enter(source, i))
            continue;
        repeat_reads(handover, source, target);
        tab__block_leave(source);
        ch_yield_background();
    }
}

static void spread(struct target *target, size_t first, size_t last, int64_t bytes)
{
    for (size_t i = first; i <= last && i < block_count(target->cursor); i++)
        target->heirs[i].balance += bytes / (int64_t)(last - first + 1);
}

/* Adds an old file's bytes to the balances of the new blocks that have their keys. */
static void weigh(const cursor_t *source, struct target *target)
{
    const struct tab_sstable *file = source->file;
    const struct tab_index *index = target->cursor->file->index;
    size_t first = tab__block_of(index, ch_bytes_of(file->meta->first_row)),
           end = tab__block_of(index, ch_bytes_of(file->meta->last_row));
    if (!source->has_index)
        spread(target, first, end, -(int64_t)(file->meta->length - file->meta->foreign_bytes));
    for (size_t i = 0; i < block_count(source); i++) {
        const struct tab_handle *handle = &file->index->blocks[i];
        struct base_bytes key = tab_index_key(file->index, i);
        size_t last = tab_index_find(index, key, first);
        if (i + 1 == block_count(source)) /* this key may lie far beyond the file's last row */
            last = MIN(last, MAX(first, end) + 1);
        spread(target, first, last, (int64_t)handle->len * (handle->cached ? 2 : -1));
        first = last + (last < index->count && base_bytes_eq(key, tab_index_key(index, last)));
    }
}

/* The room that the cache has without the old files. */
static uint64_t room_of(const struct tab_handover *handover)
{
    uint64_t room = handover->shelf->cache.bytes_max - handover->shelf->cache.bytes;
    for (size_t s = 0; s < handover->source_count; s++)
        for (size_t i = 0; i < block_count(handover->sources[s]); i++)
            room += tab_block_bytes(*slot_of(handover->sources[s], i));
    return room;
}

static CH_WAITS void fetch_cold(struct tab_handover *handover, struct target *target)
{
    uint64_t room = room_of(handover);
    for (size_t s = 0; s < handover->source_count && may_fetch(handover, target); s++)
        if (share_a_family(handover->sources[s], target))
            weigh(handover->sources[s], target);
    for (size_t i = 0; i < block_count(target->cursor) && may_fetch(handover, target); i++) {
        if (target->heirs[i].slot || target->heirs[i].balance <= 0 ||
            handover->waiting.bytes + target->cursor->file->index->blocks[i].len > room)
            continue;
        if (tab__block_enter(target->cursor, i))
            keep(handover, target, NULL);
        ch_yield_background();
    }
}

/* A file of in-memory families is read whole by a cursor of its own (sstable.c). */
static CH_WAITS void wait_until_loaded(const struct tab_sstable *file)
{
    struct ch_env *env = file->shelf->env;
    while (file->warming &&
           ch_sleep_until(env, ch_in(env, IN_MEMORY_POLL_MS * CH_MS)) == CH_TIMEOUT)
        continue;
}

void tab_handover_fetch(struct tab_handover *handover)
{
    for (size_t s = 0; s < handover->source_count; s++)
        if (uses_block_cache(handover->sources[s]->file))
            tab__index_take(handover->sources[s]);
    for (size_t t = 0; t < handover->target_count; t++) {
        struct target *target = &handover->targets[t];
        cursor_t *cursor = target->cursor;
        if (!uses_block_cache(cursor->file) || !tab__index_take(cursor))
            continue;
        cursor->marks = cursor->warms = true; /* the next merge needs the marks */
        tab_sstable_defer_values(&cursor->base);
        target->heirs = BASE_NEW_ARRAY(&handover->arena, struct heir, block_count(cursor));
        for (size_t s = 0; s < handover->source_count; s++)
            if (share_a_family(handover->sources[s], target))
                fetch_hot(handover, handover->sources[s], target);
    }
    for (size_t t = 0; t < handover->target_count; t++) {
        fetch_cold(handover, &handover->targets[t]);
        tab__block_leave(handover->targets[t].cursor);
        wait_until_loaded(handover->targets[t].cursor->file);
    }
}

/* ---- the end ---- */

static int by_last_use(const void *a, const void *b)
{
    const struct heir *x = *(struct heir *const *)a, *y = *(struct heir *const *)b;
    return ((*x->slot)->used > (*y->slot)->used) - ((*x->slot)->used < (*y->slot)->used);
}

/* The old blocks stay as far as there is room, because reads in progress still use them. */
static void replace_blocks(struct tab_handover *handover)
{
    struct tab_cache *cache = &handover->shelf->cache;
    uint64_t stored = cache->bytes - cache->unpacked_bytes;
    for (size_t i = 0; i < handover->fetched_count; i++) {
        const struct heir *heir = handover->fetched[i];
        ch_sim_probe(handover->shelf->env, heir->source ? "tablet hot block handed over"
                                                        : "tablet cold block handed over");
        tab_cache_move(&handover->waiting, cache, *heir->slot, heir->source ? *heir->source : NULL);
    }
    for (size_t s = 0; s < handover->source_count; s++) {
        const cursor_t *source = handover->sources[s];
        for (size_t i = 0; i < block_count(source); i++)
            if (*slot_of(source, i))
                tab_cache_move(cache, cache, *slot_of(source, i), NULL);
    }
    qsort(handover->fetched, handover->fetched_count, sizeof(*handover->fetched), by_last_use);
    for (size_t i = 0; i < handover->fetched_count && !tab_cache_trim(cache, stored); i++)
        tab_cache_evict(cache, *handover->fetched[i]->slot);
    BASE_ASSERT(cache->bytes <= cache->bytes_max);
}

void tab_handover_end(struct tab_handover *handover, bool committed)
{
    if (!handover)
        return;
    handover->shelf->handover_bytes -= handover->waiting.bytes;
    if (committed && handover->fetched_count)
        replace_blocks(handover);
    while (!TAILQ_EMPTY(&handover->waiting.cold))
        tab_cache_evict(&handover->waiting, TAILQ_FIRST(&handover->waiting.cold));
    for (size_t s = 0; s < handover->source_count; s++)
        tab_iter_free(&handover->sources[s]->base);
    for (size_t t = 0; t < handover->target_count; t++)
        tab_iter_free(&handover->targets[t].cursor->base);
    base_arena_free(&handover->arena);
    free(handover);
}
