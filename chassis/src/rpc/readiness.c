/* readiness.c: whether a client port should get requests, for load balancers. Inside the cluster
 * a "no" only keeps peers from sending their clients away, so one failure cannot cascade.
 *
 * Invariants:
 * 1. A probe starts only because somebody asks. One runs at a time, and at most one starts in each
 *    PROBE_PERIOD, so unauthenticated callers cause no load behind this server.
 * 2. A caller waits for at most ANSWER_WAIT, and only if the answer would otherwise be no.
 * 3. The server is ready from a probe's success until later probes have failed or hung for
 *    FAILURE_GRACE, which outlasts a failover. A success counts for at most SUCCESS_LIFE, so a rare
 *    check gets the result of a fresh probe. */
#include <sys/param.h>

#include "chassis/degraded.h"
#include "rpc_server_int.h"

enum { WAITERS_MAX = 256 }; /* further callers get the last result */
/* Both are a little below a second, a common interval and timeout of health checks. */
static const ch_time PROBE_PERIOD = 900 * CH_MS, ANSWER_WAIT = 800 * CH_MS;
static const ch_time PROBE_TIMEOUT = 1500 * CH_MS;
static const ch_time FAILURE_GRACE = 4 * CH_S, SUCCESS_LIFE = 6 * CH_S;
static const ch_time CHECK_INTERVAL_MAX = 60 * CH_S; /* of a load balancer */

void ch_server_set_probe(struct ch_server *server, ch_probe_fn *probe, void *self)
{
    server->readiness.probe = probe;
    server->readiness.self = self;
}

static void probe_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_server *server = arg;
    struct ch__readiness *readiness = &server->readiness;
    readiness->reason = readiness->probe(readiness->self, ch_in(server->env, PROBE_TIMEOUT));
    if (!readiness->reason)
        readiness->ready_until = ch_in(server->env, SUCCESS_LIFE);
    readiness->running = false;
    ch_cond_broadcast(&readiness->probed);
}

static void probe_start_if_due(struct ch_server *server)
{
    struct ch__readiness *readiness = &server->readiness;
    ch_time now = ch_now(server->env);
    if (readiness->running || now < readiness->next_probe)
        return;
    readiness->next_probe = now + PROBE_PERIOD;
    readiness->ready_until = MIN(readiness->ready_until, now + FAILURE_GRACE);
    readiness->running =
        base_status_drop(ch_gate_spawn(&server->gate, "readiness", probe_run, server)) == BASE_OK;
}

const char *ch__unready_reason(struct ch_server *server)
{
    struct ch__readiness *readiness = &server->readiness;
    ch_time deadline = ch_in(server->env, ANSWER_WAIT);
    for (enum ch_outcome outcome = CH_OK; server->serving;) {
        if (server->required.lock && server->required.refuses(server))
            return "the server has lost touch with the clustermasters";
        if (!readiness->probe)
            return NULL;
        /* Probes would often succeed there, while many requests time out. */
        if (ch_condition(server->env).degraded && ch_condition(server->env).lossy)
            return "this machine loses too many packets";
        probe_start_if_due(server);
        if (ch_now(server->env) < readiness->ready_until)
            return NULL;
        if (outcome != CH_OK || !readiness->running || readiness->waiters == WAITERS_MAX)
            return readiness->reason ? readiness->reason : "the cluster does not answer in time";
        readiness->waiters++;
        outcome = ch_cond_wait(&readiness->probed, deadline);
        readiness->waiters--;
    }
    return "the server is starting or stopping";
}

/* The first of a series of checks suggests that a load balancer has begun to use this server. */
const char *ch__readiness_check(struct ch_server *server)
{
    struct ch__readiness *readiness = &server->readiness;
    const char *reason = ch__unready_reason(server);
    ch_time now = ch_now(server->env);
    if (now > readiness->passing_until)
        readiness->passing_since = now;
    readiness->passing_until = reason ? 0 : now + CHECK_INTERVAL_MAX;
    return reason;
}
