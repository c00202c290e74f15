/* server.h: the state of a txserver: its members of the shards' groups, and the RPCs. Private to
 * the layer and its tests. */
#ifndef TXLAYER_SERVER_H
#define TXLAYER_SERVER_H

#include "chassis/service.h"
#include "consensus/node.h"
#include "consensus/tasks.h"
#include "lead.h"
#include "plans.h"
#include "replay.h"

/* The bytes that each member may use (budgets.c). */
struct txn__budgets {
    size_t conflict, kept;
};

struct txn__server {
    struct ch_env *env;
    const struct txn__config *config;
    struct ch_server *rpc;
    struct con_node *node;
    struct con_journal *journal;
    struct base_arena arena; /* names */
    struct txn__tables tables;
    struct txn__metrics metrics;
    struct ch_client_cache *peers;
    struct txn_client *client;
    struct txn__holds holds;
    struct txn__pages *pages;
    struct txn__row_cache row_cache;
    struct txn__budgets budgets;
    struct con_tasks tasks;
    struct txn__plans plans;
    struct txn__shard *shards[TXN_PLAN_SHARDS_MAX]; /* also those of which it is no member */
    uint32_t shard_count;
    uint32_t first_shards;           /* those of them on which databases begin */
    struct ch_mutex placing;         /* held while members are opened, closed or founded */
    struct ch_name_watch *recovered; /* fence.c */
    const char *recovered_name;
    struct txn__replay replay;
    struct ch_gate gate;
    uint64_t work;  /* for the writes of all its members (spread/balance.h) */
    uint64_t scans; /* of all its members, as txn__lane_count_scan counts them */
    char *cell, *data_dir;
    bool has_old_log;         /* old_log.h */
    struct ch_done may_serve; /* the data table exists */
};

/* The daemon: ch_service_run(&txn__service, …). */
extern const struct ch_service_def txn__service;

/* ---- first_shards.c ---- */
/* Sets server->first_shards. In a new zone, it waits until another zone answers.
 * FAILED_PRECONDITION: the flag or the server's directory disagrees with the cluster. */
struct base_status txn__first_shards_find(
    struct txn__server *server, const struct ch_service_start *how) CH_WAITS BASE_MUST_CHECK;
/* Whether the zone of a member is known to have the same number. Until then it takes no part. */
bool txn__first_shards_agree(const struct txn__server *server, const char *target);

/* ---- budgets.c ---- */
/* Makes the caches of rows and pages, and the first division of the budgets. */
void txn__budgets_open(struct txn__server *server);
/* Divides the budgets among the server's members. Call it every few seconds. */
void txn__budgets_share(struct txn__server *server);

/* ---- placer.c ---- */
/* Opens this server's members, and follows the plans from then on, in the server's gate. */
struct base_status txn__placer_start(struct txn__server *server) CH_WAITS BASE_MUST_CHECK;
void txn__shards_close(struct txn__server *server) CH_WAITS;
/* Whether it is a member of each shard that the plan gives it. */
bool txn__has_joined_all(const struct txn__server *server);
/* NULL: this server knows no such shard. */
struct txn__shard *txn__shard_at(const struct txn__server *server, uint32_t index);
/* Closes the member, if there is one, calls `change`, and opens the member again. A cancellation
 * of the caller interrupts none of that. */
typedef struct base_status txn__change_fn(void *arg);
struct base_status txn__member_reopen(struct txn__shard *shard, txn__change_fn *change,
                                      void *arg) CH_WAITS BASE_MUST_CHECK;

/* ---- planner.c ---- */
ch_fiber_fn txn__planner_fiber; /* takes the server */

/* ---- recover.c ---- */
void txn__recovery_register(struct txn__server *server);

/* ---- fence.c ---- */
/* Waits until the names have told which shards were recovered. */
struct base_status txn__fence_open(struct txn__server *server,
                                   const char *cell) CH_WAITS BASE_MUST_CHECK;
/* A term of the shard's newest recovered group. 0: the names know none. */
uint64_t txn__recovered_term(const struct txn__shard *shard);
/* Whether a recovery has replaced the open member's group. If so, the member has stopped. */
bool txn__is_replaced(struct txn__shard *shard);
/* Tells the names of a recovery that they do not know yet. */
void txn__fence_tend(struct txn__shard *shard) CH_WAITS;

/* ---- keeper.c ---- */
struct base_status txn__keeper_start(struct txn__shard *shard) BASE_MUST_CHECK;
/* The target of the member that leads a shard, as far as known, unless it is this one. "": none.
 * A server that is no member names one, which knows more. Borrowed until the next wait. */
const char *txn__shard_leader(const struct txn__shard *shard);

/* ---- audit.c ---- */
/* Records the finished commits of a request, if an administrator has sent it. */
void txn__audit_commits(struct ch_env *env, struct ch_call *call,
                        const Strata__Txlayer__V1__CommitRequest *request,
                        const struct txn__op *ops,
                        const Strata__Txlayer__V1__CommitReply *reply) CH_WAITS;

/* ---- handlers.c ---- */
void txn__handlers_register(struct txn__server *server, struct ch_server *rpc);

#endif
