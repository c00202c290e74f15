/* cell.h: a whole cell in one process, from a seed: three machines, each with a clustermaster and
 * a clusteragent; what the clustermasters place on them (jobs/ of this repository): three
 * blockmasters and blockservers, a tabletmaster, three tabletservers and txservers, two
 * queryservers; and clients that speak google.datastore.v1. Nothing is a double: below the daemons
 * are the simulated network, disks and clock, and processes (chassis/process.h) that are simulated
 * nodes. Or each machine is a zone, and the three are one system.
 *
 * Files: cell_world.c (machines, their power and init), cell_jobs.c (what runs on them, by which
 * limits), cell_process.c (processes), cell_api.c and cell_entities.c (both public APIs as
 * functions), cell_clients.c (who calls what when), cell_faults.c (what goes wrong), the tests in
 * test_*.c; and the loads, each with its model and its checks: cell_bank.c, cell_items.c,
 * cell_lists.c, cell_registers.c, cell_rows.c, cell_tasks.c, cell_indexes.c, cell_wide.c,
 * cell_databases.c, cell_hot_lists.c, cell_counters.c, cell_past.c. answers.h has the parts of
 * test_answers.c, and restores.h those of test_restores.c. */
#ifndef CELL_H
#define CELL_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/rpc_client.h"
#include "chassis/service.h"
#include "chassis/sim.h"
#include "checker.h"
#include "google/datastore/v1/datastore.pb-c.h"

enum {
    CELL_MACHINES = 3,
    CELL_PROGRAMS_MAX = 64,
    CELL_CLIENTS = 6,
    CELL_QUERYSERVERS = 2,
    CELL_FURTHER = 2,
    CELL_ACCOUNTS = 8,
    CELL_ITEMS = 24,
    CELL_LISTS = 5,
    CELL_REGISTERS = 3,
    CELL_PID_FIRST = 10000000, /* no real process has it */
    CELL_CAUGHT = 42,          /* exit value of a world that lies, when a check has seen it */
};

/* A program on a machine, with its part of the machine's disk: a simulated node. */
struct cell_program {
    char name[64]; /* "tabletserver.1@m2" */
    size_t machine;
    struct ch_sim_node *node;
    struct ch_env *env;          /* while it runs */
    struct ch_service_args args; /* of the last start; they live as long as the world */
    const char *port_file;       /* on its own disk; NULL: none */
    const char *environ_text;    /* as /proc/PID/environ */
    size_t environ_len;
    int64_t pid; /* of the last start */
    bool killed; /* the last start, by SIGKILL */
};

struct cell_machine {
    char name[8], host[16];
    bool on;
    int64_t clock_us; /* how far its clock is ahead */
    struct cell_program *master, *agent;
};

struct cell_client {
    struct ch_sim_node *node;
    char name[16], host[16];
    size_t index;
    uint64_t done;       /* calls that succeeded */
    uint64_t kinds_done; /* a bit for each load that succeeded since it was cleared */
};

struct cell_options {
    unsigned loads; /* a bit for each of cell_clients.c's; 0: LOADS_ALL */
    /* To prove the checks: commits that begin with an entity of this kind are now and then taken
     * for done and not sent; NULL: all are sent. */
    const char *lost_kind;
    bool disks_lie; /* the same: some syncs do nothing */
    /* Each machine is a zone: a cell of its own, with one task of each job. The transaction layer's
     * groups span all three. */
    bool zones;
    bool spread;     /* entity groups move between the shards: at random, and by their load */
    bool followers;  /* they serve most reads */
    bool aging;      /* it has data that expires (cell_clocks.c) */
    bool large;      /* m1 has the cores for CELL_FURTHER further queryservers and tabletservers */
    bool endpoints;  /* each machine has one queryserver and one tabletserver, as real hosts do */
    size_t machines; /* that it begins with, in one zone; 0: all */
    const char *const *limits; /* "--key=value", instead of what the seed chooses; NULL: none */
    bool bursts;               /* of concurrent sums, whose reads share messages */
    enum { CELL_OPTIMISTIC, CELL_PESSIMISTIC, CELL_CHANGING } mode; /* of the default database */
    bool patient;   /* clients neither cancel calls nor vanish, and they expect no faults */
    bool upgrades;  /* it begins at the previous release's level, and cell_faults raises that */
    bool stays_old; /* the same, but only a recovery of machines raises it */
    /* The retention of a world whose limits bring history files within seconds; 0: it is none. */
    int64_t history_s;
    bool thresholds;    /* The seed also draws those of ch_sim_threshold. */
    bool no_statistics; /* The queryservers write no entities of their own. */
};

