/* A commit with a guess happens once if the guess is right, and never if it is wrong (C4). */
#include "chassis/version.h"
#include "groups.h"
#include "txlayer/generations.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };
static struct txn_client *guesser;
static struct base_arena arena;
static struct txn_value current;
static struct txn_guess guess;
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
    world_raise_level(world);
    ch_cell_level_learn(env(), BASE_BYTES_LIT("4"));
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

/* Writes the key "a", which is guessed to have the timestamp `guessed`. */
static CH_WAITS struct base_status write_a(uint64_t id, uint64_t guessed, const char *value,
                                           uint64_t *at)
{
    const uint64_t ids[2] = { id, 77 };
    const struct txn_write write = { .key = { BASE_BYTES_LIT("a"), BASE_BYTES_LIT("a") },
                                     .value = base_bytes_str(value) };
    guess = (struct txn_guess){ .timestamps = &guessed, .values = &current, .arena = &arena };
    const struct txn_commit one = { .read_keys = &write.key,
                                    .read_key_count = 1,
                                    .writes = &write,
                                    .write_count = 1,
                                    .idempotency_id = base_bytes(ids, sizeof(ids)),
                                    .repeated = &was_repeated,
                                    .guess = &guess };
    struct base_status status = txn_commit(guesser, "db", &one, soon(), at);
    guess.timestamps = NULL;
    return status;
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

static void spread(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t first, at;
    OK(write_a(1, 0, "1", &first));
    spread_abc();
    uint64_t by_server = probes("txlayer guess wrong") + probes("txlayer guess right");
    FAILS(BASE_ABORTED, write_a(2, 0, "2", &at));
    cr_assert(!txn_may_guess(guesser, "db"));
    struct txn_generation generation;
    OK(txn_generation_get(guesser, "db", 0, soon(), &generation));
    OK(write_a(3, first, "3", &at));
    cr_assert_eq(probes("txlayer guess wrong") + probes("txlayer guess right"), by_server);
    SHOWS("a", 0, "a=3");
}

Test(guesses, the_client_checks_them_once_the_database_is_spread)
{
    tell(spread);
}
