/* database.h: the database of the Datastore API that a command is about. Private to cli. */
#ifndef CLI_DATABASE_H
#define CLI_DATABASE_H

#include "entity.h"
#include "queryapi/run.h"

#define CLI_DATASTORE(NAME) \
    &google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__##NAME]

struct cli_db {
    struct cli *cli;
    const char *project, *database, *name_space;
    bool all_namespaces; /* none was named, so name_space is the default one */
    bool json;
    bool ad_hoc; /* queries do without the composite indexes that they lack, and make none */
    bool in_transactions; /* a commit is whole or not at all, and may have a key twice */
    ch_time patience;     /* with one call */
    struct ch_client *client;
    struct ch_client_cache *clients; /* owns it, and those of earlier queryservers */
    struct base_arena page;          /* has the last reply */
    bool indexes_changed;            /* by a commit, so the database exists */
};

/* --project, --database and --namespace. */
extern const struct cli_flag cli_db_flags[];
#define CLI_DB_TRAITS (CLI_CLUSTER | CLI_RUNNING)

/* Reads cli_db_flags, and does not connect. */
struct cli_db cli_db_named(struct cli *cli, const struct cli_args *args);
/* Connects to a database without flags. After a success, call cli_db_disconnect. */
struct base_status cli_db_connect(struct cli_db *db) CH_WAITS BASE_MUST_CHECK;
void cli_db_disconnect(struct cli_db *db) CH_WAITS;
/* Reads cli_db_flags and --json, and connects. Returns the exit value: CLI_OK, then call
 * cli_db_close, or another with a message. */
int cli_db_open(struct cli_db *db, struct cli *cli, const struct cli_args *args) CH_WAITS;
/* Prints the failure, if it is one. Returns the exit value. */
int cli_db_close(struct cli_db *db, struct base_status status) CH_WAITS;

/* The reply lives until the next call returns, so that call's request may point into it. */
struct base_status cli_db_call(struct cli_db *db, const struct ch_method *method,
                               const void *request, void *reply) CH_WAITS BASE_MUST_CHECK;
/* The same with the reply in `arena`. `self` is the database, so this fits struct cli_source. */
struct base_status cli_db_call_into(void *self, const struct ch_method *method, const void *request,
                                    struct base_arena *arena, void *reply) CH_WAITS BASE_MUST_CHECK;
/* As qry_run_retries, for a call of long work. It also looks for a queryserver that is healthy. */
bool cli_db_retries(struct cli_db *db, struct qry_run *run, struct base_status *status,
                    bool repeatable) CH_WAITS;
/* Several fibers may commit at a time. */
struct base_status cli_db_commit(struct cli_db *db, qry_mutation **mutations,
                                 size_t count) CH_WAITS BASE_MUST_CHECK;

/* A request for a namespace, without a query yet. Its parts are in the command's arena. */
DS_PB(RunQueryRequest) cli_db_request(struct cli_db *db, const char *name_space);
DS_PB(RunQueryRequest) cli_db_gql(struct cli_db *db, const char *text);
/* Gets the next batch, which lives until the next call, and moves the request behind it. *more:
 * call again. */
struct base_status cli_db_next(struct cli_db *db, DS_PB(RunQueryRequest) * request,
                               const qry_batch **batch, bool *more) CH_WAITS BASE_MUST_CHECK;
/* Sets *snapshot, unless it is set, to the options that read at the time of `batch`. */
void cli_db_snapshot_keep(struct cli_db *db, const qry_batch *batch,
                          DS_PB(ReadOptions) * *snapshot);
/* Whether it is SELECT COUNT(…), AGGREGATE … or the like. Those have a method of their own. */
bool cli_gql_aggregates(const char *text);
/* Runs the first batch of a query or an aggregation. The metrics live until the next call. */
struct base_status cli_db_explain(struct cli_db *db, const char *text,
                                  const DS_PB(ExplainMetrics) * *metrics,
                                  bool *more) CH_WAITS BASE_MUST_CHECK;
/* The numbers, as an entity without a key. It lives until the next call. */
struct base_status cli_db_aggregate(struct cli_db *db, const char *text,
                                    qry_entity **numbers) CH_WAITS BASE_MUST_CHECK;

#endif
