/* maintainer.c: see maintainer.h. A round takes a share of each kind of work: the tablets' changes,
 * the expiries, the fill, and the stale groups. After a failure the maintainer begins again from
 * what the state table says. */
#include "maintainer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/search.h"
#include "chassis/log.h"
#include "chassis/quota.h"
#include "chassis/rights.h"
#include "chassis/sim.h"
#include "engine/tidy.h"
#include "strata/tablet/v1/tablet.strata.h"

enum {
    REST_MS = 200, /* between rounds, and a millisecond more for each tablet */
    PATIENCE_S = 10,
    PATIENCE_S_MAX = 600, /* a scan may have to pass very many dead rows */
    AGAIN_MS = 50,
    AGAIN_MS_MAX = 5000,
    FAILURES_SHOWN = 3, /* fewer are usual when a tablet moves or a family changes */
    /* The stored position is at most about so far behind the last change, and the present. */
    BEHIND_S = 10,
    IDLE_S = 3 * TAB_SETTLED_S, /* between two commits the state's tablet must count as idle */
    EXPIRED_US = 1,
};

struct round {
    struct tab_maintainer *m;
    struct ch_env *env;
    struct base_arena arena; /* of `marked` */
    struct tab_marked marked;
    struct base_buf rest;
    struct tab_view_position reached;
    int64_t fresh_us;
    bool behind; /* work is left */
};

/* ---- batches ---- */

typedef struct base_status batch_fn(struct round *round);

static CH_WAITS void look_for_room(struct tab_maintainer *m)
{
    struct tab_server *server = m->state.server;
    if (base_status_drop(tab_space_check(&server->store.space)) != BASE_OK)
        m->full = "the disks have no space";
    else if (ch_quota_is_full(server->env, base_bytes_str(ch_tenant_project())))
        m->full = "the project has reached its storage quota";
    else
        m->full = NULL;
}

static CH_WAITS struct base_status run_batch(struct round *round, batch_fn *fill)
{
    struct tab_view_state *state = &round->m->state;
    BASE_TRY(tab_turn_take(state));
    look_for_room(round->m);
    struct base_status status = fill(round);
    if (!base_failed(status) && tab_batch_bytes(state)) {
        ch_quota_watch();
        status = tab_state_commit(state);
        round->m->committed = ch_now(round->env);
    }
    tab_batch_free(state);
    tab_turn_end(state);
    return status;
}

static void mark(struct round *round, struct base_bytes row)
{
    struct tab_marked *marked = &round->marked;
    struct base_bytes end = tab_key_after(&round->arena, row);
    BASE_GROW(&round->arena, marked->spans, marked->count);
    marked->spans[marked->count++] = (struct tab_span){ base_bytes(end.data, row.len), end, true };
}

