/* memtable.c: see memtable.h. A node's height comes from a hash of the count, so the same input
 * gives the same memtable in every run. */
#include "memtable.h"

#include <stdlib.h>
#include <sys/param.h>

#include "sstable/key_step.h"

enum { HEIGHT_MAX = 14, BRANCHING_BITS = 2 };

/* A node's links lie before it, the lowest level nearest. So a search finds the link and the start
 * of the key in the same or the next cache line.
 *
 * Above the lowest level, a link also has a bound for the sequence numbers from its own node to
 * just before the next one. So a cursor finds the next entry that is newer than a deletion without
 * visiting the older ones. */
struct node {
    uint32_t key_len : 28, height : 4;
    uint32_t value_len;
    uint8_t data[]; /* key, then value */
};
union link {
    struct node *next;
    uint64_t newest;
};
#define NEXT(from, level) (((union link *)(void *)(from))[-1 - 2 * (level)].next)
#define NEWEST(from, level) (((union link *)(void *)(from))[-2 * (level)].newest)

struct tab_memtable {
    struct base_arena arena;               /* of what was written: an empty one counts no bytes */
    union link head_links[2 * HEIGHT_MAX]; /* and room for the head itself */
    struct node *head;
    /* Where the last put ended: on each level, the last node that is not behind finger[0]. */
    struct node *finger[HEIGHT_MAX];
    int height;
    uint32_t refs;
    uint64_t entries, seq_max, segment, round;
    uint64_t newest; /* the greatest number in a key */
    int64_t begun_us;
    tab_prefix_marks marks;
    const tab_prefix_mark *marked; /* of `marks`, the one that was added to last; or NULL */
};

static struct base_bytes node_key(const struct node *node)
{
    return base_bytes(node->data, node->key_len);
}

static bool is_before(const struct node *node, struct base_bytes key)
{
    return node && base_bytes_cmp(node_key(node), key) < 0;
}

struct tab_memtable *tab_memtable_new(void)
{
    struct tab_memtable *memtable = base_calloc(1, sizeof(*memtable));
    memtable->head = (struct node *)&memtable->head_links[2 * HEIGHT_MAX - 1];
    for (int level = 0; level < HEIGHT_MAX; level++)
        memtable->finger[level] = memtable->head;
    memtable->height = 1;
    memtable->refs = 1;
    strata__tablet__v1__marks__init(&memtable->marks);
    memtable->marks.in_memory = true;
    memtable->segment = UINT64_MAX;
    return memtable;
}

struct tab_memtable *tab_memtable_ref(struct tab_memtable *memtable)
{
    memtable->refs++;
    return memtable;
}

void tab_memtable_unref(struct tab_memtable *memtable)
{
    if (!memtable || --memtable->refs > 0)
        return;
    base_arena_free(&memtable->arena);
    free(memtable);
}

/* The last node < key, searched from `at` on so many levels. With `path`, also the last node < key
 * on each of them. */
static struct node *descend(struct node *at, int levels, struct base_bytes key, struct node **path)
{
    struct node *not_less = NULL; /* already compared on a level above */
    for (int level = levels - 1; level >= 0; level--) {
        struct node *next;
        while ((next = NEXT(at, level)) != not_less) {
            if (level > 0)
                __builtin_prefetch(NEXT(at, level - 1));
            if (!is_before(next, key))
                break;
            at = next;
        }
        not_less = next;
        if (path)
            path[level] = at;
    }
    return at;
}

static struct node *find_before(const struct tab_memtable *memtable, struct base_bytes key)
{
    return descend(memtable->head, memtable->height, key, NULL);
}

/* A finger search: an ascending key costs the logarithm of its distance from the last one. */
static void move_finger(struct tab_memtable *memtable, struct base_bytes key)
{
    struct node **finger = memtable->finger;
    if (finger[0] == memtable->head || !is_before(finger[0], key)) {
        descend(memtable->head, memtable->height, key, finger);
        return;
    }
    int levels = 0;
    while (levels < memtable->height && is_before(NEXT(finger[levels], levels), key))
        levels++;
    if (levels > 0)
        descend(NEXT(finger[levels - 1], levels - 1), levels, key, finger);
}

