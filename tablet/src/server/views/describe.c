/* describe.c: tells operators how far the materialized views are. */
#include "chassis/certificate.h"
#include "maintainer.h"
#include "metadata/hidden_keys.h"

enum { FAILURES_MAX = 10, ASKED_AT_ONCE = 16, ASK_MS = 1000 };

typedef Strata__Tablet__V1__TableMeta table_meta;
typedef Strata__Tablet__V1__ViewState view_state;

static int64_t lag_us_of(const struct tab_maintainer *m)
{
    return MAX(ch_wall_us(m->state.server->env) - m->fresh_us, 0);
}

static bool is_filling(const struct tab_maintainer *m)
{
    return m->state.progress.filling || !m->announced;
}

void tab_mview_gauges(const struct tab_server *server)
{
    struct ch_env *env = server->env;
    int64_t views = 0, filling = 0, lag_us = 0, failed = 0;
    for (const struct tab_maintainer *m = server->maintainers; m; m = m->next, views++) {
        filling += is_filling(m);
        lag_us = MAX(lag_us, lag_us_of(m));
        failed += (int64_t)m->state.progress.failed_rows;
    }
    ch_gauge(env, "strata_tablet_views", "", "Materialized views that this server keeps up to date")
        ->value = views;
    ch_gauge(env, "strata_tablet_views_filling", "", "Materialized views that are being filled")
        ->value = filling;
    ch_gauge(env, "strata_tablet_view_lag_milliseconds", "",
             "Longest time for which a materialized view may have missed changes")
        ->value = lag_us / 1000;
    ch_gauge(env, "strata_tablet_view_failed_rows", "",
             "Rows that materialized views leave out, because their query fails on them")
        ->value = failed;
    tab_view_rows_read(env);
}

/* ---- GetViewState ---- */

struct naming {
    view_state *state;
    struct base_arena *arena;
};

static bool on_failure(void *self, const struct tab_row *row)
{
    const struct naming *naming = self;
    view_state *state = naming->state;
    struct base_bytes value = base_bytes_dup(naming->arena, row->cells->value), key;
    if (!base_take_lenbytes(&value, &key))
        return true;
    BASE_GROW(naming->arena, state->failures, state->n_failures);
    Strata__Tablet__V1__ViewState__Failure *failure = state->failures[state->n_failures++] =
        CH_MESSAGE(naming->arena, Strata__Tablet__V1__ViewState__Failure,
                   strata__tablet__v1__view_state__failure);
    failure->key = ch_data_of(key);
    failure->error = base_is_utf8(value)
                         ? ch_data_of(value)
                         : ch_data_str(base_bytes_show(naming->arena, value, value.len));
    failure->group = row->key.data[1] == TAB_STATE_GROUP;
    return true;
}

CH_WAITS struct base_status tab_on_get_view_state(void *self, struct ch_call *call,
                                                  const void *message, void **reply)
{
    const Strata__Tablet__V1__GetViewStateRequest *request = message;
    struct tab_server *server = self;
    struct base_arena *arena = ch_call_arena(call);
    const struct tab_maintainer *m = server->maintainers;
    while (m && m->state.table->table != request->table)
        m = m->next;
    if (!m)
        return base_status_make(BASE_OUT_OF_RANGE, "no server maintains the view");
    view_state *state = *reply = CH_MESSAGE(arena, view_state, strata__tablet__v1__view_state);
    state->filling = is_filling(m);
    state->filled_rows = m->state.progress.filled_rows;
    state->lag_us = lag_us_of(m);
    state->failed_rows = m->state.progress.failed_rows;
    state->problem =
        ch_data_str(base_bytes_show(arena, base_bytes_str(m->problem), sizeof(m->problem)));
    struct tab_span failures = tab_state_span(arena, TAB_STATE_FAILURE, BASE_BYTES_EMPTY);
    struct naming naming = { state, arena };
    struct tab_scan scan = { base_arena_strdup(arena, m->state.table->name),
                             &failures,
                             1,
                             FAILURES_MAX,
                             on_failure,
                             &naming };
    if (state->failed_rows) /* the figures are of use without the names too */
        base_status_drop(tab_scan(server, scan, ch_in(server->env, ASK_MS / 2 * CH_MS)));
    return BASE_STATUS_OK;
}

/* ---- ListViewStates ---- */

struct listing {
    struct tab_server *server;
    struct ch_call *call;
    table_meta **views;
    Strata__Tablet__V1__ListViewStatesReply *reply;
    size_t next;
};

static CH_WAITS struct base_status ask(struct listing *listing, const table_meta *view,
                                       view_state **state)
{
    Strata__Tablet__V1__GetViewStateRequest request =
        STRATA__TABLET__V1__GET_VIEW_STATE_REQUEST__INIT;
    struct base_arena *arena = ch_call_arena(listing->call);
    ch_time deadline = ch_in(listing->server->env, ASK_MS * CH_MS);
    struct tab_schema *table;
    BASE_TRY(tab_server_schema(listing->server, tab_mview_state_name(view, arena), false, deadline,
                               &table));
    request.table = table->table;
    tab_schema_unref(table);
    struct tab_views_call call = { TAB_VIEWS_METHOD(GET_VIEW_STATE), request.table,
                                   BASE_BYTES_EMPTY, &request, deadline };
    return tab_views_call(listing->server, call, arena, (void **)state);
}

/* An error may quote a value of its row, and the key of a group is made of values. */
static void hide_values(view_state *state)
{
    for (size_t i = 0; i < state->n_failures; i++) {
        state->failures[i]->error =
            ch_data_str("the error is hidden from read-only administrators");
        if (state->failures[i]->group)
            state->failures[i]->key = tab_key_hidden(state->failures[i]->key);
    }
}

static void ask_views(void *arg)
{
    CH_FIBER_ENTRY();
    struct listing *listing = arg;
    struct base_arena *arena = ch_call_arena(listing->call);
    for (size_t at; (at = listing->next++) < listing->reply->n_views;) {
        const table_meta *view = listing->views[at];
        view_state *state = NULL;
        struct base_status status = ask(listing, view, &state);
        if (base_failed(status)) {
            state = CH_MESSAGE(arena, view_state, strata__tablet__v1__view_state);
            state->problem = ch_data_str(base_arena_printf(arena, "its server does not answer: %s",
                                                           base_status_text(&status)));
        }
        base_status_free(&status);
        if (ch_call_identity(listing->call).kind == CH_VIEWER)
            hide_values(state);
        state->name = view->name;
        state->table = view->materialized->source;
        listing->reply->views[at] = state;
    }
}

CH_WAITS struct base_status tab_on_list_view_states(void *self, struct ch_call *call,
                                                    const void *request, void **reply)
{
    struct listing listing = { self, call };
    struct base_arena *arena = ch_call_arena(call);
    size_t count;
    BASE_TRY(tab_meta_list_mviews(listing.server->store.metadata, "", tab_call_deadline(self, call),
                                  arena, &listing.views, &count));
    *reply = listing.reply = CH_MESSAGE(arena, Strata__Tablet__V1__ListViewStatesReply,
                                        strata__tablet__v1__list_view_states_reply);
    listing.reply->views = BASE_NEW_ARRAY(arena, view_state *, count);
    listing.reply->n_views = count;
    ch_gather_many("view states", MIN(count, ASKED_AT_ONCE), ask_views, &listing);
    return BASE_STATUS_OK;
}
