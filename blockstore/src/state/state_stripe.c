/* state_stripe.c: gives a block parts, and takes them away.
 *
 * Invariants:
 * 1. A sealed block lists a replica of its own, or one of each part.
 * 2. A part's id is never used again, so all replicas under that id have the same bytes. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "state.h"

bool blk__state_add_stripe(struct blk__state *state, struct blk__block *block, uint32_t data,
                           size_t count, uint64_t first_id)
{
    if (!block->sealed || block->stripe || data == 0 || data >= count || count > BLK_PARTS_MAX ||
        count - data >= BLK_REPLICAS_MAX)
        return false;
    for (size_t i = 0; i < count; i++)
        if (blk__state_block(state, first_id + i))
            return false;
    struct blk__stripe *stripe = base_malloc(sizeof *stripe + count * sizeof stripe->parts[0]);
    *stripe = (struct blk__stripe){ block, data, (uint32_t)count };
    for (size_t i = 0; i < count; i++) {
        stripe->parts[i] = (struct blk__block){ .id = first_id + i,
                                                .length = blk__part_bytes(block->length, data),
                                                .file = block->file,
                                                .stripe = stripe,
                                                .sealed = true };
        blk__ids_put(&state->parts, first_id + i, &stripe->parts[i]);
    }
    block->stripe = stripe;
    state->stripes++;
    return true;
}

void blk__stripe_free(struct blk__stripe *stripe)
{
    for (size_t i = 0; stripe && i < stripe->count; i++)
        free(stripe->parts[i].replicas);
    free(stripe);
}

void blk__state_drop_stripe(struct blk__state *state, struct blk__block *block)
{
    if (!block->stripe)
        return;
    for (size_t i = 0; i < block->stripe->count; i++) {
        struct blk__block *part = &block->stripe->parts[i];
        while (part->replica_count > 0)
            blk__state_unlist(state, part, part->replica_count - 1);
        blk__ids_take(&state->parts, part->id);
    }
    blk__stripe_free(block->stripe);
    block->stripe = NULL;
    state->stripes--;
}

bool blk__has_all_parts(const struct blk__block *block)
{
    bool all = block->stripe && block->stripe->whole == block;
    for (size_t i = 0; all && i < block->stripe->count; i++)
        all = block->stripe->parts[i].replica_count > 0;
    return all;
}

struct base_status blk__state_set_parts(struct blk__state *state, const BLK_PB(SetParts) * set)
{
    struct blk__block *block = blk__ids_get(&state->blocks, set->block);
    if (!block)
        return base_status_make(BASE_NOT_FOUND, "no block %" PRIu64, set->block);
    blk__state_touch(state, block->file);
    state->next_block = MAX(state->next_block, set->first_part);
    if (set->parts == 0 && block->replica_count > 0)
        blk__state_drop_stripe(state, block);
    else if (!blk__state_add_stripe(state, block, set->data_parts, set->parts, state->next_block))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "block %" PRIu64 " cannot have %u parts now", set->block,
                                set->parts);
    state->next_block += set->parts;
    blk__state_changed(state, block);
    return BASE_STATUS_OK;
}