static CH_WAITS struct base_status refresh_some(struct round *round)
{
    struct tab_marked *marked = &round->marked;
    uint64_t read = 0;
    BASE_TRY(tab_refresh(round->m, *marked, &round->rest, &read));
    size_t done = BASE_SEARCH(
        i, marked->count,
        tab_range_holds(BASE_BYTES_EMPTY, base_buf_bytes(&round->rest), marked->spans[i].start));
    marked->spans += done;
    marked->count -= done;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status refresh_marked(struct round *round)
{
    struct tab_marked *marked = &round->marked;
    size_t distinct = 0;
    if (marked->count)
        qsort(marked->spans, marked->count, sizeof(*marked->spans), base_bytes_order);
    if (marked->uncovered_count)
        qsort(marked->uncovered, marked->uncovered_count, sizeof(*marked->uncovered),
              base_bytes_order);
    for (size_t i = 0; i < marked->count; i++)
        if (!distinct || !base_bytes_eq(marked->spans[distinct - 1].start, marked->spans[i].start))
            marked->spans[distinct++] = marked->spans[i];
    for (marked->count = distinct; marked->count;)
        BASE_TRY(run_batch(round, refresh_some));
    *marked = (struct tab_marked){ 0 };
    base_arena_reset(&round->arena);
    return BASE_STATUS_OK;
}

/* ---- changes ---- */

static void add_range(struct tab_view_position *position, struct base_bytes end, int64_t until_us)
{
    BASE_GROW(&position->arena, position->ranges, position->count);
    position->ranges[position->count++] =
        (struct tab_view_range){ base_bytes_dup(&position->arena, end), until_us };
}

static void set_position(struct tab_maintainer *m, int64_t until_us)
{
    base_arena_free(&m->position.arena);
    m->position = (struct tab_view_position){ 0 };
    add_range(&m->position, BASE_BYTES_EMPTY, until_us);
}

/* The least time of the rows in [start, end). */
static int64_t position_of(const struct tab_view_position *position, struct base_bytes start,
                           struct base_bytes end)
{
    const struct tab_view_range *ranges = position->ranges;
    size_t at = BASE_SEARCH(i, position->count - 1, base_bytes_cmp(ranges[i].end, start) <= 0);
    int64_t least_us = ranges[at].until_us;
    for (; at + 1 < position->count && tab_range_holds(start, end, ranges[at].end); at++)
        least_us = MIN(least_us, ranges[at + 1].until_us);
    return least_us;
}

static int64_t mark_before_us(const struct round *round)
{
    int64_t now_us = ch_wall_us(round->env);
    return MAX(MIN(round->m->changed_us, now_us) - BEHIND_S * TAB_SECOND_US,
               now_us - IDLE_S * TAB_SECOND_US);
}

static ch_time rest_of(const struct tab_maintainer *m)
{
    return (REST_MS + (ch_time)m->position.count) * CH_MS;
}

/* Moves on over the tablet that holds `start`, if its server has reported no new changes. */
static bool skip_tablet(struct round *round, struct base_bytes start)
{
    const struct tab_maintainer *m = round->m;
    const tab_tablet_times *tablet = tab_change_times_find(m->times, start);
    if (!tablet || tablet->stream != m->source->inner_stream)
        return false;
    int64_t after_us = position_of(&m->position, start, ch_bytes_of(tablet->end));
    if (after_us <= EXPIRED_US || after_us < tablet->changed_us) /* the former ask for a fill */
        return false;
    ch_sim_probe(round->env, "view skips an unchanged tablet");
    add_range(&round->reached, ch_bytes_of(tablet->end), MAX(after_us, tablet->until_us));
    round->fresh_us = MIN(round->fresh_us, m->times->asked_us);
    return true;
}

/* A merged tablet is asked again, for the changes of its part that is furthest behind. */
static CH_WAITS struct base_status poll_tablet(struct round *round, struct base_bytes start,
                                               Strata__Tablet__V1__ReadChangesReply **reply)
{
    Strata__Tablet__V1__ReadChangesRequest request = STRATA__TABLET__V1__READ_CHANGES_REQUEST__INIT;
    struct tab_maintainer *m = round->m;
    struct tab_views_call call = { TAB_VIEWS_METHOD(READ_CHANGES), m->source->table, start,
                                   &request, tab_state_deadline(&m->state) };
    int64_t after_us = position_of(&m->position, start, tab_key_after(&round->arena, start));
    request.table = m->source->table;
    request.stream = m->source->inner_stream;
    request.start = ch_data_of(start);
    request.mark_before_us = mark_before_us(round);
    do {
        request.after_us = after_us;
        BASE_TRY(
            base_status_wrap(tab_views_call(m->state.server, call, &round->arena, (void **)reply),
                             "read the table's changes"));
        after_us = position_of(&m->position, start, ch_bytes_of((*reply)->end));
    } while (after_us < request.after_us);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status follow_tablet(struct round *round, struct base_bytes start,
                                                 bool *lost)
{
    struct tab_maintainer *m = round->m;
    struct tab_marked *marked = &round->marked;
    Strata__Tablet__V1__ReadChangesReply *reply;
    BASE_TRY(poll_tablet(round, start, &reply));
    *lost = reply->lost;
    if (*lost)
        return BASE_STATUS_OK;
    for (size_t i = 0; i < reply->n_rows; i++)
        mark(round, ch_bytes_of(reply->rows[i]));
    for (size_t i = 0; i < reply->n_uncovered; i++) {
        BASE_GROW(&round->arena, marked->uncovered, marked->uncovered_count);
        marked->uncovered[marked->uncovered_count++] = ch_bytes_of(reply->uncovered[i]);
    }
    if (reply->n_rows)
        m->changed_us = MAX(m->changed_us, reply->until_us);
    /* That time is by the tablet's clock, which must not make a backlog look like no lag. */
    if (reply->more)
        round->fresh_us = MIN(round->fresh_us,
                              MAX(m->fresh_us, reply->until_us - TAB_VIEW_SKEW_S * TAB_SECOND_US));
    round->behind |= reply->more;
    add_range(&round->reached, ch_bytes_of(reply->end), reply->until_us);
    return BASE_STATUS_OK;
}

/* *lost: the position has expired, and stays where it was. */
static CH_WAITS struct base_status follow_changes(struct round *round, bool *lost)
{
    struct tab_maintainer *m = round->m;
    struct base_bytes start = BASE_BYTES_EMPTY;
    round->reached.count = 0;
    round->reached.ranges = NULL;
    *lost = false;
    tab_change_times_renew(m->times, m->state.server, rest_of(m), mark_before_us(round));
    do {
        if (!skip_tablet(round, start))
            BASE_TRY(follow_tablet(round, start, lost));
        if (*lost)
            return BASE_STATUS_OK;
        start = round->reached.ranges[round->reached.count - 1].end;
        if (start.len == 0 || round->marked.count >= m->rows_max ||
            round->arena.bytes > TAB_BATCH_BYTES)
            BASE_TRY(refresh_marked(round));
    } while (start.len);
    base_arena_free(&m->position.arena);
    m->position = round->reached;
    round->reached = (struct tab_view_position){ 0 };
    if (!m->postponed)
        m->state.progress.position_us =
            position_of(&m->position, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

/* ---- expiries ---- */

enum { EXPIRY_HEAD_BYTES = 9 };

/* When the row with this key, or the next one, is due at the earliest. */
static int64_t due_us_of(struct base_bytes key)
{
    if (key.data[0] != TAB_STATE_EXPIRY)
        return INT64_MAX;
    return key.len < EXPIRY_HEAD_BYTES ? 0 : (int64_t)base_get_be64(key.data + 1);
}

static bool on_expiry(void *self, const struct tab_row *row)
{
    struct round *round = self;
    if (round->marked.count == round->m->rows_max || round->arena.bytes > TAB_BATCH_BYTES ||
        due_us_of(row->key) > ch_wall_us(round->env)) {
        base_buf_set(&round->m->expiry_from, row->key);
        return false;
    }
    ch_sim_probe(round->env, "view row due");
    mark(round, base_bytes(row->key.data + EXPIRY_HEAD_BYTES, row->key.len - EXPIRY_HEAD_BYTES));
    return true;
}

static CH_WAITS struct base_status follow_expiries(struct round *round, int64_t began_us)
{
    enum { BATCHES_MAX = 5 };
    struct base_buf *from = &round->m->expiry_from;
    for (int i = 0; i < BATCHES_MAX && due_us_of(base_buf_bytes(from)) <= began_us; i++) {
        struct tab_span queue = tab_state_span(&round->arena, TAB_STATE_EXPIRY, BASE_BYTES_EMPTY);
        queue.start = base_bytes_dup(&round->arena, base_buf_bytes(from));
        base_buf_set(from, queue.end);
        BASE_TRY(tab_state_scan(&round->m->state,
                                (struct tab_scan){ NULL, &queue, 1, (int64_t)round->m->rows_max + 1,
                                                   on_expiry, round }));
        BASE_TRY(refresh_marked(round));
    }
    round->behind |= due_us_of(base_buf_bytes(from)) <= began_us;
    round->fresh_us = MIN(round->fresh_us, due_us_of(base_buf_bytes(from)));
    return BASE_STATUS_OK;
}

/* ---- fills ---- */

static CH_WAITS struct base_status begin_fill(struct round *round)
{
    struct tab_maintainer *m = round->m;
    Strata__Tablet__V1__ViewProgress *progress = &m->state.progress;
    bool lost;
    if (progress->stream) {
        ch_info(round->env, "filling %s again, because its table's %s", m->state.view->name,
                progress->stream == m->source->inner_stream ? "changes were missed"
                                                            : "families have changed");
        ch_sim_probe(round->env, "view filled again");
    }
    set_position(m, 0);
    BASE_TRY(follow_changes(round, &lost));
    progress->stream = m->source->inner_stream;
    progress->filling = true;
    progress->filled_rows = 0;
    base_buf_clear(&m->state.fill_from);
    return tab_state_commit(&m->state);
}

static CH_WAITS struct base_status fill_some(struct round *round)
{
    struct tab_view_state *state = &round->m->state;
    struct tab_span rows = { base_bytes_dup(&state->arena, base_buf_bytes(&state->fill_from)) };
    if (round->m->full && !round->m->announced) {
        round->m->postponed = round->m->full;
        return BASE_STATUS_OK;
    }
    BASE_TRY(tab_refresh(round->m, (struct tab_marked){ &rows, 1 }, &state->fill_from,
                         &state->progress.filled_rows));
    state->progress.filling = state->fill_from.len > 0;
    if (round->m->full && round->m->postponed)
        state->progress.position_us = EXPIRED_US; /* so that the fill is repeated */
    return BASE_STATUS_OK;
}

/* Without room a first fill waits. A later one goes on, because it may free space. */
static bool may_fill(const struct tab_maintainer *m)
{
    return m->state.progress.filling && (m->announced || !m->postponed);
}

static CH_WAITS struct base_status fill(struct round *round, ch_time until)
{
    struct tab_maintainer *m = round->m;
    do
        BASE_TRY(run_batch(round, fill_some));
    while (may_fill(m) && ch_now(round->env) < until);
    round->behind |= may_fill(m);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status announce(struct round *round)
{
    Strata__Tablet__V1__MarkViewFilledRequest request =
        STRATA__TABLET__V1__MARK_VIEW_FILLED_REQUEST__INIT;
    struct tab_view_state *state = &round->m->state;
    void *reply;
    request.name = state->view->meta->name;
    request.table = state->view->table;
    BASE_TRY(tab_forward(state->server,
                         &strata__tablet__v1__tabletmaster__service
                              .methods[STRATA__TABLET__V1__TABLETMASTER__MARK_VIEW_FILLED],
                         &request, false, tab_state_deadline(state), &round->arena, &reply));
    round->m->announced = true;
    return BASE_STATUS_OK;
}

/* ---- a round ---- */

static CH_WAITS struct base_status settle_some(struct round *round)
{
    return tab_groups_settle(round->m, &round->rest);
}

/* Stale groups get at most half of the time, because large ones may go stale in every round. */
static CH_WAITS struct base_status settle(struct round *round)
{
    ch_time began = ch_now(round->env);
    base_buf_clear(&round->rest);
    do
        BASE_TRY(run_batch(round, settle_some));
    while (round->rest.len);
    round->m->has_stale = false;
    round->m->next_stale = ch_in(round->env, ch_now(round->env) - began);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status load(struct round *round)
{
    struct tab_maintainer *m = round->m;
    struct tab_view_state *state = &m->state;
    struct base_bytes name = base_bytes_str(state->table->name);
    if (!state->view)
        BASE_TRY(tab_server_schema(state->server, tab_mview_of_state(name), true,
                                   tab_state_deadline(state), &state->view));
    if (!base_bytes_eq(tab_mview_state_name(state->view->meta, &round->arena), name))
        return base_status_make(BASE_NOT_FOUND, "the view was replaced");
    if (!m->query.plan)
        BASE_TRY(tab_mview_open(state->view->meta->materialized, &m->query));
    BASE_TRY(tab_state_load(state));
    m->announced |= state->view->meta->materialized->filled_us != 0;
    if (!m->position.count && state->progress.fresh_us) /* by the clock of its last server */
        m->fresh_us = state->progress.fresh_us - TAB_VIEW_SKEW_S * TAB_SECOND_US;
    m->has_stale = m->query.grouped;
    if (m->postponed)
        ch_sim_probe(round->env, "view catches up");
    m->postponed = NULL;
    set_position(m, state->progress.position_us);
    base_buf_set(&m->expiry_from,
                 tab_state_span(&round->arena, TAB_STATE_EXPIRY, BASE_BYTES_EMPTY).start);
    return BASE_STATUS_OK;
}

static struct tab_change_times *times_of(const struct tab_server *server, uint64_t table)
{
    for (struct tab_maintainer *m = server->maintainers; m; m = m->next)
        if (m->times && m->times->table == table) {
            m->times->refs++;
            return m->times;
        }
    return tab_change_times_new(table);
}

static CH_WAITS struct base_status find_source(struct tab_maintainer *m)
{
    struct tab_view_state *state = &m->state;
    struct tab_schema *source;
    BASE_TRY(tab_server_schema(state->server, ch_bytes_of(state->view->meta->materialized->source),
                               m->failures || !m->source, tab_state_deadline(state), &source));
    tab_schema_unref(m->source);
    m->source = source;
    if (!m->times || m->times->table != source->table) {
        struct tab_change_times *times = times_of(state->server, source->table);
        tab_change_times_unref(m->times);
        m->times = times;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run_round(struct round *round)
{
    struct tab_maintainer *m = round->m;
    Strata__Tablet__V1__ViewProgress *progress = &m->state.progress;
    ch_time began = ch_now(round->env);
    int64_t began_us = round->fresh_us = ch_wall_us(round->env);
    if (m->postponed)
        look_for_room(m);
    if (m->failures || !m->position.count || (m->postponed && !m->full))
        BASE_TRY(run_batch(round, load));
    BASE_TRY(find_source(m));
    bool lost = !progress->stream || progress->stream != m->source->inner_stream;
    if (!lost)
        BASE_TRY(follow_changes(round, &lost));
    if (lost) {
        BASE_TRY(begin_fill(round));
        round->behind = true;
        return BASE_STATUS_OK;
    }
    BASE_TRY(follow_expiries(round, began_us));
    bool filled = may_fill(m);
    if (filled)
        BASE_TRY(fill(round, ch_in(round->env, MAX(ch_now(round->env) - began, REST_MS * CH_MS))));
    if (m->has_stale && ch_now(round->env) >= m->next_stale)
        BASE_TRY(settle(round));
    bool complete = !m->has_stale && !m->postponed;
    if (complete)
        m->fresh_us = progress->fresh_us = round->fresh_us;
    if (filled || ch_now(round->env) - m->committed > (round->behind ? BEHIND_S : IDLE_S) * CH_S) {
        BASE_TRY(tab_state_commit(&m->state));
        m->committed = ch_now(round->env);
    }
    return m->announced || progress->filling || !complete ? BASE_STATUS_OK : announce(round);
}

/* Returns how long to rest afterwards. */
static CH_WAITS ch_time attempt_round(struct tab_maintainer *m)
{
    struct round round = { m, m->state.server->env };
    ch_time began = ch_now(round.env);
    struct base_status status = run_round(&round);
    base_arena_free(&round.arena);
    base_arena_free(&round.reached.arena);
    base_buf_free(&round.rest);
    tab_batch_free(&m->state);
    if (!base_failed(status)) {
        m->failures = 0;
        snprintf(m->problem, sizeof(m->problem), "%s", m->postponed ?: "");
        m->state.patience = PATIENCE_S * CH_S;
        return round.behind ? 0 : rest_of(m);
    }
    if (status.code == BASE_DEADLINE_EXCEEDED)
        m->state.patience = MIN(2 * m->state.patience, PATIENCE_S_MAX * CH_S);
    if (++m->failures >= FAILURES_SHOWN || ch_now(round.env) - began > PATIENCE_S * CH_S / 2)
        snprintf(m->problem, sizeof(m->problem), "%s", base_status_text(&status));
    if (m->failures == FAILURES_SHOWN)
        ch_warn(round.env, "%.*s is not updated: %s",
                BASE_FMT(tab_mview_of_state(base_bytes_str(m->state.table->name))), m->problem);
    base_status_free(&status);
    return base_backoff(AGAIN_MS, AGAIN_MS_MAX, m->failures - 1) * CH_MS;
}

/* ---- life ---- */

/* A tablet that is being unloaded counts, because that may fail. */
static bool has_first_tablet(const struct tab_server *server, uint64_t table)
{
    size_t at = BASE_SEARCH(i, server->tablet_count, server->tablets[i]->table < table);
    return at < server->tablet_count && server->tablets[at]->table == table &&
           server->tablets[at]->start.len == 0;
}

static void maintainer_free(struct tab_maintainer *m)
{
    struct tab_maintainer **link = &m->state.server->maintainers;
    while (*link != m)
        link = &(*link)->next;
    *link = m->next;
    tab_mview_close(&m->query);
    tab_change_times_unref(m->times);
    tab_schema_unref(m->source);
    tab_schema_unref(m->state.view);
    tab_schema_unref(m->state.table);
    base_arena_free(&m->position.arena);
    base_buf_free(&m->state.fill_from);
    base_buf_free(&m->expiry_from);
    free(m);
}

static void maintain(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_maintainer *m = arg;
    struct tab_server *server = m->state.server;
    struct ch_subject owner = ch_resource_subject(base_bytes_str(m->state.table->name));
    ch_work_for(owner.project, owner.database);
    while (!ch_cancelled() && has_first_tablet(server, m->state.table->table)) {
        ch_time rest = attempt_round(m);
        ch_sleep_until(server->env, ch_in(server->env, rest));
    }
    maintainer_free(m);
}

void tab_maintainer_start(struct tab_server *server, const struct tab_tablet *tablet)
{
    if (tablet->start.len ||
        tab_table_role(base_bytes_str(tablet->schema->name)) != TAB_MVIEW_STATE)
        return;
    for (const struct tab_maintainer *m = server->maintainers; m; m = m->next)
        if (m->state.table->table == tablet->table)
            return;
    size_t rows = ch_sim_threshold(server->env, "view batch rows", 2, TAB_BATCH_ROWS);
    struct tab_maintainer *m = base_malloc(sizeof(*m));
    *m = (struct tab_maintainer){
        server->maintainers,
        { server, tab_schema_ref(tablet->schema), .patience = PATIENCE_S * CH_S },
        .batch_rows = rows,
        .rows_max = rows,
        .bytes_max = ch_sim_threshold(server->env, "view batch bytes", 128, TAB_BATCH_BYTES),
        .fresh_us = ch_wall_us(server->env)
    };
    server->maintainers = m;
    if (base_status_drop(ch_gate_spawn(&server->gate, "materialized view", maintain, m)) != BASE_OK)
        maintainer_free(m);
}
