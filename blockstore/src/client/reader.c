/* reader.c: reads a file, also while it is written.
 *
 * Invariants:
 * 1. A read that must know where a growing file ends asks the master for its blocks, then their
 *    servers for lengths. It asks both after it began, so it sees every append acknowledged before.
 *    A read below a known end needs neither.
 * 2. A reader returns only bytes of sealed blocks or below a durable length (durable.c), because
 *    these never go away.
 * 3. The server checks bytes against their checksum, and the reader checks them again. It goes to
 *    another replica when one is damaged, short, slow or unreachable (fetch.c). */
#include <inttypes.h>
#include <stdlib.h>

#include "chassis/sim.h"
#include "client_int.h"
#include "durable.h"

enum {
    POLL_MS = 2,      /* before asking again for an end that is not certain */
    ATTEMPT_MS = 400, /* patience with one replica while there is another */
    SILENT_MS = 50,   /* at first, with a server that is known to be late or down */
    REFRESH_S = 10,   /* between layouts that a read could do without */
    REFRESH_MS = 50,  /* patience with the master then */
    PARALLEL = 4,     /* pieces of one read fetched at once */
};

struct rblock {
    uint64_t id, start, length; /* length: final when sealed, else the known durable length */
    bool sealed, started;       /* started: `start` is known */
    const BLK_PB(Block) * told; /* by the master */
};
struct layout {
    struct base_arena arena;
    struct rblock *blocks;
    size_t count;
    uint64_t length; /* durable, of the file */
    bool sealed;
    uint32_t refs;
};
struct blk_reader {
    struct blk_client *client;
    struct ch_env *env;
    char *path;
    uint64_t file;
    struct layout *layout; /* the known blocks; replaced as a whole */
    uint32_t spread;       /* chooses among equal servers */
    ch_time refresh_from;
    struct ch_mutex looking;
};

static void layout_unref(struct layout *layout)
{
    if (layout && --layout->refs == 0) {
        base_arena_free(&layout->arena);
        free(layout);
    }
}

/* ---- the layout ---- */

static void note_servers(struct blk_client *client, const BLK_PB(Block) * block)
{
    struct blk__healths *healths = &client->fetcher.healths;
    for (size_t i = 0; i < block->n_replicas; i++) {
        const BLK_PB(Replica) *replica = block->replicas[i];
        blk__health_locate(healths, replica->server, ch_bytes_of(replica->address));
        if (replica->silent)
            blk__health_note(healths, replica->server, BLK_LATE, ch_now(client->env));
    }
}

static void take_block(struct blk_client *client, struct rblock *block, const BLK_PB(Block) * in,
                       bool first_unsealed)
{
    *block = (struct rblock){ .id = in->id,
                              .start = in->start,
                              .length = in->sealed ? in->length : 0,
                              .sealed = in->sealed,
                              .started = in->sealed || first_unsealed,
                              .told = in };
    note_servers(client, in);
    for (size_t i = 0; i < in->n_parts; i++)
        note_servers(client, in->parts[i]);
}

static CH_WAITS BASE_MUST_CHECK struct base_status fetch_layout(struct blk_reader *reader,
                                                                ch_time deadline,
                                                                struct layout **out)
{
    struct layout *layout = base_calloc(1, sizeof *layout);
    layout->refs = 1;
    BLK_PB(GetLayoutRequest) request;
    void *reply = NULL;
    strata__blockstore__v1__get_layout_request__init(&request);
    request.path = ch_data_str(reader->path);
    request.file = reader->file;
    struct base_status status = blk__call_master(reader->client, BLK_MASTER(GET_LAYOUT), &request,
                                                 deadline, &layout->arena, &reply);
    const BLK_PB(GetLayoutReply) *in = reply;
    for (size_t i = 0; !base_failed(status) && i < in->n_blocks; i++)
        status = blk__block_check(in->blocks[i]);
    if (base_failed(status)) {
        layout_unref(layout);
        return status;
    }
    bool unsealed_seen = false;
    layout->blocks = BASE_NEW_ARRAY(&layout->arena, struct rblock, in->n_blocks);
    layout->sealed = in->sealed;
    for (size_t i = 0; i < in->n_blocks; i++) {
        take_block(reader->client, &layout->blocks[layout->count++], in->blocks[i], !unsealed_seen);
        unsealed_seen = unsealed_seen || !in->blocks[i]->sealed;
        if (in->blocks[i]->sealed)
            layout->length = in->blocks[i]->start + in->blocks[i]->length;
    }
    reader->file = in->file;
    *out = layout;
    return status;
}

