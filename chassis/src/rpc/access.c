/* access.c: who may call which method (ADR 0011). The table below is all there is to it. A
 * method that is not in it is for the cell's administrators alone, so a new one is closed until
 * somebody opens it. Read-only administrators may call the methods that chassis/effect.h lists as
 * reading the cluster.
 *
 * It counts in cells that have certificates. Without them all processes are on one host and belong
 * to one user, who may do everything. */
#include <string.h>

#include "chassis/effect.h"
#include "chassis/tick.h"
#include "rpc_server_int.h"

enum { ROSTER_LOOK_MS = 250, STRANGERS_MAX = 32 };

/* The callers that a rule lets in, besides administrators. */
enum callers {
    ADMINS,
    THIS_MACHINE,
    SEATED, /* machines that have a clustermaster */
    MACHINES,
    ANYBODY,
};
static const char *const callers_text[] = {
    [ADMINS] = "administrators",
    [THIS_MACHINE] = "administrators and the server's own machine",
    [SEATED] = "administrators and machines with a clustermaster",
};

struct rule {
    const char *path; /* of a method; with a last "/" or ".", of all that begin so */
    enum callers callers;
    bool zones;          /* the same callers of other zones' cells may call it as well */
    const char *program; /* the rule holds in this one; NULL: in all */
};

/* The first rule that fits counts. */
static const struct rule rules[] = {
    /* Data. Zones share the transaction layer. */
    { "/strata.txlayer.v1.TxLayer/", MACHINES, true },
    { "/strata.txlayer.v1.Placement/", MACHINES, true },
    { "/google.", MACHINES },
    { "/strata.blockstore.v1.", MACHINES },
    { "/strata.tablet.v1.", MACHINES },
    { "/strata.queryapi.v1.", MACHINES },
    { "/grpc.", MACHINES, true },
    { "/strata.chassis.v1.Carrier/", MACHINES, true }, /* each call in it is checked too */
    /* Groups. A member of the clustermasters' group could write any job into their log. */
    { "/strata.consensus.v1.Consensus/RemoveMember", ADMINS, true, "txserver" },
    { "/strata.consensus.v1.Consensus/RemoveMember", ADMINS },
    { "/strata.consensus.v1.Consensus/TransferLeadership", ADMINS, true, "txserver" },
    { "/strata.consensus.v1.Consensus/TransferLeadership", ADMINS },
    { "/strata.consensus.v1.Consensus/", MACHINES, true, "txserver" },
    { "/strata.consensus.v1.Consensus/GetGroup", MACHINES },
    { "/strata.consensus.v1.Consensus/", SEATED, false, "clustermaster" },
    { "/strata.consensus.v1.Consensus/", MACHINES },
    /* Names. Their handlers keep some paths for administrators. */
    { "/strata.chassis.v1.Names/List", MACHINES, true },
    { "/strata.chassis.v1.Names/Watch", MACHINES, true },
    { "/strata.chassis.v1.Names/GetTime", MACHINES, true },
    { "/strata.chassis.v1.Names/", MACHINES },
    /* A machine reports, and may look at the cell. It changes nothing there. */
    { "/strata.clustermgr.v1.Cell/Report", MACHINES },
    { "/strata.clustermgr.v1.Cell/WatchAssignments", MACHINES },
    { "/strata.clustermgr.v1.Cell/ListMachines", MACHINES },
    { "/strata.clustermgr.v1.Cell/ListTasks", MACHINES },
    { "/strata.clustermgr.v1.Cell/Why", MACHINES },
    { "/strata.chassis.v1.Process/ListTroubles", MACHINES },
    { "/strata.chassis.v1.Process/GetVersion", MACHINES, true },
    { "/strata.chassis.v1.Endpoint/GetLoad", MACHINES },
    { "/strata.chassis.v1.Meter/", MACHINES },
    { "/strata.chassis.v1.Audit/Append", MACHINES },
    { "/strata.chassis.v1.Audit/Announce", MACHINES },
    { "/strata.clustermgr.v1.Versions/ListVersions", MACHINES },
    { "/strata.chassis.v1.Process/CheckHealth", THIS_MACHINE },
    { "/strata.chassis.v1.Pages/Get", THIS_MACHINE },
    { "/strata.clustermgr.v1.Agent/ReadLog", THIS_MACHINE },
    { "/strata.clustermgr.v1.Agent/Drain", THIS_MACHINE },
    { "/strata.chassis.v1.Metrics/", THIS_MACHINE },
    { "/strata.clustermgr.v1.History/Sum", MACHINES },
    /* A newcomer has no certificate yet. The handler asks for its token. */
    { "/strata.clustermgr.v1.Roster/Join", ANYBODY },
    /* TLS refuses an expired certificate. The handler asks for proof of a key on the roster. */
    { "/strata.clustermgr.v1.Roster/Renew", ANYBODY },
    { "/strata.clustermgr.v1.Roster/Refresh", MACHINES },
    { "/strata.clustermgr.v1.Roster/ListMasters", MACHINES, true },
    { "/strata.clustermgr.v1.Roster/Enroll", SEATED },
    /* A recovery runs on such a machine, and may have lost the only administrator. */
    { "/strata.clustermgr.v1.Survivor/", SEATED },
};

