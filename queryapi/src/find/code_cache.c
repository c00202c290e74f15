/* code_cache.c: see code_cache.h. A page is found by its scan's range, which begins where the page
 * before it ends. Its rows never change, so a search may use it while another replaces it. */
#include "code_cache.h"

#include <sys/param.h>
#include <uthash.h>

#include "base/search.h"
#include "chassis/memory.h"
#include "chassis/sim.h"
#include "index/entries.h"

enum {
    MEMORY_PARTS = 8,
    BYTES_MAX = 1 << 30,
    PAGE_BYTES_MAX = 2 << 20, /* A page that has grown beyond them is scanned again, in parts. */
    CHANGES_MIN = 64,         /* So many changed keys are worth a get, however small the page is. */
};

struct code_page {
    UT_hash_handle hh;
    struct base_bytes name; /* the database, the index, and the scan's range */
    size_t refs, bytes;
    uint64_t timestamp; /* It rises when a search finds the rows unchanged. */
    uint64_t search;    /* the number of the latest search that has used it */
    ch_time used_at;
    bool more;
    struct base_bytes next;
    size_t count;
    struct txn_row rows[]; /* The bytes of all these follow. */
};

struct qry_code_cache {
    struct code_page *pages; /* the least recently used first */
    size_t bytes;
    uint64_t searches;
};

struct qry_code_reader {
    struct qry_walk *walk;
    struct qry_code_cache *cache;
    uint64_t search;
    struct code_page *held; /* The walk has its rows. */
    /* The keys that were written after `since` and up to changes.read_at, from some earlier page's
     * beginning on. */
    struct txn_page changes;
    uint64_t since;
    struct base_arena arena;
};

/* ---- the cache ---- */

static struct base_bytes copy_to(uint8_t **at, struct base_bytes bytes)
{
    struct base_bytes copy = base_bytes(*at, bytes.len);
    if (bytes.len > 0)
        memcpy(*at, bytes.data, bytes.len);
    *at += bytes.len;
    return copy;
}

static struct code_page *page_new(struct base_bytes name, const struct txn_page *from)
{
    size_t bytes = sizeof(struct code_page) + name.len + from->next.len;
    for (size_t i = 0; i < from->count; i++)
        bytes += sizeof(struct txn_row) + from->rows[i].key.len + from->rows[i].value.len;
    struct code_page *page = base_malloc(bytes);
    *page = (struct code_page){ .refs = 1,
                                .bytes = bytes,
                                .timestamp = from->read_at,
                                .more = from->more,
                                .count = from->count };
    uint8_t *at = (uint8_t *)(page->rows + page->count);
    page->name = copy_to(&at, name);
    page->next = copy_to(&at, from->next);
    for (size_t i = 0; i < page->count; i++) {
        page->rows[i] = (struct txn_row){ .key = copy_to(&at, from->rows[i].key) };
        page->rows[i].value = copy_to(&at, from->rows[i].value);
    }
    return page;
}

static void page_drop(struct code_page *page)
{
    if (page && --page->refs == 0)
        free(page);
}

static void forget(struct qry_code_cache *cache, struct code_page *page)
{
    HASH_DEL(cache->pages, page);
    cache->bytes -= page->bytes;
    page_drop(page);
}

static struct code_page *find(struct qry_code_cache *cache, struct base_bytes name)
{
    struct code_page *page;
    HASH_FIND(hh, cache->pages, name.data, name.len, page);
    return page;
}

/* Makes the held page the most recently used, unless the cache has a newer one. A range that
 * exceeds the cache would evict each of its pages before the next search needs it. So a search
 * evicts no page that it has used. */
