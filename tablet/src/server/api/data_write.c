/* data_write.c: MutateRow, CheckAndMutateRow and ReadModifyWriteRow of google.bigtable.v2. Each one
 * validates everything, enters the tablet, locks the row, reads it if need be, and hands one edit
 * to the log. It replies when the edit is durable. MutateRows: data_batch.c. */
#include "data.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/heat.h"
#include "chassis/reservation.h"
#include "engine/token.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "metadata/hidden_keys.h"
#include "tablet/tablet.h"

#define METHOD(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])

struct base_status tab_may_add(struct tab_server *server, const struct ch_call *call,
                               ProtobufCBinaryData profile, size_t rows, bool adds)
{
    if (ch_call_is_front(call))
        BASE_TRY(ch_quota_write(rows, adds));
    tab_space_look(&server->store.space);
    /* The server that passed a call on has asked already. */
    if (!adds || tab_call_is_hop(call) ||
        (!ch_call_is_front(call) && base_bytes_eq_str(ch_bytes_of(profile), TAB_PROFILE_RESERVE)))
        return BASE_STATUS_OK;
    return tab_space_await(&server->store.space, tab_call_deadline(server, call));
}

bool tab_heat_covers(const struct tab_schema *schema)
{
    struct base_bytes table = base_bytes_str(schema->name);
    return base_bytes_starts_with(table, BASE_BYTES_LIT("projects/")) &&
           !base_bytes_starts_with(table, BASE_BYTES_LIT(TAB_OWN_INSTANCE "/"));
}

void tab_heat_count(struct ch_env *env, const struct tab_schema *schema, struct base_bytes row,
                    bool write)
{
    if (!tab_heat_covers(schema) || !ch_heat_count(env))
        return;
    struct base_arena arena = { 0 };
    const char *shown = base_bytes_show(&arena, row, 100);
    if (tab_keys_have_values(base_bytes_str(schema->name)))
        ch_heat_keep_values(env, schema->name, row, shown, write);
    else
        ch_heat_keep(env, schema->name, row, shown, write);
    base_arena_free(&arena);
}

/* ---- blind writes ---- */

struct base_status tab_blind_encode(const struct tab_schema *schema, ProtobufCBinaryData view_name,
                                    const tab_blind_write *write, int64_t now_us,
                                    struct tab_edit *edit)
{
    struct base_bytes row = ch_bytes_of(write->row_key);
    BASE_TRY(tab_token_check(write->idempotency));
    BASE_TRY(tab_subset_allows(schema, view_name, row, write->mutations, write->n_mutations));
    return tab_mutations_encode(schema, row, write->mutations, write->n_mutations, now_us, edit);
}

/* A copy of a write must wait until the first one is applied. But other writes to a hot counter
 * must not. So the row stays shared, and the token gets a lock of its own. The holder of that lock
 * has the row already, so it waits for no other. */
static CH_WAITS struct base_status spend_token(struct tab_tablet *tablet,
                                               const tab_blind_write *write, struct tab_edit *edit,
                                               ch_time deadline, struct tab_rowlock **lock)
{
    const Google__Bigtable__V2__Idempotency *once = write->idempotency;
    struct base_bytes row = ch_bytes_of(write->row_key);
    struct tab_cursor cursor;
    if (!once || !once->token.len || !tab_mutations_aggregate(write->mutations, write->n_mutations))
        return BASE_STATUS_OK;
    uint64_t space = tablet->id ^ (base_hash(once->token.data, once->token.len, 0) | 1);
    BASE_TRY(ch_outcome_status(
        tab_rowlock_take(&tablet->store->rowlocks, space, row, true, deadline, lock),
        "waiting for an earlier attempt of this write"));
    tab_cursor_open(&cursor, tablet, &row, (struct tab_read_hint){ 0 });
    return tab_cursor_close(
        &cursor, tab_token_spend(once, row, cursor.reader.merge, cursor.reader.now_us, edit));
}

