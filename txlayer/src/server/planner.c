/* planner.c: takes the steps that spread/planning.h decides. The first healthy txserver changes the
 * txservers, and any one that hears a leader ask for a shard may add it. A step is one conditional
 * write of a name, so no lock is needed. The fiber asks nobody while no step is due.
 *
 * README.md, invariants N3 and N5 to N7. */
#include "chassis/scaling.h"
#include "server.h"
#include "strata/txlayer/v1/placement.strata.h"

enum {
    LOOK_MS = 500,          /* while a step waits for the last one to settle */
    SILENCE_LOOK_MS = 2000, /* while a machine is silent, because `replace-after` may change */
    NAMES_MS = 2000,
    SHARD_REST_S = 20, /* after a change, until the leaders have moved and their loads tell of it */
};

/* What a decision rests on. The plans may change during a wait, so it has copies. */
struct round {
    struct txn__plans *plans;
    struct txn__choice choice;
    struct txn__offer offer;
    unsigned shards;
    uint64_t changes;
    struct txn__census census;
    struct base_arena arena;
};

/* NULL: it did not answer. */
static const struct txn__answer *answer_of(const struct round *round, const char *target)
{
    for (size_t i = 0; i < round->census.count; i++)
        if (strcmp(round->census.answers[i].target, target) == 0)
            return &round->census.answers[i];
    return NULL;
}

static bool leads(const struct txn__answer *answer, const Strata__Txlayer__V1__KeptShard *kept)
{
    return base_bytes_eq_str(ch_bytes_of(kept->leader), answer->target);
}

/* Asks the txservers whether a step has what it needs (N6). */
static CH_WAITS bool is_ready(struct round *round, enum txn__needs needs)
{
    struct base_bytes tasks = base_bytes(round->choice.tasks, round->choice.plan.servers);
    round->census = txn__plans_search(round->plans, &round->arena);
    for (unsigned i = 0; i < round->shards; i++)
        if (!round->census.seen[i].leader || !answer_of(round, round->census.seen[i].leader))
            return false;
    for (unsigned i = 0; i < CH_CHOSEN_MAX && needs != TXN__NEEDS_LEADERS; i++) {
        if (round->offer.states[i] != CH_TASK_READY && round->offer.states[i] != CH_TASK_DRAINING)
            continue;
        const struct txn__answer *answer = answer_of(round, round->plans->targets[i]);
        if (!answer ||
            !(needs == TXN__NEEDS_JOINED ? answer->told->joined : answer->told->settled) ||
            answer->told->shards != round->shards ||
            !base_bytes_eq(ch_bytes_of(answer->told->tasks), tasks))
            return false;
    }
    return round->changes == round->plans->changes && round->plans->shards <= round->shards;
}

static CH_WAITS void step_take(struct round *round, struct txn__step step)
{
    struct txn__plans *plans = round->plans;
    if (base_status_drop(ch_name_set(plans->naming, plans->chosen_name, base_bytes_str(step.choice),
                                     (int64_t)round->choice.version, false,
                                     ch_in(plans->env, NAMES_MS * CH_MS), NULL)) == BASE_OK)
        ch_scaling_event(plans->env, "%s.", step.reason);
}

/* ---- shards ---- */

static struct txn__server_load load_of(const struct txn__answer *answer)
{
    struct txn__server_load load = { answer->told->busy };
    for (size_t i = 0; i < answer->told->n_kept; i++) {
        load.leads += leads(answer, answer->told->kept[i]);
        load.commits += answer->told->kept[i]->commits;
    }
    return load;
}

/* The server with most commits, if any asks for a shard. The one that asks leads a database's first
 * shard, which need not be its busiest. */
static const struct txn__answer *saturated(const struct txn__census *census)
{
    const struct txn__answer *full = NULL;
    bool wanted = false;
    for (size_t i = 0; i < census->count; i++) {
        wanted |= txn__wants_shard(census->answers[i].told);
        if (!full || load_of(&census->answers[i]).commits > load_of(full).commits)
            full = &census->answers[i];
    }
    return wanted ? full : NULL;
}

