/* Clients that write HTTP/2's frames themselves, and mean harm. They need no key and no
 * certificate, so libnghttp2 and the limits of http2/ are all that stands before them. */
#include <arpa/inet.h>
#include <errno.h>
#include <grpc/grpc.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/codec.h"
#include "chassis/leave.h"
#include "chassis/rights.h"
#include "chassis/usage.h"
#include "http2/http2_int.h"
#include "raw_frames.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"
#include "seeds.h"

static const char HEALTH_WATCH[] = "/grpc.health.v1.Health/Watch";

/* ---- a connection ---- */

/* Sends the bytes, and empties `out`. False: the server has hung up before it sent `mark`. */
static bool answered(int fd, struct base_buf *out, const char *mark)
{
    struct base_buf in = { 0 };
    ssize_t got;
    uint8_t piece[FRAME_MAX];
    (void)!send(fd, out->data, out->len, MSG_NOSIGNAL);
    base_buf_free(out);
    while ((got = recv(fd, piece, sizeof(piece), 0)) > 0) {
        base_buf_put(&in, piece, (size_t)got);
        if (memmem(in.data, in.len, mark, strlen(mark)))
            break;
    }
    BASE_ASSERT(got >= 0 || errno != EAGAIN); /* a minute of silence */
    base_buf_free(&in);
    return got > 0;
}

/* Sends the bytes and a ping. True: the server has read it all and answers. */
static bool still_heard(int fd, struct base_buf *out)
{
    put_frame(out, PING, 0, 0, BASE_BYTES_LIT("hear me?"));
    return answered(fd, out, "hear me?");
}

/* After a call that was served, as stream 1, the connection is no stranger's any more. */
static int connect_known(const char *from, const char *address)
{
    struct base_buf out = { 0 };
    int fd = connect_from(from, address);
    put_greeting(&out);
    put_begin(&out, 1, ECHO_METHOD(SAY)->path);
    put_frame(&out, DATA, END_STREAM, 1, BASE_BYTES_LIT("\0\0\0\0\7\n\5known"));
    BASE_ASSERT(answered(fd, &out, "known"));
    return fd;
}

struct visit {
    const char *address;
    struct base_buf bytes;
    bool heard;
};

static void visit_run(void *arg)
{
    struct visit *visit = arg;
    int fd = connect_from("127.0.0.1", visit->address);
    visit->heard = still_heard(fd, &visit->bytes);
    close(fd);
}

static CH_WAITS void check_served(struct echo *t)
{
    struct base_status status;
    cr_assert(echo_call(t, ECHO_METHOD(SAY), echo_request(t, "x"), NULL, &status), "%s",
              base_status_text(&status));
}

/* Whether the server still listens after a new connection has sent these frames. */
static CH_WAITS bool endures(struct echo *t, struct base_buf *frames)
{
    struct visit visit = { .address = ch_server_address(t->server) };
    put_greeting(&visit.bytes);
    base_buf_put(&visit.bytes, frames->data, frames->len);
    base_buf_free(frames);
    ch_offload(t->env, visit_run, &visit);
    return visit.heard;
}

/* ---- headers that do not end ---- */

/* Each attack ends properly after a short while, so only the limit makes the server hang up. */
RPC_TEST_REAL(endless_headers_are_cut)
{
    struct base_buf out = { 0 }, block = { 0 };
    echo_connect(t);

    put_name(&block, false, "a", 100);
    put_filler(&block, 'x', 100);
    put_block(&out, 1, END_HEADERS, &block, 1);
    cr_assert(!endures(t, &out), "a value in many tiny frames");

    put_name(&block, false, "a", 100);
    put_block(&out, 2, END_HEADERS, &block, FRAME_MAX);
    for (int i = 0; i < 100; i++)
        put_frame(&out, HEADERS, END_HEADERS, 2, BASE_BYTES_LIT("x"));
    cr_assert(!endures(t, &out), "a value in the frames of skipped calls");

    put_name(&block, false, "a", 400000);
    put_filler(&block, 'x', 400000);
    put_block(&out, 1, END_HEADERS, &block, FRAME_MAX);
    cr_assert(!endures(t, &out), "a long value");

    put_header(&block, true, "a", "b");
    put_filler(&block, 0x80 | 62, 10000); /* each byte repeats that header */
    put_block(&out, 1, END_HEADERS, &block, 1500);
    cr_assert(!endures(t, &out), "many headers");
    check_served(t);
}

