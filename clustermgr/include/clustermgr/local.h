/* clustermgr/local.h: what this host has of a cluster: its directory and its processes. It is for
 * the machine's init and for the command `strata`, and needs a real env.
 *
 *     DIR/cell.json                   the cluster's machines, clustermasters and ports
 *     DIR/credentials/, DIR/admin/    only in a cluster of several hosts (credentials.h)
 *     DIR/machine                     the name of the machine that this host's service runs
 *     DIR/machines/NAME/              a machine's data and logs
 *     DIR/machines/NAME/agent.yaml    its clusteragent's settings, if it has any
 *     DIR/sockets/                    the Unix sockets of the cluster's processes
 *
 * All that a function returns lives in the arena of its `struct clu_dir`. */
#ifndef CLUSTERMGR_LOCAL_H
#define CLUSTERMGR_LOCAL_H

#include "base/arena.h"
#include "chassis/env.h"
#include "chassis/roster.h"

/* ---- the directory ---- */

struct clu_dir {
    struct ch_env *env;
    struct base_arena *arena;
    const char *path; /* absolute */
    bool admin;       /* The caller uses DIR/admin, and not the machine's credentials. */
};

const char *clu_dir_path(const struct clu_dir *dir, const char *name); /* DIR/name */
const char *clu_dir_machine(const struct clu_dir *dir, const char *machine);
const char *clu_dir_machine_settings(const struct clu_dir *dir, const char *machine);
const char *clu_dir_credentials(const struct clu_dir *dir);
/* Whether the cluster is on several hosts, or can be. */
bool clu_dir_is_multi_host(const struct clu_dir *dir);
/* Makes a directory, unless it exists. From here on all new files are private. PERMISSION_DENIED:
 * the caller is root and the directory is another user's. */
struct base_status clu_private_dir_make(struct ch_env *env,
                                        const char *path) CH_WAITS BASE_MUST_CHECK;

/* ---- the cluster's configuration ---- */

enum {
    CLU_LOCAL_MACHINES_MAX = 64, /* on one host */
    CLU_MASTERS_MAX = 9,
    CLU_ENDPOINTS = 3 /* datastore, bigtable, console */
};
struct clu_cluster_machine {
    char *name, *address, *zone;
    uint64_t seat; /* on several hosts: chassis/roster.h */
};
struct clu_endpoint {
    const char *name;     /* "datastore" */
    const char *variable; /* "DATASTORE_EMULATOR_HOST" */
    int port;             /* 0: the cluster has no such endpoint */
};
/* What the command that created a cluster was asked for. It is kept until the cluster has its jobs,
 * so that any later `strata up` completes an interrupted first start with the same result. */
struct clu_first_start {
    bool is_pending;
    unsigned shards; /* 0: the default */
    bool enforce_indexes, allow_reset;
    const char *jobs_dir; /* absolute; NULL: the default */
};
struct clu_cluster {
    char *cell;          /* its name */
    int master_port;     /* of each clustermaster, at its machine's address */
    char *host;          /* of the endpoints, and of the first machine */
    char *zones;         /* the file that names all zones of the system; "": the cluster is alone */
    bool witness;        /* a zone without data: its txservers only vote and keep the log */
    bool emulator;       /* it belongs to `strata emulator`, and has one machine for good */
    const char *sockets; /* their directory, if an emulator has chosen it; else "" */
    /* The machines that have a clustermaster. While `founded` is false, the first one founds the
     * group. Once the cluster has answered, `founded` is true for good. */
    const char *masters[CLU_MASTERS_MAX];
    size_t master_count;
    bool founded;
    struct clu_first_start first_start;
    char *state; /* "etcd://...": where the state is kept; "": with the clustermasters */
    const char *state_owner;              /* consensus/etcd.h; "": none */
    uint64_t state_generation;            /* on several hosts: etcd_access.h */
    struct clu_cluster_machine *machines; /* with room for CLU_LOCAL_MACHINES_MAX at least */
    size_t machine_count;
    struct clu_endpoint fronts[CLU_ENDPOINTS];
    /* On several hosts. The machines and masters are then those of the roster. */
    struct ch_roster roster;
    const char *self;       /* the machine that this host is; "": none */
    const char *first_zone; /* of its system, until `strata cluster init` is through; then "" */
};

/* Reads cell.json and the roster. It also sets the environment variables by which this process and
 * its children reach the cluster, as clu_sockets_use does. NOT_FOUND: there is no cluster, and
 * *cluster has the defaults of a new one. DATA_LOSS: the file is damaged. */
struct base_status clu_cluster_load(const struct clu_dir *dir,
                                    struct clu_cluster *cluster) CH_WAITS BASE_MUST_CHECK;
/* Refuses a path that is not UTF-8. A new cluster's paths go into JSON and into its jobs'
 * arguments, which are text. */
struct base_status clu_path_check(const char *path) BASE_MUST_CHECK;
/* Writes cell.json, and makes the sockets' directory. */
struct base_status clu_cluster_save(const struct clu_dir *dir,
                                    const struct clu_cluster *cluster) CH_WAITS BASE_MUST_CHECK;
/* NULL: there is no machine of that name. */
const struct clu_cluster_machine *clu_cluster_machine(const struct clu_cluster *cluster,
                                                      const char *name);
bool clu_cluster_has_master(const struct clu_cluster *cluster, const char *machine);
/* The data directory of a clustermaster, below that of its machine. Each seat has one of its own,
 * because a member that left its group cannot come back. */
const char *clu_master_directory(uint64_t seat, struct base_arena *arena);
/* "127.0.0.1:7340"; the addresses of all clustermasters, with commas between. */
const char *clu_cluster_master_address(const struct clu_cluster *cluster, const char *machine,
                                       struct base_arena *arena);
const char *clu_cluster_master_addresses(const struct clu_cluster *cluster,
                                         struct base_arena *arena);

const char *clu_sockets_path(const struct clu_dir *dir, const struct clu_cluster *cluster);
/* Has this process and its children use the cluster's sockets and credentials. */
void clu_sockets_use(const struct clu_dir *dir, const struct clu_cluster *cluster);
/* FAILED_PRECONDITION: the sockets' directory exists, and other users can enter it. */
struct base_status clu_sockets_make(const struct clu_dir *dir,
                                    const struct clu_cluster *cluster) BASE_MUST_CHECK;

/* ---- the cluster's processes on this host, apart from the caller ----
 * `machine` NULL means all machines. `role` is "init", "trial", "service", "agent", "master" or
 * "task", and "" means all roles. */

/* Returns how many processes got the signal. */
size_t clu_processes_signal(const struct clu_dir *dir, const char *machine, const char *role,
                            int signal);
size_t clu_processes_count(const struct clu_dir *dir, const char *machine, const char *role);
/* Waits until none is left. False: the time is over, or the fiber is cancelled. */
bool clu_processes_wait_gone(const struct clu_dir *dir, const char *machine, const char *role,
                             int64_t timeout_ms) CH_WAITS;
/* Ends the processes with SIGTERM, unless `at_once`, and then with SIGKILL. Removes their cgroups.
 * False: a process is left. */
bool clu_processes_end(const struct clu_dir *dir, const char *machine, bool at_once) CH_WAITS;
/* Has the agents at these addresses stop their tasks, the last in the start order first. An agent
 * that does not answer is passed over. */
void clu_agents_drain(const struct clu_dir *dir, const char *const *agents, size_t count) CH_WAITS;

#endif
