/* dial.c: ch_dial (chassis/degraded.h) for the real env. It runs on a helper thread, because a name
 * lookup blocks. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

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

/* NULL: the name is unknown. */
static struct addrinfo *resolve(const char *address)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
    const char *colon = strrchr(address, ':');
    struct addrinfo *found = NULL;

    if (!colon)
        return NULL;
    int bracket = *address == '[';
    char *host = base_printf("%.*s", (int)(colon - address) - 2 * bracket, address + bracket);
    int err = getaddrinfo(host, colon + 1, &hints, &found);

    free(host);
    return err ? NULL : found;
}

static void outcome_count(struct ch_dial *dial, int err)
{
    if (err == EADDRNOTAVAIL || err == ENOBUFS || err == ENOMEM || err == EAGAIN)
        return; /* this host lacks resources */
    dial->attempts++;
    dial->failed += err != 0;
    dial->refused += err == ECONNREFUSED;
}

/* Returns the socket while the outcome is open, or -1. */
static int attempt_begin(struct ch_dial *dial, const struct addrinfo *to)
{
    static const struct linger reset = { .l_onoff = 1 }; /* so no TIME_WAIT remains */
    int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    if (connect(fd, to->ai_addr, to->ai_addrlen) == 0 || errno == EINPROGRESS)
        return fd;
    outcome_count(dial, errno);
    close(fd);
    return -1;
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

static void do_dial(void *arg)
{
    const struct request *request = arg;
    struct attempt *attempts = NULL;
    size_t count = 0, cap = 0;

    for (struct ch_dial *dial = request->dials; dial < request->dials + request->count; dial++) {
        struct addrinfo *to = resolve(dial->address);
        uint32_t wanted = dial->attempts;

        dial->attempts = 0;
        if (!to)
            continue;
        while (wanted-- > 0) {
            BASE_RESERVE(attempts, cap, count + 1);
            attempts[count] = (struct attempt){ dial, attempt_begin(dial, to) };
            count += attempts[count].fd >= 0;
        }
        freeaddrinfo(to);
    }
    ch_time deadline = monotonic() + request->timeout;

    for (size_t i = 0; i < count; i++)
        attempt_end(attempts[i], deadline);
    free(attempts);
}

void ch__real_dial(struct ch_env *env, struct ch_dial *dials, size_t count, ch_time timeout)
{
    ch_offload(env, do_dial, &(struct request){ dials, count, timeout });
}