RPC_TEST_REAL(headers_that_end_do_not_add_up)
{
    struct base_buf out = { 0 }, block = { 0 };
    echo_connect(t);
    for (uint32_t i = 0; i < 20; i++) {
        put_name(&block, false, "a", 60000);
        put_filler(&block, 'x', 60000);
        put_block(&out, 1 + 2 * i, END_HEADERS, &block, FRAME_MAX);
    }
    for (int i = 0; i < 100; i++) { /* like the trailers of calls that have ended */
        put_name(&block, false, "a", 6000);
        put_filler(&block, 'x', 6000);
        put_block(&out, 1, END_HEADERS, &block, FRAME_MAX);
    }
    cr_assert(endures(t, &out));
}

/* ---- floods ---- */

/* Begins calls that send no message. Closes the connection, and says whether it was still open. */
static bool watches_endured(int fd, struct base_buf *out, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        put_begin(out, 3 + 2 * i, HEALTH_WATCH);
    bool heard = still_heard(fd, out);
    close(fd);
    return heard;
}

static void begin_too_many_calls(void *arg)
{
    struct visit *visit = arg;
    const char *from = "127.0.0.1", *to = visit->address;
    visit->heard =
        watches_endured(connect_known(from, to), &visit->bytes, CH__STREAMS_MAX) &&
        !watches_endured(connect_known(from, to), &visit->bytes, CH__STREAMS_MAX * 2 + 1);
}

/* This client does not acknowledge the server's settings, so a call too many is only refused. */
RPC_TEST_REAL(a_connection_has_a_limit_of_calls)
{
    echo_connect(t);
    struct visit visit = { .address = ch_server_address(t->server) };
    ch_offload(t->env, begin_too_many_calls, &visit);
    cr_assert(visit.heard);
    ECHO_AWAIT(t, t->server->call_count == 0);
    check_served(t);
}

static void flood_when_known(void *arg)
{
    struct visit *visit = arg;
    visit->heard = watches_endured(connect_known("127.0.0.2", visit->address), &visit->bytes, 3000);
}

static void flood_with_refused_calls(void *arg)
{
    struct visit *visit = arg;
    int fd = connect_from("127.0.0.2", visit->address);
    put_greeting(&visit->bytes);
    for (uint32_t i = 0; i < 3000; i++)
        put_begin(&visit->bytes, 1 + 2 * i, "/no.Such/Method");
    visit->heard = still_heard(fd, &visit->bytes);
    close(fd);
}

/* 3,000 calls cost a stranger 150 ms, of which the loop gives it a tenth. */
RPC_TEST_REAL(only_a_strangers_flood_is_slowed)
{
    echo_connect(t);
    const struct ch_tlistener *listener = t->server->doors[0].listener;
    struct visit visit = { .address = ch_server_address(t->server) };
    ch_offload(t->env, flood_when_known, &visit);
    cr_assert(visit.heard && listener->strangers_until == 0);
    ch_time begun = ch_now(t->env);
    ch_offload(t->env, flood_with_refused_calls, &visit);
    cr_assert(visit.heard);
    cr_assert_gt(listener->strangers_until - begun, CH_S);
    ECHO_AWAIT(t, t->server->call_count == 0);
    check_served(t);
}

