/* leases.c: what only the leader knows: when a session's lease ends, and when a machine was last
 * heard from. It proposes the end of a session, machine or maintenance as a command, so that the
 * state itself reads no clock.
 *
 * Invariants
 * 1. A session's end is proposed only after its lease has ended on the client's side. The client
 * counts from before it sent its keep-alive. The leader counts from when it arrived, and adds an
 * eighth of the lease and 200 ms, because clocks run at different rates.
 * 2. A new leader, or one that was paused, does not know which keep-alives it missed. So it gives
 * every session a whole new lease and every machine its whole time.
 * 3. Once a session's end is being proposed, no keep-alive revives it.
 * 4. A leader whose log has stalled, as etcd does during its own elections, could take no
 * keep-alives or reports. So nothing ends until their senders have had time to try again. */
#include <inttypes.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/event.h"
#include "chassis/log.h"
#include "chassis/tick.h"
#include "master.h"

enum { TICK_MS = 250, PAUSED_MS = 1000, RETRY_MS = 20, TRY_AGAIN_MS = 1500 };

static ch_time lease_end(struct clu_master *master, const struct clu_session *session)
{
    ch_time lease = session->lease_ms * CH_MS;

    return ch_in(master->env, lease + lease / 8 + 200 * CH_MS);
}

bool clu__lease_extend(struct clu_master *master, uint64_t id)
{
    struct clu_session *session = clu__session_find(master->state, id);

    if (!session || session->ending)
        return false;
    session->lease_until = lease_end(master, session);
    return true;
}

uint32_t clu__slack(const struct clu_master *master)
{
    size_t machines = master->state->machine_count;
    size_t each = (size_t)master->config->reports_per_second * CLU_REPORT_MS / 1000;

    return machines > each ? (uint32_t)((machines + each - 1) / each) : 1;
}

/* Invariant 2. `anew`: this member has just begun to lead. */
static void grant_all(struct clu_master *master, bool anew)
{
    struct clu_session *session;
    struct clu_machine *machine;

    RB_FOREACH(session, clu_sessions, &master->state->sessions)
    {
        session->lease_until = lease_end(master, session);
        /* An end that an earlier leadership proposed is applied by now, or never will be. */
        session->ending = session->ending && !anew;
    }
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    machine->heard_at = ch_now(master->env);
}

/* Invariant 4. This gives less than grant_all, because a log also stalls when a machine dies, and
 * that machine's sessions should end on time. */
static CH_WAITS void log_await(struct clu_master *master)
{
    ch_time began = ch_now(master->env);
    struct clu_session *session;
    struct clu_machine *machine;

    base_status_drop(clu__confirm(master, NULL));
    ch_time now = ch_now(master->env), again = TRY_AGAIN_MS * CH_MS;
    ch_time silence_max = MAX(master->config->machine_dead_after - again, 0) * clu__slack(master);

    if (now - began <= PAUSED_MS * CH_MS)
        return;
    RB_FOREACH(session, clu_sessions, &master->state->sessions)
    if (session->lease_until) /* else due_end gives it a whole lease */
        session->lease_until = MAX(session->lease_until, now + again);
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    if (machine->heard_at)
        machine->heard_at = MAX(machine->heard_at, now - silence_max);
}

/* False, with a line in the log: it failed, and a later round tries again. */
static CH_WAITS bool end_propose(struct clu_master *master, const void *request, const char *what)
{
    struct base_status status = clu__propose(master, NULL, request, NULL);

    if (!base_failed(status))
        return true;
    ch_warn(master->env, "end %s: %s", what, base_status_text(&status));
    base_status_free(&status);
    /* A leader that has just stepped down is refused without a wait. */
    (void)!ch_sleep_until(master->env, ch_in(master->env, RETRY_MS * CH_MS));
    return false;
}

