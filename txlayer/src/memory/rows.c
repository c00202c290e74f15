/* rows.c: see rows.h. A hash table with linear probing finds every row. A row is in one of three
 * states:
 * - It has unapplied versions. It is *held*: it cannot be evicted, and scans must see it.
 * - It is applied, but a scan may have read the table before that. It is still held, and on the
 *   list `pinned`.
 * - It is only cached. It is on its pool's list `uses`, and is evicted from that list's old end.
 *
 * Scans walk a red-black tree of held rows. Most rows of a load or an index build are applied
 * before any scan comes near them. So a held row waits on the list `unsorted` until one does. */
#include "rows.h"

#include <stdlib.h>
#include <sys/param.h>

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

#include "base/codec.h"
#include "slabs.h"

enum {
    VERSIONS_KEPT = 4, /* applied versions a row keeps, for reads a little in the past */
    BUCKETS_MIN = 64,
    /* A hash table of this size never shrinks, because the rows of each bulk commit refill it. */
    BUCKETS_KEPT = 1 << 16,
    BUCKETS_PER_ROW_MAX = 8, /* A larger table shrinks when it is emptier than this. */
    PREFETCHED_MAX = 8,
    UNSORTED_MAX = 32768, /* rows that one scan may have to sort */
    SORTING_GROUPS = 16,  /* after such a scan, writers sort for so many groups of applies */
    BARE_SHARE = 8,       /* POOL_BARE may have this part of a byte limit */
    EVEN_SHARE = 8,       /* The maps divide this part of the cache evenly. */
    /* A map loses at most so much before the oldest rows of all maps are compared again. */
    EVICTED_BYTES_MAX = 32 << 10,
};

/* What brought a row into memory decides how long it is cached. */
enum pool {
    POOL_BULK, /* A bulk commit did. The row leaves as soon as it is not held. */
    /* A write without a value did: a delete or an index entry. These are most writes, and hardly a
     * get asks for them, so they must not evict the others. Scans of gaps soon do (D2). */
    POOL_BARE,
    POOL_MAIN, /* These rows leave in any order, so they are not in slabs. */
    POOLS,
};

struct row;
struct txn__version {
    struct txn__version *older;
    struct row *row;
    uint64_t timestamp, group; /* group: the group of applies that wrote it to the table */
    uint64_t known_at;         /* its timestamp, or that of the read that filled it in */
    uint32_t len;
    bool applied, is_delete;
    uint8_t value[];
};

struct row {
    TAILQ_ENTRY(row) use;
    struct txn__version *newest;
    uint32_t version_count, unapplied;
    uint64_t hash;
    union {
        RB_ENTRY(row) tree;       /* next to the key, which a search reads with it */
        TAILQ_ENTRY(row) waiting; /* in `unsorted` */
        uint64_t used_at;         /* It orders a row that is only cached, by the cache's `uses`. */
    };
    uint32_t len;
    bool held, in_tree;
    uint8_t pool;
    uint8_t key[];
};
RB_HEAD(row_tree, row);
TAILQ_HEAD(use_list, row);

struct bucket {
    uint64_t hash;
    struct row *row; /* NULL: it is free */
};

struct txn__rows {
    struct txn__row_cache *cache;
    struct txn__rows *next; /* This is the cache's next map. */
    size_t counted[POOLS];  /* The cache's sums include so many bytes of each pool. */
    struct row_tree tree;
    struct row *last, *after_last; /* the tree's newest row and its successor; `last` may be NULL */
    struct use_list unsorted;      /* the held rows that are not in the tree, oldest first */
    size_t unsorted_count;
    struct base_buf low, high; /* their keys are between these, inclusive */
    uint64_t sorting_until;    /* before this group of applies, rows enter the tree at once */
    struct bucket *buckets;    /* a power of two of them, at most three quarters in use */
    size_t bucket_count, count, counts[POOLS];
    uint64_t seed;
    struct use_list pinned;             /* first applied first */
    struct use_list uses[POOLS];        /* last used first */
    struct txn__pin pins;               /* ring, oldest after the head */
    struct txn__slabs slabs[POOL_MAIN]; /* of the other pools */
    size_t main_bytes;
    size_t unapplied_bytes;
    uint64_t evicted, group; /* group: the last finished group of applies */
};

