/* env_real.c: the env of a real process: one loop thread that blocks in gRPC's completion queue.
 *
 * Invariants:
 * 1. Fibers, handlers and all of chassis' state run on the loop thread only. Other threads reach it
 *    by ch_env_post.
 * 2. A post wakes the loop by an empty batch on a call of a lame channel, whose tag arrives on the
 *    completion queue like any other. gRPC does not document this; test_env.c pins it. Only the
 *    post that finds the stack empty wakes, so at most one such batch is out.
 * 3. Helper threads are joined before the queue is shut down, because a batch started after that
 *    would abort the process.
 *
 * Threads: the loop; FILE_THREADS for file system calls; one for descriptors and precise timers
 * (poller.h); one that takes SIGTERM, SIGINT and SIGHUP; one that watches the loop (guard.h). */
#include "env_real.h"

#include <errno.h>
#include <grpc/grpc.h>
#include <grpc/support/time.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "chassis/trace.h"
#include "fiber/clock.h"
#include "fiber/guard.h"
#include "grpc_setup.h"
#include "obs/log_int.h"
#include "poller.h"
#include "shared_clock.h"

enum { FILE_THREADS = 4, EVENTS_A_TURN = 32, UNPOLLED_MS_MAX = 20 };
/* cq_next returns up to 1 ms late, so a timer that is set for sooner than this gets an alarm. */
static const ch_time ALARM_HORIZON = 2 * CH_MS;
static const ch_time HELD_TOO_LONG = CH_S;
/* A fiber that spins stops a shared clock, so no health check would ever end its process. */
static const ch_time SPINS_TOO_LONG = 30 * CH_S;

struct offload {
    struct real_env *env;
    struct offload *next;
    void (*fn)(void *arg);
    void *arg;
    struct ch_post post;
    struct ch_wait_node node;
    ch_time begun;
    TAILQ_ENTRY(offload) link;
};

struct real_env {
    struct ch_env env;
    struct ch_loop loop;
    grpc_completion_queue *cq;
    grpc_completion_queue *empty_cq; /* to poll with while `cq` has events */
    ch_time polled;                  /* when `cq` was last empty */
    ch_time distant;                 /* the last timer that was seen beyond ALARM_HORIZON */
    grpc_channel *lame;
    grpc_call *wake_call;
    struct ch_tag wake_tag;
    struct ch_post *posts; /* atomic stack, newest first */
    uint64_t random[2];
    size_t held;
    /* file threads */
    pthread_t file_threads[FILE_THREADS];
    pthread_mutex_t file_lock;
    pthread_cond_t file_wake;
    struct offload *file_first, *file_last;
    bool file_stop;
    TAILQ_HEAD(, offload) offloads; /* unfinished, oldest first; only the loop uses the list */
    struct ch__poller *poller;
    /* signals */
    pthread_t signal_thread;
    struct ch_post signal_post, reload_post;
    bool reload_posted; /* atomic */
    bool signal_stop;   /* atomic */
    struct ch__guard *guard;
    ch_main_fn *main_fn;
    void *main_arg;
};

static struct real_env *real(struct ch_env *env)
{
    return (struct real_env *)env;
}

/* ---- clock, random ---- */

/* This clock goes on while the machine is suspended. Otherwise leases that ended meanwhile would
 * still seem to hold when it wakes. A shared clock does stop, but for their grantors too. */
static ch_time monotonic(void *self)
{
    return ch__shared_clock_now();
}

static void clock_share(void)
{
    const char *path = getenv("STRATA_SHARED_CLOCK");
    if (!path)
        return;
    struct base_status status = ch__shared_clock_join(path);
    if (base_failed(status)) {
        fprintf(stderr, "a pause of the host may restart this process: %s\n",
                base_status_text(&status));
        base_status_free(&status);
    }
}

static ch_time real_now(struct ch_env *env)
{
    return monotonic(env);
}

static int64_t real_wall_us(struct ch_env *env)
{
    return ch__clock_read(CLOCK_REALTIME) / CH_US;
}

static int64_t real_boot_us(struct ch_env *env)
{
    return ch__clock_read(CLOCK_BOOTTIME) / CH_US;
}

static uint64_t real_random(
    struct ch_env *env) /* xoroshiro128+ (Blackman, Vigna), seeded by the kernel */
{
    uint64_t *s = real(env)->random, a = s[0], b = s[1], result = a + b;
    b ^= a;
    s[0] = (a << 24 | a >> 40) ^ b ^ (b << 16);
    s[1] = b << 37 | b >> 27;
    return result;
}

/* ---- posts ---- */

