/* credentials.h: what a side of a copy trusts, and the tokens that it sends.
 *
 * A service-account key signs its own tokens (Google's AIP-4111). The `authorized_user` file of
 * `gcloud auth application-default login` has a refresh token, which a token endpoint exchanges for
 * access tokens (RFC 6749, section 6). */
#ifndef CLI_COPY_CREDENTIALS_H
#define CLI_COPY_CREDENTIALS_H

#include "chassis/sync.h"
#include "common/cli.h"
#include "proxy.h"

/* The caller sets the first three fields, each of which may be NULL, and zeroes the rest. */
struct copy_credentials {
    const char *ca_path, *key_path; /* with either of them, the connection has TLS */
    const char *token_url;
    const char *ca;            /* PEM; NULL: no TLS */
    const char *quota_project; /* Google counts the calls against it; may be NULL */
    const char *refresh_form;  /* of a user: the body of a request for a token */
    const char *account, *key_id;
    struct evp_pkey_st *key;
    const struct copy_proxy *token_proxy; /* may be NULL */
};

/* The token for one host. A zeroed one is due. */
struct copy_token {
    struct ch_mutex renewing;
    struct base_buf authorization; /* the header's value */
    int64_t renewal_s, expiry_s;   /* by the wall clock, which also runs while a laptop sleeps */
};

/* Reads the files. Only for a host of Google's does `token_url` have a default, so that a user's
 * token goes to no other server by mistake. Free the credentials after a failure too. */
struct base_status copy_credentials_read(struct cli *cli, struct copy_credentials *credentials,
                                         bool google_host) CH_WAITS BASE_MUST_CHECK;
void copy_credentials_free(struct copy_credentials *credentials);

/* Renews the token for HOST:PORT if it is due. UNAVAILABLE: the token endpoint may recover.
 * UNAUTHENTICATED: it refuses. */
struct base_status copy_token_renew(struct ch_env *env, const struct copy_credentials *credentials,
                                    const char *address,
                                    struct copy_token *token) CH_WAITS BASE_MUST_CHECK;

#endif
