/* server.h: a tabletserver: its tablets, its schemas and what its handlers share. Everything is in
 * one struct; nothing is global. */
#ifndef TAB_SERVER_H
#define TAB_SERVER_H

#include "chassis/service.h"
#include "report.h"
#include "doubt.h"
#include "server/api/rowsend.h"
#include "server/store/tablet.h"

struct tab_server_config {
    uint64_t memtable_bytes, memory_bytes_max, log_segment_bytes, split_bytes, large_rows_bytes;
    bool gc_grace;
    struct tab_shelf_limits shelf;
    uint64_t compaction_bytes_per_s, compactor_bytes;
    int64_t compactions, log_segments_max, log_pipeline;
    uint64_t metadata_split_bytes;
    int64_t busy_requests;
    uint64_t query_bytes;
};

struct tab_loading { /* an id that is being loaded or is about to appear */
    struct tab_loading *next;
    uint64_t id;
};

/* How an admin method is forwarded to the master. */
struct tab_forwarded {
    struct tab_server *server;
    const struct ch_method *method;
};

struct tab_server {
    struct ch_env *env;
    const struct tab_server_config *config;
    char cell[64], name[64]; /* name: of its lock, "1" for tabletserver/1 */
    struct ch_naming *naming;
    struct ch_server *rpc;
    struct blk_client *blk;
    struct ch_lock *lock;
    struct tab_store store;
    struct tab_tablet **tablets; /* sorted by (table, start) */
    size_t tablet_count, tablet_cap;
    struct tab_loading *loading;
    struct tab_reports reports;
    struct tab_schema **schemas; /* by name: those of tables asked for, without METADATA's */
    size_t schema_count, schema_cap;
    struct tab_schema *metadata_schema;
    struct tab_doubt doubt;
    struct tab_large_rows large_rows;
    size_t queries, query_bytes;          /* SQL queries that run, and their memory */
    struct tab_maintainer *maintainers;   /* of materialized views */
    struct ch_sem view_turns, view_queue; /* see views/turns.c */
    struct ch_gate gate;                  /* upkeep */
    struct ch_name_watch *master_watch;
    struct tab_forwarded *forwarded;
    bool client_keys;                 /* The cluster is secured. */
    bool serving, retiring, stopping; /* retiring: takes no tablets any more */
    struct ch_gauge *tablets_served, *change_streams;
    LIST_HEAD(, tab_change_reader) change_readers; /* the clients' calls of ReadChangeStream */
    char zone[64];
};

/* ---- tablets ---- */
/* Returns a reference, or NULL. */
struct tab_tablet *tab_server_find(struct tab_server *server, uint64_t table,
                                   struct base_bytes row);
struct tab_tablet *tab_server_find_id(struct tab_server *server, uint64_t id);
/* Takes over the caller's reference. */
void tab_server_add(struct tab_server *server, struct tab_tablet *tablet);
void tab_server_remove(struct tab_server *server, struct tab_tablet *tablet);
struct base_status tab_server_split(struct tab_server *server, struct tab_tablet *tablet,
                                    struct base_bytes row, ch_time deadline, uint64_t *left_id,
                                    uint64_t *right_id) CH_WAITS BASE_MUST_CHECK;

/* ---- report.c ---- */
/* The size of its files at which the tablet is split; 0: never. */
uint64_t tab_server_split_bytes(const struct tab_server *server, const struct tab_tablet *tablet);
/* Whether the table's clients find each row's server themselves, and so need no front door. */
bool tab_clients_follow(const struct tab_schema *schema);

/* ---- gauges.c ---- */
void tab_server_gauges(struct ch_env *env, void *server);

/* ---- schemas ---- */
/* Returns a reference. NOT_FOUND: there is no such table. `fresh`: asks METADATA even if the schema
 * is known. */
struct base_status tab_server_schema(struct tab_server *server, struct base_bytes name, bool fresh,
                                     ch_time deadline,
                                     struct tab_schema **schema) CH_WAITS BASE_MUST_CHECK;
/* Lends the schema until the caller waits. NULL: this server does not know it. */
const struct tab_schema *tab_server_cached_schema(const struct tab_server *server,
                                                  struct base_bytes name);
