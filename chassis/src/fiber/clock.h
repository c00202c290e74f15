/* clock.h (private to chassis): the kernel's clocks. Code on a loop takes the time from its env
 * instead, so that a simulation can set it. */
#ifndef CHASSIS_CLOCK_H
#define CHASSIS_CLOCK_H

#include <time.h>

#include "loop.h"

static inline ch_time ch__clock_read(clockid_t clock)
{
    struct timespec now = { 0 };
    clock_gettime(clock, &now);
    return now.tv_sec * CH_S + now.tv_nsec;
}

#endif