static void keep_held(struct qry_code_reader *r)
{
    struct ch_env *env = r->walk->request->server->env;
    struct qry_code_cache *cache = r->cache;
    struct code_page *page = r->held, *old = find(cache, page->name);
    size_t most = ch_sim_threshold(env, "queryapi bytes of cached codes", 4096,
                                   ch_memory_share(env, MEMORY_PARTS, BYTES_MAX));
    if (old && old->timestamp > page->timestamp)
        return;
    if (old)
        forget(cache, old);
    page->search = MAX(page->search, r->search);
    page->used_at = ch_now(env);
    /* The txlayer has mostly forgotten what was written since a page's last use so long ago. */
    while (cache->pages &&
           (cache->pages->used_at + TXN_DURATION_S * CH_S < page->used_at ||
            (cache->bytes + page->bytes > most && cache->pages->search < r->search)))
        forget(cache, cache->pages);
    if (cache->bytes + page->bytes > most)
        return;
    page->refs++;
    cache->bytes += page->bytes;
    HASH_ADD_KEYPTR(hh, cache->pages, page->name.data, page->name.len, page);
}

void qry_code_cache_free(struct qry_code_cache *cache)
{
    while (cache && cache->pages)
        forget(cache, cache->pages);
    free(cache);
}

/* ---- bringing a page to the search's timestamp ---- */

static bool knows_changes(const struct qry_code_reader *r, uint64_t cached_at)
{
    const struct txn_page *changes = &r->changes;
    uint64_t timestamp = r->walk->read->timestamp;
    return changes->has_changes && r->since <= MIN(cached_at, timestamp) &&
           changes->read_at >= MAX(cached_at, timestamp) &&
           (!changes->more || (r->held->more && base_bytes_cmp(r->held->next, changes->next) <= 0));
}

/* Asks for the changes in the rest of the range. *along gets the scan's common row. */
static CH_WAITS struct base_status ask_for_changes(struct qry_code_reader *r, struct txn_scan scan,
                                                   uint64_t cached_at, struct txn_page *along)
{
    struct qry_request *request = r->walk->request;
    uint64_t timestamp = r->walk->read->timestamp;
    base_arena_reset(&r->arena);
    scan.limit = 0;
    scan.bulk = false;
    if (timestamp != 0 && timestamp < cached_at) {
        scan.changed_since = r->since = timestamp;
        ch_sim_probe(request->server->env, "queryapi cached codes newer than the search");
        return txn_scan(request->server->txn, request->database, cached_at, &scan,
                        request->deadline, &r->arena, &r->changes);
    }
    scan.changed_since = r->since = cached_at;
    BASE_TRY(qry_read_scan(request, r->walk->read, &scan, &r->arena, &r->changes));
    r->walk->read->rows_scanned -= r->changes.count; /* They are no rows of the index. */
    along->common = r->changes.common;
    along->ended_at = r->changes.ended_at;
    return BASE_STATUS_OK;
}

/* Replaces the held page by one with the changed keys' rows at the search's timestamp. */
static CH_WAITS struct base_status read_again(struct qry_code_reader *r,
                                              const struct txn_row *changed, size_t count,
                                              struct base_arena *arena)
{
    struct qry_request *request = r->walk->request;
    struct code_page *old = r->held;
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, count);
    struct txn_value *values = BASE_NEW_ARRAY(arena, struct txn_value, count);
    struct txn_page page = { .rows = BASE_NEW_ARRAY(arena, struct txn_row, old->count + count),
                             .more = old->more,
                             .next = old->next };
    for (size_t i = 0; i < count; i++) {
        struct base_bytes name_space, path;
        if (!qry_entry_of_index(r->walk->plan->scans->index, changed[i].key, arena, &name_space,
                                &path))
            return QRY_DAMAGED;
        keys[i] = (struct txn_key){ .group = qry_row_of_path(arena, name_space, path).group,
                                    .key = changed[i].key };
    }
    BASE_TRY(txn_get(request->server->txn, request->database, r->walk->read->timestamp, keys, count,
                     request->deadline, arena, values, &page.read_at));
    for (size_t i = 0, k = 0; i < old->count || k < count;) {
        int order = i == old->count ? 1
                    : k == count    ? -1
                                    : base_bytes_cmp(old->rows[i].key, keys[k].key);
        if (order < 0)
            page.rows[page.count++] = old->rows[i];
        else if (values[k].found)
            page.rows[page.count++] =
                (struct txn_row){ .key = keys[k].key, .value = values[k].value };
        i += order <= 0;
        k += order >= 0;
    }
    r->held = page_new(old->name, &page);
    page_drop(old);
    ch_sim_probe(request->server->env, "queryapi cached codes read again in part");
    return BASE_STATUS_OK;
}

