/* side.h: the source or the target of a copy, which is any server of Google's public APIs. */
#ifndef CLI_COPY_SIDE_H
#define CLI_COPY_SIDE_H

#include "common/cli.h"

enum { COPY_DATA_HOST, COPY_ADMIN_HOST, COPY_HOSTS }; /* They differ only at Google. */

/* The caller sets the first five fields, and zeroes the rest. */
struct copy_side {
    struct cli *cli;
    bool is_source;                 /* only methods that read may be called */
    const char *address;            /* HOST:PORT */
    const char *ca_path, *key_path; /* with either of them, the connection has TLS */
    const char *account, *key_id;
    struct evp_pkey_st *key;
    struct copy_host {
        const char *address;
        struct ch_client *client;
        struct base_buf authorization;
        int64_t signed_s;
    } hosts[COPY_HOSTS];
    bool answered; /* until then a failure is not retried, since the address may be wrong */
};

/* Reads the files, and does not connect. Close the side after a failure too. */
struct base_status copy_side_open(struct copy_side *side) CH_WAITS BASE_MUST_CHECK;
void copy_side_close(struct copy_side *side) CH_WAITS;

/* Makes a unary call, and retries it. So a second execution must do no harm. */
struct base_status copy_call(struct copy_side *side, const struct ch_method *method,
                             const void *request, struct base_arena *arena,
                             void *reply) CH_WAITS BASE_MUST_CHECK;
/* Makes a call whose replies are a stream, once. `take` gets each reply, which lives until `take`
 * returns. It may set *enough to end the call. */
typedef struct base_status copy_take_fn(void *self, void *reply, bool *enough);
struct base_status copy_stream(struct copy_side *side, const struct ch_method *method,
                               const void *request, copy_take_fn *take,
                               void *self) CH_WAITS BASE_MUST_CHECK;
/* After a failure that may pass, waits, frees *status and returns true. *tries begins at 0. */
bool copy_retry(struct copy_side *side, struct base_status *status, unsigned *tries) CH_WAITS;

#endif