static struct rule rule_of(const char *path, const char *program)
{
    for (const struct rule *rule = rules; rule < rules + sizeof(rules) / sizeof(rules[0]); rule++) {
        size_t len = strlen(rule->path);
        if (strncmp(path, rule->path, len) == 0 && (!path[len] || strchr("/.", path[len - 1])) &&
            (!rule->program || strcmp(rule->program, program) == 0))
            return *rule;
    }
    return (struct rule){ path, ADMINS };
}

struct ch_identity ch_call_identity(const struct ch_call *call)
{
    struct ch_identity identity;
    return call->transport->identity && call->transport->identity(call->tcall, &identity)
               ? identity
               : call->server->own; /* this host's processes are this machine */
}

/* A machine has two keys while one replaces the other. */
static bool is_own(const struct ch_server *server, const struct ch_identity *caller)
{
    if (caller->kind != CH_MACHINE || strcmp(caller->name, server->own.name) != 0)
        return false;
    const struct ch_holder *holder = ch_roster_find(&server->roster.roster, caller);
    return strcmp(caller->key, server->own.key) == 0 ||
           (holder && holder == ch_roster_find(&server->roster.roster, &server->own));
}

/* Without a roster, every certificate of the authorities counts. */
static bool has_roster(const struct ch_server *server)
{
    return server->roster.seen.st_ino != 0 || server->roster.unreadable;
}

static bool is_known(const struct ch_server *server, const struct ch_identity *caller)
{
    return caller->kind != CH_NOBODY && (is_own(server, caller) || !has_roster(server) ||
                                         ch_roster_find(&server->roster.roster, caller));
}

static bool is_seated(const struct ch_server *server, const struct ch_identity *caller)
{
    const struct ch_holder *holder = ch_roster_find(&server->roster.roster, caller);
    return holder ? holder->seat != 0 : !has_roster(server);
}

static struct base_status viewer_check(const char *path, const struct ch_identity *caller)
{
    enum ch_effect effect = ch_method_effect(path);
    if (effect == CH_READS_CLUSTER)
        return BASE_STATUS_OK;
    return base_status_make(BASE_PERMISSION_DENIED,
                            "administrator %s is read-only, and may not %s (%s)", caller->name,
                            effect == CH_READS_DATA ? "read users' data" : "change anything", path);
}

static struct base_status inner_check(const struct ch_call *call, struct ch_identity caller)
{
    const struct ch_server *server = call->server;
    const char *path = call->endpoint->method->path, *cell = server->own.cell;
    struct rule rule = rule_of(path, server->program);
    if (rule.callers == ANYBODY)
        return BASE_STATUS_OK;
    if (caller.kind == CH_NOBODY)
        return base_status_make(BASE_UNAUTHENTICATED,
                                "%s: the caller has no certificate of cluster %s", path, cell);
    /* A machine tries again, because this host's roster may be older than the machine. */
    if (!is_known(server, &caller))
        return base_status_because(
            base_status_make(caller.kind != CH_MACHINE ? BASE_UNAUTHENTICATED : BASE_UNAVAILABLE,
                             "%s %s is not on the roster of cluster %s",
                             ch_identity_kind_name(caller.kind), caller.name, cell),
            BASE_REASON_NOT_ON_ROSTER);
    if (strcmp(caller.cell, cell) != 0 && !rule.zones)
        return base_status_make(BASE_PERMISSION_DENIED, "%s: %s is of another cluster, %s", path,
                                caller.name, caller.cell);
    if (caller.kind == CH_VIEWER)
        return viewer_check(path, &caller);
    if (caller.kind == CH_ADMIN || rule.callers == MACHINES ||
        (rule.callers == THIS_MACHINE && is_own(server, &caller)) ||
        (rule.callers == SEATED && is_seated(server, &caller)))
        return BASE_STATUS_OK;
    return base_status_make(BASE_PERMISSION_DENIED, "%s is for %s, and the caller is machine %s",
                            path, callers_text[rule.callers], caller.name);
}

