/* master.c: the clustermaster. It keeps the cell's state (state.h) behind a replicated log
 * (consensus/log.h). Names and locks (names.c) and jobs and machines (cell.c) are its services. The
 * leader's own fibers end leases (leases.c) and place tasks (scheduler.c). lead.c says who leads.
 *
 * Happy path: start opens the log -> a member becomes the leader -> its handlers propose commands
 * -> each applied command wakes the watches that it concerns (watch.h).
 * Failure: a member that no longer leads refuses calls, and clients go on at the next leader. When
 * a member's log fails for good, its process ends, and the next one reads what is on the disk.
 * Shutdown: hand leadership over, close the gates, cancel and join the fibers, close the log. */
#include "master.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/version.h"
#include "chosen.h"
#include "degraded.h"
#include "level.h"
#include "roster.h"
#include "scaling/spreader.h"
#include "scaling/switch.h"

#define KEY(field, name, type, fallback, doc) \
    CH_CONFIG(clu_master_config, field, name, type, fallback, doc)
static const struct ch_config_key keys[] = {
    KEY(fronts, "fronts", CH_CONFIG_STRING, "",
        "client endpoints as name=host:port,...; the field `front` of a job file chooses among "
        "these names"),
    KEY(machine_dead_after, "machine-dead-after", CH_CONFIG_DURATION, "2500ms",
        "silence after which a machine is dead and its unpinned tasks move"),
    { "moves-per-second", CH_CONFIG_INT, offsetof(struct clu_master_config, moves_per_second), "10",
      "most tasks moved off dead machines each second; it is limited because a machine that seems "
      "dead may only be partitioned",
      1, 100000 },
    { "reports-per-second", CH_CONFIG_INT, offsetof(struct clu_master_config, reports_per_second),
      "2000",
      "most heartbeats a second of all agents together. In a cluster that would exceed it, the "
      "interval between heartbeats grows, and --machine-dead-after and --moves-per-second grow by "
      "the same factor",
      100, 100000 },
    { "election-ms", CH_CONFIG_INT, offsetof(struct clu_master_config, election_ms), "700",
      "Raft election timeout; thousands of machines need more. It must be equal on "
      "all members, because the leader's lease relies on it",
      CLU_ELECTION_MS, 60000 },
    KEY(snapshot_bytes, "snapshot-bytes", CH_CONFIG_SIZE, "8MiB",
        "size of the Raft log at which a snapshot is saved"),
    KEY(members, "members", CH_CONFIG_STRING, "",
        "all clustermasters as host:port,...; empty: this is the only clustermaster, and no other "
        "can join"),
    KEY(found, "found", CH_CONFIG_BOOL, "false",
        "with --members: create the cluster if no member knows of one. Set it on one "
        "member, once"),
    { "first-level", CH_CONFIG_INT, offsetof(struct clu_master_config, first_level), "0",
      "feature level of a cluster that this member creates, for tests; 0: the newest", 0,
      UINT16_MAX },
    KEY(state, "state", CH_CONFIG_STRING, "",
        "etcd://host:port,... that stores the cluster's state; empty: --data-dir"),
    KEY(state_owner, "state-owner", CH_CONFIG_STRING, "",
        "with --state: the cluster's id; state in etcd is used only if it has this id"),
    KEY(credentials, "credentials", CH_CONFIG_STRING, "",
        "directory with the CA's key; empty: the cluster issues no certificates, and keeps no list "
        "of their holders"),
};

static void state_changed(void *self)
{
    struct clu_master *master = self;

    clu__level_learn(master);
    clu__degraded_follow(master);
    master->metrics.nodes->value = (int64_t)master->state->node_count;
    master->metrics.sessions->value = (int64_t)master->state->session_count;
    master->metrics.version->value = (int64_t)master->state->version;
    ch_cond_broadcast(&master->changed);
}

