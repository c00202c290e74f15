/* A backup's files from anywhere: the backup is refused or read, and nothing crashes. One whose
 * name file was changed is never whole. Some damage is done before the checksums are computed,
 * so that it reaches the code behind them. */
#include "backup/schedule.h"
#include "copy/rows.h"
#include "fuzz_sim.h"
#include "store/store.h"

#define NAME "20270101T000000Z"
#define MUST(call) BASE_ASSERT(!base_failed(call))

static struct base_arena arena;
static struct bak_store *store;

/* Appends the chunk's digest. */
static CH_WAITS void chunk_put(struct base_bytes content, struct base_buf *digests)
{
    size_t stored;
    MUST(bak__chunk_put(store, content, base_buf_extend(digests, BAK__DIGEST), &stored));
}

static CH_WAITS void maybe_damaged_put(struct base_buf *content, bool damage,
                                       struct base_buf *digests)
{
    if (damage)
        fuzz_damage(content);
    chunk_put(base_buf_keep(&arena, content), digests);
}

static const char *chunk_name(const struct base_buf *digests, size_t i)
{
    char *name = base_arena_alloc(&arena, BAK__NAME_MAX);
    bak__chunk_name(digests->data + i * BAK__DIGEST, name);
    return name;
}

/* Returns whether it is changed. */
static CH_WAITS bool object_damage(const char *name)
{
    struct base_buf bytes = { 0 };
    MUST(bak__get(store, name, &bytes));
    struct base_bytes before = base_bytes_dup(&arena, base_buf_bytes(&bytes));
    fuzz_damage(&bytes);
    MUST(bak__put(store, name, base_buf_bytes(&bytes)));
    return !base_bytes_eq(before, base_buf_keep(&arena, &bytes));
}

enum damage { NOTHING, ROWS, MANIFEST, CHUNK_FILE, NAME_FILE, DAMAGES };

/* Leaves the digests of its chunk and of its manifest. */
static CH_WAITS void backup_write(enum damage damage, struct base_buf *digests)
{
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    bak_part part = STRATA__BACKUP__V1__PART__INIT, *parts = &part;
    struct base_buf bytes = { 0 };
    bak__row_put(&bytes, BASE_BYTES_LIT("a"), BASE_BYTES_LIT("first"));
    bak__row_put(&bytes, BASE_BYTES_LIT("b"), BASE_BYTES_LIT("second"));
    part.rows = 2;
    part.bytes = bytes.len;
    maybe_damaged_put(&bytes, damage == ROWS, digests);
    part.name = ch_data_str("projects/p/databases/d");
    part.chunks = ch_data_of(base_buf_bytes(digests));
    manifest.begun_us = 1800000000000000;
    manifest.parts = &parts;
    manifest.n_parts = 1;
    ch_proto_encode(&manifest.base, &bytes);
    maybe_damaged_put(&bytes, damage == MANIFEST, digests);
    MUST(
        bak__put(store, "backups/" NAME, base_bytes_str(strrchr(chunk_name(digests, 1), '/') + 1)));
}

static CH_WAITS bool try_backup(void)
{
    struct base_buf digests = { 0 };
    enum damage damage = (enum damage)fuzz_below(DAMAGES);
    MUST(bak_store_open(ch_fiber_env(), "/backups", NULL, &store));
    backup_write(damage, &digests);
    bool changed = damage == NAME_FILE && object_damage("backups/" NAME);
    if (damage == CHUNK_FILE) /* some bits of a compressed file mean nothing */
        object_damage(chunk_name(&digests, fuzz_below(2)));
    bool whole = base_status_drop(bak_verify(store, NAME, &(struct bak_options){ 0 })) == BASE_OK;
    BASE_ASSERT(damage == NOTHING ? whole : !(changed && whole));
    for (size_t i = 0; i < 2; i++)
        MUST(bak__remove(store, chunk_name(&digests, i)));
    bak_store_close(store);
    base_buf_free(&digests);
    return whole;
}

static bool parse_schedule(struct base_bytes bytes)
{
    struct bak_plan plan;
    return base_status_drop(bak_plan_decode(bytes, BASE_BYTES_EMPTY, &arena, &plan)) == BASE_OK;
}

static bool try_schedule(void)
{
    bak_schedule schedule = STRATA__BACKUP__V1__SCHEDULE__INIT;
    struct base_buf bytes = { 0 };
    schedule.target = ch_data_str("/backups");
    schedule.every_s = 3600;
    schedule.keep_s = 86400;
    ch_proto_encode(&schedule.base, &bytes);
    fuzz_damage(&bytes);
    return fuzz_exact(base_buf_keep(&arena, &bytes), parse_schedule);
}

static bool one_round(void)
{
    CH_FIBER_ENTRY();
    bool accepted = fuzz_below(8) ? try_backup() : try_schedule();
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_sim_main(argc, argv, one_round);
}