static size_t rows_before(const struct txn_page *page, struct base_bytes key)
{
    return BASE_SEARCH(i, page->count, base_bytes_cmp(page->rows[i].key, key) < 0);
}

/* *current false: the held page is of no use. */
static CH_WAITS struct base_status update(struct qry_code_reader *r, const struct txn_scan *scan,
                                          struct base_arena *arena, struct txn_page *along,
                                          bool *current)
{
    struct code_page *page = r->held;
    uint64_t cached_at = page->timestamp; /* Another search may raise it meanwhile. */
    *current = cached_at == r->walk->read->timestamp;
    if (*current || page->bytes > PAGE_BYTES_MAX)
        return BASE_STATUS_OK;
    if (!knows_changes(r, cached_at))
        BASE_TRY(ask_for_changes(r, *scan, cached_at, along));
    if (!knows_changes(r, cached_at))
        return BASE_STATUS_OK;
    size_t first = rows_before(&r->changes, scan->start);
    size_t count = (page->more ? rows_before(&r->changes, page->next) : r->changes.count) - first;
    *current = count <= MAX(page->count, CHANGES_MIN);
    if (*current && count > 0)
        return read_again(r, r->changes.rows + first, count, arena);
    if (*current) {
        page->timestamp = MAX(page->timestamp, r->walk->read->timestamp);
        ch_sim_probe(r->walk->request->server->env, "queryapi cached codes unchanged");
    }
    return BASE_STATUS_OK;
}

/* ---- the walk's pages ---- */

static CH_WAITS struct base_status make_page(void *self, const struct txn_scan *scan,
                                             struct base_arena *arena, struct txn_page *page)
{
    struct qry_code_reader *r = self;
    struct qry_walk *walk = r->walk;
    struct base_buf text = { 0 };
    bool current = false;
    base_buf_put_lenbytes(&text, base_bytes_str(walk->request->database));
    base_buf_put_be64(&text, walk->plan->scans->index->since); /* Its id may have had others. */
    base_buf_put_lenbytes(&text, scan->start);
    base_buf_put_bytes(&text, scan->end);
    struct base_bytes name = base_buf_keep(arena, &text);

    *page = (struct txn_page){ .common.unread = true };
    page_drop(r->held);
    r->held = find(r->cache, name);
    if (r->held) {
        r->held->refs++;
        BASE_TRY(update(r, scan, arena, page, &current));
    }
    if (!current) {
        struct txn_scan whole = *scan;
        whole.limit = 0;
        whole.bulk = whole.no_timestamps = true;
        BASE_TRY(qry_read_scan(walk->request, walk->read, &whole, arena, page));
        page_drop(r->held);
        r->held = page_new(name, page);
    }
    keep_held(r);
    if (current) /* Explain does not depend on the cache. */
        walk->read->rows_scanned += r->held->count;
    page->rows = r->held->rows;
    page->count = r->held->count;
    page->more = r->held->more;
    page->next = r->held->next;
    return BASE_STATUS_OK;
}

/* The bounds of an inequality differ from search to search, so its pages would not be met again. A
 * read-write transaction must record and perhaps lock what it reads, as a scan does. */
struct qry_code_reader *qry_code_reader_open(struct qry_walk *walk)
{
    struct qry_server *server = walk->request->server;
    const struct qry_plan *plan = walk->plan;
    if (!plan->by_vector || plan->suffix_count > 0 || plan->key_range ||
        qry_read_is_recorded(walk->read))
        return nullptr;
    if (!server->codes)
        server->codes = base_calloc(1, sizeof(*server->codes));
    struct qry_code_reader *reader = BASE_NEW(walk->request->arena, struct qry_code_reader);
    *reader = (struct qry_code_reader){ .walk = walk,
                                        .cache = server->codes,
                                        .search = ++server->codes->searches };
    walk->maker = (struct qry_page_maker){ .make = make_page, .self = reader };
    return reader;
}

void qry_code_reader_close(struct qry_code_reader *reader)
{
    if (!reader)
        return;
    page_drop(reader->held);
    base_arena_free(&reader->arena);
}