static struct base_bytes key_of(const struct row *row)
{
    return base_bytes(row->key, row->len);
}

static int row_cmp(struct row *a, struct row *b)
{
    return base_bytes_cmp(key_of(a), key_of(b));
}

RB_GENERATE_INTERNAL(row_tree, row, tree, row_cmp, __attribute__((unused)) static)

/* A large commit's rows are sorted, so a row often belongs right after the one before it. */
static void tree_add(struct txn__rows *rows, struct row *row)
{
    struct row *last = rows->last, *after = rows->after_last, *parent = NULL;
    struct row **link = &RB_ROOT(&rows->tree);
    if (last && row_cmp(last, row) < 0 && (!after || row_cmp(row, after) < 0)) {
        parent = after && RB_RIGHT(last, tree) ? after : last;
        link = parent == last ? &RB_RIGHT(last, tree) : &RB_LEFT(after, tree);
        BASE_ASSERT(!*link);
    } else {
        for (after = NULL; *link;) {
            parent = *link;
            bool below = row_cmp(row, parent) < 0;
            after = below ? parent : after;
            link = below ? &RB_LEFT(parent, tree) : &RB_RIGHT(parent, tree);
        }
    }
    RB_SET(row, parent, tree);
    *link = row;
    row_tree_RB_INSERT_COLOR(&rows->tree, row);
    row->in_tree = true;
    rows->last = row;
    rows->after_last = after;
}

static void hold(struct txn__rows *rows, struct row *row)
{
    row->held = true;
    if (rows->group < rows->sorting_until || rows->unsorted_count == UNSORTED_MAX)
        return tree_add(rows, row);
    if (!rows->unsorted_count || base_bytes_cmp(key_of(row), base_buf_bytes(&rows->low)) < 0)
        base_buf_set(&rows->low, key_of(row));
    if (!rows->unsorted_count || base_bytes_cmp(key_of(row), base_buf_bytes(&rows->high)) > 0)
        base_buf_set(&rows->high, key_of(row));
    TAILQ_INSERT_TAIL(&rows->unsorted, row, waiting);
    rows->unsorted_count++;
}

static void release(struct txn__rows *rows, struct row *row)
{
    if (row->in_tree) {
        RB_REMOVE(row_tree, &rows->tree, row);
        rows->last = NULL;
    } else {
        TAILQ_REMOVE(&rows->unsorted, row, waiting);
        rows->unsorted_count--;
    }
    row->held = row->in_tree = false;
}

/* Makes sure that the tree has all held rows in [start, end). */
static void sort_range(struct txn__rows *rows, struct base_bytes start, struct base_bytes end)
{
    if (!rows->unsorted_count || base_bytes_cmp(end, base_buf_bytes(&rows->low)) <= 0 ||
        base_bytes_cmp(start, base_buf_bytes(&rows->high)) > 0)
        return;
    for (struct row *row; (row = TAILQ_FIRST(&rows->unsorted));) {
        TAILQ_REMOVE(&rows->unsorted, row, waiting);
        tree_add(rows, row);
    }
    rows->unsorted_count = 0;
    rows->sorting_until = rows->group + SORTING_GROUPS;
}

/* The first bucket for a hash that holds `row`, which may be NULL. */
static size_t bucket_of(const struct txn__rows *rows, uint64_t hash, const struct row *row)
{
    size_t mask = rows->bucket_count - 1, at = hash & mask;
    while (rows->buckets[at].row != row)
        at = (at + 1) & mask;
    return at;
}

/* Moves later rows back into the hole, unless that would put them before their own bucket. */
static void bucket_remove(struct txn__rows *rows, const struct row *row)
{
    size_t mask = rows->bucket_count - 1, hole = bucket_of(rows, row->hash, row);
    for (size_t at = (hole + 1) & mask; rows->buckets[at].row; at = (at + 1) & mask)
        if (((at - rows->buckets[at].hash) & mask) >= ((at - hole) & mask)) {
            rows->buckets[hole] = rows->buckets[at];
            hole = at;
        }
    rows->buckets[hole].row = NULL;
}

