/* metrics_int.h (private to chassis): walking the registry, for the admin pages. */
#ifndef CHASSIS_METRICS_INT_H
#define CHASSIS_METRICS_INT_H

#include "chassis/sample.h"

double ch__histogram_sum(const struct ch_histogram *histogram);
/* How many values are below 2 to the power of `bits`. Exact. */
uint64_t ch__histogram_below(const struct ch_histogram *histogram, unsigned bits);
/* Adds its values to the buckets of a sample. */
void ch__histogram_buckets(const struct ch_histogram *histogram, uint64_t buckets[CH_BUCKETS]);

struct ch__metric {
    const char *name, *labels, *help;
    /* Exactly one is set. */
    const struct ch_counter *counter;
    const struct ch_gauge *gauge;
    const struct ch_histogram *histogram;
};
/* All metrics, sorted by name, then labels. The caller frees the array with free(); what it points
 * at is the registry's. */
struct ch__metric *ch__metrics_all(struct ch_env *env, size_t *count);
/* The same in the order of their registration. So a metric keeps its place. */
struct ch__metric *ch__metrics_read(struct ch_env *env, size_t *count);

#endif
