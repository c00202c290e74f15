/* log.c: JSON lines to stderr (see log.h).
 *
 * In a real env a thread writes the lines from a bounded queue, so the loop goes on when the reader
 * of stderr does not. A simulated env has no thread. It writes at once, and only when STRATA_LOG (a
 * level) is set, because fifty services share the terminal of a test.
 * 1. In a real env ch_log_at never blocks on stderr. A line that does not fit the queue is dropped
 *    and counted.
 * 2. A line is written whole or not at all, in order.
 * 3. A call site (file and line) writes at most SITE_LINES a second. Its next line then says how
 *    many were dropped ("dropped":n).
 * 4. When the env is freed the queue is written out, for at most FLUSH_MS.
 * The thread never touches the env. Any thread of a real env may log. */
#include "log_int.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "chassis/metrics.h"
#include "env/env_int.h"
#include "base/codec.h"

enum {
    QUEUE_BYTES = 1 << 20,
    SITES = 512,
    SITE_LINES = 50,
    FLUSH_MS = 1000,
    MESSAGE_MAX = 8 * 1024
};

struct site {
    const char *file;
    int line;
    uint32_t lines; /* in this second */
    uint32_t dropped;
    ch_time second;
};

/* Outlives the env when the writer is stuck in write(): the last one to leave frees it. */
struct queue {
    pthread_mutex_t mutex;
    pthread_cond_t more, empty;
    struct base_buf pending;
    bool writing, stop, abandoned;
    int fd;
};

struct logger {
    char service[64];
    enum ch_log_level least;
    bool started;
    pthread_t thread;
    struct queue *queue;
    struct ch_counter *lines, *lost;
    struct site sites[SITES];
};

static const char *const level_names[] = { "debug", "info", "warn", "error" };

bool ch__log_level_parse(const char *text, enum ch_log_level *level)
{
    for (size_t i = 0; i < 4; i++)
        if (strcmp(text, level_names[i]) == 0) {
            *level = (enum ch_log_level)i;
            return true;
        }
    return false;
}

static void queue_free(struct queue *queue)
{
    pthread_mutex_destroy(&queue->mutex);
    pthread_cond_destroy(&queue->more);
    pthread_cond_destroy(&queue->empty);
    base_buf_free(&queue->pending);
    free(queue);
}

static void write_fully(int fd, struct base_bytes bytes)
{
    while (bytes.len > 0) {
        ssize_t n = write(fd, bytes.data, bytes.len);
        if (n < 0 && (errno == EINTR || errno == EAGAIN)) {
            poll(&(struct pollfd){ fd, POLLOUT }, 1, -1);
            continue;
        }
        if (n <= 0)
            return; /* stderr is closed: nowhere to report it */
        bytes = base_bytes(bytes.data + n, bytes.len - (size_t)n);
    }
}

static void *writer_main(void *arg)
{
    struct queue *queue = arg;
    struct base_buf batch = { 0 };
    pthread_setname_np(pthread_self(), "log");
    pthread_mutex_lock(&queue->mutex);
    while (queue->pending.len > 0 || !queue->stop) {
        if (queue->pending.len == 0) {
            pthread_cond_wait(&queue->more, &queue->mutex);
            continue;
        }
        struct base_buf full = queue->pending;
        queue->pending = batch;
        queue->writing = true;
        pthread_mutex_unlock(&queue->mutex);
        write_fully(queue->fd, base_buf_bytes(&full));
        base_buf_clear(&full);
        batch = full;
        pthread_mutex_lock(&queue->mutex);
        queue->writing = false;
        if (queue->pending.len == 0)
            pthread_cond_broadcast(&queue->empty);
    }
    bool abandoned = queue->abandoned;
    queue->writing = false;
    pthread_mutex_unlock(&queue->mutex);
    base_buf_free(&batch);
    if (abandoned)
        queue_free(queue);
    return NULL;
}

/* With the mutex held. True: all is written. */
static bool wait_written(struct queue *queue)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += FLUSH_MS / 1000;
    int rc = 0;
    while (rc == 0 && (queue->pending.len > 0 || queue->writing))
        rc = pthread_cond_timedwait(&queue->empty, &queue->mutex, &until);
    return queue->pending.len == 0 && !queue->writing;
}

