/* plan.c: changes a zone's plan of shards (txlayer/plan.h), and waits until the txservers have
 * followed it. A task runs before the plan names it, and until no group does. Txservers that
 * can choose their tasks (chassis/chosen.h) see to that, and the command only states the number. */
#include "txlayer/plan.h"

#include <stdlib.h>
#include <string.h>

#include "chassis/chosen.h"
#include "chassis/zones.h"
#include "shards.h"

enum { POLL_MS = 500, TOLD_MS = 5000, HEARD_MS = 2000, MEMBERS_A_SERVER_MAX = 256 };
enum { VOTERS_S = 120, ELECTION_S = 15 };

struct change {
    struct cli *cli;
    const char *path;
    struct txn_plan plan;
    uint64_t revision;
    CLI_PB(JobSpec) * job;
    unsigned shards; /* of the system */
    bool chosen;     /* the txservers have overlaid the plan with a choice of their own */
    bool replaces;   /* a machine has left, so a member that does not answer has yet to go */
};

static CH_WAITS struct base_status plan_read(struct cli *cli, struct change *change)
{
    struct base_bytes choice;
    char *text;

    *change = (struct change){ cli, base_arena_printf(&cli->arena, TXN_PLAN_NAME, cli->cell.cell) };
    BASE_TRY(
        cli_name_get(cli, base_arena_printf(&cli->arena, CH_CHOSEN_NAME, cli->cell.cell), &choice));
    change->chosen = choice.len > 0;
    BASE_TRY(cli_name_read(cli, change->path, &text, &change->revision));
    if (*text && !txn_plan_parse(text, &change->plan))
        return base_status_make(BASE_DATA_LOSS, "%s holds \"%s\", which is no plan", change->path,
                                text);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status plan_write(struct change *change)
{
    const struct txn_plan *plan = &change->plan;
    const char *text =
        base_arena_printf(&change->cli->arena, TXN_PLAN_FORMAT_ALL, plan->servers, plan->shards,
                          plan->first_added, plan->servers_wanted, plan->shards_max);

    return base_status_wrap(cli_name_write(change->cli, change->path, text, &change->revision),
                            "change the shards' plan");
}

/* Counts the shards. Fails unless each has a leader. */
static CH_WAITS struct base_status led_check(struct change *change)
{
    static const char added[] = ". If a disk was lost seconds after this shard was added, it never "
                                "gets one: docs/operate/troubleshoot.md says what to do";
    const struct txn_plan *plan = &change->plan;
    struct cli_group *shards;

    change->shards = (unsigned)cli_shards_ask(change->cli, &shards);
    for (unsigned i = 0; i < change->shards; i++)
        if (!cli_group_leader(&shards[i]))
            return base_status_make(
                BASE_FAILED_PRECONDITION, "%s has no leader; strata shards shows its members%s",
                shards[i].name, i >= plan->first_added && i < plan->shards ? added : "");
    return change->shards ? BASE_STATUS_OK
                          : base_status_make(BASE_UNAVAILABLE, "no txserver answers");
}

/* The txservers move leaders by themselves, and a shard has none for a moment then. */
static CH_WAITS struct base_status leaders_await(struct change *change)
{
    ch_time deadline = ch_in(change->cli->env, ELECTION_S * CH_S);
    struct base_status status = led_check(change);

    while (base_failed(status) && cli_poll(change->cli, POLL_MS, deadline)) {
        base_status_free(&status);
        status = led_check(change);
    }
    return status;
}

static CH_WAITS struct base_status change_begin(struct cli *cli, struct change *change)
{
    BASE_TRY(plan_read(cli, change));
    BASE_TRY(cli_job_get(cli, "txserver", &change->job));
    BASE_TRY(leaders_await(change));
    if (change->shards < change->plan.shards)
        change->shards = change->plan.shards;
    return BASE_STATUS_OK;
}

static struct base_status size_check(unsigned shards, unsigned servers)
{
    unsigned most =
        MEMBERS_A_SERVER_MAX * (servers ? servers : TXN_PLAN_MEMBERS) / TXN_PLAN_MEMBERS;

    if (shards > TXN_PLAN_SHARDS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%u shards: the limit is %d", shards,
                                TXN_PLAN_SHARDS_MAX);
    if (shards > most)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%u shards need more txservers: each keeps at most %d", shards,
                                MEMBERS_A_SERVER_MAX);
    return BASE_STATUS_OK;
}

