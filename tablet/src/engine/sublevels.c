/* sublevels.c: see sublevels.h. A sublevel's number is the index of its first file, plus one. */
#include "sublevels.h"

#include "garbage.h"
#include "marks.h"
#include "sstable/change.h"

typedef Strata__Tablet__V1__SstableMeta file_meta;

_Static_assert(TAB_FILES_MAX <= UINT8_MAX, "a sublevel's number fits");

static bool may_join(const file_meta *file, uint64_t bytes_min)
{
    return file->group != TAB_CHANGES && !tab_is_history(file) &&
           file->length - file->foreign_bytes >= bytes_min;
}

/* Whether files[at] overlaps none of the earlier files in the sublevel of files[first]. */
static bool fits(const file_meta *const *files, const struct tab_sublevels *sublevels, size_t first,
                 size_t at)
{
    for (size_t i = first; i < at; i++)
        if ((i == first || sublevels->of_file[i] == first + 1) &&
            tab_files_overlap(files[i], files[at]))
            return false;
    return true;
}

static void join(const file_meta *const *files, size_t at, uint64_t bytes_min,
                 struct tab_sublevels *sublevels)
{
    for (size_t first = 0; first < at; first++) {
        bool has_joined = sublevels->of_file[first] && sublevels->of_file[first] != first + 1;
        if (has_joined || files[first]->group != files[at]->group ||
            !may_join(files[first], bytes_min) || !fits(files, sublevels, first, at))
            continue;
        sublevels->of_file[first] = sublevels->of_file[at] = (uint8_t)(first + 1);
        sublevels->width[first]++;
        sublevels->joined++;
        sublevels->last_joined = at;
        return;
    }
}

void tab_sublevels_find(const file_meta *const *files, size_t count, uint64_t bytes_min,
                        struct tab_sublevels *sublevels)
{
    BASE_ASSERT(count <= TAB_FILES_MAX);
    *sublevels = (struct tab_sublevels){ 0 };
    memset(sublevels->width, 1, count);
    for (size_t at = 0; at < count && sublevels->joined < TAB_JOINED_MAX; at++)
        if (may_join(files[at], bytes_min))
            join(files, at, bytes_min, sublevels);
    for (size_t at = 0; at < count; at++)
        if (sublevels->of_file[at])
            sublevels->width[at] = sublevels->width[sublevels->of_file[at] - 1];
}
