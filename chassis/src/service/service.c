/* service.c: a daemon's life (see service.h).
 *
 *   flags -> logs, faults, traces -> data dir -> naming -> server -> the cluster's time and
 *   feature level -> start() -> listen -> admin port -> serve() -> port file ... until SIGTERM,
 *   ch_service_fail or a failure on the way ...
 *   serve() cancelled -> NOT_SERVING -> retire() -> server drained and gone -> stop() -> admin
 *   port, naming -> exit
 *
 * 1. What start() made is stopped exactly once, by stop(), whatever came after it.
 * 2. Starting and stopping each run on a fiber of the service's gate. A signal cancels the main
 *    fiber, which must end the starting but not the stopping.
 * 3. All that a service needs is in struct ch__service in its env. So many can run in one process
 *    in the simulator, without signals, admin port or stderr. */
#include "chassis/handoff.h"
#include "chassis/leave.h"
#include "chassis/net.h"
#include "chassis/sim.h"
#include "real/doors.h"
#include "rpc/rpc_server_int.h"
#include "sampler.h"
#include "query_report.h"
#include "rebalancer.h"
#include "service_int.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/fault_int.h"
#include "obs/log_int.h"
#include "traces.h"

enum { EXIT_FAILED = 1, EXIT_USAGE = 2 };

#define KEY(field, name, type, fallback, doc) \
    CH_CONFIG(ch_service_config, field, name, type, fallback, doc)
static const struct ch_config_key common_keys[] = {
    KEY(listen, "listen", CH_CONFIG_STRING, "127.0.0.1:0",
        "address of the RPC server; port 0: any free one"),
    KEY(front, "front", CH_CONFIG_STRING, "", "address of the client endpoint; empty: none"),
    KEY(tls_certificate, "tls-certificate", CH_CONFIG_STRING, "",
        "server certificate (PEM), reloaded when it changes; empty: no TLS"),
    KEY(tls_key, "tls-key", CH_CONFIG_STRING, "", "private key of that certificate (PEM)"),
    KEY(client_keys, "client-keys", CH_CONFIG_BOOL, "false",
        "require clients to have credentials, which strata credentials create issues"),
    CH_CONFIG_LIVE(ch_service_config, allow_host, "allow-host", CH_CONFIG_STRING, "",
                   "more host names by which HTTP clients may call the client endpoint, with "
                   "commas between them"),
    CH_CONFIG_LIVE(ch_service_config, allow_origin, "allow-origin", CH_CONFIG_STRING, "",
                   "origins (http://host:port) whose web pages may call the Datastore endpoint, "
                   "with commas between them"),
    KEY(admin, "admin", CH_CONFIG_STRING, "127.0.0.1:0",
        "address of the admin pages, which take only the first address of a name; empty: none"),
    KEY(names, "names", CH_CONFIG_STRING, "",
        "the name service (clustermasters), host:port,...; empty: none"),
    KEY(cell, "cell", CH_CONFIG_STRING, "local", "name of the cluster"),
    KEY(task, "task", CH_CONFIG_STRING, "", "this task's name, such as tabletserver/2"),
    KEY(zones, "zones", CH_CONFIG_STRING, "", "file that lists all zones; empty: one zone"),
    KEY(zone, "zone", CH_CONFIG_STRING, "zone-a", "this task's zone"),
    KEY(machine, "machine", CH_CONFIG_STRING, "", "this task's machine"),
    KEY(data_dir, "data-dir", CH_CONFIG_STRING, "", "data directory; created if missing"),
    CH_CONFIG_LIVE(ch_service_config, log_level, "log-level", CH_CONFIG_STRING, "info",
                   "lowest level that is logged: debug, info, warn, error"),
    CH_CONFIG_LIVE(ch_service_config, trace.on, "trace", CH_CONFIG_BOOL, "true", "trace requests"),
    { "trace-sample", CH_CONFIG_INT, offsetof(struct ch_service_config, trace.sample), "1000",
      "keep one trace in this many, besides slow and failed ones; 0: none", 0, INT32_MAX, true },
    CH_CONFIG_LIVE(ch_service_config, trace.slow, "trace-slow", CH_CONFIG_DURATION, "100ms",
                   "keep the traces of requests that take this long"),
    CH_CONFIG_LIVE(ch_service_config, trace_collector, "trace-collector", CH_CONFIG_STRING, "",
                   "host:port that receives kept traces by OTLP over plain gRPC"),
    KEY(port_file, "port-file", CH_CONFIG_STRING, "",
        "file to which the daemon writes its RPC, admin and client addresses when it is ready"),
    KEY(run, "run", CH_CONFIG_STRING, "",
        "id that the agent gives to this start of the task, so that its name service sessions end "
        "when the process exits"),
    { "background-yield", CH_CONFIG_INT, offsetof(struct ch_service_config, background_yield), "60",
      "how far imports, exports, index builds and backups yield to clients, up to 100; 0: not at "
      "all",
      0, 100, true },
    CH_CONFIG_LIVE(ch_service_config, usage, "usage", CH_CONFIG_BOOL, "true",
                   "count each project's usage"),
    CH_CONFIG_LIVE(ch_service_config, probe_machines, "probe-machines", CH_CONFIG_BOOL, "true",
                   "agents probe links and disks, so that work leaves a degraded machine"),
    KEY(faults, "faults", CH_CONFIG_BOOL, "false",
        "allow fault injection through /faultz, for tests"),
};

