/* server.h: the queryserver's state, all of it in struct qry_server, and one request's context. */
#ifndef QUERYAPI_SERVER_H
#define QUERYAPI_SERVER_H

#include "catalog.h"
#include "queryapi/check.h"
#include "guesses.h"
#include "ids.h"
#include "chassis/quota.h"
#include "chassis/service.h"
#include "strata/queryapi/v1/indexes.strata.h"
#include "transactions.h"
#include "state/state.h"

enum {
    QRY_DEADLINE_S = 60,               /* of a request, at most */
    QRY_LOAD_DEADLINE_S = 24 * 3600,   /* the same of the Indexes service, which waits for builds */
    QRY_BATCH_RESULTS = 300,           /* of whole entities in one reply */
    QRY_BATCH_KEYS = 4000,             /* of keys only, or of entities in a long walk */
    QRY_BATCH_SKIPS = 50000,           /* results that one reply skips for an offset */
    QRY_BATCH_BYTES = 1 << 20,         /* of a batch, about: clients refuse messages over 4 MiB */
    QRY_COMMITS_BYTES = 128 << 20,     /* memory that large commits take at once; others wait */
    QRY_COMMIT_SMALL = 2 << 20,        /* a commit that needs less does not wait */
    QRY_COMMIT_MEMORY_MAX = 512 << 20, /* a commit that needs more is refused (change.h) */
    QRY_MEMORY_MAX = 640 << 20,        /* of all that call qry_memory_count */
    QRY_MEMORY_PARTS = 4,              /* they get at most a fourth of the task's memory */
    QRY_LARGE_READS = 4,               /* of qry_get_all at once */
    QRY_GET_BYTES_MAX = 64 << 20,      /* of the values that each of those returns */
    QRY_GRANT_BYTES = 8 << 20,         /* for a large read: a lookup's 3 MiB, and their copies */
    QRY_ADMITTED_MAX = 1024,
    QRY_KINDS_REMEMBERED = 4096,
};

struct qry_config {
    char *txlayer;          /* --txlayer: target; "" : /<cell>/txserver */
    bool create_indexes;    /* --create-indexes: those that queries lack (missing.h) */
    bool unindexed_queries; /* --unindexed-queries: such queries are answered in memory */
    int64_t unindexed_entities;
    uint64_t unindexed_bytes;
    char *export_dir;    /* --export-dir: the folder that gs:// means; "": none */
    bool allow_reset;    /* --allow-reset: POST /reset deletes all entities (reset.c) */
    char *shutdown_file; /* --shutdown-file: POST /shutdown writes it; "": that is refused */
    char *emulator_dir;  /* --emulator-dir: queryapi/emulator.h; "": this is no emulator */
    /* --ttl-every, --statistics-every, --collect-every: the rounds of upkeep.h. 0: never */
    ch_time ttl_every, statistics_every, collect_every;
    int64_t project_databases; /* databases.h */
};

/* The signature of every method: `message` is its request, *reply its reply. */
struct qry_request;
typedef struct base_status qry_method_fn(struct qry_request *request, void *message, void **reply);

struct qry_server {
    struct ch_env *env;
    struct txn_client *txn;
    struct qry_transactions transactions;
    struct qry_catalog catalog;
    struct qry_guesses guesses;
    struct qry_ids ids;
    struct ch_gate gate;      /* the sweeper, index builds */
    struct ch_naming *naming; /* NULL: none */
    struct ch_server *rpc;
    size_t commit_bytes_max;           /* QRY_COMMITS_BYTES, or less in a small task */
    struct ch_sem commit_bytes;        /* of commit_bytes_max */
    struct ch_mutex commit_turns[256]; /* to wait for those, by a hash of the project */
    struct ch_sem large_reads;         /* QRY_LARGE_READS */
    size_t memory;                     /* the sum of the requests' */
    char cell[64], job[64];            /* this task: /cell/job/number */
    const char *machine;               /* its name, or without one the address of this server */
    ch_time started;
    bool sees_operations;          /* unfinished ones, at its last look (resume.h) */
    struct ch_client_cache *peers; /* the job's other tasks, as needed (pass.c) */
    bool leaving;                  /* its peers begin the new transactions (leave.h) */
    struct build *builds;          /* under way here (build.c) */
    struct qry_changed *changed;   /* databases written to lately (upkeep.c) */
    struct qry_changed *expiring;  /* those of them that got an unindexed expiry */
    struct qry_declared *declared; /* NULL, or an emulator's index files (declared.h) */
    struct qry_code_cache *codes;  /* NULL, or pages of vector indexes (code_cache.h) */
    struct base_buf reset_mark;    /* of the list of databases that the last reset emptied */
    struct qry_ledger *ledger;     /* NULL: this server keeps none */
    struct ch_mutex ledger_turn;   /* held during a transaction on it (book.c) */
    qry_method_fn *commit;         /* qry_commit, for parts below it */
    const struct qry_config *config;
    uint64_t export_file_bytes; /* not 0: in place of the usual size, for tests */
    size_t bucket_exports;      /* that hold a file in memory (export.c) */
    bool client_keys;           /* projects are kept apart, and have limits */
    uint64_t admitted[QRY_ADMITTED_MAX], admitted_seed; /* hashes of names (databases.c) */
    size_t entity_bytes; /* of recent query results, on average: how many to fetch at once */
    bool has_parents[QRY_KINDS_REMEMBERED]; /* by a hash of database and kind (output.c) */
    struct ch_counter *commits, *commit_retries, *aborted, *expired;
    struct ch_counter *guessed_right, *guessed_wrong;
};

