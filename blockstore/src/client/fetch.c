/* fetch.c: see fetch.h.
 *
 * A fetch is a race of sources. A direct source has the wanted bytes themselves. Any other has the
 * same range of another part. The race ends with one direct answer, or with answers of as many
 * parts as the block has data parts. It asks the best sources, and only as many as would end it. It
 * asks further ones for those that fail or are late. A late one may still win.
 *
 * Small reads of one server that begin in the same turn of the loop share a call, because a call
 * costs both sides more than a read from the page cache. */
#include "fetch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "base/codec.h"
#include "chassis/combine.h"
#include "chassis/degraded.h"
#include "chassis/sim.h"
#include "code.h"

enum {
    PATIENCE_MS = 400, /* then a source is late, whatever the budget of hedges says */
    DIRECT = BLK_PARTS_MAX,
    SOURCES_MAX = (BLK_PARTS_MAX + 1) * BLK_REPLICAS_MAX,
};

enum progress { FAILED, LATE, ASKED, ANSWERED }; /* by growing hope */

struct source {
    struct race *race;
    const BLK_PB(Replica) * replica;
    uint64_t block, offset;
    uint32_t part; /* or DIRECT */
    uint32_t rank; /* the least is asked first */
    enum progress progress;
    ch_time deadline;
    struct base_bytes data;
};
struct race {
    struct blk__fetch *fetch;
    size_t len;
    uint8_t *out;           /* a direct source may put its answer there itself */
    struct source *sources; /* by rank */
    size_t count, asked;
    ch_time asked_at; /* of the latest */
    struct blk__hedge *hedge;
    bool hedged, missed; /* missed: a server lacks its replica */
    struct base_status error;
    struct base_arena arena;
    struct ch_gather calls;
    struct ch_cond changed;
};
struct blk__batcher {
    UT_hash_handle hh;
    struct ch_client_cache *peers;
    struct ch_combiner combiner;
    char address[];
};

void blk__fetcher_init(struct blk__fetcher *fetcher, struct ch_env *env,
                       struct ch_client_cache *peers, const char *near)
{
    const char *colon = near ? strrchr(near, ':') : NULL;
    *fetcher = (struct blk__fetcher){ .env = env, .peers = peers };
    ch_gate_init(&fetcher->batches, env, "batches of reads");
    if (colon)
        snprintf(fetcher->host, sizeof fetcher->host, "%.*s:", (int)(colon - near), near);
    fetcher->failovers = ch_counter(env, "strata_blockstore_read_failovers_total", "",
                                    "reads retried at another replica");
    fetcher->hedges = ch_counter(env, "strata_blockstore_read_hedges_total", "",
                                 "Slow reads that were also sent to another replica");
    fetcher->rebuilds = ch_counter(env, "strata_blockstore_read_rebuilds_total", "",
                                   "reads reconstructed from a coded block");
    fetcher->batched = ch_counter(env, "strata_blockstore_reads_batched_total", "",
                                  "reads that shared a call with others");
}

void blk__fetcher_free(struct blk__fetcher *fetcher)
{
    ch_gate_stop(&fetcher->batches);
    struct blk__batcher *batcher = fetcher->batchers, *next;
    HASH_CLEAR(hh, fetcher->batchers);
    for (; batcher; batcher = next) {
        next = batcher->hh.next;
        free(batcher);
    }
    blk__healths_free(&fetcher->healths);
}

struct base_status blk__block_check(const BLK_PB(Block) * block)
{
    bool good = block->n_replicas <= BLK_REPLICAS_MAX && block->n_parts <= BLK_PARTS_MAX;
    if (block->n_parts || block->data_parts)
        good = good && block->length && block->data_parts && block->data_parts < block->n_parts;
    for (size_t i = 0; i < block->n_parts; i++)
        good = good && block->parts[i]->n_replicas <= BLK_REPLICAS_MAX;
    if (good)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "block %" PRIu64 " has impossible numbers of replicas or parts",
                            block->id);
}

/* ---- batches ---- */

struct batched_read {
    struct ch_combined call;
    uint8_t *out;
    size_t len;
    bool served;
};

