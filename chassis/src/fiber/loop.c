/* loop.c: see loop.h. The ready ring, the timer heap and wait nodes. Fibers themselves are in
 * fiber.c. */
#include "loop.h"

#include <stdlib.h>
#include <sys/param.h>

#include "fiber_int.h"

enum { BACKGROUND_PARTS = 4 }; /* background work gets one of these parts of a busy loop */
static const ch_time BACKGROUND_SLICE = CH_MS / 4;
enum { REST_PARTS = 16 }; /* the loop rests for one such part of the time that a fiber overdrew */
static const ch_time REST_MAX = 20 * CH_MS;

static __thread struct ch_loop *loop_of_thread;

struct ch_loop *ch_loop_current(void)
{
    return loop_of_thread;
}

void ch_loop_init(struct ch_loop *loop, ch_time (*clock)(void *clock_self), void *clock_self)
{
    *loop = (struct ch_loop){ .clock = clock, .clock_self = clock_self };
    ch_loop_enter(loop);
}

void ch_loop_enter(struct ch_loop *loop)
{
    BASE_ASSERT(!loop_of_thread || !loop_of_thread->current);
    loop_of_thread = loop;
}

void ch_loop_destroy(struct ch_loop *loop)
{
    BASE_ASSERT(loop->live == 0 && loop->current == NULL);
    ch_fiber_pool_free(loop);
    free(loop->ready);
    free(loop->heap);
    if (loop_of_thread == loop)
        loop_of_thread = NULL;
}

ch_time ch_loop_now(struct ch_loop *loop)
{
    return loop->clock(loop->clock_self);
}

/* ---- ready ring ---- */

void ch_loop_make_ready(struct ch_loop *loop, struct ch_fiber *fiber)
{
    if (loop->ready_len == loop->ready_cap) {
        size_t cap = loop->ready_cap ? loop->ready_cap * 2 : 64;
        struct ch_fiber **ring = base_malloc(cap * sizeof(struct ch_fiber *));
        for (size_t i = 0; i < loop->ready_len; i++)
            ring[i] = loop->ready[(loop->ready_head + i) & (loop->ready_cap - 1)];
        free(loop->ready);
        loop->ready = ring;
        loop->ready_cap = cap;
        loop->ready_head = 0;
    }
    loop->ready[(loop->ready_head + loop->ready_len++) & (loop->ready_cap - 1)] = fiber;
}

static struct ch_fiber **ready_at(struct ch_loop *loop, size_t index)
{
    return &loop->ready[(loop->ready_head + index) & (loop->ready_cap - 1)];
}

static void ready_swap(struct ch_loop *loop, size_t a, size_t b)
{
    struct ch_fiber *other = *ready_at(loop, a);
    *ready_at(loop, a) = *ready_at(loop, b);
    *ready_at(loop, b) = other;
}

static struct ch_fiber *take_ready(struct ch_loop *loop)
{
    struct ch_fiber *fiber = *ready_at(loop, 0);
    loop->ready_head = (loop->ready_head + 1) & (loop->ready_cap - 1);
    loop->ready_len--;
    return fiber;
}

static bool is_urgent(const struct ch_fiber *fiber)
{
    return !fiber->context || fiber->context->criticality == CH_CRITICAL;
}

/* Runs all urgent fibers, also those of the current turn. The others keep their order. */
static void run_urgent(struct ch_loop *loop)
{
    ch_time until = loop->slice_start + CH__TURN_PART;
    size_t urgent = loop->ready_len; /* the others are moved behind this index */
    for (size_t i = loop->ready_len; i-- > 0;) {
        if (!is_urgent(*ready_at(loop, i)))
            ready_swap(loop, i, --urgent);
        else if (i < loop->turn_left)
            loop->turn_left--;
    }
    while (urgent-- > 0) {
        loop->urgent_only = loop->slice_start >= until;
        ch_fiber_enter(loop, take_ready(loop));
    }
    loop->urgent_only = false;
}

