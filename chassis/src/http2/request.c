/* request.c: the headers of a call, as gRPC's protocol over HTTP/2 defines them. */
#include <stdio.h>
#include <sys/param.h>

#include "http2_int.h"
#include "proto/proto_json.h"
#include "real/shared_clock.h"

enum {
    HEADER_OVERHEAD = 32, /* bytes that HTTP/2 counts for each header */
    METADATA_BYTES_MAX = 64 << 10,
    HEADER_BYTES_MAX = 256 << 10, /* beyond it the connection ends, without a status */
    TIMEOUT_DIGITS_MAX = 18,      /* the protocol has 8, but some clients send more */
    PAIRS_USUAL = 16,
};
static const ch_time TIMEOUT_MAX = CH_S * 365 * 86400; /* a longer one is none */

#define IS(bytes, literal) base_bytes_eq(bytes, BASE_BYTES_LIT(literal))

/* "100m". One that does not parse is none, as in gRPC's own servers. */
static ch_time deadline_of(struct ch_env *env, struct base_bytes text)
{
    static const char letters[] = "numSMH";
    const ch_time units[] = { 1, CH_US, CH_MS, CH_S, 60 * CH_S, 3600 * CH_S };
    if (text.len < 2 || text.len > TIMEOUT_DIGITS_MAX + 1)
        return CH_NEVER;
    const char *letter = memchr(letters, text.data[text.len - 1], sizeof(letters) - 1);
    ch_time count = 0;
    for (size_t i = 0; i + 1 < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return CH_NEVER;
        count = count * 10 + (text.data[i] - '0');
    }
    if (!letter || count >= TIMEOUT_MAX / units[letter - letters])
        return CH_NEVER;
    return ch_in(env, count * units[letter - letters]);
}

/* A pair that cannot be metadata is left out. */
static void metadata_add(struct ch_tcall *call, struct base_bytes name, struct base_bytes value)
{
    if (!nghttp2_check_header_name(name.data, name.len))
        return;
    if (name.len < 4 || memcmp(name.data + name.len - 4, "-bin", 4) != 0)
        value = base_bytes_dup(&call->arena, value);
    else if (!ch_base64_take(value, &call->arena, &value))
        return;
    if (IS(name, CH__SHARED_DEADLINE) && value.len == sizeof(ch_time) &&
        ch__shared_clock_joined()) {
        memcpy(&call->deadline, value.data, value.len);
        call->deadline = MAX(call->deadline, 0);
    }
    if (call->pair_count == 0)
        call->pairs = base_arena_alloc(&call->arena, PAIRS_USUAL * sizeof(*call->pairs));
    else if (call->pair_count >= PAIRS_USUAL)
        BASE_GROW(&call->arena, call->pairs, call->pair_count);
    call->pairs[call->pair_count++] =
        (struct ch_metadata){ base_bytes_cstr(&call->arena, name), value };
}

bool ch__h2_header(struct ch_tcall *call, struct base_bytes name, struct base_bytes value)
{
    call->header_bytes += name.len + value.len + HEADER_OVERHEAD;
    if (call->header_bytes > METADATA_BYTES_MAX)
        return call->header_bytes <= HEADER_BYTES_MAX;
    if (IS(name, ":path"))
        call->path = memchr(value.data, 0, value.len) ? NULL : base_bytes_cstr(&call->arena, value);
    else if (IS(name, ":method"))
        call->is_post = IS(value, "POST");
    else if (IS(name, "content-type"))
        call->is_grpc = base_bytes_starts_with(value, BASE_BYTES_LIT("application/grpc"));
    else if (IS(name, "grpc-timeout"))
        call->deadline = deadline_of(call->connection->listener->env, value);
    else if (IS(name, "grpc-encoding"))
        call->inflatable = IS(value, "gzip") || IS(value, "deflate");
    else if (name.len > 0 && name.data[0] != ':' && !IS(name, "te") &&
             !IS(name, "grpc-accept-encoding"))
        metadata_add(call, name, value);
    return true;
}

static void expire(struct ch_timer *timer)
{
    ch__h2_call_abort((struct ch_tcall *)((char *)timer - offsetof(struct ch_tcall, expiry)),
                      BASE_DEADLINE_EXCEEDED, "Deadline Exceeded");
}

/* Returns whether it has answered the call. */
static bool refuse(struct ch_tcall *call)
{
    char text[100];
    if (call->header_bytes > METADATA_BYTES_MAX) {
        snprintf(text, sizeof(text), "the call has %zu bytes of metadata; the limit is %d",
                 call->header_bytes, METADATA_BYTES_MAX);
        ch__h2_submit_status(call, "200", BASE_INVALID_ARGUMENT, text, NULL, 0);
    } else if (!call->is_post || !call->is_grpc || !call->path) {
        ch__h2_submit_status(call, call->is_post ? "415" : "405", BASE_INTERNAL,
                             "HTTP/2 is for gRPC at this port: use HTTP/1.1 for other requests",
                             NULL, 0);
    } else if (!ch__h2_count_unasked(call)) {
        ch__h2_submit_status(call, "200", BASE_RESOURCE_EXHAUSTED,
                             "this address has too much metadata in open calls", NULL, 0);
    }
    return call->over;
}

void ch__h2_request(struct ch_tcall *call)
{
    struct ch_tlistener *listener = call->connection->listener;
    if (refuse(call)) {
        ch__h2_call_detach(call);
        return;
    }
    call->owned = true;
    ch_timer_set(&call->expiry, call->deadline, expire);
    listener->accept(listener->self, call);
}
