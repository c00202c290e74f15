/* connection.h: a client connection for a load generator that must cost less than the server. A
 * call sends one message. Nothing waits for a reply: the caller polls. */
#ifndef BENCH_CONNECTION_H
#define BENCH_CONNECTION_H

#include <poll.h>

#include "common.h"

enum {
    CALL_PREFIX_BYTES = 5, /* before each message: a flag for compression, and the length */
    CALL_TIMEOUT_S = 60,
    CONNECTION_SOCKETS = 2, /* After a GOAWAY, one finishes its calls beside its successor. */
};

/* A connection has a fixed number of these, and uses each again and again. */
struct call {
    const char *method;
    struct base_buf request, reply; /* messages with their prefixes */
    int status;                     /* gRPC's code; UNAVAILABLE if the server sent none */
    char message[200];              /* the status's text */
    bool open, was_refused;
    struct link *link; /* the TCP connection on which it is under way, if any */
    size_t sent;
    /* The rest is the caller's. */
    double begun_s, retry_s; /* the second is 0 unless the call waits to be sent again */
    uint64_t key, count;
    unsigned verb, stage;
    bool follows_update;
    void *state;
};

static inline bool call_status_is_transient(int status)
{
    return status == BASE_ABORTED || status == BASE_DEADLINE_EXCEEDED ||
           status == BASE_RESOURCE_EXHAUSTED || status == BASE_UNAVAILABLE;
}

struct connection_options {
    const char *target; /* IPv4 address and port */
    const char *source; /* the local IPv4 address; NULL: any */
    const char *ca;     /* the CA's PEM file; NULL: no TLS */
    const char *token;  /* NULL: none */
    size_t calls;
    /* Sets the method and the request, or returns false to start no further call. */
    bool (*next)(void *arg, struct call *call);
    void (*ended)(void *arg, struct call *call);
    void *arg;
};

struct transport {
    /* It borrows the options, and ends the program if they are wrong. */
    void *(*open)(const struct connection_options *options);
    void (*close)(void *connection);
    /* Starts calls in all free places, and writes them at once. Connects first if necessary. Sets
     * what to poll for, in up to CONNECTION_SOCKETS places. A lost connection ends its calls. */
    void (*send)(void *connection, struct pollfd *wanted);
    /* Reads what has arrived, and ends the calls that it completes. */
    void (*receive)(void *connection);
};

/* gRPC on libnghttp2 and OpenSSL. Like gRPC's own clients, it reconnects at a GOAWAY, and sends a
 * call once more if the server says that it has not processed it. */
extern const struct transport TRANSPORT_GRPC;
void call_set_message(struct call *call, const char *method, struct base_bytes message);
/* Takes the first message off a reply. False: there is no whole one. */
bool call_take_message(struct base_bytes *rest, struct base_bytes *message);

/* Its target is a URL, a method is a statement, and a request has the parameters as C strings. A
 * reply is one C string: the rows as COPY prints them, or how many were written. A deadlock is
 * ABORTED. Other failures end the program. The address is NULL in a build without libpq. */
extern const struct transport TRANSPORT_LIBPQ __attribute__((weak));

#endif