static void real_post(struct ch_env *env, struct ch_post *post)
{
    struct real_env *self = real(env);
    struct ch_post *head = __atomic_load_n(&self->posts, __ATOMIC_RELAXED);
    do
        post->next = head;
    while (!__atomic_compare_exchange_n(&self->posts, &head, post, true, __ATOMIC_RELEASE,
                                        __ATOMIC_RELAXED));
    if (head)
        return;
    grpc_call_error error = grpc_call_start_batch(self->wake_call, NULL, 0, &self->wake_tag, NULL);
    BASE_ASSERT(error == GRPC_CALL_OK);
}

static void run_posts(struct ch_tag *tag, bool ok)
{
    struct real_env *self = (void *)((char *)tag - offsetof(struct real_env, wake_tag));
    struct ch_post *newest = __atomic_exchange_n(&self->posts, NULL, __ATOMIC_ACQUIRE),
                   *oldest = NULL;
    while (newest) {
        struct ch_post *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    while (oldest) {
        struct ch_post *next = oldest->next;
        oldest->fn(oldest);
        oldest = next;
    }
}

/* ---- file threads ---- */

static void offload_done(struct ch_post *post)
{
    struct offload *job = (void *)((char *)post - offsetof(struct offload, post));
    /* Not when its fiber runs: the loop may rest until then, and a rest needs the clock to run. */
    TAILQ_REMOVE(&job->env->offloads, job, link);
    ch_wait_end(&job->node, CH_OK);
}

static void *file_thread(void *arg)
{
    struct real_env *self = arg;
    pthread_mutex_lock(&self->file_lock);
    for (;;) {
        struct offload *job = self->file_first;
        if (!job && self->file_stop)
            break;
        if (!job) {
            pthread_cond_wait(&self->file_wake, &self->file_lock);
            continue;
        }
        self->file_first = job->next;
        if (!self->file_first)
            self->file_last = NULL;
        pthread_mutex_unlock(&self->file_lock);
        job->fn(job->arg);
        job->post.fn = offload_done;
        real_post(&self->env, &job->post);
        pthread_mutex_lock(&self->file_lock);
    }
    pthread_mutex_unlock(&self->file_lock);
    return NULL;
}

static CH_WAITS void real_offload(struct ch_env *env, void (*fn)(void *arg), void *arg)
{
    struct real_env *self = real(env);
    struct offload job = { .env = self, .fn = fn, .arg = arg, .begun = monotonic(self) };
    TAILQ_INSERT_TAIL(&self->offloads, &job, link);
    pthread_mutex_lock(&self->file_lock);
    if (self->file_last)
        self->file_last->next = &job;
    else
        self->file_first = &job;
    self->file_last = &job;
    pthread_mutex_unlock(&self->file_lock);
    pthread_cond_signal(&self->file_wake); /* under the lock, the thread would wake only to wait */
    enum ch_outcome outcome =
        CH_TRACE_WAIT("the disk", ch_wait_on(NULL, &job.node, CH_NEVER, true, "helper thread"));
    BASE_ASSERT(outcome == CH_OK);
}

/* ---- the shared clock ---- */

/* The loop itself renews, so a slow turn stops a shared clock too, and so does a slow disk. The
 * alarm counts in real time, and so wakes the loop even while the clock stands still. */
static void clock_renew(struct ch_env *env)
{
    struct real_env *self = real(env);
    if (!ch__shared_clock_joined())
        return;
    const struct offload *oldest = TAILQ_FIRST(&self->offloads);
    ch__shared_clock_renew(oldest ? oldest->begun : monotonic(self));
    ch__poller_alarm(self->poller, monotonic(self) + CH__CLOCK_RENEW_MS * CH_MS);
}

/* ---- signals ---- */

static void signal_arrived(struct ch_post *post)
{
    struct real_env *self = (void *)((char *)post - offsetof(struct real_env, signal_post));
    ch_env_stop_main(&self->env);
}

static void reload_asked(struct ch_post *post)
{
    struct real_env *self = (void *)((char *)post - offsetof(struct real_env, reload_post));
    __atomic_store_n(&self->reload_posted, false, __ATOMIC_RELEASE);
    if (self->env.reload)
        self->env.reload(&self->env);
    else
        ch_env_stop_main(&self->env);
}

static void signal_set(sigset_t *set)
{
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
    sigaddset(set, SIGHUP);
    sigaddset(set, SIGUSR2); /* ends the thread */
}

static void *signal_thread(void *arg)
{
    struct real_env *self = arg;
    sigset_t set;
    int number, count = 0;
    signal_set(&set);
    while (sigwait(&set, &number) == 0) {
        if (__atomic_load_n(&self->signal_stop, __ATOMIC_ACQUIRE))
            break;
        if (number == SIGUSR2)
            continue;
        if (number == SIGHUP) {
            if (!__atomic_exchange_n(&self->reload_posted, true, __ATOMIC_ACQ_REL))
                real_post(&self->env, &self->reload_post);
            continue;
        }
        if (++count > 1)
            _exit(128 + number);
        real_post(&self->env, &self->signal_post);
    }
    return NULL;
}

/* ---- the loop ---- */

struct grpc_completion_queue *ch_env_cq(struct ch_env *env)
{
    return real(env)->cq;
}

struct ch__poller *ch__poller_of(struct ch_env *env)
{
    return real(env)->poller;
}

void ch_env_hold(struct ch_env *env)
{
    real(env)->held++;
}

void ch_env_release(struct ch_env *env)
{
    BASE_ASSERT(real(env)->held > 0);
    real(env)->held--;
}

/* How long the queue may block: not at all when fibers or descriptors are ready, else until the
 * next timer. */
static gpr_timespec block_until(struct real_env *self)
{
    ch_time next = ch_loop_next_timer(&self->loop);
    if (ch__poller_look(self->poller, self->loop.ready_len ? 0 : next) || self->loop.ready_len)
        return gpr_inf_past(GPR_CLOCK_MONOTONIC);
    if (next == CH_NEVER)
        return gpr_inf_future(GPR_CLOCK_MONOTONIC);
    ch_time left = next - monotonic(self);
    if (left <= 0)
        return gpr_inf_past(GPR_CLOCK_MONOTONIC);
    if (ch__shared_clock_stopped())
        return gpr_inf_future(GPR_CLOCK_MONOTONIC); /* until the next renewal */
    if (left >= ALARM_HORIZON)
        self->distant = next;
    else if (next != self->distant)
        ch__poller_alarm(self->poller, next);
    return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(left, GPR_TIMESPAN));
}

