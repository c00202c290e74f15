/* gaps.h: says why a list of traces may lack requests. A process keeps its traces only in memory,
 * so the slowest request is missing just when it has ended its server. It is a pure function. */
#ifndef CONSOLE_GAPS_H
#define CONSOLE_GAPS_H

#include "console/traces.h"

/* `replies` has a FindTracesReply for each process of the census, or NULL for a silent one.
 * Returns a text in `arena`, which is empty if no gap is known. */
const char *console__trace_gaps(const struct console_census *census, void *const *replies,
                                const CONSOLE_PB(ListTracesRequest) * request,
                                struct base_arena *arena);

#endif
