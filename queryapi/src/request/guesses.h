/* guesses.h: the rows that this server has committed lately, from which a commit guesses what it
 * would read (struct txn_guess). The txserver checks every guess, so a row here may be outdated.
 *
 * A wrong guess costs CPU time. So a kind of guess that has often been wrong lately is tried only
 * now and then. No function here waits. */
#ifndef QUERYAPI_GUESSES_H
#define QUERYAPI_GUESSES_H

#include "txlayer/txlayer.h"

enum { QRY_GUESSES_BYTES_MAX = 32 << 20, QRY_GUESSED_VALUE_MAX = 16 << 10 };

enum qry_guess_kind {
    QRY_GUESS_KEPT,    /* all rows are kept here */
    QRY_GUESS_MISSING, /* one is not, and is taken to be missing */
    QRY_GUESS_KINDS
};

struct qry_guesses {
    struct qry_kept_row *rows; /* the oldest first */
    size_t bytes, bytes_max;
    struct base_buf key;
    struct {
        unsigned doubt, skipped;
    } kinds[QRY_GUESS_KINDS];
};
void qry_guesses_free(struct qry_guesses *guesses);

/* Returns a copy of the row in `arena`, or one that is not found. */
struct txn_value qry_guesses_row(struct qry_guesses *guesses, const char *database,
                                 struct base_bytes key, struct base_arena *arena);
/* A row that is not found, or is too large, is forgotten. */
void qry_guesses_keep(struct qry_guesses *guesses, const char *database, struct base_bytes key,
                      const struct txn_value *row);

/* Whether to guess this time. */
bool qry_guesses_try(struct qry_guesses *guesses, enum qry_guess_kind kind);
void qry_guesses_learn(struct qry_guesses *guesses, enum qry_guess_kind kind, bool right);

#endif
