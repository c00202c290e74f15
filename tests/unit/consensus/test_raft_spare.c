/* A follower that commits do not need gets entries less often (raft/raft_send.c). That must delay
 * neither a commit for long, nor a change of the leader. */
#include "raft_hand.h"

#include <stdlib.h>

enum { SPARE_MS = 4 };

static const struct con_raft_options options = { .spare_ns = SPARE_MS * (int64_t)HAND_MS };

/* Member 1 leads. Followers answer in the order of their ids, so the last ones are spare. */
static struct hand *led(struct hand *hand)
{
    hand_elect(hand, 1);
    hand_tick(hand, 1, SPARE_MS);
    hand_propose(hand, 1, "a");
    hand_settle(hand);
    return hand;
}

static uint64_t lacks(const struct hand *hand, uint64_t id)
{
    return hand_status(hand, 1).last - hand_status(hand, id).last;
}

static void propose(struct hand *hand, const char *command)
{
    hand_propose(hand, 1, command);
    hand_settle(hand);
}

Test(raft_spare, gets_several_commits_in_one_message)
{
    struct hand *hand = led(hand_new(3, &options));
    size_t before = hand->sent[CON_APPEND];

    propose(hand, "b");
    propose(hand, "c");
    cr_assert_str_eq(hand_state(hand, 1), "abc");
    cr_assert_eq(lacks(hand, 3), 2U);
    cr_assert_eq(con_raft_deadline(hand->members[1].raft), hand->members[1].now + options.spare_ns);
    hand_tick(hand, 1, SPARE_MS);
    hand_settle(hand);
    cr_assert_str_eq(hand_state(hand, 3), "abc");
    cr_assert_eq(hand->sent[CON_APPEND] - before, (size_t)3);
    hand_free(hand);
}

Test(raft_spare, two_of_five_are_spare)
{
    struct hand *hand = led(hand_new(5, &options));

    propose(hand, "b");
    cr_assert_str_eq(hand_state(hand, 1), "ab");
    cr_assert(lacks(hand, 2) == 0 && lacks(hand, 3) == 0);
    cr_assert(lacks(hand, 4) == 1 && lacks(hand, 5) == 1);
    hand_free(hand);
}

Test(raft_spare, takes_the_place_of_a_follower_that_fails)
{
    struct hand *hand = led(hand_new(3, &options));

    hand_crash(hand, 2);
    propose(hand, "b");
    cr_assert_str_eq(hand_state(hand, 1), "a");
    hand_tick(hand, 1, SPARE_MS);
    hand_settle(hand);
    propose(hand, "c");
    cr_assert_str_eq(hand_state(hand, 1), "abc");
    hand_free(hand);
}

Test(raft_spare, gets_entries_as_soon_as_the_leader_sees_that_a_commit_is_late)
{
    struct hand *hand = led(hand_new(3, &options));

    hand->members[2].hold_writes = true;
    propose(hand, "b");
    con_raft_time(hand->members[1].raft, hand->members[1].now + options.spare_ns / 2);
    propose(hand, "c");
    cr_assert_str_eq(hand_state(hand, 1), "abc");
    hand_free(hand);
}

Test(raft_spare, a_heartbeat_brings_the_entries)
{
    struct hand *hand = led(hand_new(3, &options));

    propose(hand, "b");
    con_raft_beat(hand->members[1].raft);
    hand_run(hand, 1);
    hand_settle(hand);
    cr_assert_str_eq(hand_state(hand, 3), "ab");
    hand_free(hand);
}

Test(raft_spare, becomes_the_leader_without_a_wait)
{
    struct hand *hand = led(hand_new(3, &options));

    propose(hand, "b");
    cr_assert_eq(con_raft_transfer(hand->members[1].raft, 3), CON_TAKEN);
    hand_run(hand, 1);
    hand_settle(hand);
    cr_assert(hand_leads(hand, 3));
    hand_free(hand);
}

Test(raft_spare, nobody_is_spare_beside_a_witness)
{
    /* Otherwise the leader would often be the only member with a state that has a commit. */
    struct con_config config = hand_voters(3);

    config.members[1].witness = true;
    struct hand *hand = led(hand_new_config(&config, &options));

    propose(hand, "b");
    cr_assert(lacks(hand, 2) == 0 && lacks(hand, 3) == 0);
    hand_free(hand);
}

Test(raft_spare, its_timeout_elects_the_follower_with_the_longer_log)
{
    /* No timer of member 2 ends here, so a failover takes the shorter of the two timeouts. */
    struct hand *hand = led(hand_new(3, &options));

    propose(hand, "b");
    hand_crash(hand, 1);
    while (hand_status(hand, 3).role == CON_FOLLOWER) {
        hand->members[2].now += 10 * (int64_t)HAND_MS;
        hand_tick(hand, 3, 10);
    }
    hand_settle(hand);
    cr_assert(hand_leads(hand, 2));
    cr_assert_str_eq(hand_state(hand, 2), "ab");
    hand_free(hand);
}

Test(raft_spare, its_pre_vote_does_not_disturb_an_election)
{
    /* Member 2 has voted for member 1, and so waits for it. */
    struct hand *hand = led(hand_new(3, &options));
    struct con_message ask = { .kind = CON_VOTE, .from = 1, .to = 2, .log_term = 1 };

    propose(hand, "b");
    hand_age(hand, 2000);
    ask.term = hand_status(hand, 1).term + 1;
    ask.index = hand_status(hand, 1).last;
    hand_deliver(hand, &ask);
    ask.kind = CON_PRE_VOTE;
    ask.from = 3;
    ask.index--;
    hand_deliver(hand, &ask);
    struct con_message *reply = hand_take(hand, CON_PRE_VOTE_REPLY, 2, 3);

    cr_assert(reply && reply->reject);
    cr_assert_eq(hand_status(hand, 2).role, CON_FOLLOWER);
    free(reply);
    hand_free(hand);
}
