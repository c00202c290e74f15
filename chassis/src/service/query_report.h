/* query_report.h (private to chassis): tells the console this process's query statistics. */
#ifndef CHASSIS_QUERY_REPORT_H
#define CHASSIS_QUERY_REPORT_H

#include "chassis/rpc_server.h"
#include "strata/chassis/v1/query_stats.strata.h"

/* The reply is in `arena`, and borrows nothing. */
Strata__Chassis__V1__GetQueryStatsReply *ch__query_report(
    struct ch_env *env, const Strata__Chassis__V1__GetQueryStatsRequest *request,
    struct base_arena *arena);
/* Serves strata.chassis.v1.QueryStats. */
void ch__query_report_register(struct ch_server *server);

#endif
