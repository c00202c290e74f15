/* test_store.c: the objects of backups in a folder of a simulated disk, with processes that are
 * killed or lose power at any moment. */
#include "store/store.h"

#include <stdio.h>

#include "backup/key.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "seeds.h"
#include "store/lease.h"
#include "ok.h"

#define TARGET "/backups"

enum { CHUNKS = 40, CHUNK_LEN = 600, ROUNDS = 12, READ_MS = 400 /* the rows of a chunk */ };

/* The content of chunk i: large ones would only take time. */
static void content(size_t i, struct base_buf *out)
{
    while (out->len < CHUNK_LEN)
        base_buf_printf(out, "%zu squared is %zu. ", i, i * i);
}

/* One process that makes a backup of chunks [first, first + CHUNKS), as bak_create does. */
struct maker {
    size_t first;
    bool done;
    char name[32];
};

static CH_WAITS struct base_status make(struct ch_env *env, struct maker *maker)
{
    struct bak_store *store;
    struct bak__lease lease;
    struct base_buf digests = { 0 }, text = { 0 };
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    bak_part part = STRATA__BACKUP__V1__PART__INIT, *parts = &part;
    bool others;
    BASE_TRY(bak_store_open(env, TARGET, NULL, &store));
    struct base_status status = bak__lease_take(&lease, store, "backup");
    if (!base_failed(status))
        status = bak__lease_others(store, "delete", true, &others);
    for (size_t i = maker->first; i < maker->first + CHUNKS && !base_failed(status); i++) {
        uint8_t digest[BAK__DIGEST];
        size_t stored;
        (void)!ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, READ_MS * CH_MS)));
        base_buf_clear(&text);
        content(i, &text);
        status = bak__chunk_put(store, base_buf_bytes(&text), digest, &stored);
        base_buf_put(&digests, digest, BAK__DIGEST);
    }
    part.name = ch_data_str("projects/p/databases/d");
    part.chunks = ch_data_of(base_buf_bytes(&digests));
    manifest.parts = &parts;
    manifest.n_parts = 1;
    if (!base_failed(status))
        status = bak__lease_check(&lease);
    if (!base_failed(status))
        status = bak__manifest_write(store, maker->name, &manifest);
    maker->done = !base_failed(status);
    bak__lease_free(&lease);
    bak_store_close(store);
    base_buf_free(&digests);
    base_buf_free(&text);
    return status;
}

static int maker_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    base_status_drop(make(env, arg));
    return 0;
}

/* Deletes the oldest backup, then the next one, and so on. */
static int deleter_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct bak_store *store;
    char **names;
    size_t count = 0;
    bool kept;
    if (base_status_drop(bak_store_open(env, TARGET, NULL, &store)) != BASE_OK)
        return 0;
    if (base_status_drop(bak_list(store, &arena, &names, &count)) == BASE_OK && count > 1)
        base_status_drop(bak_delete(store, names[0], &kept));
    bak_store_close(store);
    base_arena_free(&arena);
    return 0;
}

/* Every backup that is listed is whole. Returns how many there are. */
static CH_WAITS size_t check_all(struct bak_store *store)
{
    struct base_arena arena = { 0 };
    char **names;
    size_t count;
    OK(bak_list(store, &arena, &names, &count));
    for (size_t i = 0; i < count; i++) {
        bak_manifest *manifest;
        OK(bak_manifest_read(store, names[i], &arena, &manifest));
        const bak_part *part = manifest->parts[0];
        cr_assert_eq(part->chunks.len, CHUNKS * BAK__DIGEST);
        for (size_t k = 0; k < CHUNKS; k++) {
            struct base_buf chunk = { 0 };
            OK(bak__chunk_get(store, part->chunks.data + k * BAK__DIGEST, &chunk));
            base_buf_free(&chunk);
        }
    }
    base_arena_free(&arena);
    return count;
}

static size_t chunks_on_disk(struct bak_store *store) CH_WAITS;
static size_t chunks_on_disk(struct bak_store *store)
{
    size_t all = 0;
    for (unsigned i = 0; i < 256; i++) {
        struct base_arena arena = { 0 };
        char folder[16], **names;
        size_t count;
        snprintf(folder, sizeof(folder), "chunks/%02x", i);
        OK(bak__list(store, folder, &arena, &names, &count));
        all += count;
        base_arena_free(&arena);
    }
    return all;
}

