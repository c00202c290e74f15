/* handoff.c: see chassis/handoff.h. Each descriptor travels in a datagram of its own, to a socket
 * in the directory that only the cluster's user can enter (real/doors.h). */
#include "handoff_int.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/arena.h"
#include "chassis/net.h"
#include "real/doors.h"

enum { RETRY_MS = 10 };

struct ch_handoff {
    struct ch_net_sockets port;
    int number;
    bool is_public;
    char local[sizeof("unix://") + sizeof(struct sockaddr_un)];
    struct sockaddr_un path; /* all zeros, unless the port is a Unix socket */
    /* Once it is open: */
    struct sockaddr_un inbox;
    int outbox, stop;
    pthread_t thread;
};

/* ---- one descriptor in a datagram ---- */

struct parcel {
    struct msghdr message;
    struct iovec data;
    uint8_t more;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void parcel_init(struct parcel *parcel)
{
    *parcel = (struct parcel){ .data = { &parcel->more, 1 } };
    parcel->message = (struct msghdr){ .msg_iov = &parcel->data,
                                       .msg_iovlen = 1,
                                       .msg_control = parcel->control,
                                       .msg_controllen = sizeof(parcel->control) };
}

bool ch__handoff_give(int outbox, struct sockaddr_un *inbox, socklen_t len, int fd, bool more)
{
    struct parcel parcel;

    parcel_init(&parcel);
    parcel.more = more;
    parcel.message.msg_name = inbox;
    parcel.message.msg_namelen = len;
    struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    BASE_ASSERT(header);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof(fd));
    memcpy(CMSG_DATA(header), &fd, sizeof(fd));
    return sendmsg(outbox, &parcel.message, 0) >= 0;
}

static struct base_status inbox_address(const char *endpoint, struct sockaddr_un *address)
{
    *address = (struct sockaddr_un){ .sun_family = AF_UNIX };
    if (!ch__door_socket(endpoint, address->sun_path))
        return base_status_make(BASE_FAILED_PRECONDITION, "%s has no Unix socket", endpoint);
    *strrchr(address->sun_path, ':') = '+'; /* beside the endpoint's socket, and no longer */
    return BASE_STATUS_OK;
}

/* ---- the server's side ---- */

struct base_status ch__handoff_inbox(const char *endpoint, int *inbox)
{
    struct sockaddr_un address;

    *inbox = -1;
    if (!getenv(CH_EMULATOR))
        return BASE_STATUS_OK;
    BASE_TRY(inbox_address(endpoint, &address));
    unlink(address.sun_path); /* the caller has the endpoint's port, so this is a dead server's */
    *inbox = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (*inbox >= 0 && bind(*inbox, (struct sockaddr *)&address, sizeof(address)) == 0)
        return BASE_STATUS_OK;
    struct base_status status = base_status_errno(errno, address.sun_path);
    if (*inbox >= 0)
        close(*inbox);
    *inbox = -1;
    return status;
}

int ch__handoff_take(int inbox, bool *more)
{
    struct parcel parcel;
    int fd = -1;

    parcel_init(&parcel);
    if (recvmsg(inbox, &parcel.message, MSG_CMSG_CLOEXEC) < 0)
        return -1;
    const struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    if (header && header->cmsg_type == SCM_RIGHTS && header->cmsg_len >= CMSG_LEN(sizeof(fd)))
        memcpy(&fd, CMSG_DATA(header), sizeof(fd));
    if (more)
        *more = parcel.more;
    return fd;
}

/* ---- the owner's side: binding ---- */

static void address_note(struct ch_handoff *handoff, union ch_net_address bound)
{
    handoff->number = ch_net_port(&bound);
    handoff->is_public |= !ch_net_is_loopback(&bound);
    if (ch_net_is_wildcard(&bound))
        snprintf(handoff->local, sizeof(handoff->local), "127.0.0.1:%d", handoff->number);
    else if (bound.any.sa_family == AF_INET || !*handoff->local)
        ch_net_text(&bound, handoff->local);
}

struct base_status ch_handoff_bind(const char *host, int port, struct ch_handoff **handoff)
{
    struct ch_net_addresses found;

    *handoff = NULL;
    BASE_TRY(base_status_wrap(ch_net_resolve_host(host, port, &found), "host %s", host));
    struct ch_handoff *made = base_calloc(1, sizeof(*made));
    *made = (struct ch_handoff){ .port.both_families = true, .outbox = -1, .stop = -1 };
    int err = ch_net_bind(&found, &made->port);
    for (size_t i = 0; i < made->port.count; i++)
        address_note(made, ch_net_bound_address(made->port.fds[i]));
    if (!err) {
        *handoff = made;
        return BASE_STATUS_OK;
    }
    ch_handoff_free(made);
    if (err == EADDRINUSE)
        return base_status_make(BASE_ALREADY_EXISTS, "port %d of %s is in use", port, host);
    if (err == EADDRNOTAVAIL)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s is not an address of this host", host);
    return base_status_make(BASE_FAILED_PRECONDITION, "port %d of %s: %s", port, host,
                            strerror(err));
}

