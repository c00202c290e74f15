/* contention.h: the txservers' samples of waits and aborts (chassis/heat.h), summed by entity or
 * index. */
#ifndef CONSOLE_CONTENTION_H
#define CONSOLE_CONTENTION_H

#include "heat.h"

enum { CONSOLE__CONTENDED_MAX = 20 };

/* Sets out->contended. Pure. */
void console__contention_sum(console__sample *const *samples, size_t count,
                             struct base_arena *arena, CONSOLE_PB(GetHeatReply) * out);
void console__contention_ask(struct console_cell *cell, const struct console_census *census,
                             uint32_t seconds, struct base_arena *arena,
                             CONSOLE_PB(GetHeatReply) * out) CH_WAITS;

#endif
