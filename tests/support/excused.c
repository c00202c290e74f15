/* excused.c: see excused.h. */
#include "excused.h"

#include <inttypes.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/status.h"

enum { SUMS_MAX = 32, WHAT_MAX = 64 };

struct sum {
    char what[WHAT_MAX];
    uint64_t excused, all;
};

static struct {
    atomic_flag busy;
    size_t count;
    struct sum sums[SUMS_MAX];
} * shared;

/* The memory must be there before the first fork. */
__attribute__((constructor)) static void shared_map(void)
{
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    BASE_ASSERT(shared != MAP_FAILED);
}

/* NULL: there are too many names. */
static struct sum *sum_of(const char *what)
{
    for (size_t i = 0; i < shared->count; i++)
        if (strcmp(shared->sums[i].what, what) == 0)
            return &shared->sums[i];
    if (shared->count == SUMS_MAX)
        return NULL;
    struct sum *sum = &shared->sums[shared->count++];

    *sum = (struct sum){ 0 };
    snprintf(sum->what, sizeof(sum->what), "%s", what);
    return sum;
}

void excused_add(const char *what, uint64_t excused, uint64_t all)
{
    BASE_ASSERT(excused <= all && strlen(what) < WHAT_MAX);
    while (atomic_flag_test_and_set(&shared->busy))
        sched_yield();
    struct sum *sum = sum_of(what);

    if (sum) {
        sum->excused += excused;
        sum->all += all;
    }
    atomic_flag_clear(&shared->busy);
    BASE_ASSERT(sum);
}

bool excused_judge(void)
{
    bool counted = false, passes = true;

    fprintf(stderr, "excused:");
    for (const struct sum *at = shared->sums; at < shared->sums + shared->count; at++) {
        bool too_many =
            at->all >= EXCUSED_SAMPLE_MIN && at->excused * 100 > at->all * EXCUSED_PERCENT_MAX;

        if (!at->all)
            continue;
        fprintf(stderr, "%s %.1f %% of %" PRIu64 " %s%s", counted ? "," : "",
                100.0 * (double)at->excused / (double)at->all, at->all, at->what,
                too_many ? " (TOO MANY)" : "");
        counted = true;
        passes &= !too_many;
    }
    fprintf(stderr, "%s\n", counted ? "" : " the checker saw no operation");
    shared->count = 0;
    return counted && passes;
}
