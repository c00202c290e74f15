/* fill_int.h: what the files of a fill share. */
#ifndef QUERYAPI_FILL_INT_H
#define QUERYAPI_FILL_INT_H

#include "queryapi/check.h"
#include "queryapi/fill.h"

/* ---- fill.c ---- */
/* The destination's project and database, borrowed from the fill. */
struct qry_scope qry__fill_scope(const struct qry_fill *fill);
/* Commits at least one write. They are in the order of keys. */
struct base_status qry__fill_write(struct qry_fill *fill, const struct txn_write *writes,
                                   size_t count) CH_WAITS BASE_MUST_CHECK;
/* Looks up some rows of each commit so far (queryapi/fill.h, invariant 5). */
struct base_status qry__fill_probe(struct qry_fill *fill) CH_WAITS BASE_MUST_CHECK;

/* ---- reindex.c ---- */
/* Notes the foreign keys among a page's index rows. Every page of the source must pass here. */
void qry__fill_note_keys(struct qry_fill *fill, const struct qry_page *page);

#endif
