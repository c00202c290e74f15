/* chassis/quota.h: holds a project to its quotas at a front server (ADR 0020). The project is
 * that of the running fiber (usage.h). No waits.
 *
 * A rate is a bucket that holds a second's worth. A request passes while the bucket is not empty,
 * and may leave a debt. So a request of any size passes in the end. */
#ifndef CHASSIS_QUOTA_H
#define CHASSIS_QUOTA_H

#include "chassis/usage.h"
#include "strata/chassis/v1/meter.pb-c.h"

enum ch_quota { CH_READ_RATE, CH_WRITE_RATE, CH_STORAGE, CH_QUOTAS };
/* "reads_per_second", "writes_per_second", "stored_bytes" */
extern const char *const ch_quota_names[CH_QUOTAS];

/* A quota is the name PROJECT/QUOTA below this one, with a decimal number. Takes the cell. */
#define CH_QUOTAS_NAME "/%s/settings/quotas"
struct ch_quota_setting {
    struct base_bytes project; /* borrowed from the path */
    enum ch_quota quota;
    double limit;
};
/* False: this version knows no such setting. */
bool ch_quota_parse(const char *path, struct base_bytes value, struct ch_quota_setting *setting);

/* Takes so many units of a rate. RESOURCE_EXHAUSTED has the time after which to try again. */
struct base_status ch_quota_take(enum ch_quota rate, size_t units) BASE_MUST_CHECK;
/* Takes units that were known only after the work. */
void ch_quota_owe(enum ch_quota rate, size_t units);
/* Takes writes. If they add data and the project is full, RESOURCE_EXHAUSTED has no such time. */
struct base_status ch_quota_write(size_t units, bool adds) BASE_MUST_CHECK;
/* Has the project's size watched as after a write, for work that stores data and takes no rate. */
void ch_quota_watch(void);
bool ch_quota_is_full(struct ch_env *env, struct base_bytes project);
bool ch_quota_any(struct ch_env *env);
/* The latest known usage of each project with a quota, summed over all front servers. */
Strata__Chassis__V1__Demands *ch_quota_used(struct ch_env *env, struct base_arena *arena);

#endif
