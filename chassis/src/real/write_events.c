/* write_events.c: keeps gRPC from waking its process each time a peer reads from a Unix socket.
 *
 * gRPC asks epoll for EPOLLOUT on every socket, for good. A TCP socket reports that only after it
 * was full, but a Unix socket whenever the peer has read a message. So each message would wake its
 * sender as well as its receiver. gRPC has no option for this. So the program defines epoll_ctl and
 * sendmsg itself, in front of the C library's.
 *
 * Invariants:
 * 1. EPOLLOUT is off only while the socket's last sendmsg has sent everything. So nobody waits for
 *    it then. When it is turned on, the kernel reports a socket that has room already.
 * 2. Only a descriptor that is watched exactly as gRPC does it is changed.
 * 3. A note may outlive its descriptor. Then the descriptor is not in that epoll set, and a change
 *    fails without effect.
 * 4. gRPC writes to a socket from one thread at a time, and only after it has added it. */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/socket.h>

enum { DESCRIPTORS_MAX = 1 << 16 }; /* higher ones stay as they are */
enum watch { FOREIGN, WITH_WRITES, WITHOUT_WRITES };
static const uint32_t AS_GRPC = EPOLLIN | EPOLLOUT | EPOLLET;

static struct note {
    _Atomic enum watch watch;
    _Atomic int set;
    _Atomic uint64_t data;
} notes[DESCRIPTORS_MAX];

static int (*next_epoll_ctl)(int set, int how, int fd, struct epoll_event *event);
static ssize_t (*next_sendmsg)(int fd, const struct msghdr *message, int flags);
static pthread_once_t found = PTHREAD_ONCE_INIT;

static void find_next(void)
{
    *(void **)&next_epoll_ctl = dlsym(RTLD_NEXT, "epoll_ctl");
    *(void **)&next_sendmsg = dlsym(RTLD_NEXT, "sendmsg");
}

static struct note *note_of(int fd)
{
    return fd >= 0 && fd < DESCRIPTORS_MAX ? &notes[fd] : NULL;
}

int epoll_ctl(int set, int how, int fd, struct epoll_event *event)
{
    struct note *note = note_of(fd);
    pthread_once(&found, find_next);
    if (note && how == EPOLL_CTL_ADD && event && event->events == AS_GRPC) {
        note->set = set;
        note->data = event->data.u64;
        note->watch = WITH_WRITES;
    } else if (note && note->set == set) {
        note->watch = FOREIGN;
    }
    return next_epoll_ctl(set, how, fd, event);
}

static bool is_all(const struct msghdr *message, ssize_t sent)
{
    for (size_t i = 0; i < message->msg_iovlen && sent >= 0; i++)
        sent -= (ssize_t)message->msg_iov[i].iov_len;
    return sent == 0;
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    struct note *note = note_of(fd);
    pthread_once(&found, find_next);
    ssize_t sent = next_sendmsg(fd, message, flags);
    if (!note || note->watch == FOREIGN)
        return sent;
    enum watch wanted = is_all(message, sent) ? WITHOUT_WRITES : WITH_WRITES;
    if (wanted == note->watch)
        return sent;
    int error = errno;
    struct epoll_event event = { .events = wanted == WITH_WRITES ? AS_GRPC : AS_GRPC & ~EPOLLOUT,
                                 .data.u64 = note->data };
    note->watch = next_epoll_ctl(note->set, EPOLL_CTL_MOD, fd, &event) == 0 ? wanted : FOREIGN;
    errno = error;
    return sent;
}