/* To send them is far quicker than to parse them, so the server's socket is hardly ever empty. */
static void send_useless_frames(void *arg)
{
    struct visit *visit = arg;
    int fd = connect_known("127.0.0.1", visit->address);
    visit->heard = true;
    for (int i = 0; i < 1000000; i++)
        put_frame(&visit->bytes, 77, 0, 0, BASE_BYTES_EMPTY);
    for (int i = 0; i < 100 && visit->heard; i++)
        visit->heard = send(fd, visit->bytes.data, visit->bytes.len, MSG_NOSIGNAL) > 0;
    base_buf_free(&visit->bytes);
    close(fd);
}

RPC_TEST_REAL(a_connection_that_holds_the_loop_is_cut)
{
    echo_connect(t);
    struct visit visit = { .address = ch_server_address(t->server) };
    ch_offload(t->env, send_useless_frames, &visit);
    cr_assert(!visit.heard);
    check_served(t);
}

struct busy {
    struct ch_tag tag; /* first */
    grpc_call *call;
    bool stop, stopped;
};

/* An empty batch is done at once. */
static void busy_again(struct ch_tag *tag, bool ok)
{
    struct busy *busy = (struct busy *)tag;
    busy->stopped = busy->stop;
    if (!busy->stop)
        BASE_ASSERT(grpc_call_start_batch(busy->call, NULL, 0, tag, NULL) == GRPC_CALL_OK);
}

RPC_TEST_REAL(own_sockets_are_read_while_the_queue_is_never_empty)
{
    grpc_channel *lame = grpc_lame_client_channel_create("busy", GRPC_STATUS_UNAVAILABLE, "");
    struct busy busy = { .tag.run = busy_again };
    busy.call = grpc_channel_create_call(lame, NULL, GRPC_PROPAGATE_DEFAULTS, ch_env_cq(t->env),
                                         grpc_slice_from_static_string("/busy"), NULL,
                                         gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
    echo_connect(t);
    busy_again(&busy.tag, true);
    for (int i = 0; i < 100; i++)
        check_served(t);
    busy.stop = true;
    ECHO_AWAIT(t, busy.stopped);
    grpc_call_unref(busy.call);
    grpc_channel_destroy(lame);
}

/* ---- memory ---- */

struct upload {
    struct echo *t;
    size_t bytes;
    enum base_code code;
    bool ended;
};

static void upload_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct upload *upload = arg;
    struct echo *t = upload->t;
    struct base_status status;
    EchoRequest *request = echo_request(t, "x");
    request->payload =
        ch_data_of(base_bytes(base_arena_calloc(&t->arena, 1, upload->bytes), upload->bytes));
    echo_call(t, ECHO_METHOD(ACT), request, NULL, &status);
    upload->code = base_status_drop(status);
    upload->ended = true;
}

RPC_TEST_REAL(a_large_message_waits_at_its_sender_until_there_is_room)
{
    struct base_buf out = { 0 };
    struct ch_gate gate;
    struct upload upload = { t, 4 << 20 };
    echo_connect(t);
    struct ch_tlistener *listener = t->server->doors[0].listener;
    listener->incoming.max = 1 << 20;
    int fd = connect_from("127.0.0.1", ch_server_address(t->server));
    put_greeting(&out);
    put_begin(&out, 1, ECHO_METHOD(SAY)->path);
    put_frame(&out, DATA, 0, 1, BASE_BYTES_LIT("\0\0\x20\0\0")); /* of 2 MiB that never come */
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_free(&out);
    ECHO_AWAIT(t, listener->incoming.used > 0);
    ch_gate_init(&gate, t->env, "uploads");
    OK(ch_gate_spawn(&gate, "upload", upload_main, &upload));
    ECHO_AWAIT(t, !TAILQ_EMPTY(&listener->waiting));
    for (int i = 0; i < 20; i++)
        check_served(t); /* on the same connection */
    cr_assert(!upload.ended && TAILQ_FIRST(&listener->waiting)->in.len <= CH__H2_WINDOW);
    close(fd);
    ch_gate_join_always(&gate);
    cr_assert_eq(upload.code, BASE_OK);
    cr_assert_eq(listener->incoming.used + listener->unasked.used, 0);
}

