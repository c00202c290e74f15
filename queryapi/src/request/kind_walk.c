/* kind_walk.c: see kind_walk.h. */
#include "kind_walk.h"

#include <sys/param.h>

#include "entity/rows.h"

struct walking {
    const struct qry_kind_walk *walk;
    struct base_buf at, end;
    struct txn_mapping mapping;
    size_t pages;
};

static struct base_status find_keys(const struct walking *w, struct qry_kind_page *page,
                                    struct base_arena *arena)
{
    const struct txn_page *scanned = &page->scanned;
    page->keys = BASE_NEW_ARRAY(arena, struct txn_key, scanned->count);
    for (size_t i = 0; i < scanned->count; i++) {
        struct base_bytes row = scanned->rows[i].key;
        struct base_bytes path = base_bytes(row.data + w->mapping.skip, row.len - w->mapping.skip);
        if (!qry_is_path(path))
            return base_status_make(BASE_DATA_LOSS, "a kind's row has no path");
        page->keys[i] = i < scanned->mapped_count
                            ? qry_row_with_group(scanned->mapped_keys[i], path)
                            : qry_row_of_path(arena, w->walk->name_space, path);
    }
    return BASE_STATUS_OK;
}

/* The next page maps about as many rows as fit, because a txserver may read more than it sends. */
static void take_mapped(struct walking *w, struct qry_kind_page *page)
{
    size_t bytes = 0;
    page->values = page->scanned.mapped;
    while (page->read < page->scanned.mapped_count && !page->values[page->read].unread)
        bytes += page->values[page->read++].value.len;
    if (bytes > 0)
        w->mapping.rows_max = MIN(page->read * QRY_KIND_PAGE_BYTES / bytes + 1, QRY_KIND_PAGE_ROWS);
}

static void take_rows(struct qry_kind_page *page, struct base_arena *arena)
{
    const struct txn_row *rows = page->scanned.rows;
    page->read = page->scanned.count;
    page->values = BASE_NEW_ARRAY(arena, struct txn_value, page->read);
    for (size_t i = 0; i < page->read; i++)
        page->values[i] = (struct txn_value){ true, rows[i].value, rows[i].timestamp };
}

static CH_WAITS struct base_status page_read(void *self, struct qry_page *out)
{
    struct walking *w = self;
    const struct qry_kind_walk *walk = w->walk;
    struct qry_database d = qry_run_database(walk->run, walk->database, &out->arena);
    struct qry_kind_page *page = out->items = BASE_NEW(d.arena, struct qry_kind_page);
    struct txn_scan scan = { .start = base_buf_bytes(&w->at),
                             .end = base_buf_bytes(&w->end),
                             .keys_only = walk->kind != NULL,
                             .bulk = true,
                             .limit = MIN(walk->limit, w->mapping.rows_max),
                             .common = qry_version_key().key,
                             .mapping = walk->kind ? &w->mapping : NULL };
    BASE_TRY(txn_scan(d.txn, d.name, walk->timestamp, &scan, d.deadline, d.arena, &page->scanned));
    page->number = w->pages++;
    out->last = !page->scanned.more;
    if (out->last)
        page->scanned.next = scan.end;
    base_buf_set(&w->at, page->scanned.next);
    if (walk->kind)
        take_mapped(w, page);
    else
        take_rows(page, d.arena);
    return find_keys(w, page, d.arena);
}

struct base_status qry_kind_walk(const struct qry_kind_walk *walk, struct qry_stage sink,
                                 size_t workers)
{
    struct walking w = { walk };
    struct base_buf entities = { 0 };
    struct base_status status = BASE_STATUS_OK;
    qry_put_space(&entities, QRY_ROWS_ENTITY, walk->name_space);
    if (walk->kind)
        qry_put_kind_prefix(&w.at, walk->name_space, *walk->kind);
    else
        base_buf_set(&w.at, base_buf_bytes(&entities));
    w.mapping = (struct txn_mapping){ .prefix = base_buf_bytes(&entities),
                                      .skip = w.at.len,
                                      .rows_max = QRY_KIND_PAGE_ROWS,
                                      .bytes_max = QRY_KIND_PAGE_BYTES };
    BASE_ASSERT(base_prefix_end(base_buf_bytes(&w.at), &w.end));
    if (base_bytes_cmp(walk->from, base_buf_bytes(&w.at)) > 0)
        base_buf_set(&w.at, walk->from);
    if (base_bytes_cmp(base_buf_bytes(&w.at), base_buf_bytes(&w.end)) < 0)
        status = qry_run_pages(walk->run, (struct qry_stage){ page_read, &w }, sink, workers);
    base_buf_free(&entities);
    base_buf_free(&w.at);
    base_buf_free(&w.end);
    return status;
}
