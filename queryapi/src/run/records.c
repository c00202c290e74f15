/* records.c: see records.h. */
#include "records.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/env.h"
#include "chassis/version.h"
#include "state/state.h"

#define GROUP BASE_BYTES_LIT("O")

enum { US_A_SECOND = 1000000, CALL_S = 5, EXPIRED_AT_ONCE = 10, TEXT_MAX = 4000 };

struct txn_key qry_record_key(struct base_arena *arena, char row, struct base_bytes project,
                              const char *id)
{
    struct base_buf key = { 0 };
    const char *digits = project.len ? NULL : strrchr(id, '-');
    base_buf_put_u8(&key, (uint8_t)row);
    base_buf_put_ordered(&key, project);
    base_buf_put_str(&key, digits ? digits + 1 : id);
    return (struct txn_key){ GROUP, base_buf_keep(arena, &key) };
}

struct base_status qry_records_delete(struct qry_database operations, const struct txn_row *rows,
                                      size_t count)
{
    struct txn_write *writes = BASE_NEW_ARRAY(operations.arena, struct txn_write, count * 2);
    for (size_t i = 0; i < count; i++) {
        struct base_bytes cancel = base_bytes_dup(operations.arena, rows[i].key);
        ((uint8_t *)cancel.data)[0] = QRY_CANCEL_ROW;
        writes[2 * i] = (struct txn_write){ .key = { GROUP, rows[i].key }, .is_delete = true };
        writes[2 * i + 1] = (struct txn_write){ .key = { GROUP, cancel }, .is_delete = true };
    }
    return count ? qry_database_write(operations, (struct txn_commit){ 0 }, writes, count * 2)
                 : BASE_STATUS_OK;
}

struct base_status qry_records_expire(struct qry_database operations, const struct txn_page *page)
{
    struct txn_row *expired = BASE_NEW_ARRAY(operations.arena, struct txn_row, page->count);
    size_t count = 0;
    for (const struct txn_row *row = page->rows; row < page->rows + page->count; row++)
        if (page->read_at >= row->timestamp + (uint64_t)QRY_RECORD_KEEP_S * US_A_SECOND)
            expired[count++] = *row;
    return qry_records_delete(operations, expired, count);
}

struct base_status qry_api_row_read(struct base_arena *arena, struct base_bytes value,
                                    uint64_t written_at, uint64_t read_at, struct qry_api_row *row)
{
    BASE_TRY(ch_proto_decode(&google__longrunning__operation__descriptor, value, arena,
                             (ProtobufCMessage **)&row->operation));
    qry_operation *operation = row->operation;
    Strata__Queryapi__V1__ExportTrailer *trailer;
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__export_trailer__descriptor, value, arena,
                             (ProtobufCMessage **)&trailer));
    const qry_checkpoint *checkpoint = row->checkpoint = trailer->checkpoint;
    uint64_t silent_s = (read_at - MIN(read_at, written_at)) / US_A_SECOND;
    operation->base.n_unknown_fields = 0;
    row->dead =
        !operation->done && (checkpoint ? !checkpoint->listed && silent_s >= QRY_TRANSFER_ORPHAN_S
                                        : silent_s >= QRY_TRANSFER_DEAD_S);
    if (!checkpoint || row->dead)
        row->waits_for = ch_data_str("");
    else if (silent_s >= QRY_RECORD_DEAD_S)
        row->waits_for = ch_data_str("a queryserver that can reach its source and target");
    else
        row->waits_for = checkpoint->waits_for;
    return ch_proto_decode(&google__datastore__admin__v1__export_entities_metadata__descriptor,
                           operation->metadata ? ch_bytes_of(operation->metadata->value)
                                               : BASE_BYTES_EMPTY,
                           arena, (ProtobufCMessage **)&row->metadata);
}

/* ---- the record of a run ---- */

static struct qry_database operations_of(const struct qry_run *run, struct base_arena *arena)
{
    struct qry_database operations = qry_run_database(run, QRY_OPERATIONS, arena);
    if (!run->deadline)
        operations.deadline = ch_in(operations.env, CALL_S * CH_S);
    return operations;
}

struct base_status qry_cancellation(void)
{
    return base_status_make(BASE_CANCELLED, "The operation was cancelled.");
}

struct base_status qry_run_wanted(struct qry_run *run)
{
    if (!run->keep && !run->has_record)
        return BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    struct qry_database d = operations_of(run, &arena);
    struct txn_key key = qry_record_key(&arena, QRY_CANCEL_ROW, run->project, run->id);
    struct txn_value request;
    struct base_status status =
        txn_get(d.txn, d.name, 0, &key, 1, d.deadline, &arena, &request, NULL);
    base_arena_free(&arena);
    run->asked = ch_now(d.env);
    if (!base_failed(status) && request.found)
        return qry_cancellation();
    if (!run->keep)
        base_status_free(&status);
    return status;
}