static int pick_height(uint64_t count)
{
    uint64_t hash = base_hash(&count, sizeof(count), 17);
    int height = 1;
    while (height < HEIGHT_MAX && (hash & ((1 << BRANCHING_BITS) - 1)) == 0) {
        hash >>= BRANCHING_BITS;
        height++;
    }
    return height;
}

void tab_memtable_put(struct tab_memtable *memtable, struct base_bytes key, struct base_bytes value)
{
    struct node **finger = memtable->finger;
    move_finger(memtable, key);
    if (NEXT(finger[0], 0) && base_bytes_eq(node_key(NEXT(finger[0], 0)), key))
        return;
    int height = pick_height(memtable->entries);
    if (memtable->height < height)
        memtable->height = height;
    size_t link_count = 2 * (size_t)height - 1;
    union link *links = base_arena_alloc(
        &memtable->arena, link_count * sizeof(*links) + sizeof(struct node) + key.len + value.len);
    struct node *node = (struct node *)(links + link_count);
    node->height = (uint32_t)height;
    node->key_len = (uint32_t)key.len;
    node->value_len = (uint32_t)value.len;
    memcpy(node->data, key.data, key.len);
    if (value.len)
        memcpy(node->data + key.len, value.data, value.len);
    for (int level = 0; level < height; level++) {
        NEXT(node, level) = NEXT(finger[level], level);
        NEXT(finger[level], level) = node;
        finger[level] = node;
    }
    uint64_t seq = tab_key_seq(key);
    memtable->newest = MAX(memtable->newest, seq);
    for (int level = 1; level < memtable->height; level++)
        NEWEST(finger[level], level) = memtable->newest;
    memtable->entries++;
}

void tab_memtable_mark(struct tab_memtable *memtable, struct base_bytes key)
{
    /* Most keys cannot lower their prefix's mark, whatever their kind, and need no parsing. */
    const tab_prefix_mark *last = memtable->marked;
    if (last && last->prefix.len && tab_key_cell_time(key) >= last->unmerged_us &&
        base_bytes_starts_with(key, ch_bytes_of(last->prefix)))
        return;
    tab_prefix_mark mark = { .prefix = ch_data_of(tab_key_prefix(key)) };
    struct tab_key parsed;
    if (!mark.prefix.len || !tab_key_parse(key, &parsed) || parsed.kind != TAB_CELL)
        return;
    mark.unmerged_us = MAX(parsed.timestamp_us, 1);
    tab_marks_add(&memtable->marks, &mark, &memtable->arena);
    memtable->marked = tab_mark_find(&memtable->marks, ch_bytes_of(mark.prefix));
}

const tab_prefix_marks *tab_memtable_marks(const struct tab_memtable *memtable)
{
    return &memtable->marks;
}

void tab_memtable_note(struct tab_memtable *memtable, uint64_t seq, uint64_t segment)
{
    if (seq > memtable->seq_max)
        memtable->seq_max = seq;
    if (segment < memtable->segment)
        memtable->segment = segment;
}

void tab_memtable_set_begun_us(struct tab_memtable *memtable, int64_t time_us)
{
    memtable->begun_us = time_us;
}

int64_t tab_memtable_begun_us(const struct tab_memtable *memtable)
{
    return memtable->begun_us;
}

size_t tab_memtable_bytes(const struct tab_memtable *memtable)
{
    return memtable->arena.bytes;
}

size_t tab_memtable_bytes_once(struct tab_memtable *memtable, uint64_t round)
{
    bool counted = memtable->round == round;
    memtable->round = round;
    return counted ? 0 : memtable->arena.bytes;
}

size_t tab_memtable_used(const struct tab_memtable *memtable)
{
    return memtable->arena.bytes - ((uintptr_t)memtable->arena.end - (uintptr_t)memtable->arena.at);
}

uint64_t tab_memtable_entries(const struct tab_memtable *memtable)
{
    return memtable->entries;
}

bool tab_memtable_empty(const struct tab_memtable *memtable)
{
    return memtable->seq_max == 0 && memtable->entries == 0;
}

uint64_t tab_memtable_seq_max(const struct tab_memtable *memtable)
{
    return memtable->seq_max;
}

uint64_t tab_memtable_segment(const struct tab_memtable *memtable)
{
    return memtable->segment;
}

/* ---- cursor ---- */

