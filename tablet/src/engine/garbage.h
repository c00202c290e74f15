/* garbage.h: what a file's record (SstableMeta) says about the garbage in it, under a table's
 * current rules. A share is a part of the file, from 0 to 1. These are pure functions. */
#ifndef TAB_GARBAGE_H
#define TAB_GARBAGE_H

#include "rowread.h"

/* A rewrite keeps the changes from this time on. The table must have a change stream. */
int64_t tab_changes_kept_from_us(const struct tab_schema *schema, int64_t now_us);

/* What a rewrite of the file would drop if no other file pins it. The shares are lower bounds, but
 * for the error of the quantiles. So the file that such a rewrite makes shows no garbage until more
 * of it expires. */
struct tab_garbage {
    double collected;  /* by garbage rules, with old tokens and changes */
    double dropped;    /* in families that were dropped */
    double family_max; /* the greatest part of any one family that is collected */
    bool some;         /* at least one cell is collected */
};
/* With `gaps` no versions are counted, as in a Rewrite. A file without `contents` shows none. */
struct tab_garbage tab_file_garbage(const Strata__Tablet__V1__SstableMeta *file,
                                    const struct tab_schema *schema, int64_t now_us, bool gaps);
/* For a file without `contents`: the share that has expired if its cells were written at a steady
 * rate, with the time of the write as their timestamp. */
double tab_file_guess_expired(const Strata__Tablet__V1__SstableMeta *file,
                              const struct tab_schema *schema, int64_t now_us);

/* When age alone ends the file's entries. */
struct tab_expiry {
    int64_t from_us; /* hardly any cell expires before */
    /* After this time the file can be deleted unread, unless another one pins it. The cells that
     * it outranks in other files are older than its own, so they have expired too. INT64_MAX: it
     * has a deletion, a cell that age alone does not end, or no `contents`. */
    int64_t all_us;
    bool counts_versions; /* so newer cells may end some of them sooner */
};
struct tab_expiry tab_file_expiry(const Strata__Tablet__V1__SstableMeta *file,
                                  const struct tab_schema *schema, int64_t now_us);

/* Whether a file without `contents` has a dropped family, tokens that have all expired, or changes
 * that nobody has been able to read for a quarter of their retention. */
bool tab_file_is_stale(const Strata__Tablet__V1__SstableMeta *file, const struct tab_schema *schema,
                       int64_t now_us);

/* Garbage reappears when its rule is loosened or a newer version is deleted. If one entry of a cell
 * had been dropped and another had not, the cell would reappear with a value that was overwritten,
 * or with a part of its aggregate. So a file *pins* the entries of a cell in other sources, if it
 * may have an older value of that cell or any part of it. Only a rewrite that includes the file
 * may drop them as garbage. */
bool tab_file_pins_cell(const Strata__Tablet__V1__SstableMeta *file,
                        const struct tab_family *family, const struct tab_key *cell,
                        struct base_bytes plain_row);
/* False proves that `file` pins no cell of `other` that has a garbage rule. */
bool tab_file_pins(const Strata__Tablet__V1__SstableMeta *file,
                   const Strata__Tablet__V1__SstableMeta *other, const struct tab_schema *schema);

/* Whether both may have cells or deletions of one row. */
bool tab_files_overlap(const Strata__Tablet__V1__SstableMeta *a,
                       const Strata__Tablet__V1__SstableMeta *b);
/* False proves that no deletion in `file` hides an entry of `other`. */
bool tab_file_may_hide(const Strata__Tablet__V1__SstableMeta *file,
                       const Strata__Tablet__V1__SstableMeta *other);
/* False proves that the range hides no entry of the file. */
bool tab_range_may_hide(const struct tab_range_delete *range,
                        const Strata__Tablet__V1__SstableMeta *file);
/* The share of `other` that is hidden if each deletion in `file` hits a row, column or cell of
 * average size there. It may exceed 1. */
double tab_file_hides(const Strata__Tablet__V1__SstableMeta *file,
                      const Strata__Tablet__V1__SstableMeta *other);
/* The share that the file's deletions themselves take. */
double tab_file_deletions_share(const Strata__Tablet__V1__SstableMeta *file);
/* When its oldest deletion may have been flushed. Without deletions, when it was written. */
static inline int64_t tab_file_deleted_us(const Strata__Tablet__V1__SstableMeta *file)
{
    return file->deleted_us ? file->deleted_us : file->written_us;
}
/* 0 for a file without `contents`. */
uint64_t tab_file_row_deletions(const Strata__Tablet__V1__SstableMeta *file);

#endif