static int checker_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    size_t *found = arg;
    struct bak_store *store;
    OK(bak_store_open(env, TARGET, NULL, &store));
    *found = check_all(store);
    bak_store_close(store);
    return 0;
}

static bool is_over(void *node)
{
    return !ch_sim_running(node);
}

/* All that is left is one backup and its chunks, whatever was killed before. */
static int last_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct bak_store *store;
    struct maker maker = { .first = 5, .name = "zz-last" };
    char **names;
    size_t count;
    bool kept = true;
    OK(make(env, &maker));
    OK(bak_store_open(env, TARGET, NULL, &store));
    OK(bak_list(store, &arena, &names, &count));
    for (size_t i = 0; i + 1 < count; i++)
        OK(bak_delete(store, names[i], &kept));
    if (count == 1) { /* something must be deleted for the rest to be cleaned away */
        maker = (struct maker){ .first = 6, .name = "aa" };
        OK(make(env, &maker));
        OK(bak_delete(store, "aa", &kept));
    }
    cr_assert(!kept);
    cr_assert_eq(check_all(store), 1);
    cr_assert_eq(chunks_on_disk(store), CHUNKS + 1); /* and the manifest */
    bak_store_close(store);
    base_arena_free(&arena);
    return 0;
}

/* One disk, one process after the other: a machine that is killed again and again. */
static void kills(uint64_t seed)
{
    struct ch_sim *sim = ch_sim_new(seed);
    struct ch_sim_node *node = ch_sim_node(sim, "backups", "10.0.0.1");
    size_t found;
    for (int round = 0; round < ROUNDS; round++) {
        struct maker maker = { .first = ch_sim_random(sim) % 20 };
        bool deletes = ch_sim_random(sim) % 4 == 0;
        snprintf(maker.name, sizeof(maker.name), "b%03d", round);
        ch_sim_start(node, deletes ? deleter_main : maker_main, &maker);
        ch_time until = ch_sim_now(sim) + (ch_time)(ch_sim_random(sim) % 40000) * CH_MS;
        if (ch_sim_random(sim) % 3 == 0)
            until = CH_NEVER;
        if (!ch_sim_run(sim, is_over, node, until)) {
            if (ch_sim_random(sim) % 2)
                ch_sim_crash(node);
            else
                ch_sim_kill(node);
        }
        ch_sim_start(node, checker_main, &found);
        cr_assert(ch_sim_run(sim, is_over, node, CH_NEVER));
        cr_assert(deletes || !maker.done || found > 0);
    }
    ch_sim_start(node, last_main, NULL);
    cr_assert(ch_sim_run(sim, is_over, node, CH_NEVER));
    ch_sim_free(sim);
}

Test(backup_store, a_backup_is_whole_or_not_there)
{
    /* A process may be killed at any moment, with or without power loss, while it writes a backup
     * or deletes one. What is listed can be restored, and nothing is left behind for ever. */
    for (size_t i = 0; i < rounds_count(40); i++)
        kills(ch_sim_seed(1000 + i));
}

/* ---- at the same time ---- */

static void run_maker(void *arg)
{
    CH_FIBER_ENTRY();
    struct maker *maker = arg;
    OK(make(ch_fiber_env(), maker));
}

static void run_deleter(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_store *store;
    bool kept;
    OK(bak_store_open(ch_fiber_env(), TARGET, NULL, &store));
    OK(bak_delete(store, arg, &kept));
    bak_store_close(store);
}

static void run_together(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct bak_store *store;
    struct maker first = { .first = 0, .name = "a" }, second = { .first = 10, .name = "b" },
                 third = { .first = 15, .name = "c" };
    struct ch_gather gather;
    OK(make(env, &first));
    /* The two find chunks of the first one, which is deleted meanwhile. */
    ch_gather_init(&gather, "together");
    ch_gather_add(&gather, run_maker, &second);
    ch_gather_add(&gather, run_deleter, (void *)"a");
    ch_gather_add(&gather, run_maker, &third);
    ch_gather_wait(&gather);
    OK(bak_store_open(env, TARGET, NULL, &store));
    cr_assert_eq(check_all(store), 2);
    bak_store_close(store);
}

