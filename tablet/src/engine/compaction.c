/* compaction.c: see compaction.h. */
#include "compaction.h"

#include <stdlib.h>
#include <sys/param.h>

#include "metadata/metadata_key.h"

/* A file, or all files of a sublevel. */
struct sized {
    uint64_t bytes;
    size_t index; /* of its first file */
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

static bool are_together(const struct tab_pick_file *files, size_t a, size_t b)
{
    return a == b || (files[a].sublevel && files[a].sublevel == files[b].sublevel);
}

/* Sums up the sublevel that begins with files[at]. False: the file is history, or has joined an
 * earlier one. */
static bool size_up(const struct tab_pick_file *files, size_t count, size_t at, struct sized *sized)
{
    *sized = (struct sized){ files[at].bytes, at, files[at].group, files[at].closed };
    for (size_t i = 0; files[at].sublevel && i < count; i++) {
        if (i == at || !are_together(files, i, at))
            continue;
        if (i < at)
            return false;
        sized->bytes += files[i].bytes;
        sized->closed |= files[i].closed;
    }
    return !files[at].history;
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

/* Lists the files of these sublevels, and returns their number. */
static size_t list_files(const struct tab_pick_file *files, size_t count, const struct sized *taken,
                         size_t length, size_t *picked)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        for (size_t t = 0; t < length; t++)
            if (are_together(files, i, taken[t].index))
                picked[found++] = i;
    return found;
}

/* Returns how many of the sorted sublevels to merge, from *from on. */
static size_t pick_deepest(const struct sized *sorted, size_t count, size_t *from)
{
    size_t picked = 0;
    for (size_t first = 0, end = 0, deepest = 0; first < count; first = end) {
        while (end < count && sorted[end].group == sorted[first].group)
            end++;
        size_t start, length = pick_in_group(sorted + first, end - first, &start);
        if (length && end - first > deepest) {
            deepest = end - first;
            *from = first + start;
            picked = length;
        }
    }
    return picked;
}

struct tab_pick tab_compaction_pick(const struct tab_pick_file *files, size_t count,
                                    enum tab_pick_mode mode, size_t *picked)
{
    struct sized sorted[TAB_FILES_MAX];
    size_t sublevels = 0, from = 0;
    bool major = mode == TAB_PICK_MAJOR || many_deletions(files, count);
    BASE_ASSERT(count <= TAB_FILES_MAX);
    for (size_t i = 0; i < count; i++)
        sublevels += size_up(files, count, i, &sorted[sublevels]);
    if (sublevels == 0 || (mode == TAB_PICK_LAZY && !major && sublevels < TAB_PICK_FILES_MAX))
        return (struct tab_pick){ 0 };
    qsort(sorted, sublevels, sizeof(*sorted), by_size);
    size_t length = major ? sublevels : pick_deepest(sorted, sublevels, &from);
    return (struct tab_pick){ list_files(files, count, sorted + from, length, picked),
                              length == sublevels };
}

/* Adds the group of files[at], unless an earlier file is of it. */
static void add_group(struct tab_shape *shape, const struct tab_pick_file *files, size_t count,
                      size_t at)
{
    uint64_t largest = 0;
    size_t depth = 0, in_group = 0;
    for (size_t i = 0; i < count; i++) {
        struct sized sublevel;
        if (files[i].group != files[at].group)
            continue;
        if (i < at)
            return;
        in_group++;
        if (!size_up(files, count, i, &sublevel))
            continue;
        largest = MAX(largest, sublevel.bytes);
        depth++;
    }
    shape->base_bytes += largest;
    shape->depth = MAX(shape->depth, depth);
    shape->files = MAX(shape->files, in_group);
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
        shape.upper_bytes += files[i].bytes;
    }
    shape.base_bytes += shape.history_bytes;
    shape.upper_bytes -= shape.base_bytes;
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
