/* net.c: see chassis/net.h. */
#include "chassis/net.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"

enum { BACKLOG = 511, ANY_PORT_TRIES = 20 };

/* ---- one address ---- */

int ch_net_port(const union ch_net_address *address)
{
    return ntohs(address->any.sa_family == AF_INET ? address->v4.sin_port : address->v6.sin6_port);
}

static void port_set(union ch_net_address *address, int port)
{
    if (address->any.sa_family == AF_INET)
        address->v4.sin_port = htons((uint16_t)port);
    else
        address->v6.sin6_port = htons((uint16_t)port);
}

bool ch_net_is_loopback(const union ch_net_address *address)
{
    return address->any.sa_family == AF_INET
               ? ntohl(address->v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET
               : IN6_IS_ADDR_LOOPBACK(&address->v6.sin6_addr);
}

bool ch_net_is_wildcard(const union ch_net_address *address)
{
    return address->any.sa_family == AF_INET ? address->v4.sin_addr.s_addr == htonl(INADDR_ANY)
                                             : IN6_IS_ADDR_UNSPECIFIED(&address->v6.sin6_addr);
}

void ch_net_text(const union ch_net_address *address, char text[CH_NET_TEXT_MAX])
{
    char host[64] = "";

    getnameinfo(&address->any, sizeof(*address), host, sizeof(host), NULL, 0, NI_NUMERICHOST);
    snprintf(text, CH_NET_TEXT_MAX, address->any.sa_family == AF_INET6 ? "[%s]:%d" : "%s:%d", host,
             ch_net_port(address));
}

/* ---- names ---- */

/* A hosts file may name an address twice. */
static void address_add(struct ch_net_addresses *found, const union ch_net_address *address)
{
    for (size_t i = 0; i < found->count; i++)
        if (base_bytes_eq(base_bytes(&found->all[i], sizeof(*address)),
                          base_bytes(address, sizeof(*address))))
            return;
    if (found->count < CH_NET_ADDRESSES_MAX)
        found->all[found->count++] = *address;
}

/* Returns NULL, or why there is no address. */
static const char *host_look_up(const char *host, size_t len, int port, int flags,
                                struct ch_net_addresses *found)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = flags };
    int brackets = len >= 2 && host[0] == '[' && host[len - 1] == ']';
    char name[NI_MAXHOST];
    struct addrinfo *list;

    found->count = 0;
    snprintf(name, sizeof(name), "%.*s", (int)len - 2 * brackets, host + brackets);
    int code = getaddrinfo(name, NULL, &hints, &list);

    if (code != 0)
        return code == EAI_SYSTEM ? strerror(errno) : gai_strerror(code);
    for (const struct addrinfo *at = list; at; at = at->ai_next) {
        union ch_net_address address = { 0 };

        memcpy(&address, at->ai_addr, at->ai_addrlen);
        port_set(&address, port);
        /* A server listens at "localhost" without asking its clients for credentials. */
        if (strcmp(name, "localhost") != 0 || ch_net_is_loopback(&address))
            address_add(found, &address);
    }
    freeaddrinfo(list);
    return found->count ? NULL : "this name has no loopback address";
}

static const char *look_up(const char *text, int flags, struct ch_net_addresses *found)
{
    const char *colon = strrchr(text, ':'), *digits = colon ? colon + 1 : "";
    long port = strtol(digits, NULL, 10);

    found->count = 0;
    if (colon == text || !*digits || digits[strspn(digits, "0123456789")] || port > UINT16_MAX)
        return "not host:port";
    return host_look_up(text, (size_t)(colon - text), (int)port, flags, found);
}

struct base_status ch_net_resolve_host(const char *host, int port, struct ch_net_addresses *found)
{
    const char *why = host_look_up(host, strlen(host), port, 0, found);

    return why ? base_status_make(BASE_INVALID_ARGUMENT, "%s", why) : BASE_STATUS_OK;
}

struct base_status ch_net_resolve(const char *text, struct ch_net_addresses *found)
{
    const char *why = look_up(text, 0, found);

    return why ? base_status_make(BASE_INVALID_ARGUMENT, "%s", why) : BASE_STATUS_OK;
}

bool ch_net_parse(const char *text, union ch_net_address *address)
{
    struct ch_net_addresses found = { 0 };

    look_up(text, AI_NUMERICHOST, &found);
    *address = found.all[0];
    return found.count > 0;
}

bool ch_net_names_loopback(const char *text)
{
    union ch_net_address address;

    return strncmp(text, "localhost:", strlen("localhost:")) == 0 ||
           (ch_net_parse(text, &address) && ch_net_is_loopback(&address));
}

/* ---- ports ---- */

union ch_net_address ch_net_bound_address(int fd)
{
    union ch_net_address address = { 0 };
    socklen_t len = sizeof(address);

    BASE_ASSERT(getsockname(fd, &address.any, &len) == 0);
    return address;
}

static int reuse_set(int fd, int reuse)
{
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse));
}

/* SO_REUSEADDR lets it pass the closed connections of an earlier server. The option is then turned
 * off, because it would let another socket take a port that does not listen yet. */
static int address_bind(union ch_net_address address, struct ch_net_sockets *sockets)
{
    int fd = socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0)
        return errno;
    if (sockets->count) {
        union ch_net_address first = ch_net_bound_address(sockets->fds[0]);

        port_set(&address, ch_net_port(&first));
    }
    if (sockets->both_families && address.any.sa_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
    if (reuse_set(fd, ch_net_port(&address) != 0) != 0 ||
        bind(fd, &address.any, sizeof(address)) != 0 || reuse_set(fd, 0) != 0) {
        int err = errno;

        close(fd);
        return err;
    }
    sockets->fds[sockets->count++] = fd;
    return 0;
}

/* A name may have addresses that this host lacks, such as ::1. */
static int addresses_bind(const struct ch_net_addresses *addresses, struct ch_net_sockets *sockets)
{
    for (size_t i = 0; i < addresses->count; i++) {
        int err = address_bind(addresses->all[i], sockets);

        if (err && err != EADDRNOTAVAIL && err != EAFNOSUPPORT) {
            ch_net_close(sockets);
            return err;
        }
    }
    return sockets->count ? 0 : EADDRNOTAVAIL;
}

/* The port that the kernel chooses for the first address may be taken at another. */
int ch_net_bind(const struct ch_net_addresses *addresses, struct ch_net_sockets *sockets)
{
    BASE_ASSERT(sockets->count == 0);
    for (int tries = 1;; tries++) {
        int err = addresses_bind(addresses, sockets);

        if (err != EADDRINUSE || ch_net_port(&addresses->all[0]) != 0 || tries == ANY_PORT_TRIES)
            return err;
    }
}

int ch_net_listen(struct ch_net_sockets *sockets)
{
    for (size_t i = 0; i < sockets->count; i++)
        if (reuse_set(sockets->fds[i], 1) != 0 || listen(sockets->fds[i], BACKLOG) != 0) {
            int err = errno;

            ch_net_close(sockets);
            return err;
        }
    return 0;
}

void ch_net_close(struct ch_net_sockets *sockets)
{
    while (sockets->count)
        close(sockets->fds[--sockets->count]);
}