/* ---- where a growing file ends ---- */

struct ask { /* a question to one replica of an unsealed block */
    struct blk_reader *reader;
    struct rblock *block;
    struct base_bytes address;
    uint64_t server;
    ch_time deadline;
    bool answered, exists;
    uint64_t start, length, committed;
};

static void ask_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct ask *ask = arg;
    struct base_arena arena = { 0 };
    BLK_PB(GetReplicasRequest) request;
    void *reply;
    strata__blockstore__v1__get_replicas_request__init(&request);
    request.n_blocks = 1;
    request.blocks = &ask->block->id;
    struct ch_call_options options = { .deadline = ask->deadline };
    struct base_status status = BASE_STATUS_OK;
    if (ask->address.len == 0)
        status = base_status_make(BASE_UNAVAILABLE, "no address");
    else
        status = ch_client_call(ch_client_cache_get(ask->reader->client->peers, ask->address),
                                BLK_SERVER(GET_REPLICAS), &request, &options, &arena, &reply);
    if (!base_failed(status)) {
        const BLK_PB(GetReplicasReply) *got = reply;
        if (got->n_replicas == 1 && !got->replicas[0]->doubtful &&
            (!got->replicas[0]->server || got->replicas[0]->server == ask->server)) {
            ask->answered = true;
            ask->exists = got->replicas[0]->exists && got->replicas[0]->length > 0;
            ask->start = got->replicas[0]->start;
            ask->length = got->replicas[0]->length;
            ask->committed = got->replicas[0]->committed;
        }
    }
    base_status_free(&status);
    base_arena_free(&arena);
}

/* Computes the file's durable length from the answers for its unsealed blocks. True: no
 * acknowledged byte can lie beyond it. */
static bool judge_tail(struct layout *layout, size_t first, struct ask *asks, uint64_t *length)
{
    uint64_t low = layout->length, high = layout->length;
    size_t at = 0;
    bool certain = true;
    for (size_t i = first; i < layout->count; i++) {
        struct rblock *block = &layout->blocks[i];
        uint64_t lengths[BLK_REPLICAS_MAX], committed = 0;
        size_t answered = 0;
        for (size_t k = 0; k < block->told->n_replicas; k++, at++) {
            if (!asks[at].answered)
                continue;
            lengths[answered++] = asks[at].length;
            committed = asks[at].committed > committed ? asks[at].committed : committed;
            if (asks[at].exists && !block->started) {
                block->started = true;
                block->start = asks[at].start;
            }
        }
        struct blk__durable durable = blk__durable_length(
            lengths, answered, block->told->n_replicas, block->told->quorum, committed);
        block->length = durable.low;
        if (durable.high == UINT64_MAX || (durable.high > 0 && !block->started)) {
            certain = false;
            continue;
        }
        if (!block->started)
            continue;
        /* A block begins only when all bytes before it are acknowledged, so these are durable, as
         * are its own up to durable.low. */
        if (block->start + durable.low > low)
            low = block->start + durable.low;
        if (block->start + durable.high > high)
            high = block->start + durable.high;
    }
    *length = low;
    return certain && low >= high;
}

