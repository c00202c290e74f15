/* The bytes of a client, sent to a real listener. A round is one connection with a few calls, whose
 * frames are cut, padded and interleaved at random, with resets and changing windows between them.
 * Half of the rounds are also damaged: in a header block, a message, a frame or the framing.
 *
 * No round crashes the server or leaves a call behind. In a round without damage the connection
 * stays open and every call gets its end, so a lost wake-up fails it too. */
#define TEST_OWN_MAIN
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zlib.h>

#include "chassis/offload.h"
#include "fuzz.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

enum { DATA, HEADERS, RST_STREAM = 3, SETTINGS, PING = 6, WINDOW_UPDATE = 8, CONTINUATION };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4, PADDED = 8, INITIAL_WINDOW_SIZE = 4 };
enum { HEAD_BYTES = 9, FRAME_MAX = 16384, WINDOW = 65535, CALLS_MAX = 6, MESSAGE_MAX = 150000 };

#define ONE_OF(type, ...) \
    ((type const[]){      \
        __VA_ARGS__ })[fuzz_below(sizeof((type const[]){ __VA_ARGS__ }) / sizeof(type))]

static struct sockaddr_in server = { .sin_family = AF_INET };

static struct connection {
    int fd;
    bool damaging, closed, pinged;
    struct base_buf out, in;
    uint32_t call_count;
    struct call {
        struct base_buf body;
        size_t sent;
        int64_t window;
        bool half_closed, ended;
    } calls[CALLS_MAX]; /* call i has the stream 2i + 1 */
} peer;

/* ---- frames ---- */

static void maybe_damage(struct base_buf *buf, size_t one_in)
{
    if (peer.damaging && fuzz_below(one_in) == 0)
        fuzz_damage(buf);
}

static void put_number(struct base_buf *out, uint64_t value, int bytes)
{
    while (bytes-- > 0)
        base_buf_put_u8(out, (uint8_t)(value >> 8 * bytes));
}

static uint32_t number_at(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3];
}

/* Empties `body`. */
static void put_frame(uint64_t type, uint64_t flags, uint32_t stream, struct base_buf *body)
{
    maybe_damage(body, 60);
    if (peer.damaging && fuzz_below(60) == 0)
        *ONE_OF(uint64_t *, &type, &flags) = fuzz_below(fuzz_below(2) ? 12 : 256);
    put_number(&peer.out, body->len << 16 | type << 8 | flags, 5);
    put_number(&peer.out, stream, 4);
    base_buf_put_bytes(&peer.out, base_buf_bytes(body));
    base_buf_free(body);
}

static void put_control(int type, uint32_t stream, uint64_t value, int bytes)
{
    struct base_buf body = { 0 };
    put_number(&body, value, bytes);
    put_frame(type, 0, stream, &body);
}

static void put_window_size(uint32_t bytes)
{
    put_control(SETTINGS, 0, (uint64_t)INITIAL_WINDOW_SIZE << 32 | bytes, 6);
}

/* ---- calls ---- */

/* Both are shorter than 127 bytes. */
static void put_header(struct base_buf *block, const char *name, const char *value)
{
    base_buf_put_u8(block, fuzz_below(2) ? 0x40 : 0); /* with or without indexing */
    base_buf_printf(block, "%c%s%c%s", (int)strlen(name), name, (int)strlen(value), value);
}

static void put_message(struct base_buf *body, bool has_deadline)
{
    static uint8_t zeros[MESSAGE_MAX], packed[MESSAGE_MAX];
    struct base_buf message = { 0 };
    EchoRequest request = STRATA__TEST__V1__ECHO_REQUEST__INIT;
    request.payload = ch_data_of(base_bytes(zeros, ONE_OF(int, 0, 0, 0, 9, 9000, 70000, 150000)));
    request.reply_bytes = ONE_OF(int, 0, 0, 1, 100000);
    request.count = (int)fuzz_below(4);
    request.wait_ms = has_deadline && fuzz_below(2) ? 3600000 : fuzz_below(16) == 0;
    request.code = fuzz_below(8) ? 0 : BASE_ABORTED;
    ch_proto_encode(&request.base, &message);
    uLongf len = sizeof(packed);
    bool compressed = fuzz_below(4) == 0;
    if (compressed) {
        BASE_ASSERT(compress2(packed, &len, message.data, message.len, 1) == Z_OK);
        base_buf_clear(&message);
        base_buf_put(&message, packed, len);
    }
    maybe_damage(&message, 8);
    put_number(body, (uint64_t)compressed << 32 | message.len, 5);
    base_buf_put_bytes(body, base_buf_bytes(&message));
    base_buf_free(&message);
}

