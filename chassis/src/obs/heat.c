/* heat.c: see heat.h. Each slot of time has a reservoir: the n-th use of a key takes the place of a
 * random sample with probability SAMPLES / n. So the share of uses that cost a copy falls as the
 * load rises. There are two rings of slots, a fine and a coarse one. */
#include "chassis/heat.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "env/env_int.h"

enum { SAMPLES = 256, RINGS = 2, SLOTS_MAX = CH_HEAT_KEPT_S / 60 + 1 };
/* Contended keys are decoded later, so more of them is kept. */
static const size_t key_max[CH_HEAT_KINDS] = { [CH_HEAT_USES] = 96, [CH_HEAT_CONTENTION] = 256 };
static const struct {
    ch_time step;
    int64_t slots;
} shapes[RINGS] = { { 5 * CH_S, CH_HEAT_RECENT_S / 5 + 1 }, { 60 * CH_S, SLOTS_MAX } };

struct slot {
    ch_time end;
    uint64_t uses;
    struct ch_heat_sample *samples[SAMPLES]; /* from `uses` on: left over from an earlier turn */
};

struct heat {
    struct slot *slots[RINGS][SLOTS_MAX], *current[RINGS];
    struct ch_heat_sample **taken[RINGS]; /* where ch_heat_keep puts its key; or NULL */
    uint64_t random; /* its own, so that observing leaves a simulation's course as it is */
};

static void slots_free(struct heat *heat)
{
    for (size_t ring = 0; ring < RINGS; ring++)
        for (size_t i = 0; i < SLOTS_MAX; i++) {
            for (size_t k = 0; heat->slots[ring][i] && k < SAMPLES; k++)
                free(heat->slots[ring][i]->samples[k]);
            free(heat->slots[ring][i]);
        }
}

static void heat_free(void *ext)
{
    struct heat *kinds = ext;
    for (size_t kind = 0; kind < CH_HEAT_KINDS; kind++)
        slots_free(&kinds[kind]);
    free(kinds);
}

static struct heat *heat_of(struct ch_env *env, enum ch_heat_kind kind)
{
    struct heat *kinds = ch__env_ext(env, CH_EXT_HEAT, CH_HEAT_KINDS * sizeof(*kinds), heat_free);
    return &kinds[kind];
}

static uint64_t random_below(struct heat *heat, uint64_t bound)
{
    heat->random = heat->random * 6364136223846793005u + 1; /* the high bits are good */
    return (uint64_t)(((unsigned __int128)heat->random * bound) >> 64);
}

static struct slot *slot_begin(struct heat *heat, size_t ring, ch_time now)
{
    int64_t number = now / shapes[ring].step;
    struct slot **slot = &heat->slots[ring][number % shapes[ring].slots];
    if (!*slot)
        *slot = base_calloc(1, sizeof(**slot));
    (*slot)->end = (number + 1) * shapes[ring].step;
    (*slot)->uses = 0;
    return heat->current[ring] = *slot;
}

static bool count_one(struct ch_env *env, enum ch_heat_kind kind)
{
    struct heat *heat = heat_of(env, kind);
    ch_time now = ch_now(env);
    for (size_t ring = 0; ring < RINGS; ring++) {
        struct slot *slot = heat->current[ring];
        if (!slot || now >= slot->end)
            slot = slot_begin(heat, ring, now);
        uint64_t place = slot->uses < SAMPLES ? slot->uses : random_below(heat, slot->uses + 1);
        slot->uses++;
        heat->taken[ring] = place < SAMPLES ? &slot->samples[place] : NULL;
    }
    return heat->taken[0] || heat->taken[1];
}

