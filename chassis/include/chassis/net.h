/* chassis/net.h: the addresses of hosts, and ports at them. Real env only.
 *
 * A host is written as in a URL: "db1.example.com", "10.0.0.1" or "[2001:db8::1]". So a colon and a
 * port can follow any host. Names are resolved by getaddrinfo, which gRPC's channels use too, and a
 * name stands for all its addresses. A lookup blocks, so a server makes it on a helper thread. */
#ifndef CHASSIS_NET_H
#define CHASSIS_NET_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "base/status.h"

enum { CH_NET_ADDRESSES_MAX = 8, CH_NET_TEXT_MAX = 80 };

/* Its size is a valid length for both families. */
union ch_net_address {
    struct sockaddr_in6 v6; /* first, so that { 0 } clears all bytes */
    struct sockaddr_in v4;
    struct sockaddr any;
};

/* Distinct addresses, in the order that the system prefers. Those beyond the limit are left out. */
struct ch_net_addresses {
    union ch_net_address all[CH_NET_ADDRESSES_MAX];
    size_t count;
};

/* An IPv6 address may lack its brackets here. "localhost" has only loopback addresses, whatever the
 * system says. INVALID_ARGUMENT: the host has no address, and the text says why. */
struct base_status ch_net_resolve_host(const char *host, int port,
                                       struct ch_net_addresses *found) BASE_MUST_CHECK;
/* The same for "host:port". */
struct base_status ch_net_resolve(const char *text, struct ch_net_addresses *found) BASE_MUST_CHECK;
/* Reads a numeric "host:port", and never blocks. False: it has another form, such as a name. */
bool ch_net_parse(const char *text, union ch_net_address *address);
/* Writes a numeric "host:port". */
void ch_net_text(const union ch_net_address *address, char text[CH_NET_TEXT_MAX]);
int ch_net_port(const union ch_net_address *address);
bool ch_net_is_loopback(const union ch_net_address *address);
bool ch_net_is_wildcard(const union ch_net_address *address);
/* Whether "host:port" is "localhost" or a loopback address. It looks up no name. */
bool ch_net_names_loopback(const char *text);

/* One TCP port, as a non-blocking socket for each address. It starts as { 0 }. */
struct ch_net_sockets {
    int fds[CH_NET_ADDRESSES_MAX];
    size_t count;
    bool both_families; /* The caller wants IPv4 clients at "[::]", despite net.ipv6.bindv6only. */
};

/* Takes the port (0: any) at those of the addresses that this host has, and refuses connections for
 * now. Returns 0, or an errno and no sockets. */
int ch_net_bind(const struct ch_net_addresses *addresses, struct ch_net_sockets *sockets);
/* Returns 0, or an errno after it has closed the sockets. */
int ch_net_listen(struct ch_net_sockets *sockets);
void ch_net_close(struct ch_net_sockets *sockets);
union ch_net_address ch_net_bound_address(int fd);

#endif
