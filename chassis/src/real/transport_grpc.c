/* transport_grpc.c: calls over gRPC C core on the env's completion queue: functions that both sides
 * share. The client's half is in transport_grpc_client.c, the server's in transport_grpc_server.c;
 * the invariants are in transport_grpc_int.h.
 *
 * Happy path of an operation: fill grpc_ops, then ch__op_start, which takes a reference for the
 * tag. ch__op_wait parks the fiber. The loop takes the tag off the queue and runs op_run, which
 * ends the wait and drops the reference. Failure: gRPC reports a dead call by ok = 0 on every
 * outstanding tag. Nothing is retried here. */
#include "env_real.h"
#include "shared_clock.h"
#include "transport_grpc_int.h"

#include <stdlib.h>
#include <string.h>

#include "base/sanitizer.h"

enum { GIVEN_BYTES_MIN = 64 << 10 }; /* smaller messages are copied */

static void grpc_state_free(void *ext)
{
    struct ch__grpc *grpc = ext;
    while (grpc->pool) {
        struct ch_tcall *call = grpc->pool;
        grpc->pool = call->next;
        base_arena_free(&call->arena);
        grpc_metadata_array_destroy(&call->initial);
        grpc_metadata_array_destroy(&call->trailing);
        free(call);
    }
    ch__credentials_free(&grpc->credentials);
    free(grpc->gone);
    free(grpc);
}

struct ch__grpc *ch__grpc_of(struct ch_env *env)
{
    if (env->ext[CH_EXT_RPC])
        return env->ext[CH_EXT_RPC];
    struct ch__grpc *grpc = ch__env_ext(env, CH_EXT_RPC, sizeof(*grpc), grpc_state_free);
    grpc->env = env;
    grpc->cq = ch_env_cq(env);
    grpc->arm.arm_next = grpc->arm.arm_prev = &grpc->arm;
    ch_gate_init(&grpc->gate, env, "rpc watch");
    return grpc;
}

/* ---- calls and their pool ---- */

static void op_run(struct ch_tag *tag, bool ok)
{
    struct ch__op *op = (struct ch__op *)tag;
    op->done = true;
    op->ok = ok;
    if (op->waiter && !op->waiter->ended) /* a cancel may have ended it already */
        ch_wait_end(op->waiter, CH_OK);
    ch__tcall_unref(op->call);
}

struct ch_tcall *ch__tcall_new(struct ch__grpc *grpc, bool server)
{
    struct ch_tcall *call = grpc->pool;
    if (call) {
        grpc->pool = call->next;
        grpc->pooled--;
    } else {
        call = base_calloc(1, sizeof(*call));
        grpc_metadata_array_init(&call->initial);
        grpc_metadata_array_init(&call->trailing);
    }
    ch_env_hold(grpc->env);
    call->grpc = grpc;
    call->server = server;
    call->refs = 1;
    call->send = call->recv = call->status = (struct ch__op){ .tag.run = op_run, .call = call };
    return call;
}

/* Resets a call to what ch__tcall_new expects. Members that are not cleared here keep their
 * memory. */
static void tcall_recycle(struct ch_tcall *call)
{
    struct ch__grpc *grpc = call->grpc;
    grpc_metadata_array initial = call->initial, trailing = call->trailing;
    struct base_arena arena = call->arena;
    ch_env_release(grpc->env);
    base_arena_reset(&arena);
    initial.count = trailing.count = 0;
    if (BASE_ASAN || grpc->pooled >= CH__POOLED_CALLS_MAX) {
        base_arena_free(&arena);
        grpc_metadata_array_destroy(&initial);
        grpc_metadata_array_destroy(&trailing);
        free(call);
        return;
    }
    size_t kept_out = sizeof(call->out), out_at = offsetof(struct ch_tcall, out);
    memset(call, 0, out_at);
    memset((char *)call + out_at + kept_out, 0, sizeof(*call) - out_at - kept_out);
    call->initial = initial;
    call->trailing = trailing;
    call->arena = arena;
    call->next = grpc->pool;
    grpc->pool = call;
    grpc->pooled++;
}

void ch__tcall_ref(struct ch_tcall *call)
{
    call->refs++;
}

void ch__tcall_unref(struct ch_tcall *call)
{
    BASE_ASSERT(call->refs > 0);
    if (--call->refs)
        return;
    ch__grpc_unlist_arm(call);
    ch_timer_clear(&call->expiry);
    if (call->message)
        grpc_byte_buffer_destroy(call->message);
    ch__metadata_free(call->out, call->out_count);
    ch__metadata_free(call->headers, call->header_count);
    if (call->server)
        grpc_call_details_destroy(&call->request);
    else
        grpc_slice_unref(call->details);
    if (call->call)
        grpc_call_unref(call->call);
    if (call->channel)
        ch__grpc_channel_leave(call);
    tcall_recycle(call);
}

void ch__tcall_cut(struct ch_tcall *call)
{
    call->cancelled = true;
    if (call->server)
        grpc_call_cancel_with_status(call->call, GRPC_STATUS_UNAVAILABLE,
                                     "the server ended the call", NULL);
    else
        grpc_call_cancel(call->call, NULL);
}

