/* data_horizon.c: SetHorizon, the server's side of tablet/versions.h. */
#include "data.h"
#include "engine/history.h"
#include "server/store/horizons.h"
#include "strata/tablet/v1/tablet.strata.h"

static CH_WAITS struct base_status set_here(struct tab_server *server, struct tab_tablet *tablet,
                                            struct ch_call *call, const void *message, void **reply)
{
    const Strata__Tablet__V1__SetHorizonRequest *request = message;
    struct base_arena *arena = ch_call_arena(call);
    Strata__Tablet__V1__SetHorizonReply *out = CH_MESSAGE(
        arena, Strata__Tablet__V1__SetHorizonReply, strata__tablet__v1__set_horizon_reply);
    struct tab_tidy tidy;
    if (!tab_takes_horizons(tablet))
        return base_status_make(BASE_UNIMPLEMENTED,
                                "a horizon needs a table of the cluster's own "
                                "instance without a change stream, aggregates or garbage rules");
    tab_horizon_set(tablet, request->horizon);
    tab__tidy_describe(tablet, &tidy);
    out->end = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->end)));
    out->overdue_bytes =
        tab_history_overdue(&tidy, ch_bytes_of(request->horizon->prefix), request->overdue_us);
    out->collected_rows = server->store.collected_rows;
    server->store.collected_rows = 0;
    *reply = out;
    return tab_store_check(&server->store);
}

CH_WAITS struct base_status tab_on_set_horizon(void *self, struct ch_call *call,
                                               const void *message, void **reply)
{
    const struct ch_method *methods = strata__tablet__v1__tabletserver__service.methods;
    const Strata__Tablet__V1__SetHorizonRequest *request = message;
    const Strata__Tablet__V1__Horizon *told = request->horizon;
    struct base_bytes row = ch_bytes_of(request->row);
    if (!told || !told->prefix.len ||
        !base_bytes_eq(tab_row_prefix(row), ch_bytes_of(told->prefix)) || told->horizon_us < 0 ||
        told->floor_us < told->horizon_us)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "SetHorizon needs the row's prefix up to its first zero byte, and "
                                "a horizon between 0 and the floor");
    return tab_route_row(self, call, &methods[STRATA__TABLET__V1__TABLETSERVER__SET_HORIZON],
                         request, ch_bytes_of(request->table_name), row, set_here, reply);
}
