/* code_cache.h: keeps the pages of vector indexes in the queryserver, because every search reads
 * all of its range.
 *
 * A cached page has the rows of its range at one timestamp. For a search at another, the txlayer
 * names the keys that were written in between (txn_scan.changed_since), mostly for all pages in one
 * request. The search reads those again. Where the txlayer does not know them, it scans. So a
 * search sees exactly its snapshot, whichever server has taken the writes. */
#ifndef QUERYAPI_CODE_CACHE_H
#define QUERYAPI_CODE_CACHE_H

#include "scan.h"

struct qry_code_cache;
void qry_code_cache_free(struct qry_code_cache *cache);

/* Becomes the page maker of an open walk. NULL: the walk's pages are not ones to cache. Close the
 * reader after the walk. */
struct qry_code_reader *qry_code_reader_open(struct qry_walk *walk);
void qry_code_reader_close(struct qry_code_reader *reader);

#endif