/* When the roster has changed, cuts the open calls that would now be refused, and this process's
 * own calls to the machines that have left. */
static void roster_follow(struct ch_server *server, const struct ch_call *except)
{
    struct ch_identity own;
    if (!ch__roster_file_look(&server->roster))
        return;
    /* The roster drops this machine's old key only after the files have the new one. */
    if (base_status_drop(ch__credentials_own(&own)) == BASE_OK && own.kind == CH_MACHINE &&
        strcmp(own.cell, server->own.cell) == 0 && strcmp(own.name, server->own.name) == 0)
        server->own = own;
    if (server->transport->roster_changed)
        server->transport->roster_changed(server->env, &server->roster.before,
                                          &server->roster.roster);
    for (struct ch_call *call = server->calls; call; call = call->next)
        if (call != except && call->endpoint && !call->front &&
            base_status_drop(inner_check(call, ch_call_identity(call))) != BASE_OK)
            call->transport->cancel(call->tcall);
}

static void roster_tick(struct ch_timer *timer)
{
    struct ch_server *server =
        (struct ch_server *)((char *)timer - offsetof(struct ch_server, roster_look));
    roster_follow(server, NULL);
    ch_timer_set(timer, ch_next_tick(server->env, ROSTER_LOOK_MS * CH_MS), roster_tick);
}

struct base_status ch__access_start(struct ch_server *server)
{
    BASE_TRY(ch__credentials_own(&server->own));
    if (server->own.kind != CH_NOBODY) {
        ch__roster_file_open(&server->roster, "roster");
        roster_tick(&server->roster_look);
    }
    return BASE_STATUS_OK;
}

void ch__access_stop(struct ch_server *server)
{
    ch_timer_clear(&server->roster_look);
    ch__roster_file_close(&server->roster);
}

/* A caller that is not on the roster could keep thousands of calls open, by sending no request or
 * reading no reply. So all such callers together get only a few. */
static struct base_status stranger_enter(struct ch_call *call)
{
    call->stranger = true;
    if (++call->server->strangers <= STRANGERS_MAX)
        return BASE_STATUS_OK;
    call->transport->cancel(call->tcall);
    return base_status_make(BASE_UNAVAILABLE, "too many calls of strangers are open");
}

struct base_status ch__access_check(struct ch_call *call)
{
    struct ch_server *server = call->server;
    if (server->own.kind == CH_NOBODY)
        return BASE_STATUS_OK;
    struct ch_identity caller = ch_call_identity(call);
    if (!is_known(server, &caller))
        roster_follow(server, call); /* the caller may have joined a moment ago */
    if (!is_known(server, &caller))
        BASE_TRY(stranger_enter(call));
    return inner_check(call, caller);
}

bool ch_call_is_admin(const struct ch_call *call)
{
    if (call->server->own.kind == CH_NOBODY)
        return true;
    struct ch_identity caller = ch_call_identity(call);
    return caller.kind == CH_ADMIN && strcmp(caller.cell, call->server->own.cell) == 0;
}

bool ch_call_speaks_for(const struct ch_call *call, struct base_bytes machine)
{
    if (ch_call_is_admin(call))
        return true;
    struct ch_identity caller = ch_call_identity(call);
    return caller.kind == CH_MACHINE && strcmp(caller.cell, call->server->own.cell) == 0 &&
           base_bytes_eq_str(machine, caller.name);
}