/* The server that would lead a new shard in the zone of `full`, if that would help. */
static const struct txn__answer *relief_of(struct round *round, const struct txn__answer *full)
{
    const struct txn__answer *next = answer_of(
        round, txn__plans_leader(round->plans, round->shards, full->target, &round->arena));
    if (!next)
        return NULL;
    bool share = ch_share_cores(base_bytes_cstr(&round->arena, ch_bytes_of(full->told->address)),
                                base_bytes_cstr(&round->arena, ch_bytes_of(next->told->address)));
    return txn__shard_helps(load_of(full), load_of(next), share) ? next : NULL;
}

/* Two zones must never found the same shard. So only the first zone adds shards, and it must hear
 * from all zones which shards an earlier first zone has added. */
static CH_WAITS void shard_consider(struct round *round)
{
    const struct txn__plans *plans = round->plans;
    if (plans->scaling != TXN__SCALING_ACTIVE || !plans->is_first ||
        round->offer.version != round->choice.version ||
        ch_now(plans->env) < plans->planned_at + SHARD_REST_S * CH_S ||
        !txn__shard_allowed(&round->choice.plan, round->shards) ||
        !is_ready(round, TXN__NEEDS_SETTLED) || !round->census.complete)
        return;
    const struct txn__answer *full = saturated(&round->census);
    const struct txn__answer *next = full ? relief_of(round, full) : NULL;
    if (!next)
        return;
    struct txn__step step = {
        txn__shard_add(&round->choice, &round->offer, round->shards, &round->arena),
        base_arena_printf(&round->arena,
                          "Shard %u is added for %s to lead, because writes have saturated a "
                          "txserver for long, and no shard can take them",
                          round->shards, next->target + 1),
    };
    step_take(round, step);
}

/* ---- the fiber ---- */

static bool is_in_charge(const struct txn__server *server)
{
    const char *states = server->plans.offer.states, *first = strchr(states, CH_TASK_READY);
    first = first ? first : strchr(states, CH_TASK_DRAINING);
    return first && strcmp(server->plans.targets[first - states], server->tasks.self) == 0;
}

/* A machine that has only just fallen silent may be rebooting, so its task counts as unhealthy.
 * Returns whether there is such a task. */
static bool silence_excuse(const struct txn__server *server, struct txn__offer *offer)
{
    ch_time after = server->config->replace_after, now = ch_now(server->env);
    bool any = false;
    for (size_t i = 0; i < CH_CHOSEN_MAX; i++) {
        if (offer->states[i] != CH_TASK_SILENT ||
            (after && now - server->plans.silent_since[i] >= after))
            continue;
        offer->states[i] = CH_TASK_CHOSEN;
        any = true;
    }
    return any;
}

/* Returns when to look again although nothing has changed. */
static CH_WAITS ch_time look(struct txn__server *server)
{
    struct txn__plans *plans = &server->plans;
    struct round round = { plans, plans->own, plans->offer, server->shard_count, plans->changes };
    bool shard_wanted = plans->shard_wanted && !server->config->witness;
    plans->shard_wanted = false;
    if (!txn__plans_can_choose(plans))
        return CH_NEVER;
    bool excused = silence_excuse(server, &round.offer);
    round.shards = plans->shards > round.shards ? plans->shards : round.shards;
    struct txn__step step =
        txn__servers_step(&round.choice, &round.offer, round.shards, plans->scaling, &round.arena);
    bool due = step.choice && is_in_charge(server);
    if (due && is_ready(&round, step.needs))
        step_take(&round, step);
    else if (!step.choice && shard_wanted)
        shard_consider(&round);
    base_arena_free(&round.arena);
    return due       ? ch_in(server->env, LOOK_MS * CH_MS)
           : excused ? ch_in(server->env, SILENCE_LOOK_MS * CH_MS)
                     : CH_NEVER;
}

void txn__planner_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__server *server = arg;
    while (!ch_cancelled()) {
        uint64_t changes = server->plans.changes;
        ch_time until = look(server);
        if (changes == server->plans.changes)
            (void)!ch_cond_wait(&server->plans.news, until);
    }
}