static void call_begin(void)
{
    struct call *call = &peer.calls[peer.call_count];
    uint32_t stream = 2 * peer.call_count++ + 1;
    struct base_buf block = { 0 }, piece = { 0 };
    bool has_deadline = fuzz_below(6) == 0;
    put_header(&block, ":method", fuzz_below(30) ? "POST" : "GET");
    put_header(&block, ":path", strata__test__v1__echo__service.methods[fuzz_below(6)].path);
    put_header(&block, "content-type", "application/grpc");
    put_header(&block, "grpc-encoding", fuzz_below(8) ? "deflate" : "other");
    if (has_deadline)
        put_header(&block, "grpc-timeout", ONE_OF(char *, "1n", "300u", "1m"));
    for (size_t i = fuzz_below(8) ? 1 : 40; i > 0; i--)
        put_header(&block, ONE_OF(char *, "x-test", "a-bin"), ONE_OF(char *, "", "AA==", "AAA"));
    maybe_damage(&block, 8);
    for (size_t at = 0, len; at < block.len; at += len) {
        len = fuzz_below(4) ? block.len - at : 1 + fuzz_below(block.len - at);
        base_buf_put(&piece, block.data + at, len);
        put_frame(at ? CONTINUATION : HEADERS, at + len == block.len ? END_HEADERS : 0, stream,
                  &piece);
    }
    base_buf_free(&block);
    for (size_t i = ONE_OF(int, 0, 1, 1, 1, 2, 5); i > 0; i--)
        put_message(&call->body, has_deadline);
    maybe_damage(&call->body, 8);
    call->window = WINDOW;
}

/* Sends a piece of the body, if the window allows it. Returns whether it did. */
static bool call_go_on(uint32_t index, size_t most)
{
    static const uint8_t padding[200];
    struct call *call = &peer.calls[index];
    struct base_buf piece = { 0 };
    size_t padded = fuzz_below(8) || call->window < WINDOW / 8 ? 0 : 1 + fuzz_below(200);
    size_t len = MIN(call->body.len - call->sent, MIN(most, FRAME_MAX - padded));
    len = MIN(len, (size_t)call->window - padded);
    if (call->half_closed || (len == 0 && call->sent < call->body.len))
        return false;
    if (padded)
        base_buf_put_u8(&piece, (uint8_t)(padded - 1));
    if (len)
        base_buf_put(&piece, call->body.data + call->sent, len);
    base_buf_put(&piece, padding, padded ? padded - 1 : 0);
    call->sent += len;
    call->window -= (int64_t)piece.len;
    call->half_closed = call->sent == call->body.len && fuzz_below(2);
    put_frame(DATA, (padded ? PADDED : 0) | (call->half_closed ? END_STREAM : 0), 2 * index + 1,
              &piece);
    return true;
}

/* ---- the socket ---- */

static void flush(void)
{
    (void)!send(peer.fd, peer.out.data, peer.out.len, MSG_NOSIGNAL);
    base_buf_clear(&peer.out);
}

static void frame_take(const uint8_t *frame)
{
    uint32_t type = frame[3], flags = frame[4], stream = number_at(frame + 5);
    peer.pinged |= type == PING && (flags & ACK);
    if (stream == 0 || stream / 2 >= peer.call_count)
        return;
    struct call *call = &peer.calls[stream / 2];
    if (type == WINDOW_UPDATE)
        call->window += number_at(frame + HEAD_BYTES);
    call->ended |= type == RST_STREAM || (type == HEADERS && (flags & END_STREAM));
}

/* Waits for the server's next bytes. */
static void receive(void)
{
    uint8_t piece[4 * FRAME_MAX];
    ssize_t got = TEMP_FAILURE_RETRY(recv(peer.fd, piece, sizeof(piece), 0));
    BASE_ASSERT(got >= 0 || errno != EAGAIN); /* the server stalls */
    peer.closed = got <= 0;
    base_buf_put(&peer.in, piece, got > 0 ? (size_t)got : 0);
    size_t at = 0;
    for (size_t len; peer.in.len - at >= HEAD_BYTES; at += len) {
        len = HEAD_BYTES + (number_at(peer.in.data + at) >> 8);
        if (len > peer.in.len - at)
            break;
        frame_take(peer.in.data + at);
    }
    if (at > 0)
        memmove(peer.in.data, peer.in.data + at, peer.in.len -= at);
}

