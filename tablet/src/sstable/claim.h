/* claim.h: one reader's part of the memory for large blocks. A block holds at least one whole cell,
 * so it may have 100 MiB, and a reader stands at a block in each of its files. A reader's filter
 * may hold back or copy the cells of a row. Those count as one more block.
 *
 * Invariants:
 * 1. The large blocks that readers have fetched fit into a common budget, except those of the one
 *    reader that has the turn. A reader that finds a block in the cache takes nothing.
 * 2. The reader that has the turn takes all it needs without a wait. So one can always go on.
 * 3. A reader waits for the turn only if it holds nothing that the turn's holder may wait for. A
 *    reader that does hold such a thing is `impatient`: it is refused, lets go, and then waits.
 * 4. Compactions, METADATA and the master's requests have no claim. They are few, and must not wait
 *    for a client.
 * 5. Before all that, a block over TAB_SMALL_BLOCK counts against the reservation of the reader's
 *    call (chassis/reservation.h), also if it is cached. So a reader has its grant before it has
 *    the turn. An impatient reader does not wait for the grant either. */
#ifndef TAB_CLAIM_H
#define TAB_CLAIM_H

#include "chassis/env.h"
#include "chassis/sync.h"

enum {
    TAB_SMALL_BLOCK = 32 << 10, /* a smaller block is not counted at all */
    TAB_LARGE_BLOCK = 4 << 20,  /* a smaller block counts only against the call's reservation */
    /* A reader's grant has room for such a block, and for a message and its copies. */
    TAB_GRANT_BYTES = 2 * TAB_LARGE_BLOCK,
    TAB_TURN_WAIT_S = 60, /* at most */
    TAB_TURN_S = 1        /* then a scan lets those that wait go first */
};

/* Shared by the readers of a process. */
struct tab_large_blocks {
    struct ch_env *env;
    uint64_t bytes, bytes_max;
    struct ch_sem turn; /* has a single unit */
};

struct tab_claim {
    struct tab_large_blocks *all; /* NULL: the reader is not limited */
    bool impatient, refused, has_turn;
    bool lacks_grant; /* that is why it was refused, and not for the turn */
    ch_time since;    /* the reader asked for the turn, or last saw that nobody waits for it */
};

/* Begins the reservation of a call that reads only this server's tablets. */
void tab_reservation_begin(bool writes);
/* Counts a block of this size. ABORTED, with `refused` set: an impatient reader must wait. */
struct base_status tab_claim_take(struct tab_claim *claim, uint64_t bytes) CH_WAITS BASE_MUST_CHECK;
void tab_claim_give(struct tab_claim *claim, uint64_t bytes);
struct base_status tab_claim_turn(struct tab_claim *claim) CH_WAITS BASE_MUST_CHECK;
/* Whether the reader has the turn, and others wait for it. */
bool tab_claim_is_wanted(const struct tab_claim *claim);
/* A scan asks between two rows. True: it has had its time, and is to go on with a new claim. */
bool tab_claim_is_over(struct tab_claim *claim);
/* After all bytes are given back. */
void tab_claim_end(struct tab_claim *claim);

#endif
