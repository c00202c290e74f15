/* indexed.h: the part of an entity from which its index rows are made. */
#ifndef QUERYAPI_INDEXED_H
#define QUERYAPI_INDEXED_H

#include "queryapi/ds.h"

/* Removes, in place, the values that are excluded from indexes. The entity keeps its index rows. */
void qry_entity_keep_indexed(qry_entity *entity);

#endif