struct base_status tab_blind_queue(struct tab_tablet *tablet, ProtobufCBinaryData view_name,
                                   const tab_blind_write *blind, struct tab_wait *wait,
                                   ch_time deadline)
{
    struct tab_store *store = tablet->store;
    struct base_bytes row = ch_bytes_of(blind->row_key);
    struct tab_rowlock *token = NULL;
    struct tab_write *write;
    tab_heat_count(store->env, tablet->schema, row, true);
    BASE_TRY(tab_write_begin(tablet, row, blind->n_mutations, false, deadline, &write));
    struct base_status status =
        tab_blind_encode(tablet->schema, view_name, blind, ch_wall_us(store->env), &write->edit);
    if (!base_failed(status))
        status = spend_token(tablet, blind, &write->edit, deadline, &token);
    status = tab_write_queue(write, status, wait, deadline);
    if (wait->pending)
        wait->token = token;
    else if (token)
        tab_rowlock_release(&store->rowlocks, token, true);
    return status;
}

/* ---- MutateRow ---- */

static CH_WAITS struct base_status mutate_local(struct tab_server *server,
                                                struct tab_tablet *tablet, struct ch_call *call,
                                                const void *request, void **reply)
{
    const Google__Bigtable__V2__MutateRowRequest *mutate = request;
    tab_blind_write write = { .row_key = mutate->row_key,
                              .n_mutations = mutate->n_mutations,
                              .mutations = mutate->mutations,
                              .idempotency = mutate->idempotency };
    ch_time deadline = tab_call_deadline(server, call);
    struct tab_wait *wait = tab_wait_new();
    struct base_status status =
        tab_blind_queue(tablet, mutate->authorized_view_name, &write, wait, deadline);
    if (!base_failed(status))
        status = tab_wait_all(wait, deadline);
    tab_wait_unref(wait);
    *reply = CH_MESSAGE(ch_call_arena(call), Google__Bigtable__V2__MutateRowResponse,
                        google__bigtable__v2__mutate_row_response);
    ch_count(server->store.rows_written, !base_failed(status));
    return status;
}

CH_WAITS struct base_status tab_on_mutate_row(void *self, struct ch_call *call, const void *request,
                                              void **reply)
{
    const Google__Bigtable__V2__MutateRowRequest *mutate = request;
    struct base_bytes table;
    BASE_TRY(tab_target_table(mutate->table_name, mutate->authorized_view_name, &table));
    BASE_TRY(tab_row_write_check(ch_bytes_of(mutate->row_key), mutate->n_mutations, "mutations"));
    BASE_TRY(tab_may_add(self, call, mutate->app_profile_id, 1,
                         tab_mutations_add(mutate->mutations, mutate->n_mutations)));
    BASE_TRY(tab_route_row(self, call, METHOD(MUTATE_ROW), request, table,
                           ch_bytes_of(mutate->row_key), mutate_local, reply));
    tab_bill_row(call, mutate->mutations, mutate->n_mutations);
    return BASE_STATUS_OK;
}

/* ---- CheckAndMutateRow ---- */

typedef Google__Bigtable__V2__CheckAndMutateRowRequest check_request;

static void note_match(void *self, const struct tab_out_cell *cell)
{
    *(bool *)self = true;
}

/* Whether any cell of the row that the view shows passes the filter. */
static CH_WAITS struct base_status row_matches(struct tab_tablet *tablet, struct base_bytes row,
                                               ProtobufCBinaryData view_name,
                                               struct tab_filter *filter, bool *matched)
{
    struct tab_cursor cursor;
    struct base_status status = BASE_STATUS_OK;
    const tab_subset *subset; /* the cursor holds its schema */
    BASE_TRY(tab_subset_find(tablet->schema, view_name, &subset));
    tab_reservation_begin(true);
    bool more = tab_cursor_open_row(&cursor, tablet, row, tab_filter_hint(filter, subset)) &&
                tab_filter_begin(filter, row, ch_random(tablet->store->env), note_match, matched);
    int64_t seen = 0;
    tab_filter_limit(filter, &cursor.claim);
    while (more && !*matched && !base_failed(status))
        status = tab_filter_step(filter, &cursor.reader, &seen, &more);
    tab_filter_limit(filter, NULL);
    status = tab_cursor_close(&cursor, status);
    ch_reservation_end();
    return status;
}

