/* cli.h: what the subcommands of `strata` share. Private to cli. A subcommand is a function on the
 * main fiber of a real env; it returns the exit value. Its cell is in the folder cli->dir. */
#ifndef CLI_CLI_H
#define CLI_CLI_H

#include <stdio.h>

#include "base/arena.h"
#include "chassis/env.h"
#include "chassis/leader.h"
#include "chassis/roster.h"
#include "command/command.h"
#include "output/output.h"
#include "clustermgr/local.h"
#include "strata/clustermgr/v1/agent.strata.h"
#include "strata/clustermgr/v1/cell.strata.h"
#include "strata/chassis/v1/names.strata.h"

#define CLI_PB(Type) Strata__Clustermgr__V1__##Type
#define CLI_NAMES_PB(Type) Strata__Chassis__V1__##Type
#define CLI_NEW(arena, Type, lower) \
    CH_MESSAGE(arena, Strata__Clustermgr__V1__##Type, strata__clustermgr__v1__##lower)
#define CLI_TASK(STATE) STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_##STATE
#define CLI_MACHINE(MODE) STRATA__CLUSTERMGR__V1__MACHINE_MODE__MACHINE_##MODE

/* Where an installed machine has its cluster. */
#define CLI_INSTALLED_DIR "/var/lib/strata"

enum {
    CLI_MACHINES_MAX = CLU_LOCAL_MACHINES_MAX,
    CLI_MASTERS_MAX = CLU_MASTERS_MAX,
    CLI_ZONES_MAX = 9,
    CLI_FRONT_DATASTORE = 0,
    CLI_FRONT_BIGTABLE = 1,
    CLI_FRONT_CONSOLE = 2, /* the front doors before it are for clients */
    CLI_FRONTS = CLU_ENDPOINTS,
    CLI_CALL_MS = 5000
};

struct cli {
    struct ch_env *env;
    struct base_arena arena;
    char *dir;       /* of the cell; absolute */
    char *given_dir; /* as it was asked for: perhaps one that holds several zones */
    char *bin_dir;   /* where this program is */
    struct clu_cluster cell;
    bool cell_there; /* cell.json was there */
    bool as_machine; /* in a fleet: DIR/admin is not used */
    bool json;       /* --json was given, so stdout gets nothing else */
    bool polls;      /* cli_call keeps its connections, because the same questions come again */
    struct ch_leader *master;
    struct console_cell *observed;
    struct {
        /* Of an emulator that is ready, else NULL. So is an endpoint that it does not serve. */
        const char *project, *endpoints[CLI_FRONTS];
        struct ch_process *init; /* in the emulator's own process */
    } emulator;
};

/* The cluster's directory for the functions of clustermgr/local.h. It borrows from `cli`. */
struct clu_dir cli_dir(struct cli *cli);
/* NOT_FOUND when there is no cell. */
struct base_status cli_cell_load(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_cell_save(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* sockets.c: makes the directory of the cluster's sockets. */
struct base_status cli_sockets_make(struct cli *cli) BASE_MUST_CHECK;
/* Whether the cell is on several computers, or can be. _need says so on stderr when it is not. */
bool cli_is_fleet(struct cli *cli);
bool cli_fleet_need(struct cli *cli);
/* In a fleet: whether this command is an administrator's, and the folder of its credentials. */
bool cli_is_admin(struct cli *cli);
const char *cli_credentials_dir(struct cli *cli);
/* Whether they are a read-only administrator's. It is the servers that refuse its changes. */
bool cli_is_viewer(struct cli *cli) CH_WAITS;
/* Has the next call connect anew, with the credentials that DIR has then. */
void cli_reconnect(struct cli *cli) CH_WAITS;
/* Loads the cell of another folder. The command is about that one from now on. */
struct base_status cli_cell_enter(struct cli *cli, const char *dir) CH_WAITS BASE_MUST_CHECK;
/* Gets an administrator's roster anew, and a certificate when one is due. Loads the cell again. */
struct base_status cli_cell_refresh(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
const char *cli_path(struct cli *cli, const char *name); /* DIR/name */
/* Notes in DIR of a recovery that has not finished (recover/plan.h). */
#define CLI_RECOVERY_STOPPED "recovery.stopped"
#define CLI_RECOVERY_STARTED "recovery.started"
/* From here on all new files are private too. Refuses a folder of another user. */
struct base_status cli_private_dir_make(struct cli *cli, const char *path) CH_WAITS BASE_MUST_CHECK;
/* Renames a folder that is no longer used to FOLDER.removed-TIME. */
struct base_status cli_put_aside(struct cli *cli, const char *folder) CH_WAITS BASE_MUST_CHECK;
/* Loads the cell's file. When there is none it says so and returns false: return CLI_USAGE. */
bool cli_cell_need(struct cli *cli) CH_WAITS;
/* The same without asking a fleet for its roster. */
bool cli_cell_need_here(struct cli *cli) CH_WAITS;
/* "127.0.0.1:7340"; those of all clustermasters, with commas between. */
const char *cli_master_address(struct cli *cli, const char *machine);
const char *cli_master_addresses(struct cli *cli);
bool cli_has_master(const struct cli *cli, const char *machine);
const struct clu_cluster_machine *cli_machine_find(struct cli *cli, const char *name);
const char *cli_front_address(struct cli *cli, const struct clu_endpoint *front);

/* Refreshes the administrator's roster. When the cell has locked the administrator out, it says so.
 * Then a machine's command goes on with the machine's rights, and for a context it returns
 * false. */
bool cli_admin_check(struct cli *cli) CH_WAITS;
/* Says so on stderr if this host is a machine whose certificate is not valid now. */
void cli_expired_say(struct cli *cli) CH_WAITS;
/* Has this command use the machine's credentials from now on, or DIR/admin again. */
void cli_act_as_machine(struct cli *cli, bool as_machine) CH_WAITS;
/* Tells the other zones of this cell's clustermasters, when they have changed. */
struct base_status cli_zone_renew(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* Writes the file that lists all zones. */
struct ch_zone;
struct base_status cli_zones_write(struct cli *cli, const char *path, const struct ch_zone *zones,
                                   size_t count) CH_WAITS BASE_MUST_CHECK;

/* ---- contexts.c ---- */
/* The folder of a context, or of the one in use (NULL). NULL: there is no such context. */
const char *cli_context_dir(struct cli *cli, const char *name);
/* A path below ~/.config/strata, and the directory that a context has or would have there. */
const char *cli_config_path(struct cli *cli, const char *name);
const char *cli_context_path(struct cli *cli, const char *name);
bool cli_context_name_is_good(const char *name);

/* ---- talking to the cell (rpc.c) ---- */
/* The path of the file that lists all zones. "": a local cluster has no zones. */
const char *cli_zones_file(struct cli *cli);
/* The cell for the questions of console/. Lent until the command enters another cell. */
struct console_cell *cli_observed(struct cli *cli);
/* The address of the job `console`, or how to get a console without it. */
const char *cli_console_text(struct cli *cli) CH_WAITS;
/* Closes all connections to the cell. */
void cli_disconnect(struct cli *cli) CH_WAITS;
/* Where a remark beside the result goes: stdout, but stderr with --json. */
FILE *cli_remarks(const struct cli *cli);
/* Prints a message as indented JSON. Returns the exit value. */
int cli_json_print(struct cli *cli, const void *message);
/* One call to the leading clustermaster; method: an index of the Cell service. `reply` lives in
 * cli->arena. */
struct base_status cli_cell_call(struct cli *cli, int method, const void *request,
                                 int64_t timeout_ms, void *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_names_call(struct cli *cli, int method, const void *request,
                                  int64_t timeout_ms, void *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_master_call(struct cli *cli, const struct ch_method *method,
                                   const void *request, int64_t timeout_ms,
                                   void *reply) CH_WAITS BASE_MUST_CHECK;
/* Records the command and its arguments, which must hold no secret, in the audit log. */
void cli_announce(struct cli *cli, const struct cli_args *args) CH_WAITS;
void cli_announce_within(struct cli *cli, const struct cli_args *args, int64_t timeout_ms) CH_WAITS;
/* The node at a path and all below it. _get: *value is empty when there is none. */
struct base_status cli_names_list(struct cli *cli, const char *path,
                                  CLI_NAMES_PB(ListReply) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_name_get(struct cli *cli, const char *path,
                                struct base_bytes *value) CH_WAITS BASE_MUST_CHECK;
/* Write and delete a node of the names, whatever its version. */
struct base_status cli_name_set(struct cli *cli, const char *path,
                                struct base_bytes value) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_name_delete(struct cli *cli, const char *path) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_machines_list(struct cli *cli, int64_t timeout_ms,
                                     CLI_PB(ListMachinesReply) * *reply) CH_WAITS BASE_MUST_CHECK;
/* NULL: there is none of that name, or no reply. */
const CLI_PB(Machine) * cli_machine_of(const CLI_PB(ListMachinesReply) * reply, const char *name);
/* "open", "draining", … */
const char *cli_machine_mode(struct cli *cli, const CLI_PB(Machine) * machine);
/* Sleeps between two looks. False: the deadline has passed, or the command was interrupted. */
bool cli_poll(struct cli *cli, int64_t ms, ch_time deadline) CH_WAITS;
/* One try at the process with this address. */
struct base_status cli_call(struct cli *cli, const char *address, const struct ch_method *method,
                            const void *request, int64_t timeout_ms,
                            void *reply) CH_WAITS BASE_MUST_CHECK;
/* Repeats a call that did not arrive, because an init restarts its agent at once. */
struct base_status cli_agent_call(struct cli *cli, const char *address, int method,
                                  const void *request, int64_t timeout_ms,
                                  void *reply) CH_WAITS BASE_MUST_CHECK;
/* Whether the task at an address is healthy, even if it does not reach the rest of its cluster. */
bool cli_serving(struct cli *cli, const char *address) CH_WAITS;
/* Why no blockserver can be spared now. NULL: one can, or the cell is too small ever to. */
const char *cli_replicas_missing(struct cli *cli, const CLI_PB(ListTasksReply) * tasks) CH_WAITS;
/* How many blocks may be unreadable without the machine, at most. -1: nobody says. */
int64_t cli_blocks_at_stake(struct cli *cli, const char *machine) CH_WAITS;
/* How many blocks still need the disks of a machine that is being drained. -1: nobody says. */
int64_t cli_blocks_left(struct cli *cli, const char *machine) CH_WAITS;
/* The address of a machine's agent. */
struct base_status cli_agent_address(struct cli *cli, struct base_bytes machine,
                                     const char **address) CH_WAITS BASE_MUST_CHECK;
/* Takes "job/3" or "job" (task 0). Anything else: false, with a message on stderr. */
bool cli_task_parse(struct cli *cli, const char *text, const char **job, uint32_t *index);
/* The same, but "job" is its first task: a drain may have removed task 0. */
bool cli_task_choose(struct cli *cli, const char *text, const char **job, uint32_t *index) CH_WAITS;
/* The tasks of a job. "": of all. */
struct base_status cli_tasks_list(struct cli *cli, const char *job,
                                  CLI_PB(ListTasksReply) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_task_find(struct cli *cli, const char *job, uint32_t index,
                                 CLI_PB(Task) * *task) CH_WAITS BASE_MUST_CHECK;
/* Prints "strata: <text>", with a hint where one helps. Frees the status, returns CLI_FAILED. */
int cli_fail(struct cli *cli, struct base_status status);
/* The same for a failure; CLI_OK for success. */
int cli_exit(struct cli *cli, struct base_status status);
/* Whether a cell on this computer has no process. Says so on stderr. */
bool cli_stopped_say(struct cli *cli);
/* Says so if a clustermaster refuses this machine, to which the cell then looks dead. */
void cli_forgotten_say(struct cli *cli) CH_WAITS;
/* The value of --project, or without one that of the environment, or "strata". */
const char *cli_project(const char *flag);
const char *cli_str(struct cli *cli, ProtobufCBinaryData data);

/* ---- processes of the cell (processes.c), found by their environment ---- */
/* Signals those of a role ("": all). Returns how many. */
size_t cli_signal(struct cli *cli, const char *machine, const char *role, int signal);
/* Waits until none of the role is left; false at the deadline. */
bool cli_wait_gone(struct cli *cli, const char *machine, const char *role,
                   int64_t timeout_ms) CH_WAITS;
bool cli_init_alive(struct cli *cli, const char *machine);

/* ---- jobs (jobs.c) ---- */
struct base_status cli_job_submit(struct cli *cli, CLI_PB(JobSpec) * spec) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_job_kill(struct cli *cli, const char *name) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_job_get(struct cli *cli, const char *name,
                               CLI_PB(JobSpec) * *spec) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_jobs_get(struct cli *cli,
                                CLI_PB(ListJobsReply) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_job_update(struct cli *cli, CLI_PB(JobSpec) * spec) CH_WAITS BASE_MUST_CHECK;

/* ---- ports and locks (ports.c) ---- */
/* PERMISSION_DENIED says how root lets this user listen at so low a port. */
struct base_status cli_port_allowed(int port) BASE_MUST_CHECK;
/* Says why no port of this host can be bound. */
struct base_status cli_host_allowed(const char *host) BASE_MUST_CHECK;
bool cli_is_loopback(const char *host);
bool cli_port_free(const char *host, int port);
/* Returns a free port that no cell has chosen lately, or 0. The lock is that of cli_ports_lock. */
int cli_port_any(const char *host, struct ch_file *lock) CH_WAITS;
/* Held from the choice of ports until the clustermasters listen, by one cell of this user at a
 * time. NULL: could not be taken; go on without it. */
struct ch_file *cli_ports_lock(struct cli *cli) CH_WAITS;
/* Waits some seconds for the lock of a file, which is made when missing. NULL: not taken. */
struct ch_file *cli_file_lock(struct cli *cli, const char *path) CH_WAITS;
/* Takes DIR/lock: one command at a time changes the cell. */
struct base_status cli_lock(struct cli *cli, struct ch_file **lock) CH_WAITS BASE_MUST_CHECK;

/* ---- starting machines (init.c) ---- */
struct base_status cli_machine_start(
    struct cli *cli, const struct clu_cluster_machine *machine) CH_WAITS BASE_MUST_CHECK;
/* Restarts the machine's init, agent and clustermaster, as the cell's file now says. Tasks run
 * on. */
struct base_status cli_machine_renew(
    struct cli *cli, const struct clu_cluster_machine *machine) CH_WAITS BASE_MUST_CHECK;
const char *cli_machine_dir(struct cli *cli, const char *machine);
const char *cli_agent_dir(struct cli *cli, const char *machine);

/* ---- record.c: what the cell's names say about versions ---- */
struct cli_record {
    const char *settled; /* the version to go back to; "": there has been no upgrade */
    const char *next;    /* of an upgrade that is not finished; else "" */
    uint32_t level;      /* the cell's feature level */
    uint64_t revision;   /* of the name that holds the two versions */
};
struct base_status cli_record_read(struct cli *cli,
                                   struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
/* Writes the two versions. Each command does so first, and so takes over from any earlier one.
 * ABORTED, from both: another command has taken over. */
struct base_status cli_record_write(struct cli *cli,
                                    struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_record_check(struct cli *cli,
                                    const struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_level_write(struct cli *cli, uint32_t level) CH_WAITS BASE_MUST_CHECK;
/* Any name; "" and 0 when it is missing. The write fails if the name has changed since the read. */
struct base_status cli_name_read(struct cli *cli, const char *path, char **value,
                                 uint64_t *revision) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_name_write(struct cli *cli, const char *path, const char *value,
                                  uint64_t *revision) CH_WAITS BASE_MUST_CHECK;

/* ---- times.c; all are microseconds since 1970 ---- */
/* Takes "2026-12-24T18:30:00Z", the same with "+01:00" for "Z", or an age such as "90m". */
struct base_status cli_time_parse(struct cli *cli, const char *text, uint64_t *us) BASE_MUST_CHECK;
/* The first of these forms. */
const char *cli_time_text(struct cli *cli, uint64_t us);
/* "7d", "90m": in the largest unit that is exact. */
const char *cli_period_text(struct cli *cli, int64_t seconds);
#endif
