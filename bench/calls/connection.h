/* connection.h: a gRPC client connection on libnghttp2 and OpenSSL, for a load generator that must
 * cost less than the server. A call sends one message. Nothing blocks: the caller polls. */
#ifndef BENCH_CONNECTION_H
#define BENCH_CONNECTION_H

#include <poll.h>

#include "common.h"

enum {
    CALL_PREFIX_BYTES = 5, /* before each message: a flag for compression, and the length */
    CALL_TIMEOUT_S = 60,
};

/* A connection has a fixed number of these, and uses each again and again. */
struct call {
    struct base_buf request, reply; /* messages with their prefixes */
    int status;                     /* gRPC's code; UNAVAILABLE if the server sent none */
    char message[200];              /* the status's text */
    bool open;
    size_t sent;
    double begun_s;
    uint64_t key; /* the caller's */
};

struct connection_options {
    const char *target; /* IPv4 address and port */
    const char *source; /* the local IPv4 address; NULL: any */
    const char *ca;     /* the CA's PEM file; NULL: no TLS */
    const char *token;  /* NULL: none */
    const char *path;   /* the method of all calls */
    size_t calls;
    /* Fills call->request, or returns false to start no further call. */
    bool (*next)(void *arg, struct call *call);
    void (*ended)(void *arg, const struct call *call);
    void *arg;
};

/* It borrows the options, and ends the program if they are wrong. */
struct connection *connection_new(const struct connection_options *options);
void connection_free(struct connection *connection);

/* Starts calls in all free places, and writes them at once. Connects first if necessary. Sets
 * what to poll for. A lost connection ends its calls. */
void connection_send(struct connection *connection, struct pollfd *wanted);
/* Reads what has arrived, and ends the calls that it completes. */
void connection_receive(struct connection *connection);

#endif
