/* master.h: a running clustermaster: its replicated state, what only the leader knows, and its
 * services. Private to clustermgr. There are no globals, so that several can run in one simulated
 * process. */
#ifndef CLU_MASTER_H
#define CLU_MASTER_H

#include "chassis/metrics.h"
#include "chassis/roster.h"
#include "chassis/rpc_server.h"
#include "chassis/service.h"
#include "cluster_time.h"
#include "clustermgr/etcd_access.h"
#include "consensus/node.h"
#include "state.h"
#include "watch.h"

enum {
    CLU_LEASE_MS_MIN = 500,
    CLU_LEASE_MS_MAX = 120000,
    CLU_LEASE_MS_DEFAULT = CH_SESSION_LEASE_MS,
    CLU_WATCH_HEARTBEAT_MS = 10000, /* clients ask for themselves whether this member lives */
    CLU_PROPOSE_MS = 10000,
    CLU_RETIRE_MS = 1000, /* for handing leadership over before a stop */
    CLU_FRONTS_MAX = 16,
    CLU_ELECTION_MS = 700, /* the least --election-ms, and its default */
    CLU_HEARTBEAT_MS = 230,
};

struct clu_master_config {
    char *fronts;               /* "datastore=127.0.0.1:8081,bigtable=127.0.0.1:8086" */
    ch_time machine_dead_after; /* silent for so long, a machine loses its tasks */
    int64_t moves_per_second;   /* at most so many tasks leave dead machines */
    int64_t reports_per_second, election_ms;
    uint64_t snapshot_bytes;
    char *members; /* "127.0.0.1:7340,127.0.0.2:7340": of the group; "": this one alone, for good */
    bool found;
    int64_t first_level;
    char *state;       /* "etcd://…"; "": in the data folder */
    char *state_owner; /* consensus/etcd.h; "": none */
    char *credentials; /* the folder with the authority's key; "": the cell keeps no roster */
};

struct clu_front {
    char *name, *address;
};

/* The roster as the names have it (roster.h). */
struct clu_roster {
    struct base_arena arena;
    uint64_t state_version; /* from which it was made */
    struct ch_roster all;
    const char *others[CON_MEMBERS_MAX]; /* the zones that this cell trusts */
    size_t other_count;
    const char *text, *zones, *authorities; /* as in Credentials, without this cell's authority */
    uint64_t version;
};

/* The cluster's time, as this member decided it in one term. */
struct clu_timekeeper {
    uint64_t term;
    int64_t since_us; /* ch_boot_us at the first decision */
    struct clu_time time;
    int64_t median_us; /* of the clocks of this cell's machines; 0: none is heard */
};

struct clu_master {
    struct ch_env *env;
    const struct clu_master_config *config;
    char *cell;
    struct clu_state *state;
    struct con_node *node; /* NULL: alone for good, or the state is in etcd */
    struct con_log *log;
    clu_etcd_access *etcd; /* as it was at the start; NULL: no TLS to etcd, or no etcd */
    struct base_arena etcd_arena;
    uint64_t term;          /* not 0: this member leads and has applied all that was committed */
    struct ch_gate gate;    /* the leader's fibers */
    struct ch_cond changed; /* after each applied command, each change of `term`, and at the stop */
    struct clu_watches watches;
    uint64_t watch_ids;
    uint64_t scaling_term; /* the term in which scaling is active, or 0 (scaling/switch.h) */
    ch_time last_turn;     /* of the agents that wait to be told of new assignments */
    struct clu_front fronts[CLU_FRONTS_MAX];
    size_t front_count;
    struct ch_server *server;
    const char *listen;
    const char *dir;
    uint32_t level_noted; /* in `dir` (level.h); 0: there is no note */
    bool rise_due;        /* An offline upgrade has asked for the level of that note. */
    struct clu_roster roster;
    char new_ca_key[512]; /* PEM, of a CA that this leader has just made (rotation.h); else "" */
    struct clu_timekeeper clocks;
    struct clu_clock zone_clocks[CON_MEMBERS_MAX]; /* of the other zones of a fleet (mirror.c) */
    uint64_t voters; /* in a fleet, changes when the group's voters do */
    struct {         /* degraded.h */
        size_t count;
        uint64_t changes;
        struct base_buf hosts; /* for ch_degraded_set */
        ch_time failing_at;    /* when a report last had a failing probe */
    } degraded;
    struct {
        struct ch_counter *commands, *sessions_ended, *machines_lost, *placements, *moves, *wakes;
        struct ch_gauge *sessions, *nodes, *machines_up, *machines_down, *tasks_pending, *version,
            *leads, *watches, *machines_degraded;
        struct ch_histogram *schedule_ns, *propose_ns;
    } metrics;
};

