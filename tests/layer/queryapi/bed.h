/* bed.h: a queryserver on a simulated node over the txlayer's double, and a client that speaks to
 * it. Requests are written as JSON ('...' for "..."). */
#ifndef QUERYAPI_BED_H
#define QUERYAPI_BED_H

#include "chassis/rpc_client.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "google/protobuf/any.pb-c.h"
#include "ok.h"
#include "request/server.h"
#include "txn_double.h"

/* A first commit also stores the version of the definitions, and two states of backfills. */
enum { BED_NEW_ROWS = 3 };

enum { BED_ARGS = 7 };
struct bed {
    struct ch_sim *sim;
    struct ch_sim_node *node;
    struct double_store store;
    struct ch_service_def def;
    struct qry_server *server; /* of the last start */
    struct ch_env *env;        /* the tester's */
    struct ch_client *client;
    struct base_arena arena;
    char flag[64];
    char *argv[BED_ARGS];
    struct ch_service_args args;
    bool lost_answer;
    struct names_double *names;
    /* Of the second queryserver, once bed_second was called: */
    struct ch_sim_node *node2;
    struct ch_client *first, *second; /* `client` is one of them */
    char *argv2[BED_ARGS];
    struct ch_service_args args2;
};

/* Runs body on a fiber of a tester's node, in a cluster of the newest feature level. */
#define BED_TEST(name) BED_TEST_AT(ch_program_level(), name)
#define BED_TEST_AT(level, name)                    \
    static void bed_##name(struct bed *t) CH_WAITS; \
    Test(queryapi, name, .timeout = 1200)           \
    {                                               \
        CH_FIBER_ENTRY();                           \
        bed_run(level, bed_##name);                 \
    }                                               \
    static void bed_##name(struct bed *t)

void bed_run(uint32_t level, void (*body)(struct bed *t));
void bed_restart(struct bed *t) CH_WAITS;
/* Starts a second queryserver beside the first. */
void bed_second(struct bed *t) CH_WAITS;
/* Reads all rows of a range now, in however many pages they come. An empty `to` means no end. */
struct txn_page bed_rows(struct bed *t, struct txn_client *txn, const char *database,
                         const char *from, const char *to) CH_WAITS;
/* Deletes the rows in a database's ended ranges (txlayer/ended.h). The txservers do that after the
 * retention, and the double never does. */
void bed_drop_ended(struct bed *t, const char *database) CH_WAITS;

enum {
    LOOKUP,
    RUN_QUERY,
    AGGREGATE,
    BEGIN,
    COMMIT,
    ROLLBACK,
    ALLOCATE,
    RESERVE,
    LOAD_INDEXES,
    LIST_INDEXES,
    DELETE_INDEX,
    ADMIN_CREATE_INDEX,
    ADMIN_DELETE_INDEX,
    ADMIN_GET_INDEX,
    ADMIN_LIST_INDEXES,
    GET_OPERATION,
    WAIT_OPERATION,
    LIST_OPERATIONS,
    EXPORT,
    IMPORT,
    CANCEL_OPERATION,
    DELETE_OPERATION
};
/* The number of a method that has no name above. */
int bed_method(qry_method_fn *run);
/* The same for the service AdHoc. */
int bed_ad_hoc(int method);
/* The request's message, with project "p" where it has a field for one and names none. */
void *bed_request(struct bed *t, int method, const char *fmt, ...) BASE_PRINTF(3, 4);
/* NULL when it failed; *status is then the caller's to free (NULL: it must not fail). */
void *bed_send(struct bed *t, int method, void *request, struct base_status *status) CH_WAITS;
void *bed_call(struct bed *t, int method, const char *fmt, ...) CH_WAITS BASE_PRINTF(3, 4);
/* Must fail with this code, and a text that holds `text`. */
void bed_fails(struct bed *t, int method, enum base_code code, const char *text, const char *fmt,
               ...) CH_WAITS BASE_PRINTF(5, 6);
/* An HTTP request to the first server, which must answer with `code`. Returns the reply's body. */
const char *bed_rest(struct bed *t, const char *verb, const char *path, const char *type,
                     const char *query, struct base_bytes body, int code) CH_WAITS;
/* The message in `any`, which must be of this type. */
void *bed_unpack(struct bed *t, const Google__Protobuf__Any *any,
                 const ProtobufCMessageDescriptor *type);
const char *bed_json(struct bed *t, const void *message);
const char *bed_base64(struct bed *t, ProtobufCBinaryData bytes);

#endif