static void buckets_make(struct txn__rows *rows, size_t count)
{
    struct bucket *old = rows->buckets;
    size_t old_count = rows->bucket_count;
    rows->buckets = base_calloc(count, sizeof(*rows->buckets));
    rows->bucket_count = count;
    for (size_t i = 0; i < old_count; i++)
        if (old[i].row)
            rows->buckets[bucket_of(rows, old[i].hash, NULL)] = old[i];
    free(old);
}

static uint64_t hash_of(const struct txn__rows *rows, struct base_bytes key)
{
    return base_hash(key.data, key.len, rows->seed);
}

static const struct bucket *home_of(const struct txn__rows *rows, uint64_t hash)
{
    return &rows->buckets[hash & (rows->bucket_count - 1)];
}

void txn__rows_prefetch(const struct txn__rows *rows, struct base_bytes key)
{
    __builtin_prefetch(home_of(rows, hash_of(rows, key)));
}

/* The row with the key, or NULL. */
static struct row *find(const struct txn__rows *rows, struct base_bytes key, uint64_t hash)
{
    size_t mask = rows->bucket_count - 1;
    for (size_t at = hash & mask;; at = (at + 1) & mask) {
        const struct bucket *bucket = &rows->buckets[at];
        if (!bucket->row || (bucket->hash == hash && base_bytes_eq(key_of(bucket->row), key)))
            return bucket->row;
    }
}

struct txn__rows *txn__rows_new(struct txn__row_cache *cache, uint64_t evicted, uint64_t seed)
{
    struct txn__rows *rows = base_calloc(1, sizeof(*rows));
    RB_INIT(&rows->tree);
    TAILQ_INIT(&rows->pinned);
    TAILQ_INIT(&rows->unsorted);
    for (size_t pool = 0; pool < POOLS; pool++)
        TAILQ_INIT(&rows->uses[pool]);
    rows->pins.before = rows->pins.after = &rows->pins;
    rows->cache = cache;
    rows->next = cache->maps;
    cache->maps = rows;
    cache->map_count++;
    rows->evicted = evicted;
    rows->seed = seed;
    buckets_make(rows, BUCKETS_MIN);
    return rows;
}

static size_t version_bytes(const struct txn__version *version)
{
    return sizeof(*version) + version->len;
}

static size_t row_bytes(const struct row *row)
{
    return sizeof(*row) + row->len;
}

static void *pool_alloc(struct txn__rows *rows, enum pool pool, size_t size)
{
    if (pool != POOL_MAIN)
        return txn__slabs_alloc(&rows->slabs[pool], size);
    rows->main_bytes += size;
    return base_malloc(size);
}

static void pool_free(struct txn__rows *rows, enum pool pool, void *object, size_t size)
{
    if (pool != POOL_MAIN)
        return txn__slabs_free(&rows->slabs[pool], object);
    rows->main_bytes -= size;
    free(object);
}

static size_t pool_bytes(const struct txn__rows *rows, enum pool pool)
{
    return rows->counts[pool] * sizeof(struct bucket) +
           (pool == POOL_MAIN ? rows->main_bytes : rows->slabs[pool].bytes);
}

/* Brings the cache's sums up to date with this map. */
static void recount(struct txn__rows *rows)
{
    size_t bare_bytes = pool_bytes(rows, POOL_BARE), main_bytes = pool_bytes(rows, POOL_MAIN);
    rows->cache->bare_bytes += bare_bytes - rows->counted[POOL_BARE];
    rows->cache->main_bytes += main_bytes - rows->counted[POOL_MAIN];
    rows->counted[POOL_BARE] = bare_bytes;
    rows->counted[POOL_MAIN] = main_bytes;
}

/* Makes a row the last of its pool to be evicted. It must be on no list. */
static void note_use(struct txn__rows *rows, struct row *row)
{
    BASE_ASSERT(!row->held); /* A held row needs the place of `used_at` for its links. */
    row->used_at = ++rows->cache->uses;
    TAILQ_INSERT_HEAD(&rows->uses[row->pool], row, use);
}

static void row_free(struct txn__rows *rows, struct row *row)
{
    for (struct txn__version *version = row->newest, *older; version; version = older) {
        older = version->older;
        pool_free(rows, row->pool, version, version_bytes(version));
    }
    rows->count--;
    rows->counts[row->pool]--;
    pool_free(rows, row->pool, row, row_bytes(row));
}

