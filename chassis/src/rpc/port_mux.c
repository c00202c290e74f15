/* port_mux.c: one port for gRPC and HTTP/1.1 (ADR 0005). A thread accepts connections and
 * tells them apart by their first bytes: an HTTP/2 connection begins with "PRI ". Then it posts the
 * descriptor to the loop, which hands it to the HTTP/2 or the HTTP/1.1 server.
 *
 * On a plain port it looks at these bytes without taking them (MSG_PEEK). On a TLS port it does the
 * handshake, and reads them inside TLS. For HTTP/1.1 it then goes on carrying bytes (tls_door.h).
 *
 * Invariants:
 * 1. A descriptor has one owner at a time: the thread's lists, a post on its way to the loop, or
 *    one of the two servers.
 * 2. A client that is silent, slow or gone holds nobody up. It has PATIENCE_MS to say what it is,
 *    handshake included. Once its server has closed the connection, it has as long to take at least
 *    a part of what is left for it, again and again.
 * 3. No client address gets more than its share of the connections (client_shares.h). When all are
 *    taken, another one makes way for a new one (making_way).
 * 4. A connection that ends is freed after the batch of events that may still name it.
 * 5. The struct lives until the thread has ended and the last post has run. */
#include "port_mux.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "chassis/log.h"
#include "chassis/trouble.h"
#include "env/env_int.h"
#include "fiber/clock.h"
#include "handoff_int.h"
#include "http/http_int.h"
#include "http/listen.h"
#include "port_share.h"
#include "real/client_shares.h"
#include "real/socket_peer.h"
#include "tls_door.h"

enum {
    EVENTS = 64,
    PREFACE_BYTES = 4,
    TLS_HANDSHAKE = 0x16,          /* the first byte of a TLS client */
    CONNECTIONS_MAX = 8192,        /* at a port for clients */
    INNER_CONNECTIONS_MAX = 65536, /* a clustermaster has several of each machine */
    FILES_PER_PLAIN_INNER = 2,     /* half of the descriptors stay for the process's own work */
    FILES_PER_CONNECTION = 4,      /* of a TLS client three, and some to spare */
    PAUSE_MS = 100,
    HANDSHAKES_MS = 300,  /* for those that have begun when the port closes */
    RENEW_MS = 1000,      /* the certificate's files are looked at so often at most */
    REFUSED_MS = 10000,   /* a log line about refused clients comes so often at most */
    LAST_BYTES_MS = 1000, /* for clients to take what a server that stops has sent */
};
static const int PATIENCE_MS = 10000;
static const char NEW_CERTIFICATE[] = "change of the TLS certificate";

struct conn {
    /* LEAVING: the HTTP server has closed its end. LENT: the HTTP/2 server has it, and this
     * descriptor is only there to end it when it must make way. */
    enum { SILENT, SERVED, LEAVING, LENT } state;
    int fd;                    /* the client's; -1: handed over, or closed */
    struct ch__tls_pipe *pipe; /* of a TLS client */
    int64_t until_ms;          /* in `waited_for` */
    uint64_t taken;            /* by the client, when until_ms was set */
    struct conn *next, *prev;
};

struct ch_mux {
    struct ch_env *env;
    struct ch_tlistener *grpc;
    struct ch_http_server *http; /* or NULL */
    struct ch__tls_door *tls;    /* NULL: plain */
    pthread_t thread;
    int poll, wake;
    struct ch_net_sockets port;
    int inbox; /* of connections that an emulator has accepted; -1: none */
    struct ch__port_share sharing;
    size_t posts;
    enum { SERVING, REFUSING, CLOSING, ENDING } order; /* the loop's to the thread */
    bool stopped;                                      /* the loop's */
    bool settled; /* the thread's to the loop: the port is closed, and no connection is SILENT */
    /* The thread's: */
    struct conn waited_for, open, over; /* list heads; waited_for: the sooner ends first */
    struct ch__shares shares;
    int64_t resume_ms; /* 0: accepting; else there were no descriptors left */
    int64_t renew_ms, refused_ms, end_ms;
};

/* ---- the loop's side ---- */

