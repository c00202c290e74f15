/* page.c: see page.h. txlayer.proto defines the packed bytes. */
#include "page.h"

#include <sys/param.h>

#include "base/codec.h"
#include "base/run.h"

enum { NOT_FOUND, FOUND, UNREAD, MAPPED_HEAD_MAX = 16 };
enum { RUN_TIMESTAMP_SCALE = 1000, RUN_KEYS_BYTES = 16 << 10 }; /* that are allocated at once */

struct txn_value txn__value_of(const Strata__Txlayer__V1__Value *value)
{
    return (struct txn_value){ value->found, ch_bytes_of(value->value), value->timestamp,
                               value->unread };
}

/* ---- the server ---- */

static struct base_bytes pack_mapped(Strata__Txlayer__V1__Value *const *mapped, size_t count,
                                     struct base_arena *arena)
{
    struct base_buf out = { 0 };
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += MAPPED_HEAD_MAX + mapped[i]->value.len;
    base_buf_reserve(&out, bytes);
    for (size_t i = 0; i < count; i++) {
        const Strata__Txlayer__V1__Value *value = mapped[i];
        base_buf_put_u8(&out, value->unread ? UNREAD : value->found ? FOUND : NOT_FOUND);
        base_buf_put_le64(&out, value->timestamp);
        base_buf_put_lenbytes(&out, ch_bytes_of(value->value));
    }
    return base_buf_keep(arena, &out);
}

void txn__page_to_reply(const struct txn__page *page, Strata__Txlayer__V1__Value *const *mapped,
                        size_t mapped_count, Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_buf out = { 0 };
    if (!reply->run.len) {
        txn__page_pack(page, &out);
        reply->count = page->count;
        reply->packed_rows = ch_data_of(base_buf_keep(page->arena, &out));
    }
    reply->packed_mapped = ch_data_of(pack_mapped(mapped, mapped_count, page->arena));
}

/* ---- the client ---- */

/* Whether a key comes after the last one. Both are given without the bytes that they share. Nearly
 * always their first bytes decide, so the check of a run's order costs almost nothing. */
static bool ascends(struct base_bytes last, struct base_bytes key)
{
    if (last.len && key.len && last.data[0] != key.data[0])
        return last.data[0] < key.data[0];
    return base_bytes_cmp(last, key) < 0;
}

/* The order of a run that descends is left to flaw_of. */
static bool unpack_run(struct base_bytes run, bool descends, struct base_arena *arena,
                       struct txn_page *page)
{
    uint8_t *key = base_arena_alloc(arena, 1);
    size_t len = 0, room = 0; /* of the last key, and behind it */
    for (size_t i = 0; i < page->count; i++) {
        const uint8_t *last = key;
        struct base_run_row row;
        if (!base_run_take(&run, &row) || row.shared > len ||
            row.shared + row.rest.len > TXN_KEY_MAX ||
            (!descends && !ascends(base_bytes(last + row.shared, len - row.shared), row.rest)))
            return false;
        key += len;
        len = row.shared + row.rest.len;
        if (len > room) {
            room = len + MIN(len * (page->count - i - 1), RUN_KEYS_BYTES);
            key = base_arena_alloc(arena, room);
        }
        room -= len;
        memcpy(key, last, row.shared);
        memcpy(key + row.shared, row.rest.data, row.rest.len);
        page->rows[i] = (struct txn_row){ { key, len },
                                          row.value,
                                          (uint64_t)row.timestamp_us / RUN_TIMESTAMP_SCALE };
    }
    return !run.len;
}

static bool unpack_rows(struct base_bytes rows, struct txn_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        struct txn__page_row row;
        if (!txn__page_take_row(&rows, &row))
            return false;
        page->rows[i] = (struct txn_row){ row.key, row.value, row.timestamp };
    }
    return !rows.len;
}

static bool unpack_mapped(struct base_bytes mapped, struct txn_page *page)
{
    for (uint8_t state = 0; page->mapped_count < page->count && base_take_u8(&mapped, &state);) {
        struct txn_value *value = &page->mapped[page->mapped_count++];
        value->found = state == FOUND;
        value->unread = state == UNREAD;
        if (!base_take_le64(&mapped, &value->timestamp) ||
            !base_take_lenbytes(&mapped, &value->value))
            return false;
    }
    return !mapped.len;
}

struct base_status txn__page_of_reply(const Strata__Txlayer__V1__ScanReply *reply, bool count_only,
                                      struct base_arena *arena, struct txn_page *page)
{
    *page = (struct txn_page){ .count = reply->count,
                               .more = reply->more,
                               .next = ch_bytes_of(reply->next),
                               .read_at = reply->read_at,
                               .common = { .unread = true },
                               .ended_at = reply->ended_at,
                               .has_changes = reply->has_changes };
    if (reply->common)
        page->common = txn__value_of(reply->common);
    if (count_only)
        return BASE_STATUS_OK;
    if (reply->count > reply->packed_rows.len + reply->run.len)
        return base_status_make(BASE_INTERNAL, "the txserver's page lacks rows");
    bool maps = reply->packed_mapped.len > 0;
    page->rows = base_arena_alloc(arena, page->count * sizeof(*page->rows));
    page->mapped = BASE_NEW_ARRAY(arena, struct txn_value, maps ? page->count : 0);
    if (!(reply->run.len ? unpack_run(ch_bytes_of(reply->run), reply->run_descends, arena, page)
                         : unpack_rows(ch_bytes_of(reply->packed_rows), page)) ||
        !unpack_mapped(ch_bytes_of(reply->packed_mapped), page))
        return base_status_make(BASE_INTERNAL, "the txserver's page is malformed");
    return BASE_STATUS_OK;
}

/* Returns what is wrong with a page, or NULL. */
static const char *flaw_of(const Strata__Txlayer__V1__ScanRequest *request, bool is_run,
                           const struct txn_page *page)
{
    bool down = request->descending;
    struct base_bytes start = ch_bytes_of(request->start), end = ch_bytes_of(request->end);
    if (request->limit && page->count > request->limit)
        return "has more rows than its limit";
    if (page->more) {
        if (!page->next.len || base_bytes_eq(page->next, down ? end : start))
            return "makes no progress";
        if (base_bytes_cmp(page->next, start) < 0 ||
            (end.len && base_bytes_cmp(page->next, end) > 0))
            return "ends outside its range";
        *(down ? &start : &end) = page->next;
    }
    if (request->count_only || !page->count)
        return NULL;
    /* unpack_run has seen that a run ascends. */
    for (size_t i = 1; (!is_run || down) && i < page->count; i++)
        if (!txn__comes_before(page->rows[i - 1].key, page->rows[i].key, down))
            return "is out of order";
    struct base_bytes least = page->rows[down ? page->count - 1 : 0].key;
    struct base_bytes greatest = page->rows[down ? 0 : page->count - 1].key;
    if (base_bytes_cmp(least, start) < 0 || (end.len && base_bytes_cmp(greatest, end) >= 0))
        return "has a row outside its range";
    return NULL;
}

struct base_status txn__page_of_scan(const Strata__Txlayer__V1__ScanRequest *request,
                                     const Strata__Txlayer__V1__ScanReply *reply,
                                     struct base_arena *arena, struct txn_page *page)
{
    BASE_TRY(txn__page_of_reply(reply, request->count_only, arena, page));
    const char *flaw = flaw_of(request, reply->run.len > 0 && !reply->run_descends, page);
    return flaw ? base_status_make(BASE_INTERNAL, "the txserver's page %s", flaw) : BASE_STATUS_OK;
}
