/* answers.h: the parts of test_answers.c. Writers change the entities of Datastore's model
 * (tests/layer/queryapi/model.h) in a whole cluster, and remember every version with its commit's
 * time. So a reader can have the model of any moment. */
#ifndef CELL_ANSWERS_H
#define CELL_ANSWERS_H

#include "cell.h"
#include "model_checks.h"

/* ---- answers_writers.c ---- */

/* Stores the model's entities, and starts the writers. With `crashes`, they can also settle a
 * commit whose answer was lost. */
void writers_start(struct ds_api *api, bool crashes) CH_WAITS;
void writers_stop(void) CH_WAITS;
/* After a call with true, no commit is in flight or begins until a call with false. */
void writers_pause(bool paused) CH_WAITS;
/* Deletes or revives entities until about so many percent live. The writers then keep it so. */
void writers_set_density(int percent) CH_WAITS;
/* Waits for the commits in flight, and gives the model the entities of that time. */
void writers_model_at(struct model *model, int64_t time_us) CH_WAITS;
/* Returns the time of the commit that was acknowledged so many commits before the last one, or of
 * the first. */
int64_t writers_commit_us(size_t back);
/* Returns the greatest time of an acknowledged commit. */
int64_t writers_newest_us(void);

/* ---- answers_implicit.c ---- */

/* Runs the checker's query or its whole kind as Node's client does in a transaction that has not
 * begun, and commits. It leaves the checker's model and query as they were. */
void implicit_transaction_check(const struct model_checker *of, struct ds_api *api) CH_WAITS;

/* ---- answers_vectors.c ---- */

/* Stores entities with vectors, and builds their indexes. */
void vectors_start(struct model_checker *w, struct ds_api *api) CH_WAITS;
/* Checks some searches, before and after it changes some of those entities. */
void vectors_check_some(struct model_checker *w, struct ds_api *api) CH_WAITS;

/* ---- answers_shortcuts.c ---- */

/* Prints the shortcuts that no seed of the last swarm took, and returns their number. */
size_t shortcuts_missed(void);

#endif
