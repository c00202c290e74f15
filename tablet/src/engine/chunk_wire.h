/* chunk_wire.h: encodes the messages of ReadRows. protobuf-c looks up each field of each chunk in a
 * descriptor, twice, which takes a third of a scan of small cells. No function here waits. */
#ifndef TAB_CHUNK_WIRE_H
#define TAB_CHUNK_WIRE_H

#include "base/bytes.h"
#include "google/bigtable/v2/bigtable.pb-c.h"

/* Appends the same bytes as ch_proto_encode. */
void tab_chunks_encode(const Google__Bigtable__V2__ReadRowsResponse *message, struct base_buf *out);

#endif