static void service_free(void *ext)
{
    struct ch__service *service = ext;
    base_status_free(&service->failure);
    base_arena_free(&service->arena);
    ch__sampler_free(service->sampler);
    free(service);
}

static void tables_fill(const struct ch_service_def *def, struct ch_config_table tables[CH__TABLES])
{
    tables[0] =
        (struct ch_config_table){ common_keys, sizeof(common_keys) / sizeof(common_keys[0]) };
    tables[1] = def->config;
}

static struct ch__service *service_new(struct ch_env *env, const struct ch_service_def *def)
{
    BASE_ASSERT(!env->ext[CH_EXT_SERVICE]);
    struct ch__service *service = ch__env_ext(env, CH_EXT_SERVICE, sizeof(*service), service_free);
    service->env = env;
    env->background_yield = &service->common.background_yield;
    service->def = def;
    service->begun = ch_now(env);
    service->sampler = ch__sampler_new(env);
    tables_fill(def, service->tables);
    service->configs[0] = &service->common;
    service->configs[1] =
        base_arena_calloc(&service->arena, 1, def->config_size ? def->config_size : 1);
    ch_gate_init(&service->gate, env, "service");
    return service;
}

/* ---- failing ---- */

/* The first failure is the reason; later ones are only logged. */
static void service_failed(struct ch__service *service, struct base_status why)
{
    ch_error(service->env, "%s stops: %s", service->def->name, base_status_text(&why));
    if (base_failed(service->failure))
        base_status_free(&why);
    else
        service->failure = why;
    ch_env_stop_main(service->env);
}

void ch_service_fail(struct ch_env *env, struct base_status why)
{
    struct ch__service *service = env->ext[CH_EXT_SERVICE];
    BASE_ASSERT(service && base_failed(why));
    service_failed(service, why);
}

/* ---- configuration that changes ---- */

static struct base_status log_level_set(struct ch__service *service)
{
    enum ch_log_level level;
    if (!ch__log_level_parse(service->common.log_level, &level))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--log-level is \"%s\", must be debug, info, warn or error",
                                service->common.log_level);
    ch_log_set(service->env, service->def->name, level);
    return BASE_STATUS_OK;
}

/* The HTTP server's thread must never see a list that is refused, so it has pointers of its own.
 * The texts stay in the arena (config_live.c, 3). */
