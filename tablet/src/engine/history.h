/* history.h: which files of a versioned tablet to merge or delete for their dead versions (ADR
 * 0050). These are pure functions. What a merge may move or drop is decided in marks.h. */
#ifndef TAB_HISTORY_H
#define TAB_HISTORY_H

#include "marks.h"
#include "tidy.h"

enum {
    TAB_HISTORY_FLUSH_S = 20, /* between two flushes of a memtable that is large beside the files */
    TAB_HISTORY_QUIET_S = 30,
    TAB_HISTORY_WINDOWS = 20 /* files of one locality group */
};

struct tab_history {
    const struct tab_tidy *tidy;
    struct tab_sources memtables; /* at most TAB_FILES_MAX */
    struct tab_horizons horizons;
};

/* The first rule that fits decides.
 * 1. The history files in which all has expired are deleted.
 * 2. All current files are merged, if that moves or drops:
 *    - a third of their bytes;
 *    - a tenth, and few dead versions have come for TAB_HISTORY_QUIET_S;
 *    - anything, after a time that grows with their size from TAB_SETTLED_S to TAB_DELETED_S.
 *    A file without marks counts as dead, and so do unnamed prefixes' dead versions after an hour.
 *    No mark shows the size of what another file supersedes, so `hidden_bytes` count too.
 * 3. All files are merged if a file has a late write, and no memtable has one.
 * 4. A history file is rewritten for its expired prefixes, unless the others will soon follow.
 * 5. Beyond TAB_HISTORY_WINDOWS files in a group, four neighbours in time are merged. */
struct tab_tidy_plan tab_history_plan(const struct tab_history *history);
bool tab_history_has_late_memtable(const struct tab_history *history);
/* The prefix's bytes that died before a time, if they are a third of all files. Otherwise 0. */
uint64_t tab_history_overdue(const struct tab_tidy *tidy, struct base_bytes prefix,
                             int64_t before_us);

#endif
