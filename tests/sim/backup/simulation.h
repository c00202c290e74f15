/* simulation.h: what the files of test_operations.c share.
 *
 * A *job* is one command or one request of the API, with the operation that it begins. Each job has
 * a host to itself, so the test knows whose commit it sees. A *trap* stops a job at a chosen step,
 * and other jobs run meanwhile. The model follows the commits in their order, and decides by rules
 * of its own whether that job could make that commit then. An operation of the API may move to
 * any host, so its workers carry the number of its job. */
#ifndef TESTS_BACKUP_SIMULATION_H
#define TESTS_BACKUP_SIMULATION_H

#include "calls.h"
#include "chassis/proto.h"
#include "chassis/rpc_client.h"

enum {
    DATABASES = 3,
    ALL = DATABASES,
    KEYS = 8,
    HOSTS = 4,
    RETENTION_S = 8,
    US_A_SECOND = 1000000
};

/* What a restore or a clone copies. */
struct work {
    const struct job *backup; /* NULL: it is a clone */
    int from;
    uint64_t at; /* of a clone */
};

/* What a copy of a database has. */
struct contents {
    uint32_t values[KEYS]; /* of the entities; 0: there is none. Each write has a new value. */
    bool has_settings, protected;
    enum index_state { NO_INDEX, BUILDING, READY } index;
};

/* A database in the model, from one commit until the next. */
struct state {
    const struct state *before;
    uint64_t at, generation;
    struct contents contents;
    uint64_t written_at[KEYS];
    uint64_t retained_since; /* 0: it has the usual retention */
    bool deleted;
    bool used; /* rows of any kind were written into this generation */
    struct fill {
        bool unfinished, old_mark;
        bool only_abandon; /* an abandon has taken over from 1.2.0, so no resume can */
        struct work work;
        const struct job *owner; /* NULL: all runs are fenced */
        bool touched[KEYS], met_clients;
    } fill;
    const struct job *stager;
};

// clang-format off
enum kind {
    /* commands */
    BACKUP, RESTORE, CLONE, ABANDON, REPAIR, CANCEL, OLD_MARK,
    /* requests */
    WRITE, OLD_WRITE, CREATE, DELETE, PROTECT, RETAIN, INDEX, API_CANCEL,
    /* requests that begin an operation */
    API_CLONE, EXPORT, IMPORT, BULK_DELETE, KINDS
};
// clang-format on
enum step { NO_STEP, AT_BEGIN, AT_READ, AT_WRITE, AT_END, AFTER_END, AFTER_WRITE };
/* DELAY holds back the job's calls. PAUSE stops its whole process, which loses its locks.
 * FAIL makes one call fail. */
enum fault { DELAY, PAUSE, KILL, CTRL_C, FAIL, FAULTS };

struct job {
    /* ---- the plan ---- */
    enum kind kind;
    int database; /* or ALL */
    struct work work;
    bool resume, replace, on;
    bool locks; /* PROTECT also makes the database pessimistic */
    int key;
    uint32_t value;
    struct job *other; /* what it cancels or imports */
    struct trap {
        enum step step;
        uint64_t skip; /* so many such steps pass first */
        enum fault fault;
    } trap;

    /* ---- what has happened ---- */
    int number;
    struct host *host;
    const char *id, *name; /* of its operation; of that in the API, or of its backup */
    ch_time begun;
    bool stopped, was_paused, killed, ended, succeeded;
    bool faulted;   /* a trap may have kept it from cleaning up */
    bool harmed;    /* by a fault other than a delay, or by an attempt to cancel it */
    bool disturbed; /* another job has committed to its database */
    bool cancelled; /* and that was acknowledged */
    bool doomed;    /* by a failure that no waiting cures, or by an attempt to cancel it */
    bool imported[KEYS];
    bool releasing, wrote;
    bool source_readable, source_expired; /* when it began; near the limit neither is set */
    struct base_status status;
    const struct state *first[DATABASES]; /* when it began */
    const struct state *accepted;         /* when the API had recorded its operation */
    bool listed[DATABASES];               /* for index builds */
    bool began[DATABASES], finished[DATABASES];
    /* Of a backup: */
    const struct state *parts[DATABASES];
    struct file *files;
};

struct host {
    struct ch_sim_node *command, *server;
    struct ch_client *client; /* of its queryserver, or NULL */
    ch_time away_until;       /* not 0: its queryserver is stopped or paused */
    const char *address;
    struct job *job; /* NULL: it is free */
};

