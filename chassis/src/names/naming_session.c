/* naming_session.c: the one session of a naming client, and the fiber that keeps it alive.
 *
 * 1. The session surely lives until session_until: the time when the last answered OpenSession or
 *    KeepAlive was SENT, plus the lease, less a margin for clocks that run apart. The server counts
 *    from a later moment, so this side always gives it up first.
 * 2. After session_until it is in doubt if it has a lock. Otherwise it is given up, as it is when
 *    the master has ended it or the grace period is over. A session that was given up stays so,
 *    even if an answer comes later: a caller may have seen it lost.
 * 3. At most one is open. It is opened when first needed, and anew when needed after a loss. Its
 *    ephemeral nodes and locks are gone with it: owners of locks are told, owners of nodes must
 *    look.
 * 4. In doubt, a keep-alive is sent only right after the master has answered a read in time. If
 *    only the answers are late or lost, keep-alives would otherwise renew a session whose owner
 *    cannot work, and its locks would pass on only after the grace period.
 * The keeper sends every third of the lease. */
#include "chassis/tick.h"
#include "naming_int.h"

static void session_set(struct ch_naming *naming, uint64_t session, ch_time sent, uint32_t lease_ms)
{
    naming->session = session;
    naming->doubt_noted = false;
    naming->session_sent = sent;
    naming->lease = lease_ms * CH_MS;
    naming->session_until = sent + naming->lease - naming->lease / CH__LEASE_MARGIN;
    ch_cond_broadcast(&naming->changed);
}

bool ch__session_sure(const struct ch_naming *naming)
{
    return naming->session != 0 && ch_now(naming->env) < naming->session_until;
}

static void session_lose(struct ch_naming *naming, const char *why)
{
    uint64_t session = naming->session;
    if (session == 0)
        return;
    naming->session = 0;
    naming->session_until = 0;
    ch_count(naming->lost, 1);
    ch_warn(naming->env, "naming: session %llu is lost: %s", (unsigned long long)session, why);
    ch__locks_lost(naming, session);
    ch_cond_broadcast(&naming->changed);
}

void ch__session_gone(struct ch_naming *naming, uint64_t session)
{
    if (naming->session == session)
        session_lose(naming, "the master has ended it");
}

static ch_time grace_end(const struct ch_naming *naming)
{
    return naming->session_until + CH_SESSION_GRACE_MS * CH_MS;
}

/* If the lease has lapsed, the session is in doubt or lost afterwards. */
static void lapse_check(struct ch_naming *naming)
{
    if (naming->session == 0 || ch__session_sure(naming))
        return;
    if (!ch__locks_any(naming)) {
        session_lose(naming, "no keep-alive was answered within its lease");
    } else if (ch_now(naming->env) >= grace_end(naming)) {
        session_lose(naming, "no keep-alive was answered within its grace period");
    } else if (!naming->doubt_noted) {
        naming->doubt_noted = true;
        ch_count(ch_counter(naming->env, "strata_chassis_naming_sessions_in_doubt_total", "",
                            "Times that a session's lease lapsed and its grace period began."),
                 1);
        ch_warn(naming->env,
                "naming: session %llu is in doubt: no keep-alive was answered within its lease. "
                "Its locks are not used until a clustermaster answers, for at most %d s",
                (unsigned long long)naming->session, CH_SESSION_GRACE_MS / 1000);
    }
}

static CH_WAITS void close_call(struct ch_naming *naming, uint64_t session)
{
    CH__PB(CloseSessionRequest) request = STRATA__CHASSIS__V1__CLOSE_SESSION_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    request.session = session;
    (void)base_status_drop(
        ch__naming_call(naming, CH__NAMES(CLOSE_SESSION), &request, true, CH__FAREWELL_MS / 2,
                        ch_in(naming->env, CH__FAREWELL_MS * CH_MS), &arena, &reply, NULL));
    base_arena_free(&arena);
}

/* ---- the keeper ---- */

static CH_WAITS struct base_status keep_call(struct ch_naming *naming, ch_time deadline,
                                             ch_time *sent, uint32_t *lease_ms)
{
    CH__PB(KeepAliveRequest) request = STRATA__CHASSIS__V1__KEEP_ALIVE_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply = NULL;
    request.session = naming->session;
    struct base_status status = ch__naming_call(naming, CH__NAMES(KEEP_ALIVE), &request, true, 0,
                                                deadline, &arena, &reply, sent);
    if (!base_failed(status))
        *lease_ms = ((const CH__PB(KeepAliveReply) *)reply)->lease_ms;
    base_arena_free(&arena);
    return status;
}