/* Lets the server catch up, so that later frames meet calls that run or have ended. */
static void catch_up(void)
{
    bool damaging = peer.damaging;
    peer.damaging = peer.pinged = false;
    put_control(PING, 0, 0, 8);
    peer.damaging = damaging;
    flush();
    while (!peer.pinged && !peer.closed)
        receive();
}

/* ---- a round ---- */

static void step(void)
{
    uint32_t index = (uint32_t)fuzz_below(peer.call_count), what = (uint32_t)fuzz_below(32);
    if (peer.call_count == 0 || (what < 4 && peer.call_count < CALLS_MAX)) {
        call_begin();
    } else if (what == 4) {
        put_control(RST_STREAM, 2 * index + 1, fuzz_below(14), 4);
        peer.calls[index].half_closed = peer.calls[index].ended = true;
    } else if (what == 5) {
        put_window_size(ONE_OF(uint32_t, 0, 1, 7, 20000, 1 << 20));
    } else if (what < 9) {
        put_control(WINDOW_UPDATE, fuzz_below(2) ? 0 : 2 * index + 1, ONE_OF(int, 1, 4, 100000), 4);
    } else if (what < 15) {
        catch_up();
    } else {
        call_go_on(index, ONE_OF(int, 1, 3, 100, FRAME_MAX, FRAME_MAX, FRAME_MAX));
    }
}

static void calls_finish(void)
{
    put_window_size(1 << 30);
    put_control(WINDOW_UPDATE, 0, 1 << 30, 4);
    for (uint32_t i = 0; i < peer.call_count; i++)
        while (!peer.calls[i].ended) {
            while (call_go_on(i, FRAME_MAX))
                continue;
            flush();
            receive();
            BASE_ASSERT(!peer.closed);
        }
}

static bool one_round(void)
{
    const struct timeval timeout = { 25 }; /* before the server's ping would hide a stall */
    peer = (struct connection){ .fd = socket(AF_INET, SOCK_STREAM, 0) };
    BASE_ASSERT(peer.fd >= 0);
    setsockopt(peer.fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    setsockopt(peer.fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    BASE_ASSERT(connect(peer.fd, (struct sockaddr *)&server, sizeof(server)) == 0);
    base_buf_put_str(&peer.out, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    put_window_size(WINDOW);
    peer.damaging = fuzz_below(2);
    for (size_t i = 1 + fuzz_below(80); i > 0 && !peer.closed; i--)
        step();
    bool whole = !peer.damaging && fuzz_below(4);
    if (whole)
        calls_finish();
    maybe_damage(&peer.out, 2);
    flush();
    if (fuzz_below(2))
        shutdown(peer.fd, SHUT_WR);
    else
        peer.closed = true;
    while (!peer.closed)
        receive();
    setsockopt(peer.fd, SOL_SOCKET, SO_LINGER, &(struct linger){ 1, 0 }, sizeof(struct linger));
    close(peer.fd);
    for (uint32_t i = 0; i < peer.call_count; i++)
        base_buf_free(&peer.calls[i].body);
    base_buf_free(&peer.in);
    base_buf_free(&peer.out);
    return whole;
}

struct arguments {
    int count;
    char **all;
};

/* libFuzzer exits while the server runs, and the leak checker sees no waiting fiber's stack. */
static bool serving;

int __lsan_is_turned_off(void);
int __lsan_is_turned_off(void)
{
    return serving;
}

static void rounds_run(void *arg)
{
    const struct arguments *arguments = arg;
    serving = true;
    fuzz_main(arguments->count, arguments->all, one_round);
    serving = false;
}

static CH_WAITS void serve(struct echo *t)
{
    const struct ch_server_options options = { .address = "127.0.0.1:0",
                                               .message_bytes_max = MESSAGE_MAX };
    BASE_ASSERT(!base_failed(ch_server_new(t->env, &options, &t->server)));
    echo_register(t);
    BASE_ASSERT(!base_failed(ch_server_start(t->server)));
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    server.sin_port = htons((uint16_t)atoi(strrchr(ch_server_address(t->server), ':') + 1));
    ch_offload(t->env, rounds_run, t->extra);
    for (ch_time until = ch_in(t->env, 60 * CH_S); t->server->call_count > 0;) {
        BASE_ASSERT(ch_now(t->env) < until);
        (void)ch_sleep_until(t->env, ch_in(t->env, CH_MS));
    }
}

int main(int argc, char **argv)
{
    echo_run_real_with(serve, &(struct arguments){ argc, argv });
    return 0;
}
