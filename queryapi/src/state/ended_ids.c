/* ended_ids.c: see queryapi/ended_ids.h. */
#include "queryapi/ended_ids.h"

#include "base/codec.h"
#include "chassis/proto.h"
#include "entity/rows.h"
#include "state.h"
#include "strata/queryapi/v1/indexes.pb-c.h"

bool qry_index_has_ended(const struct txn_ended *ended, uint64_t id)
{
    uint8_t prefix[9] = { QRY_ROWS_COMPOSITE };
    base_put_be64(prefix + 1, id);
    return txn_ended_find(ended, base_bytes(prefix, sizeof(prefix))) != NULL;
}

/* Returns 0 unless the row has the definition of a composite index. */
static uint64_t defined_id(const struct txn_row *row)
{
    bool defines = row->key.len == QRY_USERS_ROW.len && row->value.len > 0 &&
                   base_bytes_starts_with(row->key, BASE_BYTES_LIT("MX")) &&
                   !base_bytes_eq(row->key, QRY_USERS_ROW);
    return defines ? base_get_be64(row->key.data + 2) : 0;
}

/* An index that is being deleted, or has failed already, stays as it is. */
static struct base_status row_fail(struct txn_row *row, struct base_arena *arena)
{
    ProtobufCMessage *message;
    BASE_TRY(
        ch_proto_decode(&strata__queryapi__v1__index__descriptor, row->value, arena, &message));
    Strata__Queryapi__V1__Index *index = (Strata__Queryapi__V1__Index *)message;
    if (index->deleting || index->failure.len)
        return BASE_STATUS_OK;
    index->ready = false;
    index->failure = ch_data_str(QRY_ENDED_ID_FAILURE);
    row->value = ch_proto_bytes(arena, message);
    return BASE_STATUS_OK;
}

struct base_status qry_ended_ids_fail(struct qry_database d, struct txn_page *page)
{
    struct txn_ended ended = { 0 };
    if (!page->common.unread && !page->common.found)
        return BASE_STATUS_OK;
    for (size_t i = 0; page->rows && i < page->count; i++) {
        uint64_t defined = defined_id(&page->rows[i]);
        if (defined && !ended.read_at)
            BASE_TRY(txn_ended_get(d.txn, d.name, page->read_at, d.deadline, d.arena, &ended));
        if (defined && qry_index_has_ended(&ended, defined))
            BASE_TRY(row_fail(&page->rows[i], d.arena));
    }
    return BASE_STATUS_OK;
}