static struct ch_heat_sample *sample_new(enum ch_heat_kind kind, struct base_bytes space,
                                         const struct ch_heat_sample *from)
{
    struct base_bytes key = from->key;
    size_t space_len = MIN(space.len, CH_HEAT_TEXT_MAX),
           shown_len = strnlen(from->shown, CH_HEAT_TEXT_MAX),
           key_len = MIN(key.len, key_max[kind]);
    struct ch_heat_sample *sample =
        base_calloc(1, sizeof(*sample) + key_len + space_len + 1 + shown_len + 1);
    uint8_t *rest = (uint8_t *)(sample + 1);
    *sample = *from;
    sample->key = base_bytes(key_len ? memcpy(rest, key.data, key_len) : NULL, key_len);
    sample->cut = key.len > key_len;
    if (sample->cut)
        base_put_be64(rest + key_len - CH_HEAT_HASH_BYTES, base_hash(key.data, key.len, 0));
    sample->space = memcpy(rest + key_len, space.data, space_len);
    sample->shown = memcpy(rest + key_len + space_len + 1, from->shown, shown_len);
    return sample;
}

static void keep(struct ch_env *env, enum ch_heat_kind kind, struct base_bytes space,
                 struct ch_heat_sample sample)
{
    sample.at = ch_now(env);
    for (size_t ring = 0; ring < RINGS; ring++) {
        struct ch_heat_sample **place = heat_of(env, kind)->taken[ring];
        if (!place)
            continue;
        free(*place);
        *place = sample_new(kind, space, &sample);
    }
}

bool ch_heat_count(struct ch_env *env)
{
    return count_one(env, CH_HEAT_USES);
}

void ch_heat_keep(struct ch_env *env, const char *space, struct base_bytes key, const char *shown,
                  bool write)
{
    keep(env, CH_HEAT_USES, base_bytes_str(space),
         (struct ch_heat_sample){ .key = key, .shown = shown, .write = write });
}

void ch_heat_keep_values(struct ch_env *env, const char *space, struct base_bytes key,
                         const char *shown, bool write)
{
    keep(env, CH_HEAT_USES, base_bytes_str(space),
         (struct ch_heat_sample){ .key = key, .shown = shown, .write = write, .has_values = true });
}

void ch_heat_contend(struct ch_env *env, struct base_bytes space, struct base_bytes key,
                     ch_time waited, bool aborted)
{
    struct ch_heat_sample sample = {
        .key = key, .shown = "", .waited = waited, .aborted = aborted
    };
    if (count_one(env, CH_HEAT_CONTENTION))
        keep(env, CH_HEAT_CONTENTION, space, sample);
}

/* Moves a random `limit` of the samples to the front, where they stand for all. */
static void thin_out(struct heat *heat, struct ch_heat_sample *all, size_t count, size_t limit)
{
    for (size_t i = 0; i < limit; i++) {
        struct ch_heat_sample *other = &all[i + random_below(heat, count - i)], chosen = *other;
        chosen.weight *= (double)count / (double)limit;
        *other = all[i];
        all[i] = chosen;
    }
}

struct ch_heat_sample *ch_heat_list(struct ch_env *env, enum ch_heat_kind kind, ch_time period,
                                    size_t limit, struct base_arena *arena, size_t *count)
{
    struct heat *heat = heat_of(env, kind);
    struct slot **slots = heat->slots[period > CH_HEAT_RECENT_S * CH_S];
    ch_time since = ch_now(env) - period;
    struct base_buf found = { 0 };
    for (size_t i = 0; i < SLOTS_MAX; i++) {
        uint64_t uses = slots[i] && slots[i]->end > since ? slots[i]->uses : 0;
        for (size_t k = 0; k < uses && k < SAMPLES; k++) {
            struct ch_heat_sample sample = *slots[i]->samples[k];
            sample.weight = uses > SAMPLES ? (double)uses / SAMPLES : 1;
            if (sample.at >= since)
                base_buf_put(&found, &sample, sizeof(sample));
        }
    }
    struct ch_heat_sample *all = base_arena_memdup(arena, found.data, found.len);
    *count = found.len / sizeof(*all);
    base_buf_free(&found);
    if (*count > limit) {
        thin_out(heat, all, *count, limit);
        *count = limit;
    }
    return all;
}
