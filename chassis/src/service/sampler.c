/* sampler.c: see sampler.h. The process remembers where each metric stood when the period began.
 * So an agent needs no earlier values, and one that restarts goes on where the last one stopped. */
#include "sampler.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "obs/metrics_int.h"

struct mark {
    uint64_t count;    /* of a gauge: 1 once it was other than 0 */
    uint64_t *buckets; /* of a histogram that has values */
};

struct ch__sampler {
    struct ch_env *env;
    int64_t begin_us;
    struct base_buf marks;             /* struct mark, in the registry's order */
    struct base_arena arena;           /* of the marks' buckets */
    Strata__Chassis__V1__Sample *last; /* that was closed; NULL: none */
    struct base_arena last_arena;
};

struct ch__sampler *ch__sampler_new(struct ch_env *env)
{
    struct ch__sampler *sampler = base_malloc(sizeof(*sampler));
    *sampler = (struct ch__sampler){ .env = env, .begin_us = ch_wall_us(env) };
    return sampler;
}

void ch__sampler_free(struct ch__sampler *sampler)
{
    base_buf_free(&sampler->marks);
    base_arena_free(&sampler->arena);
    base_arena_free(&sampler->last_arena);
    free(sampler);
}

static struct base_bytes buckets_read(const struct ch_histogram *histogram, uint64_t *before,
                                      bool close, struct base_arena *arena)
{
    uint64_t now[CH_BUCKETS] = { 0 };
    struct base_buf pairs = { 0 };
    ch__histogram_buckets(histogram, now);
    for (unsigned i = 0; i < CH_BUCKETS; i++) {
        if (now[i] == before[i])
            continue;
        base_buf_put_varint(&pairs, i);
        base_buf_put_varint(&pairs, now[i] - before[i]);
    }
    if (close)
        memcpy(before, now, sizeof(now));
    return base_buf_keep(arena, &pairs);
}

/* NULL: there is nothing to tell. */
static Strata__Chassis__V1__Reading *metric_read(struct ch__sampler *sampler,
                                                 const struct ch__metric *metric, struct mark *mark,
                                                 bool close, struct base_arena *arena)
{
    Strata__Chassis__V1__Reading reading = STRATA__CHASSIS__V1__READING__INIT;
    if (metric->gauge) {
        mark->count |= metric->gauge->value != 0;
        if (!mark->count && *metric->labels)
            return NULL;
        reading.kind = STRATA__CHASSIS__V1__READING__KIND__GAUGE;
        reading.value = metric->gauge->value;
    } else {
        uint64_t count =
            metric->counter ? metric->counter->value : ch_histogram_count(metric->histogram);
        if (count <= mark->count)
            return NULL;
        reading.value = (int64_t)(count - mark->count);
        if (close)
            mark->count = count;
    }
    if (metric->histogram) {
        if (!mark->buckets)
            mark->buckets = BASE_NEW_ARRAY(&sampler->arena, uint64_t, CH_BUCKETS);
        reading.kind = STRATA__CHASSIS__V1__READING__KIND__HISTOGRAM;
        reading.buckets = ch_data_of(buckets_read(metric->histogram, mark->buckets, close, arena));
    }
    reading.name = ch_data_str(metric->name);
    reading.labels = ch_data_str(metric->labels);
    return base_arena_memdup(arena, &reading, sizeof(reading));
}

Strata__Chassis__V1__Sample *ch__sampler_take(struct ch__sampler *sampler,
                                              const Strata__Chassis__V1__TakeSampleRequest *request,
                                              struct base_arena *arena)
{
    if (sampler->last && request->received_us && request->received_us != sampler->last->end_us)
        return (void *)ch_proto_copy(&sampler->last->base, arena);
    size_t count;
    struct ch__metric *all = ch__metrics_read(sampler->env, &count);
    while (sampler->marks.len < count * sizeof(struct mark))
        base_buf_put(&sampler->marks, &(struct mark){ 0 }, sizeof(struct mark));
    struct mark *marks = (void *)sampler->marks.data;
    Strata__Chassis__V1__Sample *sample =
        CH_MESSAGE(arena, Strata__Chassis__V1__Sample, strata__chassis__v1__sample);
    sample->end_us = ch_wall_us(sampler->env);
    sample->begin_us = MIN(sampler->begin_us, sample->end_us - 1); /* the clock may be set back */
    sample->closed = request->close;
    sample->readings = BASE_NEW_ARRAY(arena, Strata__Chassis__V1__Reading *, count);
    for (size_t i = 0; i < count; i++) {
        Strata__Chassis__V1__Reading *reading =
            metric_read(sampler, &all[i], &marks[i], request->close, arena);
        if (reading)
            sample->readings[sample->n_readings++] = reading;
    }
    free(all);
    if (request->close) {
        sampler->begin_us = sample->end_us;
        base_arena_reset(&sampler->last_arena);
        sampler->last = (void *)ch_proto_copy(&sample->base, &sampler->last_arena);
    }
    return sample;
}
