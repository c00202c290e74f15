/* test_together.c: many callers of one client at the same time: they share messages to the leader,
 * and nothing else. */
#include "calls.h"

#include <stdio.h>

#include "chassis/metrics.h"

/* ---- many keys ---- */

struct reader {
    size_t from, keys;
    struct base_status status;
};

static void read_keys(void *arg)
{
    CH_FIBER_ENTRY();
    struct reader *reader = arg;
    struct base_arena arena = { 0 };
    struct txn_key *keys = BASE_NEW_ARRAY(&arena, struct txn_key, reader->keys);
    struct txn_value *values = BASE_NEW_ARRAY(&arena, struct txn_value, reader->keys);
    for (size_t i = 0; i < reader->keys; i++)
        keys[i] = key_of(base_arena_printf(&arena, "k%zu", reader->from + i));
    reader->status = txn_get(client, "db", 0, keys, reader->keys, soon(), &arena, values, NULL);
    for (size_t i = 0; i < reader->keys && !base_failed(reader->status); i++)
        cr_assert(!values[i].unread && values[i].found == (reader->from + i == 5));
    base_arena_free(&arena);
}

static void many_keys(void *arg)
{
    CH_FIBER_ENTRY();
    enum { READERS = 30, KEYS = 1000 };
    struct reader readers[READERS], all = { .keys = READERS * KEYS };
    struct ch_gather gather;
    uint64_t t;
    OK(put("k5", "v", &t));
    ch_gather_init(&gather, "readers");
    for (size_t i = 0; i < READERS; i++) {
        readers[i] = (struct reader){ .from = i * KEYS, .keys = KEYS };
        ch_gather_add(&gather, read_keys, &readers[i]);
    }
    ch_gather_wait(&gather);
    for (size_t i = 0; i < READERS; i++)
        OK(readers[i].status);
    read_keys(&all);
    OK(all.status);
}

Test(together, any_number_of_keys_is_read)
{
    /* Operations that travel together keep to what a message may hold; one that is larger alone
     * goes in parts. */
    run(many_keys, 1, NULL);
}

static void many_searches(void *arg)
{
    CH_FIBER_ENTRY();
    struct reader readers[50];
    rest(20 * CH_S);
    for (size_t i = 0; i < 50; i++)
        readers[i] = (struct reader){ .keys = 1 };
    ch_gather_each("readers", read_keys, readers, 50, sizeof(*readers));
    uint64_t calls = ch_counter(env(), "strata_rpc_client_calls_total",
                                "method=\"strata.txlayer.v1.TxLayer/Locate\","
                                "peer=\"/local/txserver\",code=\"OK\"",
                                "")
                         ->value;
    cr_assert(calls > 0 && calls <= 4, "%d", (int)calls);
}

Test(together, few_of_them_ask_for_the_leader)
{
    run(many_searches, 1, NULL);
}

/* ---- one goes, the others stay ---- */

struct caller {
    ch_time deadline;
    size_t key;
    struct base_status status;
};

static void read_one(void *arg)
{
    CH_FIBER_ENTRY();
    struct caller *caller = arg;
    struct base_arena arena = { 0 };
    struct txn_value value;
    struct txn_key key = key_of(base_arena_printf(&arena, "k%zu", caller->key));
    caller->status = txn_get(client, "db", 0, &key, 1, caller->deadline, &arena, &value, NULL);
    base_arena_free(&arena);
}

static void impatient(void *arg)
{
    CH_FIBER_ENTRY();
    enum { CALLERS = 24 };
    struct caller callers[CALLERS];
    struct ch_gate patient, gone;
    uint64_t t;
    OK(put("k", "v", &t));
    /* The table takes 200 ms and more: all but the first few wait, and then travel together. */
    struct tablet_double_faults slow = { .delay_min = 100 * CH_MS, .delay_max = 110 * CH_MS };
    tablet_double_faults(world->tablet, &slow);
    ch_gate_init(&patient, env(), "patient");
    ch_gate_init(&gone, env(), "gone");
    for (size_t i = 0; i < CALLERS; i++) {
        /* Of each four one has no time, and one is cancelled. */
        callers[i] = (struct caller){ .deadline = i % 4 == 1 ? ch_in(env(), 300 * CH_MS) : soon(),
                                      .key = i };
        OK(ch_gate_spawn(i % 4 == 2 ? &gone : &patient, "caller", read_one, &callers[i]));
    }
    rest(310 * CH_MS);
    ch_time begun = ch_now(env());
    ch_gate_stop(&gone);
    cr_assert_lt(ch_now(env()) - begun, 10 * CH_MS, "who is cancelled leaves at once");
    ch_gate_join_always(&patient);
    cr_assert_lt(ch_now(env()) - begun, 160 * CH_MS, "the others are not sent again");
    for (size_t i = 0; i < CALLERS; i++)
        if (i % 4 == 0 || i % 4 == 3)
            OK(callers[i].status);
        else
            base_status_free(&callers[i].status);
}

Test(together, who_leaves_takes_nobody_along)
{
    /* A deadline and a cancellation are one caller's own, whoever shares its message. */
    run(impatient, 1, NULL);
}

/* ---- slow tables ---- */

enum { WRITERS = 24, EACH = 8, WRITE_BYTES = 1 << 20 };

struct writer {
    size_t number, done;
    ch_time deadline;
    struct base_status status;
};

static void write_much(void *arg)
{
    CH_FIBER_ENTRY();
    static const uint8_t value[WRITE_BYTES];
    struct writer *writer = arg;
    for (; writer->done < EACH && !base_failed(writer->status); writer->done++) {
        uint64_t id[2] = { 55 + writer->number, writer->done }, t;
        char key[32];
        snprintf(key, sizeof(key), "w%zu/%zu", writer->number, writer->done);
        struct txn_write write = { .key = key_of(key), .value = base_bytes(value, WRITE_BYTES) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = base_bytes(id, 16) };
        writer->status = txn_commit(client, "db", &commit, writer->deadline, &t);
    }
}

static void slow_tables(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer writers[WRITERS];
    struct ch_gather gather;
    uint64_t t;
    OK(put("k", "v", &t));
    /* A call of the applier carries 4 MiB at most: 8 MiB/s, and 192 MiB are to be written. */
    struct tablet_double_faults slow = { .delay_min = 250 * CH_MS, .delay_max = 260 * CH_MS };
    tablet_double_faults(world->tablet, &slow);
    ch_time begun = ch_now(env());
    ch_gather_init(&gather, "writers");
    for (size_t i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){ .number = i, .deadline = ch_in(env(), 60 * CH_S) };
        ch_gather_add(&gather, write_much, &writers[i]);
    }
    ch_gather_wait(&gather);
    for (size_t i = 0; i < WRITERS; i++)
        OK(writers[i].status);
    cr_assert_gt(ch_now(env()) - begun, 10 * CH_S, "writers go as fast as the table");
}

Test(together, writers_are_as_slow_as_the_tables)
{
    /* Who writes faster than the data table takes it waits, and sees no error while its deadline
     * allows. */
    run(slow_tables, 1, NULL);
}
