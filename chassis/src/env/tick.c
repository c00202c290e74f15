/* tick.c: see chassis/tick.h. */
#include "chassis/tick.h"

#include <string.h>

#include "base/codec.h"
#include "env_int.h"

/* Simulated nodes read one clock, so each takes a phase from its name. */
static uint64_t phase_of(const struct ch_env *env)
{
    const char *name = env->main_gate.name;
    return env->simulated ? base_hash(name, strlen(name), 0) >> 2 : 0;
}

ch_time ch_tick_after(struct ch_env *env, ch_time time, ch_time period)
{
    if (period <= 0)
        return time;
    return time + period - (ch_time)(((uint64_t)time + phase_of(env)) % (uint64_t)period);
}