/* Makes one try; true when the session was kept. */
static CH_WAITS bool keep_once(struct ch_naming *naming)
{
    struct base_status status = BASE_STATUS_OK;
    ch_time sent = 0, deadline = naming->session_until;
    uint64_t session = naming->session;
    uint32_t lease_ms = 0;
    if (!ch__session_sure(naming)) {
        /* With slower answers, each lease would lapse before the next one is granted. */
        ch_time round_trip_max = naming->lease / 2;
        status = ch__locks_confirm(naming, (uint32_t)(round_trip_max / CH_MS), grace_end(naming));
        deadline = ch_in(naming->env, round_trip_max);
    }
    if (!base_failed(status) && naming->session == session)
        status = keep_call(naming, deadline, &sent, &lease_ms);
    lapse_check(naming); /* before the renewal, which must not bring back a lock that is lost */
    bool current = naming->session == session; /* else it has ended meanwhile */
    bool kept = current && !base_failed(status);
    if (kept) {
        if (naming->doubt_noted) {
            ch_info(naming->env, "naming: session %llu lives, after %lld ms in doubt",
                    (unsigned long long)session,
                    (long long)((ch_now(naming->env) - naming->session_until) / CH_MS));
            ch__locks_renewed(naming);
        }
        session_set(naming, session, sent, lease_ms ? lease_ms : (uint32_t)(naming->lease / CH_MS));
    } else if (current && status.code == BASE_NOT_FOUND) {
        session_lose(naming, base_status_text(&status));
        if (status.reason == BASE_REASON_DEGRADED) /* else its locks would wait for its lease */
            close_call(naming, session);
    }
    base_status_free(&status);
    return kept;
}

static void keeper_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = arg;
    unsigned failures = 0;
    enum ch_outcome outcome = CH_OK;
    while (!naming->closed && outcome != CH_CANCELLED) {
        lapse_check(naming);
        if (naming->session == 0) {
            failures = 0;
            outcome = ch_cond_wait(&naming->changed, CH_NEVER);
            continue;
        }
        ch_time next = ch_tick_after(naming->env, naming->session_sent, naming->lease / 3);
        if (ch_now(naming->env) < next && failures == 0) {
            outcome = ch_cond_wait(&naming->changed, next);
        } else if (keep_once(naming)) {
            failures = 0;
        } else if (naming->session) {
            ch_time pause = ch_in(naming->env, ch_leader_backoff(naming->masters, ++failures));
            ch_time end = ch__session_sure(naming) ? naming->session_until : grace_end(naming);
            outcome = ch_sleep_until(naming->env, pause < end ? pause : end);
        }
        if (ch_cancelled())
            break;
    }
    naming->keeper = false;
}

static struct base_status keeper_start(struct ch_naming *naming)
{
    if (naming->keeper)
        return BASE_STATUS_OK;
    struct base_status status =
        ch_gate_spawn(&naming->gate, "naming session", keeper_fiber, naming);
    naming->keeper = !base_failed(status);
    return status;
}

/* ---- opening, closing ---- */

static CH_WAITS struct base_status session_open(struct ch_naming *naming, ch_time deadline)
{
    CH__PB(OpenSessionRequest) request = STRATA__CHASSIS__V1__OPEN_SESSION_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    request.lease_ms = CH_SESSION_LEASE_MS;
    if (naming->owner)
        request.owner = ch_data_str(naming->owner);
    /* The lease counts from before the last try was sent. An open whose answer was lost leaves a
     * session that nobody keeps alive, so it ends by itself. */
    ch_time sent;
    struct base_status status = ch__naming_call(naming, CH__NAMES(OPEN_SESSION), &request, true, 0,
                                                deadline, &arena, &reply, &sent);
    if (!base_failed(status) && naming->closed)
        status = base_status_make(BASE_CANCELLED, "naming is being closed");
    if (!base_failed(status)) {
        const CH__PB(OpenSessionReply) *opened = reply;
        session_set(naming, opened->session, sent,
                    opened->lease_ms ? opened->lease_ms : CH_SESSION_LEASE_MS);
        if (!ch__session_sure(naming)) {
            naming->session = 0;
            status = base_status_make(BASE_UNAVAILABLE, "the answer took longer than the lease");
        }
    }
    base_arena_free(&arena);
    return base_status_wrap(status, "open a session");
}

struct base_status ch__session_get(struct ch_naming *naming, ch_time deadline, uint64_t *session)
{
    while (!ch__session_sure(naming)) {
        if (naming->closed)
            return base_status_make(BASE_CANCELLED, "naming is being closed");
        lapse_check(naming); /* the keeper may not have run yet */
        if (naming->session) {
            enum ch_outcome outcome = ch_cond_wait(&naming->changed, ch_context_deadline(deadline));
            if (outcome != CH_OK)
                return base_status_because(
                    ch_outcome_status(outcome, "no clustermaster has confirmed the session"),
                    BASE_REASON_NO_LEADER);
        } else if (naming->opening) {
            enum ch_outcome outcome = ch_cond_wait(&naming->changed, ch_context_deadline(deadline));
            if (outcome != CH_OK)
                return ch_outcome_status(outcome, "open a session");
        } else {
            naming->opening = true;
            struct base_status status = session_open(naming, deadline);
            naming->opening = false;
            ch_cond_broadcast(&naming->changed);
            if (base_failed(status))
                return status;
            status = keeper_start(naming);
            if (base_failed(status))
                return status;
        }
    }
    *session = naming->session;
    return BASE_STATUS_OK;
}

static void close_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = arg;
    close_call(naming, naming->session);
}

void ch__session_close(struct ch_naming *naming)
{
    if (!ch__session_sure(naming))
        return;
    struct base_status status =
        ch_gate_spawn(&naming->farewells, "naming close", close_fiber, naming);
    (void)base_status_drop(status); /* the lease ends it */
    ch_gate_close(&naming->farewells);
    ch_gate_join_always(&naming->farewells);
    ch__locks_lost(naming, naming->session);
    naming->session = 0;
}