void ch_loop_await_turn(struct ch_loop *loop)
{
    if (loop->urgent_only && !is_urgent(loop->current))
        ch_yield();
}

/* Lets one fiber that gave way go on, at the end of the ring, when nothing else is ready or it has
 * waited long enough. */
static void let_background_in(struct ch_loop *loop)
{
    struct ch_wait_node *first = loop->background.first;
    if (first && (loop->ready_len == 0 || ch_loop_now(loop) >= loop->background_due))
        ch_wait_end(first, CH_OK);
}

void ch_loop_give_way(struct ch_loop *loop)
{
    ch_time now = ch_loop_now(loop), took = now - loop->slice_start;
    if (took < BACKGROUND_SLICE)
        return;
    if (!loop->turned) {
        ch_yield();
        return;
    }
    struct ch_wait_node node = { 0 };
    loop->background_due = now + (BACKGROUND_PARTS - 1) * took;
    (void)ch_wait_on(&loop->background, &node, CH_NEVER, true, "more urgent work");
}

/* Records how long a turn of the ready fibers took. */
static void note_turn(struct ch_loop *loop)
{
    ch_time now = ch_loop_now(loop);
    if (now - loop->turn_began < loop->turn_least)
        loop->turn_least = now - loop->turn_began;
    if (now - loop->delay_since < CH__DELAY_OVER)
        return;
    loop->delay = loop->turn_least;
    loop->turn_least = CH_NEVER;
    loop->delay_since = now;
}

ch_time ch_loop_delay(const struct ch_loop *loop)
{
    return loop->delay;
}

static void turn_begin(struct ch_loop *loop, ch_time now)
{
    loop->turned = true;
    loop->turn_left = loop->ready_len;
    loop->turn_began = now;
    if (now - loop->delay_since > 2 * CH__DELAY_OVER) /* it was idle */
        loop->delay = loop->turn_least = 0;
}

static void run_part(struct ch_loop *loop)
{
    ch_time until = loop->slice_start + CH__TURN_PART;
    if (loop->turn_left == 0)
        turn_begin(loop, loop->slice_start);
    while (loop->turn_left > 0 && loop->slice_start < until) {
        loop->turn_left--;
        ch_fiber_enter(loop, take_ready(loop));
    }
    if (loop->slice_start > until)
        loop->rest_until =
            loop->slice_start + MIN((loop->slice_start - until) / REST_PARTS, REST_MAX);
    if (loop->turn_left == 0)
        note_turn(loop);
}

void ch_loop_run_ready(struct ch_loop *loop)
{
    bool in_turn = loop->turn_left > 0;
    loop->slice_start = ch_loop_now(loop);
    if (in_turn || loop->slice_start < loop->rest_until)
        run_urgent(loop);
    if (in_turn && loop->turn_left == 0)
        note_turn(loop);
    else if (loop->slice_start >= loop->rest_until)
        run_part(loop);
    if (loop->turn_left == 0)
        let_background_in(loop);
}

/* ---- timers: a binary heap; pos makes removal O(log n) ---- */

static void heap_place(struct ch_loop *loop, size_t pos, struct ch_timer *timer)
{
    loop->heap[pos - 1] = timer;
    timer->pos = pos;
}

static void heap_up(struct ch_loop *loop, struct ch_timer *timer, size_t pos)
{
    while (pos > 1 && loop->heap[pos / 2 - 1]->deadline > timer->deadline) {
        heap_place(loop, pos, loop->heap[pos / 2 - 1]);
        pos /= 2;
    }
    heap_place(loop, pos, timer);
}

static void heap_down(struct ch_loop *loop, struct ch_timer *timer, size_t pos)
{
    for (;;) {
        size_t child = pos * 2;
        if (child > loop->heap_len)
            break;
        if (child < loop->heap_len && loop->heap[child]->deadline < loop->heap[child - 1]->deadline)
            child++;
        if (loop->heap[child - 1]->deadline >= timer->deadline)
            break;
        heap_place(loop, pos, loop->heap[child - 1]);
        pos = child;
    }
    heap_place(loop, pos, timer);
}