static void metrics_init(struct clu_master *master)
{
    struct ch_env *env = master->env;

    master->metrics.commands =
        ch_counter(env, "strata_clustermaster_commands_total", "", "Commands proposed to the log.");
    master->metrics.sessions_ended = ch_counter(env, "strata_clustermaster_sessions_ended_total",
                                                "", "Sessions whose lease ended.");
    master->metrics.machines_lost =
        ch_counter(env, "strata_clustermaster_machines_lost_total", "", "Machines declared dead.");
    master->metrics.placements =
        ch_counter(env, "strata_clustermaster_placements_total", "", "Tasks placed on a machine.");
    master->metrics.moves =
        ch_counter(env, "strata_clustermaster_moves_total", "", "Tasks that left a dead machine.");
    master->metrics.wakes =
        ch_counter(env, "strata_clustermaster_wakes_total", "", "Watch notifications.");
    master->metrics.watches = ch_gauge(env, "strata_clustermaster_watches", "", "Open watches.");
    master->metrics.sessions = ch_gauge(env, "strata_clustermaster_sessions", "", "Open sessions.");
    master->metrics.nodes =
        ch_gauge(env, "strata_clustermaster_names", "", "Nodes in the name service.");
    master->metrics.machines_up =
        ch_gauge(env, "strata_clustermaster_machines_up", "", "Machines that report.");
    master->metrics.machines_down =
        ch_gauge(env, "strata_clustermaster_machines_down", "", "Machines that do not report.");
    master->metrics.machines_degraded =
        ch_gauge(env, "strata_clustermaster_machines_degraded", "",
                 "Machines that give their work to others because of a partial failure.");
    master->metrics.tasks_pending =
        ch_gauge(env, "strata_clustermaster_tasks_pending", "", "Unplaced tasks.");
    master->metrics.version =
        ch_gauge(env, "strata_clustermaster_version", "",
                 "Version of the cluster's state, which grows as the state changes.");
    master->metrics.leads = ch_gauge(env, "strata_clustermaster_leads", "",
                                     "1 if this clustermaster is the leader, else 0.");
    master->metrics.schedule_ns =
        ch_histogram(env, "strata_clustermaster_schedule_ns", "", "Time of a scheduling pass.");
    master->metrics.propose_ns = ch_histogram(env, "strata_clustermaster_propose_ns", "",
                                              "Time from proposing a command until it is applied.");
}

/* "a=host:port,b=host:port" */
static struct base_status fronts_parse(struct clu_master *master)
{
    char *text = base_strdup(master->config->fronts), *at = text, *item;
    struct base_status status = BASE_STATUS_OK;

    while (!base_failed(status) && (item = strsep(&at, ","))) {
        char *equals = strchr(item, '=');

        if (!*item)
            continue;
        if (!equals || equals == item || !strchr(equals, ':'))
            status = base_status_make(BASE_INVALID_ARGUMENT,
                                      "--fronts: \"%s\" is not name=host:port", item);
        else if (master->front_count == CLU_FRONTS_MAX)
            status = base_status_make(BASE_INVALID_ARGUMENT, "--fronts: at most %d endpoints",
                                      CLU_FRONTS_MAX);
        if (base_failed(status))
            break;
        *equals = '\0';
        master->fronts[master->front_count++] =
            (struct clu_front){ base_strdup(item), base_strdup(equals + 1) };
    }
    free(text);
    return status;
}

/* Splits "a:1,b:2" into *members, in the arena. Returns how many. */
static size_t members_parse(const char *text, struct base_arena *arena, const char ***members)
{
    char *at = base_arena_strdup(arena, text), *item;
    size_t count = 0;

    *members = BASE_NEW_ARRAY(arena, const char *, strlen(text) / 2 + 1);
    while ((item = strsep(&at, ",")))
        if (*item)
            (*members)[count++] = item;
    return count;
}

