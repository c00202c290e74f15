/* chassis/levels.h: what each feature level enables, and the refusal of a level that is too new.
 * chassis/version.h explains feature levels. No function here waits. */
#ifndef CHASSIS_LEVELS_H
#define CHASSIS_LEVELS_H

#include "base/bytes.h"
#include "base/status.h"

/* A row of the table that docs/operate/upgrade.md repeats. */
struct ch_level {
    const char *releases; /* the versions that have this level as their highest */
    const char *features; /* what a cluster gains at this level, in the manual's words */
};
/* NULL: that level is below the floor, or this program's sources do not have it. */
const struct ch_level *ch_level_find(uint32_t level);

/* A program that repairs, backs up or copies data would drop or destroy the parts that it does not
 * understand. So it calls this before it changes anything.
 *
 * FAILED_PRECONDITION: `level` is above the program's own. The text begins with `what`, such as
 * "the cluster", and says which version to install. That is `version`, which is known to have the
 * level. It may be empty, and may be "OLD NEW" as in CH_VERSION_NAME, of which OLD is named. */
struct base_status ch_level_known(const char *what, uint32_t level,
                                  struct base_bytes version) BASE_MUST_CHECK;

/* A caller that has only a client endpoint cannot read the cluster's level. It sends this metadata
 * instead, and the endpoint refuses the call if the cluster is newer than the caller. */
#define CH_CALLER_LEVEL_KEY "x-strata-caller-level"
/* That metadata's value for this program, such as "6 1.4.0". */
struct base_bytes ch_level_and_version(void);
/* ch_level_known on behalf of the program that has sent `caller` as that value. */
struct base_status ch_level_known_to(struct base_bytes caller, const char *what, uint32_t level,
                                     struct base_bytes version) BASE_MUST_CHECK;

#endif
