/* kind_walk.h: walks over the entities of some kinds, by namespace, kind and key. A page may cover
 * many namespaces. The keys come from the index of kinds. Where their entities lie close together,
 * a scan reads them, and otherwise a get. For all kinds it scans only the entities' own rows, so
 * the order is that of the keys. */
#ifndef QUERYAPI_KIND_WALK_H
#define QUERYAPI_KIND_WALK_H

#include "queryapi/run.h"
#include "server.h"
#include "skip_scan.h"

enum { QRY_KIND_PAGE_ROWS = 4000, QRY_KIND_PAGE_BYTES = 2 << 20 /* of entities, about */ };

/* All is lent. */
struct qry_kind_walk {
    const struct base_bytes *name_space; /* NULL: all */
    const struct base_bytes *kinds;      /* ascending */
    size_t kind_count;                   /* 0: all */
    bool keys_only;
    uint64_t timestamp;     /* 0: each page's present */
    size_t limit;           /* of a page's entities; it may change between pages */
    struct base_bytes from; /* scanned rows before this one are left out */
    struct base_bytes end;  /* empty, or the row from which on all are left out */
    /* What earlier pages have shown; zero at first. Only the cost depends on it. */
    struct qry_yield yield;
    size_t fitting;      /* entities that fit a page */
    size_t sparse_pages; /* that use gets before a scan is tried again */
};

struct qry_kind_page {
    size_t number;            /* from 0, in qry_kind_walk */
    struct txn_page scanned;  /* as from qry_skip_scan_page */
    struct txn_key *keys;     /* of the entity of each scanned row */
    struct txn_value *values; /* of those keys, unless keys_only */
};

/* Reads the page that begins at walk->from, in database.arena. The next begins at scanned.next. */
struct base_status qry_kind_page_read(struct qry_kind_walk *walk, struct qry_database database,
                                      struct qry_kind_page *page) CH_WAITS BASE_MUST_CHECK;
/* Gives all pages to a sink, as qry_run_pages does. Each is the `items` of a run's page, whose own
 * count and bytes are 0. */
struct base_status qry_kind_walk(struct qry_kind_walk *walk, struct qry_run *run,
                                 const char *database, struct qry_stage sink,
                                 size_t workers) CH_WAITS BASE_MUST_CHECK;

#endif
