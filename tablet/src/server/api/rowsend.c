/* rowsend.c: see rowsend.h. */
#include "rowsend.h"

#include "chassis/leave.h"
#include "chassis/proto.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "engine/chunk_wire.h"
#include "error_details.h"

typedef Google__Bigtable__V2__ReadRowsResponse__CellChunk cell_chunk;

#define RESET GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_RESET_ROW
#define COMMIT GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__ROW_STATUS_COMMIT_ROW

void tab_large_rows_init(struct tab_large_rows *rows, struct ch_env *env, uint64_t bytes_max)
{
    rows->env = env;
    ch_sem_init(&rows->places, bytes_max > TAB_ROW_PLACE ? bytes_max / TAB_ROW_PLACE : 1);
    ch_sem_init(&rows->larger, 1);
}

void tab_row_sender_init(struct tab_row_sender *sender, struct tab_large_rows *rows,
                         struct ch_call *call, bool parts)
{
    *sender = (struct tab_row_sender){ .rows = rows, .call = call, .parts = parts };
}

/* Forgets the row that was being joined. */
static void let_go(struct tab_row_sender *sender)
{
    base_buf_free(&sender->row);
    base_buf_free(&sender->key);
    if (sender->has_place)
        ch_sem_release(&sender->rows->places, 1);
    if (sender->larger)
        ch_sem_release(&sender->rows->larger, 1);
    sender->has_place = sender->larger = false;
}

void tab_row_sender_destroy(struct tab_row_sender *sender)
{
    let_go(sender);
}

/* ---- joining a row ---- */

static CH_WAITS struct base_status acquire(struct tab_row_sender *sender, struct ch_sem *sem,
                                           bool *has)
{
    if (*has)
        return BASE_STATUS_OK;
    ch_time asked = ch_call_deadline(sender->call),
            most = ch_in(sender->rows->env, TAB_ROW_WAIT_S * CH_S);
    enum ch_outcome outcome =
        CH_TRACE_WAIT("memory for large rows", ch_sem_acquire(sem, 1, asked < most ? asked : most));
    *has = outcome == CH_OK;
    return *has ? BASE_STATUS_OK
                : ch_outcome_status(outcome, "waiting for memory that other large rows hold");
}

static CH_WAITS struct base_status add_part(struct tab_row_sender *sender,
                                            const Google__Bigtable__V2__ReadRowsResponse *message)
{
    size_t size = sender->row.len + ch_proto_size(&message->base);
    /* Only a row's first chunk has its key. A message that ends in a row has no other row. */
    if (message->n_chunks && message->chunks[0]->row_key.len)
        base_buf_set(&sender->key, ch_bytes_of(message->chunks[0]->row_key));
    if (size > TAB_ROW_BYTES_MAX)
        return tab_large_row_error(sender->call, base_buf_bytes(&sender->key));
    struct base_status status = acquire(sender, &sender->rows->places, &sender->has_place);
    if (!base_failed(status) && size > TAB_ROW_PLACE)
        status = acquire(sender, &sender->rows->larger, &sender->larger);
    if (!base_failed(status))
        ch_proto_encode(&message->base, &sender->row);
    return status;
}

/* ---- sending it ---- */

struct sending {
    struct ch_call *call;
    struct base_buf *row;
    struct base_status status;
    struct ch_done done;
};

static void send_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct sending *sending = arg;
    sending->status = ch_call_send_encoded(sending->call, sending->row);
    ch_done_set(&sending->done);
}

static bool others_wait(const struct tab_large_rows *rows, const struct tab_claim *claim)
{
    return (rows && (rows->places.waiters.first || rows->larger.waiters.first)) ||
           (claim && tab_claim_is_wanted(claim));
}

