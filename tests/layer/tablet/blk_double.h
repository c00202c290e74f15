/* blk_double.h: blockstore.h in memory, for tests of this layer: one store for all clients of
 * the process, with delays and faults, honouring fences, seals and the order of appends. Its
 * state outlives every client. A client whose node dies in an append leaves all, nothing or a
 * part of it.
 *
 * Even without faults it draws its answers from all that the header allows. Replies are late, a
 * file that is being written seems shorter in a listing, the bytes of a failed append appear only
 * when the file is sealed or opened again, and the readers of a deleted file fail. */
#ifndef TESTS_BLK_DOUBLE_H
#define TESTS_BLK_DOUBLE_H

#include "blockstore/blockstore.h"

struct blk_double_faults {
    ch_time delay_min, delay_max;
    uint32_t
        /* chances in 1000: an append fails, with any part of it written; the writer is broken */
        break_append;
    uint32_t fail_other; /* any other call fails with UNAVAILABLE, before or after its effect */
    uint32_t fail_link;  /* the link that fails, counted from now; 0: none */
    const char *slow;    /* appends to files below this prefix take so much longer; NULL: none */
    ch_time slow_by;
    const char *full;    /* what blk_space says; NULL: there is room */
    const char *wait;    /* It says that too. */
    bool damage_records; /* the first replica that blk_read_record asks has a wrong byte */
    /* Calls of this kind ("delete", "link", "list") fail for paths with this prefix; NULL: none. */
    const char *refused, *refused_below;
    bool lost; /* they fail with DATA_LOSS, not with UNAVAILABLE */
};
/* One at a time is current. */
void blk_double_new(void);
void blk_double_free(void);
void blk_double_faults(const struct blk_double_faults *faults);
struct blk_double_counts {
    uint64_t appends, reads, read_bytes, files, broken, listed, appended_bytes;
};
struct blk_double_counts blk_double_counts(void);
/* Changes a byte of a file, in all replicas. */
void blk_double_damage(const char *path, uint64_t offset);
/* How many names start with a prefix. */
size_t blk_double_names(const char *prefix);

#endif