/* `hurried`: gives silent servers only a moment, because the others may be enough. */
static CH_WAITS BASE_MUST_CHECK struct base_status ask_tail(struct blk_reader *reader,
                                                            struct layout *layout, size_t first,
                                                            bool hurried, ch_time deadline,
                                                            bool *certain)
{
    struct ch_gather gather;
    struct ask asks[BLK_TAIL_MAX * BLK_REPLICAS_MAX];
    size_t n = 0;
    ch_gather_init(&gather, "ask lengths");
    for (size_t i = first; i < layout->count; i++) {
        for (size_t k = 0; k < layout->blocks[i].told->n_replicas; k++) {
            if (n == BLK_TAIL_MAX * BLK_REPLICAS_MAX)
                return base_status_make(BASE_INTERNAL, "%s has too many unsealed blocks",
                                        reader->path);
            const BLK_PB(Replica) *replica = layout->blocks[i].told->replicas[k];
            bool soon = hurried && blk__health_of(&reader->client->fetcher.healths, replica->server,
                                                  ch_now(reader->env)) != BLK_WELL;
            ch_time patience = ch_in(reader->env, (soon ? SILENT_MS : ATTEMPT_MS) * CH_MS);
            asks[n] = (struct ask){ .reader = reader,
                                    .block = &layout->blocks[i],
                                    .address = ch_bytes_of(replica->address),
                                    .server = replica->server,
                                    .deadline = patience < deadline ? patience : deadline };
            ch_gather_add(&gather, ask_main, &asks[n++]);
        }
    }
    ch_gather_wait(&gather);
    *certain = judge_tail(layout, first, asks, &layout->length);
    return ch_cancelled() ? base_status_make(BASE_CANCELLED, "read of %s", reader->path)
                          : BASE_STATUS_OK;
}

/* Keeps what was known to be durable: maybe fewer servers answered this time. */
static void keep_known(struct layout *layout, const struct layout *old)
{
    if (layout->length < old->length)
        layout->length = old->length;
    for (size_t i = 0; i < layout->count; i++) {
        struct rblock *block = &layout->blocks[i];
        for (size_t k = 0; k < old->count && !block->sealed; k++) {
            if (old->blocks[k].id != block->id || old->blocks[k].length <= block->length)
                continue;
            block->length = old->blocks[k].length;
            block->start = old->blocks[k].start;
            block->started = old->blocks[k].started;
        }
    }
}

/* A block begins where all bytes before it were acknowledged, so some replica of the block before
 * it reaches that far. */
static void close_gaps(struct layout *layout)
{
    for (size_t i = 0; i + 1 < layout->count; i++) {
        struct rblock *block = &layout->blocks[i];
        for (size_t k = i + 1; k < layout->count && !block->sealed && block->started; k++) {
            const struct rblock *next = &layout->blocks[k];
            if (next->started && next->start > block->start) {
                if (next->start - block->start > block->length)
                    block->length = next->start - block->start;
                break;
            }
        }
    }
}

/* Fetches the layout anew. *certain: its length was the file's end at some moment since this call
 * began. */
static CH_WAITS BASE_MUST_CHECK struct base_status look_once(struct blk_reader *reader,
                                                             bool hurried, ch_time deadline,
                                                             bool *certain)
{
    struct layout *layout;
    struct base_status status = fetch_layout(reader, deadline, &layout);
    if (base_failed(status))
        return status;
    size_t first = 0;
    while (first < layout->count && layout->blocks[first].sealed)
        first++;
    *certain = true;
    if (first < layout->count && !layout->sealed)
        status = ask_tail(reader, layout, first, hurried, deadline, certain);
    if (base_failed(status)) {
        layout_unref(layout);
        return status;
    }
    if (reader->layout)
        keep_known(layout, reader->layout);
    close_gaps(layout);
    layout_unref(reader->layout);
    reader->layout = layout;
    return status;
}

/* Asks until the end is certain or `enough` bytes are known to be durable. */
static CH_WAITS BASE_MUST_CHECK struct base_status look(struct blk_reader *reader, uint64_t enough,
                                                        ch_time deadline)
{
    enum ch_outcome outcome = ch_mutex_lock(&reader->looking, deadline);
    if (outcome != CH_OK)
        return ch_outcome_status(outcome, "read");
    struct base_status status = BASE_STATUS_OK;
    bool certain = false, hurried = true;
    while (!base_failed(status) && !certain &&
           !(reader->layout && reader->layout->length >= enough)) {
        status = look_once(reader, hurried, deadline, &certain);
        hurried = false;
        if (!base_failed(status) && !certain && reader->layout->length < enough) {
            outcome = ch_sleep_until(reader->env, ch_in(reader->env, POLL_MS * CH_MS));
            if (outcome == CH_CANCELLED)
                status = ch_outcome_status(outcome, "read");
            else if (ch_now(reader->env) >= deadline)
                status = base_status_make(BASE_UNAVAILABLE,
                                          "%s: too few blockservers answer to tell its length",
                                          reader->path);
        }
    }
    ch_mutex_unlock(&reader->looking);
    return base_status_wrap(status, "read %s", reader->path);
}

