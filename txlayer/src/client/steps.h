/* steps.h: which step of a commit follows which outcome. Pure. commits.c runs the steps. Their only
 * budget is the deadline, at which every shard counts as silent. */
#ifndef TXLAYER_CLIENT_STEPS_H
#define TXLAYER_CLIENT_STEPS_H

#include <stdbool.h>

enum txn__next {
    TXN__NEXT_SEND,   /* cut the commit by the map that the client knows, and send the shares */
    TXN__NEXT_RESEND, /* the same shares, after a pause */
    TXN__NEXT_CHECK_GUESS, /* by a read at its timestamp (S7) */
    TXN__NEXT_ANSWER,
};

/* Of the outcomes of several shares, the last in this list counts. So a conflict counts only when
 * every shard has looked for the id: one may know that the commit has happened before (M2). */
enum txn__tried {
    TXN__TRY_PREPARED,
    TXN__TRY_CONFLICT, /* or a wrong guess, or a lock to which it yields */
    TXN__TRY_INVALID,
    TXN__TRY_GUESS_DECLINED, /* no single shard can check it */
    TXN__TRY_GUESS_RIGHT,    /* by the client's own check */
    TXN__TRY_BUSY,           /* another attempt is in its way (P5) */
    TXN__TRY_FENCED,         /* a shard has given up on the attempt (P4) */
    TXN__TRY_MOVED,          /* the map is not the shard's (M1) */
    TXN__TRY_FAILED,         /* the shard is silent, or did not look at the commit */
    TXN__TRY_COMMITTED,
};

struct txn__progress {
    enum txn__next step;
    bool guesses, yields; /* how it is sent */
    bool changes_map;     /* so it means nothing under another map */
    bool unknown;         /* some try has had no answer, and may still arrive */
};
struct txn__progress txn__progress_next(struct txn__progress at, enum txn__tried outcome);

#endif
