/* test_contention.c: queues of lockers, read refresh, and commits that yield (K3 to K5). */
#include "chassis/sync.h"
#include "groups.h"
#include "txlayer/generations.h"

#define TESTER "10.255.255.1"

static const char *const fixed[] = { "--spread-commits=0", NULL };
static const struct txn_locker reader = { { 1 }, 100 }, writer = { { 2 }, 200, true };

static struct txn_key row(const char *key)
{
    return (struct txn_key){ base_bytes(key, 1), base_bytes_str(key) };
}

/* Returns the timestamp to read at. */
static CH_WAITS uint64_t lock(const struct txn_locker *locker, bool write, const char *key,
                              uint64_t at)
{
    struct txn_key keys[] = { row(key) };
    OK(txn_lock(client, "db", &(struct txn_lock){ locker, write, keys, 1, .advances = true },
                soon(), &at));
    return at;
}

/* Of the key "a" and the range from "m" to "p". */
static CH_WAITS struct base_status refresh(uint64_t from, uint64_t to)
{
    struct txn_key key = row("a");
    struct txn_range range = { BASE_BYTES_LIT("m"), BASE_BYTES_LIT("p") };
    return txn_refresh(client, "db", &(struct txn_lock){ &reader, false, &key, 1, &range, 1 }, from,
                       to, soon());
}

static void refreshes(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t from = lock(&reader, false, "a", 0);
    cr_assert_eq(lock(&reader, false, "c", from), from);
    uint64_t written = set("b=1"), to = lock(&reader, false, "b", from);
    cr_assert_geq(to, written);
    OK(refresh(from, to));
    /* The new timestamp is promised, even one that is ahead of all commits. */
    OK(refresh(from, to + 500000));
    uint64_t key_written = set("a=1");
    cr_assert_gt(key_written, to + 500000);
    FAILS(BASE_ABORTED, refresh(from, key_written)); /* although "a" is still locked */
    uint64_t range_written = set("n=1");
    FAILS(BASE_ABORTED, refresh(key_written, range_written));
    /* The conflict index forgets. */
    for (int i = 0; i < 40; i++) {
        rest(10 * CH_S);
        set("z=1");
    }
    FAILS(BASE_ABORTED, refresh(from, present()));
    /* The first shard does not see this write. */
    move("m", "p", 1);
    from = present();
    FAILS(BASE_ABORTED, refresh(from, set("n=2")));
}

Test(contention, a_refresh_confirms_only_what_it_knows_to_be_unchanged)
{
    run(refreshes, 3, fixed);
}

static void refreshes_generations(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = world_naming(world, 0);
    struct txn_client *plain = client;
    client = txn_client_new(env(), &(struct txn_client_options){ naming, "/local/txserver", true });
    uint64_t from = set("a=1");
    OK(txn_replace(client, "db", &(struct txn_replacement){ 0, true }, &(struct txn_commit){ 0 },
                   soon()));
    FAILS(BASE_ABORTED, refresh(from, present()));
    from = set("a=2");
    OK(refresh(from, set("b=1")));
    FAILS(BASE_ABORTED, refresh(from, set("a=3")));
    txn_client_free(client);
    client = plain;
    ch_naming_free(naming);
}

Test(contention, a_refresh_does_not_pass_a_deletion_of_the_database)
{
    run(refreshes_generations, 3, fixed);
}

/* ---- writers ---- */

/* Without a locker, the commit yields. */
static CH_WAITS struct base_status update(const struct txn_locker *locker, const char *key,
                                          uint64_t read_at)
{
    uint64_t id[2] = { 78, ++next_id }, at;
    struct txn_write write = { row(key), .value = BASE_BYTES_LIT("new") };
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = &write.key,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16),
                                 .locker = locker,
                                 .yields = !locker };
    return txn_commit(client, "db", &commit, soon(), &at);
}

static void yields(void *arg)
{
    CH_FIBER_ENTRY();
    for (int sharded = 0; sharded < 2; sharded++) {
        if (sharded)
            spread_abc();
        set("b=old");
        lock(&writer, true, "b", 0);
        FAILS(BASE_ABORTED, update(NULL, "b", present()));
        SHOWS("b", 0, "b=old");
        OK(update(NULL, "b2", present()));
        OK(update(&writer, "b", present()));
        OK(update(NULL, "b", present()));
        /* A caller whose time is up still gives its locks back. */
        lock(&writer, true, "b", 0);
        OK(txn_unlock(client, "db", &writer, ch_now(env())));
        rest(100 * CH_MS);
        OK(update(NULL, "b", present()));
    }
}

