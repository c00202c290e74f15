/* change.h: the entries of a table's change stream (ADR 0025). They lie in the tablet's
 * memtables, before all rows, and in files of their own. They sort by time:
 *
 *   change = 00 00 time(be64) ordered(row key) ~seq     value: the entries that were written
 *
 * A table that has only an inner stream (ADR 0052) keeps a note in place of the
 * entries: 00, and then 01 if they may have uncovered versions, or else 00.
 *
 * No key of key.h begins with 00 00. A row never has two changes of one time. No waits. */
#ifndef TAB_CHANGE_H
#define TAB_CHANGE_H

#include "key.h"

/* Stands for changes, among the ids of families and of groups. */
#define TAB_CHANGES (UINT32_MAX - 15)
/* Sorts after all changes and before all rows. */
#define TAB_CHANGES_END BASE_BYTES_LIT("\0\1")

static inline bool tab_key_is_change(struct base_bytes key)
{
    return key.len >= 2 && key.data[0] == 0 && key.data[1] == 0;
}
/* Entries begin with the length of a key, which is not 0. */
static inline bool tab_change_is_note(struct base_bytes value)
{
    return value.len == 2 && value.data[0] == 0;
}
/* A key without its number, which is where to seek for it. */
void tab_change_put_prefix(struct base_buf *out, int64_t time_us, struct base_bytes row);
/* Shows a change as a cell of the family TAB_CHANGES. False: the key is not that of a change. */
bool tab_change_parse(struct base_bytes key, struct tab_key *parsed) BASE_MUST_CHECK;

#endif
