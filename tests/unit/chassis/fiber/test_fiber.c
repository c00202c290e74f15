/* Fibers: what fibers.md demands of spawn, wake, cancel, gates and the end of a fiber, and its
 * traps as cases. All on a loop with a clock the test owns. */
#include <signal.h>
#include <unistd.h>

#include "base/sanitizer.h"
#include "loop_fixture.h"
#include "ok.h"

static void append(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    f->trace[f->traced++] = 'a' + (char)f->count++;
}

Test(fiber, spawn_and_wake_never_run_the_target_at_once_and_keep_order)
{
    struct fixture *f = fixture_new();
    for (int i = 0; i < 5; i++)
        fixture_spawn(f, append, f);
    cr_assert_eq(f->traced, 0u, "nothing runs before the loop does");
    fixture_run(f);
    cr_assert_str_eq(f->trace, "abcde");
    fixture_free(f);
}

/* Serves a request, and holds the loop for n milliseconds. */
static void busy(void *arg)
{
    CH_FIBER_ENTRY();
    struct numbered *n = arg;
    ch_context_set(ch_context_new());
    ch_context_current()->criticality = n->n == 0 ? CH_CRITICAL : CH_DEFAULT;
    cr_assert_eq(ch_cond_wait(&n->f->cond, CH_NEVER), CH_OK);
    n->f->now += n->n * CH_MS;
    n->f->trace[n->f->traced++] = '0' + (char)(n->n % 10);
}

Test(fiber, urgent_fibers_do_not_wait_for_the_end_of_a_long_turn)
{
    struct fixture *f = fixture_new();
    struct numbered calls[] = { { f, 4 }, { f, 6 }, { f, 3 }, { f, 7 },
                                { f, 1 }, { f, 2 }, { f, 0 }, { f, 5 } };
    for (int i = 0; i < 8; i++)
        fixture_spawn(f, busy, &calls[i]);
    ch_loop_run_ready(&f->loop);
    for (int i = 0; i < 5; i++)
        ch_cond_signal(&f->cond);
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "46", "the driver gets the loop back after a part");
    ch_cond_broadcast(&f->cond);
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "46037", "a critical call goes first");
    fixture_spawn(f, append, f);
    fixture_run(f);
    cr_assert_str_eq(f->trace, "46037a125", "so does a fiber without a request");
    fixture_free(f);
}

Test(fiber, an_urgent_fiber_that_is_ready_when_a_long_turn_begins_does_not_wait_for_its_end)
{
    struct fixture *f = fixture_new();
    struct numbered calls[] = { { f, 4 }, { f, 6 }, { f, 3 }, { f, 7 }, { f, 0 }, { f, 5 } };
    for (int i = 0; i < 6; i++)
        fixture_spawn(f, busy, &calls[i]);
    ch_loop_run_ready(&f->loop);
    ch_cond_broadcast(&f->cond);
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "46");
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "46037");
    fixture_run(f);
    cr_assert_str_eq(f->trace, "460375");
    fixture_free(f);
}

/* Begins as a call does: it learns its criticality only once it runs. */
static void new_call(void *arg)
{
    CH_FIBER_ENTRY();
    struct numbered *n = arg;
    ch_context_set(ch_context_new());
    ch_context_current()->criticality = n->n == 0 ? CH_CRITICAL : CH_DEFAULT;
    ch_loop_await_turn(&n->f->loop);
    n->f->now += n->n * CH_MS;
    n->f->trace[n->f->traced++] = '0' + (char)n->n;
}

static size_t times_traced(const struct fixture *f, char letter)
{
    size_t count = 0;
    for (size_t i = 0; i < f->traced; i++)
        count += f->trace[i] == letter;
    return count;
}

Test(fiber, a_flood_of_new_calls_is_urgent_for_one_part_only)
{
    struct fixture *f = fixture_new();
    struct numbered costly = { f, 5 }, critical = { f, 0 };
    for (int i = 0; i < 100; i++)
        fixture_spawn(f, new_call, i % 50 == 49 ? &critical : &costly);
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "55");
    ch_loop_run_ready(&f->loop);
    cr_assert_eq(times_traced(f, '0'), 2u);
    cr_assert_eq(times_traced(f, '5'), 4u, "two more ran as urgent fibers");
    fixture_run(f);
    cr_assert_eq(times_traced(f, '5'), 98u);
    fixture_free(f);
}

