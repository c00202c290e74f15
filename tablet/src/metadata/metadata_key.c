/* metadata_key.c: see metadata_key.h. */
#include "metadata_key.h"

void tab_meta_key(struct base_buf *out, uint64_t table, struct base_bytes end)
{
    base_buf_put_be64(out, table);
    base_buf_put_u8(out, end.len == 0);
    base_buf_put_bytes(out, end);
}

void tab_meta_seek_key(struct base_buf *out, uint64_t table, struct base_bytes row)
{
    /* A tablet's end is greater than its rows, and the least string greater than `row` is `row` and
     * a zero byte. */
    base_buf_put_be64(out, table);
    base_buf_put_u8(out, 0);
    base_buf_put_bytes(out, row);
    base_buf_put_u8(out, 0);
}

void tab_meta_table_end(struct base_buf *out, uint64_t table)
{
    base_buf_put_be64(out, table + 1);
}

uint64_t tab_meta_key_table(struct base_bytes key)
{
    return key.len >= 8 ? base_get_be64(key.data) : 0;
}

void tab_meta_schema_key(struct base_buf *out, char kind, struct base_bytes name)
{
    base_buf_put_be64(out, TAB_TABLE_SCHEMA);
    base_buf_put_u8(out, (uint8_t)kind);
    base_buf_put_bytes(out, name);
}
