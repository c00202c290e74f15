/* data_run.c: WriteRun sets one cell in each row of a run (base/run.h).
 *
 * The whole run is checked first. Then neighbouring rows of one tablet share a write, as in
 * MutateRows. The call stops before the first row that cannot be written that way: its tablet is
 * elsewhere or paused, has a change stream, or has a writer that needs row locks. */
#include "chassis/sim.h"
#include "data.h"
#include "strata/tablet/v1/tablet.strata.h"

struct run_write {
    struct tab_server *server;
    struct base_bytes family;
    struct tab_run_reader reader;
    bool more; /* the reader is at a row */
    struct tab_wait *wait;
    ch_time deadline;
    Strata__Tablet__V1__WriteRunReply *reply;
};

/* Encodes rows until the write is full, or a row is not its tablet's. */
static struct base_status encode_rows(struct run_write *run, struct tab_write *write)
{
    struct tab_tablet *tablet = write->tablet;
    struct tab_run_reader *reader = &run->reader;
    struct base_bytes row = base_buf_bytes(&reader->row);
    const struct tab_family *family = tab_schema_family(tablet->schema, run->family);
    if (!family)
        return tab_no_family(tablet->schema, row);
    BASE_TRY(tab_family_check(tablet->schema, row, family, false));
    bool sampled = tab_heat_covers(tablet->schema);
    do {
        if (sampled)
            tab_heat_count(run->server->env, tablet->schema, row, true);
        tab_load_count(&tablet->load, row, true);
        tab_edit_set_cell(&write->edit, row, family, BASE_BYTES_EMPTY, reader->timestamp_us,
                          reader->value);
        write->rows++;
        run->more = tab_run_next(reader);
        row = base_buf_bytes(&reader->row);
    } while (run->more && !tab_write_is_full(write) && tab_tablet_holds(tablet, row));
    return BASE_STATUS_OK;
}

/* Queues writes for as many of the first rows as it can. */
static CH_WAITS struct base_status queue_rows(struct run_write *run, uint64_t table)
{
    run->more = tab_run_next(&run->reader);
    for (size_t writes = 1; run->more && !ch_cancelled(); writes++) {
        if (writes % TAB_WRITES_A_YIELD == 0)
            ch_yield_if_long();
        struct tab_tablet *tablet =
            tab_server_find(run->server, table, base_buf_bytes(&run->reader.row));
        run->reply->elsewhere = !tablet;
        if (!tablet)
            break;
        struct tab_write *write = tab_write_begin_several(tablet);
        tab_tablet_unref(tablet);
        if (!write)
            break;
        struct base_status status = encode_rows(run, write);
        uint32_t rows = write->edit.count;
        BASE_TRY(tab_write_queue(write, status, run->wait, run->deadline));
        run->reply->written += rows;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status write_rows(struct run_write *run, uint64_t table)
{
    struct tab_server *server = run->server;
    BASE_TRY(base_status_unless(queue_rows(run, table), BASE_OUT_OF_RANGE));
    BASE_TRY(tab_wait_all(run->wait, run->deadline));
    ch_count(server->store.rows_written, run->reply->written);
    ch_count(ch_counter(server->env, "strata_tablet_rows_packed_total", "",
                        "Rows that were written by WriteRun instead of MutateRows"),
             run->reply->written);
    ch_sim_probe(server->env, run->more ? "tablet run cut short" : "tablet run written");
    return BASE_STATUS_OK;
}

CH_WAITS struct base_status tab_on_write_run(void *self, struct ch_call *call, const void *message,
                                             void **reply)
{
    const Strata__Tablet__V1__WriteRunRequest *request = message;
    struct base_bytes table = ch_bytes_of(request->table_name);
    struct run_write run = { .server = self,
                             .family = ch_bytes_of(request->family),
                             .reader = { ch_bytes_of(request->rows) },
                             .deadline = tab_call_deadline(self, call) };
    struct tab_schema *schema = NULL;
    size_t count = 0;
    BASE_TRY(tab_table_name_check(table));
    BASE_TRY(tab_server_schema(self, table, false, run.deadline, &schema));
    struct base_status status = tab_run_check(schema, run.reader.rest, &count);
    uint64_t number = schema->table;
    tab_schema_unref(schema);
    BASE_TRY(status);
    BASE_TRY(tab_may_add(self, call, request->app_profile_id, count, true));

    *reply = run.reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__WriteRunReply,
                                    strata__tablet__v1__write_run_reply);
    run.wait = tab_wait_new();
    status = write_rows(&run, number);
    tab_wait_unref(run.wait);
    base_buf_free(&run.reader.row);
    return status;
}
