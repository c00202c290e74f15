/* shards.h: what the files of `strata shards` share. */
#ifndef CLI_SHARDS_H
#define CLI_SHARDS_H

#include "common/group.h"
#include "strata/txlayer/v1/placement.strata.h"
#include "zones.h"

struct cli_txserver {
    struct cli *cli;
    struct cli_member task;
    Strata__Txlayer__V1__ListShardsReply *told; /* NULL: it did not tell */
    bool silent;                                /* else it is a version that cannot */
};

/* ---- shards.c ---- */
/* Asks the txservers of all zones what they keep. The array lives in cli->arena. */
size_t cli_txservers_ask(struct cli *cli, struct cli_txserver **servers) CH_WAITS;

/* "zone-b" of "/zone-b/txserver/1". */
const char *cli_zone_of(struct cli *cli, const char *target);
/* Says in the names of this cell that the shards exist. Then none of its txservers founds them
 * anew when the cell becomes the first zone (consensus/tasks.h). */
struct base_status cli_shards_founded(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

/* ---- copies.c: which zones have all rows ---- */
/* Prints a line for each zone that is still copying. */
void cli_copies_print(struct cli *cli) CH_WAITS;
/* Whether the zone lacks rows. False as well when nobody says. */
bool cli_copies_lack(struct cli *cli, const char *zone) CH_WAITS;
/* Fails unless another zone answers, and is known to have all rows. */
struct base_status cli_copies_check(struct cli *cli, const char *zone) CH_WAITS BASE_MUST_CHECK;
/* Whether the zone has rows that no other zone can serve. False as well when nobody says. */
bool cli_copies_need(struct cli *cli, const char *zone) CH_WAITS;
/* Says on stderr what follows when such a zone is away. */
void cli_copies_warn(const char *zone);

/* ---- plan.c: strata shards servers N, strata shards add N ---- */
struct base_status cli_shards_spread(struct cli *cli, unsigned servers) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_shards_add(struct cli *cli, unsigned more) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_shards_follow_machines(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
/* Tells the txservers that so many shards exist, without letting them found any. */
struct base_status cli_shards_declare(struct cli *cli, unsigned shards) CH_WAITS BASE_MUST_CHECK;
/* 0: no limit. */
struct base_status cli_shards_limit(struct cli *cli, unsigned shards) CH_WAITS BASE_MUST_CHECK;
/* Whether the txservers leave a drained machine by themselves. True too if that is unknown. */
bool cli_shards_choose_tasks(struct cli *cli) CH_WAITS;
/* Whether a drained txserver needs a successor, for which no machine has room. */
bool cli_shards_lack_room(struct cli *cli) CH_WAITS;
/* Waits until the members that replace those of a machine vote, but for two minutes at most. */
struct base_status cli_shards_await_voters(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

/* ---- trust.c: zones that are fleets ---- */
/* Takes at most CLI_ZONES_MAX contexts. */
struct base_status cli_zones_connect(struct cli *cli, int count,
                                     char **contexts) CH_WAITS BASE_MUST_CHECK;
int cli_zones_of_fleet(struct cli *cli) CH_WAITS;
int cli_zone_distrust(struct cli *cli, const char *zone, bool yes) CH_WAITS;

#endif
