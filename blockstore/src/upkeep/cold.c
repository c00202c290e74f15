/* cold.c: finds the blocks of cold files, and chooses their code. stripe.c does the rest.
 *
 * Ids of files grow with time. So a cursor meets each file once, when it has become old enough. The
 * file then stays in a set until it is sealed and all its large blocks have parts. */
#include "upkeep_int.h"

enum {
    FILES_A_TICK = 2000,
    MACHINES_MIN = 5,
    SERVERS_A_BLOCK =
        2, /* for each block that is being coded, so that lanes stay free for repair */
};
static const struct code {
    uint32_t data, parts;
} codes[] = { { 6, 9 }, { 3, MACHINES_MIN } };

void blk__upkeep_cool(struct blk__upkeep *upkeep, int64_t now_us, ch_time cold_after)
{
    struct blk__cold *cold = &upkeep->cold;
    const struct blk__placement *p = &upkeep->placement;
    cold->due = false;
    if (cold_after == 0 || p->count < MACHINES_MIN)
        return;
    for (size_t i = 0; i < p->count; i++)
        if (blk__site_of(p->all[i])->health == BLK_UNHEARD) /* the cell would look too small */
            return;
    for (size_t i = 0; i < FILES_A_TICK; i++) {
        const struct blk__file *file = blk__ids_from(&upkeep->state->files, &cold->young_from);
        /* A file that a wrong clock has put far into the future must not hold up all others. */
        if (!file || llabs(now_us - file->created_us) < cold_after / CH_US)
            break;
        blk__ids_add(&cold->files, cold->young_from++);
    }
    cold->due = cold->files.count > 0;
}

void blk__cold_again(struct blk__upkeep *upkeep, const struct blk__file *file)
{
    blk__ids_add(&upkeep->cold.files, file->id);
    upkeep->cold.again = true;
}

bool blk__cold_is_due(const struct blk__upkeep *upkeep)
{
    return upkeep->cold.due && upkeep->cold.changing.count + upkeep->running[BLK_JOB_SET_PARTS] <
                                   upkeep->sites.count / SERVERS_A_BLOCK;
}

/* Whether each part would find a machine. Replicas survive the loss of a rack or a zone, if there
 * are several. So the parts must too. */
static bool fits(struct blk__upkeep *upkeep, const struct blk__block *block, struct code code)
{
    struct blk__placement *p = &upkeep->placement;
    const struct blk__candidate *placed[BLK_PARTS_MAX];
    uint64_t chosen[BLK_PARTS_MAX];
    struct blk__wish wish = { .wanted = code.parts,
                              .least = code.parts,
                              .bytes = blk__part_bytes(block->length, code.data),
                              .random = blk__upkeep_random(upkeep) };
    if (blk__placement_choose(p, &wish, chosen) < code.parts)
        return false;
    for (size_t i = 0; i < code.parts; i++) {
        placed[i] = &blk__upkeep_site(upkeep, chosen[i])->candidate;
        if (blk__overfills(p, placed[i], placed, i, code.parts - code.data))
            return false;
    }
    return true;
}

/* The block at the cursor. NULL: there was none, and the cursor has gone on. */
static struct blk__block *block_at(struct blk__upkeep *upkeep)
{
    struct blk__cold *cold = &upkeep->cold;
    if (!blk__ids_from(&cold->files, &cold->file)) {
        cold->file = 0;
        cold->due = false;
        return NULL;
    }
    const struct blk__file *file = blk__state_file(upkeep->state, cold->file);
    bool wanted = file && file->name_count > 0 && !file->own_copies;
    if (wanted && file->sealed && cold->block < file->block_count)
        return file->blocks[cold->block];
    if (!wanted || (file->sealed && !cold->again))
        blk__ids_take(&cold->files, cold->file);
    cold->file++;
    cold->block = 0;
    cold->again = false;
    return NULL;
}

const struct blk__job *blk__cold_next(struct blk__upkeep *upkeep)
{
    struct blk__cold *cold = &upkeep->cold;
    struct blk__block *block = block_at(upkeep);
    struct blk__survey survey;
    if (!block)
        return NULL;
    cold->block++;
    if (block->stripe || block->length < upkeep->options.coded_bytes_min)
        return NULL;
    cold->again = true;
    blk__survey_look(upkeep, block, block->file->replicas, &survey);
    if (survey.step.good < block->file->quorum || blk__ids_get(&upkeep->jobs, block->id))
        return NULL;
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        struct blk__job job = { BLK_JOB_SET_PARTS, block->id, .data_parts = codes[i].data,
                                .parts = codes[i].parts };
        if (fits(upkeep, block, codes[i]))
            return blk__job_begin(upkeep, &job);
    }
    cold->due = false; /* the next block would not fit either */
    return NULL;
}
