/* kind_walk.c: see kind_walk.h. */
#include "kind_walk.h"

#include <sys/param.h>

enum {
    SCAN_KEYS_MIN = 16,
    ROW_BYTES = 512,   /* that cost a scan as much as one more row */
    SPARSE_RATIO = 3,  /* a scan may pass so much more than it keeps, and still beat a get */
    SPARSE_PAGES = 16, /* between two tries of a scan */
};

/* The entities of a page that have been read, which are its first ones. */
struct filled {
    size_t count, bytes;
};

static void fill(struct qry_kind_page *page, struct filled *filled, struct txn_value value)
{
    page->values[filled->count++] = value;
    filled->bytes += value.value.len;
}

static bool is_full(const struct qry_kind_page *page, struct filled filled)
{
    return filled.count == page->scanned.count || filled.bytes >= QRY_KIND_PAGE_BYTES;
}

/* Reads entities by one scan. *dense: few other entities lay between them. */
static CH_WAITS struct base_status scan_entities(struct qry_database d, struct qry_kind_page *page,
                                                 struct filled *filled, bool *dense)
{
    size_t left = page->scanned.count - filled->count, kept = 0, passed = 0;
    struct base_buf end = { 0 };
    struct txn_page read;
    base_buf_set(&end, page->keys[page->scanned.count - 1].key);
    base_buf_put_u8(&end, 0);
    struct txn_scan scan = { page->keys[filled->count].key, base_buf_keep(d.arena, &end),
                             .bulk = true, .limit = 2 * left };
    BASE_TRY(txn_scan(d.txn, d.name, page->scanned.read_at, &scan, d.deadline, d.arena, &read));
    for (size_t i = 0; i < read.count && !is_full(page, *filled); i++) {
        const struct txn_row *row = &read.rows[i];
        bool wanted = base_bytes_eq(row->key, page->keys[filled->count].key);
        if (wanted)
            fill(page, filled, (struct txn_value){ true, row->value, row->timestamp });
        *(wanted ? &kept : &passed) += ROW_BYTES + row->value.len;
    }
    *dense = passed < SPARSE_RATIO * kept;
    return BASE_STATUS_OK;
}

/* What has come behind an unread entity is read again, so fewer keys are asked for then. */
static CH_WAITS struct base_status get_entities(struct qry_database d, struct qry_kind_page *page,
                                                struct filled *filled)
{
    size_t most = page->scanned.count - filled->count;
    for (; !is_full(page, *filled); most = most / 4 + 1) {
        struct txn_value *values = page->values + filled->count;
        uint64_t read_at;
        BASE_TRY(txn_get_some(d.txn, d.name, page->scanned.read_at, page->keys + filled->count,
                              most, QRY_KIND_PAGE_BYTES - filled->bytes, d.deadline, d.arena,
                              values, &read_at));
        for (size_t i = 0; i < most && !values[i].unread; i++)
            fill(page, filled, values[i]);
        if (filled->count > 0)
            break;
    }
    return BASE_STATUS_OK;
}

/* Reads the entities of a page's keys, and cuts the page behind those that fit. */
static CH_WAITS struct base_status read_entities(struct qry_kind_walk *walk, struct qry_database d,
                                                 struct qry_kind_page *page)
{
    struct txn_page *scanned = &page->scanned;
    struct filled filled = { 0 };
    bool dense = walk->kind_count == 1 && walk->sparse_pages == 0; /* so the keys ascend */
    walk->sparse_pages -= walk->sparse_pages > 0;
    while (dense && !is_full(page, filled) && scanned->count - filled.count >= SCAN_KEYS_MIN) {
        BASE_TRY(scan_entities(d, page, &filled, &dense));
        walk->sparse_pages = dense ? 0 : SPARSE_PAGES;
    }
    BASE_TRY(get_entities(d, page, &filled));
    if (filled.bytes > 0)
        walk->fitting = filled.count * QRY_KIND_PAGE_BYTES / filled.bytes + 1;
    if (filled.count < scanned->count) {
        scanned->next = scanned->rows[filled.count].key;
        scanned->count = filled.count;
        scanned->more = true;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_rows(struct qry_kind_walk *walk, struct qry_database d,
                                             struct txn_page *page)
{
    struct qry_span *spans = BASE_NEW_ARRAY(d.arena, struct qry_span, walk->kind_count);
    for (size_t i = 0; i < walk->kind_count; i++)
        spans[i] = qry_span_of_kind(d.arena, walk->kinds[i]);
    struct qry_skip_scan scan = { .space = walk->kind_count ? QRY_ROWS_KIND : QRY_ROWS_ENTITY,
                                  .name_space = walk->name_space,
                                  .spans = spans,
                                  .span_count = walk->kind_count,
                                  .values = !walk->kind_count && !walk->keys_only,
                                  .end = walk->end,
                                  .yield = walk->yield };
    size_t limit = walk->fitting ? MIN(walk->limit, walk->fitting) : walk->limit;
    base_buf_set(&scan.at, walk->from);
    struct base_status status = qry_skip_scan_page(&scan, d, walk->timestamp, limit, page);
    walk->yield = scan.yield;
    base_buf_free(&scan.at);
    return status;
}

struct base_status qry_kind_page_read(struct qry_kind_walk *walk, struct qry_database d,
                                      struct qry_kind_page *page)
{
    *page = (struct qry_kind_page){ 0 };
    BASE_TRY(read_rows(walk, d, &page->scanned));
    const struct txn_row *rows = page->scanned.rows;
    page->keys = BASE_NEW_ARRAY(d.arena, struct txn_key, page->scanned.count);
    for (size_t i = 0; i < page->scanned.count; i++)
        BASE_TRY(qry_entity_of_row(rows[i].key, d.arena, &page->keys[i]));
    if (walk->keys_only)
        return BASE_STATUS_OK;
    page->values = BASE_NEW_ARRAY(d.arena, struct txn_value, page->scanned.count);
    if (walk->kind_count)
        return read_entities(walk, d, page);
    for (size_t i = 0; i < page->scanned.count; i++)
        page->values[i] = (struct txn_value){ true, rows[i].value, rows[i].timestamp };
    return BASE_STATUS_OK;
}

/* ---- as the source of a run ---- */

struct walking {
    struct qry_kind_walk *walk;
    struct qry_run *run;
    const char *database;
    struct base_buf at;
    size_t pages;
};

static CH_WAITS struct base_status page_read(void *self, struct qry_page *out)
{
    struct walking *w = self;
    struct qry_kind_page *page = out->items = BASE_NEW(&out->arena, struct qry_kind_page);
    w->walk->from = base_buf_bytes(&w->at);
    BASE_TRY(qry_kind_page_read(w->walk, qry_run_database(w->run, w->database, &out->arena), page));
    page->number = w->pages++;
    out->last = !page->scanned.more;
    base_buf_set(&w->at, page->scanned.next);
    return BASE_STATUS_OK;
}

struct base_status qry_kind_walk(struct qry_kind_walk *walk, struct qry_run *run,
                                 const char *database, struct qry_stage sink, size_t workers)
{
    struct walking w = { walk, run, database };
    struct base_bytes from = walk->from;
    base_buf_set(&w.at, from);
    struct base_status status =
        qry_run_pages(run, (struct qry_stage){ page_read, &w }, sink, workers);
    walk->from = from;
    base_buf_free(&w.at);
    return status;
}
