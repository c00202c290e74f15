/* http.c: an HTTP/1.1 server (see http.h) on libmicrohttpd ("MHD").
 *
 * MHD has one thread for each server. It reads a whole request, parks ("suspends") the connection
 * and posts the exchange to the loop. A fiber of the server's gate runs the handler and resumes the
 * connection. Then MHD's thread sends the reply.
 * 1. An exchange belongs to MHD's thread, but to the loop between the post and the resume.
 * 2. MHD aborts when it is stopped with suspended connections. So none is suspended once `stopping`
 *    is set (both under the mutex), and MHD is stopped only after `suspended` came down to 0.
 * 3. Bodies are bounded one by one and in sum, also after gzip decoding. Replies that wait for
 *    their clients are bounded in sum. MHD bounds connections and header sizes.
 * Stop: no new connections; running handlers are answered, or cancelled after CH__HTTP_DRAIN_MS;
 * replies go out; the daemon ends. */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "http_int.h"
#include "listen.h"
#include "real/shared_clock.h"

enum { REPLIES_OUT_MS = 2000, HEADER_BYTES = 32 * 1024 };

static struct base_status daemon_start(struct ch_http_server *server, int listen_fd)
{
    unsigned flags =
        MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ITC;
    if (listen_fd < 0)
        flags |= MHD_USE_NO_LISTEN_SOCKET;
    struct MHD_OptionItem listen_option[] = {
        { listen_fd < 0 ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, listen_fd, NULL },
        { MHD_OPTION_END, 0, NULL },
    };
    /* MHD's clock runs on during a pause. It would then close connections with unread requests. */
    unsigned idle_s = ch__shared_clock_joined() ? 0 : CH__HTTP_IDLE_S;
    server->daemon = MHD_start_daemon(
        flags, 0, NULL, NULL, ch__http_access, server, MHD_OPTION_ARRAY, listen_option,
        MHD_OPTION_URI_LOG_CALLBACK, ch__http_begin, server, MHD_OPTION_NOTIFY_COMPLETED,
        ch__http_end, server, MHD_OPTION_CONNECTION_LIMIT, (unsigned)CH__HTTP_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, idle_s, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)HEADER_BYTES, MHD_OPTION_END);
    return server->daemon ? BASE_STATUS_OK
                          : base_status_make(BASE_INTERNAL, "http %s: no server", server->address);
}

static void server_free(struct ch_http_server *server)
{
    pthread_mutex_destroy(&server->mutex);
    pthread_cond_destroy(&server->idle);
    free(server);
}

struct base_status ch_http_start(struct ch_env *env, const char *address,
                                 const struct ch_http_handler *handler, struct ch_http_server **out)
{
    struct ch_net_sockets port = { .fds = { -1 } };
    char bound[128] = "";
    if (env->simulated)
        return base_status_make(BASE_UNIMPLEMENTED, "there is no HTTP in a simulated env");
    if (address)
        BASE_TRY(ch__listen(env, address, bound, &port));
    while (port.count > 1) /* MHD takes one socket */
        close(port.fds[--port.count]);
    struct ch_http_server *server = base_calloc(1, sizeof(*server));
    pthread_condattr_t monotonic;
    server->env = env;
    server->handler = *handler;
    server->bodies.max = ch__budget_max(env, CH__BUDGET_HTTP_BODIES);
    server->replies.max = ch__budget_max(env, CH__BUDGET_HTTP_REPLIES);
    if (server->handler.body_bytes_max == 0)
        server->handler.body_bytes_max = CH__HTTP_BODY_DEFAULT;
    memcpy(server->address, bound, sizeof(server->address));
    server->requests =
        ch_counter(env, "strata_chassis_http_requests_total", "", "HTTP requests handled.");
    server->refused =
        ch_counter(env, "strata_chassis_http_refused_total", "", "HTTP requests refused.");
    ch_gate_init(&server->gate, env, "http");
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&server->idle, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&server->mutex, NULL);
    struct base_status status = daemon_start(server, port.fds[0]);
    if (base_failed(status)) {
        ch_net_close(&port);
        server_free(server);
        return status;
    }
    *out = server;
    return BASE_STATUS_OK;
}

const char *ch_http_address(const struct ch_http_server *server)
{
    return server->address;
}

struct base_status ch__http_adopt(struct ch_http_server *server, int fd)
{
    struct sockaddr_storage peer = { 0 };
    socklen_t len = sizeof(peer);
    if (getpeername(fd, (struct sockaddr *)&peer, &len) != 0) {
        int err = errno;
        close(fd);
        return base_status_errno(err, "http connection");
    }
    /* MHD closes the descriptor itself when it refuses one. */
    if (MHD_add_connection(server->daemon, fd, (struct sockaddr *)&peer, len) != MHD_YES)
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "http: too many connections");
    return BASE_STATUS_OK;
}

void ch__http_end_keep_alive(struct ch_http_server *server)
{
    __atomic_store_n(&server->no_keep_alive, true, __ATOMIC_RELAXED);
}

/* On a helper thread: lets the last replies out, then ends the daemon (which joins its thread). */
static void daemon_stop(void *arg)
{
    struct ch_http_server *server = arg;
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += REPLIES_OUT_MS / 1000;
    pthread_mutex_lock(&server->mutex);
    int rc = 0;
    while (server->exchanges > 0 && rc == 0)
        rc = pthread_cond_timedwait(&server->idle, &server->mutex, &until);
    pthread_mutex_unlock(&server->mutex);
    MHD_stop_daemon(server->daemon);
}

static size_t suspended(struct ch_http_server *server)
{
    pthread_mutex_lock(&server->mutex);
    size_t count = server->suspended;
    pthread_mutex_unlock(&server->mutex);
    return count;
}

void ch_http_stop(struct ch_http_server *server)
{
    if (!server)
        return;
    struct ch_env *env = server->env;
    int listen_fd = MHD_quiesce_daemon(server->daemon);
    pthread_mutex_lock(&server->mutex);
    server->stopping = true;
    pthread_mutex_unlock(&server->mutex);
    /* Posts on their way find the gate open or closed. Either way they resume their connection. */
    ch_time deadline = ch_in(env, CH__HTTP_DRAIN_MS * CH_MS);
    while (suspended(server) > 0 && ch_now(env) < deadline && !ch_cancelled())
        (void)ch_sleep_until(env, ch_in(env, 5 * CH_MS));
    ch_gate_stop(&server->gate);
    while (suspended(server) > 0)
        ch_yield();
    ch_offload(env, daemon_stop, server);
    if (listen_fd >= 0)
        close(listen_fd);
    server_free(server);
}

const char *ch_http_query(const struct ch_http_request *request, const char *name)
{
    size_t name_len = strlen(name);
    for (const char *at = request->query; *at;) {
        size_t len = strcspn(at, "&");
        const char *equals = memchr(at, '=', len);
        size_t key_len = equals ? (size_t)(equals - at) : len;
        if (key_len == name_len && memcmp(at, name, name_len) == 0)
            return equals ? ch__http_unescape(request->arena, equals + 1, len - key_len - 1, true)
                          : "";
        at += len;
        if (*at == '&')
            at++;
    }
    return NULL;
}
