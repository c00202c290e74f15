/* heat.c: see heat.h. */
#include "heat.h"

#include <stdlib.h>

#include "chassis/heat.h"
#include "contention.h"

enum {
    BANDS = 40,      /* when the load is even */
    SPACES_MAX = 20, /* with bands of their own, however small their load */
    ALONE_MIN = 8,   /* samples of a key that stands alone; fewer may be chance */
    OF_ALL_MAX = 100000,
    OF_ONE_MAX = 8000, /* samples that the servers send */
    SECONDS_USUAL = 900,
};

struct map {
    console__sample **samples;
    struct base_arena *arena;
    uint32_t step_s;
    double band_weight;
    CONSOLE_PB(GetHeatReply) * out;
};
/* Neighbours among the sorted samples. */
struct run {
    size_t from, to;
    double weight;
};

static int by_space(const void *a, const void *b)
{
    console__sample *const *x = a, *const *y = b;

    return base_bytes_cmp(ch_bytes_of((*x)->space), ch_bytes_of((*y)->space));
}

static int by_key(const void *a, const void *b)
{
    console__sample *const *x = a, *const *y = b;
    int order = by_space(a, b);

    return order ? order : base_bytes_cmp(ch_bytes_of((*x)->key), ch_bytes_of((*y)->key));
}

static int hottest_first(const void *a, const void *b)
{
    const CONSOLE_PB(HotKey) *const *x = a, *const *y = b;
    double more = (*y)->reads + (*y)->writes - ((*x)->reads + (*x)->writes);

    return (more > 0) - (more < 0);
}

static struct run equal_run(const struct map *map, size_t from, size_t end,
                            int (*order)(const void *, const void *))
{
    struct run run = { from, from };

    while (run.to < end && order(&map->samples[from], &map->samples[run.to]) == 0)
        run.weight += map->samples[run.to++]->weight;
    return run;
}

static void band_add(struct map *map, struct run run)
{
    if (run.from == run.to)
        return;
    CONSOLE_PB(HeatBand) *band = CONSOLE_NEW(map->arena, HeatBand, heat_band);
    size_t steps = map->out->n_times;

    band->space = map->samples[run.from]->space;
    band->first = map->samples[run.from]->shown;
    band->last = map->samples[run.to - 1]->shown;
    band->n_reads = band->n_writes = steps;
    band->reads = BASE_NEW_ARRAY(map->arena, double, steps);
    band->writes = BASE_NEW_ARRAY(map->arena, double, steps);
    for (size_t i = run.from; i < run.to; i++) {
        const console__sample *sample = map->samples[i];
        size_t back = MIN(sample->age_ms / 1000 / map->step_s, steps - 1);

        (sample->write ? band->writes : band->reads)[steps - 1 - back] +=
            sample->weight / map->step_s;
    }
    map->out->bands[map->out->n_bands++] = band;
}

static void hot_key_add(struct map *map, struct run key, struct run space)
{
    CONSOLE_PB(HotKey) *hot = CONSOLE_NEW(map->arena, HotKey, hot_key);
    double seconds = (double)(map->step_s * map->out->n_times);

    hot->space = map->samples[key.from]->space;
    hot->key = map->samples[key.from]->shown;
    hot->share = key.weight / space.weight;
    for (size_t i = key.from; i < key.to; i++)
        *(map->samples[i]->write ? &hot->writes : &hot->reads) += map->samples[i]->weight / seconds;
    map->out->hottest[map->out->n_hottest++] = hot;
}

static void space_add(struct map *map, struct run space)
{
    struct run band = { space.from, space.from };

    while (band.to < space.to) {
        struct run key = equal_run(map, band.to, space.to, by_key);
        bool alone = key.weight >= map->band_weight && key.to - key.from >= ALONE_MIN;

        if (alone) {
            band_add(map, band);
            hot_key_add(map, key, space);
        }
        band = alone ? key : (struct run){ band.from, key.to, band.weight + key.weight };
        if (band.weight >= map->band_weight || band.to == space.to) {
            band_add(map, band);
            band = (struct run){ band.to, band.to };
        }
    }
}