static struct base_status allowed_set(struct ch__service *service)
{
    const struct ch_service_config *common = &service->common;
    BASE_TRY(ch_http_hosts_check(common->allow_host));
    BASE_TRY(ch_http_origins_check(common->allow_origin));
    __atomic_store_n(&service->allowed.hosts, common->allow_host, __ATOMIC_RELEASE);
    __atomic_store_n(&service->allowed.origins, common->allow_origin, __ATOMIC_RELEASE);
    return BASE_STATUS_OK;
}

static struct base_status config_changed(void *self, const struct ch_config_key *key)
{
    struct ch__service *service = self;
    bool common = (uintptr_t)key - (uintptr_t)common_keys < sizeof(common_keys);
    struct base_buf value = { 0 };
    struct base_status status = BASE_STATUS_OK;
    if (strcmp(key->name, "trace-collector") == 0)
        status = ch__export_start(service);
    else if (strcmp(key->name, "allow-host") == 0 || strcmp(key->name, "allow-origin") == 0)
        status = allowed_set(service);
    else if (common)
        status = log_level_set(service);
    ch__config_value(key, service->configs[!common], &value);
    if (!base_failed(status))
        ch_info(service->env, "--%s is now %.*s", key->name, BASE_FMT(base_buf_bytes(&value)));
    base_buf_free(&value);
    return status;
}

static void config_skipped(void *self, const struct ch_config_key *key)
{
    struct ch__service *service = self;
    ch_warn(service->env, "--%s has changed; restart the process to apply it", key->name);
}

static void reload(struct ch_env *env)
{
    struct ch__service *service = env->ext[CH_EXT_SERVICE];
    size_t changes;
    struct base_status status = ch__config_reload(&service->live, config_skipped, &changes);
    if (base_failed(status))
        ch_error(env, "SIGHUP: %s", base_status_text(&status));
    else
        ch_info(env, "SIGHUP: %s read again, %zu changes",
                service->live.origin.file ? service->live.origin.file : "no --config", changes);
    base_status_free(&status);
    ch__settings_apply(service);
}

static struct base_status config_read(struct ch__service *service, int argc, char **argv)
{
    service->config_sizes[0] = sizeof(service->common);
    service->config_sizes[1] = service->def->config_size;
    service->live = (struct ch__config_live){ .tables = service->tables,
                                              .table_count = CH__TABLES,
                                              .configs = service->configs,
                                              .sizes = service->config_sizes,
                                              .arena = &service->arena,
                                              .argc = argc,
                                              .argv = argv,
                                              .changed = config_changed,
                                              .self = service };
    return ch__config_parse(service->tables, CH__TABLES, service->configs, argc, argv,
                            &service->arena, &service->live.origin);
}

/* ---- starting ---- */

static CH_WAITS struct base_status tools_start(struct ch__service *service)
{
    struct ch_env *env = service->env;
    const struct ch_service_config *common = &service->common;
    const char *faults = env->simulated ? NULL : getenv("STRATA_FAULTS");
    struct base_status status = log_level_set(service);
    if (!base_failed(status) && faults && *faults)
        status = base_status_wrap(ch__fault_set_all(env, faults), "STRATA_FAULTS");
    ch__trace_setup(env,
                    base_arena_printf(&service->arena, "/%s/%s", common->cell,
                                      *common->task ? common->task : service->def->name),
                    &common->trace);
    if (!base_failed(status))
        status = ch__export_start(service);
    if (!base_failed(status))
        status = allowed_set(service);
    if (!base_failed(status) && *common->data_dir)
        status = base_status_wrap(ch_dir_make(env, common->data_dir), "--data-dir");
    return status;
}

/* ---- the front door ---- */

static struct base_status front_check(const struct ch_service_config *common)
{
    if (!*common->front || ch_net_names_loopback(common->front) ||
        (*common->tls_certificate && common->client_keys))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "--front %s: everybody who reaches this address could read and change all "
        "data. It needs --tls-certificate, --tls-key and --client-keys",
        common->front);
}

static struct base_status key_check(void *self, const char *authorization, struct ch_key *key)
{
    return ch_keys_check(self, authorization, key);
}

static bool key_is_valid(void *self, const char *id)
{
    return ch_keys_is_valid(self, id);
}