struct cell {
    struct ch_sim *sim;
    uint64_t seed;
    size_t value_max; /* bytes of the largest values that loads write: each seed has its own */
    struct cell_options options;
    struct base_arena arena; /* of the world's whole life */
    struct cell_machine machines[CELL_MACHINES];
    struct cell_program *programs[CELL_PROGRAMS_MAX];
    size_t program_count;
    int64_t pids;
    bool founded;
    struct ch_gate gate; /* inits, faults */
    struct cell_client clients[CELL_CLIENTS];
    bool stop; /* clients */
    struct {
        uint64_t ok, failed, unknown, again, faults,
            starts; /* again: commits that a later try settled */
    } counts;
};
extern struct cell cell; /* one at a time */

#define MUST(cond, ...)                                 \
    do {                                                \
        if (!(cond))                                    \
            cell_fail(__FILE__, __LINE__, __VA_ARGS__); \
    } while (0)
void cell_fail(const char *file, int line, const char *fmt, ...) BASE_PRINTF(3, 4)
    __attribute__((noreturn));

/* ---- the world ---- */
void cell_begin(uint64_t seed, const struct cell_options *options);
void cell_end(void);
/* The cells are numbered like their first machines. A machine's cell: its number, its name, and the
 * addresses of its clustermasters. */
size_t cell_of(size_t machine);
const char *cell_name(size_t machine);
const char *cell_masters(size_t machine);
/* In a fiber of the tester: starts the machines, submits the jobs, waits until all is healthy. */
void cell_up(void) CH_WAITS;
void cell_down(void) CH_WAITS; /* ends the fibers that cell_up began */
/* All tasks run and are healthy by then. */
void cell_wait_healthy(ch_time bound) CH_WAITS;
struct ch_env *cell_env(void); /* the tester's */
/* STRATA_LOG=info STRATA_TEST_LOG=info shows what the daemons log. */
const char *cell_log_flag(void);
struct ch_leader;
void cell_jobs_submit(struct ch_leader *leader) CH_WAITS;
size_t cell_tasks_wanted(void); /* of one cell */
uint64_t cell_below(uint64_t bound);
void cell_rest(ch_time min, ch_time max) CH_WAITS;

/* Power: everything on the machine ends at once, un-synced bytes are lost; on: init starts. */
void cell_machine_off(size_t machine);
void cell_machine_on(size_t machine);

/* ---- programs ---- */
struct cell_program *cell_program(size_t machine, const char *name);
struct cell_program *cell_program_of(struct ch_env *env);
/* Writes the file /zones of chassis/zones.h on the program's own disk. */
void cell_zones_write(struct ch_env *env) CH_WAITS;
/* argv is copied; its first says which program: "tabletserver" or "/bin/tabletserver". */
void cell_program_start(struct cell_program *program, const char *const *argv);

/* ---- the public APIs ---- */
struct ds_api {
    struct ch_env *env;
    struct ch_naming *naming[CELL_MACHINES]; /* by cell */
    struct ch_client *servers[CELL_MACHINES];
    size_t server_count;
    size_t server;               /* used now */
    struct ch_client *tablets;   /* any tabletserver */
    struct tab_client *bigtable; /* the same, with retries */
    const char *database;        /* of the next calls; "": the default one */
    int64_t read_time_us;        /* of the next reads outside a transaction; 0: the present */
    enum base_code code;         /* of the last Datastore call */
    char said[300];              /* of the last call that failed */
};
typedef Google__Datastore__V1__Key ds_key;
typedef Google__Datastore__V1__Entity ds_entity;
typedef Google__Datastore__V1__Mutation ds_mutation;
enum ds_outcome { DS_DONE, DS_FAILED, DS_UNKNOWN };
enum ds_mode { DS_READ_WRITE, DS_READ_ONLY };

