/* metadata_record.c: the messages in METADATA's rows: see metadata.h. */
#include "chassis/proto.h"
#include "materialized.h"
#include "metadata.h"

typedef Strata__Tablet__V1__TabletMeta tablet_meta;

struct base_status tab_meta_put(struct tab_metadata *metadata, struct tab_meta_row *row,
                                const ProtobufCMessage *message, bool create, ch_time deadline)
{
    struct base_buf value = { 0 };
    ch_proto_encode(message, &value);
    row->value = base_buf_bytes(&value);
    struct base_status status = tab_metadata_write(metadata, row, create, deadline);
    row->value = BASE_BYTES_EMPTY;
    base_buf_free(&value);
    return status;
}

/* ---- schema rows ---- */

struct base_status tab_meta_get_named(struct tab_metadata *metadata, char kind, const char *what,
                                      struct base_bytes name, ch_time deadline,
                                      struct base_arena *arena, struct tab_meta_row *row)
{
    struct base_buf key = { 0 };
    tab_meta_schema_key(&key, kind, name);
    struct base_status status =
        tab_metadata_get(metadata, base_buf_bytes(&key), deadline, arena, row);
    base_buf_free(&key);
    if (status.code != BASE_NOT_FOUND)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_NOT_FOUND, "%s not found: %s", what,
                            base_bytes_show(arena, name, 300));
}

struct base_status tab_meta_list_named(struct tab_metadata *metadata, char kind, const char *prefix,
                                       ch_time deadline, struct base_arena *arena,
                                       struct tab_meta_row **rows, size_t *count)
{
    struct base_buf start = { 0 }, end = { 0 };
    tab_meta_schema_key(&start, kind, base_bytes_str(prefix));
    BASE_ASSERT(base_prefix_end(base_buf_bytes(&start), &end)); /* the kind is not FF */
    struct base_status status = tab_metadata_scan(
        metadata, base_buf_bytes(&start), base_buf_bytes(&end), 0, deadline, arena, rows, count);
    base_buf_free(&start);
    base_buf_free(&end);
    return status;
}

struct base_status tab_meta_get_table(struct tab_metadata *metadata, struct base_bytes name,
                                      ch_time deadline, struct base_arena *arena,
                                      Strata__Tablet__V1__TableMeta **table,
                                      struct tab_meta_row *row)
{
    struct tab_meta_row unused;
    row = row ? row : &unused;
    const char *what = tab_table_role(name) == TAB_MVIEW_ROWS ? "Materialized view" : "Table";
    BASE_TRY(tab_meta_get_named(metadata, 't', what, name, deadline, arena, row));
    return ch_proto_decode(&strata__tablet__v1__table_meta__descriptor, row->value, arena,
                           (ProtobufCMessage **)table);
}

/* ---- tablets ---- */

struct base_status tab_meta_decode(struct base_bytes value, struct base_arena *arena,
                                   tablet_meta **meta)
{
    return base_status_wrap(ch_proto_decode(&strata__tablet__v1__tablet_meta__descriptor, value,
                                            arena, (ProtobufCMessage **)meta),
                            "METADATA");
}

struct base_status tab_meta_get_tablet(struct tab_metadata *metadata, uint64_t table,
                                       struct base_bytes end, ch_time deadline,
                                       struct base_arena *arena, tablet_meta **meta,
                                       uint8_t *version)
{
    struct base_buf key = { 0 };
    struct tab_meta_row row;
    tab_meta_key(&key, table, end);
    struct base_status status =
        tab_metadata_get(metadata, base_buf_bytes(&key), deadline, arena, &row);
    base_buf_free(&key);
    BASE_TRY(status);
    memcpy(version, row.version, sizeof(row.version));
    return tab_meta_decode(row.value, arena, meta);
}

struct base_status tab_meta_list_tablets(struct tab_metadata *metadata, uint64_t table,
                                         ch_time deadline, struct base_arena *arena,
                                         tablet_meta ***tablets, struct tab_meta_row **rows,
                                         size_t *count)
{
    uint8_t start[8], end[8];
    struct tab_meta_row *unused;
    rows = rows ? rows : &unused;
    base_put_be64(start, table);
    base_put_be64(end, table + 1);
    BASE_TRY(tab_metadata_scan(metadata, base_bytes(start, 8), base_bytes(end, 8), 0, deadline,
                               arena, rows, count));
    *tablets = BASE_NEW_ARRAY(arena, tablet_meta *, *count);
    for (size_t i = 0; i < *count; i++)
        BASE_TRY(tab_meta_decode((*rows)[i].value, arena, &(*tablets)[i]));
    return BASE_STATUS_OK;
}

struct base_status tab_meta_put_tablet(struct tab_metadata *metadata, const tablet_meta *meta,
                                       uint8_t *version, bool create, ch_time deadline)
{
    struct base_buf key = { 0 };
    tab_meta_key(&key, meta->table, ch_bytes_of(meta->end));
    struct tab_meta_row row = { base_buf_bytes(&key), .rank = create ? meta->flushed_seq : 0 };
    memcpy(row.version, version, sizeof(row.version));
    struct base_status status = tab_meta_put(metadata, &row, &meta->base, create, deadline);
    memcpy(version, row.version, sizeof(row.version));
    base_buf_free(&key);
    return status;
}

struct base_status tab_meta_ensure_tablet(struct tab_metadata *metadata, const tablet_meta *meta,
                                          ch_time deadline, bool *made)
{
    uint8_t version[TAB_META_VERSION_BYTES] = { 0 };
    struct base_status status = tab_meta_put_tablet(metadata, meta, version, true, deadline);
    if (made)
        *made = !base_failed(status);
    return base_status_unless(status, BASE_FAILED_PRECONDITION);
}