void ch_timer_set(struct ch_timer *timer, ch_time deadline, void (*fire)(struct ch_timer *timer))
{
    struct ch_loop *loop = loop_of_thread;
    ch_timer_clear(timer);
    timer->fire = fire;
    timer->deadline = deadline;
    if (deadline == CH_NEVER)
        return;
    BASE_RESERVE(loop->heap, loop->heap_cap, loop->heap_len + 1);
    loop->heap_len++;
    heap_up(loop, timer, loop->heap_len);
}

void ch_timer_clear(struct ch_timer *timer)
{
    struct ch_loop *loop = loop_of_thread;
    size_t pos = timer->pos;
    if (!pos)
        return;
    BASE_ASSERT(pos <= loop->heap_len && loop->heap[pos - 1] == timer);
    timer->pos = 0;
    struct ch_timer *last = loop->heap[--loop->heap_len];
    if (last == timer)
        return;
    if (pos > 1 && loop->heap[pos / 2 - 1]->deadline > last->deadline)
        heap_up(loop, last, pos);
    else
        heap_down(loop, last, pos);
}

ch_time ch_loop_next_timer(const struct ch_loop *loop)
{
    return loop->heap_len ? loop->heap[0]->deadline : CH_NEVER;
}

void ch_loop_fire(struct ch_loop *loop, ch_time now)
{
    while (loop->heap_len && loop->heap[0]->deadline <= now) {
        struct ch_timer *timer = loop->heap[0];
        ch_timer_clear(timer);
        timer->fire(timer);
    }
}

/* ---- wait nodes ---- */

static void list_append(struct ch_wait_list *list, struct ch_wait_node *node)
{
    node->list = list;
    node->next = NULL;
    node->prev = list->last;
    if (list->last)
        list->last->next = node;
    else
        list->first = node;
    list->last = node;
}

static void list_remove(struct ch_wait_node *node)
{
    struct ch_wait_list *list = node->list;
    if (!list)
        return;
    if (node->prev)
        node->prev->next = node->next;
    else
        list->first = node->next;
    if (node->next)
        node->next->prev = node->prev;
    else
        list->last = node->prev;
    node->list = NULL;
}

void ch_wait_end(struct ch_wait_node *node, enum ch_outcome outcome)
{
    BASE_ASSERT(!node->ended);
    node->ended = true;
    node->outcome = outcome;
    list_remove(node);
    ch_timer_clear(&node->timer);
    BASE_ASSERT(node->fiber->waiting == node);
    node->fiber->waiting = NULL;
    ch_loop_make_ready(loop_of_thread, node->fiber);
}

static void wait_timed_out(struct ch_timer *timer)
{
    struct ch_wait_node *node = (void *)((char *)timer - offsetof(struct ch_wait_node, timer));
    ch_wait_end(node, CH_TIMEOUT);
}

enum ch_outcome ch_wait_on(struct ch_wait_list *list, struct ch_wait_node *node, ch_time deadline,
                           bool always, const char *what)
{
    struct ch_loop *loop = loop_of_thread;
    struct ch_fiber *fiber = loop ? loop->current : NULL;
    BASE_ASSERT(fiber != NULL && fiber->no_wait == 0);
    if (!always && fiber->cancelled)
        return CH_CANCELLED;
    ch_time now = ch_loop_now(loop);
    if (deadline <= now)
        return CH_TIMEOUT;
    node->fiber = fiber;
    node->always = always;
    node->what = what;
    node->since = now;
    node->ended = false;
    if (list)
        list_append(list, node);
    ch_timer_set(&node->timer, deadline, wait_timed_out);
    fiber->waiting = node;
    ch_fiber_leave(loop, fiber);
    BASE_ASSERT(node->ended);
    return node->outcome;
}
