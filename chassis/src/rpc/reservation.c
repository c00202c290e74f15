/* reservation.c: see chassis/reservation.h.
 *
 * Invariants:
 * 1. The grants of a budget fit into it. A grant that would be larger is cut to the budget's size,
 *    so the largest read passes the smallest server, alone.
 * 2. The nth read that runs at once gets 1/(16 + n) of a thirty-second of the task's memory. For
 *    reads of one size, the allowances thus hold less than that thirty-second, and for 4,096 reads
 *    of the worst sizes 5.5 times as much. The least allowance is an exception to both.
 * 3. A caller that does not read its reply keeps no grant from others for long. While others wait,
 *    the call's memory moves to the budget `stalled`. If that is full, the call keeps its grant,
 *    which slows a client that is merely busy, and is cut after STALL_MOST. */
#include "reservation.h"

#include <sys/param.h>

#include "base/codec.h"
#include "chassis/memory.h"
#include "chassis/usage.h"
#include "fiber/loop.h"
#include "rpc_server_int.h"

enum {
    GRANTS_PARTS = 8,
    GRANTS_BYTES_MAX = 1 << 30,
    ALLOWANCES_PARTS = 32,
    ALLOWANCES_BYTES_MAX = 256 << 20,
    FIRST_ALLOWANCE_PARTS = 16,
    ALLOWANCE_BYTES_MIN = 16 << 10,
    RETRY_MS = 200,
};
static const ch_time WAIT_MOST = 30 * CH_S;
static const ch_time TURN = CH_S; /* for which a stream keeps a grant that others need */
static const ch_time STALL_LEAST = 50 * CH_MS; /* a reply that waits longer is stalled */
static const ch_time STALL_MOST = 5 * CH_S;

/* NULL: the running fiber is not limited. */
static struct ch__reservation *current()
{
    struct ch__reservation *reservation = ch__context_reservation(ch_context_current());
    return reservation && reservation->state != CH__RESERVED_NOTHING ? reservation : nullptr;
}

static struct ch__grants *grants_of(const struct ch__reservation *reservation)
{
    return &reservation->memory->grants[reservation->terms.forwards];
}

/* ---- grants ---- */

/* The call has acquired the bytes of its grant. */
static void grant_hold(struct ch__reservation *reservation)
{
    BASE_ASSERT(reservation->state == CH__RESERVED_ALLOWANCE);
    reservation->state = CH__RESERVED_GRANT;
    reservation->granted_at = ch_now(reservation->memory->env);
    reservation->memory->granted->value += (int64_t)reservation->terms.grant_bytes;
    LIST_INSERT_HEAD(&grants_of(reservation)->holders, reservation, link);
}

static void grant_release(struct ch__reservation *reservation)
{
    BASE_ASSERT(reservation->state == CH__RESERVED_GRANT);
    LIST_REMOVE(reservation, link);
    reservation->memory->granted->value -= (int64_t)reservation->terms.grant_bytes;
    ch_sem_release(&grants_of(reservation)->free, reservation->terms.grant_bytes);
}

/* Takes the grant without a wait, if it leaves so many bytes free. */
static bool grant_try(struct ch__reservation *reservation, size_t left)
{
    struct ch__grants *grants = grants_of(reservation);
    size_t bytes = reservation->terms.grant_bytes;
    /* No call passes one that waits. So a call cannot get a second grant while it waits for one. */
    if (!bytes || grants->waiting || grants->free.units < bytes + left)
        return false;
    bool acquired = ch_sem_try_acquire(&grants->free, bytes);
    BASE_ASSERT(acquired);
    grant_hold(reservation);
    return true;
}

/* Invariant 3, for a call that has its grant. */
static void judge_stall(struct ch__reservation *reservation)
{
    struct ch__read_memory *memory = reservation->memory;
    ch_time waited = ch_now(memory->env) - reservation->unsent_since;
    if (!reservation->unsent || waited < STALL_LEAST)
        return;
    reservation->owner = ch__party_owner(reservation->call->party);
    if (ch__budget_has_room(&memory->stalled, reservation->owner)) {
        size_t bytes = MIN(reservation->held, reservation->terms.grant_bytes) + reservation->unsent;
        ch__budget_hold(&memory->stalled, reservation->owner, &reservation->stalled, bytes);
        grant_release(reservation);
        reservation->state = CH__RESERVED_STALLED;
    } else if (waited >= STALL_MOST) {
        reservation->unsent = 0;
        ch__over_share_count(reservation->call->server);
        ch_call_cut(reservation->call);
    }
}

