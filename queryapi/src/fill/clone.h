/* clone.h: a staged clone that another process can continue. */
#ifndef QUERYAPI_FILL_CLONE_H
#define QUERYAPI_FILL_CLONE_H

#include "queryapi/fill.h"

struct qry_clone {
    struct qry_fill fill; /* it has begun, or has the generation of an earlier run */
    const char *source;
    uint64_t at;                /* the caller holds this snapshot */
    struct base_bytes settings; /* the row that replaces the source's; empty: none does */
    /* The rows before *position are written. It is updated after each page, and then points into
     * `reached`, which the caller frees. */
    ProtobufCBinaryData *position;
    struct base_buf reached;
};
/* Copies the rest and finishes the fill. A failure leaves the staged generation. */
struct base_status qry_clone_continue(struct qry_clone *clone) CH_WAITS BASE_MUST_CHECK;

#endif
