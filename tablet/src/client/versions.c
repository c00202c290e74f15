/* versions.c: see tablet/versions.h. It makes one call for each tablet of the prefix. */
#include "tablet/versions.h"

#include "client_int.h"
#include "strata/tablet/v1/tablet.strata.h"

struct base_status tab_set_horizon(struct tab_client *client, const struct tab_horizon *horizon,
                                   ch_time timeout, struct tab_collected *collected)
{
    const struct ch_method *methods = strata__tablet__v1__tabletserver__service.methods;
    Strata__Tablet__V1__SetHorizonRequest request = STRATA__TABLET__V1__SET_HORIZON_REQUEST__INIT;
    Strata__Tablet__V1__Horizon told = STRATA__TABLET__V1__HORIZON__INIT;
    struct base_arena arena = { 0 };
    struct base_status status;
    told.prefix = request.row = ch_data_of(horizon->prefix);
    told.floor_us = horizon->floor_us;
    told.horizon_us = horizon->horizon_us;
    told.lasting = horizon->lasting;
    request.table_name = ch_data_of(horizon->table);
    request.horizon = &told;
    request.overdue_us = horizon->overdue_us;
    do {
        char address[TAB_ADDRESS_BYTES];
        Strata__Tablet__V1__SetHorizonReply *reply = NULL;
        struct ch_call_options options = { .deadline = ch_in(client->env, timeout),
                                           .near =
                                               tab_owners_find(client->owners, horizon->table,
                                                               ch_bytes_of(request.row), address) };
        status =
            ch_client_call(client->rpc, &methods[STRATA__TABLET__V1__TABLETSERVER__SET_HORIZON],
                           &request, &options, &arena, (void **)&reply);
        if (base_failed(status))
            break;
        collected->rows += reply->collected_rows;
        collected->overdue_bytes += reply->overdue_bytes;
        request.row = reply->end;
    } while (base_bytes_starts_with(ch_bytes_of(request.row), horizon->prefix));
    base_arena_free(&arena);
    return status;
}
