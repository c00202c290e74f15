/* admission.c: see admission.h. Invariants:
 * 1. At most calls_max calls run, besides critical ones.
 * 2. A waiter that is let in counts as running from then on.
 * 3. While calls wait a timer is set, so none depends on another call coming or going. */
#include "admission.h"

#include <sys/param.h>

#include "chassis/trace.h"
#include "env/env_int.h"

void ch_admission_init(struct ch_admission *admission, struct ch_env *env, size_t calls_max,
                       size_t bytes_max)
{
    *admission = (struct ch_admission){ .env = env,
                                        .calls_max = calls_max,
                                        .queued_max = calls_max,
                                        .window = calls_max,
                                        .bytes_max = bytes_max,
                                        .pace = calls_max };
}

void ch_admission_end(struct ch_admission *admission)
{
    BASE_ASSERT(admission->running == 0 && admission->queued == 0);
    ch_timer_clear(&admission->timer);
}

/* ---- the pace ---- */

/* For each period that has passed: halves the pace when the loop was slow, doubles it when the loop
 * was quick, adds one in between. */
static void pace_renew(struct ch_admission *admission)
{
    ch_time now = ch_now(admission->env), late = now - admission->pace_until,
            delay = ch_loop_delay(admission->env->loop);
    if (late < 0)
        return;
    if (delay > CH__LOOP_DELAY_MAX) {
        size_t least = admission->entered < admission->pace ? admission->entered : admission->pace;
        admission->pace = least > 1 ? least / 2 : 1;
    } else if (admission->pace < admission->calls_max && delay > CH__LOOP_DELAY_MAX / 4) {
        admission->pace++;
    } else {
        for (ch_time at = 0; at <= late && admission->pace < admission->calls_max;
             at += CH__PACE_EVERY)
            admission->pace *= 2;
    }
    admission->entered = 0;
    admission->pace_until = now + CH__PACE_EVERY;
}

/* ---- who may enter ---- */

static bool may_enter(const struct ch_admission *admission, enum ch_criticality criticality)
{
    size_t most = admission->window;
    if (criticality == CH_CRITICAL) /* running calls may wait for it: it must not wait for them */
        return admission->running < most + most / CH__CRITICAL_SHARE + 1;
    if (criticality == CH_BACKGROUND) /* leaves a fifth to the others */
        most -= most / 5;
    return admission->running < most && admission->bytes <= admission->bytes_max &&
           (admission->pace >= admission->calls_max || admission->entered < admission->pace);
}

static void enter(struct ch_admission *admission)
{
    admission->running++;
    admission->entered++;
}

static void tick(struct ch_timer *timer);

static void let_in(struct ch_admission *admission)
{
    pace_renew(admission);
    for (int i = 0; i <= CH_BACKGROUND; i++)
        while (admission->waiters[i].first && may_enter(admission, (enum ch_criticality)i)) {
            enter(admission);
            admission->queued--;
            ch_wait_end(admission->waiters[i].first, CH_OK);
        }
    if (admission->queued > 0 && admission->timer.pos == 0)
        ch_timer_set(&admission->timer, admission->pace_until, tick);
}

static void tick(struct ch_timer *timer)
{
    let_in((struct ch_admission *)((char *)timer - offsetof(struct ch_admission, timer)));
}

static size_t queue_max(const struct ch_admission *admission, enum ch_criticality criticality)
{
    return admission->queued_max * (size_t)(CH_BACKGROUND + 1 - criticality) / (CH_BACKGROUND + 1) +
           admission->calls_max - admission->window;
}

bool ch_admission_full(const struct ch_admission *admission, enum ch_criticality criticality)
{
    return admission->queued >= queue_max(admission, criticality) &&
           !may_enter(admission, criticality);
}

static struct base_status shed(struct ch_admission *admission)
{
    admission->shed++;
    return base_status_retry_in(
        base_status_make(
            BASE_RESOURCE_EXHAUSTED,
            "the server is overloaded: %zu calls run, %zu wait, %zu MiB of requests held",
            admission->running, admission->queued, admission->bytes >> 20),
        CH__SHED_RETRY_MS);
}

/* Half of the time that is left, but at most CH__QUEUE_WAIT. */
static ch_time wait_until(const struct ch_admission *admission, ch_time deadline)
{
    ch_time now = ch_now(admission->env), left = deadline == CH_NEVER ? CH_NEVER : deadline - now;
    return now + (left / 2 < CH__QUEUE_WAIT ? left / 2 : CH__QUEUE_WAIT);
}

struct base_status ch_admission_enter(struct ch_admission *admission,
                                      enum ch_criticality criticality, ch_time deadline)
{
    pace_renew(admission);
    if (!admission->waiters[criticality].first && may_enter(admission, criticality)) {
        enter(admission);
        return BASE_STATUS_OK;
    }
    if (ch_admission_full(admission, criticality))
        return shed(admission);
    struct ch_wait_node node = { 0 };
    admission->queued++;
    if (admission->timer.pos == 0)
        ch_timer_set(&admission->timer, admission->pace_until, tick);
    enum ch_outcome outcome =
        CH_TRACE_WAIT("admission", ch_wait_on(&admission->waiters[criticality], &node,
                                              wait_until(admission, deadline), false, "admission"));
    if (outcome == CH_OK)
        return BASE_STATUS_OK;
    admission->queued--;
    if (outcome == CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "cancelled while it waited for admission");
    return shed(admission);
}

void ch_admission_leave(struct ch_admission *admission)
{
    BASE_ASSERT(admission->running > 0);
    admission->running--;
    if (admission->queued > 0)
        let_in(admission);
}

void ch_admission_narrow(struct ch_admission *admission, size_t window)
{
    admission->window = MIN(window, admission->calls_max);
    let_in(admission);
}

void ch_admission_hold(struct ch_admission *admission, size_t before, size_t now)
{
    admission->bytes += now - before;
    if (now < before && admission->queued > 0)
        let_in(admission);
}