static void logger_free(void *ext)
{
    struct logger *logger = ext;
    struct queue *queue = logger->queue;
    pthread_mutex_lock(&queue->mutex);
    bool written = !logger->started || wait_written(queue);
    queue->stop = true;
    queue->abandoned = !written;
    if (!written)
        base_buf_clear(&queue->pending);
    pthread_cond_broadcast(&queue->more);
    pthread_mutex_unlock(&queue->mutex);
    if (logger->started && written)
        pthread_join(logger->thread, NULL);
    else if (logger->started)
        pthread_detach(logger->thread);
    if (written)
        queue_free(queue);
    free(logger);
}

static enum ch_log_level initial_level(const struct ch_env *env)
{
    const char *text = getenv("STRATA_LOG");
    enum ch_log_level level = env->simulated ? CH_LOG_ERROR + 1 : CH_LOG_INFO;
    if (text)
        ch__log_level_parse(text, &level);
    return level;
}

static struct logger *logger_of(struct ch_env *env)
{
    struct logger *logger = env->ext[CH_EXT_LOG];
    if (logger)
        return logger;
    logger = ch__env_ext(env, CH_EXT_LOG, sizeof(*logger), logger_free);
    struct queue *queue = base_calloc(1, sizeof(*queue));
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&queue->mutex, NULL);
    pthread_cond_init(&queue->more, NULL);
    pthread_cond_init(&queue->empty, &monotonic);
    pthread_condattr_destroy(&monotonic);
    queue->fd = STDERR_FILENO;
    logger->queue = queue;
    logger->least = initial_level(env);
    logger->lines = ch_counter(env, "strata_chassis_log_lines_total", "", "Lines logged.");
    logger->lost = ch_counter(env, "strata_chassis_log_lines_lost_total", "", "Log lines dropped.");
    return logger;
}

void ch_log_set(struct ch_env *env, const char *service, enum ch_log_level least)
{
    struct logger *logger = logger_of(env);
    snprintf(logger->service, sizeof(logger->service), "%s", service);
    if (!env->simulated && !getenv("STRATA_LOG"))
        logger->least = least;
}

const char *ch__log_service(struct ch_env *env)
{
    return logger_of(env)->service;
}

void ch__log_to(struct ch_env *env, int fd)
{
    struct queue *queue = logger_of(env)->queue;
    pthread_mutex_lock(&queue->mutex);
    queue->fd = fd;
    pthread_mutex_unlock(&queue->mutex);
}

void ch__log_flush(struct ch_env *env)
{
    struct logger *logger = logger_of(env);
    if (!logger->started)
        return;
    pthread_mutex_lock(&logger->queue->mutex);
    (void)wait_written(logger->queue);
    pthread_mutex_unlock(&logger->queue->mutex);
}

/* Decides whether this call site may write. *dropped is how many lines it lost since it last did. A
 * new site takes over the slot of another with the same hash. */
static bool site_admit(struct logger *logger, const char *file, int line, ch_time now,
                       uint32_t *dropped)
{
    uint64_t hash = ((uint64_t)(uintptr_t)file * 31 + (uint64_t)line) * 0x9E3779B97F4A7C15ULL;
    struct site *site = &logger->sites[hash >> 55];
    ch_time second = now / CH_S;
    if (site->file != file || site->line != line)
        *site = (struct site){ .file = file, .line = line, .second = second };
    if (site->second != second) {
        site->second = second;
        site->lines = 0;
    }
    if (site->lines >= SITE_LINES) {
        site->dropped++;
        return false;
    }
    site->lines++;
    *dropped = site->dropped;
    site->dropped = 0;
    return true;
}

/* Bytes in the well-formed UTF-8 sequence at the start of text; 0: there is none. */
static size_t utf8_len(const unsigned char *text, size_t len)
{
    size_t n = *text < 0x80 ? 1 : *text < 0xE0 ? 2 : *text < 0xF0 ? 3 : 4;
    return n <= len && base_is_utf8(base_bytes(text, n)) ? n : 0;
}

