/* materialized.c: see materialized.h. */
#include "materialized.h"

#include <inttypes.h>

enum { INSTANCE_PARTS = 4 };

enum tab_table_role tab_table_role(struct base_bytes name)
{
    struct base_bytes part = BASE_BYTES_LIT(TAB_MVIEWS_PART);
    for (int slashes = 0; name.len && (*name.data != '/' || ++slashes < INSTANCE_PARTS); name.len--)
        name.data++;
    if (!base_bytes_starts_with(name, part))
        return TAB_PLAIN_TABLE;
    return memchr(name.data + part.len, '/', name.len - part.len) ? TAB_MVIEW_STATE
                                                                  : TAB_MVIEW_ROWS;
}

struct base_bytes tab_mview_state_name(const Strata__Tablet__V1__TableMeta *view,
                                       struct base_arena *arena)
{
    return base_bytes_str(base_arena_printf(arena, "%.*s/state-%" PRIu64,
                                            BASE_FMT(ch_bytes_of(view->name)), view->id));
}

struct base_bytes tab_mview_of_state(struct base_bytes state)
{
    const uint8_t *slash = memrchr(state.data, '/', state.len);
    return base_bytes(state.data, (size_t)(slash - state.data));
}

struct base_status tab_mview_name_check(struct base_bytes name)
{
    if (tab_table_role(name) == TAB_MVIEW_ROWS)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "Invalid materialized view name: expected "
                            "projects/<project>/instances/<instance>/materializedViews/<view>");
}

struct base_status tab_meta_list_mviews(struct tab_metadata *metadata, const char *prefix,
                                        ch_time deadline, struct base_arena *arena,
                                        Strata__Tablet__V1__TableMeta ***views, size_t *count)
{
    struct tab_meta_row *rows;
    size_t row_count;
    BASE_TRY(tab_meta_list_named(metadata, 't', prefix, deadline, arena, &rows, &row_count));
    *views = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__TableMeta *, row_count);
    *count = 0;
    for (size_t i = 0; i < row_count; i++)
        if (tab_table_role(rows[i].key) == TAB_MVIEW_ROWS) /* the key's head has no slash */
            BASE_TRY(ch_proto_decode(&strata__tablet__v1__table_meta__descriptor, rows[i].value,
                                     arena, (ProtobufCMessage **)&(*views)[(*count)++]));
    return BASE_STATUS_OK;
}

struct base_status tab_check_plain_table(struct base_bytes name)
{
    if (tab_table_role(name) == TAB_PLAIN_TABLE)
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND,
                            "Table not found: the name is that of a materialized view");
}
