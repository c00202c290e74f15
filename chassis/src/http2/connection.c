/* connection.c: when a connection reads and writes, and when it ends.
 *
 * A connection that is ready gets one *visit* a turn, so a busy one delays the others by little.
 * It is a *stranger's* until a call on it is admitted. Its visits are then short, and once it has
 * used up a small credit, it waits in line with all other such connections of the port. Together
 * they get a tenth of the loop's time. */
#include <stdlib.h>
#include <sys/param.h>

#include "http2_int.h"
#include "real/shared_clock.h"

enum {
    CONNECTION_WINDOW = 16 << 20,
    FIRST_READ_BYTES = 16 << 10,
    VISIT_BYTES = 256 << 10, /* a visit ends after so many bytes, or calls */
    VISIT_CALLS = 64,
    STRANGER_VISIT_BYTES = 2 << 10,
    FLUSH_BYTES = 1 << 20,
    USELESS_BYTES_MAX = 2 * CONNECTION_WINDOW, /* data of refused calls may fill one window */
    UNCOUNTED_FRAMES = 256,                    /* that wait for a client */
    FRAME_BYTES = 600,                         /* about what one takes, with its stream */
    PING_TICKS = 3,                            /* of silence */
    DEAD_TICKS = 5,
    PAUSED_TICKS = 360, /* the same for a client whose host still answers */
    STRANDED_TICKS = 2, /* for other calls to finish, while one waits for the connection's end */
    STRANGERS_PARTS = 10,
};
static const ch_time TICK = 10 * CH_S;
/* About what a stranger costs the loop. Measured times would include those of other processes. */
static const ch_time VISIT_COST = 5 * CH_US, CALL_COST = 50 * CH_US, BYTE_COST = 60;
static const ch_time STRANGER_CREDIT = 2 * CH_MS; /* for each tick */

#define CONNECTION_OF(timer, member) \
    ((struct ch__h2_connection *)((char *)(timer)-offsetof(struct ch__h2_connection, member)))

/* ---- the end ---- */

void ch__h2_connection_release(struct ch__h2_connection *connection)
{
    if (!connection->session && connection->call_count == 0)
        free(connection);
}

static void streams_close(struct ch__h2_connection *connection)
{
    for (struct ch_tcall *call = LIST_FIRST(&connection->calls), *next; call; call = next) {
        next = LIST_NEXT(call, link);
        ch__h2_call_detach(call);
    }
}

void ch__h2_connection_close(struct ch__h2_connection *connection)
{
    struct ch_tlistener *listener = connection->listener;
    streams_close(connection);
    ch__budget_hold(&listener->unasked, connection->address, &connection->unsent_bytes, 0);
    nghttp2_session_del(connection->session);
    connection->session = NULL;
    ch_timer_clear(&connection->tick);
    ch_timer_clear(&connection->resume);
    ch__watch_stop(&connection->watch);
    ch__http2_client_close(&connection->client);
    base_buf_free(&connection->out);
    LIST_REMOVE(connection, link);
    if (LIST_EMPTY(&listener->connections) && listener->closers.first)
        ch_wait_end(listener->closers.first, CH_OK);
    ch__h2_connection_release(connection);
}

/* Calls that are on their way are still served. The ping's answer shows that no more will come. */
void ch__h2_connection_drain(struct ch__h2_connection *connection)
{
    if (connection->draining)
        return;
    connection->draining = true;
    nghttp2_submit_shutdown_notice(connection->session);
    ch__h2_serialize(connection); /* first, because a ping would overtake it */
    nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, (const uint8_t *)CH__H2_DRAIN_PING);
}

void ch__h2_connection_go_away(struct ch__h2_connection *connection)
{
    if (connection->gone_away)
        return;
    connection->gone_away = true;
    nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE,
                          nghttp2_session_get_last_proc_stream_id(connection->session),
                          NGHTTP2_NO_ERROR, NULL, 0);
    ch__watch_flush_soon(&connection->watch);
}

void ch__http2_ask_to_reconnect(struct ch_tcall *call)
{
    if (call->connection->session)
        ch__h2_connection_drain(call->connection);
}

/* ---- writing ---- */

static void serialize(struct ch__h2_connection *connection)
{
    const uint8_t *frames;
    ssize_t len = 0;
    while (!connection->broken && !connection->half_shut &&
           connection->out.len < CH__H2_OUT_BYTES &&
           (len = nghttp2_session_mem_send(connection->session, &frames)) > 0)
        base_buf_put(&connection->out, frames, (size_t)len);
    connection->broken |= len < 0;
}