/* ---- waiting ---- */

/* The index of a task of this zone. -1: it is another zone's. */
static long task_of(struct cli *cli, const char *target)
{
    const char *job = base_arena_printf(&cli->arena, "/%s/txserver/", cli->cell.cell);

    return strncmp(target, job, strlen(job)) == 0 ? atol(target + strlen(job)) : -1;
}

/* What this zone's txservers say of the plan in force. */
struct in_force {
    unsigned servers, tasks;
    bool heard;
    bool can_choose; /* all that answer can, since any of them may be in charge */
};

static CH_WAITS struct in_force in_force_ask(struct cli *cli)
{
    struct in_force now = { TXN_PLAN_MEMBERS };
    struct cli_txserver *all;

    for (size_t i = 0, count = cli_txservers_ask(cli, &all); i < count; i++) {
        if (task_of(cli, all[i].task.target) < 0)
            continue;
        now.tasks++;
        if (all[i].silent)
            continue;
        now.can_choose = (now.can_choose || !now.heard) && all[i].told && all[i].told->can_choose;
        now.heard = true;
        if (all[i].told && all[i].told->servers > now.servers)
            now.servers = all[i].told->servers;
    }
    return now;
}

/* These say what is still missing. NULL: nothing. */
static CH_WAITS const char *tasks_missing(const struct change *change)
{
    struct cli *cli = change->cli;
    struct cli_txserver *all;
    unsigned there = 0, end = change->plan.servers_wanted;

    for (size_t i = 0, count = cli_txservers_ask(cli, &all); i < count; i++) {
        long task = task_of(cli, all[i].task.target);

        there += task >= 0 && task < end && all[i].told;
    }
    return there >= end ? NULL : "not all txservers run yet; strata ps shows them";
}

static bool is_planned(const Strata__Txlayer__V1__ListShardsReply *told, long task)
{
    if (told->tasks.len)
        return memchr(told->tasks.data, (int)task, told->tasks.len);
    return !told->servers || task < told->servers;
}

static bool has_settled(const struct change *change, const struct cli_group *shard,
                        const Strata__Txlayer__V1__ListShardsReply *told)
{
    struct cli *cli = change->cli;

    for (size_t i = 0; i < shard->told->n_members; i++) {
        const char *target = cli_str(cli, shard->told->members[i]->member->target);
        bool answers = !change->replaces;

        for (size_t k = 0; k < shard->count; k++)
            answers |= shard->members[k].reply && strcmp(shard->members[k].target, target) == 0;
        if (task_of(cli, target) >= 0 && !(answers && is_planned(told, task_of(cli, target))))
            return false;
    }
    return cli_group_leader(shard) && !shard->told->joint;
}

static CH_WAITS const char *moves_missing(const struct change *change)
{
    struct cli *cli = change->cli;
    const Strata__Txlayer__V1__ListShardsReply *first = NULL;
    struct cli_txserver *all;
    struct cli_group *shards;
    size_t count = cli_txservers_ask(cli, &all);
    unsigned answers = 0;

    for (size_t i = 0; i < count; i++)
        if (all[i].told && task_of(cli, all[i].task.target) >= 0 && answers++ == 0)
            first = all[i].told;
    for (size_t i = 0; i < count && first; i++) {
        const Strata__Txlayer__V1__ListShardsReply *told = all[i].told;
        long task = task_of(cli, all[i].task.target);

        if (task < 0 || (told ? told->settled && told->servers == first->servers &&
                                    told->shards >= change->plan.shards
                              : !is_planned(first, task)))
            continue;
        if (told && answers < first->servers)
            return base_arena_printf(&cli->arena,
                                     "the shards use %u txservers, but only %u %s; see strata ps",
                                     first->servers, answers, answers == 1 ? "answers" : "answer");
        return base_arena_printf(&cli->arena, "txserver/%ld %s", task,
                                 told ? "still joins or leaves shards" : "does not answer");
    }
    count = first ? cli_shards_ask(cli, &shards) : 0;
    for (size_t i = 0; i < count; i++)
        if (!has_settled(change, &shards[i], first))
            return base_arena_printf(&cli->arena, "%s still changes its members", shards[i].name);
    return count ? NULL : "no txserver answers";
}

