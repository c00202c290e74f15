/* A commit with a guess happens once if the guess is right, and never if it is wrong (C4). */
#include "groups.h"
#include "txlayer/generations.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };
static struct txn_client *guesser;
static struct base_arena arena;
static struct txn_value current;
static struct txn_guess guess;
static bool yields;
static ch_fiber_fn *story;

/* `client` writes behind the back of `guesser`. */
static void with_clients(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn_client *plain = client;
    struct ch_naming *naming = world_naming(world, 0);
    const struct txn_client_options options = { naming, "/local/txserver", true };
    struct txn_generation generation;
    guesser = txn_client_new(env(), &options);
    client = txn_client_new(env(), &options);
    cr_assert(!txn_may_guess(guesser, "db"));
    OK(txn_generation_get(guesser, "db", 0, soon(), &generation));
    cr_assert(txn_may_guess(guesser, "db"));
    story(NULL);
    txn_client_free(guesser);
    txn_client_free(client);
    client = plain;
    ch_naming_free(naming);
    base_arena_free(&arena);
}

static void tell(ch_fiber_fn *fn)
{
    story = fn;
    run_zones(with_clients, ch_sim_seed(1), 1, 3, fixed);
}

/* Writes a key, which is guessed to have the timestamp `guessed`. `as_of`: 0, unless it is a
 * retry. */
static CH_WAITS struct base_status write_key(const char *key, uint64_t id, uint64_t as_of,
                                             uint64_t guessed, const char *value, uint64_t *at)
{
    const uint64_t ids[2] = { id, 77 };
    const struct txn_write write = { .key = { base_bytes_str(key), base_bytes_str(key) },
                                     .value = base_bytes_str(value) };
    guess = (struct txn_guess){
        .timestamps = &guessed, .values = &current, .arena = &arena, .as_of = as_of
    };
    const struct txn_commit one = { .read_keys = &write.key,
                                    .read_key_count = 1,
                                    .writes = &write,
                                    .write_count = 1,
                                    .idempotency_id = base_bytes(ids, sizeof(ids)),
                                    .repeated = &was_repeated,
                                    .guess = &guess,
                                    .yields = yields };
    struct base_status status = txn_commit(guesser, "db", &one, soon(), at);
    guess.timestamps = NULL;
    return status;
}

static CH_WAITS struct base_status write_a(uint64_t id, uint64_t guessed, const char *value,
                                           uint64_t *at)
{
    return write_key("a", id, 0, guessed, value, at);
}

static void right_and_wrong(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, second, at;
    OK(write_a(1, 0, "1", &first));
    OK(write_a(2, first, "2", &second));
    OK(write_a(1, 0, "1", &at));
    cr_assert(was_repeated && at == first, "its own write makes a repeated guess wrong");
    FAILS(BASE_ABORTED, write_a(3, 0, "3", &at));
    cr_assert(guess.read_at >= second && current.timestamp == second);
    uint64_t other = set("a=other");
    FAILS(BASE_ABORTED, write_a(4, second, "4", &at));
    cr_assert(base_bytes_eq_str(current.value, "other"));
    restart();
    FAILS(BASE_ABORTED, write_a(5, second, "5", &at));
    OK(write_a(6, other, "6", &at));
    SHOWS("a", 0, "a=6");
}

Test(guesses, only_a_right_one_commits)
{
    tell(right_and_wrong);
}

static void replaced(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, at;
    OK(write_a(1, 0, "1", &first));
    OK(txn_replace(client, "db", &(struct txn_replacement){ 0 }, &(struct txn_commit){ 0 },
                   soon()));
    FAILS(BASE_ABORTED, write_a(2, first, "2", &at));
    cr_assert_eq(guess.read_at, 0u, "the rows of an ended generation are of no use");
    OK(write_a(3, 0, "3", &at));
    SHOWS("a", 0, "a=3");
}

Test(guesses, none_holds_in_a_new_generation)
{
    tell(replaced);
}

/* Later guesses are as of now. */
static CH_WAITS void look(void)
{
    struct txn_generation generation;
    OK(txn_generation_get(guesser, "db", 0, soon(), &generation));
}

