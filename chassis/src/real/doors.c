/* doors.c: see doors.h. */
#include "doors.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/hex.h"
#include "chassis/net.h"

/* A server and its clients must agree on this, so only the text decides. The kernel's answer could
 * change, and with net.ipv4.ip_nonlocal_bind it lets a process bind any address. */
static bool is_here(const char *address)
{
    const char *host = getenv("STRATA_HOST");
    union ch_net_address parsed;
    return (host && strncmp(address, host, strlen(host)) == 0 && address[strlen(host)] == ':') ||
           (ch_net_parse(address, &parsed) && ch_net_is_loopback(&parsed));
}

bool ch__door_socket(const char *address, char path[CH__SOCKET_PATH_MAX])
{
    const char *folder = getenv("STRATA_SOCKETS");
    return folder && *folder && is_here(address) &&
           snprintf(path, CH__SOCKET_PATH_MAX, "%s/%s", folder, address) < CH__SOCKET_PATH_MAX;
}

bool ch__door_uri(const char *address, char uri[CH__SOCKET_URI_MAX])
{
    char path[CH__SOCKET_PATH_MAX];
    if (!ch__door_socket(address, path))
        return false;
    struct base_buf text = { 0 };
    for (const char *c = path; *c; c++)
        if (c[0] != '/' || c[1] != '/') /* "//" would begin a host's name */
            base_percent_put(&text, base_bytes(c, 1), "/-_.:");
    snprintf(uri, CH__SOCKET_URI_MAX, "unix:%.*s", BASE_FMT(base_buf_bytes(&text)));
    base_buf_free(&text);
    return true;
}

struct base_status ch__door_clear(const char *address)
{
    struct sockaddr_un name = { .sun_family = AF_UNIX };
    BASE_ASSERT(ch__door_socket(address, name.sun_path));
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool clear = fd >= 0 && (unlink(name.sun_path) == 0 || errno == ENOENT) &&
                 bind(fd, (struct sockaddr *)&name, sizeof(name)) == 0 &&
                 unlink(name.sun_path) == 0;
    struct base_status status =
        clear ? BASE_STATUS_OK
              : base_status_make(BASE_UNAVAILABLE, "cannot make the Unix socket %s: %s",
                                 name.sun_path, strerror(errno));
    if (fd >= 0)
        close(fd);
    return status;
}

void ch__door_with_port(const char *address, const char *bound, char text[128])
{
    snprintf(text, 128, "%.*s%s", (int)(strrchr(address, ':') - address), address,
             strrchr(bound, ':'));
}

/* Old connections may still be in TIME_WAIT at the port: for a minute only a socket with
 * SO_REUSEADDR gets it. Two of those could share it. So it listens for a moment, which only one
 * can. */
static bool port_take(int fd, const struct sockaddr *address, socklen_t len)
{
    int reuse = 1;
    if (bind(fd, address, len) == 0)
        return true;
    if (errno != EADDRINUSE ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse)) != 0 ||
        bind(fd, address, len) != 0 || listen(fd, 0) != 0)
        return false;
    reuse = 0;
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse)) == 0 &&
           shutdown(fd, SHUT_RDWR) == 0;
}

struct base_status ch__door_reserve(const char *address, char bound[128], int *fd)
{
    union ch_net_address parsed;
    char numeric[CH_NET_TEXT_MAX];
    if (!ch_net_parse(address, &parsed))
        return base_status_make(BASE_INVALID_ARGUMENT, "listen %s: must be HOST:PORT", address);
    *fd = socket(parsed.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (*fd < 0 || !port_take(*fd, &parsed.any, sizeof(parsed))) {
        struct base_status status =
            base_status_make(BASE_UNAVAILABLE, "listen %s: %s", address, strerror(errno));
        if (*fd >= 0)
            close(*fd);
        *fd = -1;
        return status;
    }
    parsed = ch_net_bound_address(*fd);
    ch_net_text(&parsed, numeric);
    ch__door_with_port(address, numeric, bound);
    return BASE_STATUS_OK;
}

bool ch__door_is_unix(const char *address)
{
    return strncmp(address, "unix:", 5) == 0;
}
