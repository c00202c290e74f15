/* space.c: see space.h. */
#include "space.h"

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "engine/mutation.h"

#include <stdlib.h>
#include <sys/param.h>

enum { FRESH_MS = 1000, STALE_MS = 3000, ANSWER_MS = 1000, FLUSH_BYTES_MIN = 1 << 20 };
enum { REFUSE_MS = 50 }; /* A client whose deadline has passed would not see the refusal. */
#define TIGHT_BYTES ((uint64_t)4 << 30)

void tab_space_init(struct tab_space *space, struct ch_env *env, struct blk_client *blk,
                    struct ch_gate *gate)
{
    *space = (struct tab_space){ .env = env, .blk = blk, .gate = gate, .bytes_free = UINT64_MAX };
}

void tab_space_free(struct tab_space *space)
{
    free(space->full);
    free(space->wait);
}

static void ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_space *space = arg;
    struct base_arena arena = { 0 };
    struct blk_space answer = { .bytes_free = UINT64_MAX };
    base_status_drop(blk_space(space->blk, ch_in(space->env, ANSWER_MS * CH_MS), &arena, &answer));
    free(space->full);
    space->full = answer.full ? base_strdup(answer.full) : NULL;
    space->bytes_free = answer.bytes_free;
    free(space->wait);
    space->wait = answer.wait ? base_strdup(answer.wait) : NULL;
    space->frees_early = answer.frees_early;
    space->asked = ch_now(space->env);
    space->asking = false;
    ch_cond_broadcast(&space->told);
    base_arena_free(&arena);
}

static bool is_old(const struct tab_space *space)
{
    return !space->asked || ch_now(space->env) - space->asked >= FRESH_MS * CH_MS;
}

void tab_space_look(struct tab_space *space)
{
    if (space->asking || !is_old(space))
        return;
    space->asking = base_status_drop(ch_gate_spawn(space->gate, "space", ask, space)) == BASE_OK;
}

/* Whether the disks may have filled up, or got room, since the last answer. */
static bool is_in_doubt(const struct tab_space *space)
{
    return is_old(space) && (space->full || space->wait || space->bytes_free < TIGHT_BYTES ||
                             ch_now(space->env) - space->asked >= STALE_MS * CH_MS);
}

static struct base_status refusal(const char *text)
{
    return base_status_because(base_status_make(BASE_RESOURCE_EXHAUSTED, "%s", text),
                               BASE_REASON_NO_SPACE);
}

struct base_status tab_space_check(struct tab_space *space)
{
    tab_space_look(space);
    while (space->asking && is_in_doubt(space))
        if (ch_cond_wait(&space->told, CH_NEVER) != CH_OK)
            break;
    return space->full ? refusal(space->full) : BASE_STATUS_OK;
}

struct base_status tab_space_await(struct tab_space *space, ch_time deadline)
{
    for (;;) {
        struct base_status status = tab_space_check(space);
        if (!space->wait)
            return status;
        base_status_free(&status);
        /* A server that stops asks no more. Then the answer's age must not make this loop spin. */
        ch_time next_answer =
            MAX(space->asked + FRESH_MS * CH_MS, ch_in(space->env, REFUSE_MS * CH_MS));
        if (ch_cancelled() || next_answer >= deadline - REFUSE_MS * CH_MS)
            return base_status_retry_in(refusal(space->wait), FRESH_MS);
        ch_sim_probe(space->env, "tablet write waited for the trash");
        CH_TRACE_WAIT("room on the disks", ch_sleep_until(space->env, next_answer));
    }
}

bool tab_space_is_short(const struct tab_space *space, uint64_t bytes)
{
    return bytes >= FLUSH_BYTES_MIN && space->bytes_free / 4 < bytes;
}

bool tab_space_ends_merge(const struct tab_space *space, uint64_t written)
{
    return space->full && written > space->bytes_free;
}

uint64_t tab_space_flush_limit(const struct tab_space *space, uint64_t bytes)
{
    return space->full && bytes > space->bytes_free ? space->bytes_free / 3 : UINT64_MAX;
}

bool tab_mutations_add(Google__Bigtable__V2__Mutation *const *mutations, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (mutations[i]->mutation_case == GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL)
            return true;
    return tab_mutations_aggregate(mutations, count);
}
