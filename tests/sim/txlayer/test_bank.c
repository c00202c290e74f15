/* test_bank.c: money moves between accounts of different shards, while the accounts move too and
 * servers fail. STRATA_TRANSFERS=n sets how often. */
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "excused.h"
#include "nemesis.h"
#include "seeds.h"
#include "test.h"

enum { ACCOUNTS = 2000, TELLERS = 48, A_WORLD = 25000, THINK_MS = 100 };

static struct bank {
    struct world *world;
    struct ch_env *env;
    struct txn_client *client;
    char names[ACCOUNTS + 1][8];
    int64_t balances[ACCOUNTS]; /* by the acknowledged transfers */
    size_t wanted, done;
} bank;
static size_t audits, moves, faults;

static ch_time soon(void)
{
    return ch_in(bank.env, 5 * CH_S);
}

static size_t below(size_t bound)
{
    return ch_random_below(bank.env, bound);
}

static struct base_bytes name_of(size_t account)
{
    return base_bytes_str(bank.names[account]);
}

/* It is sent until its outcome is known. */
static CH_WAITS void transfer(struct base_arena *arena)
{
    size_t accounts[2] = { below(ACCOUNTS / 2), ACCOUNTS / 2 + below(ACCOUNTS / 2) };
    int64_t amount = (int64_t)below(201) - 100, after[2];
    uint64_t id[2] = { ch_random(bank.env), ch_random(bank.env) }, at;
    struct txn_key keys[2];
    struct txn_value values[2];
    struct txn_write writes[2];
    struct txn_commit commit = { .read_keys = keys,
                                 .read_key_count = 2,
                                 .writes = writes,
                                 .write_count = 2,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    for (int i = 0; i < 2; i++)
        keys[i] = (struct txn_key){ name_of(accounts[i]), name_of(accounts[i]) };
    enum base_code code = base_status_drop(
        txn_get(bank.client, "bank", 0, keys, 2, soon(), arena, values, &commit.read_timestamp));
    if (code != BASE_OK)
        return;
    for (int i = 0; i < 2; i++) {
        after[i] = (values[i].found ? (int64_t)base_get_le64(values[i].value.data) : 0) +
                   (i ? amount : -amount);
        writes[i] = (struct txn_write){ keys[i], false, base_bytes(&after[i], 8) };
    }
    ch_time deadline = below(500) ? soon() : ch_in(bank.env, (ch_time)below(2 * CH_MS));
    while ((code = base_status_drop(txn_commit(bank.client, "bank", &commit, deadline, &at))) ==
               BASE_UNAVAILABLE ||
           code == BASE_DEADLINE_EXCEEDED)
        deadline = soon();
    cr_assert(code == BASE_OK || code == BASE_ABORTED, "%s", base_code_name(code));
    for (int i = 0; i < 2 && code == BASE_OK; i++)
        bank.balances[accounts[i]] += i ? amount : -amount;
    bank.done += code == BASE_OK;
}

static void run_teller(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    while (bank.done < bank.wanted) {
        transfer(&arena);
        base_arena_reset(&arena);
        /* Tellers wake together, so that their commits share messages and batches. */
        (void)!ch_sleep_until(bank.env,
                              (ch_now(bank.env) / (THINK_MS * CH_MS) + 1) * THINK_MS * CH_MS);
    }
    base_arena_free(&arena);
}

/* Every snapshot adds up to nothing. False: it could not be read. */
static CH_WAITS bool audit(int64_t *found)
{
    struct base_arena arena = { 0 };
    struct txn_scan scan = { .limit = 700 };
    struct txn_page page = { .more = true };
    int64_t sum = 0;
    while (page.more && base_status_drop(txn_scan(bank.client, "bank", page.read_at, &scan, soon(),
                                                  &arena, &page)) == BASE_OK) {
        for (size_t i = 0; i < page.count; i++)
            sum += found[atoi(base_bytes_cstr(&arena, page.rows[i].key))] =
                (int64_t)base_get_le64(page.rows[i].value.data);
        txn_scan_advance(&scan, &page);
    }
    base_arena_free(&arena);
    cr_assert(page.more || sum == 0, "%lld were made", (long long)sum);
    excused_add("audits", page.more, 1);
    audits += !page.more;
    return !page.more;
}

/* The two halves of the accounts have two shards each, so they never share one. */
static CH_WAITS void move_some(void)
{
    size_t half = below(2), from = below(ACCOUNTS / 2), to = from + 1 + below(ACCOUNTS / 2 - from);
    uint32_t shard = (uint32_t)(2 * half + below(2));
    moves +=
        base_status_drop(txn_move(bank.client, "bank", name_of(half * ACCOUNTS / 2 + from),
                                  name_of(half * ACCOUNTS / 2 + to), shard, soon())) == BASE_OK;
}

static void run_bank(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = world_naming(bank.world, 0);
    int64_t found[ACCOUNTS] = { 0 };
    struct nemesis nemesis;
    struct ch_gate tellers;
    bank.client = world_client(bank.world, naming, 0);
    (void)!ch_sleep_until(bank.env, soon()); /* all members join */
    cr_assert(
        !base_failed(txn_move(bank.client, "bank", BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, 0, soon())));
    cr_assert(!base_failed(
        txn_move(bank.client, "bank", name_of(ACCOUNTS / 2), BASE_BYTES_EMPTY, 2, soon())));
    ch_gate_init(&tellers, bank.env, "tellers");
    for (int i = 0; i < TELLERS; i++)
        cr_assert(!base_failed(ch_gate_spawn(&tellers, "teller", run_teller, NULL)));
    nemesis_start(&nemesis, bank.world, NEMESIS_ALL, 10000 * CH_S);
    while (bank.done < bank.wanted) {
        (void)!ch_sleep_until(bank.env, ch_in(bank.env, (ch_time)below(40) * THINK_MS * CH_MS -
                                                            ch_now(bank.env) % (THINK_MS * CH_MS)));
        if (below(2))
            move_some();
        else
            audit(found);
    }
    nemesis.until = 0;
    nemesis_join(&nemesis);
    ch_gate_close(&tellers);
    ch_gate_join_always(&tellers);
    faults += nemesis.acts;
    memset(found, 0, sizeof(found));
    for (int tries = 0; !audit(found); tries++)
        cr_assert_lt(tries, 5);
    cr_assert_arr_eq(found, bank.balances, sizeof(found));
    txn_client_free(bank.client);
    ch_naming_free(naming);
}

Test(bank, no_money_is_made_and_none_is_lost, .timeout = 30000)
{
    /* In the end each account has what the acknowledged transfers say. */
    static const char *const flags[] = { "--spread-commits=0", "--log-bytes=512KiB",
                                         "--cache-bytes=64KiB", NULL };
    const char *given = getenv("STRATA_TRANSFERS");
    size_t wanted = given ? strtoull(given, NULL, 10) : rounds_count(10) * 1000, done = 0;
    for (uint64_t seed = ch_sim_seed(seeds_first(1)); done < wanted; seed++, done += bank.done) {
        bank = (struct bank){ .world = world_new(seed, 1, 3, flags),
                              .wanted = wanted - done < A_WORLD ? wanted - done : A_WORLD };
        bank.env = ch_sim_tester_env(bank.world->sim);
        for (unsigned i = 0; i <= ACCOUNTS; i++)
            snprintf(bank.names[i], sizeof(bank.names[i]), "%04u", i);
        if (seed % 2)
            world_take_horizons(bank.world);
        ch_sim_do(bank.world->sim, run_bank, NULL, 10000 * CH_S);
        world_free(bank.world);
    }
    fprintf(stderr, "%zu transfers, %zu faults, %zu moves, %zu audits\n", done, faults, moves,
            audits);
    cr_assert(excused_judge());
}
