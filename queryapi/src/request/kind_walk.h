/* kind_walk.h: walks over the entities of a kind in one namespace, in the order of their keys, as
 * the source of a run's pages. It scans the index of kinds, and the entities come with the scan
 * where the txserver can bring them. For all kinds it scans the entities' own rows. */
#ifndef QUERYAPI_KIND_WALK_H
#define QUERYAPI_KIND_WALK_H

#include "queryapi/run.h"
#include "server.h"

enum { QRY_KIND_PAGE_ROWS = 4000, QRY_KIND_PAGE_BYTES = 2 << 20 /* of entities, about */ };

/* All is lent. */
struct qry_kind_walk {
    struct qry_run *run;
    const char *database;
    struct base_bytes name_space;
    const struct base_bytes *kind; /* NULL: all */
    struct base_bytes from; /* scanned rows before this one are left out; it is copied at once */
    uint64_t timestamp;     /* 0: each page's present */
    size_t limit;           /* of a page's entities; the sink may change it */
};

/* The `items` of a page. The page's own count and bytes are 0. */
struct qry_kind_page {
    size_t number; /* from 0 */
    /* Its common row is the definitions' version. Its `next` is set on the last page too. */
    struct txn_page scanned;
    struct txn_key *keys;     /* of the entity of each scanned row */
    struct txn_value *values; /* of the first `read` keys. The sink reads the others. */
    size_t read;
};

/* The last two are as in qry_run_pages. */
struct base_status qry_kind_walk(const struct qry_kind_walk *walk, struct qry_stage sink,
                                 size_t workers) CH_WAITS BASE_MUST_CHECK;

#endif