bool ch__op_start(struct ch_tcall *call, struct ch__op *op, const grpc_op *ops, size_t count)
{
    op->done = false;
    op->ok = false;
    grpc_call_error error = grpc_call_start_batch(call->call, ops, count, &op->tag, NULL);
    if (error != GRPC_CALL_OK)
        return false;
    ch__tcall_ref(call);
    return true;
}

bool ch__op_wait(struct ch__op *op, bool always, const char *what)
{
    while (!op->done) {
        struct ch_wait_node node = { 0 };
        op->waiter = &node;
        enum ch_outcome outcome = ch_wait_on(NULL, &node, CH_NEVER, always, what);
        op->waiter = NULL;
        if (outcome == CH_CANCELLED) {
            ch__tcall_cut(op->call);
            always = true;
        }
    }
    return op->ok;
}

/* ---- messages ---- */

grpc_byte_buffer *ch__message_of(struct base_bytes bytes)
{
    grpc_slice slice = grpc_slice_from_copied_buffer((const char *)bytes.data, bytes.len);
    grpc_byte_buffer *buffer = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
    return buffer;
}

static void append_slices(const grpc_slice_buffer *slices, struct base_buf *out)
{
    base_buf_reserve(out, slices->length);
    for (size_t i = 0; i < slices->count; i++)
        base_buf_put(out, GRPC_SLICE_START_PTR(slices->slices[i]),
                     GRPC_SLICE_LENGTH(slices->slices[i]));
}

struct base_status ch__message_take(grpc_byte_buffer *buffer, size_t bytes_max,
                                    struct base_buf *out)
{
    struct base_status status = BASE_STATUS_OK;
    const grpc_slice_buffer *slices = &buffer->data.raw.slice_buffer;
    switch (buffer->data.raw.compression) {
    case GRPC_COMPRESS_NONE:
        append_slices(slices, out);
        break;
    case GRPC_COMPRESS_DEFLATE:
    case GRPC_COMPRESS_GZIP: {
        struct base_buf packed = { 0 };
        append_slices(slices, &packed);
        status = ch__inflate(base_buf_bytes(&packed), bytes_max, out);
        base_buf_free(&packed);
        break;
    }
    default:
        status = base_status_make(BASE_UNIMPLEMENTED, "unknown message compression %d",
                                  (int)buffer->data.raw.compression);
    }
    grpc_byte_buffer_destroy(buffer);
    return status;
}

/* ---- metadata, peers, deadlines ---- */

size_t ch__metadata_fill(grpc_metadata *out, const struct ch_metadata *pairs, size_t count)
{
    if (count > CH__METADATA_OUT_MAX)
        count = CH__METADATA_OUT_MAX;
    for (size_t i = 0; i < count; i++) {
        out[i].key = grpc_slice_from_copied_string(pairs[i].key);
        out[i].value =
            grpc_slice_from_copied_buffer((const char *)pairs[i].value.data, pairs[i].value.len);
    }
    return count;
}

void ch__metadata_free(grpc_metadata *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        grpc_slice_unref(out[i].key);
        grpc_slice_unref(out[i].value);
    }
}

grpc_arg ch__grpc_timeout_arg(const char *key, int ms)
{
    return ch__grpc_arg(key, ch__shared_clock_joined() ? INT32_MAX : ms);
}

gpr_timespec ch__gpr_deadline(struct ch_env *env, ch_time deadline)
{
    if (deadline == CH_NEVER)
        return gpr_inf_future(GPR_CLOCK_MONOTONIC);
    ch_time left = deadline - ch_now(env);
    return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                        gpr_time_from_nanos(left > 0 ? left : 0, GPR_TIMESPAN));
}

/* ---- streams, both sides ---- */

static struct base_status call_over(const struct ch_tcall *call, const char *what)
{
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED, "%s: cancelled", what);
    return base_status_make(call->server ? BASE_CANCELLED : BASE_UNAVAILABLE,
                            "%s: the call is over", what);
}

/* Adds the initial metadata to the first batch of a call. */
static size_t add_initial(struct ch_tcall *call, grpc_op *ops)
{
    if (call->initial_sent)
        return 0;
    call->initial_sent = true;
    ops[0] = (grpc_op){ .op = GRPC_OP_SEND_INITIAL_METADATA,
                        .data.send_initial_metadata = {
                            .count = call->server ? call->header_count : call->out_count,
                            .metadata = call->server ? call->headers : call->out } };
    return 1;
}

static CH_WAITS struct base_status send_buffer(struct ch_tcall *call, grpc_byte_buffer *buffer)
{
    grpc_op ops[3];
    memset(ops, 0, sizeof(ops));
    size_t count = add_initial(call, ops);
    ops[count++] =
        (grpc_op){ .op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = buffer };
    if (call->close_with_next && !call->close_sent)
        ops[count++] = (grpc_op){ .op = GRPC_OP_SEND_CLOSE_FROM_CLIENT };
    call->close_sent = call->close_with_next;
    bool ok =
        ch__op_start(call, &call->send, ops, count) && ch__op_wait(&call->send, false, "rpc send");
    grpc_byte_buffer_destroy(buffer);
    return ok ? BASE_STATUS_OK : call_over(call, "send");
}

