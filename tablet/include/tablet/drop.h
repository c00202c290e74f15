/* tablet/drop.h: DropRowRange, for any service that speaks google.bigtable.admin.v2. */
#ifndef TABLET_DROP_H
#define TABLET_DROP_H

#include "tablet/tablet.h"

/* Deletes all rows whose keys begin with `prefix`. `table` is the full name. The call is repeated
 * after an unknown outcome, so it may also delete rows that are written meanwhile. */
struct base_status tab_drop_prefix(struct tab_client *client, struct base_bytes table,
                                   struct base_bytes prefix,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
