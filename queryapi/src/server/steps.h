/* steps.h: which step of a commit follows which outcome. Pure. attempts.c runs the steps. */
#ifndef QUERYAPI_STEPS_H
#define QUERYAPI_STEPS_H

#include <stdbool.h>

/* The first four are tries. They differ in where the old entities come from. */
enum qry_step {
    QRY_STEP_GUESS,
    QRY_STEP_REUSE, /* from the refusal of the guess */
    QRY_STEP_READ,
    QRY_STEP_REREAD,  /* in place of a read that was outdated */
    QRY_STEP_QUEUE,   /* behind the other writers of the entities */
    QRY_STEP_REFRESH, /* the transaction's reads, if their only conflict is a new index */
    QRY_STEP_WAIT,    /* for the retry delay */
    QRY_STEP_ANSWER,
};

enum qry_step_outcome {
    QRY_TRY_FINAL,       /* a success, or a failure that the client must hear of */
    QRY_TRY_UNSENT,      /* the step was a wait, or a guess that led to no writes */
    QRY_TRY_GUESS_WRONG, /* and the refusal has brought the rows */
    QRY_TRY_OUTDATED,    /* the index definitions have changed, or a new id was taken */
    QRY_TRY_OVERTAKEN,   /* it has its locks, but the rows were written before it got them */
    QRY_TRY_CONFLICT,
    QRY_TRY_OVERLOADED, /* refused with a retry delay */
};

struct qry_progress {
    enum qry_step step;
    int budget;      /* tries that are left. Retry delays are bounded by the deadline. */
    int conflicts;   /* so far */
    bool repeatable; /* no client relies on what was read, so it may be read at a later time */
    bool patient;    /* retry delays are waited out */
};
struct qry_progress qry_progress_next(struct qry_progress at, enum qry_step_outcome outcome);

#endif