static void close_with_next(struct ch_tcall *call)
{
    call->close_with_next = true;
}

struct base_status ch__grpc_send(struct ch_tcall *call, struct base_bytes message)
{
    return ch_cancelled() ? call_over(call, "send") : send_buffer(call, ch__message_of(message));
}

/* gRPC frees the memory when the last byte is sent. */
static grpc_byte_buffer *message_given(struct base_buf *message)
{
    if (message->len < GIVEN_BYTES_MIN)
        return ch__message_of(base_buf_bytes(message));
    grpc_slice slice =
        grpc_slice_new_with_user_data(message->data, message->len, free, message->data);
    grpc_byte_buffer *buffer = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
    *message = (struct base_buf){ 0 };
    return buffer;
}

static CH_WAITS struct base_status send_given(struct ch_tcall *call, struct base_buf *message)
{
    return ch_cancelled() ? call_over(call, "send") : send_buffer(call, message_given(message));
}

/* `sent` (may be NULL) goes in the same batch, so that a window update shares its write. */
static CH_WAITS struct base_status receive(struct ch_tcall *call, grpc_byte_buffer *sent,
                                           struct base_buf *message, bool *end)
{
    *end = false;
    if (ch_cancelled())
        return call_over(call, "recv");
    grpc_op ops[4];
    memset(ops, 0, sizeof(ops));
    size_t count = call->server && !sent ? 0 : add_initial(call, ops);
    if (sent)
        ops[count++] =
            (grpc_op){ .op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = sent };
    if (!call->server && !call->initial_asked) {
        call->initial_asked = true;
        ops[count++] =
            (grpc_op){ .op = GRPC_OP_RECV_INITIAL_METADATA,
                       .data.recv_initial_metadata.recv_initial_metadata = &call->initial };
    }
    ops[count++] =
        (grpc_op){ .op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &call->message };
    bool ok = ch__op_start(call, &call->recv, ops, count) &&
              ch__op_wait(&call->recv, false, "rpc receive");
    grpc_byte_buffer *buffer = call->message;
    call->message = NULL;
    if (call->server)
        ch__grpc_arm_close_soon(call);
    if (buffer && ok)
        return base_status_wrap(ch__message_take(buffer, call->bytes_max, message), "receive");
    if (buffer)
        grpc_byte_buffer_destroy(buffer);
    if (!ok && (call->server || ch_cancelled()))
        return call_over(call, "receive");
    *end = true;
    return BASE_STATUS_OK;
}

struct base_status ch__grpc_recv(struct ch_tcall *call, struct base_buf *message, bool *end)
{
    return receive(call, NULL, message, end);
}

static CH_WAITS struct base_status exchange(struct ch_tcall *call, struct base_buf *message,
                                            bool *end)
{
    grpc_byte_buffer *sent = message_given(message);
    if (message->cap > GIVEN_BYTES_MIN)
        base_buf_free(message);
    base_buf_clear(message);
    struct base_status status = receive(call, sent, message, end);
    grpc_byte_buffer_destroy(sent);
    return status;
}

/* An outdated stream is about to be cut, so it gets no further call to carry. */
static bool is_over(const struct ch_tcall *call)
{
    return call->status.done || call->cancelled || call->outdated;
}

static void grpc_free(struct ch_tcall *call)
{
    bool over = call->server ? call->replied : call->status.done;
    if (!over)
        ch__tcall_cut(call);
    call->on_cancel = NULL;
    ch__tcall_unref(call);
}

const struct ch_transport ch_transport_grpc = {
    .channel_new = ch__grpc_channel_new,
    .channel_new_tls = ch__grpc_channel_new_tls,
    .channel_new_proxied = ch__grpc_channel_new_proxied,
    .channel_free = ch__grpc_channel_free,
    .roster_changed = ch__grpc_roster_changed,
    .unary = ch__grpc_unary,
    .open = ch__grpc_open,
    .send = ch__grpc_send,
    .send_given = send_given,
    .close_with_next = close_with_next,
    .close_send = ch__grpc_close_send,
    .recv = ch__grpc_recv,
    .exchange = exchange,
    .is_over = is_over,
    .finish = ch__grpc_finish,
    .cancel = ch__tcall_cut,
    .free = grpc_free,
    .listen = ch__grpc_listen,
    .listener_drain = ch__grpc_listener_drain,
    .listener_close = ch__grpc_listener_close,
    .path = ch__grpc_path,
    .peer = ch__grpc_peer,
    .deadline = ch__grpc_deadline,
    .metadata = ch__grpc_metadata,
    .on_cancel = ch__grpc_on_cancel,
    .headers = ch__grpc_headers,
    .reply = ch__grpc_reply,
};
