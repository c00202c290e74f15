/* master_recover.c: ends the blocks of a file whose writer is gone. Every acknowledged byte stays
 * in the file, and no other writer can add one.
 *
 * Happy path (the file has its next epoch already, so the master refuses the old writer):
 * 1. Fence every replica of every unsealed block, in parallel. Of a block with n replicas and
 *    quorum q, n-q+1 must answer. Then no append of the old writer can be acknowledged any more,
 *    and one of the replicas that answered has every acknowledged byte.
 * 2. blk__recovery_plan decides where the file ends, and how much of each block that takes.
 * 3. If fewer than q servers of a narrow block have answered, list another one, and go back to 1.
 * 4. Fill replicas that answered up to that length, until q of them (or all) have it.
 * 5. SealTail goes through the log, under the epoch. The first one decides; one of an older epoch
 *    changes nothing.
 * Failure: when too few answer, the status is UNAVAILABLE. The fences stay, and the next open goes
 * on from there. It is DATA_LOSS when all servers answer, and too many replicas are damaged. */
#include <inttypes.h>
#include <stdlib.h>

#include "chassis/event.h"
#include "chassis/trouble.h"
#include "master_int.h"
#include "state/recovery.h"

enum { GRACE_MS = 20, PROBE_MS = 400, FILL_MS = 8000, LAGGED_S = 24 * 3600 };
/* `strata status` recognizes this text. */
static const char LAGGED[] = "a last replica may have lagged";

struct tail_replica {
    uint64_t server;
    char *address;
    bool answered;
    uint64_t start, length;
};
struct tail {
    uint64_t block;
    bool narrow;
    size_t count, quorum, answered;
    size_t replaced; /* replicas at whose address another server answered */
    size_t damaged;  /* replicas that their servers doubt */
    struct tail_replica replicas[BLK_REPLICAS_MAX];
};
struct fence_call { /* to one server, for all its blocks */
    struct recover *recover;
    uint64_t server;
    char *address;
};
struct recover {
    struct blk__master *master;
    struct base_arena arena;
    uint64_t file, epoch;
    ch_time deadline;
    struct tail tails[BLK_TAIL_MAX];
    size_t tail_count;
    struct fence_call calls[BLK_TAIL_MAX * BLK_REPLICAS_MAX];
    size_t call_count, calls_over;
    bool superseded;
    struct ch_cond changed;
};

/* ---- what there is ---- */

static void add_call(struct recover *r, uint64_t server, char *address)
{
    for (size_t i = 0; i < r->call_count; i++)
        if (r->calls[i].server == server)
            return;
    r->calls[r->call_count++] = (struct fence_call){ r, server, address };
}

static BASE_MUST_CHECK struct base_status read_tail(struct recover *r, uint64_t *length)
{
    const struct blk__file *file = blk__state_file(&r->master->state, r->file);
    if (!file)
        return base_status_make(BASE_NOT_FOUND, "file %" PRIu64 " was deleted", r->file);
    if (file->epoch != r->epoch)
        return base_status_make(BASE_FAILED_PRECONDITION, "file %" PRIu64 " has a later writer now",
                                r->file);
    *length = file->length;
    for (size_t i = file->sealed_count; i < file->block_count; i++) {
        struct tail *t = &r->tails[r->tail_count++];
        const struct blk__block *block = file->blocks[i];
        t->block = block->id;
        t->narrow = blk__is_narrow(block);
        t->count = block->replica_count;
        t->quorum = file->quorum < t->count ? file->quorum : t->count;
        for (size_t k = 0; k < t->count; k++) {
            const struct blk__server *s =
                blk__state_server(&r->master->state, block->replicas[k].server);
            t->replicas[k].server = block->replicas[k].server;
            t->replicas[k].address = base_arena_strdup(&r->arena, s->address);
            add_call(r, s->id, t->replicas[k].address);
        }
    }
    return BASE_STATUS_OK;
}