Test(backup_store, backups_and_deletions_leave_each_other_whole)
{
    /* A backup relies on chunks that it found. A deletion must not take them away before the
     * manifest is there. */
    for (size_t i = 0; i < rounds_count(40); i++) {
        struct ch_sim *sim = ch_sim_new(ch_sim_seed(2000 + i));
        ch_sim_do(sim, run_together, ch_sim_tester_env(sim), 600 * CH_S);
        ch_sim_free(sim);
    }
}

static void outage(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct bak_store *store;
    struct bak__lease lease;
    bool others;
    OK(bak_store_open(env, TARGET, NULL, &store));
    OK(bak__lease_take(&lease, store, "backup"));
    struct bak_store *other;
    OK(bak_store_open(env, TARGET, NULL, &other));
    (void)!ch_sleep_until(env, ch_in(env, 2 * BAK__DEAD_S * CH_S));
    OK(bak__lease_check(&lease));
    store->where = base_arena_strdup(&store->arena, "/unmounted");
    (void)!ch_sleep_until(env, ch_in(env, CH_S));
    OK(bak__lease_others(other, "backup", false, &others));
    cr_assert(!others);
    bak_store_close(other);
    store->where = base_arena_strdup(&store->arena, TARGET);
    (void)!ch_sleep_until(env, ch_in(env, 3 * BAK__RENEW_S * CH_S));
    cr_assert_eq(base_status_drop(bak__lease_check(&lease)), BASE_ABORTED);
    bak__lease_free(&lease);
    bak_store_close(store);
}

Test(backup_store, a_lease_that_ran_out_stays_lost)
{
    /* A deletion took the backup for dead, and may have removed its chunks. The backup must not
     * write its manifest when it reaches the target again. */
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, outage, ch_sim_tester_env(sim), 600 * CH_S);
    ch_sim_free(sim);
}

/* ---- a full disk ---- */

static struct ch_sim_node *full_node;

static void await_deletions(void *store)
{
    CH_FIBER_ENTRY();
    bool others;
    ch_time begun = ch_now(ch_fiber_env());
    OK(bak__lease_others(store, "delete", true, &others));
    cr_assert_gt(ch_now(ch_fiber_env()) - begun, 2 * CH_S * BAK__DEAD_S);
}

static int full_main(struct ch_env *env, void *key)
{
    CH_FIBER_ENTRY();
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    struct base_arena arena = { 0 };
    struct bak_store *store;
    struct bak__lease lease;
    struct ch_gather backup;
    const char *warning;
    bool kept;
    OK(bak_target_open(env, TARGET, NULL, key, &arena, &store, &warning));
    OK(bak__manifest_write(store, "a", &manifest));
    OK(bak__lease_take(&lease, store, "backup"));
    ch_gate_stop(&lease.gate); /* a backup was killed, so the deletion must wait */
    ch_sim_disk_limit(full_node, 1);

    OK(bak__lease_take(&lease, store, "delete"));
    ch_gather_init(&backup, "backup");
    ch_gather_add(&backup, await_deletions, store);
    (void)!ch_sleep_until(env, ch_in(env, 3 * CH_S * BAK__DEAD_S));
    bak__lease_free(&lease);
    ch_gather_wait(&backup);

    OK(bak_delete(store, "a", &kept));
    cr_assert_eq(ch_sim_disk_used(full_node), 0);
    bak_store_close(store);
    base_arena_free(&arena);
    return 0;
}

Test(backup_store, a_deletion_needs_no_space_and_still_keeps_backups_waiting)
{
    struct bak_key key = { 0 };
    for (int encrypted = 0; encrypted <= 1; encrypted++) {
        struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
        full_node = ch_sim_node(sim, "backups", "10.0.0.1");
        memset(key.id, 'a', BAK_KEY_ID_DIGITS);
        ch_sim_start(full_node, full_main, encrypted ? &key : NULL);
        cr_assert(ch_sim_run(sim, is_over, full_node, CH_NEVER));
        ch_sim_free(sim);
    }
}

/* ---- damage ---- */

