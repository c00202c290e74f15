/* guard.c: see guard.h.
 *
 * Twice a second the guard's thread checks whether the loop is still in the same slice of the
 * same fiber. When that lasts, it sends the loop's thread a signal. The handler notes the fiber's
 * name and its calls, because only there can neither change meanwhile. Failure: a thread in a
 * system call that no signal interrupts answers late, and the report has no fiber name.
 *
 * The signal is SIGURG: it is ignored by default, and nothing here uses out-of-band data. */
#include "guard.h"

#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "clock.h"

enum { FRAMES_MAX = 24, NAME_MAX_BYTES = 64 };
static const ch_time LOOK_EVERY = 500 * CH_MS, ANSWER_WITHIN = CH_S;

struct ch__guard {
    struct ch_loop *loop;
    struct ch__guard_options options;
    pthread_t watched, thread;
    clockid_t cpu_clock; /* of the watched thread */
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool stop;
    /* The current slice, as the guard's thread sees it. */
    uint64_t slice;
    ch_time since, cpu_since, say_at;
    bool said;
    /* The slice that the guard's thread asks about, or 0. The thread that resets it to 0 writes the
     * answer below. If that is the signal handler, it then posts `answered`. */
    uint64_t asked;
    sem_t answered;
    char name[NAME_MAX_BYTES];
    void *frames[FRAMES_MAX];
    int depth;
};

static struct timespec clock_in(clockid_t clock, ch_time wait)
{
    ch_time until = ch__clock_read(clock) + wait;
    return (struct timespec){ until / CH_S, until % CH_S };
}

/* The signal handler, in the middle of whatever the watched thread does. */
static void note(int number, siginfo_t *info, void *where)
{
    struct ch__guard *guard = info->si_code == SI_QUEUE ? info->si_value.sival_ptr : NULL;
    int error = errno;
    uint64_t asked = guard ? __atomic_exchange_n(&guard->asked, 0, __ATOMIC_ACQUIRE) : 0;
    if (!asked)
        return;
    const struct ch_fiber *fiber = guard->loop->current;
    guard->name[0] = '\0';
    guard->depth = 0;
    if (fiber && guard->loop->switches == asked) {
        size_t len = strnlen(fiber->name, NAME_MAX_BYTES - 1);
        memcpy(guard->name, fiber->name, len);
        guard->name[len] = '\0';
        guard->depth = backtrace(guard->frames, FRAMES_MAX);
    }
    sem_post(&guard->answered);
    errno = error;
}

/* The command that shows the fiber's calls, innermost first. Calls in libraries are left out. */
static void put_calls(const struct ch__guard *guard, struct base_buf *text)
{
    Dl_info self, frame;
    if (!dladdr((void *)(uintptr_t)note, &self))
        return;
    base_buf_printf(text, "; its calls: addr2line -fpie /proc/%d/exe", (int)getpid());
    for (int i = 1; i < guard->depth; i++) /* 0: the handler */
        if (dladdr(guard->frames[i], &frame) && frame.dli_fbase == self.dli_fbase)
            base_buf_printf(text, " 0x%zx",
                            (size_t)((char *)guard->frames[i] - (char *)frame.dli_fbase) - 1);
}

/* False: the slice has ended meanwhile. */
static bool ask(struct ch__guard *guard)
{
    union sigval value = { .sival_ptr = guard };
    __atomic_store_n(&guard->asked, guard->slice, __ATOMIC_RELEASE);
    struct timespec until = clock_in(CLOCK_REALTIME, ANSWER_WITHIN);
    int rc = pthread_sigqueue(guard->watched, SIGURG, value);
    while (rc == 0 && (rc = sem_timedwait(&guard->answered, &until)) != 0 && errno == EINTR)
        rc = 0;
    if (rc != 0 && __atomic_exchange_n(&guard->asked, 0, __ATOMIC_RELAXED)) {
        snprintf(guard->name, sizeof(guard->name), "(inside a system call)");
        guard->depth = 0;
        return true;
    }
    while (rc != 0) /* The handler has begun. */
        rc = sem_wait(&guard->answered);
    return guard->name[0] != '\0';
}

