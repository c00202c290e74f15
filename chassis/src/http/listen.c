/* listen.c: see listen.h. */
#include "listen.h"

#include <errno.h>
#include <string.h>

#include "env/env_int.h"

struct job {
    const char *address;
    struct ch_net_addresses found;
    struct base_status status;
};

static void resolve(void *arg)
{
    struct job *job = arg;
    job->status = ch_net_resolve(job->address, &job->found);
}

void ch__listen_address(const struct ch_net_sockets *port, char text[128])
{
    union ch_net_address first = ch_net_bound_address(port->fds[0]);
    ch_net_text(&first, text);
}

struct base_status ch__listen(struct ch_env *env, const char *address, char bound[128],
                              struct ch_net_sockets *port)
{
    struct job job = { .address = address };
    ch_offload(env, resolve, &job);
    BASE_TRY(base_status_wrap(job.status, "listen %s", address));
    int err = ch_net_bind(&job.found, port);
    if (!err)
        err = ch_net_listen(port);
    if (err)
        return base_status_make(
            BASE_UNAVAILABLE, "listen %s: %s%s", address, strerror(err),
            err == EACCES
                ? "; root allows a low port by sysctl net.ipv4.ip_unprivileged_port_start=PORT"
                : "");
    ch__listen_address(port, bound);
    return BASE_STATUS_OK;
}
