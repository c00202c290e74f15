/* sync.c: see sync.h. Each primitive is a wait list plus its state. The fiber that changes the
 * state ends the right waits. So a waiter that comes back with CH_OK already has what it asked for
 * (ownership, units): no barging, no lost signal. */
#include "chassis/sync.h"

#include "fiber_int.h"

struct base_status ch_outcome_status(enum ch_outcome outcome, const char *what)
{
    switch (outcome) {
    case CH_OK:
        return BASE_STATUS_OK;
    case CH_TIMEOUT:
        return base_status_make(BASE_DEADLINE_EXCEEDED, "%s: deadline exceeded", what);
    case CH_CANCELLED:
        return base_status_make(BASE_CANCELLED, "%s: cancelled", what);
    case CH_CLOSED:
        return base_status_make(BASE_UNAVAILABLE, "%s: closed", what);
    }
    BASE_ASSERT(!"an outcome");
    __builtin_unreachable();
}

/* ---- mutex ---- */

bool ch_mutex_try_lock(struct ch_mutex *mutex)
{
    struct ch_fiber *self = ch_fiber_current();
    BASE_ASSERT(self != NULL && mutex->owner != self);
    if (mutex->owner)
        return false;
    mutex->owner = self;
    self->mutexes++;
    return true;
}

static CH_WAITS enum ch_outcome mutex_lock(struct ch_mutex *mutex, ch_time deadline, bool always)
{
    if (!always && ch_cancelled())
        return CH_CANCELLED;
    if (ch_mutex_try_lock(mutex))
        return CH_OK;
    struct ch_wait_node node = { 0 };
    return ch_wait_on(&mutex->waiters, &node, deadline, always, "mutex");
}

enum ch_outcome ch_mutex_lock(struct ch_mutex *mutex, ch_time deadline)
{
    return mutex_lock(mutex, deadline, false);
}

void ch_mutex_lock_always(struct ch_mutex *mutex)
{
    enum ch_outcome outcome = mutex_lock(mutex, CH_NEVER, true);
    BASE_ASSERT(outcome == CH_OK);
}

void ch_mutex_unlock(struct ch_mutex *mutex)
{
    BASE_ASSERT(mutex->owner && mutex->owner == ch_fiber_current());
    mutex->owner->mutexes--;
    struct ch_wait_node *next = mutex->waiters.first;
    mutex->owner = next ? next->fiber : NULL;
    if (!next)
        return;
    next->fiber->mutexes++;
    ch_wait_end(next, CH_OK);
}

/* ---- condition ---- */

enum ch_outcome ch_cond_wait(struct ch_cond *cond, ch_time deadline)
{
    struct ch_wait_node node = { 0 };
    return ch_wait_on(&cond->waiters, &node, deadline, false, "condition");
}

void ch_cond_wait_always(struct ch_cond *cond)
{
    struct ch_wait_node node = { 0 };
    (void)ch_wait_on(&cond->waiters, &node, CH_NEVER, true, "condition");
}

void ch_cond_signal(struct ch_cond *cond)
{
    if (cond->waiters.first)
        ch_wait_end(cond->waiters.first, CH_OK);
}

void ch_cond_broadcast(struct ch_cond *cond)
{
    while (cond->waiters.first)
        ch_wait_end(cond->waiters.first, CH_OK);
}

/* ---- done ---- */

void ch_done_set(struct ch_done *done)
{
    done->set = true;
    while (done->waiters.first)
        ch_wait_end(done->waiters.first, CH_OK);
}

enum ch_outcome ch_done_wait(struct ch_done *done, ch_time deadline)
{
    struct ch_wait_node node = { 0 };
    if (ch_cancelled())
        return CH_CANCELLED;
    return done->set ? CH_OK : ch_wait_on(&done->waiters, &node, deadline, false, "done");
}

void ch_done_wait_always(struct ch_done *done)
{
    struct ch_wait_node node = { 0 };
    if (!done->set)
        (void)ch_wait_on(&done->waiters, &node, CH_NEVER, true, "done");
}

/* ---- semaphore ---- */

void ch_sem_init(struct ch_sem *sem, size_t units)
{
    *sem = (struct ch_sem){ .units = units };
}

bool ch_sem_try_acquire(struct ch_sem *sem, size_t units)
{
    if (sem->waiters.first || sem->units < units)
        return false;
    sem->units -= units;
    return true;
}

enum ch_outcome ch_sem_acquire(struct ch_sem *sem, size_t units, ch_time deadline)
{
    struct ch_wait_node node = { .units = units };
    if (ch_cancelled())
        return CH_CANCELLED;
    if (ch_sem_try_acquire(sem, units))
        return CH_OK;
    enum ch_outcome outcome = ch_wait_on(&sem->waiters, &node, deadline, false, "semaphore");
    if (outcome != CH_OK)
        ch_sem_release(sem, 0); /* a smaller request may stand behind */
    return outcome;
}

void ch_sem_release(struct ch_sem *sem, size_t units)
{
    sem->units += units;
    while (sem->waiters.first && sem->waiters.first->units <= sem->units) {
        sem->units -= sem->waiters.first->units;
        ch_wait_end(sem->waiters.first, CH_OK);
    }
}

/* ---- gather ---- */

void ch_gather_init(struct ch_gather *gather, const char *name)
{
    ch_gate_init(&gather->gate, ch_fiber_env(), name);
}

void ch_gather_add(struct ch_gather *gather, ch_fiber_fn *fn, void *arg)
{
    struct base_status status = ch_gate_spawn_inherit(&gather->gate, gather->gate.name, fn, arg);
    if (base_status_drop(status) != BASE_OK)
        fn(arg);
}

void ch_gather_wait(struct ch_gather *gather)
{
    if (ch__gate_join(&gather->gate, false) == CH_OK)
        return;
    ch_gate_cancel(&gather->gate);
    ch_gate_join_always(&gather->gate);
}

void ch_gather_many(const char *name, size_t count, ch_fiber_fn *fn, void *arg)
{
    struct ch_gather gather;
    ch_gather_init(&gather, name);
    for (size_t i = 0; i < count; i++)
        ch_gather_add(&gather, fn, arg);
    ch_gather_wait(&gather);
}

void ch_gather_each(const char *name, ch_fiber_fn *fn, void *items, size_t count, size_t size)
{
    struct ch_gather gather;
    if (count == 1) {
        fn(items);
        return;
    }
    ch_gather_init(&gather, name);
    for (size_t i = 0; i < count; i++)
        ch_gather_add(&gather, fn, (uint8_t *)items + i * size);
    ch_gather_wait(&gather);
}