/* A single read is not served, because only Read tells why one fails. */
static CH_WAITS struct base_status send_batch(void *self, struct ch_combined_message *message)
{
    const struct blk__batcher *batcher = self;
    BLK_PB(ReadBatchRequest) request = STRATA__BLOCKSTORE__V1__READ_BATCH_REQUEST__INIT;
    BLK_PB(ReadBatchReply) * reply;
    message->results = BASE_NEW_ARRAY(message->arena, ProtobufCMessage *, message->count);
    message->result_count = request.n_reads = message->count;
    if (message->count == 1)
        return BASE_STATUS_OK;
    request.reads = (BLK_PB(ReadRequest) **)message->ops;
    message->options.no_retry = false;
    BASE_TRY(ch_client_call(ch_client_cache_get(batcher->peers, base_bytes_str(batcher->address)),
                            BLK_SERVER(READ_BATCH), &request, &message->options, message->arena,
                            (void **)&reply));
    for (size_t i = 0; i < MIN(message->count, reply->n_data); i++) {
        struct batched_read *read = (struct batched_read *)message->calls[i];
        if (read && reply->data[i].len == read->len) {
            memcpy(read->out, reply->data[i].data, read->len);
            read->served = true;
        }
    }
    return BASE_STATUS_OK;
}

static struct ch_combiner *combiner_of(struct blk__fetcher *fetcher, struct base_bytes address)
{
    static const struct ch_combiner_kind kind = { .waits_for = "a shared call to the blockserver",
                                                  .ops_max = BLK_BATCH_READS_MAX,
                                                  .send = send_batch,
                                                  .windowless = true };
    struct blk__batcher *batcher;
    HASH_FIND(hh, fetcher->batchers, address.data, address.len, batcher);
    if (!batcher) {
        batcher = base_calloc(1, sizeof *batcher + address.len + 1);
        memcpy(batcher->address, address.data, address.len);
        batcher->peers = fetcher->peers;
        ch_combiner_init(&batcher->combiner, &kind, batcher, fetcher->env, &fetcher->batches);
        HASH_ADD_KEYPTR(hh, fetcher->batchers, batcher->address, address.len, batcher);
    }
    return &batcher->combiner;
}

/* ---- sources ---- */

/* Healthy before others, then direct before computed, then this host, then by distance. */
static uint32_t rank_of(const struct blk__fetcher *fetcher, const BLK_PB(Replica) * replica,
                        uint32_t part)
{
    ch_time now = ch_now(fetcher->env);
    bool here = fetcher->host[0] && base_bytes_starts_with(ch_bytes_of(replica->address),
                                                           base_bytes_str(fetcher->host));
    bool degraded = !here && ch_degraded_at(fetcher->env, ch_bytes_of(replica->address));
    return (uint32_t)(degraded ? BLK_DOWN : blk__health_of(&fetcher->healths, replica->server, now))
               << 16 |
           (uint32_t)(part != DIRECT) << 8 |
           (here ? 0 : 1 + blk__health_distance(&fetcher->healths, replica->server, now));
}

static void add_sources(struct race *race, const BLK_PB(Block) * block, uint64_t offset,
                        uint32_t part)
{
    for (size_t i = 0; i < block->n_replicas; i++) {
        const BLK_PB(Replica) *replica =
            block->replicas[(race->fetch->spread + i) % block->n_replicas];
        if (replica->address.len == 0)
            continue;
        uint32_t rank = rank_of(race->fetch->fetcher, replica, part);
        size_t at = race->count++;
        for (; at > 0 && race->sources[at - 1].rank > rank; at--)
            race->sources[at] = race->sources[at - 1];
        race->sources[at] = (struct source){ race, replica, block->id, offset, part, rank };
    }
}