static CH_WAITS const char *number_missing(const struct change *change)
{
    struct in_force now = in_force_ask(change->cli);
    struct change fresh;

    if (base_status_drop(plan_read(change->cli, &fresh)) != BASE_OK)
        return "no clustermaster answers";
    if (now.servers != change->plan.servers_wanted || (fresh.chosen && now.tasks != now.servers))
        return base_arena_printf(&change->cli->arena, "%u %s, and the shards use %u", now.tasks,
                                 now.tasks == 1 ? "txserver runs" : "txservers run", now.servers);
    return moves_missing(change);
}

/* Nothing is missing either if only a further machine, or one that is down, could bring it. */
static CH_WAITS const char *voters_missing(const struct change *change)
{
    struct in_force now = in_force_ask(change->cli);
    CLI_PB(ListTasksReply) * reply;
    unsigned tasks = 0;

    if (base_status_drop(cli_tasks_list(change->cli, "txserver", &reply)) != BASE_OK)
        return "no clustermaster answers";
    for (size_t i = 0; i < reply->n_tasks; i++) {
        if (reply->tasks[i]->state == CLI_TASK(LOST) || reply->tasks[i]->state == CLI_TASK(AWAY))
            return NULL;
        tasks += !reply->tasks[i]->for_later;
    }
    return tasks < (now.can_choose ? TXN_PLAN_MEMBERS : now.servers) ? NULL : moves_missing(change);
}

typedef const char *missing_fn(const struct change *change);

static CH_WAITS struct base_status await(const struct change *change, missing_fn *ask,
                                         ch_time deadline)
{
    struct cli *cli = change->cli;
    ch_time tell_at = ch_in(cli->env, TOLD_MS * CH_MS);

    do {
        struct base_arena kept = cli->arena; /* the wait may be long, and each look is large */

        cli->arena = (struct base_arena){ 0 };
        const char *missing = ask(change);
        bool done = !missing;

        if (missing && ch_now(cli->env) >= tell_at) {
            printf("  %s\n", missing);
            fflush(stdout);
            tell_at = ch_in(cli->env, TOLD_MS * CH_MS);
        }
        base_arena_free(&cli->arena);
        cli->arena = kept;
        if (done)
            return BASE_STATUS_OK;
    } while (cli_poll(cli, POLL_MS, deadline));
    return base_status_make(BASE_CANCELLED,
                            "the change is not over; strata shards shows how far it is");
}

/* ---- the commands ---- */

static CH_WAITS struct base_status job_scale(struct change *change, unsigned tasks)
{
    BASE_TRY(plan_write(change)); /* fails if another command has changed the plan */
    BASE_TRY(cli_job_get(change->cli, "txserver", &change->job));
    change->job->tasks = tasks;
    return cli_job_update(change->cli, change->job);
}

struct base_status cli_shards_spread(struct cli *cli, unsigned servers)
{
    struct change change;

    if (servers < TXN_PLAN_MEMBERS || servers > TXN_PLAN_SERVERS_MAX ||
        servers > cli->cell.machine_count)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s: a zone can have %d to %d, each on a machine of its "
                                "own, and this one has %s",
                                cli_counted(&cli->arena, servers, "txservers"), TXN_PLAN_MEMBERS,
                                TXN_PLAN_SERVERS_MAX,
                                cli_counted(&cli->arena, cli->cell.machine_count, "machines"));
    BASE_TRY(change_begin(cli, &change));
    BASE_TRY(size_check(change.shards, servers));
    change.plan.servers_wanted = servers;
    if (change.chosen || in_force_ask(cli).can_choose) {
        BASE_TRY(plan_write(&change));
        return await(&change, number_missing, CH_NEVER);
    }
    if (!change.plan.servers) /* without a plan, new tasks would join every shard */
        change.plan.servers = TXN_PLAN_MEMBERS;
    if (servers > change.job->tasks)
        BASE_TRY(job_scale(&change, servers));
    BASE_TRY(await(&change, tasks_missing, CH_NEVER));
    change.plan.servers = servers;
    BASE_TRY(plan_write(&change));
    BASE_TRY(await(&change, number_missing, CH_NEVER));
    return servers < change.job->tasks ? job_scale(&change, servers) : BASE_STATUS_OK;
}

