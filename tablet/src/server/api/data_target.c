/* data_target.c: how a read finds its table. See data.h. */
#include "data.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "metadata/materialized.h"
#include "tablet/client_chunks.h"

static struct base_status name_of(const struct ch_call *call, struct tab_read_names names,
                                  struct base_bytes *name)
{
    BASE_TRY(tab_target_table(names.table, names.authorized_view, name));
    if (names.materialized_view.len == 0) { /* maintainers and checks read a view's tables so */
        bool inner = !ch_call_is_front(call) && tab_table_role(*name) != TAB_PLAIN_TABLE;
        return inner ? BASE_STATUS_OK : tab_table_name_check(*name);
    }
    if (name->len)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Only one of table_name, authorized_view_name and materialized_view_name may be set");
    *name = ch_bytes_of(names.materialized_view);
    return tab_mview_name_check(*name);
}

struct base_status tab_read_schema(struct tab_server *server, const struct ch_call *call,
                                   struct tab_read_names names, bool fresh,
                                   struct tab_schema **schema)
{
    struct base_bytes name;
    BASE_TRY(name_of(call, names, &name));
    BASE_TRY(tab_server_schema(server, name, fresh, tab_call_deadline(server, call), schema));
    if (names.materialized_view.len == 0 || (*schema)->meta->materialized->filled_us)
        return BASE_STATUS_OK;
    tab_schema_unref(*schema);
    if (!fresh)
        return tab_read_schema(server, call, names, true, schema);
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "Materialized view %.*s is still being filled. Try again later",
                            BASE_FMT(name));
}

struct base_status tab_read_open(struct tab_server *server, struct ch_call_options *options,
                                 struct ch_client_stream **stream)
{
    static const struct ch_metadata parts = { TAB_ROW_PARTS_KEY, { (const uint8_t *)"1", 1 } };
    *options = (struct ch_call_options){ .deadline = options->deadline,
                                         .no_retry = true,
                                         .forwards = true,
                                         .metadata = &parts,
                                         .metadata_count = 1 };
    if (!*server->store.address)
        return base_status_make(BASE_UNAVAILABLE, "The server is starting");
    return ch_client_open(
        tab_metadata_peer(server->store.metadata, server->store.address),
        &google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__READ_ROWS],
        options, stream);
}