Test(contention, a_commit_yields_to_the_writer_of_its_key_on_any_shard)
{
    run(yields, 3, fixed);
}

static void heal_later(void *arg)
{
    CH_FIBER_ENTRY();
    rest(1200 * CH_MS);
    ch_sim_net_heal(world->sim);
}

static void unanswered(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather healer;
    uint64_t read_at = set("b=old");
    lock(&writer, true, "b", 0);
    ch_sim_net_cut(world->sim, TESTER, world->servers[0].host, true);
    ch_gather_init(&healer, "healer");
    ch_gather_add(&healer, heal_later, NULL);
    OK(update(NULL, "b", read_at));
    cr_assert_gt(probes("txlayer commit yielded"), 0);
    ch_gather_wait(&healer);
}

Test(contention, a_commit_with_an_unanswered_try_stops_yielding)
{
    /* That try could arrive when the lock is gone, and commit after the caller heard ABORTED. */
    run(unanswered, 1, fixed);
}

static void take_turn(void *arg)
{
    CH_FIBER_ENTRY();
    uint8_t *arrived = arg;
    struct txn_locker me = { { ++*arrived }, (uint64_t)ch_wall_us(env()) };
    uint64_t read_at = lock(&me, true, "b", 0);
    rest(CH_S);
    OK(update(&me, "b", read_at));
}

static void long_queue(void *arg)
{
    CH_FIBER_ENTRY();
    uint8_t arrived = 0;
    set("b=old");
    ch_gather_many("writers", 20, take_turn, &arrived);
}

Test(contention, a_queue_that_advances_outlasts_the_timeouts_of_calls)
{
    run(long_queue, 1, fixed);
}

/* ---- overload ---- */

struct crowd {
    ch_time patience;
    uint32_t arrived, refused, granted;
};

static CH_WAITS struct base_status try_lock(const struct txn_locker *locker, bool write,
                                            ch_time deadline)
{
    struct txn_key key = row("b");
    return txn_lock(client, "db", &(struct txn_lock){ locker, write, &key, 1, .advances = true },
                    deadline, &(uint64_t){ 0 });
}

static void join_queue(void *arg)
{
    CH_FIBER_ENTRY();
    struct crowd *crowd = arg;
    struct txn_locker me = { .since = 1000 + crowd->arrived++ };
    memcpy(me.id, &me.since, sizeof(me.since));
    struct base_status status = try_lock(&me, false, ch_in(env(), crowd->patience));
    crowd->refused += status.code == BASE_ABORTED && status.retry_ms;
    crowd->granted += base_status_drop(status) == BASE_OK;
}

static void overloaded(void *arg)
{
    CH_FIBER_ENTRY();
    struct crowd hasty = { .patience = 400 * CH_MS }, many = { .patience = 30 * CH_S };
    set("b=old");
    lock(&writer, true, "b", 0);
    ch_gather_many("readers", 10, join_queue, &hasty);
    cr_assert_eq(hasty.refused, 10);
    ch_gather_many("readers", 600, join_queue, &many); /* until the silent writer loses its lock */
    cr_assert_eq(many.granted, 512);
    cr_assert_eq(many.refused, 600 - 512);
}

Test(contention, a_queue_is_bounded_in_length_and_by_its_deadlines)
{
    run(overloaded, 1, fixed);
}

static void second_read(void *arg)
{
    CH_FIBER_ENTRY();
    const struct txn_locker one = { { 3 }, 300 }, two = { { 4 }, 400 }, three = { { 5 }, 500 };
    spread_abc();
    lock(&one, false, "b", 0);
    lock(&two, false, "b", 0);
    lock(&one, true, "b", 0);
    FAILS(BASE_ABORTED, try_lock(&two, true, soon()));
    OK(txn_unlock(client, "db", &one, soon()));
    lock(&three, false, "b", 0);
    FAILS(BASE_ABORTED, try_lock(&one, false, ch_in(env(), 400 * CH_MS))); /* so it is hot */
    uint64_t at = lock(&reader, false, "a", 0);
    OK(try_lock(&reader, false, ch_in(env(), 400 * CH_MS)));
    OK(try_lock(&reader, true, soon()));
    OK(update(&reader, "b", at));
}

Test(contention, the_oldest_wins_in_a_sharded_database_although_it_reads_the_hot_key_second)
{
    run(second_read, 3, fixed);
}
