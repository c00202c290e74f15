/* port_share.c: see port_share.h. The only message is a datagram of one byte. Its receiver links
 * the endpoint's Unix socket to its own, and returns the descriptors to a sender with an address.
 * Each has a datagram of its own. */
#include "port_share.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "chassis/log.h"
#include "chassis/offload.h"
#include "handoff_int.h"
#include "http/listen.h"

enum { ANSWER_MS = 500, TRIES = 4, RETRY_MS = 20, KEY_CHARS = 9 };

static const char *directory(void)
{
    const char *path = getenv("STRATA_SOCKETS");

    return path ? path : "";
}

static uint32_t key_of(const char *address)
{
    return (uint32_t)base_hash(address, strlen(address), 0);
}

static int datagram_socket(void)
{
    return socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

/* ---- asking ---- */

/* Takes all of a port's sockets, or none. */
static void answer_take(int fd, struct ch_net_sockets *port)
{
    bool more;

    while (port->count < CH_NET_ADDRESSES_MAX &&
           poll(&(struct pollfd){ fd, POLLIN }, 1, ANSWER_MS) > 0 &&
           (port->fds[port->count] = ch__handoff_take(fd, &more)) >= 0) {
        port->count++;
        if (!more)
            return;
    }
    ch_net_close(port);
}

/* Without `port` no descriptor comes back. */
static void offer_ask(const struct sockaddr_un *offer, struct ch_net_sockets *port)
{
    const struct sockaddr_un any = { .sun_family = AF_UNIX }; /* the kernel chooses a name */
    int fd = datagram_socket();

    if (fd < 0)
        return;
    /* A connected socket takes datagrams from its peer alone. */
    if (connect(fd, (const struct sockaddr *)offer, sizeof(*offer)) != 0) {
        if (errno == ECONNREFUSED) /* its task was killed */
            unlink(offer->sun_path);
    } else if (!port) {
        send(fd, "", 1, 0);
    } else if (bind(fd, (const struct sockaddr *)&any, sizeof(any.sun_family)) == 0 &&
               send(fd, "", 1, 0) == 1) {
        answer_take(fd, port);
    }
    close(fd);
}

/* Asks the endpoint's tasks in turn, until one returns the descriptors. */
static void offers_ask(uint32_t key, struct ch_net_sockets *port)
{
    DIR *sockets = opendir(directory());
    struct sockaddr_un offer = { .sun_family = AF_UNIX };
    char prefix[KEY_CHARS + 1];

    snprintf(prefix, sizeof(prefix), "%08x=", key);
    for (struct dirent *entry; sockets && !(port && port->count) && (entry = readdir(sockets));)
        if (strncmp(entry->d_name, prefix, KEY_CHARS) == 0 &&
            snprintf(offer.sun_path, sizeof(offer.sun_path), "%s/%s", directory(), entry->d_name) <
                (int)sizeof(offer.sun_path))
            offer_ask(&offer, port);
    if (sockets)
        closedir(sockets);
}

struct search {
    uint32_t key;
    struct ch_net_sockets *port;
};

static void search_run(void *arg)
{
    struct search *search = arg;

    offers_ask(search->key, search->port);
}

/* Tasks that start together all find no offer, and only one of them can bind the port. */
static CH_WAITS struct base_status port_get(struct ch_env *env, const char *address,
                                            char bound[128], struct ch_net_sockets *port)
{
    for (int tries = 1;; tries++) {
        struct search search = { key_of(address), port };

        ch_offload(env, search_run, &search);
        if (port->count) {
            ch__listen_address(port, bound);
            return BASE_STATUS_OK;
        }
        struct base_status status = ch__listen(env, address, bound, port);
        if (status.code != BASE_UNAVAILABLE || !*directory() || tries == TRIES ||
            ch_sleep_until(env, ch_in(env, RETRY_MS * CH_MS)) == CH_CANCELLED)
            return status;
        base_status_free(&status);
    }
}

/* ---- offering ---- */

static void endpoint_link(const struct ch__port_share *share)
{
    char temporary[CH__SOCKET_PATH_MAX + 1];

    if (!*share->endpoint)
        return;
    snprintf(temporary, sizeof(temporary), "%s+", share->inner);
    unlink(temporary);
    if (link(share->inner, temporary) != 0)
        return;
    rename(temporary, share->endpoint);
    unlink(temporary); /* rename leaves it when both names are of one file */
}

/* The socket's inode number makes its name unique. */
static bool offer_bind(struct ch__port_share *share)
{
    char *path = share->name.sun_path;
    struct stat own;

    if (share->offer < 0 || fstat(share->offer, &own) != 0 ||
        snprintf(path, sizeof(share->name.sun_path), "%s/%08x=%x", directory(), share->key,
                 (unsigned)own.st_ino) >= (int)sizeof(share->name.sun_path))
        return false;
    unlink(path);
    return bind(share->offer, (struct sockaddr *)&share->name, sizeof(share->name)) == 0;
}

struct base_status ch__port_share_open(struct ch_env *env, const char *address, const char *inner,
                                       struct ch__port_share *share, char bound[128],
                                       struct ch_net_sockets *port)
{
    struct stat file = { 0 };
    char endpoint[128];

    *share = (struct ch__port_share){ .offer = -1, .name.sun_family = AF_UNIX };
    BASE_TRY(port_get(env, address, bound, port));
    if (!*directory())
        return BASE_STATUS_OK;
    ch__door_with_port(address, bound, endpoint);
    if (!ch__door_socket(endpoint, share->endpoint) || !ch__door_socket(inner, share->inner) ||
        stat(share->inner, &file) != 0)
        *share->endpoint = '\0';
    share->inner_inode = file.st_ino;
    share->key = key_of(endpoint);
    share->offer = datagram_socket();
    endpoint_link(share);
    if (!offer_bind(share))
        ch_warn(env, "no other task can share the port %s: %s", bound, strerror(errno));
    return BASE_STATUS_OK;
}

void ch__port_share_answer(const struct ch__port_share *share, const struct ch_net_sockets *port)
{
    struct sockaddr_un sender;
    socklen_t len = sizeof(sender);
    char byte;

    if (recvfrom(share->offer, &byte, 1, 0, (struct sockaddr *)&sender, &len) < 0)
        return;
    endpoint_link(share);
    for (size_t i = 0; i < port->count && len > sizeof(sender.sun_family); i++)
        if (!ch__handoff_give(share->offer, &sender, len, port->fds[i], i + 1 < port->count))
            return;
}

void ch__port_share_close(struct ch__port_share *share)
{
    struct stat file;

    if (share->offer < 0)
        return;
    unlink(share->name.sun_path);
    close(share->offer);
    share->offer = -1;
    if (stat(share->endpoint, &file) == 0 && file.st_ino == share->inner_inode)
        unlink(share->endpoint);
    offers_ask(share->key, NULL);
}
