/* project.c: see queryapi/project.h. records.h has the rows. */
#include "queryapi/project.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/codec.h"
#include "entity/rows.h"
#include "records.h"
#include "state/state.h"
#include "txlayer/listing.h"

enum { PAGE_ROWS = 100 };

static struct qry_database operations_of(struct qry_project p)
{
    return (struct qry_database){ .env = p.cluster.env,
                                  .txn = p.cluster.txn,
                                  .name = QRY_OPERATIONS,
                                  .deadline = p.deadline,
                                  .arena = p.arena };
}

/* ---- the record of a deletion ---- */

static struct txn_key deletion_key(struct qry_project p)
{
    return qry_record_key(p.arena, QRY_DELETION_ROW, p.name, "");
}

static struct base_status deletion_decode(struct base_bytes value, uint64_t *timestamp)
{
    return base_take_be64(&value, timestamp)
               ? BASE_STATUS_OK
               : base_status_make(BASE_DATA_LOSS, "the record of a deleted project is damaged");
}

static CH_WAITS struct base_status deletion_read(struct qry_project p, uint64_t *timestamp,
                                                 uint64_t *read_at)
{
    struct txn_key key = deletion_key(p);
    struct txn_value row;
    *timestamp = 0;
    BASE_TRY(
        txn_get(p.cluster.txn, QRY_OPERATIONS, 0, &key, 1, p.deadline, p.arena, &row, read_at));
    return row.found ? deletion_decode(row.value, timestamp) : BASE_STATUS_OK;
}

struct base_status qry_project_deleted_at(struct qry_project project, uint64_t *timestamp)
{
    return deletion_read(project, timestamp, NULL);
}

/* No project's ID has an '@', so no two owners share a directory. A count of the deletions would
 * not do: a cluster that is restored from an older backup would use a number again. */
struct base_status qry_project_directory(struct qry_project project, const char **name)
{
    uint64_t deleted_at;
    BASE_TRY(qry_project_deleted_at(project, &deleted_at));
    *name = base_arena_printf(project.arena, "project-%.*s", BASE_FMT(project.name));
    if (deleted_at)
        *name = base_arena_printf(project.arena, "%s@%" PRIu64, *name, deleted_at);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status try_record(struct qry_project p, uint64_t timestamp)
{
    uint8_t value[8];
    struct txn_write write = { .key = deletion_key(p), .value = base_bytes(value, sizeof(value)) };
    struct txn_commit commit = { .read_keys = &write.key, .read_key_count = 1, .frees = true };
    uint64_t recorded;
    BASE_TRY(deletion_read(p, &recorded, &commit.read_timestamp));
    if (recorded >= timestamp)
        return BASE_STATUS_OK;
    base_put_be64(value, timestamp);
    return qry_database_write(operations_of(p), commit, &write, 1);
}

struct base_status qry_project_record_deletion(struct qry_project project, uint64_t timestamp)
{
    struct base_status status;
    int tries = 0;
    do
        status = try_record(project, timestamp);
    while (qry_try_again(project.cluster.env, &status, &tries));
    return status;
}

struct base_status qry_deleted_projects_list(struct qry_cluster cluster, ch_time deadline,
                                             struct base_arena *arena,
                                             struct qry_deleted_project **projects, size_t *count)
{
    struct base_bytes prefix = base_bytes((const char[]){ QRY_DELETION_ROW }, 1);
    struct txn_scan scan = { .start = prefix, .end = qry_prefix_end(arena, prefix) };
    *projects = NULL;
    *count = 0;
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn_scan(cluster.txn, QRY_OPERATIONS, 0, &scan, deadline, arena, &page));
        for (const struct txn_row *row = page.rows; row < page.rows + page.count; row++) {
            struct base_bytes rest = base_bytes(row->key.data + 1, row->key.len - 1);
            struct qry_deleted_project project;
            struct base_buf name = { 0 };
            BASE_TRY(deletion_decode(row->value, &project.deleted_at));
            bool whole = base_take_ordered(&rest, &name);
            BASE_ASSERT(whole);
            project.name = base_buf_keep(arena, &name);
            BASE_GROW(arena, *projects, *count);
            (*projects)[(*count)++] = project;
        }
    }
    return BASE_STATUS_OK;
}

