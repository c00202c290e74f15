/* chassis/service.h: makes a daemon of the parts: configuration, logs, naming, RPC server, admin
 * port, signals. A service is a struct of functions, and its main() is one call. ch_service_main
 * runs the same functions in the simulator. */
#ifndef CHASSIS_SERVICE_H
#define CHASSIS_SERVICE_H

#include "chassis/config.h"
#include "chassis/env.h"
#include "chassis/http.h"
#include "chassis/log.h"
#include "chassis/naming.h"
#include "chassis/rpc_client.h"
#include "chassis/rpc_server.h"
#include "chassis/trace.h"

/* Keys that every service has. */
struct ch_service_config {
    char *listen; /* --listen 127.0.0.2:7001 */
    /* --front 127.0.0.1:8086: a front door, for clients outside the cell (rpc_server.h); "":
     * none. */
    char *front;
    /* --tls-certificate, --tls-key: of the RPC server, on all its addresses; "": plain. See
     * ch_server_options. */
    char *tls_certificate, *tls_key;
    bool client_keys; /* --client-keys: clients of the front door need a key (keys.h) */
    /* --allow-host, --allow-origin: for HTTP at the client endpoint. See ch_http_allowed. */
    char *allow_host, *allow_origin;
    char *admin; /* --admin 127.0.0.2:0; "" : none */
    char *names; /* --names host:port,…: the clustermaster's members; "" : none */
    char *cell;  /* --cell local: names are /<cell>/… */
    char *task;  /* --task tabletserver/2: this task's name below the cell */
    char *zones; /* --zones: the file that names all zones of the system; "": this cell is alone */
    char *zone;  /* --zone zone-a */
    char *machine;  /* --machine m1: the name of the machine it runs on; "": it has none */
    char *data_dir; /* --data-dir: made when missing */
    char *log_level, *trace_collector;
    struct ch_trace_settings trace;
    bool usage;               /* --usage: counts what each project uses (usage.h) */
    int64_t background_yield; /* background.h */
    bool probe_machines;      /* for the clusteragent (degraded.h) */
    bool faults;              /* --faults: a test cell; POST /faultz may set fault points */
    /* --port-file: gets "host:port\nadmin-host:port\nfront-host:port\n" as bound, in one step, once
     * serve() has returned; a missing address is an empty line. "": none. */
    char *port_file;
    /* --run: distinguishes this process from earlier ones of its task. Its naming sessions belong
     * to task#run. */
    char *run;
};

struct ch_service_start {
    struct ch_env *env;
    const struct ch_service_config *common;
    void *config;             /* the service's own, parsed */
    struct ch_naming *naming; /* NULL when --names is "" */
    struct ch_server *server; /* register handlers; it is started after start() returns OK */
};

struct ch_service_def {
    const char *name, *about;
    struct ch_config_table config; /* its own keys */
    size_t config_size;
    /* Registers handlers and starts background fibers in gates of its own. The functions below get
     * *self. */
    struct base_status (*start)(const struct ch_service_start *start, void **self) CH_WAITS_SLOT;
    /* Runs once the server listens: e.g. takes the lock, recovers, then calls
     * ch_server_set_serving. A failed status stops the process. NULL: serving at once. */
    struct base_status (*serve)(void *self) CH_WAITS_SLOT;
    /* Asked to stop, while RPCs are still answered and health says NOT_SERVING: hands its work over
     * to other processes, so that they need not find out that it is gone. Must limit its own time.
     * Only called when serve() returned OK. May be NULL. */
    void (*retire)(void *self) CH_WAITS_SLOT;
    /* Stops and frees everything. The RPC server has drained, and is freed afterwards. */
    void (*stop)(void *self) CH_WAITS_SLOT;
    size_t message_bytes_max; /* received by its RPC server; 0: the server's default */
    /* HTTP/1.1 for the front door; without one, for the port of --listen. NULL: the service
     * speaks only gRPC. */
    struct ch_http_handler (*http_handler)(void *self);
    bool http_needs_front; /* never at the port of --listen, which its peers call */
    /* The clusteragent: it tells the clustermaster its machine's clock (clock.h), and so does not
     * wait for the cluster's time before it starts. */
    bool reports_clock;
};

/* The whole of main(). Exit values: 0 stopped as asked, 1 failed (stderr and the log say why), 2
 * bad flags or file. SIGTERM cancels serve(). Then, on a fiber that is not cancelled, retire()
 * hands over, the RPC server drains (CH_SERVICE_DRAIN_MS) and stop() ends the rest. An agent kills
 * the process 10 s after SIGTERM, so the drain must end well before that. */
enum { CH_SERVICE_DRAIN_MS = 5000 };
int ch_service_run(const struct ch_service_def *def, int argc, char **argv);
/* The same on an env that exists already (a simulated node's main): argv-style flags, no
 * process-wide effects. */
struct ch_service_args {
    const struct ch_service_def *def;
    int argc;
    char **argv;
};
int ch_service_main(struct ch_env *env, void *service_args) CH_WAITS;
/* Ends the process from within (lost lock, dead disk): logs why, cancels the main fiber. Takes
 * `why`. */
void ch_service_fail(struct ch_env *env, struct base_status why);

#endif