struct base_status cli_shards_follow_machines(struct cli *cli)
{
    struct change change;

    BASE_TRY(plan_read(cli, &change));
    change.plan.servers_wanted = 0;
    return plan_write(&change);
}

struct base_status cli_shards_limit(struct cli *cli, unsigned shards)
{
    struct change change;

    BASE_TRY(plan_read(cli, &change));
    change.plan.shards_max = shards;
    return plan_write(&change);
}

/* Two zones must never found the same shard. So only the first zone adds shards, and it must know
 * all that an earlier first zone has added. */
static CH_WAITS struct base_status founder_check(struct cli *cli)
{
    struct cli_txserver *all;
    struct ch_zone *zones = NULL;
    size_t count = 0;
    const char *file = cli_is_fleet(cli)
                           ? base_arena_printf(&cli->arena, "%s/zones", cli_credentials_dir(cli))
                           : cli->cell.zones;

    if (*file)
        BASE_TRY(ch_zones_read(cli->env, file, &cli->arena, &zones, &count));
    if (count > 0 && strcmp(zones[0].name, cli->cell.cell) != 0)
        return base_status_make(BASE_FAILED_PRECONDITION, "only the first zone adds shards: %s",
                                zones[0].name);
    if (cli->cell.witness)
        return base_status_make(BASE_FAILED_PRECONDITION, "a witness cannot add shards");
    count = cli_txservers_ask(cli, &all);
    for (size_t i = 0; i < count; i++)
        if (!all[i].told)
            return base_status_make(BASE_FAILED_PRECONDITION, "%s does not answer",
                                    all[i].task.target + 1);
    return BASE_STATUS_OK;
}

struct base_status cli_shards_add(struct cli *cli, unsigned more)
{
    struct change change;

    BASE_TRY(change_begin(cli, &change));
    BASE_TRY(founder_check(cli));
    BASE_TRY(size_check(change.shards + more, in_force_ask(cli).servers));
    if (change.plan.shards < change.shards)
        change.plan.first_added = change.shards;
    change.plan.shards = change.shards + more;
    BASE_TRY(plan_write(&change));
    return await(&change, moves_missing, CH_NEVER);
}

/* ---- for other commands ---- */

struct base_status cli_shards_declare(struct cli *cli, unsigned shards)
{
    struct change change;

    BASE_TRY(plan_read(cli, &change));
    if (change.plan.shards >= shards)
        return BASE_STATUS_OK;
    change.plan.shards = change.plan.first_added = shards;
    return plan_write(&change);
}

bool cli_shards_choose_tasks(struct cli *cli)
{
    struct base_arena kept = cli->arena; /* a drain asks again and again */
    struct change change;

    cli->arena = (struct base_arena){ 0 };
    struct in_force now = in_force_ask(cli);
    bool choose = base_status_drop(plan_read(cli, &change)) != BASE_OK || !now.heard ||
                  ((change.chosen || now.can_choose) && now.tasks >= TXN_PLAN_MEMBERS);

    base_arena_free(&cli->arena);
    cli->arena = kept;
    return choose;
}

bool cli_shards_lack_room(struct cli *cli)
{
    const char *path = base_arena_printf(&cli->arena, CH_OFFER_NAME, cli->cell.cell);
    unsigned room, staying = 0;
    uint64_t revision;
    char *offer;

    if (base_status_drop(cli_name_read(cli, path, &offer, &revision)) != BASE_OK ||
        sscanf(offer, "%*s %u", &room) != 1)
        return false;
    for (; *offer; offer++)
        staying += *offer == CH_TASK_READY || *offer == CH_TASK_CHOSEN;
    return !room && staying < TXN_PLAN_MEMBERS;
}

