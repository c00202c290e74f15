/* poller.c: see poller.h. The watched descriptors are in two epoll sets. The thread waits in a
 * third, whose members are those two and a timerfd. A set is there as EPOLLONESHOT, so the loop
 * hands it to the thread without waking the thread. */
#include "poller.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum { EVENTS_MAX = 64, SETS = 2, PAUSE_MAX = 64 };
static const ch_time EXPECTING_MAX = 400 * CH_US;
static const ch_time READING_MAX = 2 * CH_MS; /* for each set in a turn */

struct set {
    struct ch_post woken; /* first */
    int fd;
    size_t watches;
    bool handed_over;    /* to the thread, until `woken` has run */
    _Atomic bool posted; /* `woken` is on its way */
    int at, count;       /* of the events that are not handled yet */
    struct epoll_event events[EVENTS_MAX];
};

struct ch__poller {
    struct ch_post rung; /* first */
    struct ch_env *env;
    void (*alarm)(struct ch_env *env);
    ch_time alarm_at;
    int fd, timer;
    pthread_t thread;
    _Atomic bool ringing, stopping;
    bool expecting;
    unsigned pause, paused; /* after waits in vain, so many expectations are ignored */
    struct set sets[SETS];  /* the urgent one first */
    TAILQ_HEAD(, ch__watch) to_flush;
};

static int control(int set, int how, int fd, uint32_t events, void *owner)
{
    struct epoll_event event = { .events = events, .data.ptr = owner };
    return epoll_ctl(set, how, fd, &event);
}

static void poll_set(struct set *set)
{
    int count = epoll_wait(set->fd, set->events, EVENTS_MAX, 0);
    set->at = 0;
    set->count = MAX(count, 0);
}

/* ---- the thread ---- */

static void set_woken(struct ch_post *post)
{
    struct set *set = (struct set *)post;
    set->posted = false;
    set->handed_over = false;
    poll_set(set);
}

static void alarm_rung(struct ch_post *post)
{
    struct ch__poller *poller = (struct ch__poller *)post;
    poller->ringing = false;
    poller->alarm_at = CH_NEVER;
    poller->alarm(poller->env);
}

static void *poller_thread(void *arg)
{
    struct ch__poller *poller = arg;
    struct epoll_event events[SETS + 1];
    pthread_setname_np(pthread_self(), "poller");
    while (!poller->stopping) {
        int count = epoll_wait(poller->fd, events, SETS + 1, -1);
        for (int i = 0; i < count; i++) {
            void *owner = events[i].data.ptr;
            if (!atomic_exchange(
                    owner == poller ? &poller->ringing : &((struct set *)owner)->posted, true))
                ch_env_post(poller->env, owner);
        }
    }
    return NULL;
}

static void timer_set(const struct ch__poller *poller, ch_time left)
{
    left = MAX(left, 1); /* 0 would clear it */
    const struct itimerspec when = { .it_value = { left / CH_S, left % CH_S } };
    BASE_ASSERT(timerfd_settime(poller->timer, 0, &when, NULL) == 0);
}

struct ch__poller *ch__poller_new(struct ch_env *env, void (*alarm)(struct ch_env *env))
{
    struct ch__poller *poller = base_calloc(1, sizeof(*poller));
    poller->rung.fn = alarm_rung;
    poller->env = env;
    poller->alarm = alarm;
    poller->alarm_at = CH_NEVER;
    poller->fd = epoll_create1(EPOLL_CLOEXEC);
    poller->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    TAILQ_INIT(&poller->to_flush);
    BASE_ASSERT(control(poller->fd, EPOLL_CTL_ADD, poller->timer, EPOLLIN | EPOLLET, poller) == 0);
    for (struct set *set = poller->sets; set < poller->sets + SETS; set++) {
        set->woken.fn = set_woken;
        set->fd = epoll_create1(EPOLL_CLOEXEC);
        BASE_ASSERT(control(poller->fd, EPOLL_CTL_ADD, set->fd, EPOLLONESHOT, set) == 0);
    }
    BASE_ASSERT(pthread_create(&poller->thread, NULL, poller_thread, poller) == 0);
    return poller;
}

void ch__poller_stop(struct ch__poller *poller)
{
    poller->stopping = true;
    timer_set(poller, 0);
    pthread_join(poller->thread, NULL);
}

void ch__poller_free(struct ch__poller *poller)
{
    for (struct set *set = poller->sets; set < poller->sets + SETS; set++)
        close(set->fd);
    close(poller->timer);
    close(poller->fd);
    free(poller);
}

