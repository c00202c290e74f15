/* same.h: which values are equal to an array transform: 3 and 3.0 are, NaN equals itself, and being
 * indexed does not matter. (Filters compare types as well: rows.h.) Pure. */
#ifndef QUERYAPI_SAME_H
#define QUERYAPI_SAME_H

#include "queryapi/ds.h"

struct qry_value_set {         /* zeroed: an empty one */
    const qry_partition *home; /* It is that of the entity whose values are compared. */
    struct qry_value_seen *seen;
    struct base_arena arena;
};
/* False: an equal value is in the set already. End the set with _clear. */
bool qry_value_set_add(struct qry_value_set *set, const qry_value *value);
bool qry_value_set_has(const struct qry_value_set *set, const qry_value *value);
void qry_value_set_clear(struct qry_value_set *set);

#endif
