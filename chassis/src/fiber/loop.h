/* loop.h (private to chassis): the one loop of a thread: ready fibers, timers, and how a fiber is
 * parked and made ready.
 *
 * A driver turns it: env_real.c around gRPC's completion queue, sim.c around virtual time.
 * Everything here runs on the loop's thread. Invariants:
 * 1. A fiber is running, ready (exactly once in the ready ring) or parked on exactly one wait node.
 * 2. ch_wait_end writes a wait node's outcome, once. From then on the node is in no list and has no
 *    timer.
 * 3. Making ready never switches. Only ch_loop_run_ready (or sim.c in its place) enters fibers, and
 *    only from the loop's own stack. */
#ifndef CHASSIS_LOOP_H
#define CHASSIS_LOOP_H

#include "chassis/context.h"
#include "chassis/fiber.h"
#include "chassis/sync.h"

static const ch_time CH__DELAY_OVER = 100 * CH_MS;
static const ch_time CH__TURN_PART = 10 * CH_MS;

struct ch_timer {
    ch_time deadline;
    size_t pos; /* 1-based in the heap; 0: not set */
    void (*fire)(struct ch_timer *timer);
};

struct ch_wait_node {
    struct ch_wait_node *next, *prev;
    struct ch_wait_list *list;
    struct ch_fiber *fiber;
    struct ch_timer timer;
    enum ch_outcome outcome;
    bool ended, always;
    size_t units;     /* semaphore: asked for */
    void *item;       /* gate: the next joiner */
    const char *what; /* for dumps; borrowed literal */
    ch_time since;
};

/* The head of an account (chassis/usage.h): the time that its fibers had the loop. */
struct ch__payer {
    const char *name;
    uint64_t busy_ns;
};

struct ch_fiber {
    void *fcontext; /* where it continues */
    void *stack;    /* lowest usable byte */
    ch_fiber_fn *fn;
    void *arg;
    const char *name;
    struct ch_env *env;
    struct ch_gate *gate;
    struct ch_fiber *gate_next, *gate_prev;
    struct ch_fiber *all_next, *all_prev; /* live list; all_next links the pool */
    struct ch_context *context;
    struct ch__payer *payer;      /* NULL: the system */
    struct ch_wait_node *waiting; /* NULL: running or ready */
    bool cancelled, finished;
    bool writing;     /* see ch_thread_load_writes */
    bool scanning;    /* see ch_thread_load_scans */
    uint32_t no_wait; /* depth of no-wait sections */
    uint32_t mutexes; /* held; asserted 0 at the end */
    void *fake_stack; /* ASan */
    void *tsan;
};

struct ch_loop {
    struct ch_fiber **ready; /* ring */
    size_t ready_cap, ready_len, ready_head;
    struct ch_fiber *current; /* the guard's thread reads this and `switches` too */
    void *main_context;
    struct ch_timer **heap;
    size_t heap_len, heap_cap;
    struct ch_fiber *pool, *all;
    size_t pooled, live;
    uint64_t switches;
    ch_time slice_start;
    struct ch__payer system;
    uint64_t fibers_ns, writing_ns; /* for which all fibers had the loop, and the writing ones */
    uint64_t scanning_ns;           /* and the scanning ones */
    struct ch_wait_list background; /* fibers that gave way (ch_yield_background) */
    ch_time background_due;         /* then one of them runs, whatever else is ready */
    bool turned;                    /* by ch_loop_run_ready; the simulator has its own way */
    bool urgent_only;               /* see ch_loop_await_turn */
    size_t turn_left;               /* fibers of this turn, at the head of the ring */
    ch_time turn_began, rest_until;
    ch_time turn_least, delay, delay_since; /* see ch_loop_delay */
    ch_time (*clock)(void *clock_self);
    void *clock_self;
    void *main_fake_stack; /* ASan */
    const void *main_stack;
    size_t main_stack_size;
    void *main_tsan;
};

/* The calling thread's loop; NULL outside one. */
struct ch_loop *ch_loop_current(void);
/* Makes it the thread's loop. `clock` tells its time. */
void ch_loop_init(struct ch_loop *loop, ch_time (*clock)(void *clock_self), void *clock_self);
/* No fiber may be live. */
void ch_loop_destroy(struct ch_loop *loop);
void ch_loop_enter(
    struct ch_loop *loop); /* makes it current again (several simulated worlds in turn) */
ch_time ch_loop_now(struct ch_loop *loop);
/* Appends a line for each live fiber. */
void ch_loop_fibers_text(struct ch_loop *loop, struct base_buf *out);

/* A *turn* runs the fibers that are ready at its start, each until it waits. Fibers made ready
 * meanwhile are left to the next turn. A long turn returns after each CH__TURN_PART, so that the
 * driver takes events and fires timers, and the next call goes on with it. Between two parts the
 * *urgent* fibers run: those that serve no request, or a critical one. After a fiber has held the
 * loop for long, the loop *rests*: only they run, for about a round trip. So busy calls cost the
 * process no lease (ADR 0035). */
void ch_loop_run_ready(struct ch_loop *loop);
/* A new call counts as urgent until it has read its criticality, and calls this before its work. If
 * it is not urgent after all, and the urgent fibers have had a CH__TURN_PART, it waits for the next
 * turn. So a few calls begin at once, but a flood does not hold the loop. */
void ch_loop_await_turn(struct ch_loop *loop) CH_WAITS;
/* How long a fiber that becomes ready waits for its turn: the least delay during the last
 * CH__DELAY_OVER. So a burst that passes does not count, but a standing queue does (CoDel, RFC
 * 8289). 0 while idle, and in the simulator. */
ch_time ch_loop_delay(const struct ch_loop *loop);
/* The next timer's deadline; CH_NEVER without one. */
ch_time ch_loop_next_timer(const struct ch_loop *loop);
/* Fires all timers due at `now`. */
void ch_loop_fire(struct ch_loop *loop, ch_time now);

void ch_timer_set(struct ch_timer *timer, ch_time deadline, void (*fire)(struct ch_timer *timer));
void ch_timer_clear(struct ch_timer *timer);

/* Parks the running fiber on a zeroed node (at the end of `list`, unless NULL) until ch_wait_end,
 * the deadline or (unless `always`) a cancellation ends the wait. Returns the outcome. */
enum ch_outcome ch_wait_on(struct ch_wait_list *list, struct ch_wait_node *node, ch_time deadline,
                           bool always, const char *what) CH_WAITS;
/* Ends a wait: takes the node off its list and timer, writes the outcome, readies its fiber. */
void ch_wait_end(struct ch_wait_node *node, enum ch_outcome outcome);

/* For env drivers: spawns into a gate with a given context, from outside fibers too. */
struct base_status ch_fiber_start(struct ch_gate *gate, const char *name, ch_fiber_fn *fn,
                                  void *arg, struct ch_context *context) BASE_MUST_CHECK;
struct ch_fiber *ch_fiber_current(void);
void ch_fiber_cancel(struct ch_fiber *fiber);

/* Contexts are counted, because fibers share them. */
struct ch_context *ch_context_new(void);
struct ch_context *ch_context_ref(struct ch_context *context);
void ch_context_unref(struct ch_context *context);
/* Replaces the running fiber's context (takes the reference given). */
void ch_context_set(struct ch_context *context);
/* The reservation of the context's call (rpc/reservation.h), or NULL. `context` may be NULL. */
struct ch__reservation *ch__context_reservation(const struct ch_context *context);
void ch__context_set_reservation(struct ch_context *context, struct ch__reservation *reservation);

#endif