/* ---- deleting ---- */

/* A deleted database keeps the row of its generation, so it is listed too. */
static CH_WAITS struct base_status databases_list(struct qry_project p, struct txn_listing *found)
{
    return txn_databases_named(p.cluster.txn, base_arena_printf(p.arena, "%.*s/", BASE_FMT(p.name)),
                               SIZE_MAX, p.deadline, p.arena, found);
}

static struct txn_scan operations_scan(struct qry_project p)
{
    struct base_bytes prefix = qry_record_key(p.arena, QRY_API_ROW, p.name, "").key;
    return (struct txn_scan){ .start = prefix,
                              .end = qry_prefix_end(p.arena, prefix),
                              .limit = PAGE_ROWS };
}

struct base_status qry_project_has_history(struct qry_project p, bool *has)
{
    struct txn_scan scan = operations_scan(p);
    struct txn_listing found;
    uint64_t deleted_at;
    *has = false;
    for (struct txn_page page = { .more = true }; page.more && !*has;) {
        BASE_TRY(txn_scan(p.cluster.txn, QRY_OPERATIONS, 0, &scan, p.deadline, p.arena, &page));
        *has = page.count > 0;
        txn_scan_advance(&scan, &page);
    }
    BASE_TRY(qry_project_deleted_at(p, &deleted_at));
    BASE_TRY(databases_list(p, &found));
    for (size_t i = 0; i < found.count && !*has; i++) {
        struct txn_generation now;
        BASE_TRY(txn_generation_get(p.cluster.txn, found.names[i], 0, p.deadline, &now));
        *has = !now.deleted;
        if (now.deleted)
            BASE_TRY(txn_deleted_after(p.cluster.txn, found.names[i], deleted_at, p.deadline, has));
    }
    return BASE_STATUS_OK;
}

/* An operation under way stays, because its row and its request to cancel still steer a worker. */
static CH_WAITS struct base_status operations_delete(struct qry_project p,
                                                     const struct txn_page *page)
{
    struct txn_row *ended = BASE_NEW_ARRAY(p.arena, struct txn_row, page->count);
    size_t count = 0;
    for (const struct txn_row *row = page->rows; row < page->rows + page->count; row++) {
        struct qry_api_row read;
        enum base_code code = base_status_drop(
            qry_api_row_read(p.arena, row->value, row->timestamp, page->read_at, &read));
        if (code != BASE_OK || read.operation->done || read.dead)
            ended[count++] = *row;
    }
    return qry_records_delete(operations_of(p), ended, count);
}

/* Shards have clocks of their own, so the recorded time is the latest of all that have a database
 * of the project. The record comes before the operations are deleted, so that an interruption
 * leaves something for qry_project_has_history to find. */
struct base_status qry_project_close_history(struct qry_project p)
{
    struct txn_scan scan = operations_scan(p);
    struct txn_listing found;
    uint64_t recorded, latest;
    BASE_TRY(deletion_read(p, &recorded, &latest));
    BASE_TRY(databases_list(p, &found));
    for (size_t i = 0; i < found.count; i++) {
        uint64_t now;
        BASE_TRY(txn_read_timestamp(p.cluster.txn, found.names[i], p.deadline, &now));
        latest = MAX(latest, now);
    }
    BASE_TRY(qry_project_record_deletion(p, MAX(latest, recorded + 1)));
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn_scan(p.cluster.txn, QRY_OPERATIONS, 0, &scan, p.deadline, p.arena, &page));
        BASE_TRY(operations_delete(p, &page));
    }
    return BASE_STATUS_OK;
}