/* Appends the entries of the list for this outcome; with `edit` NULL it only checks. */
static struct base_status encode_list(const struct tab_tablet *tablet, const check_request *check,
                                      bool matched, struct tab_edit *edit)
{
    Google__Bigtable__V2__Mutation **list =
        matched ? check->true_mutations : check->false_mutations;
    size_t count = matched ? check->n_true_mutations : check->n_false_mutations;
    return count ? tab_mutations_encode(tablet->schema, ch_bytes_of(check->row_key), list, count,
                                        ch_wall_us(tablet->store->env), edit)
                 : BASE_STATUS_OK;
}

static CH_WAITS struct base_status check_and_mutate(struct tab_tablet *tablet,
                                                    const check_request *check,
                                                    struct tab_filter *filter, ch_time deadline,
                                                    bool *matched)
{
    struct base_bytes row = ch_bytes_of(check->row_key);
    struct tab_write *write;
    BASE_TRY(tab_write_begin(tablet, row, MAX(check->n_true_mutations, check->n_false_mutations),
                             true, deadline, &write));
    tab_heat_count(tablet->store->env, tablet->schema, row, true);
    struct base_status status =
        row_matches(tablet, row, check->authorized_view_name, filter, matched);
    if (!base_failed(status))
        status = encode_list(tablet, check, *matched, &write->edit);
    return tab_write_finish(write, status, deadline);
}

/* Both lists are checked before anything is read. Only the one that is applied must fit the types
 * of its families. */
static CH_WAITS struct base_status check_local(struct tab_server *server, struct tab_tablet *tablet,
                                               struct ch_call *call, const void *request,
                                               void **reply)
{
    const check_request *check = request;
    struct base_bytes row = ch_bytes_of(check->row_key);
    struct tab_filter *filter;
    bool matched = false;
    BASE_TRY(tab_subset_allows(tablet->schema, check->authorized_view_name, row,
                               check->true_mutations, check->n_true_mutations));
    BASE_TRY(tab_subset_allows(tablet->schema, check->authorized_view_name, row,
                               check->false_mutations, check->n_false_mutations));
    BASE_TRY(encode_list(tablet, check, true, NULL));
    BASE_TRY(encode_list(tablet, check, false, NULL));
    BASE_TRY(
        tab_filter_compile(check->predicate_filter, tablet->schema, ch_call_arena(call), &filter));
    struct base_status status =
        check_and_mutate(tablet, check, filter, tab_call_deadline(server, call), &matched);
    tab_filter_destroy(filter);
    Google__Bigtable__V2__CheckAndMutateRowResponse *response = *reply =
        CH_MESSAGE(ch_call_arena(call), Google__Bigtable__V2__CheckAndMutateRowResponse,
                   google__bigtable__v2__check_and_mutate_row_response);
    response->predicate_matched = matched;
    ch_count(server->store.rows_written, !base_failed(status));
    return status;
}

CH_WAITS struct base_status tab_on_check_and_mutate(void *self, struct ch_call *call,
                                                    const void *request, void **reply)
{
    const check_request *check = request;
    struct base_bytes table;
    BASE_TRY(tab_target_table(check->table_name, check->authorized_view_name, &table));
    BASE_TRY(tab_row_write_check(ch_bytes_of(check->row_key),
                                 MAX(check->n_true_mutations, check->n_false_mutations),
                                 "mutations"));
    BASE_TRY(tab_may_add(self, call, check->app_profile_id, 1,
                         tab_mutations_add(check->true_mutations, check->n_true_mutations) ||
                             tab_mutations_add(check->false_mutations, check->n_false_mutations)));
    BASE_TRY(tab_route_row(self, call, METHOD(CHECK_AND_MUTATE_ROW), request, table,
                           ch_bytes_of(check->row_key), check_local, reply));
    tab_bill(call, CH_READS, 1);
    if (((const Google__Bigtable__V2__CheckAndMutateRowResponse *)*reply)->predicate_matched)
        tab_bill_row(call, check->true_mutations, check->n_true_mutations);
    else
        tab_bill_row(call, check->false_mutations, check->n_false_mutations);
    return BASE_STATUS_OK;
}

