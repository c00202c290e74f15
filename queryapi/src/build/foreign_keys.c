/* foreign_keys.c: see foreign_keys.h. */
#include "foreign_keys.h"

#include "backfill.h"
#include "build.h"
#include "entity/rows.h"
#include "index/long_form.h"

static bool is_allowed(const struct qry_server *server)
{
    return qry_extras_of_level(server) & QRY_FOREIGN_KEYS;
}

/* ---- beginning ---- */

/* A backfill would create a database that is absent or deleted, so an empty one gets none. */
struct base_status qry_foreign_keys_begin(struct qry_request *request,
                                          const struct qry_definitions *definitions)
{
    static const uint8_t first = QRY_ROWS_ENTITY, end = QRY_ROWS_ENTITY + 1;
    struct txn_scan scan = {
        .start = base_bytes(&first, 1), .end = base_bytes(&end, 1), .keys_only = true, .limit = 1
    };
    struct txn_page page = { .more = true };
    if (!is_allowed(request->server) || definitions->foreign_keys)
        return BASE_STATUS_OK;
    for (; page.more && page.count == 0; txn_scan_advance(&scan, &page))
        BASE_TRY(txn_scan(request->server->txn, request->database, 0, &scan, request->deadline,
                          request->arena, &page));
    if (page.count == 0)
        return BASE_STATUS_OK;
    /* The definitions are older than the scan, so a deletion since then aborts this. */
    const struct qry_index building = { .id = QRY_FOREIGN_KEYS_INDEX, .state = QRY_INDEX_BUILDING };
    BASE_TRY(qry_builds_add(request));
    BASE_TRY(base_status_unless(qry_definitions_store(request, definitions, &building, 1),
                                BASE_ABORTED));
    BASE_TRY(qry_builds_add(request));
    return qry_builds_begin(request->server, request->database);
}

/* The query has its answer, so a failure is left to the next one. */
void qry_foreign_keys_offer(struct qry_request *request)
{
    struct qry_definitions *definitions;
    if (!is_allowed(request->server) || base_status_drop(qry_catalog_get(request, &definitions)))
        return;
    if (!definitions->foreign_keys && !definitions->filling)
        base_status_drop(qry_builds_begin(request->server, request->database));
    qry_definitions_drop(definitions);
}

/* ---- reading ---- */

static CH_WAITS struct base_status form_of_read(struct qry_request *request, struct qry_read *read,
                                                enum qry_foreign_form *form)
{
    struct qry_definitions *definitions;
    if (!read->foreign_form_at || read->foreign_form_at != read->timestamp) {
        BASE_TRY(qry_definitions_of_read(request, read, &definitions));
        read->foreign_form = qry_foreign_form_of(definitions);
        read->foreign_form_at = read->timestamp;
        qry_definitions_drop(definitions);
    }
    *form = read->foreign_form;
    return BASE_STATUS_OK;
}

struct base_status qry_foreign_keys_stay_short(struct qry_request *request, struct qry_read *read,
                                               bool *stay)
{
    enum qry_foreign_form form;
    *stay = false;
    if (is_allowed(request->server))
        return BASE_STATUS_OK;
    BASE_TRY(form_of_read(request, read, &form));
    *stay = form == QRY_FOREIGN_SHORT;
    return BASE_STATUS_OK;
}

struct base_status qry_foreign_form_look_up(struct qry_request *request, uint64_t timestamp,
                                            const qry_entity *entity, struct base_arena *arena,
                                            enum qry_foreign_form *form)
{
    struct txn_key row = qry_long_form_row(entity, arena);
    struct txn_value value = { 0 };
    if (row.key.len)
        BASE_TRY(txn_get(request->server->txn, request->database, timestamp, &row, 1,
                         request->deadline, arena, &value, NULL));
    *form = value.found ? QRY_FOREIGN_LONG : QRY_FOREIGN_SHORT;
    return BASE_STATUS_OK;
}

struct base_status qry_extras_of_rows(struct qry_request *request, struct qry_read *read,
                                      const qry_entity *entity, unsigned *extras)
{
    struct base_arena arena = { 0 };
    enum qry_foreign_form form;
    *extras = QRY_USERS;
    if (!(qry_extras_of(entity) & QRY_FOREIGN_KEYS))
        return BASE_STATUS_OK;
    struct base_status status = form_of_read(request, read, &form);
    if (!base_failed(status) && form == QRY_FOREIGN_MIXED)
        status = qry_foreign_form_look_up(request, read->timestamp, entity, &arena, &form);
    if (!base_failed(status) && form == QRY_FOREIGN_LONG)
        *extras |= QRY_FOREIGN_KEYS;
    base_arena_free(&arena);
    return status;
}