Test(fiber, only_urgent_fibers_run_just_after_the_loop_was_held)
{
    struct fixture *f = fixture_new();
    struct numbered calls[] = { { f, 1001 }, { f, 2 } };
    for (int i = 0; i < 2; i++)
        fixture_spawn(f, busy, &calls[i]);
    ch_loop_run_ready(&f->loop);
    ch_cond_broadcast(&f->cond);
    for (int i = 0; i < 3; i++) {
        ch_loop_run_ready(&f->loop);
        fixture_spawn(f, append, f);
        f->now += 9 * CH_MS;
    }
    cr_assert_str_eq(f->trace, "1ab");
    ch_loop_run_ready(&f->loop);
    cr_assert_str_eq(f->trace, "1abc2");
    fixture_free(f);
}

static void give_way(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    f->now += CH_MS;
    ch_yield_background();
}

/* The driver sleeps when no fiber is ready. */
Test(fiber, background_work_is_not_forgotten_while_the_loop_rests)
{
    struct fixture *f = fixture_new();
    struct numbered call = { f, 1000 };
    fixture_spawn(f, busy, &call);
    ch_loop_run_ready(&f->loop);
    ch_cond_signal(&f->cond);
    ch_loop_run_ready(&f->loop);
    fixture_spawn(f, give_way, f);
    fixture_run(f);
    cr_assert_eq(f->loop.live, 0u);
    fixture_free(f);
}

static void sleeper(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    enum ch_outcome outcome = ch_sleep_until(&f->env, 1000);
    f->outcomes[f->count++] = outcome;
    outcome = ch_sleep_until(&f->env, 2000);
    f->outcomes[f->count++] = outcome;
}

Test(fiber, a_deadline_ends_a_wait_and_a_passed_one_does_not_park)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, sleeper, f);
    fixture_run(f);
    cr_assert_eq(f->count, 2u);
    cr_assert(f->outcomes[0] == CH_TIMEOUT && f->outcomes[1] == CH_TIMEOUT);
    cr_assert_eq(f->now, 2000);
    fixture_spawn(f, sleeper, f);
    ch_loop_run_ready(&f->loop);
    cr_assert_eq(f->count, 4u, "both deadlines have passed");
    fixture_free(f);
}

Test(fiber, cancel_ends_waits_now_and_on_entry_later)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, sleeper, f);
    ch_loop_run_ready(&f->loop);
    ch_gate_cancel(&f->gate);
    fixture_run(f);
    cr_assert(f->outcomes[0] == CH_CANCELLED && f->outcomes[1] == CH_CANCELLED);
    cr_assert_eq(f->now, 0, "no time passed");
    fixture_free(f);
}

static void stubborn(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    ch_done_wait_always(&f->done);
    f->count++;
}

static void joiner(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    ch_gate_stop(&f->inner);
    f->trace[f->traced++] = 'j';
}

Test(fiber, stop_of_a_gate_waits_for_fibers_that_must_finish)
{
    struct fixture *f = fixture_new();
    OK(ch_gate_spawn(&f->inner, "stubborn", stubborn, f));
    ch_loop_run_ready(&f->loop);
    fixture_spawn(f, joiner, f);
    ch_loop_run_ready(&f->loop);
    ch_loop_run_ready(&f->loop);
    cr_assert_eq(f->traced, 0u, "the gate is not empty");
    FAILS(BASE_UNAVAILABLE, ch_gate_spawn(&f->inner, "late", stubborn, f));
    ch_done_set(&f->done);
    fixture_run(f);
    cr_assert_eq(f->count, 1u);
    cr_assert_str_eq(f->trace, "j");
    fixture_free(f);
}

static void join_own_gate(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    ch_gate_join_always(&f->gate);
}

Test(fiber, joining_the_own_gate_aborts_instead_of_hanging, .signal = SIGABRT)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, join_own_gate, f);
    fixture_run(f);
}

static void wait_in_no_wait_section(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    ch_no_wait_enter();
    (void)ch_sleep_until(&f->env, 10);
}

Test(fiber, a_wait_inside_a_no_wait_section_aborts_in_every_build, .signal = SIGABRT)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, wait_in_no_wait_section, f);
    fixture_run(f);
}

static void end_with_mutex(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    if (ch_mutex_lock(&f->mutex, CH_NEVER) != CH_OK)
        f->count++;
}

Test(fiber, ending_with_a_mutex_held_aborts, .signal = SIGABRT)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, end_with_mutex, f);
    fixture_run(f);
}

static void burn(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    for (int i = 0; i < 10; i++) {
        f->now += CH_MS / 2;
        f->trace[f->traced++] = 'b';
        ch_yield_if_long();
    }
}

Test(fiber, long_work_yields_each_millisecond)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, burn, f);
    f->count = (size_t)('x' - 'a');
    fixture_spawn(f, append, f);
    fixture_run(f);
    cr_assert_eq(f->trace[2], 'x', "the other fiber ran after a millisecond: %s", f->trace);
    fixture_free(f);
}