static void note_failure(const struct source *source, enum base_code code)
{
    struct blk__fetch *fetch = source->race->fetch;
    struct blk__fetcher *fetcher = fetch->fetcher;
    uint64_t server = source->replica->server;
    ch_count(fetcher->failovers, 1);
    if (code == BASE_UNAVAILABLE) {
        fetch->detour = true;
        if (!blk__health_has_left(&fetcher->healths, server, ch_bytes_of(source->replica->address)))
            blk__health_note(&fetcher->healths, server, BLK_DOWN, ch_now(fetcher->env));
    } else if (code == BASE_DEADLINE_EXCEEDED && source->deadline < fetch->deadline) {
        blk__health_note(&fetcher->healths, server, BLK_LATE, ch_now(fetcher->env));
    } else if (code == BASE_NOT_FOUND) {
        source->race->missed = fetch->detour = true;
    } else if (code == BASE_DATA_LOSS) {
        fetch->bad_block = source->block;
        fetch->bad_server = server;
    }
}

/* DATA_LOSS: the bytes were damaged on the server's disk, or in transit. */
static CH_WAITS BASE_MUST_CHECK struct base_status source_read(struct source *source)
{
    struct race *race = source->race;
    struct blk__fetcher *fetcher = race->fetch->fetcher;
    struct base_bytes address = ch_bytes_of(source->replica->address);
    BLK_PB(ReadRequest) request = STRATA__BLOCKSTORE__V1__READ_REQUEST__INIT;
    struct ch_call_options options = { .deadline = source->deadline };
    BLK_PB(ReadReply) * read;
    request.block = source->block;
    request.offset = source->offset;
    request.length = (uint32_t)race->len;
    request.unchecked = race->fetch->unchecked;
    request.damaged_too = race->fetch->damaged_too;
    uint8_t *out = source->part == DIRECT ? race->out : base_arena_alloc(&race->arena, race->len);
    struct batched_read batched = { { &request.base, .arena = &race->arena }, out, race->len };
    batched.call.deadline = ch_context_deadline(source->deadline);
    /* A batch has no checksums, so it is for callers that check the bytes themselves. */
    if (request.unchecked && race->len <= BLK_BATCH_READ_BYTES_MAX)
        BASE_TRY(base_status_inner(ch_combine(combiner_of(fetcher, address), &batched.call)));
    if (batched.served) {
        source->data = base_bytes(out, race->len);
        ch_count(fetcher->batched, 1);
        return BASE_STATUS_OK;
    }
    BASE_TRY(ch_client_call(ch_client_cache_get(fetcher->peers, address), BLK_SERVER(READ),
                            &request, &options, &race->arena, (void **)&read));
    source->data = ch_bytes_of(read->data);
    if (read->data.len != race->len || base_crc32c(0, read->data.data, race->len) != read->crc)
        return base_status_make(
            BASE_DATA_LOSS, "block %" PRIu64 " at %" PRIu64 ": the reply was damaged in transit",
            source->block, source->offset);
    return BASE_STATUS_OK;
}

static void ask_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct source *source = arg;
    struct race *race = source->race;
    struct blk__fetcher *fetcher = race->fetch->fetcher;
    ch_time begin = ch_now(fetcher->env);
    struct base_status status = source_read(source);
    ch_time now = ch_now(fetcher->env);
    source->progress = base_failed(status) ? FAILED : ANSWERED;
    if (!base_failed(status)) {
        blk__health_note(&fetcher->healths, source->replica->server, BLK_WELL, now);
        if (race->hedge == &fetcher->small)
            blk__health_took(&fetcher->healths, source->replica->server, now - begin, now);
    } else if (ch_cancelled()) {
        base_status_free(&status);
    } else {
        note_failure(source, status.code);
        /* The bytes are not lost while a server that may have them does not answer. */
        bool away =
            race->error.code == BASE_UNAVAILABLE || race->error.code == BASE_DEADLINE_EXCEEDED;
        if (away && status.code == BASE_DATA_LOSS) {
            base_status_free(&status);
        } else {
            base_status_free(&race->error);
            race->error = status;
        }
    }
    ch_cond_signal(&race->changed);
}

/* ---- the race ---- */

