/* txlayer/generations.h: replaces all rows of a database in one commit, whatever their number.
 *
 * The rows of a database belong to its current *generation*. To replace them is to make another
 * generation the current one. Reads of earlier timestamps still see the old rows, and a commit that
 * has read them is ABORTED. All this needs a client with the option `generations`. Keys that begin
 * with the byte 01 are then reserved. Those that begin with 00 are for a few notes about the
 * database, and belong to no generation. */
#ifndef TXLAYER_GENERATIONS_H
#define TXLAYER_GENERATIONS_H

#include "txlayer/txlayer.h"

struct txn_generation {
    uint64_t id;  /* 0: the rows have never been replaced */
    bool deleted; /* nothing was written since a replacement that asked for this mark */
};
/* At `timestamp`; 0: now. */
struct base_status txn_generation_get(struct txn_client *client, const char *database,
                                      uint64_t timestamp, ch_time deadline,
                                      struct txn_generation *generation) CH_WAITS BASE_MUST_CHECK;
/* Whether a replacement after `timestamp` has asked for that mark, whatever was written since. It
 * costs one strong read, and one more read for each later change of the generation.
 * INVALID_ARGUMENT: one of these changes is older than the database's retention. */
struct base_status txn_deleted_after(struct txn_client *client, const char *database,
                                     uint64_t timestamp, ch_time deadline,
                                     bool *deleted) CH_WAITS BASE_MUST_CHECK;

/* Begins a generation that no reader sees yet. It ends an earlier such one, and ends itself when
 * nothing is written to it for TXN_STAGED_IDLE_S. `owner` is a name by which anybody can end it. */
enum { TXN_STAGED_IDLE_S = 3600 };
struct base_status txn_stage_for(struct txn_client *client, const char *database, const char *owner,
                                 ch_time deadline, uint64_t *staged) CH_WAITS BASE_MUST_CHECK;
/* Ends the staged generation of that owner. To end none is no failure. */
struct base_status txn_unstage(struct txn_client *client, const char *database, const char *owner,
                               ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* No key may begin with 00. NOT_FOUND: that generation has ended. */
struct base_status txn_stage_write(struct txn_client *client, const char *database, uint64_t staged,
                                   const struct txn_write *writes, size_t count,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The key by which txn_get finds a row of a staged generation, in `arena`. */
struct base_bytes txn_staged_key(struct base_arena *arena, uint64_t staged, struct base_bytes key);

struct txn_replacement {
    uint64_t staged; /* the next generation; 0: a new, empty one */
    bool deleted;
};
/* Commits `commit`, whose reads were of the current generation, and whose writes go to the next.
 * All notes are deleted, but for the retention. A staged generation that is not the next one ends.
 * NOT_FOUND: `staged` has ended. */
struct base_status txn_replace(struct txn_client *client, const char *database,
                               const struct txn_replacement *replacement,
                               const struct txn_commit *commit,
                               ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* Deletes a page of the rows of generations that have ended. A larger generation is left to the
 * txservers, as in txlayer/ended.h. *from is empty at the beginning of a pass, and again at its
 * end. *staging: a staged generation exists, so more may be due. */
struct base_status txn_generations_collect(struct txn_client *client, const char *database,
                                           struct base_buf *from, ch_time deadline,
                                           bool *staging) CH_WAITS BASE_MUST_CHECK;

#endif
