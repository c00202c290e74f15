/* metadata_key.h: METADATA's keys (Bigtable 5.1). METADATA is an ordinary table, number 0, with two
 * levels. Its root tablet is never split and holds the rows about METADATA's own tablets. The other
 * tablets hold everything else. Naming says where the root tablet is.
 *
 * | key | value |
 * |---|---|
 * | be64 table, 00, end row | TabletMeta of the tablet of `table` that ends (open) at `end row` |
 * | be64 table, 01 | the same, of the table's last tablet |
 * | be64 1 (schema), "t", table name | TableMeta, also of the tables of materialized.h |
 * | be64 1, "i", instance name | google.bigtable.admin.v2.Instance |
 * | be64 1, "c", cluster name | google.bigtable.admin.v2.Cluster |
 * | be64 1, "p", app profile name | google.bigtable.admin.v2.AppProfile |
 * | be64 1, "v", logical view name, from level 5 | google.bigtable.admin.v2.LogicalView |
 * | be64 1, "a", name of an instance or table | google.iam.v1.Policy: its access policy |
 * | be64 1, "b", backup name | BackupMeta |
 * | be64 1, "d", table name, from level 5 "/" and its number | BackupMeta of a deleted table |
 * | be64 1, "o", operation name | google.longrunning.Operation |
 * | be64 1, "n" | the next table number (be64) |
 *
 * Each row has two cells: "m:v" is its version (16 random bytes), "m:d" its value. A row that a
 * merge has deleted keeps "r:r", its rank (be64, metadata.h). No function here waits. */
#ifndef TAB_METADATA_KEY_H
#define TAB_METADATA_KEY_H

#include "base/codec.h"

enum {
    TAB_TABLE_METADATA = 0,
    TAB_TABLE_SCHEMA = 1,
    TAB_TABLE_FIRST = 16,
    TAB_META_RANK_DAYS = 30, /* no write is on its way for so long */
    TAB_META_VERSION_BYTES = 16
};
enum { TAB_FILES_MAX = 192, TAB_RANGES_MAX = 256 }; /* in the record of one tablet */
#define TAB_META_FAMILY "m"
enum { TAB_META_LOGICAL_VIEW = 'v' };
#define TAB_LOGICAL_VIEWS_PART "/logicalViews/" /* in a name, between the instance and the ID */

/* The key of the row of the tablet that ends at `end` (empty: the table's last tablet). */
void tab_meta_key(struct base_buf *out, uint64_t table, struct base_bytes end);
/* Where to look for the tablet that holds `row`: its row is the first one at or after this key. */
void tab_meta_seek_key(struct base_buf *out, uint64_t table, struct base_bytes row);
/* A key after all rows about the table's tablets, and before the next table's. */
void tab_meta_table_end(struct base_buf *out, uint64_t table);
/* Which table a key is about. */
uint64_t tab_meta_key_table(struct base_bytes key);
void tab_meta_schema_key(struct base_buf *out, char kind, struct base_bytes name);
/* The root tablet's end: the first key that is not about METADATA itself. */
#define TAB_META_ROOT_END BASE_BYTES_LIT("\0\0\0\0\0\0\0\1")

/* Whether [start, end) holds the row; an empty end is open. */
static inline bool tab_range_holds(struct base_bytes start, struct base_bytes end,
                                   struct base_bytes row)
{
    return base_bytes_cmp(row, start) >= 0 && (end.len == 0 || base_bytes_cmp(row, end) < 0);
}

#endif