/* HTTP at the front door. Some clients first exchange what they have signed for a token. */
static CH_WAITS void http_handle(void *self, const struct ch_http_request *request,
                                 struct ch_http_reply *reply)
{
    struct ch__service *service = self;
    if (!service->keys || strcmp(request->path, "/token") != 0) {
        service->inner.handle(service->inner.self, request, reply);
        return;
    }
    ch_keys_exchange(service->keys, request, reply);
    if (reply->code == 400)
        ch_audit_refusal(service->env,
                         &(struct ch_audit_call){
                             .peer = request->peer, .action = "POST", .resource = "/token" },
                         BASE_UNAUTHENTICATED, "no valid assertion was offered for a token");
}

static CH_WAITS void http_make(struct ch__service *service)
{
    if (!service->def->http_handler)
        return;
    service->inner = service->http = service->def->http_handler(service->self);
    service->http.handle = http_handle;
    service->http.self = service;
    service->http.any_host = *service->common.tls_certificate;
    service->http.allowed = *service->common.front ? &service->allowed : NULL;
}

/* Only the servers of an API have a readiness probe. The simulator has no connections. */
static struct base_status rebalancer_start(struct ch__service *service)
{
    const char *cell = service->common.cell, *task = service->common.task;
    struct base_arena *arena = &service->arena;
    if (!service->server->readiness.probe || !service->naming || !*task ||
        service->env->simulated || getenv(CH_EMULATOR))
        return BASE_STATUS_OK;
    struct ch__rebalancer *rebalancer = BASE_NEW(arena, struct ch__rebalancer);
    rebalancer->server = service->server;
    rebalancer->naming = service->naming;
    rebalancer->job_name =
        base_arena_printf(arena, "/%s/%.*s", cell, (int)strcspn(task, "/"), task);
    rebalancer->scaling_name = base_arena_printf(arena, CH_SCALING_STATE_NAME, cell);
    return ch__rebalancer_start(rebalancer, &service->gate);
}

static struct base_status server_make(struct ch__service *service)
{
    const struct ch_service_config *common = &service->common;
    const char *limit = service->env->simulated ? NULL : getenv("STRATA_MEMORY_LIMIT");
    bool http = service->def->http_handler && (*common->front || !service->def->http_needs_front);
    BASE_TRY(front_check(common));
    struct ch_server_options options = {
        .program = service->def->name,
        .address = common->listen,
        .front = common->front,
        .message_bytes_max = service->def->message_bytes_max,
        .http = http ? &service->http : NULL,
        .tls_certificate = *common->tls_certificate ? common->tls_certificate : NULL,
        .tls_key = *common->tls_key ? common->tls_key : NULL,
        .memory_limit = limit ? strtoull(limit, NULL, 10) : 0,
    };
    if (*common->names) {
        service->naming = ch_naming_new(service->env, common->names);
        ch_naming_set_owner(service->naming,
                            base_arena_printf(&service->arena, "%s%s%s", common->task,
                                              *common->run ? "#" : "", common->run));
        if (*common->zones)
            ch_naming_set_zones(service->naming, common->cell, common->zones);
    }
    BASE_TRY(ch_server_new(service->env, &options, &service->server));
    service->server->read_memory.allowance_max =
        ch_sim_threshold(service->env, "rpc bytes of an allowance", 256, SIZE_MAX);
    if (!common->client_keys)
        return BASE_STATUS_OK;
    if (!service->naming)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--client-keys: the keys are in the name service; --names is missing");
    service->keys = ch_keys_new(service->env, service->naming, common->cell);
    ch_server_guard(service->server, &(struct ch_guard){ key_check, service->keys, key_is_valid });
    return BASE_STATUS_OK;
}

/* Starts the server, and the audit of its calls. A clustermaster has no --names, and finds the
 * leader by asking itself. */