struct memtable_iter {
    struct tab_iter base;
    struct tab_memtable *memtable;
    struct node *at;
    int levels;                      /* of `finger`; 0: the cursor has never moved backwards */
    struct node *finger[HEIGHT_MAX]; /* the path of its last search */
};

static void show(struct memtable_iter *iter, struct node *node)
{
    iter->at = node;
    iter->base.valid = node != NULL && node != iter->memtable->head;
    if (iter->base.valid) {
        __builtin_prefetch(NEXT(node, 0));
        iter->base.key = node_key(node);
        iter->base.value = base_bytes(node->data + node->key_len, node->value_len);
    }
}

/* As find_before, by a finger search. Nodes have no backward links, but a key near the last one
 * costs only a few comparisons. */
static struct node *find_near(struct memtable_iter *iter, struct base_bytes key)
{
    struct node *head = iter->memtable->head;
    for (int level = 0; level < iter->levels; level++) {
        struct node *at = iter->finger[level];
        if ((at == head || is_before(at, key)) && !is_before(NEXT(at, level), key))
            return descend(at, level, key, iter->finger);
    }
    iter->levels = iter->memtable->height;
    return descend(head, iter->levels, key, iter->finger);
}

static void iter_seek(struct tab_iter *base, struct base_bytes key)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    show(iter, NEXT(iter->levels ? find_near(iter, key) : find_before(iter->memtable, key), 0));
}

static void iter_seek_before(struct tab_iter *base, struct base_bytes key)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    show(iter, find_near(iter, key));
}

static void iter_seek_last(struct tab_iter *base)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    struct node *at = iter->memtable->head;
    for (int level = iter->memtable->height - 1; level >= 0; level--)
        while (NEXT(at, level))
            at = NEXT(at, level);
    show(iter, at);
}

static void iter_next(struct tab_iter *base)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    show(iter, NEXT(iter->at, 0));
}

static void iter_skip_older(struct tab_iter *base, uint64_t seq)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    struct node *at = iter->at;
    while (at && tab_key_seq(node_key(at)) < seq) {
        int level = at->height - 1;
        while (level > 0 && NEWEST(at, level) >= seq)
            level--;
        at = NEXT(at, level);
    }
    show(iter, at);
}

/* The cursor has searched for `key`, and found a node that is older than `seq`. Returns the first
 * node on that search's path from which all entries up to `key` are older too. The links of the
 * head have no bounds. */
static struct node *first_of_older(const struct memtable_iter *iter, struct base_bytes key,
                                   uint64_t seq)
{
    struct node *first = iter->finger[0];
    for (int level = 1; level < iter->levels; level++) {
        struct node *at = iter->finger[level];
        /* A put may have shortened the link since the path was found. */
        if (at == iter->memtable->head || NEWEST(at, level) >= seq ||
            is_before(NEXT(at, level), key))
            break;
        first = at;
    }
    return first;
}

static void iter_skip_older_backwards(struct tab_iter *base, uint64_t seq, struct base_bytes key)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    struct node *at = iter->at;
    struct base_bytes searched = BASE_BYTES_EMPTY;
    BASE_ASSERT(base->valid);
    while (at != iter->memtable->head && !is_before(at, key) && tab_key_seq(node_key(at)) < seq) {
        struct node *first = searched.len ? first_of_older(iter, searched, seq) : at;
        searched = is_before(first, key) ? key : node_key(first);
        at = find_near(iter, searched);
    }
    show(iter, at);
}

static void iter_free(struct tab_iter *base)
{
    struct memtable_iter *iter = (struct memtable_iter *)base;
    tab_memtable_unref(iter->memtable);
    free(iter);
}

struct tab_iter *tab_memtable_iter(struct tab_memtable *memtable)
{
    static const struct tab_iter_ops ops = { .seek = iter_seek,
                                             .seek_before = iter_seek_before,
                                             .seek_last = iter_seek_last,
                                             .next = iter_next,
                                             .free = iter_free,
                                             .skip_older = iter_skip_older,
                                             .skip_older_backwards = iter_skip_older_backwards };
    struct memtable_iter *iter = base_calloc(1, sizeof(*iter));
    iter->base.ops = &ops;
    iter->base.seq_max = memtable->newest;
    iter->memtable = tab_memtable_ref(memtable);
    return &iter->base;
}
