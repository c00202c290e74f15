/* serving.h: finds the lead that answers a request, or tells the caller where to go instead.
 *
 * Functions that return a lead give a reference to it. NULL: *outcome is the answer. */
#ifndef TXLAYER_SERVING_H
#define TXLAYER_SERVING_H

#include "lanes.h"
#include "server.h"

/* The leader's. */
struct txn__lead *txn__lead_of(struct txn__server *server, ProtobufCBinaryData database,
                               const txn__target *to, struct base_arena *arena,
                               txn__outcome **outcome);
struct txn__lead *txn__lead_at(struct txn__server *server, uint32_t shard, struct base_arena *arena,
                               txn__outcome **outcome);
/* That of any zone that can read at the timestamp; 0: now. */
struct txn__lead *txn__reader_for(struct txn__server *server, ProtobufCBinaryData database,
                                  const txn__target *to, uint64_t timestamp,
                                  struct base_arena *arena, txn__outcome **outcome);
/* That of this very zone. */
struct txn__lead *txn__reader_in(struct txn__server *server, ProtobufCBinaryData database,
                                 const txn__target *to, struct base_bytes zone,
                                 struct base_arena *arena, txn__outcome **outcome);
struct base_status txn__locate(struct txn__server *server,
                               const Strata__Txlayer__V1__LocateRequest *request,
                               struct base_arena *arena,
                               Strata__Txlayer__V1__LocateReply *reply) BASE_MUST_CHECK;

/* Takes the status. */
txn__outcome *txn__outcome_of(struct base_arena *arena, struct base_status status);
/* Makes the status a reply's outcome, and takes the reference to the lead. Returns OK, because the
 * call itself has succeeded. */
struct base_status txn__call_end(struct txn__lead *lead, struct base_arena *arena,
                                 txn__outcome **outcome, struct base_status status);
/* The outcome of an operation on a database. It adds the newer map, or a zone that may have the
 * rows. It takes the status, and the reference to the lead. */
txn__outcome *txn__answer(struct txn__lead *lead, ProtobufCBinaryData database,
                          const txn__target *to, struct base_arena *arena,
                          struct base_status status);
ch_time txn__deadline_of(struct txn__server *server, struct ch_call *call);
/* No zone has the versions from before this timestamp: those that had them were given up. */
uint64_t txn__zones_since(const struct txn__shard *shard);

/* spread/calls.c: the methods by which the shards of a database work together. */
void txn__calls_register(struct txn__server *server, struct ch_server *rpc);

#endif
