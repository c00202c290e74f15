/* contention.c: see contention.h. */
#include "contention.h"

#include <math.h>
#include <stdlib.h>

#include "chassis/heat.h"
#include "queryapi/row_text.h"

enum { OF_ALL_MAX = 20000, OF_ONE_MAX = 4000 }; /* samples that the servers send */

struct named {
    const console__sample *sample;
    struct qry_row_text row;
};

static struct named named_of(const console__sample *sample, struct base_arena *arena)
{
    struct base_bytes key = ch_bytes_of(sample->key);

    if (sample->cut)
        key.len -= MIN(key.len, CH_HEAT_HASH_BYTES);
    return (struct named){ sample, qry_row_to_text(arena, key, sample->cut) };
}

/* Entities with long keys may have the same text. */
static struct base_bytes identity_of(const struct named *named)
{
    return named->row.entity ? ch_bytes_of(named->sample->key) : base_bytes_str(named->row.text);
}

static int by_identity(const void *a, const void *b)
{
    const struct named *x = a, *y = b;
    int order = base_bytes_cmp(ch_bytes_of(x->sample->space), ch_bytes_of(y->sample->space));

    return order ? order : base_bytes_cmp(identity_of(x), identity_of(y));
}

static int worst_first(const void *a, const void *b)
{
    const CONSOLE_PB(ContendedKey) *const *x = a, *const *y = b;
    double more = (*y)->waits + (*y)->aborts - ((*x)->waits + (*x)->aborts);

    return (more > 0) - (more < 0);
}

static CONSOLE_PB(ContendedKey) *
    sum_of(const struct named *equal, size_t count, struct base_arena *arena)
{
    CONSOLE_PB(ContendedKey) *sum = CONSOLE_NEW(arena, ContendedKey, contended_key);
    const char *database = base_bytes_show(arena, ch_bytes_of(equal->sample->space), SIZE_MAX);

    sum->space = ch_data_str(
        base_arena_printf(arena, "%s%s", database, strchr(database, '/')[1] ? "" : "(default)"));
    sum->key = ch_data_str(equal->row.text);
    for (size_t i = 0; i < count; i++) {
        const console__sample *sample = equal[i].sample;

        sum->waits += sample->waited_ns ? sample->weight : 0;
        sum->waited_seconds += sample->weight * (double)sample->waited_ns / (double)CH_S;
        sum->aborts += sample->aborted ? sample->weight : 0;
    }
    sum->waits = round(sum->waits);
    sum->aborts = round(sum->aborts);
    return sum;
}

/* Strata's own databases have no slash, and other keys. */
static bool is_of_a_client(const console__sample *sample)
{
    return sample->space.len && memchr(sample->space.data, '/', sample->space.len);
}

void console__contention_sum(console__sample *const *samples, size_t count,
                             struct base_arena *arena, CONSOLE_PB(GetHeatReply) * out)
{
    struct named *all = BASE_NEW_ARRAY(arena, struct named, count);
    size_t used = 0, keys = 0;

    for (size_t i = 0; i < count; i++)
        if (is_of_a_client(samples[i]))
            all[used++] = named_of(samples[i], arena);
    qsort(all, used, sizeof(*all), by_identity);
    out->contended = BASE_NEW_ARRAY(arena, CONSOLE_PB(ContendedKey) *, used);
    for (size_t from = 0, to = 0; from < used; from = to) {
        while (to < used && by_identity(&all[from], &all[to]) == 0)
            to++;
        out->contended[keys++] = sum_of(all + from, to - from, arena);
    }
    qsort(out->contended, keys, sizeof(*out->contended), worst_first);
    out->n_contended = MIN(keys, CONSOLE__CONTENDED_MAX);
}

void console__contention_ask(struct console_cell *cell, const struct console_census *census,
                             uint32_t seconds, struct base_arena *arena,
                             CONSOLE_PB(GetHeatReply) * out)
{
    PROCESS_PB(GetHeatRequest) ask = STRATA__CHASSIS__V1__GET_HEAT_REQUEST__INIT;
    struct base_buf samples = { 0 };
    size_t servers = 0;

    for (size_t i = 0; i < census->count; i++)
        servers += same(census->processes[i].job, "txserver");
    ask.seconds = seconds;
    ask.limit = (uint32_t)MIN(OF_ONE_MAX, OF_ALL_MAX / (servers + 1));
    PROCESS_PB(GetHeatReply) **told =
        (void *)console_ask_all(cell, census, "txserver", PROCESS_METHOD(GET_HEAT), &ask, arena);
    for (size_t i = 0; i < census->count; i++)
        if (told[i] && told[i]->n_contended)
            base_buf_put(&samples, told[i]->contended,
                         told[i]->n_contended * sizeof(console__sample *));
    console__contention_sum((void *)samples.data, samples.len / sizeof(console__sample *), arena,
                            out);
    base_buf_free(&samples);
}
