/* compaction.c: see compaction.h. */
#include "compaction.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/heap.h"

struct sized {
    uint64_t bytes;
    size_t index;
    uint32_t group;
    bool closed;
};

static int by_size(const void *a, const void *b)
{
    const struct sized *x = a, *y = b;
    if (x->group != y->group)
        return x->group < y->group ? -1 : 1;
    if (x->closed != y->closed)
        return x->closed ? 1 : -1;
    if (x->bytes != y->bytes)
        return x->bytes < y->bytes ? -1 : 1;
    return x->index < y->index ? -1 : x->index > y->index;
}

static int by_index(const void *a, const void *b)
{
    size_t x = *(const size_t *)a, y = *(const size_t *)b;
    return x < y ? -1 : x > y;
}

static bool many_deletions(const struct tab_pick_file *files, size_t count)
{
    uint64_t entries = 0, deletions = 0;
    for (size_t i = 0; i < count; i++) {
        entries += files[i].history ? 0 : files[i].entries;
        deletions += files[i].deletions;
    }
    return deletions > 0 && deletions * 4 > entries;
}

/* The length of the run of similar sizes that starts at `first`. */
static size_t run_length(const struct sized *sorted, size_t count, size_t first)
{
    uint64_t sum = sorted[first].bytes;
    size_t length = 1;
    while (first + length < count && length < TAB_PICK_RUN_MAX && !sorted[first + length].closed) {
        uint64_t next = sorted[first + length].bytes;
        if (next > TAB_PICK_SMALL_BYTES && next > 2 * (sum / length))
            break;
        sum += next;
        length++;
    }
    return length;
}

/* Rules 2 and 3. Returns how many files to merge, from *first on. */
static size_t pick_in_group(const struct sized *sorted, size_t count, size_t *first)
{
    for (*first = 0; *first < count; ++*first)
        if (run_length(sorted, count, *first) >= TAB_PICK_RUN)
            return run_length(sorted, count, *first);
    *first = 0;
    return count > TAB_PICK_FILES_MAX ? count - TAB_PICK_FILES_MAX + 1 : 0;
}

static struct tab_pick take(const struct sized *sorted, size_t first, size_t length, size_t count,
                            size_t *picked)
{
    for (size_t i = 0; i < length; i++)
        picked[i] = sorted[first + i].index;
    qsort(picked, length, sizeof(*picked), by_index);
    return (struct tab_pick){ length, length == count };
}

struct tab_pick tab_compaction_pick(const struct tab_pick_file *files, size_t count,
                                    enum tab_pick_mode mode, size_t *picked)
{
    struct tab_pick pick = { 0 };
    bool major = mode == TAB_PICK_MAJOR || many_deletions(files, count);
    size_t all = count;
    for (size_t i = 0; i < all; i++)
        count -= files[i].history;
    if (count == 0 || (mode == TAB_PICK_LAZY && !major && count < TAB_PICK_FILES_MAX))
        return pick;
    struct sized *sorted = base_malloc(count * sizeof(*sorted));
    for (size_t i = 0, at = 0; i < all; i++)
        if (!files[i].history)
            sorted[at++] = (struct sized){ files[i].bytes, i, files[i].group, files[i].closed };
    qsort(sorted, count, sizeof(*sorted), by_size);
    if (major)
        pick = take(sorted, 0, count, count, picked);
    for (size_t first = 0, end = 0, deepest = 0; first < count && !pick.major; first = end) {
        while (end < count && sorted[end].group == sorted[first].group)
            end++;
        size_t from, length = pick_in_group(sorted + first, end - first, &from);
        if (length && end - first > deepest) {
            deepest = end - first;
            pick = take(sorted, first + from, length, count, picked);
        }
    }
    free(sorted);
    return pick;
}

/* Adds the group of files[at], unless an earlier file is of it. */
static void add_group(struct tab_shape *shape, const struct tab_pick_file *files, size_t count,
                      size_t at)
{
    uint64_t largest = 0;
    size_t depth = 0;
    for (size_t i = 0; i < count; i++) {
        if (files[i].group != files[at].group)
            continue;
        if (i < at)
            return;
        largest = MAX(largest, files[i].bytes);
        depth++;
    }
    shape->base_bytes += largest;
    shape->depth = MAX(shape->depth, depth);
}

struct tab_shape tab_compaction_shape(const struct tab_pick_file *files, size_t count)
{
    struct tab_shape shape = { 0 };
    for (size_t i = 0; i < count; i++) {
        if (files[i].history)
            shape.history_bytes += files[i].bytes;
        else
            add_group(&shape, files, count, i);
        shape.bytes += files[i].bytes + files[i].foreign;
    }
    shape.base_bytes += shape.history_bytes;
    return shape;
}

uint64_t tab_ingest_tick(struct tab_ingest *ingest, uint64_t rows_min)
{
    struct tab_ingest next = { .rows_ingested = ingest->rows_ingested + ingest->rows };
    bool ingested = ingest->seconds_left > 0;
    if (ingest->rows > rows_min && ingest->rows >= ingest->files_read * TAB_INGEST_ROWS_A_READ)
        next.seconds_left = TAB_INGEST_S;
    else if (ingested)
        next.seconds_left = ingest->seconds_left - 1;
    *ingest = next.seconds_left ? next : (struct tab_ingest){ 0 };
    return ingested && !next.seconds_left ? next.rows_ingested : 0;
}