static struct base_status path_bind(struct ch_handoff *handoff)
{
    const char *path = handoff->path.sun_path;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd >= 0 && bind(fd, (struct sockaddr *)&handoff->path, sizeof(handoff->path)) == 0) {
        handoff->port.fds[handoff->port.count++] = fd;
        return BASE_STATUS_OK;
    }
    struct base_status status =
        errno == EADDRINUSE
            ? base_status_make(BASE_ALREADY_EXISTS,
                               "%s exists; remove it if no server listens there", path)
            : base_status_errno(errno, path);
    if (fd >= 0)
        close(fd);
    return status;
}

static void ports_close(struct ch_handoff *handoff)
{
    if (handoff->port.count && *handoff->path.sun_path)
        unlink(handoff->path.sun_path);
    ch_net_close(&handoff->port);
}

struct base_status ch_handoff_bind_path(const char *path, struct ch_handoff **handoff)
{
    struct ch_handoff made = { .path.sun_family = AF_UNIX, .outbox = -1, .stop = -1 };

    *handoff = NULL;
    if (strlen(path) >= sizeof(made.path.sun_path))
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: a socket's path has at most %zu bytes",
                                path, sizeof(made.path.sun_path) - 1);
    memcpy(made.path.sun_path, path, strlen(path));
    snprintf(made.local, sizeof(made.local), "unix://%s", path);
    BASE_TRY(path_bind(&made)); /* only to fail early */
    ports_close(&made);
    *handoff = base_malloc(sizeof(made));
    **handoff = made;
    return BASE_STATUS_OK;
}

int ch_handoff_port(const struct ch_handoff *handoff)
{
    return handoff->number;
}

bool ch_handoff_is_public(const struct ch_handoff *handoff)
{
    return handoff->is_public;
}

const char *ch_handoff_local_address(const struct ch_handoff *handoff)
{
    return handoff->local;
}

/* ---- the owner's side: its thread ---- */

/* Waits a moment. False: the thread is to stop. */
static bool pause_briefly(const struct ch_handoff *handoff)
{
    return poll(&(struct pollfd){ handoff->stop, POLLIN }, 1, RETRY_MS) <= 0;
}

/* Tries until the server takes it. Meanwhile further connections wait in the port's backlog. */
static void pass_on(struct ch_handoff *handoff, int fd)
{
    while (!ch__handoff_give(handoff->outbox, &handoff->inbox, sizeof(handoff->inbox), fd, false) &&
           pause_briefly(handoff))
        continue;
    close(fd);
}

static void *accept_thread(void *arg)
{
    struct ch_handoff *handoff = arg;
    struct pollfd watched[CH_NET_ADDRESSES_MAX + 1] = { { handoff->stop, POLLIN } };

    pthread_setname_np(pthread_self(), "handoff");
    for (size_t i = 0; i < handoff->port.count; i++)
        watched[i + 1] = (struct pollfd){ handoff->port.fds[i], POLLIN };
    while (!watched[0].revents) {
        if (poll(watched, handoff->port.count + 1, -1) < 0)
            continue;
        for (size_t i = 1; i <= handoff->port.count; i++) {
            if (!watched[i].revents)
                continue;
            int fd = accept4(watched[i].fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

            if (fd >= 0)
                pass_on(handoff, fd);
            else
                pause_briefly(handoff); /* a lack of memory or descriptors would spin */
        }
    }
    return NULL;
}

struct base_status ch_handoff_open(struct ch_handoff *handoff, const char *endpoint)
{
    BASE_TRY(inbox_address(endpoint, &handoff->inbox));
    if (*handoff->path.sun_path)
        BASE_TRY(path_bind(handoff));
    int err = ch_net_listen(&handoff->port);
    if (err)
        return base_status_make(BASE_FAILED_PRECONDITION, "listen at port %d: %s", handoff->number,
                                strerror(err));
    handoff->outbox = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    handoff->stop = eventfd(0, EFD_CLOEXEC);
    BASE_ASSERT(handoff->outbox >= 0 && handoff->stop >= 0);
    BASE_ASSERT(pthread_create(&handoff->thread, NULL, accept_thread, handoff) == 0);
    return BASE_STATUS_OK;
}

void ch_handoff_free(struct ch_handoff *handoff)
{
    if (!handoff)
        return;
    if (handoff->stop >= 0) {
        BASE_ASSERT(eventfd_write(handoff->stop, 1) == 0);
        pthread_join(handoff->thread, NULL);
        close(handoff->stop);
        close(handoff->outbox);
    }
    ports_close(handoff);
    free(handoff);
}
