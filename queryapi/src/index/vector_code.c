/* vector_code.c: see vector_code.h. This file is always compiled with -O3, so that the compiler
 * turns the integer dot product into vector instructions. Integers give the same sum in any
 * order. */
#include "vector_code.h"

#include <math.h>

#include "base/codec.h"
#include "queryapi/index.h"

enum { CODE_HEAD = 3 * sizeof(double), CODE_STEPS = 127, PROBE_STEPS = 8191 };
static_assert((int64_t)QRY_DIMENSIONS_MAX * (CODE_STEPS + 1) * PROBE_STEPS <= INT32_MAX);

/* Between these magnitudes, no sum of squares and no product of two such sums overflows or loses
 * more to underflow than to rounding. */
static constexpr double MAGNITUDE_MIN = 1e-60;
static constexpr double MAGNITUDE_MAX = 1e60;
/* A sum of 2,048 doubles has a relative error below 1e-12. This covers that in a bound, and in the
 * distance that it is compared with. */
static constexpr double SLACK = 1e-10;

bool qry_vector_of(const qry_value *value, double *out, size_t dimension)
{
    if (!value || value->value_type_case != VALUE(ARRAY_VALUE) ||
        value->array_value->n_values != dimension)
        return false;
    for (size_t i = 0; i < dimension; i++) {
        const qry_value *one = value->array_value->values[i];
        if (one->value_type_case == VALUE(DOUBLE_VALUE))
            out[i] = one->double_value;
        else if (one->value_type_case == VALUE(INTEGER_VALUE))
            out[i] = (double)one->integer_value;
        else
            return false;
    }
    return true;
}

double qry_vector_distance(qry_measure measure, const double *vector, const double *wanted,
                           size_t dimension)
{
    double dot = 0, squares = 0, own = 0, other = 0;
    for (size_t i = 0; i < dimension; i++) {
        double difference = vector[i] - wanted[i];
        squares += difference * difference;
        dot += vector[i] * wanted[i];
        own += vector[i] * vector[i];
        other += wanted[i] * wanted[i];
    }
    if (measure == QRY_MEASURE(EUCLIDEAN))
        return sqrt(squares);
    if (measure == QRY_MEASURE(DOT_PRODUCT))
        return dot;
    return 1 - dot / sqrt(own * other);
}

/* ---- rounding ---- */

/* Rounds the largest number to `most` steps. The scale then comes from least squares, which puts
 * the error at a right angle to the rounded vector. False: the vector cannot be rounded. */
static bool round_vector(const double *vector, size_t dimension, int most, int16_t *steps,
                         struct qry_rounded *out)
{
    double largest = 0, along = 0, squares = 0, errors = 0;
    BASE_ASSERT(dimension <= QRY_DIMENSIONS_MAX);
    for (size_t i = 0; i < dimension; i++) {
        if (!(fabs(vector[i]) <= MAGNITUDE_MAX))
            return false;
        largest = fabs(vector[i]) > largest ? fabs(vector[i]) : largest;
    }
    *out = (struct qry_rounded){ .scale = 0, .length = 0, .error = 0 };
    memset(steps, 0, dimension * sizeof(*steps));
    if (largest < MAGNITUDE_MIN)
        return largest == 0;
    double factor = most / largest;
    for (size_t i = 0; i < dimension; i++) {
        steps[i] = (int16_t)(vector[i] * factor + copysign(0.5, vector[i]));
        along += vector[i] * steps[i];
        squares += steps[i] * steps[i];
    }
    out->scale = along / squares;
    out->length = out->scale * sqrt(squares);
    for (size_t i = 0; i < dimension; i++) {
        double error = vector[i] - out->scale * steps[i];
        errors += error * error;
    }
    out->error = sqrt(errors);
    return true;
}

static void put_double(uint8_t *at, double number)
{
    uint64_t bits;
    memcpy(&bits, &number, sizeof(bits));
    base_put_le64(at, bits);
}

static double get_double(const uint8_t *at)
{
    uint64_t bits = base_get_le64(at);
    double number;
    memcpy(&number, &bits, sizeof(number));
    return number;
}

