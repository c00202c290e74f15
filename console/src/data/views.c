/* views.c: the states of materialized views, with users' bytes as text, and the logical views (see
 * console/bigtable.h). */
#include "console/bigtable.h"
#include "escape.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "strata/tablet/v1/views.strata.h"

#define TAB_PB(Type) Strata__Tablet__V1__##Type
#define LIST_VIEW_STATES \
    (&strata__tablet__v1__views__service.methods[STRATA__TABLET__V1__VIEWS__LIST_VIEW_STATES])
#define ADMIN_PB(Type) Google__Bigtable__Admin__V2__##Type
#define LIST_LOGICAL_VIEWS                                          \
    (&google__bigtable__admin__v2__bigtable_instance_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_LOGICAL_VIEWS])

enum { LOGICAL_VIEWS_MAX = 200 };
/* A server cuts keys at 256 bytes without a mark, so fewer are shown. */
enum { KEY_SHOWN = 200, ERROR_SHOWN = 500 };

static ProtobufCBinaryData escaped(struct base_arena *arena, ProtobufCBinaryData bytes, size_t max)
{
    struct base_buf text = { 0 };

    console__escape(&text, ch_bytes_of(bytes), max);
    return ch_data_of(base_buf_keep(arena, &text));
}

/* Parts of an error are escaped already. */
static ProtobufCBinaryData error_text(struct base_arena *arena, ProtobufCBinaryData error)
{
    return escaped(arena, ch_data_of(console__unescape(arena, ch_bytes_of(error))), ERROR_SHOWN);
}

static CONSOLE_PB(View) * view_of(const TAB_PB(ViewState) * state, struct base_arena *arena)
{
    CONSOLE_PB(View) *view = CONSOLE_NEW(arena, View, view);

    view->name = state->name;
    view->table = state->table;
    view->filling = state->filling;
    view->filled_rows = (double)state->filled_rows;
    view->failed_rows = (double)state->failed_rows;
    view->problem = error_text(arena, state->problem);
    if (state->lag_us || !state->problem.len) {
        view->_lag_seconds_case = STRATA__CONSOLE__V1__VIEW___LAG_SECONDS_LAG_SECONDS;
        view->lag_seconds = (double)state->lag_us / 1e6;
    }
    view->failures = BASE_NEW_ARRAY(arena, CONSOLE_PB(ViewFailure) *, state->n_failures);
    for (size_t i = 0; i < state->n_failures; i++) {
        CONSOLE_PB(ViewFailure) *failure = CONSOLE_NEW(arena, ViewFailure, view_failure);

        failure->key = escaped(arena, state->failures[i]->key, KEY_SHOWN);
        failure->error = error_text(arena, state->failures[i]->error);
        failure->group = state->failures[i]->group;
        view->failures[view->n_failures++] = failure;
    }
    return view;
}

static CH_WAITS struct base_status logical_views_add(struct console_cell *cell, const char *servers,
                                                     struct base_arena *arena,
                                                     CONSOLE_PB(ListViewsReply) * list)
{
    ADMIN_PB(ListLogicalViewsRequest)
    all = GOOGLE__BIGTABLE__ADMIN__V2__LIST_LOGICAL_VIEWS_REQUEST__INIT;
    ADMIN_PB(ListLogicalViewsResponse) * page;

    all.parent = ch_data_str("projects/-/instances/-");
    all.page_size = LOGICAL_VIEWS_MAX;
    BASE_TRY(console_call(cell, servers, LIST_LOGICAL_VIEWS, &all, CONSOLE_MASTER_PATIENCE, arena,
                          &page));
    list->logical_views = BASE_NEW_ARRAY(arena, CONSOLE_PB(LogicalView) *, page->n_logical_views);
    for (size_t i = 0; i < page->n_logical_views; i++) {
        CONSOLE_PB(LogicalView) *view = CONSOLE_NEW(arena, LogicalView, logical_view);

        view->name = page->logical_views[i]->name;
        view->query = page->logical_views[i]->query;
        list->logical_views[list->n_logical_views++] = view;
    }
    list->more_logical_views = page->next_page_token.len > 0;
    return BASE_STATUS_OK;
}

struct base_status console_list_views(struct console_cell *cell,
                                      const CONSOLE_PB(ListViewsRequest) * request,
                                      struct base_arena *arena, CONSOLE_PB(ListViewsReply) * *reply)
{
    TAB_PB(ListViewStatesRequest) all = STRATA__TABLET__V1__LIST_VIEW_STATES_REQUEST__INIT;
    TAB_PB(ListViewStatesReply) * states;
    const char *servers = base_arena_printf(arena, "/%s/tabletserver", cell->name);
    CONSOLE_PB(ListViewsReply) *list = *reply =
        CONSOLE_NEW(arena, ListViewsReply, list_views_reply);

    BASE_TRY(console_call(cell, servers, LIST_VIEW_STATES, &all, CONSOLE_PROCESS_PATIENCE, arena,
                          &states));
    list->views = BASE_NEW_ARRAY(arena, CONSOLE_PB(View) *, states->n_views);
    for (size_t i = 0; i < states->n_views; i++)
        list->views[list->n_views++] = view_of(states->views[i], arena);
    return request->logical ? logical_views_add(cell, servers, arena, list) : BASE_STATUS_OK;
}