/* ---- 1: fencing ---- */

static void take_answer(struct recover *r, uint64_t server, const BLK_PB(ReplicaInfo) * info)
{
    for (size_t i = 0; i < r->tail_count; i++) {
        struct tail *t = &r->tails[i];
        for (size_t k = 0; t->block == info->block && k < t->count; k++) {
            if (t->replicas[k].server != server)
                continue;
            if (info->server && info->server != server) {
                t->replaced++;
                continue;
            }
            t->damaged += info->doubtful;
            if (info->doubtful || !info->fenced)
                continue;
            t->replicas[k].answered = true;
            t->replicas[k].start = info->start;
            t->replicas[k].length = info->length;
            t->answered++;
        }
    }
}

static void fence_one(void *arg)
{
    CH_FIBER_ENTRY();
    struct fence_call *call = arg;
    struct recover *r = call->recover;
    struct base_arena arena = { 0 };
    BLK_PB(FenceRequest) *request = BLK_NEW(&arena, FenceRequest, fence_request);
    request->epoch = r->epoch;
    request->server = call->server;
    request->blocks = BASE_NEW_ARRAY(&arena, uint64_t, r->tail_count);
    for (size_t i = 0; i < r->tail_count; i++)
        for (size_t k = 0; k < r->tails[i].count; k++)
            if (r->tails[i].replicas[k].server == call->server)
                request->blocks[request->n_blocks++] = r->tails[i].block;
    struct ch_call_options options = { .deadline = r->deadline, .wait_for_ready = true };
    void *reply;
    struct base_status status =
        ch_client_call(ch_client_cache_get(r->master->peers, base_bytes_str(call->address)),
                       BLK_SERVER(FENCE), request, &options, &arena, &reply);
    if (!base_failed(status)) {
        const BLK_PB(FenceReply) *fence = reply;
        for (size_t i = 0; i < fence->n_replicas; i++)
            take_answer(r, call->server, fence->replicas[i]);
    } else {
        r->superseded = r->superseded || status.code == BASE_FAILED_PRECONDITION;
        if (!ch_cancelled())
            ch_info(r->master->env, "fence at %s: %s", call->address, base_status_text(&status));
        base_status_free(&status);
    }
    base_arena_free(&arena);
    r->calls_over++;
    ch_cond_broadcast(&r->changed);
}

/* A replaced disk may have had acknowledged bytes, so its successor's answer proves nothing. But
 * when every replica that is left has answered, waiting would find no more. */
static const struct tail *too_few(const struct recover *r)
{
    for (const struct tail *t = r->tails; t < r->tails + r->tail_count; t++)
        if (t->answered < t->count - t->quorum + 1 &&
            (t->answered == 0 || t->answered + t->replaced < t->count))
            return t;
    return 0;
}

static CH_WAITS BASE_MUST_CHECK struct base_status fence_all(struct recover *r)
{
    struct ch_gate gate;
    struct base_status status = BASE_STATUS_OK;
    ch_gate_init(&gate, r->master->env, "fence");
    for (size_t i = 0; i < r->call_count && !base_failed(status); i++)
        status = ch_gate_spawn_inherit(&gate, "fence", fence_one, &r->calls[i]);
    ch_time until = r->deadline;
    while (!base_failed(status) && r->calls_over < r->call_count) {
        if (!too_few(r) &&
            until == r->deadline) /* the rest gets a moment: more answers, less to fill */
            until = ch_in(r->master->env, GRACE_MS * CH_MS);
        enum ch_outcome outcome =
            ch_cond_wait(&r->changed, until < r->deadline ? until : r->deadline);
        if (outcome == CH_TIMEOUT)
            break;
        if (outcome != CH_OK)
            status = ch_outcome_status(outcome, "fence");
    }
    ch_gate_stop(&gate);
    const struct tail *few = too_few(r);
    if (!base_failed(status) && r->superseded)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "file %" PRIu64 " has a later writer now", r->file);
    if (!base_failed(status) && few && few->damaged > 0 &&
        few->answered + few->replaced + few->damaged == few->count) /* waiting would find no more */
        status = base_status_make(BASE_DATA_LOSS,
                                  "block %" PRIu64 ": %zu of its %zu replicas are damaged, so its "
                                  "length is not known",
                                  few->block, few->damaged, few->count);
    if (!base_failed(status) && few)
        status = base_status_make(
            BASE_UNAVAILABLE, "block %" PRIu64 ": %zu of its %zu servers answer, %zu are needed",
            few->block, few->answered, few->count, few->count - few->quorum + 1);
    return status;
}

