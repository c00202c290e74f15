/* pace.h: how compactions spare readers. Their rate follows the backlog and the client load, and
 * their new files are warmed before readers get them. */
#ifndef TAB_PACE_H
#define TAB_PACE_H

#include "sstable/handover.h"
#include "tablet.h"

/* A merge is *awaited* if its tablet is growing, if writers or a merge of tablets cannot go on
 * without it, if readers have asked for it, or if disks or a quota are full. Any other merge only
 * tidies up, like that after a load. */
bool tab_pace_is_awaited(const struct tab_tablet *tablet);

/* Call it every second. It notes which tablets are growing, and returns the server's backlog. */
struct tab_backlog tab_pace_tick(struct tab_tablet *const *tablets, size_t count);

struct tab_pace {
    double rate; /* A compaction may read so many bytes a second under load; 0: any number. */
    bool yields;
};
/* An awaited merge has the configured rate up to a backlog of TAB_PICK_RUN files. From there the
 * time for a byte falls along a parabola, which reaches zero when the tablet itself is deeper than
 * TAB_PICK_FILES_MAX.
 *
 * Any other merge *yields*, unless an awaited one waits for its merger. Its rate falls from the
 * configured one as the client load rises (chassis/background.h), but never to zero. The rate rises
 * again when very many tablets wait, so that a load which never ends cannot outrun the merges. */
struct tab_pace tab_pace_of(const struct tab_tablet *tablet);

/* Fetches the blocks that readers will need of a merge's new files. It stops early when that is
 * slow, and at once when the tablet is to be split or moved. The caller passes the result, which
 * may be NULL, to tab_handover_end. */
struct tab_handover *tab_pace_warm(struct tab_tablet *tablet,
                                   const struct tab_file_change *change) CH_WAITS;

#endif
