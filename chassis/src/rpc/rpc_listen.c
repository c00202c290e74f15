/* rpc_listen.c: where a server listens. Its own host's processes come by Unix sockets, which gRPC C
 * core serves (real/doors.h). Everybody else comes by TCP, through a mux to http2/. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "chassis/http.h"
#include "chassis/log.h"
#include "chassis/net.h"
#include "http2/http2.h"
#include "port_mux.h"
#include "real/doors.h"
#include "rpc_server_int.h"

static struct ch__door *door_new(struct ch_server *server, const struct ch_transport *transport,
                                 bool front)
{
    struct ch__door *door = &server->doors[server->door_count];
    *door = (struct ch__door){ .server = server, .transport = transport, .front = front };
    return door;
}

/* By the env's own transport. */
static CH_WAITS struct base_status listen_at(struct ch_server *server, const char *address,
                                             bool front, char bound[128])
{
    struct ch__door *door = door_new(server, server->transport, front);
    BASE_TRY(server->transport->listen(server->env, address, server->message_bytes_max,
                                       ch__call_accept, door, bound, &door->listener));
    server->door_count++;
    return BASE_STATUS_OK;
}

/* The cluster's own processes may call everything at a socket. */
static CH_WAITS struct base_status listen_socket(struct ch_server *server, const char *address)
{
    char uri[CH__SOCKET_URI_MAX], bound[128];
    if (!ch__door_uri(address, uri))
        return BASE_STATUS_OK;
    BASE_TRY(ch__door_clear(address));
    return listen_at(server, uri, false, bound);
}

static CH_WAITS struct base_status listen_tcp(struct ch_server *server,
                                              struct ch__mux_options options, bool front,
                                              char bound[128])
{
    struct ch__door *door = door_new(server, &ch__http2_transport, front);
    options.grpc = door->listener =
        ch__http2_listener_new(server->env, server->message_bytes_max, ch__call_accept, door);
    server->door_count++;
    return ch__mux_start(server->env, &options, bound, &door->mux);
}

static CH_WAITS struct base_status listen_for_clients(struct ch_server *server, const char *address,
                                                      bool front, char bound[128])
{
    if (server->http_handler)
        BASE_TRY(ch_http_start(server->env, NULL, server->http_handler, &server->http));
    const struct ch__mux_options options = { .address = address,
                                             .certificate = server->tls_certificate,
                                             .key = server->tls_key,
                                             .for_clients = true,
                                             .inner = front ? server->bound : NULL,
                                             .http = server->http };
    return listen_tcp(server, options, front, bound);
}

static CH_WAITS struct base_status listen_inner_tcp(struct ch_server *server)
{
    char certificate[PATH_MAX], key[PATH_MAX], authorities[PATH_MAX], numeric[128];
    struct ch__mux_options options = { .address = server->address };
    if (ch__credentials_path("own.pem", certificate) && ch__credentials_path("own.key", key) &&
        ch__credentials_path("cell.pem", authorities)) {
        options.certificate = certificate;
        options.key = key;
        options.authorities = authorities;
    } else if (!ch_net_names_loopback(server->address)) {
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "listen %s: other hosts could control this cluster; that needs "
                                "certificates, and STRATA_CREDENTIALS names no directory",
                                server->address);
    }
    BASE_TRY(listen_tcp(server, options, false, numeric));
    ch__door_with_port(server->address, numeric, server->bound);
    return BASE_STATUS_OK;
}

/* An agent gives a task the port that it had before. The kernel chose that port, and may have given
 * it away since. Any other will do, because a task reports its address and nobody connects to a
 * reserved port. */
static struct base_status port_reserve(struct ch_server *server)
{
    struct base_status status =
        ch__door_reserve(server->address, server->bound, &server->held_port);
    char any[128];

    if (status.code != BASE_UNAVAILABLE || !getenv("STRATA_TASK"))
        return status;
    ch_info(server->env, "%s; this task takes another port", base_status_text(&status));
    base_status_free(&status);
    ch__door_with_port(server->address, ":0", any);
    return ch__door_reserve(any, server->bound, &server->held_port);
}

static CH_WAITS struct base_status listen_inner(struct ch_server *server)
{
    char path[CH__SOCKET_PATH_MAX];
    bool sockets = ch__door_socket(server->address, path), secured = server->own.kind != CH_NOBODY;
    if (ch__door_is_unix(server->address))
        return listen_at(server, server->address, false, server->bound);
    if (!secured && !sockets && !*server->front &&
        (server->http_handler || server->tls_certificate))
        return listen_for_clients(server, server->address, false, server->bound);
    BASE_TRY(secured || !sockets ? listen_inner_tcp(server) : port_reserve(server));
    return listen_socket(server, server->bound);
}

struct base_status ch__server_listen(struct ch_server *server)
{
    if (server->env->simulated) {
        BASE_TRY(listen_at(server, server->address, false, server->bound));
        return *server->front ? listen_at(server, server->front, true, server->front_bound)
                              : BASE_STATUS_OK;
    }
    BASE_TRY(listen_inner(server));
    return *server->front ? listen_for_clients(server, server->front, true, server->front_bound)
                          : BASE_STATUS_OK;
}

void ch__server_stop_accepting(struct ch_server *server)
{
    for (struct ch__door *door = server->doors; door < server->doors + server->door_count; door++) {
        if (door->mux)
            ch__mux_stop(door->mux);
        door->transport->listener_drain(door->listener);
    }
}

void ch__server_close_listeners(struct ch_server *server)
{
    const struct ch__door *end = server->doors + server->door_count;
    ch__server_stop_accepting(server);
    for (const struct ch__door *door = server->doors; door < end; door++)
        door->transport->listener_close(door->listener);
    ch_http_stop(server->http);
    server->http = NULL;
    for (const struct ch__door *door = server->doors; door < end; door++)
        if (door->mux)
            ch__mux_free(door->mux);
    server->door_count = 0;
    if (server->held_port >= 0)
        close(server->held_port);
    server->held_port = -1;
}
