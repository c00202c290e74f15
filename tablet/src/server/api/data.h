/* data.h: shared by the handlers of google.bigtable.v2. */
#ifndef TAB_DATA_H
#define TAB_DATA_H

#include "billing.h"
#include "engine/chunk.h"
#include "engine/filter.h"
#include "client/rowset.h"
#include "metadata/subset.h"
#include "server/server.h"

/* The log appends what is queued at a yield, and an append is costly. */
enum { TAB_WRITES_A_YIELD = 16 };

/* Whether a write of several rows takes no further row. */
static inline bool tab_write_is_full(const struct tab_write *write)
{
    enum { SEVERAL_BYTES = 64 << 10 };
    size_t bytes = write->edit.bytes.len;
    return bytes > SEVERAL_BYTES || bytes > write->tablet->store->memtable_bytes / 2;
}

/* The sample of keys (chassis/heat.h) covers only users' tables. */
bool tab_heat_covers(const struct tab_schema *schema);
/* Tells that sample of a row, if it covers the table. */
void tab_heat_count(struct ch_env *env, const struct tab_schema *schema, struct base_bytes row,
                    bool write);
struct tab_read_names {
    ProtobufCBinaryData table, authorized_view, materialized_view;
};
/* Returns a reference to the schema of the table that a read is for. FAILED_PRECONDITION: it names
 * a materialized view whose first fill has not ended. */
struct base_status tab_read_schema(struct tab_server *server, const struct ch_call *call,
                                   struct tab_read_names names, bool fresh,
                                   struct tab_schema **schema) CH_WAITS BASE_MUST_CHECK;
/* Opens a call of ReadRows at this server itself, which may send a row in parts. The caller sets
 * the deadline in `options`, which are lent to the stream. */
struct base_status tab_read_open(struct tab_server *server, struct ch_call_options *options,
                                 struct ch_client_stream **stream) CH_WAITS BASE_MUST_CHECK;
/* RESOURCE_EXHAUSTED: the request adds data, and the disks are nearly full. Or its project is over
 * a quota. It waits while only deleted files fill the disks. */
struct base_status tab_may_add(struct tab_server *server, const struct ch_call *call,
                               ProtobufCBinaryData profile, size_t rows,
                               bool adds) CH_WAITS BASE_MUST_CHECK;

/* A write that does not depend on the row's cells: a MutateRow, or an entry of MutateRows. */
typedef Google__Bigtable__V2__MutateRowsRequest__Entry tab_blind_write;
/* Checks it, also against the view, and appends its entries. With `edit` NULL it only checks. */
struct base_status tab_blind_encode(const struct tab_schema *schema, ProtobufCBinaryData view_name,
                                    const tab_blind_write *write, int64_t now_us,
                                    struct tab_edit *edit) BASE_MUST_CHECK;
/* Hands it to the log, unless its token is spent. `wait` is for this write alone. */
struct base_status tab_blind_queue(struct tab_tablet *tablet, ProtobufCBinaryData view_name,
                                   const tab_blind_write *blind, struct tab_wait *wait,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
