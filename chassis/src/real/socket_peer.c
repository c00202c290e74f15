/* socket_peer.c: see socket_peer.h. A name is "\0<address> <random number>", in Linux's abstract
 * namespace: it needs no file, and nobody can take it first. */
#include "socket_peer.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/codec.h"
#include "chassis/net.h"

static bool name_read(const struct sockaddr_un *name, char *text, size_t size)
{
    size_t len = strcspn(name->sun_path + 1, " ");
    if (name->sun_path[0] != '\0' || len == 0)
        return false;
    snprintf(text, size, "%.*s", (int)len, name->sun_path + 1);
    return true;
}

bool ch__socket_peer(int fd, char *text, size_t size)
{
    struct sockaddr_storage name = { 0 };
    socklen_t len = sizeof(name);
    char numeric[CH_NET_TEXT_MAX];
    if (getpeername(fd, (struct sockaddr *)&name, &len) != 0)
        return false;
    if (name.ss_family == AF_UNIX)
        return name_read((struct sockaddr_un *)&name, text, size);
    ch_net_text((union ch_net_address *)&name, numeric);
    snprintf(text, size, "%s", numeric);
    return true;
}

uint64_t ch__socket_peer_hash(int fd)
{
    char peer[CH__PEER_TEXT_MAX] = "";
    ch__socket_peer(fd, peer, sizeof(peer));
    return ch__peer_hash(peer);
}

uint64_t ch__peer_hash(const char *text)
{
    char peer[CH__PEER_TEXT_MAX] = "";
    memcpy(peer, text, strnlen(text, sizeof(peer) - 1));
    char *port = strrchr(peer, ':');
    struct in6_addr v6;
    if (!port)
        return 0;
    if (*peer != '[')
        return base_hash(peer, (size_t)(port - peer), 0);
    peer[strcspn(peer, "%]")] = '\0';
    if (inet_pton(AF_INET6, peer + 1, &v6) != 1)
        return 0;
    return base_hash(&v6, IN6_IS_ADDR_V4MAPPED(&v6) ? 16 : 8, 0);
}

bool ch__socket_pair_for(int client, int ends[2])
{
    char text[CH__PEER_TEXT_MAX];
    uint64_t number;
    struct sockaddr_un name = { .sun_family = AF_UNIX };
    if (!ch__socket_peer(client, text, sizeof(text)) ||
        getrandom(&number, sizeof(number), 0) != sizeof(number) ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    int len =
        snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "%s %016" PRIx64, text, number);
    if (bind(ends[0], (struct sockaddr *)&name,
             (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len)) == 0)
        return true;
    close(ends[0]);
    close(ends[1]);
    return false;
}