/* `rows` and `claim` are what the call holds meanwhile. Each may be NULL. */
static CH_WAITS struct base_status send_or_cut(struct ch_call *call, struct base_buf *message,
                                               ch_time since, const struct tab_large_rows *rows,
                                               const struct tab_claim *claim)
{
    struct sending sending = { .call = call, .row = message };
    struct ch_gather gather;
    bool cut = false;
    ch_gather_init(&gather, "large row");
    ch_gather_add(&gather, send_fiber, &sending);
    for (ch_time until = since + TAB_ROW_TAKEN_S * CH_S;
         !cut && ch_done_wait(&sending.done, until) == CH_TIMEOUT;
         until = ch_in(ch_fiber_env(), CH_S))
        cut = others_wait(rows, claim);
    if (cut)
        ch_gate_cancel(&gather.gate);
    ch_gather_wait(&gather);
    if (!cut || !base_failed(sending.status))
        return sending.status;
    base_status_free(&sending.status);
    return base_status_make(
        BASE_CANCELLED,
        "the client did not take a large row within %d s, and others wait for its memory",
        TAB_ROW_TAKEN_S);
}

struct base_status tab_send_in_turn(struct ch_call *call, const struct tab_claim *claim,
                                    const ProtobufCMessage *message)
{
    struct base_buf encoded = { 0 };
    ch_proto_encode(message, &encoded);
    struct base_status status = send_or_cut(call, &encoded, claim->since, NULL, claim);
    base_buf_free(&encoded);
    return status;
}

/* Only protobuf-c's encoding can wait for the call's status, which saves a packet. For a few chunks
 * that is worth more than the faster encoding. */
static CH_WAITS struct base_status send_message(
    struct tab_row_sender *sender, const Google__Bigtable__V2__ReadRowsResponse *message)
{
    enum { FEW_CHUNKS = 64 };
    struct ch_env *env = sender->rows->env;
    if (message->n_chunks <= ch_sim_threshold(env, "tablet chunks sent lazily", 1, FEW_CHUNKS))
        return ch_call_send_lazily(sender->call, message);
    struct base_buf encoded = {};
    ch_sim_probe(env, "tablet chunks encoded without descriptors");
    tab_chunks_encode(message, &encoded);
    struct base_status status = ch_call_send_encoded(sender->call, &encoded);
    base_buf_free(&encoded);
    return status;
}

struct base_status tab_row_sender_send(struct tab_row_sender *sender,
                                       const Google__Bigtable__V2__ReadRowsResponse *message)
{
    if (message->n_chunks) {
        ch_call_set_resumable(sender->call);
        const cell_chunk *last = message->chunks[message->n_chunks - 1];
        sender->in_row = last->row_status_case != COMMIT && last->row_status_case != RESET;
        if (last->row_status_case == RESET && !sender->parts) /* the client has seen no part */
            return tab_row_sender_reset(sender);
    }
    if (sender->parts || (!sender->in_row && sender->row.len == 0))
        return sender->claim && sender->claim->has_turn
                   ? tab_send_in_turn(sender->call, sender->claim, &message->base)
                   : send_message(sender, message);
    struct base_status status = add_part(sender, message);
    if (base_failed(status) || sender->in_row)
        return status;
    ch_sim_probe(sender->rows->env, "tablet large row joined");
    status = send_or_cut(sender->call, &sender->row, ch_now(sender->rows->env), sender->rows,
                         sender->claim);
    let_go(sender);
    return status;
}

struct base_status tab_row_sender_reset(struct tab_row_sender *sender)
{
    bool sent = sender->parts && sender->in_row;
    let_go(sender);
    sender->in_row = false;
    if (!sent)
        return BASE_STATUS_OK;
    cell_chunk chunk = GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__CELL_CHUNK__INIT;
    cell_chunk *chunks = &chunk;
    Google__Bigtable__V2__ReadRowsResponse message = GOOGLE__BIGTABLE__V2__READ_ROWS_RESPONSE__INIT;
    chunk.row_status_case = RESET;
    chunk.reset_row = true;
    message.n_chunks = 1;
    message.chunks = &chunks;
    return ch_call_send(sender->call, &message);
}
