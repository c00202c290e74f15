/* test_expiry.c: a schedule's backups stay few, also while all tries fail, and the newest good one
 * is never deleted. */
#include "chassis/sim.h"
#include "ok.h"
#include "schedule/expiry.h"

enum { DAY_S = 86400, KEEP_DAYS = 3 };
enum outcome { GOOD, UNVERIFIED, LACKS_ONE, LACKS_OTHER, DAMAGED, DAMAGE_GROWS, OTHER_DAMAGED };

static struct ch_sim *sim;
static struct bak_store *store;
static struct base_arena arena;
static bak_schedule schedule = STRATA__BACKUP__V1__SCHEDULE__INIT;
static bak_record record = STRATA__BACKUP__V1__RECORD__INIT;

/* One try of the scheduler. Returns the backup's name. */
static CH_WAITS const char *try_on(int day, enum outcome outcome)
{
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    Strata__Backup__V1__LeftOut left = STRATA__BACKUP__V1__LEFT_OUT__INIT, *lefts = &left;
    const char *name =
        base_arena_printf(&arena, "%04d%s", day, outcome >= LACKS_ONE ? BAK__PARTIAL : "");
    left.name = ch_data_str(outcome == LACKS_ONE ? "one" : "other");
    if (outcome >= DAMAGED)
        left.name =
            ch_data_str(outcome == OTHER_DAMAGED ? BAK__ROWS_OF "other" : BAK__ROWS_OF "one");
    left.reason = ch_data_str(outcome == DAMAGE_GROWS ? name : "");
    manifest.begun_us = (int64_t)day * DAY_S * 1000000;
    manifest.schedule = schedule.owner;
    manifest.left_out = &lefts;
    manifest.n_left_out = outcome >= LACKS_ONE;
    OK(bak__manifest_write(store, name, &manifest));
    if (outcome == GOOD)
        record.good = ch_data_str(name);
    OK(bak__expire(store, &(struct bak_plan){ &schedule, &record }, name));
    return name;
}

static CH_WAITS void try_from(int first, int last, enum outcome outcome)
{
    for (int day = first; day <= last; day++)
        try_on(day, outcome);
}

static CH_WAITS const char *listed(void)
{
    const char *text = "";
    char **names;
    size_t count;
    OK(bak_list(store, &arena, &names, &count));
    for (size_t i = 0; i < count; i++)
        text = base_arena_printf(&arena, "%s%s%s", text, i ? " " : "", names[i]);
    return text;
}

#define EXPECT(wanted)                    \
    do {                                  \
        const char *found_ = listed();    \
        cr_assert_str_eq(found_, wanted); \
    } while (0)

static void run_story(void *arg)
{
    CH_FIBER_ENTRY();
    schedule.every_s = DAY_S;
    schedule.keep_s = (int64_t)KEEP_DAYS * DAY_S;
    schedule.owner = ch_data_str("me");
    OK(bak_store_open(ch_sim_tester_env(sim), "/vault", NULL, &store));
    try_from(1, 6, GOOD);
    EXPECT("0003 0004 0005 0006");
    (*(ch_fiber_fn **)arg)(NULL);
    bak_store_close(store);
    base_arena_free(&arena);
}

static void simulate(ch_fiber_fn *fn)
{
    sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, run_story, (void *)&fn, 10000 * CH_S);
    ch_sim_free(sim);
}

static void partial(void *arg)
{
    CH_FIBER_ENTRY();
    try_from(7, 15, LACKS_ONE);
    try_from(16, 30, LACKS_OTHER);
    EXPECT("0003 0004 0005 0006 0015-partial 0027-partial 0028-partial 0029-partial 0030-partial");
    try_on(32, GOOD);
    EXPECT("0004 0005 0006 0029-partial 0030-partial 0032");
}

Test(backup_expiry, partial_backups_push_out_no_good_one_and_no_last_copy)
{
    /* Backup 15 has the last copy of "other". */
    simulate(partial);
}

static void damaged(void *arg)
{
    CH_FIBER_ENTRY();
    try_from(7, 15, DAMAGED);
    EXPECT("0003 0004 0005 0006 0012-partial 0013-partial 0014-partial 0015-partial");
    try_from(16, 40, DAMAGE_GROWS);
    try_from(41, 50, OTHER_DAMAGED);
    EXPECT("0003 0004 0005 0006 0015-partial 0016-partial 0017-partial 0018-partial 0019-partial "
           "0020-partial 0021-partial 0040-partial 0047-partial 0048-partial 0049-partial "
           "0050-partial");
    try_on(60, GOOD);
    EXPECT("0004 0005 0006 0060");
}

Test(backup_expiry, damaged_backups_push_out_no_sound_one_and_stay_few)
{
    /* Backup 40 has the last sound copy of "other". */
    simulate(damaged);
}

static void full(void *arg)
{
    CH_FIBER_ENTRY();
    const struct bak_plan plan = { &schedule, &record };
    bool freed, kept;
    record.tried_s = (int64_t)100 * DAY_S;
    OK(bak__expire_when_full(store, &plan, &freed));
    cr_assert(!freed);
    schedule.keep_s = 1;
    OK(bak_delete(store, "0006", &kept));
    cr_assert_eq(base_status_drop(bak__expire_when_full(store, &plan, &freed)), BASE_NOT_FOUND);
    EXPECT("0003 0004 0005");
    record.good = ch_data_str("");
    OK(bak__expire_when_full(store, &plan, &freed));
    EXPECT("0005");
}

Test(backup_expiry, a_full_target_loses_only_what_a_verified_backup_replaces)
{
    simulate(full);
}

static void unverified(void *arg)
{
    CH_FIBER_ENTRY();
    try_from(7, 30, UNVERIFIED);
    EXPECT("0003 0004 0005 0006 0027 0028 0029 0030");
    record.good =
        ch_data_str(""); /* the schedule was changed, so any of them may be the good one */
    try_on(40, UNVERIFIED);
    EXPECT("0003 0004 0005 0006 0027 0028 0029 0030 0040");
}

Test(backup_expiry, backups_that_do_not_verify_push_out_no_good_one)
{
    simulate(unverified);
}

static void clock_steps(void *arg)
{
    CH_FIBER_ENTRY();
    schedule.keep_s = 1;
    try_on(400, GOOD);
    try_on(7, GOOD);
    EXPECT("0007 0400");
    try_on(500, LACKS_ONE);
    try_on(501, UNVERIFIED);
    cr_assert(strstr(listed(), "0007"));
}

Test(backup_expiry, the_newest_good_backup_outlives_a_clock_that_steps_both_ways)
{
    simulate(clock_steps);
}
