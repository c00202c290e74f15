/* databases.c: see databases.h. */
#include "databases.h"

#include <inttypes.h>

static const char home[] = "databases", group[] = "D";

enum { TRUSTED_S = 600 };

/* ABORTED: the project got another database meanwhile. */
static CH_WAITS struct base_status record(struct qry_request *request)
{
    struct qry_server *server = request->server;
    const char *project = base_bytes_cstr(request->arena, request->scope.project);
    const struct txn_range all = {
        /* '0' follows '/' */
        base_bytes_str(base_arena_printf(request->arena, "%s/", project)),
        base_bytes_str(base_arena_printf(request->arena, "%s0", project))
    };
    struct txn_scan scan = { .start = all.start, .end = all.end, .keys_only = true };
    struct txn_page page = { .more = true };
    int64_t count = 0;
    while (page.more) {
        BASE_TRY(txn_scan(server->txn, home, page.read_at, &scan, request->deadline, request->arena,
                          &page));
        for (size_t i = 0; i < page.count; i++, count++)
            if (base_bytes_eq_str(page.rows[i].key, request->database))
                return BASE_STATUS_OK;
        txn_scan_advance(&scan, &page);
    }
    if (count >= server->config->project_databases)
        return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                "Project %s has %" PRId64 " named databases, which is its limit. "
                                "An administrator can raise the setting project-databases.",
                                project, count);
    struct txn_write write = { .key = { base_bytes_str(group), base_bytes_str(request->database) },
                               .value = BASE_BYTES_LIT("1") };
    struct txn_commit commit = { .read_timestamp = page.read_at,
                                 .read_ranges = &all,
                                 .read_range_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .frees = true }; /* the request may be a delete */
    return qry_write(server, home, commit, request->deadline);
}

/* It changes now and then, because another server may have deleted the database's row. */
static uint64_t hash_of(const struct qry_request *request)
{
    const struct qry_server *server = request->server;
    return base_hash(request->database, strlen(request->database),
                     server->admitted_seed + (uint64_t)(ch_now(server->env) / (TRUSTED_S * CH_S)));
}

struct base_status qry_database_dismiss(struct qry_request *request)
{
    struct qry_server *server = request->server;
    struct txn_write write = { .key = { base_bytes_str(group), base_bytes_str(request->database) },
                               .is_delete = true };
    if (!server->client_keys || request->scope.database.len == 0)
        return BASE_STATUS_OK;
    server->admitted[hash_of(request) % QRY_ADMITTED_MAX] = 0;
    return qry_write(server, home, (struct txn_commit){ .writes = &write, .write_count = 1 },
                     request->deadline);
}

struct base_status qry_database_admit(struct qry_request *request)
{
    struct qry_server *server = request->server;
    if (!server->client_keys || request->scope.database.len == 0)
        return BASE_STATUS_OK;
    uint64_t hash = hash_of(request);
    uint64_t *known = &server->admitted[hash % QRY_ADMITTED_MAX];
    if (*known == hash)
        return BASE_STATUS_OK;
    struct base_status status;
    int tries = 0;
    do
        status = record(request);
    while (qry_try_again(server->env, &status, &tries));
    if (!base_failed(status))
        *known = hash;
    return status;
}
