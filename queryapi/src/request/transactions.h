/* transactions.h: open transactions, and what each has read, kept here until it commits.
 *
 * A transaction's id, the token, says which server instance made it, as which task, its kind and
 * when it began. A read-only one's token also has its read timestamp, so it can go on at any
 * server. What a read-write transaction has read is in the memory of the server that began it,
 * within limits. Other servers pass its requests on to that one (pass.h). Invariants:
 * 1. A transaction has one read timestamp: fixed at begin, or by its first read while others wait.
 *    It advances only if all recorded reads are the same at the new one (locks.h).
 * 2. Everything a read-write transaction reads is recorded before the client sees it. A request's
 *    reads are recorded together at its end, never during an advance, and only if they were made at
 *    the transaction's present timestamp. Otherwise the request runs again.
 * 3. A transaction is over after its first commit with a known outcome, or a rollback. Its token is
 *    INVALID_ARGUMENT from then on, and nothing of it is kept. The same commit sent again is still
 *    answered: the txlayer remembers it, and the reply is made once more (outcome.h). The txlayer
 *    does not know commits that wrote nothing, so these leave their timestamp here.
 * 4. A commit whose outcome is unknown is repeated as the same commit: with the same read
 *    timestamp, request time and ids (change.h). So either try may be the one that happened.
 * 5. When the reads of all transactions take too much memory, the one that has been idle for
 *    longest in the project that takes most loses its reads. It is ABORTED when it is used again.
 * 6. A token of another instance whose reads are lost is ABORTED, and the client begins anew. A
 *    commit first asks whether it has happened (outcome.h).
 * 7. Node's client asks for a new transaction in each batch of its first query, and commits only
 *    the last. So an unfinished batch names its transaction in its cursor (query/cursor.h), and a
 *    transaction that begins there *inherits* that parent's timestamp, reads and locks. The parent
 *    stays as it is, because nothing proves that both have the same client. If the parent has been
 *    ended by its client, or is older than any transaction, there is nothing to inherit. If its
 *    reads are lost, the new transaction is ABORTED. */
#ifndef QUERYAPI_TRANSACTIONS_H
#define QUERYAPI_TRANSACTIONS_H

#include "chassis/env.h"
#include "base/codec.h"
#include "queryapi/ds.h"
#include "txlayer/txlayer.h"

#define QRY_OVER "The referenced transaction has expired or is no longer valid."
#define QRY_CONTENTION "Aborted due to cross-transaction contention: try the transaction again"
#define QRY_LOST \
    "The transaction's reads were lost with its server, or are in another zone; begin it again."

enum {
    QRY_TRANSACTIONS_MAX = 20000,         /* open at a server */
    QRY_PROJECT_TRANSACTIONS_MAX = 5000,  /* of one project, where clients need keys */
    QRY_PROJECT_GROUPS = 1024,            /* projects are counted by hash: few share a number */
    QRY_TRANSACTION_READS_MAX = 100000,   /* keys and ranges a transaction */
    QRY_TRANSACTION_BYTES_MAX = 24 << 20, /* that these take */
    QRY_READS_BYTES_MAX = 64 << 20,       /* of all open transactions' together */
    QRY_READ_OVERHEAD = 96,               /* bytes that a key or range takes beside its own */
    QRY_READS_RETRY_MS = 1000,
    QRY_TRANSACTION_LIFE_S = 270,
    QRY_TRANSACTION_IDLE_S = 60,
    QRY_TOKEN_LEN = 66,
    QRY_FAMILY_LEN = 8,   /* A transaction's id begins with so many bytes of its parent's. */
    QRY_TASKS_MAX = 1000, /* whose transactions others can pass on */
};

struct qry_reads { /* growing arrays in the transaction's arena */
    struct base_arena arena;
    struct txn_key *keys;
    size_t key_count;
    struct txn_range *ranges;
    size_t range_count;
    size_t bytes; /* with QRY_READ_OVERHEAD each */
};

struct qry_transaction;
struct qry_transactions {
    struct ch_env *env;
    uint64_t instance;
    uint32_t task; /* this server's number in its job; QRY_TASKS_MAX: none that others know */
    struct qry_transaction *all; /* hash by id */
    size_t count;
    size_t reads_bytes;
    size_t project_max; /* QRY_TRANSACTIONS_MAX, unless it is set after init */
    struct qry_project_use {
        size_t count, reads_bytes;
    } projects[QRY_PROJECT_GROUPS];
};

