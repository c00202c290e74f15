/* span.c: lists of spans (see trace.h). A list is the field `children` of a
 * strata.chassis.v1.Span. Every request makes some and few are ever read, so they are encoded by
 * hand, at once, and without a message in between. */
#include "base/codec.h"
#include "chassis/trace.h"
#include "fiber/loop.h"
#include "trace_int.h"

enum field {
    CHILDREN = 1,
    DURATION,
    START,
    KIND,
    NAME,
    PROCESS,
    PEER,
    CODE,
    CPU,
    IN,
    OUT,
    ID,
    SHAPE_ID,
    SHAPE
};
enum wire { VARINT = 0, FIXED64 = 1, BYTES = 2 };
enum { TEXT_MAX = 127, HEAD_MAX = 3 * (2 + TEXT_MAX) + 10 * 11 };
static const ch_time WAIT_LEAST = CH_MS / 100;

static uint8_t *put_fixed(uint8_t *at, enum field field, int64_t value)
{
    *at = (uint8_t)(field << 3 | FIXED64);
    base_put_le64(at + 1, (uint64_t)value);
    return at + 9;
}

static uint8_t *put_number(uint8_t *at, enum field field, uint64_t value)
{
    if (!value)
        return at;
    *at++ = (uint8_t)(field << 3 | VARINT);
    for (; value >= 0x80; value >>= 7)
        *at++ = (uint8_t)(value | 0x80);
    *at = (uint8_t)value;
    return at + 1;
}

static uint8_t *put_text(uint8_t *at, enum field field, const char *text)
{
    if (!text)
        return at;
    at[0] = (uint8_t)(field << 3 | BYTES);
    at[1] = (uint8_t)strnlen(text, TEXT_MAX);
    return mempcpy(at + 2, text, at[1]);
}

/* False: the list has only one. A span's first field is its duration. */
static bool drop_shortest(struct base_buf *spans)
{
    struct base_bytes rest = base_buf_bytes(spans), span;
    uint64_t least = UINT64_MAX, tag;
    size_t from = 0, to = spans->len;
    while (rest.len) {
        size_t at = spans->len - rest.len;
        bool whole = base_take_varint(&rest, &tag) && base_take_lenbytes(&rest, &span);
        BASE_ASSERT(whole);
        if (base_get_le64(span.data + 1) > least)
            continue;
        least = base_get_le64(span.data + 1);
        from = at;
        to = spans->len - rest.len;
    }
    if (to - from == spans->len)
        return false;
    memmove(spans->data + from, spans->data + to, spans->len - to);
    spans->len -= to - from;
    return true;
}

void ch_spans_copy(struct base_buf *spans, struct base_bytes more)
{
    if (!spans)
        return;
    base_buf_put_bytes(spans, more);
    while (spans->len > CH_SPANS_BYTES_MAX && drop_shortest(spans))
        continue;
}

void ch_spans_add(struct base_buf *spans, const struct ch_span *span)
{
    uint8_t head[HEAD_MAX], *at = head;
    if (!spans)
        return;
    at = put_fixed(at, DURATION, span->duration);
    at = put_fixed(at, START, span->start);
    at = put_number(at, KIND, span->kind);
    at = put_text(at, NAME, span->name);
    at = put_text(at, PROCESS, span->process);
    at = put_text(at, PEER, span->peer);
    at = put_number(at, CODE, span->code);
    at = put_number(at, CPU, span->cpu_ns);
    at = put_number(at, IN, span->bytes_in);
    at = put_number(at, OUT, span->bytes_out);
    at = put_number(at, ID, span->id);
    if (span->shape.len) {
        at = put_number(at, SHAPE_ID, span->shape_id);
        uint8_t *tag = at; /* a length is written as a number is, but has another wire type */
        at = put_number(at, SHAPE, span->shape.len);
        *tag |= BYTES;
    }
    base_buf_reserve(spans, sizeof(head) + span->shape.len + span->children.len);
    base_buf_put_u8(spans, CHILDREN << 3 | BYTES);
    base_buf_put_varint(spans, (size_t)(at - head) + span->shape.len + span->children.len);
    base_buf_put(spans, head, (size_t)(at - head));
    base_buf_put_bytes(spans, span->shape);
    ch_spans_copy(spans, span->children);
}

/* Spans come from peers too, so the search ends at whatever is malformed. */
static void shape_find(struct base_bytes fields, int levels, struct ch_span *found)
{
    uint64_t tag, number = 0, id = 0;
    struct base_bytes bytes = BASE_BYTES_EMPTY;
    while (!found->shape.len && base_take_varint(&fields, &tag)) {
        bool whole = (tag & 7) == BYTES     ? base_take_lenbytes(&fields, &bytes)
                     : (tag & 7) == FIXED64 ? base_take_le64(&fields, &number)
                                            : base_take_varint(&fields, &number);
        if (!whole)
            return;
        if (tag == (CHILDREN << 3 | BYTES) && levels > 0) {
            shape_find(bytes, levels - 1, found);
        } else if (tag == (SHAPE_ID << 3 | VARINT)) {
            id = number;
        } else if (tag == (SHAPE << 3 | BYTES)) {
            found->shape = bytes;
            found->shape_id = id;
        }
    }
}

void ch__span_inherit_shape(struct ch_span *span)
{
    shape_find(span->children, 2, span); /* its calls, and the work that each of them caused */
}

void ch_spans_add_remote(struct base_buf *spans, struct ch_span call, const struct ch_span *work)
{
    struct base_buf child = { 0 };
    if (!spans)
        return;
    ch_spans_add(&child, work);
    call.kind = CH_SPAN_CALL;
    call.children = base_buf_bytes(&child);
    ch_spans_add(spans, &call);
    base_buf_free(&child);
}

struct base_buf *ch_spans(void)
{
    struct ch_context *context = ch_context_current();
    return context && context->trace.span ? &context->trace.spans : NULL;
}

ch_time ch_trace_clock(void)
{
    return ch_spans() ? ch_loop_now(ch_loop_current()) : 0;
}

void ch_trace_waited(const char *what, ch_time since)
{
    struct ch_span span = { CH_SPAN_WAIT, what, .start = since };
    if (ch_spans()) /* a wait ends where the fiber's slice of time begins */
        span.duration = ch_loop_current()->slice_start - since;
    if (span.duration >= WAIT_LEAST)
        ch_spans_add(ch_spans(), &span);
}