static void look_for_stalls(struct ch_timer *timer)
{
    struct ch__read_memory *memory = (struct ch__read_memory *)timer;
    bool wanted = false;
    for (size_t i = 0; i < CH__GRANT_BUDGETS; i++) {
        if (!memory->grants[i].waiting)
            continue;
        wanted = true;
        struct ch__reservation *holder = LIST_FIRST(&memory->grants[i].holders);
        while (holder) {
            struct ch__reservation *next = LIST_NEXT(holder, link);
            judge_stall(holder);
            holder = next;
        }
    }
    if (wanted)
        ch_timer_set(timer, ch_in(memory->env, STALL_LEAST), look_for_stalls);
}

static CH_WAITS enum ch_outcome grant_wait(struct ch__reservation *reservation, ch_time until)
{
    struct ch__read_memory *memory = reservation->memory;
    struct ch__grants *grants = grants_of(reservation);
    const char *project = ch_tenant_project();
    struct ch_mutex *turn =
        &grants->turns[base_hash(project, strlen(project), reservation->terms.writes) %
                       CH__GRANT_TURNS];
    ch_count(memory->waits, 1);
    grants->waiting++;
    if (memory->timer.pos == 0)
        ch_timer_set(&memory->timer, ch_in(memory->env, STALL_LEAST), look_for_stalls);
    enum ch_outcome outcome = ch_mutex_lock(turn, until);
    if (outcome == CH_OK) {
        outcome = ch_sem_acquire(&grants->free, reservation->terms.grant_bytes, until);
        ch_mutex_unlock(turn);
    }
    grants->waiting--;
    if (outcome != CH_OK)
        return outcome;
    grant_hold(reservation);
    return CH_OK;
}

/* ---- for handlers ---- */

static void end(struct ch__reservation *reservation)
{
    if (reservation->state == CH__RESERVED_NOTHING)
        return;
    BASE_ASSERT(!reservation->asking.owner);
    if (reservation->state == CH__RESERVED_GRANT)
        grant_release(reservation);
    if (reservation->state == CH__RESERVED_STALLED)
        ch__budget_hold(&reservation->memory->stalled, reservation->owner, &reservation->stalled,
                        0);
    reservation->memory->reads -= reservation->terms.reads;
    reservation->state = CH__RESERVED_NOTHING;
    reservation->held = 0;
}

static void metrics_make(struct ch__read_memory *memory)
{
    memory->granted = ch_gauge(memory->env, "strata_rpc_server_read_memory_bytes", "",
                               "Memory that large reads have reserved.");
    memory->waits = ch_counter(memory->env, "strata_rpc_server_read_memory_waits_total", "",
                               "Large reads that waited for memory that other reads had reserved.");
}

void ch_reservation_begin(struct ch_reservation_terms terms)
{
    struct ch__reservation *reservation = ch__context_reservation(ch_context_current());
    if (!reservation)
        return;
    struct ch__read_memory *memory = reservation->memory;
    if (!memory->granted)
        metrics_make(memory);
    end(reservation);
    terms.grant_bytes = MIN(terms.grant_bytes, memory->grants_max);
    memory->reads += terms.reads;
    size_t all = ch_memory_share(memory->env, ALLOWANCES_PARTS, ALLOWANCES_BYTES_MAX);
    size_t usual = MAX(all / (FIRST_ALLOWANCE_PARTS + memory->reads), ALLOWANCE_BYTES_MIN);
    size_t each = MIN(usual, memory->allowance_max);
    reservation->state = CH__RESERVED_ALLOWANCE;
    reservation->terms = terms;
    reservation->allowance = each * terms.reads;
    /* A simulation that lowers the allowance wants to see calls outgrow it. */
    if (each == usual)
        grant_try(reservation, memory->grants_max / 2);
}