static void turn(struct real_env *self)
{
    gpr_timespec until = block_until(self);
    int events = 0;
    for (; events < EVENTS_A_TURN; events++) {
        grpc_event event = grpc_completion_queue_next(self->cq, until, NULL);
        if (event.type != GRPC_OP_COMPLETE)
            break;
        struct ch_tag *tag = event.tag;
        tag->run(tag, event.success != 0);
        until = gpr_inf_past(GPR_CLOCK_MONOTONIC);
    }
    ch_time now = monotonic(self);
    /* gRPC polls only when the queue is empty, and one busy peer can keep it full for good. */
    if (events < EVENTS_A_TURN)
        self->polled = now;
    else if (now - self->polled > UNPOLLED_MS_MAX * CH_MS)
        grpc_completion_queue_next(self->empty_cq, gpr_inf_past(GPR_CLOCK_MONOTONIC), NULL);
    ch__poller_run(self->poller);
    ch_loop_fire(&self->loop, now);
    ch_loop_run_ready(&self->loop);
    ch__poller_flush(self->poller);
}

static void main_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct real_env *self = arg;
    self->env.exit_value = self->main_fn(&self->env, self->main_arg);
}

static const struct ch_env_ops real_ops = {
    .now = real_now,
    .wall_us = real_wall_us,
    .boot_us = real_boot_us,
    .random = real_random,
    .transport = &ch_transport_grpc,
    .post = real_post,
    .offload = real_offload,
    .dial = ch__real_dial,
};

static void say_held(void *env, const char *text)
{
    ch_error(env, "%s", text);
}

static void start_guard(struct real_env *self)
{
    const struct ch__guard_options options = { .first = HELD_TOO_LONG,
                                               .most =
                                                   ch__shared_clock_joined() ? SPINS_TOO_LONG : 0,
                                               .say = say_held,
                                               .self = &self->env };
    (void)ch__log_service(&self->env); /* makes the log here, not on the guard's thread */
    self->guard = ch__guard_start(&self->loop, &options);
}

void ch_env_unguard(struct ch_env *env)
{
    struct real_env *self = (struct real_env *)env;
    if (self->guard)
        ch__guard_stop(self->guard);
    self->guard = NULL;
}

static void start_threads(struct real_env *self)
{
    pthread_mutex_init(&self->file_lock, NULL);
    pthread_cond_init(&self->file_wake, NULL);
    self->poller = ch__poller_new(&self->env, clock_renew);
    self->signal_post.fn = signal_arrived;
    self->reload_post.fn = reload_asked;
    for (int i = 0; i < FILE_THREADS; i++)
        BASE_ASSERT(pthread_create(&self->file_threads[i], NULL, file_thread, self) == 0);
    BASE_ASSERT(pthread_create(&self->signal_thread, NULL, signal_thread, self) == 0);
}

