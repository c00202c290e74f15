/* test_votes.c: how zones share a group's votes. */
#include "memory/votes.h"

#include <stdint.h>

#include "test.h"

enum { SEATS_MAX = 9 };

struct group {
    struct txn__seat seats[SEATS_MAX];
    size_t count;
};

/* Members as a text: a letter each for its zone, in upper case when it votes. */
static struct group group_of(const char *text)
{
    static const char *const names[] = { "a", "b", "c", "d", "e" };
    struct group group = { .count = strlen(text) };
    for (size_t i = 0; i < group.count; i++)
        group.seats[i] = (struct txn__seat){ names[(text[i] | 32) - 'a'], text[i] < 'a' };
    return group;
}

/* Gives votes until nobody should get one. Returns the members as a text. */
static const char *settle(const char *text)
{
    static char out[SEATS_MAX + 1];
    struct group group = group_of(text);
    size_t next;
    while ((next = txn__votes_next(group.seats, group.count)) != SIZE_MAX) {
        cr_assert(!group.seats[next].votes);
        group.seats[next].votes = true;
    }
    for (size_t i = 0; i < group.count; i++)
        out[i] = (char)(*group.seats[i].zone - (group.seats[i].votes ? 32 : 0));
    out[group.count] = 0;
    return out;
}

Test(votes, no_zone_of_three_has_half)
{
    cr_assert_str_eq(settle("Abc"), "ABC");
    cr_assert_str_eq(settle("Aaabbbccc"), "AAABBBCCC");
    cr_assert_str_eq(settle("Aaabc"), "AaaBC");       /* 3 of 5 would be too many */
    cr_assert_str_eq(settle("Aabc"), "AaBC");         /* and 2 of 4 */
    cr_assert_str_eq(settle("Aaabbbc"), "AAABBBC");   /* two data centres and a witness */
    cr_assert_str_eq(settle("Aaaabcde"), "AAAaBCDE"); /* 3 of 7 */
}

Test(votes, one_or_two_zones_have_all)
{
    cr_assert_str_eq(settle("Aaa"), "AAA");
    cr_assert_str_eq(settle("Aaab"), "AAAB");
}

Test(votes, zones_take_turns)
{
    struct group group = group_of("Aabbcc");
    cr_assert_eq(txn__votes_next(group.seats, group.count), 2);
    group = group_of("AaBbcc");
    cr_assert_eq(txn__votes_next(group.seats, group.count), 4);
}

Test(votes, a_zone_that_has_half_is_named)
{
    struct group group = group_of("BAACA");
    cr_assert_eq(txn__votes_heavy(group.seats, group.count), 1);
    group = group_of("AABBC");
    cr_assert_eq(txn__votes_heavy(group.seats, group.count), SIZE_MAX);
    group = group_of("AAB"); /* nothing can be done with two */
    cr_assert_eq(txn__votes_heavy(group.seats, group.count), SIZE_MAX);
}

Test(votes, a_successor_votes_before_a_member_goes)
{
    /* Otherwise two voters would be left for a moment, and the loss of either would stop them. */
    struct group group = group_of("AaaaBC");
    for (size_t i = 0; i < group.count; i++)
        group.seats[i].ready = i != 3;
    group.seats[0].leaves = true;
    cr_assert_eq(txn__votes_next(group.seats, group.count), 1);
    group.seats[1].votes = true;
    cr_assert_eq(txn__votes_next(group.seats, group.count), SIZE_MAX);
    cr_assert_eq(txn__votes_going(group.seats, group.count, false), SIZE_MAX);
    group.seats[3].ready = true;
    cr_assert_eq(txn__votes_going(group.seats, group.count, false), 0);
    group.seats[0].leads = true;
    cr_assert_eq(txn__votes_going(group.seats, group.count, false), SIZE_MAX);
}

Test(votes, a_learner_that_leaves_replaces_no_voter)
{
    /* The plan changed twice, and the last successor is not there yet. The learner will never get a
     * vote, so the voter must stay although it lags. */
    struct group group = group_of("AAAa");
    for (size_t i = 0; i < group.count; i++)
        group.seats[i].ready = i != 2;
    group.seats[2].leaves = group.seats[3].leaves = true;
    cr_assert_eq(txn__votes_going(group.seats, group.count, false), 3);
    cr_assert_eq(txn__votes_going(group.seats, 3, false), SIZE_MAX);
}

Test(votes, a_silent_voter_leaves_as_its_successor_gets_the_vote)
{
    struct group group = group_of("BAAAa");
    for (size_t i = 0; i < group.count; i++)
        group.seats[i].ready = true;
    group.seats[0].leaves = group.seats[2].leaves = true;
    cr_assert_eq(txn__votes_succeeded(group.seats, group.count, 4), SIZE_MAX, "all answer");
    group.seats[0].ready = group.seats[1].ready = false;
    cr_assert_eq(txn__votes_succeeded(group.seats, group.count, 4), SIZE_MAX,
                 "one is of another zone, and one keeps its place");
    group.seats[2].ready = false;
    cr_assert_eq(txn__votes_succeeded(group.seats, group.count, 4), 2);
}
