/* contention.h: records the keys on which transactions wait or abort, in the metrics and in the
 * sample that `strata hot` shows (chassis/heat.h). */
#ifndef TXLAYER_CONTENTION_H
#define TXLAYER_CONTENTION_H

#include "base/bytes.h"
#include "chassis/wait.h"

struct txn__lead;

/* Call it once for a request, when its wait is over. `full_key` (tables.h) is the key, or the start
 * of a range, and is borrowed. With `waited` 0 and no abort, nothing is recorded. */
void txn__contention_count(struct txn__lead *lead, struct base_bytes full_key, ch_time waited,
                           bool aborted);

#endif