/* One request in progress. It lives on its handler's stack. */
struct qry_request {
    struct qry_server *server;
    struct base_arena *arena;
    ch_time deadline;
    struct qry_scope scope;
    const char *database; /* the txlayer's name for it */
    size_t memory;        /* as last told to qry_memory_count */
    /* NULL, or the generation in which long work began. Its commits fail in any other. */
    const uint64_t *generation;
    struct qry_run *run;     /* NULL, or the run in which qry_mutate waits out conflicts */
    struct qry_fence *fence; /* NULL, or the row that each commit advances (run/fence.h) */
    bool patient; /* a client's commit waits for memory, where long work would send less at once */
    bool ad_hoc;  /* a query is answered without the index that it lacks, and makes none */
    bool frees;   /* it helps to free space, so full disks take its settings and its operation */
};

/* Fills in scope and database, both checked. */
struct base_status qry_request_open(struct qry_request *request, ProtobufCBinaryData project,
                                    ProtobufCBinaryData database) BASE_MUST_CHECK;

static inline struct qry_database qry_database_of(const struct qry_request *request)
{
    return (struct qry_database){ request->server->env, request->server->txn, request->database,
                                  request->deadline, request->arena };
}

/* The size of a request does not tell how much memory a commit, a search for vectors or a page of
 * an index will take. So they tell between their steps how many bytes they hold, and release them
 * at their end. RESOURCE_EXHAUSTED: this one has grown, holds more than QRY_COMMIT_SMALL, and all
 * together hold more than their share. It does not wait, for it would keep its memory meanwhile.
 */
struct base_status qry_memory_count(struct qry_request *request, size_t bytes) BASE_MUST_CHECK;
void qry_memory_release(struct qry_request *request);
/* From here on, what the running call reads from the txlayer counts against its reservation
 * (chassis/reservation.h). The call holds nothing that it has read before. */
void qry_reservation_begin(bool writes);
/* Like txn_get, and counts the arena's memory. Reads that turn out large take turns.
 * INVALID_ARGUMENT: the values have more than QRY_GET_BYTES_MAX. */
