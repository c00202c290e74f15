/* service.c: see service.h. A poll for changes is not counted as load, or it would keep idle
 * tablets from merging, and draw them to the maintainer's server. */
#include "service.h"

#include "base/search.h"
#include "chassis/sim.h"
#include "metadata/materialized.h"
#include "metadata/times.h"
#include "server/changes/record.h"
#include "server/store/loan.h"

enum { CHANGES_MAX = 10000, CHANGE_BYTES_MAX = 256 << 10, PREPARED_S = 120 };

typedef Strata__Tablet__V1__ReadChangesRequest changes_request;
typedef Strata__Tablet__V1__ReadChangesReply changes_reply;

struct base_status tab_views_call(struct tab_server *server, struct tab_views_call call,
                                  struct base_arena *arena, void **reply)
{
    struct tab_metadata *metadata = server->store.metadata;
    for (int attempt = 0;; attempt++) {
        struct ch_call_options options = { .deadline = call.deadline, .no_retry = true };
        struct tab_location location;
        struct base_status status =
            tab_metadata_locate(metadata, call.table, call.row, call.deadline, arena, &location);
        if (!base_failed(status))
            status = ch_client_call(tab_metadata_peer(metadata, location.address), call.method,
                                    call.request, &options, arena, reply);
        if (!base_failed(status))
            return status;
        tab_metadata_forget(metadata, call.table, call.row);
        if (!tab_route_again(server, &status, false, attempt, call.deadline))
            return status;
        base_status_free(&status);
    }
}

static struct base_status elsewhere(void)
{
    return base_status_make(BASE_OUT_OF_RANGE, "the row is not served here");
}

/* ---- ReadChanges ---- */

static CH_WAITS struct base_status check_stream(struct tab_server *server, struct ch_call *call,
                                                struct tab_tablet *tablet, uint64_t stream)
{
    struct tab_schema *schema;
    if (tablet->schema->inner_stream != stream) {
        struct base_bytes name =
            base_bytes_dup(ch_call_arena(call), base_bytes_str(tablet->schema->name));
        BASE_TRY(tab_server_schema(server, name, true, tab_call_deadline(server, call), &schema));
        if (schema->table == tablet->table && schema->version > tablet->schema->version)
            tab_tablet_set_schema(tablet, schema);
        tab_schema_unref(schema);
    }
    if (stream && tablet->schema->inner_stream == stream)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION, "the table's families have changed");
}

/* After this, only a recorded change or an expiry alters what a read shows. The mark waits for
 * writes that were not recorded. The claim ends the compactions that follow an older rule, and
 * flushes the deletions that later ones would not see. A fill that keeps failing at another tablet
 * must not keep this one from compacting, so it may begin at an earlier time. */
