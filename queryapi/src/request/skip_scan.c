/* skip_scan.c: see skip_scan.h. */
#include "skip_scan.h"

#include <sys/param.h>

#include "base/search.h"
#include "chassis/background.h"
#include "chassis/sim.h"
#include "server.h"

enum {
    SEEK_ROWS = 256, /* keys that cost about as much as a round trip */
    GROWTH = 8,      /* of the limit, from one request to the next */
    /* A page ends after so much work, even if it is empty: */
    PAGE_REQUESTS = 256,
    PAGE_MS = 500,
    PAGE_BYTES = 8 << 20,
};

size_t qry_yield_limit(struct qry_yield last, size_t wanted)
{
    size_t limit = MAX(GROWTH * last.rows, 1);
    if (last.kept < last.rows)
        limit = MIN(limit, 2 * last.kept + SEEK_ROWS * MAX(last.seeks, 1));
    return last.kept ? MIN(limit, wanted * last.rows / last.kept) : limit;
}

struct qry_span qry_span_of_kind(struct base_arena *arena, struct base_bytes kind)
{
    struct base_buf out = { 0 };
    base_buf_put_ordered(&out, kind);
    struct base_bytes start = base_buf_keep(arena, &out);
    return (struct qry_span){ start, qry_prefix_end(arena, start) };
}

/* ---- seeking ---- */

static struct base_bytes after(struct base_bytes bytes, size_t len)
{
    return base_bytes(bytes.data + len, bytes.len - len);
}

/* The length of a key's space and namespace. 0: it has no whole namespace. */
static size_t head_len(struct base_bytes key)
{
    size_t len = key.len ? qry_ordered_len(after(key, 1)) : 0;
    return len ? len + 1 : 0;
}

/* The first span that ends behind `rest`, or NULL. */
static const struct qry_span *span_from(const struct qry_skip_scan *s, struct base_bytes rest)
{
    size_t at = BASE_SEARCH(i, s->span_count, base_bytes_cmp(s->spans[i].end, rest) <= 0);
    return at < s->span_count ? &s->spans[at] : NULL;
}

/* Returns whether `key` is outside the spans. Then *to is where the next wanted row may be. */
static bool seek(const struct qry_skip_scan *s, struct base_bytes key, struct base_buf *to)
{
    size_t head = s->span_count ? head_len(key) : 0;
    if (!head)
        return false;
    const struct qry_span *span = span_from(s, after(key, head));
    if (span && base_bytes_cmp(span->start, after(key, head)) <= 0)
        return false;
    base_buf_set(to, base_bytes(key.data, head));
    if (span)
        base_buf_put_bytes(to, span->start);
    else
        to->data[head - 1]++; /* behind the namespace */
    return true;
}

/* Moves *at forward to `key`, or from there to the next span. `key` is not *at's memory. */
static void advance(const struct qry_skip_scan *s, struct base_bytes key, struct base_buf *at)
{
    if (base_bytes_cmp(key, base_buf_bytes(at)) >= 0 && !seek(s, key, at))
        base_buf_set(at, key);
}

struct base_bytes qry_skip_scan_span_end(const struct qry_skip_scan *s, struct base_arena *arena)
{
    struct base_buf end = { 0 };
    size_t head = head_len(base_buf_bytes(&s->at));
    const struct qry_span *span = head ? span_from(s, after(base_buf_bytes(&s->at), head)) : NULL;
    if (!span)
        return BASE_BYTES_EMPTY;
    base_buf_put(&end, s->at.data, head);
    base_buf_put_bytes(&end, span->end);
    return base_buf_keep(arena, &end);
}

/* Moves the scan to its start, unless it is further. Returns its end. */
static struct base_bytes bound(struct qry_skip_scan *s, struct base_arena *arena)
{
    struct base_buf head = { 0 };
    if (s->name_space)
        qry_put_space(&head, s->space, *s->name_space);
    else
        base_buf_put_u8(&head, (uint8_t)s->space);
    advance(s, base_buf_bytes(&head), &s->at);
    advance(s, base_bytes_dup(arena, base_buf_bytes(&s->at)), &s->at);
    if (!s->name_space || !s->span_count)
        return qry_prefix_end(arena, base_buf_keep(arena, &head));
    base_buf_put_bytes(&head, s->spans[s->span_count - 1].end);
    return base_buf_keep(arena, &head);
}

/* ---- pages ---- */

