/* tablet/writer.h: writes cells that were read from a table into another one, in batches. Each cell
 * keeps its timestamp, so writing it again changes nothing, also in an aggregate family. */
#ifndef TABLET_WRITER_H
#define TABLET_WRITER_H

#include "tablet/tablet.h"

typedef Google__Bigtable__Admin__V2__Table tab_table_schema;
typedef Google__Bigtable__Admin__V2__ColumnFamily tab_family_schema;

/* What a tabletserver takes: its TAB_CELL_MAX. */
enum { TAB_WRITER_CELL_MAX = (32 << 20) - (64 << 10) };

/* The caller sets the first five fields, and zeroes the rest. */
struct tab_writer {
    struct ch_env *env;
    struct tab_client *client;
    ProtobufCBinaryData table; /* its full name */
    const tab_table_schema *schema;
    struct base_arena *arena; /* for the requests; the caller may reset it after a flush */
    Google__Bigtable__V2__MutateRowsRequest__Entry **entries;
    size_t entry_count, cells, bytes;
};
/* Sends the batch when it is full. The key and the cell's bytes are lent until the next flush. */
struct base_status tab_writer_add(struct tab_writer *writer, struct base_bytes key,
                                  const struct tab_cell *cell) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_writer_flush(struct tab_writer *writer) CH_WAITS BASE_MUST_CHECK;

/* NULL: the table has no family of that name. */
const tab_family_schema *tab_family_find(const tab_table_schema *schema, struct base_bytes name);
/* These differ because version 0.2.0 kept an aggregate type without filling in its state, and wrote
 * plain cells. */
bool tab_has_aggregate_type(const tab_family_schema *family);
bool tab_is_aggregate(const tab_family_schema *family);
/* The table's timestamps are multiples of this. */
int64_t tab_timestamp_step(const tab_table_schema *schema);

#endif
