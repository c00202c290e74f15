/* test_planning.c: the planner's decisions, as tables. */
#include <string.h>

#include "spread/planning.h"
#include "test.h"

#define OFF TXN__SCALING_OFF
#define PAUSED TXN__SCALING_PAUSED
#define ACTIVE TXN__SCALING_ACTIVE

Test(planning, the_next_step)
{
    static const struct {
        const char *plan, *choice, *offer;
        enum txn__scaling scaling;
        const char *next;
    } rows[] = {
        { "0 0 0", "", "0 1 4 rrr", ACTIVE, "++++ 0 0 0 1 2" },
        { "0 0 0", "", "0 1 4 rrr", OFF, "" },
        { "0 0 0", "", "0 1 1 rrr", ACTIVE, "" },   /* one host */
        { "0 0 0", "", "0 1 4 r+r", ACTIVE, "" },   /* a fault */
        { "0 0 0", "", "0 0 1 ruu", ACTIVE, "" },   /* one machine */
        { "0 0 0", "", "0 1 6 rrrrr", ACTIVE, "" }, /* all five are members of every shard */
        { "3 0 0", "", "0 1 4 rrr", ACTIVE, "" },   /* the number of an upgraded cluster */
        { "5 0 0", "", "0 1 4 rrr", ACTIVE, "" },   /* the job was submitted again */
        { "3 0 0 0 0", "", "0 1 4 rrr", ACTIVE, "++++ 0 0 0 1 2" },
        { "0 0 0 4 0", "", "0 1 1 rrr", OFF, "++++ 0 0 0 1 2" },
        { "0 0 0", "++++ 0 0 0 1 2", "0 1 4 rrr", ACTIVE, "" }, /* the offer is out of date */
        { "0 0 0", "++++ 0 0 0 1 2", "1 1 5 rrr+", ACTIVE, "" },
        { "0 0 0", "++++ 0 0 0 1 2", "1 1 5 rrrr", PAUSED, "" }, /* a pause undoes nothing */
        { "0 0 0", "++++ 0 0 0 1 2", "1 1 5 rrrr", OFF, "+++ 0 0 0 1 2" }, /* an uncordon */
        { "0 0 0", "++++ 0 0 0 1 2", "1 0 4 rrrr", ACTIVE, "++++ 0 0 0 1 2 3" },
        { "0 0 0", "++++ 0 0 0 1 2", "1 0 3 rrru", ACTIVE, "+++ 0 0 0 1 2" },
        { "0 0 0", "++++ 0 0 0 1 2", "1 0 3 rdrr", OFF, "++++ 0 0 0 3 2" },
        { "0 0 0", "++++ 0 0 0 3 2", "1 0 3 rdrr", OFF, "+-++ 0 0 0 3 2" },
        { "0 0 0", "+-++ 0 0 0 3 2", "1 0 2 r-dr", ACTIVE, "" },
        { "4 6 4", "", "0 0 3 urrr", OFF, "++++ 6 4 3 1 2" },
        { "4 6 4", "", "0 1 4 urrr", OFF, "" },
        { "4 0 0", "", "0 0 3 rgrr", OFF, "++++ 0 0 0 3 2" },
        { "0 0 0", "", "0 1 0 rrr", ACTIVE, "" }, /* no txserver is saturated */
        { "4 0 0", "", "0 0 0 rsrr", PAUSED, "++++ 0 0 0 3 2" },
        { "0 0 0", "", "0 1 0 rsr", OFF, "++++ 0 0 0 1 2" }, /* first the successor starts */
        { "0 0 0", "++++ 0 0 0 1 2", "1 1 0 rsrr", PAUSED, "++++ 0 0 0 3 2" },
        { "0 0 0", "++++ 0 0 0 3 2", "1 1 0 rsrr", PAUSED, "+-++ 0 0 0 3 2" },
        { "0 0 0", "", "0 0 0 rsr", ACTIVE, "" },                /* there is no spare machine */
        { "12 0 0 0 0", "", "0 1 13 rrrrrrrrrrrr", ACTIVE, "" }, /* four shards have 12 members */
    };
    struct base_arena arena = { 0 };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct txn__offer offer = txn__offer_parse(rows[i].offer);
        struct txn__choice choice;
        struct txn_plan plan;
        cr_assert(txn_plan_parse(rows[i].plan, &plan));
        cr_assert(txn__choice_parse(&plan, rows[i].choice, *rows[i].choice != 0, &choice));
        const char *next = txn__servers_step(&choice, &offer, 4, rows[i].scaling, &arena).choice;
        cr_assert_str_eq(next ? next : "", rows[i].next, "row %zu", i);
    }
    base_arena_free(&arena);
}

Test(planning, a_malformed_choice_is_refused)
{
    static const char *const texts[] = { "", "+++ 0 0 0 1", "+++ 0 0 0 1 1", "+++ 0 0 0 1 256",
                                         "+++ 4 5 0 1 2" };
    struct txn__choice choice;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        cr_assert(!txn__choice_parse(&(struct txn_plan){ 0 }, texts[i], 1, &choice));
}

Test(planning, a_shard_is_added_only_where_it_helps)
{
    struct txn__server_load starved = { 0.1F, 1, 500 }, busy = { 0.9F, 1, 5000 };
    struct txn__server_load follower = { 0.1F }, reader = { 0.9F };
    cr_assert(txn__shard_helps(starved, follower, false));
    cr_assert(!txn__shard_helps(starved, follower, true));
    cr_assert(txn__shard_helps(busy, follower, true));
    cr_assert(!txn__shard_helps(starved, starved, false));
    cr_assert(!txn__shard_helps(busy, reader, false));
    cr_assert(txn__shard_allowed(&(struct txn_plan){ 6 }, 11));
    cr_assert(!txn__shard_allowed(&(struct txn_plan){ 6 }, 12));
}

Test(planning, an_added_shard_goes_to_a_server_that_leads_none)
{
    struct txn__placement placement;
    for (unsigned servers = 3; servers <= TXN_PLAN_SERVERS_MAX; servers++) {
        bool leads[TXN_PLAN_SERVERS_MAX] = { 0 };
        txn__placement_make(servers, &placement);
        for (unsigned shard = 0; shard < servers; shard++) {
            cr_assert(!leads[placement.tasks[shard][0]], "%u servers, shard %u", servers, shard);
            leads[placement.tasks[shard][0]] = true;
        }
    }
}