static BASE_MUST_CHECK struct base_status members_check(const struct ch_service_start *start,
                                                        const char *const *members, size_t count)
{
    const char *listen = start->common->listen, *port = strrchr(listen, ':');

    for (size_t i = 0; i < count; i++)
        if (!strchr(members[i], ':'))
            return base_status_make(BASE_INVALID_ARGUMENT, "--members: \"%s\" is not host:port",
                                    members[i]);
    if (count > CON_MEMBERS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "--members: %zu members, at most %d", count,
                                CON_MEMBERS_MAX);
    if (count > 0 && (!port || strcmp(port, ":0") == 0))
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--listen %s: --members needs a fixed port, at which the others reach this one",
            listen);
    return BASE_STATUS_OK;
}

static CH_WAITS BASE_MUST_CHECK struct base_status log_open(struct clu_master *master,
                                                            const struct ch_service_start *start)
{
    struct con_machine machine = clu__state_machine(master->state);
    struct con_log_options options = { .dir = start->common->data_dir,
                                       .snapshot_bytes_min = master->config->snapshot_bytes,
                                       .group = "clustermaster",
                                       .self = start->common->listen,
                                       .found = master->config->found,
                                       .election = master->config->election_ms * CH_MS,
                                       .heartbeat = CLU_HEARTBEAT_MS * CH_MS,
                                       .awake = true };
    struct base_arena arena = { 0 };
    const char **members = NULL;
    struct base_status status;

    options.peer_count = members_parse(master->config->members, &arena, &members);
    options.peers = members;
    status = members_check(start, members, options.peer_count);
    if (!base_failed(status) && *master->config->state)
        status = clu__etcd_prepare(master, &options);
    else if (!base_failed(status) && options.peer_count > 0)
        status = con_node_new(master->env, start->server, NULL, &master->node);
    options.node = master->node;
    if (!base_failed(status))
        status = con_log_open(master->env, &options, &machine, &master->log);
    base_arena_free(&arena);
    return status;
}

static void master_free(struct clu_master *master)
{
    for (size_t i = 0; i < master->front_count; i++) {
        free(master->fronts[i].name);
        free(master->fronts[i].address);
    }
    base_arena_free(&master->roster.arena);
    base_arena_free(&master->etcd_arena);
    base_buf_free(&master->degraded.hosts);
    clu__state_free(master->state);
    free(master->cell);
    free(master);
}

static CH_WAITS void master_stop(void *self)
{
    struct clu_master *master = self;

    ch_gate_stop(&master->gate);
    if (master->log)
        con_log_close(master->log);
    if (master->node)
        con_node_free(master->node);
    master_free(master);
}

static struct base_status fibers_start(struct clu_master *master)
{
    BASE_TRY(ch_gate_spawn(&master->gate, "lead", clu__lead_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "level", clu__level_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "log", clu__log_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "leases", clu__leases_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "degrade", clu__degrade_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "clocks", clu__clocks_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "offer", clu__offer_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "scheduler", clu__scheduler_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "scaling switch", clu__switch_fiber, master));
    BASE_TRY(ch_gate_spawn(&master->gate, "spreader", clu__spreader_fiber, master));
    if (*master->config->credentials)
        BASE_TRY(clu__roster_start(master));
    return ch_gate_spawn(&master->gate, "autoscaler", clu__autoscaler_fiber, master);
}

static CH_WAITS struct base_status master_start(const struct ch_service_start *start, void **self)
{
    struct clu_master *master = base_calloc(1, sizeof(*master));
    struct base_status status;

    master->env = start->env;
    master->config = start->config;
    master->cell = base_strdup(start->common->cell);
    master->server = start->server;
    master->listen = start->common->listen;
    ch_gate_init(&master->gate, master->env, "clustermaster");
    metrics_init(master);
    master->state = clu__state_new();
    master->state->changed = state_changed;
    master->state->led = clu__led;
    master->state->news = clu__watches_wake;
    master->state->owner = master;
    status = fronts_parse(master);
    if (!base_failed(status))
        status = clu__level_admit(master, start->common->data_dir);
    if (!base_failed(status))
        status = log_open(master, start);
    if (!base_failed(status))
        status = fibers_start(master);
    if (base_failed(status)) {
        master_stop(master);
        return status;
    }
    clu__names_serve(master, start->server);
    clu__clocks_serve(master, start->server);
    clu__cell_serve(master, start->server);
    clu__audit_serve(master, start->server);
    *self = master;
    return BASE_STATUS_OK;
}