void ch_reservation_end()
{
    struct ch__reservation *reservation = current();
    if (reservation)
        end(reservation);
}

size_t ch_reservation_room()
{
    const struct ch__reservation *reservation = current();
    if (!reservation || reservation->state != CH__RESERVED_ALLOWANCE)
        return SIZE_MAX;
    return reservation->allowance - MIN(reservation->held, reservation->allowance);
}

bool ch_reservation_take(size_t bytes)
{
    if (bytes > ch_reservation_room())
        return false;
    ch_reservation_add(bytes);
    return true;
}

void ch_reservation_add(size_t bytes)
{
    struct ch__reservation *reservation = current();
    if (reservation)
        reservation->held += bytes;
}

void ch_reservation_give(size_t bytes)
{
    struct ch__reservation *reservation = current();
    if (!reservation)
        return;
    BASE_ASSERT(bytes <= reservation->held);
    reservation->held -= bytes;
}

struct base_status ch_reservation_wait(ch_time deadline)
{
    struct ch__reservation *reservation = current();
    if (!reservation || reservation->state != CH__RESERVED_ALLOWANCE || grant_try(reservation, 0))
        return BASE_STATUS_OK;
    BASE_ASSERT(reservation->terms.grant_bytes > 0);
    /* The other half of the time is for the read, and for the refusal to reach the caller. */
    ch_time now = ch_now(reservation->memory->env);
    ch_time until = now + MIN((ch_context_deadline(deadline) - now) / 2, WAIT_MOST);
    enum ch_outcome outcome = ch_mutex_lock(&reservation->asking, until);
    if (outcome == CH_OK) {
        if (reservation->state == CH__RESERVED_ALLOWANCE)
            outcome = CH_TRACE_WAIT("memory for large reads", grant_wait(reservation, until));
        ch_mutex_unlock(&reservation->asking);
    }
    if (outcome != CH_TIMEOUT)
        return ch_outcome_status(outcome, "wait for memory that other large reads hold");
    return base_status_retry_in(
        base_status_make(BASE_RESOURCE_EXHAUSTED,
                         "Other large reads hold the memory of this server: try again later."),
        RETRY_MS);
}

bool ch_reservation_is_over()
{
    const struct ch__reservation *reservation = current();
    if (!reservation || reservation->state == CH__RESERVED_ALLOWANCE)
        return false;
    if (reservation->state == CH__RESERVED_STALLED)
        return true;
    return grants_of(reservation)->waiting &&
           ch_now(reservation->memory->env) - reservation->granted_at >= TURN;
}

/* ---- for the server ---- */

void ch__read_memory_init(struct ch__read_memory *memory, struct ch_env *env)
{
    memory->env = env;
    memory->allowance_max = SIZE_MAX;
    memory->grants_max = ch_memory_share(env, GRANTS_PARTS, GRANTS_BYTES_MAX);
    memory->stalled.max = memory->grants_max;
    for (size_t i = 0; i < CH__GRANT_BUDGETS; i++)
        ch_sem_init(&memory->grants[i].free, memory->grants_max);
}

void ch__reservation_attach(struct ch__reservation *reservation, struct ch__read_memory *memory,
                            struct ch_call *call)
{
    struct ch_context *context = ch_context_current();
    if (!context)
        return;
    reservation->memory = memory;
    reservation->call = call;
    reservation->context = ch_context_ref(context);
    ch__context_set_reservation(context, reservation);
}

void ch__reservation_detach(struct ch__reservation *reservation)
{
    if (!reservation->context)
        return;
    end(reservation);
    ch__context_set_reservation(reservation->context, nullptr);
    ch_context_unref(reservation->context);
    reservation->context = nullptr;
}

void ch__reservation_sending(struct ch__reservation *reservation, size_t bytes)
{
    if (reservation->state != CH__RESERVED_GRANT) {
        reservation->unsent = 0;
        return;
    }
    reservation->unsent = bytes;
    reservation->unsent_since = ch_now(reservation->memory->env);
}
