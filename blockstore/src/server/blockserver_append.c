/* blockserver_append.c: takes one writer's appends to one block on a stream, and answers with
 * durable lengths.
 *
 * Invariants:
 * 1. Appends go to the store in the order they come. Each answer is a length, and all bytes below
 *    it are durable here.
 * 2. The call ends only when every append it handed over is done, because their callbacks point
 *    into it.
 * Happy path: a receiver fiber takes messages and hands them over. This fiber sends the newest
 * durable length, so appends that shared a sync get one answer. Failure: the first refused append
 * ends the call with its status. */
#include "base/codec.h"
#include "chassis/trace.h"
#include "blockserver_int.h"

struct stream {
    struct blk__blockserver *self;
    struct ch_call *call;
    struct blk__appender appender;
    uint64_t epoch;
    uint64_t durable, told;
    size_t outstanding;
    ch_time busy_since;  /* the last answer, or the first append after it */
    bool begun, greeted; /* the first message has come; has been answered */
    bool ended, disk_failed;
    struct base_status status;
    struct base_buf message; /* the one being taken */
};

static void on_durable(void *arg, uint64_t end)
{
    struct stream *s = arg;
    s->outstanding--;
    if (end == 0)
        s->disk_failed = true;
    else
        s->durable = end;
    ch_cond_broadcast(&s->appender.changed);
}

static CH_WAITS BASE_MUST_CHECK struct base_status take(struct stream *s,
                                                        const BLK_PB(AppendRequest) * m)
{
    if (s->appender.block == 0 && m->block == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "the first message names no block");
    if (m->server && m->server != s->self->id) /* W5 */
        return base_status_make(BASE_UNAVAILABLE, "another server has this address now");
    if (m->block) {
        s->appender.block = m->block;
        s->epoch = m->epoch;
        /* The first answer tells the writer that this server takes the block. Only then does the
         * writer use it. */
        enum ch_outcome outcome = blk__store_wait_told(s->self->store, s->appender.block);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "waiting for the master's first answer");
        s->begun = true;
        ch_cond_broadcast(&s->appender.changed);
    }
    if (m->committed)
        blk__store_committed(s->self->store, s->appender.block, s->epoch, m->committed);
    if (m->data.len == 0)
        return BASE_STATUS_OK;
    BASE_TRY(blk__store_room(s->self->store, m->data.len, CH_NEVER));
    struct blk__append_args args = { .block = s->appender.block,
                                     .epoch = s->epoch,
                                     .start = m->start,
                                     .offset = m->offset,
                                     .data = ch_bytes_of(m->data),
                                     .message = &s->message,
                                     .crc = m->crc };
    if (s->outstanding++ == 0 && s->told == s->durable)
        s->busy_since = ch_now(s->self->env);
    struct base_status status = blk__store_append(s->self->store, &args, on_durable, s);
    if (base_failed(status))
        s->outstanding--;
    return status;
}

static void receive(void *arg)
{
    CH_FIBER_ENTRY();
    struct stream *s = arg;
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    while (!base_failed(status)) {
        void *message;
        base_arena_reset(&arena);
        status = ch_call_recv_into(s->call, &s->message, &arena, &message);
        if (base_failed(status) || !message)
            break;
        status = take(s, message);
    }
    base_arena_free(&arena);
    base_buf_free(&s->message);
    s->status = status;
    s->ended = true;
    ch_cond_broadcast(&s->appender.changed);
}

static CH_WAITS BASE_MUST_CHECK struct base_status tell(struct stream *s)
{
    BLK_PB(AppendReply) reply;
    strata__blockstore__v1__append_reply__init(&reply);
    reply.length = s->told = s->durable;
    reply.write_ns = ch_now(s->self->env) - s->busy_since;
    s->busy_since += reply.write_ns;
    if (!s->greeted)
        reply.process = ch_data_str(ch_trace_process(s->self->env));
    s->greeted = true;
    return ch_call_send(s->call, &reply);
}

struct base_status blk__serve_append(void *self, struct ch_call *call)
{
    struct stream s = { .self = self, .call = call };
    struct ch_gate gate;
    ch_gate_init(&gate, s.self->env, "append receiver");
    struct base_status status = ch_gate_spawn_inherit(&gate, "append receiver", receive, &s);
    if (base_failed(status))
        return status;
    s.self->streams++;
    LIST_INSERT_HEAD(&s.self->appenders, &s.appender, entry);
    ch_call_wake_at_stop(call, &s.appender.changed);
    while (!base_failed(status) && !(s.ended && s.outstanding == 0 && s.told == s.durable)) {
        if (s.told != s.durable || (s.begun && !s.greeted)) {
            status = tell(&s);
            continue;
        }
        if (s.disk_failed)
            status = base_status_make(BASE_UNAVAILABLE, "the disk has failed");
        else if (ch_server_stopping(s.self->server))
            status = base_status_make(BASE_UNAVAILABLE, "the server is stopping");
        else if (s.appender.leave)
            status = base_status_make(BASE_UNAVAILABLE, "the block is to go on elsewhere");
        else if (ch_cond_wait(&s.appender.changed, CH_NEVER) == CH_CANCELLED)
            status = base_status_make(BASE_CANCELLED, "the writer is gone");
    }
    ch_gate_stop(&gate);
    while (s.outstanding > 0)
        ch_cond_wait_always(&s.appender.changed);
    LIST_REMOVE(&s.appender, entry);
    s.self->streams--;
    if (!base_failed(status))
        return s.status;
    base_status_free(&s.status);
    return status;
}
