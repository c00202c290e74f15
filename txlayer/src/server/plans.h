/* plans.h: what a txserver knows of the plans of all zones (txlayer/plan.h). It reads its own
 * zone's plan from the names, and asks the txservers of other zones for theirs. A plan that is out
 * of date costs needless moves, and never a commit. */
#ifndef TXLAYER_PLANS_H
#define TXLAYER_PLANS_H

#include "chassis/service.h"
#include "shard.h"
#include "spread/planning.h"

struct Strata__Txlayer__V1__ListShardsReply;

struct txn__zone_plan {
    char name[TXN__ZONE_NAME_MAX];
    unsigned servers;
    unsigned first_shards;               /* 0: none of its txservers has answered yet */
    uint8_t tasks[TXN_PLAN_SERVERS_MAX]; /* of the placement's servers */
    struct txn__placement placement;
};

struct txn__plans {
    struct ch_env *env;
    struct ch_naming *naming;
    struct ch_client_cache *peers;
    struct base_arena arena;
    const char *job, *zones_file;
    const char *set_name, *chosen_name, *offer_name, *state_name;
    const char *targets[CH_CHOSEN_MAX]; /* of this zone's tasks */
    struct ch_name_watch *set_watch, *scaling_watch;
    struct ch_gate watchers;
    struct ch_cond news; /* `changes` has grown, or a shard is wanted */
    uint64_t changes;
    struct txn__choice own;
    ch_time planned_at; /* when `own` last changed */
    struct txn__offer offer;
    ch_time silent_since[CH_CHOSEN_MAX]; /* when this server first saw the task as CH_TASK_SILENT */
    enum txn__scaling scaling;
    bool is_first;     /* this zone adds the shards */
    bool shard_wanted; /* a leader has said so since the planner's last look */
    unsigned shards;   /* the greatest number that it has heard of */
    struct txn__zone_plan zones[CON_MEMBERS_MAX]; /* the first is this server's */
    size_t zone_count;
};

/* Waits until the names have told this zone's plan. Close the plans in any case. */
struct base_status txn__plans_open(struct txn__plans *plans, const struct ch_service_start *how,
                                   struct ch_client_cache *peers) CH_WAITS BASE_MUST_CHECK;
void txn__plans_close(struct txn__plans *plans) CH_WAITS;
/* CH_OK: the plans may have changed since *seen, which begins at 0. */
enum ch_outcome txn__plans_wait(struct txn__plans *plans, uint64_t *seen,
                                ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Asks a txserver of each zone for its plan, when there are zones. */
void txn__plans_ask_all(struct txn__plans *plans) CH_WAITS;
/* Asks for another zone's plan. Does nothing for this server's own zone. */
void txn__plans_ask(struct txn__plans *plans, const char *zone) CH_WAITS;

/* The number of shards on which the zone of `target` has databases begin. 0: it is not known. */
unsigned txn__plans_first_shards(const struct txn__plans *plans, const char *target);
/* Whether some zone shares out its members. */
bool txn__plans_exist(const struct txn__plans *plans);
/* The place of a txserver among its zone's members of the shard, from 0. */
enum { TXN__UNPLANNED = -1 /* its zone has no plan */, TXN__NO_PLACE = TXN_PLAN_MEMBERS };
int txn__plans_place(const struct txn__plans *plans, uint32_t shard, const char *target);
/* One of this zone's members of the shard, at random. "": the zone has no plan. */
const char *txn__plans_member(const struct txn__plans *plans, uint32_t shard);

/* The txserver that should lead the shard in the zone of `target`. */
const char *txn__plans_leader(const struct txn__plans *plans, uint32_t shard, const char *target,
                              struct base_arena *arena);
/* Whether the clustermaster would follow a choice of tasks. */
bool txn__plans_can_choose(const struct txn__plans *plans);
/* Whether the txserver leads a shard that asks for a further one. */
bool txn__wants_shard(const struct Strata__Txlayer__V1__ListShardsReply *told);
/* Wakes the planner if so. */
void txn__plans_note_load(struct txn__plans *plans,
                          const struct Strata__Txlayer__V1__ListShardsReply *told);

struct txn__sighting {
    const char *leader; /* NULL: no server follows one */
    bool in_zone;       /* a server of this zone follows it */
};
struct txn__answer {
    const char *target;
    const struct Strata__Txlayer__V1__ListShardsReply *told;
};
struct txn__census {
    struct txn__sighting *seen; /* TXN_PLAN_SHARDS_MAX of them */
    struct txn__answer *answers;
    size_t count;
    bool complete; /* all txservers have answered that are known to exist, and one in each zone */
};
/* Asks all txservers what they keep. The result lives in `arena`. */
struct txn__census txn__plans_search(struct txn__plans *plans, struct base_arena *arena) CH_WAITS;

#endif
