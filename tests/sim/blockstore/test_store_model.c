/* A store keeps whatever it has told, wherever its process ends. After journal damage it may be in
 * doubt, but it is never sure and wrong.
 *
 * Several fibers do to a few blocks what writers, recoveries and the master do. The journal is
 * tiny, so checkpoints run all the time. A seed is a dozen lives of one store. STRATA_LOG=info
 * shows each step. */
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/sim.h"
#include "excused.h"
#include "seeds.h"
#include "server/store_int.h"
#include "test.h"

enum {
    SEEDS = 800,
    LIVES = 12,
    WORKERS = 5,
    BLOCKS_MAX = 100,
    BLOCKS_BUSY = 5, /* the latest ones get most of the work */
    BLOCK_BYTES_MAX = 200000,
    APPEND_BYTES_MAX = 24000,
    SEGMENT_BYTES_MIN = 32 << 10,
};

struct block {
    uint64_t id;
    /* What the store was asked. */
    uint64_t sent;        /* the end of all appends */
    uint64_t epochs;      /* the latest of a fence */
    uint64_t final;       /* the length that the master chose; 0: none yet */
    uint64_t generations; /* the latest of a copy */
    uint64_t unwanted;    /* generations below this one were to be removed */
    /* What it has told. */
    uint64_t length, generation;
    uint64_t fence; /* its epoch; 0: none */
    bool sealed, removed;
};

static struct world {
    uint64_t seed;
    struct ch_sim *sim;
    struct ch_sim_node *node;
    struct ch_env *env;
    struct blk__store *store;
    struct block blocks[BLOCKS_MAX + 1]; /* by id, from 1 */
    uint64_t block_count, open_from;
    bool indexed; /* the index of trailers is written now and then */
    bool damaged; /* the journal was, at some time */
    bool failing; /* the disk's syncs */
    bool failed;  /* they did, and no start has written the journal's end again since */
    bool alive;   /* false while the fibers of a dead process unwind */
    ch_time sync_max;
    uint64_t actions_left, steps_left; /* of this life */
    size_t appending;
    struct ch_cond appended;
} w;

static uint8_t pattern[BLOCK_BYTES_MAX + BLOCKS_MAX];

