/* hll.h: the sketches of HLL_COUNT. They are those of aggregate families (aggregate/sketch.h). */
#ifndef SQL_HLL_H
#define SQL_HLL_H

#include "function.h"

enum { SQL_HLL_PRECISION_MIN = 10, SQL_HLL_PRECISION = 15 /* the default, and the highest */ };

/* Makes one sketch of an array. Its first `sketch_count` elements are sketches, and the others are
 * values to count. */
struct sql_value sql_hll_sketch(struct sql_work *work, struct sql_value array, size_t sketch_count,
                                unsigned precision);
/* The number of distinct values in a sketch. NULL has none. */
struct sql_value sql_hll_count(struct sql_work *work, struct sql_value sketch);
sql_function_fn sql_fn_hll_extract;

#endif
