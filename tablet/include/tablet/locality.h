/* tablet/locality.h: which column families have files of their own, and which table a materialized
 * view reads. Bigtable's admin API shows neither, so this reads the tables' records in METADATA. */
#ifndef TABLET_LOCALITY_H
#define TABLET_LOCALITY_H

#include "chassis/naming.h"
#include "strata/tablet/v1/tablet.pb-c.h"

struct tab_localities {
    Strata__Tablet__V1__SetLocalityRequest *all; /* one for each such family, of all tables */
    size_t count;
};
/* The result is in `arena`. */
struct base_status tab_localities_read(struct ch_env *env, struct ch_naming *naming,
                                       const char *cell, ch_time deadline, struct base_arena *arena,
                                       struct tab_localities *found) CH_WAITS BASE_MUST_CHECK;
/* *table is a full name, in `arena`. NOT_FOUND: there is no such materialized view. */
struct base_status tab_view_source_read(struct ch_env *env, struct ch_naming *naming,
                                        const char *cell, struct base_bytes view, ch_time deadline,
                                        struct base_arena *arena,
                                        struct base_bytes *table) CH_WAITS BASE_MUST_CHECK;

#endif
