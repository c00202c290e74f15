/* chassis/fiber.h: fibers and the gates that own them.
 *
 * A fiber is a function with a small stack of its own (CH_FIBER_STACK bytes and a guard). It
 * runs on its env's one loop thread until it waits. Spawning or waking never runs the target at
 * once: it joins the end of the ready queue (FIFO; shuffled from a seed in the simulator).
 *
 * Every fiber is owned by a gate. To stop a layer, close its gate, cancel the fibers inside, join
 * them, and only then stop the layer below (fibers.md rule 11). Keep no pointers to fibers: a
 * finished one's memory is used again. Source: fibers.md; QEMU coroutines, Tarantool fibers,
 * Seastar gate. */
#ifndef CHASSIS_FIBER_H
#define CHASSIS_FIBER_H

#include <stddef.h>

#include "chassis/wait.h"

struct ch_env;
struct ch_context;

enum { CH_FIBER_STACK = 256 * 1024, CH_FIBERS_MAX = 12000 };

typedef void ch_fiber_fn(void *arg);

struct ch_gate {
    struct ch_env *env;
    const char *name;
    struct ch_fiber *fibers; /* intrusive list of those inside */
    size_t inside;
    bool closed, cancelled;
    struct ch_wait_node *joiners;
};

/* `name` is borrowed for the gate's life. Caller's memory. */
void ch_gate_init(struct ch_gate *gate, struct ch_env *env, const char *name);
/* Starts fn(arg) on a new fiber inside the gate, at the end of the ready queue. `name` is borrowed
 * for the fiber's life. UNAVAILABLE: the gate is closed. RESOURCE_EXHAUSTED: CH_FIBERS_MAX fibers
 * exist, or no memory. The fiber does not get its spawner's context (deadline, trace). */
struct base_status ch_gate_spawn(struct ch_gate *gate, const char *name, ch_fiber_fn *fn,
                                 void *arg) BASE_MUST_CHECK;
/* The same, but the new fiber works on behalf of the spawner's call: it shares its context
 * (context.h). */
struct base_status ch_gate_spawn_inherit(struct ch_gate *gate, const char *name, ch_fiber_fn *fn,
                                         void *arg) BASE_MUST_CHECK;
/* From now on no fiber can enter. */
void ch_gate_close(struct ch_gate *gate);
/* Cancels every fiber inside, and any that enters later: from now on their cancellable waits end
 * with CH_CANCELLED. */
void ch_gate_cancel(struct ch_gate *gate);
/* Waits until no fiber is inside. Ignores cancellation. Aborts when called from inside the gate. */
void ch_gate_join_always(struct ch_gate *gate) CH_WAITS;
/* close + cancel + join. */
void ch_gate_stop(struct ch_gate *gate) CH_WAITS;

/* ---- the running fiber ---- */
bool ch_in_fiber(void);
struct ch_env *ch_fiber_env(void);
const char *ch_fiber_name(void);
bool ch_cancelled(void);
/* Lets every ready fiber run once. On a busy loop, a fiber that serves no request or a critical one
 * may go on sooner (ADR 0035). */
void ch_yield(void) CH_WAITS;
/* For long loops: yields when this fiber has held the loop for a millisecond. */
void ch_yield_if_long(void) CH_WAITS;
/* For long work that nobody waits for, such as merging files. It goes on when nothing else is
 * ready. When something always is, all such fibers share a quarter of the loop, in slices of a
 * quarter of a millisecond. */
void ch_yield_background(void) CH_WAITS;
/* Prints every live fiber of the calling thread's loop to stderr: its name, its gate, what it waits
 * on and since when. */
void ch_fiber_dump(void);

#endif