extern const struct ch_service_def clu_master_def;

/* Proposes `request`, which is one of the messages that a Command can be, and waits until it is
 * applied. When the command itself fails, so does the status. *number is that of CommandReply.
 * `call` gives the deadline. It and `number` may be NULL. `request` is borrowed until the first
 * wait. */
struct base_status clu__propose(struct clu_master *master, struct ch_call *call,
                                const void *request, uint64_t *number) CH_WAITS BASE_MUST_CHECK;
/* The read barrier, before the state is read for an answer. OK: this member leads and has applied
 * all that was committed when the call came. FAILED_PRECONDITION "not the leader; it is at X". */
struct base_status clu__barrier(struct clu_master *master,
                                struct ch_call *call) CH_WAITS BASE_MUST_CHECK;
/* The same for keep-alives and reports, and mostly without asking the other members (lead.c,
 * invariant 1). */
struct base_status clu__confirm(struct clu_master *master,
                                struct ch_call *call) CH_WAITS BASE_MUST_CHECK;
/* The deadline for a proposal: the call's own, but at most CLU_PROPOSE_MS from now. `call` may be
 * NULL. */
ch_time clu__propose_deadline(struct clu_master *master, struct ch_call *call);
bool clu__stopping(const struct clu_master *master);
/* The front door that a task serves: "host:port" or "". One without a host, ":8081", is at the
 * address of each machine that has a task of the job; another one is served by task 0. */
const char *clu__front_of(const struct clu_master *master, const struct clu_task *task,
                          struct base_arena *arena);

/* names.c, cell.c, audit.c: register their handlers. */
void clu__names_serve(struct clu_master *master, struct ch_server *server);
void clu__cell_serve(struct clu_master *master, struct ch_server *server);
void clu__audit_serve(struct clu_master *master, struct ch_server *server);
/* names.c: the leader's own writes, as Names.Set and Names.Delete. */
struct base_status clu__name_set(struct clu_master *master, const char *path,
                                 struct base_bytes value,
                                 int64_t expected) CH_WAITS BASE_MUST_CHECK;
struct base_status clu__name_delete(struct clu_master *master,
                                    const char *path) CH_WAITS BASE_MUST_CHECK;
/* The value of /CELL/settings/NAME, or the fallback. */
const char *clu__setting(const struct clu_master *master, const char *name, const char *fallback,
                         struct base_arena *arena);

/* lead.c: which member leads. */
void clu__led(void *self, uint64_t term);
ch_fiber_fn clu__lead_fiber, clu__log_fiber;
/* The addresses of the group's voters, or with the state in etcd those of the roster's seats. None
 * when this member is alone for good, or is of a local cluster with its state in etcd. */
ProtobufCBinaryData *clu__masters(struct clu_master *master, struct base_arena *arena,
                                  size_t *count);
void clu__retire(void *self) CH_WAITS;

/* leases.c: ends silent sessions and machines. */
ch_fiber_fn clu__leases_fiber;
/* 1 in a small cell. In a large one agents report so many times less often, and may be silent so
 * many times longer. Their heartbeats would otherwise take the leader's whole thread. */
uint32_t clu__slack(const struct clu_master *master);
/* Gives the session a whole lease from now. False when it has ended or is about to. */
bool clu__lease_extend(struct clu_master *master, uint64_t session);

/* clocks.c: the cluster's time. */
void clu__clocks_serve(struct clu_master *master, struct ch_server *server);
ch_fiber_fn clu__clocks_fiber;
/* Asks another zone's clustermasters for its machines' clocks. Without an answer, `clock` ages. */
void clu__zone_clock_ask(struct clu_master *master, struct ch_naming *zone,
                         struct clu_clock *clock) CH_WAITS;

/* autoscaler.c */
ch_fiber_fn clu__autoscaler_fiber;
/* The decision for an autoscaled job, by the loads that were last measured. */
struct clu_scale clu__scale_of(struct clu_master *master, const struct clu_job *job,
                               struct base_arena *arena);

/* scheduler.c */
ch_fiber_fn clu__scheduler_fiber;
/* Marks the jobs about which there is nothing to decide. */
void clu__jobs_settle(struct clu_state *state);
/* Makes the scheduler's view of the state, in `arena`. It has the jobs that are not settled, and
 * that of `subject`. *subject_index: the place of `subject` in it. Both may be NULL. */
void clu__view_make(struct clu_state *state, struct base_arena *arena, struct clu_view *view,
                    const struct clu_task *subject, size_t *subject_index);
CLU_PB(Command) * clu__plan_command(const struct clu_state *state, const struct clu_view *view,
                                    const struct clu_plan *plan, struct base_arena *arena);

#endif
