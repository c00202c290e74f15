/* deletion.h: DeleteTable, which keeps a copy for UndeleteTable (deleted.c).
 *
 * 1. The table's record is marked `closed`, and the servers let no new write in.
 * 2. A backup is made. Each tablet flushes its writes in flight for it. A server that loads the
 *    tablet later reads the closed record first. So the backup has every acknowledged write.
 * 3. The record is deleted, if it still has the version of step 1. This is the commit point.
 *
 * A closed table that no request is deleting is reopened, by the failed request or by a pass. That
 * raises its version, so neither a deposed master nor a late write can commit with an old copy.
 *
 * A deletion must stay possible for a damaged table and on full disks, so it goes on without a copy
 * then. Any other failure of the copy fails the deletion. */
#ifndef TAB_DELETION_H
#define TAB_DELETION_H

#include "master/admin/master_admin.h"

/* Only for methods that run `alone`. Without `keep` it makes no copy. */
struct base_status tab_deletion_run(struct tab_admin *admin, struct base_bytes name,
                                    bool keep) CH_WAITS BASE_MUST_CHECK;
/* Reopens the table, unless a request is deleting it. After a failure the next pass tries again. */
void tab_deletion_reopen(struct tab_master *master, struct base_bytes name) CH_WAITS;

#endif
