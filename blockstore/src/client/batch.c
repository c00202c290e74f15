/* batch.c: see batch.h.
 *
 * The first read opens a batch and yields. If others have joined by then, a fiber of the batch
 * makes the call, so that each read can leave at its own deadline. The last read to leave cancels
 * the call and frees the batch. */
#include "batch.h"

#include <sys/param.h>

#include "chassis/sync.h"
#include "chassis/trace.h"
#include "chassis/usage.h"
#include "chassis/version.h"

enum { LEVEL = 4 };

struct blk__batch {
    LIST_ENTRY(blk__batch) link;
    bool open; /* it is in the batcher's list */
    struct ch_client *server;
    /* The server accounts and admits a call by these two, so all its reads have the same. */
    const struct ch_account *account;
    enum ch_criticality criticality;
    BLK_PB(ReadRequest) reads[BLK_BATCH_READS_MAX];
    size_t count, waiting;
    ch_time deadline; /* the latest of its reads' */
    struct ch_gate gate;
    struct ch_done done;
    struct base_status status;
    const BLK_PB(ReadBatchReply) * reply; /* NULL: no call was made, or it failed */
    struct base_arena arena;
    struct base_buf spans;
};

void blk__batcher_init(struct blk__batcher *batcher, struct ch_env *env)
{
    *batcher = (struct blk__batcher){ .env = env };
    batcher->batched = ch_counter(env, "strata_blockstore_reads_batched_total", "",
                                  "reads that shared a call with others");
}

static struct blk__batch *find_or_open(struct blk__batcher *batcher, struct ch_client *server)
{
    const struct ch_context *context = ch_context_current();
    enum ch_criticality criticality = context ? context->criticality : CH_DEFAULT;
    struct blk__batch *batch;
    LIST_FOREACH(batch, &batcher->open, link)
    {
        if (batch->server == server && batch->account == ch_account_current() &&
            batch->criticality == criticality && batch->count < BLK_BATCH_READS_MAX)
            return batch;
    }
    batch = base_malloc(sizeof *batch);
    *batch = (struct blk__batch){
        .open = true, .server = server, .account = ch_account_current(), .criticality = criticality
    };
    ch_gate_init(&batch->gate, batcher->env, "batch of reads");
    LIST_INSERT_HEAD(&batcher->open, batch, link);
    return batch;
}

static void close_batch(struct blk__batch *batch)
{
    if (batch->open)
        LIST_REMOVE(batch, link);
    batch->open = false;
}

static void call_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__batch *batch = arg;
    BLK_PB(ReadBatchRequest) request = STRATA__BLOCKSTORE__V1__READ_BATCH_REQUEST__INIT;
    BLK_PB(ReadRequest) * reads[BLK_BATCH_READS_MAX];
    struct ch_call_options options = { .deadline = batch->deadline };
    void *reply = NULL;
    close_batch(batch);
    for (size_t i = 0; i < batch->count; i++)
        reads[i] = &batch->reads[i];
    request.reads = reads;
    request.n_reads = batch->count;
    ch_context_share(ch_context_current());
    batch->status = ch_client_call(batch->server, BLK_SERVER(READ_BATCH), &request, &options,
                                   &batch->arena, &reply);
    batch->reply = reply;
    if (ch_spans())
        base_buf_set(&batch->spans, base_buf_bytes(ch_spans()));
    ch_done_set(&batch->done);
}

static CH_WAITS void lead(struct blk__batch *batch)
{
    ch_yield();
    if (batch->count > 1 && base_status_drop(ch_gate_spawn_inherit(&batch->gate, "batch of reads",
                                                                   call_main, batch)) == BASE_OK)
        return;
    close_batch(batch);
    ch_done_set(&batch->done);
}

static CH_WAITS void leave(struct blk__batch *batch)
{
    if (--batch->waiting > 0)
        return;
    close_batch(batch);
    ch_gate_stop(&batch->gate);
    base_status_free(&batch->status);
    base_arena_free(&batch->arena);
    base_buf_free(&batch->spans);
    free(batch);
}

struct base_status blk__batch_read(struct blk__batcher *batcher, struct ch_client *server,
                                   const BLK_PB(ReadRequest) * request, ch_time deadline,
                                   uint8_t *out, bool *served)
{
    *served = false;
    if (!request->unchecked || request->length > BLK_BATCH_READ_BYTES_MAX ||
        ch_cell_level(batcher->env) < LEVEL)
        return BASE_STATUS_OK;
    deadline = ch_context_deadline(deadline);
    struct blk__batch *batch = find_or_open(batcher, server);
    size_t index = batch->count++;
    batch->reads[index] = *request;
    batch->deadline = MAX(batch->deadline, deadline);
    batch->waiting++;
    if (index == 0)
        lead(batch);
    enum ch_outcome outcome = ch_done_wait(&batch->done, deadline);
    struct base_status status = outcome == CH_OK
                                    ? base_status_copy(&batch->status)
                                    : base_status_inner(ch_outcome_status(outcome, "ReadBatch"));
    ch_spans_copy(ch_spans(), base_buf_bytes(&batch->spans));
    const BLK_PB(ReadBatchReply) *reply = batch->reply;
    if (!base_failed(status) && reply && index < reply->n_data &&
        reply->data[index].len == request->length) {
        memcpy(out, reply->data[index].data, request->length);
        *served = true;
        ch_count(batcher->batched, 1);
    }
    leave(batch);
    return status;
}
