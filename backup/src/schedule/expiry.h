/* expiry.h: deletes the backups that a schedule no longer keeps.
 *
 * A backup that is or may be good expires only after a newer good one, by bak_expired. The others
 * are the partial ones, and those that were made since the last good one and failed to verify.
 * Failing tries leave a dozen of those a day. Each expires when it is older than the schedule keeps
 * backups, and either a newer one is good or the next one lacks the same parts. */
#ifndef BACKUP_EXPIRY_H
#define BACKUP_EXPIRY_H

#include "backup/schedule.h"
#include "store/store.h"

/* `newest`: the backup that was just made. It is good if the plan's record says so. It never
 * expires, nor does the record's good one, a backup with a later name, or one of another owner. */
struct base_status bak__expire(struct bak_store *store, const struct bak_plan *plan,
                               const char *newest) CH_WAITS BASE_MUST_CHECK;

#endif