static void damage(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = arg;
    struct bak_store *store;
    struct base_buf text = { 0 }, file = { 0 }, out = { 0 };
    uint8_t digest[BAK__DIGEST];
    char name[BAK__NAME_MAX];
    size_t stored;
    content(7, &text);
    OK(bak_store_open(env, TARGET, NULL, &store));
    OK(bak__chunk_put(store, base_buf_bytes(&text), digest, &stored));
    cr_assert(stored > 0 && stored < text.len);
    OK(bak__chunk_put(store, base_buf_bytes(&text), digest, &stored));
    cr_assert_eq(stored, 0);
    OK(bak__chunk_get(store, digest, &out));
    cr_assert(base_bytes_eq(base_buf_bytes(&text), base_buf_bytes(&out)));
    bak__chunk_name(digest, name);
    OK(bak__get(store, name, &file));
    for (size_t i = 0; i < file.len; i++) { /* each byte once, and each length */
        file.data[i] ^= 1;
        OK(bak__put(store, name, base_buf_bytes(&file)));
        file.data[i] ^= 1;
        base_buf_clear(&out);
        cr_assert_eq(base_status_drop(bak__chunk_get(store, digest, &out)), BASE_DATA_LOSS);
        OK(bak__put(store, name, base_bytes(file.data, i)));
        base_buf_clear(&out);
        cr_assert_eq(base_status_drop(bak__chunk_get(store, digest, &out)), BASE_DATA_LOSS);
    }
    OK(bak__remove(store, name));
    cr_assert_eq(base_status_drop(bak__chunk_get(store, digest, &out)), BASE_DATA_LOSS);
    base_buf_free(&text);
    base_buf_free(&file);
    base_buf_free(&out);
    bak_store_close(store);
}

Test(backup_store, damage_is_seen)
{
    /* Any changed byte, a cut file and a missing one: no backup is restored from these. */
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, damage, ch_sim_tester_env(sim), 600 * CH_S);
    ch_sim_free(sim);
}

static void newer(void *env)
{
    CH_FIBER_ENTRY();
    ProtobufCMessageUnknownField field = { 999, PROTOBUF_C_WIRE_TYPE_VARINT, 1, (uint8_t[]){ 1 } };
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    struct bak_store *store;
    bool kept;
    OK(make(env, &(struct maker){ .name = "a" }));
    OK(bak_store_open(env, TARGET, NULL, &store));
    manifest.base.unknown_fields = &field;
    manifest.base.n_unknown_fields = 1;
    OK(bak__manifest_write(store, "b", &manifest));
    cr_assert_eq(base_status_drop(bak_delete(store, "a", &kept)), BASE_FAILED_PRECONDITION);
    cr_assert_eq(chunks_on_disk(store), CHUNKS + 2);
    OK(bak_delete(store, "b", &kept));
    cr_assert_eq(chunks_on_disk(store), 0);
    bak_store_close(store);
}

static void newer_level(void *env)
{
    CH_FIBER_ENTRY();
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    struct bak_store *store;
    bool kept, there;
    OK(make(env, &(struct maker){ .name = "a" }));
    OK(bak_store_open(env, TARGET, NULL, &store));
    manifest.level = ch_program_level() + 1;
    manifest.version = ch_data_str("9.1.0");
    OK(bak__manifest_write(store, "b", &manifest));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "Install version 9.1.0", bak_delete(store, "a", &kept));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "Install version 9.1.0", bak_delete(store, "b", &kept));
    OK(bak__has(store, "backups/b", &there));
    cr_assert(there);
    OK(bak__remove(store, "backups/a"));
    FAILS(BASE_FAILED_PRECONDITION, bak__clean(store, &kept));
    cr_assert_eq(chunks_on_disk(store), CHUNKS + 2);
    bak_store_close(store);
}

Test(backup_store, nothing_is_deleted_beside_a_backup_of_a_newer_level)
{
    /* It may depend on other backups and their chunks in ways that this version does not know. */
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, newer_level, ch_sim_tester_env(sim), 600 * CH_S);
    ch_sim_free(sim);
}

Test(backup_store, a_newer_manifest_keeps_all_chunks)
{
    /* A field that this version does not know may name any of them. */
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    ch_sim_do(sim, newer, ch_sim_tester_env(sim), 600 * CH_S);
    ch_sim_free(sim);
}
