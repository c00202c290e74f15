/* stall.h: what the background loops do when they fail: try again, and tell `strata status`.
 *
 * After a timeout, and unless said otherwise after a restart:
 * - An index build repeats the page. After a restart it resumes from a checkpoint, stored every
 *   10 s.
 * - The removal of an index, or of unused build locks, continues with the rest.
 * - The search for recorded builds retries after 30 s.
 * - Expiring entities, or freeing a deleted database's space, stores its position and resumes
 *   within a minute. After a restart it resumes from the end of the last round.
 * - A count of statistics or stored bytes repeats the page up to six times. After a restart it
 *   recounts that database.
 * - Collecting usage loses nothing: processes keep their reports until these are recorded.
 * - Finding databases, and forgetting processes after 30 days, retries after a minute. */
#ifndef QUERYAPI_STALL_H
#define QUERYAPI_STALL_H

#include "chassis/env.h"

/* A shorter stall loses nothing, and its cause is reported elsewhere. */
enum { QRY_STALL_S = 180 };

struct qry_stall {
    const char *work; /* its name for people */
    ch_time since;    /* of the first failure in a row; 0: the last try succeeded */
};
/* Notes the outcome of a try. Failures for QRY_STALL_S in a row are reported as a trouble. */
void qry_stall_note(struct ch_env *env, struct qry_stall *stall, const struct base_status *outcome);

/* Whether the failure is a timeout or an outage, which may be over at the next try. */
bool qry_is_transient(const struct base_status *status);
/* For a step of long work whose progress is only in memory. Returns whether to repeat the step;
 * then it has paused, and has freed the status. *tries begins at 0. */
bool qry_pause_to_retry(struct ch_env *env, struct base_status *status, int *tries) CH_WAITS;

#endif