static CH_WAITS struct base_status server_start(struct ch__service *service)
{
    struct ch_env *env = service->env;
    const char *name = *service->common.task ? service->common.task : service->def->name;
    if (service->naming && !env->simulated)
        BASE_TRY(ch_audit_start(env, ch_naming_masters(service->naming), name));
    BASE_TRY(ch_server_start(service->server));
    if (service->naming || env->simulated ||
        !ch__server_find(service->server, "/strata.chassis.v1.Audit/Append"))
        return BASE_STATUS_OK;
    service->own_group = ch_leader_new(env, ch_server_address(service->server), NULL);
    return ch_audit_start(env, service->own_group, name);
}

static CH_WAITS struct base_status service_start(struct ch__service *service)
{
    const struct ch_service_start start = {
        .env = service->env,
        .common = &service->common,
        .config = service->configs[1],
        .naming = service->naming,
        .server = service->server,
    };
    struct base_status status = service->def->start(&start, &service->self);
    if (base_failed(status))
        return base_status_wrap(status, "start");
    service->started = true;
    http_make(service);
    if (!service->env->simulated) /* the pages read /proc */
        ch__admin_register(service);
    ch__traces_register(service->server);
    ch__query_report_register(service->server);
    BASE_TRY(ch__meter_start(service));
    BASE_TRY(rebalancer_start(service));
    status = server_start(service);
    if (base_failed(status) || service->env->simulated || !*service->common.admin)
        return status;
    struct ch_http_handler admin = ch__admin_handler(service);
    return base_status_wrap(
        ch_http_start(service->env, service->common.admin, &admin, &service->admin), "--admin");
}

/* Writes "listen\nadmin\nfront\n"; a missing address is an empty line. */
static CH_WAITS struct base_status port_file_write(struct ch__service *service)
{
    if (!*service->common.port_file)
        return BASE_STATUS_OK;
    struct base_buf text = { 0 };
    base_buf_printf(&text, "%s\n%s\n%s\n", ch_server_address(service->server),
                    service->admin ? ch_http_address(service->admin) : "",
                    ch_server_front(service->server));
    struct base_status status =
        ch_file_write_all(service->env, service->common.port_file, base_buf_bytes(&text));
    base_buf_free(&text);
    return base_status_wrap(status, "--port-file");
}

/* In a local cluster a task's HOST:PORT only names its Unix socket, and refuses TCP. */
static void addresses_log(const struct ch__service *service)
{
    const char *address = ch_server_address(service->server);
    const char *admin = service->admin ? ch_http_address(service->admin) : "none";
    char uri[CH__SOCKET_URI_MAX];
    if (service->server->held_port >= 0 && ch__door_uri(address, uri))
        ch_info(service->env, "%s listens on %s (not on TCP), admin %s", service->def->name, uri,
                admin);
    else
        ch_info(service->env, "%s listens on %s, admin %s", service->def->name, address, admin);
}

static CH_WAITS struct base_status service_up(struct ch__service *service)
{
    BASE_TRY(ch__time_follow(service));
    BASE_TRY(ch__level_follow(service));
    /* The settings admit further callers of a client endpoint. A clusteragent does not wait for
     * them, because a recovery calls it while no clustermaster leads. */
    if (*service->common.front && !service->def->reports_clock)
        BASE_TRY(ch__settings_wait(service));
    struct base_status status = service_start(service);
    if (base_failed(status))
        return status;
    addresses_log(service);
    if (service->def->serve)
        status = base_status_wrap(service->def->serve(service->self), "serve");
    else
        ch_server_set_serving(service->server, true);
    return base_failed(status) ? status : port_file_write(service);
}

static void up_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct base_status status = service_up(service);
    if (!base_failed(status))
        service->up = true;
    else if (ch_cancelled() && !base_failed(service->failure))
        base_status_free(&status); /* asked to stop while it was starting */
    else
        service_failed(service, status);
}

/* ---- stopping ---- */

