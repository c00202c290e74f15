/* attempts.h: the tries of a commit. Each reads the old entities, computes the rows, and sends them
 * to the txlayer. commit.c has the invariants. */
#ifndef QUERYAPI_ATTEMPTS_H
#define QUERYAPI_ATTEMPTS_H

#include "change.h"

#define COMMIT_MODE(name) GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__##name

/* What the txlayer may hold for the commit's locker. */
enum qry_locks {
    QRY_LOCKS_OF_READS, /* only the locks of the transaction's reads */
    QRY_LOCKS_TAKEN,    /* also locks that this request has taken */
    QRY_LOCKS_RETURNED, /* nothing, because it has judged the last try */
};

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
    enum qry_locks locks;
    uint64_t locked_at;        /* the timestamp that the locks give for the next read; 0: any */
    bool repeated;             /* the client has sent it before */
    struct base_status status; /* of the last step */
    struct qry_definitions *definitions;
    uint64_t read_at, committed_at;
    size_t index_updates;
    int64_t grown;        /* bytes of rows that the database gains */
    struct txn_key *keys; /* of the changes, then the version row, then any fence */
    struct txn_value *values;
    size_t key_count;
    struct txn_write *writes;
    size_t write_count, write_cap;
    bool expires_unindexed; /* some try has written such an entity (upkeep.h) */
    unsigned spared;        /* the backfills that this try stores as ready (build/backfill.h) */
};

/* Checks the mutations and lays them out, before the first try. */
struct base_status qry_attempts_prepare(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;
/* Runs steps (steps.h) until the outcome is final. */
struct base_status qry_attempt_all(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;
/* old_rows.c: fills c->values and c->read_at. A large entity may come without its unindexed values,
 * if the commit has no use for them. */
struct base_status qry_old_rows_read(struct qry_committing *c,
                                     uint64_t timestamp) CH_WAITS BASE_MUST_CHECK;
/* writes.c: applies the mutations to the old entities, and fills c->writes. */
struct base_status qry_writes_make(struct qry_committing *c) CH_WAITS BASE_MUST_CHECK;

/* Whether a commit that has failed so may have happened. */
bool qry_is_unknown(enum base_code code);

#endif
