/* test_steps.c: which step of a commit follows which outcome in the client library. */
#include "client/steps.h"

#include "test.h"

enum facts { NONE = 0, GUESSES = 1, YIELDS = 2, CHANGES_MAP = 4, UNKNOWN = 8 };

static const struct row {
    enum txn__next step;
    unsigned facts;
    enum txn__tried outcome;
    enum txn__next next;
    unsigned sent_as; /* unless it is answered */
} rows[] = {
    { TXN__NEXT_SEND, YIELDS | UNKNOWN, TXN__TRY_COMMITTED, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, NONE, TXN__TRY_PREPARED, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, NONE, TXN__TRY_INVALID, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, YIELDS | UNKNOWN, TXN__TRY_FAILED, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, YIELDS, TXN__TRY_CONFLICT, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, YIELDS | UNKNOWN, TXN__TRY_CONFLICT, TXN__NEXT_RESEND, NONE },
    { TXN__NEXT_SEND, GUESSES | YIELDS | UNKNOWN, TXN__TRY_CONFLICT, TXN__NEXT_RESEND, GUESSES },
    { TXN__NEXT_RESEND, YIELDS | UNKNOWN, TXN__TRY_CONFLICT, TXN__NEXT_RESEND, NONE },
    { TXN__NEXT_RESEND, UNKNOWN, TXN__TRY_CONFLICT, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, YIELDS, TXN__TRY_BUSY, TXN__NEXT_RESEND, YIELDS },
    { TXN__NEXT_SEND, CHANGES_MAP, TXN__TRY_FENCED, TXN__NEXT_RESEND, NONE },
    { TXN__NEXT_RESEND, GUESSES | YIELDS, TXN__TRY_MOVED, TXN__NEXT_SEND, GUESSES | YIELDS },
    { TXN__NEXT_SEND, CHANGES_MAP, TXN__TRY_MOVED, TXN__NEXT_ANSWER },
    { TXN__NEXT_SEND, GUESSES, TXN__TRY_GUESS_DECLINED, TXN__NEXT_CHECK_GUESS, GUESSES },
    { TXN__NEXT_CHECK_GUESS, GUESSES | YIELDS, TXN__TRY_GUESS_RIGHT, TXN__NEXT_SEND, YIELDS },
    { TXN__NEXT_CHECK_GUESS, GUESSES | YIELDS | UNKNOWN, TXN__TRY_CONFLICT, TXN__NEXT_ANSWER },
    { TXN__NEXT_CHECK_GUESS, GUESSES, TXN__TRY_FAILED, TXN__NEXT_ANSWER },
};

Test(steps, each_outcome_has_its_next_step)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        const struct txn__progress before = { .step = rows[i].step,
                                              .guesses = rows[i].facts & GUESSES,
                                              .yields = rows[i].facts & YIELDS,
                                              .changes_map = rows[i].facts & CHANGES_MAP,
                                              .unknown = rows[i].facts & UNKNOWN };
        struct txn__progress at = txn__progress_next(before, rows[i].outcome);
        unsigned sent_as = (at.guesses ? GUESSES : 0) | (at.yields ? YIELDS : 0);
        cr_expect_eq(at.step, rows[i].next, "row %zu", i);
        cr_expect_eq(at.unknown, before.unknown, "row %zu", i);
        if (at.step != TXN__NEXT_ANSWER)
            cr_expect_eq(sent_as, rows[i].sent_as, "row %zu", i);
    }
}
