/* sizes.h: how large tablets are. METADATA lists only their files, and a table that was just
 * written has its rows in memtables. So the tablets' servers are asked. */
#ifndef TAB_SIZES_H
#define TAB_SIZES_H

#include "server/server.h"

/* The bytes of each of these tablets of one table, in the arena. Only a tablet's files count if its
 * server does not answer in time. */
const int64_t *tab_tablet_sizes(struct tab_server *server,
                                Strata__Tablet__V1__TabletMeta *const *tablets, size_t count,
                                ch_time deadline, struct base_arena *arena) CH_WAITS;

#endif