struct handover {
    struct ch_post post; /* first */
    struct ch_mux *mux;
    struct ch__http2_client client;
    bool grpc;
};

struct news {
    struct ch_post post; /* first */
    struct ch_mux *mux;
    struct base_status status;
};

static void mux_unref(struct ch_mux *mux)
{
    if (__atomic_sub_fetch(&mux->posts, 1, __ATOMIC_ACQ_REL) == 0)
        free(mux);
}

static void post(struct ch_mux *mux, struct ch_post *post)
{
    __atomic_add_fetch(&mux->posts, 1, __ATOMIC_RELAXED);
    ch_env_post(mux->env, post);
}

static void hand_over(struct ch_post *post)
{
    struct handover *handover = (struct handover *)post;
    struct ch_mux *mux = handover->mux;
    if (mux->stopped || (!handover->grpc && !mux->http))
        ch__http2_client_close(&handover->client);
    else if (handover->grpc)
        ch__http2_adopt(mux->grpc, &handover->client);
    else
        base_status_drop(
            ch__http_adopt(mux->http, handover->client.fd)); /* it has closed the descriptor */
    free(handover);
    mux_unref(mux);
}

static void tell(struct ch_post *post)
{
    struct news *news = (struct news *)post;
    struct ch_mux *mux = news->mux;
    if (base_failed(news->status)) {
        ch_trouble_because(mux->env, NEW_CERTIFICATE, news->status.reason,
                           "%s; the old one stays in use", base_status_text(&news->status));
    } else {
        ch_trouble_over(mux->env, NEW_CERTIFICATE);
        ch_info(mux->env, "new clients get the new TLS certificate");
    }
    base_status_free(&news->status);
    free(news);
    mux_unref(mux);
}

/* ---- the thread's side: its connections ---- */

static int64_t now_ms(void)
{
    return ch__clock_read(CLOCK_MONOTONIC) / CH_MS;
}

static void watch_fd(struct ch_mux *mux, int op, int fd, uint32_t events, void *ptr)
{
    struct epoll_event event = { .events = events, .data.ptr = ptr };
    epoll_ctl(mux->poll, op, fd, &event);
}

static void set_option(int fd, int level, int name, int value)
{
    setsockopt(fd, level, name, &value, sizeof(value));
}

static void list_init(struct conn *list)
{
    list->next = list->prev = list;
}

static bool list_empty(const struct conn *list)
{
    return list->next == list;
}

/* Appends it to a list, and takes it off the one where it is. */
static void conn_move(struct conn *conn, struct conn *list)
{
    if (conn->next) {
        conn->prev->next = conn->next;
        conn->next->prev = conn->prev;
    }
    conn->next = list;
    conn->prev = list->prev;
    conn->prev->next = list->prev = conn;
}

static void conn_wait_for(struct ch_mux *mux, struct conn *conn)
{
    conn->until_ms = now_ms() + PATIENCE_MS;
    conn->taken = conn->pipe ? ch__tls_pipe_taken(conn->pipe) : 0;
    conn_move(conn, &mux->waited_for);
}

/* Takes it off the thread's hands. Returns its descriptor. */
static int conn_forget(struct ch_mux *mux, struct conn *conn)
{
    int fd = conn->fd;
    epoll_ctl(mux->poll, EPOLL_CTL_DEL, fd, NULL);
    if (conn->pipe)
        ch__tls_pipe_free(conn->pipe);
    conn->fd = -1;
    conn_move(conn, &mux->over);
    return fd;
}

static void conn_end(struct ch_mux *mux, struct conn *conn)
{
    ch__shares_give_back(&mux->shares, conn->fd);
    if (conn->state == LENT)
        shutdown(conn->fd, SHUT_RDWR);
    close(conn_forget(mux, conn));
}

static void end_all(struct ch_mux *mux, struct conn *list)
{
    while (!list_empty(list))
        conn_end(mux, list->next);
}

static void free_over(struct ch_mux *mux)
{
    while (!list_empty(&mux->over)) {
        struct conn *conn = mux->over.next;
        mux->over.next = conn->next;
        conn->next->prev = &mux->over;
        free(conn);
    }
}

/* ---- what a client is ---- */

