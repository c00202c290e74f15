/* ports.c: finds free TCP ports for a cell that starts. Another program may still take one first.
 * Cells that start at the same time choose and bind one after the other (cli_ports_lock), because
 * clustermasters of two cells at one port would take each other for members. A cell's other ports
 * look free until its tasks have started, and whenever it is down, so the lock's file records the
 * last port that was chosen, and the next cell goes on behind it. The lock of a cluster's directory
 * is here too. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "chassis/net.h"
#include "common/cli.h"

enum { LOCK_MS = 10000, LOOK_MS = 20, TRIES = 50 };
/* Below the ports that the kernel hands out by itself: any new connection may take one of those. */
enum { ANY_FIRST = 10000, ANY_COUNT = 7000 };
/* Browsers and JavaScript's fetch do not connect to the bad ports of the Fetch standard, so the
 * console and REST would be unreachable there. This is the only one in the range above. */
enum { FETCH_BAD_PORT = 10080 };
/* The agents of a secured cluster also take the ports on both sides of the clustermaster's. */
enum { ANY_STEP = 3 };
enum { RECORD_BYTES = 6 }; /* The record of the last port is five digits and a newline. */

/* Listens as a server would, and frees the port again. Returns 0 or an errno. */
static int bind_try(const char *host, int port)
{
    struct ch_net_addresses found;
    struct ch_net_sockets sockets = { 0 };

    base_status_drop(ch_net_resolve_host(host, port, &found));
    int err = ch_net_bind(&found, &sockets);

    if (!err)
        err = ch_net_listen(&sockets);
    ch_net_close(&sockets);
    return err;
}

struct base_status cli_port_allowed(int port)
{
    if (port <= 0 || (bind_try("127.0.0.1", port) != EACCES && bind_try("::1", port) != EACCES))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_PERMISSION_DENIED,
        "only root may listen at port %d here. As root, on each machine:\n"
        "    echo net.ipv4.ip_unprivileged_port_start=%d >/etc/sysctl.d/strata.conf\n"
        "    sysctl --system",
        port, port);
}

struct base_status cli_host_allowed(const char *host)
{
    int err = bind_try(host, 0);

    if (!err)
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNAVAILABLE, "cannot listen at %s: %s", host,
                            err == EADDRNOTAVAIL ? "this host has no such address" : strerror(err));
}

bool cli_is_loopback(const char *host)
{
    struct ch_net_addresses found;
    bool all = base_status_drop(ch_net_resolve_host(host, 0, &found)) == BASE_OK;

    for (size_t i = 0; i < found.count; i++)
        all &= ch_net_is_loopback(&found.all[i]);
    return all;
}

bool cli_port_free(const char *host, int port)
{
    return bind_try(host, port) == 0;
}

/* Returns the port behind the one that the file records, and records it instead. The port is a
 * random one if there is no record yet, or if the record cannot be kept. */
static CH_WAITS int port_next(struct ch_file *lock)
{
    int any = ANY_FIRST + (int)arc4random_uniform(ANY_COUNT);
    char record[RECORD_BYTES + 2] = "", *end;
    size_t got = 0;

    if (!lock || base_status_drop(ch_file_read(lock, 0, record, RECORD_BYTES + 1, &got)) != BASE_OK)
        return any;
    long last = strtol(record, &end, 10) - ANY_FIRST;

    /* Other users can write to the directory, so a file with any other content is left alone. */
    if (got > 0 && (got != RECORD_BYTES || strcmp(end, "\n") != 0 || last < 0 || last >= ANY_COUNT))
        return any;
    int port = got > 0 ? ANY_FIRST + (int)(last + ANY_STEP) % ANY_COUNT : any;

    snprintf(record, sizeof(record), "%d\n", port);
    struct base_bytes bytes = base_bytes_str(record);

    return base_status_drop(ch_file_write(lock, 0, &bytes, 1, false)) == BASE_OK ? port : any;
}

int cli_port_any(const char *host, struct ch_file *lock)
{
    int port = 0, err = EADDRINUSE;

    for (int tries = 0; tries < TRIES && err == EADDRINUSE; tries++) {
        port = port_next(lock);
        if (port != FETCH_BAD_PORT)
            err = bind_try(host, port);
    }
    return err ? 0 : port;
}

struct ch_file *cli_ports_lock(struct cli *cli)
{
    const char *folder = getenv("TMPDIR");

    return cli_file_lock(cli,
                         base_arena_printf(&cli->arena, "%s/strata-ports-%d.lock",
                                           folder && *folder ? folder : "/tmp", (int)getuid()));
}

struct ch_file *cli_file_lock(struct cli *cli, const char *path)
{
    ch_time deadline = ch_in(cli->env, LOCK_MS * CH_MS);
    struct ch_file *lock = NULL;
    enum base_code code;

    if (base_status_drop(ch_file_open(cli->env, path, CH_FILE_READ | CH_FILE_WRITE | CH_FILE_CREATE,
                                      &lock)) != BASE_OK)
        return NULL;
    do
        code = base_status_drop(ch_file_lock(lock));
    while (code == BASE_FAILED_PRECONDITION && cli_poll(cli, LOOK_MS, deadline));
    if (code == BASE_OK)
        return lock;
    ch_file_close(lock);
    return NULL;
}

struct base_status cli_lock(struct cli *cli, struct ch_file **lock)
{
    BASE_TRY(ch_file_open(cli->env, cli_path(cli, "lock"),
                          CH_FILE_READ | CH_FILE_WRITE | CH_FILE_CREATE, lock));
    struct base_status status = ch_file_lock(*lock);
    if (base_failed(status)) {
        ch_file_close(*lock);
        *lock = NULL;
    }
    if (status.code == BASE_FAILED_PRECONDITION)
        return base_status_wrap(status, "another strata command is changing this cluster");
    return status;
}