void ch__poller_alarm(struct ch__poller *poller, ch_time at)
{
    if (at >= poller->alarm_at)
        return;
    poller->alarm_at = at;
    timer_set(poller, at - ch_now(poller->env));
}

/* ---- a turn ---- */

void ch__poller_expect(struct ch__poller *poller)
{
    poller->expecting = poller->paused++ >= poller->pause;
}

/* Takes the sets back from the thread, and waits for them. */
static void await_request(struct ch__poller *poller, ch_time until)
{
    struct pollfd fds[SETS];
    ch_time left = MIN(until - ch_now(poller->env), EXPECTING_MAX);
    if (left <= 0)
        return;
    for (int i = 0; i < SETS; i++) {
        struct set *set = &poller->sets[i];
        if (set->handed_over)
            BASE_ASSERT(control(poller->fd, EPOLL_CTL_MOD, set->fd, EPOLLONESHOT, set) == 0);
        set->handed_over = false;
        fds[i] = (struct pollfd){ .fd = set->fd, .events = POLLIN };
    }
    bool came = ppoll(fds, SETS, &(struct timespec){ .tv_nsec = left }, NULL) > 0;
    poller->pause = came ? poller->pause / 2 : MIN(2 * poller->pause + 1, PAUSE_MAX);
    poller->paused = 0;
}

bool ch__poller_look(struct ch__poller *poller, ch_time until)
{
    bool ready = false, would_block = until != 0;
    if (poller->expecting && would_block)
        await_request(poller, until);
    poller->expecting = false;
    for (struct set *set = poller->sets; set < poller->sets + SETS; set++) {
        if (set->watches > 0 && !set->handed_over && set->at == set->count)
            poll_set(set);
        ready |= set->at < set->count;
    }
    for (struct set *set = poller->sets; set < poller->sets + SETS; set++) {
        if (ready || !would_block || set->watches == 0 || set->handed_over)
            continue;
        set->handed_over = true;
        BASE_ASSERT(control(poller->fd, EPOLL_CTL_MOD, set->fd, EPOLLIN | EPOLLONESHOT, set) == 0);
    }
    return ready;
}

void ch__poller_run(struct ch__poller *poller)
{
    for (struct set *set = poller->sets; set < poller->sets + SETS; set++) {
        ch_time until = set->count - set->at > 1 ? ch_now(poller->env) + READING_MAX : CH_NEVER;
        while (set->at < set->count) {
            const struct epoll_event *event = &set->events[set->at++];
            struct ch__watch *watch = event->data.ptr;
            if (watch)
                watch->ready(watch, event->events);
            if (set->at < set->count && ch_now(poller->env) >= until)
                break;
        }
    }
}

void ch__poller_flush(struct ch__poller *poller)
{
    struct ch__watch *watch;
    while ((watch = TAILQ_FIRST(&poller->to_flush))) {
        TAILQ_REMOVE(&poller->to_flush, watch, link);
        watch->flushing = false;
        watch->flush(watch);
    }
}

/* ---- a descriptor ---- */

static struct set *set_of(const struct ch__watch *watch)
{
    return &watch->poller->sets[!watch->urgent];
}

bool ch__watch_start(struct ch__poller *poller, struct ch__watch *watch, uint32_t events)
{
    watch->poller = poller;
    watch->events = events;
    if (control(set_of(watch)->fd, EPOLL_CTL_ADD, watch->fd, events, watch) != 0)
        return false;
    set_of(watch)->watches++;
    return true;
}

void ch__watch_change(struct ch__watch *watch, uint32_t events)
{
    if (events != watch->events)
        control(set_of(watch)->fd, EPOLL_CTL_MOD, watch->fd, events, watch);
    watch->events = events;
}

void ch__watch_flush_soon(struct ch__watch *watch)
{
    if (!watch->flushing)
        TAILQ_INSERT_TAIL(&watch->poller->to_flush, watch, link);
    watch->flushing = true;
}

void ch__watch_stop(struct ch__watch *watch)
{
    struct set *set = set_of(watch);
    control(set->fd, EPOLL_CTL_DEL, watch->fd, 0, NULL);
    set->watches--;
    for (int i = set->at; i < set->count; i++)
        if (set->events[i].data.ptr == watch)
            set->events[i].data.ptr = NULL;
    if (watch->flushing)
        TAILQ_REMOVE(&watch->poller->to_flush, watch, link);
    watch->flushing = false;
}
