/* http_int.h (private to chassis): an HTTP server and one exchange of it. See http.c. */
#ifndef CHASSIS_HTTP_INT_H
#define CHASSIS_HTTP_INT_H

#include <microhttpd.h>
#include <pthread.h>

#include "chassis/http.h"
#include "chassis/metrics.h"
#include "env/budget.h"

enum {
    CH__HTTP_BODY_DEFAULT = (10 << 20) + (64 << 10),
    CH__HTTP_CONNECTIONS_MAX = 8192, /* as many as a port has: client_shares.h divides them */
    CH__HTTP_SMALL_BODY = 16 << 10,  /* is always taken: the connections limit their sum */
    CH__HTTP_IDLE_S = 60,
    CH__HTTP_GZIP_FROM = 1400, /* bytes of a body worth compressing */
    CH__HTTP_DRAIN_MS = 5000,
};

struct ch_http_server {
    struct ch_env *env;
    struct ch_http_handler handler;
    struct MHD_Daemon *daemon;
    char address[128];
    struct ch_gate gate;
    struct ch__budget bodies, replies; /* by address; MHD's thread only */
    struct exchange *waiting;          /* those that wait for their clients; MHD's thread only */
    ch_time sample_due;                /* of a trace */
    struct ch_counter *requests, *refused;
    /* Shared by MHD's thread and the loop. */
    pthread_mutex_t mutex;
    pthread_cond_t idle;
    bool stopping;
    bool no_keep_alive; /* atomic */
    size_t handed_back; /* atomic: bytes of answered exchanges that MHD's thread has not seen yet */
    size_t suspended;   /* connections parked for the loop */
    size_t exchanges;   /* requests begun and not completed */
};

/* Takes over a connected socket, whose first bytes may have been peeked at. It owns the descriptor
 * in every case. */
struct base_status ch__http_adopt(struct ch_http_server *server, int fd) BASE_MUST_CHECK;
/* Each further reply closes its connection. */
void ch__http_end_keep_alive(struct ch_http_server *server);

/* ---- http_exchange.c ---- */
/* No budget counts a reply until MHD's thread has seen it, and that thread may be slower than the
 * loop. So a handler with a large reply waits here, while it still has its memory reserved. */
void ch__http_await_thread(struct ch_http_server *server) CH_WAITS;
/* MHD's callbacks: */
void *ch__http_begin(void *server, const char *uri, struct MHD_Connection *connection);
enum MHD_Result ch__http_access(void *server, struct MHD_Connection *connection, const char *url,
                                const char *method, const char *version, const char *data,
                                size_t *data_len, void **exchange);
void ch__http_end(void *server, struct MHD_Connection *connection, void **exchange,
                  enum MHD_RequestTerminationCode how);

/* Decodes %XX (and + when asked) of `text` into `arena`; NULL for a bad escape or %00. */
char *ch__http_unescape(struct base_arena *arena, const char *text, size_t len, bool plus);
/* gzip of a body; false when it does not shrink. */
bool ch__http_gzip(const struct base_buf *body, struct base_buf *out);
/* origin.c: judges a request by its `Host` and `Origin`. PERMISSION_DENIED says how to let the
 * caller in, if there is a way. *cross_origin: the caller is an allowed page of another site. */
struct base_status ch__http_admit(const struct ch_http_handler *handler, const char *host,
                                  const char *origin, bool *cross_origin) BASE_MUST_CHECK;
/* Whether an Accept-Encoding value takes gzip. */
bool ch__http_takes_gzip(const char *accept_encoding);

#endif