void ch__json_escape(struct base_buf *out, const char *text)
{
    const unsigned char *at = (const unsigned char *)text, *end = at + strlen(text);
    while (at < end) {
        size_t n = utf8_len(at, (size_t)(end - at));
        if (*at == '"' || *at == '\\')
            base_buf_printf(out, "\\%c", *at);
        else if (*at == '\n')
            base_buf_put_str(out, "\\n");
        else if (*at < 0x20 || *at == 0x7F)
            base_buf_printf(out, "\\u%04x", *at);
        else if (n == 0)
            base_buf_put_str(out, "\xEF\xBF\xBD"); /* U+FFFD */
        else
            base_buf_put(out, at, n);
        at += n ? n : 1;
    }
}

static void put_time(struct base_buf *out, int64_t wall_us)
{
    time_t seconds = (time_t)(wall_us / 1000000);
    struct tm tm;
    char text[32];
    gmtime_r(&seconds, &tm);
    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
    base_buf_printf(out, "{\"time\":\"%s.%06dZ\"", text, (int)(wall_us % 1000000));
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static void put_line(struct base_buf *out, struct ch_env *env, const struct logger *logger,
                     enum ch_log_level level, const char *file, int line, const char *message,
                     uint32_t dropped)
{
    put_time(out, ch_wall_us(env));
    base_buf_printf(out, ",\"level\":\"%s\",\"service\":\"", level_names[level]);
    ch__json_escape(out, logger->service);
    base_buf_printf(out, "\",\"at\":\"%s:%d\"", base_name(file), line);
    if (ch_loop_current() == env->loop && ch_in_fiber()) {
        base_buf_put_str(out, ",\"fiber\":\"");
        ch__json_escape(out, ch_fiber_name());
        base_buf_put_u8(out, '"');
        const struct ch_context *context = ch_context_current();
        if (context && context->trace.span)
            base_buf_printf(out, ",\"trace\":\"%016llx%016llx\"",
                            (unsigned long long)context->trace.hi,
                            (unsigned long long)context->trace.lo);
    }
    if (dropped)
        base_buf_printf(out, ",\"dropped\":%u", dropped);
    base_buf_put_str(out, ",\"message\":\"");
    ch__json_escape(out, message);
    base_buf_put_str(out, "\"}\n");
}

/* With the mutex held. The first line starts the writer. Without a thread, lines are dropped rather
 * than written here. */
static bool writer_ready(struct logger *logger)
{
    if (!logger->started)
        logger->started = pthread_create(&logger->thread, NULL, writer_main, logger->queue) == 0;
    return logger->started;
}

static void log_line(struct ch_env *env, struct logger *logger, enum ch_log_level level,
                     const char *file, int line, const char *message)
{
    struct queue *queue = logger->queue;
    uint32_t dropped = 0;
    struct base_buf text = { 0 };
    pthread_mutex_lock(&queue->mutex);
    if (!site_admit(logger, file, line, ch_now(env), &dropped)) {
        logger->lost->value++;
    } else {
        put_line(&text, env, logger, level, file, line, message, dropped);
        logger->lines->value++;
        if (env->simulated) {
            write_fully(queue->fd, base_buf_bytes(&text));
        } else if (queue->pending.len + text.len > QUEUE_BYTES || !writer_ready(logger)) {
            logger->lost->value++;
        } else {
            base_buf_put_bytes(&queue->pending, base_buf_bytes(&text));
            if (!queue->writing)
                pthread_cond_signal(&queue->more);
        }
    }
    pthread_mutex_unlock(&queue->mutex);
    base_buf_free(&text);
}

void ch_log_at(struct ch_env *env, enum ch_log_level level, const char *file, int line,
               const char *fmt, ...)
{
    struct logger *logger = logger_of(env);
    if (level < logger->least)
        return;
    char *message = base_malloc(MESSAGE_MAX); /* not on the fiber's stack */
    va_list args;
    va_start(args, fmt);
    vsnprintf(message, MESSAGE_MAX, fmt, args);
    va_end(args);
    log_line(env, logger, level, file, line, message);
    free(message);
}