RPC_TEST_REAL(calls_that_wait_for_admission_hold_a_limited_amount)
{
    enum { CALLS = 16 };
    struct upload uploads[CALLS];
    struct ch_gate gate;
    t->server_options.calls_max = 1;
    t->held = true;
    echo_connect(t);
    struct ch_tlistener *listener = t->server->doors[0].listener;
    listener->unasked.max = 256 << 10;
    t->server->admission.queued_max = 100;
    ch_gate_init(&gate, t->env, "uploads");
    for (size_t i = 0; i < CALLS; i++) {
        uploads[i] = (struct upload){ t, 30000 };
        OK(ch_gate_spawn(&gate, "upload", upload_main, &uploads[i]));
    }
    const struct ch__h2_connection *connection;
    ECHO_AWAIT(t, (connection = LIST_FIRST(&listener->connections)) &&
                      connection->wire_bytes > CALLS * 30000);
    cr_assert_leq(ch__budget_held(&listener->unasked, connection->address), 192 << 10);
    t->held = false;
    ch_gate_join_always(&gate);
    size_t served = 0;
    for (size_t i = 0; i < CALLS; i++) {
        cr_assert(uploads[i].code == BASE_OK || uploads[i].code == BASE_RESOURCE_EXHAUSTED);
        served += uploads[i].code == BASE_OK;
    }
    cr_assert(served > 1 && served < CALLS && served == t->calls, "%zu were served", served);
    cr_assert_eq(listener->unasked.used, 0);
}

/* GOAWAY tells the client that later calls did not run, and the client sends them again. */
RPC_TEST_REAL(a_call_behind_the_last_goaway_does_not_run)
{
    struct base_buf out = { 0 };
    echo_connect(t);
    struct ch_tlistener *listener = t->server->doors[0].listener;
    int fd = connect_from("127.0.0.1", ch_server_address(t->server));
    put_greeting(&out);
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    ECHO_AWAIT(t, !LIST_EMPTY(&listener->connections));
    ch__h2_listener_drain(listener);
    base_buf_clear(&out);
    put_frame(&out, PING, ACK, 0, BASE_BYTES_LIT(CH__H2_DRAIN_PING));
    put_begin(&out, 1, ECHO_METHOD(ACT)->path);
    put_frame(&out, DATA, END_STREAM, 1, BASE_BYTES_LIT("\0\0\0\0\0"));
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_free(&out);
    ECHO_AWAIT(t, LIST_FIRST(&listener->connections)->half_shut && t->server->call_count == 0);
    cr_assert_eq(t->calls, 0);
    close(fd);
}

/* A client that is dismissed just as it connects is still served. Its resumable call
 * ends, its other call goes on, and so do the cluster's own calls. */
RPC_TEST_REAL(dismissed_clients_keep_the_calls_that_they_cannot_resume)
{
    struct base_buf out = { 0 };
    t->server_options.front = "127.0.0.1:0";
    echo_connect(t);
    int fd = connect_from("127.0.0.1", ch_server_front(t->server));
    put_greeting(&out);
    for (uint32_t stream = 1; stream <= 3; stream += 2) {
        put_begin(&out, stream, HEALTH_WATCH);
        put_frame(&out, DATA, END_STREAM, stream, BASE_BYTES_LIT("\0\0\0\0\0"));
    }
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_free(&out);
    ch_server_dismiss_clients(t->server);
    ECHO_AWAIT(t, t->server->call_count == 2);
    ch_call_set_resumable(t->server->calls);
    ECHO_AWAIT(t, t->server->call_count == 1);
    check_served(t);
    close(fd);
}

