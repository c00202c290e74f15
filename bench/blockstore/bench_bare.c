/* bench_bare.c: what the same disk and the same loopback give to programs that do nothing else. */
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>

#include "bench.h"

enum { MIB = 1 << 20, FILE_MIB = 64 /* as much as a block */ };

double own_cpu_s(void)
{
    double sum = 0;
    for (int i = 0; i < 2; i++) {
        struct rusage usage;
        getrusage(i ? RUSAGE_SELF : RUSAGE_CHILDREN, &usage);
        sum += (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
               (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    }
    return sum;
}

/* ---- one process ---- */

void floor_run(size_t bytes)
{
    struct ch_histogram *h = ch_histogram_new();
    double took = bench_disk_floor(bench.dir, FILE_MIB * MIB, bytes, bench.seconds, h);
    print_line("bare write+fdatasync", bytes, 1, ch_histogram_count(h), took, h);
    ch_histogram_free(h);
}

/* ---- a sender and three receivers ---- */

static bool move_all(int fd, char *data, size_t len, bool out)
{
    while (len > 0) {
        ssize_t n = out ? write(fd, data, len) : read(fd, data, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        data += n;
        len -= (size_t)n;
    }
    return true;
}

/* Takes a MiB, appends and syncs it, answers with a byte; until the sender has ended. */
static void receiver(int number, int listener)
{
    char path[300], *data = malloc(MIB);
    int in = accept(listener, 0, 0), file = -1, one = 1;
    setsockopt(in, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    for (int n = 0; move_all(in, data, MIB, false); n++) {
        if (n % FILE_MIB == 0) {
            snprintf(path, sizeof path, "%s/peer-%d-%d", bench.dir, number, n / FILE_MIB);
            if (file >= 0)
                close(file);
            file = open(path, O_CREAT | O_WRONLY | O_TRUNC, 0644);
        }
        if (!move_all(file, data, MIB, true) || fdatasync(file) < 0 || write(in, "", 1) != 1)
            _exit(1);
    }
    _exit(0);
}

struct peer {
    pid_t pid;
    int fd;
    uint64_t sent, answered; /* bytes; MiB */
};

static void peer_start(struct peer *peer, int number)
{
    struct sockaddr_in address = { .sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t len = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0), one = 1;
    if (bind(listener, (struct sockaddr *)&address, len) < 0 || listen(listener, 1) < 0 ||
        getsockname(listener, (struct sockaddr *)&address, &len) < 0)
        bench_must(base_status_errno(errno, "bare receiver"));
    fflush(stdout);
    peer->pid = fork();
    if (peer->pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        prctl(PR_SET_NAME, "bare-receiver");
        receiver(number, listener);
    }
    close(listener);
    peer->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(peer->fd, (struct sockaddr *)&address, len) < 0)
        bench_must(base_status_errno(errno, "bare sender"));
    setsockopt(peer->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    fcntl(peer->fd, F_SETFL, O_NONBLOCK);
}

/* Sends what may be sent, takes what was answered. False: it has ended. */
static bool peer_step(struct peer *peer, const char *data, uint64_t limit)
{
    char answers[64];
    ssize_t n = read(peer->fd, answers, sizeof answers);
    if (n > 0)
        peer->answered += (uint64_t)n;
    else if (n == 0 || errno != EAGAIN)
        return false;
    while (peer->sent < limit) {
        size_t at = peer->sent % MIB, left = MIB - at;
        n = write(peer->fd, data + at, left < limit - peer->sent ? left : limit - peer->sent);
        if (n < 0)
            return errno == EAGAIN;
        peer->sent += (uint64_t)n;
    }
    return true;
}

static void peers_stop(struct peer *peers)
{
    for (int i = 0; i < SERVERS; i++) {
        program_signal(&peers[i].pid, SIGKILL);
        close(peers[i].fd);
        for (int n = 0;; n++) {
            char path[300];
            snprintf(path, sizeof path, "%s/peer-%d-%d", bench.dir, i, n);
            if (unlink(path) < 0)
                break;
        }
    }
}

double peers_run(int outstanding)
{
    struct peer peers[SERVERS] = { { 0 } };
    char *data = malloc(MIB);
    memset(data, 'x', MIB);
    for (int i = 0; i < SERVERS; i++)
        peer_start(&peers[i], i);
    double begin = bench_now_s(), end = begin + bench.seconds, cpu = own_cpu_s();
    uint64_t done = 0;
    for (bool stop = false; !stop;) {
        struct pollfd polls[SERVERS];
        done = UINT64_MAX;
        for (int i = 0; i < SERVERS; i++)
            done = peers[i].answered < done ? peers[i].answered : done;
        stop = bench_now_s() >= end;
        uint64_t limit = (done + (uint64_t)outstanding) * MIB;
        for (int i = 0; i < SERVERS && !stop; i++) {
            if (!peer_step(&peers[i], data, limit))
                bench_must(base_status_make(BASE_INTERNAL, "a bare receiver has ended"));
            polls[i] =
                (struct pollfd){ .fd = peers[i].fd,
                                 .events = peers[i].sent < limit ? POLLIN | POLLOUT : POLLIN };
        }
        if (!stop)
            poll(polls, SERVERS, 100);
    }
    double took = bench_now_s() - begin;
    peers_stop(peers);
    printf("%-22s %7d B x %3d out %8.0f/s %8.1f MB/s  cpu %.2f ms each\n", "bare TCP, 3 receivers",
           MIB, outstanding, (double)done / took, (double)done * MIB / took / 1e6,
           (own_cpu_s() - cpu) * 1e3 / (double)done);
    fflush(stdout);
    free(data);
    return (double)done * MIB / took;
}
