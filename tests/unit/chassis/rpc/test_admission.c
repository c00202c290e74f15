/* Admission on a loop whose clock the test owns: a call that computes moves it, one that waits for
 * others does not. */
#include "rpc/admission.h"
#include "../fiber/loop_fixture.h"
#include "test.h"

enum { BYTES_MAX = 1000 };

struct guest {
    struct fixture *f;
    struct ch_admission *admission;
    enum ch_criticality criticality;
    ch_time come, deadline, stay; /* deadline 0: none */
    int slices;                   /* of a millisecond of the loop's time, before it stays */
    size_t bytes;
    struct base_status status;
    int order;
    ch_time waited;
};
static int admitted;

static void guest_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct guest *guest = arg;
    struct fixture *f = guest->f;
    if (guest->come > f->now)
        (void)ch_sleep_until(&f->env, guest->come);
    ch_time begin = f->now;
    guest->status = ch_admission_enter(guest->admission, guest->criticality,
                                       guest->deadline ? guest->deadline : CH_NEVER);
    guest->waited = f->now - begin;
    if (base_failed(guest->status))
        return;
    guest->order = ++admitted;
    ch_admission_hold(guest->admission, 0, guest->bytes);
    for (int i = 0; i < guest->slices; i++) {
        f->now += CH_MS;
        ch_yield();
    }
    (void)ch_sleep_until(&f->env, f->now + guest->stay);
    ch_admission_leave(guest->admission);
    ch_admission_hold(guest->admission, guest->bytes, 0);
}

static struct guest *guests_new(struct fixture *f, struct ch_admission *admission, int count)
{
    struct guest *guests = calloc((size_t)count, sizeof(*guests));
    for (int i = 0; i < count; i++)
        guests[i] = (struct guest){
            .f = f, .admission = admission, .criticality = CH_DEFAULT, .stay = 10 * CH_MS
        };
    return guests;
}

/* Returns how many were turned away. */
static int run(struct fixture *f, struct guest *guests, int count)
{
    int failed = 0;
    for (int i = 0; i < count; i++)
        fixture_spawn(f, guest_main, &guests[i]);
    fixture_run(f);
    for (int i = 0; i < count; i++)
        failed += base_failed(guests[i].status);
    return failed;
}

static void end(struct fixture *f, struct ch_admission *admission, struct guest *guests, int count)
{
    ch_admission_end(admission);
    for (int i = 0; i < count; i++)
        base_status_free(&guests[i].status);
    free(guests);
    fixture_free(f);
}

/* Beyond the limit calls wait, the critical ones first; beyond the queue they are turned away,
 * with the reason and the word when to come back. */
Test(admission, queue_and_shed)
{
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 4, BYTES_MAX); /* a queue of three, four for critical */
    struct guest *guests = guests_new(f, &admission, 9);
    guests[6].criticality = guests[7].criticality = CH_CRITICAL;
    cr_assert_eq(run(f, guests, 9), 1);
    cr_assert(guests[0].order && guests[1].order && guests[2].order && guests[3].order);
    cr_assert(guests[6].order < guests[4].order && guests[7].order < guests[4].order, "%d %d %d",
              guests[4].order, guests[6].order, guests[7].order);
    cr_assert_eq(guests[8].status.code, BASE_RESOURCE_EXHAUSTED);
    cr_assert(strstr(base_status_text(&guests[8].status), "overloaded") != NULL);
    cr_assert(guests[8].status.retry_ms > 0);
    end(f, &admission, guests, 9);
}

/* A burst of as many calls again as may run is no overload: all wait their turn. */
Test(admission, a_burst_waits_its_turn)
{
    enum { COUNT = 1000 };
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 600, BYTES_MAX);
    struct guest *guests = guests_new(f, &admission, COUNT);
    for (int i = 0; i < COUNT; i++)
        guests[i].stay = 400 * CH_MS;
    cr_assert_eq(run(f, guests, COUNT), 0);
    end(f, &admission, guests, COUNT);
}