/* ---- 2: the plan ---- */

static BASE_MUST_CHECK struct base_status plan(struct recover *r, uint64_t start,
                                               struct blk__tail_block *blocks)
{
    for (size_t i = 0; i < r->tail_count; i++) {
        struct tail *t = &r->tails[i];
        blocks[i] = (struct blk__tail_block){ .has_start = i == 0, .start = start };
        for (size_t k = 0; k < t->count; k++) {
            struct tail_replica *replica = &t->replicas[k];
            ch_debug(r->master->env,
                     "file %" PRIu64 " epoch %" PRIu64 ": block %" PRIu64 " at %s: %s, %" PRIu64
                     " bytes from %" PRIu64,
                     r->file, r->epoch, t->block, replica->address,
                     replica->answered ? "fenced" : "no answer", replica->length, replica->start);
            if (!replica->answered || replica->length == 0)
                continue;
            if (blocks[i].has_start && replica->start != blocks[i].start)
                return base_status_make(BASE_INTERNAL,
                                        "block %" PRIu64 " starts at %" PRIu64 " and at %" PRIu64,
                                        t->block, blocks[i].start, replica->start);
            blocks[i].has_start = true;
            blocks[i].start = replica->start;
            blocks[i].most = replica->length > blocks[i].most ? replica->length : blocks[i].most;
        }
    }
    if (!blk__recovery_plan(blocks, r->tail_count))
        return base_status_make(BASE_INTERNAL, "the last blocks of file %" PRIu64 " leave a gap",
                                r->file);
    return BASE_STATUS_OK;
}

/* ---- 3: widening ---- */

/* Bytes that were never acknowledged may be on one disk only, and the file is about to keep them.
 * But beside a replaced disk or a damaged replica, acknowledged bytes are no better off. */
static bool must_widen(const struct tail *t, uint64_t length)
{
    return t->narrow && length > 0 && t->answered < t->quorum && t->replaced == 0 && !t->damaged;
}

/* 0: there is none. It may share a machine with a silent server, whose disk alone may be dead. */
static uint64_t further_server(struct recover *r, const struct tail *t)
{
    uint64_t silent[BLK_REPLICAS_MAX], chosen = 0;
    struct blk__wish wish = {
        .wanted = 1, .least = 1, .avoid = silent, .random = ch_random(r->master->env)
    };
    for (size_t k = 0; k < t->count; k++) {
        uint64_t server = t->replicas[k].server;
        if (t->replicas[k].answered)
            wish.kept[wish.kept_count++] = &blk__upkeep_site(&r->master->upkeep, server)->candidate;
        else
            silent[wish.avoid_count++] = server;
    }
    blk__placement_choose(&r->master->upkeep.placement, &wish, &chosen);
    for (size_t k = 0; k < wish.avoid_count; k++)
        if (silent[k] == chosen)
            return 0;
    return chosen;
}

