/* A client that stops reading within a message keeps its connection while it lives, and never gets
 * a status before the end of that message. Otherwise its scan would fail instead of resuming. */
#include <linux/filter.h>
#include <unistd.h>

#include "http2/http2_int.h"
#include "raw_frames.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

static void send_all(int fd, struct base_buf *out)
{
    cr_assert_eq(send(fd, out->data, out->len, 0), (ssize_t)out->len);
    base_buf_free(out);
}

/* Returns when stream 1 has used up its window in the middle of a message. */
static CH_WAITS struct ch_tcall *paused_call(struct echo *t, int *fd)
{
    struct base_buf out = { 0 }, body = { 0 };
    EchoRequest request = STRATA__TEST__V1__ECHO_REQUEST__INIT;
    struct ch_tcall *call = NULL;
    request.reply_bytes = 100000;
    echo_serve(t, NULL);
    *fd = connect_from("127.0.0.1", ch_server_address(t->server));
    put_greeting(&out);
    put_begin(&out, 1, ECHO_METHOD(SAY)->path);
    put_number(&body, ch_proto_size(&request.base), 5);
    ch_proto_encode(&request.base, &body);
    put_frame(&out, DATA, END_STREAM, 1, base_buf_bytes(&body));
    base_buf_free(&body);
    send_all(*fd, &out);
    ECHO_AWAIT(t, t->server->calls && (call = t->server->calls->tcall)->unsent > 0 &&
                      call->connection->out.len == 0);
    return call;
}

/* Reads to the connection's end, closes it, and says whether stream 1 got a status or a reset. */
static bool stream_was_ended(int fd)
{
    uint8_t head[9], body[FRAME_MAX];
    bool ended = false;
    while (recv(fd, head, sizeof(head), MSG_WAITALL) == sizeof(head)) {
        ssize_t len = head[1] << 8 | head[2];
        cr_assert(len == 0 || recv(fd, body, (size_t)len, MSG_WAITALL) == len);
        ended |= head[8] == 1 && (head[3] == RST_STREAM || (head[4] & END_STREAM));
    }
    close(fd);
    return ended;
}

/* Lets the only connection's ticks of ten seconds pass at once. Says whether it is still open. */
static CH_WAITS bool survives_ticks(struct echo *t, int count)
{
    struct ch_tlistener *listener = t->server->doors[0].listener;
    for (int i = 0; i < count && !LIST_EMPTY(&listener->connections); i++) {
        struct ch__h2_connection *connection = LIST_FIRST(&listener->connections);
        ch_timer_clear(&connection->tick);
        connection->tick.fire(&connection->tick);
        ECHO_AWAIT(t, LIST_EMPTY(&listener->connections) || !connection->watch.flushing);
    }
    return !LIST_EMPTY(&listener->connections);
}

/* Clients take the connection's end for UNAVAILABLE, and resume their scans. */
RPC_TEST_REAL(a_stop_sends_no_status_within_a_message)
{
    int fd;
    paused_call(t, &fd);
    echo_stop_server(t, 0);
    cr_assert(!stream_was_ended(fd));
}

RPC_TEST_REAL(the_rest_of_a_cut_message_is_freed_with_its_stream)
{
    int fd;
    struct ch_tcall *call = paused_call(t, &fd);
    struct ch_tlistener *listener = call->connection->listener;
    size_t room = listener->rest_room;
    ch__h2_call_cut(call);
    ECHO_AWAIT(t, t->server->call_count == 0);
    cr_assert_lt(listener->rest_room, room);
    close(fd);
    ECHO_AWAIT(t, listener->rest_room == room && listener->call_count == 0);
}

/* Cuts a call whose rest finds no room. Its client then begins stream 3, and reads on. */
static CH_WAITS struct ch__h2_connection *strand(struct echo *t, int *fd)
{
    struct base_buf out = { 0 };
    struct ch_tcall *call = paused_call(t, fd);
    struct ch__h2_connection *connection = call->connection;
    connection->listener->rest_room = 0;
    ch__h2_call_cut(call);
    cr_assert(survives_ticks(t, 2) && !connection->gone_away);
    put_begin(&out, 3, ECHO_METHOD(SAY)->path);
    for (uint32_t stream = 0; stream < 2; stream++)
        put_frame(&out, WINDOW, 0, stream, BASE_BYTES_LIT("\0\1\0\0"));
    send_all(*fd, &out);
    ECHO_AWAIT(t, connection->gone_away);
    return connection;
}

RPC_TEST_REAL(an_unfinished_message_ends_the_connection_after_its_other_calls)
{
    int fd;
    struct base_buf out = { 0 };
    const struct ch__h2_connection *connection = strand(t, &fd);
    put_frame(&out, DATA, END_STREAM, 3, BASE_BYTES_LIT("\0\0\0\0\0"));
    send_all(fd, &out);
    ECHO_AWAIT(t, connection->half_shut);
    cr_assert_eq(t->calls, 2);
    cr_assert(!stream_was_ended(fd));
}

RPC_TEST_REAL(an_unfinished_message_does_not_wait_for_an_endless_call)
{
    int fd;
    strand(t, &fd);
    cr_assert(!survives_ticks(t, 2));
    cr_assert(!stream_was_ended(fd));
}

/* A proxy under back pressure answers no ping. Neither does a process that hangs for good. */
RPC_TEST_REAL(a_client_may_read_nothing_for_an_hour)
{
    int fd;
    paused_call(t, &fd);
    cr_assert(survives_ticks(t, 340));
    cr_assert(!survives_ticks(t, 20));
    close(fd);
}

RPC_TEST_REAL(a_process_of_the_cluster_must_answer_pings)
{
    int fd;
    paused_call(t, &fd)->connection->client.asked_for_certificate = true;
    cr_assert(!survives_ticks(t, 5));
    close(fd);
}

/* The filter drops all that arrives for the client's socket. The kernel's 15 s are real time. */
RPC_TEST_REAL(a_client_whose_host_is_gone_is_found)
{
    int fd;
    const struct sock_fprog deaf = { 1, &(struct sock_filter)BPF_STMT(BPF_RET, 0) };
    const struct ch__h2_connection *connection = paused_call(t, &fd)->connection;
    const struct ch_tlistener *listener = connection->listener;
    cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &deaf, sizeof(deaf)), 0);
    cr_assert(survives_ticks(t, 3));
    ECHO_AWAIT(t, LIST_EMPTY(&listener->connections) || !ch__h2_host_answers(connection));
    cr_assert(!survives_ticks(t, 2));
    ECHO_AWAIT(t, t->server->call_count == 0);
    close(fd);
}