void ds_open(struct ds_api *api, struct ch_env *env, size_t server);
void ds_close(struct ds_api *api) CH_WAITS;
/* `name` NULL: the server gives it an id. */
ds_key *ds_key_new(struct base_arena *arena, const char *kind, const char *name);
ds_entity *ds_entity_new(struct base_arena *arena, const char *kind, const char *name);
void ds_set_int(struct base_arena *arena, ds_entity *entity, const char *name, int64_t value);
void ds_set_ints(struct base_arena *arena, ds_entity *entity, const char *name,
                 const int64_t *values, size_t count); /* an array */
void ds_set_text(struct base_arena *arena, ds_entity *entity, const char *name,
                 const char *value); /* not indexed */
/* MUST be there. */
int64_t ds_int(const ds_entity *entity, const char *name);
size_t ds_ints(struct base_arena *arena, const ds_entity *entity, const char *name,
               int64_t **values);
bool ds_has_int(const ds_entity *entity, const char *name, int64_t value); /* it, or among them */
struct base_bytes ds_text(const ds_entity *entity, const char *name);
struct base_bytes ds_name(const ds_entity *entity); /* of its key */
bool ds_same_key(const ds_key *a, const ds_key *b);
ds_mutation *ds_upsert(struct base_arena *arena, ds_entity *entity);
ds_mutation *ds_insert(struct base_arena *arena, ds_entity *entity);
ds_mutation *ds_delete(struct base_arena *arena, ds_key *key);
/* Sets the entity's properties, keeps the other stored ones, and adds 1 to `name`. */
ds_mutation *ds_increment(struct base_arena *arena, ds_entity *entity, const char *name);
/* Makes an increment append to an array too. */
void ds_also_append(struct base_arena *arena, ds_mutation *increment, const char *name,
                    int64_t element);

/* Each returns false when it failed (no effect but for a commit's, see ds_commit). A token of
 * length 0: without a transaction. */
bool ds_begin(struct ds_api *api, struct base_arena *arena, enum ds_mode mode,
              struct base_bytes *token) CH_WAITS;
/* Begins a read-write transaction that retries `previous`, unless that is empty. */
bool ds_begin_again(struct ds_api *api, struct base_arena *arena, struct base_bytes previous,
                    struct base_bytes *token) CH_WAITS;
/* found[i]: NULL when there is none. */
bool ds_lookup(struct ds_api *api, struct base_arena *arena, struct base_bytes token, ds_key **keys,
               size_t count, ds_entity **found) CH_WAITS;
struct ds_asked {
    const char *kind;
    const char *property; /* with this value; NULL: all */
    int64_t value;
    struct {
        const char *property; /* NULL: no more */
        bool descending;
    } order[2];
    int32_t limit;  /* 0: none */
    int32_t first;  /* without a limit: the rest follows so many, by their cursor; 0: all at once */
    bool in_pieces; /* each batch may show another moment; else more than one needs a transaction */
};
bool ds_query(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
              const struct ds_asked *asked, ds_entity ***found, size_t *count) CH_WAITS;
/* Counts the results, and adds up the integers of the property `added` unless that is NULL. */
struct ds_totals {
    int64_t count, sum;
};
bool ds_aggregate(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
                  const struct ds_asked *asked, const char *added,
                  struct ds_totals *totals) CH_WAITS;
struct ds_result {
    ds_key *key;         /* NULL if the server names none */
    int64_t incremented; /* the value after ds_increment */
    int64_t version;
};
/* In the transaction, or NON_TRANSACTIONAL. An unknown outcome of a transaction may be asked for
 * again: the answer is then the outcome of the first. `results` may be NULL. */
enum ds_outcome ds_commit(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
                          ds_mutation **mutations, size_t count,
                          struct ds_result *results) CH_WAITS;
