/* test_balance.c: leaders spread a database by its load, and keep databases out of each other's
 * way. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/naming.h"
#include "chassis/scaling.h"
#include "groups.h"

static const char *const eager[] = { "--spread-commits=50", "--spread-every=4s", NULL };

/* About 150 commits a second, to each of these groups in turn. */
static CH_WAITS void load(const char *groups, ch_time length)
{
    for (ch_time until = ch_in(env(), length); ch_now(env()) < until; rest(4 * CH_MS))
        set((char[]){ groups[next_id * 7 % strlen(groups)], '=', '1', 0 });
}

/* For each group from a to z, the last digit of its leader's name. */
static CH_WAITS const char *leaders(void)
{
    static char text[27];
    struct base_arena arena = { 0 };
    struct txn_placed *ranges;
    size_t count, at = 0;
    OK(txn_placement(client, "db", soon(), &arena, &ranges, &count));
    for (char group = 'a'; group <= 'z'; group++) {
        while (at + 1 < count && base_bytes_cmp(ranges[at + 1].start, base_bytes(&group, 1)) <= 0)
            at++;
        text[group - 'a'] = ranges[at].leader[strlen(ranges[at].leader) - 1];
    }
    base_arena_free(&arena);
    return text;
}

static size_t times(const char *text, char digit)
{
    size_t count = 0;
    for (; *text; text++)
        count += *text == digit;
    return count;
}

static void even(void *arg)
{
    CH_FIBER_ENTRY();
    const char *all = "abcdefghijklmnopqrstuvwxyz";
    rest(20 * CH_S);
    char first = leaders()[0];
    load(all, 60 * CH_S);
    for (char server = '0'; server <= '2'; server++)
        cr_assert_geq(times(leaders(), server), 5, "%s", leaders());
    uint64_t moves = probes("a busy shard gives groups away");
    load(all, 40 * CH_S);
    cr_assert_leq(probes("a busy shard gives groups away"), moves + 1);
    rest(50 * CH_S);
    cr_assert_eq(times(leaders(), first), 26);
}

Test(balance, a_busy_database_spreads_and_a_quiet_one_merges)
{
    /* In between, under an even load, the groups come to rest. */
    run(even, 3, eager);
}

static void hot(void *arg)
{
    CH_FIBER_ENTRY();
    rest(20 * CH_S);
    load("mmmmmmmmmmaflnz", 30 * CH_S);
    const char *text = leaders();
    cr_assert_eq(times(text, text['m' - 'a']), 1, "%s", text);
    cr_assert_eq(probes("a hot entity group gets a leader of its own"), 1);
}

Test(balance, a_hot_group_gets_a_leader_of_its_own)
{
    /* It then stays there, although that leader is busy. */
    run(hot, 3, eager);
}

static void alone(void *arg)
{
    CH_FIBER_ENTRY();
    load("abcdefghijklmnopqrstuvwxyz", 15 * CH_S);
    cr_assert_eq(probes("txlayer share prepared"), 0);
}

Test(balance, nothing_spreads_on_one_txserver)
{
    /* More shards would only cost it more. */
    run(alone, 1, eager);
}

static struct ch_env *server_envs[3];

static void note_env(struct ch_env *started, const struct world_server *server)
{
    server_envs[server - server->world->servers] = started;
}

static CH_WAITS void set_scaling(const char *state)
{
    struct ch_naming *names = world_naming(world, 0);
    OK(ch_name_set(names, "/local/scaling/state", base_bytes_str(state), CH_NAME_ANY, false, soon(),
                   NULL));
    ch_naming_free(names);
}

static void run_writer(void *unused)
{
    CH_FIBER_ENTRY();
    static size_t turn;
    uint64_t at;
    rest((ch_time)(turn++ % 100) * CH_MS);
    for (ch_time until = ch_in(env(), 3 * CH_S); ch_now(env()) < until;) {
        char write[32];
        turn++;
        snprintf(write, sizeof(write), "%c%zu=1", (char)('a' + turn * 7 % 26), turn);
        OK(commit(0, "", 0, write, &at));
    }
}

enum { FEW_WRITERS = 30, MANY_WRITERS = 300 };

/* Returns whether the database is sharded after twelve more periods of load. */
static CH_WAITS bool shards_under_load(size_t writers)
{
    struct ch_gather gather;
    ch_gather_init(&gather, "writers");
    while (writers--)
        ch_gather_add(&gather, run_writer, NULL);
    ch_gather_wait(&gather);
    const char *text = leaders();
    return times(text, text[0]) < 26;
}

static void saturated(void *arg)
{
    CH_FIBER_ENTRY();
    bool automatic = !world->extra[1];
    rest(20 * CH_S);
    struct ch_env *leader = server_envs[leaders()[0] - '0'];
    for (size_t i = 0; i < 3; i++) /* so that many writers make few commits */
        ch_sim_disk_delay(world->servers[i].node, 50 * CH_MS, 50 * CH_MS);
    ch_thread_load_simulate(leader, (struct ch_thread_load){ 0.3f, 0.6f, 0.27f });
    cr_assert_not(shards_under_load(MANY_WRITERS));
    set_scaling(CH_SCALING_ACTIVE);
    cr_assert_not(shards_under_load(FEW_WRITERS));
    cr_assert_eq(shards_under_load(MANY_WRITERS), automatic);
    set_scaling("a machine is down");
    ch_thread_load_simulate(leader, (struct ch_thread_load){ 0 });
    rest(12 * CH_S);
    cr_assert_eq(probes("two quiet shards merge"), 0);
    set_scaling(CH_SCALING_ACTIVE);
    cr_assert_not(shards_under_load(1));
}

Test(balance, saturation_moves_groups_only_while_scaling_is_active)
{
    world_on_start = note_env;
    run(saturated, 3, (const char *const[]){ "--spread-every=250ms", NULL });
}

Test(balance, an_explicit_number_of_commits_wins_over_saturation)
{
    world_on_start = note_env;
    run(saturated, 3,
        (const char *const[]){ "--spread-every=250ms", "--spread-commits=5000", NULL });
}

static void run_hog(void *value)
{
    CH_FIBER_ENTRY();
    uint64_t id[2] = { 99, ++next_id }, at;
    struct txn_write write = { .key = { .key = base_bytes(id, sizeof(id)) },
                               .value = base_bytes(value, TXN_VALUE_MAX) };
    struct txn_commit commit = { .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = write.key.key };
    base_status_drop(txn_commit(client, "hog", &commit, ch_in(env(), 4 * CH_S), &at));
}

static void fate(void *arg)
{
    CH_FIBER_ENTRY();
    char *value = calloc(1, TXN_VALUE_MAX);
    struct ch_gather hogs;
    set("a=0");
    tablet_double_cut(world->tablet, world->servers[0].node, true);
    ch_gather_init(&hogs, "hogs");
    for (int i = 0; i < 44; i++)
        ch_gather_add(&hogs, run_hog, value);
    rest(2 * CH_S);
    for (int i = 0; i < 20; i++)
        set("a=1");
    cr_assert_geq(hogs.gate.inside, 5);
    ch_gather_wait(&hogs);
    free(value);
}

Test(balance, a_database_goes_on_while_another_of_its_shard_has_to_wait)
{
    /* The other one has written more than the data table has taken. */
    run(fate, 1, (const char *const[]){ "--shards=1", NULL });
}
