/* tablet/split.h: splits a tablet ahead of the rows that a client is about to write. */
#ifndef TABLET_SPLIT_H
#define TABLET_SPLIT_H

#include "tablet/tablet.h"

/* Makes `row` the first row of a tablet. `table` is the full name. FAILED_PRECONDITION: a tablet
 * begins there already. UNIMPLEMENTED: the service is not Strata. */
struct base_status tab_split_at(struct tab_client *client, struct base_bytes table,
                                struct base_bytes row, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