enum kind { NOT_YET, GRPC, HTTP };

static enum kind kind_of(const void *first, size_t len)
{
    static const char preface[PREFACE_BYTES] = "PRI ";
    if (memcmp(first, preface, len < PREFACE_BYTES ? len : PREFACE_BYTES) != 0)
        return HTTP;
    return len < PREFACE_BYTES ? NOT_YET : GRPC;
}

static void give_to_server(struct ch_mux *mux, struct ch__http2_client client, enum kind kind)
{
    struct handover *handover = base_calloc(1, sizeof(*handover));
    *handover = (struct handover){
        .post.fn = hand_over, .mux = mux, .client = client, .grpc = kind == GRPC
    };
    post(mux, &handover->post);
}

/* Somebody speaks plainly to a TLS port. gRPC clients, too, tell their users that HTTP/1.1 came. */
static void refuse_plain(int fd)
{
    static const char answer[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
                                 "Connection: close\r\n\r\nThis port speaks TLS: use https.\n";
    char request[16 * 1024];
    /* To close with bytes unread could cost the client its answer. */
    (void)!recv(fd, request, sizeof(request), MSG_DONTWAIT);
    (void)!send(fd, answer, sizeof(answer) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Looks at the first bytes on the wire. */
static void look(struct ch_mux *mux, struct conn *conn, bool no_more)
{
    unsigned char first[PREFACE_BYTES];
    ssize_t got = recv(conn->fd, first, sizeof(first), MSG_PEEK | MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0 || (got < PREFACE_BYTES && no_more)) {
        conn_end(mux, conn);
        return;
    }
    enum kind kind = kind_of(first, (size_t)got);
    if (kind == NOT_YET)
        return;
    set_option(conn->fd, SOL_SOCKET, SO_RCVLOWAT, 1);
    if (mux->tls && first[0] == TLS_HANDSHAKE) {
        conn->pipe = ch__tls_pipe_new(mux->tls, conn->fd, mux->poll, conn);
    } else if (mux->tls) {
        refuse_plain(conn->fd);
        conn_end(mux, conn);
    } else {
        give_to_server(mux, (struct ch__http2_client){ .fd = conn_forget(mux, conn) }, kind);
    }
}

/* A connection with a certificate never has to make way, so the thread keeps nothing of it. */
static bool lend(struct ch_mux *mux, struct conn *conn)
{
    struct ch__http2_client client;
    if (!ch__tls_pipe_give_up(conn->pipe, &client))
        return false;
    if (client.identity.kind != CH_NOBODY) {
        close(client.fd);
        client.fd = conn_forget(mux, conn);
    } else {
        ch__tls_pipe_free(conn->pipe);
        conn->pipe = NULL;
        conn->state = LENT;
        watch_fd(mux, EPOLL_CTL_MOD, conn->fd, 0, conn); /* its end is reported all the same */
        conn_move(conn, &mux->open);
    }
    give_to_server(mux, client, GRPC);
    return true;
}

/* The same for the first bytes inside TLS. */
static bool greet(struct ch_mux *mux, struct conn *conn)
{
    struct base_bytes first;
    if (!ch__tls_pipe_greet(conn->pipe, &first))
        return false;
    enum kind kind = kind_of(first.data, first.len);
    if (first.len == 0 || kind == NOT_YET)
        return true;
    if (kind == GRPC)
        return lend(mux, conn);
    int server = mux->http ? ch__tls_pipe_open(conn->pipe) : -1;
    if (server < 0)
        return false;
    give_to_server(mux, (struct ch__http2_client){ .fd = server }, HTTP);
    conn->state = SERVED;
    conn_move(conn, &mux->open);
    return ch__tls_pipe_run(conn->pipe);
}

static void conn_event(struct ch_mux *mux, struct conn *conn, uint32_t events)
{
    bool gone = (events & (EPOLLHUP | EPOLLERR)) != 0;
    if (conn->state == LENT) {
        ch__shares_give_back(&mux->shares, conn->fd);
        close(conn_forget(mux, conn));
    } else if (!conn->pipe) {
        look(mux, conn, gone || (events & EPOLLRDHUP));
    } else if (!(conn->state == SILENT ? greet(mux, conn) : ch__tls_pipe_run(conn->pipe))) {
        conn_end(mux, conn);
    } else if (gone && conn->state == SERVED) {
        conn->state = LEAVING;
        conn_wait_for(mux, conn);
    }
}

/* ---- accepting ---- */

/* Chooses the oldest connection of the address that has most, and a silent one before others. So a
 * client with many addresses keeps nobody out. NULL: the new client has about as many himself. */
static struct conn *making_way(struct ch_mux *mux, const struct sockaddr_storage *client)
{
    struct conn *lists[] = { &mux->waited_for, &mux->open };
    struct conn *chosen = list_empty(lists[0]) ? NULL : lists[0]->next;
    size_t most = ch__shares_of_client(&mux->shares, client) + 1;
    for (size_t i = 0; i < 2; i++)
        for (struct conn *conn = lists[i]->next; conn != lists[i]; conn = conn->next) {
            size_t held = ch__shares_of_connection(&mux->shares, conn->fd);
            if (held > most) {
                most = held;
                chosen = conn;
            }
        }
    return chosen;
}

/* Finds room for a connection, or says why there is none. */
static bool admit(struct ch_mux *mux, int fd, const struct sockaddr_storage *client)
{
    enum ch__room room;
    struct conn *old;
    char text[CH__PEER_TEXT_MAX] = "?";
    while ((room = ch__shares_take(&mux->shares, fd, client)) == CH__FULL &&
           (old = making_way(mux, client)))
        conn_end(mux, old);
    if (room != CH__ROOM && now_ms() >= mux->refused_ms) {
        mux->refused_ms = now_ms() + REFUSED_MS;
        ch__socket_peer(fd, text, sizeof(text));
        ch_warn(mux->env, "a connection from %s is refused: %s has %zu already", text,
                room == CH__FULL ? "this port" : "that address",
                room == CH__FULL ? mux->shares.max : mux->shares.share);
    }
    return room == CH__ROOM;
}

static void certificate_renew(struct ch_mux *mux)
{
    struct base_status status;
    if (!mux->tls || now_ms() < mux->renew_ms)
        return;
    mux->renew_ms = now_ms() + RENEW_MS;
    if (!ch__tls_door_renew(mux->tls, &status))
        return;
    struct news *news = base_calloc(1, sizeof(*news));
    *news = (struct news){ .post.fn = tell, .mux = mux, .status = status };
    post(mux, &news->post);
}

/* The kernel wakes one of the tasks that share the port: the one that has watched it longest. */
static void port_watch(struct ch_mux *mux, bool on)
{
    for (size_t i = 0; i < mux->port.count; i++)
        watch_fd(mux, on ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, mux->port.fds[i],
                 EPOLLIN | EPOLLEXCLUSIVE, &mux->port);
}

static void conn_begin(struct ch_mux *mux, int fd, const struct sockaddr_storage *client)
{
    if (!admit(mux, fd, client)) {
        close(fd);
        return;
    }
    certificate_renew(mux);
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_RCVLOWAT, PREFACE_BYTES); /* less does not wake the thread */
    struct conn *conn = base_calloc(1, sizeof(*conn));
    conn->fd = fd;
    conn_wait_for(mux, conn);
    watch_fd(mux, EPOLL_CTL_ADD, fd, EPOLLIN | EPOLLRDHUP, conn);
    look(mux, conn, false);
}

static bool accept_one(struct ch_mux *mux, int listener)
{
    struct sockaddr_storage client = { 0 };
    socklen_t len = sizeof(client);
    int fd = accept4(listener, (struct sockaddr *)&client, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
            port_watch(mux, false);
            mux->resume_ms = now_ms() + PAUSE_MS;
        }
        return false;
    }
    if (mux->sharing.offer >= 0) { /* so the tasks take connections in turn */
        port_watch(mux, false);
        port_watch(mux, true);
    }
    conn_begin(mux, fd, &client);
    return true;
}

static void take_one(struct ch_mux *mux)
{
    struct sockaddr_storage client = { 0 };
    socklen_t len = sizeof(client);
    int fd = ch__handoff_take(mux->inbox, NULL);
    if (fd >= 0 && getpeername(fd, (struct sockaddr *)&client, &len) == 0)
        conn_begin(mux, fd, &client);
    else if (fd >= 0)
        close(fd);
}

/* ---- the thread ---- */

static void port_close(struct ch_mux *mux)
{
    port_watch(mux, false); /* a close would not end the watch while another task has the socket */
    ch__port_share_close(&mux->sharing);
    ch_net_close(&mux->port);
    if (mux->inbox >= 0)
        close(mux->inbox);
    mux->inbox = -1;
}

static void obey(struct ch_mux *mux)
{
    uint64_t count;
    (void)!read(mux->wake, &count, sizeof(count));
    int order = __atomic_load_n(&mux->order, __ATOMIC_ACQUIRE);
    if (order == ENDING)
        mux->end_ms = now_ms() + LAST_BYTES_MS;
    for (size_t i = 0; order == REFUSING && i < mux->port.count; i++)
        for (int n = 0; n < SOMAXCONN && accept_one(mux, mux->port.fds[i]); n++)
            continue; /* the close would reset the backlog's connections */
    port_close(mux);
    if (order == REFUSING)
        return;
    for (struct conn *conn = mux->waited_for.next, *next; conn != &mux->waited_for; conn = next) {
        next = conn->next;
        if (conn->state == SILENT)
            conn_end(mux, conn);
    }
}

static bool any_silent(const struct ch_mux *mux)
{
    for (struct conn *conn = mux->waited_for.next; conn != &mux->waited_for; conn = conn->next)
        if (conn->state == SILENT)
            return true;
    return false;
}

static void expire(struct ch_mux *mux)
{
    struct conn *conn;
    while ((conn = mux->waited_for.next) != &mux->waited_for && conn->until_ms <= now_ms()) {
        if (conn->pipe && ch__tls_pipe_taken(conn->pipe) > conn->taken)
            conn_wait_for(mux, conn);
        else
            conn_end(mux, conn);
    }
}

static int wait_ms(const struct ch_mux *mux)
{
    int64_t until = INT64_MAX;
    if (!list_empty(&mux->waited_for))
        until = mux->waited_for.next->until_ms;
    if (mux->end_ms && mux->end_ms < until)
        until = mux->end_ms;
    if (mux->resume_ms && mux->resume_ms < until)
        until = mux->resume_ms;
    if (until == INT64_MAX)
        return -1;
    int64_t left = until - now_ms();
    return left < 0 ? 0 : (int)left + 1;
}

static bool thread_done(const struct ch_mux *mux)
{
    return mux->end_ms &&
           ((list_empty(&mux->open) && list_empty(&mux->waited_for)) || now_ms() >= mux->end_ms);
}

static void *mux_thread(void *arg)
{
    struct ch_mux *mux = arg;
    struct epoll_event events[EVENTS];
    pthread_setname_np(pthread_self(), "port");
    while (!thread_done(mux)) {
        int count = epoll_wait(mux->poll, events, EVENTS, wait_ms(mux));
        if (mux->resume_ms && now_ms() >= mux->resume_ms) {
            mux->resume_ms = 0;
            port_watch(mux, true);
        }
        for (int i = 0; i < count; i++) {
            void *ptr = events[i].data.ptr;
            if (!ptr)
                obey(mux);
            else if (ptr == &mux->port)
                for (size_t k = 0; k < mux->port.count && !mux->resume_ms; k++)
                    accept_one(mux, mux->port.fds[k]);
            else if (ptr == &mux->inbox)
                take_one(mux);
            else if (ptr == &mux->sharing)
                ch__port_share_answer(&mux->sharing, &mux->port);
            else if (((struct conn *)ptr)->fd >= 0)
                conn_event(mux, ptr, events[i].events);
        }
        expire(mux);
        if (mux->port.count == 0 && !any_silent(mux))
            __atomic_store_n(&mux->settled, true, __ATOMIC_RELEASE);
        free_over(mux);
    }
    end_all(mux, &mux->open);
    end_all(mux, &mux->waited_for);
    free_over(mux);
    return NULL;
}

/* ---- start and stop ---- */

/* After the thread, or before there was one. */
static void mux_end(struct ch_mux *mux)
{
    port_close(mux);
    close(mux->poll);
    close(mux->wake);
    ch__tls_door_free(mux->tls);
    ch__shares_free(&mux->shares);
    mux_unref(mux);
}

struct tls_job {
    const struct ch__mux_options *options;
    struct ch__tls_door *tls;
    struct base_status status;
};

static void tls_open(void *arg)
{
    struct tls_job *job = arg;
    job->status = ch__tls_door_new(job->options->certificate, job->options->key,
                                   job->options->authorities, &job->tls);
}

struct base_status ch__mux_start(struct ch_env *env, const struct ch__mux_options *options,
                                 char bound[128], struct ch_mux **out)
{
    struct tls_job tls = { .options = options };
    if (options->certificate)
        ch_offload(env, tls_open, &tls);
    if (base_failed(tls.status))
        return tls.status;
    struct ch_mux *mux = base_calloc(1, sizeof(*mux));
    mux->env = env;
    mux->grpc = options->grpc;
    mux->http = options->http;
    mux->tls = tls.tls;
    mux->posts = 1;
    mux->inbox = mux->sharing.offer = -1;
    list_init(&mux->waited_for);
    list_init(&mux->open);
    list_init(&mux->over);
    ch__shares_init(&mux->shares, options->for_clients ? CONNECTIONS_MAX : INNER_CONNECTIONS_MAX,
                    options->for_clients || mux->tls ? FILES_PER_CONNECTION
                                                     : FILES_PER_PLAIN_INNER);
    mux->poll = epoll_create1(EPOLL_CLOEXEC);
    mux->wake = eventfd(0, EFD_CLOEXEC);
    BASE_ASSERT(mux->poll >= 0 && mux->wake >= 0);
    watch_fd(mux, EPOLL_CTL_ADD, mux->wake, EPOLLIN, NULL);
    struct base_status status = options->inner
                                    ? ch__port_share_open(env, options->address, options->inner,
                                                          &mux->sharing, bound, &mux->port)
                                    : ch__listen(env, options->address, bound, &mux->port);
    if (!base_failed(status) && options->for_clients)
        status = ch__handoff_inbox(bound, &mux->inbox);
    if (base_failed(status)) {
        mux_end(mux);
        return status;
    }
    port_watch(mux, true);
    if (mux->sharing.offer >= 0)
        watch_fd(mux, EPOLL_CTL_ADD, mux->sharing.offer, EPOLLIN, &mux->sharing);
    if (mux->inbox >= 0)
        watch_fd(mux, EPOLL_CTL_ADD, mux->inbox, EPOLLIN, &mux->inbox);
    BASE_ASSERT(pthread_create(&mux->thread, NULL, mux_thread, mux) == 0);
    *out = mux;
    return status;
}

static void order(struct ch_mux *mux, int order)
{
    uint64_t one = 1;
    __atomic_store_n(&mux->order, order, __ATOMIC_RELEASE);
    BASE_ASSERT(write(mux->wake, &one, sizeof(one)) == sizeof(one));
}

void ch__mux_close_port(struct ch_mux *mux)
{
    ch_time deadline = ch_in(mux->env, HANDSHAKES_MS * CH_MS);
    if (mux->order != SERVING)
        return;
    order(mux, REFUSING);
    while (ch_sleep_until(mux->env, ch_in(mux->env, CH_MS)) == CH_TIMEOUT &&
           ch_now(mux->env) < deadline)
        if (__atomic_load_n(&mux->settled, __ATOMIC_ACQUIRE) &&
            __atomic_load_n(&mux->posts, __ATOMIC_ACQUIRE) == 1) /* the mux's own reference */
            return;
}

void ch__mux_stop(struct ch_mux *mux)
{
    mux->stopped = true;
    order(mux, CLOSING);
}

static void thread_join(void *arg)
{
    pthread_join(*(pthread_t *)arg, NULL);
}

void ch__mux_free(struct ch_mux *mux)
{
    order(mux, ENDING);
    ch_offload(mux->env, thread_join, &mux->thread);
    mux_end(mux);
}