void ch__h2_serialize(struct ch__h2_connection *connection)
{
    serialize(connection);
    ch__watch_flush_soon(&connection->watch);
}

/* Returns whether something is left to write. */
static bool write_out(struct ch__h2_connection *connection)
{
    struct base_buf *out = &connection->out;
    for (size_t total = 0;;) {
        if (connection->written == out->len) {
            connection->written = out->len = 0;
            serialize(connection);
        }
        if (out->len == 0 || total >= FLUSH_BYTES)
            return out->len > 0;
        ssize_t done = ch__h2_write(connection, out->data + connection->written,
                                    out->len - connection->written);
        connection->broken |= done == CH__H2_ENDED;
        if (done <= 0)
            return true;
        connection->written += (size_t)done;
        total += (size_t)done;
    }
}

/* A client may go on calling and read no answer. False: its address has too many of those. */
static bool count_unsent(struct ch__h2_connection *connection)
{
    struct ch__budget *budget = &connection->listener->unasked;
    size_t frames = nghttp2_session_get_outbound_queue_size(connection->session);
    size_t bytes = frames > UNCOUNTED_FRAMES ? frames * FRAME_BYTES : 0;
    if (bytes > connection->unsent_bytes && !ch__budget_has_room(budget, connection->address))
        return false;
    ch__budget_hold(budget, connection->address, &connection->unsent_bytes, bytes);
    return true;
}

static void flush(struct ch__watch *watch)
{
    struct ch__h2_connection *connection = (struct ch__h2_connection *)watch;
    nghttp2_session *session = connection->session;
    bool left = !connection->half_shut && write_out(connection);
    if (connection->broken || !count_unsent(connection)) {
        ch__h2_connection_close(connection);
        return;
    }
    bool finished =
        (!nghttp2_session_want_read(session) && !nghttp2_session_want_write(session)) ||
        (connection->stranded_count > 0 && connection->stranded_count >= connection->stream_count);
    /* To close with bytes unread would reset the connection, and could cost the last replies. */
    if (!left && !connection->half_shut && finished) {
        connection->half_shut = true;
        connection->silent_ticks = DEAD_TICKS - 2;
        streams_close(connection);
        ch__h2_shut_writing(connection);
    }
    /* No event comes for bytes that TLS holds, so one for writing brings the next visit. */
    bool again = left || (connection->pending && !connection->paused);
    ch__watch_change(watch, (connection->paused ? EPOLLRDHUP : EPOLLIN) | (again ? EPOLLOUT : 0));
}

/* ---- reading ---- */

static void resume(struct ch_timer *timer)
{
    struct ch__h2_connection *connection = CONNECTION_OF(timer, resume);
    // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the timer is a field of the connection.
    connection->paused = false;
    ch__watch_flush_soon(&connection->watch);
}

void ch__h2_connection_known(struct ch__h2_connection *connection)
{
    connection->known = true;
    if (!connection->paused || !connection->session)
        return;
    ch_timer_clear(&connection->resume);
    resume(&connection->resume);
}

static void stranger_charge(struct ch__h2_connection *connection, ch_time cost)
{
    struct ch_tlistener *listener = connection->listener;
    connection->cost += cost;
    if (connection->cost <= STRANGER_CREDIT)
        return;
    ch_time now = ch_now(listener->env);
    listener->strangers_until =
        MIN(MAX(listener->strangers_until, now) + STRANGERS_PARTS * cost, now + TICK);
    connection->paused = true;
    ch_timer_set(&connection->resume, listener->strangers_until, resume);
}

static void take(struct ch__h2_connection *connection, const uint8_t *data, size_t len)
{
    if (connection->half_shut)
        return;
    if (connection->written == 0 && connection->out.len < CH__H2_OUT_BYTES) /* it reads too */
        connection->silent_ticks = 0;
    connection->broken |= nghttp2_session_mem_recv(connection->session, data, len) < 0;
}

