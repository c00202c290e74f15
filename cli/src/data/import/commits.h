/* commits.h: stores entities in large commits, several of them in flight. Private to cli. */
#ifndef CLI_COMMITS_H
#define CLI_COMMITS_H

#include "chassis/sync.h"
#include "data/database.h"

/* Set `db` and `ordered`, and zero the rest. */
struct cli_commits {
    struct cli_db *db;
    bool ordered;    /* one commit at a time, so that a key's last entity stays */
    uint64_t stored; /* entities of the commits that succeeded */
    uint64_t unsure; /* and of those whose outcome is not known */
    struct base_status failure;
    struct cli_commit *next; /* what has not been sent yet */
    size_t in_flight;
    struct ch_cond landed;
    struct ch_gather gather; /* in use while `gathering` */
    bool gathering;
};

/* Adds an upsert of an entity that lies in `arena`. When that fills a commit, the commit takes the
 * arena's memory and leaves it empty. NULL adds none, and only bounds the arena. Fails when an
 * earlier commit has failed. */
struct base_status cli_commits_add(struct cli_commits *commits, struct base_arena *arena,
                                   qry_entity *entity) CH_WAITS BASE_MUST_CHECK;
/* Sends the rest unless `status` is a failure, and waits for all commits. It must follow the last
 * add. Returns the first failure. After a success more may be added. */
struct base_status cli_commits_finish(struct cli_commits *commits, struct base_arena *arena,
                                      struct base_status status) CH_WAITS BASE_MUST_CHECK;

#endif
