/* backup/schedule.h: when a scheduled backup is due, which old ones expire, and when people
 * must be warned. All functions are pure. Times are seconds of the wall clock, since 1970.
 *
 * The schedule and its record are two of the cell's names. The job backupscheduler acts on them.
 * `strata status` reads them itself, so it also warns when that job does not run. */
#ifndef BACKUP_SCHEDULE_H
#define BACKUP_SCHEDULE_H

#include "chassis/proto.h"
#include "strata/backup/v1/backup.pb-c.h"

typedef Strata__Backup__V1__Schedule bak_schedule;
typedef Strata__Backup__V1__Record bak_record;

#define BAK_SCHEDULER "backupscheduler" /* the job, and its program */
/* %s is the cell. Only administrators write settings, and listings show no secrets. */
#define BAK_SCHEDULE_NAME "/%s/settings/secrets/backups"
#define BAK_RECORD_NAME "/%s/backups/record"

struct bak_plan {
    bak_schedule *schedule; /* NULL: there is none */
    bak_record *record;     /* empty when the schedule is new or was changed */
};
/* Decodes the values of the two names; an empty one is missing. The plan borrows them. */
struct base_status bak_plan_decode(struct base_bytes schedule, struct base_bytes record,
                                   struct base_arena *arena, struct bak_plan *plan) BASE_MUST_CHECK;

/* The time of the next try, perhaps past. A new schedule is due at once, and so is an extra
 * backup. Missed times are made up for by one backup. A failure is repeated after a minute, then
 * two, four, and so on. */
int64_t bak_due(const struct bak_plan *plan, int64_t now_s);

/* `begun_s`: the schedule's backups, oldest first, up to the last good one. Returns how many of
 * the first have expired. The last one never has. As many stay as keep_s would hold, so neither a
 * long pause nor a wrong clock takes them all. */
size_t bak_expired(const bak_schedule *schedule, const int64_t *begun_s, size_t count);

/* Whether there has been no good backup for one and a half periods, or its age is unknown. */
bool bak_is_overdue(const struct bak_plan *plan, int64_t now_s);

struct bak_warning {
    const char *text, *cause;
};
enum { BAK_WARNINGS_MAX = 2 };
/* One when backups are overdue, and one when the last try failed. Returns how many. */
size_t bak_warnings(const struct bak_plan *plan, int64_t now_s, struct base_arena *arena,
                    struct bak_warning warnings[BAK_WARNINGS_MAX]);

#endif