static CH_WAITS struct base_status prepare_fill(struct tab_tablet *tablet, ch_time deadline,
                                                int64_t *from_us)
{
    uint64_t stream = tablet->schema->inner_stream;
    *from_us = tablet->fill.from_us;
    if (tablet->fill.stream == stream &&
        *from_us > ch_wall_us(tablet->store->env) - PREPARED_S * TAB_SECOND_US) {
        ch_sim_probe(tablet->store->env, "view fill prepared already");
        return BASE_STATUS_OK;
    }
    BASE_TRY(tab_changes_mark(tablet, deadline));
    *from_us = tablet->changes_us;
    BASE_TRY(tab__claim(tablet, deadline));
    tablet->fill.stream = stream;
    tablet->fill.from_us = *from_us;
    tablet->splitting = false;
    ch_cond_broadcast(&tablet->changed);
    ch_cond_broadcast(&tablet->store->work);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_changes(struct tab_tablet *tablet, struct ch_call *call,
                                                int64_t after_us, changes_reply *reply)
{
    struct base_arena *arena = ch_call_arena(call);
    struct tab_claim claim = { &tablet->store->shelf.large };
    struct base_buf scratch = { 0 };
    const struct tab_iter *at;
    struct tab_key key;
    struct tab_loan loan;
    size_t most = ch_sim_threshold(tablet->store->env, "view changes a reply", 2, CHANGES_MAX);
    tab_loan_begin(&loan, tablet, call);
    struct tab_merge *merge = tab_changes_open(tablet, after_us + 1, &claim);
    tab_change_put_prefix(&scratch, after_us + 1, BASE_BYTES_EMPTY);
    tab_merge_seek(merge, base_buf_bytes(&scratch));
    for (size_t count = 0, bytes = 0;
         (at = tab_merge_at(merge)) && tab_change_parse(at->key, &key) &&
         key.timestamp_us <= reply->until_us;
         count++) {
        reply->more = (count >= most || bytes >= CHANGE_BYTES_MAX) && key.timestamp_us > after_us;
        if (reply->more) {
            ch_sim_probe(tablet->store->env, "view changes cut short");
            reply->until_us = after_us;
            break;
        }
        struct base_bytes row = base_bytes_dup(arena, tab_key_plain(key.row, true, &scratch));
        after_us = key.timestamp_us;
        bytes += row.len + at->value.len / 64; /* values are read, but not sent */
        if (tab_tablet_holds(tablet, row)) {
            BASE_GROW(arena, reply->rows, reply->n_rows);
            reply->rows[reply->n_rows++] = ch_data_of(row);
            if (tab_change_uncovers(tablet->schema, at->value)) {
                BASE_GROW(arena, reply->uncovered, reply->n_uncovered);
                reply->uncovered[reply->n_uncovered++] = ch_data_of(row);
            }
        }
        tab_merge_next(merge);
        ch_yield_if_long();
    }
    struct base_status status = tab_merge_status(merge);
    ch_count(tablet->store->cursor_entries, tab_merge_moves(merge));
    tab_merge_free(merge);
    tab_claim_end(&claim);
    tab_loan_end(&loan);
    base_buf_free(&scratch);
    return status;
}

static CH_WAITS struct base_status read_changes(struct tab_server *server, struct ch_call *call,
                                                struct tab_tablet *tablet,
                                                const changes_request *request,
                                                changes_reply *reply)
{
    ch_time deadline = tab_call_deadline(server, call);
    BASE_TRY(check_stream(server, call, tablet, request->stream));
    reply->end = ch_data_of(base_bytes_dup(ch_call_arena(call), base_buf_bytes(&tablet->end)));
    if (request->after_us == 0)
        return prepare_fill(tablet, deadline, &reply->until_us);
    reply->lost =
        request->after_us <
        MIN(tablet->changes_us, ch_wall_us(server->env) - TAB_INNER_STREAM_HOURS * TAB_HOUR_US);
    if (tablet->changes_us < request->mark_before_us)
        BASE_TRY(tab_changes_mark(tablet, deadline));
    if (tablet->state != TAB_SERVING)
        return elsewhere();
    reply->until_us = tablet->changes_us;
    if (!reply->lost && request->after_us < reply->until_us)
        BASE_TRY(list_changes(tablet, call, request->after_us, reply));
    return tab_store_check(&server->store);
}

static CH_WAITS struct base_status on_read_changes(void *self, struct ch_call *call,
                                                   const void *message, void **reply)
{
    const changes_request *request = message;
    struct tab_tablet *tablet = tab_server_find(self, request->table, ch_bytes_of(request->start));
    *reply = CH_MESSAGE(ch_call_arena(call), changes_reply, strata__tablet__v1__read_changes_reply);
    struct base_status status =
        tablet ? read_changes(self, call, tablet, request, *reply) : elsewhere();
    tab_tablet_unref(tablet);
    return status;
}

/* ---- ListChangeTimes ---- */

typedef Strata__Tablet__V1__ListChangeTimesReply__Tablet change_times;

/* The server's first tablet of the table that begins at `start` or later, or NULL. */
static struct tab_tablet *tablet_from(const struct tab_server *server, uint64_t table,
                                      struct base_bytes start)
{
    struct tab_tablet *const *all = server->tablets;
    size_t at = BASE_SEARCH(
        i, server->tablet_count,
        all[i]->table < table ||
            (all[i]->table == table && base_bytes_cmp(base_buf_bytes(&all[i]->start), start) < 0));
    return at < server->tablet_count && all[at]->table == table ? tab_tablet_ref(all[at]) : NULL;
}

static change_times *times_of(const struct tab_tablet *tablet, struct base_arena *arena)
{
    change_times *times =
        CH_MESSAGE(arena, change_times, strata__tablet__v1__list_change_times_reply__tablet);
    times->start = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->start)));
    times->end = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->end)));
    times->stream = tablet->schema->inner_stream;
    times->changed_us = tablet->rows_changed_us;
    times->until_us = tablet->changes_us;
    return times;
}

