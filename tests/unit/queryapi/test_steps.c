/* test_steps.c: which step of a commit follows which outcome in a queryserver. */
#include "server/steps.h"

#include "test.h"

enum { BUDGET = 5 };
enum facts { NONE = 0, REPEATABLE = 1, PATIENT = 2 };

static const struct row {
    enum qry_step step;
    unsigned facts;
    enum qry_step_outcome outcome;
    enum qry_step next;
    int spent, conflicts;
} rows[] = {
    { QRY_STEP_GUESS, REPEATABLE, QRY_TRY_FINAL, QRY_STEP_ANSWER, 0, 0 },
    { QRY_STEP_GUESS, REPEATABLE, QRY_TRY_UNSENT, QRY_STEP_READ, 0, 0 },
    { QRY_STEP_GUESS, REPEATABLE, QRY_TRY_GUESS_WRONG, QRY_STEP_REUSE, 0, 0 },
    { QRY_STEP_GUESS, REPEATABLE, QRY_TRY_CONFLICT, QRY_STEP_QUEUE, 0, 1 },
    { QRY_STEP_REUSE, REPEATABLE, QRY_TRY_OUTDATED, QRY_STEP_REREAD, 0, 0 },
    { QRY_STEP_REUSE, REPEATABLE, QRY_TRY_CONFLICT, QRY_STEP_QUEUE, 1, 1 },
    { QRY_STEP_READ, REPEATABLE | PATIENT, QRY_TRY_FINAL, QRY_STEP_ANSWER, 0, 0 },
    { QRY_STEP_READ, REPEATABLE, QRY_TRY_CONFLICT, QRY_STEP_QUEUE, 1, 1 },
    { QRY_STEP_READ, NONE, QRY_TRY_CONFLICT, QRY_STEP_REFRESH, 1, 0 },
    { QRY_STEP_READ, REPEATABLE, QRY_TRY_OVERTAKEN, QRY_STEP_READ, 1, 0 },
    { QRY_STEP_READ, NONE, QRY_TRY_OVERTAKEN, QRY_STEP_READ, 1, 0 },
    { QRY_STEP_READ, NONE, QRY_TRY_OUTDATED, QRY_STEP_REREAD, 0, 0 },
    { QRY_STEP_READ, PATIENT, QRY_TRY_OVERLOADED, QRY_STEP_WAIT, 0, 0 },
    { QRY_STEP_READ, REPEATABLE, QRY_TRY_OVERLOADED, QRY_STEP_ANSWER, 0, 0 },
    { QRY_STEP_REREAD, NONE, QRY_TRY_OUTDATED, QRY_STEP_REREAD, 1, 0 },
    { QRY_STEP_REREAD, REPEATABLE, QRY_TRY_CONFLICT, QRY_STEP_QUEUE, 1, 1 },
    { QRY_STEP_QUEUE, REPEATABLE, QRY_TRY_UNSENT, QRY_STEP_READ, 0, 0 },
    { QRY_STEP_QUEUE, REPEATABLE, QRY_TRY_FINAL, QRY_STEP_ANSWER, 0, 0 },
    { QRY_STEP_REFRESH, NONE, QRY_TRY_UNSENT, QRY_STEP_READ, 0, 0 },
    { QRY_STEP_REFRESH, NONE, QRY_TRY_FINAL, QRY_STEP_ANSWER, 0, 0 },
    { QRY_STEP_WAIT, PATIENT, QRY_TRY_UNSENT, QRY_STEP_READ, 0, 0 },
    { QRY_STEP_WAIT, PATIENT, QRY_TRY_FINAL, QRY_STEP_ANSWER, 0, 0 },
};

static struct qry_progress after(const struct row *row, int budget)
{
    const struct qry_progress at = { .step = row->step,
                                     .budget = budget,
                                     .repeatable = row->facts & REPEATABLE,
                                     .patient = row->facts & PATIENT };
    return qry_progress_next(at, row->outcome);
}

Test(steps, each_outcome_has_its_next_step)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct qry_progress at = after(&rows[i], BUDGET);
        cr_expect_eq(at.step, rows[i].next, "row %zu", i);
        cr_expect_eq(BUDGET - at.budget, rows[i].spent, "row %zu", i);
        cr_expect_eq(at.conflicts, rows[i].conflicts, "row %zu", i);
    }
}

Test(steps, the_last_try_is_answered_whatever_has_spent_it)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        cr_expect_eq(after(&rows[i], 1).step, rows[i].spent ? QRY_STEP_ANSWER : rows[i].next,
                     "row %zu", i);
}