/* A wider block needs one more answer to its fence. So a server must show that it can give one. */
static CH_WAITS bool would_answer(struct recover *r, uint64_t server, uint64_t block)
{
    BLK_PB(GetReplicasRequest) request = STRATA__BLOCKSTORE__V1__GET_REPLICAS_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(r->master->env, PROBE_MS * CH_MS) };
    const char *address = blk__state_server(&r->master->state, server)->address;
    void *reply;
    request.blocks = &block;
    request.n_blocks = 1;
    if (base_status_drop(ch_client_call(
            ch_client_cache_get(r->master->peers, base_bytes_str(address)),
            BLK_SERVER(GET_REPLICAS), &request, &options, &r->arena, &reply)) != BASE_OK)
        return false;
    const BLK_PB(GetReplicasReply) *got = reply;
    return got->n_replicas == 1 && got->replicas[0]->server == server &&
           !got->replicas[0]->doubtful;
}

static CH_WAITS BASE_MUST_CHECK struct base_status widen(struct recover *r, const struct tail *t)
{
    BLK_PB(WidenBlock) change = STRATA__BLOCKSTORE__V1__WIDEN_BLOCK__INIT;
    if (r->master->term == 0)
        return con_log_not_leader(r->master->log);
    change.file = r->file;
    change.epoch = r->epoch;
    change.block = t->block;
    change.server = further_server(r, t);
    if (!change.server || !would_answer(r, change.server, t->block))
        return base_status_make(BASE_UNAVAILABLE,
                                "block %" PRIu64 ": %zu of its %zu servers answer, and no other "
                                "server takes a copy",
                                t->block, t->answered, t->count);
    ch_info(r->master->env, "recovery adds server %016" PRIx64 " to block %" PRIu64, change.server,
            t->block);
    return blk__master_propose(r->master, BLK_COMMAND(WIDEN, widen, &change), r->deadline, NULL);
}

/* ---- 4: filling ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status fill_one(struct recover *r, struct tail *t,
                                                            size_t to,
                                                            const struct blk__tail_block *planned)
{
    struct base_arena arena = { 0 };
    BLK_PB(FillRequest) *request = BLK_NEW(&arena, FillRequest, fill_request);
    request->block = t->block;
    request->epoch = r->epoch;
    request->start = planned->start;
    request->length = planned->length;
    request->sources = BASE_NEW_ARRAY(&arena, ProtobufCBinaryData, t->count);
    for (size_t k = 0; k < t->count; k++)
        if (t->replicas[k].answered && t->replicas[k].length >= planned->length)
            request->sources[request->n_sources++] = ch_data_str(t->replicas[k].address);
    struct ch_call_options options = { .deadline = ch_in(r->master->env, FILL_MS * CH_MS) };
    if (options.deadline > r->deadline)
        options.deadline = r->deadline;
    void *reply;
    struct base_status status = ch_client_call(
        ch_client_cache_get(r->master->peers, base_bytes_str(t->replicas[to].address)),
        BLK_SERVER(FILL), request, &options, &arena, &reply);
    if (!base_failed(status))
        t->replicas[to].length = planned->length;
    base_arena_free(&arena);
    return base_status_wrap(status, "fill block %" PRIu64 " at %s", t->block,
                            t->replicas[to].address);
}

static CH_WAITS BASE_MUST_CHECK struct base_status fill(struct recover *r, struct tail *t,
                                                        const struct blk__tail_block *planned)
{
    size_t have = 0, want = t->quorum < t->answered ? t->quorum : t->answered;
    struct base_status last = BASE_STATUS_OK;
    for (size_t k = 0; k < t->count; k++)
        have += t->replicas[k].answered && t->replicas[k].length >= planned->length;
    for (size_t k = 0; k < t->count && have < want; k++) {
        if (!t->replicas[k].answered || t->replicas[k].length >= planned->length)
            continue;
        base_status_free(&last);
        last = fill_one(r, t, k, planned);
        have += !base_failed(last);
    }
    if (have >= want)
        base_status_free(&last);
    return last;
}

/* ---- 5: the decision ---- */