/* Adds the wanted rows of a request to the page, and moves the scan behind them. */
static struct qry_yield keep_wanted(struct qry_skip_scan *s, const struct txn_page *read,
                                    size_t limit, struct txn_page *page)
{
    struct qry_yield yield = { 0 };
    for (; yield.rows < read->count && page->count < limit; yield.rows++) {
        const struct txn_row *row = &read->rows[yield.rows];
        if (base_bytes_cmp(row->key, base_buf_bytes(&s->at)) < 0)
            continue;
        if (seek(s, row->key, &s->at)) {
            yield.seeks++;
        } else {
            page->rows[page->count++] = *row;
            yield.kept++;
        }
    }
    advance(s, yield.rows < read->count ? read->rows[yield.rows].key : read->next, &s->at);
    return yield;
}

/* Makes one request. Unless short gaps have shown, it ends with the span in which it begins. */
static CH_WAITS struct base_status read_more(struct qry_skip_scan *s, struct qry_database d,
                                             struct base_bytes end, size_t limit,
                                             struct txn_page *page)
{
    struct base_bytes span_end =
        s->yield.seeks > 1 ? BASE_BYTES_EMPTY : qry_skip_scan_span_end(s, d.arena);
    bool exact = span_end.len > 0 || s->span_count == 0;
    size_t wanted = limit - page->count;
    struct txn_scan scan = { .start = base_bytes_dup(d.arena, base_buf_bytes(&s->at)),
                             .end =
                                 span_end.len && base_bytes_cmp(span_end, end) < 0 ? span_end : end,
                             .keys_only = !s->values,
                             .no_timestamps = !s->values,
                             .bulk = exact || s->yield.rows > 0,
                             .limit = exact ? wanted : qry_yield_limit(s->yield, wanted) };
    struct txn_page read;
    if (page->common.unread)
        scan.common = qry_version_key().key;
    BASE_TRY(txn_scan(d.txn, d.name, page->read_at, &scan, d.deadline, d.arena, &read));
    if (page->common.unread)
        page->common = read.common;
    if (!read.more)
        read.next = scan.end;
    struct qry_yield yield = keep_wanted(s, &read, limit, page);
    if (base_bytes_cmp(base_buf_bytes(&s->at), read.next) > 0)
        ch_sim_probe(d.env, "queryapi skip scan sought");
    if (!exact)
        s->yield = yield;
    page->read_at = read.read_at;
    page->more = base_bytes_cmp(base_buf_bytes(&s->at), end) < 0;
    return BASE_STATUS_OK;
}

struct base_status qry_skip_scan_page(struct qry_skip_scan *s, struct qry_database d,
                                      uint64_t timestamp, size_t limit, struct txn_page *page)
{
    struct base_bytes end = bound(s, d.arena);
    if (s->end.len && base_bytes_cmp(s->end, end) < 0)
        end = s->end;
    ch_time until = ch_in(d.env, PAGE_MS * CH_MS);
    size_t bytes_max = d.arena->bytes + PAGE_BYTES;
    limit = ch_background_rows(limit);
    *page = (struct txn_page){ .rows = BASE_NEW_ARRAY(d.arena, struct txn_row, limit),
                               .more = base_bytes_cmp(base_buf_bytes(&s->at), end) < 0,
                               .read_at = timestamp,
                               .common.unread = true };
    for (size_t requests = 0; page->more && requests < PAGE_REQUESTS; requests++) {
        struct base_status status = read_more(s, d, end, limit, page);
        if (base_failed(status) && page->count == 0)
            return status;
        if (base_status_drop(status) != BASE_OK) /* the next page makes this request again */
            break;
        if (s->span_count == 0 || page->count >= limit - limit / 4 || ch_now(d.env) >= until ||
            d.arena->bytes >= bytes_max)
            break;
    }
    page->next = base_bytes_dup(d.arena, base_buf_bytes(&s->at));
    return BASE_STATUS_OK;
}

struct base_status qry_entity_of_row(struct base_bytes row, struct base_arena *arena,
                                     struct txn_key *entity)
{
    size_t head = head_len(row);
    struct base_bytes path = after(row, head);
    bool good = head > 0;
    if (good && row.data[0] != QRY_ROWS_ENTITY)
        path = after(path, qry_ordered_len(path));
    if (good && row.data[0] == QRY_ROWS_PROPERTY) {
        path = after(path, qry_ordered_len(path));
        good = qry_skip_value(&path, false);
    }
    if (!good || !qry_is_path(path))
        return base_status_make(BASE_DATA_LOSS, "a row has no path");
    uint8_t *key = base_arena_alloc(arena, head + path.len);
    memcpy(key, row.data, head);
    memcpy(key + head, path.data, path.len);
    key[0] = QRY_ROWS_ENTITY;
    *entity = qry_row_with_group(base_bytes(key, head + path.len), path);
    return BASE_STATUS_OK;
}