/* Not every client resumes a stream, so a server that stays lets it go on. */
RPC_TEST_REAL(a_request_to_reconnect_cuts_no_stream)
{
    struct base_buf out = { 0 };
    t->server_options.front = "127.0.0.1:0";
    echo_connect(t);
    int fd = connect_from("127.0.0.1", ch_server_front(t->server));
    put_greeting(&out);
    put_begin(&out, 1, HEALTH_WATCH);
    put_frame(&out, DATA, END_STREAM, 1, BASE_BYTES_LIT("\0\0\0\0\0"));
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_clear(&out);
    ECHO_AWAIT(t, t->server->call_count == 1);
    struct ch_tcall *call = t->server->calls->tcall;
    ch_call_set_resumable(t->server->calls);
    ch__http2_ask_to_reconnect(call);
    put_frame(&out, PING, ACK, 0, BASE_BYTES_LIT(CH__H2_DRAIN_PING));
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_free(&out);
    ECHO_AWAIT(t, call->connection->gone_away);
    cr_assert(!call->dismissal.pos, "no timer may end it");
    close(fd);
}

/* ---- the flood of a project ---- */

static struct base_status key_of_token(void *self, const char *authorization, struct ch_key *key)
{
    *key = (struct ch_key){ .role = CH_KEY_ADMIN };
    snprintf(key->project, sizeof(key->project), "%s", authorization);
    return BASE_STATUS_OK;
}

/* Counts the flood's calls until the other project's has come. All stay open. */
static CH_WAITS struct base_status count_flood(void *self, struct ch_call *call)
{
    struct echo *t = self;
    t->held &= strcmp(ch_tenant_project(), "flood") == 0;
    t->calls += t->held;
    return ch_call_recv(call, ch_call_arena(call), &(void *){ NULL });
}

RPC_TEST_REAL(a_call_passes_the_flood_of_another_project)
{
    enum { CALLS = 600 };
    static struct ch_method method;
    struct base_buf out = { 0 }, block = { 0 };
    method = *ECHO_METHOD(CHAT);
    method.path = "/google.datastore.v1.Datastore/Lookup";
    OK(ch_server_new(t->env, &(struct ch_server_options){ "127.0.0.1:0", "127.0.0.1:0" },
                     &t->server));
    ch_server_guard(t->server, &(struct ch_guard){ key_of_token });
    ch_server_handle_stream(t->server, &method, count_flood, t);
    OK(ch_server_start(t->server));
    t->server->shared_until = CH_NEVER;
    t->held = true;
    put_greeting(&out);
    for (uint32_t i = 0; i <= CALLS; i++) {
        for (size_t k = 0; k < USUAL; k++)
            put_usual_header(&block, false, k, method.path);
        put_header(&block, false, "authorization", i < CALLS ? "flood" : "other");
        put_block(&out, 2 * i + 1, END_HEADERS, &block, FRAME_MAX);
    }
    int fd = connect_from("127.0.0.1", ch_server_front(t->server));
    cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
    base_buf_free(&out);
    ECHO_AWAIT(t, !t->held);
    cr_assert_lt(t->calls, CALLS / 2, "%zu began before it", t->calls);
    close(fd);
}

/* ---- connections without end ---- */

enum { FILES = 400, SHARE = FILES / 2 / 4 }; /* client_shares.h */

static bool greeted(int fd)
{
    struct base_buf out = { 0 };
    put_greeting(&out);
    return still_heard(fd, &out);
}

static void take_all_connections(void *arg)
{
    struct visit *visit = arg;
    int fds[SHARE + 1];
    visit->heard = true;
    for (int i = 0; i <= SHARE; i++) {
        fds[i] = connect_from("127.0.0.2", visit->address);
        visit->heard = visit->heard && greeted(fds[i]) == (i < SHARE);
    }
    int other = connect_from("127.0.0.3", visit->address);
    visit->heard = visit->heard && greeted(other);
    close(other);
    for (int i = 0; i <= SHARE; i++)
        close(fds[i]);
}

