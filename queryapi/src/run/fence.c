/* fence.c: see fence.h. */
#include "fence.h"

#include "chassis/proto.h"
#include "state/state.h"

/* The row has a group, or every shard of the database would take part in each page. */
static struct txn_key key_of(struct base_arena *arena, const char *operation)
{
    struct base_buf key = { 0 };
    base_buf_put_bytes(&key, BASE_BYTES_LIT("\0work "));
    base_buf_put_str(&key, operation);
    return (struct txn_key){ BASE_BYTES_LIT("\0work"), base_buf_keep(arena, &key) };
}

static struct base_status position_decode(const struct txn_value *row, struct base_arena *arena,
                                          qry_position **position)
{
    return ch_proto_decode(&strata__queryapi__v1__position__descriptor,
                           row->found ? row->value : BASE_BYTES_EMPTY, arena,
                           (ProtobufCMessage **)position);
}

static struct base_status overtaken(void)
{
    return base_status_make(BASE_UNAVAILABLE, "Another worker has continued the operation.");
}

struct base_status qry_fence_read(struct qry_fence *fence, struct qry_database d,
                                  const char *operation)
{
    struct txn_value row;
    qry_position *position;
    fence->key = key_of(d.arena, operation);
    BASE_TRY(txn_get(d.txn, d.name, 0, &fence->key, 1, d.deadline, d.arena, &row, NULL));
    BASE_TRY(position_decode(&row, d.arena, &position));
    fence->position = *position;
    fence->exists = row.found;
    return BASE_STATUS_OK;
}

/* The read comes before the confirmation. So a later deletion of the row aborts this commit. */
struct base_status qry_fence_create(struct qry_fence *fence, struct qry_database d)
{
    struct txn_commit commit = {
        .read_keys = &fence->key, .read_key_count = 1, .frees = true, .stays_deleted = true
    };
    struct txn_value row;
    if (fence->exists)
        return BASE_STATUS_OK;
    BASE_TRY(txn_get(d.txn, d.name, 0, &fence->key, 1, d.deadline, d.arena, &row,
                     &commit.read_timestamp));
    if (row.found)
        return overtaken();
    BASE_TRY(fence->confirm(fence->self));
    BASE_TRY(qry_database_write(d, commit, &(struct txn_write){ fence->key }, 1));
    fence->exists = true;
    return BASE_STATUS_OK;
}

struct base_status qry_fence_advance(const struct qry_fence *fence, const struct txn_value *stored,
                                     size_t count, struct base_arena *arena,
                                     struct txn_write *write)
{
    qry_position *position, next = fence->position;
    BASE_TRY(position_decode(stored, arena, &position));
    if (!stored->found || position->closed)
        return base_status_make(BASE_NOT_FOUND, QRY_REPLACED);
    if (position->done != next.done)
        return overtaken();
    next.done += count;
    *write = (struct txn_write){ fence->key, .value = ch_proto_bytes(arena, &next.base) };
    return BASE_STATUS_OK;
}

/* A conflict shows that the worker lives. That one knows its count, and could win every retry. */
struct base_status qry_fence_close(struct qry_database d, const char *operation)
{
    struct txn_write write = { key_of(d.arena, operation) };
    struct txn_commit commit = {
        .read_keys = &write.key, .read_key_count = 1, .frees = true, .stays_deleted = true
    };
    struct txn_value row;
    qry_position *position;
    BASE_TRY(txn_get(d.txn, d.name, 0, &write.key, 1, d.deadline, d.arena, &row,
                     &commit.read_timestamp));
    BASE_TRY(position_decode(&row, d.arena, &position));
    position->closed = true;
    write.value = ch_proto_bytes(d.arena, &position->base);
    if (row.found && base_status_drop(qry_database_write(d, commit, &write, 1)) == BASE_OK)
        return BASE_STATUS_OK;
    return qry_fence_delete(d, operation);
}

struct base_status qry_fence_delete(struct qry_database d, const char *operation)
{
    return qry_database_write(d, (struct txn_commit){ 0 },
                              &(struct txn_write){ key_of(d.arena, operation), true }, 1);
}
