/* event.c: see event.h. Each env has a ring. */
#include "chassis/event.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "env/env_int.h"

struct events {
    struct ch_kept_event *ring[CH_EVENTS_MAX];
    size_t count; /* ever */
};

static void events_free(void *ext)
{
    struct events *events = ext;
    for (size_t i = 0; i < CH_EVENTS_MAX; i++)
        free(events->ring[i]);
    free(events);
}

static struct events *events_of(struct ch_env *env)
{
    return ch__env_ext(env, CH_EXT_EVENT, sizeof(struct events), events_free);
}

void ch_event_at(struct ch_env *env, enum ch_log_level level, const char *file, int line,
                 const char *fmt, ...)
{
    struct events *events = events_of(env);
    struct ch_kept_event **place = &events->ring[events->count++ % CH_EVENTS_MAX];
    if (!*place)
        *place = base_malloc(sizeof(**place) + CH_EVENT_TEXT_MAX);
    (*place)->wall_us = ch_wall_us(env);
    (*place)->level = level;
    va_list args;
    va_start(args, fmt);
    vsnprintf((*place)->text, CH_EVENT_TEXT_MAX, fmt, args);
    va_end(args);
    ch_log_at(env, level, file, line, "%s", (*place)->text);
}

const struct ch_kept_event *ch_event_get(struct ch_env *env, size_t back)
{
    const struct events *events = events_of(env);
    if (back >= events->count || back >= CH_EVENTS_MAX)
        return NULL;
    return events->ring[(events->count - 1 - back) % CH_EVENTS_MAX];
}
