/* expiry.h: deletes the backups that a schedule no longer keeps.
 *
 * A backup that is or may be good expires only after a newer good one, by bak_expired. The others
 * are the partial ones, and those that were made since the last good one and failed to verify.
 * Failing tries leave a dozen of those a day. Each expires when it is older than the schedule keeps
 * backups, and either a newer one is good or the next one lacks the same parts.
 *
 * A backup of damaged data also stays if the next one has other damaged ranges. Those can change
 * with every backup, so at most BAK__DAMAGED_KEPT such backups stay beyond their time. */
#ifndef BACKUP_EXPIRY_H
#define BACKUP_EXPIRY_H

#include "backup/schedule.h"
#include "store/store.h"

enum { BAK__DAMAGED_KEPT = 8 };

/* `newest`: the backup that was just made. It is good if the plan's record says so. It never
 * expires, nor does the record's good one, a backup with a later name, or one of another owner. */
struct base_status bak__expire(struct bak_store *store, const struct bak_plan *plan,
                               const char *newest) CH_WAITS BASE_MUST_CHECK;
/* The same when the target has no room for a new backup. After a change of the schedule the record
 * names no good backup. Then the newest complete one counts, if it verifies. *freed: some
 * expired. */
struct base_status bak__expire_when_full(struct bak_store *store, const struct bak_plan *plan,
                                         bool *freed) CH_WAITS BASE_MUST_CHECK;

#endif
