/* change_times.h: when each tablet of a table last changed, as its server recently said.
 *
 * A server's maintainers share one such list for each table. It takes a call to each server of that
 * table, and then a maintainer asks only the tablets that have changed. So the calls for idle views
 * grow with neither the views nor the tablets.
 *
 * The list may lack any tablet, as when its server is slow. */
#ifndef TAB_VIEWS_CHANGE_TIMES_H
#define TAB_VIEWS_CHANGE_TIMES_H

#include "service.h"

typedef Strata__Tablet__V1__ListChangeTimesReply__Tablet tab_tablet_times;

struct tab_change_times {
    uint64_t table;
    size_t refs;
    struct ch_mutex renewing;
    ch_time asked, ended;       /* when its first call began, and its last one ended; 0: never */
    int64_t asked_us;           /* `asked` by the wall clock: it knows of all earlier changes */
    tab_tablet_times **tablets; /* by their first rows */
    size_t count;
    struct base_arena arena;
};

struct tab_change_times *tab_change_times_new(uint64_t table);
/* It may be NULL. */
void tab_change_times_unref(struct tab_change_times *times);
/* Asks the servers again if it is older than `age`. The time is as in ReadChangesRequest. */
void tab_change_times_renew(struct tab_change_times *times, struct tab_server *server, ch_time age,
                            int64_t mark_before_us) CH_WAITS;
/* The tablet that holds the row, or NULL. It is borrowed until the caller waits. */
const tab_tablet_times *tab_change_times_find(const struct tab_change_times *times,
                                              struct base_bytes row);

#endif
