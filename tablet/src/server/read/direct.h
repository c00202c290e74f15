/* direct.h: a direct read finds the rows of a ReadRows request for a handler of this server, on
 * that handler's fiber. So local rows are neither encoded nor decoded, and those of other servers
 * only once. It fails as ReadRows does.
 *
 * The read has the deadline and the reservation (chassis/reservation.h) of the handler's call. The
 * handler checks the quota and bills the rows. It also calls tab_store_check before it sends
 * anything that depends on a row.
 *
 * The read stands still while its consumer works, and keeps its cursor meanwhile. A consumer that
 * takes long therefore pauses the read when the read asks for that, and finishes its row then. */
#ifndef TAB_DIRECT_H
#define TAB_DIRECT_H

#include "rowfeed.h"
#include "server/server.h"

struct tab_read;
/* The request and the feed are lent until the read is closed. Close it also if opening fails. */
struct base_status tab_direct_read_open(struct tab_server *server, struct ch_call *call,
                                        const Google__Bigtable__V2__ReadRowsRequest *request,
                                        struct tab_row_feed *feed,
                                        struct tab_read **read) CH_WAITS BASE_MUST_CHECK;
/* Hands rows to the feed's consumer, until that pauses the read or the rows have `ended`.
 * Afterwards the read holds no cursor, stream or reservation. After a pause, another run goes on
 * behind the last row. Do not run it again after a failure. */
struct base_status tab_direct_read_run(struct tab_read *read, bool *ended) CH_WAITS BASE_MUST_CHECK;
/* Whether the read holds memory that others may wait for, or an old view of a tablet. */
bool tab_direct_read_should_pause(const struct tab_read *read);
void tab_direct_read_close(struct tab_read *read);

#endif
