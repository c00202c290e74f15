/* planning.c: see planning.h. A choice reads "+-++ 5 4 0 3 2": the job's tasks, `shards` and
 * `first_added` as in txlayer/plan.h, and the task of each server of the plan. */
#include "planning.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

static const float BUSY_FULL = 0.7F; /* a thread that runs so much lacks no core, and has no room */

/* ---- the texts ---- */

bool txn__choice_parse(const struct txn_plan *set, const char *text, uint64_t version,
                       struct txn__choice *choice)
{
    struct txn_plan *plan = &choice->plan;
    unsigned shards, first_added, task;
    int len;
    *choice = (struct txn__choice){ *set, .version = version };
    for (unsigned i = 0; i < TXN_PLAN_SERVERS_MAX; i++)
        choice->tasks[i] = (uint8_t)i;
    if (!version)
        return true;
    if (strlen(text) >= CH_CHOSEN_MIN && !text[strspn(text, "+-")]) { /* from a recovery */
        plan->servers = MAX(plan->servers, TXN_PLAN_MEMBERS);
        return true;
    }
    if (sscanf(text, "%*s %u %u%n", &shards, &first_added, &len) != 2 ||
        shards > TXN_PLAN_SHARDS_MAX || first_added > shards)
        return false;
    if (shards > plan->shards) {
        plan->shards = shards;
        plan->first_added = first_added;
    }
    plan->servers = 0;
    for (text += len; sscanf(text, "%u%n", &task, &len) == 1; text += len) {
        if (plan->servers == TXN_PLAN_SERVERS_MAX || task >= CH_CHOSEN_MAX ||
            memchr(choice->tasks, (int)task, plan->servers))
            return false;
        choice->tasks[plan->servers++] = (uint8_t)task;
    }
    return plan->servers >= TXN_PLAN_MEMBERS;
}

struct txn__offer txn__offer_parse(const char *text)
{
    struct txn__offer offer = { 0 };
    _Static_assert(CH_CHOSEN_MAX == 256, "the format has this width");
    if (sscanf(text, "%" SCNu64 " %u %u %256s", &offer.version, &offer.room, &offer.hosts,
               offer.states) != 4)
        offer.states[0] = 0;
    size_t len = strlen(offer.states);
    memset(offer.states + len, CH_TASK_NONE, CH_CHOSEN_MAX - len);
    return offer;
}

static unsigned servers_of(const struct txn_plan *plan)
{
    return MAX(plan->servers, TXN_PLAN_MEMBERS);
}

bool txn__offer_covers(const struct txn__offer *offer, const struct txn__choice *choice)
{
    for (unsigned i = 0; i < servers_of(&choice->plan); i++)
        if (offer->states[choice->tasks[i]] == CH_TASK_NONE)
            return false;
    return choice->plan.servers || offer->states[TXN_PLAN_MEMBERS] == CH_TASK_NONE;
}

static const char *choice_format(const struct txn__choice *choice, const struct txn__offer *offer,
                                 struct base_arena *arena)
{
    char tasks[CH_CHOSEN_MAX];
    int len = 0;
    for (int i = 0; i < CH_CHOSEN_MAX; i++) {
        tasks[i] = offer->states[i] == CH_TASK_NONE ? CH_TASK_NONE : CH_TASK_CHOSEN;
        len = tasks[i] == CH_TASK_CHOSEN ? i + 1 : len;
    }
    const char *text = base_arena_printf(arena, "%.*s %u %u", len, tasks, choice->plan.shards,
                                         choice->plan.first_added);
    for (unsigned i = 0; i < servers_of(&choice->plan); i++)
        text = base_arena_printf(arena, "%s %u", text, choice->tasks[i]);
    return text;
}

/* ---- txservers ---- */

/* Copies, which a step changes. */
struct draft {
    struct txn__choice choice;
    struct txn__offer offer;
    struct base_arena *arena;
};
#define STEP(draft, ...)                                                                   \
    ((struct txn__step){ choice_format(&(draft)->choice, &(draft)->offer, (draft)->arena), \
                         base_arena_printf((draft)->arena, __VA_ARGS__) })

/* The first server of the plan whose task is in this state, or -1. */
static int planned(const struct draft *draft, char state)
{
    for (unsigned i = 0; i < draft->choice.plan.servers; i++)
        if (draft->offer.states[draft->choice.tasks[i]] == state)
            return (int)i;
    return -1;
}

/* The first task outside the plan that is in this state, or -1. */
static int outside(const struct draft *draft, char state)
{
    for (int i = 0; i < CH_CHOSEN_MAX; i++)
        if (draft->offer.states[i] == state &&
            !memchr(draft->choice.tasks, i, draft->choice.plan.servers))
            return i;
    return -1;
}

static bool is_starting(const struct draft *draft)
{
    return outside(draft, CH_TASK_CHOSEN) >= 0 ||
           (draft->offer.room && outside(draft, CH_TASK_UNPLACED) >= 0);
}

static struct txn__step task_start(struct draft *draft, const char *why)
{
    int task = outside(draft, CH_TASK_NONE);
    if (task < 0 || !draft->offer.room || is_starting(draft))
        return (struct txn__step){ 0 };
    draft->offer.states[task] = CH_TASK_CHOSEN;
    return STEP(draft, "Task txserver/%d starts, because %s", task, why);
}

static struct txn__step task_stop(struct draft *draft, int task)
{
    draft->offer.states[task] = CH_TASK_NONE;
    return STEP(draft, "Task txserver/%d stops, because it keeps no shard", task);
}