/* Whether the sources that have come at least so far would end the race. */
static bool enough(const struct race *race, enum progress least)
{
    uint32_t parts = 0;
    for (size_t i = 0; i < race->asked; i++)
        if (race->sources[i].progress >= least)
            parts |= 1u << race->sources[i].part;
    return parts >> DIRECT ||
           (parts && (uint32_t)__builtin_popcount(parts) >= race->fetch->block->data_parts);
}

/* The servers of a cell on one computer share its cores and its disk, so a hedge gains nothing.
 * There the first call runs on the caller's fiber, which saves two turns of the loop. */
static bool goes_alone(const struct race *race, const struct source *source)
{
    return source == race->sources && source->part == DIRECT &&
           base_bytes_starts_with(ch_bytes_of(source->replica->address), BASE_BYTES_LIT("127.")) &&
           !blk__health_in_doubt(&race->fetch->fetcher->healths, source->replica->server);
}

static CH_WAITS void ask_enough(struct race *race)
{
    while (race->asked < race->count && !enough(race, ASKED)) {
        struct source *source = &race->sources[race->asked++];
        source->progress = ASKED;
        race->asked_at = ch_now(race->fetch->fetcher->env);
        source->deadline = race->fetch->deadline;
        if (race->count == 1) {
            ask_main(source);
        } else if (goes_alone(race, source)) {
            ch_sim_probe(race->fetch->fetcher->env, "blockstore read on the caller's fiber");
            source->deadline = MIN(source->deadline, race->asked_at + PATIENCE_MS * CH_MS);
            ask_main(source);
        } else {
            ch_gather_add(&race->calls, ask_main, source);
        }
    }
}

/* Stops counting on the sources that owe an answer, if the budget allows. It costs nothing to give
 * up on a server that is in doubt anyway. */
static void hedge(struct race *race, bool overdue)
{
    struct blk__fetcher *fetcher = race->fetch->fetcher;
    bool costs = false;
    for (size_t i = 0; i < race->asked && !overdue; i++)
        costs |= race->sources[i].progress == ASKED &&
                 !blk__health_in_doubt(&fetcher->healths, race->sources[i].replica->server);
    if (costs && !blk__hedge_take(race->hedge))
        return;
    race->hedged |= costs;
    ch_count(fetcher->hedges, 1);
    for (size_t i = 0; i < race->asked; i++)
        if (race->sources[i].progress == ASKED)
            race->sources[i].progress = LATE;
}

/* Returns when the race is won or hopeless. Each call ends at the deadline by itself. */
static CH_WAITS void run(struct race *race)
{
    struct ch_env *env = race->fetch->fetcher->env;
    for (ask_enough(race); !enough(race, ANSWERED) && enough(race, LATE); ask_enough(race)) {
        bool more = race->asked < race->count;
        ch_time due = race->asked_at + PATIENCE_MS * CH_MS, until = CH_NEVER;
        ch_time late = ch_in(env, blk__hedge_after(race->hedge));
        if (more)
            until = MIN(due, late);
        else if (race->missed && race->fetch->old_layout)
            until = due;
        enum ch_outcome outcome = ch_cond_wait(&race->changed, until);
        if (outcome == CH_CANCELLED || (outcome == CH_TIMEOUT && !more))
            return;
        if (outcome == CH_TIMEOUT && !enough(race, ANSWERED))
            hedge(race, until == due);
    }
}

/* Takes the bytes of a race that is won, and notes the servers that were overtaken. */
static void finish(struct race *race, uint32_t part, ch_time begin, uint8_t *out)
{
    struct blk__fetcher *fetcher = race->fetch->fetcher;
    const uint8_t *parts[DIRECT + 1] = { 0 };
    ch_time now = ch_now(fetcher->env);
    bool later_won = false, overtaken = false;
    for (size_t i = race->asked; i-- > 0;) {
        const struct source *source = &race->sources[i];
        if (source->progress == ANSWERED)
            parts[source->part] = source->data.data;
        later_won |= source->progress == ANSWERED;
        if (source->progress == LATE && later_won) {
            blk__health_note(&fetcher->healths, source->replica->server, BLK_LATE, now);
            overtaken = true;
        }
    }
    if (overtaken)
        ch_sim_probe(fetcher->env, "blockstore hedged read won");
    blk__hedge_note(race->hedge, now - begin, race->hedged && overtaken);
    if (parts[DIRECT]) {
        if (parts[DIRECT] != out)
            memcpy(out, parts[DIRECT], race->len);
        return;
    }
    blk__code_part(race->fetch->block->data_parts, parts, part, race->len, out);
    ch_count(fetcher->rebuilds, 1);
    race->fetch->detour = true;
}

