/* A socket that is watched as gRPC does it reports room only to a writer that has found it full
 * (real/write_events.c). Without that report, the writer would wait for ever. */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test.h"

enum { TAG = 77 };
static const uint32_t AS_GRPC = EPOLLIN | EPOLLOUT | EPOLLET;
static char bytes[1 << 20];

struct watched {
    int set, own, peer;
};

static uint32_t events_of(struct watched watched)
{
    struct epoll_event event = { 0 };
    if (epoll_wait(watched.set, &event, 1, 0) == 1)
        cr_assert_eq(event.data.u64, (uint64_t)TAG);
    return event.events;
}

static struct watched watch(uint32_t events)
{
    int fds[2];
    struct epoll_event event = { .events = events, .data.u64 = TAG };
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    struct watched watched = { epoll_create1(0), fds[0], fds[1] };
    cr_assert_eq(epoll_ctl(watched.set, EPOLL_CTL_ADD, watched.own, &event), 0);
    cr_assert_eq(events_of(watched), (uint32_t)EPOLLOUT); /* how a connect ends */
    return watched;
}

static ssize_t put(struct watched watched, size_t len)
{
    struct iovec part = { bytes, len };
    return sendmsg(watched.own, &(struct msghdr){ .msg_iov = &part, .msg_iovlen = 1 }, 0);
}

static void drain(struct watched watched)
{
    while (read(watched.peer, bytes, sizeof(bytes)) > 0)
        ;
}

Test(write_events, a_read_of_the_peer_is_no_event_but_its_write_is)
{
    struct watched watched = watch(AS_GRPC);
    cr_assert_eq(put(watched, 10), (ssize_t)10);
    drain(watched);
    cr_assert_eq(events_of(watched), 0U);
    cr_assert_eq(write(watched.peer, "x", 1), (ssize_t)1);
    cr_assert_eq(events_of(watched), (uint32_t)EPOLLIN);
}

Test(write_events, a_writer_that_found_the_socket_full_hears_of_room)
{
    struct watched watched = watch(AS_GRPC);
    for (size_t len = 1; len <= sizeof(bytes); len *= 1024) {
        cr_assert_eq(put(watched, 1), (ssize_t)1);
        while (put(watched, len) > 0)
            ;
        cr_assert_eq(errno, EAGAIN);
        cr_assert_eq(events_of(watched), 0U);
        drain(watched);
        cr_assert_eq(events_of(watched), (uint32_t)EPOLLOUT);
    }
}

Test(write_events, other_watches_stay_as_they_are)
{
    struct watched watched = watch(EPOLLIN | EPOLLOUT);
    cr_assert_eq(put(watched, 10), (ssize_t)10);
    cr_assert_eq(events_of(watched), (uint32_t)EPOLLOUT);
}