const struct ch_service_def clu_master_def = {
    .name = "clustermaster",
    .about = "keeps the cluster's names, locks and jobs, and decides where tasks run",
    .config = { keys, sizeof(keys) / sizeof(keys[0]) },
    .config_size = sizeof(struct clu_master_config),
    .start = master_start,
    .retire = clu__retire,
    .stop = master_stop,
};

/* ---- for the services ---- */

/* Each kind of command has a message of its own, so the message's type says which it is. */
static CLU_PB(Command) command_of(const ProtobufCMessage *request, int64_t wall_us)
{
    CLU_PB(Command) command = STRATA__CLUSTERMGR__V1__COMMAND__INIT;
    const ProtobufCMessageDescriptor *type = command.base.descriptor;

    for (size_t i = 0; i < type->n_fields; i++)
        if (type->fields[i].descriptor == request->descriptor)
            command.what_case = type->fields[i].id;
    BASE_ASSERT(command.what_case);
    command.set = (void *)request; /* all members of the union are pointers */
    command.wall_us = wall_us;
    return command;
}

struct base_status clu__propose(struct clu_master *master, struct ch_call *call,
                                const void *request, uint64_t *number)
{
    CLU_PB(Command) command = command_of(request, ch_wall_us(master->env));
    struct base_buf bytes = { 0 }, answer = { 0 };
    struct base_arena arena = { 0 };
    ch_time begin = ch_now(master->env);
    ProtobufCMessage *message = NULL;

    ch_proto_encode(&command.base, &bytes);
    struct base_status status = con_log_propose(master->log, base_buf_bytes(&bytes),
                                                clu__propose_deadline(master, call), &answer);

    ch_count(master->metrics.commands, 1);
    ch_observe(master->metrics.propose_ns, (uint64_t)(ch_now(master->env) - begin));
    if (!base_failed(status))
        status = ch_proto_decode(CLU_DESCRIPTOR(command_reply), base_buf_bytes(&answer), &arena,
                                 &message);
    const CLU_PB(CommandReply) *reply = base_failed(status) ? NULL : (void *)message;

    if (reply && reply->code != BASE_OK)
        status = base_status_make((enum base_code)reply->code, "%.*s",
                                  BASE_FMT(ch_bytes_of(reply->text)));
    else if (reply && number)
        *number = reply->number;
    base_buf_free(&bytes);
    base_buf_free(&answer);
    base_arena_free(&arena);
    return status;
}

ch_time clu__propose_deadline(struct clu_master *master, struct ch_call *call)
{
    ch_time bound = ch_in(master->env, CLU_PROPOSE_MS * CH_MS);
    ch_time deadline = call ? ch_call_deadline(call) : CH_NEVER;

    return deadline < bound ? deadline : bound;
}

bool clu__stopping(const struct clu_master *master)
{
    return ch_server_stopping(master->server);
}

const char *clu__front_of(const struct clu_master *master, const struct clu_task *task,
                          struct base_arena *arena)
{
    for (size_t i = 0; i < master->front_count; i++) {
        const char *address = master->fronts[i].address;

        if (!base_bytes_eq_str(ch_bytes_of(task->job->spec->front), master->fronts[i].name))
            continue;
        if (*address == ':')
            return task->machine ? base_arena_printf(arena, "%s%s", task->machine->address, address)
                                 : "";
        return task->index == 0 || clu_job_shares_port(task->job->spec) ? address : "";
    }
    return "";
}