static uint64_t part_bytes(const BLK_PB(Block) * block)
{
    return blk__part_bytes(block->length, block->data_parts);
}

/* A block that is not coded counts as its own part 0. */
static CH_WAITS BASE_MUST_CHECK struct base_status race_for(struct blk__fetch *fetch, uint32_t part,
                                                            uint64_t offset, size_t len,
                                                            uint8_t *out)
{
    const BLK_PB(Block) *block = fetch->block;
    struct source sources[SOURCES_MAX];
    struct race race = { .fetch = fetch, .len = len, .out = out, .sources = sources };
    struct base_status status = BASE_STATUS_OK;
    ch_time begin = ch_now(fetch->fetcher->env);
    race.hedge = len <= BLK_CHUNK_BYTES ? &fetch->fetcher->small : &fetch->fetcher->large;
    ch_gather_init(&race.calls, "read a replica");
    add_sources(&race, block, part ? part * part_bytes(block) + offset : offset, DIRECT);
    for (uint32_t i = 0; i < block->n_parts; i++)
        add_sources(&race, block->parts[i], offset, i == part ? DIRECT : i);
    run(&race);
    if (enough(&race, ANSWERED))
        finish(&race, part, begin, out);
    else if (ch_cancelled())
        status = base_status_make(BASE_CANCELLED, "read of block %" PRIu64, block->id);
    else if (base_failed(race.error))
        status = base_status_copy(&race.error);
    else
        status = base_status_make(BASE_UNAVAILABLE,
                                  "too few servers of block %" PRIu64 " are known", block->id);
    ch_gate_stop(&race.calls.gate);
    base_status_free(&race.error);
    base_arena_free(&race.arena);
    return status;
}

/* ---- blocks and parts ---- */

struct base_status blk__fetch_block(struct blk__fetch *fetch, uint64_t offset, size_t len,
                                    uint8_t *out)
{
    if (fetch->block->n_parts == 0)
        return race_for(fetch, 0, offset, len, out);
    uint64_t each = part_bytes(fetch->block);
    for (size_t done = 0, some; done < len; done += some) {
        uint64_t at = offset + done;
        some = MIN(len - done, each - at % each);
        BASE_TRY(race_for(fetch, (uint32_t)(at / each), at % each, some, out + done));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS BASE_MUST_CHECK struct base_status fetch_data(struct blk__fetch *fetch,
                                                              uint32_t part, uint64_t offset,
                                                              size_t len, uint8_t *out)
{
    uint64_t at = part * part_bytes(fetch->block) + offset, end = fetch->block->length;
    size_t inside = at < end ? MIN(len, end - at) : 0;
    memset(out + inside, 0, len - inside);
    return blk__fetch_block(fetch, at, inside, out);
}

struct base_status blk__fetch_part(struct blk__fetch *fetch, uint32_t part, uint64_t offset,
                                   size_t len, uint8_t *out)
{
    uint32_t data = fetch->block->data_parts;
    if (part < data)
        return fetch_data(fetch, part, offset, len, out);
    if (fetch->block->n_replicas == 0)
        return race_for(fetch, part, offset, len, out);
    /* The block is being coded, so there may be too few parts yet. */
    const uint8_t *parts[BLK_PARTS_MAX] = { 0 };
    struct base_status status = BASE_STATUS_OK;
    uint8_t *bytes = base_malloc(data * len);
    for (uint32_t i = 0; i < data && !base_failed(status); i++) {
        parts[i] = bytes + i * len;
        status = fetch_data(fetch, i, offset, len, bytes + i * len);
    }
    if (!base_failed(status))
        blk__code_part(data, parts, part, len, out);
    free(bytes);
    return status;
}
