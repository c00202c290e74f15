/* ages.h: tells which timestamps are older than a given age. It uses only the member's monotonic
 * clock, so a jump of the wall clock cannot make ids and conflicts look old too early. Timestamps
 * from before the process began age from its start. Pure. */
#ifndef TXLAYER_AGES_H
#define TXLAYER_AGES_H

#include <stddef.h>
#include <stdint.h>

enum { TXN__AGES = 80, TXN__AGES_STEP_S = 5 }; /* reaches 400 s back */

struct txn__ages {
    struct {
        int64_t mono_ns;
        uint64_t timestamp;
    } samples[TXN__AGES];
    size_t count, next;
    int64_t step_ns; /* the least time between two samples; 0: TXN__AGES_STEP_S */
};

/* Notes that every timestamp given so far is at or below `timestamp`. Call it often; it keeps one
 * sample a step. */
void txn__ages_note(struct txn__ages *ages, int64_t mono_ns, uint64_t timestamp);
/* Every timestamp up to the returned one is at least `age_s` old. 0: none is known to be. */
uint64_t txn__ages_older(const struct txn__ages *ages, int64_t mono_ns, int64_t age_s);

#endif
