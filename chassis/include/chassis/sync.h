/* chassis/sync.h: what fibers of one loop wait on; not for use between threads. All are caller's
 * memory. A zeroed mutex, condition or done is ready for use. Waiters are served in order,
 * without barging. The side that ends a wait writes its outcome, once, so a signal is never lost to
 * a timeout in the same turn (fibers.md rule 3). */
#ifndef CHASSIS_SYNC_H
#define CHASSIS_SYNC_H

#include "chassis/fiber.h"

struct ch_wait_node;
struct ch_wait_list {
    struct ch_wait_node *first, *last;
};

/* ---- mutex: unlocking hands it to the first waiter. Hold it across a wait only when the wait is
 * short. ---- */
struct ch_mutex {
    struct ch_fiber *owner;
    struct ch_wait_list waiters;
};
enum ch_outcome ch_mutex_lock(struct ch_mutex *mutex, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void ch_mutex_lock_always(struct ch_mutex *mutex) CH_WAITS; /* no deadline, ignores cancellation */
bool ch_mutex_try_lock(struct ch_mutex *mutex) BASE_MUST_CHECK;
void ch_mutex_unlock(struct ch_mutex *mutex);

/* ---- condition: wait for "something changed", in a loop that checks your predicate. No mutex:
 * only fibers of this loop change the state, and only between waits. ---- */
struct ch_cond {
    struct ch_wait_list waiters;
};
enum ch_outcome ch_cond_wait(struct ch_cond *cond, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void ch_cond_wait_always(struct ch_cond *cond) CH_WAITS;
void ch_cond_signal(struct ch_cond *cond);
void ch_cond_broadcast(struct ch_cond *cond);

/* ---- done: one completion, set once, waited for by any number of fibers. ---- */
struct ch_done {
    bool set;
    struct ch_wait_list waiters;
};
void ch_done_set(struct ch_done *done);
enum ch_outcome ch_done_wait(struct ch_done *done, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void ch_done_wait_always(struct ch_done *done) CH_WAITS;

/* ---- semaphore: waiters are served in order, so small requests do not overtake a large one.
 * ---- */
struct ch_sem {
    size_t units;
    struct ch_wait_list waiters;
};
void ch_sem_init(struct ch_sem *sem, size_t units);
enum ch_outcome ch_sem_acquire(struct ch_sem *sem, size_t units,
                               ch_time deadline) CH_WAITS BASE_MUST_CHECK;
bool ch_sem_try_acquire(struct ch_sem *sem, size_t units) BASE_MUST_CHECK;
void ch_sem_release(struct ch_sem *sem, size_t units);

/* ---- gather: runs functions side by side, each on its own fiber with the caller's context, and
 * waits for all of them. ---- */
struct ch_gather {
    struct ch_gate gate;
};
void ch_gather_init(struct ch_gather *gather, const char *name);
/* Runs fn(arg) inline when no fiber can be had. `arg` must live until ch_gather_wait returns. */
void ch_gather_add(struct ch_gather *gather, ch_fiber_fn *fn, void *arg) CH_WAITS;
/* Waits for all of them. When the caller is cancelled, cancels them too, and still waits for their
 * end. */
void ch_gather_wait(struct ch_gather *gather) CH_WAITS;
/* All three, for `count` fibers that share their work through `arg`. */
void ch_gather_many(const char *name, size_t count, ch_fiber_fn *fn, void *arg) CH_WAITS;
/* The same for each of `count` items of `size` bytes. A single item runs on the caller's fiber. */
void ch_gather_each(const char *name, ch_fiber_fn *fn, void *items, size_t count,
                    size_t size) CH_WAITS;

#endif