static CH_WAITS BASE_MUST_CHECK struct base_status seal_tail(struct recover *r,
                                                             const struct blk__tail_block *blocks,
                                                             bool seal_file, uint64_t *length)
{
    BLK_PB(SealTail) *seal = BLK_NEW(&r->arena, SealTail, seal_tail);
    BLK_PB(Result) result;
    seal->file = r->file;
    seal->epoch = r->epoch;
    seal->seal_file = seal_file;
    seal->ends = BASE_NEW_ARRAY(&r->arena, BLK_PB(EndedBlock) *, r->tail_count);
    for (size_t i = 0; i < r->tail_count; i++) {
        seal->ends[i] = BLK_NEW(&r->arena, EndedBlock, ended_block);
        seal->ends[i]->block = r->tails[i].block;
        seal->ends[i]->length = blocks[i].length;
    }
    seal->n_ends = r->tail_count;
    BASE_TRY(blk__master_propose(r->master, BLK_COMMAND(SEAL_TAIL, seal_tail, seal), r->deadline,
                                 &result));
    *length = result.length;
    return BASE_STATUS_OK;
}

/* Rule R5: fewer servers have answered than it takes to prove the length. */
static void tell_lagged(struct recover *r, uint64_t length)
{
    struct blk__master *master = r->master;
    const struct blk__file *file = blk__state_file(&master->state, r->file);
    bool lagged = false;
    for (const struct tail *t = r->tails; t < r->tails + r->tail_count; t++)
        lagged |= t->answered < t->count - t->quorum + 1;
    if (!lagged || !file || file->name_count == 0)
        return;
    const char *text = base_arena_printf(&r->arena,
                                         "the file %s ends at byte %" PRIu64
                                         ", as on the only disk that is left of its last block; "
                                         "acknowledged writes after that may be lost",
                                         TAILQ_FIRST(&file->names)->path, length);
    ch_event(master->env, CH_LOG_WARN, "%s: %s", LAGGED, text);
    ch_trouble_ahead(master->env, LAGGED, "%s", text);
    master->lagged_until = ch_in(master->env, LAGGED_S * CH_S);
}

void blk__master_forget_lagged(struct blk__master *master)
{
    if (ch_now(master->env) >= master->lagged_until)
        ch_trouble_over(master->env, LAGGED);
}

/* *widened: a block has got another server, and nothing is decided yet. */
static CH_WAITS BASE_MUST_CHECK struct base_status recover_once(struct recover *r, bool seal_file,
                                                                uint64_t *length, bool *widened)
{
    struct blk__tail_block blocks[BLK_TAIL_MAX];
    BASE_TRY(read_tail(r, length));
    if (r->tail_count == 0 && !seal_file)
        return BASE_STATUS_OK;
    BASE_TRY(fence_all(r));
    BASE_TRY(plan(r, *length, blocks));
    for (size_t i = 0; i < r->tail_count; i++) {
        *widened = must_widen(&r->tails[i], blocks[i].length);
        if (*widened)
            return widen(r, &r->tails[i]);
    }
    for (size_t i = 0; i < r->tail_count; i++)
        if (blocks[i].length > 0)
            BASE_TRY(fill(r, &r->tails[i], &blocks[i]));
    BASE_TRY(seal_tail(r, blocks, seal_file, length));
    tell_lagged(r, *length);
    return BASE_STATUS_OK;
}

struct base_status blk__master_recover(struct blk__master *master, uint64_t file, uint64_t epoch,
                                       bool seal_file, ch_time deadline, uint64_t *length)
{
    struct recover *r = base_malloc(sizeof *r);
    struct base_status status;
    bool widened;
    do {
        *r = (struct recover){
            .master = master, .file = file, .epoch = epoch, .deadline = deadline
        };
        widened = false;
        status = recover_once(r, seal_file, length, &widened);
        base_arena_free(&r->arena);
    } while (widened && !base_failed(status));
    free(r);
    return status;
}