static uint32_t step_of(uint32_t seconds)
{
    return seconds <= CH_HEAT_RECENT_S ? 5 : seconds <= SECONDS_USUAL ? 30 : 60;
}

CONSOLE_PB(GetHeatReply) * console__heat_map(console__sample **samples, size_t count,
                                             uint32_t seconds, double now, struct base_arena *arena)
{
    CONSOLE_PB(GetHeatReply) *out = CONSOLE_NEW(arena, GetHeatReply, get_heat_reply);
    struct map map = { samples, arena, step_of(seconds), .out = out };

    out->n_times = howmany(seconds, map.step_s);
    out->times = BASE_NEW_ARRAY(arena, double, out->n_times);
    for (size_t i = 0; i < out->n_times; i++)
        out->times[i] = now - (double)((out->n_times - 1 - i) * map.step_s);
    out->bands = BASE_NEW_ARRAY(arena, CONSOLE_PB(HeatBand) *, count);
    out->hottest = BASE_NEW_ARRAY(arena, CONSOLE_PB(HotKey) *, count / ALONE_MIN);
    qsort(samples, count, sizeof(*samples), by_key);
    for (size_t i = 0; i < count; i++)
        map.band_weight += samples[i]->weight / BANDS;
    for (size_t at = 0, small = 0; at < count;) {
        struct run space = equal_run(&map, at, count, by_space);

        if (space.weight >= map.band_weight || small++ < SPACES_MAX)
            space_add(&map, space);
        at = space.to;
    }
    qsort(out->hottest, out->n_hottest, sizeof(*out->hottest), hottest_first);
    return out;
}

CONSOLE_PB(GetHeatReply) * console__heat_ask(struct console_cell *cell,
                                             const struct console_census *census, uint32_t seconds,
                                             struct base_arena *arena)
{
    PROCESS_PB(GetHeatRequest) ask = STRATA__CHASSIS__V1__GET_HEAT_REQUEST__INIT;
    struct console_census servers = { .processes = BASE_NEW_ARRAY(arena, struct console_process,
                                                                  census->count) };
    size_t room = 0, count = 0;

    for (size_t i = 0; i < census->count; i++)
        if (same(census->processes[i].job, "queryserver") ||
            same(census->processes[i].job, "tabletserver"))
            servers.processes[servers.count++] = census->processes[i];
    ask.seconds = roundup(seconds, step_of(seconds));
    ask.limit = (uint32_t)MIN(OF_ONE_MAX, OF_ALL_MAX / (servers.count + 1));
    PROCESS_PB(GetHeatReply) **told =
        (void *)console_ask_all(cell, &servers, NULL, PROCESS_METHOD(GET_HEAT), &ask, arena);
    for (size_t i = 0; i < servers.count; i++)
        room += told[i] ? told[i]->n_samples : 0;
    console__sample **samples = BASE_NEW_ARRAY(arena, console__sample *, room);
    for (size_t i = 0; i < servers.count; i++)
        for (size_t k = 0; told[i] && k < told[i]->n_samples; k++)
            samples[count++] = told[i]->samples[k];
    return console__heat_map(samples, count, ask.seconds, (double)ch_wall_us(cell->env) / 1e6,
                             arena);
}

struct base_status console_get_heat(struct console_cell *cell,
                                    const CONSOLE_PB(GetHeatRequest) * request,
                                    struct base_arena *arena, CONSOLE_PB(GetHeatReply) * *reply)
{
    uint32_t seconds = request->seconds ? MIN(request->seconds, CH_HEAT_KEPT_S) : SECONDS_USUAL;
    struct console_census census;

    BASE_TRY(console_census_take(cell, arena, &census));
    *reply = console__heat_ask(cell, &census, seconds, arena);
    console__contention_ask(cell, &census, seconds, arena, *reply);
    return BASE_STATUS_OK;
}