static void down_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch__service *service = arg;
    struct ch_env *env = service->env;
    struct ch_server *server = service->server;
    if (server) {
        ch_server_set_serving(server, false);
        /* A load balancer will soon cut the connections. Without one, clients may have no other
         * endpoint, and are served for as long as possible. */
        if (ch_now(env) < server->readiness.passing_until)
            ch_server_dismiss_clients(server);
        if (service->up && service->def->retire)
            service->def->retire(service->self);
        if (service->own_group)
            ch_audit_flush(env);
        ch__server_halt(server, ch_in(env, CH_SERVICE_DRAIN_MS * CH_MS));
        service->server = NULL;
    }
    ch_audit_stop(env);
    if (service->own_group)
        ch_leader_free(service->own_group);
    if (service->started && service->def->stop)
        service->def->stop(service->self);
    service->started = false;
    if (server) /* only now, because the service's fibers use it until they have stopped */
        ch__server_free(server);
    if (service->admin)
        ch_http_stop(service->admin);
    service->admin = NULL;
    ch__meter_stop(service);
    ch_keys_free(service->keys);
    service->keys = NULL;
    if (service->naming)
        ch_naming_free(service->naming);
    service->naming = NULL;
}

/* Runs fn on a fiber that the main fiber's cancellation does not touch, and waits for its end. */
static CH_WAITS void run_apart(struct ch__service *service, const char *name, ch_fiber_fn *fn)
{
    struct ch_gate gate;
    ch_gate_init(&gate, service->env, name);
    struct base_status status = ch_gate_spawn(&gate, name, fn, service);
    if (base_failed(status)) {
        base_status_free(&status);
        fn(service); /* no fiber is free: run it here, cancelled or not */
        return;
    }
    ch_gate_join_always(&gate);
}

/* ---- the main fiber ---- */

static CH_WAITS int service_main(struct ch__service *service)
{
    struct ch_env *env = service->env;
    struct base_status status = tools_start(service);
    if (!base_failed(status))
        status = server_make(service);
    if (!base_failed(status))
        status = ch__settings_follow(service);
    if (!base_failed(status))
        status = ch_gate_spawn(&service->gate, "start", up_fiber, service);
    if (base_failed(status))
        service_failed(service, status);
    /* Only a cancellation ends this: by SIGTERM, ch_service_fail or a failed start. */
    enum ch_outcome outcome = CH_OK;
    while (outcome != CH_CANCELLED)
        outcome = ch_sleep_until(env, CH_NEVER);
    ch_gate_stop(&service->gate);
    ch_info(env, "%s stops", service->def->name);
    run_apart(service, "stop", down_fiber);
    return base_failed(service->failure) ? EXIT_FAILED : 0;
}

/* Tells a person of a failure; a simulated node has only the log. */
static void say(struct ch_env *env, const char *name, const struct base_status *status)
{
    if (!env->simulated)
        fprintf(stderr, "%s: %s\n", name, base_status_text(status));
}

int ch_service_main(struct ch_env *env, void *service_args)
{
    const struct ch_service_args *args = service_args;
    struct ch__service *service = service_new(env, args->def);
    struct base_status status = config_read(service, args->argc, args->argv);
    int exit_value = EXIT_USAGE;
    if (base_failed(status)) {
        say(env, args->def->name, &status);
        base_status_free(&status);
    } else {
        env->reload = reload;
        exit_value = service_main(service);
        env->reload = NULL;
        if (base_failed(service->failure)) {
            if (!env->simulated)
                ch__log_flush(env);
            say(env, args->def->name, &service->failure);
        }
    }
    return exit_value;
}

int ch_service_run(const struct ch_service_def *def, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            struct ch_config_table tables[CH__TABLES];
            struct base_buf text = { 0 };
            tables_fill(def, tables);
            ch_config_help(tables, CH__TABLES, def->name, def->about, &text);
            fwrite(text.data, 1, text.len, stdout);
            base_buf_free(&text);
            return 0;
        }
        if (strcmp(argv[i], "--version") == 0) {
            printf("%s %s\n", def->name, ch_version());
            return 0;
        }
    }
    struct ch_service_args args = { def, argc, argv };
    return ch_env_run(ch_service_main, &args);
}