void tab_server_set_schema(struct tab_server *server, const Strata__Tablet__V1__TableMeta *meta);

/* ---- routing ---- */
enum { TAB_CALL_TIMEOUT_S = 60 };
/* Whether another tabletserver passed the call on. This one then never passes it on again: it
 * answers, or refuses with OUT_OF_RANGE. */
bool tab_call_is_hop(const struct ch_call *call);
ch_time tab_call_deadline(struct tab_server *server, const struct ch_call *call);
/* Runs a row operation where the row is: calls `local` with a tablet of this server, or passes the
 * request on. */
typedef struct base_status tab_local_fn(struct tab_server *server, struct tab_tablet *tablet,
                                        struct ch_call *call, const void *request, void **reply);
struct base_status tab_route_row(struct tab_server *server, struct ch_call *call,
                                 const struct ch_method *method, const void *request,
                                 struct base_bytes table_name, struct base_bytes row,
                                 tab_local_fn *local, void **reply) CH_WAITS BASE_MUST_CHECK;
/* Finds a row: in a tablet here (a reference), or at a location elsewhere (*tablet is NULL). */
struct base_status tab_route_find(struct tab_server *server, struct tab_schema *schema,
                                  struct base_bytes row, bool hop, ch_time deadline,
                                  struct base_arena *arena, struct tab_tablet **tablet,
                                  struct tab_location *location) CH_WAITS BASE_MUST_CHECK;
/* After a failure: whether to look up the row again and repeat. If so, sleeps a little first. */
bool tab_route_again(struct tab_server *server, const struct base_status *status, bool unknown,
                     int attempt, ch_time deadline) CH_WAITS;
/* The options of a call that passes a request on. */
struct ch_call_options tab_hop_options(struct tab_server *server, ch_time deadline);
struct base_status tab_table_name_check(struct base_bytes name) BASE_MUST_CHECK;

/* ---- materialized views (views/maintainer.h) ---- */
void tab_register_mviews(struct tab_server *server);
/* Starts a maintainer if this is the first tablet of a view's state, and none runs. */
void tab_maintainer_start(struct tab_server *server, const struct tab_tablet *tablet);
void tab_mview_gauges(const struct tab_server *server);

/* ---- the end (retire.c) ---- */
void tab_server_retire(void *self) CH_WAITS;
/* admin_forward.c. A master that misses the call finds the unloaded tablets some seconds later. */
void tab_server_wake_master(struct tab_server *server) CH_WAITS;
/* Copies the leading master's address. False: none leads. */
bool tab_server_master(struct tab_server *server, char *out, size_t size);

/* ---- handlers ---- */
void tab_register_data(struct tab_server *server);    /* google.bigtable.v2 */
void tab_register_changes(struct tab_server *server); /* its change streams */
/* Ends the clients' change streams with a message that tells them to go on elsewhere. */
void tab_changes_dismiss(struct tab_server *server);
void tab_register_queries(struct tab_server *server); /* its SQL */
/* Call it after tab_register_data. Adds to the replies which cluster gave them (served_by.c). */
void tab_register_served_by(struct tab_server *server, const char *zone);
void tab_register_internal(struct tab_server *server);  /* strata.tablet.v1.Tabletserver */
void tab_register_forwarded(struct tab_server *server); /* admin: to the master */
/* Calls an admin method at the master that leads. `from_front`: a client has asked for it. */
struct base_status tab_forward(struct tab_server *server, const struct ch_method *method,
                               const void *request, bool from_front, ch_time deadline,
                               struct base_arena *arena, void **reply) CH_WAITS BASE_MUST_CHECK;
struct ch_http_handler tab_rest_handler(void *server); /* the admin methods, by REST */
extern const struct ch_rest_api tab_rest_api;          /* the routes of that handler */
ch_unary_fn tab_on_mutate_row, tab_on_check_and_mutate, tab_on_read_modify_write, tab_on_read_row,
    tab_on_read_pages, tab_on_set_horizon, tab_on_write_run;
ch_stream_fn tab_on_mutate_rows, tab_on_read_rows, tab_on_sample_row_keys;

extern const struct ch_service_def tab_tabletserver_def;

#endif