const char *qry_without_passwords(struct base_arena *arena, const char *text)
{
    char *copy = base_arena_strdup(arena, text);
    for (char *host = copy; (host = strstr(host, "://"));) {
        host += strlen("://");
        const char *at = memrchr(host, '@', strcspn(host, "/ "));
        if (at)
            memmove(host, at + 1, strlen(at + 1) + 1);
    }
    return copy;
}

/* A file's name need not be UTF-8, and the record must decode. */
static ProtobufCBinaryData text_of(struct base_arena *arena, const char *text)
{
    struct base_bytes bytes = base_bytes_str(qry_without_passwords(arena, text ? text : ""));
    return base_is_utf8(bytes) && bytes.len <= TEXT_MAX
               ? ch_data_of(bytes)
               : ch_data_str(base_bytes_show(arena, bytes, TEXT_MAX));
}

/* Full disks take the updates of a record that they have, so it does not seem to be interrupted. */
static CH_WAITS struct base_status record_write(struct qry_run *run, bool is_update,
                                                struct base_arena *arena)
{
    qry_record record = run->record;
    record.base =
        (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&strata__queryapi__v1__record__descriptor);
    record.id = ch_data_str(run->id);
    record.kind = ch_data_str(run->kind);
    record.unit = text_of(arena, run->unit);
    record.marks = text_of(arena, run->marks);
    record.runner = text_of(arena, run->origin.runner);
    record.details = text_of(arena, run->origin.details);
    record.resume = text_of(arena, run->origin.resume);
    record.failure = text_of(arena, run->failure.text);
    record.waits_for = ch_data_str(qry_run_waits_for(run));
    record.updated_us = ch_wall_us(run->cluster.env);
    record.done = run->done;
    record.total = run->total;
    record.bytes = run->bytes;
    record.total_bytes = run->total_bytes;
    struct txn_write write = { qry_record_key(arena, QRY_COMMAND_ROW, run->project, run->id),
                               .value = ch_proto_bytes(arena, &record.base) };
    /* With the row in its read set, a write that has timed out cannot undo a later one. */
    struct txn_commit commit = { .read_keys = &write.key, .read_key_count = 1, .frees = is_update };
    struct qry_database d = operations_of(run, arena);
    BASE_TRY(txn_read_timestamp(d.txn, d.name, d.deadline, &commit.read_timestamp));
    return qry_database_write(d, commit, &write, 1);
}

static CH_WAITS struct base_status oldest_expire(struct qry_database d)
{
    const struct txn_scan scan = { BASE_BYTES_LIT("R"), BASE_BYTES_LIT("S"), .keys_only = true,
                                   .limit = EXPIRED_AT_ONCE };
    struct txn_page page;
    BASE_TRY(txn_scan(d.txn, d.name, 0, &scan, d.deadline, d.arena, &page));
    return qry_records_expire(d, &page);
}

struct base_status qry_record_store_ended(struct qry_database operations, qry_record *record)
{
    struct base_arena *arena = operations.arena;
    BASE_ASSERT(!qry_record_runs(record));
    const char *id = base_arena_printf(
        arena, "%.*s-%08" PRIx32 "%08" PRIx32, BASE_FMT(record->kind),
        (uint32_t)(record->begun_us / US_A_SECOND), (uint32_t)ch_random(operations.env));
    record->id = ch_data_str(id);
    record->details = text_of(arena, base_bytes_cstr(arena, ch_bytes_of(record->details)));
    record->failure = text_of(arena, base_bytes_cstr(arena, ch_bytes_of(record->failure)));
    record->updated_us = ch_wall_us(operations.env);
    struct txn_write write = { .key = qry_record_key(arena, QRY_COMMAND_ROW, BASE_BYTES_EMPTY, id),
                               .value = ch_proto_bytes(arena, &record->base) };
    BASE_TRY(qry_database_write(operations, (struct txn_commit){ 0 }, &write, 1));
    return oldest_expire(operations);
}

bool qry_cluster_has_level(struct qry_cluster cluster, uint32_t wanted, struct base_arena *arena)
{
    struct ch_name_entry level;
    return cluster.naming &&
           base_status_drop(
               ch_name_get(cluster.naming, base_arena_printf(arena, CH_LEVEL_NAME, cluster.cell),
                           ch_in(cluster.env, CALL_S * CH_S), arena, &level)) == BASE_OK &&
           ch_level_parse(level.value) >= wanted;
}

void qry_heartbeat_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_run *run = arg;
    struct ch_env *env = run->cluster.env;
    struct base_arena arena = { 0 };
    bool stored = false, last;
    do {
        base_arena_reset(&arena);
        last = run->ended.set;
        if (base_status_drop(record_write(run, stored, &arena)) == BASE_OK && !stored) {
            stored = true;
            base_status_drop(oldest_expire(operations_of(run, &arena)));
        }
        if (ch_done_wait(&run->ended, ch_in(env, QRY_RECORD_BEAT_S * CH_S)) == CH_TIMEOUT)
            qry_run_fail(run, qry_run_wanted(run));
    } while (!last && !ch_cancelled());
    base_arena_free(&arena);
    ch_done_set(&run->recorded);
}