/* ---- ReadModifyWriteRow ---- */

typedef Google__Bigtable__V2__ReadModifyWriteRowRequest modify_request;
typedef Google__Bigtable__V2__ReadModifyWriteRule modify_rule;

/* A small request copies the old values. Those that copy more than this take turns. */
enum { SMALL_VALUES_MAX = 1 << 20 };

/* A rule in its column. Sorted, the steps are in the order of the row's cells. So one walk over
 * both does the work, however many rules there are. */
struct step {
    const struct tab_family *family;
    struct base_bytes qualifier;
    modify_rule *const *rule; /* in the request's list */
};

static int by_column(const struct step *step, const struct tab_family *family,
                     struct base_bytes qualifier)
{
    int order = base_bytes_cmp(step->family->name, family->name);
    return order ? order : base_bytes_cmp(step->qualifier, qualifier);
}

static int by_column_and_turn(const void *a, const void *b)
{
    const struct step *x = a, *y = b;
    int order = by_column(x, y->family, y->qualifier);
    return order ? order : (x->rule > y->rule) - (x->rule < y->rule);
}

static struct base_status plan_steps(const struct tab_schema *schema, const modify_request *rmw,
                                     struct step *steps)
{
    const tab_subset *subset;
    BASE_TRY(tab_subset_find(schema, rmw->authorized_view_name, &subset));
    if (!tab_subset_has_row(subset, ch_bytes_of(rmw->row_key)))
        return tab_outside_view(rmw->authorized_view_name);
    for (size_t i = 0; i < rmw->n_rules; i++) {
        const modify_rule *rule = rmw->rules[i];
        steps[i] = (struct step){ tab_schema_family(schema, ch_bytes_of(rule->family_name)),
                                  ch_bytes_of(rule->column_qualifier), &rmw->rules[i] };
        if (!tab_subset_has_column(subset, ch_bytes_of(rule->family_name), &steps[i].qualifier))
            return tab_outside_view(rmw->authorized_view_name);
        if (!steps[i].family)
            return tab_no_family(schema, ch_bytes_of(rmw->row_key));
        BASE_TRY(tab_family_check(schema, ch_bytes_of(rmw->row_key), steps[i].family, false));
        BASE_TRY(tab_qualifier_check(rule->column_qualifier));
        if (!rule->rule_case)
            return base_status_make(BASE_INVALID_ARGUMENT, "ReadModifyWriteRule: no rule is set");
    }
    qsort(steps, rmw->n_rules, sizeof(*steps), by_column_and_turn);
    return BASE_STATUS_OK;
}

static struct base_status apply_rule(const modify_rule *rule, bool exists, struct base_buf *value)
{
    if (rule->rule_case == GOOGLE__BIGTABLE__V2__READ_MODIFY_WRITE_RULE__RULE_APPEND_VALUE)
        base_buf_put_bytes(value, ch_bytes_of(rule->append_value));
    else if (!exists)
        base_buf_put_be64(value, (uint64_t)rule->increment_amount);
    else if (value->len == 8)
        base_put_be64(value->data, base_get_be64(value->data) + (uint64_t)rule->increment_amount);
    else
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "ReadModifyWriteRow: the cell is %zu bytes; only an 8-byte "
                                "big-endian integer can be incremented",
                                value->len);
    return BASE_STATUS_OK;
}

struct modifying {
    struct base_arena *arena;
    struct tab_edit *edit;
    Google__Bigtable__V2__Row *row;         /* of the reply */
    Google__Bigtable__V2__Column **columns; /* room for those of all families */
    size_t bytes;                           /* of the new values */
    size_t old_bytes, old_bytes_max;        /* of the old ones; beyond, the walk stops */
};

