/* advertise.c: see advertise.h. */
#include "advertise.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

#include "chassis/net.h"

static bool ipv6_parse(const char *text, struct in6_addr *address)
{
    size_t len = strlen(text), brackets = *text == '[' && text[len - 1] == ']';
    char bare[INET6_ADDRSTRLEN] = "";

    if (len - 2 * brackets < sizeof(bare))
        memcpy(bare, text + brackets, len - 2 * brackets);
    return inet_pton(AF_INET6, bare, address) == 1;
}

const char *cli_advertised_host(const char *text, struct base_arena *arena)
{
    struct in6_addr address;
    char shortest[INET6_ADDRSTRLEN];

    if (!ipv6_parse(text, &address))
        return text;
    return base_arena_printf(arena, "[%s]",
                             inet_ntop(AF_INET6, &address, shortest, sizeof(shortest)));
}

static bool is_same(const struct sockaddr *own, const union ch_net_address *address)
{
    if (!own || own->sa_family != address->any.sa_family)
        return false;
    if (own->sa_family == AF_INET)
        return ((const struct sockaddr_in *)own)->sin_addr.s_addr == address->v4.sin_addr.s_addr;
    return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)own)->sin6_addr,
                              &address->v6.sin6_addr);
}

/* A bind would prove nothing, because net.ipv4.ip_nonlocal_bind allows any address. If the
 * interfaces cannot be listed, the servers find out when they start. */
static bool may_be_own(const union ch_net_address *address)
{
    struct ifaddrs *interfaces;
    bool found = false;

    if (ch_net_is_loopback(address) || getifaddrs(&interfaces) != 0)
        return true;
    for (const struct ifaddrs *at = interfaces; at && !found; at = at->ifa_next)
        found = is_same(at->ifa_addr, address);
    freeifaddrs(interfaces);
    return found;
}

struct base_status cli_advertised_host_check(const char *host)
{
    struct ch_net_addresses found = { 0 };
    struct in6_addr v6;
    bool valid = !strpbrk(host, ":[]") || (ipv6_parse(host, &v6) && !IN6_IS_ADDR_LINKLOCAL(&v6));
    bool own = false;

    if (valid)
        BASE_TRY(base_status_wrap(ch_net_resolve_host(host, 0, &found),
                                  "this host has no such address"));
    for (size_t i = 0; i < found.count; i++) {
        valid &= !ch_net_is_wildcard(&found.all[i]);
        own |= may_be_own(&found.all[i]);
    }
    if (!valid)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "must be the IP address or DNS name at which the other machines "
                                "reach this one, without a port, and not a link-local address");
    return own ? BASE_STATUS_OK
               : base_status_make(BASE_INVALID_ARGUMENT, "this host has no such address");
}