static CH_WAITS void session_end(struct clu_master *master, struct clu_session *session)
{
    CLU_NAMES_PB(CloseSessionRequest) close = STRATA__CHASSIS__V1__CLOSE_SESSION_REQUEST__INIT;

    ch_info(master->env, "session %" PRIu64 " of %s was not kept alive: its locks are free",
            session->id, session->owner);
    close.session = session->id;
    session->ending = true;
    ch_count(master->metrics.sessions_ended, end_propose(master, &close, "a session"));
    session = clu__session_find(master->state, close.session);
    if (session) /* the proposal failed. The client needs a new session all the same */
        session->lease_until = ch_in(master->env, TICK_MS * CH_MS);
}

static CH_WAITS void maintenance_end(struct clu_master *master, const struct clu_machine *machine)
{
    CLU_PB(MaintenanceEnd) end = STRATA__CLUSTERMGR__V1__MAINTENANCE_END__INIT;

    ch_event(master->env, CH_LOG_INFO, "the maintenance of machine %s is over", machine->name);
    end.name = ch_data_str(machine->name);
    end.until_us = machine->until_us;
    end_propose(master, &end, "a maintenance");
}

static CH_WAITS void machine_end(struct clu_master *master, const struct clu_machine *machine)
{
    CLU_PB(MachineDown) down = STRATA__CLUSTERMGR__V1__MACHINE_DOWN__INIT;

    ch_event(master->env, CH_LOG_WARN, "machine %s is unreachable: taken for dead", machine->name);
    down.name = ch_data_str(machine->name);
    ch_count(master->metrics.machines_lost, end_propose(master, &down, "a silent machine"));
}

/* Ends one session or machine that is due; false when none is. Only one, because everything may
 * have changed after the wait. */
static CH_WAITS bool due_end(struct clu_master *master, ch_time *next)
{
    ch_time dead_after = master->config->machine_dead_after * clu__slack(master);
    ch_time now = ch_now(master->env);
    struct clu_session *session;
    struct clu_machine *machine;

    RB_FOREACH(session, clu_sessions, &master->state->sessions)
    {
        if (session->lease_until == 0)
            session->lease_until = lease_end(master, session);
        if (session->lease_until <= now) {
            session_end(master, session);
            return true;
        }
        if (session->lease_until < *next)
            *next = session->lease_until;
    }
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        if (machine->heard_at == 0) /* its first report is just being answered */
            machine->heard_at = now;
        ch_time end = machine->heard_at + dead_after;
        ch_time open = machine->mode == CLU_MACHINE(MAINTENANCE) && ch_expiry_us(master->env)
                           ? now + (machine->until_us - ch_wall_us(master->env)) * CH_US
                           : CH_NEVER;

        if (open <= now) {
            maintenance_end(master, machine);
            return true;
        }
        if (open < *next)
            *next = open;
        if (!machine->up)
            continue;
        if (end <= now) {
            machine_end(master, machine);
            return true;
        }
        if (end < *next)
            *next = end;
    }
    return false;
}

void clu__leases_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;
    ch_time next = 0;
    uint64_t term = 0; /* under which the leases were granted */

    while (!ch_cancelled()) {
        ch_time woken;
        struct clu_machine *machine;
        int64_t up = 0, down = 0;

        if (master->term == 0) {
            if (ch_cond_wait(&master->changed, CH_NEVER) != CH_OK)
                return;
            continue;
        }
        if (master->term != term)
            grant_all(master, true);
        term = master->term;
        next = ch_next_tick(master->env, TICK_MS * CH_MS); /* a new lease may be the shortest */
        while (!ch_cancelled() && master->term == term && due_end(master, &next))
            next = ch_in(master->env, TICK_MS * CH_MS);
        RB_FOREACH(machine, clu_machines, &master->state->machines)
        {
            up += master->term && machine->up;
            down += master->term && !machine->up;
        }
        master->metrics.machines_up->value = up;
        master->metrics.machines_down->value = down;
        if (ch_sleep_until(master->env, next) != CH_TIMEOUT)
            return;
        woken = ch_now(master->env);
        if (woken - next > PAUSED_MS * CH_MS) {
            ch_warn(master->env, "was paused for %" PRId64 " ms: all leases begin anew",
                    (int64_t)((woken - next) / CH_MS));
            grant_all(master, false);
        }
        if (master->term == term)
            log_await(master);
    }
}
