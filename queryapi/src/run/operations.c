/* operations.c: see queryapi/operations.h. A process that has died cannot say so. So the reader
 * works out whether an operation is interrupted, and whether it can still be resumed. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/env.h"
#include "chassis/rights.h"
#include "fence.h"
#include "queryapi/check.h"
#include "records.h"
#include "state/state.h"

enum { US_A_SECOND = 1000000, MARKS_S = 3, COMMANDS_MAX = 10000 };

struct listing {
    struct qry_cluster cluster;
    const char *id;
    size_t most;
    ch_time deadline, marks_deadline;
    uint64_t now;
    struct base_arena kept; /* has the records, which are at most `most` between two pages */
    qry_record **records;
    size_t count, capacity;
    uint64_t *commands; /* hashes of the newest records' commands */
    size_t command_count;
};

static uint64_t hash_of(ProtobufCBinaryData text)
{
    return text.len ? base_hash(text.data, text.len, 0) : 0;
}

static struct qry_database database_of(struct qry_cluster cluster, ProtobufCBinaryData resource,
                                       ch_time deadline, struct base_arena *arena)
{
    struct ch_subject named = ch_resource_subject(ch_bytes_of(resource));
    return (struct qry_database){ cluster.env, cluster.txn,
                                  base_arena_printf(arena, "%.*s/%.*s", BASE_FMT(named.project),
                                                    BASE_FMT(named.database)),
                                  deadline, arena };
}

static struct txn_key cancel_key(struct base_arena *arena, const qry_record *record)
{
    return qry_record_key(arena, QRY_CANCEL_ROW, ch_bytes_of(record->project),
                          base_bytes_cstr(arena, ch_bytes_of(record->id)));
}

/* ---- one record ---- */

static struct base_status api_record_read(struct listing *l, const struct txn_row *stored,
                                          struct base_arena *arena, qry_record **record)
{
    struct qry_api_row row;
    BASE_TRY(qry_api_row_read(arena, stored->value, stored->timestamp, l->now, &row));
    const qry_transfer_metadata *in = row.metadata;
    const char *id = strrchr(base_bytes_cstr(arena, ch_bytes_of(row.operation->name)), '/');
    if (!id || !in->common || !in->common->start_time || !in->progress_entities ||
        !in->progress_bytes)
        return base_status_make(BASE_DATA_LOSS, "an operation lacks its metadata");
    qry_record *out = *record = CH_MESSAGE(arena, qry_record, strata__queryapi__v1__record);
    bool failed = row.operation->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR;
    out->id = ch_data_str(++id);
    out->kind = ch_data_of(base_bytes(id, strcspn(id, "-")));
    out->state = row.dead              ? QRY_RECORD(INTERRUPTED)
                 : failed              ? QRY_RECORD(FAILED)
                 : row.operation->done ? QRY_RECORD(SUCCEEDED)
                                       : QRY_RECORD(RUNNING);
    out->project = ch_data_of(ch_resource_subject(ch_bytes_of(row.operation->name)).project);
    out->databases = BASE_NEW(arena, ProtobufCBinaryData);
    out->databases[out->n_databases++] = ch_data_str(
        qry_database_resource(arena, database_of(l->cluster, row.operation->name, 0, arena).name));
    out->details = in->output_url_prefix;
    out->runner = ch_data_str("queryserver");
    out->begun_us = qry_time_us(in->common->start_time);
    out->updated_us = (int64_t)stored->timestamp;
    out->unit =
        ch_data_str(base_bytes_eq_str(ch_bytes_of(out->kind), "clone") ? "rows" : "entities");
    out->done = (uint64_t)in->progress_entities->work_completed;
    out->bytes = (uint64_t)in->progress_bytes->work_completed;
    out->total_bytes = (uint64_t)in->progress_bytes->work_estimated;
    out->waits_for = row.waits_for;
    if (row.waits_for.len)
        out->active_us = row.checkpoint->listed ? row.checkpoint->active_us : out->updated_us;
    if (failed)
        out->failure = row.operation->error->message;
    return BASE_STATUS_OK;
}

static struct base_status record_read(struct listing *l, const struct txn_row *row,
                                      struct base_arena *arena, qry_record **record)
{
    if (row->key.data[0] == QRY_API_ROW)
        return api_record_read(l, row, arena, record);
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__record__descriptor, row->value, arena,
                             (ProtobufCMessage **)record));
    if ((*record)->state == QRY_RECORD(RUNNING) &&
        l->now >= row->timestamp + (uint64_t)QRY_RECORD_DEAD_S * US_A_SECOND)
        (*record)->state = QRY_RECORD(INTERRUPTED);
    return BASE_STATUS_OK;
}