/* Adds a new cell to the edit and to the reply. */
static struct base_status put_modified(struct modifying *to, const struct step *step,
                                       int64_t timestamp_us, struct base_bytes value)
{
    Google__Bigtable__V2__Row *row = to->row;
    if (value.len > TAB_CELL_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Cell value would be %zu bytes; the limit is %d", value.len,
                                TAB_CELL_MAX);
    to->bytes += value.len;
    if (to->bytes > TAB_NEW_VALUES_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "The new values have more than %d bytes",
                                TAB_NEW_VALUES_MAX);
    tab_edit_set_cell(to->edit, ch_bytes_of(row->key), step->family, step->qualifier, timestamp_us,
                      value);
    if (!row->n_families ||
        !base_bytes_eq(ch_bytes_of(row->families[row->n_families - 1]->name), step->family->name)) {
        Google__Bigtable__V2__Family *family = row->families[row->n_families++] =
            CH_MESSAGE(to->arena, Google__Bigtable__V2__Family, google__bigtable__v2__family);
        family->name = (*step->rule)->family_name;
        family->columns = to->columns;
    }
    Google__Bigtable__V2__Column *column = *to->columns++ =
        CH_MESSAGE(to->arena, Google__Bigtable__V2__Column, google__bigtable__v2__column);
    Google__Bigtable__V2__Cell *cell =
        CH_MESSAGE(to->arena, Google__Bigtable__V2__Cell, google__bigtable__v2__cell);
    cell->timestamp_micros = timestamp_us;
    cell->value = ch_data_of(base_bytes_dup(to->arena, value));
    column->qualifier = ch_data_of(step->qualifier);
    column->cells = base_arena_memdup(to->arena, &cell, sizeof(cell));
    column->n_cells = 1;
    row->families[row->n_families - 1]->n_columns++;
    return BASE_STATUS_OK;
}

/* The steps whose columns the reader has not passed. */
struct steps {
    const struct step *next, *end;
};

static struct tab_cell_position steps_need(void *self, struct tab_cell_position from)
{
    struct steps *steps = self;
    struct tab_cell_position column = tab_column_start(from.family, from.qualifier);
    for (; steps->next < steps->end; steps->next++) {
        struct tab_cell_position need =
            tab_column_start(steps->next->family->name, steps->next->qualifier);
        if (!tab_cell_position_is_before(&need, &column))
            return tab_cell_position_is_before(&from, &need) ? need : from;
    }
    return (struct tab_cell_position){ TAB_ROW_END };
}

static CH_WAITS struct base_status modify_row(struct tab_tablet *tablet, const modify_request *rmw,
                                              struct modifying *to)
{
    struct step *step = BASE_NEW_ARRAY(to->arena, struct step, rmw->n_rules),
                *end = step + rmw->n_rules;
    struct base_status status = BASE_STATUS_OK;
    struct base_buf value = { 0 };
    struct tab_cursor cursor; /* it holds the schema of the steps */
    struct tab_cell_view cell;
    BASE_TRY(plan_steps(tablet->schema, rmw, step));
    struct steps steps = { step, end };
    struct tab_read_hint hint = { .column_cells = 1, .need = steps_need, .self = &steps };
    tab_reservation_begin(true);
    bool more = tab_cursor_open_row(&cursor, tablet, ch_bytes_of(rmw->row_key), hint) &&
                tab_row_reader_next_cell(&cursor.reader, &cell);
    int64_t now_us = tab_schema_round(cursor.schema, cursor.reader.now_us);
    while (step < end && !base_failed(status)) {
        const struct step *first = step;
        while (more && by_column(first, cell.family, cell.qualifier) > 0)
            more = tab_row_reader_next_cell(&cursor.reader, &cell);
        bool found = more && by_column(first, cell.family, cell.qualifier) == 0;
        to->old_bytes += found ? cell.value.len : 0;
        if (to->old_bytes > to->old_bytes_max)
            break;
        base_buf_set(&value, found ? cell.value : BASE_BYTES_EMPTY);
        for (; step < end && !base_failed(status) &&
               by_column(first, step->family, step->qualifier) == 0;
             step++)
            status = apply_rule(*step->rule, found || step > first, &value);
        if (!base_failed(status))
            status = put_modified(to, first, found ? MAX(cell.timestamp_us, now_us) : now_us,
                                  base_buf_bytes(&value));
    }
    base_buf_free(&value);
    status = tab_cursor_close(&cursor, status);
    ch_reservation_end();
    return status;
}

