/* planning.h: decides the next change of a zone's txservers and shards. Pure. The decision depends
 * only on the names and on what the txservers report, so any txserver can continue after a crash.
 *
 * README.md, invariants N5 and N6. */
#ifndef TXLAYER_PLANNING_H
#define TXLAYER_PLANNING_H

#include "base/arena.h"
#include "chassis/chosen.h"
#include "memory/placement.h"

enum { TXN__SHARDS_A_SERVER = 2 }; /* no more are added without a command */

/* The plan in force. */
struct txn__choice {
    struct txn_plan plan;
    uint8_t tasks[TXN_PLAN_SERVERS_MAX]; /* the task of each of placement.h's servers */
    uint64_t version;                    /* of CH_CHOSEN_NAME; 0: it is missing */
};
/* The administrator's plan, overlaid with the text of CH_CHOSEN_NAME unless `version` is 0. False:
 * the text is malformed. */
bool txn__choice_parse(const struct txn_plan *set, const char *text, uint64_t version,
                       struct txn__choice *choice);

/* As in CH_OFFER_NAME. */
struct txn__offer {
    uint64_t version;
    unsigned room, hosts;
    char states[CH_CHOSEN_MAX + 1];
};
/* A malformed text gives an offer without tasks. */
struct txn__offer txn__offer_parse(const char *text);
/* Whether the job has the plan's tasks. Without a plan it must have three. */
bool txn__offer_covers(const struct txn__offer *offer, const struct txn__choice *choice);

/* What a step waits for (N6). Each value includes those after it. */
enum txn__needs {
    TXN__NEEDS_SETTLED, /* The txservers have carried out the last step. */
    /* Each healthy txserver has joined its shards. A silent one's predecessor may have to stay, so
     * the replacement of a silent one cannot wait for more. */
    TXN__NEEDS_JOINED,
    TXN__NEEDS_LEADERS, /* Every shard has a leader. An administrator has given the machine up. */
};
struct txn__step {
    const char *choice; /* the next text of CH_CHOSEN_NAME; NULL: nothing is to be done */
    const char *reason;
    enum txn__needs needs;
};
enum txn__scaling { TXN__SCALING_OFF, TXN__SCALING_PAUSED, TXN__SCALING_ACTIVE };
/* Drains, replacements and an administrator's number do not need scaling. A pause keeps an idle
 * task. CH_TASK_SILENT must stand only for the tasks that have been silent for long enough. */
struct txn__step txn__servers_step(const struct txn__choice *choice, const struct txn__offer *offer,
                                   unsigned shards, enum txn__scaling scaling,
                                   struct base_arena *arena);

/* Whether the caps allow a further shard. */
bool txn__shard_allowed(const struct txn_plan *plan, unsigned shards);
struct txn__server_load {
    float busy;
    unsigned leads;   /* shards */
    uint64_t commits; /* a second, in those */
};
/* Whether a new shard on `next` would relieve `full`. */
bool txn__shard_helps(struct txn__server_load full, struct txn__server_load next, bool share_cores);
/* The text of CH_CHOSEN_NAME with a further shard. */
const char *txn__shard_add(const struct txn__choice *choice, const struct txn__offer *offer,
                           unsigned shards, struct base_arena *arena);

#endif