static void stop_threads(struct real_env *self)
{
    pthread_mutex_lock(&self->file_lock);
    self->file_stop = true;
    pthread_cond_broadcast(&self->file_wake);
    pthread_mutex_unlock(&self->file_lock);
    for (int i = 0; i < FILE_THREADS; i++)
        pthread_join(self->file_threads[i], NULL);
    ch__poller_stop(self->poller);
    __atomic_store_n(&self->signal_stop, true, __ATOMIC_RELEASE);
    pthread_kill(self->signal_thread, SIGUSR2);
    pthread_join(self->signal_thread, NULL);
    pthread_mutex_destroy(&self->file_lock);
    pthread_cond_destroy(&self->file_wake);
}

static void exit_failed(int number)
{
    _exit(EXIT_FAILURE);
}

/* gRPC's shutdown waits for a name lookup, and for ever for a thread that it could not create. A
 * process that has failed must exit all the same, or its parent would not learn of the failure. */
static void grpc_stop(int exit_value)
{
    enum { TIMEOUT_S = 3 };
    if (exit_value == EXIT_FAILURE) {
        fflush(stdout);
        signal(SIGALRM, exit_failed);
        alarm(TIMEOUT_S);
    }
    ch__grpc_shut_down();
    if (exit_value == EXIT_FAILURE)
        alarm(0);
}

static void queue_open(struct real_env *self)
{
    self->cq = grpc_completion_queue_create_for_next(NULL);
    self->empty_cq = grpc_completion_queue_create_for_next(NULL);
    self->lame =
        grpc_lame_client_channel_create("wake", GRPC_STATUS_UNAVAILABLE, "only wakes the loop");
    grpc_slice path = grpc_slice_from_static_string("/wake");
    self->wake_call =
        grpc_channel_create_call(self->lame, NULL, GRPC_PROPAGATE_DEFAULTS, self->cq, path, NULL,
                                 gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
    self->wake_tag.run = run_posts;
}

static void queue_close(struct real_env *self)
{
    while (self->posts) /* the threads are gone, but their last posts must still run */
        turn(self);
    grpc_call_unref(self->wake_call);
    grpc_channel_destroy(self->lame);
    grpc_completion_queue_shutdown(self->cq);
    while (grpc_completion_queue_next(self->cq, gpr_inf_future(GPR_CLOCK_REALTIME), NULL).type !=
           GRPC_QUEUE_SHUTDOWN)
        ;
    grpc_completion_queue_destroy(self->cq);
    grpc_completion_queue_destroy(self->empty_cq);
}

/* A seccomp profile that is older than clone3 refuses it with EPERM, but glibc falls back to clone
 * only after ENOSYS. So no thread could start. A further filter changes that error, for this
 * process and its children. The call stays forbidden. */
static void clone3_error_correct(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_clone3, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = { sizeof(code) / sizeof(code[0]), code };
    if (syscall(SYS_clone3, NULL, 0UL) < 0 && errno == EPERM &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0 ||
         prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0))
        perror("threads may not start, because a seccomp profile forbids clone3 and prctl");
}

int ch_env_run(ch_main_fn *main_fn, void *arg)
{
    struct real_env *self = base_calloc(1, sizeof(*self));
    sigset_t blocked, before;
    signal_set(&blocked);
    pthread_sigmask(SIG_BLOCK, &blocked, &before);
    signal(SIGPIPE, SIG_IGN);
    mallopt(M_ARENA_MAX, 2); /* few heaps, so that threads can use what others have freed */
    clone3_error_correct();
    clock_share();
    ch__grpc_start();
    ch_loop_init(&self->loop, monotonic, self);
    self->env.ops = &real_ops;
    self->env.files = &ch__real_files;
    self->env.loop = &self->loop;
    self->main_fn = main_fn;
    self->main_arg = arg;
    TAILQ_INIT(&self->offloads);
    BASE_ASSERT(getrandom(self->random, sizeof(self->random), 0) == sizeof(self->random));
    queue_open(self);
    start_threads(self);
    start_guard(self);
    clock_renew(&self->env);
    ch_gate_init(&self->env.main_gate, &self->env, "main");
    struct base_status status = ch_gate_spawn(&self->env.main_gate, "main", main_fiber, self);
    BASE_ASSERT(!base_failed(status));
    while (self->loop.live > 0 || self->held > 0)
        turn(self);
    ch__shared_clock_leave();
    ch_env_unguard(&self->env);
    ch__env_free_ext(&self->env);
    stop_threads(self);
    queue_close(self);
    ch__poller_free(self->poller);
    grpc_stop(self->env.exit_value);
    ch_loop_destroy(&self->loop);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    int exit_value = self->env.exit_value;
    free(self);
    return exit_value;
}
