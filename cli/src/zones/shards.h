/* shards.h: what the files of `strata shards` share. */
#ifndef CLI_SHARDS_H
#define CLI_SHARDS_H

#include "group.h"
#include "strata/txlayer/v1/placement.strata.h"

struct cli_txserver {
    struct cli *cli;
    struct cli_member task;
    Strata__Txlayer__V1__ListShardsReply *told; /* NULL: it did not tell */
    bool silent;                                /* else it is a version that cannot */
};

/* ---- shards.c ---- */
/* Asks the txservers of all zones what they keep. The array lives in cli->arena. */
size_t cli_txservers_ask(struct cli *cli, struct cli_txserver **servers) CH_WAITS;

/* ---- plan.c: strata shards servers N, strata shards add N ---- */
struct base_status cli_shards_spread(struct cli *cli, unsigned servers) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_shards_add(struct cli *cli, unsigned more) CH_WAITS BASE_MUST_CHECK;

#endif
