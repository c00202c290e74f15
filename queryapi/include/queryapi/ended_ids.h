/* queryapi/ended_ids.h: the ids of deleted indexes whose entries the txlayer drops by range.
 *
 * No new index gets such an id. But a recovery may lose only an index's deletion, and a restore by
 * the command of 1.3.0 kept the generation. The stored definition then says that the index is in
 * use, although its entries are outdated, and vanish at some time. Whoever reads or copies the
 * definitions must take that index for failed. */
#ifndef QUERYAPI_ENDED_IDS_H
#define QUERYAPI_ENDED_IDS_H

#include "queryapi/database.h"
#include "txlayer/ended.h"

#define QRY_ENDED_ID_FAILURE "it has the id of a deleted index"

bool qry_index_has_ended(const struct txn_ended *ended, uint64_t id);

/* Takes a page of a scan whose common row is txn_ended_key(), and changes each definition of such
 * an index in it to that of a failed one. The new values are in the database's arena. It makes a
 * request only for a page with a definition, and none if the common row shows that nothing has
 * ended. */
struct base_status qry_ended_ids_fail(struct qry_database database,
                                      struct txn_page *page) CH_WAITS BASE_MUST_CHECK;

#endif
