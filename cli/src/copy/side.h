/* side.h: the source or the target of a copy, which is any server of Google's public APIs. */
#ifndef CLI_COPY_SIDE_H
#define CLI_COPY_SIDE_H

#include "chassis/rpc_client.h"
#include "common/walk.h"
#include "credentials.h"
#include "pace.h"

enum { COPY_DATA_HOST, COPY_ADMIN_HOST, COPY_HOSTS }; /* They differ only at Google. */

/* The caller sets the fields up to `credentials`, and zeroes the rest. */
struct copy_side {
    struct cli *cli;
    bool is_source;            /* only methods that read may be called */
    const char *address;       /* HOST:PORT */
    const char *admin_address; /* NULL: it follows from `address` */
    const char *app_profile;   /* "": the default one */
    struct copy_credentials credentials;
    /* Google's quotas and limits apply. A proxy or a private endpoint may hide Google's host name,
     * but only Google has a host for its admin API, or takes a user's credentials. */
    bool is_google;
    struct copy_host {
        const char *address;
        const struct ch_proxy *proxy; /* may be NULL */
        struct ch_client *client;
        struct copy_token token;
    } hosts[COPY_HOSTS];
    struct copy_pace admin_reads, admin_writes;
    bool answered; /* until then a call is retried only briefly, since the address may be wrong */
    /* Each call tells this command's feature level, so that a newer cluster refuses it, also one
     * that is upgraded during the copy. Other servers ignore that header. */
    bool knows_level;
    struct cli_source entities; /* Datastore only; as the latest survey found it */
};

/* Reads the files, and does not connect. Close the side after a failure too. */
struct base_status copy_side_open(struct copy_side *side) CH_WAITS BASE_MUST_CHECK;
void copy_side_close(struct copy_side *side) CH_WAITS;

/* Waits for the turn of `count` units. It fails only when the command is interrupted. */
struct base_status copy_wait(struct ch_env *env, struct copy_pace *pace,
                             size_t count) CH_WAITS BASE_MUST_CHECK;

/* Makes a unary call, and retries it. So a second execution must do no harm. */
struct base_status copy_call(struct copy_side *side, const struct ch_method *method,
                             const void *request, struct base_arena *arena,
                             void *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_call_once(struct copy_side *side, const struct ch_method *method,
                                  const void *request, struct base_arena *arena,
                                  void *reply) CH_WAITS BASE_MUST_CHECK;
/* Makes a call whose replies are a stream, once. `take` gets each reply, which lives until `take`
 * returns. It may set *enough to end the call. */
typedef struct base_status copy_take_fn(void *self, void *reply, bool *enough);
struct base_status copy_stream(struct copy_side *side, const struct ch_method *method,
                               const void *request, copy_take_fn *take,
                               void *self) CH_WAITS BASE_MUST_CHECK;
/* Makes any call for its status alone, and retries it. A stream ends at its first reply. */
struct base_status copy_probe(struct copy_side *side, const struct ch_method *method,
                              const void *request) CH_WAITS BASE_MUST_CHECK;

/* The failures of a call since it last made progress. It begins zeroed. */
struct copy_tries {
    unsigned all, broken, unauthenticated;
};
/* Whether a call that failed with this code is worth repeating. */
bool copy_may_pass(enum base_code code);
/* After a failure that may pass, waits, frees *status and returns true. */
bool copy_retry(struct copy_side *side, struct base_status *status,
                struct copy_tries *tries) CH_WAITS;

#endif
