/* bench_rpc.h: the contenders: each has a server that prints its port and serves until
 * killed, and a client that keeps `outstanding` calls in flight until bench_answered ends it. */
#ifndef BENCH_RPC_H
#define BENCH_RPC_H

#include "common.h"

struct bench_run {
    int port, outstanding;
    size_t payload;
    double seconds;
    pid_t server;
    double begin_s;
    /* From the end of the warm-up on: */
    struct ch_histogram *latency; /* ns */
    double warm_s, client_cpu_s, server_cpu_s;
};

/* A client tells of each answered call. After a warm-up of a fifth, and then `seconds`, this prints
 * the results and ends the process. */
void bench_answered(struct bench_run *run, double sent_s, double now_s);
void bench_say_port(int port);

void floor_server(void);
void floor_client(struct bench_run *run);
void bare_server(void);
void bare_client(struct bench_run *run);
void chassis_server(void);
void mixed_server(void); /* chassis, with HTTP on the same port */
void chassis_client(struct bench_run *run);
/* The same port with TLS. These variables name the certificate and its key. */
#define BENCH_CERTIFICATE "BENCH_CERTIFICATE"
#define BENCH_KEY "BENCH_KEY"
void tls_server(void);
void bare_tls_client(struct bench_run *run);

#endif
