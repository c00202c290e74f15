/* vector_code.h: the values of a vector index's rows, and what they prove about a distance. Pure.
 *
 * A *code* has one byte for each number of a vector, and the length of what that rounding has lost.
 * So it bounds the distance to a query's vector, and a search reads only the entities whose bound
 * leaves them a chance. The answer is that of a search which reads them all.
 *
 *   code = three le64 doubles (scale, length of the rounded vector, length of the error),
 *          and a signed byte for each number
 *
 * The rounded vector is the scale times the bytes. A vector that has a NaN, or whose largest number
 * is huge or tiny but not zero, has an empty code, which proves nothing.
 *
 * `strata check` compares stored codes with new ones. So they must be the same on every processor,
 * and in every later release. They use only operations whose result IEEE 754 fixes. */
#ifndef QUERYAPI_VECTOR_CODE_H
#define QUERYAPI_VECTOR_CODE_H

#include "queryapi/ds.h"

typedef Google__Datastore__V1__FindNearest__DistanceMeasure qry_measure;
#define QRY_MEASURE(name) GOOGLE__DATASTORE__V1__FIND_NEAREST__DISTANCE_MEASURE__##name

/* False: the value is NULL, or no array of so many numbers. */
bool qry_vector_of(const qry_value *value, double *out, size_t dimension);
/* The distance as a client sees it. It is NaN for the cosine of a vector without a direction. */
double qry_vector_distance(qry_measure measure, const double *vector, const double *wanted,
                           size_t dimension);
/* A distance in a form in which the smaller is the nearer, as a dot product is not. */
static inline double qry_vector_cost(qry_measure measure, double distance)
{
    return measure == QRY_MEASURE(DOT_PRODUCT) ? -distance : distance;
}

struct base_bytes qry_vector_code(const double *vector, size_t dimension, struct base_arena *arena);

/* A vector as the sum of a rounded one and an error at a right angle to it. */
struct qry_rounded {
    double scale, length, error;
};
/* A query's vector, rounded more finely than a code. */
struct qry_vector_probe {
    qry_measure measure;
    size_t dimension;
    struct qry_rounded rounded;
    double norm;
    int16_t *steps;
};
/* False: no code proves anything about this vector. */
bool qry_vector_probe_make(qry_measure measure, const double *wanted, size_t dimension,
                           struct base_arena *arena,
                           struct qry_vector_probe *probe) BASE_MUST_CHECK;
/* The cost of the distance that qry_vector_distance computes is NaN, or at least this. */
double qry_vector_least_cost(const struct qry_vector_probe *probe, struct base_bytes code);

#endif
