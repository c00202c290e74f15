/* event.c: see event.h. Each env keeps its own events. */
#include "chassis/event.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/scaling.h"
#include "env/env_int.h"

struct events {
    struct ch_kept_event *kept[CH_EVENTS_MAX]; /* oldest first */
    size_t count;
};

static void events_free(void *ext)
{
    struct events *events = ext;
    for (size_t i = 0; i < events->count; i++)
        free(events->kept[i]);
    free(events);
}

static struct events *events_of(struct ch_env *env)
{
    return ch__env_ext(env, CH_EXT_EVENT, sizeof(struct events), events_free);
}

static bool is_decision(const struct ch_kept_event *event)
{
    return strncmp(event->text, CH_SCALING_EVENT, strlen(CH_SCALING_EVENT)) == 0;
}

/* Forgets the oldest event of the kind that would have more than half of the places. */
static void make_room(struct events *events, const struct ch_kept_event *coming)
{
    size_t decisions = is_decision(coming), at = 0;
    for (size_t i = 0; i < events->count; i++)
        decisions += is_decision(events->kept[i]);
    while (is_decision(events->kept[at]) != (decisions > CH_EVENTS_MAX / 2))
        at++;
    free(events->kept[at]);
    for (events->count--; at < events->count; at++)
        events->kept[at] = events->kept[at + 1];
}

void ch_event_at(struct ch_env *env, enum ch_log_level level, const char *file, int line,
                 const char *fmt, ...)
{
    struct events *events = events_of(env);
    char text[CH_EVENT_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    struct ch_kept_event *event = base_malloc(sizeof(*event) + strlen(text) + 1);
    event->wall_us = ch_wall_us(env);
    event->level = level;
    memcpy(event->text, text, strlen(text) + 1);
    if (events->count == CH_EVENTS_MAX)
        make_room(events, event);
    events->kept[events->count++] = event;
    ch_log_at(env, level, file, line, "%s", text);
}

const struct ch_kept_event *ch_event_get(struct ch_env *env, size_t back)
{
    const struct events *events = events_of(env);
    return back < events->count ? events->kept[events->count - 1 - back] : NULL;
}
