/* walk.h: the extension of RunQuery that reads entities across namespaces (walk.proto). */
#ifndef QUERYAPI_SERVER_WALK_H
#define QUERYAPI_SERVER_WALK_H

#include "request/server.h"

bool qry_asks_for_walk(const qry_run_query_request *message);
qry_method_fn qry_run_walk CH_WAITS;

#endif