static void take_all_descriptors(void *arg)
{
    struct visit *visit = arg;
    int fds[FILES], count = 0;
    while ((fds[count] = dup(2)) >= 0)
        count++;
    close(fds[--count]);
    struct pollfd early = { .fd = connect_from("127.0.0.1", visit->address), .events = POLLIN };
    poll(&early, 1, 100); /* time for the server to fail; if it is slower, this test shows less */
    while (count > 0)
        close(fds[--count]);
    int late = connect_from("127.0.0.1", visit->address);
    visit->heard = greeted(late) && greeted(early.fd);
    close(late);
    close(early.fd);
}

static CH_WAITS void check_with_few_files(struct echo *t, void (*client)(void *visit))
{
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ FILES, FILES }), 0);
    echo_serve(t, NULL);
    struct visit visit = { .address = ch_server_address(t->server) };
    ch_offload(t->env, client, &visit);
    cr_assert(visit.heard);
}

RPC_TEST_REAL(an_address_gets_its_share_of_connections)
{
    check_with_few_files(t, take_all_connections);
}

RPC_TEST_REAL(a_port_outlives_a_lack_of_descriptors)
{
    check_with_few_files(t, take_all_descriptors);
}

/* ---- random frames ---- */

static uint64_t luck;

static size_t below(size_t limit)
{
    luck++;
    return base_hash(&luck, sizeof(luck), 0) % limit;
}

#define ONE_OF(type, ...) \
    ((type const[]){ __VA_ARGS__ })[below(sizeof((type const[]){ __VA_ARGS__ }) / sizeof(type))]

static uint32_t odd_number(void)
{
    return ONE_OF(uint32_t, 0, 1, 2, 5, 31, 32, 100, 4096, 16384, 65535, 1 << 20, (1 << 24) - 1,
                  INT32_MAX, 1u << 31, UINT32_MAX);
}

