/* meters.h: calls strata.chassis.v1.Meter at the processes of the cell. */
#ifndef QUERYAPI_METERS_H
#define QUERYAPI_METERS_H

#include "chassis/leader.h"
#include "strata/chassis/v1/meter.strata.h"

struct qry_meters { /* zeroed: none */
    struct ch_client **clients;
    size_t count;
    struct base_arena arena;
};

/* Connects to the processes that run now. Without `all`, only to those that hold projects to
 * their quotas: queryservers, tabletservers, and tabletmasters for backups. */
struct base_status qry_meters_open(struct qry_meters *meters, struct ch_leader *master,
                                   bool all) CH_WAITS BASE_MUST_CHECK;
/* Sends each process its message, and puts the reply in that place. NULL: nothing is
 * sent; no reply came. Returns how many failed. One that is too old for the method has not. */
size_t qry_meters_ask(struct qry_meters *meters, int method, void **messages,
                      struct base_arena *arena) CH_WAITS;
void qry_meters_close(struct qry_meters *meters) CH_WAITS;

#endif
