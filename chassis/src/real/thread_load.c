/* thread_load.c: how busy the event loop's thread is. See chassis/scaling.h. */
#include <stdlib.h>
#include <string.h>

#include "chassis/sample.h"
#include "chassis/scaling.h"
#include "env/env_int.h"
#include "fiber/clock.h"
#include "fiber/loop.h"
#include "proc.h"

struct window {
    struct ch_load_mark begun;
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

/* A fiber's time on the loop includes waits for a core, so it only divides the CPU time. */
struct ch_thread_load ch_thread_load_since(struct ch_env *env, struct ch_load_mark *mark)
{
    if (env->simulated)
        return window_of(env)->load;
    struct ch_loop_times times = ch_loop_times(env);
    struct ch_load_mark old = *mark;
    struct ch_thread_load load = { 0 };
    *mark = (struct ch_load_mark){ ch_now(env),           times.busy_ns,
                                   times.starved_ns,      env->loop->fibers_ns,
                                   env->loop->writing_ns, env->loop->scanning_ns };
    if (!old.at || mark->at == old.at)
        return load;
    float length = (float)(mark->at - old.at);
    load.busy = (float)(mark->busy_ns - old.busy_ns) / length;
    /* The time waited is 0 while /proc cannot be read. */
    if (old.starved_ns && mark->starved_ns > old.starved_ns)
        load.starved = (float)(mark->starved_ns - old.starved_ns) / length;
    float busy_per_ns = load.busy / (float)(mark->fibers_ns - old.fibers_ns + 1);
    load.writing = busy_per_ns * (float)(mark->writing_ns - old.writing_ns);
    load.scanning = busy_per_ns * (float)(mark->scanning_ns - old.scanning_ns);
    return load;
}

struct ch_thread_load ch_thread_load(struct ch_env *env)
{
    struct window *window = window_of(env);
    if (!window->begun.at || ch_now(env) - window->begun.at >= CH_S)
        window->load = ch_thread_load_since(env, &window->begun);
    return window->load;
}

void ch_thread_load_writes(void)
{
    ch_fiber_current()->writing = true;
}

void ch_thread_load_scans(void)
{
    ch_fiber_current()->scanning = true;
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