void txn__rows_free(struct txn__rows *rows)
{
    if (!rows)
        return;
    for (size_t i = 0; i < rows->bucket_count; i++)
        if (rows->buckets[i].row)
            row_free(rows, rows->buckets[i].row);
    recount(rows);
    struct txn__rows **link = &rows->cache->maps;
    while (*link != rows)
        link = &(*link)->next;
    *link = rows->next;
    rows->cache->map_count--;
    base_buf_free(&rows->low);
    base_buf_free(&rows->high);
    free(rows->buckets);
    free(rows);
}

static struct row *row_new(struct txn__rows *rows, struct base_bytes key, uint64_t hash,
                           enum pool pool)
{
    struct row *row = pool_alloc(rows, pool, sizeof(*row) + key.len);
    *row = (struct row){ .len = (uint32_t)key.len, .hash = hash, .pool = (uint8_t)pool };
    if (key.len)
        memcpy(row->key, key.data, key.len);
    rows->counts[pool]++;
    if (++rows->count > rows->bucket_count / 4 * 3)
        buckets_make(rows, 2 * rows->bucket_count);
    rows->buckets[bucket_of(rows, hash, NULL)] = (struct bucket){ hash, row };
    return row;
}

static bool is_sparse(const struct txn__rows *rows)
{
    return rows->bucket_count > MAX(BUCKETS_KEPT, rows->count * BUCKETS_PER_ROW_MAX);
}

/* False: it is not applied, or pinned. */
static bool evict_row(struct txn__rows *rows, struct row *row)
{
    if (row->held)
        return false;
    if (row->newest->timestamp > rows->evicted)
        rows->evicted = row->newest->timestamp;
    TAILQ_REMOVE(&rows->uses[row->pool], row, use);
    bucket_remove(rows, row);
    row_free(rows, row);
    /* No limit counts empty buckets, and each map in turn may have had the whole cache. */
    if (is_sparse(rows))
        buckets_make(rows, rows->bucket_count / 2);
    return true;
}

static struct txn__version *version_new(struct txn__rows *rows, struct row *row, uint64_t timestamp,
                                        bool is_delete, struct base_bytes value)
{
    struct txn__version *version = pool_alloc(rows, row->pool, sizeof(*version) + value.len);
    *version = (struct txn__version){ .older = row->newest,
                                      .row = row,
                                      .timestamp = timestamp,
                                      .known_at = timestamp,
                                      .is_delete = is_delete,
                                      .len = (uint32_t)value.len };
    if (value.len)
        memcpy(version->value, value.data, value.len);
    row->newest = version;
    row->version_count++;
    return version;
}

/* The last group of applies that had ended before every running scan began. */
static uint64_t evictable_group(const struct txn__rows *rows)
{
    return rows->pins.after == &rows->pins ? UINT64_MAX : rows->pins.after->group;
}

/* Drops the oldest versions of a frequently written row, down to VERSIONS_KEPT, as far as they are
 * applied and unpinned. */
static void row_shorten(struct txn__rows *rows, struct row *row)
{
    uint64_t group = evictable_group(rows);
    struct txn__version *keep = row->newest;
    for (size_t i = 1; i < VERSIONS_KEPT && keep; i++)
        keep = keep->older;
    if (!keep)
        return;
    /* Versions are applied in order: all below an applied and unpinned one are so too. */
    while (keep->older && !(keep->older->applied && keep->older->group <= group))
        keep = keep->older;
    for (struct txn__version *gone = keep->older, *older; gone; gone = older) {
        older = gone->older;
        row->version_count--;
        pool_free(rows, row->pool, gone, version_bytes(gone));
    }
    keep->older = NULL;
}

