/* steps.c: see steps.h. */
#include "steps.h"

struct qry_progress qry_progress_next(struct qry_progress at, enum qry_step_outcome outcome)
{
    enum qry_step next = QRY_STEP_READ;
    switch (outcome) {
    case QRY_TRY_FINAL:
        next = QRY_STEP_ANSWER;
        break;
    case QRY_TRY_UNSENT:
        break;
    case QRY_TRY_GUESS_WRONG:
        next = QRY_STEP_REUSE;
        break;
    case QRY_TRY_OUTDATED: /* a new index also causes a conflict, and is not to count twice */
        at.budget -= at.step == QRY_STEP_REREAD;
        next = QRY_STEP_REREAD;
        break;
    case QRY_TRY_OVERTAKEN:
        at.budget--;
        break;
    case QRY_TRY_CONFLICT:
        at.budget -= at.step != QRY_STEP_GUESS;
        at.conflicts += at.repeatable;
        next = at.repeatable ? QRY_STEP_QUEUE : QRY_STEP_REFRESH;
        break;
    case QRY_TRY_OVERLOADED:
        next = at.patient ? QRY_STEP_WAIT : QRY_STEP_ANSWER;
        break;
    }
    at.step = at.budget > 0 ? next : QRY_STEP_ANSWER;
    return at;
}
