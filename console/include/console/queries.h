/* console/queries.h: the question of proto/strata/console/v1/queries.proto. */
#ifndef CONSOLE_QUERIES_H
#define CONSOLE_QUERIES_H

#include "console/cell.h"
#include "strata/console/v1/queries.strata.h"

/* The reply is in `arena`. */
struct base_status console_list_queries(struct console_cell *cell,
                                        const CONSOLE_PB(ListQueriesRequest) * request,
                                        struct base_arena *arena,
                                        CONSOLE_PB(ListQueriesReply) *
                                            *reply) CH_WAITS BASE_MUST_CHECK;

#endif
