/* database.h: the database of the Datastore API that a command is about. Private to cli. */
#ifndef CLI_DATABASE_H
#define CLI_DATABASE_H

#include "entity.h"

#define CLI_DATASTORE(NAME) \
    &google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__##NAME]

struct cli_db {
    struct cli *cli;
    const char *project, *database, *name_space;
    bool all_namespaces; /* none was named, so name_space is the default one */
    bool json;
    bool in_transactions; /* a commit is whole or not at all, and may have a key twice */
    ch_time patience;     /* with one call */
    struct ch_client *client;
    struct base_arena page; /* has the last reply */
};

/* `flag`, else the project that client libraries would take from the environment, else "strata". */
const char *cli_project(const char *flag);

/* Takes --project, --database, --namespace and --json, wants min to max words, and connects.
 * Returns the exit value: CLI_OK, then call cli_db_close, or another with a message. */
int cli_db_open(struct cli_db *db, struct cli *cli, int *argc, char **argv, int min,
                int max) CH_WAITS;
/* Prints the failure, if it is one. Returns the exit value. */
int cli_db_close(struct cli_db *db, struct base_status status) CH_WAITS;

/* The reply lives until the next call returns, so that call's request may point into it. */
struct base_status cli_db_call(struct cli_db *db, const struct ch_method *method,
                               const void *request, void *reply) CH_WAITS BASE_MUST_CHECK;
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
/* Whether it is SELECT COUNT(…), AGGREGATE … or the like. Those have a method of their own. */
bool cli_gql_aggregates(const char *text);
/* The numbers, as an entity without a key. It lives until the next call. */
struct base_status cli_db_aggregate(struct cli_db *db, const char *text,
                                    qry_entity **numbers) CH_WAITS BASE_MUST_CHECK;

#endif