/* ---- reading ---- */

struct piece {
    struct blk_reader *reader;
    struct blk__fetch fetch;
    uint64_t offset; /* in the block */
    size_t len;
    uint8_t *out;
    struct base_status status;
};

static CH_WAITS void report_bad(struct blk_reader *reader, uint64_t block, uint64_t server)
{
    BLK_PB(ReportBadRequest) request;
    strata__blockstore__v1__report_bad_request__init(&request);
    request.block = block;
    request.server = server;
    request.reason = ch_data_str("its bytes do not match their checksum");
    base_status_drop(blk__tell_master(reader->client, BLK_MASTER(REPORT_BAD), &request,
                                      ch_in(reader->env, ATTEMPT_MS * CH_MS))); /* a hint */
}

/* Fetches the layout of a sealed file again, now and then. Else a reader would go on computing a
 * part that repair has long made anew. */
static CH_WAITS void refresh(struct blk_reader *reader)
{
    bool certain;
    if (!reader->layout->sealed || ch_now(reader->env) < reader->refresh_from)
        return;
    reader->refresh_from = ch_in(reader->env, REFRESH_S * CH_S);
    base_status_drop(look_once(reader, true, ch_in(reader->env, REFRESH_MS * CH_MS), &certain));
}

static void piece_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct piece *p = arg;
    p->status = blk__fetch_block(&p->fetch, p->offset, p->len, p->out);
    if (p->fetch.bad_block)
        report_bad(p->reader, p->fetch.bad_block, p->fetch.bad_server);
    if (p->fetch.detour && !base_failed(p->status))
        refresh(p->reader);
}

/* Cuts [offset, offset+len), which lies below the layout's length, into pieces. */
static size_t cut_pieces(struct blk_reader *reader, const struct layout *layout, uint64_t offset,
                         uint8_t *data, size_t len, struct blk__fetch how, struct piece *pieces,
                         size_t max, size_t *covered)
{
    size_t n = 0;
    size_t most =
        ch_sim_threshold(reader->env, "blockstore read bytes", 1 << 10, BLK_MESSAGE_BYTES);
    *covered = 0;
    for (size_t i = layout->count;
         i-- > 0;) { /* two blocks may have the same byte: the later one gives it */
        const struct rblock *b = &layout->blocks[i];
        if (!b->started || b->length == 0 || offset < b->start || offset >= b->start + b->length)
            continue;
        uint64_t in = offset - b->start;
        size_t left = b->length - in < len ? b->length - in : len;
        for (size_t k = i + 1; k < layout->count; k++) /* a later block takes over */
            if (layout->blocks[k].started && layout->blocks[k].length &&
                layout->blocks[k].start > offset && layout->blocks[k].start - offset < left)
                left = layout->blocks[k].start - offset;
        how.block = b->told;
        while (left > 0 && n < max) {
            size_t take = left < most ? left : most;
            pieces[n++] = (struct piece){ reader, how, in, take, data, BASE_STATUS_OK };
            in += take;
            data += take;
            left -= take;
            *covered += take;
        }
        break;
    }
    return n;
}

/* Reads a few pieces of one block. */
static CH_WAITS BASE_MUST_CHECK struct base_status read_some(struct blk_reader *reader,
                                                             uint64_t offset, uint8_t *data,
                                                             size_t len, struct blk__fetch how,
                                                             size_t *got)
{
    struct piece pieces[PARALLEL];
    struct layout *layout = reader->layout;
    layout->refs++;
    how.fetcher = &reader->client->fetcher;
    how.spread = reader->spread;
    size_t n = cut_pieces(reader, layout, offset, data, len, how, pieces, PARALLEL, got);
    struct base_status status = BASE_STATUS_OK;
    if (n == 0)
        status = base_status_make(BASE_UNAVAILABLE, "no known block contains the offset %" PRIu64,
                                  offset);
    if (n == 1) {
        piece_main(&pieces[0]);
    } else if (n > 1) {
        ch_sim_probe(reader->env, "blockstore pieces read in parallel");
        struct ch_gather gather;
        ch_gather_init(&gather, "read pieces");
        for (size_t i = 0; i < n; i++)
            ch_gather_add(&gather, piece_main, &pieces[i]);
        ch_gather_wait(&gather);
    }
    for (size_t i = 0; i < n; i++) {
        if (!base_failed(status))
            status = pieces[i].status;
        else
            base_status_free(&pieces[i].status);
    }
    layout_unref(layout);
    return status;
}