/* Whether a mark names the operation. One that cannot be read soon may do so. */
static CH_WAITS bool may_have_mark(struct listing *l, const qry_record *record,
                                   struct base_arena *arena)
{
    const char *id = base_bytes_cstr(arena, ch_bytes_of(record->id));
    struct ch_name_entry *tables;
    size_t count;
    for (size_t i = 0; i < record->n_databases; i++) {
        struct qry_database d =
            database_of(l->cluster, record->databases[i], l->marks_deadline, arena);
        struct qry_state state;
        if (base_status_drop(qry_state_read(d, 0, &state)) != BASE_OK || strstr(state.mark, id))
            return true;
    }
    if (base_status_drop(ch_name_list(l->cluster.naming,
                                      base_bytes_cstr(arena, ch_bytes_of(record->marks)),
                                      l->marks_deadline, arena, &tables, &count)) != BASE_OK)
        return true;
    for (size_t i = 0; i < count; i++)
        if (strstr(base_bytes_cstr(arena, tables[i].value), id))
            return true;
    return false;
}

bool qry_record_runs(const qry_record *record)
{
    return record->state == QRY_RECORD(RUNNING) || record->state == QRY_RECORD(CANCELLING);
}

/* Work that has left no mark is repeated from its beginning, and only after an interruption. Newer
 * records were read before this one. A cancelled fill is fenced, so its process may live on. */
static CH_WAITS bool can_resume(struct listing *l, const qry_record *record,
                                struct base_arena *arena)
{
    if (record->state == QRY_RECORD(RUNNING) || record->state == QRY_RECORD(SUCCEEDED))
        return false;
    if (record->marks.len)
        return may_have_mark(l, record, arena);
    for (size_t i = 0; i < l->command_count; i++)
        if (l->commands[i] == hash_of(record->resume))
            return false;
    return record->state == QRY_RECORD(INTERRUPTED);
}

static CH_WAITS struct base_status record_add(struct listing *l, qry_record *record,
                                              struct base_arena *arena)
{
    struct txn_key key = cancel_key(arena, record);
    struct txn_value cancel = { 0 };
    if (record->state != QRY_RECORD(SUCCEEDED))
        BASE_TRY(txn_get(l->cluster.txn, QRY_OPERATIONS, l->now, &key, 1, l->deadline, arena,
                         &cancel, NULL));
    /* A process that only seems interrupted can write until it is fenced. */
    bool may_write = qry_record_runs(record) ||
                     (record->state == QRY_RECORD(INTERRUPTED) && cancel.value.len > 0);
    if (!qry_record_runs(record))
        record->waits_for.len = 0;
    if (cancel.found)
        record->state = may_write ? QRY_RECORD(CANCELLING) : QRY_RECORD(CANCELLED);
    if (record->resume.len && !can_resume(l, record, arena))
        record->resume.len = 0;
    BASE_RESERVE(l->records, l->capacity, l->count + 1);
    l->records[l->count++] = record;
    return BASE_STATUS_OK;
}

/* ---- the list ---- */

static int by_urgency(const void *a, const void *b)
{
    const qry_record *left = *(qry_record *const *)a, *right = *(qry_record *const *)b;
    int order =
        (qry_record_runs(right) || right->resume.len) - (qry_record_runs(left) || left->resume.len);
    return order ? order : (left->begun_us < right->begun_us) - (left->begun_us > right->begun_us);
}

static void records_move(struct listing *l, struct base_arena *to)
{
    for (size_t i = 0; i < l->count; i++)
        l->records[i] = (qry_record *)ch_proto_copy(&l->records[i]->base, to);
    base_arena_free(&l->kept);
}

/* A record that does not decode must not hide the others. */
static CH_WAITS struct base_status page_take(void *self, struct qry_page *page)
{
    struct listing *l = self;
    const struct txn_row *rows = page->items;
    struct base_arena kept = { 0 };
    for (size_t i = 0; i < page->count; i++) {
        qry_record *record = NULL;
        if (base_status_drop(record_read(l, &rows[i], &page->arena, &record)) != BASE_OK || !record)
            continue;
        uint64_t command = hash_of(record->resume);
        if (!l->id || base_bytes_eq_str(ch_bytes_of(record->id), l->id))
            BASE_TRY(record_add(l, record, &page->arena));
        if (l->command_count < COMMANDS_MAX)
            l->commands[l->command_count++] = command;
    }
    if (l->count)
        qsort((void *)l->records, l->count, sizeof(*l->records), by_urgency);
    l->count = MIN(l->count, l->most);
    records_move(l, &kept);
    l->kept = kept;
    return BASE_STATUS_OK;
}