struct txn__version *txn__rows_put(struct txn__rows *rows, struct base_bytes key,
                                   uint64_t timestamp, bool is_delete, struct base_bytes value,
                                   bool bulk)
{
    uint64_t hash = hash_of(rows, key);
    struct row *row = find(rows, key, hash);
    /* A loader has looked for each row that it adds. That is no reason to cache the row. And a
     * deleted row that gets a value again belongs in the main pool. */
    bool misplaced = row && (bulk ? !row->newest->timestamp : value.len && row->pool == POOL_BARE);
    if (!row || (misplaced && evict_row(rows, row)))
        row = row_new(rows, key, hash, bulk ? POOL_BULK : value.len ? POOL_MAIN : POOL_BARE);
    else if (!row->unapplied)
        TAILQ_REMOVE(row->held ? &rows->pinned : &rows->uses[row->pool], row, use);
    BASE_ASSERT(!row->newest || row->newest->timestamp < timestamp);
    if (!row->held)
        hold(rows, row);
    struct txn__version *version = version_new(rows, row, timestamp, is_delete, value);
    row->unapplied++;
    rows->unapplied_bytes += version_bytes(version) + key.len;
    if (row->version_count > 2 * VERSIONS_KEPT)
        row_shorten(rows, row);
    return version;
}

void txn__rows_applied(struct txn__rows *rows, struct txn__version *version)
{
    struct row *row = version->row;
    BASE_ASSERT(!version->applied && row->unapplied > 0);
    version->applied = true;
    version->group = rows->group + 1;
    rows->unapplied_bytes -= version_bytes(version) + row->len;
    if (--row->unapplied == 0)
        TAILQ_INSERT_TAIL(&rows->pinned, row, use);
}

/* Evicts a pool's rows down to `bytes_max`. It prefetches the buckets of those that come next. */
static void evict_pool(struct txn__rows *rows, enum pool pool, size_t bytes_max)
{
    struct row *row = TAILQ_LAST(&rows->uses[pool], use_list), *ahead = row, *next;
    for (size_t distance = 0; row && pool_bytes(rows, pool) > bytes_max; row = next, distance--) {
        for (int i = 0; i < 2 && ahead && distance < PREFETCHED_MAX; i++, distance++) {
            __builtin_prefetch(home_of(rows, ahead->hash));
            ahead = TAILQ_PREV(ahead, use_list, use);
        }
        next = TAILQ_PREV(row, use_list, use);
        evict_row(rows, row);
    }
}

/* Of the maps whose pool has more than `spared` bytes, the one with the row that was used longest
 * ago. NULL: none of them has a row that may leave. */
static struct txn__rows *oldest_map(const struct txn__row_cache *cache, enum pool pool,
                                    size_t spared)
{
    struct txn__rows *oldest = NULL;
    uint64_t used_at = UINT64_MAX;
    for (struct txn__rows *map = cache->maps; map; map = map->next) {
        const struct row *row = TAILQ_LAST(&map->uses[pool], use_list);
        if (row && pool_bytes(map, pool) > spared && row->used_at < used_at) {
            oldest = map;
            used_at = row->used_at;
        }
    }
    return oldest;
}

/* Evicts from a pool of all maps that share a cache with `rows`, down to `bytes_max` in all. */
static void evict_shared(struct txn__rows *rows, enum pool pool, size_t bytes_max)
{
    struct txn__row_cache *cache = rows->cache;
    const size_t *sum = pool == POOL_BARE ? &cache->bare_bytes : &cache->main_bytes;
    while (*sum > bytes_max) {
        size_t spared = bytes_max / EVEN_SHARE / cache->map_count;
        struct txn__rows *map = oldest_map(cache, pool, spared);
        if (!map)
            return;
        size_t bytes = pool_bytes(map, pool), step = MIN(*sum - bytes_max, EVICTED_BYTES_MAX);
        evict_pool(map, pool, bytes - MIN(step, bytes - spared));
        recount(map);
        cache->displaced += map != rows;
    }
}

/* POOL_MAIN gets what POOL_BARE leaves of a limit. */
static size_t main_max(size_t bytes_max, size_t bare_bytes)
{
    return bytes_max - MIN(bare_bytes, bytes_max / BARE_SHARE);
}