struct base_status blk_read(struct blk_reader *reader, uint64_t offset, void *data, size_t len,
                            ch_time deadline, size_t *got)
{
    uint8_t *out = data;
    struct base_status status = BASE_STATUS_OK;
    *got = 0;
    if (len > UINT64_MAX - offset)
        return base_status_make(BASE_INVALID_ARGUMENT, "read %s: %zu bytes at %" PRIu64,
                                reader->path, len, offset);
    if (offset + len > reader->layout->length && !reader->layout->sealed)
        status = look(reader, offset + len, deadline);
    uint64_t end = reader->layout->length < offset + len ? reader->layout->length : offset + len;
    int tries = 0;
    while (!base_failed(status) && offset + *got < end) {
        size_t part = 0;
        struct blk__fetch how = { .deadline = deadline, .old_layout = tries == 0 };
        status = read_some(reader, offset + *got, out + *got, end - offset - *got, how, &part);
        if (!base_failed(status)) {
            *got += part;
            tries = 0;
        } else if (++tries <= 3 && ch_now(reader->env) < deadline && !ch_cancelled()) {
            /* The blocks may have changed: sealed, repaired, moved or coded. */
            bool certain;
            struct base_status why = status;
            status = look_once(reader, true, deadline, &certain);
            if (base_failed(status)) {
                base_status_free(&status);
                status = why;
                break;
            }
            base_status_free(&why);
        }
    }
    if (base_failed(status))
        *got = 0;
    return base_status_wrap(status, "read %s at %" PRIu64, reader->path, offset);
}

struct base_status blk_read_record(struct blk_reader *reader, uint64_t offset, void *data,
                                   size_t len, bool (*is_whole)(struct base_bytes record),
                                   ch_time deadline)
{
    size_t got;
    struct blk__fetch how = {
        .deadline = deadline, .unchecked = true, .damaged_too = !is_whole, .old_layout = true
    };
    size_t done = 0;
    while (reader->layout->sealed && done < len &&
           base_status_drop(read_some(reader, offset + done, (uint8_t *)data + done, len - done,
                                      how, &got)) == BASE_OK)
        done += got;
    if (done == len && (!is_whole || is_whole(base_bytes(data, len))))
        return BASE_STATUS_OK;
    BASE_TRY(blk_read(reader, offset, data, len, deadline, &got));
    if (got == len && (!is_whole || is_whole(base_bytes(data, len))))
        return BASE_STATUS_OK;
    return base_status_make(BASE_DATA_LOSS, "there is no whole record at %llu",
                            (unsigned long long)offset);
}

struct base_status blk_reader_length(struct blk_reader *reader, ch_time deadline, uint64_t *length)
{
    struct base_status status = BASE_STATUS_OK;
    if (!reader->layout->sealed)
        status = look(reader, UINT64_MAX, deadline);
    *length = reader->layout->length;
    return status;
}

struct base_status blk_open_read(struct blk_client *client, const char *path, ch_time deadline,
                                 struct blk_reader **out)
{
    struct blk_reader *reader = base_calloc(1, sizeof *reader);
    reader->client = client;
    reader->env = client->env;
    reader->path = base_strdup(path);
    reader->spread = (uint32_t)ch_random(client->env);
    struct base_status status = fetch_layout(reader, deadline, &reader->layout);
    if (base_failed(status))
        blk_reader_close(reader);
    else
        *out = reader;
    return status;
}

void blk_reader_close(struct blk_reader *reader)
{
    layout_unref(reader->layout);
    free(reader->path);
    free(reader);
}