static void visit(struct ch__h2_connection *connection)
{
    uint8_t *data = connection->listener->scratch;
    uint64_t begun = connection->begun, wire_bytes = connection->wire_bytes;
    size_t len = connection->known ? FIRST_READ_BYTES : STRANGER_VISIT_BYTES, total = 0;
    bool more;
    do {
        ssize_t got = ch__h2_read(connection, data, len, &more);
        connection->broken |= got == CH__H2_ENDED;
        if (got <= 0)
            break;
        take(connection, data, (size_t)got);
        total += (size_t)got;
        len = CH__H2_READ_BYTES_MAX;
    } while (more && connection->known && !connection->broken && total < VISIT_BYTES &&
             connection->begun - begun < VISIT_CALLS);
    wire_bytes = connection->wire_bytes - wire_bytes;
    connection->useless_bytes += wire_bytes;
    connection->broken |= connection->useless_bytes > USELESS_BYTES_MAX;
    connection->pending = more && connection->client.tls;
    if (!connection->known)
        stranger_charge(connection, VISIT_COST + (ch_time)wire_bytes * BYTE_COST +
                                        (ch_time)(connection->begun - begun) * CALL_COST);
    ch__watch_flush_soon(&connection->watch);
}

static void ready(struct ch__watch *watch, uint32_t events)
{
    struct ch__h2_connection *connection = (struct ch__h2_connection *)watch;
    if (events & EPOLLOUT)
        connection->silent_ticks = 0;
    if (connection->paused)
        connection->broken |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    else if (connection->pending || events != EPOLLOUT)
        visit(connection);
    ch__watch_flush_soon(watch);
}

/* ---- the beginning ---- */

/* A proxy whose own client pauses stops reading, and so does not see a ping behind the data. That
 * holds even after the last call has ended here. So TCP's acknowledgement of a ping counts too, but
 * not for the cluster's own processes, nor for clients that were never admitted. */
static bool is_dead(const struct ch__h2_connection *connection)
{
    unsigned ticks = connection->silent_ticks;
    if (ticks < DEAD_TICKS)
        return false;
    if (ticks >= PAUSED_TICKS || connection->half_shut || !connection->known ||
        connection->client.asked_for_certificate)
        return true;
    return (ticks - DEAD_TICKS) % PING_TICKS == 0 && !ch__h2_host_answers(connection);
}

/* Where the clock is shared, a client may stand still in a debugger, and keeps its connection. */
static void tick(struct ch_timer *timer)
{
    struct ch__h2_connection *connection = CONNECTION_OF(timer, tick);
    connection->cost = 0;
    connection->useless_bytes = connection->refused = 0;
    if (connection->out.len == 0)
        base_buf_free(&connection->out);
    if (connection->half_shut || !ch__shared_clock_joined())
        connection->silent_ticks++;
    if (connection->silent_ticks > 0 && connection->silent_ticks % PING_TICKS == 0)
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
    connection->stranded_ticks = connection->stranded_count ? connection->stranded_ticks + 1 : 0;
    connection->broken |= is_dead(connection) || connection->stranded_ticks >= STRANDED_TICKS ||
                          (!connection->greeted && !ch__shared_clock_joined());
    ch__watch_flush_soon(&connection->watch);
    ch_timer_set(timer, ch_in(connection->listener->env, TICK), tick);
}

static void session_begin(struct ch__h2_connection *connection)
{
    const struct ch_tlistener *listener = connection->listener;
    const nghttp2_settings_entry settings[] = {
        { NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, CH__STREAMS_MAX },
        { NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
          connection->watch.urgent ? CH__H2_PEER_WINDOW : CH__H2_WINDOW },
    };
    BASE_ASSERT(nghttp2_session_server_new2(&connection->session, listener->callbacks, connection,
                                            listener->options) == 0);
    nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, settings,
                            sizeof(settings) / sizeof(settings[0]));
    nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0,
                                          CONNECTION_WINDOW);
    if (connection->client.tls)
        take(connection, (const uint8_t *)"PRI ", 4);
}

void ch__http2_adopt(struct ch_tlistener *listener, const struct ch__http2_client *client)
{
    struct ch__h2_connection *connection = base_calloc(1, sizeof(*connection));
    connection->listener = listener;
    connection->client = *client;
    connection->watch = (struct ch__watch){ .fd = client->fd,
                                            .urgent = client->identity.kind != CH_NOBODY,
                                            .ready = ready,
                                            .flush = flush };
    if (listener->draining ||
        !ch__watch_start(ch__poller_of(listener->env), &connection->watch, EPOLLIN)) {
        ch__http2_client_close(client);
        free(connection);
        return;
    }
    ch__socket_peer(client->fd, connection->peer, sizeof(connection->peer));
    connection->address = ch__socket_peer_hash(client->fd);
    LIST_INSERT_HEAD(&listener->connections, connection, link);
    ch__h2_socket_begin(connection);
    session_begin(connection);
    ch_timer_set(&connection->tick, ch_in(listener->env, TICK), tick);
    visit(connection);
}
