/* steps.c: see steps.h. */
#include "steps.h"

struct txn__progress txn__progress_next(struct txn__progress at, enum txn__tried outcome)
{
    enum txn__next next = TXN__NEXT_ANSWER;
    switch (outcome) {
    case TXN__TRY_CONFLICT: /* a conflict also refuses a delayed copy, but a lock does not (K5) */
        if (at.yields && at.unknown && at.step != TXN__NEXT_CHECK_GUESS)
            next = TXN__NEXT_RESEND;
        at.yields = false;
        break;
    case TXN__TRY_GUESS_DECLINED:
        next = TXN__NEXT_CHECK_GUESS;
        break;
    case TXN__TRY_GUESS_RIGHT:
        at.guesses = false;
        next = TXN__NEXT_SEND;
        break;
    case TXN__TRY_BUSY:
    case TXN__TRY_FENCED:
        next = TXN__NEXT_RESEND;
        break;
    case TXN__TRY_MOVED:
        next = at.changes_map ? TXN__NEXT_ANSWER : TXN__NEXT_SEND;
        break;
    default:
        break;
    }
    at.step = next;
    return at;
}
