/* draws.h: the random choices by which a double gives every answer that its interface allows.
 *
 * The dice are the double's own, and not the simulated node's. So a draw changes none of the
 * product's random numbers, and a double can seed the dice of one call from its request. */
#ifndef TESTS_DRAWS_H
#define TESTS_DRAWS_H

#include "base/codec.h"
#include "chassis/env.h"

struct draws {
    uint64_t state;
    bool off; /* The test wants the plainest answers, so every draw is 0 or false. */
};

static inline void draws_mix(struct draws *draws, struct base_bytes bytes)
{
    draws->state = base_hash(bytes.data, bytes.len, draws->state + 1);
}

static inline uint64_t draw_below(struct draws *draws, uint64_t bound)
{
    draws_mix(draws, BASE_BYTES_LIT("next"));
    return draws->off ? 0 : (draws->state >> 16) % bound;
}

static inline bool draw_one_in(struct draws *draws, uint64_t sides)
{
    return draw_below(draws, sides) == sides - 1;
}

/* Returns how many rows a page passes before it is cut. Small numbers are the most likely, because
 * most tests have few rows. */
static inline size_t draw_rows(struct draws *draws)
{
    enum { DOUBLINGS = 9 };
    return draw_below(draws, (uint64_t)2 << draw_below(draws, 1 + draw_below(draws, DOUBLINGS)));
}

/* Returns a bound close to `key`, on either side of it: the key, the least key behind it, or bytes
 * that no writer would make. It has at most one byte more than the key. */
static inline struct base_bytes draw_bound(struct draws *draws, struct base_bytes key,
                                           struct base_arena *arena)
{
    enum { AT_KEY, BEHIND_KEY, SHORTENED, CHANGED, LENGTHENED, KINDS };
    static const uint8_t bytes[] = { 0, 1, 2, 0x7f, 0xfe, 0xff };
    uint8_t *bound = base_arena_calloc(arena, key.len + 1, 1);
    if (!key.len)
        return base_bytes(bound, 1);
    memcpy(bound, key.data, key.len);
    /* Neighbouring keys differ near their ends, so only a change there stays between them. */
    size_t at = key.len - 1 - draw_below(draws, 1 + draw_below(draws, key.len));
    switch (draw_below(draws, 2) ? draw_below(draws, KINDS) : AT_KEY) {
    case BEHIND_KEY:
        return base_bytes(bound, key.len + 1);
    case SHORTENED:
        return base_bytes(bound, at);
    case CHANGED:
        bound[at] += draw_below(draws, 2) ? 1 : 0xff;
        return base_bytes(bound, at + 1);
    case LENGTHENED:
        bound[key.len] = bytes[draw_below(draws, sizeof(bytes))];
        return base_bytes(bound, key.len + 1);
    default:
        return base_bytes(bound, key.len);
    }
}

/* Returns how long a message waits in a queue, so that others overtake it. Mostly that is 0. */
static inline ch_time draw_lateness(struct draws *draws)
{
    enum { LATE_ONE_IN = 8, LATE_US_MAX = 2000 };
    return draw_one_in(draws, LATE_ONE_IN) ? (ch_time)draw_below(draws, LATE_US_MAX) * CH_US : 0;
}

/* Delays the reply to a call that has already acted. */
static inline CH_WAITS void draw_late_reply(struct draws *draws, struct ch_env *env)
{
    ch_time late = draw_lateness(draws);
    if (late)
        (void)ch_sleep_until(env, ch_in(env, late));
}

#endif