static struct txn__step server_add(struct draft *draft, const char *why)
{
    int task = outside(draft, CH_TASK_READY);
    if (task < 0)
        return task_start(draft, why);
    draft->choice.tasks[draft->choice.plan.servers++] = (uint8_t)task;
    return STEP(draft, "The shards spread to txserver/%d and use %u txservers, because %s", task,
                draft->choice.plan.servers, why);
}

/* Placement can drop only its last server, so that server's task takes over from this one. */
static struct txn__step server_remove(struct draft *draft, unsigned server, const char *why)
{
    unsigned task = draft->choice.tasks[server];
    draft->choice.tasks[server] = draft->choice.tasks[--draft->choice.plan.servers];
    return STEP(draft, "The shards leave txserver/%u and use %u txservers, because %s", task,
                draft->choice.plan.servers, why);
}

static struct txn__step server_replace(struct draft *draft, int server, const char *fate)
{
    int old = draft->choice.tasks[server], task = outside(draft, CH_TASK_READY);
    const char *why = base_arena_printf(draft->arena, "the machine of txserver/%d %s", old, fate);
    if (task >= 0) {
        draft->choice.tasks[server] = (uint8_t)task;
        return STEP(draft, "Task txserver/%d takes over shards, because %s", task, why);
    }
    if (draft->offer.room || is_starting(draft) || draft->choice.plan.servers == TXN_PLAN_MEMBERS)
        return task_start(draft, why);
    return server_remove(draft, (unsigned)server, why);
}

/* Whether each of so many servers would keep a shard. */
static bool shards_can_use(unsigned servers, unsigned shards)
{
    struct txn__placement placement;
    if (servers > TXN_PLAN_SERVERS_MAX)
        return false;
    txn__placement_make(servers, &placement);
    for (unsigned i = 0; i < servers; i++)
        if (!memchr(placement.tasks, (int)i, shards * sizeof(placement.tasks[0])))
            return false;
    return true;
}

/* The step of a zone in which no machine is leaving. */
static struct txn__step number_follow(struct draft *draft, unsigned shards,
                                      enum txn__scaling scaling)
{
    unsigned servers = draft->choice.plan.servers, wanted = draft->choice.plan.servers_wanted;
    const char *asked = base_arena_printf(draft->arena, "an administrator asked for %u", wanted);
    int idle = outside(draft, CH_TASK_READY);
    if (!wanted && scaling == TXN__SCALING_PAUSED)
        return (struct txn__step){ 0 };
    if (wanted > servers)
        return server_add(draft, asked);
    if (!wanted && scaling == TXN__SCALING_ACTIVE && draft->offer.hosts > servers &&
        shards_can_use(servers + 1, shards))
        return server_add(draft, "a txserver is saturated, and a further host can share its work");
    if (idle >= 0 && draft->choice.version)
        return task_stop(draft, idle);
    if (wanted && wanted < servers)
        return server_remove(draft, servers - 1, asked);
    return (struct txn__step){ 0 };
}

struct txn__step txn__servers_step(const struct txn__choice *choice, const struct txn__offer *offer,
                                   unsigned shards, enum txn__scaling scaling,
                                   struct base_arena *arena)
{
    struct draft draft = { *choice, *offer, arena };
    if (offer->version != choice->version || !txn__offer_covers(offer, choice))
        return (struct txn__step){ 0 };
    draft.choice.plan.servers = servers_of(&choice->plan);
    /* Where there is room, the clustermaster is about to place an unplaced task. */
    int lost =
        MAX(planned(&draft, CH_TASK_GONE), offer->room ? -1 : planned(&draft, CH_TASK_UNPLACED));
    if (lost >= 0) {
        struct txn__step step = server_replace(&draft, lost, "is gone");
        step.needs = TXN__NEEDS_LEADERS;
        return step;
    }
    int silent = planned(&draft, CH_TASK_SILENT);
    if (silent >= 0) {
        struct txn__step step = server_replace(&draft, silent, "has been unreachable for too long");
        step.needs = TXN__NEEDS_JOINED;
        return step;
    }
    if (planned(&draft, CH_TASK_CHOSEN) >= 0 || planned(&draft, CH_TASK_UNPLACED) >= 0)
        return (struct txn__step){ 0 };
    int left = MAX(outside(&draft, CH_TASK_DRAINING), outside(&draft, CH_TASK_GONE));
    left = MAX(left, outside(&draft, CH_TASK_SILENT));
    if (left < 0 && !offer->room)
        left = outside(&draft, CH_TASK_UNPLACED);
    if (left >= 0)
        return task_stop(&draft, left);
    int drained = planned(&draft, CH_TASK_DRAINING);
    return drained >= 0 ? server_replace(&draft, drained, "is being drained")
                        : number_follow(&draft, shards, scaling);
}

/* ---- shards ---- */

bool txn__shard_allowed(const struct txn_plan *plan, unsigned shards)
{
    return shards < TXN__SHARDS_A_SERVER * servers_of(plan) &&
           (!plan->shards_max || shards < plan->shards_max);
}

/* Under a CPU quota every thread is starved and none is very busy, so the commits decide. */
bool txn__shard_helps(struct txn__server_load full, struct txn__server_load next, bool share_cores)
{
    return next.leads < TXN__SHARDS_A_SERVER && next.busy < BUSY_FULL &&
           2 * next.commits < full.commits && (!share_cores || full.busy >= BUSY_FULL);
}

const char *txn__shard_add(const struct txn__choice *choice, const struct txn__offer *offer,
                           unsigned shards, struct base_arena *arena)
{
    struct txn__choice next = *choice;
    next.plan.first_added = shards;
    next.plan.shards = shards + 1;
    return choice_format(&next, offer, arena);
}
