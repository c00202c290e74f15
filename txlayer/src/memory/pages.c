/* pages.c: see pages.h. A hash table by the scan's range and limits, and a list by last use. */
#include "pages.h"

#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include <bsd/sys/queue.h>

#include "base/codec.h"

enum { UPKEEP_BYTES = 48 }; /* of a cached page: its share of the buckets, and malloc's header */

struct cached {
    UT_hash_handle hh;
    TAILQ_ENTRY(cached) use;
    uint64_t timestamp;       /* the newest one at which the page is known to be right */
    size_t count, page_bytes; /* as in struct txn__page */
    size_t name_len, rows_len;
    uint8_t bytes[]; /* its name; then its rows, packed */
};
TAILQ_HEAD(use_list, cached);

struct txn__pages {
    struct cached *all;
    struct use_list uses; /* last used first */
    struct base_buf name; /* of the scan at hand */
    unsigned hash;        /* of that name */
    size_t bytes, bytes_max;
    uint64_t seed;
};

struct txn__pages *txn__pages_new(size_t bytes_max, uint64_t seed)
{
    struct txn__pages *pages = base_calloc(1, sizeof(*pages));
    TAILQ_INIT(&pages->uses);
    pages->bytes_max = bytes_max;
    pages->seed = seed;
    return pages;
}

static size_t bytes_of(const struct cached *cached)
{
    return sizeof(*cached) + UPKEEP_BYTES + cached->name_len + cached->rows_len;
}

static void evict(struct txn__pages *pages, struct cached *cached)
{
    BASE_ASSERT(pages->all);
    HASH_DEL(pages->all, cached);
    TAILQ_REMOVE(&pages->uses, cached, use);
    pages->bytes -= bytes_of(cached);
    free(cached);
}

void txn__pages_free(struct txn__pages *pages)
{
    while (pages->all)
        evict(pages, pages->all);
    base_buf_free(&pages->name);
    free(pages);
}

/* Also sets pages->name and pages->hash. */
static struct cached *find(struct txn__pages *pages, const struct txn__page_scan *scan,
                           const struct txn__page *page)
{
    const uint64_t numbers[] = { scan->owner, page->row_max, page->byte_max,
                                 page->prefix << 3U | (scan->partial ? 4U : 0U) |
                                     (scan->descending ? 2U : 0U) | (page->keys_only ? 1U : 0U) };
    struct base_buf *name = &pages->name;
    struct cached *cached = NULL;
    base_buf_set(name, base_bytes(numbers, sizeof(numbers)));
    base_buf_put_lenbytes(name, scan->low);
    base_buf_put_bytes(name, scan->high);
    pages->hash = (unsigned)base_hash(name->data, name->len, pages->seed);
    HASH_FIND_BYHASHVALUE(hh, pages->all, name->data, name->len, pages->hash, cached);
    return cached;
}

/* The timestamp from which the page's part of the range is unchanged, or a greater one. */
static uint64_t unchanged_since(const struct txn__page_scan *scan, const struct txn__page *page)
{
    struct base_bytes low = scan->low;
    struct base_bytes high = scan->high;
    if (txn__page_full(page)) { /* what lies behind its last row does not matter */
        struct base_bytes last = page->rows[page->count - 1].key;
        uint8_t *full = base_arena_calloc(page->arena, page->prefix + last.len + 1, 1);
        memcpy(full, low.data, page->prefix);
        memcpy(full + page->prefix, last.data, last.len);
        *(scan->descending ? &low : &high) =
            base_bytes(full, page->prefix + last.len + !scan->descending);
    }
    uint64_t written = txn__conflict_range(scan->conflict, low, high);
    uint64_t floor = txn__conflict_floor(scan->conflict);
    return written > floor ? written : floor;
}

void txn__pages_drop(struct txn__pages *pages, const struct txn__page_scan *scan,
                     const struct txn__page *page)
{
    struct cached *cached = find(pages, scan, page);
    if (cached)
        evict(pages, cached);
}

void txn__pages_put(struct txn__pages *pages, const struct txn__page_scan *scan,
                    const struct txn__page *page)
{
    if (page->bytes > MIN(pages->bytes_max / TXN__PAGES_SHARE, TXN__CACHED_PAGE_BYTES_MAX) ||
        unchanged_since(scan, page) > scan->timestamp)
        return;
    txn__pages_drop(pages, scan, page);
    struct base_buf *all = &pages->name;
    size_t name_len = all->len;
    txn__page_pack(page, all);
    struct cached *cached = base_malloc(sizeof(*cached) + all->len);
    *cached = (struct cached){ .timestamp = scan->timestamp,
                               .count = page->count,
                               .page_bytes = page->bytes,
                               .name_len = name_len,
                               .rows_len = all->len - name_len };
    memcpy(cached->bytes, all->data, all->len);
    pages->bytes += bytes_of(cached);
    while (pages->all && pages->bytes > pages->bytes_max)
        evict(pages, TAILQ_LAST(&pages->uses, use_list));
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, pages->all, cached->bytes, name_len, pages->hash, cached);
    TAILQ_INSERT_HEAD(&pages->uses, cached, use);
}

static void copy_rows(const struct cached *cached, struct txn__page *page)
{
    struct base_bytes in =
        base_bytes_dup(page->arena, base_bytes(cached->bytes + cached->name_len, cached->rows_len));
    page->rows = BASE_NEW_ARRAY(page->arena, struct txn__page_row, cached->count);
    page->count = cached->count;
    page->bytes = cached->page_bytes;
    for (size_t i = 0; i < page->count; i++)
        BASE_ASSERT(txn__page_take_row(&in, &page->rows[i]));
}

uint64_t txn__pages_get(struct txn__pages *pages, const struct txn__page_scan *scan,
                        struct txn__page *page)
{
    struct cached *cached = find(pages, scan, page);
    struct txn__page copy = *page;
    if (!cached)
        return 0;
    copy_rows(cached, &copy);
    uint64_t since = unchanged_since(scan, &copy);
    if (since > cached->timestamp) {
        evict(pages, cached);
        return 0;
    }
    if (since > scan->timestamp)
        return 0;
    /* So a page that is in use stays above the rising floor of the conflict index. */
    if (!scan->partial && cached->timestamp < scan->timestamp)
        cached->timestamp = scan->timestamp;
    TAILQ_REMOVE(&pages->uses, cached, use);
    TAILQ_INSERT_HEAD(&pages->uses, cached, use);
    *page = copy;
    return cached->timestamp;
}

size_t txn__pages_bytes(const struct txn__pages *pages)
{
    return pages->bytes;
}