/* A request's hold on a transaction. */
struct qry_hold {
    struct qry_transactions *all;
    struct qry_transaction *state; /* NULL: a read-only one begun elsewhere */
    bool read_only;
    bool ended;               /* by a commit that wrote nothing */
    bool may_have_committed;  /* its state is gone, or an earlier commit's outcome is unknown */
    uint64_t timestamp;       /* 0: not fixed yet */
    uint64_t request_us;      /* of its first commit */
    uint8_t id[16];           /* its commit's */
    uint64_t since;           /* how old it is, for locks (locks.h); 0: unknown */
    struct qry_reads pending; /* what the request has read, and not yet recorded */
};

void qry_transactions_init(struct qry_transactions *all, struct ch_env *env, uint32_t task);
void qry_transactions_free(struct qry_transactions *all); /* no hold may be out */

struct qry_beginning {
    bool read_only;
    uint64_t timestamp;         /* 0: the first read fixes it. */
    struct base_bytes previous; /* Empty, or the token of the one that it repeats, with its age. */
    struct base_bytes parent;   /* Empty, or the token in the cursor of its first read. */
};
/* Begins a transaction; its token is in `arena`. RESOURCE_EXHAUSTED: too many are open. ABORTED:
 * the parent's reads are lost. */
struct base_status qry_transaction_begin(struct qry_transactions *all, const char *database,
                                         struct qry_beginning beginning, struct base_arena *arena,
                                         struct base_bytes *token) BASE_MUST_CHECK;
/* Says that a cursor names this transaction of this server. */
void qry_transaction_expect_child(struct qry_transactions *all, struct base_bytes token);
/* The process that began a transaction. */
struct qry_process {
    uint32_t task;
    uint64_t instance;
};
/* True when another process has the state of a read-write transaction. */
bool qry_transaction_elsewhere(const struct qry_transactions *all, struct base_bytes token,
                               struct qry_process *owner);
/* Whether a transaction is open that cannot go on without this process. */
bool qry_transactions_any_open(const struct qry_transactions *all);
/* INVALID_ARGUMENT: not a token, or the transaction is over. ABORTED: its reads are lost. Give the
 * hold back with qry_transaction_release. `may_have_committed` and `id` are right after a failure
 * too. */
struct base_status qry_transaction_hold(struct qry_transactions *all, const char *database,
                                        struct base_bytes token,
                                        struct qry_hold *hold) BASE_MUST_CHECK;
void qry_transaction_release(struct qry_transactions *all, struct qry_hold *hold);

/* Fixes the timestamp by a first read. *first true: the caller reads at 0 and then calls _fixed (0:
 * it failed; another may try). False: it is fixed, and in hold->timestamp. */
struct base_status qry_transaction_fix(struct qry_hold *hold, ch_time deadline,
                                       bool *first) CH_WAITS BASE_MUST_CHECK;
void qry_transaction_fixed(struct qry_hold *hold, uint64_t timestamp);
/* Waits until the caller alone may advance hold->timestamp, which it updates. After success, call
 * _fixed. ABORTED: a commit relies on the timestamp, and it is not the caller's first. */
struct base_status qry_transaction_unfix(struct qry_hold *hold, bool in_commit,
                                         ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* Add a copy of a read to the pending ones. INVALID_ARGUMENT: over a limit of the transaction.
 * RESOURCE_EXHAUSTED: all transactions in use have read too much together. For read-only ones they
 * do nothing. */
struct base_status qry_transaction_read_key(struct qry_hold *hold,
                                            const struct txn_key *key) BASE_MUST_CHECK;
struct base_status qry_transaction_read_range(struct qry_hold *hold,
                                              const struct txn_range *range) BASE_MUST_CHECK;
/* Records the pending reads, which were made at `timestamp`. *outdated: they are discarded instead,
 * because the transaction's timestamp has advanced. */
struct base_status qry_transaction_record(struct qry_hold *hold, uint64_t timestamp,
                                          ch_time deadline,
                                          bool *outdated) CH_WAITS BASE_MUST_CHECK;
void qry_transaction_discard(struct qry_hold *hold);
/* The recorded reads. Borrowed while held; NULL for read-only ones. */
const struct qry_reads *qry_transaction_reads(const struct qry_hold *hold);

/* Begins a commit. There is one at a time; a second one waits. After success, end it with _done,
 * _over (known failure) or _unknown. */
struct base_status qry_transaction_commit_begin(struct qry_hold *hold, uint64_t now_us,
                                                ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void qry_transaction_commit_done(struct qry_hold *hold, bool wrote);
void qry_transaction_commit_unknown(struct qry_hold *hold);
void qry_transaction_over(struct qry_hold *hold);
/* It is over because a read got no lock. */
void qry_transaction_abort(struct qry_hold *hold);

/* Drops what has expired. Called every second. */
void qry_transactions_sweep(struct qry_transactions *all);

#endif
