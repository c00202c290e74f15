/* loan.h: the view that a streaming call reads. Its client decides how long the call waits, and
 * meanwhile the view keeps memtables that have been flushed. No room counts those.
 *
 * A slow client keeps its call as long as few such bytes are kept. Beyond that the oldest calls are
 * cut, and their clients resume. Closing the cursor before each send would need no limit. But it
 * would throw away what was read ahead, and a cursor cannot be closed inside a large row. */
#ifndef TAB_LOAN_H
#define TAB_LOAN_H

#include "chassis/rpc_server.h"
#include "tablet.h"

struct tab_loan {
    LIST_ENTRY(tab_loan) link;
    const struct tab_tablet *tablet;
    struct tab_view *view;
    struct ch_call *call;
};

/* Holds the tablet's present view. The tablet and the call are lent until the end. */
void tab_loan_begin(struct tab_loan *loan, struct tab_tablet *tablet, struct ch_call *call);
void tab_loan_end(struct tab_loan *loan);
/* Cuts calls until the others keep `bytes_max`, and the memtables of one call more. `round` is not
 * 0, and differs each time. */
void tab_loans_limit(struct tab_store *store, uint64_t bytes_max, uint64_t round);

#endif