struct base_status qry_operations_list(struct qry_cluster cluster, const char *id, size_t most,
                                       ch_time deadline, struct base_arena *arena,
                                       qry_record ***records, size_t *count)
{
    const struct txn_scan scan = { BASE_BYTES_LIT("O"), BASE_BYTES_LIT("S"), .descending = true };
    struct listing l = { cluster, id, most, deadline };
    struct qry_run run = { cluster, .deadline = &deadline };
    BASE_TRY(txn_read_timestamp(cluster.txn, QRY_OPERATIONS, deadline, &l.now));
    l.marks_deadline = MIN(deadline, ch_in(cluster.env, MARKS_S * CH_S));
    l.commands = BASE_NEW_ARRAY(&run.arena, uint64_t, COMMANDS_MAX);
    struct base_status status =
        qry_run_rows(&run, QRY_OPERATIONS, l.now, scan, (struct qry_stage){ page_take, &l }, 1);
    *count = l.count = base_failed(status) ? 0 : l.count;
    *records = BASE_NEW_ARRAY(arena, qry_record *, l.count);
    records_move(&l, arena);
    for (size_t i = 0; i < l.count; i++)
        (*records)[i] = l.records[i];
    free((void *)l.records);
    return qry_run_end(&run, status);
}

/* ---- cancelling ---- */

/* A restore deletes a table's mark only by compare-and-set, so it cannot make that table whole. */
static CH_WAITS struct base_status tables_fence(struct qry_cluster cluster, const char *marks,
                                                const char *id, ch_time deadline,
                                                struct base_arena *arena)
{
    for (bool again = *marks; again;) {
        struct ch_name_entry *all;
        size_t count;
        again = false;
        BASE_TRY(ch_name_list(cluster.naming, marks, deadline, arena, &all, &count));
        for (size_t i = 0; i < count; i++) {
            const char *mark = base_bytes_cstr(arena, all[i].value), *owner = strrchr(mark, ' ');
            if (!owner || strcmp(owner + 1, id) != 0)
                continue;
            mark = base_arena_printf(arena, "%s, which was cancelled,", mark);
            struct base_status status =
                ch_name_set(cluster.naming, all[i].path, base_bytes_str(mark),
                            (int64_t)all[i].version, false, deadline, NULL);
            again |= base_failed(status);
            BASE_TRY(base_status_unless(status, BASE_FAILED_PRECONDITION));
        }
    }
    return BASE_STATUS_OK;
}

/* A fill looks for the request after it has become the owner. So either it finds the request, or
 * the fence finds the fill. */
static CH_WAITS struct base_status cancel(struct qry_cluster cluster, const qry_record *record,
                                          ch_time deadline, struct base_arena *arena)
{
    const struct qry_database operations = { cluster.env, cluster.txn, QRY_OPERATIONS, deadline };
    const struct txn_commit commit = { .frees = true };
    const char *id = base_bytes_cstr(arena, ch_bytes_of(record->id));
    struct base_bytes kind = base_bytes(id, strcspn(id, "-"));
    bool has_fence = record->project.len &&
                     (base_bytes_eq_str(kind, "import") || base_bytes_eq_str(kind, "delete"));
    struct txn_write request = { cancel_key(arena, record), .value = BASE_BYTES_LIT("fencing") };
    BASE_TRY(qry_database_write(operations, commit, &request, 1));
    for (size_t i = 0; i < record->n_databases; i++) {
        struct qry_database d = database_of(cluster, record->databases[i], deadline, arena);
        BASE_TRY(has_fence ? qry_fence_close(d, id) : qry_database_fence(d, id));
    }
    BASE_TRY(tables_fence(cluster, base_bytes_cstr(arena, ch_bytes_of(record->marks)), id, deadline,
                          arena));
    request.value = BASE_BYTES_EMPTY;
    return qry_database_write(operations, commit, &request, 1);
}

struct base_status qry_operations_cancel(struct qry_cluster cluster, const qry_record *record,
                                         ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_status status = cancel(cluster, record, deadline, &arena);
    base_arena_free(&arena);
    return status;
}
