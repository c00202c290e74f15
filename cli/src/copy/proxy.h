/* proxy.h: the proxy that the environment names for HTTPS: https_proxy and no_proxy, or the same
 * names in capitals. gRPC and libcurl read these variables in different ways, so neither is left to
 * read them. */
#ifndef CLI_COPY_PROXY_H
#define CLI_COPY_PROXY_H

#include "chassis/rpc_client.h"

struct copy_proxy {
    const char *url;        /* for libcurl; it may hold a password */
    struct ch_proxy tunnel; /* for gRPC */
};

/* Returns the proxy for "host:port", in the arena. NULL: connect directly, as always for loopback.
 * A proxy that gRPC cannot use counts as none, with a note on stderr. */
const struct copy_proxy *copy_proxy_for(const char *address, struct base_arena *arena);
/* The same for a URL. Only one with https has a proxy. */
const struct copy_proxy *copy_proxy_for_url(const char *url, struct base_arena *arena);

#endif
