/* bulk.h: the limits for commits with many rows, which loaders and index builds send. A loader can
 * send rows faster than the data table takes them. So the leader delays such commits (lanes.c), and
 * each client keeps few enough in flight that a delay ends before the try does (window.c). */
#ifndef TXLAYER_BULK_H
#define TXLAYER_BULK_H

#include <stddef.h>

#include "chassis/fault.h"

/* All are numbers of rows. The last three hold for each database. */
struct txn__bulk {
    size_t least;   /* of a bulk commit */
    size_t window;  /* that one client has in flight */
    size_t delayed; /* unapplied ones, from which the leader delays further bulk commits */
    size_t refused; /* the same, from which it refuses them after the delay */
};

/* Simulations set the fault point, so that their small commits take these paths. */
static inline struct txn__bulk txn__bulk_limits(struct ch_env *env)
{
    return ch_fault_hit(env, "txlayer_small_bulk")
               ? (struct txn__bulk){ 2, 32, 4, 128 }
               : (struct txn__bulk){ 256, 16000, 16000, 256000 };
}

#endif