static void spread(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, at;
    OK(write_key("b", 1, 0, 0, "1", &first));
    spread_abc();
    FAILS(BASE_ABORTED, write_key("b", 2, 0, 0, "2", &at));
    OK(write_key("b", 3, 0, first, "3", &at));
    cr_assert_eq(probes("txlayer guess checked by the client"), 2, "they are older than the move");
    rest(CH_S);
    cr_assert(txn_may_guess(guesser, "db"));
    OK(write_key("b", 4, 0, at, "4", &at));
    OK(write_key("b", 5, 0, at, "5", &at));
    uint64_t elsewhere = set("a=1");
    FAILS(BASE_ABORTED, write_key("b", 6, 0, first, "6", &at));
    cr_assert(guess.read_at >= elsewhere && base_bytes_eq_str(current.value, "5"));
    cr_assert_eq(probes("txlayer guess checked by the client"), 2);
    SHOWS("b", 0, "b=5");
}

Test(guesses, the_only_owner_checks_those_that_are_newer_than_its_move)
{
    tell(spread);
}

static void retried(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, at;
    OK(write_key("b", 1, 0, 0, "1", &first));
    uint64_t as_of = guess.as_of;
    spread_abc();
    look();
    OK(write_key("b", 1, as_of, 0, "1", &at));
    cr_assert(was_repeated && at == first);
    OK(txn_replace(client, "db", &(struct txn_replacement){ 0 }, &(struct txn_commit){ 0 },
                   soon()));
    look();
    OK(write_key("b", 1, as_of, 0, "1", &at));
    cr_assert(was_repeated && at == first);
    FAILS(BASE_ABORTED, write_key("b", 2, as_of, 0, "2", &at));
    ch_time hours = 7200 * CH_S;
    move("b", "c", 2);
    for (size_t i = 0; i < world->server_count; i++)
        ch_sim_clock_jump(world->servers[i].node, hours / CH_US);
    look();
    OK(write_key("c", 3, 0, 0, "3", &at));
    as_of = guess.as_of;
    restart();
    move("c", "", 1);
    FAILS(BASE_UNAVAILABLE, write_key("c", 3, as_of, 0, "3", &at));
}

Test(guesses, a_retry_finds_its_outcome_after_a_move_and_in_a_new_generation)
{
    /* When the old versions are gone, the outcome stays unknown: it is never ABORTED. */
    tell(retried);
}

static void run_setter(void *read_at)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    OK(commit(0, "b", *(uint64_t *)read_at, "b=1", &at));
}

static void overtaken(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gather setter;
    uint64_t at;
    spread_abc();
    uint64_t old = set("b=0");
    SHOWS("b", 0, "b=0"); /* the first read after a move asks the other shards */
    look();
    ch_sim_net_slow(world->sim, world->servers[world_leader(world, shard_number(0))].name,
                    world->servers[world_leader(world, shard_number(1))].name, 100 * CH_MS);
    ch_gather_init(&setter, "setter");
    ch_gather_add(&setter, run_setter, &old);
    rest(30 * CH_MS);
    OK(write_a(1, 0, "1", &at));
    FAILS(BASE_ABORTED, write_key("b", 2, 0, old, "2", &at));
    ch_gather_wait(&setter);
    SHOWS("b", 0, "b=1");
}

Test(guesses, a_write_counts_while_its_earlier_timestamp_is_in_flight)
{
    tell(overtaken);
}

static void enlarge_a(void *arg)
{
    CH_FIBER_ENTRY();
    static const uint8_t large[(1 << 20) + 1];
    uint64_t at, ids[2] = { ch_random(env()), 78 };
    const struct txn_write write = { .key = { BASE_BYTES_LIT("a"), BASE_BYTES_LIT("a") },
                                     .value = base_bytes(large, sizeof(large)) };
    const struct txn_commit one = { .writes = &write,
                                    .write_count = 1,
                                    .idempotency_id = base_bytes(ids, sizeof(ids)) };
    OK(txn_commit(client, "db", &one, soon(), &at));
    *(bool *)arg = true;
}

/* A retry that yields is refused twice (K5). In between, the row outgrows what a refusal brings. */
static void refused_twice(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    yields = true;
    for (int round = 0; round < 6; round++) {
        struct ch_gate gate;
        bool enlarged = false;
        uint64_t small = set("a=1");
        ch_gate_init(&gate, env(), "writer");
        OK(ch_gate_spawn(&gate, "writer", enlarge_a, &enlarged));
        while (!enlarged) {
            FAILS(BASE_ABORTED, write_key("a", 1, small, 0, "2", &at));
            cr_assert(!guess.read_at || (current.found && current.timestamp <= guess.read_at));
        }
        ch_gate_stop(&gate);
    }
}

Test(guesses, the_rows_of_two_refusals_are_not_mixed)
{
    tell(refused_twice);
}
