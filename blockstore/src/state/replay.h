/* replay.h: builds the state from what a recovery finds of the log, also behind gaps. Pure. */
#ifndef BLK_REPLAY_H
#define BLK_REPLAY_H

#include "state.h"

struct blk__replay { /* set `state`, and leave the rest zero */
    struct blk__state *state;
    uint64_t skipped;         /* commands whose meaning a gap may have changed */
    uint64_t blocks_from;     /* the next block id at the first gap; 0: there was no gap */
    struct blk__ids doubtful; /* the set of files that may lack a command */
};

/* FAILED_PRECONDITION or DATA_LOSS: this program does not know the command. *now_us: its time. */
struct base_status blk__replay_command(struct blk__replay *replay, struct base_bytes command,
                                       int64_t *now_us) BASE_MUST_CHECK;
/* Commands are missing before the next one. */
void blk__replay_gap(struct blk__replay *replay);
void blk__replay_end(struct blk__replay *replay);

#endif
