/* sorter.h: gives a walk the rows of an index that does not exist. It reads the candidates
 * (candidates.h), makes their index rows as a commit would, and sorts those in the walk's range.
 *
 * Everything above the walk is the same with and without the index. So are the results, their order
 * and their cursors. All reads are the request's, so a transaction records the sources' ranges and
 * every candidate. */
#ifndef QUERYAPI_SORTER_H
#define QUERYAPI_SORTER_H

#include "candidates.h"

struct qry_sorter {
    struct qry_candidates candidates;
    size_t held; /* bytes of the last page */
};

/* The walk is open, and its plan has sources. Close the sorter in any case. */
void qry_sorter_open(struct qry_sorter *sorter, struct qry_walk *walk, struct qry_missing *missing);
void qry_sorter_close(struct qry_sorter *sorter) CH_WAITS;

#endif