struct base_status cli_shards_await_voters(struct cli *cli)
{
    return await(&(struct change){ cli, .replaces = true }, voters_missing,
                 ch_in(cli->env, VOTERS_S * CH_S));
}

struct base_status cli_shards_scale_check(struct cli *cli, uint32_t now, uint32_t *tasks,
                                          bool of_file)
{
    uint32_t next = *tasks;
    struct change change;

    if (next == now)
        return BASE_STATUS_OK;
    BASE_TRY(plan_read(cli, &change));
    if (change.chosen && of_file) {
        *tasks = now;
        return BASE_STATUS_OK;
    }
    /* Under a plan more tasks do no harm. A job that was killed and submitted again needs them. */
    if (!change.chosen &&
        (change.plan.servers ? next > now : (next < now || next <= TXN_PLAN_MEMBERS)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "refused: txserver would have %s instead of %u; strata shards "
                            "servers N changes their number, and moves the shards",
                            cli_counted(&cli->arena, next, "tasks"), now);
}

/* Whether the target answers with a log of the shard, and not from this zone's `machine`. */
static bool keeps_elsewhere(struct cli *cli, const struct cli_group *shard, const char *target,
                            const char *machine)
{
    for (const struct cli_member *at = shard->members; at < shard->members + shard->count; at++)
        if (strcmp(at->target, target) == 0)
            return at->reply && at->reply->last > 0 &&
                   (task_of(cli, target) < 0 || strcmp(at->machine, machine) != 0);
    return false;
}

static bool survives(struct cli *cli, const struct cli_group *shard, const char *machine)
{
    size_t voters = 0, left = 0;

    for (size_t i = 0; i < shard->told->n_members; i++) {
        const CON_PB(GetGroupReply__MemberState) *state = shard->told->members[i];

        voters += state->member->voter;
        left += state->member->voter && state->heard_ms >= 0 && state->heard_ms <= HEARD_MS &&
                keeps_elsewhere(cli, shard, cli_str(cli, state->member->target), machine);
    }
    return cli_group_leader(shard) && !shard->told->joint && 2 * left > voters;
}

struct base_status cli_shards_loss_check(struct cli *cli, const char *machine)
{
    struct change change;
    struct cli_group *shards;

    BASE_TRY(plan_read(cli, &change));
    if (!change.plan.servers && !change.plan.shards && !change.chosen)
        return BASE_STATUS_OK;
    struct base_arena kept = cli->arena; /* a drain asks again and again */

    cli->arena = (struct base_arena){ 0 };
    size_t count = cli_shards_ask(cli, &shards), safe = 0;

    while (safe < count && survives(cli, &shards[safe], machine))
        safe++;
    base_arena_free(&cli->arena);
    cli->arena = kept;
    if (count > 0 && safe == count)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "shard-%zu may lack a majority without machine %s; strata shards shows "
                            "its members",
                            safe, machine);
}

struct base_status cli_shards_drain_check(struct cli *cli, const char *name)
{
    CLI_PB(ListMachinesReply) * reply;
    struct change change;
    unsigned others = 0;

    BASE_TRY(plan_read(cli, &change));
    unsigned needed =
        cli_shards_choose_tasks(cli) ? change.plan.servers_wanted : change.plan.servers;

    if (needed <= TXN_PLAN_MEMBERS) /* the clustermaster sees to so many */
        return BASE_STATUS_OK;
    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &reply));
    for (size_t i = 0; i < reply->n_machines; i++)
        others += reply->machines[i]->up && reply->machines[i]->mode == CLI_MACHINE(OPEN) &&
                  !base_bytes_eq_str(ch_bytes_of(reply->machines[i]->name), name);
    if (others >= needed)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "machine %s cannot be drained: the shards need %u machines; first "
                            "start another one, or run strata shards servers %u (or auto)",
                            name, needed, others);
}
