/* bulk.h: deletes all entities of some kinds and namespaces. They go page by page and by ordinary
 * commits, with their index entries. So it takes little memory, and whoever reads or writes
 * meanwhile sees whole entities. A request with a fence continues at that fence's position. */
#ifndef QUERYAPI_BULK_H
#define QUERYAPI_BULK_H

#include "queryapi/run.h"
#include "request/server.h"

struct qry_bulk {
    struct qry_request *request;
    struct qry_run *run; /* which gives each page its deadline, and counts the deleted entities */
    const ProtobufCBinaryData *kinds, *name_spaces;
    size_t kind_count, name_space_count; /* 0: all */
    uint64_t
        written_until; /* entities that were written later stay; 0: only those behind the walk */
};
struct base_status qry_bulk_delete(struct qry_bulk *bulk) CH_WAITS BASE_MUST_CHECK;

#endif
