/* attempts.h: the tries of a commit. Each reads the old entities, computes the rows, and sends them
 * to the txlayer. commit.c has the invariants. */
#ifndef QUERYAPI_ATTEMPTS_H
#define QUERYAPI_ATTEMPTS_H

#include "change.h"

#define COMMIT_MODE(name) GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__##name

struct qry_committing {
    struct qry_request *request;
    qry_commit_request *in;
    struct base_arena_mark start; /* of the request's arena */
    struct qry_changes changes;
    bool transactional;         /* the mode */
    struct qry_hold *hold;      /* the client's transaction, or NULL */
    uint8_t seed[QRY_SEED_LEN]; /* of new ids; the transaction's id */
    uint64_t happened_at;       /* not 0: it has happened, only the reply is missing */
    uint64_t request_us;
    struct txn_locker locker;
    bool locked;        /* the txlayer may have locks that this request has taken */
    uint64_t locked_at; /* not 0: a lock or a refresh has given this timestamp for the next read */
    bool locked_out;    /* by a lock that was held for too long */
    bool repeated;      /* the client has sent it before */
    bool sent;          /* the txlayer has judged the last try, and taken the locks back */
    struct qry_definitions *definitions;
    uint64_t read_at, committed_at;
    size_t index_updates;
    int64_t grown;        /* bytes of rows that the database gains */
    struct txn_key *keys; /* of the changes, then the version row, then any fence */
    struct txn_value *values;
    bool has_values;         /* the next try need not read them */
    struct txn_guess *guess; /* NULL: they were read */
    struct txn_write *writes;
    size_t write_count, write_cap;
    bool expires_unindexed; /* some try has written such an entity (upkeep.h) */
};

/* Checks the mutations and lays them out, before the first try. */
struct base_status qry_attempts_prepare(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_attempt(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;
/* Tries until the outcome is final. `conflicts`: of earlier tries. */
struct base_status qry_attempt_all(struct qry_committing *c,
                                   int conflicts) CH_WAITS BASE_MUST_CHECK;
/* The same outside a transaction, where the first try may guess. */
struct base_status qry_attempt_alone(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;

/* Whether a commit that has failed so may have happened. */
bool qry_is_unknown(enum base_code code);

#endif