static CH_WAITS struct base_status on_list_change_times(void *self, struct ch_call *call,
                                                        const void *message, void **result)
{
    const Strata__Tablet__V1__ListChangeTimesRequest *request = message;
    struct tab_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Tablet__V1__ListChangeTimesReply *reply = *result =
        CH_MESSAGE(arena, Strata__Tablet__V1__ListChangeTimesReply,
                   strata__tablet__v1__list_change_times_reply);
    struct tab_tablet *tablet =
        tab_server_find(server, request->table, ch_bytes_of(request->start));
    if (!tablet)
        return elsewhere();
    while (tablet) {
        struct base_bytes start = base_bytes_dup(arena, base_buf_bytes(&tablet->start));
        /* A tablet that is left out is asked by ReadChanges, which reports what is wrong. */
        bool listed = tablet->schema->inner_stream != 0;
        if (listed && tablet->changes_us < request->mark_before_us)
            listed = base_status_drop(tab_changes_mark(tablet, tab_call_deadline(server, call))) ==
                     BASE_OK;
        if (listed && tablet->state == TAB_SERVING) {
            BASE_GROW(arena, reply->tablets, reply->n_tablets);
            reply->tablets[reply->n_tablets++] = times_of(tablet, arena);
        }
        tab_tablet_unref(tablet);
        tablet = tablet_from(server, request->table, tab_key_after(arena, start));
    }
    return tab_store_check(&server->store);
}

/* ---- WriteBatch ---- */

static struct base_status take_rows(struct tab_write *write, struct base_bytes rest,
                                    struct base_buf *scratch)
{
    for (write->rows = 0; rest.len; write->rows++) {
        struct base_bytes row, key, value, entries = tab_edit_next_row(&rest, scratch, &row);
        struct tab_key parsed;
        bool good = row.len > 0;
        if (good && !tab_tablet_holds(write->tablet, row))
            break;
        while (good && tab_edit_next(&entries, &key, &value)) {
            good = tab_key_parse(key, &parsed);
            tab_edit_put(&write->edit, key, value);
        }
        if (!good)
            return base_status_make(BASE_INVALID_ARGUMENT, "WriteBatch: an entry is malformed");
        tab_load_count(&write->tablet->load, row, false);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status on_write_batch(void *self, struct ch_call *call,
                                                  const void *message, void **result)
{
    const Strata__Tablet__V1__WriteBatchRequest *request = message;
    Strata__Tablet__V1__WriteBatchReply *reply = *result =
        CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__WriteBatchReply,
                   strata__tablet__v1__write_batch_reply);
    struct base_bytes rest = ch_bytes_of(request->entries), row;
    struct base_buf scratch = { 0 };
    struct tab_write *write = NULL;
    ch_time deadline = tab_call_deadline(self, call);
    tab_edit_next_row(&rest, &scratch, &row);
    struct tab_tablet *tablet = tab_server_find(self, request->table, row);
    struct base_status status = tablet ? BASE_STATUS_OK : elsewhere();
    if (tablet && (row.len == 0 || request->batch <= 0 ||
                   tab_table_role(base_bytes_str(tablet->schema->name)) == TAB_PLAIN_TABLE))
        status = base_status_make(BASE_INVALID_ARGUMENT,
                                  "WriteBatch needs a row, a batch and a table of a view");
    if (!base_failed(status))
        status = tab_write_begin(tablet, row, 0, false, deadline, &write);
    if (!base_failed(status)) {
        write->batch = request->batch;
        write->opens_batch = request->first;
        status = take_rows(write, ch_bytes_of(request->entries), &scratch);
        reply->written = write->edit.bytes.len;
        status = tab_write_finish(write, status, deadline);
    }
    tab_tablet_unref(tablet);
    base_buf_free(&scratch);
    return status;
}

void tab_register_mviews(struct tab_server *server)
{
    ch_sem_init(&server->view_turns, TAB_VIEW_TURNS);
    ch_sem_init(&server->view_queue, 1);
    ch_server_add_service(server->rpc, &strata__tablet__v1__views__service);
    ch_server_handle(server->rpc, TAB_VIEWS_METHOD(LIST_VIEW_STATES), tab_on_list_view_states,
                     server);
    ch_server_handle(server->rpc, TAB_VIEWS_METHOD(GET_VIEW_STATE), tab_on_get_view_state, server);
    ch_server_handle(server->rpc, TAB_VIEWS_METHOD(READ_CHANGES), on_read_changes, server);
    ch_server_handle(server->rpc, TAB_VIEWS_METHOD(LIST_CHANGE_TIMES), on_list_change_times,
                     server);
    ch_server_handle(server->rpc, TAB_VIEWS_METHOD(WRITE_BATCH), on_write_batch, server);
}
