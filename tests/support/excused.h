/* excused.h: how much a checker did not check. A checker *excuses* an operation when it accepts
 * either result: the outcome was unknown, the call failed, or an injected fault may have undone it.
 * A checker that excuses nearly everything passes whatever the product does.
 *
 *     excused_add("commits", unknown, all);    at the end of each seed
 *     cr_assert(excused_judge());              at the end of the test
 *
 * The sum of all seeds is judged, because one sound seed may spend most of its time in an outage.
 * Child processes, such as the seeds of swarm.h, add to their parent's sums. */
#ifndef EXCUSED_H
#define EXCUSED_H

#include <stdbool.h>
#include <stdint.h>

enum {
    EXCUSED_PERCENT_MAX = 90,
    EXCUSED_SAMPLE_MIN = 50, /* the share of fewer operations is chance */
};

/* `what` names the operations in the plural, and is copied. Each name has a sum of its own. */
void excused_add(const char *what, uint64_t excused, uint64_t all);
/* Prints the shares in one line, and forgets them. False: a share is above the limit, or no
 * operation was counted at all. */
bool excused_judge(void) __attribute__((warn_unused_result));

#endif