/* One that gRPC or the chassis interprets, with a value that was mostly meant for another. */
static void put_odd_header(struct base_buf *out)
{
    const char *name =
        ONE_OF(char *, ":path", ":method", ":scheme", ":authority", ":status", "te", "content-type",
               "host", "user-agent", "grpc-timeout", "grpc-encoding", "grpc-accept-encoding",
               "grpc-status", "grpc-message", "grpc-internal-encoding-request",
               "grpc-previous-rpc-attempts", "grpc-retry-pushback-ms", "grpc-trace-bin",
               "grpc-tags-bin", "grpc-server-stats-bin", "grpclb_client_stats", "lb-token",
               "lb-cost-bin", "endpoint-load-metrics-bin", "x-strata-tenant",
               "x-strata-criticality", "x-strata-trace", "traceparent", "x-test", "");
    const char *value =
        ONE_OF(char *, "", "x", "0", "-1", "3", "1n", "1m", "99999999H", "1000000000S", "gzip",
               "deflate", "identity,gzip,x", "GET", "PUT", "https", "/", "AAAAAAAAAAAA", "%zz%",
               "\xff\n", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
    size_t len = below(below(4) ? 200 : 70000);
    if (below(8) == 0) {
        put_name(out, below(2), name, len);
        put_filler(out, 'A', len);
    } else if (below(12) == 0) { /* an entry of the table, or the table's new size */
        put_number(out, below(4) ? 0x80 | (1 + below(63)) : 0x20 | below(31), 1);
    } else {
        put_header(out, below(2), name, value);
    }
}

static void put_call(struct base_buf *out, uint32_t stream)
{
    const char *path =
        below(8) ? strata__test__v1__echo__service.methods[below(6)].path : HEALTH_WATCH;
    struct base_buf block = { 0 };
    for (size_t i = 0; i < USUAL; i++)
        if (below(40))
            put_usual_header(&block, below(2), i, path);
    while (below(2))
        put_odd_header(&block);
    put_block(out, stream, END_HEADERS | (below(8) ? 0 : END_STREAM), &block,
              below(8) || block.len > 1000 ? FRAME_MAX : 40 + below(100));
}

static void put_message(struct base_buf *out)
{
    EchoRequest request = STRATA__TEST__V1__ECHO_REQUEST__INIT;
    request.wait_ms = ONE_OF(int, 0, 0, 0, 1, 3600000);
    request.count = (int)below(4);
    request.reply_bytes = ONE_OF(int, 0, 10, 100000);
    request.code = below(8) ? 0 : BASE_ABORTED;
    put_number(out, below(10) ? 0 : below(3), 1);
    put_number(out, below(10) ? ch_proto_size(&request.base) : odd_number(), 4);
    ch_proto_encode(&request.base, out);
    out->len -= below(10) ? 0 : below(out->len);
}

/* Most frames are well formed, because the first one that is not ends the connection. */
static void put_odd_frame(struct base_buf *out, uint32_t stream)
{
    struct base_buf body = { 0 };
    int type = ONE_OF(int, DATA, DATA, DATA, DATA, DATA, DATA, HEADERS, PRIORITY, RST_STREAM,
                      SETTINGS, WINDOW, WINDOW);
    int flags = 0;
    type = below(60) ? type : (int)below(12);
    if (type == DATA) {
        flags = below(2) ? END_STREAM : 0;
        while (below(body.len ? 3 : 10) >= (body.len ? 2u : 1u))
            put_message(&body);
    } else if (type == HEADERS) {
        flags = END_HEADERS | END_STREAM;
        put_header(&body, below(2), "grpc-status", "1");
    } else if (type == SETTINGS && below(2)) {
        flags = ACK;
    } else if (type == SETTINGS) {
        put_number(&body, ONE_OF(int, 1, 2, 3, 4, 4, 4, 5, 6, 0xfe03, 0xfe04), 2);
        put_number(&body, odd_number(), 4);
    } else {
        put_number(&body, odd_number(), type == PING || type == GOAWAY ? 8 : 4);
    }
    if (type == SETTINGS || type == PING || type == GOAWAY || (type == WINDOW && below(2)))
        stream = 0;
    put_frame(out, type, below(100) ? flags : (int)below(256), stream, base_buf_bytes(&body));
    base_buf_free(&body);
}

/* Sends in several bursts, so that frames also meet calls that are running or have ended. */
static void rave(void *address)
{
    struct base_buf out = { 0 };
    uint32_t calls = 0;
    uint8_t sink[FRAME_MAX];
    int fd = connect_from("127.0.0.1", address);
    put_greeting(&out);
    for (size_t bursts = 1 + below(8); bursts > 0; bursts--) {
        for (size_t frames = 1 + below(10); frames > 0; frames--)
            if (calls == 0 || below(3) == 0)
                put_call(&out, 1 + 2 * calls++);
            else
                put_odd_frame(&out, 1 + 2 * (calls - 1 - (uint32_t)below(calls < 3 ? calls : 3)));
        if (below(20) == 0)
            out.data[below(out.len)] = (uint8_t)below(256);
        (void)!send(fd, out.data, out.len, MSG_NOSIGNAL);
        base_buf_clear(&out);
        if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 1) == 1 && below(4))
            (void)!recv(fd, sink, sizeof(sink), MSG_DONTWAIT);
    }
    base_buf_free(&out);
    close(fd);
}

/* No connection crashes the server, or leaves a handler behind. */
RPC_TEST_REAL(random_frames)
{
    echo_connect(t);
    FOR_SEEDS (seed, 1, 16) {
        luck = seed << 32;
        for (int i = 0; i < 100; i++)
            ch_offload(t->env, rave, (void *)ch_server_address(t->server));
        ECHO_AWAIT(t, t->server->call_count == 0);
        check_served(t);
    }
    cr_assert(t->calls > 100, "only %zu calls reached a handler", t->calls);
    fprintf(stderr, "%zu calls reached a handler\n", t->calls);
}
