/* clock.c: the cluster's time as this process knows it (see clock.h). */
#include "chassis/clock.h"

#include <stdlib.h>

#include "env_int.h"

/* The host's clock is more exact than what a round trip to the clustermaster can tell. */
enum { HOST_CLOCK_WITHIN_US = 2000000 };

int64_t ch_host_clock_us(struct ch_env *env)
{
    return env->ops->wall_us(env);
}

int64_t ch_boot_us(struct ch_env *env)
{
    return env->ops->boot_us(env);
}

int64_t ch_wall_us(struct ch_env *env)
{
    int64_t host = ch_host_clock_us(env), offset = env->clock.offset_us;

    if (offset == 0)
        return host;
    int64_t cluster = ch_boot_us(env) + offset;

    return llabs(host - cluster) <= HOST_CLOCK_WITHIN_US ? host : cluster;
}

int64_t ch_expiry_us(struct ch_env *env)
{
    return env->clock.awaited ? 0 : ch_wall_us(env) - env->clock.expiry_lag_us;
}

void ch_clock_set(struct ch_env *env, int64_t offset_us, int64_t expiry_lag_us)
{
    env->clock.offset_us = offset_us;
    env->clock.expiry_lag_us = expiry_lag_us;
    env->clock.awaited = false;
}

void ch_clock_await(struct ch_env *env)
{
    env->clock.awaited = true;
}