struct base_status qry_get_all(struct qry_request *request, uint64_t timestamp,
                               const struct txn_key *keys, size_t count, struct base_arena *arena,
                               struct txn_value *values,
                               uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;
/* Returns the bytes to keep in place of the value of keys[index]. They are copied at once. */
typedef struct base_bytes qry_trim_fn(void *self, size_t index, const struct txn_value *value);
/* The same, but the values beyond the first QRY_COMMIT_SMALL pass through `trim`, unless that is
 * NULL. Only what it keeps of them counts. */
struct base_status qry_get_trimmed(struct qry_request *request, uint64_t timestamp,
                                   const struct txn_key *keys, size_t count, qry_trim_fn *trim,
                                   void *self, struct base_arena *arena, struct txn_value *values,
                                   uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;

/* ---- the methods. Requests are changed in place (completed); replies live in the arena. ---- */
typedef Google__Datastore__V1__LookupRequest qry_lookup_request;
typedef Google__Datastore__V1__LookupResponse qry_lookup_reply;
typedef Google__Datastore__V1__CommitRequest qry_commit_request;
typedef Google__Datastore__V1__CommitResponse qry_commit_reply;
typedef Google__Datastore__V1__RunQueryRequest qry_run_query_request;
typedef Google__Datastore__V1__RunQueryResponse qry_run_query_reply;
typedef Google__Datastore__V1__RunAggregationQueryRequest qry_aggregate_request;
typedef Google__Datastore__V1__RunAggregationQueryResponse qry_aggregate_reply;

/* The transaction that a query's new one inherits from (transactions.h), or empty. */
struct base_bytes qry_parent_of(const qry_run_query_request *in);

qry_method_fn qry_lookup CH_WAITS;
qry_method_fn qry_run_query CH_WAITS;
qry_method_fn qry_run_aggregation_query CH_WAITS;
qry_method_fn qry_begin_transaction CH_WAITS;
qry_method_fn qry_commit CH_WAITS;
qry_method_fn qry_rollback CH_WAITS;
qry_method_fn qry_allocate_ids CH_WAITS;
qry_method_fn qry_reserve_ids CH_WAITS;
qry_method_fn qry_indexes_load CH_WAITS;
qry_method_fn qry_indexes_list CH_WAITS;
qry_method_fn qry_indexes_delete CH_WAITS;

qry_method_fn qry_admin_create_index CH_WAITS;
qry_method_fn qry_admin_delete_index CH_WAITS;
qry_method_fn qry_admin_get_index CH_WAITS;
qry_method_fn qry_admin_list_indexes CH_WAITS;
qry_method_fn qry_database_get CH_WAITS;
qry_method_fn qry_databases_list CH_WAITS;
qry_method_fn qry_database_update CH_WAITS;
qry_method_fn qry_field_get CH_WAITS;
qry_method_fn qry_field_update CH_WAITS;
qry_method_fn qry_fields_list CH_WAITS;
qry_method_fn qry_firestore_index_create CH_WAITS;
qry_method_fn qry_firestore_index_delete CH_WAITS;
qry_method_fn qry_firestore_index_get CH_WAITS;
qry_method_fn qry_firestore_indexes_list CH_WAITS;
qry_method_fn qry_firestore_export CH_WAITS;
qry_method_fn qry_firestore_import CH_WAITS;
qry_method_fn qry_operation_get CH_WAITS;
qry_method_fn qry_operation_wait CH_WAITS;
qry_method_fn qry_operation_list CH_WAITS;
qry_method_fn qry_operation_cancel CH_WAITS;
qry_method_fn qry_operation_delete CH_WAITS;
qry_method_fn qry_admin_export_entities CH_WAITS;
qry_method_fn qry_admin_import_entities CH_WAITS;

/* A method of any service: its place in the gRPC service, and its function. */
struct qry_method {
    const struct ch_service *service;
    size_t index; /* in the service's methods */
    qry_method_fn *run;
};
static inline const struct ch_method *qry_method_of(const struct qry_method *method)
{
    return &method->service->methods[method->index];
}
extern const struct qry_method qry_methods[];
extern const size_t qry_method_count;
/* Runs a decoded request of a method, here or where its transaction is. The request's scope is from
 * its project_id and database_id, or from the name of what it is about. */
struct qry_from {
    struct base_arena *arena;
    ch_time deadline;
    bool passed; /* by another queryserver */
};
struct base_status qry_method_run(struct qry_server *server, const struct qry_method *method,
                                  void *message, const struct qry_from *from,
                                  void **reply) CH_WAITS BASE_MUST_CHECK;
/* Clients know nothing of the servers behind this one. So a text about these goes to the log, with
 * the name of what failed, and the status gets one that says what a client can do. */
struct base_status qry_for_client(struct qry_server *server, const char *name,
                                  struct base_status status) BASE_MUST_CHECK;
void qry_rest_handle(void *server, const struct ch_http_request *request,
                     struct ch_http_reply *reply) CH_WAITS;
extern const struct ch_rest_api qry_rest_api; /* the routes of that handler */

/* The row and group of a complete key, in `arena`. */
struct txn_key qry_row_of(struct base_arena *arena, const qry_key *key);
/* The same from an encoded path. */
struct txn_key qry_row_of_path(struct base_arena *arena, struct base_bytes name_space,
                               struct base_bytes path);
/* The same from the entity's row, which ends with `path`. The group is a part of the row. */
struct txn_key qry_row_with_group(struct base_bytes row, struct base_bytes path);
/* The size of a page of a long walk: `rows`, unless a test has set the fault point for a few. */
size_t qry_page_rows(const struct qry_server *server, size_t rows);
/* Commits mutations as a client would. What is too much for one commit becomes several. Adds to
 * *done how many took effect, and had no conflict. */
struct base_status qry_mutate(const struct qry_request *request, qry_mutation **mutations,
                              size_t count, size_t *done) CH_WAITS BASE_MUST_CHECK;
/* Commits rows under a fresh id. */
struct base_status qry_write(struct qry_server *server, const char *database,
                             struct txn_commit commit, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* A number that each recovery of this zone or of one of its shards raises. A recovery may have lost
 * acknowledged commits. */
struct base_status qry_recoveries_read(struct qry_request *request,
                                       uint64_t *recoveries) CH_WAITS BASE_MUST_CHECK;
/* A fresh idempotency id for a commit, in `arena`. */
struct base_bytes qry_commit_id(struct ch_env *env, struct base_arena *arena);

extern const struct ch_service_def qry_service;

#endif
