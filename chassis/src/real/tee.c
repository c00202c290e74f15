/* tee.c: see chassis/tee.h. A thread does the copying, because a write to the log may block. */
#include "chassis/tee.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LOOK_MS = 1000, TAIL_BYTES = 8192 };

struct ch_tee {
    int log, pipe[2];
    char pipe_path[32];
    pthread_t thread;
    _Atomic bool closing; /* The pipe need not end, because a grandchild may hold it. */
    char tail[TAIL_BYTES + PIPE_BUF];
    size_t len;
};

static void *copy(void *arg)
{
    struct ch_tee *tee = arg;

    for (;;) {
        if (poll(&(struct pollfd){ tee->pipe[0], POLLIN }, 1, LOOK_MS) <= 0) {
            if (tee->closing)
                return NULL;
            continue;
        }
        ssize_t got = read(tee->pipe[0], tee->tail + tee->len, PIPE_BUF);

        if (got <= 0)
            return NULL;
        (void)!write(tee->log, tee->tail + tee->len, (size_t)got); /* a full log loses lines */
        tee->len += (size_t)got;
        if (tee->len > TAIL_BYTES) {
            memmove(tee->tail, tee->tail + tee->len - TAIL_BYTES, TAIL_BYTES);
            tee->len = TAIL_BYTES;
        }
    }
}

static void tee_free(struct ch_tee *tee)
{
    close(tee->pipe[0]);
    close(tee->log);
    free(tee);
}

struct ch_tee *ch_tee_open(const char **log_path)
{
    struct ch_tee *tee = base_calloc(1, sizeof(*tee));

    tee->pipe[0] = tee->pipe[1] = -1;
    tee->log = *log_path ? open(*log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)
                         : fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    if (tee->log < 0 || pipe2(tee->pipe, O_CLOEXEC) != 0 ||
        pthread_create(&tee->thread, NULL, copy, tee) != 0) {
        close(tee->pipe[1]);
        tee_free(tee);
        return NULL;
    }
    snprintf(tee->pipe_path, sizeof(tee->pipe_path), "/proc/self/fd/%d", tee->pipe[1]);
    *log_path = tee->pipe_path;
    return tee;
}

struct base_bytes ch_tee_close(struct ch_tee *tee, struct base_arena *arena)
{
    if (!tee)
        return BASE_BYTES_EMPTY;
    tee->closing = true;
    close(tee->pipe[1]);
    pthread_join(tee->thread, NULL);
    struct base_bytes tail = base_bytes_dup(arena, base_bytes(tee->tail, tee->len));

    tee_free(tee);
    return tail;
}
