/* accounts.h: callers that compete for a few accounts. accounts.c chooses each caller's next step,
 * and keeps the balances that the server must have. A dialect translates steps for one server. */
#ifndef BENCH_ACCOUNTS_H
#define BENCH_ACCOUNTS_H

#include "../workload.h"

enum { ACCOUNTS_IN_STEP_MAX = 100, ACCOUNT_TRANSACTION_BYTES_MAX = 256 };

enum account_verb {
    /* In a transaction: */
    ACCOUNT_BEGIN,
    ACCOUNT_READ,
    ACCOUNT_UPDATE,
    ACCOUNT_COMMIT,
    ACCOUNT_ROLLBACK,
    /* Outside transactions: */
    ACCOUNT_GET,
    ACCOUNT_PUT,
    ACCOUNT_INCREMENT,
};

struct account {
    int64_t id, balance;
};

struct account_step {
    enum account_verb verb;
    struct account *accounts;
    size_t count;
    /* For ACCOUNT_BEGIN, this is the transaction of the previous attempt, or empty. */
    uint8_t transaction[ACCOUNT_TRANSACTION_BYTES_MAX];
    size_t transaction_bytes;
};

struct account_dialect {
    enum account_verb write; /* what follows the reads: ACCOUNT_UPDATE, or at once ACCOUNT_COMMIT */
    void (*encode)(const struct workload_options *options, struct account_step *step,
                   struct call *call, struct base_arena *scratch);
    /* Stores the reply's transaction or balances in the step. False: the reply is wrong. */
    bool (*decode)(const struct call *call, struct account_step *step, struct base_arena *scratch);
};
extern const struct account_dialect ACCOUNTS_DATASTORE, ACCOUNTS_SQL;

/* Stores a balance that was read. False: the step did not ask for this account. */
bool account_found(struct account_step *step, int64_t id, int64_t balance);

#endif
