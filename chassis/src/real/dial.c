/* dial.c: ch_dial (chassis/degraded.h) for the real env. It runs on a helper thread, because a name
 * lookup blocks. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "chassis/net.h"
#include "doors.h"
#include "env_real.h"

struct request {
    struct ch_dial *dials;
    size_t count;
    ch_time timeout;
};

struct attempt {
    struct ch_dial *dial;
    int fd;
};

static void outcome_count(struct ch_dial *dial, int err)
{
    if (err == EADDRNOTAVAIL || err == ENOBUFS || err == ENOMEM || err == EAGAIN)
        return; /* this host lacks resources */
    dial->attempts++;
    dial->failed += err != 0;
    dial->refused += err == ECONNREFUSED;
}

/* Returns the socket while the outcome is open, or -1. */
static int attempt_begin(struct ch_dial *dial, const union ch_net_address *to)
{
    static const struct linger reset = { .l_onoff = 1 }; /* so no TIME_WAIT remains */
    int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    if (connect(fd, &to->any, sizeof(*to)) == 0 || errno == EINPROGRESS)
        return fd;
    outcome_count(dial, errno);
    close(fd);
    return -1;
}

/* Makes one attempt, which never waits. False: the address has no Unix socket. */
static bool socket_dial(const char *address, struct ch_dial *result)
{
    struct sockaddr_un name = { .sun_family = AF_UNIX };

    if (!ch__door_socket(address, name.sun_path))
        return false;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return true;
    /* EAGAIN: the process has not taken its earlier connections, so it is there. */
    if (connect(fd, (struct sockaddr *)&name, sizeof(name)) == 0 || errno == EAGAIN)
        outcome_count(result, 0);
    else if (errno == ECONNREFUSED || errno == ENOENT)
        outcome_count(result, ECONNREFUSED);
    close(fd);
    return true;
}

static ch_time monotonic(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * CH_S + now.tv_nsec;
}

/* It looks at the socket even after the deadline, so a thread that was held up blames nobody. */
static void attempt_end(struct attempt attempt, ch_time deadline)
{
    struct pollfd wanted = { .fd = attempt.fd, .events = POLLOUT };
    ch_time left = deadline - monotonic();
    int ready = poll(&wanted, 1, left > 0 ? (int)(left / CH_MS) : 0), err = ETIMEDOUT;
    socklen_t len = sizeof(err);

    if (ready == 0 || (ready > 0 && getsockopt(attempt.fd, SOL_SOCKET, SO_ERROR, &err, &len) == 0))
        outcome_count(attempt.dial, err == ECONNRESET ? 0 : err); /* a full server closes it */
    close(attempt.fd);
}

/* Calls use each of a name's addresses that takes connections, so the worst of those counts.
 * Without such an address, a refusal tells more than a missing route. */
static uint32_t rank(const struct ch_dial *dial)
{
    return dial->failed < dial->attempts ? 3 + dial->failed
           : dial->refused               ? 2
                                         : dial->attempts > 0;
}

static void do_dial(void *arg)
{
    const struct request *request = arg;
    struct ch_dial(*results)[CH_NET_ADDRESSES_MAX] = base_calloc(request->count, sizeof(*results));
    struct attempt *attempts = NULL;
    size_t count = 0, cap = 0;

    for (size_t i = 0; i < request->count; i++) {
        struct ch_net_addresses to;

        if (request->dials[i].like_a_call && socket_dial(request->dials[i].address, results[i]))
            continue;
        base_status_drop(ch_net_resolve(request->dials[i].address, &to));
        for (size_t n = 0; n < to.count * request->dials[i].attempts; n++) {
            struct ch_dial *result = &results[i][n % to.count];

            BASE_RESERVE(attempts, cap, count + 1);
            attempts[count] =
                (struct attempt){ result, attempt_begin(result, &to.all[n % to.count]) };
            count += attempts[count].fd >= 0;
        }
    }
    ch_time deadline = monotonic() + request->timeout;

    for (size_t i = 0; i < count; i++)
        attempt_end(attempts[i], deadline);
    for (size_t i = 0; i < request->count; i++) {
        struct ch_dial best = { 0 };

        for (size_t k = 0; k < CH_NET_ADDRESSES_MAX; k++)
            if (rank(&results[i][k]) > rank(&best))
                best = results[i][k];
        best.address = request->dials[i].address;
        best.like_a_call = request->dials[i].like_a_call;
        request->dials[i] = best;
    }
    free(attempts);
    free(results);
}

void ch__real_dial(struct ch_env *env, struct ch_dial *dials, size_t count, ch_time timeout)
{
    ch_offload(env, do_dial, &(struct request){ dials, count, timeout });
}
