/* page.c: see page.h. txlayer.proto defines the packed bytes. */
#include "page.h"

#include "base/codec.h"

enum { NOT_FOUND, FOUND, UNREAD, MAPPED_HEAD_MAX = 16 };

struct txn_value txn__value_of(const Strata__Txlayer__V1__Value *value)
{
    return (struct txn_value){ value->found, ch_bytes_of(value->value), value->timestamp,
                               value->unread };
}

/* ---- the server ---- */

static void put_rows(const struct txn__page *page, Strata__Txlayer__V1__ScanReply *reply)
{
    Strata__Txlayer__V1__ScannedRow *rows =
        BASE_NEW_ARRAY(page->arena, Strata__Txlayer__V1__ScannedRow, page->count);
    reply->rows = BASE_NEW_ARRAY(page->arena, Strata__Txlayer__V1__ScannedRow *, page->count);
    for (size_t i = 0; i < page->count; i++) {
        strata__txlayer__v1__scanned_row__init(&rows[i]);
        rows[i].key = ch_data_of(page->rows[i].key);
        rows[i].value = ch_data_of(page->rows[i].value);
        rows[i].timestamp = page->rows[i].timestamp;
        reply->rows[i] = &rows[i];
    }
    reply->n_rows = page->count;
}

static void pack_mapped(struct base_arena *arena, Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_buf out = { 0 };
    size_t bytes = 0;
    for (size_t i = 0; i < reply->n_mapped; i++)
        bytes += MAPPED_HEAD_MAX + reply->mapped[i]->value.len;
    base_buf_reserve(&out, bytes);
    for (size_t i = 0; i < reply->n_mapped; i++) {
        const Strata__Txlayer__V1__Value *value = reply->mapped[i];
        base_buf_put_u8(&out, value->unread ? UNREAD : value->found ? FOUND : NOT_FOUND);
        base_buf_put_le64(&out, value->timestamp);
        base_buf_put_lenbytes(&out, ch_bytes_of(value->value));
    }
    reply->packed_mapped = ch_data_of(base_buf_keep(arena, &out));
    reply->n_mapped = 0;
}

void txn__page_to_reply(const struct txn__page *page, bool packed,
                        Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_buf out = { 0 };
    if (!packed) {
        put_rows(page, reply);
        return;
    }
    txn__page_pack(page, &out);
    reply->count = page->count;
    reply->packed_rows = ch_data_of(base_buf_keep(page->arena, &out));
    pack_mapped(page->arena, reply);
}

/* ---- the client ---- */

static void take_rows(const Strata__Txlayer__V1__ScanReply *reply, struct txn_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        const Strata__Txlayer__V1__ScannedRow *row = reply->rows[i];
        page->rows[i] =
            (struct txn_row){ ch_bytes_of(row->key), ch_bytes_of(row->value), row->timestamp };
        if (i < reply->n_mapped)
            page->mapped[page->mapped_count++] = txn__value_of(reply->mapped[i]);
    }
}

static bool unpack(struct base_bytes rows, struct base_bytes mapped, struct txn_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        struct txn__page_row row;
        if (!txn__page_take_row(&rows, &row))
            return false;
        page->rows[i] = (struct txn_row){ row.key, row.value, row.timestamp };
    }
    for (uint8_t state = 0; page->mapped_count < page->count && base_take_u8(&mapped, &state);) {
        struct txn_value *value = &page->mapped[page->mapped_count++];
        value->found = state == FOUND;
        value->unread = state == UNREAD;
        if (!base_take_le64(&mapped, &value->timestamp) ||
            !base_take_lenbytes(&mapped, &value->value))
            return false;
    }
    return !rows.len && !mapped.len;
}

struct base_status txn__page_of_reply(const Strata__Txlayer__V1__ScanReply *reply, bool count_only,
                                      struct base_arena *arena, struct txn_page *page)
{
    *page = (struct txn_page){ .count = reply->n_rows ? reply->n_rows : reply->count,
                               .more = reply->more,
                               .next = ch_bytes_of(reply->next),
                               .read_at = reply->read_at,
                               .common = { .unread = true } };
    if (reply->common)
        page->common = txn__value_of(reply->common);
    if (count_only)
        return BASE_STATUS_OK;
    if (reply->count > reply->packed_rows.len)
        return base_status_make(BASE_INTERNAL, "the txserver's page lacks rows");
    bool maps = reply->n_mapped || reply->packed_mapped.len;
    page->rows = BASE_NEW_ARRAY(arena, struct txn_row, page->count);
    page->mapped = BASE_NEW_ARRAY(arena, struct txn_value, maps ? page->count : 0);
    if (reply->n_rows)
        take_rows(reply, page);
    else if (!unpack(ch_bytes_of(reply->packed_rows), ch_bytes_of(reply->packed_mapped), page))
        return base_status_make(BASE_INTERNAL, "the txserver's page is malformed");
    return BASE_STATUS_OK;
}