/* Who has waited for half of its time is turned away while there is still time to go elsewhere. */
Test(admission, the_wait_leaves_time_to_run)
{
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 2, BYTES_MAX);
    struct guest *guests = guests_new(f, &admission, 4);
    for (int i = 0; i < 4; i++)
        guests[i].stay = 600 * CH_S;
    guests[2].deadline = 10 * CH_S;
    guests[3].criticality = CH_CRITICAL; /* more of them may run */
    cr_assert_eq(run(f, guests, 4), 1);
    cr_assert_eq(guests[2].status.code, BASE_RESOURCE_EXHAUSTED);
    cr_assert_eq(guests[2].waited, 5 * CH_S);
    end(f, &admission, guests, 4);
}

/* Requests are held in memory: beyond the limit new ones wait until others are done. */
Test(admission, bytes_are_bounded)
{
    enum { COUNT = 10 };
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 100, BYTES_MAX);
    struct guest *guests = guests_new(f, &admission, COUNT);
    for (int i = 0; i < COUNT; i++) {
        guests[i].come = CH_S + i; /* its bytes are known once it runs */
        guests[i].bytes = BYTES_MAX / 2 + 1;
    }
    cr_assert_eq(run(f, guests, COUNT), 0);
    for (int i = 0; i < COUNT; i++)
        cr_assert_eq(guests[i].waited > 0, i >= 2, "%d: %lld", i, (long long)guests[i].waited);
    end(f, &admission, guests, COUNT);
}

/* How long calls take is no reason to turn others away: streams and calls that wait for others
 * cost nothing. */
Test(admission, long_calls_are_no_load)
{
    enum { LONG = 1000, QUICK = 3000 };
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 4096, BYTES_MAX);
    struct guest *guests = guests_new(f, &admission, LONG + QUICK);
    for (int i = 0; i < LONG + QUICK; i++) {
        guests[i].come = i < LONG ? 0 : i * 10 * CH_MS;
        guests[i].stay = i < LONG ? 3600 * CH_S : i % 2 ? 100 * CH_MS : CH_MS;
    }
    cr_assert_eq(run(f, guests, LONG + QUICK), 0);
    for (int i = 0; i < LONG + QUICK; i++)
        cr_assert_eq(guests[i].waited, 0, "%d", i);
    end(f, &admission, guests, LONG + QUICK);
}

struct pulse {
    struct fixture *f;
    ch_time from, until, worst;
};

/* What keeps a session alive wants the loop every 100 ms. */
static void pulse_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct pulse *pulse = arg;
    struct fixture *f = pulse->f;
    while (f->now < pulse->until) {
        ch_time next = f->now + 100 * CH_MS;
        (void)ch_sleep_until(&f->env, next);
        if (f->now > pulse->from && f->now - next > pulse->worst)
            pulse->worst = f->now - next;
    }
}

/* Five times as many long computations as the loop can do: those that are let in leave the loop to
 * others now and then, and once it is over a burst gets in at once. */
Test(admission, calls_that_compute_leave_the_loop_to_others)
{
    enum { HEAVY = 6000, BURST = 1000 };
    struct fixture *f = fixture_new();
    struct ch_admission admission;
    ch_admission_init(&admission, &f->env, 4096, BYTES_MAX);
    struct guest *guests = guests_new(f, &admission, HEAVY + BURST);
    for (int i = 0; i < HEAVY; i++) {
        guests[i].come = i * 10 * CH_MS;
        guests[i].deadline = guests[i].come + 10 * CH_S;
        guests[i].slices = 50;
    }
    for (int i = HEAVY; i < HEAVY + BURST; i++)
        guests[i].come = HEAVY * 10 * CH_MS + 30 * CH_S;
    struct pulse pulse = { .f = f, .from = 5 * CH_S, .until = HEAVY * 10 * CH_MS };
    fixture_spawn(f, pulse_main, &pulse);
    int failed = run(f, guests, HEAVY + BURST);
    cr_assert(pulse.worst < 500 * CH_MS, "%lld ms", (long long)(pulse.worst / CH_MS));
    cr_assert(failed < HEAVY * 85 / 100, "%d of %d turned away", failed, HEAVY);
    for (int i = HEAVY; i < HEAVY + BURST; i++)
        cr_assert(!base_failed(guests[i].status) && guests[i].waited == 0, "%d", i);
    end(f, &admission, guests, HEAVY + BURST);
}