void ds_rollback(struct ds_api *api, struct base_arena *arena, struct base_bytes token) CH_WAITS;
bool ds_set_pessimistic(struct ds_api *api, struct base_arena *arena, bool pessimistic) CH_WAITS;
#define CELL_DELETED_DATABASE "again"
enum ds_outcome ds_delete_database(struct ds_api *api, struct base_arena *arena) CH_WAITS;
/* Begins to remove an index. True: there is none with this id any more. */
bool ds_index_is_removed(struct ds_api *api, struct base_arena *arena, uint64_t id) CH_WAITS;
/* Adds what index.yaml describes, and waits until it is built. */
bool ds_load_indexes(struct ds_api *api, struct base_arena *arena, const char *yaml,
                     ch_time bound) CH_WAITS;

/* ---- google.bigtable.v2 ---- */
#define BT_TABLE "projects/p/instances/i/tables/rows"
/* One call of a method, sent once. *unknown: the outcome of a failed one is. */
bool bt_call(struct ds_api *api, const struct ch_method *method, const void *request,
             struct base_arena *arena, void **reply, bool *unknown) CH_WAITS;
/* By the tabletmaster. */
bool bt_merge(struct ds_api *api, struct base_arena *arena, const char *table,
              struct base_bytes row) CH_WAITS;
bool bt_move(struct ds_api *api, struct base_arena *arena, const char *table,
             const char *row) CH_WAITS;
bool bt_split(struct ds_api *api, struct base_arena *arena, const char *table) CH_WAITS;

/* In a world that lies: whether to take a write of this kind for done and not send it. */
bool cell_loses(struct ch_env *env, const char *kind);
/* Letters made of the key alone, so that a reader knows what they must be. */
const char *cell_text(struct base_arena *arena, uint64_t key, size_t len);
/* Mostly small, now and then up to the world's value_max. */
size_t cell_text_len(uint64_t key);

/* ---- clients and loads ---- */
/* begin makes what it needs; step is one thing a client does, true when it succeeded; check is the
 * last word, after the clients have stopped. The arena is freed after each call. */
struct cell_load {
    const char *name;
    void (*begin)(struct ds_api *api) CH_WAITS_SLOT;
    bool (*step)(struct ds_api *api, struct base_arena *arena,
                 struct cell_client *client) CH_WAITS_SLOT;
    void (*check)(struct ds_api *api, struct base_arena *arena) CH_WAITS_SLOT;
    void (*free)(void); /* may be NULL */
};
extern const struct cell_load bank_load, items_load, lists_load, registers_load, rows_load,
    tasks_load, indexes_load, wide_load, databases_load, tickets_load, hot_lists_load,
    counters_load, past_load;
/* The loads beyond the usual ones run only where a test names them. */
enum { LOADS = 13, LOADS_USUAL = 10, LOADS_ALL = (1 << LOADS_USUAL) - 1, LOADS_RARE = 1 << 7 };
enum { LOAD_LISTS = 1 << 2, LOAD_REGISTERS = 1 << 3, LOAD_ROWS = 1 << 4, LOAD_DATABASES = 1 << 8 };
enum {
    LOAD_INDEX_BUILDS = 1 << 6,
    LOAD_TICKETS = 1 << 9,
    LOAD_HOT_LISTS = 1 << 10,
    LOAD_COUNTERS = 1 << 11,
    LOAD_PAST = 1 << 12 /* needs the option history_s */
};

/* Runs several callers at once, and at the same moment as the other clients' crowds. True: one of
 * them succeeded. */
typedef bool cell_caller_fn(struct ds_api *api, struct base_arena *arena);
bool cell_crowd(struct ds_api *api, cell_caller_fn *caller) CH_WAITS;
/* The history MUST be strictly serializable, and end with reads of all lists. */
void cell_history_check(struct check_history *history);

/* Of the world's loads. */
void cell_loads_begin(struct ds_api *api) CH_WAITS;
void cell_loads_check(struct ds_api *api) CH_WAITS;
void cell_loads_free(void);
void cell_clients_start(void);
void cell_clients_stop(void) CH_WAITS;
/* Every client gets through with every load, by then. */
void cell_wait_served(ch_time bound) CH_WAITS;

/* ---- cell_past.c ---- */
/* Begins past_load without clients, and writes until there are history files. */
void cell_past_write(struct ds_api *api) CH_WAITS;