static void say_held(struct ch__guard *guard, ch_time held, ch_time cpu)
{
    struct base_buf text = { 0 };
    if (!ask(guard))
        return;
    base_buf_printf(&text,
                    "fiber %s has held the loop for %.1f s (%.1f s of them on the CPU); nothing "
                    "else in this process can run",
                    guard->name, (double)held / 1e9, (double)cpu / 1e9);
    put_calls(guard, &text);
    base_buf_put_u8(&text, '\0');
    guard->options.say(guard->options.self, (const char *)text.data);
    base_buf_free(&text);
    guard->said = true;
}

static void say_over(struct ch__guard *guard, ch_time held)
{
    char text[NAME_MAX_BYTES + 80];
    snprintf(text, sizeof(text), "fiber %s released the loop after about %.1f s", guard->name,
             (double)held / 1e9);
    guard->options.say(guard->options.self, text);
}

static void look(struct ch__guard *guard)
{
    uint64_t slice = __atomic_load_n(&guard->loop->switches, __ATOMIC_RELAXED);
    bool inside = __atomic_load_n(&guard->loop->current, __ATOMIC_RELAXED) != NULL;
    ch_time now = ch__clock_read(CLOCK_MONOTONIC), cpu = ch__clock_read(guard->cpu_clock);
    if (!inside || slice != guard->slice) {
        if (guard->said)
            say_over(guard, now - guard->since);
        guard->slice = inside ? slice : 0;
        guard->since = now;
        guard->cpu_since = cpu;
        guard->say_at = now + guard->options.first;
        guard->said = false;
        return;
    }
    if (now < guard->say_at)
        return;
    guard->say_at = now + (now - guard->since);
    say_held(guard, now - guard->since, cpu - guard->cpu_since);
    if (guard->options.most && cpu - guard->cpu_since >= guard->options.most)
        abort();
}

static void *guard_main(void *arg)
{
    struct ch__guard *guard = arg;
    pthread_setname_np(pthread_self(), "guard");
    pthread_mutex_lock(&guard->lock);
    while (!guard->stop) {
        struct timespec until = clock_in(CLOCK_MONOTONIC, LOOK_EVERY);
        if (pthread_cond_timedwait(&guard->wake, &guard->lock, &until) != ETIMEDOUT)
            continue;
        pthread_mutex_unlock(&guard->lock);
        look(guard);
        pthread_mutex_lock(&guard->lock);
    }
    pthread_mutex_unlock(&guard->lock);
    return NULL;
}

struct ch__guard *ch__guard_start(struct ch_loop *loop, const struct ch__guard_options *options)
{
    struct ch__guard *guard = base_calloc(1, sizeof(*guard));
    struct sigaction action = { .sa_sigaction = note, .sa_flags = SA_SIGINFO | SA_RESTART };
    pthread_condattr_t monotonic;
    void *frame;
    guard->loop = loop;
    guard->options = *options;
    guard->watched = pthread_self();
    (void)backtrace(&frame, 1); /* loads its library now, not in the handler */
    sigaction(SIGURG, &action, NULL);
    sem_init(&guard->answered, 0, 0);
    pthread_getcpuclockid(guard->watched, &guard->cpu_clock);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&guard->lock, NULL);
    pthread_cond_init(&guard->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    BASE_ASSERT(pthread_create(&guard->thread, NULL, guard_main, guard) == 0);
    return guard;
}

void ch__guard_stop(struct ch__guard *guard)
{
    pthread_mutex_lock(&guard->lock);
    guard->stop = true;
    pthread_cond_signal(&guard->wake);
    pthread_mutex_unlock(&guard->lock);
    pthread_join(guard->thread, NULL);
    pthread_mutex_destroy(&guard->lock);
    pthread_cond_destroy(&guard->wake);
    sem_destroy(&guard->answered);
    free(guard);
}