/* ---- test_operations.c ---- */
extern struct base_arena arena; /* until the seed ends */
#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)
uint64_t below(uint64_t limit);
bool chance(uint64_t percent);
void probe(const char *name);
/* Adds a line to the story, which a failure prints if STRATA_SEED is set. */
void say(const char *format, ...) BASE_PRINTF(1, 2);
_Noreturn void violated(const char *text);
#define DEMAND(condition, ...) ((condition) ? (void)0 : violated(TEXT(__VA_ARGS__)))

/* ---- cluster.c ---- */
extern struct host hosts[HOSTS + 1]; /* the last one serves reads.c */
extern const char *const inner_names[DATABASES], *const resources[DATABASES + 1];
void cluster_start(void) CH_WAITS;
void cluster_stop(void) CH_WAITS;
/* Kills or pauses a queryserver. It returns by itself. No commit may be under way. */
void server_harm(struct host *host, enum fault fault);
void server_await(const struct host *host) CH_WAITS;
/* Restarts all queryservers that take jobs, or the txserver. */
void cluster_restart(void) CH_WAITS;
/* No hold, fence or record of unfinished work outlives its operation. */
void leftovers_check(void) CH_WAITS;
/* Calls a method of the host's queryserver. The request is JSON with ' for ". */
struct base_status server_call(struct host *host, const char *method, const char *json,
                               void *reply) CH_WAITS;

/* ---- plan.c and scenes.c ---- */
void plan_run(void) CH_WAITS;
/* Runs a job until it has ended or its trap has stopped it. */
struct job *plan_job(struct job planned) CH_WAITS;
struct job *plan_launch(struct job planned) CH_WAITS; /* the same without waiting for it */
struct job *plan_find(int number, const char *id);    /* by either; NULL: there is none */
void plan_writes(enum kind kind, int database) CH_WAITS;
struct work plan_snapshot(int from) CH_WAITS;
void scene_play(const struct job *backup) CH_WAITS;

/* ---- jobs.c, commands.c and requests.c ---- */
extern const char *const kind_names[KINDS];
struct ch_sim_node *job_node(const struct job *job);
bool job_fills(const struct job *job);
bool job_stages(const struct job *job);
bool job_concerns(const struct job *job, int database);
void job_start(struct job *job, struct ch_gate *gate);
void job_wake(struct job *job);
void job_await(const struct job *job) CH_WAITS;    /* until it has ended or is stopped */
void host_clear(const struct host *host) CH_WAITS; /* lets its job run to the end */
int command_main(struct ch_env *node, void *job);
struct base_status request_run(struct job *job) CH_WAITS;

/* ---- effect.c: what a commit writes ---- */
enum change { KEPT, SET, REMOVED };
struct effect {
    enum change mark, staging, retention, fence;
    bool switches, undeletes;
    uint64_t generation; /* to which it switches */
    bool staged_rows;
    /* In the current generation: */
    bool entities, index_rows, settings;
    enum change version;
    enum index_state index;
    bool writes[KEYS];
    uint32_t values[KEYS];
};
struct effect effect_of(const struct txn_commit *commit, uint64_t generation);
const char *effect_text(const struct effect *effect);

/* ---- tap.c ---- */
/* Waits until the model has all commits that a read may have seen. */
void tap_settle(void) CH_WAITS;
extern bool committing; /* while it is set, no other commit begins and no trap springs */

/* ---- model.c ---- */
extern struct state *model[DATABASES]; /* the present */
const struct state *model_at(int database, uint64_t timestamp);
bool model_is_occupied(const struct state *state);
/* Whether the history that leads to `s` has a deletion after the timestamp. */
bool model_was_deleted_after(const struct state *s, uint64_t timestamp);
bool model_is_deleted(const struct state *state);
bool model_has_expired(int database, uint64_t timestamp);
bool model_is_readable(int database, uint64_t timestamp);
/* What a restore, a clone or an export copies into, or out of, this database. */
const struct state *model_source(const struct job *job, int database);
bool model_allows(const struct job *job, int database, const struct state *state);
/* `job` is NULL for a queryserver's background work. */
void model_commit(struct job *job, int database, const struct effect *effect, uint64_t at);

/* ---- outcome.c and reads.c ---- */
void outcome_check(struct job *job);
void reads_check(int database) CH_WAITS;

#endif
