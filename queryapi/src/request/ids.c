/* ids.c: see ids.h. */
#include "ids.h"

#include "base/backoff.h"
#include "chassis/trace.h"
#include "chassis/version.h"
#include "server.h"

enum { STORED_LEVEL = 8, RETRY_MS = 2, RETRY_MAX_MS = 200 };
enum { COUNTER, RECOVERIES, ROWS };

static const char home[] = "ids";

/* A shift that is xored in, and a multiplication by an odd number, can each be undone. */
int64_t qry_id_scatter(uint64_t number, unsigned bits)
{
    static const uint64_t factors[] = { 0x9e3779b97f4a7c15, 0xd6e8feb86659fd93,
                                        0xa0761d6478bd642f };
    const uint64_t first = (UINT64_C(1) << 52) + (UINT64_C(1) << 51);
    const uint64_t mask = (UINT64_C(1) << bits) - 1;
    BASE_ASSERT(bits >= 2 && bits <= QRY_ID_BITS);
    for (size_t i = 0; i < sizeof(factors) / sizeof(factors[0]); i++) {
        number = (number * factors[i]) & mask;
        number ^= number >> (bits / 2);
    }
    return (int64_t)(first + number);
}

static bool has_number(const struct txn_value *row)
{
    return row->found && row->value.len == sizeof(uint64_t);
}

/* ABORTED: another server has leased meanwhile. After an unknown outcome, nobody has the block. */
static CH_WAITS struct base_status try_lease(struct qry_request *request, size_t counter,
                                             uint64_t *first)
{
    struct qry_server *server = request->server;
    struct qry_database database = qry_database_of(request);
    const char *name = base_arena_printf(request->arena, "%03zx", counter);
    const char *of_zone = base_arena_printf(request->arena, "%s/%s", name, server->cell);
    const struct txn_key keys[ROWS] = {
        [COUNTER] = { .group = base_bytes_str(name), .key = base_bytes_str(name) },
        [RECOVERIES] = { .group = base_bytes_str(name), .key = base_bytes_str(of_zone) },
    };
    struct txn_value rows[ROWS];
    /* Full disks take the commit, because AllocateIds stores nothing for its caller. */
    struct txn_commit commit = { .read_keys = keys, .read_key_count = ROWS, .frees = true };
    uint64_t recoveries;
    BASE_TRY(txn_get(server->txn, home, 0, keys, ROWS, request->deadline, request->arena, rows,
                     &commit.read_timestamp));
    /* This comes second, so that it includes every recovery that can have changed those rows. */
    BASE_TRY(qry_recoveries_read(request, &recoveries));
    uint64_t known = has_number(&rows[RECOVERIES]) ? base_get_le64(rows[RECOVERIES].value.data) : 0;
    bool continues = has_number(&rows[COUNTER]) && known == recoveries;
    *first = continues ? base_get_le64(rows[COUNTER].value.data) : ch_random(server->env);

    uint8_t values[ROWS][sizeof(uint64_t)];
    struct txn_write writes[ROWS];
    base_put_le64(values[COUNTER], *first + server->ids.block);
    base_put_le64(values[RECOVERIES], recoveries);
    for (size_t i = 0; i < ROWS; i++)
        writes[i] =
            (struct txn_write){ .key = keys[i], .value = base_bytes(values[i], sizeof(values[i])) };
    database.name = home;
    return qry_database_write(database, commit, writes, ROWS);
}

/* Below the level nothing is stored, and each block is a sequence of its own. */
static CH_WAITS struct base_status lease(struct qry_request *request, size_t counter,
                                         uint64_t *first)
{
    struct ch_env *env = request->server->env;
    if (ch_cell_level(env) < STORED_LEVEL) {
        *first = ch_random(env);
        return BASE_STATUS_OK;
    }
    for (unsigned retries = 0;; retries++) {
        struct base_status status = try_lease(request, counter, first);
        if (status.code != BASE_ABORTED)
            return status;
        base_status_free(&status);
        uint64_t most = (uint64_t)base_backoff(RETRY_MS * CH_MS, RETRY_MAX_MS * CH_MS, retries);
        if (ch_sleep_until(env, ch_in(env, (ch_time)(ch_random(env) % most))) == CH_CANCELLED)
            return ch_outcome_status(CH_CANCELLED, "lease ids");
    }
}

static CH_WAITS struct base_status refill(struct qry_request *request, size_t counter)
{
    struct qry_ids *ids = &request->server->ids;
    struct base_status status = BASE_STATUS_OK;
    uint64_t first = 0;
    BASE_TRY(ch_outcome_status(
        CH_TRACE_WAIT("a lease of ids", ch_mutex_lock(&ids->leasing, request->deadline)),
        "wait for a lease of ids"));
    if (ids->leases[counter].left == 0) {
        status = lease(request, counter, &first);
        if (!base_failed(status))
            ids->leases[counter] = (struct qry_id_lease){ .next = first, .left = ids->block };
    }
    ch_mutex_unlock(&ids->leasing);
    return status;
}

struct base_status qry_id_allocate(struct qry_request *request, int64_t *id)
{
    struct qry_ids *ids = &request->server->ids;
    struct base_bytes project = request->scope.project;
    size_t counter = base_crc32c(0, project.data, project.len) % QRY_ID_COUNTERS;
    struct qry_id_lease *held = &ids->leases[counter];
    while (held->left == 0)
        BASE_TRY(refill(request, counter));
    held->left--;
    *id = qry_id_scatter(held->next++, ids->bits);
    return BASE_STATUS_OK;
}