static void merge(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    for (int i = 0; i < 100; i++) {
        f->now += CH_MS / 10;
        f->traced++;
        ch_yield_background();
    }
}

/* Requests that always find the loop busy: 10 ms of work. Notes what background work did
 * meanwhile. */
static void serve(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    for (int i = 0; i < 100; i++) {
        f->now += CH_MS / 10;
        ch_yield();
    }
    f->count = f->traced;
}

/* While clients are served, merging files takes a quarter of the loop at most, however many fibers
 * do it; and not much less, or it would never catch up. */
Test(fiber, background_work_has_a_quarter_of_a_busy_loop)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, merge, f);
    fixture_spawn(f, merge, f);
    fixture_spawn(f, serve, f);
    fixture_run(f);
    cr_assert(f->count >= 20 && f->count <= 40, "%zu steps while 100 were served", f->count);
    cr_assert_eq(f->traced, 200, "with nothing else to do, it goes on to its end");
    fixture_free(f);
}

static void nest(void *arg)
{
    CH_FIBER_ENTRY();
    struct fixture *f = arg;
    if (f->count++ < 20000)
        fixture_spawn(f, nest, f);
}

Test(fiber, tens_of_thousands_in_turn_reuse_a_few_stacks)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, nest, f);
    fixture_run(f);
    cr_assert_eq(f->count, 20001u);
    cr_assert_leq(f->loop.pooled, 2u);
    fixture_free(f);
}

#ifndef __SANITIZE_THREAD__ /* which cannot hold that many fibers */
Test(fiber, beyond_the_cap_spawn_says_resource_exhausted)
{
    struct fixture *f = fixture_new();
    for (int i = 0; i < CH_FIBERS_MAX; i++)
        OK(ch_gate_spawn(&f->inner, "stubborn", stubborn, f));
    FAILS(BASE_RESOURCE_EXHAUSTED, ch_gate_spawn(&f->inner, "stubborn", stubborn, f));
    ch_done_set(&f->done);
    fixture_run(f);
    fixture_free(f);
}

#endif

static void touch_lowest_byte(void *arg)
{
    CH_FIBER_ENTRY();
    volatile char *stack = ch_fiber_current()->stack;
    cr_assert_eq((uintptr_t)stack % (uintptr_t)sysconf(_SC_PAGESIZE), 0u);
    cr_assert_eq((uintptr_t)__builtin_frame_address(0) % 16, 0u);
    stack[0] = 1;
    ((struct fixture *)arg)->count++;
}

/* The kernel protects whole pages, which have up to 64 KiB on arm64. */
Test(fiber, the_guard_page_takes_nothing_from_the_stack)
{
    struct fixture *f = fixture_new();
    fixture_spawn(f, touch_lowest_byte, f);
    fixture_run(f);
    cr_assert_eq(f->count, 1u);
    fixture_free(f);
}

/* A sanitizer would take the signal, and write a report that fails the test. */
#if !BASE_ASAN && !defined(__SANITIZE_THREAD__)
static void write_far_below_the_stack(void *arg)
{
    CH_FIBER_ENTRY();
    volatile char large[CH_FIBER_STACK * 3 / 2];
    volatile size_t first = 0; /* With a constant index, clang keeps only that element. */
    large[first] = 1;
    _exit(large[first]);
}

/* Linux maps each new stack below the last, so the large frame ends in another fiber's stack. */
Test(fiber, a_frame_larger_than_the_guard_does_not_reach_past_it, .signal = SIGSEGV)
{
    struct fixture *f = fixture_new();
    for (int i = 0; i < 20; i++)
        fixture_spawn(f, i == 10 ? write_far_below_the_stack : append, f);
    fixture_run(f);
}
#endif

/* On arm64, the compiler keeps these eight numbers in d8 to d15 during the call. */
static void keep_doubles(void *arg)
{
    CH_FIBER_ENTRY();
    struct numbered *n = arg;
    volatile double x = n->n;
    double a = x + 1, b = x + 2, c = x + 3, d = x + 4, e = x + 5, f = x + 6, g = x + 7, h = x + 8;
    ch_yield();
    n->f->count += a == x + 1 && b == x + 2 && c == x + 3 && d == x + 4 && e == x + 5 &&
                   f == x + 6 && g == x + 7 && h == x + 8;
}

Test(fiber, floating_point_registers_survive_a_switch)
{
    struct fixture *f = fixture_new();
    struct numbered fibers[] = { { f, 100 }, { f, 200 } };
    fixture_spawn(f, keep_doubles, &fibers[0]);
    fixture_spawn(f, keep_doubles, &fibers[1]);
    fixture_run(f);
    cr_assert_eq(f->count, 2u);
    fixture_free(f);
}
