/* proc.h (private): what /proc says about this process. Each gives 0 if the kernel does not say. */
#ifndef CHASSIS_PROC_H
#define CHASSIS_PROC_H

#include <stdint.h>

uint64_t ch__resident_bytes(void);
/* How long the calling thread has waited for a core. */
uint64_t ch__starved_ns(void);

#endif
