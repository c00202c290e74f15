/* batch.h: one call of MutateRows, for the client and for a server that passes entries on. */
#ifndef TAB_BATCH_H
#define TAB_BATCH_H

#include "chassis/rpc_client.h"
#include "tablet/tablet.h"

struct tab_batch_reply {
    bool sent;                     /* the server may have acted on entries without a result */
    Google__Rpc__Status **results; /* one for each of `indexes`; NULL: none came */
    double advice;                 /* the least factor for the sender's rate; HUGE_VAL: none came */
};
/* Sends the entries of `request` that have these indexes. *reply is filled after a failure too, in
 * `arena`. */
struct base_status tab_batch_send(struct ch_client *server, struct ch_call_options *options,
                                  const Google__Bigtable__V2__MutateRowsRequest *request,
                                  const size_t *indexes, size_t count, struct base_arena *arena,
                                  struct tab_batch_reply *reply) CH_WAITS BASE_MUST_CHECK;

#endif