/* Tries once. With `turn` the write takes all the memory for edits that are much larger than their
 * requests. Without it, *large says that the old values are too large, and nothing was written. */
static CH_WAITS struct base_status modify_once(struct tab_tablet *tablet, const modify_request *rmw,
                                               bool turn, ch_time deadline,
                                               struct base_arena *arena,
                                               Google__Bigtable__V2__Row *row, bool *large)
{
    struct base_bytes key = ch_bytes_of(rmw->row_key);
    struct tab_write *write;
    size_t entries = turn ? 2 * TAB_KEY_COPIES_MAX / key.len : rmw->n_rules;
    BASE_TRY(tab_write_begin(tablet, key, entries, true, deadline, &write));
    row->n_families = 0;
    struct modifying to = { arena, &write->edit, row,
                            BASE_NEW_ARRAY(arena, Google__Bigtable__V2__Column *, rmw->n_rules),
                            .old_bytes_max = turn ? SIZE_MAX : SMALL_VALUES_MAX };
    struct base_status status = modify_row(tablet, rmw, &to);
    *large = to.old_bytes > to.old_bytes_max;
    if (*large)
        tab_edit_free(&write->edit);
    return tab_write_finish(write, status, deadline);
}

static CH_WAITS struct base_status rmw_local(struct tab_server *server, struct tab_tablet *tablet,
                                             struct ch_call *call, const void *request,
                                             void **reply)
{
    const modify_request *rmw = request;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = tab_call_deadline(server, call);
    bool large;
    Google__Bigtable__V2__ReadModifyWriteRowResponse *response = *reply =
        CH_MESSAGE(arena, Google__Bigtable__V2__ReadModifyWriteRowResponse,
                   google__bigtable__v2__read_modify_write_row_response);
    response->row = CH_MESSAGE(arena, Google__Bigtable__V2__Row, google__bigtable__v2__row);
    response->row->key = rmw->row_key;
    response->row->families = BASE_NEW_ARRAY(arena, Google__Bigtable__V2__Family *, rmw->n_rules);
    tab_heat_count(server->env, tablet->schema, ch_bytes_of(rmw->row_key), true);
    BASE_TRY(modify_once(tablet, rmw, false, deadline, arena, response->row, &large));
    if (large)
        BASE_TRY(modify_once(tablet, rmw, true, deadline, arena, response->row, &large));
    ch_count(server->store.rows_written, 1);
    return BASE_STATUS_OK;
}

CH_WAITS struct base_status tab_on_read_modify_write(void *self, struct ch_call *call,
                                                     const void *request, void **reply)
{
    const modify_request *rmw = request;
    struct base_bytes table;
    BASE_TRY(tab_target_table(rmw->table_name, rmw->authorized_view_name, &table));
    BASE_TRY(tab_row_write_check(ch_bytes_of(rmw->row_key), rmw->n_rules, "rules"));
    BASE_TRY(tab_may_add(self, call, rmw->app_profile_id, 1, true));
    BASE_TRY(tab_route_row(self, call, METHOD(READ_MODIFY_WRITE_ROW), request, table,
                           ch_bytes_of(rmw->row_key), rmw_local, reply));
    tab_bill(call, CH_READS, 1);
    tab_bill(call, CH_WRITES, 1);
    return BASE_STATUS_OK;
}