struct base_bytes qry_vector_code(const double *vector, size_t dimension, struct base_arena *arena)
{
    int16_t steps[QRY_DIMENSIONS_MAX];
    struct qry_rounded rounded;
    if (!round_vector(vector, dimension, CODE_STEPS, steps, &rounded))
        return BASE_BYTES_EMPTY;
    uint8_t *code = base_arena_alloc(arena, CODE_HEAD + dimension);
    put_double(code, rounded.scale);
    put_double(code + sizeof(double), rounded.length);
    put_double(code + 2 * sizeof(double), rounded.error);
    for (size_t i = 0; i < dimension; i++)
        code[CODE_HEAD + i] = (uint8_t)steps[i];
    return base_bytes(code, CODE_HEAD + dimension);
}

static double norm_of(struct qry_rounded rounded)
{
    return sqrt(rounded.length * rounded.length + rounded.error * rounded.error);
}

bool qry_vector_probe_make(qry_measure measure, const double *wanted, size_t dimension,
                           struct base_arena *arena, struct qry_vector_probe *probe)
{
    *probe = (struct qry_vector_probe){ .measure = measure,
                                        .dimension = dimension,
                                        .steps = BASE_NEW_ARRAY(arena, int16_t, dimension) };
    if (!round_vector(wanted, dimension, PROBE_STEPS, probe->steps, &probe->rounded))
        return false;
    probe->norm = norm_of(probe->rounded);
    return probe->norm > 0;
}

/* ---- bounds ---- */

[[gnu::always_inline]] static inline int32_t dot_steps(const int8_t *code, const int16_t *steps,
                                                       size_t dimension)
{
    int32_t sum = 0;
    for (size_t i = 0; i < dimension; i++)
        sum += code[i] * steps[i];
    return sum;
}

#ifdef __x86_64__
[[gnu::target("avx2")]] static int32_t dot_steps_avx2(const int8_t *code, const int16_t *steps,
                                                      size_t dimension)
{
    return dot_steps(code, steps, dimension);
}
#endif

/* Every arm64 processor has NEON, but not every amd64 processor has AVX2. */
static int32_t dot_of(const struct qry_vector_probe *probe, const uint8_t *code)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        return dot_steps_avx2((const int8_t *)code, probe->steps, probe->dimension);
#endif
    return dot_steps((const int8_t *)code, probe->steps, probe->dimension);
}

/* Each error is at a right angle to its own rounded vector. So it meets only that part of the other
 * rounded vector which is at a right angle too, and the sine of their angle is that part's share.
 * This keeps the bound narrow for vectors that point in nearly one direction. */
static double greatest_dot(struct qry_rounded x, struct qry_rounded q, int32_t steps)
{
    if (x.length == 0)
        return 0;
    double dot = x.scale * q.scale * steps, cosine = dot / (x.length * q.length);
    double sine = sqrt(fabs(1 - cosine * cosine) + SLACK);
    return dot + sine * (x.length * q.error + x.error * q.length) + x.error * q.error;
}

double qry_vector_least_cost(const struct qry_vector_probe *probe, struct base_bytes code)
{
    if (code.len != CODE_HEAD + probe->dimension)
        return -INFINITY;
    const struct qry_rounded own = { .scale = get_double(code.data),
                                     .length = get_double(code.data + sizeof(double)),
                                     .error = get_double(code.data + 2 * sizeof(double)) };
    double norm = norm_of(own), norms = norm * probe->norm;
    double dot = greatest_dot(own, probe->rounded, dot_of(probe, code.data + CODE_HEAD));
    dot += SLACK * norms;
    if (probe->measure == QRY_MEASURE(DOT_PRODUCT))
        return -dot;
    if (probe->measure != QRY_MEASURE(EUCLIDEAN))
        return norm == 0 ? INFINITY : 1 - dot / norms;
    double squares = (norm * norm + probe->norm * probe->norm) * (1 - SLACK) - 2 * dot;
    return squares > 0 ? sqrt(squares) : 0;
}