/* Releases the rows that no scan needs, and evicts down to the byte limits. */
static void evict(struct txn__rows *rows)
{
    const struct txn__row_cache *cache = rows->cache;
    struct row *row = TAILQ_FIRST(&rows->pinned), *next;
    for (; row && row->newest->group <= evictable_group(rows); row = next) {
        next = TAILQ_NEXT(row, use);
        release(rows, row);
        TAILQ_REMOVE(&rows->pinned, row, use);
        note_use(rows, row);
    }
    evict_pool(rows, POOL_BULK, 0);
    evict_pool(rows, POOL_BARE, cache->map_bytes_max / BARE_SHARE);
    evict_pool(rows, POOL_MAIN, main_max(cache->map_bytes_max, pool_bytes(rows, POOL_BARE)));
    recount(rows);
    evict_shared(rows, POOL_BARE, cache->bytes_max / BARE_SHARE);
    evict_shared(rows, POOL_MAIN, main_max(cache->bytes_max, cache->bare_bytes));
}

bool txn__rows_shrink(struct txn__rows *rows, size_t bytes)
{
    size_t count = rows->count;
    BASE_ASSERT(bytes > 0);
    for (enum pool pool = POOL_BARE; pool <= POOL_MAIN; pool++)
        evict_pool(rows, pool, pool_bytes(rows, pool) - MIN(bytes, pool_bytes(rows, pool)));
    recount(rows);
    return rows->count < count;
}

bool txn__rows_has_room(const struct txn__rows *rows, size_t bytes)
{
    const struct txn__row_cache *cache = rows->cache;
    return txn__rows_bytes(rows) + bytes < cache->map_bytes_max &&
           cache->bare_bytes + cache->main_bytes + bytes < cache->bytes_max;
}

void txn__rows_applied_all(struct txn__rows *rows)
{
    rows->group++;
    evict(rows);
}

static const struct txn__version *seen_at(const struct row *row, uint64_t timestamp,
                                          struct txn__seen *seen)
{
    const struct txn__version *version = row->newest;
    while (version && version->timestamp > timestamp)
        version = version->older;
    if (!version)
        return NULL;
    *seen = (struct txn__seen){ .found = !version->is_delete,
                                .timestamp = version->timestamp,
                                .value = base_bytes(version->value, version->len) };
    return version;
}

bool txn__rows_get(struct txn__rows *rows, struct base_bytes key, uint64_t timestamp,
                   uint64_t since, struct txn__seen *seen)
{
    struct row *row = find(rows, key, hash_of(rows, key));
    if (!row || (row->newest->known_at < since && evict_row(rows, row)))
        return false;
    const struct txn__version *version = seen_at(row, timestamp, seen);
    if (!version || version->known_at < since)
        return false;
    if (!row->held) {
        TAILQ_REMOVE(&rows->uses[row->pool], row, use);
        note_use(rows, row);
    }
    return true;
}

void txn__rows_fill(struct txn__rows *rows, struct base_bytes key, uint64_t timestamp,
                    const struct txn__seen *seen)
{
    uint64_t hash = hash_of(rows, key);
    if (timestamp < rows->evicted || seen->timestamp > timestamp || find(rows, key, hash))
        return;
    struct row *row = row_new(rows, key, hash, POOL_MAIN);
    struct txn__version *version =
        version_new(rows, row, seen->timestamp, !seen->found, seen->value);
    version->applied = true;
    version->known_at = timestamp;
    note_use(rows, row);
    evict(rows);
}

void txn__rows_pin(struct txn__rows *rows, struct txn__pin *pin)
{
    pin->group = rows->group;
    pin->after = &rows->pins;
    pin->before = rows->pins.before;
    pin->before->after = pin;
    rows->pins.before = pin;
}

void txn__rows_unpin(struct txn__rows *rows, struct txn__pin *pin)
{
    pin->before->after = pin->after;
    pin->after->before = pin->before;
    evict(rows);
}

static struct row *within(struct row *row, bool descending, struct base_bytes to)
{
    return row && (base_bytes_cmp(key_of(row), to) >= 0) == descending ? row : NULL;
}

static struct row *first_row(struct txn__rows *rows, bool descending, struct base_bytes from,
                             struct base_bytes to)
{
    struct row *first = NULL;
    sort_range(rows, descending ? to : from, descending ? from : to);
    for (struct row *at = RB_ROOT(&rows->tree); at;) {
        bool below = base_bytes_cmp(key_of(at), from) < 0;
        if (below == descending)
            first = at;
        at = below ? RB_RIGHT(at, tree) : RB_LEFT(at, tree);
    }
    return within(first, descending, to);
}

