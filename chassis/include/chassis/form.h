/* form.h: posts a form to an HTTP server outside the cluster, on a connection of its own. */
#ifndef CHASSIS_FORM_H
#define CHASSIS_FORM_H

#include <curl/curl.h>

#include "chassis/env.h"

struct ch_form {
    const char *url;    /* http or https */
    const char *fields; /* URL-encoded */
    const char *ca;     /* PEM; NULL means the system's certificates */
    bool no_proxy;      /* ignore the proxy that the environment names */
    long timeout_s;
    size_t reply_bytes_max;
    const char *proxy; /* with `no_proxy`: the URL of the proxy to use instead; may be NULL */
};

/* Appends the reply's body to `reply`. CURLE_OK means that there is a reply, whatever *http_code
 * is, and CURLE_WRITE_ERROR that it is too large. */
CH_WAITS CURLcode ch_form_post(struct ch_env *env, const struct ch_form *form,
                               struct base_buf *reply, long *http_code);

#endif
