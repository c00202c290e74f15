/* service.h: the calls of strata.tablet.v1.Views, which each go to the server of one tablet. */
#ifndef TAB_VIEWS_SERVICE_H
#define TAB_VIEWS_SERVICE_H

#include "server/server.h"
#include "strata/tablet/v1/views.strata.h"

#define TAB_VIEWS_METHOD(NAME) \
    (&strata__tablet__v1__views__service.methods[STRATA__TABLET__V1__VIEWS__##NAME])

enum { TAB_VIEW_TURNS = 3 }; /* A server works on so many batches at once (turns.c). */

struct tab_views_call {
    const struct ch_method *method;
    uint64_t table;
    struct base_bytes row;
    const void *request;
    ch_time deadline;
};
/* Calls the row's server, and follows the tablet when it moves. */
struct base_status tab_views_call(struct tab_server *server, struct tab_views_call call,
                                  struct base_arena *arena, void **reply) CH_WAITS BASE_MUST_CHECK;

ch_unary_fn tab_on_list_view_states, tab_on_get_view_state; /* describe.c */

#endif
