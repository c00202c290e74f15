/* test_locks.c: what txlayer.h promises of locks. */
#include "calls.h"

static const struct txn_locker older = { { 1 }, 100 }, younger = { { 2 }, 200 };

static CH_WAITS struct base_status lock(const struct txn_locker *locker, bool write,
                                        const char *key, uint64_t *timestamp)
{
    struct txn_key keys[1] = { key_of(key) };
    struct txn_lock lock = { locker, .write = write, .keys = keys, .key_count = 1 };
    return txn_lock(client, "db", &lock, soon(), timestamp);
}

/* Commits a write of `key` after reads at `read_ts`, as the locker. */
static CH_WAITS struct base_status commit_as(const struct txn_locker *locker, uint64_t read_ts,
                                             const char *read, const char *key)
{
    uint64_t id[2] = { 77, ++next_id }, t;
    struct txn_key keys[1] = { key_of(read) };
    struct txn_write write = { .key = key_of(key), .value = base_bytes_str("w") };
    struct txn_commit commit = { .read_timestamp = read_ts,
                                 .read_keys = keys,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, 16),
                                 .locker = locker };
    return txn_commit(client, "db", &commit, soon(), &t);
}

struct writer {
    struct ch_done done;
    struct base_status status;
};
static void write_k(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *writer = arg;
    uint64_t none = 0;
    writer->status = lock(&younger, true, "k", &none);
    ch_done_set(&writer->done);
}

static void waits(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, at = 0, none = 0;
    struct writer writer = { 0 };
    struct ch_gate gate;
    OK(put("k", "0", &t));
    OK(lock(&older, false, "k", &at));
    cr_assert_geq(at, t, "the snapshot has all that was written before the lock");
    ch_gate_init(&gate, env(), "writers");
    OK(ch_gate_spawn(&gate, "writer", write_k, &writer));
    OK(put("elsewhere", "1", &t)); /* who locks nothing waits for nobody */
    cr_assert(!writer.done.set);
    OK(commit_as(&older, at, "k", "k"));
    cr_assert_eq(ch_done_wait(&writer.done, soon()), CH_OK);
    OK(writer.status);
    ch_gate_stop(&gate);
    OK(txn_unlock(client, "db", &younger, soon()));
    /* The same again; now the reader goes away without a commit. */
    at = 0;
    OK(lock(&older, false, "k", &at));
    ch_time latest = ch_in(env(), 2 * CH_S);
    FAILS(BASE_ABORTED, lock(&younger, true, "k", &none));
    cr_assert(ch_now(env()) < latest, "it waits a second and a half");
    OK(txn_unlock(client, "db", &older, soon()));
    OK(lock(&younger, true, "k", &none));
}

Test(txlayer, a_writer_waits_for_the_commit_of_a_reader)
{
    /* So the reader's commit finds what it read, and the writer comes next. When the reader takes
     * too long, the writer is told so and nothing has happened. */
    run(waits, 1, NULL);
}

static void rivals(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, a = 0, b = 0, none = 0;
    OK(put("k", "0", &t));
    OK(lock(&older, false, "k", &a));
    OK(lock(&younger, false, "k", &b));
    OK(lock(&older, true, "k", &none));
    OK(commit_as(&older, a, "k", "k"));
    FAILS(BASE_ABORTED, lock(&younger, true, "k", &none));
    FAILS(BASE_ABORTED, commit_as(&younger, b, "k", "k"));
    /* What was written after the snapshot is found out by the lock already. */
    FAILS(BASE_ABORTED, lock(&older, false, "k", &a));
}

Test(txlayer, of_two_rivals_the_older_commits)
{
    /* Both have read what both write: one of them commits, never none. */
    run(rivals, 1, NULL);
}

static void forgets(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t t, at = 0, none = 0;
    OK(put("k", "0", &t));
    OK(lock(&older, false, "k", &at));
    restart();
    OK(lock(&younger, true, "k", &none));
    OK(commit_as(&younger, t, "k", "k"));
    FAILS(BASE_ABORTED, commit_as(&older, at, "k", "z"));
}

Test(txlayer, locks_end_with_their_leader)
{
    /* A new leader knows no locks, and commits are judged all the same. */
    run(forgets, 1, NULL);
}