static struct row *next_row(struct txn__rows *rows, struct row *at, bool descending,
                            struct base_bytes to)
{
    at = descending ? RB_PREV(row_tree, &rows->tree, at) : RB_NEXT(row_tree, &rows->tree, at);
    return within(at, descending, to);
}

static bool cursor_settle(struct txn__rows_cursor *cursor, struct row *at)
{
    while (at && !seen_at(at, cursor->timestamp, &cursor->seen))
        at = next_row(cursor->rows, at, cursor->descending, cursor->to);
    if (at)
        cursor->key = key_of(at);
    cursor->row = at;
    return at != NULL;
}

bool txn__rows_first(struct txn__rows_cursor *cursor, struct base_bytes from)
{
    return cursor_settle(cursor, first_row(cursor->rows, cursor->descending, from, cursor->to));
}

bool txn__rows_next(struct txn__rows_cursor *cursor)
{
    return cursor_settle(cursor,
                         next_row(cursor->rows, cursor->row, cursor->descending, cursor->to));
}

void txn__rows_walk(struct txn__rows *rows, const struct txn__rows_walk *walk)
{
    struct row *at = first_row(rows, walk->descending, walk->from, walk->to);
    for (; at; at = next_row(rows, at, walk->descending, walk->to)) {
        struct txn__seen seen;
        const struct txn__version *version = seen_at(at, walk->timestamp, &seen);
        bool known = version && (!version->applied || version->known_at >= walk->since);
        if (!walk->visit(walk->self, key_of(at), known ? &seen : NULL, !known || version->applied))
            return;
    }
}

size_t txn__rows_bytes(const struct txn__rows *rows)
{
    return pool_bytes(rows, POOL_BULK) + pool_bytes(rows, POOL_BARE) + pool_bytes(rows, POOL_MAIN);
}

size_t txn__rows_unapplied(const struct txn__rows *rows)
{
    return rows->unapplied_bytes;
}

size_t txn__rows_unsorted(const struct txn__rows *rows)
{
    return rows->unsorted_count;
}

void txn__rows_check(const struct txn__rows *rows)
{
    size_t bytes[POOLS] = { 0 }, unapplied_bytes = 0, in_tree = 0, unsorted = 0;
    struct row *row, *last = NULL;
    RB_FOREACH(row, row_tree, (struct row_tree *)&rows->tree)
    {
        BASE_ASSERT(row->held && row->in_tree && (!last || row_cmp(last, row) < 0));
        in_tree++;
        last = row;
    }
    for (size_t i = 0; i < rows->bucket_count; i++) {
        size_t versions = 0, unapplied = 0;
        row = rows->buckets[i].row;
        if (!row)
            continue;
        BASE_ASSERT(find(rows, key_of(row), hash_of(rows, key_of(row))) == row);
        for (struct txn__version *version = row->newest; version; version = version->older) {
            BASE_ASSERT(!version->older || version->older->timestamp < version->timestamp);
            bytes[row->pool] += version_bytes(version);
            versions++;
            unapplied += !version->applied;
            unapplied_bytes += version->applied ? 0 : version_bytes(version) + row->len;
        }
        BASE_ASSERT(versions == row->version_count && unapplied == row->unapplied);
        BASE_ASSERT(versions && (row->held || (!unapplied && row->pool != POOL_BULK)));
        bytes[row->pool] += row_bytes(row);
        unsorted += row->held && !row->in_tree;
        in_tree -= row->in_tree;
    }
    for (size_t pool = 0; pool < POOL_MAIN; pool++)
        BASE_ASSERT(bytes[pool] ? bytes[pool] < rows->slabs[pool].bytes : !pool_bytes(rows, pool));
    BASE_ASSERT(!in_tree && unsorted == rows->unsorted_count && !is_sparse(rows));
    size_t bare_sum = 0, main_sum = 0;
    for (const struct txn__rows *map = rows->cache->maps; map; map = map->next) {
        bare_sum += map->counted[POOL_BARE];
        main_sum += map->counted[POOL_MAIN];
    }
    BASE_ASSERT(bare_sum == rows->cache->bare_bytes && main_sum == rows->cache->main_bytes);
    BASE_ASSERT(bytes[POOL_MAIN] == rows->main_bytes && unapplied_bytes == rows->unapplied_bytes);
}
