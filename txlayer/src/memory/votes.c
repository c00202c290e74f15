/* votes.c: see votes.h. */
#include "votes.h"

#include <stdint.h>
#include <string.h>
#include <sys/param.h>

#include "txlayer/plan.h"

struct tally {
    size_t members, votes;
    size_t leaving, staying_votes, staying_ready;
};

static struct tally tally(const struct txn__seat *seats, size_t count, const char *zone)
{
    struct tally of = { 0 };
    for (size_t i = 0; i < count; i++)
        if (strcmp(seats[i].zone, zone) == 0) {
            of.members++;
            of.votes += seats[i].votes;
            of.leaving += seats[i].leaves;
            of.staying_votes += !seats[i].leaves && seats[i].votes;
            of.staying_ready += !seats[i].leaves && seats[i].ready;
        }
    return of;
}

/* Whether the member is the first of its zone, so that each zone is looked at once. */
static bool is_first(const struct txn__seat *seats, size_t i)
{
    return tally(seats, i, seats[i].zone).members == 0;
}

/* Whether no zone would have half of the votes if each had at most `limit`. */
static bool is_level(const struct txn__seat *seats, size_t count, size_t limit)
{
    size_t most = 0, all = 0;
    for (size_t i = 0; i < count; i++) {
        size_t votes =
            is_first(seats, i) ? MIN(tally(seats, count, seats[i].zone).members, limit) : 0;
        all += votes;
        most = votes > most ? votes : most;
    }
    return 2 * most < all;
}

static size_t zones(const struct txn__seat *seats, size_t count)
{
    size_t zones = 0;
    for (size_t i = 0; i < count; i++)
        zones += is_first(seats, i);
    return zones;
}

size_t txn__votes_next(const struct txn__seat *seats, size_t count)
{
    size_t limit = count, next = SIZE_MAX, fewest = SIZE_MAX;
    while (zones(seats, count) > 2 && !is_level(seats, count, limit))
        limit--;
    for (size_t i = 0; i < count; i++) {
        size_t votes = tally(seats, count, seats[i].zone).staying_votes;
        if (seats[i].votes || seats[i].leaves || votes >= limit || votes >= fewest)
            continue;
        next = i; /* zones take turns, so that none is far ahead meanwhile */
        fewest = votes;
    }
    return next;
}

size_t txn__votes_succeeded(const struct txn__seat *seats, size_t count, size_t next)
{
    for (size_t i = 0; i < count; i++)
        if (seats[i].votes && seats[i].leaves && !seats[i].ready &&
            strcmp(seats[i].zone, seats[next].zone) == 0)
            return i;
    return SIZE_MAX;
}

size_t txn__votes_heavy(const struct txn__seat *seats, size_t count)
{
    size_t all = 0;
    for (size_t i = 0; i < count; i++)
        all += seats[i].votes;
    for (size_t i = 0; i < count && zones(seats, count) > 2; i++)
        if (2 * tally(seats, count, seats[i].zone).votes >= all)
            return i;
    return SIZE_MAX;
}

/* How much the group would miss the member. A learner that leaves gets no vote any more, so it
 * cannot stand in for a voter. */
static int worth(const struct txn__seat *seat)
{
    return 2 * seat->votes + seat->ready;
}

size_t txn__votes_going(const struct txn__seat *seats, size_t count, bool full)
{
    size_t going = SIZE_MAX, ready = 0;
    for (size_t i = 0; i < count; i++)
        ready += seats[i].ready;
    for (size_t i = 0; i < count; i++) {
        struct tally zone = tally(seats, count, seats[i].zone);
        bool replaced = zone.staying_ready + zone.leaving > TXN_PLAN_MEMBERS;
        bool in_the_way =
            full && zone.members >= TXN_PLAN_MEMBERS && (ready == count || !seats[i].ready);
        if (seats[i].leaves && !seats[i].leads && (replaced || in_the_way) &&
            (going == SIZE_MAX || worth(&seats[i]) < worth(&seats[going])))
            going = i;
    }
    return going;
}
