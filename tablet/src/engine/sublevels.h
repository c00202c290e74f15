/* sublevels.h: groups a tablet's files into *sublevels*, as Pebble does in its level 0 (ADR 0056).
 *
 * The files of a sublevel have no row in common, so a read needs one of them at a time, and their
 * merge would drop nothing. Rows that arrive in key order leave such files. The rules that choose
 * merges by the number and the sizes of files count a sublevel as one file. */
#ifndef TAB_SUBLEVELS_H
#define TAB_SUBLEVELS_H

#include "metadata/metadata_key.h"
#include "strata/tablet/v1/tablet.pb-c.h"

/* So many files of a tablet can join another file. Further ones count as files of their own. So
 * the rules for merges still keep a tablet well below its limits of files. */
enum { TAB_JOINED_MAX = 32 };

struct tab_sublevels {
    /* Files with the same number form a sublevel. A file with 0 is alone. */
    uint8_t of_file[TAB_FILES_MAX];
    /* So many files are in each file's sublevel, including itself. */
    uint8_t width[TAB_FILES_MAX];
    /* So many files have joined an earlier one. */
    size_t joined;
    /* This is the index of the last file that has joined, if there is one. */
    size_t last_joined;
};

/* Each file joins the first sublevel of its locality group that it does not overlap. History files
 * and files of changes stay alone. So do files with fewer than `bytes_min` of the tablet's rows,
 * because they are cheap to merge. This is a pure function. */
void tab_sublevels_find(const Strata__Tablet__V1__SstableMeta *const *files, size_t count,
                        uint64_t bytes_min, struct tab_sublevels *sublevels);

#endif
