/* events.c: the events of all processes (chassis/event.h) in one list. */
#include <stdlib.h>

#include "chassis/scaling.h"
#include "evidence.h"

enum { EVENTS_USUAL = 50, EVENTS_MAX = 1000 };

static int newest_first(const void *a, const void *b)
{
    const CONSOLE_PB(Event) *const *x = a, *const *y = b;

    return ((*x)->time < (*y)->time) - ((*x)->time > (*y)->time);
}

static CONSOLE_PB(Event) *
    event_of(const PROCESS_PB(Event) * told, const char *process, struct base_arena *arena)
{
    CONSOLE_PB(Event) *event = CONSOLE_NEW(arena, Event, event);

    event->time = (double)told->time_us / 1e6;
    event->severity = told->level == CH_LOG_ERROR  ? CRITICAL
                      : told->level == CH_LOG_WARN ? WARNING
                                                   : NOTE;
    event->process = ch_data_str(process);
    event->text = told->text;
    return event;
}

/* Removes the prefix of a scaling decision. False: the event is none. */
static bool decision_unwrap(PROCESS_PB(Event) * event)
{
    if (!base_bytes_starts_with(ch_bytes_of(event->text), BASE_BYTES_LIT(CH_SCALING_EVENT)))
        return false;
    event->text.data += strlen(CH_SCALING_EVENT);
    event->text.len -= strlen(CH_SCALING_EVENT);
    return true;
}

static void silent_note(const struct console_census *census, PROCESS_PB(ListEventsReply) * *told,
                        struct base_arena *arena, CONSOLE_PB(ListEventsReply) * out)
{
    const Strata__Clustermgr__V1__ListMachinesReply *all = census->machines;

    out->silent = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, all->n_machines + census->count);
    for (size_t i = 0; i < all->n_machines; i++)
        if (!all->machines[i]->up)
            out->silent[out->n_silent++] = all->machines[i]->name;
    for (size_t i = 0; i < census->count; i++)
        if (!told[i])
            out->silent[out->n_silent++] = ch_data_str(census->processes[i].name);
}

struct base_status console_list_events(struct console_cell *cell,
                                       const CONSOLE_PB(ListEventsRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(ListEventsReply) * *reply)
{
    PROCESS_PB(ListEventsRequest) ask = STRATA__CHASSIS__V1__LIST_EVENTS_REQUEST__INIT;
    CONSOLE_PB(ListEventsReply) *out = CONSOLE_NEW(arena, ListEventsReply, list_events_reply);
    struct console_census census;
    size_t count = 0;

    BASE_TRY(console_census_take(cell, arena, &census));
    PROCESS_PB(ListEventsReply) **told =
        (void *)console_ask_all(cell, &census, NULL, PROCESS_METHOD(LIST_EVENTS), &ask, arena);
    for (size_t i = 0; i < census.count; i++)
        count += told[i] ? told[i]->n_events : 0;
    out->events = BASE_NEW_ARRAY(arena, CONSOLE_PB(Event) *, count);
    for (size_t i = 0; i < census.count; i++)
        for (size_t k = 0; told[i] && k < told[i]->n_events; k++)
            if (!request->scaling || decision_unwrap(told[i]->events[k]))
                out->events[out->n_events++] =
                    event_of(told[i]->events[k], census.processes[i].name, arena);
    silent_note(&census, told, arena, out);
    qsort(out->events, out->n_events, sizeof(*out->events), newest_first);
    out->n_events =
        MIN(out->n_events, request->limit ? MIN(request->limit, EVENTS_MAX) : EVENTS_USUAL);
    *reply = out;
    return BASE_STATUS_OK;
}
