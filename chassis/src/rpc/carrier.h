/* carrier.h (private to chassis): unary calls over streams that are reused (carrier.proto). In
 * gRPC C core, two messages on an open stream cost much less than a call.
 *
 * A *carrier* is such a stream. It has one call at a time, so cancellation and flow control stay
 * those of a stream. A client opens carriers only to an endpoint that it calls often, and closes
 * those that it has not used for a moment. */
#ifndef CHASSIS_CARRIER_H
#define CHASSIS_CARRIER_H

#include <sys/queue.h>

#include "chassis/transport.h"
#include "env/env_int.h"
#include "strata/chassis/v1/carrier.strata.h"

#define CH__CARRY (&strata__chassis__v1__carrier__service.methods[0])
enum { CH__CARRIER_IDLE_MS = 100 }; /* an unused carrier is closed after one or two of these */

/* Of one endpoint of a client. Zeroed, it has none. */
struct ch__carriers {
    struct ch_env *env;
    SLIST_HEAD(, ch__carrier) idle; /* the last used first */
    struct ch_timer sweep;
    ch_time busy_until, refused_until;
};

/* ---- carrier_client.c ---- */
struct ch__unary;
struct ch__client_out;
struct ch_endpoint;
/* Makes an attempt on a carrier. False: it was not made, and is to be an ordinary call. */
bool ch__carry(struct ch__unary *unary, struct ch_endpoint *endpoint,
               const struct ch__client_out *out, struct ch_tfinish *finish) CH_WAITS;
/* Closes the idle ones. It comes before the endpoint's channel is freed. */
void ch__carriers_close(struct ch__carriers *carriers);

/* ---- carrier_server.c ---- */
struct ch_server;
void ch__carrier_register(struct ch_server *server);
/* The server is stopping: cuts the carriers that their clients do not close soon. */
void ch__carriers_stop(struct ch_server *server);

/* ---- both ---- */
typedef Strata__Chassis__V1__CarriedPair ch__carried_pair;
ch__carried_pair **ch__carried_pairs(const struct ch_metadata *pairs, size_t count,
                                     struct base_arena *arena);
/* Sends a message, and receives the next one into the same buffer. */
struct base_status ch__exchange(const struct ch_transport *transport, struct ch_tcall *call,
                                struct base_buf *message, bool *end) CH_WAITS BASE_MUST_CHECK;

#endif
