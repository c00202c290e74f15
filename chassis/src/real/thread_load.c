/* thread_load.c: how busy the event loop's thread is. See chassis/scaling.h. */
#include <stdlib.h>
#include <string.h>

#include "chassis/sample.h"
#include "chassis/scaling.h"
#include "env/env_int.h"
#include "fiber/clock.h"
#include "proc.h"

struct window {
    ch_time begun; /* 0: no window has begun */
    struct ch_loop_times times;
    struct ch_thread_load load; /* of the window before */
};

struct ch_loop_times ch_loop_times(struct ch_env *env)
{
    if (env->simulated)
        return (struct ch_loop_times){ 0 };
    return (struct ch_loop_times){ (uint64_t)ch__clock_read(CLOCK_THREAD_CPUTIME_ID),
                                   ch__starved_ns() };
}

static struct window *window_of(struct ch_env *env)
{
    return ch__env_ext(env, CH_EXT_THREAD_LOAD, sizeof(struct window), free);
}

struct ch_thread_load ch_thread_load(struct ch_env *env)
{
    struct window *window = window_of(env);
    ch_time now = ch_now(env), length = now - window->begun;
    if (env->simulated || (window->begun && length < CH_S))
        return window->load;
    struct ch_loop_times times = ch_loop_times(env);
    /* The time waited is 0 while /proc cannot be read. */
    bool waited = window->times.starved_ns && times.starved_ns > window->times.starved_ns;
    if (window->begun)
        window->load = (struct ch_thread_load){
            (float)(times.busy_ns - window->times.busy_ns) / (float)length,
            waited ? (float)(times.starved_ns - window->times.starved_ns) / (float)length : 0
        };
    window->begun = now;
    window->times = times;
    return window->load;
}

void ch_thread_load_simulate(struct ch_env *env, struct ch_thread_load load)
{
    window_of(env)->load = load;
}

/* The machines of a local cluster have different loopback addresses. */
bool ch_share_cores(const char *a, const char *b)
{
    const char *port = strrchr(a, ':');
    size_t len = port && strncmp(a, "127.", 4) != 0 ? (size_t)(port - a) + 1 : 4;
    return strncmp(a, b, len) == 0;
}