/* ---- cell_level.c ---- */
/* The feature level at which this world begins. */
uint32_t cell_level_first(void);
/* Raises the zones' levels one after the other, within about that time. */
void cell_level_raise(ch_time within) CH_WAITS;
/* Every program MUST soon know the level of its build. */
void cell_level_check(void) CH_WAITS;

/* ---- cell_shards.c ---- */
/* Moves entity groups between the shards, until the clients stop. */
void cell_shards_move(void);

/* ---- cell_clocks.c ---- */
void cell_clock_step(size_t machine, int64_t by_us);
/* A step either way: by seconds, minutes or an hour, and on one machine of each world by days. */
void cell_clock_fault(size_t machine);
/* Stores data that has 20 days to live, and checks that it is still there. */
void cell_aging_begin(struct ds_api *api) CH_WAITS;
void cell_aging_check(struct ds_api *api) CH_WAITS;
/* An entity that expires so many seconds from the true time. Returns its update time in seconds. */
int64_t cell_cart_put(struct ds_api *api, const char *name, int64_t life_s) CH_WAITS;
bool cell_cart_is_there(struct ds_api *api, const char *name) CH_WAITS;

/* ---- cell_watch.c ---- */
/* Aborts when a fiber runs on without ever waiting. */
void cell_watch(void);

/* ---- cell_endpoints.c; needs the option `endpoints` ---- */
void cell_endpoints_start(void) CH_WAITS;
/* All that was acknowledged MUST be there. */
void cell_endpoints_stop(void) CH_WAITS;
size_t cell_endpoints_ready(size_t api); /* 0: Datastore; 1: Bigtable */
/* When a ready endpoint last began a request that failed, or fewer than two were ready. */
struct cell_outage {
    ch_time last;
    char what[400];
};
struct cell_outage cell_endpoints_outage(void);

/* ---- cell_partial.c ---- */
enum partial_kind {
    PARTIAL_DROP,
    PARTIAL_REFUSE,
    PARTIAL_DROP_NEW,
    PARTIAL_LINK,
    PARTIAL_LOSS,
    PARTIAL_DISK_HANGS,
    PARTIAL_DISK_SLOW,
    PARTIAL_KINDS
};
extern const char *const cell_partial_names[PARTIAL_KINDS];
/* `one_link`: a fault of the network is only between the machine and the next one. */
void cell_partial(enum partial_kind kind, size_t machine, bool one_link, bool on);

/* ---- faults ---- */
enum fault_kind {
    FAULT_KILL = 1,      /* kill -9 of a task */
    FAULT_KILL_CORE = 2, /* of a clustermaster or clusteragent */
    FAULT_STOP = 4,      /* SIGTERM */
    FAULT_POWER = 8,     /* of a machine */
    FAULT_PAUSE = 16,    /* of a process */
    FAULT_CUT = 32,      /* between machines, or machines and clients; both ways */
    FAULT_CUT_ONE_WAY = 64,
    FAULT_SILENT = 128, /* a machine is cut off from all others */
    FAULT_SLOW_NET = 256,
    FAULT_FLAKY = 512,
    FAULT_CLOCK = 1024,
    FAULT_SLOW_DISK = 2048,
    FAULT_POWER_ALL = 4096, /* of all machines at once */
    FAULT_FULL_DISK = 8192,
    FAULT_SLOW_LOG = 16384, /* what one tabletserver asks of blockservers */
    FAULT_STALL = 32768,    /* all blockservers' disks */
    FAULT_MOVE = 65536,     /* no fault, but a master or an operator who moves and splits tablets */
    FAULT_PARTIAL = 131072, /* one of enum partial_kind */
};
enum { FAULT_KINDS = 18, FAULTS_ALL = (1 << FAULT_KINDS) - 1 };
/* In a fiber of the tester; comes back when the time is over and all is healed. */
void cell_faults(unsigned kinds, ch_time length, ch_time pause_max) CH_WAITS;
/* FAULT_MOVE alone. It heals nothing, and ends on time, maybe in the middle of a move. */
void cell_tablets_move(ch_time until) CH_WAITS;

#endif
