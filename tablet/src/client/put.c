/* put.c: see tablet/put.h. A run is sent to its rows' owner, once. If the owner is not known or
 * does not write all of it, MutateRows writes the rest. So forwarding, retries and row locks are
 * left to that call. */
#include <sys/param.h>

#include "base/run.h"
#include "client_int.h"
#include "put_plain.h"
#include "strata/tablet/v1/tablet.strata.h"

/* The cells that one server has. */
struct portion {
    struct tab_client *client;
    const struct tab_put *put;
    const struct tab_share *share;
    ch_time deadline;
    Strata__Tablet__V1__WriteRunReply reply; /* zeros if none came */
    struct base_status status;
};

static bool fits_a_run(const struct tab_put_cell *cell)
{
    return cell->row.len > 0 && cell->qualifier.len == 0;
}

static void pack(const struct portion *portion, struct base_buf *run)
{
    struct base_bytes last = BASE_BYTES_EMPTY;
    for (size_t i = 0; i < portion->share->count; i++) {
        const struct tab_put_cell *cell = &portion->put->cells[portion->share->indexes[i]];
        if (!fits_a_run(cell))
            continue;
        size_t shared = base_run_shared(last.data, cell->row.data, 0, MIN(last.len, cell->row.len));
        struct base_bytes rest = base_bytes(cell->row.data + shared, cell->row.len - shared);
        base_run_put(run, &(struct base_run_row){ shared, rest, cell->value, cell->timestamp_us });
        last = cell->row;
    }
}

/* Fails only if MutateRows would do no better. */
static CH_WAITS struct base_status send_run(struct portion *portion, struct base_bytes run,
                                            struct base_arena *arena)
{
    struct tab_client *client = portion->client;
    const struct ch_method *methods = strata__tablet__v1__tabletserver__service.methods;
    Strata__Tablet__V1__WriteRunRequest request = STRATA__TABLET__V1__WRITE_RUN_REQUEST__INIT;
    Strata__Tablet__V1__WriteRunReply *reply = NULL;
    struct ch_call_options options = { .deadline = portion->deadline,
                                       .no_retry = true,
                                       .near = portion->share->address };
    request.table_name = ch_data_of(portion->put->table);
    request.app_profile_id = ch_data_str(portion->put->reserve ? TAB_PROFILE_RESERVE : "");
    request.family = ch_data_of(portion->put->family);
    request.rows = ch_data_of(run);
    struct base_status status =
        ch_client_call(client->rpc, &methods[STRATA__TABLET__V1__TABLETSERVER__WRITE_RUN], &request,
                       &options, arena, (void **)&reply);
    if (tab_is_refused(&status) || status.code == BASE_DEADLINE_EXCEEDED)
        return status;
    if (base_status_drop(status) == BASE_OK)
        portion->reply = *reply;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status put_rest(const struct portion *portion, struct base_arena *arena)
{
    struct tab_put rest = *portion->put;
    struct tab_put_cell *cells = NULL;
    size_t packed = 0;
    rest.count = 0;
    for (size_t i = 0; i < portion->share->count; i++) {
        const struct tab_put_cell *cell = &portion->put->cells[portion->share->indexes[i]];
        size_t place = fits_a_run(cell) ? packed++ : SIZE_MAX;
        if (place < portion->reply.written)
            continue;
        if (place == portion->reply.written && portion->reply.elsewhere)
            tab_owners_forget(portion->client->owners, rest.table, cell->row);
        BASE_GROW(arena, cells, rest.count);
        cells[rest.count++] = *cell;
    }
    rest.cells = cells;
    return tab_plain_put(portion->client, &rest, portion->deadline);
}

static void put_portion(void *arg)
{
    CH_FIBER_ENTRY();
    struct portion *portion = arg;
    struct base_arena arena = { 0 };
    struct base_buf run = { 0 };
    if (*portion->share->address)
        pack(portion, &run);
    if (run.len)
        portion->status = send_run(portion, base_buf_bytes(&run), &arena);
    base_buf_free(&run);
    if (!base_failed(portion->status) && portion->reply.written < portion->share->count)
        portion->status = put_rest(portion, &arena);
    base_arena_free(&arena);
}

struct base_status tab_put_cells(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_bytes *rows = BASE_NEW_ARRAY(&arena, struct base_bytes, put->count);
    for (size_t i = 0; i < put->count; i++)
        rows[i] = put->cells[i].row;
    struct tab_shares shares =
        tab_owners_split(client->owners, put->table, rows, put->count, &arena);
    struct portion *portions = BASE_NEW_ARRAY(&arena, struct portion, shares.count);
    for (size_t i = 0; i < shares.count; i++)
        portions[i] = (struct portion){ client, put, &shares.all[i], deadline };
    ch_gather_each("tablet writes", put_portion, portions, shares.count, sizeof(*portions));
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < shares.count; i++) {
        if (base_failed(status))
            base_status_free(&portions[i].status);
        else
            status = portions[i].status;
    }
    base_arena_free(&arena);
    return status;
}
