/* voters.c: shares out a group's votes to its zones (votes.h says how). In a system of several
 * zones members join as learners, and the leader makes voters of them. It also removes the
 * members that their zone's plan has moved to other servers. */
#include <stdio.h>

#include "chassis/log.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"
#include "memory/votes.h"
#include "server/server.h"

enum { LOOK_MS = 1000, SILENT_MS = 3000, GRANT_MS = 5000, LOOKS_FOR_A_MOVE = 60 };

/* A group's members as votes.h wants them. */
struct seats {
    struct con_log_view view;
    struct txn__seat at[CON_MEMBERS_MAX];
    char zones[CON_MEMBERS_MAX][TXN__ZONE_NAME_MAX];
    const struct con_log_member *members[CON_MEMBERS_MAX];
    size_t count;
};

/* Whether the voter lost its disk and has joined again: then a learner has the same target. */
static bool is_past_self(const struct con_log_view *view, const struct con_log_member *voter)
{
    for (size_t i = 0; i < view->count; i++)
        if (!view->members[i].member.voter && voter->member.voter &&
            strcmp(view->members[i].member.address, voter->member.address) == 0)
            return true;
    return false;
}

/* `heard`: without learners that do not answer, as only the leader can tell, or that would look for
 * databases in the wrong shards. */
static void look(struct txn__shard *shard, struct seats *seats, bool heard)
{
    seats->count = 0;
    con_log_look(shard->log, &seats->view);
    for (size_t i = 0; i < seats->view.count; i++) {
        const struct con_log_member *member = &seats->view.members[i];
        bool silent = !member->self && (member->heard_ms < 0 || member->heard_ms > SILENT_MS);
        size_t at = seats->count;
        bool unfit = silent || !txn__first_shards_agree(shard->server, member->member.address);
        if (is_past_self(&seats->view, member) || (heard && unfit && !member->member.voter))
            continue;
        txn__zone_of(member->member.address, seats->zones[at]);
        seats->at[at] = (struct txn__seat){
            .zone = seats->zones[at],
            .votes = member->member.voter,
            .leaves = txn__plans_place(&shard->server->plans, shard->index,
                                       member->member.address) == TXN__NO_PLACE,
            .ready = !silent,
            .leads = member->leads,
        };
        seats->members[at] = member;
        seats->count++;
    }
}

bool txn__has_joined(struct txn__shard *shard)
{
    struct seats seats;
    look(shard, &seats, false);
    for (size_t i = 0; i < seats.count; i++)
        if (seats.members[i]->self)
            return seats.at[i].votes || txn__votes_next(seats.at, seats.count) == SIZE_MAX;
    return false;
}

/* False: a member still waits for its vote. */
static CH_WAITS bool give_votes(struct txn__lead *lead)
{
    struct seats seats;
    size_t next;
    while (look(lead->shard, &seats, true), next = txn__votes_next(seats.at, seats.count),
           next != SIZE_MAX && !lead->closed) {
        struct con_member member = seats.members[next]->member;
        /* It is being removed. Added again, it would take the place of its successor. */
        if (member.voter_old)
            return false;
        member.voter = true;
        size_t old = txn__votes_succeeded(seats.at, seats.count, next);
        struct base_status status = con_log_succeed(
            lead->shard->log, &member, old == SIZE_MAX ? 0 : seats.members[old]->member.id,
            ch_in(lead->env, GRANT_MS * CH_MS));
        if (base_failed(status))
            ch_info(lead->env, "%s: %s gets no vote yet: %s", lead->shard->name, member.address,
                    base_status_text(&status));
        if (base_status_drop(status) != BASE_OK)
            return false;
    }
    return true;
}

/* The member that should go now; SIZE_MAX: none. Under load no member has all entries, so one that
 * has those up to `decided` is ready. */
static size_t next_to_go(struct txn__shard *shard, struct seats *seats, uint64_t decided)
{
    look(shard, seats, false);
    for (size_t i = 0; i < seats->count; i++)
        seats->at[i].ready &= seats->members[i]->match >= decided;
    return txn__votes_going(seats->at, seats->count, seats->view.count == CON_MEMBERS_MAX);
}

static CH_WAITS void let_go(struct txn__lead *lead, uint64_t decided)
{
    struct txn__shard *shard = lead->shard;
    struct seats seats;
    size_t next = next_to_go(shard, &seats, decided);
    if (next == SIZE_MAX)
        return;
    /* It may have just come, by a plan that this server does not know yet. */
    txn__plans_ask(&shard->server->plans, seats.at[next].zone);
    if (!give_votes(lead) || (next = next_to_go(shard, &seats, decided)) == SIZE_MAX)
        return;
    const struct con_member *member = &seats.members[next]->member;
    struct base_status status =
        con_log_remove(shard->log, member->id, ch_in(lead->env, GRANT_MS * CH_MS));
    ch_info(lead->env, "%s: remove %s: %s", shard->name, member->address,
            base_failed(status) ? base_status_text(&status) : "done");
    base_status_free(&status);
}

/* A member whose zone is known to have another number of shards, or NULL. */
static const char *misfit_find(const struct txn__server *server, const struct con_log_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const char *target = view->members[i].member.address;
        if (txn__plans_first_shards(&server->plans, target) &&
            !txn__first_shards_agree(server, target))
            return target;
    }
    return NULL;
}

/* `moving`: for how many looks a member has been waiting to leave. */
static void report(struct txn__lead *lead, const struct seats *seats, const char *what, int *moving)
{
    size_t heavy = txn__votes_heavy(seats->at, seats->count), leaves = 0;
    while (leaves < seats->count && !seats->at[leaves].leaves)
        leaves++;
    *moving = leaves < seats->count ? *moving + 1 : 0;
    const char *misfit = misfit_find(lead->shard->server, &seats->view);
    if (misfit)
        ch_trouble(lead->env, what,
                   "%s has another number of shards, so its zone gets no votes and no data: remove "
                   "that zone, and create it again with this release",
                   misfit);
    else if (*moving > LOOKS_FOR_A_MOVE)
        ch_trouble(lead->env, what,
                   "%s cannot leave before its zone's other members run and have caught up",
                   seats->members[leaves]->member.address);
    else if (heavy != SIZE_MAX && !*moving && txn__votes_next(seats->at, seats->count) == SIZE_MAX)
        ch_trouble(lead->env, what,
                   "zone %s has half of the votes or more, so all zones stop when it is lost: the "
                   "others need more txservers",
                   seats->at[heavy].zone);
    else
        ch_trouble_over(lead->env, what);
}

static void run_votes(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__lead *lead = arg;
    struct seats seats = { 0 }; /* at the last look */
    char what[32];
    int moving = 0;
    snprintf(what, sizeof(what), "%s, votes", lead->shard->name);
    do {
        if (give_votes(lead) && seats.count)
            let_go(lead, seats.view.commit);
        look(lead->shard, &seats, true);
        report(lead, &seats, what, &moving);
    } while (ch_sleep_until(lead->env, ch_next_tick(lead->env, LOOK_MS * CH_MS)) != CH_CANCELLED &&
             !lead->closed);
    ch_trouble_over(lead->env, what);
}

struct base_status txn__voters_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn votes", run_votes, lead);
}