#define EXPECT(b, holds)                                                                          \
    do {                                                                                          \
        if (w.alive && !(holds))                                                                  \
            cr_assert(false, "seed %" PRIu64 ", block %" PRIu64 ": %s", w.seed, (b)->id, #holds); \
    } while (0)
#define SAY(b, format, ...) ch_info(w.env, "block %" PRIu64 ": " format, (b)->id, __VA_ARGS__)

static uint64_t below(uint64_t bound)
{
    return ch_sim_random(w.sim) % bound;
}

static const uint8_t *bytes_of(const struct block *b, uint64_t offset)
{
    return pattern + b->id + offset;
}

static uint64_t start_of(const struct block *b)
{
    return 1000 * b->id;
}

/* ---- the model ---- */

static bool is_wanted(const struct block *b)
{
    return b->generation >= b->unwanted;
}

/* Compares what the store says now with what it has told, and notes what is new. */
static void check(struct block *b)
{
    struct blk__replica_info info = { 0 };
    bool exists = blk__store_info(w.store, b->id, &info);
    bool doubts = exists ? info.doubtful : blk__store_doubts(w.store, b->id);
    if (!w.alive || (w.failing && blk__store_failed(w.store)))
        return;
    EXPECT(b, !blk__store_failed(w.store));
    EXPECT(b, w.damaged || !blk__store_doubts(w.store, b->id));
    EXPECT(b, info.generation <= b->generations);
    EXPECT(b, info.length <= (info.generation ? b->final : b->sent));
    /* A removed replica may come back once its block has ended. The master removes it again. */
    EXPECT(b, !b->removed || !exists || w.damaged || b->final || b->id < w.open_from);
    EXPECT(b, info.generation >= b->generation || !is_wanted(b));
    b->generation = MAX(b->generation, info.generation);
    if (!is_wanted(b))
        return;
    EXPECT(b, w.damaged || !(doubts || info.bad));
    bool excused = doubts || (info.bad && b->final); /* no recovery asks about a sealed block */
    excused_add("checks of replicas", excused, 1);
    if (excused)
        return;
    EXPECT(b, info.sealed ? info.length == b->final : info.length >= b->length && !b->sealed);
    EXPECT(b, info.length == 0 || info.start == start_of(b));
    EXPECT(b, !b->fence || info.sealed || (info.fenced && info.epoch >= b->fence));
    b->length = info.length;
    b->sealed = info.sealed;
}

/* A read may fail for a good reason, but it never returns other bytes. */
static CH_WAITS void check_read(struct block *b, bool whole)
{
    struct blk__replica_info before, after = { 0 };
    if (!blk__store_info(w.store, b->id, &before) || before.length == 0)
        return;
    uint64_t offset = whole ? 0 : below(before.length);
    size_t len = before.length - offset;
    uint8_t *got = calloc(1, len);
    bool read = base_status_drop(blk__store_read(w.store, b->id, offset, len, got)) == BASE_OK;
    blk__store_info(w.store, b->id, &after);
    bool wanted = before.generation >= b->unwanted,
         replaced = after.generation != before.generation;
    excused_add("reads", !read, 1);
    if (read)
        EXPECT(b, memcmp(got, bytes_of(b, offset), len) == 0);
    else
        EXPECT(b, !wanted || replaced || w.failing || after.bad ||
                      (after.sealed && before.length > b->final));
    free(got);
}

/* ---- what the fibers do ---- */

static void on_durable(void *arg, uint64_t end)
{
    struct block *b = arg;
    if (w.alive && !b->sealed)
        b->length = MAX(b->length, end);
    w.appending--;
    ch_cond_broadcast(&w.appended);
}

/* The writer's append, or a recovery's. The fiber does not wait until it is durable. */
static CH_WAITS void append(struct block *b, bool fill)
{
    size_t len = 1 + below(below(4) ? 3000 : APPEND_BYTES_MAX);
    if (base_status_drop(blk__store_room(w.store, len, CH_NEVER)) != BASE_OK)
        return;
    const struct blk__replica *r = blk__replica_find(w.store, b->id);
    uint64_t offset = r ? r->accepted : 0;
    if (offset + len > BLOCK_BYTES_MAX)
        return;
    struct blk__append_args args = { .block = b->id,
                                     .epoch = fill ? b->epochs : 1,
                                     .start = start_of(b),
                                     .offset = offset,
                                     .data = base_bytes(bytes_of(b, offset), len),
                                     .crc = base_crc32c(0, bytes_of(b, offset), len),
                                     .fill = fill };
    w.appending++;
    if (base_status_drop(blk__store_append(w.store, &args, on_durable, b)) != BASE_OK) {
        w.appending--;
        return;
    }
    SAY(b, "%s [%" PRIu64 ", +%zu)", fill ? "fill" : "append", offset, len);
    /* A fence holds, also as a tomb. Only the replicas of a sealed block leave none. */
    EXPECT(b, fill || !(b->fence || b->removed) || (b->final && b->unwanted));
    b->sent = MAX(b->sent, offset + len);
}

static CH_WAITS void fence(struct block *b)
{
    uint64_t epoch = ++b->epochs;
    SAY(b, "fence %" PRIu64, epoch);
    if (base_status_drop(blk__store_fence(w.store, b->id, epoch)) == BASE_OK && w.alive)
        b->fence = MAX(b->fence, epoch);
}

/* Other replicas have a say, so this one may be longer or shorter. */
static void choose_length(struct block *b)
{
    if (!b->final)
        b->final =
            b->length && below(2) ? b->length : 1 + below(MIN(b->sent + 100, BLOCK_BYTES_MAX));
}

static CH_WAITS void seal(struct block *b)
{
    choose_length(b);
    SAY(b, "seal at %" PRIu64, b->final);
    base_status_drop(blk__store_seal(w.store, b->id, b->final));
}

static CH_WAITS void copy(struct block *b)
{
    struct blk__copy *copy;
    uint64_t generation = ++b->generations;
    choose_length(b);
    SAY(b, "copy as generation %" PRIu64, generation);
    if (base_status_drop(blk__copy_begin(w.store, b->id, 1, start_of(b), b->final, generation,
                                         &copy)) != BASE_OK)
        return;
    base_status_drop(blk__copy_put(copy, base_bytes(bytes_of(b, 0), b->final)));
    if (base_status_drop(blk__copy_end(copy)) == BASE_OK && w.alive)
        b->generation = MAX(b->generation, generation);
}

static CH_WAITS void remove_replica(struct block *b)
{
    struct blk__replica_info info;
    if (!blk__store_info(w.store, b->id, &info))
        return;
    SAY(b, "remove generation %" PRIu64, info.generation);
    b->unwanted = MAX(b->unwanted, info.generation + 1);
    if (base_status_drop(blk__store_remove(w.store, b->id, info.generation)) == BASE_OK && w.alive)
        b->removed = true;
}

/* The master's answer to a heartbeat. */
static CH_WAITS void hear_master(void)
{
    while (w.open_from < w.block_count && below(2) &&
           (w.blocks[w.open_from].final || w.blocks[w.open_from].unwanted))
        w.open_from++;
    blk__store_doubt_limit(w.store, w.block_count + 1);
    blk__store_open_from(w.store, w.open_from);
}

static struct block *pick_block(void)
{
    if (w.block_count == 0 || (w.block_count < BLOCKS_MAX && below(12) == 0)) {
        w.block_count++;
        w.blocks[w.block_count] = (struct block){ .id = w.block_count, .epochs = 1 };
    }
    return &w.blocks[w.block_count -
                     below(below(5) ? MIN(w.block_count, BLOCKS_BUSY) : w.block_count)];
}

static CH_WAITS void act(struct block *b)
{
    uint64_t dice = below(100);
    if (dice < 55) {
        append(b, b->fence && below(3));
    } else if (dice < 58) { /* the end of a block, as a writer makes it */
        append(b, false);
        while (w.appending > 0)
            ch_cond_wait_always(&w.appended);
        seal(b);
    } else if (dice < 64) {
        fence(b);
    } else if (dice < 68) {
        seal(b);
    } else if (dice < 70) {
        copy(b);
    } else if (dice < 75) {
        remove_replica(b);
    } else if (dice < 78) {
        hear_master();
    } else if (dice < 80 && w.indexed) {
        blk__index_write(w.store); /* its own fiber would wait for hundreds of blocks */
    } else {
        check_read(b, false);
    }
}

static void work(void *arg)
{
    CH_FIBER_ENTRY();
    while (w.alive && !ch_cancelled()) {
        struct block *b = pick_block();
        act(b);
        check(b);
        w.actions_left -= w.actions_left > 0;
        ch_time pause = (ch_time)below(below(50) ? (uint64_t)w.sync_max : 200 * CH_MS);
        (void)!ch_sleep_until(w.env, ch_in(w.env, pause));
    }
}

static int live(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__store_options options = { .dir = "/data",
                                          .segment_bytes = SEGMENT_BYTES_MIN << (below(4) == 0),
                                          .segments = 3 + w.seed % 4,
                                          .unwritten_bytes_max = 16000 << below(5),
                                          .direct_bytes = below(3) * 2000 };
    w.env = env;
    struct base_status status = blk__store_open(env, &options, &w.store);
    if (base_failed(status)) {
        cr_assert(!w.alive || w.failing, "seed %" PRIu64 ": %s", w.seed, base_status_text(&status));
        return (int)base_status_drop(status);
    }
    w.failed = w.failing || (w.failed && !w.alive);
    for (uint64_t id = 1; id <= w.block_count; id++)
        check(&w.blocks[id]);
    for (uint64_t id = 1; id <= w.block_count; id++)
        check_read(&w.blocks[id], true);
    hear_master();
    struct ch_gather workers;
    ch_gather_init(&workers, "workers");
    for (int i = 0; i < WORKERS; i++)
        ch_gather_add(&workers, work, 0);
    ch_gather_wait(&workers);
    while (w.appending > 0)
        ch_cond_wait_always(&w.appended);
    blk__store_close(w.store);
    return 0;
}

/* ---- what happens to the store ---- */

/* Flips a bit in the head of a segment or in a batch. It spares the journal's last batch, because
 * nobody can tell damage there from a write that the power cut short. */
static void damage_journal(void)
{
    struct place {
        unsigned segment;
        size_t offset;
        uint64_t batch; /* 0: the head */
    } places[1000];
    size_t count = 0;
    uint64_t last = 0;
    char path[64];
    struct base_buf file = { 0 };
    for (unsigned segment = 0;; segment++) {
        struct blk__segment_head head;
        struct blk__batch batch;
        snprintf(path, sizeof path, "/data/journal/%04u.journal", segment);
        base_buf_clear(&file);
        if (!ch_sim_disk_peek(w.node, path, &file))
            break;
        if (file.len < BLK_PAGE || !blk__segment_head_take(file.data, &head))
            continue;
        places[count++] = (struct place){ segment, below(48) };
        for (size_t next, at = BLK_PAGE;
             blk__batch_at(base_buf_bytes(&file), head.seq, at, &batch, &next); at = next) {
            size_t bytes = BLK_BATCH_HEAD + (below(2) ? batch.body.len : MIN(batch.body.len, 100));
            places[count++] = (struct place){ segment, at + below(bytes), batch.number };
            last = MAX(last, batch.number);
        }
    }
    base_buf_free(&file);
    const struct place *place = count ? &places[below(count)] : 0;
    if (!place || place->batch == last)
        return;
    snprintf(path, sizeof path, "/data/journal/%04u.journal", place->segment);
    ch_info(ch_sim_tester_env(w.sim), "damage in %s at %zu", path, place->offset);
    ch_sim_disk_flip(w.node, path, place->offset, (uint8_t)(1 << below(8)));
    w.damaged = true;
}

static bool is_due(void *arg)
{
    return w.actions_left == 0 && w.steps_left-- == 0;
}

/* A life without actions ends during its start, or soon after. */
static void live_and_end(uint64_t actions)
{
    static const ch_time syncs[] = { 20 * CH_US, CH_MS, 10 * CH_MS, 40 * CH_MS };
    w.sync_max = syncs[below(4)];
    w.actions_left = actions;
    w.steps_left = below(150);
    w.alive = true;
    ch_sim_disk_delay(w.node, 0, w.sync_max);
    ch_sim_start(w.node, live, 0);
    cr_assert(ch_sim_run(w.sim, is_due, 0, ch_sim_now(w.sim) + 60 * CH_S),
              "seed %" PRIu64 ": the store stands still", w.seed);
    if (below(8) == 0) {
        ch_info(ch_sim_tester_env(w.sim), "syncs fail");
        w.failing = w.failed = true;
        ch_sim_disk_fail_sync(w.node, true);
        ch_sim_run(w.sim, 0, 0, ch_sim_now(w.sim) + 2 * w.sync_max);
    }
    uint64_t end = below(5);
    ch_info(ch_sim_tester_env(w.sim), "%s", end == 0 ? "stop" : end < 3 ? "kill" : "power cut");
    if (end == 0)
        ch_sim_stop(w.node);
    w.alive = w.failing = false;
    ch_sim_disk_fail_sync(w.node, false);
    if (end >= 3 || (end == 0 && below(2)))
        ch_sim_crash(w.node);
    else
        ch_sim_kill(w.node);
}

static void run(uint64_t seed)
{
    w = (struct world){ .seed = seed, .sim = ch_sim_new(seed), .open_from = 1 };
    w.node = ch_sim_node(w.sim, "server", "10.0.0.1");
    w.indexed = below(2);
    bool damages = below(2);
    for (int life = 1; life <= LIVES; life++) {
        live_and_end(life < LIVES && below(3) == 0 ? 0 : 1 + below(80));
        if (damages && !w.failed && below(4) == 0)
            damage_journal();
    }
    ch_sim_free(w.sim);
}

Test(store_model, keeps_what_it_has_told)
{
    for (uint32_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (uint8_t)base_hash(&i, sizeof i, 0);
    FOR_SEEDS (seed, 1, SEEDS)
        run(seed);
    run(308135418); /* a removal ends while a checkpoint runs */
    run(905839430); /* a segment ends with a damaged record and a damaged batch */
    cr_assert(excused_judge());
}
