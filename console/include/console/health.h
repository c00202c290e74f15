/* console/health.h: whether all is well, what has happened lately, and which keys are hot
 * (proto/strata/console/v1/health.proto). Replies live in `arena`. */
#ifndef CONSOLE_HEALTH_H
#define CONSOLE_HEALTH_H

#include "console/cell.h"
#include "strata/blockstore/v1/blockstore.strata.h"
#include "strata/console/v1/health.strata.h"

#define CONSOLE_SEVERITY(NAME) STRATA__CONSOLE__V1__SEVERITY__##NAME

/* Always OK: a process that does not answer is part of the verdict. */
struct base_status console_get_status(struct console_cell *cell,
                                      const CONSOLE_PB(GetStatusRequest) * request,
                                      struct base_arena *arena,
                                      CONSOLE_PB(Status) * *reply) CH_WAITS;
/* The verdict for a caller who knows that no process of the cell runs. */
CONSOLE_PB(Status) * console_status_of_stopped(const char *name, struct base_arena *arena);
/* Whether the verdict is not healthy, and begins with a fault of a machine's disk or network. */
bool console_status_names_fault(const CONSOLE_PB(Status) * status);
/* Whether the verdict warns of a machine or a process that does not answer. A fault of that
 * machine may then be missing from the verdict, even if it is healthy. */
bool console_status_names_silence(const CONSOLE_PB(Status) * status);
/* Puts a fault of a machine's disk, which the caller has found itself, first in a verdict. */
void console_status_blame_disk(CONSOLE_PB(Status) * status, const char *machine, const char *fault,
                               struct base_arena *arena);
/* One verdict for the zones of a system. It borrows them. */
CONSOLE_PB(Status) *
    console_status_of_zones(CONSOLE_PB(Status) * *zones, size_t count, struct base_arena *arena);
/* "the disk of m2 is 71 % full, and will be full in 9 days" */
const char *console_forecast_text(const CONSOLE_PB(Forecast) * forecast, struct base_arena *arena);

/* These three fail when no clustermaster answers. They leave out other processes that do not. */
struct base_status console_list_events(struct console_cell *cell,
                                       const CONSOLE_PB(ListEventsRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(ListEventsReply) * *reply) CH_WAITS;
struct base_status console_get_heat(struct console_cell *cell,
                                    const CONSOLE_PB(GetHeatRequest) * request,
                                    struct base_arena *arena,
                                    CONSOLE_PB(GetHeatReply) * *reply) CH_WAITS;
struct base_status console_get_scaling(struct console_cell *cell,
                                       const CONSOLE_PB(GetScalingRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(Scaling) * *reply) CH_WAITS;

typedef Strata__Blockstore__V1__GetStatusReply console_blocks;
/* The leading blockmaster's word on disks and replicas. NULL: none answers. */
const console_blocks *console_blocks_ask(struct console_cell *cell,
                                         const struct console_census *census,
                                         struct base_arena *arena) CH_WAITS;

#endif
