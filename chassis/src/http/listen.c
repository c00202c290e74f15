/* listen.c: see listen.h. */
#include "listen.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "env/env_int.h"

enum { BACKLOG = 511 };

struct job {
    const char *address;
    char *bound;
    int fd;
    struct base_status status;
};

/* "host:port" or "[v6]:port", split in place. */
static bool address_split(char *address, char **host, char **port)
{
    char *colon = strrchr(address, ':');
    if (!colon || colon == address)
        return false;
    *colon = '\0';
    *port = colon + 1;
    *host = address;
    size_t len = strlen(address);
    if (address[0] == '[' && address[len - 1] == ']') {
        address[len - 1] = '\0';
        *host = address + 1;
    }
    return **port && strspn(*port, "0123456789") == strlen(*port);
}

void ch__listen_address(int fd, char text[128])
{
    struct sockaddr_storage bound = { 0 };
    socklen_t len = sizeof(bound);
    char host[80], port[16];
    if (getsockname(fd, (struct sockaddr *)&bound, &len) == 0 &&
        getnameinfo((struct sockaddr *)&bound, len, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        snprintf(text, 128, bound.ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
}

/* On a helper thread, because names may be looked up. */
static void open_socket(void *arg)
{
    struct job *job = arg;
    char copy[128], *host, *port;
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE }, *found = NULL;
    if ((size_t)snprintf(copy, sizeof(copy), "%s", job->address) >= sizeof(copy) ||
        !address_split(copy, &host, &port)) {
        job->status =
            base_status_make(BASE_INVALID_ARGUMENT, "listen %s: not host:port", job->address);
        return;
    }
    int rc = getaddrinfo(host, port, &hints, &found), one = 1;
    if (rc != 0) {
        job->status = base_status_make(BASE_INVALID_ARGUMENT, "listen %s: %s", job->address,
                                       gai_strerror(rc));
        return;
    }
    job->fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (job->fd >= 0 && setsockopt(job->fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) == 0 &&
        bind(job->fd, found->ai_addr, found->ai_addrlen) == 0 && listen(job->fd, BACKLOG) == 0) {
        ch__listen_address(job->fd, job->bound);
    } else {
        job->status = base_status_make(
            BASE_UNAVAILABLE, "listen %s: %s%s", job->address, strerror(errno),
            errno == EACCES
                ? "; root allows a low port by sysctl net.ipv4.ip_unprivileged_port_start=PORT"
                : "");
        if (job->fd >= 0)
            close(job->fd);
        job->fd = -1;
    }
    freeaddrinfo(found);
}

struct base_status ch__listen(struct ch_env *env, const char *address, char bound[128], int *fd)
{
    struct job job = { .address = address, .bound = bound, .fd = -1 };
    ch_offload(env, open_socket, &job);
    *fd = job.fd;
    return job.status;
}
