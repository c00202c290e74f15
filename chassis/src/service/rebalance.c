/* rebalance.c: see rebalance.h. */
#include "rebalance.h"

#include <math.h>
#include <sys/param.h>

enum {
    LOADED_RATE = 200, /* calls a second that are worth sharing, however cheap they are */
    RATE_MIN = 5,
    CONNECTIONS_MAX = 64, /* of one try, since each costs a TLS handshake */
    QUICK_TRIES = 6,      /* after them, the pause doubles with each try */
    DOUBLINGS_MAX = 10,
};
static const float LOADED_THREAD = 0.25f;
static const float TOLERANCE = 0.25f; /* of the endpoint's own load */
/* A connection that carries the whole gap would only take the imbalance elsewhere. */
static const float CONNECTION_PART_MAX = 0.7f;
static const ch_time WINDOW = CH__REBALANCE_WINDOW_S * CH_S, FORGET_AFTER = 600 * CH_S;

static bool is_loaded(const struct ch__endpoint_load *own, bool starvation_counts)
{
    float thread = own->thread.busy + (starvation_counts ? own->thread.starved : 0);
    return own->rate >= LOADED_RATE || (own->rate >= RATE_MIN && thread >= LOADED_THREAD);
}

bool ch__rebalance_is_loaded(const struct ch__endpoint_load *own)
{
    return is_loaded(own, true);
}

bool ch__rebalance_count(struct ch__rebalance *state, uint64_t connection)
{
    struct ch__rebalance_slot *slot = &state->slots[connection % CH__REBALANCE_SLOTS];
    if (!slot->chosen) {
        slot->running++;
        return false;
    }
    *slot = (struct ch__rebalance_slot){ 0 };
    return true;
}

void ch__rebalance_end_window(struct ch__rebalance *state)
{
    for (size_t i = 0; i < CH__REBALANCE_SLOTS; i++) {
        struct ch__rebalance_slot *slot = &state->slots[i];
        *slot = (struct ch__rebalance_slot){ .last = slot->running, .settled = slot->last > 0 };
    }
}

/* A peer that is much busier has dearer calls or other work, so its lower rate means nothing.
 * One that waits longer for a core has a lower rate because it slows its clients down. */
static bool could_help(const struct ch__endpoint_load *own, const struct ch__endpoint_load *peer)
{
    return peer->ready && is_loaded(own, !peer->shares_cores) &&
           peer->thread.starved <= MAX(LOADED_THREAD, own->thread.starved * (1 - TOLERANCE)) &&
           peer->thread.busy <= MAX(LOADED_THREAD, own->thread.busy * (1 + TOLERANCE));
}

/* Counts of random arrivals differ by chance, so the gap must exceed four standard deviations. */
static bool is_far_below(float rate, float own)
{
    return own - rate > MAX(own * TOLERANCE, 4 * sqrtf((own + rate) / CH__REBALANCE_WINDOW_S));
}

/* Chooses connections whose rates add up to `wanted` on average. The rounding is random, because
 * many endpoints may each have a fraction of a connection too much. */
static size_t slots_choose(struct ch__rebalance *state, float wanted, float gap, uint64_t random)
{
    float rounding = (float)(random >> 48) / 65536, room = gap * CONNECTION_PART_MAX;
    size_t count = 0;
    for (size_t i = 0; i < CH__REBALANCE_SLOTS && count < CONNECTIONS_MAX; i++) {
        struct ch__rebalance_slot *slot = &state->slots[(random + i) % CH__REBALANCE_SLOTS];
        float rate = (float)slot->last / CH__REBALANCE_WINDOW_S;
        if (!slot->settled || slot->last == 0 || rate > room || rate * rounding >= wanted)
            continue;
        slot->chosen = true;
        wanted -= rate;
        room -= rate;
        count++;
    }
    return count;
}

static void try_note(struct ch__rebalance *state, ch_time now)
{
    if (state->tries++ == 0)
        state->first_try = now;
    state->next_try = now;
    if (state->tries >= QUICK_TRIES)
        state->next_try += WINDOW << MIN(state->tries - QUICK_TRIES, DOUBLINGS_MAX);
}

struct ch__rebalance_choice ch__rebalance_choose(struct ch__rebalance *state,
                                                 const struct ch__endpoint_load *own,
                                                 const struct ch__endpoint_load *peers,
                                                 size_t peer_count, ch_time now, uint64_t random)
{
    struct ch__rebalance_choice choice = { 0 };
    float sum = own->rate, endpoints = 1;
    for (size_t i = 0; i < peer_count; i++) {
        const struct ch__endpoint_load *peer = &peers[i];
        if (!could_help(own, peer))
            continue;
        sum += peer->rate;
        endpoints++;
        if (!is_far_below(peer->rate, own->rate))
            continue;
        if (!choice.idlest || peer->rate < choice.idlest->rate)
            choice.idlest = peer;
        if (peer->since > state->first_try || now > state->next_try + FORGET_AFTER)
            state->tries = 0;
    }
    if (!choice.idlest || (state->tries > 0 && now < state->next_try))
        return choice;
    /* Round robin sends only a part of the clients to the idle peers, so later tries ask more. */
    float excess = own->rate - sum / endpoints, gap = own->rate - choice.idlest->rate;
    float wanted = MIN(excess * (float)(state->tries + 1), gap / 2);
    choice.connections = slots_choose(state, wanted, gap, random);
    if (choice.connections > 0)
        try_note(state, now);
    return choice;
}
